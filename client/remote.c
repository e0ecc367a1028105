/* remote -- the transport over sockets: calls, and those that wait for a connection.
 *
 * Which member is asked is for endpoints.h to say. All calls go to one, until its connection is
 * lost or refuses new calls, or the member says that it cannot serve. Calls under way on a
 * connection that is merely left go on there, except that what only reads is asked again elsewhere
 * when a member says nothing at all.
 *
 * The socket of a shared store is the only endpoint, and its member moves between processes. Calls
 * wait for a connection for as long as a process may yet serve it. */
#include <unistd.h>

#include "base/mem.h"
#include "client/endpoints.h"
#include "client/orlop_private.h"
#include "client/store_owner.h"

enum {
    CONNECT_TIMEOUT_MS = 2000,
    KEEPALIVE_MS = 30000,
    KEEPALIVE_MIN_MS = 10000,
    KEEPALIVE_TIMEOUT_MS = 20000,
    SILENCE_MS = 1000,
    RECONNECT_MS = 20, /* to a shared store */
    /* Its member serves, but takes no connection: the socket was deleted, or the process hangs. */
    UNREACHABLE_MS = 5000,
    WHY_BYTES = 1200,
};

struct remote {
    struct transport transport;
    struct orlop_client *owner;
    struct endpoints *endpoints;
    struct list waiting;       /* struct transport_call */
    bool met;                  /* a member was reached once: one that is gone comes back */
    bool absent;               /* what waits ends because nobody listens */
    char *strings[5];          /* what the options point to */
    char **urls;               /* ends with NULL */
    struct shared_store store; /* zeroed: none */
    struct client_timer reconnect;
    uint64_t unreachable_ms; /* since when; 0: it is not */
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
           reason_in(status->text) == REASON_LEARNER;
}

static bool is_shared(const struct remote *r)
{
    return r->store.url != NULL;
}

static enum orlop_code store_state(struct transport *transport, char *why, size_t why_size)
{
    const struct remote *r = LIST_ENTRY(transport, struct remote, transport);

    return r->store.state(r->store.ctx, why, why_size);
}

static bool ends_by_handover(const struct transport_call *t, const struct client_status *status)
{
    return is_shared(t->remote) && status->code == GRPC_UNAVAILABLE && t->connection != NULL &&
           client_is_retired(t->connection);
}

static const char *obstacle(const struct remote *r, char why[WHY_BYTES])
{
    return is_shared(r) && r->store.state(r->store.ctx, why, WHY_BYTES) != ORLOP_OK ? why
                                                                                    : endpoints_obstacle(r->endpoints);
}

/* A client of the embedded server has a better reason for a missing owner, from obstacle(). */
static void explain(struct transport *transport, const struct client_status *status, struct buf *text)
{
    const struct remote *r = LIST_ENTRY(transport, struct remote, transport);
    const pid_t owner = r->urls[0] != NULL && r->urls[1] == NULL ? store_owner(r->urls[0]) : 0;

    (void)status;
    if (owner > 0 && owner != getpid())
        buf_printf(text, "; process %d runs the shared store: if it hangs, kill it, and another takes over", owner);
    else if (owner < 0 && !is_shared(r))
        buf_append_str(text, "; no process serves this store: start its program, or pass its --listen-client-urls");
}

static void on_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct transport_call *t = ctx;
    struct client_status told = *status;
    struct buf text = {0};
    char why[WHY_BYTES];

    (void)call;
    list_remove(&t->waits);
    told.pending = ends_by_handover(t, status);
    if (told.pending && !status->unprocessed)
        told.text = BYTES_LIT("the process that ran the shared store stopped before it responded: a write may or may "
                              "not have been applied");
    if (t->connection != NULL) {
        endpoints_give_back(t->remote->endpoints, t->connection, blames_member(t, status));
    } else if (status->code == GRPC_DEADLINE_EXCEEDED) { /* what it has waited for */
        buf_append_bytes(&text, status->text);
        buf_append_str(&text, ": ");
        buf_append_str(&text, obstacle(t->remote, why));
        told.text = buf_bytes(&text);
    } else if (status->code == GRPC_UNAVAILABLE) {
        buf_append_bytes(&text, status->text);
        explain(&t->remote->transport, status, &text);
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
    r->unreachable_ms = 0;
    r->transport.choices = endpoints_choices(r->endpoints);
    while (!list_empty(&r->waiting) && (c = endpoints_take(r->endpoints)) != NULL)
        join(LIST_ENTRY(r->waiting.next, struct transport_call, waits), c);
}

static void reconnect(struct client_timer *t)
{
    struct remote *r = LIST_ENTRY(t, struct remote, reconnect);

    if (list_empty(&r->waiting))
        r->unreachable_ms = 0;
    else if (endpoints_take(r->endpoints) != NULL)
        ready(r);
}

/* False: calls fail, for the reason in `*why`, which may point to `buffer`. */
static bool awaits_owner(struct remote *r, char buffer[WHY_BYTES], const char **why)
{
    const enum orlop_code state = r->store.state(r->store.ctx, buffer, WHY_BYTES);
    const uint64_t now = client_now_ms();

    if (state == ORLOP_UNAVAILABLE) {
        *why = buffer;
        return false;
    }
    if (state != ORLOP_OK || r->unreachable_ms == 0)
        r->unreachable_ms = now;
    return now - r->unreachable_ms < UNREACHABLE_MS;
}

static void failed(void *ctx, uint32_t code, bool absent, const char *why)
{
    struct remote *r = ctx;
    char buffer[WHY_BYTES];
    struct list ends;

    if (is_shared(r) && awaits_owner(r, buffer, &why)) {
        client_timer_set(r->owner->loop, &r->reconnect, client_now_ms() + RECONNECT_MS);
        return;
    }
    r->unreachable_ms = 0;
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

    if (!is_shared(r))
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
    } else if (is_shared(r) && !o->by_master) { /* without any token it would have root access */
        t->headers[count++] = (struct client_header){"token", "none"};
    }
    if (o->needs_leader)
        t->headers[count++] = (struct client_header){"hasleader", "true"};
    t->call = client_call_new(r->owner->loop, &(struct client_call_options){.path = o->path,
                                                                            .timeout_ms = o->timeout_ms,
                                                                            .repeatable = o->repeatable,
                                                                            .message_bytes_max = o->message_bytes_max,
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

static struct buf take_message(struct transport_call *t)
{
    return client_call_take_message(t->call);
}

static bool get(struct transport *transport, const struct transport_get *request, struct transport_pairs *out)
{
    const struct remote *r = LIST_ENTRY(transport, struct remote, transport);

    return r->store.get(r->store.ctx, request, out);
}

/* --- life ------------------------------------------------------------------------------------- */

static void stop(struct transport *transport)
{
    struct remote *r = LIST_ENTRY(transport, struct remote, transport);

    client_timer_clear(r->owner->loop, &r->reconnect);
    endpoints_free(r->endpoints);
    if (is_shared(r))
        r->store.stopped(r->store.ctx);
}

static void free_remote(struct transport *transport)
{
    struct remote *r = LIST_ENTRY(transport, struct remote, transport);

    for (size_t i = 0; i < ARRAY_LEN(r->strings); i++)
        mem_free(r->strings[i]);
    options_free_urls(r->urls);
    if (is_shared(r))
        r->store.freed(r->store.ctx);
    mem_free(r);
}

static const char *own(struct remote *r, int i, const char *s)
{
    r->strings[i] = s == NULL ? NULL : mem_strdup(s);
    return r->strings[i];
}

struct transport *remote_new(struct orlop_client *c, const struct orlop_options *o, const struct shared_store *store)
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
    r->store = store != NULL ? *store : (struct shared_store){0};
    r->reconnect.due = reconnect;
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
                                      .take_message = take_message,
                                      .get = store != NULL ? get : NULL,
                                      .explain = explain,
                                      .state = store != NULL ? store_state : NULL,
                                      .renews_at_once = store != NULL,
                                      .stop = stop,
                                      .free = free_remote,
                                      .choices = options.count};
    return &r->transport;
}
