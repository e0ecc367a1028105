/* compare -- the differences between two JSON values.
 *
 * A difference is a leaf that has changed, or the highest node that appears, disappears, changes its type, or is empty on
 * one side. So the first value and the differences determine the second, apart from the order of an object's members.
 *
 * Members of objects are matched by name. Elements of arrays are matched by their merge key, or by `name` or `type`, if
 * that identifies every element. Other elements, and the lines of a text, are matched by a longest common subsequence
 * (edits.h). Past its limit, the span that differs is one difference, whose path says so. A path reads like one of these:
 *
 *   spec.containers[web].args[2]     metadata.labels["app.kubernetes.io/name"]
 *   spec.initContainers (order)      data["app.conf"] line 12 */
#ifndef ORLOP_CMD_ORLOPCTL_OBJECTS_COMPARE_H
#define ORLOP_CMD_ORLOPCTL_OBJECTS_COMPARE_H

#include "cmd/orlopctl/objects/tree.h"

/* A side is NULL if it lacks the value. `path` is printable. All are borrowed for the call. */
typedef void compare_fn(void *ctx, struct bytes path, const struct tree *before, const struct tree *after);

/* Returns the number of differences. Either tree may be NULL, and so may `found`. */
size_t compare_trees(const struct tree *before, const struct tree *after, compare_fn *found, void *ctx);
bool compare_has_lines(const struct tree *t); /* it is a text that can be compared line by line; `t` may be NULL */
/* Looks into the difference at `path`: two such texts, or an object or array on one side and NULL on the other. */
void compare_parts(struct bytes path, const struct tree *before, const struct tree *after, compare_fn *found,
                   void *ctx);

#endif
