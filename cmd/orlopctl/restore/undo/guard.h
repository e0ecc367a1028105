/* guard -- keeps a restore from writing objects that the API server of a Kubernetes cluster cannot read.
 *
 * One object that the API server cannot decrypt or convert breaks every list of its resource. So:
 *   1. A snapshot file does not name its cluster: the namespace kube-system must have the same UID there and here.
 *   2. If a resource has live objects, one of them must use the encryption key of each object that is restored.
 *      Plain text counts as a key, because the API server reads it only with the provider `identity`.
 *      If it has none, the Secrets show which encryption keys are in use.
 *   3. Every custom resource must have a version of its CRD (versions.h).
 *   4. k3s's keys below /bootstrap change only if there are none. k3s has copies in files, and does not start if they differ.
 *
 * Rules 2 and 3 hold for every source, because keys are rotated and CRDs upgraded within one history. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_GUARD_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_GUARD_H

#include "base/buf.h"
#include "cmd/orlopctl/restore/undo/versions.h"

struct guard {
    struct ctl *c;
    struct buf prefixes; /* struct bytes: those of the Kubernetes clusters that have keys in the range */
    struct buf misses;   /* struct bytes: prefixes of the last key that are known to be of no cluster */
    struct buf uses;     /* the distinct pairs of a resource and an encryption key */
    struct versions versions;
    bool changes_bootstrap;
};

/* After past_read(). Ends the program if rule 1 is broken, and warns if a UID cannot be read. `prefix` counts as that of
 * a cluster even if there is no kube-system. Borrows `past`. */
void guard_init(struct guard *g, struct past *past, struct bytes prefix);
void guard_deinit(struct guard *g);
/* The prefix of the cluster, if that pair is one of its objects. Otherwise empty. */
struct bytes guard_cluster_of(struct guard *g, struct bytes key, struct bytes value);
/* If that object would break rule 2: the encryption key that it needs, in words. Otherwise NULL. */
const char *guard_missing_key(struct guard *g, struct bytes key, struct bytes value);
void guard_add_write(struct guard *g, struct bytes key, struct bytes value);
void guard_add_delete(struct guard *g, struct bytes key, struct bytes value); /* its live value */
/* Warns if those changes break rule 2, 3 or 4. It then ends the program, unless the user will be asked. */
void guard_check_writes(const struct guard *g);

#endif
