/* node_quota and node_alarms: when the quota's alarm clears, and how history makes room. */
#include <criterion/criterion.h>

#include "server/node/node_alarms.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_quota, .fini = leak_check);

enum { QUOTA = 100000, VALUE = 4000 };

struct call {
    struct node_request request;
    bool done;
    enum status status;
};

static void call_done(struct node_request *r, enum status status, struct bytes reply)
{
    struct call *c = LIST_ENTRY(r, struct call, request);

    (void)reply;
    c->done = true;
    c->status = status;
}

static void start(struct rig *g, struct call *c, enum request_kind kind, const ProtobufCMessage *q, int64_t cost)
{
    struct buf body = {0};

    *c = (struct call){.request.done = call_done};
    pb_encode(q, &body);
    c->status = node_propose(g->n, &c->request, kind, buf_bytes(&body), cost, cost == 0);
    c->done = c->status != STATUS_OK;
    buf_deinit(&body);
}

static enum status finish(struct rig *g, struct call *c)
{
    rig_settle(g);
    while (!c->done)
        rig_pass(g, 50);
    return c->status;
}

static void start_put(struct rig *g, struct call *c, int key, size_t bytes)
{
    static const uint8_t zeros[QUOTA];
    Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;

    q.key = pb_binary(bytes_of(&key, sizeof key));
    q.value = pb_binary(bytes_of(zeros, bytes));
    start(g, c, REQUEST_PUT, &q.base, 256 + (int64_t)bytes);
}

static enum status put(struct rig *g, int key, size_t bytes)
{
    struct call c;

    start_put(g, &c, key, bytes);
    return finish(g, &c);
}

static void start_operators_alarm(struct rig *g, struct call *c)
{
    Etcdserverpb__AlarmRequest q = ETCDSERVERPB__ALARM_REQUEST__INIT;

    q.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    q.alarm = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
    q.memberid = g->n->o.member_id;
    start(g, c, REQUEST_ALARM, &q.base, 0);
}

static struct rig *rig_with_quota(bool compacts)
{
    struct rig *g = rig_new(1);

    rig_pass(g, 200);
    g->n->o.quota_bytes = QUOTA;
    g->n->o.compact_at_quota = compacts;
    return g;
}

static struct rig *rig_with_alarm(void)
{
    struct rig *g = rig_with_quota(false);

    while (put(g, 1, VALUE) == STATUS_OK)
        continue;
    cr_assert_eq(g->n->cluster->alarm_count, 1);
    return g;
}

Test(node_quota, the_alarm_is_listed_as_soon_as_a_write_is_refused)
{
    struct rig *g = rig_with_quota(false);
    struct arena arena = {0};
    struct call c;
    size_t count;

    start_put(g, &c, 1, QUOTA);
    cr_assert(c.done && c.status == STATUS_NO_SPACE);
    node_alarms(g->n, &arena, &count);
    cr_expect_eq(count, 1);
    rig_settle(g);
    node_alarms(g->n, &arena, &count);
    cr_expect_eq(count, 1);
    arena_deinit(&arena);
    rig_free(g);
}

Test(node_quota, the_alarm_clears_once_the_quota_has_had_room_for_a_while)
{
    struct rig *g = rig_with_alarm();

    rig_pass(g, 3 * (uint64_t)NOSPACE_CLEARS_AFTER_MS);
    g->n->o.quota_bytes *= 2;
    rig_pass(g, NOSPACE_CLEARS_AFTER_MS - 100);
    cr_expect_eq(put(g, 1, 1), STATUS_NO_SPACE);
    rig_pass(g, 300);
    cr_expect_eq(put(g, 1, 1), STATUS_OK);
    rig_free(g);
}

/* At every moment up to the one in which the leader would disarm it. */
Test(node_quota, an_operator_takes_the_alarm_over_for_good)
{
    for (uint64_t ms = NOSPACE_CLEARS_AFTER_MS - 100; ms <= NOSPACE_CLEARS_AFTER_MS; ms += 50) {
        struct rig *g = rig_with_alarm();
        struct call c;

        g->n->o.quota_bytes *= 2;
        rig_settle(g);
        rig_pass(g, ms - 50);
        start_operators_alarm(g, &c);
        node_timeout(g->n, g->n->now_ms + 50);
        cr_assert_eq(finish(g, &c), STATUS_OK);
        rig_pass(g, 3 * (uint64_t)NOSPACE_CLEARS_AFTER_MS);
        cr_expect_eq(put(g, 1, 1), STATUS_NO_SPACE, "after %d ms", (int)ms);
        rig_free(g);
    }
}

Test(node_quota, only_the_oldest_history_is_compacted_and_only_near_the_quota)
{
    struct rig *g = rig_with_quota(true);

    for (int i = 0; i < 10 * QUOTA / VALUE; i++) {
        cr_assert_eq(put(g, 1, VALUE), STATUS_OK);
        rig_pass(g, 50);
        cr_assert_lt(kv_view_db_bytes(g->n->view), QUOTA);
        if (i < QUOTA / VALUE * 2 / 3)
            cr_assert_lt(kv_view_compact_rev(g->n->view), 0);
        else
            cr_assert_gt(kv_view_db_bytes(g->n->view), QUOTA / 3);
    }
    rig_free(g);
}

Test(node_quota, writes_that_outrun_the_compaction_wait_for_it)
{
    static struct call calls[8 * QUOTA / VALUE];
    struct rig *g = rig_with_quota(true);

    for (size_t i = 0; i < ARRAY_LEN(calls); i++)
        start_put(g, &calls[i], 1, VALUE);
    node_forget(g->n, &calls[100].request);
    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        cr_assert(i == 100 || finish(g, &calls[i]) == STATUS_OK, "put %zu: %s", i, status_text(calls[i].status));
        cr_assert_lt(kv_view_db_bytes(g->n->view), 2 * QUOTA);
    }
    cr_expect_eq(kv_view_revision(g->n->view), ARRAY_LEN(calls)); /* the forgotten one was never proposed */
    rig_free(g);
}

Test(node_quota, large_writes_after_many_small_ones_find_room_in_few_rounds)
{
    struct rig *g = rig_with_quota(true);

    for (int i = 0; i < 300; i++)
        cr_assert_eq(put(g, 1, 0), STATUS_OK);
    for (int i = 0; i < 4; i++)
        cr_assert_eq(put(g, 1, QUOTA / 4), STATUS_OK);
    cr_expect_lt(kv_view_db_bytes(g->n->view), QUOTA);
    cr_expect_leq(g->n->stats.compactions, 6);
    rig_free(g);
}

Test(node_quota, live_data_fills_the_quota)
{
    struct rig *g = rig_with_quota(true);

    for (int key = 1; put(g, key, VALUE) == STATUS_OK && put(g, key, VALUE) == STATUS_OK; key++)
        continue;
    cr_expect_gt(kv_view_db_bytes_in_use(g->n->view), QUOTA - 2 * VALUE);
    rig_pass(g, 3 * (uint64_t)NOSPACE_CLEARS_AFTER_MS);
    cr_expect_eq(g->n->cluster->alarm_count, 1);
    rig_free(g);
}

/* --- disk space --- */

enum { MIB = 1 << 20, LARGE_VALUE = 64 << 10, RECLAIM_TAKES_MS = 3000, LONG_MS = 60000 };

static struct {
    uint64_t free_mib, compression;
} disk;

static bool measure_disk(void *ctx, uint64_t *free_bytes, uint64_t *file_bytes)
{
    const struct rig *g = ctx;

    *free_bytes = disk.free_mib * MIB;
    *file_bytes = (uint64_t)kv_view_db_bytes(g->n->view) / disk.compression;
    return true;
}

static void overwrite(struct rig *g, int mib)
{
    for (int i = 0; i < mib * MIB / LARGE_VALUE; i++)
        cr_assert_eq(put(g, 1, LARGE_VALUE), STATUS_OK);
}

static struct rig *rig_with_history(int mib)
{
    struct rig *g = rig_with_quota(true);

    disk.free_mib = 100;
    disk.compression = 1;
    g->n->o.quota_bytes = INT64_MAX;
    g->n->o.measure_disk = measure_disk;
    overwrite(g, mib);
    rig_pass(g, LONG_MS);
    cr_assert_eq(g->n->stats.compactions, 0);
    return g;
}

Test(node_quota, a_nearly_full_disk_loses_the_oldest_history_until_it_has_room)
{
    struct rig *g = rig_with_history(20);
    const int64_t revision = kv_view_revision(g->n->view);

    disk.free_mib = 90;
    rig_pass(g, 1000 + RECLAIM_TAKES_MS);
    cr_expect_eq(kv_view_compact_rev(g->n->view), revision - revision / 2);
    rig_pass(g, 1000 + RECLAIM_TAKES_MS);
    cr_expect_eq(g->n->stats.compactions, 2, "the first round was not enough");
    overwrite(g, 5);
    cr_expect_eq(g->n->stats.compactions, 3, "writes have outrun the second");
    disk.free_mib = 100;
    rig_pass(g, LONG_MS);
    cr_expect_eq(g->n->stats.compactions, 3);
    rig_free(g);
}

Test(node_quota, a_full_disk_keeps_history_that_would_free_little)
{
    struct rig *g = rig_with_history(12);

    disk.free_mib = 20;
    rig_pass(g, LONG_MS);
    cr_expect_eq(g->n->stats.compactions, 0, "little history");
    disk.compression = 4;
    overwrite(g, 8);
    rig_pass(g, LONG_MS);
    cr_expect_eq(g->n->stats.compactions, 0, "compressed history");
    disk.compression = 1;
    g->n->o.compact_at_quota = false;
    rig_pass(g, LONG_MS);
    cr_expect_eq(g->n->stats.compactions, 0, "without the flag");
    rig_free(g);
}

Test(node_quota, only_heavy_writes_are_slowed_down_while_the_disk_is_nearly_full)
{
    struct rig *g = rig_with_history(20);
    uint64_t began_ms;

    disk.free_mib = 32;
    rig_pass(g, 1000);
    began_ms = g->n->now_ms;
    overwrite(g, 1);
    cr_expect_eq(g->n->now_ms, began_ms);
    overwrite(g, 6);
    cr_expect(g->n->now_ms > began_ms + 2000 && g->n->now_ms <= began_ms + 3000);
    rig_free(g);
}
