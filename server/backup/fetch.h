/* backup_fetch -- reads one log segment or manifest from a target and checks it. Blocks. */
#ifndef ORLOP_SERVER_BACKUP_FETCH_H
#define ORLOP_SERVER_BACKUP_FETCH_H

#include "server/backup/catalog.h"
#include "storage/snapshot/kv_snapshot.h"

/* *rest is for backup_log_next() and borrows from `object`. Never ERR_NOT_FOUND: a missing log is ERR_CORRUPT. On an
 * error t->report says why. */
MUST_CHECK err_t backup_fetch_log(struct backup_target *t, const struct backup_object *log, struct buf *object,
                                  struct bytes *rest);
/* ERR_NOT_FOUND, ERR_CORRUPT and the target's errors; t->report says why. */
MUST_CHECK err_t backup_fetch_manifest(struct backup_target *t, const struct backup_object *copy,
                                       struct kv_manifest *out);

#endif
