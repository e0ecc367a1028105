/* plan -- what a restore does with each object of one Kubernetes cluster, whether it names keys, a namespace or a CRD.
 *
 *   restore.c, or selection.c   add the objects, and propose a write for each
 *   rules.c                     blocks the writes that would harm the cluster
 *   losses.c                    notes what does not return with an object
 *   order.c                     orders the writes for the controllers
 *   report.c, write.c           print the plan, and carry it out
 *
 * The plan keeps metadata in memory, and values in a spool. Once it is carried out:
 *   1. No live object has lost its owner, and no written object names one that is missing. The exception is what a
 *      controller has made for a removed owner, such as its pods: the garbage collector ends those gracefully.
 *   2. No two Services share a cluster IP or a node port, and no object lacks its namespace or CRD.
 *   3. A live object whose spec has changed has a higher generation (update.h).
 * Nor does a plan make Kubernetes delete the data of a volume.
 *
 * An opaque object is written as it was, unless that endangers a volume, or the plan lacks its namespace or CRD.
 * Every function ends the program on an error. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_PLAN_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_PLAN_H

#include "base/buf.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/restore/undo/guard.h"
#include "cmd/orlopctl/restore/undo/live.h"
#include "cmd/orlopctl/restore/undo/object.h"
#include "cmd/orlopctl/restore/undo/spool.h"
#include "cmd/orlopctl/restore/undo/update.h"

enum { PLAN_SHOWN_MAX = 50 };   /* changes that are shown before the question */
enum { GENERATIONS_MAX = 100 }; /* of owners; searches are recursive */

enum action {
    ACTION_CREATE,
    ACTION_UPDATE,
    ACTION_REPLACE, /* deletes an object that was created again, and creates the earlier one */
    ACTION_DELETE,
};

enum fate {
    FATE_NONE, /* the plan only needs to know the object */
    FATE_WRITE,
    FATE_SAME,
    FATE_STAYS,   /* it differs, but the command does not ask for its action */
    FATE_SKIPPED, /* nothing is lost: a controller creates it again, or it had ended */
    FATE_BLOCKED, /* its action would break a rule */
};

struct plan_version {
    bool exists;
    int64_t create_revision, mod_revision, version, lease;
    struct spooled value;
    struct object_meta meta;
};

struct plan_object {
    struct bytes key;
    struct object_name name;
    struct plan_version then, now;
    struct old_lease lease;
    enum action action;
    enum fate fate;
    const char *note; /* why it is not written, or what needs attention; NULL: nothing */
    bool knows_now;
    bool expired, covered; /* for selection.c; expired: its lease keeps it from returning */
    bool is_suspect;       /* likewise: it is opaque, and may have belonged to an object of the CRD */
    bool is_forerunner;    /* forerunners.h */
    bool created_again;    /* the live object has another UID, or may have if it is opaque */
    bool merges;           /* its value is that of update.h */
    bool cancels_deletion;
    bool lost;                      /* its write was skipped, or it is a claim that returns without its volume */
    bool lacks_namespace;           /* an opaque object that is named by its key is written all the same */
    bool is_contested;              /* its key was written since the plan */
    bool is_deleted_again;          /* after the writes */
    bool needs_account;             /* it is a service account's token, or may be one */
    const bool *lost_owners;        /* for each of its owners; NULL: none is */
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
    struct past *past;
    struct leases *leases;
    struct bytes prefix;           /* of the cluster's keys, with its slash */
    const struct subject *subject; /* NULL: the command names keys */
    bool cancels_deletions;        /* it undoes the subject's deletion, also for objects that wait for a finalizer */
    struct buf all;                /* holds `objects` */
    struct plan_object *objects;   /* by key */
    size_t count;
    struct plan_object **by_uid; /* of the earlier state */
    struct plan_object **writes; /* in their order */
    size_t write_count;
    struct spool spool;
    struct arena scratch; /* for values; reset between objects */
    struct live live;
    struct buf volumes; /* for volumes.c: those of the cluster, by key */
    bool knows_volumes;
    struct u64_map addresses;        /* for rules.c: by checksum, the Service that is written with one */
    uint64_t visit;                  /* the last mark of a search in rules.c */
    const char *cluster;             /* for report.c: the ID that selects the backup */
    bool is_forced;                  /* the user has confirmed what the rules had blocked */
    uint64_t done, expired, dropped; /* of plan_write(), as in batch.h */
};

#define PLAN_EACH(o, p) for (struct plan_object *o = (p)->objects; o != NULL && o < (p)->objects + (p)->count; o++)

/* --- plan.c */
void plan_init(struct plan *p, struct past *past, struct leases *leases, struct bytes prefix); /* borrows all */
void plan_deinit(struct plan *p);
/* The result is valid until the next call. Keys come in order, or plan_sort() follows. */
struct plan_object *plan_add(struct plan *p, struct bytes key);
void plan_sort(struct plan *p); /* after the last object was added */
/* `kv` is NULL if the key is missing. */
struct plan_version plan_version_of(struct plan *p, const struct orlop_kv *kv, bool with_value);
void plan_propose(struct plan *p, struct plan_object *o); /* sets its action and its fate, from both versions */
void plan_decide(struct plan *p);                         /* after that: applies the rules, and orders the writes */
/* Applies the rules again after a wait, and names the objects that they now block. */
void plan_decide_again(struct plan *p);
/* Makes it write its only object although that is blocked. Returns the harm, or NULL if it cannot be forced. */
const char *plan_force(struct plan *p);
/* Adds its writes, and if the user may force them, those that are blocked. */
void plan_tell_guard(struct plan *p, struct guard *guard, bool with_blocked);

size_t plan_count(const struct plan *p, enum fate fate);
size_t plan_count_deletes(const struct plan *p);
size_t plan_count_failures(const struct plan *p); /* the objects that are blocked or lost */

struct bytes plan_key(struct plan *p, const char *resource, struct bytes name); /* in the scratch arena */
struct plan_object *plan_find(const struct plan *p, struct bytes key);
struct plan_object *plan_find_uid(const struct plan *p, struct bytes uid); /* NULL: it is opaque, or not in the plan */
void plan_note(struct plan *p, struct plan_object *o, const char *note);   /* appends */

/* These are in the scratch arena. */
struct bytes plan_read(struct plan *p, const struct plan_version *v);
struct bytes plan_new_value(struct plan *p, const struct plan_object *o);
struct update plan_update(struct plan *p, const struct plan_object *o, struct bytes earlier, struct bytes live);

struct plan_reader {
    bool (*wants)(const struct plan *p, const struct plan_object *o);
    void (*take)(struct plan *p, struct plan_object *o, const struct orlop_kv *kv); /* NULL: the key is missing */
    bool omits_values;
};
/* Reads the present pairs of some objects, many in one request. */
void plan_read_present(struct plan *p, const struct plan_reader *reader);
void plan_look_up(struct plan *p, struct plan_object *o); /* sets `now`, unless it is known */

/* --- selection.c: adds and proposes the objects of p->subject. Ends the program if that cannot be restored. */
void plan_select(struct plan *p, struct guard *guard);
void plan_block_opaque_dependents(struct plan *p); /* after plan_decide() */

/* --- rules.c */
void plan_apply_rules(struct plan *p);
const char *plan_obstacle(struct plan *p, struct plan_object *o); /* to its action; NULL: there is none */

/* --- losses.c */
void plan_note_losses(struct plan *p, struct plan_object *o);

/* --- volumes.c */
/* The name of the volume whose data Kubernetes would delete with this live claim. Empty: there is none. */
struct bytes plan_volume_deleted_with(struct plan *p, const struct plan_object *claim);
/* The claim without which Kubernetes would delete this earlier volume, and its namespace. No UID: there is none. */
struct object_owner plan_claim_needed_by(struct plan *p, const struct plan_object *volume, struct bytes *space);
/* Why the volume of this earlier claim cannot return with it. NULL: it can, or there was none. */
const char *plan_volume_loss(struct plan *p, const struct plan_object *claim);
/* For a claim or volume that was created again: why the new one must stay. NULL: it need not, and `volume` is set. */
const char *plan_claim_obstacle(struct plan *p, struct plan_object *claim);
/* Sets those volumes to Retain. Ends the program if one of them, or its claim, has changed since the plan. */
void plan_retain_volumes(const struct plan *p);

/* --- order.c */
enum { PLAN_RANK_SUBJECT, PLAN_RANK_CONTAINER, PLAN_RANK_DEFAULT_ACCOUNT };
void plan_order(struct plan *p);

/* --- report.c */
/* Lists at most `*room` plain changes, and counts that down. Returns how many it has not listed. */
uint64_t plan_list(struct plan *p, uint64_t *room);
void plan_list_problems(struct plan *p); /* only the objects that are blocked or need attention */
const char *plan_old_content(struct plan *p, const struct plan_object *o); /* the command that prints it */
/* The line of a change that is made; a side is NULL if the key is missing. */
void plan_list_key(struct ctl *c, const struct orlop_kv *now, const struct orlop_kv *then);

/* --- write.c */
/* Writes the subject first. Returns how many of the plan's first writes that has made. */
size_t plan_write_subject(struct plan *p);
void plan_settle(void); /* waits for the controllers to see the writes, and to act on them */
void plan_write(struct plan *p);
void plan_check_written(struct plan *p); /* ends the program if a controller has deleted one of them again */

#endif
