proxy_lib = static_library('proxy', 'managed_router.c', 'round_robin.c', 'selector.c', dependencies: [net_dep, managed_dep, proto_dep, client_dep])
proxy_dep = declare_dependency(link_with: proxy_lib, dependencies: base_dep)
