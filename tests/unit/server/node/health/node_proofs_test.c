/* When the proofs of an idle follower send their requests to the leader. */
#include <criterion/criterion.h>

#include "admin/health/verdict.h"
#include "server/node/health/node_proofs.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_proofs, .fini = leak_check);

enum { TERM = 2, STEP_MS = 100, RUN_MS = 10 * 60 * 1000 };

static struct {
    bool renewal, messages;
} sent; /* to the leader, in this step */

static void ask(void *ctx, uint64_t to, uint64_t ask_id, enum node_question kind, struct bytes body,
                uint64_t timeout_ms)
{
    rig_ask(ctx, to, ask_id, kind, body, timeout_ms);
    sent.renewal |= kind == ASK_LEASE_RENEW;
    sent.messages |= kind == ASK_LINK_MESSAGES && to == rig_peer(ctx, 0);
}

/* A follower that has applied its leader's first entry. */
static struct rig *follower(void)
{
    struct rig *g = rig_new(3);

    g->n->o.ask = ask;
    rig_append(g, TERM, true);
    rig_settle(g);
    g->n->life = LIFE_READY;
    return g;
}

/* Every request succeeds at the end of the step. */
static void step(struct rig *g)
{
    sent.renewal = sent.messages = false;
    rig_receive(g, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = rig_peer(g, 0), .term = TERM});
    rig_pass(g, STEP_MS);
    while (g->ask_count > 0)
        node_answered(g->n, g->asked[--g->ask_count], 200, (struct bytes){0});
}

Test(node_proofs, renewals_and_link_proofs_rarely_need_two_connections_and_stay_fresh)
{
    struct rig *g = follower();
    unsigned renewals = 0, together = 0;

    for (unsigned ms = 0; ms < RUN_MS; ms += STEP_MS) {
        step(g);
        renewals += sent.renewal;
        together += sent.renewal && sent.messages;
        cr_assert_leq(node_own_proof(g->n, REPORT_LEASES).age_ms, VERDICT_PROOF_AGE_MS);
        cr_assert_leq(node_link_proof(g->n, rig_peer(g, 0), REPORT_DIAL).age_ms, VERDICT_PROOF_AGE_MS);
    }
    cr_expect_geq(renewals, RUN_MS / VERDICT_PROOF_AGE_MS);
    cr_expect_leq(together, renewals / 5);
    rig_free(g);
}
