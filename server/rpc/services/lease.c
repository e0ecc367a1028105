#include "base/mem.h"
#include "server/apply/rights.h"
#include "server/apply/txn_check.h"
#include "server/rpc/caller.h"
#include "server/rpc/write_work.h"

static void start_grant(struct grpc_call *call, struct rpc_server *s, struct bytes message, struct write_turn *turn)
{
    Etcdserverpb__LeaseGrantRequest *q = (Etcdserverpb__LeaseGrantRequest *)rpc_decode_write(
        call, &etcdserverpb__lease_grant_request__descriptor, &message);

    if (q == NULL || !write_turn_take(call, s, turn, message, write_work_of_bytes(message.len), start_grant))
        return;
    if (q->id == 0) { /* every member must record the same one */
        q->id = node_next_lease_id(s->node);
        message = pb_encode_arena(&q->base, grpc_call_arena(call));
    }
    if (lease_reserve_is_reached(s) && !lease_reserve_take(s, grpc_call_client(call), q->id)) {
        rpc_finish(call, STATUS_TOO_MANY_LEASES);
        return;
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
    struct time_to_live *t;

    if (q == NULL)
        return;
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
 * Each renewal starts when it arrives, so that those of one stream share their round trips. The responses keep the order
 * of the requests. */

enum { WAITING_MAX = 10000 }; /* ids on one stream; a client with more is not listening */

struct renewal { /* one that cannot be answered at once */
    struct list link;
    struct lease_call call;
    struct keep_alive *of;
    bool is_done;
    enum status status;
    int64_t ttl;
};

struct keep_alive {
    struct rpc_waiter wish;
    struct grpc_call *call;
    struct rpc_server *server;
    struct list started, unchecked; /* struct renewal; the latter wait for `read` */
    size_t count;                   /* of both */
    bool half_closed;
    struct node_read read; /* linked while this member catches up with the users */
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

static struct renewal *first_of(struct list *renewals)
{
    return list_empty(renewals) ? NULL : LIST_ENTRY(renewals->next, struct renewal, link);
}

static void free_renewal(struct renewal *r)
{
    r->of->count--;
    list_remove(&r->link);
    node_lease_forget(&r->call);
    mem_free(r);
}

static void respond(struct keep_alive *k)
{
    struct renewal *r;

    while ((r = first_of(&k->started)) != NULL && r->is_done && !grpc_call_finished(k->call)) {
        if (r->status == STATUS_OK)
            send_ttl(k, r->call.id, r->ttl);
        else
            rpc_finish(k->call, r->status);
        free_renewal(r);
    }
    grpc_call_keeps(k->call, k->count * sizeof *r);
    if (k->half_closed && k->count == 0 && !grpc_call_finished(k->call))
        grpc_call_finish(k->call, GRPC_OK, "");
}

static void renewed(struct lease_call *call, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct renewal *r = LIST_ENTRY(call, struct renewal, call);

    r->is_done = true;
    r->status = status;
    r->ttl = status == STATUS_OK ? reply->ttl : 0;
    respond(r->of);
}

/* To keep a lease is to keep its keys. */
static enum status may_renew(struct keep_alive *k, int64_t id)
{
    const enum status status = rpc_judge(k->call, k->server, (struct bytes){0});

    return status == STATUS_OK ? may_write_keys(k->call, k->server, id) : status;
}

static void start_renewal(struct renewal *r, enum status permission)
{
    list_remove(&r->link);
    list_add_tail(&r->of->started, &r->link);
    r->status = permission;
    r->is_done = permission != STATUS_OK;
    if (!r->is_done)
        node_lease_call(r->of->server->node, &r->call);
}

static void start_unchecked(struct keep_alive *k)
{
    struct renewal *r;

    while ((r = first_of(&k->unchecked)) != NULL && list_empty(&k->read.link)) {
        const enum status status = may_renew(k, r->call.id);

        if (status != STATUS_OK && rpc_users_may_lag(k->server))
            node_read(k->server->node, &k->read);
        else
            start_renewal(r, status);
    }
    respond(k);
}

static void caught_up(struct node_read *read, enum status status)
{
    struct keep_alive *k = LIST_ENTRY(read, struct keep_alive, read);
    struct renewal *r = first_of(&k->unchecked);

    if (status == STATUS_OK) {
        start_renewal(r, may_renew(k, r->call.id));
        start_unchecked(k);
    } else if (!grpc_call_finished(k->call)) {
        rpc_finish(k->call, status);
    }
}

static void renew(struct keep_alive *k, int64_t id)
{
    struct renewal *r;
    int64_t ttl;

    if (k->count == 0 && may_renew(k, id) == STATUS_OK && node_lease_renew_now(k->server->node, id, &ttl)) {
        send_ttl(k, id, ttl);
        return;
    }
    if (k->count > 0 && !grpc_call_may_keep_more(k->call)) {
        rpc_finish(k->call, STATUS_TOO_MUCH_HELD);
        return;
    }
    r = mem_alloc(sizeof *r);
    *r = (struct renewal){.call = {.kind = ASK_LEASE_RENEW, .id = id, .done = renewed}, .of = k};
    list_init(&r->call.link);
    list_init(&r->call.queue_link);
    list_add_tail(&k->unchecked, &r->link);
    k->count++;
    start_unchecked(k);
}

void lease_keep_alive_start(struct grpc_call *call)
{
    struct keep_alive *k = mem_zalloc(sizeof *k);

    k->call = call;
    k->server = grpc_call_server_ctx(call);
    k->read.done = caught_up;
    list_init(&k->started);
    list_init(&k->unchecked);
    list_init(&k->read.link);
    rpc_wish_leader(call, &k->wish);
    grpc_call_set_state(call, k);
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
        renew(k, q->id);
    }
    arena_deinit(&arena);
}

void lease_keep_alive_half_close(struct grpc_call *call)
{
    struct keep_alive *k = grpc_call_state(call);

    if (k == NULL || grpc_call_finished(call))
        return;
    k->half_closed = true;
    respond(k);
}

void lease_keep_alive_closed(struct grpc_call *call)
{
    struct keep_alive *k = grpc_call_state(call);

    if (k == NULL)
        return;
    list_remove(&k->wish.link);
    node_read_forget(&k->read);
    list_move_all(&k->started, &k->unchecked);
    LIST_EACH_SAFE(it, next, &k->started)
        free_renewal(LIST_ENTRY(it, struct renewal, link));
    mem_free(k);
}
