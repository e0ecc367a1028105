/* rpc -- the gRPC services of a member: one table of calls, one file per service.
 *
 * Every call is one row: name, kind, handler, who may call it once authentication is on, whether a
 * learner answers it. A row without an auth rule does not compile. Handlers decode and validate,
 * then read from the newest view or propose through the node; they run on the loop and never block:
 * long answers are jobs that go on slice by slice (rpc_server_step()), long computations go to the
 * pool. */
#ifndef ORLOP_SERVER_RPC_RPC_H
#define ORLOP_SERVER_RPC_RPC_H

#include "server/net/grpc/grpc.h"
#include "server/net/http/http.h"
#include "server/net/http/route_table.h"
#include "server/net/loop/runtime.h"
#include "server/node/node.h"

struct dropped_locks;
struct jwt;
struct prefix_quotas;
struct publisher;
struct relay;
struct rpc_server;
struct usage;

struct rpc_options {
    struct runtime *runtime; /* borrowed */
    size_t txn_ops_max;      /* --max-txn-ops */
    /* of an answer that is held in memory as a whole: a sorted or filtered list, a transaction of reads */
    size_t held_answer_bytes_max;
    uint64_t write_bytes_max;   /* of memory, for what writes find in the store: server/apply/write_estimate.h */
    size_t writes_bytes_max;    /* of the writes in flight; further ones wait */
    size_t lease_bytes_max;     /* as the node has it */
    size_t key_bytes_max;       /* of a put */
    uint64_t request_bytes_max; /* --max-request-bytes */
    int64_t quota_shown;        /* Status.dbSizeQuota */
    uint64_t leaderless_ms;     /* without a leader for so long, streams that want one are ended */
    unsigned bcrypt_cost;
    bool simple_tokens;           /* --auth-token=simple */
    uint64_t token_ttl_ms;        /* of those */
    struct jwt *jwt;              /* --auth-token=jwt; borrowed, of this loop alone; NULL: not */
    bool certificate_users;       /* --client-cert-auth: without a token, the certificate's name is the user's */
    struct usage *usage;          /* counts reads; borrowed; NULL: nobody does */
    struct prefix_quotas *quotas; /* borrowed */
    /* Takes a line of the audit log, on any thread; NULL: there is no such log. Needs grpc_options.keeps_requests. */
    void (*audit)(void *audit_ctx, struct bytes line);
    void *audit_ctx;
    bool (*is_disk_full)(const void *disk_ctx); /* on any thread */
    const void *disk_ctx;
    struct dropped_locks *dropped_locks; /* borrowed */
    bool unreachable;                    /* by other members: none may be added, the cluster would stand still */
    const char *managed_id; /* of the shared state that the member has started with; NULL: it is not managed */
    struct logger *logger;
    /* On an I/O loop: where it gets its read_state. NULL on the main loop. */
    struct publisher *publisher;
};

/* Made before the listeners, which need it; no call may come before rpc_server_attach(). */
struct rpc_server *rpc_server_new(const struct rpc_options *o);
void rpc_server_attach(struct rpc_server *s, struct node *node);              /* borrowed */
void rpc_server_attach_pages(struct rpc_server *s, struct http_options http); /* what Pages.Get serves */
/* The next five are for the server of an I/O loop. */
void rpc_server_attach_relay(struct rpc_server *s, struct relay *relay);
/* True: `ctx`, a struct rpc_server, serves this stream. False: it must be relayed. */
bool rpc_open_on_io_loop(void *ctx, const struct grpc_call *call);
/* True: `ctx`, a struct rpc_server, serves this request from its read_state. False: it must be relayed. */
bool rpc_answer_on_io_loop(void *ctx, struct grpc_call *call, struct bytes message);
/* The latest time for the next rpc_server_step(). */
uint64_t rpc_server_deadline_ms(struct rpc_server *s);
/* Disconnects from the node's watch hub, so that the node can be freed. Call it while neither loop runs. */
void rpc_server_detach(struct rpc_server *s);
/* On the main loop: whether that I/O loop must be woken for a new read_state. */
bool rpc_server_has_watchers(const struct rpc_server *io_loop);
/* On the main loop: adds that I/O loop's new reads to the node's counter. */
void rpc_server_count_io_loop_reads(struct rpc_server *s, struct rpc_server *io_loop);
void rpc_server_free(struct rpc_server *s); /* all calls closed */
/* The table for grpc_options.methods. */
const struct grpc_method *rpc_methods(size_t *count);

/* From now on it tells gateways to use another member. */
void rpc_server_will_stop(struct rpc_server *s);
/* Ends the watchers that have lost their right. */
void rpc_server_users_changed(struct rpc_server *s);
/* One slice of every answer that is in the making; true: more can be done now. */
bool rpc_server_step(struct rpc_server *s);

/* Requests by kind and by what the client says its version is. Clients choose that text, so only so
 * many are told apart; the last row takes the rest, as "other". */
enum { RPC_VERSIONS_MAX = 8 };
struct rpc_stats {
    struct rpc_version {
        char name[24];
        uint64_t unary, stream;
    } versions[RPC_VERSIONS_MAX];
    size_t version_count;
};
void rpc_server_stats(const struct rpc_server *s, struct rpc_stats *out);
/* Adds those of another one; any thread. */
void rpc_server_add_stats(const struct rpc_server *s, struct rpc_stats *sum);

struct rpc_times { /* of maintenance; any thread */
    struct histogram defragment_seconds, hash_seconds, hash_kv_seconds, snapshot_seconds;
    _Atomic uint32_t defragmenting;
};
struct rpc_times *rpc_server_times(struct rpc_server *s);

/* A long-lived call that is ended when this member cannot serve it. Embed; remove `link` when the call is closed. */
struct rpc_waiter {
    struct list link;
    struct grpc_call *call;
};
/* Both initialise `w`. The first ends the call when no leader is known, if its client asks for that (`hasleader`). The second
 * is for a call that waits for changes of keys, and ends it when the member is stalled, perhaps at once. */
void rpc_wish_leader(struct grpc_call *call, struct rpc_waiter *w);
void rpc_await_changes(struct grpc_call *call, struct rpc_waiter *w);

/* The user of an HTTP request, by its token or else by its certificate; borrowed until the loop continues. NULL with
 * STATUS_OK: authentication is off. */
struct auth_user;
enum status rpc_http_user(struct rpc_server *s, const struct http_request *r, const struct auth_user **out);
/* Checks the user that the route's rule needs, and audits the result. False: `r` was refused, and is answered.
 * `call`: the Pages.Get that carries the request, or NULL. */
bool rpc_admit_route(struct rpc_server *s, const struct http_route *route, struct http_request *r,
                     struct grpc_call *call);

struct route_use {
    struct bytes method, path, user, client;
    const char *remote;
    const char *refusal; /* NULL: the caller is admitted */
};
/* Writes a line to the audit log, if the route's class asks for one. */
void rpc_audit_route(const struct rpc_server *s, const struct http_route *route, const struct route_use *use);
/* For a request that needs the role root. The token may begin with "Bearer ". */
enum status rpc_check_root_token(struct rpc_server *s, struct bytes token);

/* For the handlers. */
struct watch_hub *rpc_server_watch_hub(struct rpc_server *s);
uint64_t rpc_server_now_ms(struct rpc_server *s);

#endif
