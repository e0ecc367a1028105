/* A witness for two voters: a third voter that stores no entries, and is asked only when the other voter is missing.
 *
 *                claim: the other voter is silent, or lags
 *   both copies -----------------------------------------------------------------> one copy
 *               <-----------------------------------------------------------------
 *                release: the other voter has caught up
 *
 * A claim is the witness's vote for a term, and its acknowledgement of every entry and round of that term. So a leader
 * that holds one commits and serves reads by itself. No clock is involved: the other voter can then be elected only
 * with this leader's vote. tests/sim/model/witness.pml checks these rules:
 *
 *   1. The witness votes once per term, and never for an older term. The claimant's own vote is durable first.
 *   2. It votes only for the owner of its claim, or for a log that reaches the record's term and index.
 *   3. A claim counts only once this member has written it as a new record. That defeats any release still in flight.
 *   4. A leader stops counting the witness before it sends a release, which names its commit index.
 *   5. A lost witness does not vote.
 *   6. The witness counts for nothing beyond a configuration entry that is not applied: not for a candidate's log, a commit
 *      or a read. So that entry may change the voters and drop the witness at once. Nor does it commit the leader's own
 *      removal, which would take away the only copy of the latest entries.
 *
 * Those rules trust the disks and the store. These two limit the damage when that trust is misplaced:
 *
 *   7. A member whose log lacks an entry that a pulse names does not claim: its disk was rolled back.
 *   8. A claim ends when a probe shows that it was revoked or is not the newest record. */
#include "raft/raft_private.h"

enum {
    PROBE_ELECTIONS = 5,     /* between probes, which store a pulse and read the witness; 1 under a claim */
    FIRST_PROBE_DIVISOR = 4, /* in a new term the interval starts at this part of an election timeout, and doubles */
    STILL_ELECTIONS = 5,     /* without a new pulse, after which the holder of a claim counts as stopped */
    LAG_ELECTIONS = 2,       /* that a commit may wait for a voter that does respond */
};

static bool is_one_of_two(const struct raft *r)
{
    return r->uses_witness && r->conf.voter_count == 2 && raft_conf_votes(&r->conf, r->id);
}

static bool is_in_use(const struct raft *r)
{
    return r->conf.witness != 0 && is_one_of_two(r);
}

static const struct peer *other_voter(const struct raft *r)
{
    const struct peer *p = r->peers;

    while (p->learner)
        p++;
    return p;
}

/* UINT64_MAX: there is none. */
static uint64_t unapplied_conf_index(const struct raft *r)
{
    const uint64_t last = r->role == RAFT_LEADER ? r->pending_conf_index : raft_tail_last(r);

    for (uint64_t i = r->applied + 1; i <= last; i++)
        if (raft_tail_at(r, i)->type != RAFT_ENTRY_NORMAL)
            return i;
    return UINT64_MAX;
}

/* --- what the witness counts for --- */

bool raft_witness_may_exist(const struct raft *r)
{
    return r->conf.witness != 0 ||
           (is_one_of_two(r) && unapplied_conf_index(r) != UINT64_MAX && !MUTANT(NEW_WITNESS_IGNORED));
}

bool raft_witness_claimed(const struct raft *r)
{
    return r->witness.claimed_term != 0 && (r->witness.claimed_term == r->term || MUTANT(CLAIM_OUTLIVES_TERM));
}

uint64_t raft_witness_match(const struct raft *r)
{
    uint64_t last;

    if (!raft_witness_claimed(r))
        return 0;
    last = MUTANT(WITNESS_COMMITS_PAST_CONF) ? UINT64_MAX : unapplied_conf_index(r);
    if (last != UINT64_MAX && raft_voter_change_at(r, last).removes == r->id && !MUTANT(WITNESS_COMMITS_OWN_REMOVAL))
        last--;
    return min_u64(r->persisted, last);
}

bool raft_witness_confirms(const struct raft *r)
{
    return raft_witness_claimed(r) && (unapplied_conf_index(r) == UINT64_MAX || MUTANT(WITNESS_READS_PAST_CONF));
}

const struct peer *raft_witness_partner(const struct raft *r)
{
    return is_in_use(r) && r->witness.state == WITNESS_READY ? other_voter(r) : NULL;
}

/* --- pulses --- */

/* Without a witness it must also be certain that none is about to be set up: see struct witness_call. */
static bool has_pulse(const struct raft *r)
{
    return r->leader != 0 && raft_term_at(r, r->commit) == r->term && r->term != 0 &&
           (r->conf.witness != 0 || (!r->restoring && unapplied_conf_index(r) == UINT64_MAX));
}

static bool log_reaches_pulses(const struct raft *r)
{
    for (const struct witness_pulse *p = r->witness.pulses; p < r->witness.pulses + 2; p++)
        if (p->index > r->commit && !raft_has_position(r, p->term, p->index))
            return MUTANT(PULSE_IGNORED);
    return true;
}

static void take_pulses(struct raft *r, const struct witness_pulse pulses[2])
{
    struct witness *w = &r->witness;

    if (w->read_ms == 0 || pulses[1].beat != w->pulses[1].beat) {
        w->beat_changed = w->read_ms != 0;
        w->beat_ms = r->run_ms;
    }
    w->read_ms = raft_max(r->run_ms, 1);
    memcpy(w->pulses, pulses, sizeof w->pulses);
}

static uint64_t probe_interval_ms(const struct raft *r)
{
    const uint64_t longest = (uint64_t)(raft_witness_claimed(r) ? 1 : PROBE_ELECTIONS) * r->election_ms;

    return min_u64(raft_max(r->run_ms - r->witness.pulsed_since_ms, r->election_ms / FIRST_PROBE_DIVISOR), longest);
}

/* --- its vote --- */

static bool log_reaches_record(const struct raft *r)
{
    const struct witness_record *record = &r->witness.record;
    const uint64_t last_term = raft_tail_last_term(r);

    return (record->owner == r->id && record->index == WITNESS_CLAIMED && !MUTANT(WITNESS_REFUSES_OWNER)) ||
           last_term > record->term || (last_term == record->term && raft_tail_last(r) >= record->index) ||
           MUTANT(WITNESS_ELECTS_SHORT_LOG);
}

static bool may_claim(const struct raft *r, uint64_t term)
{
    const struct witness_record *record = &r->witness.record;

    if (r->witness.state == WITNESS_LOST || (raft_vote_pending(r) && !MUTANT(CLAIM_BEFORE_SYNC)))
        return false;
    if (!log_reaches_pulses(r))
        return false;
    if (r->role != RAFT_LEADER && unapplied_conf_index(r) != UINT64_MAX && !MUTANT(WITNESS_VOTES_PAST_CONF))
        return false;
    if (term <= record->term)
        return (term == record->term && record->owner == r->id) || MUTANT(WITNESS_VOTES_TWICE);
    return log_reaches_record(r);
}

bool raft_witness_is_awaited(const struct raft *r)
{
    return raft_witness_partner(r) != NULL && r->witness.busy && !r->stopping && may_claim(r, r->term) &&
           !MUTANT(CLAIM_NOT_AWAITED);
}

static bool is_polling(const struct raft *r)
{
    return r->role == RAFT_PRE_CANDIDATE || r->failover.polling;
}

static bool record_is_own_claim(const struct raft *r)
{
    const struct witness_record *record = &r->witness.record;

    return record->term == r->term && record->owner == r->id && record->index == WITNESS_CLAIMED;
}

static bool call_made_claim(const struct raft *r)
{
    const struct witness *w = &r->witness;

    return record_is_own_claim(r) && w->call.op == WITNESS_WRITE &&
           memcmp(&w->call.record, &w->record, sizeof w->record) == 0 && log_reaches_pulses(r);
}

static void take_record(struct raft *r, const struct witness_record *record)
{
    struct witness *w = &r->witness;

    w->record = *record;
    trace(r->tracer, "witness record %" PRIu64 ": %" PRIx64 " at %" PRIu64 "^%" PRId64, w->record.version,
          w->record.owner, w->record.term, (int64_t)w->record.index);
    if (!record_is_own_claim(r) && !MUTANT(REVOKED_CLAIM_COUNTS))
        w->claimed_term = 0;
    if (is_polling(r) && raft_may_campaign(r) && may_claim(r, r->term + 1) && !r->stopping) {
        raft_campaign(r);
    } else if (call_made_claim(r)) {
        w->claimed_term = r->term;
        w->goal_until_ms = 0;
        raft_poll(r);
    }
}

/* A store that is away or empty does not end a claim. If the other voter still reaches the witness, it finds the claim
 * there, which denies it the vote (2); an emptied one votes for nobody (5). */
void raft_on_witnessed(struct raft *r, const struct witness_result *result)
{
    struct witness *w = &r->witness;

    w->busy = false;
    if (!is_one_of_two(r) || w->call.witness != r->conf.witness || w->call.voters[1] != other_voter(r)->id)
        return;
    w->state = result->state == WITNESS_LOST && MUTANT(LOST_WITNESS_VOTES) ? WITNESS_READY : result->state;
    if (w->state != WITNESS_UNREACHABLE)
        take_pulses(r, result->pulses);
    if (result->revoked && !MUTANT(REVOKED_CLAIM_COUNTS))
        w->claimed_term = 0;
    if (w->state != WITNESS_READY) {
        trace(r->tracer, "the witness is %s", w->state == WITNESS_LOST ? "lost" : "unreachable");
        w->retry_at_ms = r->run_ms + r->election_ms / 2;
    } else if (is_in_use(r)) {
        take_record(r, &result->record);
    }
    w->probe_at_ms = r->run_ms + probe_interval_ms(r);
}

/* --- when a leader needs it --- */

static bool partner_is_silent(const struct raft *r)
{
    return r->run_ms >= other_voter(r)->silent_at_ms;
}

static bool partner_lags(struct raft *r)
{
    struct witness *w = &r->witness;

    if (r->commit >= r->persisted || r->commit != w->commit.index)
        w->commit = (struct timed){r->commit, r->run_ms};
    return r->run_ms >= w->commit.ms + (uint64_t)LAG_ELECTIONS * r->election_ms && !MUTANT(LAGGING_PARTNER_AWAITED);
}

/* Under steady writes it is always a little behind, so it must reach what was committed within an election timeout. */
static bool partner_has_caught_up(struct raft *r)
{
    struct witness *w = &r->witness;

    if (r->run_ms >= w->goal_until_ms) {
        w->goal_index = raft_max(r->commit, r->term_start);
        w->goal_until_ms = r->run_ms + r->election_ms;
    }
    return !partner_is_silent(r) && other_voter(r)->match >= w->goal_index && !MUTANT(CLAIM_NEVER_RELEASED);
}

/* A member that stops takes no claim with it that it did not need, so that the other can start alone. */
static bool leaves_needless_claim(const struct raft *r)
{
    return r->stopping && other_voter(r)->match >= r->commit && r->commit >= r->term_start;
}

/* --- calls --- */

static bool may_call(const struct raft *r)
{
    return !r->witness.busy && r->run_ms >= r->witness.retry_at_ms;
}

static void call(struct raft *r, enum witness_op op, struct witness_record record)
{
    struct witness *w = &r->witness;

    if (!may_call(r))
        return;
    w->call = (struct witness_call){
        .op = op, .witness = r->conf.witness, .record = record, .voters = {r->id, other_voter(r)->id}};
    w->busy = w->call_due = true;
}

static void probe(struct raft *r)
{
    struct witness *w = &r->witness;
    const bool pulses = has_pulse(r), first = pulses && w->pulsed_term != r->term;

    if (!may_call(r) || (r->run_ms < w->probe_at_ms && !first) || (!pulses && r->conf.witness == 0))
        return;
    call(r, WITNESS_READ, w->record);
    if (pulses)
        w->call.pulse = (struct witness_pulse){r->term, r->commit, r->now_ms};
    if (first) {
        w->pulsed_term = r->term;
        w->pulsed_since_ms = r->run_ms;
    }
}

static void write_record(struct raft *r, uint64_t index)
{
    if (MUTANT(CLAIM_BY_READING) && index == WITNESS_CLAIMED && record_is_own_claim(r))
        r->witness.claimed_term = r->term;
    else if (may_claim(r, r->term))
        call(r, WITNESS_WRITE, (struct witness_record){r->witness.record.version + 1, r->term, r->id, index});
}

static void lead(struct raft *r)
{
    if (raft_witness_claimed(r)) {
        raft_commit_by_quorum(r);
        if (!partner_has_caught_up(r) && !leaves_needless_claim(r))
            return;
        if (!MUTANT(RELEASED_CLAIM_COUNTS) || !record_is_own_claim(r))
            r->witness.claimed_term = 0;
    }
    if ((partner_lags(r) || partner_is_silent(r)) && (!r->stopping || MUTANT(STOPPING_MEMBER_CLAIMS)))
        write_record(r, WITNESS_CLAIMED);
    else if (record_is_own_claim(r) && r->commit >= r->term_start)
        write_record(r, MUTANT(RELEASE_TOO_LOW) ? other_voter(r)->match : r->commit);
}

static void seek_vote(struct raft *r)
{
    struct witness *w = &r->witness;

    if (r->role == RAFT_CANDIDATE && partner_is_silent(r) && !r->stopping) {
        write_record(r, WITNESS_CLAIMED);
    } else if (is_polling(r) && r->run_ms >= w->poll_at_ms && may_call(r)) {
        w->poll_at_ms = r->run_ms + r->election_ms;
        call(r, WITNESS_READ, w->record);
    }
}

void raft_witness_step(struct raft *r)
{
    if (is_in_use(r) && r->role == RAFT_LEADER)
        lead(r);
    else if (is_in_use(r))
        seek_vote(r);
    if (is_one_of_two(r))
        probe(r);
}

void raft_witness_reset(struct raft *r)
{
    r->witness = (struct witness){.busy = r->witness.busy, .call = r->witness.call};
}

/* The claim of an earlier term ends when the other voter has an entry of this one. */
static bool excludes_partner(const struct raft *r)
{
    const struct witness *w = &r->witness;

    return record_is_own_claim(r) || (w->busy && w->call.op == WITNESS_WRITE) ||
           (w->record.owner == r->id && w->record.index == WITNESS_CLAIMED && r->commit < r->term_start);
}

/* Both disks were rolled back, or this leader has been replaced. In the first case the witness would vote for nobody. */
static bool record_is_unexplained(const struct raft *r)
{
    const struct witness_record *record = &r->witness.record;

    return r->role == RAFT_LEADER && r->commit >= r->term_start && !MUTANT(FUTURE_RECORD_KEPT) &&
           (!log_reaches_record(r) || record->term > r->term || (record->term == r->term && record->owner != r->id));
}

static enum witness_partner partner_of(const struct raft *r)
{
    const struct witness *w = &r->witness;

    if (w->state == WITNESS_UNKNOWN)
        return WITNESS_PARTNER_UNKNOWN;
    if (w->state != WITNESS_READY || w->record.owner != other_voter(r)->id || w->record.index != WITNESS_CLAIMED ||
        w->read_ms >= w->beat_ms + (uint64_t)STILL_ELECTIONS * r->election_ms)
        return WITNESS_PARTNER_STILL;
    return w->beat_changed ? WITNESS_PARTNER_SERVES : WITNESS_PARTNER_UNKNOWN;
}

struct raft_witness_status raft_witness_status(const struct raft *r)
{
    const struct witness *w = &r->witness;
    const bool leads = r->role == RAFT_LEADER, ready = w->state == WITNESS_READY;
    const bool shared = is_one_of_two(r) && w->state != WITNESS_UNREACHABLE && w->pulses[1].term == r->term;
    bool behind, outdated;

    if (!is_in_use(r))
        return (struct raft_witness_status){.shared = shared};
    behind = w->record.owner != r->id && !log_reaches_record(r);
    outdated = !behind && !log_reaches_pulses(r);
    return (struct raft_witness_status){
        .state = ready && record_is_unexplained(r) ? WITNESS_LOST : w->state,
        .shared = shared,
        .claimed = leads && raft_witness_claimed(r),
        .one_copy = leads && (raft_witness_claimed(r) || (ready && excludes_partner(r))),
        .outdated = outdated,
        .awaited = r->leader == 0 && (behind || outdated) ? other_voter(r)->id : 0,
        .partner = partner_of(r),
    };
}
