ctl_sources += files('point.c', 'recovery_file.c', 'recovery_parts.c', 'restore.c', 'running_access.c', 'undo/claims.c', 'undo/coverage.c', 'undo/deletion.c', 'undo/forerunners.c', 'undo/guard.c',
    'undo/losses.c', 'undo/object.c', 'undo/past.c', 'undo/plan.c', 'undo/scope.c', 'undo/undo.c',
    'undo/versions.c', 'undo/volumes.c', 'whole_cluster.c')
