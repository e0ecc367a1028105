/* delete_parts -- a delete with ORLOP_IN_PARTS: deletes a range that is too large for one write, in key order.
 *
 *   list the keys of a part --> delete up to the key after them --> the total
 *     ^                           |
 *     +---------------------------+  keys are left, or the part was too large and is halved
 *
 * It needs no put, so it works under NOSPACE. */
#include "client/orlop_private.h"

enum { PART_KEYS_MAX = 4096 }; /* a part delays other writes by a few milliseconds */

struct deletion {
    struct orlop_stream *part;
    struct buf from; /* the first key that is left */
    int64_t part_keys, deleted;
    int64_t left; /* by the last listing */
    bool is_last;
};

static void stop_part(struct deletion *d)
{
    if (d->part != NULL)
        run_stop(d->part);
    d->part = NULL;
}

/* Each call has the whole timeout. */
static void begin_part(struct orlop_stream *s, struct orlop_request *r, struct orlop_bytes end,
                       void (*sink)(void *ctx, struct orlop_stream *part, struct orlop_reply *reply))
{
    struct deletion *d = s->state;

    if (s->deadline_ms != 0)
        s->deadline_ms = client_now_ms() + (uint64_t)s->request->timeout_ms;
    d->part = run_part(s, orlop_until(r, end), &run_call, sink);
}

static struct orlop_bytes first_key(const struct deletion *d)
{
    return (struct orlop_bytes){d->from.data, d->from.len};
}

static struct orlop_bytes range_end(const struct orlop_request *r)
{
    return (struct orlop_bytes){r->m.delete_range.range_end.data, r->m.delete_range.range_end.len};
}

static struct orlop_reply *with_total(const struct deletion *d, struct orlop_reply *reply)
{
    reply->count = d->deleted;
    reply->numbers[ORLOP_REMAINING_KEYS] = d->left;
    return reply;
}

static void list_part(struct orlop_stream *s);

static void advance(struct deletion *d, int64_t deleted)
{
    const struct orlop_bytes end = range_end(d->part->request);

    d->deleted += deleted;
    d->left = d->left > deleted ? d->left - deleted : 0;
    buf_clear(&d->from);
    buf_append(&d->from, end.data, end.len);
}

static void was_deleted(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct deletion *d = s->state;
    const bool is_done = reply->code == ORLOP_OK;
    const bool halves = reply->reason == REASON_WRITE_TOO_LARGE && d->part_keys > 1;

    (void)part;
    if (is_done)
        advance(d, reply->count);
    stop_part(d);
    if (is_done ? d->is_last : !halves) {
        run_end(s, with_total(d, reply));
        return;
    }
    if (halves)
        d->part_keys /= 2;
    list_part(s);
    reply->more = true;
    if (is_done && s->request->reports_parts)
        run_answer(s, with_total(d, reply));
    else
        orlop_reply_free(reply);
}

static void was_listed(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct deletion *d = s->state;

    (void)part;
    stop_part(d);
    if (reply->code != ORLOP_OK) {
        run_end(s, with_total(d, reply_before_write(reply)));
        return;
    }
    d->left = reply->count;
    d->is_last = (int64_t)reply->kv_count <= d->part_keys;
    begin_part(s, orlop_delete(s->client, first_key(d)),
               d->is_last ? range_end(s->request) : reply->kvs[d->part_keys].key, was_deleted);
    orlop_reply_free(reply);
}

static void list_part(struct orlop_stream *s)
{
    const struct deletion *d = s->state;
    struct orlop_request *r = orlop_with(orlop_get(s->client, first_key(d)), ORLOP_KEYS_ONLY, 1);

    begin_part(s, orlop_with(r, ORLOP_LIMIT, d->part_keys + 1), range_end(s->request), was_listed);
}

static void start(struct orlop_stream *s)
{
    struct deletion *d = s->state;

    if (s->request->m.delete_range.prev_kv) {
        run_end(s, reply_error(ORLOP_INVALID_ARGUMENT,
                               BYTES_LIT("a delete in parts cannot return the previous pairs: scan them first")));
        return;
    }
    d->part_keys = PART_KEYS_MAX;
    buf_append_bytes(&d->from, pb_bytes(s->request->m.delete_range.key));
    list_part(s);
}

static void stop(struct orlop_stream *s)
{
    struct deletion *d = s->state;

    stop_part(d);
    buf_deinit(&d->from);
}

const struct runner run_delete_parts = {
    .state_bytes = sizeof(struct deletion), .timed = true, .start = start, .stop = stop};
