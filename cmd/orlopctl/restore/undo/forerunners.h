/* forerunners -- the objects of a namespace or CRD that were deleted in the minute before its own deletion began.
 *
 * `kubectl delete -f DIR` and `helm uninstall` remove them first, so the state just before that deletion lacks them. An
 * earlier state would undo the later updates of other objects. So each is taken as it was before its own removal began. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_FORERUNNERS_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_FORERUNNERS_H

#include "base/buf.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/restore/undo/object.h"

enum { FORERUNNERS_MS = 60000 };

struct forerunners { /* starts zeroed, but for the first two fields */
    struct arena *arena;
    const struct subject *subject;
    struct buf found;        /* struct orlop_kv; mod_revision is that of the change that began the removal */
    struct orlop_kv release; /* an encrypted Helm release before its last update */
};

/* Whether the current change begins the removal of one of the subject's objects. */
bool forerunners_begins_removal(const struct subject *s, struct results *l);
/* Takes each change of that minute, in order. */
void forerunners_take(struct forerunners *f, struct results *l);
/* Adds them to the state that `past` reads, and ends `f`. They last as long as the arena. */
void forerunners_end(struct forerunners *f, struct past *past);

#endif
