/* The liveness mode: one kind of fault stays (cluster_sim_lasting.c), and the cluster must work all the same.
 *
 * The fault leaves a core: a quorum of members that run, reach each other, and have disks that finish their writes.
 * A probe proposes a put on one of them at every tick, and never waits for the result.
 *
 *   LV4  again and again, a new revision is applied on the whole core within the bound
 *   LV5  the term stays where the fault gives no reason for an election
 *   LV6  every member of the core becomes ready for clients
 *
 * A leader outside the core keeps its term while it reaches a quorum. The members that it does not reach are then exempt.
 *
 * The bound follows from the slowest disk and link of the core. An election can end in a tie, so the bound allows for
 * several. Time in which all members are paused does not count. */
#include "base/min.h"
#include "tests/sim/cluster_sim.h"

enum {
    TICK_US = 200000,
    SETTLE_US = 2000000, /* what is left of the passing faults ends within it */
    SETTLE_MAX_US = 45000000,
    FAST_US = 3000, /* a mean delay of disks and links that the bound need not count */
    ELECTIONS_MAX = 8,
    /* Of a write: behind the fsync under way, its own, and the same before it is applied. Of a member
     * that has just started, the same for its term and a rejected probe. */
    SYNCS_PER_COMMIT = 8,
    TRIPS_PER_COMMIT = 4,
    SYNCS_PER_ELECTION = 2,
    TRIPS_PER_ELECTION = 2,
    WITNESS_CALLS = 4,  /* a probe under way, a read, a claim that finds a newer record, and another */
    SLACK_US = 1500000, /* ticks, heartbeats, and a restart on a snapshot */
};

void cs_live_options(struct cs *s)
{
    static const uint8_t counts[] = {3, 3, 3, 5, 5, 4, 7};
    struct cs_options *o = &s->options;

    o->members = counts[tape_draw(&s->tape, TAPE_OPTIONS, ARRAY_LEN(counts))];
    /* These change who the members are, refuse puts, or outlast the phase of the passing faults. */
    o->conf_ms = o->loss_ms = o->rot_ms = o->auto_join_ms = o->format_held = 0;
    o->quota_bytes = o->users = o->stall = o->reorder = 0;
    o->auto_restore = false;
    o->disk_us = (uint32_t)min_u64(o->disk_us, FAST_US);
    o->delay_us = (uint32_t)min_u64(o->delay_us, FAST_US);
    o->think_ms += 1000;
    o->value_max = (uint32_t)min_u64(o->value_max, 100);
    cs_lasting_draw(s);
}

static bool in_core(const struct cs *s, uint32_t place)
{
    return (s->live.core >> place & 1) != 0;
}

/* With the witness's vote, either of two members is the whole core. NULL: nobody leads so. */
static struct cs_member *lone_leader(struct cs *s)
{
    struct cs_member *leader = cs_leader(s);

    return leader != NULL && cs_witness_is_claimed_by(leader) ? leader : NULL;
}

static uint64_t bound_us(const struct cs *s)
{
    uint64_t sync = 0, trip = 0, commit;

    for (uint32_t i = 0; i < s->member_count; i++) {
        sync = s->members[i].sync_us > sync ? s->members[i].sync_us : sync;
        for (uint32_t k = 0; k < s->member_count; k++)
            trip = 2 * s->live.link_us[i][k] > trip ? 2 * s->live.link_us[i][k] : trip;
    }
    commit = SLACK_US + WITNESS_CALLS * 2 * s->witness.distance_us + SYNCS_PER_COMMIT * sync + TRIPS_PER_COMMIT * trip;
    if (s->live.kept_term != 0 && s->live.killed == NULL)
        return commit;
    return commit + ELECTIONS_MAX * (2000 * CS_ELECTION_MS + SYNCS_PER_ELECTION * sync + TRIPS_PER_ELECTION * trip);
}

/* --- the probe ---------------------------------------------------------------------------------------------------- */

static void probe_done(struct node_request *r, enum status status, struct bytes reply)
{
    (void)status, (void)reply;
    r->done = NULL;
}

static void forget_probe(struct cs_member *m)
{
    struct node_request *r = &m->sim->live.probes[m->place];

    if (r->done != NULL)
        node_forget(m->node, r);
    r->done = NULL;
}

void cs_live_forget(struct cs_member *m)
{
    if (!m->sim->liveness)
        return;
    forget_probe(m);
    cs_verdict_forget(m);
}

static void probe(struct cs *s)
{
    struct cs_member *m;
    struct node_request *r;

    do
        m = &s->members[s->live.probed++ % s->member_count];
    while (!in_core(s, m->place));
    m = lone_leader(s) ?: m;
    if (!m->up || m->closing || m->paused_until_us > s->now_us)
        return;
    forget_probe(m);
    r = &s->live.probes[m->place];
    *r = (struct node_request){.done = probe_done};
    if (cs_load_put(m, r) != STATUS_OK)
        r->done = NULL;
    cs_member_touch(m);
}

/* --- the checks --------------------------------------------------------------------------------------------------- */

static bool reaches(const struct cs *s, uint32_t a, uint32_t b)
{
    const enum cs_link_fault fault = s->live.link_fault[a][b];

    return !s->cut[a][b] && !s->cut[b][a] && (fault == CS_LINK_SOUND || fault == CS_LINK_NO_DIAL);
}

static bool must_work(struct cs *s, const struct cs_member *m)
{
    const struct cs_member *leader = cs_leader(s);
    uint32_t reached = 0;

    if (lone_leader(s) != NULL)
        return m == leader;
    if (leader == NULL || !in_core(s, m->place) || reaches(s, leader->place, m->place))
        return in_core(s, m->place);
    for (uint32_t i = 0; i < s->member_count; i++)
        reached += reaches(s, leader->place, i);
    return reached <= s->member_count / 2;
}

/* NULL: none is. */
static const struct cs_member *find_behind(struct cs *s)
{
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (must_work(s, m) && (!m->up || kv_view_revision(node_view(m->node)) < s->live.target_rev))
            return m;
    return NULL;
}

/* True: the core has just reached its target. */
static bool check_commits(struct cs *s)
{
    struct cs_live *l = &s->live;
    const struct cs_member *behind = find_behind(s);

    CS_CHECK(s, "LV4 commits", s->now_us <= l->target_us + bound_us(s),
             "%s has not applied revision %" PRId64 " within %" PRIu64 " ms",
             behind == NULL ? "the core" : behind->name, l->target_rev, bound_us(s) / 1000);
    if (behind != NULL)
        return false;
    cs_cover(s, CS_COVER_LIVE_COMMITS);
    l->target_rev = s->model.rev + 1;
    l->target_us = l->paused_us > s->now_us ? l->paused_us : s->now_us;
    return true;
}

static void check_term(struct cs *s)
{
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        struct raft_status st = {0};

        if (m->up)
            node_raft_status(m->node, &st);
        CS_CHECK(s, "LV5 leader stays", s->live.kept_term == 0 || st.term <= s->live.kept_term,
                 "%s is in term %" PRIu64 ", and nothing was wrong with the leader of term %" PRIu64, m->name, st.term,
                 s->live.kept_term);
    }
}

/* It takes an election, the member's own entry, and one for the cluster's version. */
static bool check_ready(struct cs *s)
{
    const uint64_t limit_us = 3 * bound_us(s);
    bool all = true;

    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        if (!must_work(s, m) || (m->up && m->ready))
            continue;
        CS_CHECK(s, "LV6 ready",
                 !m->up || s->now_us <= m->started_us + limit_us || s->now_us <= s->live.began_us + limit_us,
                 "%s is not ready %" PRIu64 " ms after its start", m->name, (s->now_us - m->started_us) / 1000);
        all = false;
    }
    return all;
}

/* --- the phases --------------------------------------------------------------------------------------------------- */

static bool is_settled(struct cs *s)
{
    const struct cs_member *leader = cs_leader(s);

    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        struct raft_status st;

        if (leader == NULL || !cs_member_serves(m))
            return false;
        node_raft_status(m->node, &st);
        if (st.leader != leader->id || st.transferee != 0 ||
            kv_view_applied_index(node_view(m->node)) + 2 < s->model.commit_count)
            return false;
    }
    return cs_witness_stands_by(s);
}

static void begin(struct cs *s)
{
    struct cs_live *l = &s->live;

    if (cs_lasting_needs_leader(s) && (s->now_us < s->faults_end_us + SETTLE_US || !is_settled(s))) {
        CS_CHECK(s, "LV1 heals", s->now_us < s->faults_end_us + SETTLE_MAX_US, "no steady leader without faults");
        return;
    }
    l->under_way = true;
    l->end_us += s->now_us - s->faults_end_us;
    l->core = (1u << s->member_count) - 1;
    l->target_rev = s->model.rev + 1;
    l->target_us = s->now_us;
    cs_lasting_begin(s);
    cs_schedule(s, CS_VERDICT, 0, NULL);
    CS_TRACE(s, "-- lasting fault %u: core %x, victims %x, bound %" PRIu64 " ms", l->kind, l->core, l->victims,
             bound_us(s) / 1000);
}

static bool is_over(struct cs *s)
{
    const bool reached = check_commits(s), ready = check_ready(s), done = cs_lasting_is_done(s, bound_us(s));

    check_term(s);
    if (s->now_us < s->live.end_us)
        return false;
    cs_services_end(s);
    return reached && ready && done;
}

void cs_live_event(struct cs *s)
{
    if (!s->live.under_way) {
        begin(s);
    } else if ((s->live.killed != NULL || is_over(s)) && !cs_verdict_trial_goes_on(s, bound_us(s))) {
        s->live.under_way = false;
        cs_lasting_end(s);
        cs_verdict_calm(s);
        CS_TRACE(s, "-- the lasting fault ends");
        cs_heal_within(s, s->now_us);
        return;
    } else if (s->live.core != 0 && s->live.killed == NULL) {
        probe(s);
    }
    cs_schedule(s, CS_LIVE, TICK_US, NULL);
}

void cs_live_start(struct cs *s)
{
    for (struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (!m->up)
            cs_schedule(s, CS_START, 0, m);
    cs_live_event(s);
}
