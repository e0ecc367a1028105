/* Early elections: a follower replaces a leader whose process seems to have exited, without waiting
 * for the election timeout.
 *
 *              RAFT_PEER_DOWN           grace period, and its turn           a quorum would vote
 *   following ---------------> probing ----------------------------> polling -------------------> candidate
 *       ^                         |                                     |
 *       '---- any append or heartbeat from the leader ------------------'
 *
 * The event is only a hint: a proxy or a firewall can produce it while the leader is healthy. So:
 *
 *   1. The follower probes the leader with ReadIndex requests. A leader that receives one sends a
 *      heartbeat to everybody, which ends the suspicion.
 *   2. It supports no candidate during the grace period, which is longer than RAFT_EXCLUSIVE_MS.
 *   3. The poll is a pre-vote, also where pre-vote is off. The follower keeps its role, term and
 *      leader meanwhile, and only voters that suspect the leader themselves grant it.
 *   4. Two followers that lost each other together with the leader do not cooperate. That is a
 *      network fault, and their connection may just be the first to come back.
 *
 * Voters start to poll in the order of their IDs. Polls can still overlap, so a voter supports one
 * candidate at a time, and a polling voter gives way only to a longer log or a lower ID.
 * The election timer runs as usual, and covers whatever fails here. */
#include "raft/raft_private.h"

enum {
    GRACE_MS_MIN = RAFT_EXCLUSIVE_MS * 5 / 4, /* the margin is for clock drift */
    GRACES_PER_ELECTION = 20,
    TURNS_PER_GRACE = 2,
    TICKS_PER_GRACE = 10,
};

static uint64_t grace_ms(const struct raft *r)
{
    return raft_max(GRACE_MS_MIN, min_u64(r->heartbeat_ms / 2, r->election_ms / GRACES_PER_ELECTION));
}

static uint64_t grace_end_ms(const struct raft *r)
{
    return r->failover.since_ms + (MUTANT(FAILOVER_WITHOUT_GRACE) ? 0 : grace_ms(r));
}

static uint64_t turn_ms(const struct raft *r)
{
    uint64_t before = 0;

    for (size_t i = 0; i < r->peer_count; i++)
        before += !r->peers[i].learner && r->peers[i].id != r->leader && r->peers[i].id < r->id;
    return grace_end_ms(r) + before * grace_ms(r) / TURNS_PER_GRACE;
}

static bool lost_with_leader(const struct raft *r, const struct peer *p)
{
    return p->down_ms != 0 && p->down_ms + grace_ms(r) >= r->failover.since_ms && !MUTANT(FAILOVER_IN_OUTAGE);
}

static bool supports_another(const struct raft *r, uint64_t candidate)
{
    return r->now_ms < r->failover.supported_until_ms && r->failover.supported != candidate;
}

static void stop_polling(struct raft *r)
{
    r->failover.polling = false;
    raft_clear_pre_votes(r);
}

/* Each tick counts the votes again, because a voter may have heard from the leader since it granted. */
static void poll_voters(struct raft *r)
{
    raft_clear_pre_votes(r);
    r->failover.polling = true;
    for (size_t i = 0; i < r->peer_count; i++) {
        const struct peer *p = &r->peers[i];

        if (!p->learner && p->id != r->leader && !lost_with_leader(r, p))
            raft_ask_for_vote(r, RAFT_MSG_PRE_VOTE, p->id, r->term + 1);
    }
}

/* Ticks slow down, but stay frequent enough to renew the support of other voters. */
static void schedule_tick(struct raft *r)
{
    struct failover *f = &r->failover;
    const uint64_t grace = grace_ms(r), turn = turn_ms(r), age = r->now_ms - f->since_ms;

    f->tick_at_ms = r->now_ms + min_u64((age > grace ? age : grace) / TICKS_PER_GRACE, grace / TURNS_PER_GRACE);
    if (turn > r->now_ms)
        f->tick_at_ms = min_u64(f->tick_at_ms, turn);
}

void raft_failover_tick(struct raft *r)
{
    if (!r->failover.suspects || r->now_ms < r->failover.tick_at_ms)
        return;
    if (!MUTANT(FAILOVER_WITHOUT_PROBE))
        raft_probe_leader(r);
    if (r->now_ms >= turn_ms(r) && !supports_another(r, r->id) && raft_may_campaign(r))
        poll_voters(r);
    schedule_tick(r);
}

void raft_on_peer_down(struct raft *r, uint64_t id)
{
    struct peer *p = raft_peer(r, id);

    if (p == NULL)
        return;
    p->down_ms = r->now_ms;
    p->silent_at_ms = 0;
    if (id != r->leader || r->failover.suspects)
        return;
    trace(r->tracer, "the leader %" PRIx64 " seems down -> probe it", id);
    r->failover = (struct failover){.suspects = true, .since_ms = r->now_ms};
    raft_failover_tick(r);
}

void raft_failover_end(struct raft *r)
{
    if (!r->failover.suspects)
        return;
    stop_polling(r);
    r->failover.suspects = false;
}

static bool wins_tie(const struct raft *r, const struct raft_message *m)
{
    return r->failover.polling && m->log_term == raft_tail_last_term(r) && m->index == raft_tail_last(r) &&
           r->id < m->from;
}

bool raft_failover_admits(struct raft *r, const struct raft_message *m)
{
    const struct peer *p = raft_peer(r, m->from);

    if (!r->failover.suspects || r->now_ms < grace_end_ms(r) || p == NULL)
        return false;
    if (m->type == RAFT_MSG_VOTE)
        return true; /* its term will depose the leader in any case */
    return !lost_with_leader(r, p) &&
           (MUTANT(FAILOVER_UNORDERED) || (!supports_another(r, m->from) && !wins_tie(r, m)));
}

void raft_failover_support(struct raft *r, uint64_t candidate)
{
    if (!r->failover.suspects || MUTANT(FAILOVER_UNORDERED))
        return;
    stop_polling(r);
    r->failover.supported = candidate;
    r->failover.supported_until_ms = r->now_ms + grace_ms(r);
}
