/* revoke_all -- revokes leases in the background, with a limited number of calls in flight.
 *
 * Each call has the whole timeout. After an error its lane ends, and nobody learns of it: a lease that is left expires. */
#include "base/min.h"
#include "client/orlop_private.h"

struct lane {
    struct orlop_stream *owner;
    struct orlop_stream *part; /* NULL: the lane has ended */
};

struct revocations {
    struct lane *lanes;
    size_t begun, running;
};

static void revoked(void *ctx, struct orlop_stream *part, struct orlop_reply *reply);

static void revoke_next(struct lane *lane)
{
    struct orlop_stream *s = lane->owner;
    struct revocations *r = s->state;

    s->deadline_ms = client_now_ms() + (uint64_t)s->request->timeout_ms;
    lane->part =
        run_part(s, orlop_lease_revoke(s->client, s->request->m.revoke_all.ids[r->begun++]), &run_call, revoked);
    lane->part->ctx = lane;
}

static void revoked(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct lane *lane = ctx;
    struct orlop_stream *s = lane->owner;
    struct revocations *r = s->state;
    const bool is_gone = reply->code == ORLOP_OK || reply->reason == REASON_LEASE_NOT_FOUND;

    run_stop(part);
    lane->part = NULL;
    orlop_reply_free(reply);
    if (is_gone && r->begun < s->request->m.revoke_all.count)
        revoke_next(lane);
    else if (--r->running == 0)
        run_end(s, reply_empty(0));
}

static void start(struct orlop_stream *s)
{
    struct revocations *r = s->state;

    r->running = s->request->m.revoke_all.lane_count;
    r->lanes = arena_zalloc(&s->request->arena, r->running * sizeof *r->lanes);
    for (size_t i = 0; i < r->running; i++) {
        r->lanes[i].owner = s;
        revoke_next(&r->lanes[i]);
    }
}

static void stop(struct orlop_stream *s)
{
    const struct revocations *r = s->state;

    for (size_t i = 0; r->lanes != NULL && i < s->request->m.revoke_all.lane_count; i++)
        if (r->lanes[i].part != NULL)
            run_stop(r->lanes[i].part);
}

void leases_revoke_all(struct orlop_client *c, const int64_t *ids, size_t count, size_t calls_max)
{
    static const struct runner runner = {.state_bytes = sizeof(struct revocations), .start = start, .stop = stop};
    static const struct request_kind kind = {.call = &runner};
    struct orlop_request *r = request_new(c, &kind);

    r->m.revoke_all.ids = memcpy(arena_alloc(&r->arena, count * sizeof *ids), ids, count * sizeof *ids);
    r->m.revoke_all.count = count;
    r->m.revoke_all.lane_count = min_size(count, calls_max);
    run_farewell(c, r);
}
