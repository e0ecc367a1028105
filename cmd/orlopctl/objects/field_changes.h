/* field_changes -- the differences between two trees (compare.h), as text for people.
 *
 *   data.LOG_LEVEL         verbose                 quiet
 *   data.JAVA_OPTS         "-Xms1g -Xmx2g"         "-Xms1g\u00a0-Xmx2g"
 *   data.allow             …10.0.7.0/24,10.0.8.…   …10.0.7.0/24,0.0.0.0/0,10.0.8.…
 *
 * All text is printable UTF-8, and characters that cannot be seen are escaped. A long value gives one change for each
 * place at which it differs. A masked value is never shown. */
#ifndef ORLOP_CMD_ORLOPCTL_OBJECTS_FIELD_CHANGES_H
#define ORLOP_CMD_ORLOPCTL_OBJECTS_FIELD_CHANGES_H

#include "cmd/orlopctl/objects/tree.h"

enum { FIELD_VALUE_BYTES_MAX = 200 }; /* shown of one side of a change, apart from the marks of a cut */

#define FIELD_ABSENT "(none)" /* a side that lacks the field; a value with this text gets quotes */

struct field_change { /* borrowed for the call */
    struct bytes path, before, after;
};
typedef void field_change_fn(void *ctx, const struct field_change *change);

/* Calls `found` for the first `count_max` changes, and returns the number of all. Either tree may be NULL. */
size_t field_changes_list(const struct tree *before, const struct tree *after, size_t count_max, field_change_fn *found,
                          void *ctx);
/* Escapes the characters of printable text that take no space or look like a space. */
void field_changes_reveal(struct buf *text);

#endif
