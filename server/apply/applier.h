/* applier -- the state machine: applies committed entries, in order, each once, to the store.
 *
 * It lives on the apply stage's thread and decides by no clock and no local setting that could make
 * members differ (the quota changes only what the client is told). A batch of entries becomes one
 * run of the store = one backend batch = one view; what the loop must know of it comes out as one
 * `struct applied_run`.
 *
 * Order for one entry (docs/etcd/raft-wire.md 5.1): decode; an unknown kind stops the member, it is
 * never skipped; then the filters corrupt, nospace, rights, quota; then the request itself.
 *
 * Configuration entries are checked when they are applied, on every member alike
 * (docs/etcd/raft-wire.md 4): one that fails changes nothing and answers its proposer with the
 * error. The members' rows are the only truth; the configuration of raft is derived from them. */
#ifndef ORLOP_SERVER_APPLY_APPLIER_H
#define ORLOP_SERVER_APPLY_APPLIER_H

#include "base/status.h"
#include "raft/raft.h"
#include "server/apply/clock_reading.h"
#include "server/apply/request_times.h"
#include "server/apply/revision_times.h"
#include "server/apply/state_mark.h"
#include "server/auth/auth_store.h"
#include "storage/kv/kv_store.h"
#include "watch/watch_hub.h"

struct applier;

struct applier_options {
    struct kv_store *store; /* outlives the applier */
    uint64_t member_id, cluster_id;
    int64_t quota_bytes;         /* effective; INT64_MAX: none */
    bool quota_counts_live_data; /* and not the history, which is compacted to make room */
    int64_t lease_min_ttl;       /* seconds */
    bool keeps_ttls;             /* as the only member, it is a lone store (server/node/lessor.h) */
    int64_t max_learners;        /* for entries that do not carry their proposer's limit */
    uint64_t replay_index;       /* entries up to here were in the log at the start */
    size_t run_bytes_max;        /* a run ends with the entry that takes it beyond so much memory; 0: a default */
    uint64_t (*now_ns)(void);    /* for statistics only; NULL: none */
    struct logger *logger;
};

struct applied_result { /* one per request of this member's own */
    uint64_t request_id;
    enum status status;
    size_t reply_at, reply_len; /* in run->replies; the encoded response message */
    bool wait_compaction;       /* answer only once physical compaction is done */
};

struct lease_change {
    enum {
        LEASE_GRANTED,
        LEASE_REVOKED,
        LEASE_CHECKPOINTED,
        LEASE_DATE_DROPPED, /* without a checkpoint entry */
        /* These are not reported for the keys that a revocation deletes. */
        LEASE_KEY_ATTACHED,
        LEASE_KEY_DETACHED,
    } kind;
    int64_t id, ttl;
    uint64_t checkpoint_ms;    /* the time that is left of it, as all members know; 0: the TTL */
    struct clock_reading date; /* when that much was left; zeroed: unknown */
};

/* From the fields of a lease checkpoint or row. 0: the full TTL. */
uint64_t applier_checkpoint_ms(int64_t ttl, int64_t remaining_ttl, uint32_t rounding_ms);

enum { ALARM_NOSPACE = 1, ALARM_CORRUPT = 2 };
struct alarm {
    uint64_t member_id;
    uint32_t type;
    /* A quota raised it, so it clears itself (server/node/node_alarms.h). No entry's result depends on this: etcd and
     * older releases do not record it. */
    bool by_quota;
};

/* A member as the loop shows it; strings are owned. */
struct member_info {
    uint64_t id;
    char *name;
    char **peer_urls, **client_urls;
    size_t peer_url_count, client_url_count;
    bool is_learner;
    uint64_t incarnation; /* of its data directory, as it published it; 0: unknown */
};

struct downgrade_info {
    bool enabled;
    char target[16]; /* "3.6.0"; "" = none */
};

struct cluster_info { /* immutable once handed out; counted */
    atomic_uint refs;
    struct alarm *alarms;
    size_t alarm_count;
    struct member_info *members; /* by id */
    size_t member_count;
    uint64_t *removed; /* ids of members that were removed, ascending */
    size_t removed_count;
    struct buf barred_names;  /* of members that an operator removed, each with its NUL; --auto-join refuses them */
    bool recovered;           /* the last forced removal of members was a recovery's, so they may rejoin */
    uint64_t retired_witness; /* the last witness, if the voters have changed since; else 0 */
    char cluster_version[16]; /* "3.7.0"; "" = not decided */
    struct downgrade_info downgrade;
};
struct cluster_info *cluster_info_ref(struct cluster_info *c);
void cluster_info_unref(struct cluster_info *c);
const struct member_info *cluster_info_member(const struct cluster_info *c, uint64_t id); /* NULL: none */
bool cluster_info_was_removed(const struct cluster_info *c, uint64_t id);
bool cluster_info_bars_name(const struct cluster_info *c, const char *name);

struct issued_token { /* of a log-in, for auth_tokens_add(); strings are owned */
    char *letters, *user;
    uint64_t index, auth_revision;
};

/* Everything that came of one batch. Owned by whoever holds it. */
struct applied_run {
    err_t err; /* not OK: nothing after `is_open` is set */
    bool
        is_open; /* only the commit has failed, and applier_commit() may be called again; otherwise an error is final */
    uint64_t applied_index, term;
    struct kv_view *view;
    struct applied_result *results;
    size_t result_count;
    struct buf replies;
    struct watch_batch *events; /* NULL: nobody watched */
    struct lease_change *leases;
    size_t lease_count;
    struct cluster_info *cluster; /* NULL: unchanged */
    struct auth_state *auth;      /* likewise; after the last entry, as `view` is */
    struct issued_token *tokens;
    size_t token_count;
    bool conf_changed;
    bool removed_self;    /* this member is no part of the cluster any more and must stop; also in the first one */
    bool raise_nospace;   /* a request was applied over the quota: propose the alarm */
    int64_t compacted_to; /* a compaction was scheduled by this run (0 is possible once); else -1 */
    uint64_t entry_count, put_count, put_bytes, delete_count, txn_count, range_count;
    /* After the last entry, and after the last one whose index is a multiple of STATE_MARK_EVERY. */
    struct state_mark end_mark, multiple_mark;
    /* large, rarely of use, and last: a run of one write leaves their memory alone */
    _Atomic uint64_t *leader_id; /* in the first one: where the loop stores the leader, until applier_close() */
    struct raft_conf conf;       /* when it has changed; always in the first one and in applier_state()'s */
    char report[256];
};
void applied_run_free(struct applied_run *r); /* NULL is fine */

/* Loads leases, alarms and members. `first` gets the state for the loop: view, cluster, conf, all
 * leases as granted. */
MUST_CHECK err_t applier_open(const struct applier_options *o, struct applier **out, struct applied_run **first);
void applier_close(struct applier *a);
/* The request that is being applied, or during a commit the slowest one of its run. For messages; any thread may ask. */
struct applying {
    enum request_op op;
    uint32_t bytes; /* of its log entry; 0: there is none */
};
struct applying applier_applying(const struct applier *a);
struct request_times *applier_times(struct applier *a); /* of applying, without the commit; may be read by any thread */

/* Once, outside a run. Deletes then capture previous values only where they overlap these ranges. Takes a reference. */
void applier_set_prev_ranges(struct applier *a, struct watch_prev_ranges *ranges);
/* Applies entries with index > the applied one (others are skipped): at least one, and all unless the run
 * becomes too large; its `applied_index` tells. watch_demand as watch_hub_demand(). Requests whose id
 * begins with this member's prefix get a result. */
struct applied_run *applier_run(struct applier *a, const struct raft_entry *entries, size_t count, int watch_demand);
/* The same in two steps. After the first there are `applied_index`, results and replies, and nothing in the tables
 * yet; borrowed until the second, which also reports what went wrong in the first. */
const struct applied_run *applier_prepare(struct applier *a, const struct raft_entry *entries, size_t count,
                                          int watch_demand);
struct applied_run *applier_commit(struct applier *a);
/* All of them, in as many runs as it takes, for who waits for no results. */
MUST_CHECK err_t applier_run_all(struct applier *a, const struct raft_entry *entries, size_t count, char *report,
                                 size_t size);
/* The members and the configuration as of now, in an otherwise empty run. */
struct applied_run *applier_state(struct applier *a);

#endif
