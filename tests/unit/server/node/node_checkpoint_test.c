/* node_checkpoint: a long lease does not restart under a new leader, and never expires too early. */
#include <criterion/criterion.h>

#include "base/mutant.h"
#include "server/apply/applier_private.h"
#include "server/node/node_checkpoint.h"
#include "server/node/stage_private.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_checkpoint, .fini = leak_check);

enum mutant mutant_on;

enum { SHORT = 1, LONG = 2, SHORT_S = 500, LONG_S = 2000, MINUTE_MS = 60000 };

static void granted(struct node_request *r, enum status status, struct bytes reply)
{
    (void)r, (void)reply;
    cr_assert_eq(status, STATUS_OK);
}

static void grant(struct rig *g, int64_t id, int64_t ttl)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    struct node_request r = {.done = granted};
    struct buf body = {0};

    q.id = id;
    q.ttl = ttl;
    pb_encode(&q.base, &body);
    cr_assert_eq(node_propose(g->n, &r, REQUEST_LEASE_GRANT, buf_bytes(&body), 0, false), STATUS_OK);
    rig_settle(g);
    buf_deinit(&body);
}

static struct rig *leader_with_leases(bool checkpoints)
{
    struct rig *g = rig_new(1);

    g->n->o.lease_checkpoints = checkpoints;
    rig_pass(g, 500);
    cr_assert(g->ready);
    grant(g, SHORT, SHORT_S);
    grant(g, LONG, LONG_S);
    return g;
}

static void pass_minutes(struct rig *g, int minutes)
{
    for (int i = 0; i < minutes; i++) {
        node_timeout(g->n, g->n->now_ms + MINUTE_MS);
        rig_settle(g);
    }
}

static int64_t left_s(struct rig *g, int64_t id)
{
    int64_t ttl, left_ms;

    cr_assert(lessor_get(node_lessor(g->n), id, g->n->now_ms, &ttl, &left_ms));
    return left_ms / 1000;
}

/* Resets the lease timers as a new leader would. */
static void begin_to_lead(struct rig *g)
{
    lessor_promote(node_lessor(g->n), g->n->now_ms, 0);
}

Test(node_checkpoint, a_long_lease_goes_on_under_another_leader)
{
    struct rig *g = leader_with_leases(true);
    int64_t left;

    pass_minutes(g, 7);
    left = left_s(g, LONG);
    begin_to_lead(g);
    cr_expect(left_s(g, LONG) >= left && left_s(g, LONG) <= left + 360, "%lld after %lld", (long long)left_s(g, LONG),
              (long long)left);
    cr_expect_eq(left_s(g, SHORT), SHORT_S, "a short one is not worth it");
    rig_free(g);
}

Test(node_checkpoint, nobody_is_told_unless_it_is_asked_for)
{
    struct rig *g = leader_with_leases(false);

    pass_minutes(g, 7);
    begin_to_lead(g);
    cr_expect_eq(left_s(g, LONG), LONG_S);
    rig_free(g);
}

Test(node_checkpoint, thousands_that_end_together_are_gone_within_seconds)
{
    struct rig *g = leader_with_leases(false);

    for (int64_t id = 10; id < 3010; id++)
        grant(g, id, 10);
    rig_pass(g, 13000);
    cr_expect_eq(lessor_count(node_lessor(g->n)), 2, "%zu are left", lessor_count(node_lessor(g->n)));
    rig_free(g);
}

static void count(struct lease_waiter *w)
{
    (void)w;
}

Test(node_checkpoint, a_renewal_waits_until_all_members_know)
{
    struct rig *g = leader_with_leases(true);
    struct lessor *l = node_lessor(g->n);
    struct lease_waiter end = {.gone = count};
    int64_t ttl;

    pass_minutes(g, 7);
    cr_expect_eq(lessor_renew(l, SHORT, g->n->now_ms, &ttl), LEASE_RENEWED);
    cr_assert_eq(lessor_renew(l, LONG, g->n->now_ms, &ttl), LEASE_NOT_NOW);
    lessor_wait(l, LONG, &end);
    rig_settle(g);
    cr_expect_not(list_empty(&end.link), "the lease lives");
    cr_assert_eq(lessor_renew(l, LONG, g->n->now_ms, &ttl), LEASE_RENEWED);
    begin_to_lead(g);
    cr_expect_eq(left_s(g, LONG), LONG_S);
    list_remove(&end.link);
    rig_free(g);
}

static struct clock_reading read_clocks(void *ctx)
{
    const struct rig *g = ctx;

    return (struct clock_reading){.boot = 1, .uptime_ms = g->n == NULL ? g->start_ms : g->n->now_ms};
}

static struct rig *leader_that_expects_takeovers(void)
{
    struct rig *g = leader_with_leases(false);

    g->n->o.read_clocks = read_clocks;
    node_timeout(g->n, g->n->now_ms); /* the first round is due at once */
    return g;
}

Test(node_checkpoint, half_of_a_run_counts_after_a_kill_and_writes_become_rare)
{
    struct rig *g = leader_that_expects_takeovers();
    const uint64_t before = kv_view_applied_index(g->n->view);

    for (int second = 0; second < 400; second++) {
        node_timeout(g->n, g->n->now_ms + 1000);
        rig_settle(g);
    }
    cr_expect_leq(kv_view_applied_index(g->n->view) - before, 10);
    begin_to_lead(g);
    cr_expect(left_s(g, SHORT) >= SHORT_S - 400 && left_s(g, SHORT) <= SHORT_S - 200);
    rig_free(g);
}

Test(node_checkpoint, a_renewal_does_not_overtake_a_checkpoint_in_flight)
{
    struct rig *g = leader_that_expects_takeovers();
    int64_t ttl;

    pass_minutes(g, 1);
    node_timeout(g->n, g->n->now_ms + MINUTE_MS); /* proposes the next one */
    cr_assert_eq(lessor_renew(node_lessor(g->n), LONG, g->n->now_ms, &ttl), LEASE_NOT_NOW);
    cr_expect_eq(left_s(g, LONG), LONG_S, "it does not expire while the renewal waits");
    rig_settle(g);
    cr_assert_eq(lessor_renew(node_lessor(g->n), LONG, g->n->now_ms, &ttl), LEASE_RENEWED);

    node_timeout(g->n, g->n->now_ms + 2 * MINUTE_MS); /* the same without an earlier checkpoint */
    cr_assert_eq(lessor_renew(node_lessor(g->n), LONG, g->n->now_ms, &ttl), LEASE_NOT_NOW);
    rig_settle(g);
    begin_to_lead(g);
    cr_expect_eq(left_s(g, LONG), LONG_S);
    rig_free(g);
}

Test(node_checkpoint, a_lease_expires_without_delay_between_takeovers)
{
    struct rig *g = leader_that_expects_takeovers();

    for (int i = 0; i < 5; i++) {
        grant(g, 10, 2);
        rig_pass(g, 2100);
        cr_assert_eq(lessor_count(node_lessor(g->n)), 2, "in round %d", i);
    }
    rig_free(g);
}

Test(node_checkpoint, runs_of_less_than_a_second_add_up_exactly)
{
    struct rig *g = leader_that_expects_takeovers();
    int64_t ttl, left_ms;

    begin_to_lead(g);
    for (int run = 1; run <= 20; run++) {
        node_timeout(g->n, g->n->now_ms + 125);
        node_checkpoint_ttls(g->n);
        rig_settle(g);
        begin_to_lead(g);
        cr_assert(lessor_get(node_lessor(g->n), SHORT, g->n->now_ms, &ttl, &left_ms));
        cr_assert_eq(left_ms, SHORT_S * 1000 - run * 125, "%lld ms after run %d", (long long)left_ms, run);
    }
    rig_free(g);
}

Test(node_checkpoint, a_renewal_clears_a_checkpoint_of_less_than_a_second)
{
    struct rig *g = leader_that_expects_takeovers();
    int64_t ttl;

    node_timeout(g->n, g->n->now_ms + 300);
    rig_settle(g);
    cr_assert_eq(lessor_renew(node_lessor(g->n), SHORT, g->n->now_ms, &ttl), LEASE_NOT_NOW);
    rig_settle(g);
    begin_to_lead(g);
    cr_expect_eq(left_s(g, SHORT), SHORT_S);
    cr_expect_eq(left_s(g, LONG), LONG_S - 1);
    rig_free(g);
}

Test(node_checkpoint, a_member_starts_although_a_full_disk_holds_its_overdue_revocations_up)
{
    struct rig *g = leader_that_expects_takeovers();

    node_checkpoint_ttls(g->n);
    rig_settle(g);
    g->n->now_ms += SHORT_S * 1000;
    rig_reopen(g);
    for (node_timeout(g->n, g->n->now_ms); g->n->stats.leases_expired == 0; node_turn(g->n, g->n->now_ms)) {
        cr_assert_not(g->ready);
        rig_complete(g, &g->posted);
        node_timeout(g->n, g->n->now_ms + 10);
    }
    node_timeout(g->n, g->n->now_ms + 3000);
    cr_expect_not(g->ready, "a disk that is only slow is awaited");
    g->place.b.stage->shortages[STEP_BATCH] = ERR_NO_SPACE;
    node_timeout(g->n, node_deadline_ms(g->n));
    cr_expect(g->ready);
    g->place.b.stage->shortages[STEP_BATCH] = OK;
    rig_settle(g);
    cr_expect_eq(lessor_count(node_lessor(g->n)), 1);
    rig_free(g);
}

/* --- renewals behind a long write ------------------------------------------------------------- */

enum { BRIEF = 3, BRIEF_S = 4, PENDING = -1 };

static int64_t renewed_ttl;

static void renewed(struct lease_call *c, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    (void)c;
    cr_assert_eq(status, STATUS_OK);
    renewed_ttl = reply->ttl;
}

/* The storage thread returns nothing. */
static void hold_up(struct rig *g, uint64_t ms)
{
    for (const uint64_t end = g->n->now_ms + ms; g->n->now_ms < end;) {
        node_turn(g->n, g->n->now_ms + 10);
        if (g->n->now_ms >= node_deadline_ms(g->n))
            node_timeout(g->n, g->n->now_ms);
        node_check(g->n);
    }
}

/* BRIEF was renewed before, has a checkpoint and about `left_ms` to live, and its renewal has just arrived. */
static struct rig *renewing_member(struct lease_call *call, uint64_t left_ms, bool applies)
{
    struct rig *g = leader_that_expects_takeovers();

    grant(g, BRIEF, BRIEF_S);
    lessor_expect_renewals(node_lessor(g->n), BRIEF);
    node_timeout(g->n, g->n->now_ms + BRIEF_S * 1000 - left_ms);
    rig_settle(g);
    g->place.b.stage->o.applier->applying = applies ? 100 : 0;
    renewed_ttl = PENDING;
    *call = (struct lease_call){.kind = ASK_LEASE_RENEW, .id = BRIEF, .done = renewed};
    node_lease_call(g->n, call);
    return g;
}

Test(node_checkpoint, a_renewal_counts_however_long_it_waits)
{
    for (uint64_t wait_ms = BRIEF_S * 1000 - 20; wait_ms < 6500; wait_ms += wait_ms < 4100 ? 10 : 1000) {
        for (int gives_up = 0; gives_up <= 1; gives_up++) {
            struct lease_call call;
            struct rig *g = renewing_member(&call, 500, false);

            hold_up(g, 50);
            if (gives_up)
                node_lease_forget(&call);
            hold_up(g, wait_ms - 50);
            rig_settle(g);
            node_turn(g->n, g->n->now_ms);
            cr_expect_eq(renewed_ttl, gives_up ? PENDING : BRIEF_S, "after %d ms", (int)wait_ms);
            rig_pass(g, BRIEF_S * 1000 - 200);
            cr_expect_eq(lessor_count(node_lessor(g->n)), 3, "it has expired early after %d ms", (int)wait_ms);
            rig_pass(g, 1000);
            cr_expect_eq(lessor_count(node_lessor(g->n)), 2, "it has not expired");
            rig_free(g);
        }
    }
}

Test(node_checkpoint, such_a_wait_catches_the_mutant)
{
    struct lease_call call;
    struct rig *g = renewing_member(&call, 500, false);

    mutant_on = MUTANT_WAITING_RENEWAL_EXPIRES;
    hold_up(g, 50);
    node_lease_forget(&call); /* each retry would restart the TTL */
    hold_up(g, 5000);
    rig_pass(g, 100);
    cr_expect_eq(lessor_count(node_lessor(g->n)), 2);
    rig_free(g);
}

Test(node_checkpoint, behind_a_long_write_a_renewal_reports_what_a_kill_would_leave)
{
    static const struct {
        const char *name;
        uint64_t left_ms;
        bool applies;
        int64_t ttl;
    } rows[] = {{"a long write", 2700, true, 2},
                {"less than a second is left", 700, true, PENDING},
                {"a WAL write that hangs", 2700, false, PENDING}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct lease_call call;
        struct rig *g = renewing_member(&call, rows[i].left_ms, rows[i].applies);
        int64_t ttl;

        hold_up(g, 300);
        cr_expect_eq(renewed_ttl, PENDING, "%s: a short write is awaited", rows[i].name);
        hold_up(g, 300);
        cr_expect_eq(renewed_ttl, rows[i].ttl, "%s", rows[i].name);
        hold_up(g, 5000);
        cr_expect_eq(node_lease_renew_now(g->n, BRIEF, &ttl) ? ttl : PENDING, rows[i].ttl, "%s", rows[i].name);
        begin_to_lead(g);
        cr_expect_geq(left_s(g, BRIEF), rows[i].ttl, "%s", rows[i].name);
        node_lease_forget(&call);
        rig_settle(g);
        rig_free(g);
    }
}
