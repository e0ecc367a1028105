etcd_sources = files('bbolt_read.c', 'bbolt_write.c', 'etcd_db_hash.c', 'etcd_db_load.c', 'etcd_db_import.c',
    'etcd_db_peek.c', 'etcd_db_write.c', 'v2_members.c', 'v2_store.c')
etcd_lib = static_library('etcd', etcd_sources, dependencies: apply_dep)
etcd_dep = declare_dependency(link_with: etcd_lib, dependencies: apply_dep)
