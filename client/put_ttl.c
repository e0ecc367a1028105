/* put_ttl -- a put or a transaction with ORLOP_PUT_TTL: it grants a per-key lease for each distinct TTL, and then writes.
 *
 *   grant --> write --> revoke the leases that no put has used --> the write's reply
 *     ^  |      |
 *     +--+------+  an ID is taken, or a lease has ended before the write arrived
 *
 * For a single put, an embedded server is first asked to do both in one call (server/rpc/services/key_leases.c). If it
 * cannot, as in a cluster, or in a shared store that an older release runs, it responds with ORLOP_UNIMPLEMENTED.
 *
 * None of those errors has written a key. After a write without a result, no lease is revoked from here, because it may
 * have a key. It expires, or the server revokes it. */
#include <stdlib.h>

#include "base/status.h"
#include "client/orlop_private.h"
#include "proto/per_key_lease.h"

enum {
    ATTEMPTS_MAX = 4,
    GRANTS_MAX = 128, /* in flight; they share an fsync */
};

struct key_lease {
    int64_t ttl, id;            /* ID 0: it is not granted, or it may have a key */
    struct orlop_stream *grant; /* in flight */
};

struct put_ttl {
    struct key_lease *leases; /* sorted by TTL */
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

static int by_ttl(const void *a, const void *b)
{
    const struct key_lease *x = a, *y = b;

    return (x->ttl > y->ttl) - (x->ttl < y->ttl);
}

static struct key_lease *lease_for(const struct put_ttl *p, int64_t ttl)
{
    return bsearch(&(struct key_lease){.ttl = ttl}, p->leases, p->count, sizeof *p->leases, by_ttl);
}

static void list_leases(struct orlop_stream *s)
{
    struct put_ttl *p = s->state;
    size_t count = 0;

    for (const struct orlop_request *put = s->request->ttl_puts; put != NULL; put = put->next_ttl_put)
        count++;
    p->leases = arena_zalloc(&s->request->arena, count * sizeof *p->leases);
    count = 0;
    for (const struct orlop_request *put = s->request->ttl_puts; put != NULL; put = put->next_ttl_put)
        p->leases[count++].ttl = put->ttl;
    qsort(p->leases, count, sizeof *p->leases, by_ttl);
    for (size_t i = 0; i < count; i++)
        if (p->count == 0 || p->leases[i].ttl != p->leases[p->count - 1].ttl)
            p->leases[p->count++] = p->leases[i];
}

static void keep_all_leases(struct put_ttl *p)
{
    for (size_t i = 0; i < p->count; i++)
        p->leases[i].id = 0;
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
        struct key_lease *used;

        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            keep_used_leases(p, op->request_txn, orlop_answer(reply, i));
        if (op->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            continue;
        used = lease_for(p, LIST_ENTRY(op->request_put, struct orlop_request, m.put)->ttl);
        if (used != NULL)
            used->id = 0;
    }
}

/* Ends the calls in flight, and revokes the leases that are known to have no key. */
static void stop(struct orlop_stream *s)
{
    struct put_ttl *p = s->state;

    if (p->write != NULL) {
        keep_all_leases(p);
        run_stop(p->write);
        p->write = NULL;
    }
    for (struct key_lease *l = p->leases; p->begun > 0; p->begun--, l++) {
        if (l->grant != NULL)
            run_stop(l->grant);
        if (l->id != 0)
            run_farewell(s->client, orlop_lease_revoke(s->client, l->id));
        *l = (struct key_lease){.ttl = l->ttl};
    }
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
    struct orlop_stream *s = ctx;
    struct put_ttl *p = s->state;
    struct key_lease *l = lease_for(p, part->request->m.lease_grant.ttl);

    if (reply->code != ORLOP_OK) {
        end_attempt(s, reply_before_write(reply));
        return;
    }
    l->id = part->request->m.lease_grant.id;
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
    while (p->begun < p->count && p->begun - p->granted < GRANTS_MAX) {
        struct key_lease *l = &p->leases[p->begun++];

        l->grant = run_part(s, orlop_lease_grant(s->client, l->ttl, next_id(s->client)), &run_call, granted);
    }
    if (p->granted < p->count)
        return;
    for (struct orlop_request *put = s->request->ttl_puts; put != NULL; put = put->next_ttl_put)
        put->m.put.lease = lease_for(p, put->ttl)->id;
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
