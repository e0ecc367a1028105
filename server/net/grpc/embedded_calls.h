/* embedded_calls -- gRPC calls from inside the process: the same methods and handlers, without a
 * socket, without HTTP/2, and with answers that change owner instead of being copied.
 *
 * A `struct embedded_calls` outlives the member: one serves it from embedded_calls_attach() to
 * embedded_calls_detach(). Requests wait while none does, so that a member which starts again after
 * a snapshot leaves only a gap.
 *
 * Callers work on threads of their own. Requests travel to the loop; answers are handed over on the
 * loop's thread when a turn settles, so that whoever has an answer finds the view that shows it
 * published. A caller has a lock, which is held when it uses its calls and which the loop takes to
 * hand over all answers of a turn at once. */
#ifndef ORLOP_SERVER_NET_EMBEDDED_CALLS_H
#define ORLOP_SERVER_NET_EMBEDDED_CALLS_H

#include "server/net/grpc/grpc.h"
#include "server/net/loop/runtime.h"

struct embedded_calls;
struct embedded_caller;
struct embedded_call;

struct embedded_calls *embedded_calls_new(void);
void embedded_calls_free(struct embedded_calls *p); /* detached, and every caller freed; NULL is fine */

/* On the loop's thread, or before and after it runs. Calls are held, though their time runs, until
 * embedded_calls_open(). */
void embedded_calls_attach(struct embedded_calls *p, struct runtime *r, const struct grpc_options *o);
void embedded_calls_open(struct embedded_calls *p);
void embedded_calls_detach(struct embedded_calls *p); /* ends every call that was begun; not attached: nothing */

/* No member will come any more: ends every call with UNAVAILABLE until embedded_calls_release() is
 * called, by another thread. */
void embedded_calls_refuse(struct embedded_calls *p);
void embedded_calls_release(struct embedded_calls *p);

/* --- callers ---------------------------------------------------------------------------------- */

struct embedded_caller_options {
    void (*enter)(void *ctx); /* takes the caller's lock */
    void (*leave)(void *ctx);
    void *ctx;
};
struct embedded_caller *embedded_caller_new(struct embedded_calls *p, const struct embedded_caller_options *o);
/* Every call has ended or was cancelled. Without the caller's lock; `enter` is not called any more
 * once this returns. */
void embedded_caller_free(struct embedded_caller *c);

/* The rest with the caller's lock held. */
struct embedded_call_options {
    const char *path;                                 /* "/etcdserverpb.KV/Put"; a constant */
    uint64_t timeout_ms;                              /* 0: none */
    const char *token;                                /* of authentication, copied; NULL: none */
    bool by_master;                                   /* whoever holds the member asks, and no user */
    bool needs_leader;                                /* the header `hasleader` */
    size_t message_bytes_max;                         /* of a response; 0: gRPC's limit */
    void (*message)(void *ctx, struct bytes message); /* borrowed for the call */
    /* Once, the last, and the call is gone. `begun` false: no handler has seen it. */
    void (*closed)(void *ctx, enum grpc_code code, struct bytes text, bool begun);
    void *ctx;
};
struct embedded_call *embedded_call_start(struct embedded_caller *caller, const struct embedded_call_options *o);
void embedded_call_send(struct embedded_call *c, struct bytes message, bool last); /* copies */
void embedded_call_pause(struct embedded_call *c,
                         bool on);                  /* no messages; the handler stops at GRPC_QUEUE_HIGH bytes */
void embedded_call_cancel(struct embedded_call *c); /* the call is gone, without `closed` */

/* For handlers: the call has root access without a user. From outside the process, only on a trusted listener. */
bool embedded_call_is_by_master(const struct grpc_call *call);

#endif
