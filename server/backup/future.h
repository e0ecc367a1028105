/* backup_future -- keeps a writer that was put back to a snapshot, with its memory, from uploading among the objects of
 * its abandoned run. Both runs have the same writer ID, and a restore would join them.
 *
 * A writer remembers the link and the log segments that it has tried to upload. Any others in its directory are from
 * its future.
 * Each upload has three steps, in this order:
 *   1. Its content is fixed.
 *   2. The directory is listed, and the upload is refused if it shows the future.
 *   3. The object is put.
 * A run that resumes before step 2 uploads nothing. One that resumes after it uploads what the other run has uploaded
 * too. So a directory holds one run, and readers of any release need no rule for a rollback.
 *
 * A listing of S3 is billed like an upload, so step 2 is left out while the connection of the last listing still works.
 * The server has the other half of its state, so only one run can continue it. A proxy that is put back with the writer
 * defeats that; the periodic check then finds the future.
 *
 * Names sort by their first entry, and the writer only adds to its current segment. So only the names after `floor`
 * are listed and remembered. */
#ifndef ORLOP_SERVER_BACKUP_FUTURE_H
#define ORLOP_SERVER_BACKUP_FUTURE_H

#include "server/backup/catalog.h"

struct backup_attempts {
    struct backup_object floor; /* a link or a log, which need not exist */
    struct buf objects;         /* struct backup_object: those after `floor`, with or without a response */
};
void backup_attempts_deinit(struct backup_attempts *a);
/* Forgets everything; `writer` has uploaded nothing yet. */
void backup_attempts_reset(struct backup_attempts *a, uint64_t cluster, uint64_t writer);
void backup_attempts_add(struct backup_attempts *a, const struct backup_object *o);
/* Later uploads have no lower name than this log. */
void backup_attempts_raise_floor(struct backup_attempts *a, const struct backup_object *log);
/* After days of failed uploads. Only a new writer can go on. */
bool backup_attempts_are_full(const struct backup_attempts *a);

bool backup_future_is_listed(const struct backup_attempts *a, const struct backup_catalog *c);
/* Steps 2 and 3. Blocks. ERR_FUTURE_REV: the directory shows the future. */
MUST_CHECK err_t backup_future_put(struct backup_target *t, const struct backup_attempts *a, const char *name,
                                   struct bytes content);

#endif
