/* field_changes -- the differences between two trees (compare.h), as text for people.
 *
 *   data.LOG_LEVEL         verbose                 quiet
 *   data.JAVA_OPTS         "-Xms1g -Xmx2g"         "-Xms1g\u00a0-Xmx2g"
 *   data.allow             …10.0.7.0/24,10.0.8.…   …10.0.7.0/24,0.0.0.0/0,10.0.8.…
 *
 * All text is printable UTF-8, and characters that cannot be seen are escaped. A masked value is never shown.
 *
 * A text gives one change for each line that differs, and a long line one for each place, unless it was replaced. No field
 * gives more than FIELD_CHANGES_MAX, and then one that counts the rest. A long object or array that appears or disappears
 * is shown as {…} or […], and each of its parts follows as a field. */
#ifndef ORLOP_CMD_ORLOPCTL_OBJECTS_FIELD_CHANGES_H
#define ORLOP_CMD_ORLOPCTL_OBJECTS_FIELD_CHANGES_H

#include "cmd/orlopctl/objects/tree.h"

enum {
    FIELD_VALUE_BYTES_MAX = 200, /* shown of one side of a change, apart from the marks of a cut */
    FIELD_PATH_BYTES_MAX = 1000, /* a longer one loses its middle, because each field below it repeats it */
    FIELD_CHANGES_MAX = 20,      /* shown of one field */
};

#define FIELD_ABSENT "(none)" /* a side that lacks the field; a value with this text gets quotes */

struct field_change { /* borrowed for the call */
    struct bytes path, before, after;
};
typedef void field_change_fn(void *ctx, const struct field_change *change);

/* Calls `found` for the changes of the first `count_max` fields, and returns the number of all changed fields. Either tree
 * may be NULL. */
size_t field_changes_list(const struct tree *before, const struct tree *after, size_t count_max, field_change_fn *found,
                          void *ctx);
/* Appends {"path": ..., "before": ..., "after": ...} to the struct buf `out`. An absent side is null. */
field_change_fn field_change_write_json;
/* Escapes the characters of printable text that take no space or look like a space. */
void field_changes_reveal(struct buf *text);

#endif
