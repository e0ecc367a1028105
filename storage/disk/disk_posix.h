/* disk_posix -- what only the disk of the real file system has: pinned directories.
 *
 * A path can come to lead elsewhere at any time, by a rename or a mount. So the root is opened once, and so is every
 * directory that is pinned. A path at or below one of them is resolved from its descriptor, also if the path is absolute.
 * Callers keep using ordinary paths, which are right for records.
 *
 * Every `struct disk` here is from disk_posix_new(). One thread may add pins while others use the disk, but none may
 * use it while a pin is removed. */
#ifndef ORLOP_STORAGE_DISK_DISK_POSIX_H
#define ORLOP_STORAGE_DISK_DISK_POSIX_H

#include "storage/disk/dir_files.h"

struct disk_at { /* the arguments for openat() and its relatives; both are borrowed */
    int dir;
    const char *name;
};

/* As disk_posix_new(), but `outer` resolves `root`. */
struct disk *disk_posix_new_in(struct disk *outer, const char *root);

/* For a scratch copy, which no run reads after a crash. Disks that are opened in it inherit that. */
void disk_posix_skip_syncs(struct disk *d);

/* Pins the directory that `resolver`, usually `d` itself, finds at `path`. An existing pin stays. False: see errno. */
bool disk_posix_pin(struct disk *d, const char *path, struct disk *resolver);
bool disk_posix_pin_root_as(struct disk *d, const char *path); /* `path` then leads to the root itself */
void disk_posix_unpin(struct disk *d, const char *path);       /* and the pins below it */
int disk_posix_pinned(struct disk *d, const char *path); /* its O_PATH descriptor, borrowed; -1: it is not pinned */
/* `name` then leads to the file `path`, so that the messages about a temporary copy name its original. For one file, and
 * before other threads use the disk. Both are borrowed. */
void disk_posix_show_as(struct disk *d, const char *path, const char *name);
/* Messages call the directory `path` by `name`, which leads nowhere on this disk. A relative `path` also covers its
 * absolute form, and the first directory that covers a file decides. Before other threads use the disk. Copies both. */
void disk_posix_set_name(struct disk *d, const char *path, const char *name);
/* What messages call `path`; returns `out`. Never open it. Accepts any disk, and NULL. */
const char *disk_posix_name(struct disk *d, const char *path, char out[DIR_PATH_MAX]);

struct disk_at disk_posix_at(struct disk *d, const char *path);
/* The entry in the parent directory. For a pinned path, that may be another directory by now. */
struct disk_at disk_posix_entry(struct disk *d, const char *path);

const char *disk_posix_root(struct disk *d);      /* as it was given */
const char *disk_posix_real_root(struct disk *d); /* realpath() at the time of opening; "": unknown */

#endif
