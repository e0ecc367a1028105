/* How much of the WAL the stage keeps, and the order of its work. The limits are those of boot_place.h. */
#include <criterion/criterion.h>

#include "proto/pb.h"
#include "server/node/node_pacer.h"
#include "server/node/stage_private.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(stage, .fini = leak_check);

enum { CATCHUP_ENTRIES = 100, MIB = 1 << 20 };

static struct raft_log_stats log_of(const struct rig *g)
{
    struct raft_log_stats stats;

    raft_log_stats(stage_log(g->place.b.stage), &stats);
    return stats;
}

/* Values of an eighth of a segment. */
static void put(struct rig *g, int count)
{
    static uint8_t key[] = "k", value[MIB / 8];
    Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;
    static uint8_t body[sizeof value + 16];
    size_t len;

    q.key = (ProtobufCBinaryData){1, key};
    q.value = (ProtobufCBinaryData){sizeof value, value};
    len = protobuf_c_message_pack(&q.base, body);
    for (int i = 0; i < count; i++) {
        struct node_request r = {0};

        cr_assert_eq(node_propose(g->n, &r, REQUEST_PUT, bytes_of(body, len), 0, false), STATUS_OK);
        node_turn(g->n, g->n->now_ms);
        node_forget(g->n, &r);
        rig_settle(g);
    }
}

static void put_and_maintain(struct rig *g, int count)
{
    put(g, count);
    cr_assert_eq(g->place.b.tables->ops->flush(g->place.b.tables), OK);
    rig_pass(g, 1000);
}

Test(stage, large_entries_are_trimmed_before_the_snapshot_count_but_for_those_of_slow_followers)
{
    struct rig *const g = rig_new(1);

    put_and_maintain(g, CATCHUP_ENTRIES);
    put_and_maintain(g, 5);
    cr_expect_eq(log_of(g).first_index, 1u, "too little to be worth a snapshot record");
    put_and_maintain(g, 25);
    cr_expect_gt(log_of(g).first_index, 1u);
    cr_expect_geq(log_of(g).last_index - log_of(g).first_index, (uint64_t)CATCHUP_ENTRIES);
    rig_free(g);
}

Test(stage, entries_for_slow_followers_are_limited_in_bytes)
{
    struct rig *const g = rig_new(1);

    g->place.b.stage->o.limits.catchup_bytes_max = (uint64_t)6 * MIB;
    put_and_maintain(g, CATCHUP_ENTRIES);
    cr_expect_leq(log_of(g).live_bytes, (uint64_t)7 * MIB, "with the segment that is being written");
    cr_expect_geq(log_of(g).live_bytes, (uint64_t)3 * MIB);
    rig_free(g);
}

Test(stage, a_member_alone_keeps_only_what_its_backup_needs)
{
    struct rig *const g = rig_new(1);
    uint64_t uploaded;

    g->place.b.stage->o.limits.catchup_needs_peers = true;
    put_and_maintain(g, 40);
    cr_expect_lt(log_of(g).live_bytes, (uint64_t)2 * MIB);
    uploaded = log_of(g).last_index;
    stage_hold_log(g->place.b.stage, STAGE_HOLD_UPLOAD, uploaded);
    put_and_maintain(g, 40);
    cr_expect_leq(log_of(g).first_index, uploaded + 1);
    rig_free(g);
}

Test(stage, the_backup_holds_the_wal_up_to_a_size)
{
    struct rig *const g = rig_new(1);

    stage_hold_log(g->place.b.stage, STAGE_HOLD_BACKUP, 0);
    put_and_maintain(g, 8 * STAGE_HOLD_SEGMENTS - 1);
    cr_expect_gt(log_of(g).segment_count, (uint64_t)STAGE_HOLD_SEGMENTS);
    cr_expect_eq(log_of(g).first_index, 1u);
    put_and_maintain(g, 2);
    cr_expect_gt(log_of(g).first_index, 1u);
    rig_free(g);
}

Test(stage, entries_that_wait_for_their_upload_go_before_the_disk_is_full)
{
    struct rig *const g = rig_new(1);

    stage_hold_log(g->place.b.stage, STAGE_HOLD_UPLOAD, 0);
    put_and_maintain(g, 8 * STAGE_HOLD_SEGMENTS - 3);
    cr_expect_eq(log_of(g).first_index, 1u);
    disk_memory_faults(g->place.disk)->capacity_bytes = 250 * MIB;
    put_and_maintain(g, 1);
    cr_expect_eq(log_of(g).first_index, 1u, "a small volume that is almost empty keeps them");
    disk_memory_faults(g->place.disk)->capacity_bytes = 48 * MIB;
    stage_hold_log(g->place.b.stage, STAGE_HOLD_BACKUP, 0);
    rig_pass(g, 2000);
    cr_expect_eq(log_of(g).first_index, 1u, "the last seconds stay");
    stage_hold_log(g->place.b.stage, STAGE_HOLD_BACKUP, log_of(g).last_index);
    put_and_maintain(g, 1);
    cr_expect_gt(log_of(g).first_index, 1u);
    rig_free(g);
}

Test(stage, entries_for_slow_followers_take_only_a_part_of_a_small_disk)
{
    struct rig *const g = rig_new(1);

    put_and_maintain(g, CATCHUP_ENTRIES);
    cr_expect_eq(log_of(g).first_index, 1u);
    disk_memory_faults(g->place.disk)->capacity_bytes = 48 * MIB;
    put_and_maintain(g, 1);
    cr_expect_lt(log_of(g).live_bytes, (uint64_t)9 * MIB);
    cr_expect_geq(log_of(g).last_index - log_of(g).first_index, (uint64_t)CATCHUP_ENTRIES / 4, "not all are dropped");
    rig_free(g);
}

static void compact_all(struct rig *g)
{
    Etcdserverpb__CompactionRequest q = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    struct node_request r = {0};
    uint8_t body[16];

    q.revision = kv_view_revision(node_view(g->n));
    cr_assert_eq(
        node_propose(g->n, &r, REQUEST_COMPACTION, bytes_of(body, protobuf_c_message_pack(&q.base, body)), 0, false),
        STATUS_OK);
    node_turn(g->n, g->n->now_ms);
    node_forget(g->n, &r);
    rig_pass(g, 1000);
}

Test(stage, a_follower_holds_the_size_of_the_database_in_addition)
{
    struct rig *const g = rig_new(1);

    stage_hold_log(g->place.b.stage, STAGE_HOLD_FOLLOWER, 0);
    put_and_maintain(g, 12 * STAGE_HOLD_SEGMENTS);
    cr_expect_eq(log_of(g).first_index, 1u);
    compact_all(g);
    put_and_maintain(g, 2);
    cr_expect_gt(log_of(g).first_index, 1u);
    rig_free(g);
}

Test(stage, what_a_follower_held_does_not_count_against_the_backup)
{
    struct rig *const g = rig_new(1);
    uint64_t uploaded;

    stage_hold_log(g->place.b.stage, STAGE_HOLD_FOLLOWER, 0);
    put_and_maintain(g, 8 * STAGE_HOLD_SEGMENTS);
    uploaded = log_of(g).last_index;
    stage_hold_log(g->place.b.stage, STAGE_HOLD_BACKUP, uploaded);
    put_and_maintain(g, CATCHUP_ENTRIES + 20);
    stage_hold_log(g->place.b.stage, STAGE_HOLD_FOLLOWER, UINT64_MAX);
    put_and_maintain(g, 1);
    cr_expect_gt(log_of(g).first_index, 1u);
    cr_expect_leq(log_of(g).first_index, uploaded + 1);
    rig_free(g);
}

static uint64_t flushed_index(const struct rig *g)
{
    uint64_t index;

    cr_assert_eq(kv_store_persisted_index(g->place.b.store, &index), OK);
    return index;
}

static unsigned flushes;

static err_t count_flush(struct kv_backend *b)
{
    flushes++;
    return b->ops->flush(b);
}

Test(stage, a_quiet_store_is_flushed_after_a_minute_per_megabyte_and_an_idle_one_never)
{
    enum { MINUTE_MS = 60000 };
    struct rig *const g = rig_new(1);
    const struct kv_backend_ops *const ops = g->place.b.tables->ops;
    struct kv_backend_ops counting = *ops;

    counting.flush_soon = count_flush;
    g->place.b.tables->ops = &counting;
    for (unsigned minutes = 1; minutes <= 2; minutes++) {
        put(g, 8);
        rig_pass(g, minutes * MINUTE_MS - 1000);
        cr_expect_eq(flushes, minutes - 1);
        rig_pass(g, 3000);
        cr_expect_eq(flushed_index(g), log_of(g).last_index);
        rig_pass(g, 3 * MINUTE_MS);
        cr_expect_eq(flushes, minutes);
    }
    g->place.b.tables->ops = ops;
    rig_free(g);
}

Test(stage, a_store_with_a_backup_is_flushed_by_age_only_once_that_fails)
{
    struct rig *const g = rig_new(1);
    const struct kv_backend_ops *const ops = g->place.b.tables->ops;
    struct kv_backend_ops counting = *ops;

    counting.flush_soon = count_flush;
    g->place.b.tables->ops = &counting;
    stage_set_backed_up(g->place.b.stage, true);
    put(g, 8);
    rig_pass(g, 10 * 60000);
    cr_expect_eq(flushes, 0);
    stage_set_backed_up(g->place.b.stage, false);
    rig_pass(g, 2000);
    cr_expect_eq(flushed_index(g), log_of(g).last_index);
    g->place.b.tables->ops = ops;
    rig_free(g);
}

static bool always(struct kv_backend *b)
{
    (void)b;
    return true;
}

Test(stage, no_flush_is_started_while_one_runs)
{
    struct rig *const g = rig_new(1);
    const struct kv_backend_ops *const ops = g->place.b.tables->ops;
    struct kv_backend_ops counting = *ops;

    counting.flush_soon = count_flush;
    counting.is_flushing = always;
    g->place.b.tables->ops = &counting;
    put(g, 8);
    rig_pass(g, 90000);
    cr_expect_eq(flushes, 0);
    counting.is_flushing = NULL;
    rig_pass(g, 2000);
    cr_expect_eq(flushes, 1);
    g->place.b.tables->ops = ops;
    rig_free(g);
}

static void receive_entry(struct rig *g, uint64_t commit)
{
    const uint64_t last = g->n->status.last_index;
    const struct raft_entry entry = {.term = 2, .index = last + 1};

    rig_receive(g, (struct raft_message){.type = RAFT_MSG_APP,
                                         .from = rig_peer(g, 0),
                                         .term = entry.term,
                                         .index = last,
                                         .log_term = raft_term_at(g->n->raft, last),
                                         .commit = commit,
                                         .entries = raft_entries_share(&entry, 1)});
}

/* As one of the two threads, while the other stands still. */
static void run_lane(struct rig *g, enum stage_lane lane)
{
    struct list items, done;

    list_init(&items);
    list_init(&done);
    LIST_EACH_SAFE(it, next, &g->posted) {
        if (stage_work_of(it)->lane != lane)
            continue;
        list_remove(it);
        list_add_tail(&items, it);
    }
    while ((lane == LANE_WAL ? stage_run_wal : stage_run)(g->place.b.stage, &items, &done))
        ;
    LIST_EACH_SAFE(it, next, &done)
        node_done(g->n, g->n->now_ms, stage_work_of(it));
}

Test(stage, acknowledgements_wait_for_the_database_only_when_it_is_far_behind)
{
    enum { FEW = 10, MANY = 5000 };
    struct rig *g = rig_new(3);
    const uint64_t before = log_of(g).last_index;

    for (int i = 1; i <= MANY; i++) {
        receive_entry(g, g->n->status.last_index);
        run_lane(g, LANE_WAL);
        if (i == FEW)
            cr_expect_eq(g->n->status.persisted, before + FEW);
    }
    cr_expect_lt(g->n->status.persisted, before + MANY / 2);
    rig_settle(g);
    cr_expect_eq(g->n->status.persisted, before + MANY);
    rig_free(g);
}

Test(stage, on_a_slow_disk_committed_entries_do_not_wait_for_the_next_write)
{
    struct rig *g;
    uint64_t durable;

    g = rig_new(3);
    receive_entry(g, 0);
    rig_settle(g);
    durable = log_of(g).last_index;
    receive_entry(g, 0);
    receive_entry(g, durable);
    node_turn(g->n, g->n->now_ms);
    run_lane(g, LANE_DATABASE);
    cr_expect_eq(stage_applied_index(g->place.b.stage), durable);
    cr_expect_eq(log_of(g).last_index, durable);
    rig_settle(g);
    cr_expect_eq(log_of(g).last_index, durable + 2);
    rig_free(g);
}

static void count_call(void *ctx)
{
    ++*(int *)ctx;
}

Test(stage, results_come_back_before_the_upkeep_of_their_batch_runs)
{
    struct rig *const g = rig_new(1);
    struct node_request r = {0};
    int calls = 0;

    node_call(g->n, LANE_BOTH, count_call, count_call, &calls);
    cr_assert_eq(node_propose(g->n, &r, REQUEST_PUT, BYTES_LIT("\n\1k"), 0, false), STATUS_OK);
    node_turn(g->n, g->n->now_ms);
    node_forget(g->n, &r);
    cr_assert(stage_run(g->place.b.stage, &g->posted, &g->finished));
    cr_expect_not_null(stage_work_of(g->finished.prev)->run);
    cr_expect_eq(calls, 0);
    rig_settle(g);
    cr_expect_eq(calls, 2);
    rig_free(g);
}

static uint64_t sync_us;

/* The WAL reads it before and after a sync. */
static uint64_t stepping_ns(void)
{
    static uint64_t now_ns;

    return now_ns += 1000 * sync_us;
}

Test(stage, the_sync_latency_follows_the_disk)
{
    static const struct {
        const char *name;
        uint64_t sync_us, latency_us_min, latency_us_max;
    } rows[] = {
        {"fast", 100, 0, 100},
        {"slow", 30000, 25000, 30000},
        {"fast again", 100, 0, 1000},
    };
    struct rig *const g = rig_new(1);

    g->place.now_ns = stepping_ns;
    rig_restart(g);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        sync_us = rows[i].sync_us;
        put(g, 30);
        cr_expect_geq(node_sync_latency_us(g->n), rows[i].latency_us_min, "%s", rows[i].name);
        cr_expect_leq(node_sync_latency_us(g->n), rows[i].latency_us_max, "%s", rows[i].name);
    }
    rig_free(g);
}
