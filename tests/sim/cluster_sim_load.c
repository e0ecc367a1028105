/* Clients: one call at a time each, at any member, with everything an answer says held against the model. */
#include <string.h>

#include "server/apply/range.h"
#include "server/apply/txn_check.h"
#include "tests/sim/cluster_sim.h"

enum {
    OWN_KEYS = 2,
    SHARED_KEYS = CS_KEYS - CS_CLIENTS * OWN_KEYS,
    RETRY_MS = 50,
    LEASE_LATE_S = 12,
    KEYLESS_WAIT_S = 10
};

static uint32_t draw(struct cs *s, uint32_t bound)
{
    return tape_draw(&s->tape, TAPE_LOAD, bound);
}

static void next_call(struct cs_client *c, uint64_t wait_ms)
{
    struct cs_event *e = cs_schedule(c->sim, CS_CLIENT, wait_ms * 1000, NULL);
    e->number = c->number;
}

static void think(struct cs_client *c)
{
    c->busy = false;
    c->abandoned_id = 0;
    next_call(c, 1 + tape_exponential(&c->sim->tape, TAPE_LOAD, c->sim->options.think_ms));
}

static struct cs_member *member_of(struct cs_client *c)
{
    return &c->sim->members[c->at];
}

static const char *kind_name(enum cs_op_kind kind)
{
    static const char *const names[] = {"put",   "delete", "txn",     "read",   "grant",
                                        "renew", "revoke", "compact", "disarm", "change of users"};
    return names[kind];
}

/* --- acknowledged writes ------------------------------------------------------------------------------------------ */

/* The member may or may not have done it. */
static bool is_unknown(enum status status)
{
    switch (status) {
    case STATUS_STOPPED:
    case STATUS_TIMEOUT:
    case STATUS_TIMEOUT_LEADER_LOST:
    case STATUS_TIMEOUT_CONNECTION:
    case STATUS_TIMEOUT_TRANSFER:
    case STATUS_DEADLINE:
    case STATUS_LEADER_CHANGED:
        return true;
    default:
        return false;
    }
}

static int64_t header_revision(struct cs_client *c, struct bytes reply, struct arena *a)
{
    /* Every response has its header in field 1, whatever else follows. */
    Etcdserverpb__CompactionResponse *r =
        (Etcdserverpb__CompactionResponse *)pb_decode(&etcdserverpb__compaction_response__descriptor, a, reply);

    CS_CHECK(c->sim, "C1 answer", r != NULL && r->header != NULL, "an answer without a header");
    return r->header->revision;
}

static void check_body(struct cs_client *c, const struct cs_commit *commit, struct bytes reply, struct arena *a)
{
    struct cs *s = c->sim;

    if (c->kind == CS_OP_PUT) {
        Etcdserverpb__PutResponse *r =
            (Etcdserverpb__PutResponse *)pb_decode(&etcdserverpb__put_response__descriptor, a, reply);
        const struct cs_version *v = c->prev_kv ? cs_model_get(&s->model, c->key, commit->rev - 1) : NULL;
        CS_CHECK(s, "C1 answer", r != NULL && (r->prev_kv != NULL) == (v != NULL), "a put %s a previous pair",
                 v == NULL ? "shows" : "does not show");
        CS_CHECK(s, "C1 answer",
                 v == NULL || (r->prev_kv->mod_revision == v->rev && r->prev_kv->lease == v->lease &&
                               cs_value(pb_bytes(r->prev_kv->value)) == v->value),
                 "a put shows another previous pair than that of revision %" PRId64, v == NULL ? 0 : v->rev);
        if (v != NULL)
            cs_cover(s, CS_COVER_PREVIOUS);
    } else if (c->kind == CS_OP_DELETE) {
        Etcdserverpb__DeleteRangeResponse *r =
            (Etcdserverpb__DeleteRangeResponse *)pb_decode(&etcdserverpb__delete_range_response__descriptor, a, reply);
        CS_CHECK(s, "C1 answer", r != NULL && r->deleted == commit->deleted, "a delete says %" PRId64 ", not %" PRId64,
                 r == NULL ? -1 : r->deleted, commit->deleted);
    } else if (c->kind == CS_OP_TXN) {
        Etcdserverpb__TxnResponse *r =
            (Etcdserverpb__TxnResponse *)pb_decode(&etcdserverpb__txn_response__descriptor, a, reply);
        CS_CHECK(s, "C1 answer", r != NULL && (r->succeeded != 0) == commit->succeeded, "a transaction says %d",
                 r == NULL ? -1 : r->succeeded);
        cs_cover(s, commit->succeeded ? CS_COVER_TXN_SUCCEEDED : CS_COVER_TXN_FAILED);
        if (c->leased && commit->succeeded)
            cs_cover(s, CS_COVER_TXN_LEASES);
    }
}

static void granted(struct cs_client *c, struct bytes reply, struct arena *a)
{
    struct cs *s = c->sim;
    Etcdserverpb__LeaseGrantResponse *r =
        (Etcdserverpb__LeaseGrantResponse *)pb_decode(&etcdserverpb__lease_grant_response__descriptor, a, reply);

    CS_CHECK(s, "C1 answer", r != NULL && r->id == c->lease->id && r->ttl >= c->lease->ttl,
             "a grant says another lease");
    c->lease->acked = true;
    c->lease->ttl = r->ttl;
    cs_cover(s, CS_COVER_LEASES_GRANTED);
}

/* A clock may run as fast as the options say, and counts whole milliseconds. */
static void lease_lives(struct cs_client *c, int64_t ttl)
{
    uint64_t sure = (uint64_t)ttl * (1000000 - 2 * (uint64_t)c->sim->options.drift_ppm) - 1000;

    if (c->call_us + sure > c->lease->sure_until_us)
        c->lease->sure_until_us = c->call_us + sure;
}

/* Over the quota of the member that answers it is applied all the same. */
static bool is_over_quota(const struct cs_client *c, enum status status, const struct cs_commit *commit)
{
    return status == STATUS_NO_SPACE && commit->status == STATUS_OK && c->sim->options.quota_bytes > 0 && c->cost > 0;
}

static void acknowledged(struct cs_client *c, enum status status, struct bytes reply)
{
    struct cs *s = c->sim;
    struct arena arena = {0};
    uint64_t index;
    const struct cs_commit *commit = cs_model_request(&s->model, c->request.id, &index);
    struct raft_status st;

    CS_CHECK(s, "C2 acked", commit != NULL, "a %s was answered (%s) and is not committed", kind_name(c->kind),
             status_text(status));
    CS_CHECK(s, "C1 answer", commit->status == status || is_over_quota(c, status, commit), "a %s says '%s', not '%s'",
             kind_name(c->kind), status_text(status), status_text(commit->status));
    CS_CHECK(s, "C1 order", index > c->floor_index, "a %s has index %" PRIu64 ", acknowledged before it was %" PRIu64,
             kind_name(c->kind), index, c->floor_index);
    CS_CHECK(s, "C1 view", kv_view_applied_index(node_view(member_of(c)->node)) >= index,
             "a %s is answered before its view is published", kind_name(c->kind));
    if (status == STATUS_OK) {
        int64_t rev = header_revision(c, reply, &arena);
        /* What changes no key shows a newer revision at times, as etcd's does. */
        CS_CHECK(s, "C1 answer", c->kind <= CS_OP_TXN ? rev == commit->rev : rev <= s->model.rev,
                 "a %s says revision %" PRId64 ", not %" PRId64, kind_name(c->kind), rev, commit->rev);
        check_body(c, commit, reply, &arena);
        if (c->kind == CS_OP_GRANT) {
            granted(c, reply, &arena);
            lease_lives(c, c->lease->ttl);
        }
        if (c->kind == CS_OP_REVOKE)
            c->lease->revoked_us = s->now_us;
        cs_cover(s, CS_COVER_WRITES_ACKED);
        node_raft_status(member_of(c)->node, &st);
        if (st.role != RAFT_LEADER)
            cs_cover(s, CS_COVER_WRITES_FORWARDED);
    }
    if (index > s->acked_index)
        s->acked_index = index;
    if (commit->rev > s->acked_rev)
        s->acked_rev = commit->rev;
    if (commit->rev > member_of(c)->answered_rev)
        member_of(c)->answered_rev = commit->rev;
    arena_deinit(&arena);
}

static void write_done(struct node_request *r, enum status status, struct bytes reply)
{
    struct cs_client *c = LIST_ENTRY(r, struct cs_client, request);
    struct cs *s = c->sim;

    CS_CHECK(s, "X2 stops", !member_of(c)->fatal || is_unknown(status), "an answer after %s had to stop",
             member_of(c)->name);
    CS_TRACE(s, "client %u: %s: %s", c->number, kind_name(c->kind), status_text(status));
    cs_note(s, (uint64_t)status + c->number);
    c->no_space = c->no_space || status == STATUS_NO_SPACE;
    if (is_unknown(status))
        cs_cover(s, CS_COVER_WRITES_UNKNOWN);
    else
        acknowledged(c, status, reply);
    think(c);
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

static ProtobufCBinaryData key_name(struct arena *a, int key)
{
    uint8_t *name = arena_alloc(a, CS_KEY_BYTES);

    cs_key_name(key, name);
    return (ProtobufCBinaryData){.len = CS_KEY_BYTES, .data = name};
}

static ProtobufCBinaryData new_value(struct cs *s, struct arena *a)
{
    size_t len = 8 + draw(s, s->options.value_max);
    uint8_t *value = arena_alloc(a, len);

    memset(value, (int)len, len);
    be64_encode(value, ++s->next_value);
    return (ProtobufCBinaryData){.len = len, .data = value};
}

static int some_key(struct cs_client *c)
{
    if (draw(c->sim, 3) == 0)
        return SHARED_KEYS + (int)(c->number * OWN_KEYS + draw(c->sim, OWN_KEYS));
    return (int)draw(c->sim, SHARED_KEYS);
}

static struct cs_lease *some_lease(struct cs *s)
{
    struct cs_lease *l;

    if (s->lease_count == 0)
        return NULL;
    /* Mostly a young one. */
    l = &s->leases[s->lease_count - 1 - draw(s, s->lease_count < 6 ? s->lease_count : 6)];
    return l->acked ? l : NULL;
}

static struct bytes put_body(struct cs_client *c, struct arena *a)
{
    Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;
    const struct cs_lease *l = draw(c->sim, 5) == 0 ? some_lease(c->sim) : NULL;

    c->key = some_key(c);
    q.key = key_name(a, c->key);
    q.value = new_value(c->sim, a);
    q.lease = l == NULL ? 0 : l->id;
    q.prev_kv = c->prev_kv = draw(c->sim, 4) == 0;
    c->cost = put_cost(&q);
    return pb_encode_arena(&q.base, a);
}

static struct bytes delete_body(struct cs_client *c, struct arena *a)
{
    Etcdserverpb__DeleteRangeRequest q = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    int key = some_key(c);

    q.key = key_name(a, key);
    if (draw(c->sim, 4) == 0 && key + 3 < SHARED_KEYS)
        q.range_end = key_name(a, key + 3);
    return pb_encode_arena(&q.base, a);
}

/* Compare-and-swap as Kubernetes does it, on what this client believes. */
static struct bytes txn_body(struct cs_client *c, struct arena *a)
{
    struct cs *s = c->sim;
    Etcdserverpb__TxnRequest q = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[1] = {&compare};
    Etcdserverpb__RequestOp yes[2] = {ETCDSERVERPB__REQUEST_OP__INIT, ETCDSERVERPB__REQUEST_OP__INIT};
    Etcdserverpb__RequestOp *success[2] = {&yes[0], &yes[1]}, no = ETCDSERVERPB__REQUEST_OP__INIT, *failure[1] = {&no};
    Etcdserverpb__PutRequest puts[2] = {ETCDSERVERPB__PUT_REQUEST__INIT, ETCDSERVERPB__PUT_REQUEST__INIT};
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__DeleteRangeRequest gone = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    const struct cs_lease *l = draw(s, 4) == 0 ? some_lease(s) : NULL;
    int key = some_key(c), other = (key + 1) % CS_KEYS;
    const struct cs_version *v = cs_model_get(&s->model, key, s->acked_rev);

    compare.key = key_name(a, key);
    compare.result = (Etcdserverpb__Compare__CompareResult)draw(s, 2) == 0
                         ? ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL
                         : (Etcdserverpb__Compare__CompareResult)draw(s, 4);
    switch (draw(s, 4)) {
    case 3:
        compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE;
        compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE;
        compare.lease = v == NULL ? 0 : v->lease;
        break;
    case 0:
        compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
        compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
        compare.mod_revision = v == NULL ? 0 : v->rev;
        break;
    case 1:
        compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
        compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
        compare.create_revision = v == NULL ? 0 : v->create;
        break;
    default:
        compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION;
        compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION;
        compare.version = v == NULL ? 0 : v->version;
        break;
    }
    for (int i = 0; i < 2; i++) {
        puts[i].key = key_name(a, i == 0 ? key : other);
        puts[i].value = new_value(s, a);
        puts[i].lease = l == NULL ? 0 : l->id;
        yes[i].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        yes[i].request_put = &puts[i];
    }
    range.key = key_name(a, key);
    gone.key = key_name(a, other);
    no.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    no.request_range = &range;
    if (draw(s, 4) == 3) {
        no.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        no.request_delete_range = &gone;
    }
    q.n_compare = q.n_failure = 1;
    q.compare = compares;
    q.n_success = 1 + draw(s, 2);
    q.success = success;
    q.failure = failure;
    c->cost = txn_cost(&q);
    c->leased = l != NULL;
    return pb_encode_arena(&q.base, a);
}

static struct bytes grant_body(struct cs_client *c, struct arena *a)
{
    struct cs *s = c->sim;
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;

    c->lease = &s->leases[s->lease_count++];
    *c->lease = (struct cs_lease){
        .id = 1000 + s->lease_count, .ttl = 1 + draw(s, s->options.lease_ttl_s), .touched_us = s->now_us};
    if (s->lease_count % 3 == 0) /* it is dated */
        c->lease->id += (int64_t)PER_KEY_LEASE_PREFIX << PER_KEY_LEASE_SHIFT;
    q.id = c->lease->id;
    q.ttl = c->lease->ttl;
    c->cost = LEASE_GRANT_COST;
    return pb_encode_arena(&q.base, a);
}

static struct bytes revoke_body(struct cs_client *c, struct arena *a)
{
    Etcdserverpb__LeaseRevokeRequest q = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;

    c->lease->revoke_asked = true;
    q.id = c->lease->id;
    return pb_encode_arena(&q.base, a);
}

static struct bytes compact_body(struct cs_client *c, struct arena *a)
{
    Etcdserverpb__CompactionRequest q = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    int64_t back = c->no_space ? 0 : draw(c->sim, 60);

    q.physical = draw(c->sim, 2) == 1;
    q.revision = c->sim->acked_rev > back ? c->sim->acked_rev - back : 1;
    return pb_encode_arena(&q.base, a);
}

static struct bytes disarm_body(struct cs_client *c, struct arena *a)
{
    return cs_quota_alarm_request(c->sim, node_cluster(member_of(c)->node), a);
}

static void limit_patience(struct cs_client *c)
{
    struct cs *s = c->sim;
    struct cs_event *e;

    if (!tape_chance(&s->tape, TAPE_LOAD, s->options.gives_up))
        return;
    e = cs_schedule(s, CS_GIVE_UP, draw(s, draw(s, 2) == 0 ? 1000 * CS_ELECTION_MS : 2 * s->options.disk_us), NULL);
    e->from = c->number;
    e->number = c->request.id;
}

static void write_something(struct cs_client *c, struct cs_member *m)
{
    static const enum request_kind kinds[] = {
        [CS_OP_PUT] = REQUEST_PUT,
        [CS_OP_DELETE] = REQUEST_DELETE_RANGE,
        [CS_OP_TXN] = REQUEST_TXN,
        [CS_OP_GRANT] = REQUEST_LEASE_GRANT,
        [CS_OP_REVOKE] = REQUEST_LEASE_REVOKE,
        [CS_OP_COMPACT] = REQUEST_COMPACTION,
        [CS_OP_DISARM] = REQUEST_ALARM,
        [CS_OP_USERS] = REQUEST_AUTH_ENABLE, /* or another */
    };
    static struct bytes (*const bodies[])(struct cs_client *, struct arena *) = {
        [CS_OP_PUT] = put_body,       [CS_OP_DELETE] = delete_body, [CS_OP_TXN] = txn_body,
        [CS_OP_GRANT] = grant_body,   [CS_OP_REVOKE] = revoke_body, [CS_OP_COMPACT] = compact_body,
        [CS_OP_DISARM] = disarm_body,
    };
    enum request_kind kind = kinds[c->kind];
    struct arena arena = {0};
    struct bytes body;
    enum status status;

    c->cost = 0;
    c->leased = false;
    body = c->kind == CS_OP_USERS ? cs_users_request(c, &arena, &kind) : bodies[c->kind](c, &arena);
    c->request = (struct node_request){.done = write_done, .by = cs_users_caller(c, m->node)};
    status = node_propose(m->node, &c->request, kind, body, c->cost, c->kind == CS_OP_REVOKE);
    cs_space_check_write(m, c->cost != 0, status);
    if (status == STATUS_OK && c->kind == CS_OP_COMPACT)
        u64_map_set(&c->sim->compactions, c->request.id, c);
    if (status != STATUS_OK) {
        c->no_space = c->no_space || status == STATUS_NO_SPACE;
        cs_cover(c->sim, status == STATUS_NO_SPACE ? CS_COVER_OVER_QUOTA : CS_COVER_WRITES_REFUSED);
        think(c);
    } else {
        limit_patience(c);
    }
    arena_deinit(&arena);
}

enum status cs_load_put(struct cs_member *m, struct node_request *r)
{
    struct cs_client c = {.sim = m->sim};
    struct arena arena = {0};
    const struct bytes body = put_body(&c, &arena);
    const enum status status = node_propose(m->node, r, REQUEST_PUT, body, c.cost, false);

    arena_deinit(&arena);
    return status;
}

/* --- reads -------------------------------------------------------------------------------------------------------- */

static void check_pair(struct cs_client *c, int key, const struct cs_version *v, const struct kv_pair *p, int64_t rev)
{
    CS_CHECK(c->sim, "C1 read",
             p->mod_rev == v->rev && p->create_rev == v->create && p->version == v->version && p->lease == v->lease &&
                 cs_value(p->value) == v->value,
             "key %d is another one at revision %" PRId64 " on %s", key, rev, member_of(c)->name);
}

static void check_pairs(struct cs_client *c, const struct range_result *got, int64_t rev)
{
    struct cs *s = c->sim;
    size_t at = 0;

    for (int key = c->key; key < c->key_end; key++) {
        const struct cs_version *v = cs_model_get(&s->model, key, rev);
        if (v == NULL)
            continue;
        CS_CHECK(s, "C1 read", at < got->pairs.count && cs_key_of(got->pairs.items[at].key) == key,
                 "key %d is missing at revision %" PRId64 " on %s", key, rev, member_of(c)->name);
        check_pair(c, key, v, &got->pairs.items[at++], rev);
    }
    CS_CHECK(s, "C1 read", at == got->pairs.count && (size_t)got->count == at,
             "%zu keys too many at revision %" PRId64 " on %s", got->pairs.count - at, rev, member_of(c)->name);
}

/* A get of one key does not go through the range, and may be answered from what was read before. */
static void check_gets(struct cs_client *c, struct kv_view *view, int64_t rev, struct arena *arena)
{
    for (int key = c->key; key < c->key_end; key++) {
        const struct cs_version *v = cs_model_get(&c->sim->model, key, rev);
        struct kv_pair got;
        err_t err = kv_view_get(view, pb_bytes(key_name(arena, key)), c->read_rev, arena, &got);

        CS_CHECK(c->sim, "C1 read", err == (v == NULL ? ERR_NOT_FOUND : OK), "key %d at revision %" PRId64 " on %s: %s",
                 key, rev, member_of(c)->name, err_text(err));
        if (v != NULL)
            check_pair(c, key, v, &got, rev);
    }
}

static void read_view(struct cs_client *c, bool linearizable)
{
    struct cs *s = c->sim;
    struct cs_member *m = member_of(c);
    struct kv_view *view = c->loop == NULL ? node_view(m->node) : cs_loop_view(c->loop);
    struct reader reader = {.view = view};
    struct arena arena = {0};
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct range_result got;
    int64_t rev = kv_view_revision(view), at = c->read_rev == 0 ? rev : c->read_rev;
    err_t err;

    cs_member_observe(m);
    if (linearizable) {
        CS_CHECK(s, "C1 stale", rev >= c->floor_rev && kv_view_applied_index(view) >= c->floor_index,
                 "a linearizable read on %s sees revision %" PRId64 ", index %" PRIu64 "; %" PRId64 ", %" PRIu64
                 " was known before it",
                 m->name, rev, kv_view_applied_index(view), c->floor_rev, c->floor_index);
        if (rev > s->acked_rev)
            s->acked_rev = rev;
        if (kv_view_applied_index(view) > s->acked_index)
            s->acked_index = kv_view_applied_index(view);
    }
    q.key = key_name(&arena, c->key);
    if (c->key_end > c->key + 1)
        q.range_end = c->key_end == CS_KEYS ? pb_binary(BYTES_LIT("l")) : key_name(&arena, c->key_end);
    q.revision = c->read_rev;
    err = range_select(&reader, &q, 0, &arena, &got);
    if (err == OK)
        err = range_load_values(&reader, &got.pairs, 0, &arena);
    if (at < kv_view_compact_rev(view)) {
        CS_CHECK(s, "S5 compaction", err == ERR_COMPACTED, "a read of revision %" PRId64 " below the compacted: %s", at,
                 err_text(err));
        cs_cover(s, CS_COVER_READS_COMPACTED);
    } else if (at > rev) {
        CS_CHECK(s, "C1 read", err == ERR_FUTURE_REV, "a read of a future revision: %s", err_text(err));
    } else {
        CS_CHECK(s, "C1 read", err == OK, "a read of revision %" PRId64 " on %s: %s", at, m->name, err_text(err));
        check_pairs(c, &got, at);
        check_gets(c, view, at, &arena);
    }
    if (c->loop != NULL)
        cs_cover(s, CS_COVER_READS_BESIDE);
    cs_cover(s, c->read_rev != 0 ? CS_COVER_READS_OLD
                : linearizable   ? CS_COVER_READS_LINEARIZABLE
                                 : CS_COVER_READS_SERIALIZABLE);
    cs_note(s, (uint64_t)rev);
    arena_deinit(&arena);
}

static void forbid_from(struct cs *s, uint64_t request_id, uint64_t term)
{
    u64_map_set(&s->abandoned, request_id, (void *)(uintptr_t)term);
}

/* The write is in the view, or will never be. */
static void check_settled(struct cs_client *c)
{
    uint64_t index;

    if (cs_model_request(&c->sim->model, c->abandoned_id, &index) == NULL)
        forbid_from(c->sim, c->abandoned_id, 1);
    CS_CHECK(c->sim, "C3 abandoned", index <= kv_view_applied_index(node_view(member_of(c)->node)),
             "a read denies a write that its client gave up, and that is committed");
}

static void read_done(struct node_read *r, enum status status)
{
    struct cs_client *c = LIST_ENTRY(r, struct cs_client, read);

    CS_TRACE(c->sim, "client %u: read: %s", c->number, status_text(status));
    if (status == STATUS_OK && c->abandoned_id != 0)
        check_settled(c);
    if (status == STATUS_OK)
        read_view(c, true);
    else
        cs_cover(c->sim, CS_COVER_READS_FAILED);
    think(c);
}

static void read_something(struct cs_client *c, struct cs_member *m)
{
    struct cs *s = c->sim;

    c->key = draw(s, 3) == 0 ? 0 : some_key(c);
    c->key_end = draw(s, 3) == 0 ? CS_KEYS : c->key + 1;
    c->read_rev = 0;
    if (draw(s, 3) == 0 && s->acked_rev > 1)
        c->read_rev = s->acked_rev - draw(s, s->acked_rev > 100 ? 100 : (uint32_t)s->acked_rev);
    /* What a compaction must leave. */
    if (c->read_rev != 0 && s->model.compact_rev > 0 && draw(s, 3) == 2)
        c->read_rev = s->model.compact_rev;
    c->loop = cs_loops_choose(m);
    if (draw(s, 4) == 0) {
        read_view(c, false);
        think(c);
    } else if (c->loop == NULL ? node_reads_now(m->node) : cs_loop_reads_now(c->loop)) {
        read_view(c, true);
        think(c);
    } else {
        c->read = (struct node_read){.done = read_done};
        if (c->loop == NULL)
            node_read(m->node, &c->read);
        else
            cs_loop_read(c->loop, &c->read);
    }
}

/* --- clients that give up ----------------------------------------------------------------------------------------- */

void cs_load_committed(struct cs *s, uint64_t request_id, uint64_t term)
{
    const uint64_t forbidden = (uintptr_t)u64_map_get(&s->abandoned, request_id);

    CS_CHECK(s, "C3 abandoned", forbidden == 0 || term < forbidden,
             "request %" PRIx64 " takes effect in term %" PRIu64 ", after its client gave it up", request_id, term);
}

static void read_outcome(struct cs_client *c)
{
    c->abandoned_id = c->request.id;
    c->kind = CS_OP_READ;
    c->loop = NULL;
    c->key = 0;
    c->key_end = CS_KEYS;
    c->read_rev = 0;
    c->read = (struct node_read){.done = read_done, .after_writes = true};
    node_read(member_of(c)->node, &c->read);
}

/* A proposal that was sent to etcd or an old release is not bound to a term, and may be passed to any later leader. */
void cs_client_gives_up(struct cs *s, const struct cs_event *e)
{
    struct cs_client *c = &s->clients[e->from];
    struct cs_member *m = member_of(c);
    struct raft_status st;

    if (!c->busy || c->request.id != e->number || c->request.charged == 0 || !cs_member_serves(m) ||
        m->paused_until_us > s->now_us)
        return;
    CS_TRACE(s, "client %u gives up", c->number);
    cs_cover(s, CS_COVER_WRITES_ABANDONED);
    node_raft_status(m->node, &st);
    if (c->request.submitted.term == 0 || c->request.submitted.bound)
        forbid_from(s, c->request.id, st.term + 1);
    if (node_reads_now(m->node)) {
        node_forget(m->node, &c->request);
        read_outcome(c);
    } else if (!node_abandon(m->node, &c->request)) {
        think(c);
    }
    cs_member_touch(m);
}

/* --- leases ------------------------------------------------------------------------------------------------------- */

bool cs_asked_compaction(const struct cs *s, uint64_t request_id)
{
    return u64_map_get(&s->compactions, request_id) != NULL;
}

void cs_lease_revoked(struct cs *s, int64_t id, bool existed)
{
    cs_services_lease_expired(s, id);
    for (uint32_t i = 0; i < s->lease_count; i++) {
        struct cs_lease *l = &s->leases[i];
        if (l->id != id || l->revoke_asked || !existed)
            continue;
        cs_cover(s, CS_COVER_LEASES_EXPIRED);
        CS_TRACE(s, "lease %" PRId64 " expires", id);
        CS_CHECK(s, "L1 early", s->now_us >= l->sure_until_us, "lease %" PRId64 " expires %" PRIu64 " us too early", id,
                 l->sure_until_us - s->now_us);
    }
}

/* A new leader gives each its whole time anew; a revocation that is lost takes 7 s until the next. */
void cs_leases_end(struct cs *s)
{
    for (uint32_t i = 0; i < s->lease_count; i++) {
        const struct cs_lease *l = &s->leases[i];
        uint64_t from_us = l->touched_us > s->led_us ? l->touched_us : s->led_us;
        /* A per-key lease without a key waits for its put. */
        const int64_t late_s = LEASE_LATE_S + (lease_id_is_per_key(l->id) ? KEYLESS_WAIT_S : 0);
        if (s->now_us < from_us + (uint64_t)(l->ttl + late_s) * 1000000)
            continue;
        cs_cover(s, CS_COVER_LEASES_ENDED);
        CS_CHECK(s, "L3 late", u64_map_get(&s->model.leases, (uint64_t)l->id) == NULL,
                 "lease %" PRId64 " of %" PRId64 " s is there %" PRIu64 " ms after it began for the last time", l->id,
                 l->ttl, (s->now_us - from_us) / 1000);
    }
}

/* What is left of it, and what hangs on it. */
static void told(struct lease_call *call, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct cs_client *c = LIST_ENTRY(call, struct cs_client, renewal);
    struct cs *s = c->sim;

    if (status == STATUS_OK) {
        bool there = u64_map_get(&s->model.leases, (uint64_t)c->lease->id) != NULL;
        cs_cover(s, CS_COVER_LEASES_ASKED);
        CS_CHECK(s, "L2 lease", reply->grantedttl > 0 ? reply->grantedttl == c->lease->ttl : !there,
                 "lease %" PRId64 " is said to have ttl %" PRId64 ", granted %" PRId64, c->lease->id, reply->grantedttl,
                 c->lease->ttl);
        /* A new leader gives it an election timeout more. */
        CS_CHECK(s, "L2 lease", reply->ttl <= c->lease->ttl + CS_ELECTION_MS / 1000,
                 "lease %" PRId64 " has %" PRId64 " s left", c->lease->id, reply->ttl);
        for (size_t i = 0; i < reply->n_keys; i++)
            CS_CHECK(s, "L2 lease", cs_key_of(pb_bytes(reply->keys[i])) >= 0, "a key nobody wrote hangs on a lease");
    }
    think(c);
}

static void renewed(struct lease_call *call, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct cs_client *c = LIST_ENTRY(call, struct cs_client, renewal);
    struct cs *s = c->sim;
    struct raft_status st;

    CS_TRACE(s, "client %u: renewal: %s, ttl %" PRId64, c->number, status_text(status),
             status == STATUS_OK ? reply->ttl : 0);
    if (status == STATUS_OK) {
        bool there = u64_map_get(&s->model.leases, (uint64_t)c->lease->id) != NULL;
        c->lease->touched_us = s->now_us;
        cs_cover(s, CS_COVER_LEASES_RENEWED);
        node_raft_status(member_of(c)->node, &st);
        if (st.role != RAFT_LEADER)
            cs_cover(s, CS_COVER_LEASES_RENEWED_ELSEWHERE);
        /* Behind a slow disk, a dated lease is renewed for less. */
        const int64_t ttl_min = lease_id_is_per_key(c->lease->id) ? 1 : c->lease->ttl;
        CS_CHECK(s, "L2 lease", reply->ttl > 0 ? reply->ttl >= ttl_min && reply->ttl <= c->lease->ttl : !there,
                 "a renewal of lease %" PRId64 " says ttl %" PRId64 ", granted %" PRId64 "%s", c->lease->id, reply->ttl,
                 c->lease->ttl, there ? ", it is there" : "");
        CS_CHECK(s, "L2 revoked", reply->ttl == 0 || c->lease->revoked_us == 0 || c->lease->revoked_us >= c->call_us,
                 "lease %" PRId64 " is renewed after its revocation", c->lease->id);
        if (reply->ttl > 0)
            lease_lives(c, reply->ttl);
    }
    think(c);
}

static void renew(struct cs_client *c, struct cs_member *m)
{
    Etcdserverpb__LeaseTimeToLiveResponse reply = {0};

    c->lease->touched_us = c->sim->now_us;
    c->renewal = (struct lease_call){.kind = ASK_LEASE_RENEW, .id = c->lease->id, .done = renewed};
    if (draw(c->sim, 4) == 3)
        c->renewal = (struct lease_call){.kind = ASK_LEASE_TTL, .id = c->lease->id, .want_keys = true, .done = told};
    if (c->renewal.kind == ASK_LEASE_RENEW && node_lease_renew_now(m->node, c->lease->id, &reply.ttl))
        renewed(&c->renewal, STATUS_OK, &reply); /* the server tries this first */
    else
        node_lease_call(m->node, &c->renewal);
}

/* --- calls -------------------------------------------------------------------------------------------------------- */

/* It still takes itself for the leader. */
static bool is_replaced(struct cs_member *m)
{
    struct raft_status st;

    node_raft_status(m->node, &st);
    return st.role == RAFT_LEADER && cs_leader(m->sim) != m;
}

static enum cs_op_kind draw_kind(struct cs_client *c)
{
    struct cs *s = c->sim;
    uint32_t roll = draw(s, 100);
    bool hung = c->hung;

    c->hung = false;
    if (hung && draw(s, 2) == 1 && (c->lease = some_lease(s)) != NULL)
        return CS_OP_RENEW;
    /* Right after an election, a replaced leader is asked about leases that only its successor knows. */
    if (is_replaced(member_of(c)) && roll >= 20 && (c->lease = some_lease(s)) != NULL)
        return CS_OP_RENEW;
    if (s->now_us < s->led_us + CS_ELECTION_MS * 1000 / 2 && roll >= 70 && s->lease_count < CS_LEASES_MAX)
        return CS_OP_GRANT;
    if (cs_quota_operator_intervenes(s))
        return CS_OP_DISARM;
    if (c->no_space && draw(s, 3) == 0) { /* as an operator would: first make room, then go on */
        c->no_space = draw(s, 2) == 0;
        return c->no_space || !cs_quota_operator_acts(s, node_cluster(member_of(c)->node)) ? CS_OP_COMPACT
                                                                                           : CS_OP_DISARM;
    }
    if (roll >= 94 && s->lease_count < CS_LEASES_MAX)
        return CS_OP_GRANT;
    if (roll >= 86 && (c->lease = some_lease(s)) != NULL)
        return roll >= 93 ? CS_OP_REVOKE : CS_OP_RENEW;
    if (tape_chance(&s->tape, TAPE_LOAD, s->options.compact))
        return CS_OP_COMPACT;
    if (tape_chance(&s->tape, TAPE_LOAD, s->options.users))
        return CS_OP_USERS;
    return roll < 30 ? CS_OP_PUT : roll < 40 ? CS_OP_DELETE : roll < 58 ? CS_OP_TXN : CS_OP_READ;
}

static void choose_member(struct cs_client *c)
{
    if (draw(c->sim, 8) == 0 || !cs_member_serves(member_of(c)))
        c->at = draw(c->sim, c->sim->member_count);
}

static void call(struct cs_client *c)
{
    struct cs *s = c->sim;
    struct cs_member *m;

    choose_member(c);
    m = member_of(c);
    if (!cs_member_serves(m)) {
        next_call(c, RETRY_MS);
        return;
    }
    c->busy = true;
    s->totals->work++;
    c->call_us = s->now_us;
    c->floor_index = s->acked_index;
    c->floor_rev = s->acked_rev;
    c->kind = draw_kind(c);
    /* A learner answers serializable reads only. */
    if (node_is_learner(m->node)) {
        c->kind = CS_OP_READ;
        c->loop = NULL;
        c->key = 0;
        c->key_end = CS_KEYS;
        c->read_rev = 0;
        read_view(c, false);
        think(c);
        return;
    }
    CS_TRACE(s, "client %u: %s on %s", c->number, kind_name(c->kind), m->name);
    if (c->kind == CS_OP_READ)
        read_something(c, m);
    else if (c->kind == CS_OP_RENEW)
        renew(c, m);
    else
        write_something(c, m);
    cs_member_touch(m);
}

void cs_client_event(struct cs *s, struct cs_event *e)
{
    struct cs_client *c = &s->clients[e->number];

    if (s->healing && s->now_us >= s->heal_us)
        return;
    if (member_of(c)->paused_until_us > s->now_us && draw(s, 2) == 0) {
        /* It hangs there, and is the first to be heard. */
        c->hung = true;
        cs_schedule(s, CS_CLIENT, member_of(c)->paused_until_us - s->now_us + draw(s, 2000), NULL)->number = c->number;
        return;
    }
    if (member_of(c)->paused_until_us > s->now_us)
        c->at = draw(s, s->member_count);
    if (member_of(c)->paused_until_us > s->now_us)
        next_call(c, RETRY_MS);
    else
        call(c);
}

void cs_load_start(struct cs *s)
{
    for (uint32_t i = 0; i < CS_CLIENTS; i++) {
        s->clients[i] = (struct cs_client){.sim = s, .number = i, .at = i % s->member_count};
        think(&s->clients[i]);
    }
}

void cs_load_forget(struct cs *s, struct cs_member *m)
{
    for (uint32_t i = 0; i < CS_CLIENTS; i++) {
        struct cs_client *c = &s->clients[i];
        if (!c->busy || c->at != m->place)
            continue;
        if (c->kind == CS_OP_READ)
            node_read_forget(&c->read);
        else if (c->kind == CS_OP_RENEW)
            node_lease_forget(&c->renewal);
        else
            node_forget(m->node, &c->request);
        if (c->kind != CS_OP_READ && c->kind != CS_OP_RENEW)
            cs_cover(s, CS_COVER_WRITES_UNKNOWN);
        think(c);
    }
}
