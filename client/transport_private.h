/* transport_private -- what stands below a client handle of liborlop: sockets (client/remote.c), or
 * a member in the same process.
 *
 * The handle turns requests into calls of etcd's API: a path and an encoded message. It retries,
 * resumes and waits; a transport carries one call and says how it ended. What one has to provide:
 *
 *   start    begins a call. It ends with exactly one `closed`, unless it is cancelled. Between them come its messages,
 *            each a whole one. A unary call has one message and then `closed` with code 0, or `closed` with another
 *            code alone.
 *   send     a message of the call's; `last`: there are no more. Unary calls and server streams send one, with `last`.
 *   cancel   ends it. A `closed` may come before this returns, nothing comes after.
 *   pause    the reader is slow: hold back what has not been given yet, with bounded memory, until it is taken back.
 *   take_message  optional; inside the callback `message`, moves out the buffer that holds it. Empty: it has none of its own.
 *   get      optional; makes gets inside a process cheap: answers one at once, on the caller's thread, and nothing is
 *            encoded. False: not this one; it then comes by `start`.
 *   explain  optional; appends to the text of a timeout why the member does not serve, if that is known.
 *   stop     no callback comes after it returns. Every call was cancelled before. Only `get` may still be called.
 *   free     optional; after `stop`, when the handle is freed.
 *
 * Threads. All of them but `get` and `free` are always called with the client's lock held, and callbacks must come
 * with it held, never from inside `start` and `send`. Callbacks of sockets come from
 * client_loop_step(), which has it. Another thread puts its callbacks between handle_enter() and
 * handle_leave(), and may put many there. The lock is never held for long: no user's code runs
 * under it. */
#ifndef ORLOP_CLIENT_TRANSPORT_PRIVATE_H
#define ORLOP_CLIENT_TRANSPORT_PRIVATE_H

#include "client/grpc/client.h"
#include "client/orlop.h"
#include "proto/pb.h"
#include "proto/wire.h"

struct transport_call; /* the transport's own */

struct transport_call_options {
    const char *path; /* "/etcdserverpb.KV/Put"; a constant */
    /* 0: none. After it: GRPC_DEADLINE_EXCEEDED, "context deadline exceeded" */
    uint64_t timeout_ms;
    /* a member that knows no leader ends it, as etcd does for the header `hasleader` */
    bool needs_leader;
    /* better asked elsewhere than waited for, when the member says nothing at all */
    bool repeatable;
    /* A longer message ends it with the reason RESPONSE_TOO_LARGE. 0: gRPC's limit */
    size_t message_bytes_max;
    const char *token;                                /* of authentication; NULL: none. Copied */
    bool by_master;                                   /* root access to an embedded server, without a user */
    void (*message)(void *ctx, struct bytes message); /* borrowed for the call */
    void (*closed)(void *ctx, const struct client_status *status);
    void *ctx;
};

/* What keeps the state of the store for the later pages of a scan. Close it before the transport is freed. */
struct transport_scan {
    void (*close)(struct transport_scan *scan);
};

struct transport_get {
    const Etcdserverpb__RangeRequest *q;
    bool by_master;      /* as in the options of a call */
    struct arena *arena; /* for what the response points to */
    /* Asked between the slices of a range. NULL: only one is read. */
    bool (*goes_on)(void *ctx);
    void *ctx;
    bool memory_only; /* the thread must not wait for the disk */
    /* NULL, unless it reads a page of a scan. The first page finds NULL there, and sets it if more pages follow. */
    struct transport_scan **scan;
};

/* The response to it. One that was stopped early has at least one pair, `more`, and the count of the whole range. A later page
 * of a scan is not counted, and may have `more` although it is the last. */
struct transport_pairs {
    struct wire_header header;
    struct orlop_kv *kvs; /* may point to `one` */
    struct orlop_kv one;
    size_t kv_count;
    int64_t count;
    bool more;
};

struct transport {
    struct transport_call *(*start)(struct transport *t, const struct transport_call_options *o);
    void (*send)(struct transport_call *call, struct bytes message, bool last); /* copies */
    void (*cancel)(struct transport_call *call);
    struct buf (*take_message)(struct transport_call *call);
    void (*pause)(struct transport_call *call, bool on);
    bool (*get)(struct transport *t, const struct transport_get *get, struct transport_pairs *out);
    void (*explain)(struct transport *t, const struct client_status *status, struct buf *text);
    /* orlop_server_wait() without a wait. NULL unless the server is embedded. */
    enum orlop_code (*state)(struct transport *t, char *why, size_t why_size);
    /* A new lease ID for a session. NULL: the server chooses it. */
    int64_t (*session_id)(struct transport *t);
    /* A session renews its lease right after the grant. A shared store can then renew it even during a long write
     * (server/node/node_checkpoint.h). */
    bool renews_at_once;
    void (*stop)(struct transport *t);
    void (*free)(struct transport *t);
    /* members that can be asked: so often is a failed call tried at least */
    size_t choices;
    /* If not 0, the client ends a call that is this much past its timeout. An embedded member keeps the timeouts only
     * while it runs, and not while it waits to join or opens its data. */
    uint64_t overdue_ms;
};

/* A handle over `t`, which it owns and stops. `o` as in orlop_connect(); what speaks of endpoints
 * is not read. */
struct orlop_client *handle_over(struct transport *t, const struct orlop_options *o);
/* The embedded server of a shared store, for a client that reaches the member through its socket. The functions are those
 * of a transport, and `state` is orlop_server_wait() without a wait. */
struct shared_store {
    const char *url;
    enum orlop_code (*state)(void *ctx, char *why, size_t why_size);
    bool (*get)(void *ctx, const struct transport_get *get, struct transport_pairs *out);
    void (*stopped)(void *ctx);
    void (*freed)(void *ctx);
    void *ctx;
};
struct orlop_client *handle_over_socket(const struct shared_store *store, const struct orlop_options *o);
void handle_enter(struct orlop_client *c);
void handle_leave(struct orlop_client *c);
/* For an embedded server that shuts down before its client. A reference keeps the handle's memory;
 * the caller of handle_ref() knows that the transport has not been stopped, or has a reference. */
void handle_ref(struct orlop_client *c);
void handle_unref(struct orlop_client *c);
void handle_orphan(struct orlop_client *c); /* shuts it down */

#endif
