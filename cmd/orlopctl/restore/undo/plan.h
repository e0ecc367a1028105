/* plan -- which objects return when the deletion of a namespace or CRD is undone, and in which order.
 *
 * The plan covers the subject, its contents, and all that these own. It keeps their values in memory, and the metadata
 * of the objects that they depend on (scope.h).
 *
 * Controllers run while the objects are written, so the order matters:
 *   1. The subject comes first, and with it the default ServiceAccount, which a controller would create empty.
 *   2. Claims and configuration precede the workloads: a StatefulSet creates the claims that it does not find.
 *   3. Dependents directly follow their owners, so that they exist before a controller misses them.
 *   4. Opaque objects come last, because their owners are not known.
 *   5. The garbage collector remembers deleted owners. If it sees a dependent before its owner, it checks that owner's
 *      owner against this memory. So each further generation is a wave of its own, which is written after a pause.
 *   6. So is a CRD: until the API server has seen it, the garbage collector is told that its objects do not exist. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_PLAN_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_PLAN_H

#include "base/buf.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/restore/undo/guard.h"
#include "cmd/orlopctl/restore/undo/object.h"

enum { PLAN_RANK_SUBJECT, PLAN_RANK_DEFAULT_ACCOUNT };

enum fate { FATE_UNDECIDED, FATE_WRITE, FATE_SAME, FATE_DIFFERS, FATE_LEFT_OUT, FATE_BLOCKED };

struct plan_object {
    struct bytes key, value, plain; /* the value, as stored and decompressed, only if it is covered */
    struct object_name name;
    struct object_meta meta;
    int64_t create_revision;
    struct old_lease lease;
    bool expired, covered; /* expired: its lease keeps it from returning */
    bool is_forerunner;    /* forerunners.h */
    bool is_deleted_again; /* after the writes */
    bool lost;             /* its write was skipped, or it is a claim that returns without its volume */
    enum fate fate;
    const char *note; /* why it is blocked or never overwritten, or what does not return with it; NULL: nothing */
    struct {
        bool known, same;
        bool created_again;                    /* it has another UID, or may have if it is opaque */
        int64_t create_revision, mod_revision; /* 0: the key is missing */
        struct object_meta meta;
        struct bytes volume_name; /* of a claim */
    } now;
    struct {                        /* of a claim that was created again and can be replaced: its new volume */
        struct bytes key, retained; /* empty: it has none; its value with the policy Retain */
        int64_t mod_revision;
        bool checked;
    } volume;
    unsigned rank, depth; /* of its family's root; its generations of owners that are written too */
    const struct plan_object *root;
    unsigned wave;
};

struct plan {
    struct ctl *c;
    const struct subject *subject;
    struct guard *guard;
    struct plan_object *objects; /* by key */
    size_t count;
    struct plan_object **by_uid;
    struct plan_object **writes; /* in their order */
    size_t write_count;
    struct leases leases;
    struct buf spaces;    /* "/a//b/": the namespaces in which objects of the CRD return */
    struct buf volumes;   /* for volumes.c: those of the cluster, by key */
    struct buf addresses; /* for losses.c */
    bool knows_addresses;
    struct live_object *live; /* for claims.c: the cluster's objects, by UID */
    size_t live_count;
};

/* Ends the program if the subject cannot be restored. */
void plan_make(struct plan *p, struct past *past);
void plan_deinit(struct plan *p); /* it can then be made again */

/* An object of the earlier state, with `now` filled in. NULL: the plan does not cover that key. */
struct plan_object *plan_find_covered(const struct plan *p, struct bytes key);
struct bytes plan_key(const struct plan *p, const char *resource, struct bytes name);
struct plan_object *plan_find_crd(const struct plan *p, const struct plan_object *o); /* NULL: its resource has none */

struct plan_reader {
    bool (*wants)(const struct plan *p, const struct plan_object *o);
    void (*take)(const struct plan *p, struct plan_object *o, const struct orlop_kv *kv); /* NULL: the key is missing */
    bool omits_values;
};
/* Reads the present pairs of some objects, many in one request. Ends the program on an error. */
void plan_read_present(const struct plan *p, const struct plan_reader *reader);

/* losses.c: for an object that is to be written, notes what cannot return with it, and blocks it if it would do harm. */
void plan_check_losses(struct plan *p, struct plan_object *o);
/* claims.c: for an object that was created again, why overwriting it endangers a volume. NULL: it does not. */
const char *plan_volume_at_risk(struct plan *p, struct plan_object *o);

/* volumes.c */
void plan_read_volumes(struct plan *p); /* once, before the next functions are called for a claim */
struct bytes plan_volume_name(const struct plan *p, struct bytes claim);
/* Why the volume of this earlier claim cannot return with it. NULL: it can, or there was none. */
const char *plan_volume_loss(const struct plan *p, const struct plan_object *claim);
/* For a claim that was created again: why the new one must stay. NULL: it need not, and `volume` is set. */
const char *plan_claim_obstacle(const struct plan *p, struct plan_object *claim);
/* Sets those volumes to Retain. Ends the program if one of them, or its claim, has changed since the plan. */
void plan_retain_volumes(const struct plan *p);

#endif
