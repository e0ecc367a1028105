# Also in the simulator of whole members.
io_loop_sources = files('io/io_loop.c', 'io/io_loop_tokens.c', 'io/io_loop_watch.c') + publisher_sources
watch_delay_sources = get_option('failpoints') ? files('services/watch_delay.c') : []
rpc_lib = static_library('rpc', io_loop_sources, watch_delay_sources, 'audit.c', 'jobs.c', 'list_progress.c', 'propose.c', 'write_quota.c', 'write_turns.c', 'write_work.c', 'services/clients.c',
    'services/auth.c', 'caller.c', 'services/cluster.c', 'services/db_stream.c', 'services/downgrade.c', 'locks/election.c', 'io/prefetch.c', 'services/health.c', 'held_read.c', 'locks/inner.c', 'known_caller.c', 'services/key_leases.c', 'services/kv.c', 'services/lease.c', 'services/lease_reserve.c', 'locks/lock.c', 'services/login.c',
    'services/maintenance.c', 'locks/observe.c', 'offload.c', 'locks/oldest.c', 'locks/lock_waiters.c', 'services/pages.c', 'services/range.c', 'request_log.c', 'rpc.c', 'selected_list.c', 'services/snapshot.c', 'stream_user.c',
    'services/watch.c', 'services/watch_ahead.c', 'services/watch_rights.c', 'waiters.c', 'write_admission.c', dependencies: [node_dep, net_dep, usage_dep])
rpc_dep = declare_dependency(link_with: rpc_lib, dependencies: [node_dep, net_dep, usage_dep])
