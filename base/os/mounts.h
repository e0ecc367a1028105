/* mounts -- what kind of storage holds a path, from the kernel's mount table. */
#ifndef ORLOP_BASE_OS_MOUNTS_H
#define ORLOP_BASE_OS_MOUNTS_H

#include "base/arena.h"

enum mounts_medium {
    MOUNTS_DISK,    /* or unknown */
    MOUNTS_MEMORY,  /* tmpfs, a RAM disk, or an overlay that writes to one of them */
    MOUNTS_OVERLAY, /* any other overlay */
};

/* `path` is absolute. If it does not exist, its nearest existing parent counts. */
enum mounts_medium mounts_medium_of(struct arena *a, const char *path);
/* Equal for paths that share their storage, also in two subvolumes of btrfs or two datasets of a ZFS pool, whose st_dev
 * differs. 0: the path does not exist. */
uint64_t mounts_volume_of(const char *path);
/* The errno with which renaming this existing path would fail, or 0. EBUSY: it is a mount point. Changes nothing. */
int mounts_rename_obstacle(struct arena *a, const char *path);

struct mounts_entry {
    const char *path, *type;
};
#define MOUNTS_PRESENT "/proc/self/mounts"
/* The lines of a file in the format of fstab. A zeroed entry ends them. A missing file has none. */
struct mounts_entry *mounts_read_table(struct arena *a, const char *table);

#endif
