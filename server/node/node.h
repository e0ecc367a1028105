/* node -- one member, as the loop sees it: consensus, waiting requests, leases, alarms, watchers,
 * upkeep.
 *
 * A step machine: time, finished stage work and requests come in; stage work and answers go out. It
 * opens no socket, reads no clock and starts no thread; main() and the simulator drive the same
 * code. Everything here runs on one thread (the loop's); what the disk does comes back as finished
 * `struct stage_work`.
 *
 * A write: node_propose() -> queued -> node_turn() steps raft once for all of the turn -> work
 * posted -> log, sync, apply on the stage -> node_done(): the view is published, watchers notified,
 * requests answered, in that order. A linearizable read of a sole voter is served from the newest
 * view at once: what was acknowledged is in it. In a cluster it waits for a read index
 * (node_read()). Writes on a follower travel to the leader inside raft; renewals of leases, which
 * are no writes, are asked of the leader (`ask`, node_asked()). Without a leader everything waits
 * until its time is out. */
#ifndef ORLOP_SERVER_NODE_NODE_H
#define ORLOP_SERVER_NODE_NODE_H

#include "admin/conditions/condition.h"
#include "base/memory_account.h"
#include "proto/pb.h"
#include "proto/wire.h"
#include "server/apply/ids.h"
#include "server/apply/request.h"
#include "server/apply/request_times.h"
#include "server/node/lessor.h"
#include "server/node/stage.h"

struct node;

/* What members ask each other beside raft: the bodies of etcd's peer endpoints
 * (docs/etcd/raft-wire.md 8.8). */
enum node_question {
    ASK_LEASE_RENEW, /* POST /leases: LeaseKeepAliveRequest -> LeaseKeepAliveResponse */
    ASK_LEASE_TTL,   /* POST /leases/internal: LeaseInternalRequest -> LeaseInternalResponse */
    ASK_LEASE_BATCH, /* POST /orlop/leases: many of those two; see node_lease_private.h */
    /* POST /orlop/snapshot: the asking member and the lowest index of use to it, 8 bytes big-endian
     * each -> nothing; an offer will follow */
    ASK_SNAPSHOT,
    /* POST /orlop/snapshot/offer: SnapshotOffer -> nothing, once it has been received */
    ASK_SNAPSHOT_OFFER,
    /* POST /raft/snapshot, only received: a raft message whose file lies at KV_LOAD_FILE ->
     * nothing */
    ASK_SNAPSHOT_DB,
    ASK_SNAPSHOT_CHUNK, /* POST /orlop/snapshot/chunk: SnapshotChunk -> the bytes */
    /* POST /orlop/state-marks: the asking member -> kv_view_chain_from(), then index and digests of
     * each state_mark; all 8 bytes big-endian (node_compare.c) */
    ASK_MARKS,
    /* POST /members/promote/<id>; the body is the id in decimal, and on the way out perhaps a space and a token -> JSON array of members */
    ASK_PROMOTE,
    ASK_MEMBER_VERSION, /* GET /version: nothing -> {"etcdserver":"3.7.1",...} */
    /* GET /raft/probing, which the transport answers itself: with a body of several packets, and on a new connection.
     * The first also fails while a stream from that member delivers nothing. */
    /* POST /orlop/sound: the sender's ID (8 bytes, big-endian), and a byte that is 1 while its disk is full
     * -> "1" if that member serves clients without a fault, else "0" */
    ASK_SOUND,
    ASK_LINK_MESSAGES,
    ASK_LINK_DIAL,
    ASK_LINEAGE, /* POST /orlop/lineage: see lineage.h -> nothing; status 410: the sender's history was replaced */
};

/* What a member announces to its peers. */
#define CAPABILITY_FORMAT_2 "format-2" /* it accepts storage format 2; an etcd does not */
/* As a leader it accepts RAFT_MSG_TERM_PROP, and expects early elections. etcd does neither. */
#define CAPABILITY_FAILOVER    "failover"
#define CAPABILITY_APPLY_AHEAD "ahead"       /* as the leader, it keeps sending to a follower whose disk hangs */
#define CAPABILITY_LEASE_BATCH "lease-batch" /* it serves ASK_LEASE_BATCH; an etcd does not */
#define CAPABILITY_WITNESS     "witness"     /* it runs with --witness; an etcd does not */

/* Why a node ends. The host then closes it. */
enum node_end_kind {
    NODE_RESTORED,  /* a received snapshot waits in the WAL and beside the database: boot again */
    NODE_READ_ONLY, /* the database takes no writes, because of `cause`, which is over: boot again */
    /* The database is corrupt, but the WAL or another member has the data: transfer the leadership, set booted.damaged, and
     * boot again. */
    NODE_DAMAGED,
    NODE_REMOVED,  /* from the cluster. It runs on until it is closed, so another end can follow this one */
    NODE_RETIRED,  /* it has met its successor, and must never run on this data again */
    NODE_DIVERGED, /* the leader's log contradicts its committed entries, so it can only rejoin without its data */
    NODE_FAILED,   /* with `cause`, which is OK if no operation has failed */
};

struct node_end {
    enum node_end_kind kind;
    err_t cause;
    const char *report; /* of the last three kinds; borrowed */
};

struct peer_clock {
    uint64_t uptime_ms; /* at this uptime of ours, */
    uint64_t unix_ms;   /* the peer's wall clock showed this, */
    uint64_t error_ms;  /* give or take half a round trip */
};

struct node_options {
    uint64_t member_id, cluster_id;
    uint64_t incarnation; /* of the data directory, published with the name; 0: none */
    const char *name;     /* copied; published with the URLs */
    const char *const *client_urls;
    size_t client_url_count;
    uint64_t unix_ms; /* of the start; the id of a new member is made of the time */
    uint64_t seed;    /* another one at each start */
    uint64_t now_ms;
    size_t request_bytes_max;       /* --max-request-bytes */
    size_t inflight_bytes_max;      /* budget of proposals that are not answered yet */
    int64_t quota_bytes;            /* effective; INT64_MAX: none */
    bool compact_at_quota;          /* node_quota.c; the applier must have quota_counts_live_data too */
    size_t lease_bytes_max;         /* grants are rejected once the leases take so much memory; 0: never */
    struct memory_account *clients; /* charged with half of node_lease_bytes(); NULL: none */
    bool strict_reconfig_check;     /* node_member.h */
    int64_t max_learners;
    uint64_t token_ttl_ms; /* of who has logged in */
    uint64_t downgrade_check_ms;
    bool is_embedded;       /* see node_is_embedded_sole_member() */
    bool keeps_ttls;        /* see node_is_lone_store() */
    bool lease_checkpoints; /* node_checkpoint.h */
    bool headers_v38;       /* responses have the headers of etcd 3.8 */
    uint64_t request_timeout_ms;
    uint64_t watch_progress_ms;
    /* of one response to a watcher that takes fragments; 0: never cut */
    size_t watch_fragment_bytes;
    size_t watch_catch_up_bytes;  /* watch_hub.h */
    size_t compaction_batch;      /* rows per step */
    uint64_t compaction_pause_ms; /* 0: the pacer decides */
    enum { AUTO_COMPACT_OFF, AUTO_COMPACT_PERIODIC, AUTO_COMPACT_REVISION } auto_compact;
    uint64_t auto_compact_ms;       /* periodic */
    int64_t auto_compact_revisions; /* revision */
    struct raft_options raft;       /* what was booted; entries are taken */
    /* boot.h: hears, votes and acknowledges nothing before node_trust() */
    bool untrusted;
    bool has_unique_cluster_id;                    /* no other founding or restore can have given the same one */
    bool unique_name;                              /* it does not become ready while node_name_owner() finds a member */
    bool repairing;                                /* boot.h: the tables are lost, and the log does without them */
    bool reopened;                                 /* an earlier node of this process has ended */
    bool can_rejoin;                               /* false: a divergence ends it with NODE_FAILED */
    struct stage *stage;                           /* borrowed: only what any thread may ask */
    void (*post)(void *ctx, struct stage_work *w); /* to the thread of its lane */
    /* Hands a STAGE_CALL to any other thread, in no order; it comes back like the rest. NULL: to
     * the stage. */
    void (*post_aside)(void *ctx, struct stage_work *w);
    void (*send)(void *ctx, struct raft_messages *messages); /* to the other members; takes them */
    /* A question to another member; `ask_id` comes back once with node_answered(), also when it
     * could not be put. */
    void (*ask)(void *ctx, uint64_t to, uint64_t ask_id, enum node_question kind, struct bytes body,
                uint64_t timeout_ms);
    /* A snapshot for a member that is an etcd: `message` is the raft message that goes with `view`
     * (borrowed). Answered like a question; status 204: it was taken. */
    void (*send_db)(void *ctx, uint64_t to, uint64_t ask_id, struct kv_view *view, struct bytes message);
    /* One at a time; node_witnessed() takes the result. NULL: this member uses no witness. */
    void (*call_witness)(void *ctx, const struct witness_call *call);
    /* How long the link to a member has been up, 0: it is down. */
    uint64_t (*connected_ms)(void *ctx, uint64_t peer);
    /* they changed: the transport follows */
    void (*members)(void *ctx, const struct cluster_info *c);
    /* Whether a member has said that it can do this, or is an etcd that can. NULL:
     * they all can. */
    bool (*knows)(void *ctx, uint64_t peer, const char *capability);
    /* Another process may be running on a copy of this data directory. NULL: nobody looks for one. */
    bool (*may_be_copy)(void *ctx);
    /* A successor of its cluster is not ruled out yet, so it neither votes nor becomes ready. Call node_timeout() when
     * that ends. NULL: nobody looks for one. */
    bool (*may_be_replaced)(void *ctx);
    /* Why a new client would be refused or kept waiting now; NULL: it would be served. The function may be NULL too. */
    const char *(*refuses_clients)(void *ctx);
    /* Whether the disk takes writes. With `syncs` it makes a durable one, and runs on another thread. May be NULL. */
    err_t (*probe_disk)(void *ctx, bool syncs);
    /* The data's disk, and the size of the database's files on it. False: unknown. May be NULL. */
    bool (*measure_disk)(void *ctx, uint64_t *free_bytes, uint64_t *file_bytes);
    /* The CPU time of the thread that applies. Only messages and timeouts depend on it. May be NULL. */
    uint64_t (*apply_cpu_ms)(void *ctx);
    uint64_t (*fresh_ms)(void *ctx); /* the same clock as now_ms, read anew */
    uint64_t (*wall_ms)(void *ctx);  /* Unix time, which may jump. NULL: entries get no stamps */
    /* For the dates of leases (node_clocks.h). NULL: they get none. */
    struct clock_reading (*read_clocks)(void *ctx);
    /* The last measurement of another member's wall clock. False: there is none. May be NULL. */
    bool (*peer_clock)(void *ctx, uint64_t peer, struct peer_clock *out);
    /* node_auth() is another one, and no watcher has heard of what came with it yet. NULL: nobody cares */
    void (*users_changed)(void *ctx);
    /* once: leader, everything committed before is applied, published */
    void (*ready)(void *ctx);
    void (*ended)(void *ctx, const struct node_end *end); /* node_life.h says what the node still does afterwards */
    void *ctx;
    uint64_t (*now_ns)(void);         /* for statistics only, any thread; NULL: none */
    struct installation installation; /* for advice */
    struct logger *logger;
    const struct tracer *tracer;
};

/* Takes `first` (what applier_open() gave). */
MUST_CHECK err_t node_new(const struct node_options *o, struct applied_run *first, struct node **out);
void node_free(struct node *n); /* all requests forgotten or answered */

/* --- driven by the loop ------------------------------------------------------------------------------------------ */

void node_turn(struct node *n, uint64_t now_ms);                       /* after the turn's input */
void node_done(struct node *n, uint64_t now_ms, struct stage_work *w); /* takes w */
/* at or after node_deadline_ms() */
void node_timeout(struct node *n, uint64_t now_ms);
uint64_t node_deadline_ms(const struct node *n);
/* Serves watchers that are behind; true: more to do now. */
bool node_idle(struct node *n, uint64_t now_ms);
/* The loop has not run for at least `paused_ms`. */
void node_log_pause(struct node *n, uint64_t now_ms, uint64_t paused_ms);
/* Refuses new proposals, answers waiting ones `server stopped`. */
void node_stop(struct node *n);
/* asserts what holds between two events: node_part.h, node_life.h */
void node_check(const struct node *n);

/* --- requests -------------------------------------------------------------------------------------------------------- */

/* A replicated request that waits for its answer. Embed; owned by the caller until `done` (called
 * once, never from inside node_propose()) or node_forget(). */
struct node_request {
    uint64_t id;
    struct list link;
    size_t charged;
    uint64_t arrived_ms, timeout_ms;
    struct {
        uint64_t term, leader;    /* when raft took it; term 0: not yet */
        bool bound;               /* only the leader of that term can append it */
        struct raft_block *entry; /* to resubmit; NULL: it fails instead */
    } submitted;
    struct {
        struct list link;
        int64_t cost;
        bool held; /* it waits for a compaction, and is not proposed yet */
    } quota;
    bool by_quota;      /* as in request_header */
    enum request_op op; /* for the statistics, with the time it came */
    uint64_t started_ns;
    struct auth_caller by; /* set before it is proposed, and borrowed until then */
    /* Called if the entry was refused because authentication was enabled, or the users changed, after it was proposed.
     * If it sets `by` to a caller of another auth revision, the request is proposed again. An error ends the request.
     * May be NULL. */
    enum status (*identify)(struct node_request *r);
    struct {
        enum status status;
        bool until_removed;
        uint64_t until_ms;
    } compaction; /* applied; why the answer is held */
    struct buf held_reply;
    /* reply borrowed */
    void (*done)(struct node_request *r, enum status status, struct bytes reply);
};
/* Another status than OK refuses at once, and `done` will not be called. `cost` as put_cost() and
 * friends; 0 passes the quota. Works with `reserve` (revokes, compaction) pass a full budget. */
enum status node_propose(struct node *n, struct node_request *r, enum request_kind kind, struct bytes body,
                         int64_t cost, bool reserve);
/* An expiry: full budget, and dropped rather than forwarded when this member does not lead any
 * more. */
enum status node_propose_as_leader(struct node *n, struct node_request *r, enum request_kind kind, struct bytes body);
/* The client has left. The write may still be applied, but only if Raft has it already. */
void node_forget(struct node *n, struct node_request *r);
/* The same, for a caller that must know when the entry has left the log. True: `done` will be called. */
bool node_abandon(struct node *n, struct node_request *r);
/* From `done` alone, with a status that leaves open what became of the write: `done` is called
 * again should it be applied after all, or when the node stops. Without a time limit. */
void node_await_late(struct node *n, struct node_request *r);

/* A linearizable read. Embed; owned by the caller until `done` (never from inside node_read()) or
 * node_read_forget(). */
struct node_read {
    struct list link;
    uint64_t arrived_ms, deadline_ms;
    void (*done)(struct node_read *r, enum status status); /* OK: the newest view is fresh enough */
    bool after_writes; /* a sole voter first applies its whole log, which settles every write that has timed out */
    uint64_t ask_id;   /* of the first ReadIndex request after its arrival */
    uint64_t index;    /* that must be applied first, once it is confirmed */
};
/* Whether a read may be served at once; else node_read(). */
bool node_reads_now(const struct node *n);
void node_read(struct node *n, struct node_read *r);
void node_read_forget(struct node_read *r);

/* The leader's word on one lease: a renewal, or what is left of it. Embed. */
struct lease_call {
    struct list link, queue_link;
    enum node_question kind; /* ASK_LEASE_RENEW or ASK_LEASE_TTL; for another member also ASK_LEASE_BATCH */
    int64_t id;
    bool want_keys;    /* ASK_LEASE_TTL */
    uint32_t position; /* in the batch that forwards it */
    uint64_t arrived_ms, deadline_ms;
    uint64_t commit; /* must be applied before the leader lists the keys */
    struct node *node;
    /* Never from inside node_lease_call(). `reply` has no header; a renewal sets only ttl, 0: there
     * is no such lease. It is the callee's for the time of the call, NULL unless OK. */
    void (*done)(struct lease_call *c, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply);
};
/* False: the renewal has to wait, and needs node_lease_call(). */
bool node_lease_renew_now(struct node *n, int64_t id, int64_t *ttl);
void node_lease_call(struct node *n, struct lease_call *c);
void node_lease_forget(struct lease_call *c);

/* Hands the lead to `target`. `done` as with node_read(). */
struct node_transfer {
    struct list link;
    uint64_t target, deadline_ms;
    void (*done)(struct node_transfer *t, enum status status);
};
/* not OK: refused at once */
enum status node_move_leader(struct node *n, struct node_transfer *t, uint64_t target);
void node_transfer_forget(struct node_transfer *t);
/* Before a stop: offers the lead to the voter that is furthest. It also releases a needless claim
 * on the witness. false: there is nothing to wait for. */
bool node_hand_over(struct node *n);

/* --- other members ------------------------------------------------------------------------------------------------------ */

void node_receive(struct node *n, uint64_t now_ms, struct raft_message *m); /* takes what m owns */
/* Another member has accepted this one's incarnation. False: o.may_be_copy() still holds it back; call again later. */
bool node_trust(struct node *n);
void node_unreachable(struct node *n, uint64_t now_ms, uint64_t peer);
void node_peer_down(struct node *n, uint64_t now_ms, uint64_t peer);  /* its process seems to have exited */
void node_unknown_to(struct node *n, uint64_t now_ms, uint64_t peer); /* its peer URL has refused a stream with 404 */
void node_peer_applied(struct node *n, uint64_t now_ms, struct log_position applied); /* admission_gives_floor() */
/* A question of another member. Embed; `done` once, perhaps from inside node_asked(). http_status
 * 200: `body` is the answer, else a text. */
struct node_asked {
    void (*done)(struct node_asked *a, int http_status, struct bytes body);
    enum node_question kind;
    struct lease_call lease;
    struct buf lease_batch;
    struct asked_promotion *promotion; /* node_member.c's */
    struct raft_block *block;          /* where the answer's body lies, so that nobody needs to copy it; or NULL */
};
void node_asked(struct node *n, struct node_asked *a, enum node_question kind, struct bytes body);
/* Not while the stage runs. */
void node_asked_forget(struct node *n, struct node_asked *a);
/* http_status 0: no answer, and `body` may say why. */
void node_answered(struct node *n, uint64_t ask_id, int http_status, struct bytes body);

/* --- state ------------------------------------------------------------------------------------------------------------- */

struct kv_view *node_view(const struct node *n);      /* the newest, borrowed for this turn */
uint64_t node_now_ms(const struct node *n);           /* of the last event */
uint64_t node_fresh_ms(const struct node *n);         /* read anew */
uint64_t node_term(const struct node *n);             /* of the last applied entry */
struct wire_header node_header(const struct node *n); /* ids, current revision, term, leader */
bool node_has_headers_v38(const struct node *n);      /* false: that leader is always 0 */
/* Any thread. Has the disk space of compacted history returned soon, as after a physical compaction. */
void node_collect_garbage(struct node *n);
struct time_stamp node_stamp_now(const struct node *n); /* for revision_times_find(); needs wall_ms */
struct lessor *node_lessor(struct node *n);
size_t node_lease_bytes(const struct node *n); /* the memory of all leases, up to lease_bytes_max */
struct watch_hub *node_watch_hub(struct node *n);
int64_t node_next_lease_id(struct node *n);
const struct cluster_info *node_cluster(const struct node *n); /* borrowed for this turn */
/* Words a condition and its step for this member's installation, as condition_message() does. */
void node_explain(const struct node *n, const struct condition *c, char *out, size_t size);
/* The users, as of node_view(); borrowed for this turn. */
const struct auth_state *node_auth(const struct node *n);
struct auth_tokens *node_tokens(struct node *n); /* the simple ones */
/* of one of them; empty: it is none */
struct bytes node_token_user(struct node *n, struct bytes token);
/* Runs `call` on the thread of that lane, behind what is posted already, and then `called` here; not
 * when the member fails or stops. */
void node_call(struct node *n, enum stage_lane lane, void (*call)(void *ctx), void (*called)(void *ctx), void *ctx);
/* Calls back once all that the database has now is committed, and is in the node's view. */
void node_barrier(struct node *n, void (*called)(void *ctx), void *ctx);
/* The same beside the stage, in no order: for what touches neither log nor tables in use and would
 * only hold up writes. */
void node_call_aside(struct node *n, void (*call)(void *ctx), void (*called)(void *ctx), void *ctx);
/* The disk has taken no write of the log for as long as a request may take, and is not merely full. */
bool node_log_hangs(const struct node *n);
/* For as long, and meanwhile a quorum went on without this member: clients should use another one (node_stall.c). */
bool node_is_stalled(const struct node *n);
enum status node_stall_status(const struct node *n); /* for the requests that a stall ends; it names a full disk */
/* When an embedded sole member was last seen at work on a long write, or 0. A request that waits for the log must not time
 * out soon after that (node_long_write.c). */
uint64_t node_long_write_ms(const struct node *n);
/* The disk has no space even for the WAL, so a write that Raft has taken can stay pending for any time. */
struct disk_state node_disk(const struct node *n);
/* It has run out of disk space, and a quorum of other members has not: clients should get no connection here. */
bool node_sends_clients_away(const struct node *n);
size_t node_works_out(const struct node *n); /* posted and not back yet */
bool node_has_leader(const struct node *n);
/* how long no leader has been known; 0: one is */
uint64_t node_leaderless_ms(const struct node *n);
bool node_is_learner(const struct node *n);
bool node_is_alone(const struct node *n); /* the only voter */
bool node_peer_status(const struct node *n, uint64_t peer, struct raft_peer_status *out);
uint64_t node_connected_ms(const struct node *n, uint64_t peer); /* itself: for ever */
/* asked for, and the cluster's version is still the old one */
bool node_awaits_downgrade(const struct node *n);
bool node_may_be_replaced(const struct node *n);
bool node_is_ready(const struct node *n);
/* Another member that has this member's configured name, unless this one has published it too; NULL: none. */
const struct member_info *node_name_owner(const struct node *n);
const struct raft *node_raft(const struct node *n);
void node_raft_status(const struct node *n, struct raft_status *out);
size_t node_request_bytes_max(const struct node *n);
int64_t node_quota_counted_bytes(const struct node *n); /* at the quota, writes are rejected */

struct node_stats {
    uint64_t proposals_applied, proposals_committed, proposals_failed, proposals_pending, proposals_resubmitted;
    uint64_t puts, put_bytes, deletes, txns, ranges, leader_changes, learner_promotions;
    uint64_t read_indexes_failed,
        /* rounds of linearizable reads; a sole voter needs none and is never slow */
        slow_read_indexes;
    uint64_t leases_granted, leases_revoked, leases_renewed, leases_expired;
    bool uses_lease_dates; /* or would, as the leader */
    uint64_t compactions, compactions_finished, compacted_bytes;
    uint64_t compaction_finished_ms; /* when the last one was */
};
void node_stats(const struct node *n, struct node_stats *out);
/* Counted by the RPC layer. */
void node_count_range(struct node *n);
void node_count_failed_read(struct node *n); /* a linearizable one, for want of a leader */

struct node_times {                    /* may be read by any thread */
    struct request_times requests;     /* until the request was done */
    struct histogram range_seconds[2]; /* [success] */
    struct histogram lease_ttl_seconds, compaction_ms;
    _Atomic uint64_t disk_fetches; /* keys that were fetched from the disk: server/rpc/io/prefetch.h */
};
struct node_times *node_times(struct node *n);
uint64_t node_clock_ns(const struct node *n); /* for what follows; any thread; 0 without a clock */
void node_note_range(struct node *n, uint64_t started_ns, bool unary, bool success);
/* So many unary ones that took less than the histograms tell apart. Their time is not added up. */
void node_note_quick_ranges(struct node *n, uint64_t count);
void node_note_read_txn(struct node *n, uint64_t started_ns, bool success);

#endif
