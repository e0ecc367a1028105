/* A member that has just started has not yet announced support for authentication. A change to users then waits, and is
 * rejected only if the announcement does not come. */
#include <criterion/criterion.h>

#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_users, .fini = leak_check, .timeout = 60);

static bool all_know;

static bool knows(void *ctx, uint64_t peer, const char *capability)
{
    (void)ctx, (void)peer;
    return all_know && strcmp(capability, CAPABILITY_USERS) == 0;
}

struct waiter {
    struct node_users_wait wait;
    int answers;
    bool known;
};

static void told(struct node_users_wait *wait, bool known)
{
    struct waiter *w = LIST_ENTRY(wait, struct waiter, wait);

    w->answers++;
    w->known = known;
}

static struct rig *three_members(struct waiter *w)
{
    struct rig *g = rig_new(3);

    all_know = false;
    g->n->o.knows = knows;
    *w = (struct waiter){.wait.done = told};
    cr_assert_not(node_members_know_users(g->n));
    node_await_users(g->n, &w->wait);
    rig_pass(g, 500);
    cr_assert_eq(w->answers, 0);
    return g;
}

Test(node_users, who_says_so_a_little_later_is_waited_for)
{
    struct waiter w;
    struct rig *g = three_members(&w);

    all_know = true;
    rig_settle(g);
    cr_expect_eq(w.answers, 1);
    cr_expect(w.known);
    rig_free(g);
}

Test(node_users, who_never_says_so_does_not)
{
    struct waiter w;
    struct rig *g = three_members(&w);

    cr_expect_leq(node_deadline_ms(g->n), w.wait.deadline_ms);
    rig_pass(g, 5000);
    cr_expect_eq(w.answers, 1);
    cr_expect_not(w.known);
    rig_free(g);
}

Test(node_users, who_goes_away_or_stops_waits_no_more)
{
    struct waiter gone, stopped;
    struct rig *g = three_members(&gone);

    node_users_forget(&gone.wait);
    stopped = (struct waiter){.wait.done = told};
    node_await_users(g->n, &stopped.wait);
    node_stop(g->n);
    cr_expect_eq(gone.answers, 0);
    cr_expect_eq(stopped.answers, 1);
    cr_expect_not(stopped.known);
    rig_free(g);
}
