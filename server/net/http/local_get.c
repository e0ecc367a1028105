#include "server/net/http/local_get.h"

#include "base/list.h"
#include "server/net/http/http_private.h"

struct local_get { /* in the arena of its exchange */
    struct http_taker taker;
    void (*reply)(void *ctx, int status, struct bytes body);
    void *ctx;
};

static void take_reply(struct http_taker *t, int status, const char *content_type, const char *headers,
                       struct bytes body)
{
    const struct local_get *g = LIST_ENTRY(t, struct local_get, taker);

    (void)content_type, (void)headers;
    g->reply(g->ctx, status, body);
}

struct http_request *local_get_new(const struct local_get_options *o)
{
    struct http_exchange *x = http_exchange_new(NULL);
    struct local_get *g = arena_alloc(&x->arena, sizeof *g);

    *g = (struct local_get){{.reply = take_reply}, o->reply, o->ctx};
    x->taker = &g->taker;
    x->dispatched = true;
    x->request.method = BYTES_LIT("GET");
    (void)http_exchange_set_target(x, o->target);
    return &x->request;
}

void local_get_cancel(struct http_request *r)
{
    http_exchange_gone(LIST_ENTRY(r, struct http_exchange, request));
}
