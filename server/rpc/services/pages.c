/* Pages.Get: the HTTP pages that orlopctl reads, for a client that reaches only gRPC (proto/pages.proto). */
#include "base/os/clock.h"
#include "pages.pb-c.h"
#include "server/net/http/local_get.h"
#include "server/rpc/caller.h"

struct page_call {
    struct rpc_state state;
    struct http_request *request;
};

void rpc_server_attach_pages(struct rpc_server *s, struct http_options http)
{
    s->pages = http;
}

static void reply(void *ctx, int status, struct bytes body)
{
    struct grpc_call *call = ctx;
    Orloppb__PageResponse response = ORLOPPB__PAGE_RESPONSE__INIT;

    grpc_call_set_state(call, NULL);
    response.status = (uint32_t)status;
    response.body = pb_binary(body);
    response.now_s = clock_unix_s();
    rpc_reply_pb(call, &response.base);
}

static void serve(struct grpc_call *call, struct rpc_server *s, void *request)
{
    const Orloppb__PageRequest *q = request;
    struct page_call *p = arena_alloc(grpc_call_arena(call), sizeof *p);

    p->state.kind = RPC_STATE_PAGE;
    p->request =
        local_get_new(&(struct local_get_options){.target = bytes_str(q->target), .reply = reply, .ctx = call});
    grpc_call_set_state(call, &p->state);
    if (rpc_admit_route(s, route_find(ON_GRPC, p->request->method, p->request->path), p->request, call))
        s->pages.handle(s->pages.ctx, p->request);
}

void pages_get(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    ProtobufCMessage *q = rpc_decode(call, &orloppb__page_request__descriptor, message);

    if (q != NULL)
        rpc_read(call, s, true, serve, q); /* waits for memory for the response */
}

void pages_get_closed(struct rpc_state *state)
{
    local_get_cancel(LIST_ENTRY(state, struct page_call, state)->request);
}
