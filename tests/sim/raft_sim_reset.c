/* Connection resets: members are told that a peer seems down, truly or not.
 *
 * Most seeds mix them with all other faults, and only safety is checked. In a calm seed they are the
 * only fault, and come one at a time, so each outcome is known: a false reset changes no term (F1),
 * and a crashed leader is replaced in one election, well before the election timeout (F2). */
#include "tests/sim/raft_sim.h"

#include <string.h>

enum {
    NOTICE_US = 40000,  /* members notice a reset at different times, so that their turns overlap */
    OUTAGE_US = 300000, /* well below the election timeout of a calm seed */
    FAILOVER_US = 600000,
    CALM_PERIOD_US = 2000000,
};

enum reset { RESET_LINKS_WORK, RESET_MINORITY_CUT, RESET_ALL_CUT, RESET_CRASH, RESET_KINDS };

static uint32_t draw(struct sim *sim, uint32_t bound)
{
    return tape_draw(&sim->tape, TAPE_FAULT, bound);
}

/* A reset arrives after what was sent on the connection. */
static void tell(struct sim_member *m, const struct sim_member *about, uint64_t delay_us)
{
    struct sim *sim = m->sim;
    const uint64_t last_us = sim->link_last_us[about->id - 1][m->id - 1];

    if (m->up && m != about)
        sim_schedule(sim, EVENT_PEER_DOWN, (last_us > sim->now_us ? last_us - sim->now_us : 0) + 1 + delay_us, m)
            ->number = about->id;
}

void sim_reset_tell_all(struct sim_member *about)
{
    struct sim *sim = about->sim;

    for (size_t i = 0; i < SIM_MEMBERS_MAX && sim->options.reset_ms != 0; i++)
        if (sim->members[i].up)
            tell(&sim->members[i], about, draw(sim, NOTICE_US));
}

void sim_reset_deliver(struct sim_member *m, uint64_t peer)
{
    if (peer == m->status.leader && m->suspects_ms == 0)
        m->suspects_ms = sim_member_ms(m);
    sim_member_step(m, &(struct raft_event){.type = RAFT_PEER_DOWN, .peer = peer});
}

static void cut_link(struct sim *sim, size_t from, size_t to, uint64_t for_us)
{
    sim->reset_until_us[from][to] = sim->now_us + for_us;
}

/* As a firewall: in one direction or both. */
static void cut_followers(struct sim_member *l, uint32_t count, uint64_t for_us)
{
    struct sim *sim = l->sim;
    const uint32_t first = draw(sim, SIM_LIVE_MAX), directions = 1 + draw(sim, 3);

    for (size_t k = 0; k < SIM_MEMBERS_MAX && count > 0; k++) {
        const size_t i = (first + k) % SIM_MEMBERS_MAX;

        if (!sim->members[i].up || &sim->members[i] == l)
            continue;
        if ((directions & 1) != 0)
            cut_link(sim, i, l->id - 1, for_us);
        if ((directions & 2) != 0)
            cut_link(sim, l->id - 1, i, for_us);
        tell(&sim->members[i], l, draw(sim, NOTICE_US));
        count--;
    }
}

/* As a proxy between all members that restarts. The links come back in any order. */
static void cut_all(struct sim *sim)
{
    for (size_t a = 0; a < SIM_MEMBERS_MAX; a++)
        for (size_t b = 0; b < SIM_MEMBERS_MAX; b++)
            if (sim->members[a].up && sim->members[b].up) {
                cut_link(sim, a, b, NOTICE_US + draw(sim, OUTAGE_US));
                tell(&sim->members[a], &sim->members[b], draw(sim, NOTICE_US / 2));
            }
}

static void crash(struct sim_member *m)
{
    sim_member_crash(m);
    sim_reset_tell_all(m);
    sim_schedule(m->sim, EVENT_START, 1000 + draw(m->sim, draw(m->sim, 2) == 0 ? NOTICE_US : FAILOVER_US), m);
}

/* With five voters, sometimes together with the follower whose turn comes first. */
static void crash_leader(struct sim_member *l)
{
    struct sim *sim = l->sim;

    sim->calm.crashed_us = sim->now_us;
    crash(l);
    if (sim->options.members >= 5 && draw(sim, 2) == 1)
        crash(sim_member(sim, l->id == 1 ? 2 : 1));
}

static void check_outcome(struct sim *sim, const struct sim_member *l)
{
    const uint64_t term = l == NULL ? 0 : l->status.term, before = sim->calm.term;

    if (sim->calm.crashed_us == 0) {
        SIM_CHECK(sim, "F1 deposed", term == before, "a false reset ended term %" PRIu64, before);
        return;
    }
    SIM_CHECK(sim, "F2 failover", term == before + 1, "term %" PRIu64 " follows the crash in term %" PRIu64, term,
              before);
    SIM_CHECK(sim, "F2 failover", sim->checks.terms[term].elected_us < sim->calm.crashed_us + FAILOVER_US,
              "the election took %" PRIu64 " us", sim->checks.terms[term].elected_us - sim->calm.crashed_us);
    sim_cover(sim, COVER_FAILOVERS);
}

static bool all_follow(const struct sim *sim, const struct sim_member *l)
{
    for (uint32_t i = 0; i < sim->options.members; i++)
        if (!sim->members[i].up || sim->members[i].status.leader != l->id ||
            sim->members[i].told_conf.voter_count != sim->options.members)
            return false;
    return true;
}

static void calm_reset(struct sim *sim, struct sim_member *l)
{
    if (sim->calm.term != 0)
        check_outcome(sim, l);
    memset(&sim->calm, 0, sizeof sim->calm);
    if (l == NULL || !all_follow(sim, l))
        return;
    sim->calm.term = l->status.term;
    switch ((enum reset)draw(sim, RESET_KINDS)) {
    case RESET_LINKS_WORK:
        sim_reset_tell_all(l);
        break;
    case RESET_MINORITY_CUT:
        cut_followers(l, sim->options.members / 2, OUTAGE_US);
        break;
    case RESET_ALL_CUT:
        cut_all(sim);
        break;
    default:
        crash_leader(l);
        break;
    }
}

void sim_reset(struct sim *sim)
{
    struct sim_member *l = sim_leader(sim);
    const struct sim_options *o = &sim->options;

    if (sim->healing)
        return;
    sim_schedule(sim, EVENT_RESET,
                 o->calm ? CALM_PERIOD_US : 1000 + tape_exponential(&sim->tape, TAPE_FAULT, o->reset_ms * 1000), NULL);
    sim_cover(sim, COVER_RESETS);
    SIM_TRACE(sim, "reset");
    if (o->calm)
        calm_reset(sim, l);
    else if (l != NULL)
        cut_followers(l, draw(sim, SIM_LIVE_MAX + 1), draw(sim, 2) * draw(sim, o->election_ms * 1000));
}
