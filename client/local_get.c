#include "client/local_get.h"

#include "base/min.h"

enum {
    PAIR_BYTES_USUAL = 512, /* of a key and its value: both come with the reply's own memory */
    /* Reading is no waiting, and the member would take longer. So a shorter wait does not stop it. */
    READ_MS_MIN = 50,
};

/* It completes `get`. */
static struct orlop_reply *read_here(const struct orlop_request *r, struct transport_get *get)
{
    struct orlop_client *c = r->client;
    struct transport_pairs got;
    struct orlop_reply *reply;

    if (c->transport->get == NULL || c->wrong.len > 0 || c->closed != NULL || r->wrong != NULL ||
        r->kind->message != &etcdserverpb__range_request__descriptor)
        return NULL;
    if (get->q == &r->m.range && open_writes_hold(r)) /* no write changes a later page */
        return NULL;
    reply = reply_empty(PAIR_BYTES_USUAL);
    get->by_master = atomic_load(&c->by_master);
    get->arena = reply->arena;
    if (!c->transport->get(c->transport, get, &got)) {
        orlop_reply_free(reply);
        return NULL;
    }
    reply_set_pairs(reply, &got);
    return reply;
}

static bool is_complete(const struct orlop_request *r, const struct orlop_reply *reply)
{
    return !reply->more || (int64_t)reply->kv_count == r->m.range.limit;
}

struct orlop_reply *local_get_cached(const struct orlop_request *r)
{
    return read_here(r, &(struct transport_get){.q = &r->m.range, .memory_only = true});
}

/* --- a scan ----------------------------------------------------------------------------------- */

void local_get_begin_scan(struct orlop_request *r)
{
    r->head = read_here(r, &(struct transport_get){.q = &r->m.range, .scan = &r->scan});
}

struct orlop_reply *local_get_page(const struct orlop_request *r, struct transport_scan *scan,
                                   const Etcdserverpb__RangeRequest *rest, bool memory_only)
{
    return read_here(r, &(struct transport_get){.q = rest, .memory_only = memory_only, .scan = &scan});
}

void local_get_end_scan(struct orlop_request *r)
{
    if (r->scan != NULL)
        r->scan->close(r->scan);
    r->scan = NULL;
}

/* --- a call ----------------------------------------------------------------------------------- */

/* The clock starts after the first slice, so that short gets never read it. */
struct patience {
    const struct orlop_request *request;
    int64_t wait_ms;
    uint64_t began_ms; /* 0: not yet */
};

/* 0: none */
static uint64_t timeout_of(const struct orlop_request *r)
{
    return r->timeout_ms < 0 ? r->client->call_timeout_ms : (uint64_t)r->timeout_ms;
}

static bool has_time(void *ctx)
{
    struct patience *p = ctx;
    const uint64_t now = client_now_ms(), timeout_ms = timeout_of(p->request);

    if (p->began_ms == 0)
        p->began_ms = now;
    /* A caller that does not wait at all is an event loop, which must get its thread back after the first slice. */
    return p->wait_ms != 0 && p->request->client->closed == NULL &&
           (timeout_ms == 0 || now - p->began_ms < timeout_ms) &&
           (p->wait_ms < 0 || now - p->began_ms < max_u64((uint64_t)p->wait_ms, READ_MS_MIN));
}

struct orlop_reply *local_get_call(struct orlop_request *r, int64_t wait_ms)
{
    struct patience patience = {.request = r, .wait_ms = wait_ms};
    struct transport_get get = {.q = &r->m.range, .goes_on = has_time, .ctx = &patience, .memory_only = wait_ms == 0};
    struct orlop_reply *reply = read_here(r, &get);
    const uint64_t timeout_ms = timeout_of(r);

    if (reply != NULL && is_complete(r, reply)) {
        orlop_request_free(r);
        return reply;
    }
    if (patience.began_ms != 0 && timeout_ms != 0)
        r->timeout_ms = (int64_t)(timeout_ms - min_u64(client_now_ms() - patience.began_ms, timeout_ms - 1));
    r->head = reply;
    return NULL;
}

/* --- the rest of a call ----------------------------------------------------------------------- */

static void encode_rest(const struct orlop_request *r, struct buf *out)
{
    const struct orlop_bytes last = r->head->kvs[r->head->kv_count - 1].key;
    Etcdserverpb__RangeRequest rest = r->m.range;
    struct buf key = {0};

    buf_append(&key, last.data, last.len);
    buf_append_byte(&key, 0);
    rest.key = pb_binary(buf_bytes(&key));
    rest.revision = r->head->numbers[ORLOP_HEADER_REVISION];
    if (rest.limit > 0)
        rest.limit -= (int64_t)r->head->kv_count;
    pb_encode(&rest.base, out);
    buf_deinit(&key);
}

static void start(struct orlop_stream *s)
{
    struct orlop_reply *head = s->request->head;
    struct buf message = {0};

    if (head == NULL) {
        run_call.start(s);
    } else if (is_complete(s->request, head)) {
        s->request->head = NULL;
        run_end(s, head);
    } else if (run_authorise(s)) {
        encode_rest(s->request, &message);
        run_begin_call(s, s->request->kind->path, buf_bytes(&message), true);
        buf_deinit(&message);
    }
}

static void message(struct orlop_stream *s, struct bytes m)
{
    run_call.message(s, m);
}

/* If the head's revision was compacted meanwhile, the get begins again, as if it had come later. */
static void closed(struct orlop_stream *s, const struct client_status *status)
{
    struct one_answer *one = s->state;
    struct orlop_request *r = s->request;

    if (r->head != NULL && status->code == GRPC_OUT_OF_RANGE) {
        orlop_reply_free(r->head);
        r->head = NULL;
        start(s);
        return;
    }
    if (r->head != NULL && status->code == GRPC_OK && one->reply->code == ORLOP_OK) {
        reply_append(r->head, one->reply);
        one->reply = r->head;
        r->head = NULL;
    }
    run_call.closed(s, status);
}

static void stop(struct orlop_stream *s)
{
    run_call.stop(s);
}

const struct runner run_get_rest = {.state_bytes = sizeof(struct one_answer),
                                    .timed = true,
                                    .start = start,
                                    .message = message,
                                    .closed = closed,
                                    .stop = stop};
