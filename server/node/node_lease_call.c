/* What only the leader can say of a lease: renewals and remaining time. A member that does not
 * lead asks the one that does (docs/etcd/raft-wire.md 8.8); without a leader, or while the
 * leader has not heard a quorum lately, the call waits.
 *
 * After an early election, another leader may grant and revoke leases that this one does not know
 * of. So a call needs a confirmed round that was sent less than RAFT_EXCLUSIVE_MS before it arrived,
 * or later. Calls share such a round, and start one if there is none. */
#include <assert.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "server/node/node_private.h"

enum { ASK_AGAIN_MS = 50 };

struct lease_calls {
    struct list calls;
    struct u64_map asks; /* ask id -> struct lease_call */
    uint64_t ask_again_ms;
    uint64_t round_ms; /* when a call last started a round */
};

static struct lease_calls *calls_of(const struct node *n)
{
    return n->parts[PART_LEASE_CALLS];
}

static struct lease_call *call_of(struct list *link)
{
    return LIST_ENTRY(link, struct lease_call, link);
}

/* Not the time of the last event: that may be long ago, and a lease would end so much too early. */
static uint64_t call_ms(const struct node *n)
{
    return MUTANT(LEASE_OLD_TIME) ? n->now_ms : node_fresh_ms(n);
}

static bool round_covers(uint64_t sent_ms, uint64_t arrived_ms)
{
    return sent_ms != 0 && arrived_ms < sent_ms + RAFT_EXCLUSIVE_MS;
}

static bool was_only_leader(const struct node *n, uint64_t at_ms)
{
    return n->alone || round_covers(n->status.confirmed_ms, at_ms) || MUTANT(LEASE_TRUSTS_TIMEOUT) ||
           MUTANT(LEASE_UNCONFIRMED);
}

/* A read whose result nobody waits for. If raft refuses it, the next heartbeat serves as well. */
static void start_round(struct node *n, const struct lease_call *c)
{
    struct raft_event read = {.type = RAFT_READ, .now_ms = n->now_ms};

    if (was_only_leader(n, c->arrived_ms) || round_covers(calls_of(n)->round_ms, c->arrived_ms))
        return;
    read.read_id = id_source_next(&n->ids);
    if (node_try_step(n, &read) == OK)
        calls_of(n)->round_ms = n->now_ms;
}

/* A follower may apply a grant, and answer it, before the leader has applied it: what is
 * committed by now must be applied here first, or its owner hears that there is no such lease. */
bool node_leases_are_here(struct node *n)
{
    return node_lease_leads(n) &&
           (n->alone || (was_only_leader(n, call_ms(n)) && kv_view_applied_index(n->view) >= n->status.commit));
}

/* The same for one call, which waits for no more than what was committed when it came. */
static bool is_here(struct node *n, struct lease_call *c)
{
    if (!node_lease_leads(n) || !was_only_leader(n, c->arrived_ms))
        return false;
    if (c->commit == 0)
        c->commit = n->status.commit;
    return n->alone || kv_view_applied_index(n->view) >= c->commit || MUTANT(LEASE_NOT_APPLIED);
}

static void finish(struct lease_call *c, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    node_lease_forget(c);
    c->done(c, status, reply);
}

static void finish_ttl(struct lease_call *c, int64_t ttl)
{
    Etcdserverpb__LeaseTimeToLiveResponse reply = ETCDSERVERPB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;

    reply.id = c->id;
    reply.ttl = ttl;
    finish(c, STATUS_OK, &reply);
}

/* --- the leader's own answer ------------------------------------------------------------------ */

static void may_renew(struct lease_waiter *w)
{
    (void)w; /* the next turn asks again, perhaps another member */
}

static void renew(struct node *n, struct lease_call *c)
{
    int64_t ttl = 0;

    switch (lessor_renew(node_lessor(n), c->id, call_ms(n), &ttl)) {
    case LEASE_RENEWED:
        n->stats.leases_renewed++;
        finish_ttl(c, ttl);
        break;
    case LEASE_UNKNOWN:
        finish_ttl(c, 0);
        break;
    case LEASE_NOT_NOW:
        c->waiter.gone = may_renew;
        lessor_wait_renewal(node_lessor(n), c->id, &c->waiter);
        break;
    }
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

enum status node_lease_ttl(struct node *n, int64_t id, bool want_keys, struct arena *arena,
                           Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct key_list keys = {.arena = arena};
    int64_t ttl, remaining_ms;
    uint8_t prefix[8];
    err_t err = OK;

    etcdserverpb__lease_time_to_live_response__init(reply);
    reply->id = id;
    reply->ttl = -1;
    if (!lessor_get(node_lessor(n), id, node_fresh_ms(n), &ttl, &remaining_ms))
        return STATUS_OK;
    /* Some of the last second has always passed: a fresh 100 s lease reads 99. */
    reply->ttl = (remaining_ms > 0 ? remaining_ms - 1 : remaining_ms) / 1000;
    reply->grantedttl = ttl;
    be64_encode(prefix, (uint64_t)id);
    if (want_keys)
        err = kv_view_meta_scan(n->view, KV_META_LEASE_KEY, bytes_of(prefix, 8), add_key, &keys);
    reply->keys = keys.items;
    reply->n_keys = keys.count;
    return status_of_err(err);
}

static void tell_ttl(struct node *n, struct lease_call *c)
{
    Etcdserverpb__LeaseTimeToLiveResponse reply;
    struct arena arena = {0};
    enum status status = node_lease_ttl(n, c->id, c->want_keys, &arena, &reply);

    finish(c, status, &reply);
    arena_deinit(&arena);
}

/* --- asking the leader ------------------------------------------------------------------------ */

static void ask_leader(struct node *n, struct lease_call *c)
{
    struct buf body = {0};

    if (c->kind == ASK_LEASE_RENEW) {
        Etcdserverpb__LeaseKeepAliveRequest q = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
        q.id = c->id;
        pb_encode(&q.base, &body);
    } else {
        Etcdserverpb__LeaseTimeToLiveRequest inner = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
        Internalpb__LeaseInternalRequest q = INTERNALPB__LEASE_INTERNAL_REQUEST__INIT;
        inner.id = c->id;
        inner.keys = c->want_keys;
        q.time_to_live_request = &inner;
        pb_encode(&q.base, &body);
    }
    c->ask_id = node_next_ask(n);
    u64_map_set(&calls_of(n)->asks, c->ask_id, c);
    n->o.ask(n->o.ctx, n->status.leader, c->ask_id, c->kind, buf_bytes(&body), c->deadline_ms - n->now_ms);
    buf_deinit(&body);
}

static bool take_ttl_answer(struct lease_call *c, struct bytes body)
{
    struct arena arena = {0};
    Internalpb__LeaseInternalResponse *reply =
        (Internalpb__LeaseInternalResponse *)pb_decode(&internalpb__lease_internal_response__descriptor, &arena, body);
    bool good = reply != NULL && reply->time_to_live_response != NULL;

    if (good)
        finish(c, STATUS_OK, reply->time_to_live_response);
    arena_deinit(&arena);
    return good;
}

static bool take_renewal(struct lease_call *c, struct bytes body)
{
    struct arena arena = {0};
    Etcdserverpb__LeaseKeepAliveResponse *reply = (Etcdserverpb__LeaseKeepAliveResponse *)pb_decode(
        &etcdserverpb__lease_keep_alive_response__descriptor, &arena, body);
    bool good = reply != NULL;

    if (good)
        finish_ttl(c, reply->ttl);
    arena_deinit(&arena);
    return good;
}

static bool take_answer(struct lease_call *c, int http_status, struct bytes body)
{
    if (http_status == 404) {
        finish_ttl(c, c->kind == ASK_LEASE_RENEW ? 0 : -1);
        return true;
    }
    if (http_status != 200)
        return false;
    return c->kind == ASK_LEASE_RENEW ? take_renewal(c, body) : take_ttl_answer(c, body);
}

static bool answered(struct node *n, uint64_t ask_id, int http_status, struct bytes body)
{
    struct lease_call *c = u64_map_remove(&calls_of(n)->asks, ask_id);

    if (c == NULL)
        return false;
    c->ask_id = 0;
    if (!take_answer(c, http_status, body)) /* turn() asks again, soon */
        calls_of(n)->ask_again_ms = n->now_ms + ASK_AGAIN_MS;
    return true;
}

/* --- a call's life ---------------------------------------------------------------------------- */

void node_lease_call(struct node *n, struct lease_call *c)
{
    c->node = n;
    c->ask_id = c->commit = 0;
    c->arrived_ms = call_ms(n);
    c->deadline_ms = node_request_deadline_ms(n);
    list_init(&c->waiter.link);
    list_add_tail(&calls_of(n)->calls, &c->link);
}

void node_lease_forget(struct lease_call *c)
{
    list_remove(&c->link);
    list_remove(&c->waiter.link);
    if (c->ask_id != 0)
        u64_map_remove(&calls_of(c->node)->asks, c->ask_id);
    c->ask_id = 0;
}

static void serve(struct node *n, struct lease_call *c)
{
    if (c->ask_id != 0 || !list_empty(&c->waiter.link))
        return; /* on its way */
    if (is_here(n, c)) {
        if (c->kind == ASK_LEASE_RENEW)
            renew(n, c);
        else
            tell_ttl(n, c);
    } else if (n->status.leader != 0 && n->status.leader != n->o.member_id && n->now_ms >= calls_of(n)->ask_again_ms) {
        ask_leader(n, c);
    }
}

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    list_init(&calls_of(n)->calls);
}

static void turn(struct node *n)
{
    struct list *calls = &calls_of(n)->calls;

    LIST_EACH_SAFE(it, next, calls)
        serve(n, call_of(it));
    if (n->status.role == RAFT_LEADER && !list_empty(calls))
        start_round(n, call_of(calls->prev));
}

/* The one that was asked may not lead any more. A renewal is simply asked of the next. */
static void leader_changed(struct node *n)
{
    calls_of(n)->ask_again_ms = calls_of(n)->round_ms = 0;
    LIST_EACH_SAFE(it, next, &calls_of(n)->calls) {
        struct lease_call *c = call_of(it);

        list_remove(&c->waiter.link); /* a deposed leader revokes nothing */
        c->commit = 0;
        if (c->ask_id == 0)
            continue;
        u64_map_remove(&calls_of(n)->asks, c->ask_id);
        c->ask_id = 0;
        if (c->kind == ASK_LEASE_TTL)
            finish(c, STATUS_LEADER_CHANGED, NULL);
    }
}

static void timeout(struct node *n)
{
    struct list *calls = &calls_of(n)->calls;

    while (!list_empty(calls)) {
        struct lease_call *c = call_of(calls->next);

        if (n->now_ms < c->deadline_ms)
            break;
        finish(c, n->status.leader == 0 ? STATUS_NO_LEADER : STATUS_TIMEOUT, NULL);
    }
    turn(n);
}

static uint64_t deadline_ms(const struct node *n)
{
    const struct lease_calls *l = calls_of(n);
    uint64_t at;

    if (list_empty(&l->calls))
        return UINT64_MAX;
    at = call_of(l->calls.next)->deadline_ms;
    return l->ask_again_ms > n->now_ms && l->ask_again_ms < at ? l->ask_again_ms : at;
}

static void stop(struct node *n)
{
    while (!list_empty(&calls_of(n)->calls))
        finish(call_of(calls_of(n)->calls.next), STATUS_STOPPED, NULL);
}

static void deinit(struct node *n)
{
    u64_map_deinit(&calls_of(n)->asks);
}

/* --- asked by others -------------------------------------------------------------------------- */

static void asked_reply(struct node_asked *a, int http_status, const char *text)
{
    a->done(a, http_status, bytes_str(text));
}

static void asked_done(struct lease_call *c, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct node_asked *a = LIST_ENTRY(c, struct node_asked, lease);
    struct wire_header header = node_header(c->node);
    struct buf out = {0};

    if (status != STATUS_OK) {
        asked_reply(a, 408, status_text(status));
        return;
    }
    if (c->kind == ASK_LEASE_RENEW && reply->ttl == 0) {
        asked_reply(a, 404, "lease not found");
        return;
    }
    if (c->kind == ASK_LEASE_RENEW) {
        wire_append_header(&out, WIRE_TAG(1), &header);
        wire_append_uint(&out, 2, (uint64_t)reply->id);
        wire_append_uint(&out, 3, (uint64_t)reply->ttl);
    } else {
        Internalpb__LeaseInternalResponse outer = INTERNALPB__LEASE_INTERNAL_RESPONSE__INIT;
        Etcdserverpb__ResponseHeader h = pb_of_header(header);
        reply->header = &h;
        outer.time_to_live_response = reply;
        pb_encode(&outer.base, &out);
    }
    a->done(a, 200, buf_bytes(&out));
    buf_deinit(&out);
}

/* false: not one. */
static bool decode_question(enum node_question kind, struct bytes body, struct lease_call *c)
{
    struct arena arena = {0};
    ProtobufCMessage *m = pb_decode(kind == ASK_LEASE_RENEW ? &etcdserverpb__lease_keep_alive_request__descriptor
                                                            : &internalpb__lease_internal_request__descriptor,
                                    &arena, body);
    bool good = m != NULL;

    if (good && kind == ASK_LEASE_RENEW) {
        c->id = ((Etcdserverpb__LeaseKeepAliveRequest *)m)->id;
    } else if (good) {
        const Etcdserverpb__LeaseTimeToLiveRequest *q = ((Internalpb__LeaseInternalRequest *)m)->time_to_live_request;
        good = q != NULL;
        if (good) {
            c->id = q->id;
            c->want_keys = q->keys;
        }
    }
    arena_deinit(&arena);
    return good;
}

/* A question that reached a member which does not lead is refused, not passed on: two members
 * that take each other for the leader would pass it to and fro. */
void node_lease_asked(struct node *n, struct node_asked *a, struct bytes body)
{
    a->lease.kind = a->kind;
    a->lease.done = asked_done;
    if (!decode_question(a->kind, body, &a->lease)) {
        asked_reply(a, 400, "error unmarshalling request");
    } else if (n->status.role != RAFT_LEADER) {
        asked_reply(a, 500, "not a primary lessor");
    } else {
        node_lease_call(n, &a->lease);
        serve(n, &a->lease);
    }
}

static void forget(struct node *n, struct node_asked *a)
{
    (void)n;
    node_lease_forget(&a->lease);
}

static void check(const struct node *n)
{
    const struct lease_calls *l = calls_of(n);
    size_t asked = 0;

    LIST_EACH(it, &l->calls) {
        const struct lease_call *c = call_of(it);
        assert(c->node == n);
        if (c->ask_id == 0)
            continue;
        assert(u64_map_get(&l->asks, c->ask_id) == c);
        assert(list_empty(&c->waiter.link));
        asked++;
    }
    assert(asked == l->asks.count);
}

const struct node_part node_lease_calls_part = {
    .bytes = sizeof(struct lease_calls),
    .init = init,
    .turn = turn,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
    .leader_changed = leader_changed,
    .answered = answered,
    .forget = forget,
    .stop = stop,
    .deinit = deinit,
    .check = check,
};
