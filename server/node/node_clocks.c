#include "server/node/node_clocks.h"

#include <stdlib.h>

#include "base/mutant.h"
#include "server/node/node_private.h"

enum { MEASUREMENT_AGE_MS_MAX = 60 * 1000 };

static bool peer_agrees(const struct node *n, uint64_t peer, const struct clock_reading *own)
{
    struct peer_clock theirs;
    int64_t age_ms;

    if (n->o.peer_clock == NULL || !n->o.peer_clock(n->o.ctx, peer, &theirs))
        return false;
    age_ms = (int64_t)(own->uptime_ms - theirs.uptime_ms);
    return age_ms <= MEASUREMENT_AGE_MS_MAX &&
           (uint64_t)llabs((int64_t)(own->unix_ms - theirs.unix_ms) - age_ms) + theirs.error_ms <=
               CLOCK_READING_SKEW_MS;
}

static bool is_agreed(const struct node *n, const struct clock_reading *own)
{
    uint32_t agreeing = 0;

    for (uint32_t i = 0; i < n->conf.voter_count; i++)
        agreeing += n->conf.voters[i] == n->o.member_id || peer_agrees(n, n->conf.voters[i], own);
    return own->unix_ms != 0 && (agreeing > n->conf.voter_count / 2 || MUTANT(CLOCK_UNCHECKED));
}

static struct clock_reading read_clocks(const struct node *n)
{
    return n->o.read_clocks == NULL ? (struct clock_reading){0} : n->o.read_clocks(n->o.ctx);
}

uint64_t node_agreed_unix_ms(struct node *n)
{
    const struct clock_reading own = read_clocks(n);

    return n->status.role == RAFT_LEADER && is_agreed(n, &own) ? own.unix_ms : 0;
}

bool node_is_lone_store(const struct node *n)
{
    return n->o.keeps_ttls && n->alone;
}

/* etcd publishes client URLs, and no incarnation. A database that came from etcd lacks the incarnations of the other orlop
 * members too, but those announce capabilities. */
bool node_has_etcd_member(const struct node *n)
{
    for (const struct member_info *m = n->cluster->members; m < n->cluster->members + n->cluster->member_count; m++)
        if (m->client_url_count > 0 && m->incarnation == 0 && !node_member_knows(n, m->id, CAPABILITY_FAILOVER))
            return !MUTANT(DATED_BESIDE_ETCD);
    return false;
}

struct lease_time node_lease_time(const struct node *n)
{
    struct lease_time t = {.now_ms = node_fresh_ms(n),
                           .clocks = read_clocks(n),
                           .is_lone = node_is_lone_store(n),
                           .election_ms = n->alone ? 0 : n->o.raft.election_ms};

    if (node_has_etcd_member(n) || (!t.is_lone && !is_agreed(n, &t.clocks)))
        t.clocks = (struct clock_reading){0};
    return t;
}
