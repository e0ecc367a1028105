/* local_calls -- gRPC calls that the loop makes itself, for whoever speaks another protocol on it:
 * the same methods and handlers, without a socket or HTTP/2.
 *
 * An answer is handed over while the handler that gives it is at work; who takes it must not use
 * the call there. `closed` comes when the turn settles. */
#ifndef ORLOP_SERVER_NET_LOCAL_CALLS_H
#define ORLOP_SERVER_NET_LOCAL_CALLS_H

#include "server/net/grpc/grpc.h"
#include "server/net/loop/runtime.h"

struct local_calls;
struct local_call;

struct local_calls *local_calls_new(struct runtime *r, const struct grpc_options *o); /* copies *o */
void local_calls_free(struct local_calls *p); /* after the runtime; NULL is fine */
/* NULL: there is no such method. */
const struct grpc_method *local_calls_method(const struct local_calls *p, const char *path);

struct local_call_options {
    const struct grpc_method *method;
    uint64_t timeout_ms; /* UINT64_MAX: none */
    int client_fd;       /* names the client of a slow call; -1: unknown */
    /* Metadata, copied; data NULL: absent. */
    struct bytes token, authorization, hasleader, client_api_version, gateway_accept, traceparent, tracestate;
    void (*message)(void *ctx, struct bytes message); /* borrowed for the call */
    void (*closed)(void *ctx, enum grpc_code code, struct bytes text);
    size_t (*unread)(void *ctx); /* bytes of answers that wait for the client */
    void *ctx;
};
struct local_call *local_call_start(struct local_calls *p, const struct local_call_options *o);
void local_call_send(struct local_call *c, struct bytes message); /* once, but for streams of both sides */
void local_call_half_close(struct local_call *c);                 /* of those: nothing follows */
void local_call_writable(struct local_call *c);                   /* the client took enough for more */
/* From outside; `closed` follows. */
void local_call_finish(struct local_call *c, enum grpc_code code, const char *text);
/* The call is gone, without `closed`. Not inside of its callbacks. */
void local_call_drop(struct local_call *c);

#endif
