/* lock_withdraw -- removes the key of a lock request that was cancelled or has failed.
 *
 * Requests with the same lease share one key, and a deletion may be applied long after it was sent.
 * It must never release a lock that another request reported as held. So the key is deleted only if
 *
 *   - this request created it and its version is still 1: no other request has found it, or
 *   - an older key exists: the lock is not held through this key.
 *
 * Otherwise the key stays until it is deleted by the user or its lease ends.
 *
 * etcd handles the calls of a connection concurrently, and may apply one that was cancelled. So a transaction that is
 * still in flight is not cancelled: the withdrawal waits for its response, or else it could overtake it. */
#include "client/orlop_private.h"

enum { RESPONSE_WAIT_MS = 2000 };

struct withdrawal {
    struct orlop_stream *part;
};

static const struct orlop_bytes one_key = {0};

static void deleted(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct withdrawal *w = s->state;

    w->part = NULL;
    run_stop(part);
    run_end(s, reply);
}

static struct orlop_request *delete_if_waiting(struct orlop_client *c, const struct lock_entry *e)
{
    struct orlop_request *r = orlop_txn(c);

    orlop_txn_if(r, e->prefix, one_key, ORLOP_CREATE_REVISION_OF, ORLOP_GREATER, e->revision - 1);
    return orlop_txn_else(orlop_with(r, ORLOP_PREFIX, 1), orlop_delete(c, e->key));
}

static void delete_key(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;
    struct withdrawal *w = s->state;
    const struct lock_entry *e = &s->request->m.withdraw;
    struct orlop_request *deletion = delete_if_waiting(c, e), *r;

    if (e->created) {
        r = orlop_txn_if(orlop_txn(c), e->key, one_key, ORLOP_VERSION_OF, ORLOP_EQUAL, 1);
        deletion = orlop_txn_else(orlop_txn_then(r, orlop_delete(c, e->key)), deletion);
    }
    r = orlop_txn_if(orlop_txn(c), e->key, one_key, ORLOP_CREATE_REVISION_OF, ORLOP_EQUAL, e->revision);
    r->repeatable = true;
    w->part = run_part(s, orlop_txn_then(r, deletion), &run_call, deleted);
}

static void found(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct lock_entry *e = &s->request->m.withdraw;
    const struct orlop_reply *own = orlop_answer(reply, 0);

    if (own == NULL || own->kv_count != 1) {
        deleted(s, part, reply);
        return;
    }
    e->revision = own->kvs[0].create_revision;
    e->created = e->revision > e->held_before;
    run_stop(part);
    orlop_reply_free(reply);
    delete_key(s);
}

/* The request's transaction may have ended without a response. The branch that never runs makes this read a write, so
 * that it is ordered behind that transaction in the log. */
static void find_key(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;
    struct withdrawal *w = s->state;
    struct orlop_bytes key = s->request->m.withdraw.key;
    struct orlop_request *r = orlop_txn_else(orlop_txn_then(orlop_txn(c), orlop_get(c, key)), orlop_delete(c, key));

    r->repeatable = true;
    w->part = run_part(s, r, &run_call, found);
}

static void end_wait(struct client_timer *t)
{
    struct orlop_stream *s = LIST_ENTRY(t, struct orlop_stream, timer);
    struct withdrawal *w = s->state;

    run_stop(w->part);
    find_key(s);
}

static void responded(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;

    (void)part;
    orlop_reply_free(reply);
    client_timer_clear(s->client->loop, &s->timer);
    end_wait(&s->timer);
}

static void await_response(struct orlop_stream *s, struct orlop_stream *in_flight)
{
    struct withdrawal *w = s->state;

    w->part = in_flight;
    run_adopt_part(s, in_flight, responded);
    in_flight->request->repeatable = false; /* a second run would find the key, and fence off this withdrawal */
    s->deadline_ms += RESPONSE_WAIT_MS;
    s->timer.due = end_wait;
    client_timer_set(s->client->loop, &s->timer, client_now_ms() + RESPONSE_WAIT_MS);
}

static void start(struct orlop_stream *s)
{
    const struct lock_entry *e = &s->request->m.withdraw;

    if (e->in_flight != NULL)
        await_response(s, e->in_flight);
    else if (e->revision == 0)
        find_key(s);
    else
        delete_key(s);
}

static void stop(struct orlop_stream *s)
{
    struct withdrawal *w = s->state;

    if (w->part != NULL)
        run_stop(w->part);
}

void lock_withdraw(struct orlop_client *c, const struct lock_entry *entry)
{
    static const struct runner runner = {.state_bytes = sizeof(struct withdrawal), .start = start, .stop = stop};
    static const struct request_kind kind = {.call = &runner};
    struct orlop_request *r = request_new(c, &kind);
    const uint8_t *key = arena_copy(&r->arena, bytes_of(entry->key.data, entry->key.len)).data;

    r->m.withdraw = *entry;
    r->m.withdraw.key.data = r->m.withdraw.prefix.data = key;
    run_farewell(c, r);
}
