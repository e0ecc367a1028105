page_files_h = custom_target('page_files', output: 'page_files.h', command: [find_program('embed.py'), '@OUTPUT@', '@INPUT@'],
    input: files('page/address.js', 'page/api.js', 'page/bytes.js', 'page/change.js', 'page/changes.js', 'page/chart.js',
        'page/clients.js', 'page/cluster.js', 'page/diff.js', 'page/dom.js',
        'page/folder.js', 'page/health.js', 'page/index.html', 'page/keys.js', 'page/kubernetes.js', 'page/main.js', 'page/members.js', 'page/prefixes.js',
        'page/requests.js',
        'page/serial.js', 'page/style.css', 'page/timeline.js', 'page/update.js', 'page/value.js'))
dashboard_lib = static_library('dashboard', 'page.c', 'slow_calls.c', page_files_h,
    dependencies: [net_dep, proto_dep, health_dep])
dashboard_dep = declare_dependency(link_with: dashboard_lib, dependencies: [net_dep, proto_dep, health_dep])
