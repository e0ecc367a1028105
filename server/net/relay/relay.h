/* relay -- forwards requests from an I/O loop to the main loop, and their responses back.
 *
 *   I/O loop: connections                              main loop: handlers
 *     request and caller identity ──── mailbox ────►     an internal call
 *     grpc_call_send() ◄────────────── mailbox ─────     the call's taker
 *
 * The I/O loop does the TLS, HTTP/2 and gRPC work, and it counts, times and traces the call. The main loop sees whole messages,
 * with the call's metadata and the verified name from the client certificate. A request that the I/O loop can serve itself is not
 * forwarded.
 *
 * A relayed call has one half on each loop. The main loop's half closes first: with the last response, or when the I/O loop
 * reports that the client has gone. The I/O loop frees the shared state after the main loop's last item has arrived. */
#ifndef ORLOP_SERVER_NET_RELAY_H
#define ORLOP_SERVER_NET_RELAY_H

#include "base/buf.h"
#include "base/list.h"
#include "server/net/grpc/grpc.h"
#include "server/net/http/http.h"
#include "server/net/loop/runtime.h"

struct relay;

struct relay_options {
    struct runtime *io_loop, *main_loop;
    struct grpc_options grpc; /* the main loop's */
    struct http_options http; /* likewise */
    /* On the I/O loop. True: the method's own callbacks serve the request there. NULL: every request is forwarded. */
    bool (*answer)(void *ctx, struct grpc_call *call, struct bytes message);
    /* The same for a bidirectional stream, when it starts. */
    bool (*open)(void *ctx, const struct grpc_call *call);
    void *ctx; /* also grpc_call_server_ctx() on the I/O loop */
};

/* relay_task -- work that an I/O loop asks the main loop to do. Embed it at the head of a heap block. The relay frees the block
 * after `done`, or in relay_free(). */
struct relay_task {
    struct list link;
    struct relay *relay;
    void (*run)(struct relay_task *e);    /* on the main loop; calls relay_task_done(), now or later */
    void (*cancel)(struct relay_task *e); /* on the main loop, if the relay stops while the task runs */
    void (*done)(struct relay_task *e);   /* on the I/O loop; sees all state published before the task ended */
    struct buf text;                      /* payload in either direction; freed with the task */
    bool running;                         /* the main loop's */
};
void relay_task_send(struct relay *r, struct relay_task *e);
void relay_task_done(struct relay_task *e);

struct relay *relay_new(const struct relay_options *o); /* before either loop runs */
/* For the listeners of the I/O loop; valid until relay_free(). */
struct grpc_options relay_grpc(struct relay *r);
struct http_options relay_http(struct relay *r);
/* Ends every call on the main loop. Call it while neither loop runs, before the handlers' state is freed. */
void relay_stop(struct relay *r);
void relay_free(struct relay *r); /* stopped, and after both runtimes; NULL is fine */

#endif
