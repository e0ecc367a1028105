/* What a message may say when it leaves: nothing that a crash of its sender could take back. */
#include "tests/sim/raft_sim_check.h"

void sim_check_vote(struct sim_member *m, uint64_t term, uint64_t vote)
{
    struct sim_checks *c = &m->sim->checks;
    size_t i = (size_t)(m->id - 1), n = c->vote_count[i];
    const struct raft_hard_state *durable = &m->disk.hard_state;

    SIM_CHECK(m->sim, "R2 vote not durable", durable->term > term || (durable->term == term && durable->vote == vote),
              "member %" PRIu64 " votes for %" PRIu64 " at term %" PRIu64 ", on disk is %" PRIu64 " at term %" PRIu64,
              m->id, vote, term, durable->vote, durable->term);
    for (size_t k = n; k > 0; k--)
        if (c->votes[i][k - 1].term == term) {
            SIM_CHECK(m->sim, "R2 two votes", c->votes[i][k - 1].vote == vote,
                      "member %" PRIu64 " voted for %" PRIu64 " and %" PRIu64 " at term %" PRIu64, m->id,
                      c->votes[i][k - 1].vote, vote, term);
            return;
        }
    c->votes[i] = sim_grow(c->votes[i], &c->vote_cap[i], n + 1, sizeof *c->votes[i]);
    c->votes[i][c->vote_count[i]++] = (struct sim_vote){term, vote};
}

/* It may leave before its term is durable, but not before the log that it names. */
static void check_vote_request(struct sim_member *m, const struct raft_message *v)
{
    SIM_CHECK(m->sim, "R3 log not durable", sim_log_term(&m->disk.log, v->index) == v->log_term,
              "member %" PRIu64 " campaigns with %" PRIu64 "^%" PRIu64 ", which is not on its disk", m->id, v->log_term,
              v->index);
}

static void check_ack(struct sim_member *m, const struct raft_message *a)
{
    struct sim *sim = m->sim;
    const struct sim_log *l = &m->disk.log;
    const struct sim_member *leader = sim_member(sim, a->to);
    uint64_t term;

    SIM_CHECK(sim, "R3 ack not durable", a->index <= sim_log_last(l),
              "member %" PRIu64 " acknowledges %" PRIu64 ", its disk ends at %" PRIu64, m->id, a->index,
              sim_log_last(l));
    if (leader == NULL || !leader->up || leader->status.role != RAFT_LEADER || leader->status.term != a->term)
        return;
    term = sim_log_term(l, a->index);
    SIM_CHECK(sim, "R3 ack not durable",
              term == 0 || raft_term_at(leader->raft, a->index) == 0 || term == raft_term_at(leader->raft, a->index),
              "member %" PRIu64 " acknowledges %" PRIu64 ", on its disk is another entry", m->id, a->index);
}

static void check_heartbeat(struct sim_member *m, const struct raft_message *h)
{
    const struct sim_member *to = sim_member(m->sim, h->to);

    if (to != NULL && to->exists && h->commit > 0)
        SIM_CHECK(m->sim, "R7 heartbeat", h->commit <= sim_log_last(&to->disk.log),
                  "leader %" PRIu64 " tells %" PRIu64 " commit %" PRIu64 ", its disk ends at %" PRIu64, m->id, h->to,
                  h->commit, sim_log_last(&to->disk.log));
}

static void check_app(struct sim_member *m, const struct raft_message *a)
{
    uint64_t index = a->index;

    SIM_CHECK(m->sim, "R5 gap", a->commit <= m->status.commit, "an append carries a commit its leader has not");
    for (size_t i = 0; i < a->entries.count; i++)
        SIM_CHECK(m->sim, "R5 gap", a->entries.items[i].index == ++index, "entries of an append jump");
    sim_know_entries(m, sim_known_chain(m, a->index, a->log_term), &a->entries);
}

/* Only to a member that has the whole log, unless the leader of a later term has overwritten it there since. */
static void check_timeout_now(struct sim_member *m, const struct raft_message *t)
{
    const struct sim_member *to = sim_member(m->sim, t->to);

    if (to != NULL && to->exists && to->disk.hard_state.term <= t->term)
        SIM_CHECK(m->sim, "T1 transfer", sim_log_last(&to->disk.log) >= m->status.last_index,
                  "leader %" PRIu64 " hands over to %" PRIu64 ", which has %" PRIu64 " of %" PRIu64, m->id, t->to,
                  sim_log_last(&to->disk.log), m->status.last_index);
}

static bool speaks_of_own_term(const struct sim_member *m, const struct raft_message *message)
{
    switch (message->type) {
    case RAFT_MSG_PROP:
    case RAFT_MSG_READ_INDEX:
    case RAFT_MSG_PRE_VOTE:
    case RAFT_MSG_VOTE:
        return false;
    case RAFT_MSG_PRE_VOTE_RESP:
        return message->reject;
    case RAFT_MSG_TERM_PROP:
    case RAFT_MSG_HEARTBEAT_RESP:
        return !m->status.applies_ahead;
    case RAFT_MSG_APP_RESP:
        return !m->status.applies_ahead || !message->reject;
    default:
        return true;
    }
}

static void count_message(struct sim_member *m, const struct raft_message *message)
{
    struct sim *sim = m->sim;

    switch (message->type) {
    case RAFT_MSG_PROP:
    case RAFT_MSG_TERM_PROP:
        sim_cover(sim, COVER_PROPOSALS_FORWARDED);
        break;
    case RAFT_MSG_READ_INDEX:
        sim_cover(sim, COVER_READS_FORWARDED);
        break;
    case RAFT_MSG_PRE_VOTE_RESP:
        if (message->reject)
            sim_cover(sim, COVER_PRE_VOTES_REFUSED);
        break;
    case RAFT_MSG_VOTE_RESP:
        if (message->reject)
            sim_cover(sim, COVER_VOTES_REFUSED);
        break;
    case RAFT_MSG_APP_RESP:
        if (message->reject)
            sim_cover(sim, COVER_APPENDS_REFUSED);
        break;
    case RAFT_MSG_TIMEOUT_NOW:
        sim_cover(sim, COVER_TIMEOUTS_NOW);
        break;
    default:
        break;
    }
}

void sim_check_message(struct sim_member *m, const struct raft_message *message)
{
    struct sim *sim = m->sim;

    count_message(m, message);
    SIM_CHECK(sim, "message", message->to != m->id && message->to != 0, "member %" PRIu64 " writes to %" PRIu64, m->id,
              message->to);
    if (message->type == RAFT_MSG_PROP || message->type == RAFT_MSG_READ_INDEX)
        SIM_CHECK(sim, "message", message->term == 0, "a proposal or read with a term (#6744)");
    else
        SIM_CHECK(sim, "message", message->term != 0, "a message of type %d without a term", (int)message->type);
    if (speaks_of_own_term(m, message))
        SIM_CHECK(sim, "R3 term not durable", m->disk.hard_state.term >= message->term,
                  "member %" PRIu64 " sends term %" PRIu64 " (type %d), on disk is %" PRIu64, m->id, message->term,
                  (int)message->type, m->disk.hard_state.term);
    if (message->type == RAFT_MSG_VOTE || message->type == RAFT_MSG_PRE_VOTE)
        SIM_CHECK(sim, "R11 configuration", sim_conf_has(m->told_conf.voters, m->told_conf.voter_count, message->to),
                  "member %" PRIu64 " asks %" PRIu64 ", no voter, for its vote", m->id, message->to);
    if (message->type == RAFT_MSG_VOTE)
        check_vote_request(m, message);
    else if (message->type == RAFT_MSG_VOTE_RESP && !message->reject)
        sim_check_vote(m, message->term, message->to);
    else if (message->type == RAFT_MSG_APP_RESP && !message->reject)
        check_ack(m, message);
    else if (message->type == RAFT_MSG_HEARTBEAT)
        check_heartbeat(m, message);
    else if (message->type == RAFT_MSG_APP)
        check_app(m, message);
    else if (message->type == RAFT_MSG_TIMEOUT_NOW)
        check_timeout_now(m, message);
}
