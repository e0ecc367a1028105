#include "client/embedded/client.h"

#include "base/mem.h"
#include "client/embedded/dead_sessions.h"
#include "client/embedded/get.h"
#include "client/orlop_private.h"
#include "proto/reason.h"

enum { OVERDUE_MS = 100 }; /* a running member responds first, and knows more */

struct embedded_transport {
    struct transport transport;
    struct embedded_client_options o;
    struct orlop_allocator allocator;
    struct orlop_client *client;
    struct embedded_caller *caller;
};

struct transport_call {
    struct embedded_transport *transport;
    struct transport_call_options o;
    struct embedded_call *call;
};

static void enter(void *ctx)
{
    struct embedded_transport *t = ctx;
    t->o.host->handle_enter(t->client);
}

static void leave(void *ctx)
{
    struct embedded_transport *t = ctx;
    t->o.host->handle_leave(t->client);
}

static void call_message(void *ctx, struct bytes message)
{
    struct transport_call *call = ctx;
    call->o.message(call->o.ctx, message);
}

static void call_closed(void *ctx, enum grpc_code code, struct bytes text, bool begun)
{
    struct transport_call *call = ctx;
    struct client_status status = {.code = code, .text = text, .unprocessed = !begun};
    const struct embedded_client_options *o = &call->transport->o;
    char why[1200];

    if (code == GRPC_UNAVAILABLE && o->state(o->ctx, why, sizeof why) == ORLOP_UNAVAILABLE &&
        reason_of(why) == REASON_SERVER_FAILED) {
        status.text = bytes_str(why);
        status.permanent = true;
    }
    call->o.closed(call->o.ctx, &status);
    mem_free(call);
}

static struct transport_call *start(struct transport *base, const struct transport_call_options *o)
{
    struct embedded_transport *t = (struct embedded_transport *)(void *)base;
    MEMORY_OF(t);
    struct transport_call *call = mem_alloc(sizeof *call);

    call->transport = t;
    call->o = *o;
    call->call =
        embedded_call_start(t->caller, &(struct embedded_call_options){.path = o->path,
                                                                       .timeout_ms = o->timeout_ms,
                                                                       .token = o->token,
                                                                       .by_master = o->by_master,
                                                                       .needs_leader = o->needs_leader,
                                                                       .message_bytes_max = o->message_bytes_max,
                                                                       .message = call_message,
                                                                       .closed = call_closed,
                                                                       .ctx = call});
    return call;
}

static void send_message(struct transport_call *call, struct bytes message, bool last)
{
    MEMORY_OF(call->transport);
    embedded_call_send(call->call, message, last);
}

static void cancel(struct transport_call *call)
{
    MEMORY_OF(call->transport);
    embedded_call_cancel(call->call);
    mem_free(call);
}

static void pause_call(struct transport_call *call, bool on)
{
    MEMORY_OF(call->transport);
    embedded_call_pause(call->call, on);
}

static bool get_pairs(void *ctx, const struct transport_get *get, struct transport_pairs *out)
{
    struct embedded_transport *t = ctx;
    MEMORY_OF(t);

    return embedded_get(t->o.publisher, get, out);
}

static bool get(struct transport *base, const struct transport_get *request, struct transport_pairs *out)
{
    return get_pairs(base, request, out);
}

static enum orlop_code state(void *ctx, char *why, size_t why_size)
{
    const struct embedded_transport *t = ctx;

    return t->o.state(t->o.ctx, why, why_size);
}

static enum orlop_code transport_state(struct transport *base, char *why, size_t why_size)
{
    struct embedded_transport *t = (struct embedded_transport *)(void *)base;
    MEMORY_OF(t);

    return state(t, why, why_size);
}

/* Released programs compare the whole text "not sent: context deadline exceeded", so that one stays as it is. */
static void explain(struct transport *base, const struct client_status *status, struct buf *text)
{
    char why[1200];

    if (!status->unprocessed && transport_state(base, why, sizeof why) == ORLOP_DEADLINE_EXCEEDED)
        buf_printf(text, ": %s", why);
}

static int64_t session_id(struct transport *base)
{
    const struct embedded_transport *t = (struct embedded_transport *)(void *)base;

    return dead_sessions_id(atomic_fetch_add(t->o.session_count, 1));
}

static void stopped(void *ctx)
{
    const struct embedded_transport *t = ctx;

    t->o.stopped(t->o.ctx);
}

/* With the client's lock held, which the loop may be waiting for to hand over what was
 * cancelled. */
static void stop(struct transport *base)
{
    struct embedded_transport *t = (struct embedded_transport *)(void *)base;
    MEMORY_OF(t);

    leave(t);
    embedded_caller_free(t->caller);
    enter(t);
    stopped(t);
}

static void freed(void *ctx)
{
    struct embedded_transport *t = ctx;

    t->o.freed(t->o.ctx);
    mem_free(t);
}

static void free_transport(struct transport *base)
{
    freed(base);
}

struct orlop_client *embedded_client(const struct embedded_client_options *o)
{
    struct embedded_transport *t = mem_zalloc(sizeof *t);

    t->o = *o;
    t->allocator = *o->client.allocator;
    if (o->shared_url != NULL)
        return o->host->handle_over_socket(&(struct shared_store){o->shared_url, state, get_pairs, stopped, freed, t},
                                           &o->client);
    t->transport = (struct transport){.start = start,
                                      .send = send_message,
                                      .cancel = cancel,
                                      .pause = pause_call,
                                      .get = get,
                                      .explain = explain,
                                      .state = transport_state,
                                      .session_id = o->session_count != NULL ? session_id : NULL,
                                      .stop = stop,
                                      .free = free_transport,
                                      .choices = 1,
                                      .overdue_ms = OVERDUE_MS};
    t->caller = embedded_caller_new(o->embedded, &(struct embedded_caller_options){enter, leave, t});
    t->client = o->host->handle_over(&t->transport, &o->client);
    return t->client;
}
