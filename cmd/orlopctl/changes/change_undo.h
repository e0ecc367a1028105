/* change_undo -- the `orlopctl restore` command that undoes a change of the index.
 *
 * Every step of a deletion is undone from before the first, because Kubernetes would delete a terminating object again.
 * A namespace or CRD returns with its objects. If an object cannot be read, its steps are unknown, so a change that may
 * be one gets a second command. */
#ifndef ORLOP_CMD_ORLOPCTL_CHANGES_CHANGE_UNDO_H
#define ORLOP_CMD_ORLOPCTL_CHANGES_CHANGE_UNDO_H

#include "cmd/orlopctl/changes/change_index.h"
#include "cmd/orlopctl/ctl.h"

struct change_undoer { /* hold the lock of the index's data while it is used */
    struct ctl *c;
    const struct change_index *index;
    struct buf beginnings; /* of deletions, as pointers into the index */
};

struct change_undo { /* each may be NULL, and lasts as long as the command */
    const char *command;
    const char *note;          /* why there is no command, or when it is not enough */
    const char *other_command; /* which that note leads to */
};

void change_undoer_init(struct change_undoer *u, struct ctl *c, const struct change_index *x);
void change_undoer_deinit(struct change_undoer *u);
struct change_undo change_undo_of(const struct change_undoer *u, const struct change *change);

#endif
