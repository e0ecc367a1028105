/* kv_dir -- the directory of an open database, and a path that keeps leading to it.
 *
 * RocksDB takes only paths, and deletes the SST files there that it does not know. With the directory's own path it would
 * destroy any store that is moved or mounted there. So it gets /proc/thread-self/fd/N. (/proc/self/fd is empty once the
 * main thread of an embedding program has ended.) That path means nothing outside this process: it is never stored, and
 * every text that may hold it goes through kv_dir_name_files().
 *
 * Without /proc, RocksDB gets the directory's own path, and the backend asks kv_dir_locate() before it starts work. */
#ifndef ORLOP_STORAGE_KV_DIR_H
#define ORLOP_STORAGE_KV_DIR_H

#include "storage/disk/disk.h"

struct kv_dir_handle {
    int fd;         /* -1: none */
    char *location; /* its own path, which is absolute */
    char *name;     /* for messages only */
    char *path;     /* for RocksDB and for system calls */
};

struct kv_dir {
    struct kv_dir_handle own, parent; /* checkpoints are made in the parent */
};

enum kv_dir_location {
    KV_DIR_IN_PLACE,
    KV_DIR_MISSING, /* the path leads nowhere */
    KV_DIR_TAKEN,   /* it leads to another directory */
};

/* `disk` and `path` are as in struct rocksdb_backend_options. Returns 0 or an errno. Close also after an error. */
int kv_dir_open(struct kv_dir *d, struct disk *disk, const char *path, bool create);
void kv_dir_close(struct kv_dir *d);
/* Where `own.path` leads now. With /proc it is always in place, and no system call is made. Any thread. */
enum kv_dir_location kv_dir_locate(const struct kv_dir *d);
/* It was opened with /proc, which is gone: the program has changed its root, or /proc was unmounted. */
bool kv_dir_has_lost_proc(const struct kv_dir *d);
/* Replaces each `path` in `text`, a buffer of `size` bytes, by its `name`. `d` may be NULL. */
void kv_dir_name_files(const struct kv_dir *d, char *text, size_t size);

#endif
