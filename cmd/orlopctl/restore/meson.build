ctl_sources += files('diff.c', 'recovery_file.c', 'recovery_parts.c', 'restore.c', 'running_access.c', 'undo/claims.c', 'undo/deletion.c', 'undo/forerunners.c', 'undo/guard.c',
    'undo/losses.c', 'undo/object.c', 'undo/plan.c', 'undo/scope.c', 'undo/subject.c', 'undo/undo.c',
    'undo/versions.c', 'undo/volumes.c', 'whole_cluster.c')
