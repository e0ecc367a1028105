/* disk_space -- how much space the disk of the data directory has, and how much must stay free.
 *
 * A database needs space to free space: it flushes the deletions, and writes the new files before it removes the old
 * ones. That amount is the margin. The disk counts as full while the margin and `low_bytes` are still free, so a store that
 * has filled its own disk can shrink again.
 *
 * Other programs can take the margin. Below `low_bytes` the disk is exhausted, and the reserve, a file of allocated blocks,
 * is deleted, so that work in progress and the next start still find space. The reserve follows `data_bytes`, and
 * takes at most an eighth of the free space.
 *
 *     level       begins                                    ends, in disk_space_tend() only
 *     full        free < low + margin                       free >= low + max(margin + low / 4, deleted reserve)
 *     exhausted   free < low, or a write found no space     free >= low
 *
 * One thread at a time. */
#ifndef ORLOP_STORAGE_DISK_SPACE_H
#define ORLOP_STORAGE_DISK_SPACE_H

#include "storage/disk/disk.h"

enum disk_space_level { DISK_SPACE_OK, DISK_SPACE_FULL, DISK_SPACE_EXHAUSTED };

struct disk_space {
    struct disk *disk; /* borrowed, as is `path` */
    const char *path;  /* of the reserve file */
    uint64_t low_bytes, reserve_max;
    /* These three are set after disk_space_init(). */
    uint64_t (*data_bytes)(void *ctx);   /* NULL: as much as may be */
    uint64_t (*margin_bytes)(void *ctx); /* NULL: none */
    void *ctx;
    uint64_t free_bytes; /* at the last look; UINT64_MAX: the disk cannot tell */
    uint64_t margin;     /* as last measured; 0 on a disk with ample space */
    uint64_t held;       /* bytes of the reserve now */
    uint64_t given_up;   /* the reserve that was deleted, until the level is OK again */
    enum disk_space_level level;
};

/* Takes over the reserve that an earlier run left, and looks. */
MUST_CHECK err_t disk_space_init(struct disk_space *s, struct disk *disk, const char *path, uint64_t low_bytes,
                                 uint64_t reserve_max);
/* Usually one system call. It may raise the level, but never lowers it. */
void disk_space_look(struct disk_space *s);
/* The same, with a new measurement of the margin. */
void disk_space_measure(struct disk_space *s);
/* A write found no space. */
void disk_space_hit(struct disk_space *s);
/* Now and then, when nothing waits for space: measures, lowers the level, and makes the reserve. If the file system
 * refuses the reserve, the member runs without one. */
void disk_space_tend(struct disk_space *s);

/* As of the last look: the bytes until the disk is exhausted, until it is full, and until it is no longer full. */
uint64_t disk_space_usable(const struct disk_space *s);
uint64_t disk_space_room(const struct disk_space *s);
uint64_t disk_space_shortfall(const struct disk_space *s);

#endif
