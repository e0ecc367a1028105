dir_lib = static_library('dir', 'boot_record.c', 'data_dir.c', 'install.c', 'layout.c', 'legacy.c', 'replace.c', 'stamp.c', 'state.c', 'state_rules.c', 'unwritten.c', 'wal_starts.c', 'whereabouts.c',
    dependencies: [conditions_dep, etcd_dep])
dir_dep = declare_dependency(link_with: dir_lib, dependencies: [conditions_dep, etcd_dep])
