/* lock -- locks, elections and their observers, in the way etcd's own clients make them, so that
 * all exclude each other.
 *
 * Who wants NAME puts the key NAME/LEASE (in hexadecimal) and bound to that lease. The oldest key
 * below NAME/ holds it; every other one waits until all that are older have gone, by watching the
 * youngest of them. Nobody is woken in vain.
 *
 *   enter ---- the oldest ------------------------------> held
 *     |                                                    ^
 *     +--> read our key and the next older one -- none ----+
 *             ^                | watch both       our key is gone: the lease has ended
 *             +- one is gone --+
 *
 * A request that finds its key with version 1 writes it once more. That fences off the request which
 * created the key and may still withdraw it (lock_withdraw.c). */
#include "base/mem.h"
#include "client/orlop_private.h"

enum { LOOK_AGAIN_MS = 5, GRACE_MS = 1000 };

struct turn {
    struct buf prefix, key; /* NAME/ and NAME/LEASE */
    int64_t revision;       /* the create revision of our key; 0: it may not be there */
    int64_t held_before;    /* see struct lock_entry */
    bool created, held;
    struct orlop_stream *part;      /* the request under way */
    struct orlop_stream *own_watch; /* while `part` watches the older key */
};

static struct orlop_bytes of(const struct buf *b)
{
    return (struct orlop_bytes){b->data, b->len};
}

/* The request for the first pair below `prefix`, by create revision. */
static struct orlop_request *oldest(struct orlop_client *c, const struct buf *prefix)
{
    struct orlop_request *r = orlop_with(orlop_get(c, of(prefix)), ORLOP_PREFIX, 1);

    return orlop_with(orlop_with(r, ORLOP_SORT, ORLOP_BY_CREATE_REVISION), ORLOP_LIMIT, 1);
}

static void stop_parts(struct turn *t)
{
    if (t->part != NULL)
        run_stop(t->part);
    if (t->own_watch != NULL)
        run_stop(t->own_watch);
    t->part = t->own_watch = NULL;
}

static void finish(struct orlop_stream *s, const struct orlop_reply *of_reply, const struct orlop_kv *own)
{
    struct turn *t = s->state;

    t->held = true;
    if (t->revision > s->client->held_revision)
        s->client->held_revision = t->revision;
    run_end(s, reply_kv(of_reply, own));
}

static void look_for_older(struct orlop_stream *s);

static void key_deleted(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;

    (void)part;
    stop_parts(s->state);
    if (reply->code != ORLOP_OK && reply->code != ORLOP_OUT_OF_RANGE) { /* after a compaction, a new read decides */
        run_end(s, reply);
        return;
    }
    orlop_reply_free(reply);
    look_for_older(s);
}

static struct orlop_stream *await_deletion(struct orlop_stream *s, struct orlop_bytes key, int64_t seen)
{
    struct orlop_request *r = orlop_with(orlop_watch(s->client, key), ORLOP_NO_PUT, 1);

    return run_part(s, orlop_with(r, ORLOP_REVISION, seen + 1), &run_watch, key_deleted);
}

static struct orlop_reply *incomplete(void)
{
    return reply_error(ORLOP_INTERNAL, BYTES_LIT("the transaction response is incomplete"));
}

static void looked(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct turn *t = s->state;
    const struct orlop_reply *own = orlop_answer(reply, 0), *older = orlop_answer(reply, 1);

    (void)part;
    stop_parts(t);
    if (reply->code != ORLOP_OK) {
        run_end(s, reply);
        return;
    }
    if (own == NULL || older == NULL) {
        run_end(s, incomplete());
    } else if (own->kv_count != 1 || own->kvs[0].create_revision != t->revision) {
        run_end(s, reply_error(ORLOP_NOT_FOUND, BYTES_LIT("mutex: session is expired")));
    } else if (older->kv_count == 0) {
        finish(s, reply, &own->kvs[0]);
    } else {
        t->part = await_deletion(s, older->kvs[0].key, reply->numbers[ORLOP_HEADER_REVISION]);
        t->own_watch = await_deletion(s, of(&t->key), reply->numbers[ORLOP_HEADER_REVISION]);
    }
    orlop_reply_free(reply);
}

static void look_for_older(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;
    struct turn *t = s->state;
    struct orlop_request *older = orlop_with(oldest(c, &t->prefix), ORLOP_DESCENDING, 1);
    struct orlop_request *r = orlop_txn_then(orlop_txn(c), orlop_get(c, of(&t->key)));

    orlop_txn_then(r, orlop_with(older, ORLOP_MAX_CREATE_REVISION, t->revision - 1));
    r->repeatable = true;
    t->part = run_part(s, r, &run_call, looked);
}

/* The last two answers of the transaction are our pair and the oldest. */
static void entered(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct turn *t = s->state;
    const struct orlop_reply *own, *first;

    (void)part;
    client_timer_clear(s->client->loop, &s->timer);
    stop_parts(t);
    if (reply->code != ORLOP_OK) {
        run_end(s, reply);
        return;
    }
    own = orlop_answer(reply, reply->answer_count - 2);
    first = orlop_answer(reply, reply->answer_count - 1);
    if (own == NULL || own->kv_count != 1 || first == NULL || first->kv_count != 1) {
        run_end(s, incomplete());
    } else {
        t->revision = own->kvs[0].create_revision;
        t->created = reply->succeeded;
        s->lasting = true;
        if (first->kvs[0].create_revision == t->revision)
            finish(s, reply, &own->kvs[0]);
        else if (s->request->no_wait)
            run_end(s, reply_error(ORLOP_ALREADY_EXISTS, BYTES_LIT("the lock or leadership has another holder")));
        else
            look_for_older(s);
    }
    orlop_reply_free(reply);
}

static struct orlop_request *put_own(struct orlop_stream *s, struct bytes value, int64_t lease)
{
    const struct turn *t = s->state;

    return orlop_with(orlop_put(s->client, of(&t->key), (struct orlop_bytes){value.data, value.len}), ORLOP_LEASE,
                      lease);
}

/* For a key that exists: the fence, and for a candidate the new value. */
static struct orlop_request *enter_again(struct orlop_stream *s, bool campaign, struct bytes value, int64_t lease)
{
    const struct turn *t = s->state;
    struct orlop_request *fence = orlop_txn(s->client), *news;

    orlop_txn_if(fence, of(&t->key), (struct orlop_bytes){0}, ORLOP_VERSION_OF, ORLOP_EQUAL, 1);
    orlop_txn_then(fence, orlop_with(put_own(s, (struct bytes){0}, lease), ORLOP_IGNORE_VALUE, 1));
    if (!campaign)
        return fence;
    news = orlop_txn_if_value(orlop_txn(s->client), of(&t->key), (struct orlop_bytes){0}, ORLOP_NOT_EQUAL,
                              (struct orlop_bytes){value.data, value.len});
    return orlop_txn_else(orlop_txn_then(news, put_own(s, value, lease)), fence);
}

static void time_out(struct client_timer *t)
{
    run_abort(LIST_ENTRY(t, struct orlop_stream, timer), ORLOP_DEADLINE_EXCEEDED, TEXT_DEADLINE);
}

/* The deadline must not cancel the transaction either, so that the withdrawal can wait for its response. An embedded
 * member keeps the order of its calls, and a server that has never responded is left to report its own error. */
static void outlast_deadline(struct orlop_stream *s, struct orlop_request *txn)
{
    const struct orlop_client *c = s->client;

    if (s->deadline_ms == 0 || s->request->private_lease || c->transport->state != NULL || !c->had_response)
        return;
    txn->grace_ms = GRACE_MS;
    s->timer.due = time_out;
    client_timer_set(c->loop, &s->timer, s->deadline_ms);
}

static void enter(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;
    struct turn *t = s->state;
    bool campaign = s->request->kind->message == &v3electionpb__campaign_request__descriptor;
    struct bytes name = pb_bytes(campaign ? s->request->m.campaign.name : s->request->m.lock.name);
    struct bytes value = campaign ? pb_bytes(s->request->m.campaign.value) : (struct bytes){0};
    int64_t lease = campaign ? s->request->m.campaign.lease : s->request->m.lock.lease;
    struct orlop_request *r = orlop_txn(c);

    buf_append_bytes(&t->prefix, name);
    buf_append_byte(&t->prefix, '/');
    buf_append_bytes(&t->key, buf_bytes(&t->prefix));
    buf_printf(&t->key, "%llx", (unsigned long long)lease);
    orlop_txn_if(r, of(&t->key), (struct orlop_bytes){0}, ORLOP_CREATE_REVISION_OF, ORLOP_EQUAL, 0);
    orlop_txn_then(r, put_own(s, value, lease));
    orlop_txn_then(r, orlop_get(c, of(&t->key)));
    orlop_txn_then(r, oldest(c, &t->prefix));
    orlop_txn_else(r, enter_again(s, campaign, value, lease));
    orlop_txn_else(r, orlop_get(c, of(&t->key)));
    orlop_txn_else(r, oldest(c, &t->prefix));
    r->repeatable = true; /* whoever is there already stays where it is */
    t->held_before = c->held_revision;
    outlast_deadline(s, r);
    t->part = run_part(s, r, &run_call, entered);
}

static void withdraw(struct orlop_stream *s)
{
    struct turn *t = s->state;
    struct lock_entry entry = {of(&t->prefix), of(&t->key), t->revision, t->created, t->held_before, NULL};

    if (t->revision == 0 && t->part != NULL && t->part->call != NULL) {
        entry.in_flight = t->part;
        t->part = NULL;
    }
    lock_withdraw(s->client, &entry);
}

/* Whoever no longer waits, or never learned that it was its turn, must not keep the others waiting
 * until its lease ends. */
static void stop_turn(struct orlop_stream *s)
{
    struct turn *t = s->state;

    if (t->key.len > 0 && !s->request->private_lease && (!t->held || !list_empty(&s->answers)))
        withdraw(s);
    stop_parts(t);
    buf_deinit(&t->key);
    buf_deinit(&t->prefix);
}

static void begin(struct orlop_stream *s);

static void begin_again(struct client_timer *t)
{
    begin(LIST_ENTRY(t, struct orlop_stream, timer));
}

/* Who gave this lock up a moment ago, with the same lease, had the same key. It must be gone first, or
 * it would go when it is ours. */
static void begin(struct orlop_stream *s)
{
    if (s->client->farewells == 0 || s->request->private_lease || run_left_ms(s) == 0) {
        enter(s);
        return;
    }
    s->timer.due = begin_again;
    client_timer_set(s->client->loop, &s->timer, client_now_ms() + LOOK_AGAIN_MS);
}

const struct runner run_lock = {.state_bytes = sizeof(struct turn), .grants = true, .start = begin, .stop = stop_turn};

/* --- who leads -------------------------------------------------------------------------------- */

/*  find the oldest -- there is one --> tell it, then every put on its key; when that is deleted, find the next
 *        ^   | none
 *        |   +--> watch the prefix
 *        +-- a put ---+ */
struct observer {
    struct buf prefix;
    struct orlop_stream *part;
};

static void find_leader(struct orlop_stream *s, int64_t revision);

/* True: the watch is over, and with it, unless it was compacted, the stream. */
static bool observer_failed(struct orlop_stream *s, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct observer *o = s->state;

    if (reply->code == ORLOP_OK)
        return false;
    o->part = NULL;
    run_stop(part);
    if (reply->code == ORLOP_OUT_OF_RANGE) {
        orlop_reply_free(reply);
        find_leader(s, 0);
    } else {
        run_end(s, reply);
    }
    return true;
}

static void somebody_came(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct observer *o = s->state;
    int64_t revision;
    size_t count;

    if (observer_failed(s, part, reply))
        return;
    revision = orlop_events(reply, &count)[0].kv.mod_revision;
    o->part = NULL;
    run_stop(part);
    orlop_reply_free(reply);
    find_leader(s, revision);
}

static void leader_changed(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct observer *o = s->state;
    size_t count;
    const struct orlop_event *events = orlop_events(reply, &count);
    int64_t gone = 0;

    if (observer_failed(s, part, reply))
        return;
    for (size_t i = 0; i < count && gone == 0; i++) {
        if (events[i].type == ORLOP_DELETE)
            gone = events[i].kv.mod_revision;
        else
            run_answer(s, reply_kv(reply, &events[i].kv));
    }
    orlop_reply_free(reply);
    if (gone == 0)
        return;
    o->part = NULL;
    run_stop(part);
    find_leader(s, gone);
}

static void leader_found(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct observer *o = s->state;
    struct orlop_client *c = s->client;
    int64_t asked = part->request->m.range.revision, seen = asked != 0 ? asked : reply->numbers[ORLOP_HEADER_REVISION];
    struct orlop_request *r;

    if (observer_failed(s, part, reply))
        return;
    s->lasting = true;
    run_stop(part);
    if (reply->kv_count == 0) {
        r = orlop_with(orlop_with(orlop_watch(c, of(&o->prefix)), ORLOP_PREFIX, 1), ORLOP_NO_DELETE, 1);
        o->part = run_part(s, orlop_with(r, ORLOP_REVISION, seen + 1), &run_watch, somebody_came);
        orlop_reply_free(reply);
    } else {
        r = orlop_with(orlop_watch(c, reply->kvs[0].key), ORLOP_REVISION, seen + 1);
        o->part = run_part(s, r, &run_watch, leader_changed);
        run_answer(s, reply);
    }
}

/* As of the revision where the last one went, so that none is left out; 0: now. */
static void find_leader(struct orlop_stream *s, int64_t revision)
{
    struct observer *o = s->state;
    struct orlop_request *r = orlop_with(oldest(s->client, &o->prefix), ORLOP_REVISION, revision);

    o->part = run_part(s, r, &run_call, leader_found);
}

static void observe(struct orlop_stream *s)
{
    struct observer *o = s->state;

    buf_append_bytes(&o->prefix, pb_bytes(s->request->m.leader.name));
    buf_append_byte(&o->prefix, '/');
    find_leader(s, 0);
}

static void answer_leader(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct observer *o = s->state;

    o->part = NULL;
    run_stop(part);
    if (reply->code == ORLOP_OK && reply->kv_count == 0) {
        orlop_reply_free(reply);
        reply = reply_error(ORLOP_NOT_FOUND, BYTES_LIT("election: no leader"));
    }
    run_end(s, reply);
}

static void ask_leader(struct orlop_stream *s)
{
    struct observer *o = s->state;

    buf_append_bytes(&o->prefix, pb_bytes(s->request->m.leader.name));
    buf_append_byte(&o->prefix, '/');
    o->part = run_part(s, oldest(s->client, &o->prefix), &run_call, answer_leader);
}

static void stop_observer(struct orlop_stream *s)
{
    struct observer *o = s->state;

    if (o->part != NULL)
        run_stop(o->part);
    buf_deinit(&o->prefix);
}

const struct runner run_observe = {.state_bytes = sizeof(struct observer), .start = observe, .stop = stop_observer};
const struct runner run_leader = {
    .state_bytes = sizeof(struct observer), .timed = true, .start = ask_leader, .stop = stop_observer};
