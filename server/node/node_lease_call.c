/* The queues of lease calls (node_lease_private.h), and the leader's answer. Without a leader, or while the leader has
 * not heard a quorum lately, a call waits.
 *
 * After an early election, another leader may grant and revoke leases that this one does not know
 * of. So a call needs a confirmed round that was sent less than RAFT_EXCLUSIVE_MS before it arrived,
 * or later. Calls share such a round, and start one if there is none. */
#include <assert.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "server/node/node_clocks.h"
#include "server/node/node_lease_private.h"

enum { RENEWAL_POLL_MS = 100 };

static struct lease_call *call_of(struct list *link)
{
    return LIST_ENTRY(link, struct lease_call, link);
}

/* Not the time of the last event: that may be long ago, and a lease would end so much too early. */
static uint64_t call_ms(const struct node *n)
{
    return MUTANT(LEASE_OLD_TIME) ? n->now_ms : node_fresh_ms(n);
}

/* A membership change may leave another member as the sole voter, which leads at once. */
static bool round_covers(const struct node *n, uint64_t sent_ms, uint64_t arrived_ms)
{
    return sent_ms != 0 && arrived_ms < sent_ms + (n->status.conf_pending ? 1 : RAFT_EXCLUSIVE_MS);
}

static bool was_only_leader(const struct node *n, uint64_t at_ms)
{
    return n->alone || round_covers(n, n->status.confirmed_ms, at_ms) || MUTANT(LEASE_TRUSTS_TIMEOUT) ||
           MUTANT(LEASE_UNCONFIRMED);
}

/* A read whose result nobody waits for. If raft refuses it, the next heartbeat serves as well. */
static void start_round(struct node *n, const struct lease_call *c)
{
    struct raft_event read = {.type = RAFT_READ, .now_ms = n->now_ms};

    if (was_only_leader(n, c->arrived_ms) || round_covers(n, lease_calls_of(n)->round_ms, c->arrived_ms))
        return;
    read.read_id = id_source_next(&n->ids);
    if (node_try_step(n, &read) == OK)
        lease_calls_of(n)->round_ms = n->now_ms;
}

/* --- the leader's answer ---------------------------------------------------------------------- */

static enum lease_renewal extend(struct node *n, int64_t id, uint64_t arrived_ms, int64_t *ttl)
{
    struct lessor *l = node_lessor(n);
    const struct lease_time t = lessor_is_dated(l, id) ? node_lease_time(n) : (struct lease_time){.now_ms = call_ms(n)};

    return lessor_renew(l, id, arrived_ms, &t, ttl);
}

static bool renew(struct node *n, int64_t id, uint64_t arrived_ms, int64_t *ttl)
{
    enum lease_renewal result;

    *ttl = 0;
    if (!node_lease_is_settled(n, id) || (MUTANT(RENEWAL_AWAITS_APPLY) && n->status.applied < n->status.commit))
        return false;
    result = extend(n, id, arrived_ms, ttl);
    n->stats.leases_renewed += result == LEASE_RENEWED;
    return result != LEASE_NOT_NOW;
}

bool node_lease_renew_now(struct node *n, int64_t id, int64_t *ttl)
{
    const uint64_t now_ms = call_ms(n);

    return node_lease_leads(n) && was_only_leader(n, now_ms) && renew(n, id, now_ms, ttl);
}

void lease_call_stamp(struct node *n, int64_t id)
{
    int64_t ttl;

    if (n->status.role == RAFT_LEADER)
        extend(n, id, call_ms(n), &ttl);
}

bool lease_call_answer(struct node *n, enum node_question kind, int64_t id, uint64_t arrived_ms,
                       Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    int64_t remaining_ms;

    etcdserverpb__lease_time_to_live_response__init(reply);
    reply->id = id;
    if (kind == ASK_LEASE_RENEW)
        return renew(n, id, arrived_ms, &reply->ttl);
    reply->ttl = -1;
    /* Some of the last second has always passed: a fresh 100 s lease reads 99. */
    if (lessor_get(node_lessor(n), id, node_fresh_ms(n), &reply->grantedttl, &remaining_ms))
        reply->ttl = (remaining_ms > 0 ? remaining_ms - 1 : remaining_ms) / 1000;
    return node_lease_is_settled(n, id);
}

struct key_list {
    struct arena *arena;
    ProtobufCBinaryData *items;
    size_t count, cap;
};

static bool add_key(void *ctx, struct bytes key, struct bytes value)
{
    struct key_list *l = ctx;

    (void)value;
    if (l->count == l->cap) {
        ProtobufCBinaryData *moved;
        l->cap = l->cap == 0 ? 16 : 2 * l->cap;
        moved = arena_alloc(l->arena, l->cap * sizeof *moved);
        if (l->count > 0)
            memcpy(moved, l->items, l->count * sizeof *moved);
        l->items = moved;
    }
    l->items[l->count++] = pb_binary(arena_copy(l->arena, bytes_of(key.data + 8, key.len - 8)));
    return true;
}

static void finish_with_keys(struct node *n, struct lease_call *c, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct arena arena = {0};
    struct key_list keys = {.arena = &arena};
    uint8_t prefix[8];
    err_t err;

    be64_encode(prefix, (uint64_t)c->id);
    err = kv_view_meta_scan(n->view, KV_META_LEASE_KEY, bytes_of(prefix, 8), add_key, &keys);
    reply->keys = keys.items;
    reply->n_keys = keys.count;
    lease_call_finish(c, status_of_err(err), reply);
    arena_deinit(&arena);
}

/* No event tells the loop that a renewal has waited for LEASE_RENEWAL_WAIT_MS. */
static void defer(struct node *n, struct lease_call *c)
{
    struct lease_calls *l = lease_calls_of(n);

    lease_call_move(c, &l->deferred);
    if (c->kind == ASK_LEASE_RENEW && l->retry_ms == 0)
        l->retry_ms = n->now_ms + RENEWAL_POLL_MS;
}

/* Any entry may attach a key, so a list of keys waits for all that were committed when its turn came. */
static void serve(struct node *n, struct lease_call *c)
{
    Etcdserverpb__LeaseTimeToLiveResponse reply;

    if (c->want_keys && c->commit == 0)
        c->commit = n->status.commit;
    if (c->kind == ASK_LEASE_BATCH)
        lease_call_finish(c, STATUS_OK, NULL); /* its callback answers each record */
    else if (n->status.applied < c->commit || !lease_call_answer(n, c->kind, c->id, c->arrived_ms, &reply))
        defer(n, c);
    else if (c->want_keys)
        finish_with_keys(n, c, &reply);
    else
        lease_call_finish(c, STATUS_OK, &reply);
}

static void serve_confirmed(struct node *n)
{
    struct list *waiting = &lease_calls_of(n)->waiting;

    while (!list_empty(waiting) && was_only_leader(n, lease_call_queued(waiting->next)->arrived_ms) &&
           node_lease_leads(n))
        serve(n, lease_call_queued(waiting->next));
}

/* --- a call's life ---------------------------------------------------------------------------- */

void node_lease_call(struct node *n, struct lease_call *c)
{
    c->node = n;
    c->commit = 0;
    c->arrived_ms = call_ms(n);
    c->deadline_ms = node_request_deadline_ms(n);
    list_add_tail(&lease_calls_of(n)->by_arrival, &c->link);
    list_add_tail(&lease_calls_of(n)->waiting, &c->queue_link);
    if (c->kind == ASK_LEASE_RENEW)
        lease_call_stamp(n, c->id);
}

void lease_call_move(struct lease_call *c, struct list *queue)
{
    list_remove(&c->queue_link);
    list_add_tail(queue, &c->queue_link);
}

void node_lease_forget(struct lease_call *c)
{
    list_remove(&c->link);
    list_remove(&c->queue_link);
}

void lease_call_finish(struct lease_call *c, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    node_lease_forget(c);
    c->done(c, status, reply);
}

/* They go first, because they are older. */
static void retry_deferred(struct lease_calls *l)
{
    list_move_all(&l->deferred, &l->waiting);
    list_move_all(&l->waiting, &l->deferred);
    l->retry_ms = 0;
}

/* --- the part --------------------------------------------------------------------------------- */

static void init(struct node *n, const struct applied_run *first)
{
    struct lease_calls *l = lease_calls_of(n);

    (void)first;
    list_init(&l->by_arrival);
    list_init(&l->waiting);
    list_init(&l->deferred);
    for (size_t i = 0; i < LEASE_ASKS_MAX; i++)
        list_init(&l->asks[i].calls);
}

static void applied(struct node *n, const struct applied_run *run)
{
    (void)run;
    if (n->status.role == RAFT_LEADER)
        retry_deferred(lease_calls_of(n));
}

static void turn(struct node *n)
{
    struct list *waiting = &lease_calls_of(n)->waiting;

    if (list_empty(waiting) || n->status.leader == 0)
        return;
    if (n->status.role == RAFT_LEADER) {
        start_round(n, lease_call_queued(waiting->prev));
        serve_confirmed(n);
    } else {
        lease_forward_waiting(n);
    }
}

/* Every call goes to the next leader, except a batch, whose sender does that itself. */
static void leader_changed(struct node *n)
{
    struct lease_calls *l = lease_calls_of(n);

    l->retry_ms = l->round_ms = 0;
    for (size_t i = 0; i < LEASE_ASKS_MAX; i++)
        l->asks[i].id = 0;
    LIST_EACH_SAFE(it, next, &l->by_arrival) {
        struct lease_call *c = call_of(it);

        c->commit = 0;
        if (c->kind == ASK_LEASE_BATCH)
            lease_call_finish(c, STATUS_LEADER_CHANGED, NULL);
        else
            lease_call_move(c, &l->waiting);
    }
}

static uint64_t first_timeout_ms(const struct node *n)
{
    const struct list *calls = &lease_calls_of(n)->by_arrival;

    return list_empty(calls) ? UINT64_MAX : node_postponed_ms(n, call_of(calls->next)->deadline_ms);
}

static void timeout(struct node *n)
{
    struct lease_calls *l = lease_calls_of(n);

    while (n->now_ms >= first_timeout_ms(n))
        lease_call_finish(call_of(l->by_arrival.next), n->status.leader == 0 ? STATUS_NO_LEADER : STATUS_TIMEOUT, NULL);
    if (l->retry_ms != 0 && n->now_ms >= l->retry_ms)
        retry_deferred(l);
    turn(n);
}

static uint64_t deadline_ms(const struct node *n)
{
    const struct lease_calls *l = lease_calls_of(n);

    if (list_empty(&l->by_arrival))
        return UINT64_MAX;
    return min_u64(first_timeout_ms(n), l->retry_ms != 0 ? l->retry_ms : UINT64_MAX);
}

static void stop(struct node *n)
{
    struct list *calls = &lease_calls_of(n)->by_arrival;

    while (!list_empty(calls))
        lease_call_finish(call_of(calls->next), STATUS_STOPPED, NULL);
}

static void check(const struct node *n)
{
    const struct lease_calls *l = lease_calls_of(n);

    LIST_EACH(it, &l->by_arrival)
        assert(call_of(it)->node == n && !list_empty(&call_of(it)->queue_link));
    for (size_t i = 0; i < LEASE_ASKS_MAX; i++)
        assert(l->asks[i].id != 0 || list_empty(&l->asks[i].calls));
    assert(list_empty(&l->deferred) || n->status.role == RAFT_LEADER || l->retry_ms != 0);
}

const struct node_part node_lease_calls_part = {
    .bytes = sizeof(struct lease_calls),
    .init = init,
    .applied = applied,
    .turn = turn,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
    .leader_changed = leader_changed,
    .answered = lease_forward_answered,
    .forget = lease_asked_forget,
    .stop = stop,
    .check = check,
};
