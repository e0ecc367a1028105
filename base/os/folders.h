/* folders -- makes a folder with all that is missing above it, as `mkdir -p` does. */
#ifndef ORLOP_BASE_FOLDERS_H
#define ORLOP_BASE_FOLDERS_H

#include <sys/types.h>

#include "base/err.h"

/* There already: OK. New names are durable when it returns. On an error errno tells more. */
MUST_CHECK err_t folders_make(const char *path, mode_t mode);
/* Those above `path`, which itself is not made. */
MUST_CHECK err_t folders_make_above(const char *path, mode_t mode);
/* Of those the ones below `top`, with which `path` begins: if it is not there, that is an error. */
MUST_CHECK err_t folders_make_between(const char *top, const char *path, mode_t mode);

#endif
