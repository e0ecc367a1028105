/* put_ttl -- a put or a transaction with ORLOP_PUT_TTL: it grants a per-key lease for each such put, and then writes.
 *
 *   grant --> write --> revoke the leases that no put has used --> the write's reply
 *     ^  |      |
 *     +--+------+  an ID is taken, or a lease has ended before the write arrived
 *
 * For a single put, an embedded server is first asked to do both in one call (server/rpc/services/key_leases.c). If it
 * cannot, as in a cluster, or in a shared store that an older release runs, it responds with ORLOP_UNIMPLEMENTED.
 *
 * A revocation deletes the lease's key. So a lease is revoked only if the write was never sent, its error proves a refusal,
 * or its response shows that the put has not run. Any other lease expires, or the server revokes it. */
#include "base/status.h"
#include "client/orlop_private.h"
#include "proto/per_key_lease.h"

enum {
    ATTEMPTS_MAX = 4,
    WINDOW_MIN = 128,
    WINDOW_DIVISOR = 64,
};

/* Its ID is in the put's field `lease`. 0: it is not granted, or it may have a key. */
struct key_lease {
    struct orlop_stream *owner;
    struct orlop_request *put;
    struct orlop_stream *grant; /* in flight */
};

struct put_ttl {
    struct key_lease *leases;
    size_t count, begun, granted;
    struct orlop_stream *write; /* in flight */
    unsigned attempts;
};

/* --- the leases ------------------------------------------------------------------------------- */

/* A client's IDs count up from a random start, because a server revokes neighbouring leases faster. */
static int64_t next_id(struct orlop_client *c)
{
    if (c->key_lease_number == 0)
        c->key_lease_number = prng_below(&c->prng, UINT64_C(1) << PER_KEY_LEASE_SHIFT);
    return per_key_lease_id(c->key_lease_number++);
}

/* How many calls may be in flight, and so share an fsync. An open call takes the memory of many leases. The leases that a
 * server has granted show how much it has. */
static size_t window(const struct put_ttl *p)
{
    return WINDOW_MIN + p->granted / WINDOW_DIVISOR;
}

static void list_leases(struct orlop_stream *s)
{
    struct put_ttl *p = s->state;
    size_t count = 0;

    for (const struct orlop_request *put = s->request->ttl_puts; put != NULL; put = put->next_ttl_put)
        count++;
    p->leases = arena_alloc(&s->request->arena, count * sizeof *p->leases);
    for (struct orlop_request *put = s->request->ttl_puts; put != NULL; put = put->next_ttl_put)
        p->leases[p->count++] = (struct key_lease){.owner = s, .put = put};
}

static void keep_all_leases(struct put_ttl *p)
{
    for (size_t i = 0; i < p->count; i++)
        p->leases[i].put->m.put.lease = 0;
}

/* Of the puts that ran. `reply` is NULL if the response is incomplete, and then any of them may have. */
static void keep_used_leases(struct put_ttl *p, const Etcdserverpb__TxnRequest *txn, const struct orlop_reply *reply)
{
    if (reply == NULL) {
        keep_all_leases(p);
        return;
    }
    for (size_t i = 0; i < (reply->succeeded ? txn->n_success : txn->n_failure); i++) {
        const Etcdserverpb__RequestOp *op = reply->succeeded ? txn->success[i] : txn->failure[i];

        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            keep_used_leases(p, op->request_txn, orlop_answer(reply, i));
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            op->request_put->lease = 0;
    }
}

/* Ends the calls in flight, and revokes the leases that are known to have no key. */
static void stop(struct orlop_stream *s)
{
    struct put_ttl *p = s->state;
    struct buf unused = {0};

    if (p->write != NULL) {
        run_stop(p->write);
        p->write = NULL;
        keep_all_leases(p);
    }
    for (struct key_lease *l = p->leases; p->begun > 0; p->begun--, l++) {
        int64_t *id = &l->put->m.put.lease;

        if (l->grant != NULL)
            run_stop(l->grant);
        if (*id != 0)
            buf_append_bytes(&unused, bytes_of(id, sizeof *id));
        l->grant = NULL;
        *id = 0;
    }
    if (unused.len > 0)
        leases_revoke_all(s->client, (const int64_t *)unused.data, unused.len / sizeof(int64_t), window(p));
    buf_deinit(&unused);
    p->granted = 0;
}

/* --- the calls -------------------------------------------------------------------------------- */

/* It borrows the keys and the values. */
static struct orlop_request *borrow_write(const struct orlop_stream *s, const struct request_kind *kind)
{
    struct orlop_request *r = request_new(s->client, kind);

    r->m = s->request->m;
    return r;
}

static void go_on(struct orlop_stream *s);

static void end_attempt(struct orlop_stream *s, struct orlop_reply *reply)
{
    struct put_ttl *p = s->state;
    const bool is_taken = reply->code == ORLOP_FAILED_PRECONDITION && reply->reason == REASON_LEASE_EXISTS;
    const bool has_ended = reply->code == ORLOP_NOT_FOUND && reply->reason == REASON_LEASE_NOT_FOUND;

    stop(s);
    if (is_taken)
        s->client->key_lease_number = 0; /* the following IDs may be taken too */
    if ((!is_taken && !has_ended) || ++p->attempts == ATTEMPTS_MAX) {
        run_end(s, reply);
        return;
    }
    orlop_reply_free(reply);
    go_on(s);
}

static void written(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct put_ttl *p = s->state;

    run_stop(part);
    p->write = NULL;
    if (reply->code == ORLOP_OK && s->request->kind->message == &etcdserverpb__txn_request__descriptor)
        keep_used_leases(p, &s->request->m.txn, reply);
    else if (reply->code == ORLOP_OK || reply_may_be_applied(reply))
        keep_all_leases(p);
    end_attempt(s, reply);
}

static void granted(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct key_lease *l = ctx;
    struct orlop_stream *s = l->owner;
    struct put_ttl *p = s->state;

    if (reply->code != ORLOP_OK) {
        end_attempt(s, reply_before_write(reply));
        return;
    }
    l->put->m.put.lease = part->request->m.lease_grant.id;
    l->grant = NULL;
    p->granted++;
    run_stop(part);
    orlop_reply_free(reply);
    go_on(s);
}

static void go_on(struct orlop_stream *s)
{
    struct put_ttl *p = s->state;

    if (run_left_ms(s) == 0) {
        end_attempt(s, run_too_late());
        return;
    }
    while (p->begun < p->count && p->begun - p->granted < window(p)) {
        struct key_lease *l = &p->leases[p->begun++];

        l->grant = run_part(s, orlop_lease_grant(s->client, l->put->ttl, next_id(s->client)), &run_call, granted);
        l->grant->ctx = l;
    }
    if (p->granted == p->count)
        p->write = run_part(s, borrow_write(s, s->request->kind), &run_call, written);
}

static void end_single_call(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;

    (void)part;
    stop(s);
    if (reply->code != ORLOP_UNIMPLEMENTED) {
        run_end(s, reply);
        return;
    }
    orlop_reply_free(reply);
    go_on(s);
}

/* NULL: nothing. A write that is sure to be refused gets no lease. */
static const char *mistake_in(const struct orlop_request *r)
{
    for (const struct orlop_request *put = r->ttl_puts; put != NULL; put = put->next_ttl_put) {
        if (put->m.put.lease != 0)
            return "a put with a TTL gets a lease of its own: pass either a lease or a TTL";
        if (put->m.put.ignore_lease)
            return "a put cannot both set a TTL and keep the key's: pass only one of the two";
        if (put->m.put.key.len == 0)
            return status_text(STATUS_EMPTY_KEY);
    }
    return NULL;
}

static void start(struct orlop_stream *s)
{
    struct put_ttl *p = s->state;
    const char *mistake = mistake_in(s->request);
    const bool is_embedded = s->client->transport->state != NULL;
    struct orlop_request *put;

    if (mistake != NULL) {
        run_end(s, reply_error(ORLOP_INVALID_ARGUMENT, bytes_str(mistake)));
        return;
    }
    list_leases(s);
    if (!is_embedded || s->request->ttl_puts != s->request || run_left_ms(s) == 0) {
        go_on(s);
        return;
    }
    put = borrow_write(s, &request_put_ttl);
    put->m.put.lease = s->request->ttl;
    p->write = run_part(s, put, &run_call, end_single_call);
}

const struct runner run_put_ttl = {.state_bytes = sizeof(struct put_ttl), .timed = true, .start = start, .stop = stop};
