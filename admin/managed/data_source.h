/* data_source -- recognises the data at rest that a path names, for every command that reads such data.
 *
 *   the path is                                  kind       path in the result
 *   a snapshot file, or a zip archive of one     SNAPSHOT,  the file
 *                                                ZIPPED
 *   a data directory, or its `member`            DATA_DIR   the data directory
 *   a server's /var/lib/orlop, or its root disk  DATA_DIR   the data directory in that
 *   a member under another name                  KEPT       that directory
 *
 * It looks only at names and at a file's first bytes. Any other file counts as a snapshot, and any other directory as a
 * data directory, because their readers can say exactly what is wrong. */
#ifndef ORLOP_ADMIN_MANAGED_DATA_SOURCE_H
#define ORLOP_ADMIN_MANAGED_DATA_SOURCE_H

#include <stdbool.h>

#include "base/arena.h"

struct data_source {
    enum { DATA_SOURCE_SNAPSHOT, DATA_SOURCE_ZIPPED, DATA_SOURCE_DATA_DIR, DATA_SOURCE_KEPT } kind;
    const char *path; /* in the arena, or the given one. That of kept data is its real path */
};

/* Returns what is wrong, or NULL. A file in another well-known format, such as gzip, is refused with what to do. */
const char *data_source_find(struct arena *a, const char *given, struct data_source *out);
/* The well-known format of a file that begins with `start`, such as "compressed with gzip"; or NULL. */
const char *data_source_format(struct bytes start);
bool data_source_is_directory(const struct data_source *s);
const char *data_source_member(struct arena *a, const struct data_source *s); /* of a directory: the member's files */

#endif
