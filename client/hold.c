/* hold -- a lock or leadership with its own lease, held while a stream is open.
 *
 *   grant a lease --> wait for the lock --> first response --> watch the ownership key
 *
 * The stream ends when the lease may have expired, the key is deleted, or the wait times out.
 * A member with a full or hung disk renews leases but serves no watch, so one TTL of that ends it too.
 *
 * Invariants:
 *   1. However the stream ends, its lease is revoked. That removes the key even if the put that
 *      creates it is still in flight, because a put with a revoked lease fails.
 *   2. A first response that is still unread when the lock is lost is dropped. */
#include "client/orlop_private.h"

enum { RELEASE_TIMEOUT_MS = 10000 }; /* a destructor must not wait for ever for a hung member */

struct hold {
    struct orlop_stream *session;
    struct orlop_stream *part; /* the lock request, then the watch or a read of the key */
    struct buf key;
    int64_t revision; /* the key's create revision */
};

static struct orlop_bytes key_of(const struct hold *h)
{
    return (struct orlop_bytes){h->key.data, h->key.len};
}

static void stop_part(struct hold *h)
{
    if (h->part != NULL)
        run_stop(h->part);
    h->part = NULL;
}

/* The session may be the caller, so it is halted here and freed in stop(). */
static void fail(struct orlop_stream *s, struct orlop_reply *error)
{
    struct hold *h = s->state;
    const enum reason reason = error->reason;

    if (h->revision != 0 && (reason == REASON_SERVER_FAILED || reason == REASON_DISK_STALLED))
        error->code = ORLOP_NOT_FOUND; /* the code of a lost lock */
    stop_part(h);
    run_drop_answers(s);
    run_end(s, error);
    run_abort(h->session, ORLOP_CANCELLED, "");
}

static struct orlop_reply *key_deleted(void)
{
    return reply_error(ORLOP_NOT_FOUND,
                       BYTES_LIT("the lock or leadership was lost: its key was deleted or its lease has ended"));
}

static void watch_key(struct orlop_stream *s, int64_t seen);

static void key_read(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    const struct hold *h = s->state;

    (void)part;
    if (reply->code != ORLOP_OK) {
        fail(s, reply);
        return;
    }
    if (reply->kv_count == 1 && reply->kvs[0].create_revision == h->revision)
        watch_key(s, reply->numbers[ORLOP_HEADER_REVISION]);
    else
        fail(s, key_deleted());
    orlop_reply_free(reply);
}

static void key_changed(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct hold *h = s->state;
    const uint32_t code = reply->code;

    (void)part;
    if (code != ORLOP_OK && code != ORLOP_OUT_OF_RANGE) {
        fail(s, reply);
        return;
    }
    orlop_reply_free(reply);
    if (code == ORLOP_OK) {
        fail(s, key_deleted());
        return;
    }
    stop_part(h); /* after a compaction, a new read decides */
    h->part = run_part(s, orlop_get(s->client, key_of(h)), &run_call, key_read);
}

static void watch_key(struct orlop_stream *s, int64_t seen)
{
    struct hold *h = s->state;
    struct orlop_request *r = orlop_with(orlop_watch(s->client, key_of(h)), ORLOP_NO_PUT, 1);

    stop_part(h);
    h->part = run_part(s, orlop_with(r, ORLOP_REVISION, seen + 1), &run_watch, key_changed);
}

static void acquired(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct hold *h = s->state;

    (void)part;
    if (reply->code != ORLOP_OK) {
        fail(s, reply);
        return;
    }
    client_timer_clear(s->client->loop, &s->timer);
    buf_append(&h->key, reply->kvs[0].key.data, reply->kvs[0].key.len);
    h->revision = reply->kvs[0].create_revision;
    watch_key(s, reply->numbers[ORLOP_HEADER_REVISION]);
    run_answer(s, reply);
}

static void timed_out(struct client_timer *t)
{
    fail(LIST_ENTRY(t, struct orlop_stream, timer),
         reply_error(ORLOP_DEADLINE_EXCEEDED, BYTES_LIT(TEXT_TIMED_OUT "the lock or leadership")));
}

/* From here on the parts retry for as long as the lease lives, and the timer enforces the timeout. */
static void acquire(struct orlop_stream *s, int64_t lease)
{
    struct hold *h = s->state;
    const struct hold_request *m = &s->request->m.hold;
    struct orlop_request *r =
        m->campaign ? orlop_campaign(s->client, m->name, lease, m->value) : orlop_lock(s->client, m->name, lease);

    s->timer.due = timed_out;
    if (s->deadline_ms != 0)
        client_timer_set(s->client->loop, &s->timer, s->deadline_ms);
    s->deadline_ms = 0;
    s->lasting = true;
    s->stall_timeout_ms = (uint64_t)m->ttl * 1000;
    r->private_lease = true;
    r->no_wait = s->request->no_wait;
    h->part = run_part(s, r, &run_lock, acquired);
}

static void session_changed(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;

    (void)part;
    if (!s->ended && reply->code != ORLOP_OK) {
        fail(s, reply);
        return;
    }
    if (!s->ended)
        acquire(s, reply->numbers[ORLOP_LEASE_ID]);
    orlop_reply_free(reply);
}

/* The client's call timeout limits the lease grant, but not the wait for the lock. */
static void start(struct orlop_stream *s)
{
    struct hold *h = s->state;
    const uint64_t deadline_ms = s->deadline_ms, call_ms = s->client->call_timeout_ms;

    if (call_ms != 0 && call_ms < run_left_ms(s))
        s->deadline_ms = client_now_ms() + call_ms;
    h->session = run_part(s, orlop_session(s->client, s->request->m.hold.ttl), &run_session, session_changed);
    s->deadline_ms = deadline_ms;
}

static void expire(struct orlop_stream *s)
{
    const struct hold *h = s->state;

    if (h->session != NULL)
        run_session.expire(h->session);
}

static void stop(struct orlop_stream *s)
{
    struct hold *h = s->state;

    stop_part(h);
    if (h->session != NULL)
        run_stop(h->session);
    buf_deinit(&h->key);
}

const struct runner run_hold = {
    .state_bytes = sizeof(struct hold), .grants = true, .start = start, .expire = expire, .stop = stop};

/* --- requests --------------------------------------------------------------------------------- */

static void refuse_call(struct orlop_stream *s)
{
    run_end(s, reply_error(ORLOP_INVALID_ARGUMENT,
                           BYTES_LIT("the lock would be released when the call returns: use orlop_open()")));
}

static struct orlop_bytes copy(struct orlop_request *r, struct orlop_bytes b)
{
    return (struct orlop_bytes){arena_copy(&r->arena, bytes_of(b.data, b.len)).data, b.len};
}

static struct orlop_request *hold_new(struct orlop_client *c, const struct hold_request *m)
{
    static const struct runner refusal = {.start = refuse_call};
    static const struct request_kind kind = {.stream = &run_hold, .call = &refusal};
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind);

    r->m.hold = (struct hold_request){copy(r, m->name), copy(r, m->value), m->ttl, m->campaign};
    if (m->name.len == 0)
        r->wrong = "the name of a lock or election must not be empty";
    else if (m->ttl < 1)
        r->wrong = "the TTL of a lock or leadership must be at least 1 second";
    return r;
}

struct orlop_request *orlop_hold_lock(struct orlop_client *c, struct orlop_bytes name, int64_t ttl)
{
    return hold_new(c, &(struct hold_request){.name = name, .ttl = ttl});
}

struct orlop_request *orlop_hold_leadership(struct orlop_client *c, struct orlop_bytes name, int64_t ttl,
                                            struct orlop_bytes value)
{
    return hold_new(c, &(struct hold_request){.name = name, .value = value, .ttl = ttl, .campaign = true});
}

static struct orlop_request *if_owner(struct orlop_request *then, struct orlop_bytes key, int64_t create_revision,
                                      const char *otherwise)
{
    struct orlop_request *r = orlop_txn(then->client);

    orlop_txn_if(r, key, (struct orlop_bytes){0}, ORLOP_CREATE_REVISION_OF, ORLOP_EQUAL, create_revision);
    r->not_found = otherwise;
    if (create_revision < 1)
        r->wrong = "the create revision of an ownership key must be positive";
    return orlop_txn_then(r, then);
}

struct orlop_request *orlop_proclaim(struct orlop_client *c, struct orlop_bytes key, int64_t create_revision,
                                     struct orlop_bytes value)
{
    return if_owner(orlop_with(orlop_put(c, key, value), ORLOP_IGNORE_LEASE, 1), key, create_revision,
                    "election: not leader");
}

struct orlop_request *orlop_release(struct orlop_client *c, struct orlop_bytes key, int64_t create_revision)
{
    struct orlop_request *r =
        if_owner(orlop_delete(c, key), key, create_revision, "the lock or leadership was lost before it was released");

    r->is_release = r->repeatable = true;
    return c->call_timeout_ms == 0 ? orlop_with(r, ORLOP_TIMEOUT_MS, RELEASE_TIMEOUT_MS) : r;
}
