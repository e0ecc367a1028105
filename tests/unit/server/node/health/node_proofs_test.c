/* When an idle follower repeats its proofs. */
#include <criterion/criterion.h>

#include "admin/health/verdict.h"
#include "server/node/health/node_proofs.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_proofs, .fini = leak_check);

enum { TERM = 2, STEP_MS = 100, RUN_MS = 10 * 60 * 1000 };

static unsigned dials; /* of the leader */
static uint64_t connected_since_ms;
static bool loses_reads;

static uint64_t connected_ms(void *ctx, uint64_t peer)
{
    (void)peer;
    return ((struct rig *)ctx)->n->now_ms - connected_since_ms;
}

static void ask(void *ctx, uint64_t to, uint64_t ask_id, enum node_question kind, struct bytes body,
                uint64_t timeout_ms)
{
    rig_ask(ctx, to, ask_id, kind, body, timeout_ms);
    dials += kind == ASK_LINK_DIAL && to == rig_peer(ctx, 0);
}

/* A follower that has applied its leader's first entry. */
static struct rig *follower(void)
{
    struct rig *g = rig_new(3);

    g->n->o.ask = ask;
    g->n->o.connected_ms = connected_ms;
    rig_append(g, TERM, true);
    rig_settle(g);
    g->n->life = LIFE_READY;
    return g;
}

/* Every request succeeds at the end of the step. */
static void step(struct rig *g)
{
    rig_receive(g, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = rig_peer(g, 0), .term = TERM});
    rig_pass(g, STEP_MS);
    while (g->ask_count > 0)
        node_answered(g->n, g->asked[--g->ask_count], 200, (struct bytes){0});
    if (!loses_reads)
        rig_confirm_read(g, TERM, g->n->status.commit);
}

static unsigned dials_within(struct rig *g, unsigned duration_ms)
{
    dials = 0;
    for (unsigned ms = 0; ms < duration_ms; ms += STEP_MS)
        step(g);
    return dials;
}

Test(node_proofs, a_link_is_proven_every_few_minutes_and_when_something_has_changed)
{
    struct rig *g = follower();

    cr_expect_eq(dials_within(g, RUN_MS), 3, "%u", dials);
    cr_expect_leq(node_own_proof(g->n, REPORT_LEASES).age_ms, VERDICT_PROOF_AGE_MS);
    connected_since_ms = g->n->now_ms;
    cr_expect_eq(dials_within(g, 20000), 1, "after a reconnection");
    node_prove_again(g->n);
    cr_expect_eq(dials_within(g, STEP_MS), 1, "for doctor");
    loses_reads = true;
    cr_expect_geq(dials_within(g, 20000), 2, "while reads fail");
    rig_free(g);
}

Test(node_proofs, they_stay_fresh_while_a_dashboard_is_open)
{
    struct rig *g = follower();

    for (unsigned ms = 0; ms < RUN_MS; ms += 2000) {
        node_keep_proofs_fresh(g->n);
        cr_assert_leq(dials_within(g, 2000), 1);
        cr_assert_leq(node_link_proof(g->n, rig_peer(g, 0), REPORT_DIAL).age_ms, VERDICT_PROOF_AGE_MS);
    }
    rig_free(g);
}
