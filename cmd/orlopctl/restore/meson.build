ctl_sources += files('diff.c', 'recovery_file.c', 'recovery_parts.c', 'restore.c', 'running_access.c', 'undo/deletion.c', 'undo/forerunners.c', 'undo/guard.c',
    'undo/live.c', 'undo/losses.c', 'undo/object.c', 'undo/order.c', 'undo/plan.c', 'undo/report.c', 'undo/rules.c', 'undo/scope.c', 'undo/selection.c',
    'undo/splice.c', 'undo/spool.c', 'undo/subject.c', 'undo/undo.c', 'undo/update.c', 'undo/versions.c', 'undo/volumes.c', 'undo/write.c', 'whole_cluster.c')
