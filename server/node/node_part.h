/* node_part -- splits a node into parts with private state.
 *
 * A part is one file. Its state is a struct that no other file knows, and its hooks are in one `struct node_part`. The
 * states of all parts share one allocation with the node, and n->parts[PART_X] points to each. A new part needs a file
 * and a row in NODE_PARTS.
 *
 * Parts are notified of each event in list order. A comment marks the rows whose position matters. The functions that
 * parts offer each other are declared at the end of this header. */
#ifndef ORLOP_SERVER_NODE_NODE_PART_H
#define ORLOP_SERVER_NODE_NODE_PART_H

#include "server/node/node_member.h"

#define NODE_PARTS(X)                                                                                                  \
    X(WORKS, works)           /* work posted to the storage thread and not yet completed */                            \
    X(STALL, stall)           /* before reads, which it fails */                                                       \
    X(LONG_WRITE, long_write) /* before the parts whose timeouts it postpones */                                       \
    X(PACER, pacer)                                                                                                    \
    X(EVENTS, events)           /* logs cluster events */                                                              \
    X(SYNC, sync)               /* writes that are not durable yet */                                                  \
    X(USERS, users)             /* as of the view; before any part that responds */                                    \
    X(LEASES, leases)           /* their timers; before any part that uses leases */                                   \
    X(WATCH, watch)             /* before responses: a client that has its response finds the event in its watch */    \
    X(PROMOTIONS, promotions)   /* before requests, so that its proposals are submitted in the same iteration */       \
    X(CHECKPOINTS, checkpoints) /* likewise */                                                                         \
    X(KEY_LEASES, key_leases)   /* likewise */                                                                         \
    X(EXPIRY, expiry)           /* likewise */                                                                         \
    X(STAMPS, stamps)           /* likewise */                                                                         \
    X(ALARMS, alarms)           /* likewise */                                                                         \
    X(QUOTA, quota)             /* likewise */                                                                         \
    X(PROOFS, proofs)           /* before reads and lease calls, which serve its own */                                \
    X(PUT_TTL, put_ttl)                                                                                                \
    X(DISK_SPACE, disk_space)                                                                                          \
    X(READINESS, readiness)                                                                                            \
    X(RISE, rise)         /* before requests, which wait for it */                                                     \
    X(REQUESTS, requests) /* before reads: Raft sees a write before a read that arrived after it */                    \
    X(READS, reads)                                                                                                    \
    X(LEASE_CALLS, lease_calls)                                                                                        \
    X(TRANSFERS, transfers)                                                                                            \
    X(APPLY, apply) /* after all parts that may wait for committed entries */                                          \
    X(WITNESS, witness)                                                                                                \
    X(SNAPSHOT_SEND, snapshot_send)                                                                                    \
    X(BACKLOG, backlog)                                                                                                \
    X(SNAPSHOT_RECEIVE, snapshot_receive)                                                                              \
    X(LINEAGE, lineage)                                                                                                \
    X(REPAIR, repair)                                                                                                  \
    X(COMPARE, compare)                                                                                                \
    X(VERSION, version) /* before parts that become ready once there is a cluster version */                           \
    X(PUBLISH, publish)                                                                                                \
    X(COMPACTION, compaction)                                                                                          \
    X(AUTO_COMPACTION, auto_compaction)                                                                                \
    X(UPKEEP, upkeep)

enum node_part_id {
#define PART_ENUM(id, name) PART_##id,
    NODE_PARTS(PART_ENUM)
#undef PART_ENUM
        PART_COUNT
};

struct node_part { /* every hook may be NULL */
    /* the size of its state, which is zeroed before init() */
    size_t bytes;
    /* the node has its view already */
    void (*init)(struct node *n, const struct applied_run *first);
    /* entries were applied; the view includes them */
    void (*applied)(struct node *n, const struct applied_run *run);
    /* once per loop iteration, after its input */
    void (*turn)(struct node *n);
    /* at or after deadline_ms(), or earlier */
    void (*timeout)(struct node *n);
    uint64_t (*deadline_ms)(const struct node *n); /* UINT64_MAX: none */
    void (*leader_changed)(struct node *n);        /* or a new term began */
    /* false: the request was not this part's */
    bool (*answered)(struct node *n, uint64_t ask_id, int http_status, struct bytes body);
    /* the peer no longer waits for the response */
    void (*forget)(struct node *n, struct node_asked *a);
    /* completes all waiting requests; only deinit() follows */
    void (*stop)(struct node *n);
    void (*deinit)(struct node *n); /* the storage thread is idle by now */
    /* asserts the invariants that hold between any two events */
    void (*check)(const struct node *n);
};

#define PART_DECLARE(id, name) extern const struct node_part node_##name##_part;
NODE_PARTS(PART_DECLARE)
#undef PART_DECLARE

/* In the order of the list. */
extern const struct node_part *const node_parts[PART_COUNT];

#define TELL_PARTS(what, ...)                                                                                          \
    do {                                                                                                               \
        for (size_t part_ = 0; part_ < PART_COUNT; part_++)                                                            \
            if (node_parts[part_]->what != NULL)                                                                       \
                node_parts[part_]->what(__VA_ARGS__);                                                                  \
    } while (0)

/* --- functions that parts offer each other ---------------------------------------------------- */

/* works */
void node_post(struct node *n, struct stage_work *w);
/* Starts at once, because on a full disk it makes its thread retry what the others wait for. */
void node_post_upkeep(struct node *n, struct stage_work *w);
void node_work_back(struct node *n, const struct stage_work *w);
void node_start_works(struct node *n);          /* those that have waited for one that is back */
uint64_t node_written_ms(const struct node *n); /* when a WAL write last completed */
/* It applies ahead, and its disk has not completed a write for a while. */
bool node_wal_waits(const struct node *n);
/* When the oldest pending WAL write was posted, or the last one came back if that is later. 0: none is pending. */
uint64_t node_write_progress_ms(const struct node *n);

/* stall */
bool node_outruns_disk(const struct node *n); /* it serves from what the others have synced, and has room to go on */
void node_stall_written(struct node *n, const struct stage_work *w); /* the write has completed */

/* long write */
/* When a request with this deadline times out, as far as is known now. */
uint64_t node_postponed_ms(const struct node *n, uint64_t deadline_ms);

/* pacer */
void node_pacer_note_proposal(struct node *n);
void node_pacer_note_write(struct node *n, uint64_t posted_ms); /* it has waited for storage since then */

/* events */
void node_events_stepped(struct node *n, const struct raft_event *event); /* n->status is that after the step */

/* proofs */
void node_proofs_hurry(struct node *n); /* as node_prove_again(), but without a write to the disk */
/* A request that arrived then has ended, with or without a response. */
void node_proofs_note_wait(struct node *n, uint64_t arrived_ms);

/* sync */
void node_written(struct node *n, const struct stage_work *w); /* the write has completed */
bool node_sync_due(const struct node *n);                      /* some acknowledged writes are not durable yet */

/* leases */
bool node_lease_is_promoted(const struct node *n); /* it leads, and the lease timers run */
/* the lease timers run, and a quorum has confirmed this leader recently enough */
bool node_lease_leads(struct node *n);
/* On such a leader: no committed entry that is not applied yet grants or revokes this lease. */
bool node_lease_is_settled(struct node *n, int64_t id);
bool node_leases_are_full(const struct node *n); /* they have reached lease_bytes_max */
/* when the next lease expires; UINT64_MAX: there is none, or the timers are paused */
uint64_t node_lease_next_ms(const struct node *n);

/* watch */
bool node_watch_serve(struct node *n);       /* serves lagging watchers. true: more to do now */
int node_watch_demand(const struct node *n); /* watch_hub_demand() */
/* Raft has been told that a client here waits for new commits */
bool node_watch_raft_told(const struct node *n);

/* rise */
bool node_rise_holds_proposals(const struct node *n); /* this leader must first raise the revision */

/* requests */
struct own_request { /* a proposal by the member itself; one at a time */
    struct node_request request;
    bool in_flight, done;
    bool as_leader; /* dropped unless this member still leads */
};
void node_propose_own(struct node *n, struct own_request *r, enum request_kind kind, const ProtobufCMessage *body);
/* Queues an entry of this leader, whose result nobody learns. `date` may be NULL. */
void node_queue_own(struct node *n, enum request_kind kind, const ProtobufCMessage *body,
                    const struct clock_reading *date);
/* Raft would take all queued proposals now, and more entries behind them. */
bool node_can_append(const struct node *n);
/* Then, after node_queue_own(): appends the queue at once, so that no forwarded proposal comes between the caller's
 * checks and its entries. Returns the last index. */
uint64_t node_append_queued(struct node *n);
/* Queues the grant and then the put, or neither. STATUS_LEASE_NOT_FOUND: the put would have to wait for the quota. */
enum status node_propose_behind_grant(struct node *n, struct node_request *r,
                                      const Etcdserverpb__LeaseGrantRequest *grant, struct bytes put, int64_t cost);
/* Whether `test` holds for every entry that the view lacks, and that precedes one that this leader appends now: the end of
 * the log, and the queued proposals. */
bool node_all_pending(const struct node *n, bool (*test)(void *ctx, enum raft_entry_type type, struct bytes entry),
                      void *ctx);
/* Proposes a configuration entry; `change->id` becomes the request's. Travels to the leader like
 * any other proposal. */
enum status node_propose_conf(struct node *n, struct node_request *r, Raftpb__ConfChange *change);
size_t node_request_count(const struct node *n);
void node_take_proposals(struct node *n, struct raft_message *m);
void node_request_submit(struct node *n, struct node_request *r); /* submits the entry that `r` has kept */

/* alarms */
bool node_alarm_active(const struct node *n, uint32_t type);
void node_raise_nospace(struct node *n);
void node_alarms_see_proposal(struct node *n, struct bytes entry); /* each one, before it enters this member's log */

/* disk space */
struct disk_verdict node_disk_verdict(const struct node *n, struct disk_write write);

/* quota */
enum status node_quota_admit(struct node *n, int64_t cost); /* raises the alarm when it rejects */
/* True: the write waits for a compaction, and comes back through node_request_submit(). */
bool node_quota_holds(struct node *n, struct node_request *r, int64_t cost);
void node_quota_forget(struct node *n, struct node_request *r);
bool node_quota_has_room(const struct node *n); /* enough to disarm its alarm */
bool node_quota_presses(const struct node *n);  /* history must be removed quickly */

/* stamps */
/* For the entries of a proposal, in order, until it returns true: replaces the entry by a stamped copy if a stamp is due. */
bool node_stamp(struct node *n, enum raft_entry_type type, struct bytes *data, struct raft_block **block);
void node_stamp_settle(struct node *n); /* after raft took or refused that proposal, and after each message */

/* members */
void node_member_change_init(struct node *n, struct member_change *c);
/* For a configuration entry that was proposed before another one was applied. */
enum status node_member_check_again(const struct node *n, struct bytes entry);
enum status node_promote_here(struct node *n, struct member_change *c); /* this member leads */

/* reads */
void node_read_ready(struct node *n, const struct raft_read *reads, size_t count);
bool node_read_waits_for_apply(const struct node *n);
bool node_read_lately(const struct node *n); /* a client has read here recently */

/* apply */
/* takes what is in `committed` */
void node_apply(struct node *n, struct raft_entries *committed, bool now);

/* snapshots */
/* Sends a snapshot at or above index `from`. False: not possible now. */
bool node_snapshot_send(struct node *n, uint64_t peer, uint64_t from);
bool node_snapshot_comes(const struct node *n); /* one is being received */
void node_snapshot_restored(struct node *n);    /* its record is durable */

/* backlog */
void node_backlog_ready(struct node *n, const struct raft_load *load); /* after each step; NULL: nothing to read */

/* witness */
void node_witness_call(struct node *n, const struct witness_call *call);
void node_witness_done(struct node *n, const struct witness_result *result, const char *error);

/* repair */
/* False: the error is of another kind, and fatal. */
bool node_tables_failed(struct node *n, const struct stage_work *w);
/* Drops the entries without applying them. Returns the last index; 0: there were none. */
uint64_t node_repair_skip(struct raft_entries *apply);

/* version */
void node_version_again(struct node *n); /* proposes an entry that changes nothing */

/* compaction */
bool node_compact_runs(const struct node *n); /* rows are being removed */
bool node_compact_holds(const struct node *n, const struct applied_run *run, const struct applied_result *result);
void node_compact_wait(struct node *n, struct node_request *r, const struct applied_result *result, struct bytes reply);
void node_compact_done(struct node *n, const struct stage_work *w);

/* checkpoints */
/* For each entry that the leader is about to append: replaces a grant by a dated copy, if it gets a date. */
void node_date_grant(struct node *n, enum raft_entry_type type, struct bytes *data, struct raft_block **block);
void node_checkpoint_start(struct node *n); /* the member has become ready */

/* per-key leases */
bool node_key_lease_is_unused(const struct node *n, int64_t id); /* its TTL has not started, so it does not expire */
void node_key_leases_see_proposal(struct node *n, struct bytes envelope); /* before it is queued */
void node_key_leases_share_sync(struct node *n); /* a put was queued: revocations that are due soon go with it */

/* put with a TTL */
void node_put_ttl_see_proposal(struct node *n, enum raft_entry_type type, struct bytes entry); /* as it is queued */

/* expiry */
/* If node_can_append(). Returns the index of the last revocation; 0: `count` is 0. */
uint64_t node_revoke_leases(struct node *n, const int64_t *ids, size_t count);
/* Before the member becomes ready. False: it is revoking the leases that expired while it was down. */
bool node_revoke_overdue(struct node *n);

/* upkeep */
void node_upkeep_done(struct node *n, struct stage_work *w);

/* Handlers for requests from other members. Each has a row in node_question.c. */
void node_lease_asked(struct node *n, struct node_asked *a, struct bytes body);
void node_lineage_asked(struct node *n, struct node_asked *a, struct bytes body);
void node_member_asked(struct node *n, struct node_asked *a, struct bytes body);
void node_repair_asked(struct node *n, struct node_asked *a, struct bytes body);
void node_snapshot_offered(struct node *n, struct node_asked *a, struct bytes body);
void node_snapshot_db_received(struct node *n, struct node_asked *a, struct bytes body);
void node_snapshot_chunk_asked(struct node *n, struct node_asked *a, struct bytes body);
void node_compare_asked(struct node *n, struct node_asked *a, struct bytes body);
/* For half of the request timeout. A gateway's move fails no request, so it need not wait for node_is_stalled(). */
bool node_disk_lags(const struct node *n);
void node_readiness_asked(struct node *n, struct node_asked *a, struct bytes body);
void node_version_asked(struct node *n, struct node_asked *a, struct bytes body);

#endif
