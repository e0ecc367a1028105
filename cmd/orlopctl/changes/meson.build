ctl_sources += files('change_index.c', 'change_pages.c', 'change_reader.c', 'change_summary.c', 'change_undo.c', 'saved_dashboard.c')
