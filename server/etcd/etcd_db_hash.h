/* etcd_db_hash -- how a snapshot file ends: with the SHA-256 of what stands before it.
 *
 * Pages are multiples of 512 bytes, so that a file with a hash behind them is known by its size.
 * The file of a data directory has none. */
#ifndef ORLOP_SERVER_ETCD_ETCD_DB_HASH_H
#define ORLOP_SERVER_ETCD_ETCD_DB_HASH_H

#include "storage/disk/disk.h"

struct etcd_db_hash;

/* ERR_CORRUPT: there is no hash. *out is there in any case: it has the report. */
MUST_CHECK err_t etcd_db_hash_new(struct disk *d, const char *path, struct etcd_db_hash **out);
void etcd_db_hash_free(struct etcd_db_hash *h); /* NULL is fine */
/* Reads about `bytes_max` bytes. *more false: the hash is right. ERR_CORRUPT: it is wrong. */
MUST_CHECK err_t etcd_db_hash_step(struct etcd_db_hash *h, size_t bytes_max, bool *more);
void etcd_db_hash_progress(const struct etcd_db_hash *h, uint64_t *done,
                           uint64_t *total);                   /* NULL: nothing of nothing */
const char *etcd_db_hash_report(const struct etcd_db_hash *h); /* without the path */

#endif
