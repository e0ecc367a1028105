/* wal_generation -- detects an outdated copy of a WAL that lies outside its data directory.
 *
 * After a crash the database is behind the WAL, so an old copy of the WAL may fit it. A member that ran on that copy
 * would lack acknowledged writes, and reuse their indexes. So every start raises a number, first in
 * <wal-dir>/orlop.generation and then in member/orlop.generation. A WAL with the lower number has missed a start. An old
 * data directory is no error: the WAL brings it up to date, or the start fails on the gap.
 *
 * A file is "<incarnation> <number>\n", both in 16 hexadecimal digits. A missing file, or one of another incarnation,
 * counts as 0. Older releases ignore both files. */
#ifndef ORLOP_STORAGE_WAL_GENERATION_H
#define ORLOP_STORAGE_WAL_GENERATION_H

#include "storage/disk/disk.h"

#define WAL_GENERATION_NAME "orlop.generation"

struct wal_generation {
    uint64_t of_data, of_wal;
};

/* The disk's root is the data directory. ERR_CORRUPT: a file has other content. */
MUST_CHECK err_t wal_generation_read(struct disk *d, const char *wal, uint64_t incarnation, struct wal_generation *out);
/* The WAL must not be outdated. Durable when it returns. On a full disk it is skipped, because a member must start to free space. */
MUST_CHECK err_t wal_generation_raise(struct disk *d, const char *wal, uint64_t incarnation,
                                      const struct wal_generation *g);

#endif
