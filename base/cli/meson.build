# What orlopctl and orloputl share.
cli_lib = static_library('cli', 'completion.c', 'crash_log.c', 'find.c', 'help.c', 'line.c', 'program.c', 'progress.c', 'similar.c',
    'table.c', 'terminal.c', 'width.c', 'wrap.c', dependencies: [base_dep, cc.find_library('m')])
cli_dep = declare_dependency(link_with: cli_lib, dependencies: [base_dep, cc.find_library('m')])
