/* dir_files -- the few things that are done to a flat directory of files as a whole. */
#ifndef ORLOP_STORAGE_DIR_FILES_H
#define ORLOP_STORAGE_DIR_FILES_H

#include "storage/disk/disk.h"

enum { DIR_PATH_MAX = 4096 };

/* "<dir>/<name>"; ERR_CONFIG when it does not fit. */
MUST_CHECK err_t dir_path(const char *dir, const char *name, char out[DIR_PATH_MAX]);
/* A directory that is missing is empty. */
MUST_CHECK err_t dir_is_empty(struct disk *d, const char *path, bool *empty);
/* With all files in it; missing: OK. The names are durable once the parent is synced. */
MUST_CHECK err_t dir_remove(struct disk *d, const char *path);
/* Removes all directories in `parent` whose names begin so. */
MUST_CHECK err_t dir_remove_all(struct disk *d, const char *parent, const char *prefix);

MUST_CHECK err_t dir_file_exists(struct disk *d, const char *path, bool *exists);
/* The whole content of a small file, appended; ERR_TOO_LARGE above `bytes_max`. */
MUST_CHECK err_t dir_file_read(struct disk *d, const char *path, size_t bytes_max, struct buf *out);
/* Replaces a file: written aside (`<path>.tmp`), synced, renamed. The caller syncs the directory.
 * ERR_NO_SPACE, however late the system noticed it: all is as it was. */
MUST_CHECK err_t dir_file_write(struct disk *d, const char *path, struct bytes content);
/* The first `bytes` bytes of a file, or all of it with UINT64_MAX, into a new file; synced. */
MUST_CHECK err_t dir_file_copy(struct disk *d, const char *from, const char *to, uint64_t bytes);

#endif
