log_lib = static_library('log', 'audit_log.c', 'log.c', 'log_file.c', 'log_format.c', 'log_outputs.c', 'log_queue.c',
    dependencies: [base_dep, json_read_dep, zlib_dep, thread_dep])
log_dep = declare_dependency(link_with: log_lib, dependencies: [base_dep, json_read_dep, zlib_dep, thread_dep])
