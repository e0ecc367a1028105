start_lib = static_library('start', 'activity.c', 'ask_members.c', 'auto_restore.c', 'decide.c', 'heal.c', 'local_backup.c', 'machine_boot.c', 'next_step.c', 'prepare.c', 'shortage.c', 'start.c', 'wait.c', dependencies: builder_dep)
start_dep = declare_dependency(link_with: start_lib, dependencies: builder_dep)
