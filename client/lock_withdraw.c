/* lock_withdraw -- removes the key of a lock request that was cancelled or has failed.
 *
 * Requests with the same lease share one key, and a deletion may be applied long after it was sent.
 * It must never release a lock that another request reported as held. So the key is deleted only if
 *
 *   - this request created it and its version is still 1: no other request has found it, or
 *   - an older key exists: the lock is not held through this key.
 *
 * Otherwise the key stays until it is deleted by the user or its lease ends. */
#include "client/orlop_private.h"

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

/* The request's transaction was not answered. The branch that never runs makes this read a write, so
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

static void start(struct orlop_stream *s)
{
    if (s->request->m.withdraw.revision == 0)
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
