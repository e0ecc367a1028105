ctl_sources += files('backup_flags.c', 'coverage.c', 'lines.c', 'past.c', 'point.c', 'since.c')
