# Also in the simulator of whole members.
beside_sources = files('beside.c', 'beside_tokens.c', 'published.c', 'watch_beside.c')
rpc_lib = static_library('rpc', beside_sources, 'auth.c', 'caller.c', 'cluster.c', 'db_stream.c', 'downgrade.c', 'election.c', 'fetch.c', 'health.c', 'held_read.c', 'inner.c', 'known_caller.c', 'kv.c', 'lease.c', 'lock.c', 'login.c',
    'maintenance.c', 'observe.c', 'offload.c', 'oldest.c', 'queue.c', 'range.c', 'rpc.c', 'snapshot.c', 'stream_user.c',
    'watch.c', 'watch_rights.c', 'weigh.c', dependencies: [node_dep, net_dep, usage_dep])
rpc_dep = declare_dependency(link_with: rpc_lib, dependencies: [node_dep, net_dep, usage_dep])
