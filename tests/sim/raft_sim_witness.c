/* The witness mode: clusters that have two voters and a witness for most of the time. Beside all other checks:
 *
 *   W1  the witness votes once per term, in ascending terms, and only for a member whose own vote is durable
 *   W2  a leader counts the witness only while the newest record is its claim
 *   W3  a release covers everything that the owner has committed without the other voter */
#include "tests/sim/raft_sim.h"

enum { UPKEEP_MS = 300 };

static void check_claim(const struct sim_member *m)
{
    SIM_CHECK(m->sim, "W2 claim",
              !m->up || !m->status.witness.claimed ||
                  witness_model_is_claimed(&m->sim->witness, m->told_conf.witness, m->id, m->status.term),
              "leader %" PRIu64 " of term %" PRIu64 " counts a witness that it has not claimed", m->id, m->status.term);
}

void sim_witness_stepped(struct sim_member *m, const struct witness_call *call)
{
    struct sim *sim = m->sim;
    size_t flight;

    check_claim(m);
    if (call == NULL)
        return;
    if (call->op == WITNESS_WRITE)
        SIM_CHECK(sim, "W1 vote", m->disk.hard_state.term >= call->record.term,
                  "member %" PRIu64 " claims term %" PRIu64 ", which is not on its disk", m->id, call->record.term);
    if (call->op == WITNESS_WRITE)
        SIM_CHECK(sim, "W3 release", call->record.index >= m->status.commit,
                  "leader %" PRIu64 " releases at %" PRIu64 ", and has committed %" PRIu64, m->id, call->record.index,
                  m->status.commit);
    flight = witness_model_call(&sim->witness, &sim->tape, call, !sim->healing);
    sim_schedule(sim, EVENT_WITNESS_LANDS, sim->witness.flights[flight].effect_us, NULL)->number = flight;
    sim_schedule(sim, EVENT_WITNESSED, sim->witness.flights[flight].response_us, m)->number = flight;
}

void sim_witness_land(struct sim *sim, size_t flight)
{
    const struct witness_call call = sim->witness.flights[flight].call;
    const struct witness_record before = witness_model_find(&sim->witness, call.witness)->newest, now = call.record;

    if (!witness_model_land(&sim->witness, flight))
        return;
    sim_cover(sim, now.index == WITNESS_CLAIMED ? COVER_WITNESS_CLAIMS : COVER_WITNESS_RELEASES);
    SIM_TRACE(sim, "witness %" PRIu64 ": %" PRIu64 " at %" PRIu64 "^%" PRId64, call.witness, now.owner, now.term,
              (int64_t)now.index);
    SIM_CHECK(sim, "W1 vote", now.term > before.term || (now.term == before.term && now.owner == before.owner),
              "the witness votes for %" PRIu64 " in term %" PRIu64 ", after %" PRIu64 " in term %" PRIu64, now.owner,
              now.term, before.owner, before.term);
    if (before.owner != 0)
        check_claim(sim_member(sim, before.owner));
}

void sim_witness_respond(struct sim_member *m, size_t flight)
{
    const struct witness_result result = m->sim->witness.flights[flight].result;

    sim_member_step(m, &(struct raft_event){.type = RAFT_WITNESSED, .witnessed = &result});
}

/* Also replaces a witness that works, and without asking whether both voters run: safety must not depend on that. */
static void steer(struct sim *sim, struct sim_member *leader)
{
    const struct raft_conf *c = &leader->state.conf;
    const uint32_t roll = tape_draw(&sim->tape, TAPE_LOAD, 32);
    const uint64_t id = sim->witness.witness_count + 1;

    if (c->voter_count > 2 && roll >= 16) {
        (void)sim_propose(leader, RAFT_ENTRY_CONF_CHANGE, CONF_REMOVE, c->voters[roll % c->voter_count], 0);
    } else if (c->voter_count == 2 && (c->witness == 0 || leader->status.witness.state == WITNESS_LOST || roll == 31)) {
        witness_model_create(&sim->witness, id);
        (void)sim_propose(leader, RAFT_ENTRY_CONF_CHANGE, CONF_WITNESS, id, 0);
    }
}

void sim_witness_upkeep(struct sim *sim)
{
    struct sim_member *leader = sim_leader(sim);

    if (sim->healing)
        return;
    sim_schedule(sim, EVENT_WITNESS_UPKEEP, (uint64_t)UPKEEP_MS * 1000, NULL);
    if (tape_draw(&sim->tape, TAPE_FAULT, sim->witness.empty_ms / UPKEEP_MS) == 1) {
        SIM_TRACE(sim, "the witness is emptied");
        witness_model_empty(&sim->witness);
    }
    if (leader != NULL && leader->paused_until_us <= sim->now_us)
        steer(sim, leader);
}
