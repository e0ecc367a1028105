server_base_lib = static_library('server_base', 'pages/client_table.c', 'pages/endpoints.c', 'metrics/metrics.c', 'metrics/metrics_peers.c', 'metrics/metrics_text.c',
    'metrics/process_stats.c', 'metrics/snapshot_stats.c', 'pages/usage_pages.c', dependencies: [config_dep, net_dep, usage_dep, json_read_dep])
server_base_dep = declare_dependency(link_with: server_base_lib, dependencies: config_dep)
subdir('drivers')
run_sources = files('server.c', 'run/end.c', 'run/exit.c', 'run/listeners.c', 'run/loop.c', 'run/node_host.c', 'run/preallocate.c', 'run/samples.c',
    'run/services.c', 'run/stop.c')
member_lib = static_library('member', run_sources, 'managed/keeper.c', 'managed/certificate_copies.c', driver_sources,
    'discovery/discovery.c', 'discovery/discovery_srv.c', 'discovery/discovery_token.c', 'witness/address.c', 'witness/fitness.c', 'witness/link.c', 'witness/object.c', 'witness/pulses.c', 'witness/store.c',
    'tracing/tracing.c', 'tracing/tracing_export.c', 'tracing/tracing_request.c', 'tracing/tracing_resource.c',
    dependencies: [server_base_dep, rpc_dep, json_gateway_dep, dashboard_dep, dir_dep, node_dep, join_dep, backup_dep, net_dep, peers_dep, json_read_dep, recovery_dep, kept_dep, managed_dep, client_dep])
member_dep = declare_dependency(link_with: member_lib, dependencies: [server_base_dep, rpc_dep, dir_dep, node_dep, join_dep, backup_dep, net_dep, peers_dep])
