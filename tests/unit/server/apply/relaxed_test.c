/* relaxed: which requests may be acknowledged before their sync, and when that sync happens. tests/sim/crash_sim.c
 * checks what survives a power loss. */
#include <criterion/criterion.h>

#include "server/apply/relaxed.h"
#include "server/apply/request.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(relaxed, .fini = leak_check);

static ProtobufCBinaryData text(const char *s)
{
    return (ProtobufCBinaryData){.len = strlen(s), .data = (uint8_t *)(uintptr_t)s};
}

static Etcdserverpb__RequestOp *put_op(struct arena *a, const char *key)
{
    Etcdserverpb__RequestOp *op = arena_alloc(a, sizeof *op);

    etcdserverpb__request_op__init(op);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = arena_alloc(a, sizeof *op->request_put);
    etcdserverpb__put_request__init(op->request_put);
    op->request_put->key = text(key);
    return op;
}

static struct bytes put_body(struct arena *a, const char *key)
{
    return pb_encode_arena(&put_op(a, key)->request_put->base, a);
}

static struct bytes delete_body(struct arena *a, const char *key, const char *end)
{
    Etcdserverpb__DeleteRangeRequest q = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;

    q.key = text(key);
    q.range_end = text(end);
    return pb_encode_arena(&q.base, a);
}

static struct bytes txn_body(struct arena *a, const char *success, const char *failure)
{
    Etcdserverpb__TxnRequest inner = ETCDSERVERPB__TXN_REQUEST__INIT, outer = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__RequestOp nested = ETCDSERVERPB__REQUEST_OP__INIT, *nested_op = &nested;
    Etcdserverpb__RequestOp *then = put_op(a, success), *otherwise = put_op(a, failure);

    inner.n_failure = outer.n_success = outer.n_failure = 1;
    inner.failure = &otherwise;
    nested.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    nested.request_txn = &inner;
    outer.success = &then;
    outer.failure = &nested_op;
    return pb_encode_arena(&outer.base, a);
}

static bool is_relaxed(struct arena *a, enum request_kind kind, struct bytes body)
{
    static const char *const items[] = {"/events/", "/leases/", "\xff"};
    struct raft_block *block = request_encode(&(struct request_header){.id = 7}, kind, body);
    bool relaxed = request_is_relaxed(&(struct relaxed_prefixes){items, 3}, bytes_of(block->data, block->len), a);

    cr_expect_not(request_is_relaxed(&(struct relaxed_prefixes){0}, bytes_of(block->data, block->len), a));
    raft_block_unref(block);
    return relaxed;
}

Test(relaxed, a_request_is_relaxed_when_all_that_it_may_write_is)
{
    static const struct {
        const char *key, *end; /* end NULL: a put */
        bool relaxed;
    } rows[] = {
        {"/events/a", NULL, true},       {"/events/", NULL, true},        {"/events", NULL, false},
        {"/pods/a", NULL, false},        {"/leases/a", "", true},         {"/events/a", "/events/b", true},
        {"/events/", "/events0", true},  {"/events/", "/events1", false}, {"/events/", "/leases/b", false},
        {"/events", "/events/b", false}, {"/events/a", "/f", false},      {"\xff\xff", NULL, true},
        {"\xff", "\xff\xff", true},
    };
    struct arena a = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        bool put = rows[i].end == NULL;
        struct bytes body = put ? put_body(&a, rows[i].key) : delete_body(&a, rows[i].key, rows[i].end);
        cr_expect_eq(is_relaxed(&a, put ? REQUEST_PUT : REQUEST_DELETE_RANGE, body), rows[i].relaxed, "%s to %s",
                     rows[i].key, put ? "-" : rows[i].end);
    }
    cr_expect(is_relaxed(&a, REQUEST_TXN, txn_body(&a, "/events/a", "/leases/a")));
    cr_expect_not(is_relaxed(&a, REQUEST_TXN, txn_body(&a, "/events/a", "/pods/a")), "in one branch");
    cr_expect_not(is_relaxed(&a, REQUEST_TXN, txn_body(&a, "/pods/a", "/events/a")));
    cr_expect_not(is_relaxed(&a, REQUEST_LEASE_GRANT, bytes_str("")));
    arena_deinit(&a);
}

struct write {
    struct node_request request;
    enum status status;
    bool done;
};

static void written(struct node_request *r, enum status status, struct bytes reply)
{
    struct write *w = (struct write *)r;

    (void)reply;
    w->status = status;
    w->done = true;
}

static void put(struct rig *g, const char *key)
{
    struct write w = {.request.done = written};
    struct arena a = {0};

    cr_assert_eq(node_propose(g->n, &w.request, REQUEST_PUT, put_body(&a, key), 0, false), STATUS_OK);
    rig_settle(g);
    cr_assert(w.done && w.status == STATUS_OK, "%s is answered without more time", key);
    arena_deinit(&a);
}

static uint64_t applied(const struct rig *g)
{
    return kv_view_applied_index(g->n->view);
}

/* The prefix is "/relaxed/" (boot_place.h). */
Test(relaxed, the_sync_of_a_relaxed_write_comes_later_and_raft_waits_for_it)
{
    struct rig *g = rig_new(1);
    uint64_t before;

    rig_pass(g, 2000);
    cr_assert(g->ready);
    before = applied(g);
    put(g, "/relaxed/a");
    put(g, "/relaxed/b");
    cr_expect_eq(applied(g), before + 2);
    cr_expect_eq(g->n->status.commit, before, "a learner would apply what is committed");
    rig_pass(g, 100);
    cr_expect_eq(g->n->status.commit, before + 2, "nothing else was written");

    put(g, "/relaxed/a");
    cr_expect_eq(g->n->status.commit, before + 2);
    put(g, "/strict");
    cr_expect_eq(g->n->status.commit, before + 4, "one sync for both");
    rig_free(g);
}
