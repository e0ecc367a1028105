/* backup_verify -- reads objects of a backup, and checks them against their hashes. It needs no disk space, unlike a
 * test restore, but does not show that the data equals a member's. All calls block.
 *
 * ERR_CORRUPT means that an object is corrupt or missing. Other errors say nothing about the backup. The target's
 * report names the object or the cause. */
#ifndef ORLOP_SERVER_BACKUP_VERIFY_H
#define ORLOP_SERVER_BACKUP_VERIFY_H

#include "server/backup/fetch.h"
#include "server/backup/route.h"

struct backup_verifier { /* zeroed, except for the target */
    struct backup_target *target;
    uint64_t bytes;    /* read so far */
    struct buf intact; /* struct backup_file: base backups share files, and an intact one is read once */
    struct backup_log_reader logs;
};
void backup_verifier_deinit(struct backup_verifier *v);

/* A log segment, or a base backup with all its files. */
MUST_CHECK err_t backup_verify_object(struct backup_verifier *v, const struct backup_object *o);
/* Checks a 24th of the files and segments on a route, and at least `bytes_min`. Repeated calls with the same cursor go
 * round all of them. */
MUST_CHECK err_t backup_verify_part(struct backup_verifier *v, const struct backup_route *route, uint64_t bytes_min,
                                    uint64_t *cursor);

#endif
