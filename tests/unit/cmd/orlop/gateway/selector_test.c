/* The selector against three scripted members, in simulated time. */
#include "cmd/orlop/gateway/selector.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

enum { MEMBERS = 3, STEP_MS = 10, OWN = SELECTOR_OWN };

static struct selector selector;
static uint64_t now_ms, due_ms;
static unsigned moves, cuts;
static struct {
    enum probe_result answer; /* PROBE_NONE: it is silent */
    unsigned probes;
} members[MEMBERS];

static void step(void)
{
    const size_t before = selector.selected;

    due_ms = now_ms + selector_step(&selector, now_ms);
    moves += selector.selected != before;
    cr_assert(selector.selected == before || !selector_holds(&selector));
    for (size_t i = 0; i < MEMBERS; i++) {
        struct selector_member *m = &selector.members[i];
        const bool responds = members[i].answer != PROBE_NONE && members[i].answer != PROBE_FAILED;

        members[i].probes += m->must_probe;
        cuts += m->must_cut;
        if (m->must_cut || (m->must_probe && responds && selector_drain_count(&selector, i) > 0))
            m->has_connections = false;
    }
    selector.members[selector.selected].has_connections |= !selector_holds(&selector);
}

static void run(uint64_t ms)
{
    for (const uint64_t until_ms = now_ms + ms; now_ms < until_ms;) {
        now_ms += STEP_MS;
        for (size_t i = 0; i < MEMBERS; i++) {
            if (selector.members[i].is_asked && members[i].answer != PROBE_NONE) {
                selector_probed(&selector, i, members[i].answer);
                due_ms = now_ms;
            }
        }
        if (now_ms >= due_ms)
            step();
    }
}

static void answer(enum probe_result own, enum probe_result second, enum probe_result third)
{
    members[0].answer = own;
    members[1].answer = second;
    members[2].answer = third;
}

static void start(void)
{
    for (size_t i = 0; i < MEMBERS; i++)
        selector.members[i].is_listed = true;
    answer(PROBE_READY, PROBE_READY, PROBE_READY);
    run(20000);
}

TestSuite(selector, .init = start, .fini = leak_check);

Test(selector, other_members_are_left_alone_while_the_own_one_is_ready)
{
    members[1].probes = 0;
    answer(PROBE_READY, PROBE_NONE, PROBE_FAILED);
    run(60000);
    cr_expect(moves == 0 && cuts == 0 && members[1].probes == 0 && !selector_holds(&selector));
}

Test(selector, a_stopped_member_is_left_at_once_and_its_calls_may_finish)
{
    answer(PROBE_FAILED, PROBE_NONE, PROBE_READY);
    selector_lost(&selector, OWN);
    cr_expect(selector_holds(&selector));
    step();
    run(2 * STEP_MS);
    cr_expect(selector.selected == 2 && !selector_holds(&selector));
    run(1200);
    cr_expect_eq(cuts, 0);
}

Test(selector, a_silent_member_is_cut_and_gets_its_clients_back_without_a_cut)
{
    members[OWN].answer = PROBE_NONE;
    run(1400);
    cr_expect(moves == 0 && cuts == 0);
    run(700);
    cr_expect(selector.selected == 1 && cuts == 1);
    run(10000);
    members[OWN].answer = PROBE_READY;
    run(2000);
    cr_expect_eq(selector.selected, 1);
    run(3000);
    cr_expect(selector.selected == OWN && cuts == 1 && !selector.members[1].has_connections);
}

Test(selector, a_member_that_responds_is_drained_and_not_cut)
{
    members[OWN].answer = PROBE_UNREADY;
    run(2000);
    cr_expect(selector.selected == 1 && cuts == 0 && !selector.members[OWN].has_connections);
}

Test(selector, connections_leave_a_faulty_member_at_once_and_a_ready_one_a_few_at_a_time)
{
    members[OWN].answer = PROBE_UNREADY;
    run(2000);
    cr_expect(selector_drain_count(&selector, OWN) >= 1000 && selector_drain_count(&selector, 1) == 0);
    members[OWN].answer = PROBE_READY;
    while (selector.selected != OWN)
        run(STEP_MS);
    cr_expect_eq(selector_drain_count(&selector, 1), 16);
    selector_lost(&selector, 1);
    cr_expect_geq(selector_drain_count(&selector, 1), 1000);
}

/* The own member has connections, and begins to stop. */
static void stop_own(enum probe_result second, enum probe_result third)
{
    selector.members[OWN].has_undrained = true;
    run(500);
    cr_assert(selector.members[OWN].delays_stop);
    answer(PROBE_STOPPING, second, third);
    while (selector.members[OWN].result != PROBE_STOPPING)
        run(STEP_MS);
    run(2 * STEP_MS);
}

Test(selector, a_stopping_member_waits_while_its_connections_leave_a_few_at_a_time)
{
    stop_own(PROBE_FAILED, PROBE_READY);
    cr_expect(selector.selected == 2 && cuts == 0);
    cr_expect_eq(selector_drain_count(&selector, OWN), 8);
    selector.members[2].handshakes = 5;
    cr_expect_eq(selector_drain_count(&selector, OWN), 3);
    selector.members[2].handshakes = 500;
    cr_expect_eq(selector_drain_count(&selector, OWN), 0);
    members[OWN].probes = 0;
    run(5000);
    cr_expect(selector.members[OWN].delays_stop && members[OWN].probes >= 45 && members[OWN].probes <= 50);
    selector.members[OWN].has_undrained = false;
    run(100 + STEP_MS);
    cr_expect_not(selector.members[OWN].delays_stop);
}

Test(selector, a_stopping_member_does_not_wait_if_no_other_is_ready)
{
    static const struct {
        const char *name;
        enum probe_result second, third;
        uint64_t ms;
    } rows[] = {
        {"all stop", PROBE_STOPPING, PROBE_STOPPING, 0},
        {"the others are down", PROBE_FAILED, PROBE_FAILED, 0},
        {"no leader", PROBE_UNREADY, PROBE_STOPPING, 1600},
        {"the others are silent", PROBE_NONE, PROBE_NONE, 1600},
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        start();
        moves = 0;
        stop_own(rows[i].second, rows[i].third);
        cr_expect_eq(selector.members[OWN].delays_stop, rows[i].ms > 0, "%s", rows[i].name);
        run(rows[i].ms);
        cr_expect(!selector.members[OWN].delays_stop && moves == 0 && !selector_holds(&selector), "%s", rows[i].name);
    }
}

Test(selector, the_only_member_and_one_without_connections_are_not_asked_to_wait)
{
    cr_expect_not(selector.members[OWN].delays_stop);
    selector.members[OWN].has_undrained = true;
    selector.members[1].is_listed = selector.members[2].is_listed = false;
    run(1000);
    cr_expect_not(selector.members[OWN].delays_stop);
}

Test(selector, nothing_is_cut_while_no_other_member_is_ready)
{
    answer(PROBE_NONE, PROBE_UNREADY, PROBE_FAILED);
    run(2500);
    cr_expect_eq(moves, 0);
    run(60000);
    cr_expect(selector.selected == 1 && cuts == 0, "new connections get that member's reads and errors");
}

Test(selector, an_election_moves_nobody)
{
    for (uint64_t length_ms = 100; length_ms < 15000; length_ms += 330) {
        answer(PROBE_UNREADY, PROBE_READY, PROBE_NONE);
        run(200);
        answer(PROBE_UNREADY, PROBE_UNREADY, PROBE_NONE);
        run(length_ms);
        cr_assert(!selector_holds(&selector));
        answer(PROBE_UNREADY, PROBE_READY, PROBE_NONE);
        run(200);
        answer(PROBE_READY, PROBE_READY, PROBE_READY);
        run(2000);
    }
    cr_expect(moves == 0 && cuts == 0);
}

Test(selector, a_pause_of_the_whole_host_moves_nobody)
{
    members[OWN].answer = PROBE_NONE;
    run(510);
    now_ms += 60000;
    run(200);
    members[OWN].answer = PROBE_READY;
    run(1000);
    cr_expect(moves == 0 && cuts == 0);
}

Test(selector, a_member_that_leaves_the_list_is_drained)
{
    members[OWN].answer = PROBE_FAILED;
    run(5000);
    cuts = 0;
    selector.members[1].is_listed = false;
    run(2000);
    cr_expect(selector.selected == 2 && cuts == 0 && !selector.members[1].has_connections);
}

Test(selector, after_any_faults_all_connections_reach_a_ready_member_and_the_own_one_if_possible)
{
    struct prng prng;

    prng_init(&prng, 1);
    for (int round = 0; round < 500; round++) {
        for (int fault = 0; fault < 6; fault++) {
            members[prng_below(&prng, MEMBERS)].answer = prng_below(&prng, PROBE_FAILED + 1);
            run(prng_below(&prng, 2500));
        }
        members[prng_below(&prng, MEMBERS)].answer = PROBE_READY;
        run(7000);
        cr_assert_eq(members[selector.selected].answer, PROBE_READY, "round %d", round);
        cr_assert(selector.selected == OWN || members[OWN].answer != PROBE_READY, "round %d", round);
        for (size_t i = 0; i < MEMBERS; i++)
            cr_assert_eq(selector.members[i].has_connections, i == selector.selected, "round %d", round);
    }
}
