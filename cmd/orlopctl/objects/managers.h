/* managers -- who has changed a Kubernetes object, according to its managedFields.
 *
 * A write gives its manager's entry a new time. Some writes leave no trace there, such as `kubectl scale`, so an entry
 * with a new time does not explain every change. All functions take values from readable_shown(). */
#ifndef ORLOP_CMD_ORLOPCTL_OBJECTS_MANAGERS_H
#define ORLOP_CMD_ORLOPCTL_OBJECTS_MANAGERS_H

#include "cmd/orlopctl/objects/readable.h"

/* Appends the managers that made the change, separated by commas. A manager of the status is named only if nothing else
 * has changed. "unknown" follows if those that are named own only metadata, and more has changed. `earlier` is NULL if the
 * object was created. */
void managers_name(struct buf *out, const struct readable *earlier, const struct readable *later);
/* Whether a write between the two, in either order, was made by kubectl. */
bool managers_include_person(const struct readable *a, const struct readable *b);
/* Whether only the status differs, and the generation if writes of the status raise that. */
bool managers_only_status_differs(const struct readable *a, const struct readable *b);

#endif
