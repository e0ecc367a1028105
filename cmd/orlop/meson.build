subdir('gateway')
signals_dep = declare_dependency(sources: files('signals.c'), dependencies: server_base_dep)
server_sources = files('gateway/subcommand.c', 'main.c', 'managed_start.c', 'process_log.c', 'signals.c', 'trial.c')
if get_option('failpoints')
    server_sources += files('failpoint_http.c')
endif
