#include "server/rpc/services/watch.h"

#include "base/mem.h"
#include "proto/pb.h"
#include "server/rpc/caller.h"
#include "server/rpc/request_log.h"
#include "server/rpc/services/watch_ahead.h"
#include "server/rpc/services/watch_delay.h"
#include "server/rpc/services/watch_rights.h"
#include "watch/watch_encode.h"

/* Responses to requests are queued however full the queue is, so a client that sends without reading would make it
 * grow. This many small responses take about half a megabyte. */
enum { UNREAD_REQUESTS_MAX = 8192 };

/* How recent the auth state is that a request is checked against. */
enum knowledge { KNOWN_HERE, KNOWN_TO_MEMBER, KNOWN_TO_ALL };

struct rpc_watch {
    struct grpc_call *call;
    struct watch_rights rights;
    struct watch_ahead ahead;
    struct rpc_waiter wish, changes;
    struct watch_stream *stream;
    struct watch_delay delay;
    struct arena arena;       /* one message; the call's own lives as long as the stream */
    uint32_t unread_requests; /* since the queue was full */
    struct node_read read;    /* linked while a newer auth state is awaited, */
    struct list held;         /* and meanwhile these requests wait: struct held */
    size_t held_count, held_bytes;
    size_t counted_watchers; /* in the account of its client */
    enum knowledge known;    /* for the first of them */
};

struct held { /* a request */
    struct list link;
    size_t len;
    uint8_t message[];
};

/* --- the hub's sink ---------------------------------------------------------------------------------------- */

static void sink_send(void *ctx, struct bytes response)
{
    if (!grpc_call_finished(ctx))
        grpc_call_send_shared(ctx, response, watch_response_event_bytes(response));
}

static bool much_is_unread(const struct grpc_call *call)
{
    return grpc_call_finished(call) || grpc_call_queued(call) >= GRPC_QUEUE_HIGH;
}

static bool sink_full(void *ctx)
{
    return much_is_unread(ctx) || grpc_call_is_held_back(ctx);
}

static bool sink_takes(void *ctx, struct bytes events)
{
    struct rpc_watch *w = grpc_call_state(ctx);

    return !watch_delay_holds(&w->delay, ctx) && grpc_call_may_send_shared(ctx, events);
}

/* --- the call ---------------------------------------------------------------------------------------------- */

void rpc_watch_start(struct grpc_call *call)
{
    struct rpc_server *server = grpc_call_server_ctx(call);
    struct rpc_watch *w = mem_zalloc(sizeof *w);
    struct watch_sink sink = {sink_send, sink_full, call, sink_takes};

    w->call = call;
    list_init(&w->read.link);
    list_init(&w->held);
    w->stream = watch_stream_open(rpc_server_watch_hub(server), &sink, rpc_server_now_ms(server));
    watch_rights_init(&w->rights, call, w->stream);
    watch_ahead_init(&w->ahead, call, w->stream);
    grpc_call_set_state(call, w);
    rpc_wish_leader(call, &w->wish);
    rpc_await_changes(call, &w->changes);
}

static void create(struct watch_stream *stream, const Etcdserverpb__WatchCreateRequest *r, const char *denied)
{
    struct watch_create c = {
        .key = pb_bytes(r->key),
        .end = pb_bytes(r->range_end),
        .start_rev = r->start_revision,
        .watch_id = r->watch_id,
        .progress_notify = r->progress_notify,
        .prev_kv = r->prev_kv,
        .fragment = r->fragment,
        .denied = denied,
    };

    for (size_t i = 0; i < r->n_filters; i++) {
        c.no_put |= r->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
        c.no_delete |= r->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    }
    watch_stream_create(stream, &c);
}

static void answered(struct node_read *read, enum status status);

static void ask(struct rpc_watch *w, enum knowledge k)
{
    w->known = k;
    w->read.done = answered;
    rpc_ask(w->call, grpc_call_server_ctx(w->call), k == KNOWN_TO_ALL, &w->read);
}

/* A lagging member may not have a new user or permission yet, and an I/O loop may not know the token. False: the
 * request waits, and so do all later ones. */
static bool try_create(struct rpc_watch *w, const Etcdserverpb__WatchCreateRequest *r)
{
    struct rpc_server *s = grpc_call_server_ctx(w->call);
    const char *denied;
    enum status status;

    if (w->known == KNOWN_HERE && rpc_must_ask(w->call, s)) {
        ask(w, KNOWN_TO_MEMBER);
        return false;
    }
    status = watch_rights_check(&w->rights, pb_bytes(r->key), pb_bytes(r->range_end));
    if (status != STATUS_OK && w->known != KNOWN_TO_ALL && rpc_users_may_lag(s)) {
        ask(w, KNOWN_TO_ALL);
        return false;
    }
    if (status == STATUS_OK && !grpc_call_may_keep_more(w->call))
        status = STATUS_TOO_MUCH_HELD;
    denied = status == STATUS_TOO_MUCH_HELD ? status_text(status) : watch_denial_text(status);
    request_log_watch(w->call, pb_bytes(r->key), pb_bytes(r->range_end), status);
    watch_stream_set_client(w->stream, client_account_key(grpc_call_client(w->call)));
    create(w->stream, r, denied);
    if (denied == NULL)
        watch_ahead_note_created(&w->ahead, r->start_revision);
    return true;
}

static bool dispatch(struct rpc_watch *w, const Etcdserverpb__WatchRequest *r)
{
    switch (r->request_union_case) {
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST:
        return try_create(w, r->create_request);
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST:
        watch_stream_cancel(w->stream, r->cancel_request->watch_id);
        return true;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST:
        watch_stream_progress(w->stream);
        return true;
    default: /* an unset request is ignored */
        return true;
    }
}

static void count_watchers(struct rpc_watch *const w, const size_t count)
{
    client_account_add(grpc_call_client(w->call), CLIENT_WATCHES, (int64_t)count - (int64_t)w->counted_watchers);
    w->counted_watchers = count;
}

static void note_kept(struct rpc_watch *const w)
{
    count_watchers(w, watch_stream_watchers(w->stream));
    grpc_call_keeps(w->call, watch_stream_bytes(w->stream) + w->held_bytes);
}

/* False: it has to wait. */
static bool handle(struct rpc_watch *w, struct bytes message)
{
    const ProtobufCMessageDescriptor *const kind = &etcdserverpb__watch_request__descriptor;
    ProtobufCMessage *request;
    bool done = true;

    if (!rpc_may_decode(w->call, kind, message))
        return true;
    request = pb_decode_request(kind, &(struct pb_place){&w->arena, false}, &message, NULL);
    if (request == NULL)
        grpc_call_finish(
            w->call, GRPC_INTERNAL,
            "grpc: failed to unmarshal the received message: proto: cannot parse invalid wire-format data");
    else
        done = dispatch(w, (const Etcdserverpb__WatchRequest *)request);
    arena_reset(&w->arena);
    note_kept(w);
    return done;
}

/* --- requests that wait -------------------------------------------------------------------------------------- */

static void hold(struct rpc_watch *w, struct bytes message)
{
    struct held *h = mem_alloc(sizeof *h + message.len);

    h->len = message.len;
    if (message.len > 0)
        memcpy(h->message, message.data, message.len);
    list_add_tail(&w->held, &h->link);
    w->held_count++;
    w->held_bytes += h->len;
    note_kept(w);
}

static void drop_first_held(struct rpc_watch *w)
{
    struct held *h = LIST_ENTRY(w->held.next, struct held, link);

    list_remove(&h->link);
    w->held_bytes -= h->len;
    mem_free(h);
    w->held_count--;
}

static void answered(struct node_read *read, enum status status)
{
    struct rpc_watch *w = LIST_ENTRY(read, struct rpc_watch, read);

    if (status != STATUS_OK && !grpc_call_finished(w->call))
        rpc_finish(w->call, status);
    while (!grpc_call_finished(w->call) && !list_empty(&w->held)) {
        const struct held *h = LIST_ENTRY(w->held.next, struct held, link);
        if (!handle(w, bytes_of(h->message, h->len)))
            return;
        w->known = KNOWN_HERE;
        drop_first_held(w);
        note_kept(w);
    }
}

static bool reads_its_answers(struct rpc_watch *w, struct grpc_call *call)
{
    if (!much_is_unread(call)) {
        w->unread_requests = 0;
        return true;
    }
    return ++w->unread_requests <= UNREAD_REQUESTS_MAX;
}

void rpc_watch_message(struct grpc_call *call, struct bytes message)
{
    struct rpc_watch *w = grpc_call_state(call);

    if (grpc_call_finished(call))
        return;
    if (!reads_its_answers(w, call)) {
        grpc_call_fail(call, GRPC_RESOURCE_EXHAUSTED, STATUS_TOO_MANY_REQUESTS);
        return;
    }
    if (!rpc_look(grpc_call_server_ctx(call)))
        rpc_finish(call, STATUS_STOPPED);
    else if (list_empty(&w->held) && handle(w, message))
        w->known = KNOWN_HERE;
    else if (w->held_count < UNREAD_REQUESTS_MAX && grpc_call_may_keep_more(call))
        hold(w, message);
    else
        grpc_call_fail(call, GRPC_RESOURCE_EXHAUSTED, STATUS_TOO_MANY_REQUESTS);
}

void rpc_watch_half_close(struct grpc_call *call)
{
    (void)call;
}

void rpc_watch_writable(struct grpc_call *call)
{
    struct rpc_watch *w = grpc_call_state(call);

    if (w != NULL)
        watch_stream_writable(w->stream);
}

void rpc_watch_closed(struct grpc_call *call)
{
    struct rpc_watch *w = grpc_call_state(call);

    if (w == NULL) /* rejected before it started */
        return;
    list_remove(&w->wish.link);
    list_remove(&w->changes.link);
    watch_delay_deinit(&w->delay);
    watch_rights_deinit(&w->rights);
    watch_ahead_deinit(&w->ahead);
    node_read_forget(&w->read);
    while (!list_empty(&w->held))
        drop_first_held(w);
    count_watchers(w, 0);
    watch_stream_close(w->stream);
    arena_deinit(&w->arena);
    mem_free(w);
}
