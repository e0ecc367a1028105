utl_sources = files('backup.c', 'backup_init.c', 'backup_keys.c', 'backup_list.c', 'backup_dump.c', 'backup_log.c', 'backup_time.c', 'backup_verify.c', 'check.c', 'check_tables.c',
    'export.c', 'hashkv.c', 'import.c', 'main.c', 'new_cluster.c', 'options.c', 'output.c', 'output_file.c', 'recover.c', 'restore.c', 'restore_flags.c', 'status.c')
utl_sources += files('backup_host.c', 'backup_target.c', 'create.c', 'damaged.c', 'describe.c', 'first_rule.c', 'member_copy.c', 'member_source.c')
utl_sources += files('k3s/embedded_etcd.c', 'k3s/kine_endpoint.c', 'k3s/kine_indexes.c', 'k3s/kine_keys.c', 'k3s/kine_sqlite.c',
    'k3s/sqlite_file.c', 'k3s/sqlite_wal.c', 'k3s/zip.c')
utl_sources += files('call.c', 'member_backup.c', 'reading.c', 'restore_access.c', 'snapshot_input.c', 'source_read.c')
utl_deps = [builder_dep, client_dep, zlib_dep, dependency('sqlite3', include_type: 'system')]
