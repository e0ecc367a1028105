/* Single faults in the healed cluster, where their outcome is known: a false reset must start no election, and a member
 * that restarts under another member's name must not get that name. */
#include <string.h>

#include "tests/sim/cluster_sim.h"

enum {
    FAST_DELAY_US = 1500, /* with such a mean, no probe of the leader outlasts the grace period */
    RESET_US = 300000,
    MISNAMED_US = 1000000,
};

enum { AFTER_RESET, AFTER_MISNAMED };

static uint64_t count_early_elections(const struct cs *s)
{
    uint64_t count = 0;

    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        struct raft_status st = {0};

        if (m->up)
            node_raft_status(m->node, &st);
        count += st.early_campaigns;
    }
    return count;
}

static bool is_steady(const struct cs_member *m)
{
    return m->up && m->ready && !m->closing && !m->gone && !m->damaged && !m->rotten;
}

/* All followers suspect that the leader is down, although their links work. */
void cs_calm_start(struct cs *s)
{
    const struct cs_member *leader = cs_leader(s);
    const bool resets = s->options.delay_us <= FAST_DELAY_US && is_steady(leader);
    struct cs_event *e = cs_schedule(s, CS_CALM, resets ? RESET_US : 0, NULL);

    e->status = AFTER_RESET;
    e->from = leader->place;
    e->life = leader->life;
    e->number = count_early_elections(s);
    for (uint32_t i = 0; i < s->member_count && resets; i++)
        cs_net_reset(&s->members[i], leader);
}

static bool misname_follower(struct cs *s, const struct cs_member *leader)
{
    for (struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        if (m == leader || !is_steady(m) || cluster_info_member(node_cluster(leader->node), m->id) == NULL)
            continue;
        cs_cover(s, CS_COVER_AUTO_MISNAMED);
        cs_member_stop(m);
        m->join.wrong_name = leader->name;
        cs_member_start(m);
        return true;
    }
    return false;
}

static void check_names(const struct cs_member *m)
{
    const struct cluster_info *c = node_cluster(m->node);

    for (size_t i = 0; i < c->member_count; i++)
        for (size_t k = 0; k < i; k++)
            CS_CHECK(m->sim, "J13 one name",
                     c->members[i].name[0] == '\0' || strcmp(c->members[i].name, c->members[k].name) != 0,
                     "two members are named %s", c->members[i].name);
}

void cs_calm_event(struct cs *s, const struct cs_event *e)
{
    const struct cs_member *leader = &s->members[e->from];
    struct cs_event *next;

    s->finished = true;
    if (leader->life != e->life || !is_steady(leader))
        return;
    if (e->status == AFTER_MISNAMED) {
        check_names(leader);
        return;
    }
    CS_CHECK(s, "R14 deposed", count_early_elections(s) <= e->number, "a false reset has deposed %s", leader->name);
    if (s->options.auto_join_ms == 0 || !misname_follower(s, leader))
        return;
    s->finished = false;
    next = cs_schedule(s, CS_CALM, MISNAMED_US, NULL);
    next->status = AFTER_MISNAMED;
    next->from = e->from;
    next->life = e->life;
}
