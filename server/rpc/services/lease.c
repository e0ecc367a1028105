#include "base/mem.h"
#include "server/apply/rights.h"
#include "server/apply/txn_check.h"
#include "server/rpc/caller.h"
#include "server/rpc/write_work.h"

/* The last eighth of the memory for leases is kept from a connection that was granted many of them. */
static bool would_take_the_reserve(struct grpc_call *call, struct rpc_server *s)
{
    enum { LARGE_HOLDER_PARTS = 64 };
    const uint64_t granted = (uint64_t)client_account_get(grpc_call_client(call), CLIENT_LEASES);

    return s->o.lease_bytes_max > 0 && node_lease_bytes(s->node) > s->o.lease_bytes_max / 8 * 7 &&
           granted > lessor_count(node_lessor(s->node)) / LARGE_HOLDER_PARTS;
}

static void start_grant(struct grpc_call *call, struct rpc_server *s, struct bytes message, struct write_turn *turn)
{
    Etcdserverpb__LeaseGrantRequest *q = (Etcdserverpb__LeaseGrantRequest *)rpc_decode_write(
        call, &etcdserverpb__lease_grant_request__descriptor, &message);

    if (q == NULL || !write_turn_take(call, s, turn, message, write_work_of_bytes(message.len), start_grant))
        return;
    if (would_take_the_reserve(call, s)) {
        rpc_finish(call, STATUS_TOO_MANY_LEASES);
        return;
    }
    if (q->id == 0) { /* every member must record the same one */
        q->id = node_next_lease_id(s->node);
        message = pb_encode_arena(&q->base, grpc_call_arena(call));
    }
    rpc_propose_write(call, s, REQUEST_LEASE_GRANT, message, LEASE_GRANT_COST, turn);
    client_account_add(grpc_call_client(call), CLIENT_LEASES, !grpc_call_finished(call));
}

void lease_grant(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    (void)s;
    write_turns_admit(call, message, start_grant);
}

void lease_revoke(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    if (rpc_decode_write(call, &etcdserverpb__lease_revoke_request__descriptor, &message) != NULL)
        rpc_propose(call, s, REQUEST_LEASE_REVOKE, message);
}

/* --- the keys of leases ---------------------------------------------------------------------------------------------- */

struct key_check {
    struct grpc_call *call;
    struct rpc_server *server;
    const struct auth_user *user; /* NULL: not asked for yet, or authentication is off */
    enum status status;
};

/* False: it is decided. Who may do everything need not be asked about each key. */
static bool check_row(void *ctx, struct bytes row, struct bytes value)
{
    struct key_check *c = ctx;
    struct bytes key = bytes_of(row.data + sizeof(int64_t), row.len - sizeof(int64_t)); /* behind the lease's id */

    (void)value;
    if (c->user == NULL) {
        c->status = rpc_user(c->call, c->server, &c->user);
        if (c->user == NULL || auth_user_may(c->user, AUTH_READ, BYTES_LIT("\0"), BYTES_LIT("\0")))
            return false;
    }
    if (!auth_user_may(c->user, AUTH_READ, key, (struct bytes){0}))
        c->status = STATUS_AUTH_DENIED;
    return c->status == STATUS_OK;
}

/* Whether the caller may read every key of every lease. */
static enum status may_read_all_keys(struct grpc_call *call, struct rpc_server *s)
{
    struct key_check c = {.call = call, .server = s};
    err_t err = OK;

    if (node_auth(s->node)->enabled)
        err = kv_view_meta_scan(node_view(s->node), KV_META_LEASE_KEY, (struct bytes){0}, check_row, &c);
    return err != OK ? status_of_err(err) : c.status;
}

/* A lease without keys needs no permission, and so no valid user. */
static enum status may_write_keys(struct grpc_call *call, struct rpc_server *s, int64_t lease)
{
    static const struct auth_user nobody;
    const struct auth_user *user = NULL;
    struct kv_key_set writable;
    enum status status;
    bool within;
    err_t err;

    if (!node_auth(s->node)->enabled)
        return STATUS_OK;
    status = rpc_user(call, s, &user);
    if (status == STATUS_OK && (user == NULL || user->is_root))
        return STATUS_OK;
    writable = rights_key_set(status == STATUS_OK ? user : &nobody, AUTH_WRITE, node_auth(s->node)->revision);
    err = kv_view_lease_within(node_view(s->node), lease, &writable, &within);
    if (err != OK)
        return status_of_err(err);
    return within ? STATUS_OK : status == STATUS_OK ? STATUS_AUTH_DENIED : status;
}

/* --- LeaseTimeToLive: the leader's word ---------------------------------------------------------------------------- */

struct time_to_live {
    struct rpc_state state;
    struct lease_call ask;
    struct grpc_call *call;
};

/* Names of keys are for who may read them. */
static enum status may_see_keys(struct grpc_call *call, struct rpc_server *s,
                                const Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    const struct auth_user *user;
    enum status status = rpc_user(call, s, &user);

    for (size_t i = 0; i < reply->n_keys && status == STATUS_OK && user != NULL; i++)
        if (!auth_user_may(user, AUTH_READ, pb_bytes(reply->keys[i]), (struct bytes){0}))
            status = STATUS_AUTH_DENIED;
    return status;
}

static void time_to_live_done(struct lease_call *ask, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct grpc_call *call = LIST_ENTRY(ask, struct time_to_live, ask)->call;

    grpc_call_set_state(call, NULL); /* nothing to forget any more */
    if (status == STATUS_OK && reply->n_keys > 0)
        status = may_see_keys(call, grpc_call_server_ctx(call), reply);
    if (status != STATUS_OK) {
        rpc_finish(call, status);
        return;
    }
    reply->header = rpc_header(call, grpc_call_server_ctx(call));
    rpc_reply_pb(call, &reply->base);
}

void lease_time_to_live_closed(struct rpc_state *state)
{
    node_lease_forget(&LIST_ENTRY(state, struct time_to_live, state)->ask);
}

void lease_time_to_live(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__LeaseTimeToLiveRequest *q = (Etcdserverpb__LeaseTimeToLiveRequest *)rpc_decode(
        call, &etcdserverpb__lease_time_to_live_request__descriptor, message);
    Etcdserverpb__LeaseTimeToLiveResponse reply;
    struct time_to_live *t;
    enum status status;

    if (q == NULL)
        return;
    if (node_leases_are_here(s->node)) {
        status = node_lease_ttl(s->node, q->id, q->keys, grpc_call_arena(call), &reply);
        reply.header = rpc_header(call, s);
        if (status == STATUS_OK && reply.n_keys > 0)
            status = may_see_keys(call, s, &reply);
        if (status == STATUS_OK)
            rpc_reply_pb(call, &reply.base);
        else
            rpc_finish(call, status);
        return;
    }
    t = arena_alloc(grpc_call_arena(call), sizeof *t);
    *t = (struct time_to_live){
        .state = {RPC_STATE_LEASE},
        .ask = {.kind = ASK_LEASE_TTL, .id = q->id, .want_keys = q->keys, .done = time_to_live_done},
        .call = call,
    };
    grpc_call_set_state(call, &t->state);
    node_lease_call(s->node, &t->ask);
}

/* Encoded by hand, because a struct for each lease would take five times the memory of the response. */
static void reply_leases(struct grpc_call *call, struct rpc_server *s)
{
    const struct wire_header header = node_header(s->node);
    const struct lessor *lessor = node_lessor(s->node);
    const size_t count = lessor_count(lessor);
    int64_t *ids = mem_realloc_array(NULL, count + 1, sizeof *ids);
    struct buf reply = {0}, one = {0};

    lessor_list(lessor, ids);
    wire_append_header(&reply, WIRE_TAG(1), &header);
    for (size_t i = 0; i < count; i++) {
        buf_clear(&one);
        wire_append_uint(&one, 1, (uint64_t)ids[i]);
        wire_append_bytes(&reply, WIRE_TAG(2), buf_bytes(&one));
    }
    mem_free(ids);
    rpc_reply(call, buf_bytes(&reply));
    buf_deinit(&one);
    buf_deinit(&reply);
}

static void list_leases(struct grpc_call *call, struct rpc_server *s, void *request)
{
    const enum status status = may_read_all_keys(call, s);

    (void)request;
    if (status == STATUS_OK)
        reply_leases(call, s);
    else
        rpc_finish(call, status);
}

void lease_leases(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    ProtobufCMessage *q = rpc_decode(call, &etcdserverpb__lease_leases_request__descriptor, message);

    if (q != NULL)
        rpc_read(call, s, false, list_leases, q);
}

/* --- LeaseKeepAlive -------------------------------------------------------------------------------------------------
 *
 * Requests are answered in order. One that meets an expired lease waits until the lease is gone, one on a member that does
 * not lead waits for the leader's word, and those behind it wait with it. */

enum { WAITING_MAX = 10000 }; /* ids on one stream; a client with more is not listening */

struct keep_alive {
    struct rpc_waiter wish;
    struct lease_waiter waiter; /* linked while the first of `ids` is an expired lease */
    struct lease_call ask;      /* linked while it is asked of the leader */
    struct grpc_call *call;
    struct rpc_server *server;
    int64_t *ids;
    size_t first, count, cap;
    bool waiting, half_closed;
    struct node_read read; /* linked while this member catches up with the users */
    bool caught_up;
};

static void send_ttl(struct keep_alive *k, int64_t id, int64_t ttl)
{
    struct wire_header header = node_header(k->server->node);
    struct buf out = {0};

    wire_append_header(&out, WIRE_TAG(1), &header);
    wire_append_uint(&out, 2, (uint64_t)id);
    wire_append_uint(&out, 3, (uint64_t)ttl);
    grpc_call_send(k->call, buf_bytes(&out));
    buf_deinit(&out);
}

static void serve(struct keep_alive *k);

static void drop_first(struct keep_alive *k)
{
    k->first++;
    k->count--;
}

static void asked(struct lease_call *ask, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct keep_alive *k = LIST_ENTRY(ask, struct keep_alive, ask);

    k->waiting = false;
    if (status != STATUS_OK) {
        if (!grpc_call_finished(k->call))
            rpc_finish(k->call, status);
        return;
    }
    if (!grpc_call_finished(k->call))
        send_ttl(k, k->ids[k->first], reply->ttl);
    drop_first(k);
    serve(k);
}

static void ask_leader(struct keep_alive *k, int64_t id)
{
    k->waiting = true;
    k->ask = (struct lease_call){.kind = ASK_LEASE_RENEW, .id = id, .done = asked};
    node_lease_call(k->server->node, &k->ask);
}

static void caught_up(struct node_read *read, enum status status)
{
    struct keep_alive *k = LIST_ENTRY(read, struct keep_alive, read);

    k->waiting = false;
    k->caught_up = true;
    if (status == STATUS_OK)
        serve(k);
    else if (!grpc_call_finished(k->call))
        rpc_finish(k->call, status);
}

/* To keep a lease is to keep its keys. False: not now, or the stream is ended. */
static bool may_renew(struct keep_alive *k, int64_t id)
{
    enum status status = rpc_judge(k->call, k->server, (struct bytes){0});

    if (status == STATUS_OK)
        status = may_write_keys(k->call, k->server, id);
    if (status != STATUS_OK && !k->caught_up && rpc_users_may_lag(k->server)) {
        k->waiting = true;
        k->read.done = caught_up;
        node_read(k->server->node, &k->read);
        return false;
    }
    k->caught_up = false;
    if (status != STATUS_OK)
        rpc_finish(k->call, status);
    return status == STATUS_OK;
}

static void serve(struct keep_alive *k)
{
    struct node *node = k->server->node;

    while (k->count > 0 && !k->waiting && !grpc_call_finished(k->call)) {
        int64_t id = k->ids[k->first], ttl = 0;
        if (!may_renew(k, id))
            return;
        if (!node_leases_are_here(node)) {
            ask_leader(k, id);
            return;
        }
        switch (lessor_renew(node_lessor(node), id, node_fresh_ms(node), &ttl)) {
        case LEASE_RENEWED:
            node_count_renewal(node);
            send_ttl(k, id, ttl);
            break;
        case LEASE_UNKNOWN:
            send_ttl(k, id, 0);
            break;
        case LEASE_NOT_NOW:
            k->waiting = true;
            lessor_wait_renewal(node_lessor(node), id, &k->waiter);
            return;
        }
        drop_first(k);
    }
    if (k->count == 0)
        k->first = 0;
    if (k->half_closed && k->count == 0 && !grpc_call_finished(k->call))
        grpc_call_finish(k->call, GRPC_OK, "");
}

static void lease_gone(struct lease_waiter *w)
{
    struct keep_alive *k = LIST_ENTRY(w, struct keep_alive, waiter);

    k->waiting = false;
    serve(k);
}

void lease_keep_alive_start(struct grpc_call *call)
{
    struct keep_alive *k = mem_zalloc(sizeof *k);

    k->call = call;
    k->server = grpc_call_server_ctx(call);
    k->waiter.gone = lease_gone;
    list_init(&k->waiter.link);
    list_init(&k->ask.link);
    list_init(&k->ask.waiter.link);
    list_init(&k->read.link);
    rpc_wish_leader(call, &k->wish);
    grpc_call_set_state(call, k);
}

static void push(struct keep_alive *k, int64_t id)
{
    if (k->first + k->count == k->cap) {
        if (k->first > 0)
            memmove(k->ids, k->ids + k->first, k->count * sizeof *k->ids);
        k->first = 0;
        if (k->count == k->cap) {
            k->cap = k->cap == 0 ? 4 : 2 * k->cap;
            k->ids = mem_realloc_array(k->ids, k->cap, sizeof *k->ids);
        }
    }
    k->ids[k->first + k->count++] = id;
}

void lease_keep_alive_message(struct grpc_call *call, struct bytes message)
{
    struct keep_alive *k = grpc_call_state(call);
    struct arena arena = {0};
    Etcdserverpb__LeaseKeepAliveRequest *q;

    if (k == NULL || grpc_call_finished(call))
        return;
    arena_reserve(&arena, 2 * sizeof *q); /* malloc() of a whole block would take a tenth of a keep-alive */
    q = (Etcdserverpb__LeaseKeepAliveRequest *)pb_decode_request(&etcdserverpb__lease_keep_alive_request__descriptor,
                                                                 &(struct pb_place){&arena, false}, &message, NULL);
    if (q == NULL) {
        rpc_decode(call, &etcdserverpb__lease_keep_alive_request__descriptor, message); /* says why */
    } else if (k->count >= WAITING_MAX || grpc_call_queued(call) > 4 * GRPC_QUEUE_HIGH) {
        grpc_call_finish(call, GRPC_RESOURCE_EXHAUSTED,
                         "orlop: too many keep-alives on one stream are waiting for a response");
    } else {
        push(k, q->id);
        serve(k);
    }
    arena_deinit(&arena);
}

void lease_keep_alive_half_close(struct grpc_call *call)
{
    struct keep_alive *k = grpc_call_state(call);

    if (k == NULL || grpc_call_finished(call))
        return;
    k->half_closed = true;
    serve(k);
}

void lease_keep_alive_closed(struct grpc_call *call)
{
    struct keep_alive *k = grpc_call_state(call);

    if (k == NULL)
        return;
    list_remove(&k->wish.link);
    list_remove(&k->waiter.link);
    node_lease_forget(&k->ask);
    node_read_forget(&k->read);
    mem_free(k->ids);
    mem_free(k);
}
