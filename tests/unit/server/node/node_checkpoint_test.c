/* node_checkpoint: a long lease does not restart under a new leader, and never expires too early. */
#include <criterion/criterion.h>

#include "base/mutant.h"
#include "server/node/node_checkpoint.h"
#include "server/node/node_clocks.h"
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

/* Resets the lease timers as a new leader would, without dates. */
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

static enum lease_renewal renew(struct rig *g, int64_t id)
{
    const struct lease_time t = node_lease_time(g->n);
    int64_t ttl;

    return lessor_renew(node_lessor(g->n), id, t.now_ms, &t, &ttl);
}

Test(node_checkpoint, a_renewal_waits_until_all_members_know)
{
    struct rig *g = leader_with_leases(true);

    pass_minutes(g, 7);
    cr_expect_eq(renew(g, SHORT), LEASE_RENEWED);
    cr_assert_eq(renew(g, LONG), LEASE_NOT_NOW);
    rig_settle(g);
    cr_assert_eq(renew(g, LONG), LEASE_RENEWED);
    begin_to_lead(g);
    cr_expect_eq(left_s(g, LONG), LONG_S);
    rig_free(g);
}

/* --- dates ------------------------------------------------------------------------------------ */

#define PER_KEY ((int64_t)PER_KEY_LEASE_PREFIX << PER_KEY_LEASE_SHIFT)

static struct {
    uint64_t boot, boot_ms;
    uint64_t epoch_ms; /* 0: the wall clock is not set */
} machine = {.boot = 1, .epoch_ms = 1800000000000};

static struct clock_reading read_clocks(void *ctx)
{
    const struct rig *g = ctx;
    const uint64_t now_ms = g->n == NULL ? g->start_ms : g->n->now_ms;

    return (struct clock_reading){machine.boot, now_ms - machine.boot_ms + 1,
                                  machine.epoch_ms == 0 ? 0 : machine.epoch_ms + now_ms};
}

static struct rig *leader_with_dates(bool is_lone)
{
    struct rig *g = leader_with_leases(false);

    g->n->o.read_clocks = read_clocks;
    g->n->o.keeps_ttls = is_lone;
    g->n->o.incarnation = 1;
    rig_restart(g);
    rig_pass(g, 100);
    cr_assert(g->ready);
    return g;
}

static uint64_t entry_count(const struct rig *g)
{
    return kv_view_applied_index(g->n->view);
}

Test(node_checkpoint, renewals_write_only_what_the_rule_says)
{
    static const struct {
        const char *name;
        bool is_lone;
        int64_t id, ttl_s;
        uint64_t entries; /* for a renewal each second, over a minute */
    } rows[] = {{"a session on a server", false, 3, 60, 0},
                {"a long lease", false, 3, 61, 1},
                {"a short lease in a lone store", true, 3, 10, 1},
                {"a lock of a lone store", true, (int64_t)SESSION_LEASE_PREFIX << SESSION_LEASE_SHIFT, 10, 0},
                {"a per-key lease, with ten seconds of slack", false, PER_KEY, 100, 6}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct rig *g = leader_with_dates(rows[i].is_lone);
        uint64_t before;

        grant(g, rows[i].id, rows[i].ttl_s);
        before = entry_count(g);
        for (int second = 0; second < 60; second++) {
            node_timeout(g->n, g->n->now_ms + 1000);
            renew(g, rows[i].id);
            rig_settle(g);
            cr_assert_eq(renew(g, rows[i].id), LEASE_RENEWED, "%s", rows[i].name);
        }
        cr_expect_eq(entry_count(g) - before, rows[i].entries, "%s", rows[i].name);
        rig_free(g);
    }
}

Test(node_checkpoint, a_server_restarts_only_the_ttl_of_a_session)
{
    enum { SESSION = 3 };
    struct rig *g = leader_with_dates(false);

    grant(g, SESSION, 30);
    grant(g, PER_KEY, SHORT_S + 10);
    g->n->now_ms += (uint64_t)SHORT_S * 1000;
    rig_restart(g);
    rig_pass(g, 100);
    cr_expect_eq(left_s(g, SESSION), 30, "its TTL and an election timeout");
    cr_expect_eq(left_s(g, PER_KEY), 9);
    cr_expect_eq(left_s(g, SHORT), LEASE_GRACE_MS / 1000 - 1, "its holder could not renew it");
    cr_expect_leq(left_s(g, LONG), LONG_S - SHORT_S);
    rig_free(g);
}

Test(node_checkpoint, a_stop_writes_nothing_for_dated_leases)
{
    struct rig *g = leader_with_dates(true);
    const uint64_t before = entry_count(g);

    pass_minutes(g, 3);
    node_checkpoint_ttls(g->n);
    rig_settle(g);
    cr_expect_eq(entry_count(g), before);
    rig_free(g);
}

static int64_t left_after_a_power_loss_s(void)
{
    struct rig *g;
    uint64_t before;
    int64_t left;

    machine = (typeof(machine)){.boot = 1};
    g = leader_with_dates(true);
    before = entry_count(g);
    for (int second = 0; second < 400; second++) {
        node_timeout(g->n, g->n->now_ms + 1000);
        rig_settle(g);
    }
    cr_expect_leq(entry_count(g) - before, 10);
    machine = (typeof(machine)){.boot = 2, .boot_ms = g->n->now_ms};
    rig_restart(g);
    left = left_s(g, SHORT);
    rig_free(g);
    return left;
}

Test(node_checkpoint, without_a_wall_clock_half_of_a_run_counts_and_writes_become_rare)
{
    const int64_t left = left_after_a_power_loss_s();

    cr_expect(left >= SHORT_S - 401 && left <= SHORT_S - 200, "%lld s", (long long)left);
    mutant_on = MUTANT_UNSET_CLOCK_NO_ROUNDS;
    cr_expect_gt(left_after_a_power_loss_s(), SHORT_S - 200);
}

Test(node_checkpoint, a_lease_expires_without_delay)
{
    struct rig *g = leader_with_dates(true);

    for (int i = 0; i < 5; i++) {
        grant(g, 10, 2);
        rig_pass(g, 2100);
        cr_assert_eq(lessor_count(node_lessor(g->n)), 2, "in round %d", i);
    }
    rig_free(g);
}

Test(node_checkpoint, a_member_starts_although_a_full_disk_holds_its_overdue_revocations_up)
{
    struct rig *g = leader_with_dates(true);

    g->n->now_ms += (uint64_t)SHORT_S * 1000;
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

/* --- clocks that differ ----------------------------------------------------------------------- */

enum { SPREAD_MS = 30000, ELECTION_MS = 1000, AGE_MS = 40000 };

static const struct lease_time among_skewed_clocks = {
    .now_ms = AGE_MS, .clocks = {1, 3600000, 1800000000000}, .behind_ms = SPREAD_MS, .election_ms = ELECTION_MS};

Test(node_checkpoint, a_new_date_is_hardly_in_the_future_of_the_earliest_clock)
{
    struct lessor l = {0};
    struct lease_checkpoint c;

    lessor_grant(&l, LONG, LONG_S, 0);
    lessor_review(&l, REVIEW_DATES, &among_skewed_clocks);
    cr_assert(lessor_take_checkpoint(&l, &among_skewed_clocks, &c));
    cr_expect_eq((int64_t)c.left_ms + c.ahead_ms, LONG_S * 1000 - AGE_MS + ELECTION_MS);
    cr_expect_leq(c.ahead_ms + SPREAD_MS, ELECTION_MS + CLOCK_READING_SKEW_MS);
    lessor_deinit(&l);
}

Test(node_checkpoint, a_date_in_the_future_assures_no_more_than_its_checkpoint)
{
    const struct clock_reading date = clock_reading_moved(&among_skewed_clocks.clocks, SPREAD_MS);
    struct lessor l = {0};
    int64_t ttl;

    lessor_grant(&l, LONG, LONG_S, 0);
    lessor_set_row(&l, LONG, LONG_S * 1000 - SPREAD_MS / 2, &date);
    cr_expect_eq(lessor_renew(&l, LONG, AGE_MS, &among_skewed_clocks, &ttl), LEASE_NOT_NOW);
    lessor_deinit(&l);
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

/* The lease is dated, has `left_ms` to live, and its renewal has just arrived. */
static struct rig *renewing_member(struct lease_call *call, uint64_t left_ms)
{
    struct rig *g = leader_with_dates(true);

    grant(g, BRIEF, BRIEF_S);
    node_timeout(g->n, g->n->now_ms + BRIEF_S * 1000 - left_ms);
    rig_settle(g);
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
            struct rig *g = renewing_member(&call, 500);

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
    struct rig *g = renewing_member(&call, 500);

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
        int64_t ttl;
    } rows[] = {{"seconds are left", 2700, 2}, {"less than a second is left", 700, PENDING}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct lease_call call;
        struct rig *g = renewing_member(&call, rows[i].left_ms);
        int64_t ttl;

        hold_up(g, 300);
        cr_expect_eq(renewed_ttl, PENDING, "%s: a short write is awaited", rows[i].name);
        hold_up(g, 200);
        cr_expect_eq(renewed_ttl, rows[i].ttl, "%s", rows[i].name);
        hold_up(g, 2000);
        cr_expect_not(node_lease_renew_now(g->n, BRIEF, &ttl), "%s: the date assures nothing more", rows[i].name);
        node_lease_forget(&call);
        rig_settle(g);
        rig_free(g);
    }
}
