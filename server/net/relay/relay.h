/* relay -- calls that come in on one loop and are answered on another.
 *
 *   near loop: connections                                  home: the handlers
 *     a request, and who asks ──────── mail ──────────────►  a call of its own, from inside
 *     what grpc_call_send() has ◄─── mail ───────────────  its taker
 *
 * The near loop does all that HTTP/2, gRPC and TLS cost; home meets whole messages. Whoever asks is named with the call as his
 * connection knows him: metadata as they came, the certificate's name as it was verified. What near can answer by itself does not
 * travel. Calls are counted, timed and traced near.
 *
 * A call has two ends. Home's goes first, with the last answer or when near says that the client is gone, and near frees what both
 * know of it once home has said its last word. */
#ifndef ORLOP_SERVER_NET_RELAY_H
#define ORLOP_SERVER_NET_RELAY_H

#include "base/buf.h"
#include "base/list.h"
#include "server/net/loop/runtime.h"

struct relay;

struct relay_options {
    struct runtime *near, *home;
    struct grpc_options grpc; /* of home */
    struct http_options http; /* likewise */
    /* On the near loop: true when it is, or will be, answered there by the method's own callbacks. NULL: nothing is. */
    bool (*answer)(void *ctx, struct grpc_call *call, struct bytes message);
    /* Likewise, of a stream both ways when it starts. */
    bool (*open)(void *ctx, const struct grpc_call *call);
    void *ctx; /* and what grpc_call_server_ctx() is near */
};

/* Something of near's own that home has to do. Embed it at the head of a block, which is freed when it is done, or with the
 * relay. */
struct relay_errand {
    struct list link;
    struct relay *relay;
    void (*run)(struct relay_errand *e);    /* at home; then, or later there, relay_errand_done() */
    void (*cancel)(struct relay_errand *e); /* at home: nobody waits for it any more */
    void (*done)(struct relay_errand *e);   /* near, and sees all that home had published then */
    struct buf text;                        /* what travels with it, there or back; freed with it */
    bool running;                           /* home's */
};
void relay_errand_send(struct relay *r, struct relay_errand *e);
void relay_errand_done(struct relay_errand *e);

struct relay *relay_new(const struct relay_options *o); /* before either loop runs */
/* For the listeners of the near loop; as long as the relay lives. */
struct grpc_options relay_grpc(struct relay *r);
struct http_options relay_http(struct relay *r);
/* While neither loop runs, and before what the handlers need goes: ends every call at home. */
void relay_stop(struct relay *r);
void relay_free(struct relay *r); /* stopped, and after both runtimes; NULL is fine */

#endif
