/* backup_memory -- what a member remembers of its backup target across restarts. With it, the member notices a target
 * that was emptied or is not mounted, and can continue its cluster's history after a gap.
 *
 *   member/orlop.backup   format number 1, then the three fields; 64-bit big-endian words */
#ifndef ORLOP_SERVER_BACKUP_MEMORY_H
#define ORLOP_SERVER_BACKUP_MEMORY_H

#include "storage/disk/disk.h"

struct backup_memory {
    uint64_t target;        /* a hash of --backup-target */
    uint64_t writer;        /* the last one whose backup this member saw there; 0: none */
    uint64_t on_other_disk; /* 1: the target was not on the data directory's file system then */
};

/* Both block. `disk` is the data directory's. A file that is missing, or is about another target, gives no writer. */
MUST_CHECK err_t backup_memory_load(struct disk *disk, const char *target_url, struct backup_memory *m);
MUST_CHECK err_t backup_memory_save(struct disk *disk, const struct backup_memory *m);

#endif
