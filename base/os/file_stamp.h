/* file_stamp -- detects that a file has changed since it was read. */
#ifndef ORLOP_BASE_FILE_STAMP_H
#define ORLOP_BASE_FILE_STAMP_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>

struct file_stamp {
    struct timespec changed; /* ctime: also changes with the owner or the permissions */
    off_t size;
    ino_t inode;
};

/* All zeros: the file does not exist, or the path is empty. */
static inline struct file_stamp file_stamp(const char *path)
{
    struct stat s;

    if (path == NULL || path[0] == '\0' || stat(path, &s) != 0)
        return (struct file_stamp){.size = 0};
    return (struct file_stamp){s.st_ctim, s.st_size, s.st_ino};
}

static inline bool file_stamps_eq(const struct file_stamp *a, const struct file_stamp *b, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (a[i].changed.tv_sec != b[i].changed.tv_sec || a[i].changed.tv_nsec != b[i].changed.tv_nsec ||
            a[i].size != b[i].size || a[i].inode != b[i].inode)
            return false;
    }
    return true;
}

#endif
