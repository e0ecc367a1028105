/* revision -- orlop_revision(): the store's revision, linearizable, for a user with any permissions.
 *
 * It is a read of the key "\0", which is cheapest. A user who may not read that key runs an empty transaction instead.
 * etcd serves one without operations from the member's local state, so it holds another, and then goes through the log. */
#include "client/orlop_private.h"

struct revision {
    struct orlop_stream *part;
};

static struct orlop_request *new_read(struct orlop_client *c)
{
    return orlop_with(orlop_get(c, (struct orlop_bytes){"", 1}), ORLOP_COUNT_ONLY, 1);
}

/* The request is that read, so that an embedded store serves it on the caller's thread. */
struct orlop_request *orlop_revision(struct orlop_client *c)
{
    struct orlop_request *r = new_read(c);

    r->unary = r->is_revision = true;
    return r;
}

static void stop(struct orlop_stream *s)
{
    struct revision *r = s->state;

    if (r->part != NULL)
        run_stop(r->part);
    r->part = NULL;
}

static void end(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    (void)part;
    stop(ctx);
    run_end(ctx, reply);
}

static void was_read(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct revision *r = s->state;
    struct orlop_request *txn;

    if (reply->reason != REASON_PERMISSION_DENIED) {
        end(s, part, reply);
        return;
    }
    orlop_reply_free(reply);
    stop(s);
    txn = orlop_txn_then(orlop_txn(s->client), orlop_txn(s->client));
    txn->repeatable = true;
    r->part = run_part(s, txn, &run_call, end);
}

static void start(struct orlop_stream *s)
{
    struct revision *r = s->state;

    r->part = run_part(s, new_read(s->client), &run_call, was_read);
}

const struct runner run_revision = {
    .state_bytes = sizeof(struct revision), .timed = true, .start = start, .stop = stop};
