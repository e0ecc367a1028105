/* backup_fetch -- reads one log segment or manifest from a target and checks it. Blocks. */
#ifndef ORLOP_SERVER_BACKUP_FETCH_H
#define ORLOP_SERVER_BACKUP_FETCH_H

#include "server/backup/catalog.h"
#include "storage/snapshot/kv_snapshot.h"

/* Starts zeroed. Keep it for the next log: a leader may merge many of them into one while they are being read. */
struct backup_log_reader {
    struct buf records;
    struct backup_object merged; /* whose records those are, if it was read in place of another; `writer` 0: none */
    struct buf part;
    uint64_t bytes; /* downloaded so far */
};
void backup_log_reader_deinit(struct backup_log_reader *r);
/* *rest is for backup_log_next(), and borrows from the reader until the next call. Never ERR_NOT_FOUND: a missing log
 * is ERR_CORRUPT. On an error t->report says why. */
MUST_CHECK err_t backup_fetch_log(struct backup_target *t, const struct backup_object *log,
                                  struct backup_log_reader *reader, struct bytes *rest);
/* Reads only that object, into reader->records. It never reads the catalog, so the catalog can use it. */
MUST_CHECK err_t backup_fetch_listed_log(struct backup_target *t, const struct backup_object *log,
                                         struct backup_log_reader *reader);
/* ERR_NOT_FOUND, ERR_CORRUPT and the target's errors; t->report says why. */
MUST_CHECK err_t backup_fetch_manifest(struct backup_target *t, const struct backup_object *copy,
                                       struct kv_manifest *out);

#endif
