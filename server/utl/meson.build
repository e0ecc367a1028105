# What builds a member. The server links it too.
builder_lib = static_library('builder', 'backup_member.c', 'db_file.c', 'etcd/etcd_member.c', 'etcd/etcd_v2_state.c', 'etcd/etcd_wal_match.c', 'hash_check.c',
    'new_member.c', 'output_file.c', 'owner.c', 'progress.c', 'report.c', 'stored_member.c', dependencies: [member_dep, cli_dep])
builder_dep = declare_dependency(link_with: builder_lib, dependencies: [member_dep, cli_dep])
utl_sources = files('backup.c', 'backup_init.c', 'backup_keys.c', 'backup_list.c', 'backup_time.c', 'backup_verify.c', 'check.c', 'check_tables.c',
    'export.c', 'hashkv.c', 'import.c', 'main.c', 'new_cluster.c', 'output.c', 'recover.c', 'restore.c', 'restore_flags.c', 'status.c')
utl_sources += files('k3s/embedded_etcd.c', 'k3s/kine_endpoint.c', 'k3s/kine_indexes.c', 'k3s/kine_keys.c', 'k3s/kine_sqlite.c',
    'k3s/sqlite_file.c', 'k3s/sqlite_wal.c', 'k3s/zip.c')
utl_deps = [builder_dep, client_dep, zlib_dep, dependency('sqlite3', include_type: 'system')]
