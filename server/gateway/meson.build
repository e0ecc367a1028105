gateway_lib = static_library('gateway', 'gateway.c', 'json_decode.c', 'json_encode.c', 'json_integer.c', 'json_name.c', 'json_value.c', 'routes.c',
    dependencies: [proto_dep, net_dep])
gateway_dep = declare_dependency(link_with: gateway_lib, dependencies: [proto_dep, net_dep])
