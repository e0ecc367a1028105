/* node_compact: when the database may keep the garbage of a compaction. */
#include <criterion/criterion.h>

#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_compact, .fini = leak_check);

static struct kv_backend_ops ops;
static struct kv_sizes last_sizes;
static unsigned tidy_count;
static bool is_done;

static err_t note_sizes(struct kv_backend *tables, const struct kv_sizes *sizes)
{
    (void)tables;
    if (sizes != NULL) {
        last_sizes = *sizes;
        tidy_count++;
    }
    return OK;
}

static struct rig *rig_that_notes_sizes(void)
{
    struct rig *g = rig_new(1);
    struct kv_backend *tables = stage_tables(g->n->o.stage);

    ops = *tables->ops;
    ops.tidy = note_sizes;
    tables->ops = &ops;
    rig_pass(g, 200);
    return g;
}

/* What the next maintenance tells the database. */
static bool may_keep_garbage(struct rig *g)
{
    for (const unsigned before = tidy_count; tidy_count == before;)
        rig_pass(g, 50);
    return last_sizes.may_keep_garbage;
}

static void expect_ok(struct node_request *r, enum status status, struct bytes reply)
{
    (void)r, (void)reply;
    cr_assert_eq(status, STATUS_OK);
    is_done = true;
}

static void call(struct rig *g, enum request_kind kind, const ProtobufCMessage *q)
{
    struct node_request request = {.done = expect_ok};
    struct buf body = {0};

    pb_encode(q, &body);
    is_done = false;
    cr_assert_eq(node_propose(g->n, &request, kind, buf_bytes(&body), 0, true), STATUS_OK);
    while (!is_done)
        rig_pass(g, 50);
    buf_deinit(&body);
}

static void put_and_compact(struct rig *g, bool physical)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;

    put.key = pb_binary(BYTES_LIT("key"));
    call(g, REQUEST_PUT, &put.base);
    compaction.revision = kv_view_revision(g->n->view);
    compaction.physical = physical;
    call(g, REQUEST_COMPACTION, &compaction.base);
}

Test(node_compact, only_an_ordinary_compaction_lets_the_database_keep_garbage)
{
    struct rig *g = rig_that_notes_sizes();

    cr_expect_not(may_keep_garbage(g), "after a start");
    put_and_compact(g, false);
    cr_expect(may_keep_garbage(g), "after an ordinary compaction");
    put_and_compact(g, true);
    cr_expect_not(may_keep_garbage(g), "after a physical compaction");
    put_and_compact(g, false);
    cr_expect(may_keep_garbage(g), "after the next ordinary compaction");
    node_collect_garbage(g->n);
    cr_expect_not(may_keep_garbage(g), "after a defragmentation");
    rig_free(g);
}
