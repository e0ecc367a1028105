/* What the service files share. */
#ifndef ORLOP_SERVER_RPC_RPC_PRIVATE_H
#define ORLOP_SERVER_RPC_RPC_PRIVATE_H

#include "base/list.h"
#include "base/status.h"
#include "base/u64_map.h"
#include "proto/pb.h"
#include "proto/wire.h"
#include "server/rpc/io/io_loop.h"
#include "server/rpc/io/prefetch.h"
#include "server/rpc/known_caller.h"
#include "server/rpc/rpc.h"
#include "server/rpc/write_turns.h"
#include "storage/kv/kv_lease.h"

/* write_admission.c: when the keys of a lease are counted again. */
struct lease_estimates {
    uint64_t added[KV_LEASE_BUCKETS]; /* bytes added to a hash bucket's leases since one of them was checked */
    struct u64_map full;              /* leases that were over the limit at their last check -> its epoch */
};

struct rpc_server {
    struct rpc_options o;
    struct node *node;
    struct http_options pages;
    struct list jobs;            /* struct rpc_job that get a slice in the next step */
    struct fair_queue job_queue; /* those that the last step had no time for */
    uint64_t scanned_ns;         /* by reads that did not wait, since the last step */
    struct list leader_wishes;   /* struct rpc_waiter */
    struct list change_waiters;  /* likewise */
    struct list health_watches;  /* struct rpc_job */
    bool told_not_serving;       /* to those */
    struct list entering;        /* lock_waiters.c: places whose key is on its way */
    struct list leaving;         /* lock_waiters.c: places of callers that went away */
    int64_t told[64]; /* lock_waiters.c: a ring of the create revisions of the last keys that got their turn */
    size_t told_count;
    struct { /* who makes the call that is at its handler; .call NULL: none is */
        const struct grpc_call *call;
        struct rpc_identity id;
    } admitted;
    struct known_callers callers;
    struct list watches;      /* struct watch_rights */
    uint64_t rights_revision; /* of the users, when the rights of watchers were looked at last, */
    bool rights_asked;        /* and whether authentication was on */
    struct fair_queue turns;  /* struct rpc_offload that wait for theirs */
    size_t turns_waiting, turns_taken;
    struct prefetcher prefetcher;
    struct write_turns writes;
    struct lease_estimates leases;
    size_t kept_list_bytes;  /* services/range.c */
    struct arena get_arena;  /* likewise; in the call's arena, a value would stay until the client has read */
    uint32_t snapshot_count; /* being sent */
    bool will_stop;
    struct log_limit denials, refusals;
    struct bytes response; /* of the call that rpc_reply() is finishing */
    struct rpc_stats stats;
    struct rpc_times times;
    struct rpc_io_loop io_loop;
};

/* Who may make a call once authentication is on (docs/etcd/behaviour.md 6.2). */
enum auth_rule {
    AUTH_NONE,  /* nobody is asked who he is */
    AUTH_TOKEN, /* everybody, but not with a bad token */
    AUTH_USER,  /* everybody with a name */
    AUTH_KEYS,  /* likewise; the rights to keys are looked at by the handler, or when it is applied */
    AUTH_SELF,  /* likewise, about oneself; root about everybody */
    AUTH_ROOT,
    AUTH_ALARM_ACTION, /* by what is asked: AUTH_USER or AUTH_ROOT */
};

struct rpc_row {
    enum auth_rule auth;
    bool learner; /* a learner answers it (or decides by itself) */
    void (*handle)(struct grpc_call *call, struct rpc_server *s, struct bytes message);
};

/* What a read sees: the node's state on the main loop, and the read_state on an I/O loop. Borrowed for this loop iteration.
 * On an I/O loop rpc_view() is NULL while nothing is published. */
struct kv_view *rpc_view(const struct rpc_server *s);
const struct auth_state *rpc_auth(const struct rpc_server *s);
struct wire_header rpc_view_header(const struct rpc_server *s);
bool rpc_reads_now(const struct rpc_server *s);
void rpc_count_range(struct rpc_server *s);

static inline bool rpc_on_io_loop(const struct rpc_server *s)
{
    return s->o.publisher != NULL;
}

/* Decodes into the call's arena; on failure ends the call and returns NULL. */
ProtobufCMessage *rpc_decode(struct grpc_call *call, const ProtobufCMessageDescriptor *kind, struct bytes message);
/* The same for who proposes *message, which may be another one afterwards. Keys and values stay in it: they are good until the handler returns. */
ProtobufCMessage *rpc_decode_write(struct grpc_call *call, const ProtobufCMessageDescriptor *kind,
                                   struct bytes *message);
void rpc_finish(struct grpc_call *call, enum status status);
void rpc_reply(struct grpc_call *call, struct bytes message); /* unary: sends and ends OK */
void rpc_reply_pb(struct grpc_call *call, const ProtobufCMessage *message);
Etcdserverpb__ResponseHeader *rpc_header(struct grpc_call *call, struct rpc_server *s);

/* False: decoding would take too much memory, and the call is ended. */
bool rpc_may_decode(struct grpc_call *call, const ProtobufCMessageDescriptor *kind, struct bytes message);

/* propose.c. Proposes, and answers the call with whatever comes of it. The first is for administrative requests, which pass
 * a full budget. The second takes over the turn, and keeps it until the write has a result, even if the client leaves. */
void rpc_propose(struct grpc_call *call, struct rpc_server *s, enum request_kind kind, struct bytes body);
void rpc_propose_write(struct grpc_call *call, struct rpc_server *s, enum request_kind kind, struct bytes body,
                       int64_t cost, struct write_turn *turn);

/* waiters.c. On an I/O loop both need a read_state. */
bool rpc_lacks_leader(const struct grpc_call *call, const struct rpc_server *s); /* and its client requires one */
void rpc_waiters_turn(struct rpc_server *s);

/* held_read.c: answers a Range or a read-only Txn from the newest view. */
struct held_request {
    void *q;
    /* Starts it again, if its response had to wait for memory. */
    void (*again)(struct grpc_call *call, struct rpc_server *s, void *q);
    bool is_stream; /* RangeStream: the response is its only chunk */
};
void held_read_answer(struct grpc_call *call, struct rpc_server *s, struct held_request request);

/* A put, a delete or a transaction that was found valid. */
struct key_write {
    enum request_kind kind;
    struct bytes message;
    const ProtobufCMessage *decoded;
    int64_t cost;
    struct write_turn *turn;
};
/* propose.c. As rpc_propose_write(), for a put that gets a new per-key lease (server/node/node_put_ttl.h). */
void rpc_propose_put_ttl(struct grpc_call *call, struct rpc_server *s, const struct key_write *put, int64_t ttl);
void rpc_decline_put_ttl(struct grpc_call *call); /* ends it: the client has to grant the lease first */
/* services/kv.c. As rpc_decode_write(), and it also ends the call if the put is invalid. */
Etcdserverpb__PutRequest *kv_decode_put(struct grpc_call *call, const struct rpc_server *s, struct bytes *message);
/* services/lease_reserve.c */
bool lease_reserve_is_reached(const struct rpc_server *s);
bool lease_reserve_take(struct rpc_server *s, struct client_account *client, int64_t id); /* false: it holds its part */
/* write_quota.c. False: a quota of a prefix refuses it, and the call is ended. */
bool write_quota_allows(struct grpc_call *call, struct rpc_server *s, const struct key_write *w);
bool write_quota_allows_put(struct grpc_call *call, struct rpc_server *s, struct bytes key, struct bytes value);
/* write_admission.c. Charges the turn for the keys that the write puts on leases. False: the write, or the later expiry of such a
 * lease, may exceed the memory limit of a write. Pass it to write_admission_check_and_propose(), which rejects it if it does. */
bool write_admission_is_small(struct rpc_server *s, const struct key_write *w);
void write_admission_check_and_propose(struct grpc_call *call, struct rpc_server *s, const struct key_write *w);

/* On behalf of somebody else than the caller. */
void rpc_propose_as(struct grpc_call *call, struct rpc_server *s, struct auth_caller who, enum request_kind kind,
                    struct bytes body);

/* Calls `go` once the newest view may serve a read that is linearizable (or at once, when
 * `serializable`), and there is memory for a response. */
void rpc_read(struct grpc_call *call, struct rpc_server *s, bool serializable,
              void (*go)(struct grpc_call *call, struct rpc_server *s, void *q), void *q);
/* jobs.c. The same for a read of a range. While the loop is short of time, such reads wait for their client's turn. */
void rpc_read_range(struct grpc_call *call, struct rpc_server *s, bool serializable,
                    void (*go)(struct grpc_call *call, struct rpc_server *s, void *q), void *q);

/* On an I/O loop: whether more has to be known before the caller is judged. */
bool rpc_must_ask(const struct grpc_call *call, struct rpc_server *s);
/* Asks whose token the call has, and what there is by now: here or, `newest`, in the cluster. */
void rpc_ask(const struct grpc_call *call, struct rpc_server *s, bool newest, struct node_read *r);
/* Before anything else is asked of the state outside rpc_server_step() and handlers of unary calls. False: there is none any more. */
bool rpc_look(struct rpc_server *s);

/* An answer that is made in slices. Embed; lives in the call's arena, is the call's state while it
 * runs. */
struct rpc_job {
    struct list link;
    struct grpc_call *call;
    struct fair_key turn;          /* the next two are set by rpc_job_start() */
    struct client_account *client; /* NULL: the call has closed */
    /* Does a bounded amount of work. false: nothing to do until the client's window opens (or it is
     * finished). */
    bool (*slice)(struct rpc_job *job);
    void (*deinit)(struct rpc_job *job); /* the call closed */
};
void rpc_job_start(struct rpc_server *s, struct grpc_call *call, struct rpc_job *job);
bool rpc_jobs_step(struct rpc_server *s); /* true: more can be done now */

/* Called from the shared `closed`: what is hung on the call. */
enum rpc_state_kind {
    RPC_STATE_WRITE_TURN,
    RPC_STATE_WRITE,
    RPC_STATE_READ,
    RPC_STATE_LEASE,
    RPC_STATE_TRANSFER,
    RPC_STATE_MEMBER,
    RPC_STATE_JOB,
    RPC_STATE_OFFLOAD,
    RPC_STATE_PAGE
};
struct rpc_state { /* head of everything given to grpc_call_set_state() by unary and server-stream calls */
    enum rpc_state_kind kind;
};
void write_turn_closed(struct rpc_state *state);
void rpc_propose_closed(struct rpc_state *state);
void rpc_job_closed(struct rpc_state *state);

/* A long computation on the pool, for an unary call. The job is its own allocation, because it may
 * outlive the call. */
struct rpc_offload {
    struct grpc_call *call; /* NULL once the call is gone */
    struct rpc_server *server;
    struct list link;
    struct fair_key turn;
    uint64_t took_ns;
    bool in_turn;                          /* few of these run at a time, and so many wait; then calls are refused */
    void (*work)(struct rpc_offload *o);   /* on a pool thread */
    void (*answer)(struct rpc_offload *o); /* on the loop, if the call is still there */
    struct kv_view *view;                  /* held until freed */
    int64_t revision;                      /* in */
    err_t err;                             /* out */
    uint32_t hash;
    int64_t compact_revision, hash_revision;
    void *ctx;
    void (*free)(void *ctx); /* NULL: there is nothing to free */
};
void rpc_offload(struct grpc_call *call, struct rpc_server *s, const struct rpc_offload *what);
void rpc_offload_closed(struct rpc_state *state);

void kv_range(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void kv_range_stream(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void kv_put(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void kv_delete_range(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void kv_txn(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void kv_compact(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void lease_grant(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void lease_revoke(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void lease_time_to_live(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void lease_leases(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void maintenance_move_leader(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void maintenance_move_leader_closed(struct rpc_state *state);
void lease_time_to_live_closed(struct rpc_state *state);
void cluster_member_add(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void cluster_member_remove(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void cluster_member_update(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void cluster_member_promote(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void cluster_change_closed(struct rpc_state *state);
void cluster_member_list(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void maintenance_alarm(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void maintenance_status(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void maintenance_defragment(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void maintenance_hash(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void maintenance_hash_kv(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void maintenance_snapshot(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void maintenance_downgrade(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void auth_authenticate(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void auth_status(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void auth_change(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void auth_user_add(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void auth_user_change_password(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void auth_user_get(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void auth_user_list(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void auth_role_get(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void auth_role_list(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void lock_lock(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void lock_unlock(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void election_campaign(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void election_proclaim(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void election_leader(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void election_resign(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void key_leases_put(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void pages_get(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void pages_get_closed(struct rpc_state *state);
void clients_probe(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void clients_disconnect(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void health_check(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void health_list(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void health_watch(struct grpc_call *call, struct rpc_server *s, struct bytes message);
void health_turn(struct rpc_server *s); /* tells health watches of a change */

/* LeaseKeepAlive, a stream with a state of its own. */
void lease_keep_alive_start(struct grpc_call *call);
void lease_keep_alive_message(struct grpc_call *call, struct bytes message);
void lease_keep_alive_half_close(struct grpc_call *call);
void lease_keep_alive_closed(struct grpc_call *call);

#endif
