/* A leader revokes the per-key leases that have no key, and never one that has. */
#include <criterion/criterion.h>

#include "base/mutant.h"
#include "base/prng.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_key_leases, .fini = leak_check);

enum mutant mutant_on;

enum { KEYS = 8, RECENT_LEASES = 6, OPS_MAX = 1200, STEPS = 600, SEEDS = 40, TTL_S = 86400, WAIT_MS = 10000 };

static int64_t per_key_id(int64_t number)
{
    return ((int64_t)PER_KEY_LEASE_PREFIX << PER_KEY_LEASE_SHIFT) + number;
}

/* --- writes, and a model of their results ----------------------------------------------------- */

enum op_kind { OP_GRANT, OP_PUT, OP_NESTED_PUT, OP_DELETE };

struct op {
    struct node_request request;
    struct world *world;
    enum op_kind kind;
    int key;
    int64_t lease;
    bool must_succeed;
};

struct world {
    struct rig *g;
    struct prng random;
    struct op ops[OPS_MAX];
    size_t op_count;
    int64_t lease_count;
    int64_t model[KEYS]; /* the lease of each key; 0: there is no such key */
    struct {
        int64_t lease; /* granted, and not used yet; 0: none */
        uint64_t granted_ms;
    } fresh;
    int64_t ttl_s; /* of new leases */
    const char *fault;
};

/* Keys 0 and 1 are written without a sync. */
static struct bytes key_name(int key, char name[16])
{
    return bytes_of(name, (size_t)snprintf(name, 16, "%s%d", key < 2 ? "/relaxed/" : "k", key));
}

/* Results arrive in the order of the log. */
static void op_done(struct node_request *request, enum status status, struct bytes reply)
{
    const struct op *op = LIST_ENTRY(request, struct op, request);
    struct world *w = op->world;

    (void)reply;
    cr_assert(status == STATUS_OK || status == STATUS_LEASE_NOT_FOUND, "%s", status_text(status));
    if (status != STATUS_OK && op->must_succeed)
        w->fault = "a put has not found its new lease";
    if (status != STATUS_OK)
        return;
    if (op->kind == OP_GRANT) {
        w->fresh.lease = op->lease;
        w->fresh.granted_ms = w->g->n->now_ms;
    } else {
        w->model[op->key] = op->lease;
    }
}

/* In the `else` branch of a transaction, inside another. */
static void encode_nested(Etcdserverpb__PutRequest *put, struct buf *out)
{
    Etcdserverpb__TxnRequest outer = ETCDSERVERPB__TXN_REQUEST__INIT, inner = outer;
    Etcdserverpb__RequestOp nest = ETCDSERVERPB__REQUEST_OP__INIT, write = nest;
    Etcdserverpb__Compare never = ETCDSERVERPB__COMPARE__INIT;

    never.key = put->key;
    never.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS;
    write.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    write.request_put = put;
    inner.n_compare = inner.n_failure = outer.n_success = 1;
    inner.compare = (Etcdserverpb__Compare *[]){&never};
    inner.failure = (Etcdserverpb__RequestOp *[]){&write};
    nest.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    nest.request_txn = &inner;
    outer.success = (Etcdserverpb__RequestOp *[]){&nest};
    pb_encode(&outer.base, out);
}

static struct op *propose(struct world *w, enum op_kind kind, int key, int64_t lease)
{
    static const enum request_kind kinds[] = {REQUEST_LEASE_GRANT, REQUEST_PUT, REQUEST_TXN, REQUEST_DELETE_RANGE};
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__DeleteRangeRequest delete = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    struct op *op = &w->ops[w->op_count++];
    struct buf body = {0};
    char name[16];

    cr_assert_leq(w->op_count, OPS_MAX);
    *op = (struct op){.request.done = op_done, .world = w, .kind = kind, .key = key, .lease = lease};
    grant.id = put.lease = lease;
    grant.ttl = w->ttl_s;
    put.key = delete.key = pb_binary(key_name(key, name));
    if (kind == OP_NESTED_PUT)
        encode_nested(&put, &body);
    else
        pb_encode(kind == OP_GRANT ? &grant.base : kind == OP_PUT ? &put.base : &delete.base, &body);
    cr_assert_eq(node_propose(w->g->n, &op->request, kinds[kind], buf_bytes(&body), 0, false), STATUS_OK);
    buf_deinit(&body);
    return op;
}

static void put_with_ttl(struct world *w, int key, int64_t lease)
{
    propose(w, OP_GRANT, 0, lease);
    propose(w, OP_PUT, key, lease);
}

static size_t lease_count(const struct world *w)
{
    return lessor_count(node_lessor(w->g->n));
}

static void await_ready(struct world *w)
{
    while (!w->g->ready)
        rig_pass(w->g, 50);
}

static struct world *world_new(bool is_lone)
{
    struct world *w = mem_zalloc(sizeof *w);

    w->g = rig_new(1);
    w->ttl_s = TTL_S;
    w->g->n->o.keeps_ttls = is_lone;
    w->g->n->o.request_timeout_ms = 1000 * TTL_S; /* every write has a result */
    await_ready(w);
    return w;
}

static void world_free(struct world *w)
{
    rig_free(w->g);
    mem_free(w);
}

/* --- random schedules ------------------------------------------------------------------------- */

static int draw(struct world *w, int below)
{
    return (int)prng_below(&w->random, (uint64_t)below);
}

static bool was_put(const struct world *w, int64_t lease)
{
    for (size_t i = 0; i < w->op_count; i++)
        if (w->ops[i].lease == lease && w->ops[i].kind != OP_GRANT)
            return true;
    return false;
}

/* Half of the puts take a lease that another key has, or had a moment ago. */
static void write_something(struct world *w)
{
    const int roll = draw(w, 10), key = draw(w, KEYS);
    const enum op_kind put = draw(w, 2) ? OP_PUT : OP_NESTED_PUT;

    if (roll < 2) {
        propose(w, OP_GRANT, 0, per_key_id(++w->lease_count));
    } else if (roll < 5 && w->fresh.lease != 0) {
        const bool must_succeed = w->g->n->now_ms < w->fresh.granted_ms + WAIT_MS && !was_put(w, w->fresh.lease);

        propose(w, put, key, w->fresh.lease)->must_succeed = must_succeed;
        w->fresh.lease = 0;
    } else if (roll < 8 && w->lease_count > RECENT_LEASES) {
        propose(w, put, key, per_key_id(w->lease_count - draw(w, RECENT_LEASES)));
    } else {
        propose(w, OP_DELETE, key, 0);
    }
}

static void complete_one_work(struct world *w)
{
    struct list one, *first = w->g->posted.next;

    if (list_empty(&w->g->posted))
        return;
    list_init(&one);
    list_remove(first);
    list_add_tail(&one, first);
    rig_complete(w->g, &one);
}

static void restart(struct world *w)
{
    rig_settle(w->g);
    rig_restart(w->g);
    await_ready(w);
    w->fresh.lease = 0;
}

static void step(struct world *w)
{
    const int roll = draw(w, 200);

    if (roll < 90)
        write_something(w);
    else if (roll < 130)
        node_turn(w->g->n, w->g->n->now_ms);
    else if (roll < 170)
        complete_one_work(w);
    else if (roll < 199)
        node_timeout(w->g->n, w->g->n->now_ms + (uint64_t)draw(w, 1500));
    else
        restart(w);
    node_check(w->g->n);
}

static void compare_keys(struct world *w)
{
    struct arena arena = {0};
    struct kv_pair pair;
    char name[16];

    for (int key = 0; key < KEYS; key++) {
        const err_t err = kv_view_get(node_view(w->g->n), key_name(key, name), 0, &arena, &pair);

        if ((err == OK ? pair.lease : 0) != w->model[key])
            w->fault = "a key has expired early";
    }
    arena_deinit(&arena);
}

static size_t count_used_leases(const struct world *w)
{
    size_t count = 0;

    for (int key = 0; key < KEYS; key++) {
        bool is_new = w->model[key] != 0;

        for (int before = 0; before < key; before++)
            is_new = is_new && w->model[before] != w->model[key];
        count += is_new;
    }
    return count;
}

/* NULL: nothing went wrong. */
static const char *run_seed(uint64_t seed)
{
    struct world *w = world_new(true);
    const char *fault;

    prng_init(&w->random, seed);
    for (int i = 0; i < STEPS && w->fault == NULL; i++) {
        step(w);
        compare_keys(w);
    }
    rig_pass(w->g, WAIT_MS + 2000);
    compare_keys(w);
    if (w->fault == NULL && lease_count(w) != count_used_leases(w))
        w->fault = "a lease without a key has stayed";
    fault = w->fault;
    world_free(w);
    return fault;
}

Test(node_key_leases, no_order_of_writes_and_revocations_loses_a_key_or_keeps_a_lease)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        const char *fault = run_seed(seed);

        cr_assert_null(fault, "seed %d: %s", (int)seed, fault);
    }
}

Test(node_key_leases, those_schedules_catch_every_mutant)
{
#define ROW(name, text) {MUTANT_##name, text},
    static const struct {
        enum mutant mutant;
        const char *text;
    } rows[] = {KEY_LEASE_MUTANTS(ROW)};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *fault = NULL;

        mutant_on = rows[i].mutant;
        for (uint64_t seed = 1; seed <= SEEDS && fault == NULL; seed++)
            fault = run_seed(seed);
        cr_expect_not_null(fault, "not caught: %s", rows[i].text);
    }
}

/* --- single rules ----------------------------------------------------------------------------- */

Test(node_key_leases, other_leases_and_other_members_are_left_alone)
{
    static const struct {
        const char *name;
        bool is_lone;
        int64_t lease;
        size_t left;
    } rows[] = {{"the first ID", true, 0x6f72740000000000, 0},
                {"the last ID", true, 0x6f7274ffffffffff, 0},
                {"an ID below", true, 0x6f7273ffffffffff, 1},
                {"an ID above", true, 0x6f72750000000000, 1},
                {"a plain server", false, 0x6f72740000000000, 1}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct world *w = world_new(rows[i].is_lone);

        put_with_ttl(w, 2, rows[i].lease);
        propose(w, OP_DELETE, 2, 0);
        rig_pass(w->g, 1500);
        cr_expect_eq(lease_count(w), rows[i].left, "%s", rows[i].name);
        restart(w);
        rig_pass(w->g, WAIT_MS + 2000);
        cr_expect_eq(lease_count(w), rows[i].left, "%s, after a restart", rows[i].name);
        world_free(w);
    }
}

/* An undo of a rewrite needs the earlier lease, so the newest ones stay. */
Test(node_key_leases, a_server_revokes_them_only_above_half_of_its_limit)
{
    enum { LIMIT = 1000 };
    struct world *w = world_new(false);
    int64_t ttl, left_ms;

    put_with_ttl(w, 2, per_key_id(++w->lease_count));
    rig_settle(w->g);
    w->g->n->o.lease_bytes_max = SIZE_MAX;
    w->g->n->o.lease_bytes_max = LIMIT * node_lease_bytes(w->g->n);
    while (w->lease_count < 3 * LIMIT) {
        w->op_count = 0;
        for (int i = 0; i < 10; i++)
            put_with_ttl(w, 2, per_key_id(++w->lease_count));
        rig_pass(w->g, 50);
        if (w->lease_count <= LIMIT / 2)
            cr_assert_eq(lease_count(w), w->lease_count);
    }
    cr_expect(lease_count(w) > LIMIT / 4 && lease_count(w) <= LIMIT / 2 + 10, "%zu leases", lease_count(w));
    cr_expect(lessor_get(node_lessor(w->g->n), per_key_id(w->lease_count - LIMIT / 4), 0, &ttl, &left_ms));
    cr_expect_eq(w->model[2], per_key_id(w->lease_count));
    world_free(w);
}

Test(node_key_leases, revocations_keep_up_with_hundreds_of_writes_for_each_sync)
{
    enum { BATCH = 500 };
    struct world *w = world_new(true);

    for (int sync = 0; sync < 10; sync++) {
        w->op_count = 0;
        for (int i = 0; i < BATCH; i++)
            put_with_ttl(w, 2, per_key_id(++w->lease_count));
        node_turn(w->g->n, w->g->n->now_ms);
        rig_complete(w->g, &w->g->posted);
        cr_assert_leq(lease_count(w), 2 * BATCH, "after sync %d", sync);
    }
    world_free(w);
}

/* A loader that was killed leaves such leases, and its next run needs their memory. */
Test(node_key_leases, many_leases_wait_longer_for_their_keys_unless_leases_are_scarce)
{
    enum { LIMIT = 12000, BATCH = 1000 };
    static const struct {
        int64_t granted;
        size_t left;
    } rows[] = {{8000, 8000}, {10000, 0}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct world *w = world_new(true);

        w->g->n->o.lease_bytes_max = SIZE_MAX;
        while (w->lease_count < rows[i].granted) {
            for (w->op_count = 0; w->op_count < BATCH;)
                propose(w, OP_GRANT, 0, per_key_id(++w->lease_count));
            rig_settle(w->g);
        }
        w->g->n->o.lease_bytes_max = node_lease_bytes(w->g->n) / lease_count(w) * LIMIT;
        rig_pass(w->g, WAIT_MS - 2000);
        cr_expect_eq(lease_count(w), rows[i].granted);
        rig_pass(w->g, 5000);
        cr_expect_eq(lease_count(w), rows[i].left, "%zu of %d are left", lease_count(w), (int)rows[i].granted);
        world_free(w);
    }
}

/* The put is in the log, and the storage thread does not get to it for longer than the TTL. */
static bool delayed_key_lives_for_its_ttl(void)
{
    struct world *w = world_new(true);
    bool lives;

    w->ttl_s = 3;
    propose(w, OP_GRANT, 0, per_key_id(1));
    rig_settle(w->g);
    propose(w, OP_PUT, 2, per_key_id(1));
    for (int ms = 0; ms < 5000; ms += 100) {
        node_timeout(w->g->n, w->g->n->now_ms + 100);
        node_turn(w->g->n, w->g->n->now_ms);
    }
    rig_settle(w->g);
    rig_pass(w->g, 2500);
    lives = w->model[2] == per_key_id(1) && lease_count(w) == 1;
    rig_pass(w->g, 2000);
    cr_expect_eq(lease_count(w), 0, "it never expires");
    world_free(w);
    return lives;
}

Test(node_key_leases, the_ttl_starts_with_the_first_key)
{
    cr_expect(delayed_key_lives_for_its_ttl());
    mutant_on = MUTANT_KEY_LEASE_RUNS_UNUSED;
    cr_expect_not(delayed_key_lives_for_its_ttl());
}

Test(node_key_leases, the_server_never_chooses_such_an_id)
{
    struct id_source ids = {.prefix = UINT64_C(0x6f72) << 48, .suffix = (UINT64_C(0x74) << 40) - 2};
    const int64_t before = id_source_next_lease(&ids), moved = id_source_next_lease(&ids);

    cr_expect_eq(before, per_key_id(-1));
    cr_expect(moved > 0 && !lease_id_is_per_key(moved));
}
