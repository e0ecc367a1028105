/* whole_file -- files that are read and replaced in one piece. On failure, errno says why. */
#ifndef ORLOP_BASE_OS_WHOLE_FILE_H
#define ORLOP_BASE_OS_WHOLE_FILE_H

#include <sys/types.h>

#include "base/arena.h"

/* A zero byte follows the content. .data is NULL on failure; EFBIG: the file has more than `bytes_max`. */
struct bytes whole_file_read(struct arena *a, const char *path, size_t bytes_max);
/* Up to 4 MiB of text, without a byte-order mark; or NULL. */
const char *whole_file_text(struct arena *a, const char *path);
bool whole_file_write_all(int fd, struct bytes rest); /* continues after a short or interrupted write */
/* Atomic and durable. A file that root writes gets the owner of its directory. */
bool whole_file_write(const char *path, struct bytes content, mode_t mode);
bool whole_file_rename(const char *from, const char *to);             /* durable; also for a directory */
bool whole_file_remove_tree(const char *path);                        /* true also if nothing was there */
const char *whole_file_aside_name(struct arena *a, const char *path); /* PATH.aside-N, above all that exist */
/* N, if `name` is `prefix` followed by the number N; otherwise 0. */
uint64_t whole_file_number_after(const char *name, const char *prefix);

#endif
