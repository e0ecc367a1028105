/* status -- what is in a backend file of etcd, as `snapshot status` counts it. */
#ifndef ORLOP_CMD_ORLOPUTL_STATUS_H
#define ORLOP_CMD_ORLOPUTL_STATUS_H

#include "cmd/orloputl/utl.h"
#include "server/etcd/bbolt.h"
#include "storage/disk/disk.h"

struct utl_file_status {
    const char *path;
    uint32_t hash; /* CRC-32C over names, keys and values of all buckets */
    int64_t revision, keys;
    int64_t store_revision; /* above `revision` if a compaction has removed the last records */
    uint64_t bytes;
    char version[16];        /* "" before 3.6 */
    bool was_opened_by_etcd; /* which renews a lease without removing its date */
};

struct utl_file_visitor { /* gets each record of each bucket, once it is checked; an error ends the walk */
    err_t (*take)(void *ctx, const struct bbolt_item *item);
    void *ctx;
};

/* `visitor` may be NULL. */
MUST_CHECK err_t utl_read_status(struct utl *u, struct disk *d, const char *path,
                                 const struct utl_file_visitor *visitor, struct utl_file_status *out);

#endif
