/* scope -- which objects of the earlier state a plan needs, so that it does not hold a whole cluster in memory.
 *
 * One pass notes a 32-bit fingerprint of each UID and of each owner reference. The result may include a few unrelated
 * objects, whose fingerprints collide, but never lacks one. The plan compares the UIDs themselves. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_SCOPE_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_SCOPE_H

#include "base/buf.h"
#include "base/u64_map.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/restore/undo/object.h"

enum scope_need {
    SCOPE_NOTHING,
    SCOPE_METADATA, /* an owner, a namespace, a CRD, or an opaque object that may be a dependent */
    SCOPE_VALUE,    /* the subject, its contents, and all that these own */
};

struct scope {
    const struct subject *subject;
    size_t count;          /* of the keys in the earlier state */
    struct buf uids;       /* uint32_t for each of these; 0: it is opaque, or has a lease */
    struct u64_map needs;  /* fingerprint of a UID -> enum scope_need */
    struct u64_map spaces; /* the fingerprints of the namespaces that the subject's contents are in */
};

void scope_init(struct scope *s, const struct subject *subject, struct past *past);
void scope_deinit(struct scope *s);
/* For the pair at this position of the earlier state. */
enum scope_need scope_need_of(const struct scope *s, size_t index, const struct orlop_kv *kv);

#endif
