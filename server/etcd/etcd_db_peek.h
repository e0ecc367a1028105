/* etcd_db_peek -- reads single facts from etcd's database file without loading it. */
#ifndef ORLOP_SERVER_ETCD_ETCD_DB_PEEK_H
#define ORLOP_SERVER_ETCD_ETCD_DB_PEEK_H

#include "storage/disk/disk.h"

/* The index of the last entry that etcd applied to the file. 0: none, or the file cannot be read. */
uint64_t etcd_db_applied_index(struct disk *d, const char *path);
/* Whether the id is in the bucket `members` or `members_removed`. */
bool etcd_db_lists_member(struct disk *d, const char *path, uint64_t id);
/* Passes each row of a bucket to `each`, whose error ends the visit. A missing bucket has no rows. */
MUST_CHECK err_t etcd_db_visit(struct disk *d, const char *path, const char *bucket,
                               err_t (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx);

#endif
