/* remote -- the transport over sockets: calls, and those that wait for a connection.
 *
 * Which member is asked is for endpoints.h to say. All calls go to one, until its connection is
 * lost or refuses new calls, or the member says that it cannot serve. Calls under way on a
 * connection that is merely left go on there, except that what only reads is asked again elsewhere
 * when a member says nothing at all. */
#include "base/mem.h"
#include "client/endpoints.h"
#include "client/orlop_private.h"

enum {
    CONNECT_TIMEOUT_MS = 2000,
    KEEPALIVE_MS = 30000,
    KEEPALIVE_MIN_MS = 10000,
    KEEPALIVE_TIMEOUT_MS = 20000,
    SILENCE_MS = 1000
};

struct remote {
    struct transport transport;
    struct orlop_client *owner;
    struct endpoints *endpoints;
    struct list waiting; /* struct transport_call */
    bool met;            /* a member was reached once: one that is gone comes back */
    bool absent;         /* what waits ends because nobody listens */
    char *strings[5];    /* what the options point to */
    char **urls;         /* ends with NULL */
};

struct transport_call {
    struct remote *remote;
    struct list waits;
    struct client *connection; /* NULL: it waits for one */
    struct client_call *call;
    struct client_header headers[2];
    char *token; /* while it waits */
    bool half_closed, heard;
    void (*message)(void *ctx, struct bytes message);
    void (*closed)(void *ctx, const struct client_status *status);
    void *ctx;
};

/* --- calls ------------------------------------------------------------------------------------ */

static void on_message(void *ctx, struct client_call *call, struct bytes message)
{
    struct transport_call *t = ctx;

    (void)call;
    t->heard = true;
    t->message(t->ctx, message);
}

/* Another member may do better: this one is cut off from the others, hangs, stops or is a learner,
 * or it is none. */
static bool blames_member(const struct transport_call *t, const struct client_status *status)
{
    return (status->code == GRPC_UNAVAILABLE && !status->unprocessed) || status->code == GRPC_DEADLINE_EXCEEDED ||
           status->foreign || (status->code == GRPC_OK && !(t->half_closed && t->heard)) ||
           bytes_eq(status->text, BYTES_LIT("etcdserver: rpc not supported for learner"));
}

static void on_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct transport_call *t = ctx;
    struct client_status told = *status;
    struct buf text = {0};

    (void)call;
    list_remove(&t->waits);
    if (t->connection != NULL) {
        endpoints_give_back(t->remote->endpoints, t->connection, blames_member(t, status));
    } else if (status->code == GRPC_DEADLINE_EXCEEDED) { /* what it has waited for */
        buf_append_bytes(&text, status->text);
        buf_append_str(&text, ": ");
        buf_append_str(&text, endpoints_obstacle(t->remote->endpoints));
        told.text = buf_bytes(&text);
    }
    told.absent = t->connection == NULL && t->remote->absent;
    t->closed(t->ctx, &told);
    buf_deinit(&text);
    mem_free(t->token);
    mem_free(t);
}

static void join(struct transport_call *t, struct client *c)
{
    list_remove(&t->waits);
    if (client_call_join(t->call, c))
        t->connection = c;
}

static void ready(void *ctx)
{
    struct remote *r = ctx;
    struct client *c;

    r->met = true;
    r->transport.choices = endpoints_choices(r->endpoints);
    while (!list_empty(&r->waiting) && (c = endpoints_take(r->endpoints)) != NULL)
        join(LIST_ENTRY(r->waiting.next, struct transport_call, waits), c);
}

static void failed(void *ctx, uint32_t code, bool absent, const char *why)
{
    struct remote *r = ctx;
    struct list ends;

    r->transport.choices = endpoints_choices(r->endpoints);
    list_init(&ends);
    list_move_all(&ends, &r->waiting);
    r->absent = absent && !r->met;
    while (!list_empty(&ends))
        client_call_give_up(LIST_ENTRY(ends.next, struct transport_call, waits)->call, code, why);
    r->absent = false;
}

static void trouble(void *ctx, const char *why)
{
    struct remote *r = ctx;

    handle_log(r->owner, ORLOP_WARN, "the connection to the endpoint was lost", "error", why);
}

static struct transport_call *start(struct transport *transport, const struct transport_call_options *o)
{
    struct remote *r = LIST_ENTRY(transport, struct remote, transport);
    struct transport_call *t = mem_alloc(sizeof *t);
    struct client *c = endpoints_take(r->endpoints);
    size_t count = 0;

    *t = (struct transport_call){.remote = r, .message = o->message, .closed = o->closed, .ctx = o->ctx};
    list_init(&t->waits);
    if (o->token != NULL) {
        t->token = c == NULL ? mem_strdup(o->token) : NULL;
        t->headers[count++] = (struct client_header){"token", c == NULL ? t->token : o->token};
    }
    if (o->needs_leader)
        t->headers[count++] = (struct client_header){"hasleader", "true"};
    t->call = client_call_new(r->owner->loop, &(struct client_call_options){.path = o->path,
                                                                            .timeout_ms = o->timeout_ms,
                                                                            .repeatable = o->repeatable,
                                                                            .headers = t->headers,
                                                                            .header_count = count,
                                                                            .message = on_message,
                                                                            .closed = on_closed,
                                                                            .ctx = t});
    if (c != NULL)
        join(t, c);
    else
        list_add_tail(&r->waiting, &t->waits);
    return t;
}

static void send_message(struct transport_call *t, struct bytes message, bool last)
{
    t->half_closed = last;
    client_call_send(t->call, message, last);
}

static void cancel(struct transport_call *t)
{
    client_call_cancel(t->call);
}

static void pause_call(struct transport_call *t, bool on)
{
    client_call_pause(t->call, on);
}

/* --- life ------------------------------------------------------------------------------------- */

static void stop(struct transport *transport)
{
    struct remote *r = LIST_ENTRY(transport, struct remote, transport);

    endpoints_free(r->endpoints);
}

static void free_remote(struct transport *transport)
{
    struct remote *r = LIST_ENTRY(transport, struct remote, transport);

    for (size_t i = 0; i < ARRAY_LEN(r->strings); i++)
        mem_free(r->strings[i]);
    options_free_urls(r->urls);
    mem_free(r);
}

static const char *own(struct remote *r, int i, const char *s)
{
    r->strings[i] = s == NULL ? NULL : mem_strdup(s);
    return r->strings[i];
}

struct transport *remote_new(struct orlop_client *c, const struct orlop_options *o)
{
    struct remote *r = mem_zalloc(sizeof *r);
    struct endpoints_options options = {
        .client = {.ca_file = own(r, 0, o->ca_file),
                   .cert_file = own(r, 1, o->cert_file),
                   .key_file = own(r, 2, o->key_file),
                   .server_name = own(r, 3, o->server_name),
                   .proxy = own(r, 4, o->proxy),
                   .skip_verify = o->insecure_skip_verify,
                   .connect_timeout_ms = o->connect_timeout_ms != 0 ? o->connect_timeout_ms : CONNECT_TIMEOUT_MS,
                   .keepalive_ms = o->keepalive_ms == 0                 ? KEEPALIVE_MS
                                   : o->keepalive_ms < KEEPALIVE_MIN_MS ? KEEPALIVE_MIN_MS
                                                                        : o->keepalive_ms,
                   .keepalive_timeout_ms =
                       o->keepalive_timeout_ms != 0 ? o->keepalive_timeout_ms : KEEPALIVE_TIMEOUT_MS,
                   .silence_ms = SILENCE_MS},
        .no_proxy = o->no_proxy,
        .ready = ready,
        .failed = failed,
        .trouble = trouble,
        .ctx = r,
    };

    r->owner = c;
    list_init(&r->waiting);
    r->urls = options_urls(o);
    options.urls = r->urls;
    while (r->urls[options.count] != NULL)
        options.count++;
    r->endpoints = endpoints_new(c->loop, &options);
    r->transport = (struct transport){.start = start,
                                      .send = send_message,
                                      .cancel = cancel,
                                      .pause = pause_call,
                                      .stop = stop,
                                      .free = free_remote,
                                      .choices = options.count};
    return &r->transport;
}
