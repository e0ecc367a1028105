#include <criterion/criterion.h>

#include "server/apply/revision_times.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/unit/support/leak_check.h"

TestSuite(revision_times, .fini = leak_check);

#define START_S ((int64_t)1700000000)
#define HOUR    ((int64_t)3600)
#define DAY     (24 * HOUR)

/* A sole member. Times are seconds since START_S. */
static struct {
    struct kv_backend *backend;
    struct kv_store *store;
    struct revision_times times;
    uint64_t index, term;
    bool stamped;                  /* in this term */
    int64_t error_s, last_error_s; /* of its clock: now, and at the last stamp */
} m;

static void restart(int64_t error_s)
{
    struct kv_view *view = kv_store_view(m.store);

    cr_assert_eq(revision_times_open(&m.times, m.store, view), OK);
    kv_view_unref(view);
    m.term++;
    m.stamped = false;
    m.error_s = error_s;
}

static void set_up(void)
{
    char report[256];

    m = (typeof(m)){.backend = memory_backend_new(1)};
    cr_assert_eq(kv_store_open(&(struct kv_store_options){.backend = m.backend}, report, sizeof report, &m.store), OK);
    restart(0);
}

static void tear_down(void)
{
    kv_store_close(m.store);
    m.backend->ops->close(m.backend);
}

static struct time_stamp stamp_at(int64_t s)
{
    return (struct time_stamp){m.term, (uint64_t)(START_S + s + m.error_s) * 1000, m.stamped,
                               m.stamped ? (m.error_s - m.last_error_s) * 1000 : 0};
}

static void put(void)
{
    struct arena arena = {0};
    struct kv_pair now;
    struct kv_txn txn;
    bool had;

    kv_txn_begin(m.store, &txn);
    cr_assert_eq(kv_txn_put(&txn, BYTES_LIT("k"), BYTES_LIT("v"), 0, &arena, &now, NULL, &had), OK);
    kv_txn_end(&txn);
    arena_deinit(&arena);
}

static void commit(void)
{
    struct kv_view *view;

    cr_assert_eq(kv_run_commit(m.store, ++m.index, m.term, &view), OK);
    kv_view_unref(view);
}

enum { WRITES = 1, UNSTAMPED = 2 };

static void entry(int64_t s, int how)
{
    const struct time_stamp stamp = stamp_at(s);
    int64_t before;

    kv_run_begin(m.store);
    before = kv_run_revision(m.store);
    if ((how & UNSTAMPED) == 0) {
        cr_assert_eq(revision_times_stamp(&m.times, m.index + 1, &stamp), OK);
        m.stamped = true;
        m.last_error_s = m.error_s;
    }
    if ((how & WRITES) != 0)
        put();
    revision_times_applied(&m.times, m.term, before);
    revision_times_seal(&m.times);
    commit();
}

static void expect_at(int64_t now_s, int64_t s, enum time_verdict verdict, int64_t revision)
{
    const struct time_stamp now = stamp_at(now_s);
    struct kv_view *view = kv_store_view(m.store);
    struct time_answer got;

    cr_assert_eq(revision_times_find(view, &now, (uint64_t)(START_S + s) * 1000, &got), OK);
    cr_expect(got.verdict == verdict && got.revision == revision, "at %ld: verdict %d, revision %ld", (long)s,
              (int)got.verdict, (long)got.revision);
    kv_view_unref(view);
}

static size_t row_count(void)
{
    struct kv_view *view = kv_store_view(m.store);
    struct kv_rows *rows = kv_rows_of_meta(view, KV_META_LOCAL, BYTES_LIT("times/row/"));
    struct bytes key, value;
    size_t count = 0;

    while (kv_rows_next(rows, &key, &value) == OK)
        count++;
    kv_rows_free(rows);
    kv_view_unref(view);
    return count;
}

static int64_t longest_jump_s(int64_t now_s, int64_t since_s)
{
    const struct time_stamp now = stamp_at(now_s);
    struct kv_view *view = kv_store_view(m.store);
    uint64_t jump_ms;

    cr_assert_eq(revision_times_longest_jump(view, &now, (uint64_t)(START_S + since_s) * 1000, &jump_ms), OK);
    kv_view_unref(view);
    return (int64_t)jump_ms / 1000;
}

Test(revision_times, restarts_and_steps_may_be_jumps_until_they_are_undone, .init = set_up)
{
    entry(10, WRITES);
    entry(1000, WRITES);
    cr_expect_eq(longest_jump_s(1000, 0), 0);
    restart(0);
    cr_expect_eq(longest_jump_s(1100, 0), 100);
    entry(1100, WRITES);
    cr_expect_eq(longest_jump_s(1200, 1100), 100);
    cr_expect_eq(longest_jump_s(1200, 1101), 0);
    m.error_s = HOUR;
    entry(1200, WRITES);
    cr_expect_eq(longest_jump_s(1300, 0), HOUR);
    m.error_s = 0;
    cr_expect_eq(longest_jump_s(1300, 0), 100);
    tear_down();
}

Test(revision_times, times_survive_a_restart, .init = set_up)
{
    entry(10, WRITES);
    entry(20, WRITES);
    restart(0);
    entry(100, WRITES);
    expect_at(200, 5, TIME_BEFORE_CLUSTER, 1);
    expect_at(200, 11, TIME_KNOWN, 2);
    expect_at(200, 20, TIME_KNOWN, 2);
    expect_at(200, 50, TIME_KNOWN, 3);
    expect_at(200, 200, TIME_KNOWN, 4);
    expect_at(200, 201, TIME_FUTURE, 0);
    tear_down();
}

Test(revision_times, writes_without_a_stamp_are_not_vouched_for, .init = set_up)
{
    entry(1, WRITES | UNSTAMPED); /* imported */
    entry(10, WRITES);
    entry(20, WRITES);
    m.term++; /* etcd leads */
    entry(30, WRITES | UNSTAMPED);
    expect_at(35, 34, TIME_NOT_RECORDED, 0);
    restart(0);
    entry(40, WRITES);
    kv_run_begin(m.store); /* an older release applies an entry of the same term */
    put();
    commit();
    restart(0);
    entry(60, WRITES);
    expect_at(70, 5, TIME_NOT_RECORDED, 0);
    expect_at(70, 15, TIME_KNOWN, 3);
    expect_at(70, 25, TIME_NOT_RECORDED, 0);
    expect_at(70, 50, TIME_NOT_RECORDED, 0);
    expect_at(70, 65, TIME_KNOWN, 8);
    tear_down();
}

Test(revision_times, a_step_that_is_undone_costs_only_its_own_time)
{
    static const int64_t errors_s[] = {2 * HOUR, -2 * HOUR, 30 * DAY};

    for (size_t i = 0; i < ARRAY_LEN(errors_s); i++) {
        set_up();
        entry(10, WRITES);
        m.error_s = errors_s[i];
        entry(20, WRITES);
        expect_at(25, 15, TIME_OTHER_CLOCK, 2);
        m.error_s = 0;
        entry(30, WRITES);
        entry(40, WRITES);
        restart(0);
        entry(31 * DAY, WRITES);
        expect_at(32 * DAY, 15, TIME_KNOWN, 2);
        expect_at(32 * DAY, 25, TIME_CLOCK_STEP, 0);
        expect_at(32 * DAY, 35, TIME_KNOWN, 4);
        expect_at(32 * DAY, 25 + errors_s[i], errors_s[i] > 0 ? TIME_CLOCK_STEP : TIME_OTHER_CLOCK,
                  errors_s[i] > 0 ? 0 : 3);
        tear_down();
    }
}

Test(revision_times, a_start_with_a_wrong_clock_gives_no_wrong_answer)
{
    static const int64_t errors_s[] = {30 * DAY, -400 * DAY, -2 * HOUR};

    for (size_t i = 0; i < ARRAY_LEN(errors_s); i++) {
        set_up();
        entry(10, WRITES);
        entry(20, WRITES);
        restart(errors_s[i]);
        entry(30, WRITES);
        entry(40, WRITES);
        restart(0);
        entry(50, WRITES);
        expect_at(60, 15, errors_s[i] > 0 ? TIME_KNOWN : TIME_CLOCK_STEP, errors_s[i] > 0 ? 2 : 0);
        expect_at(60, 35, TIME_CLOCK_STEP, 0);
        expect_at(60, 55, TIME_KNOWN, 6);
        if (errors_s[i] < 0)
            expect_at(60, 35 + errors_s[i], TIME_CLOCK_STEP, 0);
        tear_down();
    }
}

Test(revision_times, rows_are_bounded_by_the_history, .init = set_up)
{
    for (int64_t s = 1; s <= 3000; s++)
        entry(s, WRITES);
    for (int64_t s = 3001; s <= 3100; s++)
        entry(s, 0);
    cr_expect_eq(row_count(), 3001);
    kv_run_begin(m.store);
    cr_assert_eq(kv_run_compact(m.store, 2991), OK);
    cr_assert_eq(revision_times_prune(&m.times), OK);
    commit();
    entry(3101, 0);
    cr_expect_eq(row_count(), 12);
    expect_at(3200, 2990, TIME_COMPACTED, 0);
    expect_at(3200, 2991, TIME_KNOWN, 2991);
    expect_at(3200, 3050, TIME_KNOWN, 3001);
    tear_down();
}
