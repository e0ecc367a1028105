/* status -- what is in a backend file of etcd, as `snapshot status` counts it. */
#ifndef ORLOP_SERVER_UTL_STATUS_H
#define ORLOP_SERVER_UTL_STATUS_H

#include "server/utl/utl.h"
#include "storage/disk/disk.h"

struct utl_file_status {
    const char *path;
    uint32_t hash; /* CRC-32C over names, keys and values of all buckets */
    int64_t revision, keys;
    uint64_t bytes;
    char version[16]; /* "" before 3.6 */
};

MUST_CHECK err_t utl_read_status(struct utl *u, struct disk *d, const char *path, struct utl_file_status *out);

#endif
