builder_lib = static_library('builder', 'access.c', 'access_choice.c', 'backup_access.c', 'backup_member.c', 'damage.c', 'db_file.c', 'etcd/etcd_member.c', 'etcd/etcd_v2_state.c', 'etcd/etcd_wal_match.c',
    'first_state.c', 'hash_check.c', 'keyless_replay.c', 'lease_date.c', 'new_member.c', 'origin_replay.c', 'own_backup.c', 'owner.c', 'rebuild.c', 'salvage.c', 'sources.c', 'stored_member.c', 'task.c', dependencies: [member_dep, cli_dep, activity_dep, recovery_dep])
builder_dep = declare_dependency(link_with: builder_lib, dependencies: [member_dep, cli_dep, activity_dep, recovery_dep])
