/* The witness mode: clusters that have two voters and a witness for most of the time. Beside all other checks:
 *
 *   W1  the witness votes once per term, in ascending terms, and only for a member whose own vote is durable
 *   W2  a leader counts the witness only while the newest record is its claim
 *   W3  a release covers everything that the owner has committed without the other voter
 *   W4  a leader that learns that its claim is revoked no longer counts it
 *   W5  a member that is stopping does not claim
 *
 * A disk that is rolled back must break none of the other checks, if the other voter has every committed entry, and
 * there was no commit and no election since its last pulse. */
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
    SIM_CHECK(sim, "W5 stopping", !m->stopping || call->op != WITNESS_WRITE || call->record.index != WITNESS_CLAIMED,
              "member %" PRIu64 " claims while it stops", m->id);
    m->witness_awaited_ms = UINT64_MAX;
    flight = witness_model_call(&sim->witness, &sim->tape, m->id, call, !sim->healing);
    sim_schedule(sim, EVENT_WITNESS_LANDS, sim->witness.flights[flight].effect_us, NULL)->number = flight;
    sim_schedule(sim, EVENT_WITNESSED, sim->witness.flights[flight].response_us, m)->number = flight;
}

void sim_witness_land(struct sim *sim, size_t flight)
{
    const struct witness_call call = sim->witness.flights[flight].call;
    const struct model_witness *at = witness_model_find(&sim->witness, call.witness);
    const struct witness_record before = at == NULL ? call.record : at->newest, now = call.record;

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
    const struct witness_flight f = m->sim->witness.flights[flight];

    m->witness_awaited_ms = sim_member_ms(m);
    sim_member_step(m, &(struct raft_event){.type = RAFT_WITNESSED, .witnessed = &f.result});
    if (!f.result.revoked || f.call.witness != m->told_conf.witness)
        return;
    sim_cover(m->sim, COVER_WITNESS_REVOKED);
    SIM_CHECK(m->sim, "W4 revoked", !m->status.witness.claimed, "leader %" PRIu64 " counts a revoked claim", m->id);
}

/* --- whole machines --- */

static void restart(struct sim_member *m, uint64_t delay_us)
{
    sim_member_crash(m);
    sim_reset_tell_all(m);
    sim_schedule(m->sim, EVENT_START, delay_us, m);
}

static void take_image(struct sim_member *m)
{
    struct sim_image *image = &m->sim->image;

    image->member = m->id;
    sim_log_copy(&image->log, &m->disk.log);
    image->hard_state = m->disk.hard_state;
    image->applied = m->disk.applied;
}

static bool pulse_is_under_way(const struct witness_model *w)
{
    for (size_t i = 0; i < w->flight_count; i++)
        if (!w->flights[i].landed && w->flights[i].call.pulse.term != 0)
            return true;
    return false;
}

static bool has_settled_conf(const struct sim_member *m, uint64_t witness)
{
    for (size_t i = 0; i < m->issued.count; i++)
        if (m->issued.items[i].entry.type != RAFT_ENTRY_NORMAL &&
            m->issued.items[i].entry.index > m->sim->image.applied.index)
            return false;
    return m->disk.applied.conf.witness == witness;
}

static bool may_roll_back(const struct sim_member *m, const struct sim_member *other)
{
    const struct sim *sim = m->sim;
    const struct sim_checks *c = &sim->checks;
    const uint64_t witness = sim->image.applied.conf.witness, term = c->committed[c->committed_count - 1].term;

    return has_settled_conf(m, witness) && has_settled_conf(other, witness) && m->status.term == term &&
           other->status.term == term && sim_log_term(&other->disk.log, c->committed_count) == term &&
           !pulse_is_under_way(&sim->witness);
}

/* Both lose power, and the old disk boots first. The network forgets what that member has sent. */
static void roll_back(struct sim *sim)
{
    const struct sim_image *image = &sim->image;
    const uint64_t *voters = image->applied.conf.voters, last = sim->checks.committed_count;
    struct sim_member *m = sim_member(sim, image->member), *other = sim_member(sim, voters[voters[0] == m->id]);

    if (!m->up || !other->up || !may_roll_back(m, other))
        return;
    SIM_TRACE(sim, "%" PRIu64 " is rolled back to entry %" PRIu64, m->id, sim_log_last(&image->log));
    sim_cover(sim, COVER_WITNESS_ROLLBACKS);
    restart(m, 1000);
    restart(other, 1000 + tape_draw(&sim->tape, TAPE_FAULT, 5000 * sim->options.election_ms));
    sim_log_copy(&m->disk.log, &image->log);
    m->disk.hard_state = m->disk.cached = image->hard_state;
    m->disk.applied = image->applied;
    sim->checks.vote_count[m->id - 1] = 0;
    sim->forgotten_us = sim->now_us;
    *witness_model_pulse(&sim->witness, other->id) =
        (struct witness_pulse){sim->checks.committed[last - 1].term, last, sim->now_us};
}

static void upset_machines(struct sim *sim)
{
    const uint32_t roll = tape_draw(&sim->tape, TAPE_FAULT, 32);
    struct sim_member *m = &sim->members[tape_draw(&sim->tape, TAPE_FAULT, SIM_LIVE_MAX)];
    const struct raft_conf *conf = &m->disk.applied.conf;

    if (roll >= 28 && sim->image.member != 0) {
        roll_back(sim);
    } else if (roll >= 24 && m->up && conf->witness != 0 && sim_conf_has(conf->voters, conf->voter_count, m->id)) {
        take_image(m);
    } else if (roll >= 20 && m->up && m->paused_until_us <= sim->now_us) {
        m->stopping = true;
        sim_member_step(m, &(struct raft_event){.type = RAFT_STOPPING});
    }
}

/* --- upkeep --- */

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
    struct sim_member *leader;

    for (struct sim_member *m = sim->members; m < sim->members + SIM_MEMBERS_MAX; m++)
        if (m->up && m->stopping)
            restart(m, 1000);
    if (sim->healing)
        return;
    sim_schedule(sim, EVENT_WITNESS_UPKEEP, (uint64_t)UPKEEP_MS * 1000, NULL);
    if (tape_draw(&sim->tape, TAPE_FAULT, sim->witness.fault_ms / UPKEEP_MS) == 1) {
        const char *what = witness_model_fault(&sim->witness, &sim->tape);

        SIM_TRACE(sim, "the witness %s", what);
    }
    if (sim->options.crash_ms != 0)
        upset_machines(sim);
    leader = sim_leader(sim);
    if (leader != NULL && leader->paused_until_us <= sim->now_us)
        steer(sim, leader);
}
