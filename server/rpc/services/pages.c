/* Pages.Get: the HTTP pages that orlopctl reads, for a client that reaches only gRPC (proto/pages.proto).
 *
 * The operator may have hidden the HTTP port from such clients. So every page needs a user here, as Status does, and
 * those that orlopctl does not need for every user are for root. */
#include "base/os/clock.h"
#include "pages.pb-c.h"
#include "server/net/http/local_get.h"
#include "server/rpc/caller.h"

static const struct page {
    const char *path;
    bool needs_root;
} pages[] = {
    {"/version", false},       {"/readyz", false},       {"/orlop/status", false}, {"/orlop/revision", false},
    {"/orlop/usage", false}, /* these three check the user themselves */
    {"/orlop/clients", false}, {"/orlop/quotas", false}, {"/metrics", true},       {"/debug/vars", true},
};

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

static const struct page *find_page(struct bytes path)
{
    for (size_t i = 0; i < ARRAY_LEN(pages); i++)
        if (bytes_eq(path, bytes_str(pages[i].path)))
            return &pages[i];
    return NULL;
}

static bool is_root(struct grpc_call *call, struct rpc_server *s)
{
    struct auth_caller who;

    return !rpc_auth(s)->enabled ||
           (rpc_caller(call, s, &who) == STATUS_OK && auth_check_root(rpc_auth(s), who) == STATUS_OK);
}

static void serve(struct grpc_call *call, struct rpc_server *s, void *request)
{
    const Orloppb__PageRequest *q = request;
    struct page_call *p = arena_alloc(grpc_call_arena(call), sizeof *p);
    const struct page *page;

    p->state.kind = RPC_STATE_PAGE;
    p->request = local_get_new(&(struct local_get_options){.target = bytes_str(q->target),
                                                           .authorization = rpc_token(call),
                                                           .common_name = grpc_call_tls_common_name(call),
                                                           .reply = reply,
                                                           .ctx = call});
    grpc_call_set_state(call, &p->state);
    page = find_page(p->request->path);
    if (page == NULL)
        http_reply(p->request, 404, NULL, "", BYTES_LIT("404 page not found\n"));
    else if (page->needs_root && !is_root(call, s))
        http_reply(p->request, 403, NULL, "", bytes_str(status_text(STATUS_AUTH_DENIED)));
    else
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
