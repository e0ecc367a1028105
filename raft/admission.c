#include "raft/admission.h"

#include "raft/raft_private.h"

static void advance(struct log_position *position, struct log_position to)
{
    if (log_position_is_before(*position, to))
        *position = to;
}

static struct log_position position_at(const struct raft *r, uint64_t index)
{
    return (struct log_position){raft_term_at(r, index), index};
}

static struct log_position log_end(const struct raft *r)
{
    return (struct log_position){raft_tail_last_term(r), raft_tail_last(r)};
}

static struct admission_voters own_voters(const struct raft *r)
{
    struct admission_voters voters = {.count = r->conf.voter_count};

    memcpy(voters.ids, r->conf.voters, voters.count * sizeof voters.ids[0]);
    return voters;
}

static bool contains(const struct admission_voters *voters, uint64_t id)
{
    return raft_ids_contain(voters->ids, voters->count, id);
}

void admission_describe_log(const struct raft *r, struct admission_process *own)
{
    own->last = log_end(r);
    own->applied = position_at(r, min_u64(r->applied, r->persisted));
    own->voters = own_voters(r);
}

/* --- selection --- */

enum admission_verdict admission_verdict(const struct admission *a, const struct admission_process *p)
{
    if (p->run == a->current.run)
        return a->admitted ? ADMISSION_GRANTED : ADMISSION_PENDING;
    return p->run == a->copy_run && (a->copy_proven || p->was_refused) ? ADMISSION_COPY : ADMISSION_PENDING;
}

static void make_current(struct admission *a, const struct admission_process *p)
{
    if (p->run != a->current.run) {
        a->admitted = a->at_url = false;
        a->was_ready = p->ready;
        a->confirmation_count = 0;
    }
    a->current = *p;
}

bool admission_called(struct admission *a, const struct admission_process *p)
{
    assert(p->run != 0);
    if (p->run == a->current.run || MUTANT(ANY_CALLER_IS_CURRENT)) {
        make_current(a, p);
        return false;
    }
    if (a->caller.run != 0 || admission_verdict(a, p) == ADMISSION_COPY)
        return false;
    a->caller = *p;
    a->current_at_check = a->current.run;
    return true;
}

void admission_dialled(struct admission *a, const struct admission_process *p)
{
    assert(p->run != 0);
    make_current(a, p);
    a->at_url = true;
}

void admission_checked(struct admission *a, uint64_t responder_run)
{
    const struct admission_process caller = a->caller;

    assert(caller.run != 0);
    a->caller.run = 0;
    if (caller.run == a->current.run || (responder_run == 0 && a->current.run != a->current_at_check))
        return; /* a dial has overtaken the check */
    if (responder_run == caller.run || (responder_run == 0 && (!caller.was_refused || MUTANT(REFUSAL_FORGOTTEN)))) {
        make_current(a, &caller);
    } else {
        a->copy_run = caller.run;
        a->copy_proven = responder_run != 0;
    }
}

/* --- fencing --- */

static const struct log_position *confirmation_of(const struct admission *a, uint64_t voter)
{
    for (size_t i = 0; i < a->confirmation_count; i++)
        if (a->confirmations[i].voter == voter)
            return &a->confirmations[i].last;
    return NULL;
}

/* A list without both members is of no use: it can be that of a restored sole voter. */
bool admission_gives_floor(const struct admission *a, const struct raft *r)
{
    return a->at_url && contains(&a->current.voters, r->id) && contains(&a->current.voters, a->id);
}

static bool has_newer_voters(const struct admission *a, const struct raft *r)
{
    return admission_gives_floor(a, r) && a->current.applied.index > r->commit && !MUTANT(REMOVED_VOTER_AWAITED);
}

static struct admission_voters newest_voters(const struct admission *a, const struct raft *r)
{
    return has_newer_voters(a, r) ? a->current.voters : own_voters(r);
}

bool admission_awaits(const struct admission *a, const struct raft *r, uint64_t voter)
{
    const struct admission_voters voters = newest_voters(a, r);

    if (a->current.run == 0 || a->admitted || !contains(&voters, r->id) || !contains(&voters, a->id))
        return false;
    return voter != a->id && voter != r->id && contains(&voters, voter) && confirmation_of(a, voter) == NULL;
}

/* True once it is durable. */
static bool record_replacement(struct admission *a, const struct raft *r)
{
    if (MUTANT(REPLACEMENT_NOT_RECORDED))
        return true;
    if (!a->record.replacing || !a->admitted) {
        a->fenced_at = log_end(r);
        a->record.voted_term = max_u64(a->record.voted_term, r->term);
    }
    a->replacing_saved &= a->at_url || a->record.elsewhere;
    a->record.replacing = true;
    a->record.elsewhere |= !a->at_url;
    return a->replacing_saved;
}

bool admission_confirm(struct admission *a, const struct raft *r, uint64_t run, struct admission_confirmation *out)
{
    if (run == 0 || run != a->current.run)
        return false;
    if ((!a->admitted || !a->current.ready || a->record.replacing) && !record_replacement(a, r))
        return false;
    *out = (struct admission_confirmation){r->id, r->term, log_end(r)};
    return true;
}

void admission_confirmed(struct admission *a, uint64_t run, const struct admission_confirmation *c)
{
    if (run != a->current.run || confirmation_of(a, c->voter) != NULL || a->confirmation_count == RAFT_VOTERS_MAX)
        return;
    a->confirmations[a->confirmation_count++] = *c;
    a->record.voted_term = max_u64(a->record.voted_term, c->term);
}

bool admission_drops(const struct admission *a, const struct raft_message *m)
{
    return (m->type == RAFT_MSG_VOTE || m->type == RAFT_MSG_VOTE_RESP) && m->term <= a->record.voted_term;
}

void admission_saved(struct admission *a, const struct admission_record *record)
{
    a->replacing_saved = record->replacing && a->record.replacing && record->elsewhere == a->record.elsewhere;
}

static bool lacks_entries(const struct admission *a)
{
    return log_position_is_before(a->current.last, a->record.stored);
}

/* The predecessor may have committed a change that is still open here. With a voter more or less, half of the present
 * ones can be enough for it. */
static bool predecessor_may_have_other_voters(const struct admission *a, const struct raft *r)
{
    return lacks_entries(a) && raft_voters_change_after(r, has_newer_voters(a, r) ? a->current.applied.index : 0) &&
           !MUTANT(OPEN_CHANGE_IGNORED);
}

/* A witness cannot tell two processes apart, but it refuses both while this member holds its claim. The process at the
 * peer URL does not wait for that: after both disks were rolled back, the witness votes for neither. */
static bool predecessor_lacks_quorum(const struct admission *a, const struct raft *r)
{
    const struct admission_voters voters = newest_voters(a, r);
    struct log_position longest = log_end(r);
    size_t left = voters.count - 1;

    advance(&longest, a->current.last);
    if (!a->at_url && raft_witness_may_exist(r))
        return raft_witness_claimed(r);
    for (size_t i = 0; i < voters.count; i++) {
        const struct log_position *last = confirmation_of(a, voters.ids[i]);

        left -= last != NULL && (!log_position_is_before(longest, *last) || MUTANT(CONFIRMED_BY_LONGER_LOG));
    }
    if (2 * left == voters.count && predecessor_may_have_other_voters(a, r))
        return false;
    if ((!a->at_url || a->record.elsewhere) && !MUTANT(SOME_VOTERS_CONFIRM))
        return left == 1;
    return left <= voters.count / 2;
}

static bool may_admit(struct admission *a, const struct raft *r)
{
    const struct admission_voters voters = newest_voters(a, r);

    if ((!a->record.replacing && !lacks_entries(a)) || MUTANT(PREDECESSOR_NOT_FENCED))
        return true;
    if (r->restoring || raft_conf_change_unapplied(r))
        return false; /* the voters are not known yet */
    /* This member may be a voter without knowing it. Until it knows, it needs only a leader, which lacks nothing. */
    if (r->conf.voter_count == 0 || !contains(&voters, r->id))
        return !lacks_entries(a) || MUTANT(NON_VOTER_ADMITS);
    if (!contains(&voters, a->id))
        return !predecessor_may_have_other_voters(a, r); /* the open change may be its promotion */
    return predecessor_lacks_quorum(a, r) && record_replacement(a, r);
}

/* A process that became ready since has applied a new entry of its own. */
static bool has_passed_predecessor(const struct admission *a)
{
    if (a->was_ready)
        return log_position_is_before(a->fenced_at, a->current.applied);
    return a->current.ready && !log_position_is_before(a->current.applied, a->fenced_at);
}

void admission_step(struct admission *a, const struct raft *r)
{
    struct raft_peer_status peer;

    if (raft_peer_status(r, a->id, &peer))
        advance(&a->record.stored, position_at(r, min_u64(peer.match, r->commit)));
    a->admitted = a->admitted || (a->current.run != 0 && may_admit(a, r));
    if (!a->admitted)
        return;
    advance(&a->record.stored, a->current.applied);
    if (a->record.replacing && has_passed_predecessor(a)) {
        a->record.stored = a->current.applied; /* lower, if all disks were rolled back */
        a->record.replacing = a->replacing_saved = false;
    }
    if (!a->record.replacing)
        a->record.elsewhere = !a->at_url;
}
