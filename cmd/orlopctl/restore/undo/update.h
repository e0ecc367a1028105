/* update -- the value that undoes the changes of a live object which still has its UID.
 *
 * It is the earlier value, with what Kubernetes has decided since:
 *   1. The status, the owners, the finalizers and the time of deletion are the live ones. A CRD forgets the stored
 *      versions that its earlier spec lacks.
 *   2. So is what binds a claim, a volume, a pod or a node, once it is set.
 *   3. The generation is the live one, and one more if the spec changes. Controllers then see that there is work.
 *
 * A status and a binding have a meaning only in their version. If the two versions differ, or there is no schema, only
 * the metadata is kept. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_UPDATE_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_UPDATE_H

#include "cmd/orlopctl/restore/undo/object.h"

struct update_request {
    const struct object_name *name;
    struct bytes earlier, live;
    bool cancels_deletion; /* the status, the finalizers and the time of deletion are the earlier ones */
};

struct update {
    struct bytes value; /* the earlier bytes themselves if there is nothing to keep, or they cannot be decoded */
    bool is_decoded;
    bool keeps_status;
    bool differs; /* from the live object, in more than Kubernetes' bookkeeping */
};

struct update update_make(struct arena *arena, struct update_request q);

#endif
