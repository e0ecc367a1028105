/* put_ttl -- a put with ORLOP_PUT_TTL: it grants a per-key lease, and then puts the key with it.
 *
 *   grant --> put --> the put's reply
 *     ^  |     |
 *     +--+-----+  the ID is taken, or the lease has ended before the put arrived
 *
 * An embedded server is first asked to do both in one call (server/rpc/services/key_leases.c). If it cannot, as in a
 * cluster, or in a shared store that an older release runs, it responds with ORLOP_UNIMPLEMENTED.
 *
 * None of those errors has written the key. A lease that gets no key is never revoked from here, because a put that
 * ended without a result may have attached one. It expires, or an embedded member revokes it. */
#include "base/status.h"
#include "client/orlop_private.h"
#include "proto/reason.h"

enum { LEASES_MAX = 4 }; /* for one put */

#define FIRST_ID INT64_C(0x6f72740000000000) /* the range that orlop.h reserves */
#define ID_COUNT (UINT64_C(1) << 40)

struct put_ttl {
    struct orlop_stream *part;
    unsigned lease_count;
};

/* A client's IDs count up from a random start, because a server revokes neighbouring leases faster. */
static int64_t next_id(struct orlop_client *c)
{
    if (c->key_lease_number == 0)
        c->key_lease_number = prng_below(&c->prng, ID_COUNT);
    return FIRST_ID + (int64_t)(c->key_lease_number++ % ID_COUNT);
}

static void stop(struct orlop_stream *s)
{
    struct put_ttl *p = s->state;

    if (p->part != NULL)
        run_stop(p->part);
    p->part = NULL;
}

static void begin_part(struct orlop_stream *s, struct orlop_request *r,
                       void (*sink)(void *ctx, struct orlop_stream *part, struct orlop_reply *reply))
{
    struct put_ttl *p = s->state;

    if (run_left_ms(s) > 0) {
        p->part = run_part(s, r, &run_call, sink);
        return;
    }
    orlop_request_free(r);
    run_end(s, reply_error(ORLOP_DEADLINE_EXCEEDED, BYTES_LIT("not sent: context deadline exceeded")));
}

/* It borrows the key and the value. */
static struct orlop_request *borrow_put(const struct orlop_stream *s, const struct request_kind *kind, int64_t lease)
{
    struct orlop_request *r = request_new(s->client, kind);

    r->m.put = s->request->m.put;
    r->m.put.lease = lease;
    return r;
}

static void grant(struct orlop_stream *s);

static void end_attempt(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    const struct put_ttl *p = s->state;
    const bool is_taken = reply->code == ORLOP_FAILED_PRECONDITION && reason_of(reply->text) == REASON_LEASE_EXISTS;
    const bool has_ended = reply->code == ORLOP_NOT_FOUND && reason_of(reply->text) == REASON_LEASE_NOT_FOUND;

    (void)part;
    stop(s);
    if (is_taken)
        s->client->key_lease_number = 0; /* the following IDs may be taken too */
    if ((!is_taken && !has_ended) || p->lease_count == LEASES_MAX) {
        run_end(s, reply);
        return;
    }
    orlop_reply_free(reply);
    grant(s);
}

static void granted(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct orlop_request *put;

    if (reply->code != ORLOP_OK) {
        end_attempt(s, part, reply);
        return;
    }
    put = borrow_put(s, s->request->kind, part->request->m.lease_grant.id);
    orlop_reply_free(reply);
    stop(s);
    begin_part(s, put, end_attempt);
}

static void grant(struct orlop_stream *s)
{
    struct put_ttl *p = s->state;

    p->lease_count++;
    begin_part(s, orlop_lease_grant(s->client, s->request->ttl, next_id(s->client)), granted);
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
    grant(s);
}

/* A put that is sure to be refused gets no lease. */
static void start(struct orlop_stream *s)
{
    const Etcdserverpb__PutRequest *put = &s->request->m.put;

    if (put->lease != 0 || put->ignore_lease)
        run_end(s, reply_error(ORLOP_INVALID_ARGUMENT,
                               BYTES_LIT("a put with a TTL gets a lease of its own: pass either a lease or a TTL")));
    else if (put->key.len == 0)
        run_end(s, reply_error(ORLOP_INVALID_ARGUMENT, bytes_str(status_text(STATUS_EMPTY_KEY))));
    else if (s->client->transport->state != NULL) /* the server is embedded */
        begin_part(s, borrow_put(s, &request_put_ttl, s->request->ttl), end_single_call);
    else
        grant(s);
}

const struct runner run_put_ttl = {.state_bytes = sizeof(struct put_ttl), .timed = true, .start = start, .stop = stop};
