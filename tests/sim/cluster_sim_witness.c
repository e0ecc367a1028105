/* The witness mode: the cluster starts with two members, and every member runs with a witness. Whenever it heals with two
 * voters, both must find the witness ready, and writes must need both again.
 *
 *   W4  a leader that learns that its claim is revoked no longer counts it
 *   W6  a member whose share is not mounted does not replace a witness that works */
#include "server/node/witness/node_witness.h"
#include "tests/sim/cluster_sim.h"

static void schedule_fault(struct cs *s)
{
    if (s->witness.fault_ms != 0)
        cs_schedule(s, CS_WITNESS_FAULT, 2000 * tape_exponential(&s->tape, TAPE_FAULT, s->witness.fault_ms), NULL);
}

void cs_witness_options(struct cs *s)
{
    s->options.members = 2;
    witness_model_draw(&s->witness, &s->tape);
    if (s->image_use != SEEDS_NO_IMAGES)
        s->witness.fault_ms = 0; /* an emptied witness has no pulses */
    schedule_fault(s);
}

void cs_witness_call(void *ctx, const struct witness_call *call)
{
    struct cs_member *m = ctx;
    struct cs *s = m->sim;
    const size_t flight = witness_model_call(&s->witness, &s->tape, m->id, call, !s->healing);
    const struct model_witness *old = witness_model_find(&s->witness, m->witness);

    CS_CHECK(s, "W6 unmounted",
             call->op != WITNESS_CREATE || s->witness.unmounted != m->id || old == NULL || old->lost || old->ahead ||
                 old->newest.term > node_term(m->node),
             "%s replaces the witness with one that only it can see", m->name);
    if (call->op == WITNESS_WRITE && m->outdated)
        cs_image_claims(m);
    if (call->op == WITNESS_READ || call->op == WITNESS_WRITE)
        m->witness = call->witness;
    cs_schedule(s, CS_WITNESS_LANDS, s->witness.flights[flight].effect_us, NULL)->number = flight;
    cs_schedule(s, CS_WITNESSED, s->witness.flights[flight].response_us, m)->number = flight;
}

void cs_witness_event(struct cs *s, const struct cs_event *e)
{
    if (e->kind == CS_WITNESS_LANDS && witness_model_land(&s->witness, (size_t)e->number))
        cs_cover(s, CS_COVER_WITNESS_RECORDS);
    if (e->kind == CS_WITNESS_FAULT && !s->healing) {
        const char *what = witness_model_fault(&s->witness, &s->tape);

        CS_TRACE(s, "the witness %s", what);
        schedule_fault(s);
    }
}

void cs_witness_respond(struct cs_member *m, const struct cs_event *e)
{
    const struct witness_flight f = m->sim->witness.flights[e->number];
    const bool revoked = f.result.revoked && f.call.witness == m->witness;

    node_witnessed(m->node, cs_member_ms(m), &f.result, "simulated fault");
    CS_CHECK(m->sim, "W4 revoked", !revoked || !cs_witness_is_claimed_by(m), "%s counts a revoked claim", m->name);
}

bool cs_witness_is_claimed_by(const struct cs_member *m)
{
    struct raft_status st;

    node_raft_status(m->node, &st);
    return st.witness.claimed;
}

static bool stands_by_for(const struct cs_member *m)
{
    const struct witness_model *w = &m->sim->witness;
    const struct model_witness *at;
    struct raft_status st;

    node_raft_status(m->node, &st);
    at = witness_model_find(w, m->witness);
    return node_witness_problem(m->node) == NULL && !st.witness.one_copy && at != NULL && !at->lost &&
           (node_term(m->node) > at->newest.term ||
            (node_term(m->node) == at->newest.term && st.applied >= at->newest.index));
}

bool cs_witness_stands_by(struct cs *s)
{
    for (size_t i = 0; i < s->witness.flight_count; i++)
        if (s->witness.flights[i].call.op != WITNESS_READ && !s->witness.flights[i].landed)
            return false;
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (m->up && !m->gone && node_needs_witness(m->node) && !stands_by_for(m))
            return false;
    return true;
}
