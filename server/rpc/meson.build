# Also in the simulator of whole members.
beside_sources = files('io/beside.c', 'io/beside_tokens.c', 'io/published.c', 'io/watch_beside.c')
rpc_lib = static_library('rpc', beside_sources, 'services/auth.c', 'caller.c', 'services/cluster.c', 'services/db_stream.c', 'services/downgrade.c', 'locks/election.c', 'io/fetch.c', 'services/health.c', 'held_read.c', 'locks/inner.c', 'known_caller.c', 'services/kv.c', 'services/lease.c', 'locks/lock.c', 'services/login.c',
    'services/maintenance.c', 'locks/observe.c', 'offload.c', 'locks/oldest.c', 'locks/queue.c', 'services/range.c', 'rpc.c', 'services/snapshot.c', 'stream_user.c',
    'services/watch.c', 'services/watch_rights.c', 'weigh.c', dependencies: [node_dep, net_dep, usage_dep])
rpc_dep = declare_dependency(link_with: rpc_lib, dependencies: [node_dep, net_dep, usage_dep])
