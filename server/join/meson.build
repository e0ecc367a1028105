join_sources = files('force_once.c', 'join_gate.c', 'join_member.c', 'join_message.c', 'joiner.c', 'url_check.c')
join_lib = static_library('join', join_sources, dependencies: [node_dep, json_read_dep])
join_dep = declare_dependency(link_with: join_lib, dependencies: [node_dep, json_read_dep])
