page_files_h = custom_target('page_files', output: 'page_files.h', command: [find_program('embed.py'), '@OUTPUT@', '@INPUT@'],
    input: files('page/api.js', 'page/bytes.js', 'page/chart.js', 'page/clients.js', 'page/cluster.js', 'page/diff.js', 'page/dom.js', 'page/index.html',
        'page/health.js', 'page/keys.js', 'page/kubernetes.js', 'page/members.js', 'page/requests.js', 'page/main.js', 'page/style.css'))
dashboard_lib = static_library('dashboard', 'page.c', 'slow_calls.c', page_files_h,
    dependencies: [net_dep, proto_dep, health_dep])
dashboard_dep = declare_dependency(link_with: dashboard_lib, dependencies: [net_dep, proto_dep, health_dep])
