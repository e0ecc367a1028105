/* versions -- whether every custom resource has a version of its CRD after a restore (guard.h, rule 3).
 *
 * The CRD that counts is the restored one, or else the live one. An encrypted object may have any version that its CRD
 * stored in the earlier state, if the range includes that CRD. An encrypted CRD cannot be checked. An object that
 * is neither encrypted nor readable, such as one in CBOR, never passes. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_VERSIONS_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_VERSIONS_H

#include "base/buf.h"
#include "base/u64_map.h"
#include "cmd/orlopctl/past/past.h"

struct versions { /* starts zeroed, but for `past` */
    struct past *past;
    struct buf uses;        /* the distinct pairs of a CRD and a version, of the objects that are written */
    struct buf crds;        /* those that are written */
    struct u64_map changed; /* checksums of the keys of the custom resources that are written or deleted */
};

/* `prefix` is that of the key's cluster. An empty value stands for a deletion. Copies. */
void versions_add_change(struct versions *v, struct bytes prefix, struct bytes key, struct bytes value);
/* Prints a warning for each version that a CRD would lack. Returns whether there was one. Reads the earlier state. */
bool versions_warn(const struct versions *v);
void versions_deinit(struct versions *v);

#endif
