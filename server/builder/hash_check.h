/* hash_check -- verifies the SHA-256 at the end of a snapshot file on a second thread, while the caller loads the file. */
#ifndef ORLOP_SERVER_BUILDER_HASH_CHECK_H
#define ORLOP_SERVER_BUILDER_HASH_CHECK_H

#include "server/builder/task.h"
#include "storage/disk/disk.h"

struct hash_check;

/* Borrows `d`, which must be safe for two threads, and `path`. ERR_CORRUPT: the file has no hash. */
MUST_CHECK err_t hash_check_start(struct task *task, struct disk *d, const char *path, struct hash_check **out);
/* Hashes the rest on the caller's thread. ERR_CORRUPT: the hash is wrong. OK leaves task->report alone. */
MUST_CHECK err_t hash_check_finish(struct task *task, struct hash_check *c);
void hash_check_free(struct hash_check *c); /* also an unfinished one; NULL is fine */

#endif
