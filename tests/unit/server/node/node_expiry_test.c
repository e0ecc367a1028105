/* node_expiry and the lessor's timers when many leases expire: other requests get in between. */
#include <criterion/criterion.h>

#include "base/min.h"
#include "base/mutant.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_expiry, .fini = leak_check);

enum mutant mutant_on;

enum { LEASE_COUNT = 400, TTL_S = 5, FIRST_ROUND = 64 };

static void granted(struct node_request *r, enum status status, struct bytes reply)
{
    (void)r, (void)reply;
    cr_assert_eq(status, STATUS_OK);
}

static void grant_all(struct rig *g, int64_t first_id)
{
    static struct node_request requests[LEASE_COUNT];

    for (int i = 0; i < LEASE_COUNT; i++) {
        Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
        struct buf body = {0};
        q.id = first_id + i;
        q.ttl = TTL_S;
        pb_encode(&q.base, &body);
        requests[i] = (struct node_request){.done = granted};
        cr_assert_eq(node_propose(g->n, &requests[i], REQUEST_LEASE_GRANT, buf_bytes(&body), 0, false), STATUS_OK);
        buf_deinit(&body);
    }
}

static size_t entries_posted(const struct rig *g)
{
    size_t count = 0;

    LIST_EACH(it, &g->posted)
        count += LIST_ENTRY(it, struct stage_work, link)->append.count;
    return count;
}

Test(node_expiry, a_full_round_is_followed_at_once_by_one_of_twice_the_size)
{
    struct rig *g = rig_new(1);

    rig_pass(g, 500);
    cr_assert(g->ready);
    grant_all(g, 1);
    rig_settle(g);
    g->n->now_ms += TTL_S * 1000;
    for (size_t round = FIRST_ROUND, left = LEASE_COUNT; left > 0; round *= 2) {
        node_turn(g->n, g->n->now_ms); /* no time passes */
        cr_assert_eq(entries_posted(g), min_size(round, left));
        left -= entries_posted(g);
        rig_settle(g);
    }
    cr_expect_eq(lessor_count(node_lessor(g->n)), 0);
    rig_free(g);
}

/* Each fsync takes a quarter of a second, and hundreds of grants share it. Returns the most leases that were overdue. */
static size_t overdue_under_load(void)
{
    enum { SYNC_MS = 250, LIVE = TTL_S * 1000 / SYNC_MS * LEASE_COUNT };
    struct rig *g = rig_new(1);
    size_t most = 0;

    rig_pass(g, 500);
    for (int64_t sync = 0; sync < 60; sync++) {
        grant_all(g, 1 + sync * LEASE_COUNT);
        node_timeout(g->n, g->n->now_ms + SYNC_MS);
        rig_settle(g);
        most = max_u64(most, sub_or_zero(lessor_count(node_lessor(g->n)), LIVE));
    }
    rig_free(g);
    return most;
}

Test(node_expiry, overdue_leases_stay_bounded_under_load)
{
    cr_expect_leq(overdue_under_load(), 3 * LEASE_COUNT);
    mutant_on = MUTANT_EXPIRY_ROUNDS_FIXED;
    cr_expect_gt(overdue_under_load(), 20 * LEASE_COUNT);
}

enum { KEYS = 100 };

static void put_keys(struct rig *g, int64_t lease)
{
    static struct node_request requests[KEYS];

    for (int64_t i = 0; i < KEYS; i++) {
        Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;
        const int64_t key = lease * KEYS + i;
        struct buf body = {0};

        q.key = pb_binary(bytes_of(&key, sizeof key));
        q.lease = lease;
        pb_encode(&q.base, &body);
        requests[i] = (struct node_request){.done = granted};
        cr_assert_eq(node_propose(g->n, &requests[i], REQUEST_PUT, buf_bytes(&body), 0, false), STATUS_OK);
        buf_deinit(&body);
    }
    rig_settle(g);
}

/* Leases without keys end first, so the rounds have grown when those with keys follow. */
static size_t most_keys_of_a_round(int64_t batches, bool restarts)
{
    enum { WITH_KEYS = 128 };
    const int64_t last_id = batches * LEASE_COUNT;
    struct rig *g = rig_new(1);
    size_t most = 0;

    rig_pass(g, 500);
    for (int64_t id = 1; id < last_id; id += LEASE_COUNT) {
        grant_all(g, id);
        rig_settle(g);
    }
    for (int64_t id = last_id; id > last_id - WITH_KEYS; id--)
        put_keys(g, id);
    if (restarts) {
        rig_restart(g);
        rig_pass(g, 100);
        cr_expect_eq(lessor_key_count(node_lessor(g->n), last_id), LEASE_KEYS_UNCOUNTED, "the start has read its keys");
    }
    g->n->now_ms += 2 * TTL_S * 1000;
    while (lessor_count(node_lessor(g->n)) > 0) {
        size_t keys = 0;

        for (int64_t id = last_id; id > last_id - WITH_KEYS; id--)
            keys += lessor_key_count(node_lessor(g->n), id) > 0 ? KEYS : 0;
        node_turn(g->n, g->n->now_ms);
        cr_assert_gt(entries_posted(g), 0, "a round waits although leases are overdue");
        rig_complete(g, &g->posted);
        for (int64_t id = last_id; id > last_id - WITH_KEYS; id--)
            keys -= lessor_key_count(node_lessor(g->n), id) > 0 ? KEYS : 0;
        most = max_u64(most, keys);
    }
    rig_free(g);
    return most;
}

Test(node_expiry, a_round_is_sized_by_the_keys_of_its_leases)
{
    static const struct {
        const char *name;
        int64_t batches;
        bool restarts;
        size_t leases;
    } rows[] = {{"keys of this run", 1, false, 42},
                {"keys from before the start", 1, true, 42},
                {"likewise, among many leases", 11, true, 42}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_eq(most_keys_of_a_round(rows[i].batches, rows[i].restarts), rows[i].leases * KEYS, "%s",
                     rows[i].name);
    mutant_on = MUTANT_EXPIRY_IGNORES_KEYS;
    cr_expect_eq(most_keys_of_a_round(1, false), 128 * KEYS);
}

Test(node_expiry, a_million_leases_would_end_within_a_minute_of_their_time_after_a_change_of_the_leader)
{
    enum { COUNT = 10000, START_MS = 1000, END_MS = START_MS + TTL_S * 1000 };
    static int64_t ids[COUNT];
    const struct expiry_limits all = {.leases = COUNT, .further_keys = UINT64_MAX};
    struct lessor l = {0};
    size_t half;

    for (int i = 0; i < COUNT; i++)
        lessor_grant(&l, i + 1, TTL_S, START_MS);
    lessor_promote(&l, START_MS, 0);
    cr_expect_eq(lessor_take_expired(&l, END_MS - 1, all, ids), 0);
    half = lessor_take_expired(&l, END_MS + 300, all, ids);
    cr_expect(half > COUNT / 3 && half < COUNT * 2 / 3, "%zu of them", half);
    cr_expect_eq(lessor_take_expired(&l, END_MS + 600, all, ids), COUNT - half);
    lessor_deinit(&l);
}
