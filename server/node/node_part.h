/* node_part -- the concerns of a node, with walls between them.
 *
 * A part is one file. What it keeps is a struct that no other file knows, and when it does
 * something says its one `struct node_part`. All of it lies in one piece of memory with the
 * node: n->parts[PART_X] is where. A new part is a file and a row of NODE_PARTS.
 *
 * Whatever happens is told to the parts in the order of the list, which matters where it says
 * so. What else a part does for others stands at the end: these are the doors. */
#ifndef ORLOP_SERVER_NODE_NODE_PART_H
#define ORLOP_SERVER_NODE_NODE_PART_H

#include "server/node/node_member.h"

#define NODE_PARTS(X)                                                                                                  \
    X(WORKS, works)             /* posted to the stage, and not back yet */                                            \
    X(STALL, stall)             /* before reads, which it fails */                                                     \
    X(EVENTS, events)           /* logs them */                                                                        \
    X(SYNC, sync)               /* writes that are not durable yet */                                                  \
    X(USERS, users)             /* as of the view; before whoever is answered */                                       \
    X(LEASES, leases)           /* their clocks; before whoever speaks of leases */                                    \
    X(WATCH, watch)             /* events before answers: a client that has its answer finds the event in its watch */ \
    X(PROMOTIONS, promotions)   /* before requests: what it proposes leaves in the same turn */                        \
    X(CHECKPOINTS, checkpoints) /* likewise */                                                                         \
    X(STAMPS, stamps)           /* likewise */                                                                         \
    X(ALARMS, alarms)           /* likewise */                                                                         \
    X(QUOTA, quota)             /* likewise */                                                                         \
    X(REQUESTS, requests)       /* before reads: raft hears of a write before a read that came after it */             \
    X(READS, reads)                                                                                                    \
    X(LEASE_CALLS, lease_calls)                                                                                        \
    X(TRANSFERS, transfers)                                                                                            \
    X(APPLY, apply) /* behind all that may wait for what is committed */                                               \
    X(SNAPSHOT_SEND, snapshot_send)                                                                                    \
    X(BACKLOG, backlog)                                                                                                \
    X(SNAPSHOT_RECEIVE, snapshot_receive)                                                                              \
    X(REPAIR, repair)                                                                                                  \
    X(COMPARE, compare)                                                                                                \
    X(VERSION, version) /* before whoever is ready once there is one */                                                \
    X(PUBLISH, publish)                                                                                                \
    X(EXPIRY, expiry)                                                                                                  \
    X(COMPACTION, compaction)                                                                                          \
    X(AUTO_COMPACTION, auto_compaction)                                                                                \
    X(UPKEEP, upkeep)

enum node_part_id {
#define PART_ENUM(id, name) PART_##id,
    NODE_PARTS(PART_ENUM)
#undef PART_ENUM
        PART_COUNT
};

struct node_part { /* NULL: nothing to do then */
    /* of its struct, zeroed before init() */
    size_t bytes;
    /* the node has its view already */
    void (*init)(struct node *n, const struct applied_run *first);
    /* entries; the view is the one behind them */
    void (*applied)(struct node *n, const struct applied_run *run);
    /* of the loop, after its input */
    void (*turn)(struct node *n);
    /* at or after deadline_ms(), or earlier */
    void (*timeout)(struct node *n);
    uint64_t (*deadline_ms)(const struct node *n); /* UINT64_MAX: none */
    void (*leader_changed)(struct node *n);        /* or a term began */
    /* false: not its question */
    bool (*answered)(struct node *n, uint64_t ask_id, int http_status, struct bytes body);
    /* nobody waits for it */
    void (*forget)(struct node *n, struct node_asked *a);
    /* answers who waits; nothing comes after it but deinit() */
    void (*stop)(struct node *n);
    void (*deinit)(struct node *n); /* the stage runs nothing any more */
    /* asserts what always holds, at any moment between two events */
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

/* --- doors ------------------------------------------------------------------------------------ */

/* works */
void node_post(struct node *n, struct stage_work *w);
void node_work_back(struct node *n, const struct stage_work *w);
/* When the oldest pending WAL write was posted, or the last one came back if that is later. 0: none is pending. */
uint64_t node_write_progress_ms(const struct node *n);

/* stall */
void node_stall_written(struct node *n, const struct stage_work *w); /* has come back */

/* events */
void node_events_stepped(struct node *n, const struct raft_event *event); /* n->status is that after the step */

/* sync */
void node_written(struct node *n, const struct stage_work *w); /* has come back */
bool node_sync_due(const struct node *n);                      /* what was applied and answered is not all durable */

/* leases */
/* its clocks run, and a quorum has confirmed it recently enough */
bool node_lease_leads(struct node *n);
bool node_leases_are_full(const struct node *n); /* they have reached lease_bytes_max */
/* when the next ends; UINT64_MAX: none, or the clocks stand still */
uint64_t node_lease_next_ms(const struct node *n);

/* watch */
bool node_watch_serve(struct node *n);       /* those that are behind. true: more to do now */
int node_watch_demand(const struct node *n); /* watch_hub_demand() */
/* raft knows that somebody here wants to see what is new */
bool node_watch_raft_told(const struct node *n);

/* requests */
struct own_request { /* a proposal of the member's own; one at a time */
    struct node_request request;
    bool in_flight, done;
    bool as_leader; /* dropped unless this member still leads */
};
void node_propose_own(struct node *n, struct own_request *r, enum request_kind kind, const ProtobufCMessage *body);
/* Proposes a configuration entry; `change->id` becomes the request's. Travels to the leader like
 * any other proposal. */
enum status node_propose_conf(struct node *n, struct node_request *r, Raftpb__ConfChange *change);
size_t node_request_count(const struct node *n);
void node_take_proposals(struct node *n, struct raft_message *m);
void node_request_submit(struct node *n, struct node_request *r); /* its kept entry */

/* alarms */
bool node_alarm_active(const struct node *n, uint32_t type);
void node_raise_nospace(struct node *n);
void node_alarms_see_proposal(struct node *n, struct bytes entry); /* every one, before it enters this member's log */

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
void node_stamp_settle(struct node *n); /* after raft took or refused that proposal */

/* members */
void node_member_change_init(struct node *n, struct member_change *c);
enum status node_promote_here(struct node *n, struct member_change *c); /* this member leads */

/* reads */
void node_read_ready(struct node *n, const struct raft_read *reads, size_t count);
bool node_read_waits_for_apply(const struct node *n);
bool node_read_lately(const struct node *n); /* a client did, here */

/* apply */
/* takes what is in `committed` */
void node_apply(struct node *n, struct raft_entries *committed, bool now);

/* snapshots */
/* one at or above `from`. false: not now */
bool node_snapshot_send(struct node *n, uint64_t peer, uint64_t from);
bool node_snapshot_comes(const struct node *n); /* one is being received */
void node_snapshot_restored(struct node *n);    /* its record is durable */

/* backlog */
void node_backlog_ready(struct node *n, const struct raft_load *load); /* after each step; NULL: nothing to read */

/* repair */
/* false: it is something else, and final */
bool node_tables_failed(struct node *n, const struct stage_work *w);
/* the last index; 0: there was nothing */
uint64_t node_repair_skip(struct raft_entries *apply);

/* version */
void node_version_again(struct node *n); /* an entry that changes nothing */

/* compaction */
bool node_compact_runs(const struct node *n); /* rows are being removed */
bool node_compact_holds(const struct node *n, const struct applied_run *run, const struct applied_result *result);
void node_compact_wait(struct node *n, struct node_request *r, const struct applied_result *result, struct bytes reply);
void node_compact_done(struct node *n, const struct stage_work *w);

/* upkeep */
void node_upkeep_done(struct node *n);

/* Who answers the questions of other members: a row each in node_question.c. */
void node_lease_asked(struct node *n, struct node_asked *a, struct bytes body);
void node_member_asked(struct node *n, struct node_asked *a, struct bytes body);
void node_repair_asked(struct node *n, struct node_asked *a, struct bytes body);
void node_snapshot_offered(struct node *n, struct node_asked *a, struct bytes body);
void node_snapshot_db_received(struct node *n, struct node_asked *a, struct bytes body);
void node_snapshot_chunk_asked(struct node *n, struct node_asked *a, struct bytes body);
void node_compare_asked(struct node *n, struct node_asked *a, struct bytes body);
void node_compare_chain_asked(struct node *n, struct node_asked *a, struct bytes body);
void node_version_asked(struct node *n, struct node_asked *a, struct bytes body);

#endif
