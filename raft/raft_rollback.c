/* Members that go back in time, as when a virtual machine is put back to a snapshot. Raft assumes that this never
 * happens, so these rules limit the damage. Without a rollback they change no election.
 *
 *   1. A leader that is put back with its memory uses its term and indexes a second time. So a member's uncommitted
 *      entries of the last term in which it led match another log only once their bytes have been compared.
 *   2. The newest entry that another voter has applied is a floor. For a while after the floor has risen, a log below
 *      it neither campaigns nor gets a vote. A leader or candidate below it steps down. The floor expires, because that
 *      voter may be gone for good.
 *   3. A sole voter's learner may have been promoted since the snapshot. So after its start, a sole voter with learners
 *      listens for an election timeout before it leads. */
#include "raft/raft_private.h"

enum { FLOOR_ELECTIONS = 5 };

/* --- the entries of a former leader --- */

uint64_t raft_compared_index(const struct raft *r)
{
    return raft_max(raft_max(r->commit, r->handed), r->led.compared);
}

bool raft_is_uncompared(const struct raft *r, uint64_t index)
{
    if (MUTANT(OWN_ENTRIES_NOT_COMPARED))
        return false;
    return r->led.term != 0 && index > raft_compared_index(r) && raft_term_at(r, index) == r->led.term;
}

bool raft_has_position(const struct raft *r, uint64_t term, uint64_t index)
{
    return raft_term_at(r, index) == term && !raft_is_uncompared(r, index);
}

bool raft_compare_entry(struct raft *r, const struct raft_entry *e)
{
    const struct raft_entry *own;

    if (raft_term_at(r, e->index) != e->term)
        return false;
    if (!raft_is_uncompared(r, e->index))
        return true;
    own = raft_tail_at(r, e->index);
    if (own->type != e->type || !bytes_eq(own->data, e->data))
        return false;
    r->led.compared = e->index;
    return true;
}

/* --- the floor --- */

static bool floor_holds(const struct raft *r)
{
    return r->run_ms < r->floor.until_ms;
}

bool raft_is_below_floor(const struct raft *r, struct log_position end)
{
    if (MUTANT(FLOOR_IGNORED))
        return false;
    return floor_holds(r) && log_position_is_before(end, r->floor.position);
}

/* A voter has applied more of this member's term than this member has committed. After a rollback, the uncompared entries
 * may then be other ones. Otherwise a later leader has committed an entry of its own without this member. The quorum that
 * has that entry refuses every shorter log, so no election depends on the uncompared entries. */
struct log_position raft_electable_end(const struct raft *r)
{
    const bool is_overtaken = floor_holds(r) && r->floor.position.term == r->led.term &&
                              r->floor.position.index > raft_compared_index(r) &&
                              raft_is_uncompared(r, raft_tail_last(r));
    const uint64_t index = is_overtaken ? raft_compared_index(r) : raft_tail_last(r);

    return (struct log_position){raft_term_at(r, index), index};
}

bool raft_is_outdated(const struct raft *r)
{
    return raft_is_below_floor(r, raft_electable_end(r));
}

void raft_on_peer_applied(struct raft *r, struct log_position applied)
{
    if (!log_position_is_before(r->floor.position, applied))
        return;
    r->floor.position = applied;
    r->floor.until_ms = r->run_ms + (uint64_t)FLOOR_ELECTIONS * r->election_ms;
    if (r->role == RAFT_FOLLOWER || !raft_is_outdated(r))
        return;
    trace(r->tracer, "a voter has applied %" PRIu64 "^%" PRIu64 " -> step down", applied.term, applied.index);
    raft_become_follower(r, r->term, 0);
    raft_listen(r);
}

/* --- a sole voter with learners --- */

void raft_listen(struct raft *r)
{
    if (MUTANT(LEARNERS_NOT_AWAITED))
        return;
    r->listen_until_ms = r->run_ms + r->election_ms;
}

/* The time counts only while the members are known, and no leader is heard. */
void raft_listen_step(struct raft *r)
{
    if (r->listen_until_ms == 0)
        return;
    if (r->restoring || raft_conf_change_unapplied(r))
        raft_listen(r);
    else if (r->role == RAFT_LEADER || !raft_sole_voter(r) || r->conf.learner_count == 0)
        r->listen_until_ms = 0;
    else if (r->leader != 0)
        r->listen_until_ms = raft_max(r->listen_until_ms, r->heard_ms + r->election_ms);
}

uint64_t raft_sole_voter_waits_until(const struct raft *r)
{
    return raft_max(r->listen_until_ms, raft_is_outdated(r) ? r->floor.until_ms : 0);
}
