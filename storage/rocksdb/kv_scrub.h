/* kv_scrub -- verifies the checksums of all SST files of an open database, in small steps.
 *
 * A pass covers the files that exist when it begins, in the order of their numbers. A file that RocksDB deletes meanwhile
 * was verified by the compaction that read it. Reads bypass the page cache: they must see the disk, and evict nothing. */
#ifndef ORLOP_STORAGE_ROCKSDB_KV_SCRUB_H
#define ORLOP_STORAGE_ROCKSDB_KV_SCRUB_H

#include "storage/disk/disk.h"
#include "storage/kv/kv_backend.h"

struct kv_scrub_position { /* zeroed: between two passes */
    uint64_t file, offset, last_file;
};

struct kv_scrub {              /* set the first three, and zero the rest; for one thread at a time */
    struct kv_backend *tables; /* on RocksDB; borrowed */
    struct disk *disk;         /* borrowed */
    struct kv_scrub_position at;
    uint64_t verified_bytes;
    struct disk_file *file; /* the one at `at`, or NULL */
    struct kv_table_blocks *blocks;
    uint64_t file_bytes;
};

/* Verifies a few hundred kilobytes, or ends the pass. After an error, `at` is the place, and the next step tries it again.
 * ERR_CORRUPT: the file is damaged or missing. ERR_VERSION: its layout is unknown. */
MUST_CHECK err_t kv_scrub_step(struct kv_scrub *s, bool *pass_ended);
void kv_scrub_close_file(struct kv_scrub *s); /* before a long pause, and at the end */

#endif
