/* node_expiry and the lessor's timers when many leases expire: other requests get in between. */
#include <criterion/criterion.h>

#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_expiry, .fini = leak_check);

enum { LEASE_COUNT = 200, TTL_S = 5, ROUND_MAX = 64 };

static void granted(struct node_request *r, enum status status, struct bytes reply)
{
    (void)r, (void)reply;
    cr_assert_eq(status, STATUS_OK);
}

static void grant_all(struct rig *g)
{
    static struct node_request requests[LEASE_COUNT];

    for (int i = 0; i < LEASE_COUNT; i++) {
        Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
        struct buf body = {0};
        q.id = i + 1;
        q.ttl = TTL_S;
        pb_encode(&q.base, &body);
        requests[i] = (struct node_request){.done = granted};
        cr_assert_eq(node_propose(g->n, &requests[i], REQUEST_LEASE_GRANT, buf_bytes(&body), 0, false), STATUS_OK);
        buf_deinit(&body);
    }
    rig_settle(g);
}

static size_t entries_posted(const struct rig *g)
{
    size_t count = 0;

    LIST_EACH(it, &g->posted)
        count += LIST_ENTRY(it, struct stage_work, link)->append.count;
    return count;
}

Test(node_expiry, a_round_follows_the_last_one_at_once_and_is_small)
{
    struct rig *g = rig_new(1);
    int rounds = 0;

    rig_pass(g, 500);
    cr_assert(g->ready);
    grant_all(g);
    cr_assert_eq(lessor_count(node_lessor(g->n)), LEASE_COUNT);
    g->n->now_ms += TTL_S * 1000 + 500;
    while (lessor_count(node_lessor(g->n)) > 0 && rounds++ < 10) {
        node_timeout(g->n, g->n->now_ms); /* no time passes */
        node_turn(g->n, g->n->now_ms);
        cr_expect_leq(entries_posted(g), ROUND_MAX);
        rig_settle(g);
    }
    cr_expect_eq(rounds, (LEASE_COUNT + ROUND_MAX - 1) / ROUND_MAX);
    rig_free(g);
}

Test(node_expiry, a_million_leases_would_end_within_a_minute_of_their_time_after_a_change_of_the_leader)
{
    enum { COUNT = 10000, START_MS = 1000, END_MS = START_MS + TTL_S * 1000 };
    static int64_t ids[COUNT];
    struct lessor l = {0};
    size_t half;

    for (int i = 0; i < COUNT; i++)
        lessor_grant(&l, i + 1, TTL_S, START_MS);
    lessor_promote(&l, START_MS, 0);
    cr_expect_eq(lessor_take_expired(&l, END_MS - 1, ids, COUNT), 0);
    half = lessor_take_expired(&l, END_MS + 300, ids, COUNT);
    cr_expect(half > COUNT / 3 && half < COUNT * 2 / 3, "%zu of them", half);
    cr_expect_eq(lessor_take_expired(&l, END_MS + 600, ids, COUNT), COUNT - half);
    lessor_deinit(&l);
}
