ctl_sources += files('backup_flags.c', 'coverage.c', 'get.c', 'past.c', 'point.c', 'results.c', 'since.c')
