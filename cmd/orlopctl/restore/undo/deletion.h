/* deletion -- finds in the backup when the last deletion of a namespace or CRD began.
 *
 * It begins with the write that sets the object's deletionTimestamp. If the object is encrypted, the order of the changes
 * has to tell: nothing can be created in it after that write, and the first deletion follows soon. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_DELETION_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_DELETION_H

#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/restore/undo/object.h"

/* Says when that was, names all earlier deletions, and sets `past` to the revision before it, with the forerunners
 * (forerunners.h). Ends the program if there is none. Returns a line on the related deletions that this leaves, or NULL. */
const char *deletion_find(struct past *past, const struct subject *s);

#endif
