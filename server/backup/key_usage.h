/* backup_key_usage -- which key each part of a backup needs.
 *
 * A member reads its key file once, so all objects of one writer (catalog.h) have the same key. The header of one of
 * them tells which. The calls that take a target block. */
#ifndef ORLOP_SERVER_BACKUP_KEY_USAGE_H
#define ORLOP_SERVER_BACKUP_KEY_USAGE_H

#include "server/backup/catalog.h"

/* Sets `key_id` of every object, also for keys that the target was not given. */
MUST_CHECK err_t backup_key_usage_read(struct backup_target *t, struct backup_catalog *c);
/* ERR_CONFIG: one of these objects needs a key that the target was not given. */
MUST_CHECK err_t backup_key_usage_check(struct backup_target *t, const struct backup_object *objects, size_t count);

/* Prepares the catalog of one cluster for a new leader. ERR_CONFIG: it lacks the key of the last writer, and must not
 * write. Base backups from before the last change of the key are left out, so that the leader takes a new one and the
 * newest point needs the current key only. `token`: backup_token_hash(), by which a restored cluster finds its last
 * writer. */
MUST_CHECK err_t backup_key_usage_take_over(struct backup_target *t, uint64_t token, struct backup_catalog *c);
/* Whether this member could restore what a writer uploads. ERR_NOT_FOUND: the target shows nothing of that writer.
 * ERR_CONFIG: the key is missing, or the writer does not encrypt although this member would. */
MUST_CHECK err_t backup_key_usage_probe(struct backup_target *t, uint64_t cluster, uint64_t writer);

#endif
