/* disk_space -- how much room the disk of the data directory has, and a little that is kept for
 * when it has none.
 *
 * The reserve is a file of allocated blocks. Below `low_bytes` of free space the disk counts as
 * full: the file goes, so that what is under way (the flush that a full write buffer began, the
 * compaction that would make room, the files a start writes) still finds space while new writes are
 * refused. It counts as full until there is as much room again, beyond `low_bytes`, as was given
 * up; then the file is made anew. On a small disk the reserve is an eighth of what is free. It
 * grows with what would have to be written then, `data_bytes`, and shrinks when that has become
 * much less.
 *
 * States, and what moves between them:
 *
 *     well --- disk_space_look(): free < low; disk_space_hit(): a write found none ---> full: the reserve is gone
 *     full --- disk_space_tend(): free >= low + given up ---> well: the reserve is made again
 *
 * One thread at a time. */
#ifndef ORLOP_STORAGE_DISK_SPACE_H
#define ORLOP_STORAGE_DISK_SPACE_H

#include "storage/disk/disk.h"

struct disk_space {
    struct disk *disk; /* borrowed, as is `path` */
    const char *path;  /* of the reserve file */
    uint64_t low_bytes, reserve_max;
    uint64_t (*data_bytes)(void *ctx); /* set after disk_space_init(); NULL: as much as may be */
    void *ctx;
    uint64_t held;     /* bytes of the reserve now */
    uint64_t given_up; /* when the disk became full */
    bool full;
};

/* Takes over the reserve that an earlier life left, and looks. */
MUST_CHECK err_t disk_space_init(struct disk_space *s, struct disk *disk, const char *path, uint64_t low_bytes,
                                 uint64_t reserve_max);
/* Is there less than low_bytes, whatever was given up? A disk that cannot tell has room. */
bool disk_space_is_short(const struct disk_space *s);
/* Cheap: one system call. After it `full` is set if the disk is short; never cleared. */
void disk_space_look(struct disk_space *s);
void disk_space_hit(struct disk_space *s);
/* Now and then, when nothing waits for space: looks, ends being full, and makes the reserve.
 * Without one (a quota, a file system that refuses) life goes on; what a full disk then interrupts
 * is tried again. */
void disk_space_tend(struct disk_space *s);

#endif
