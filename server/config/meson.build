config_lib = static_library('config', 'config.c', 'config_check.c', 'config_cluster.c', 'config_file.c',
    'config_help.c', 'config_old.c', 'config_settings.c', 'config_show.c', 'config_table.c', 'config_url.c', 'config_value.c', 'memory_budget.c', 'redact.c', dependencies: [log_dep, cli_dep, yaml_dep])
config_dep = declare_dependency(link_with: config_lib, dependencies: [log_dep, cli_dep, yaml_dep])
