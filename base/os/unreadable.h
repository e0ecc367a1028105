/* unreadable -- why a file of keys or certificates cannot be read. OpenSSL and libcurl open a directory without an error,
 * and then report that its content is wrong. */
#ifndef ORLOP_BASE_UNREADABLE_H
#define ORLOP_BASE_UNREADABLE_H

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

/* NULL: it exists and is not a directory. The file is not opened, so a pipe keeps its content. */
static inline const char *unreadable_why(const char *path)
{
    struct stat s;

    if (stat(path, &s) != 0)
        return strerror(errno);
    return S_ISDIR(s.st_mode) ? strerror(EISDIR) : NULL;
}

#endif
