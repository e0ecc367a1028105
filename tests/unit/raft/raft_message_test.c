/* One member of three (7, with 8 and 9), told message by message. Test names carry the number of
 * the bug they guard against (docs/etcd/raft-wire.md 7). */
#include "base/prng.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/raft_story.h"

TestSuite(raft_message, .fini = leak_check);

enum { HEARTBEAT_MS = 100, ELECTION_MS = 1000 };

static const struct raft_conf three = {.voters = {7, 8, 9}, .voter_count = 3};
static const struct raft_conf learning = {.voters = {8, 9}, .learners = {7}, .voter_count = 2, .learner_count = 1};

/* Log 1..count with these terms, all durable, `commit` committed and applied, at the term of the
 * hard state. */
static struct story *member(struct raft_conf conf, uint64_t term, uint64_t commit, size_t count, const uint64_t *terms)
{
    struct story *s = begin((struct raft_options){.conf = conf,
                                                  .pre_vote = true,
                                                  .heartbeat_ms = HEARTBEAT_MS,
                                                  .election_ms = ELECTION_MS,
                                                  .hard_state = {term, 0, commit},
                                                  .applied_index = commit,
                                                  .keep_entries = 100,
                                                  .keep_bytes = 1 << 20,
                                                  .entries = entries_of(1, count, terms)});

    s->now_ms = 10000;
    timeout(s);
    return s;
}

static const uint64_t ones[] = {1, 1, 1, 1, 1, 1, 1, 1, 1, 1};

static struct story *follower(void)
{
    return member(three, 1, 5, 10, ones);
}

static void receive(struct story *s, struct raft_message m)
{
    if (m.to == 0)
        m.to = 7;
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_RECEIVE, .message = &m}), OK);
    raft_entries_deinit(&m.entries);
}

static const struct raft_message *sent(struct story *s, enum raft_message_type type, uint64_t to)
{
    for (size_t i = 0; i < s->ready.messages.count; i++)
        if (s->ready.messages.items[i].type == type && s->ready.messages.items[i].to == to)
            return &s->ready.messages.items[i];
    return NULL;
}

static struct raft_status status(struct story *s)
{
    struct raft_status st;

    raft_status(s->raft, &st);
    return st;
}

static struct raft_peer_status peer(struct story *s, uint64_t id)
{
    struct raft_peer_status p = {0};

    cr_assert(raft_peer_status(s->raft, id, &p));
    return p;
}

/* The member runs, and no timer fires. */
static void run_for(struct story *s, uint64_t ms)
{
    for (const uint64_t end_ms = s->now_ms + ms; s->now_ms < end_ms;) {
        s->now_ms = s->now_ms + HEARTBEAT_MS < end_ms ? s->now_ms + HEARTBEAT_MS : end_ms;
        cr_assert_eq(step(s, (struct raft_event){.type = RAFT_TICK}), OK);
    }
}

/* Elected by 8 at the next term; its own entry is durable. The story's first two writes are
 * done. */
static void win(struct story *s)
{
    uint64_t term = status(s).term;

    run_for(s, 3 * ELECTION_MS);
    timeout(s);
    receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_RESP, .from = 8, .term = term + 1});
    persisted(s, s->ready.write_number);
    receive(s, (struct raft_message){.type = RAFT_MSG_VOTE_RESP, .from = 8, .term = term + 1});
    cr_assert_eq(status(s).role, RAFT_LEADER);
}

static struct story *leader(void)
{
    struct story *s = follower();

    win(s);
    persisted(s, s->ready.write_number);
    return s;
}

static void app_ok(struct story *s, uint64_t from, uint64_t index)
{
    receive(s, (struct raft_message){.type = RAFT_MSG_APP_RESP, .from = from, .term = status(s).term, .index = index});
}

static void echo(struct story *s, uint64_t from, uint64_t round)
{
    struct raft_message m = {.type = RAFT_MSG_HEARTBEAT_RESP, .from = from, .term = status(s).term, .context_len = 8};

    memcpy(m.context, &round, 8);
    receive(s, m);
}

static struct raft_entries id_entry(uint64_t id)
{
    static const uint64_t zero[] = {0};
    struct raft_entries e = entries_of(0, 1, zero);
    struct raft_block *b = raft_block_new(8);

    raft_block_unref(e.items[0].block);
    be64_encode(b->data, id);
    e.items[0].block = b;
    e.items[0].data = bytes_of(b->data, 8);
    return e;
}

/* --- time and votes --- */

/* How long it takes until a pre-vote is requested, with a step at every deadline. */
static uint64_t time_to_poll(struct story *s)
{
    const uint64_t start_ms = s->now_ms;

    do {
        s->now_ms = s->ready.deadline_ms;
        timeout(s);
        cr_assert_lt(s->now_ms, start_ms + 10 * ELECTION_MS);
    } while (sent(s, RAFT_MSG_PRE_VOTE, 8) == NULL);
    return s->now_ms - start_ms;
}

Test(raft_message, the_election_timeout_is_drawn_between_one_and_two)
{
    struct story *s = follower();
    const uint64_t first = time_to_poll(s);
    bool differs = false;

    for (int i = 0; i < 50; i++) {
        const uint64_t ms = time_to_poll(s);

        cr_assert_geq(ms, ELECTION_MS);
        cr_assert_lt(ms, 2 * ELECTION_MS);
        differs = differs || ms != first;
    }
    cr_expect(differs);
    cr_expect_eq(status(s).term, 1u, "pre-vote changes no term");
    end(s);
}

Test(raft_message, a_pause_counts_as_two_heartbeat_intervals)
{
    struct story *paused = follower(), *running = follower();

    paused->now_ms += 60 * ELECTION_MS;
    timeout(paused);
    cr_expect_eq(paused->ready.messages.count, 0u);
    cr_expect_eq(time_to_poll(paused), time_to_poll(running) - 2 * HEARTBEAT_MS);
    end(paused);
    end(running);
}

Test(raft_message, vote_requests_leave_at_once_and_the_own_vote_waits_for_the_disk)
{
    struct story *s = follower();
    const struct raft_message *m;

    run_for(s, 2 * ELECTION_MS);
    timeout(s);
    cr_expect_eq(s->ready.write_number, 0u);
    m = sent(s, RAFT_MSG_PRE_VOTE, 9);
    cr_assert_not_null(m);
    cr_expect_eq(m->term, 2u);
    cr_expect_eq(m->index, 10u);
    cr_expect_eq(m->log_term, 1u);
    receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_RESP, .from = 9, .term = 2});
    cr_expect_eq(status(s).role, RAFT_CANDIDATE);
    cr_expect_eq(s->ready.write_number, 1u);
    cr_expect_eq(s->ready.hard_state.term, 2u);
    cr_expect_eq(s->ready.hard_state.vote, 7u);
    cr_expect(s->ready.must_sync);
    cr_expect_eq(s->ready.append.count, 0u);
    cr_assert_not_null(sent(s, RAFT_MSG_VOTE, 8));
    cr_assert_not_null(sent(s, RAFT_MSG_VOTE, 9));
    receive(s, (struct raft_message){.type = RAFT_MSG_VOTE_RESP, .from = 8, .term = 2});
    receive(s, (struct raft_message){.type = RAFT_MSG_VOTE_RESP, .from = 9, .term = 2});
    cr_expect_eq(status(s).role, RAFT_CANDIDATE, "not before its own vote is durable");
    persisted(s, 1);
    cr_expect_eq(status(s).role, RAFT_LEADER);
    m = sent(s, RAFT_MSG_APP, 8);
    cr_assert_not_null(m, "at once, in parallel with our own disk");
    cr_expect_eq(m->entries.count, 1u);
    cr_expect_eq(m->index, 10u);
    cr_expect_eq(s->ready.commit_on_persist, 0u);
    expect_append(s, 2, 11, 11, 0);
    end(s);
}

Test(raft_message, a_granted_vote_leaves_after_its_sync_and_is_given_once)
{
    struct story *s = follower();
    const struct raft_message *m;

    receive(s, (struct raft_message){.type = RAFT_MSG_VOTE, .from = 8, .term = 2, .index = 10, .log_term = 1});
    cr_expect_eq(s->ready.messages.count, 0u);
    cr_expect_eq(s->ready.hard_state.vote, 8u);
    receive(s, (struct raft_message){.type = RAFT_MSG_VOTE, .from = 9, .term = 2, .index = 10, .log_term = 1});
    cr_expect_eq(s->ready.messages.count, 0u, "the refusal speaks of the term, too");
    persisted(s, 1);
    m = sent(s, RAFT_MSG_VOTE_RESP, 8);
    cr_assert_not_null(m);
    cr_expect(!m->reject && m->term == 2);
    m = sent(s, RAFT_MSG_VOTE_RESP, 9);
    cr_assert_not_null(m);
    cr_expect(m->reject);
    receive(s, (struct raft_message){.type = RAFT_MSG_VOTE, .from = 8, .term = 2, .index = 10, .log_term = 1});
    m = sent(s, RAFT_MSG_VOTE_RESP, 8);
    cr_assert_not_null(m, "asked again: the same");
    cr_expect(!m->reject);
    end(s);
}

static const struct {
    const char *name;
    uint64_t index, log_term;
    bool grant;
} logs[] = {
    {"equal", 10, 1, true}, {"longer", 11, 1, true}, {"shorter", 9, 1, false}, {"higher term, shorter", 3, 2, true},
    {"empty", 0, 0, false},
};

Test(raft_message, votes_go_to_logs_that_are_up_to_date)
{
    for (size_t i = 0; i < ARRAY_LEN(logs); i++) {
        for (int pre = 0; pre < 2; pre++) {
            struct story *s = follower();
            const struct raft_message *m;

            receive(s, (struct raft_message){.type = pre ? RAFT_MSG_PRE_VOTE : RAFT_MSG_VOTE,
                                             .from = 8,
                                             .term = 3,
                                             .index = logs[i].index,
                                             .log_term = logs[i].log_term});
            if (!pre)
                persisted(s, 1);
            m = sent(s, pre ? RAFT_MSG_PRE_VOTE_RESP : RAFT_MSG_VOTE_RESP, 8);
            cr_assert_not_null(m, "%s", logs[i].name);
            cr_expect_eq(m->reject, !logs[i].grant, "%s", logs[i].name);
            if (pre) /* #8288: a grant carries the term of the request, a refusal ours */
                cr_expect_eq(m->term, logs[i].grant ? 3u : 1u, "%s", logs[i].name);
            cr_expect_eq(status(s).term, pre ? 1u : 3u);
            end(s);
        }
    }
}

Test(raft_message, bug_8517_who_follows_a_leader_or_voted_refuses_another)
{
    struct story *s = follower();

    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 1, .commit = 5});
    receive(s, (struct raft_message){.type = RAFT_MSG_VOTE, .from = 9, .term = 1, .index = 10, .log_term = 1});
    cr_assert_not_null(sent(s, RAFT_MSG_VOTE_RESP, 9));
    cr_expect(sent(s, RAFT_MSG_VOTE_RESP, 9)->reject);
    end(s);
}

Test(raft_message, bug_6286_the_lease_counts_only_while_a_leader_is_known_and_bug_5809_yields_to_a_transfer)
{
    struct raft_message vote = {.type = RAFT_MSG_VOTE, .from = 9, .term = 2, .index = 10, .log_term = 1};
    struct story *s = follower();

    receive(s, vote); /* right after the start */
    cr_expect_eq(status(s).vote, 9u);
    end(s);

    s = follower();
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 1, .commit = 5});
    run_for(s, ELECTION_MS - 1);
    receive(s, vote);
    cr_expect_eq(status(s).term, 1u, "ignored without a word");
    cr_expect_eq(s->ready.messages.count, 0u);
    memcpy(vote.context, "CampaignTransfer", 16);
    vote.context_len = 16;
    receive(s, vote);
    cr_expect_eq(status(s).vote, 9u);
    end(s);

    s = follower();
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 1, .commit = 5});
    run_for(s, ELECTION_MS);
    vote.context_len = 0;
    receive(s, vote);
    cr_expect_eq(status(s).vote, 9u, "the lease is over, whatever the drawn timeout");
    end(s);
}

Test(raft_message, bug_8334_a_pre_candidate_forgets_its_leader)
{
    struct story *s = follower();

    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 1, .commit = 5});
    run_for(s, 2 * ELECTION_MS);
    timeout(s);
    cr_expect_eq(status(s).role, RAFT_PRE_CANDIDATE);
    cr_expect_eq(status(s).leader, 0u);
    receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE, .from = 9, .term = 2, .index = 10, .log_term = 1});
    cr_assert_not_null(sent(s, RAFT_MSG_PRE_VOTE_RESP, 9));
    cr_expect(!sent(s, RAFT_MSG_PRE_VOTE_RESP, 9)->reject);
    end(s);
}

Test(raft_message, bug_8288_pre_vote_grants_count_by_the_term_asked_for)
{
    struct story *s = follower();

    run_for(s, 2 * ELECTION_MS);
    timeout(s);
    receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_RESP, .from = 8, .term = 1});
    cr_expect_eq(status(s).role, RAFT_PRE_CANDIDATE, "a grant at our own term is of an older candidacy");
    receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_RESP, .from = 8, .term = 3});
    cr_expect_eq(status(s).role, RAFT_PRE_CANDIDATE);
    cr_expect_eq(status(s).term, 1u);
    receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_RESP, .from = 8, .term = 2});
    cr_expect_eq(status(s).role, RAFT_CANDIDATE);
    end(s);
}

Test(raft_message, a_quorum_of_refusals_ends_the_candidacy)
{
    struct story *s = follower();

    run_for(s, 2 * ELECTION_MS);
    timeout(s);
    receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_RESP, .from = 8, .term = 1, .reject = true});
    cr_expect_eq(status(s).role, RAFT_PRE_CANDIDATE);
    receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_RESP, .from = 8, .term = 1, .reject = true});
    cr_expect_eq(status(s).role, RAFT_PRE_CANDIDATE, "the same one twice");
    receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_RESP, .from = 9, .term = 1, .reject = true});
    cr_expect_eq(status(s).role, RAFT_FOLLOWER);
    cr_expect_eq(status(s).term, 1u);
    end(s);
}

Test(raft_message, bug_8525_lower_terms_are_answered_where_it_helps)
{
    struct story *s = member(three, 5, 5, 10, ones);
    const struct raft_message *m;

    receive(s, (struct raft_message){.type = RAFT_MSG_APP, .from = 8, .term = 4, .index = 10, .log_term = 1});
    m = sent(s, RAFT_MSG_APP_RESP, 8);
    cr_assert_not_null(m);
    cr_expect(m->term == 5 && m->index == 0 && !m->reject);
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 4, .commit = 5});
    m = sent(s, RAFT_MSG_APP_RESP, 8);
    cr_assert_not_null(m);
    cr_expect(m->term == 5 && m->index == 0);
    receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE, .from = 8, .term = 4, .index = 10, .log_term = 1});
    m = sent(s, RAFT_MSG_PRE_VOTE_RESP, 8);
    cr_assert_not_null(m);
    cr_expect(m->term == 5 && m->reject);
    receive(s, (struct raft_message){.type = RAFT_MSG_VOTE, .from = 8, .term = 4, .index = 10, .log_term = 1});
    cr_expect_eq(s->ready.messages.count, 0u);
    receive(s, (struct raft_message){.type = RAFT_MSG_SNAP, .from = 8, .term = 4, .snapshot = {20, 4, three}});
    cr_expect_eq(s->ready.messages.count, 0u);
    cr_expect_eq(status(s).term, 5u);
    end(s);
}

Test(raft_message, bug_6815_who_may_not_lead_refuses_to_be_handed_the_lead)
{
    static const struct raft_conf without = {.voters = {8, 9}, .voter_count = 2};
    struct raft_conf confs[] = {learning, without, three};

    for (size_t i = 0; i < ARRAY_LEN(confs); i++) {
        struct story *s = member(confs[i], 1, 5, 10, ones);

        receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 1, .commit = 5});
        receive(s, (struct raft_message){.type = RAFT_MSG_TIMEOUT_NOW, .from = 8, .term = 1});
        cr_expect_eq(status(s).role, i == 2 ? RAFT_CANDIDATE : RAFT_FOLLOWER);
        if (i == 2) {
            cr_assert_not_null(sent(s, RAFT_MSG_VOTE, 9), "without a pre-vote");
            cr_expect_eq(sent(s, RAFT_MSG_VOTE, 9)->context_len, 16u);
            cr_expect_eq(memcmp(sent(s, RAFT_MSG_VOTE, 9)->context, "CampaignTransfer", 16), 0);
        }
        end(s);
    }
}

Test(raft_message, bug_12134_no_campaign_while_a_committed_change_is_not_applied)
{
    struct raft_entries e = entries_of(1, 10, ones);
    struct story *s;

    e.items[7].type = RAFT_ENTRY_CONF_CHANGE;
    s = begin((struct raft_options){.conf = three,
                                    .heartbeat_ms = HEARTBEAT_MS,
                                    .election_ms = ELECTION_MS,
                                    .hard_state = {1, 0, 8},
                                    .applied_index = 5,
                                    .entries = e});
    timeout(s);
    run_for(s, 2 * ELECTION_MS);
    timeout(s);
    cr_expect_eq(status(s).role, RAFT_FOLLOWER);
    receive(s, (struct raft_message){.type = RAFT_MSG_TIMEOUT_NOW, .from = 8, .term = 1});
    cr_expect_eq(status(s).role, RAFT_FOLLOWER);
    applied(s, 8);
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 1});
    run_for(s, 2 * ELECTION_MS);
    timeout(s);
    cr_expect_eq(status(s).role, RAFT_CANDIDATE, "pre-vote is off");
    end(s);
}

Test(raft_message, answers_of_strangers_are_dropped_and_their_requests_are_not)
{
    struct story *s = follower();

    run_for(s, 2 * ELECTION_MS);
    timeout(s);
    receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_RESP, .from = 5, .term = 9, .reject = true});
    cr_expect_eq(status(s).term, 1u);
    receive(s, (struct raft_message){.type = RAFT_MSG_APP_RESP, .from = 5, .term = 9});
    cr_expect_eq(status(s).term, 1u);
    receive(s, (struct raft_message){.type = RAFT_MSG_APP, .from = 5, .term = 9, .index = 10, .log_term = 1});
    cr_expect_eq(status(s).leader, 5u);
    end(s);
}

/* --- follower --- */

static struct raft_message append_of(uint64_t from, uint64_t term, uint64_t index, uint64_t log_term, size_t count,
                                     uint64_t entry_term)
{
    uint64_t terms[16];

    for (size_t i = 0; i < count; i++)
        terms[i] = entry_term;
    return (struct raft_message){.type = RAFT_MSG_APP,
                                 .from = from,
                                 .term = term,
                                 .index = index,
                                 .log_term = log_term,
                                 .entries = entries_of(index + 1, count, terms)};
}

Test(raft_message, an_append_is_acknowledged_when_it_is_durable_and_in_part_when_part_of_it_is)
{
    struct story *s = follower();

    receive(s, append_of(8, 1, 10, 1, 2, 1));
    cr_expect_eq(s->ready.messages.count, 0u);
    expect_append(s, 1, 11, 12, 0);
    receive(s, append_of(8, 1, 12, 1, 3, 1));
    expect_append(s, 2, 13, 15, 0);
    cr_expect_eq(s->ready.messages.count, 0u);
    persisted(s, 1);
    cr_assert_eq(s->ready.messages.count, 1u);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->index, 12u);
    receive(s, append_of(8, 1, 10, 1, 1, 1)); /* late and contained: truncates nothing */
    cr_expect_eq(s->ready.write_number, 0u);
    cr_expect_eq(status(s).last_index, 15u);
    cr_assert_not_null(sent(s, RAFT_MSG_APP_RESP, 8));
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->index, 11u);
    persisted(s, 2);
    cr_assert_eq(s->ready.messages.count, 1u);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->index, 15u);
    end(s);
}

/* The write of the old entries ends after they were replaced: it must not make the new ones look
 * durable. */
Test(raft_message, a_late_persisted_of_replaced_entries_says_nothing_about_the_new_ones)
{
    struct story *s = follower();

    receive(s, append_of(8, 1, 10, 1, 5, 1));
    expect_append(s, 1, 11, 15, 0);
    receive(s, append_of(9, 2, 11, 1, 3, 2)); /* another leader: 12..14 anew */
    expect_append(s, 2, 12, 14, 0);
    cr_expect_eq(status(s).persisted, 10u);
    persisted(s, 1);
    cr_expect_eq(status(s).persisted, 11u);
    cr_expect_eq(s->ready.messages.count, 0u, "neither for 8, whose term is over, nor for 9");
    persisted(s, 2);
    cr_expect_eq(status(s).persisted, 14u);
    cr_assert_eq(s->ready.messages.count, 1u);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 9)->index, 14u);
    end(s);
}

Test(raft_message, a_truncating_append_lowers_what_is_durable_at_once)
{
    struct story *s = follower();

    receive(s, append_of(8, 2, 7, 1, 1, 2));
    cr_expect_eq(status(s).persisted, 7u);
    cr_expect_eq(status(s).last_index, 8u);
    expect_append(s, 1, 8, 8, 0);
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 2, .commit = 8});
    expect_apply(s, 6, 7);
    persisted(s, 1);
    expect_apply(s, 8, 8);
    end(s);
}

Test(raft_message, committed_entries_are_never_truncated)
{
    struct story *s = follower();

    /* below the commit index: tells it, looks at nothing */
    receive(s, append_of(8, 3, 4, 1, 3, 3));
    cr_expect_eq(status(s).last_index, 10u);
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 3, .commit = 8});
    receive(s, append_of(8, 3, 8, 1, 1, 3));
    cr_expect_eq(status(s).last_index, 9u);
    cr_expect_eq(raft_term_at(s->raft, 8), 1u);
    end(s);
}

static const uint64_t forked[] = {1, 1, 1, 2, 2, 2, 4, 4, 4, 4};
static const struct {
    const char *name;
    uint64_t index, log_term, hint, hint_term;
} rejections[] = {
    {"beyond the end", 20, 5, 10, 4}, {"beyond the end, lower term", 20, 3, 6, 2},
    {"another term", 9, 3, 6, 2},     {"an old term", 9, 1, 3, 1},
    {"within", 5, 1, 3, 1},
};

Test(raft_message, bug_11964_a_refusal_says_where_the_logs_may_meet)
{
    for (size_t i = 0; i < ARRAY_LEN(rejections); i++) {
        struct story *s = member(three, 5, 2, 10, forked);
        const struct raft_message *m;

        receive(s, append_of(8, 5, rejections[i].index, rejections[i].log_term, 0, 0));
        m = sent(s, RAFT_MSG_APP_RESP, 8);
        cr_assert_not_null(m, "%s", rejections[i].name);
        cr_expect(m->reject && m->index == rejections[i].index, "%s", rejections[i].name);
        cr_expect_eq(m->reject_hint, rejections[i].hint, "%s", rejections[i].name);
        cr_expect_eq(m->log_term, rejections[i].hint_term, "%s", rejections[i].name);
        end(s);
    }
}

Test(raft_message, bug_raft_36_a_hint_below_the_kept_log_is_zero)
{
    static const uint64_t terms[] = {4, 4};
    struct story *s = begin((struct raft_options){.conf = three,
                                                  .hard_state = {5, 0, 10},
                                                  .snapshot_index = 10,
                                                  .snapshot_term = 4,
                                                  .applied_index = 10,
                                                  .entries = entries_of(11, 2, terms)});

    timeout(s);
    receive(s, append_of(8, 5, 11, 3, 0, 0));
    cr_assert_not_null(sent(s, RAFT_MSG_APP_RESP, 8));
    cr_expect(sent(s, RAFT_MSG_APP_RESP, 8)->reject);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->reject_hint, 0u);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->log_term, 0u);
    end(s);
}

Test(raft_message, bug_14370_only_what_is_durable_here_is_applied)
{
    struct story *s = follower();
    struct raft_message m = append_of(8, 1, 10, 1, 2, 1);

    m.commit = 12;
    receive(s, m);
    expect_apply(s, 6, 10);
    cr_expect_eq(status(s).commit, 12u);
    persisted(s, 1);
    expect_apply(s, 11, 12);
    end(s);
}

Test(raft_message, a_commit_index_beyond_what_an_append_proves_is_not_believed)
{
    struct story *s = follower();
    /* proves 7; 8..10 may be another leader's */
    struct raft_message m = append_of(8, 2, 6, 1, 1, 1);

    m.commit = 10;
    receive(s, m);
    cr_expect_eq(status(s).commit, 7u);
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 2, .commit = 99});
    cr_expect_eq(status(s).commit, 7u);
    end(s);
}

Test(raft_message, a_heartbeat_commits_only_at_an_entry_of_its_own_term)
{
    struct story *s = follower();

    /* 8..10 may be entries that a lost write had replaced */
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 2, .commit = 9});
    cr_expect_eq(status(s).commit, 5u);
    receive(s, append_of(8, 2, 7, 1, 2, 2));
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 2, .commit = 9});
    cr_expect_eq(status(s).commit, 9u);
    end(s);
}

Test(raft_message, a_member_that_lost_committed_entries_says_so_and_elects_nobody_without_them)
{
    struct story *s = follower();

    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 1, .commit = 12});
    cr_assert_not_null(sent(s, RAFT_MSG_HEARTBEAT_RESP, 8));
    cr_expect(sent(s, RAFT_MSG_HEARTBEAT_RESP, 8)->reject);
    cr_expect_eq(s->ready.notice.kind, RAFT_NOTICE_LOST_ENTRIES);
    run_for(s, 2 * ELECTION_MS);
    timeout(s);
    cr_expect_null(sent(s, RAFT_MSG_PRE_VOTE, 9));
    for (uint64_t index = 11; index <= 12; index++) {
        receive(s,
                (struct raft_message){.type = RAFT_MSG_PRE_VOTE, .from = 9, .term = 2, .log_term = 1, .index = index});
        cr_assert_not_null(sent(s, RAFT_MSG_PRE_VOTE_RESP, 9));
        cr_expect_eq(sent(s, RAFT_MSG_PRE_VOTE_RESP, 9)->reject, index < 12);
    }
    end(s);
}

Test(raft_message, a_leader_that_replaced_committed_entries_is_reported_and_not_acknowledged)
{
    static const struct {
        uint64_t index, log_term, count;
        bool diverged;
    } rows[] = {{3, 1, 0, false}, {5, 1, 2, false}, {7, 2, 0, false},
                {3, 1, 1, true},  {3, 1, 9, true},  {5, 2, 0, true}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct story *s = member(three, 2, 5, 10, ones);

        receive(s, append_of(8, 2, rows[i].index, rows[i].log_term, rows[i].count, 2));
        cr_expect_eq(s->ready.notice.kind == RAFT_NOTICE_DIVERGED, rows[i].diverged, "row %zu", i);
        cr_expect(!rows[i].diverged || sent(s, RAFT_MSG_APP_RESP, 8) == NULL, "row %zu", i);
        end(s);
    }
}

Test(raft_message, an_empty_probe_does_not_hide_a_divergence)
{
    struct story *s = member(three, 2, 5, 10, ones);

    receive(s, append_of(8, 2, 3, 1, 0, 2));
    cr_assert_not_null(sent(s, RAFT_MSG_APP_RESP, 8));
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->index, 3);
    receive(s, append_of(8, 2, 3, 1, 1, 2));
    cr_expect_eq(s->ready.notice.kind, RAFT_NOTICE_DIVERGED);
    end(s);
}

Test(raft_message, a_stopping_member_stores_a_pulse_after_the_call_in_flight)
{
    const struct raft_conf pair = {.voters = {7, 8}, .voter_count = 2, .witness = 1};
    const struct witness_result ready = {.state = WITNESS_READY};
    struct story *s = begin((struct raft_options){.conf = pair,
                                                  .uses_witness = true,
                                                  .hard_state = {1, 0, 5},
                                                  .applied_index = 5,
                                                  .entries = entries_of(1, 10, ones)});

    timeout(s);
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 1, .commit = 5});
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_WITNESSED, .witnessed = &ready}), OK);
    cr_assert(s->ready.witness != NULL && s->ready.witness->pulse.index == 5);
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 1, .commit = 9});
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_STOPPING}), OK);
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_WITNESSED, .witnessed = &ready}), OK);
    cr_expect(s->ready.witness != NULL && s->ready.witness->pulse.index == 9);
    end(s);
}

Test(raft_message, an_idle_leader_sends_again_what_a_follower_has_lost)
{
    struct story *s = leader();

    app_ok(s, 8, 11);
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT_RESP, .from = 8, .term = 2, .reject = true});
    cr_assert_not_null(sent(s, RAFT_MSG_APP, 8));
    cr_assert_eq(sent(s, RAFT_MSG_APP, 8)->index, 11u);
    receive(s, (struct raft_message){.type = RAFT_MSG_APP_RESP,
                                     .from = 8,
                                     .term = 2,
                                     .reject = true,
                                     .index = 11,
                                     .reject_hint = 7,
                                     .log_term = 1});
    cr_expect_eq(s->ready.notice.kind, RAFT_NOTICE_PEER_LOST_ENTRIES);
    cr_assert_not_null(sent(s, RAFT_MSG_APP, 8));
    cr_expect_eq(sent(s, RAFT_MSG_APP, 8)->index, 7u);
    cr_expect_eq(status(s).commit, 11u);
    end(s);
}

Test(raft_message, a_heartbeat_context_comes_back_byte_for_byte_and_waits_for_no_entries)
{
    struct story *s = follower();
    struct raft_message m = {
        .type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 1, .commit = 5, .context_len = 11, .context = "0123456789a"};

    receive(s, append_of(8, 1, 10, 1, 2, 1)); /* stays on its way to the disk */
    receive(s, m);
    cr_assert_not_null(sent(s, RAFT_MSG_HEARTBEAT_RESP, 8));
    cr_expect_eq(sent(s, RAFT_MSG_HEARTBEAT_RESP, 8)->context_len, 11u);
    cr_expect_eq(memcmp(sent(s, RAFT_MSG_HEARTBEAT_RESP, 8)->context, "0123456789a", 11), 0);
    m.context_len = 0;
    receive(s, m);
    cr_expect_eq(sent(s, RAFT_MSG_HEARTBEAT_RESP, 8)->context_len, 0u, "none is invented");
    end(s);
}

/* --- hostile --- */

static bool same_status(const struct raft_status *a, const struct raft_status *b)
{
    return a->role == b->role && a->term == b->term && a->vote == b->vote && a->leader == b->leader &&
           a->commit == b->commit && a->applied == b->applied && a->persisted == b->persisted &&
           a->last_index == b->last_index && a->first_index == b->first_index;
}

Test(raft_message, bug_13603_hostile_messages_are_dropped_without_effect)
{
    static const uint64_t gap_terms[] = {1, 1};
    struct raft_message bad[64];
    size_t n = 0;
    struct story *s = follower();
    struct raft_status before = status(s), after;

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Woverride-init" /* a case names only what is wrong in it */
#define BAD(...) bad[n++] = (struct raft_message){.to = 7, .from = 8, .term = 9, __VA_ARGS__}
    BAD(.type = 0);
    BAD(.type = 1);
    BAD(.type = 10);
    BAD(.type = 12);
    BAD(.type = 19);
    BAD(.type = 1000);
    BAD(.type = (enum raft_message_type) - 1);
    BAD(.type = RAFT_MSG_APP, .to = 8, .index = 10, .log_term = 1);
    BAD(.type = RAFT_MSG_APP, .from = 0, .index = 10, .log_term = 1);
    BAD(.type = RAFT_MSG_APP, .from = 7, .index = 10, .log_term = 1);
    BAD(.type = RAFT_MSG_APP, .from = UINT64_MAX, .index = 10, .log_term = 1);
    BAD(.type = RAFT_MSG_APP, .term = 0, .index = 10, .log_term = 1);
    BAD(.type = RAFT_MSG_APP, .term = UINT64_MAX, .index = 10, .log_term = 1);
    BAD(.type = RAFT_MSG_APP, .index = UINT64_MAX, .log_term = 1);
    BAD(.type = RAFT_MSG_APP, .index = 10, .log_term = 10);
    BAD(.type = RAFT_MSG_APP, .index = 10, .log_term = 0);
    BAD(.type = RAFT_MSG_APP, .index = 0, .log_term = 1);
    BAD(.type = RAFT_MSG_APP, .index = 10, .log_term = 1, .commit = UINT64_MAX);
    BAD(.type = RAFT_MSG_APP, .index = 10, .log_term = 1, .context_len = 255);
    BAD(.type = RAFT_MSG_APP, .index = 10, .log_term = 1, .entries = entries_of(12, 2, gap_terms));
    BAD(.type = RAFT_MSG_APP, .index = 10, .log_term = 1, .entries = entries_of(10, 2, gap_terms));
    BAD(.type = RAFT_MSG_APP, .index = 10, .log_term = 1, .entries = entries_of(11, 2, (uint64_t[]){2, 1}));
    BAD(.type = RAFT_MSG_APP, .index = 10, .log_term = 2, .entries = entries_of(11, 2, gap_terms));
    BAD(.type = RAFT_MSG_APP, .index = 10, .log_term = 1, .entries = entries_of(11, 2, (uint64_t[]){1, 10}));
    BAD(.type = RAFT_MSG_APP, .index = 0, .log_term = 0, .entries = entries_of(1, 1, (uint64_t[]){0}));
    BAD(.type = RAFT_MSG_VOTE, .index = UINT64_MAX, .log_term = 1);
    BAD(.type = RAFT_MSG_VOTE, .index = 10, .log_term = 10);
    BAD(.type = RAFT_MSG_PRE_VOTE, .term = UINT64_MAX, .index = 10, .log_term = 1);
    BAD(.type = RAFT_MSG_SNAP);
    BAD(.type = RAFT_MSG_SNAP, .snapshot = {20, 10, three});
    BAD(.type = RAFT_MSG_SNAP, .snapshot = {20, 0, three});
    BAD(.type = RAFT_MSG_SNAP, .snapshot = {UINT64_MAX, 2, three});
    BAD(.type = RAFT_MSG_SNAP, .snapshot = {20, 2, {.voters = {7, 7}, .voter_count = 2}});
    BAD(.type = RAFT_MSG_SNAP, .snapshot = {20, 2, {.voters = {7}, .voter_count = 4000000000u}});
    BAD(.type = RAFT_MSG_SNAP, .snapshot = {20, 2, {.learners = {7}, .learner_count = 1}});
    BAD(.type = RAFT_MSG_TIMEOUT_NOW, .term = 0);
    BAD(.type = RAFT_MSG_READ_INDEX_RESP, .term = 1, .index = 5);
    BAD(.type = RAFT_MSG_READ_INDEX, .term = 0);
    BAD(.type = RAFT_MSG_PROP, .term = 0);
    BAD(.type = RAFT_MSG_APP_RESP, .term = 1, .index = 5);
#undef BAD
#pragma GCC diagnostic pop
    bad[n] = (struct raft_message){.type = RAFT_MSG_APP,
                                   .to = 7,
                                   .from = 8,
                                   .term = 9,
                                   .index = 10,
                                   .log_term = 1,
                                   .entries = entries_of(11, 1, gap_terms)};
    bad[n++].entries.items[0].type = 77;
    bad[n] = (struct raft_message){.type = RAFT_MSG_APP,
                                   .to = 7,
                                   .from = 8,
                                   .term = 9,
                                   .index = 10,
                                   .log_term = 1,
                                   .entries = entries_of(11, 1, gap_terms)};
    raft_block_unref(bad[n].entries.items[0].block);
    bad[n++].entries.items[0].block = NULL; /* data that nobody holds */
    for (size_t i = 0; i < n; i++) {
        cr_assert_eq(step(s, (struct raft_event){.type = RAFT_RECEIVE, .message = &bad[i]}), OK);
        raft_entries_deinit(&bad[i].entries);
        after = status(s);
        cr_expect_eq(s->ready.messages.count, 0u, "message %d was answered", (int)i);
        cr_expect_eq(s->ready.write_number, 0u, "message %d wrote", (int)i);
        cr_expect(same_status(&before, &after), "message %d had an effect", (int)i);
    }
    end(s);
}

/* --- anything at all, for a member in any role --- */

static uint64_t any_number(struct prng *p)
{
    static const uint64_t extremes[] = {UINT64_MAX, UINT64_MAX - 1, UINT64_MAX / 2, UINT64_MAX / 2 - 1, 1ull << 32};

    if (prng_below(p, 20) == 0)
        return extremes[prng_below(p, ARRAY_LEN(extremes))];
    return prng_below(p, 24);
}

static struct raft_conf any_conf(struct prng *p)
{
    struct raft_conf c = {0};
    uint64_t id = 6 + prng_below(p, 2);

    c.voter_count = (uint32_t)prng_below(p, 5);
    for (uint32_t i = 0; i < c.voter_count; i++)
        c.voters[i] = id += prng_below(p, 20) > 0;
    c.learner_count = (uint32_t)prng_below(p, 2);
    if (c.learner_count > 0)
        c.learners[0] = 6 + prng_below(p, 8);
    return c;
}

/* Half of its numbers near the truth, so that many get past the first look. */
static struct raft_message any_message(struct prng *p, struct story *s)
{
    static const enum raft_message_type types[] = {2, 3, 3,  3,  3,  4,  4,  4,  5,  6, 7,
                                                   8, 9, 13, 14, 15, 16, 17, 18, 18, 40};
    struct raft_status st = status(s);
    struct raft_message m = {.type = types[prng_below(p, ARRAY_LEN(types))],
                             .to = prng_below(p, 30) == 0 ? any_number(p) : 7,
                             .from = prng_below(p, 30) == 0 ? any_number(p) : 8 + prng_below(p, 3),
                             .term = prng_below(p, 8) == 0 ? any_number(p) : st.term + (prng_below(p, 8) == 0),
                             .index = prng_below(p, 3) == 0 ? any_number(p)
                                                            : st.last_index - prng_below(p, st.last_index + 1) % 4,
                             .commit = prng_below(p, 3) == 0 ? any_number(p) : st.commit + prng_below(p, 2),
                             .reject_hint = any_number(p),
                             .reject = prng_below(p, 3) == 0,
                             .context_len = (uint8_t)(prng_below(p, 3) == 0 ? prng_below(p, 256) : 8),
                             .snapshot = {any_number(p), any_number(p), any_conf(p)}};
    uint64_t terms[4], round = prng_below(p, 40);

    if (m.type == RAFT_MSG_PRE_VOTE_RESP && !m.reject)
        m.term += prng_below(p, 4) > 0;
    m.log_term = prng_below(p, 3) == 0 ? any_number(p) : raft_term_at(s->raft, m.index);
    memcpy(m.context, &round, 8);
    for (size_t i = 0; i < 4; i++)
        terms[i] = prng_below(p, 10) == 0 ? any_number(p) : st.term;
    if (prng_below(p, 4) > 0)
        m.entries = entries_of(m.index + (prng_below(p, 10) > 0), (size_t)prng_below(p, 5), terms);
    for (size_t i = 0; i < m.entries.count; i++)
        m.entries.items[i].type = (enum raft_entry_type)(prng_below(p, 30) == 0 ? 1 + prng_below(p, 3) : 0);
    if (prng_below(p, 4) == 0) {
        raft_entries_deinit(&m.entries);
        m.entries = id_entry(any_number(p));
    }
    return m;
}

static void any_event(struct prng *p, struct story *s, uint64_t *written, uint64_t *handed)
{
    struct raft_conf c = any_conf(p);

    switch (prng_below(p, 12)) {
    case 0:
        s->now_ms += prng_below(p, ELECTION_MS);
        timeout(s);
        break;
    case 1:
        persisted(s, *written);
        break;
    case 2:
        applied(s, *handed);
        break;
    case 3:
        (void)propose(s, (size_t)prng_below(p, 4), prng_below(p, 8) == 0 ? RAFT_ENTRY_CONF_CHANGE : RAFT_ENTRY_NORMAL);
        break;
    case 4:
        (void)step(s, (struct raft_event){.type = RAFT_READ, .read_id = prng_next(p)});
        break;
    case 5:
        (void)step(
            s, (struct raft_event){.type = prng_below(p, 2) ? RAFT_TRANSFER : RAFT_UNREACHABLE, .peer = any_number(p)});
        break;
    case 6:
        (void)step(
            s, (struct raft_event){.type = RAFT_SNAPSHOT_STATUS, .peer = 8 + prng_below(p, 3), .ok = prng_below(p, 2)});
        break;
    case 7:
        if (prng_below(p, 6) == 0)
            (void)configure(s, prng_below(p, 2) ? three : c);
        break;
    default: {
        struct raft_message m = any_message(p, s);

        cr_assert_eq(step(s, (struct raft_event){.type = RAFT_RECEIVE, .message = &m}), OK);
        raft_entries_deinit(&m.entries);
    }
    }
    if (s->ready.write_number > 0)
        *written = s->ready.write_number;
    if (s->ready.apply.count > 0)
        *handed = s->ready.apply.items[s->ready.apply.count - 1].index;
    if (s->ready.restore != NULL) {
        persisted(s, *written);
        applied(s, *handed = status(s).commit);
    }
}

Test(raft_message, no_message_whatever_breaks_a_member)
{
    unsigned led = 0, restored = 0;

    for (uint64_t seed = 1; seed <= 150; seed++) {
        struct story *s = follower();
        uint64_t written = 0, handed = 5;
        struct prng p;

        prng_init(&p, seed);
        for (int i = 0; i < 600 && status(s).last_index < 100000; i++) {
            any_event(&p, s, &written, &handed); /* each step ends in raft_check() */
            led += status(s).role == RAFT_LEADER;
            restored += s->ready.restore != NULL || status(s).first_index > 1;
            buf_clear(&s->trace);
        }
        end(s);
    }
    cr_expect_gt(led, 1000u, "it met leaders");
    cr_expect_gt(restored, 100u, "and snapshots");
}

Test(raft_message, hostile_answers_do_not_move_the_leaders_view)
{
    struct story *s = leader();

    app_ok(s, 8, 99);
    cr_expect_eq(peer(s, 8).match, 0u);
    receive(s, (struct raft_message){.type = RAFT_MSG_APP_RESP,
                                     .from = 8,
                                     .term = 2,
                                     .reject = true,
                                     .index = 10,
                                     .reject_hint = UINT64_MAX / 4,
                                     .log_term = 7});
    cr_expect_leq(peer(s, 8).next, 11u);
    receive(s, (struct raft_message){
                   .type = RAFT_MSG_APP_RESP, .from = 8, .term = 2, .reject = true, .index = peer(s, 8).next - 1});
    cr_expect_eq(peer(s, 8).next, 1u);
    receive(s, (struct raft_message){.type = RAFT_MSG_APP_RESP, .from = 8, .term = 2, .reject = true});
    cr_expect_eq(peer(s, 8).next, 1u, "match < next");
    receive(s, append_of(9, 2, 10, 1, 1, 2)); /* a second leader */
    cr_expect_eq(status(s).role, RAFT_LEADER);
    end(s);
}

/* --- leader --- */

Test(raft_message, bug_5_4_2_only_entries_of_the_own_term_commit_by_counting)
{
    struct story *s = leader();

    app_ok(s, 8, 10);
    cr_expect_eq(status(s).commit, 5u);
    cr_expect(!status(s).term_committed);
    app_ok(s, 8, 11);
    cr_expect_eq(status(s).commit, 11u);
    cr_expect(status(s).term_committed);
    expect_apply(s, 6, 11);
    cr_assert_not_null(sent(s, RAFT_MSG_APP, 8), "an empty append tells the commit index");
    cr_expect_eq(sent(s, RAFT_MSG_APP, 8)->commit, 11u);
    app_ok(s, 8, 11);
    cr_expect_null(sent(s, RAFT_MSG_APP, 8), "once (raft #171)");
    end(s);
}

/* What a follower on which nobody waits for commits puts into its acknowledgements (raft.h,
 * News). */
static struct raft_message ack_of(struct story *s, uint64_t from, uint64_t index, bool watched)
{
    return (struct raft_message){.type = RAFT_MSG_APP_RESP,
                                 .from = from,
                                 .term = status(s).term,
                                 .index = index,
                                 .context_len = !watched,
                                 .context = {!watched}};
}

Test(raft_message, news_of_a_commit_wait_for_an_append_where_nobody_waits_for_them)
{
    struct story *s = leader();

    receive(s, ack_of(s, 9, 11, true));
    cr_expect_eq(sent(s, RAFT_MSG_APP, 9)->commit, 11u, "a watched one hears at once");
    receive(s, ack_of(s, 8, 11, false));
    cr_expect_null(sent(s, RAFT_MSG_APP, 8));
    cr_expect_eq(s->ready.deadline_ms, s->now_ms + 2);
    cr_assert_eq(propose(s, 1, RAFT_ENTRY_NORMAL), OK);
    cr_expect_eq(sent(s, RAFT_MSG_APP, 8)->commit, 11u, "the append brings them");
    cr_expect_gt(s->ready.deadline_ms, s->now_ms + 2);
    persisted(s, s->ready.write_number);
    receive(s, ack_of(s, 8, 12, false));
    cr_expect_eq(status(s).commit, 12u);
    cr_expect_null(sent(s, RAFT_MSG_APP, 8));
    s->now_ms += 1;
    timeout(s);
    cr_expect_null(sent(s, RAFT_MSG_APP, 8));
    s->now_ms += 1;
    timeout(s);
    cr_assert_not_null(sent(s, RAFT_MSG_APP, 8), "no append came");
    cr_expect_eq(sent(s, RAFT_MSG_APP, 8)->commit, 12u);
    cr_expect_gt(s->ready.deadline_ms, s->now_ms + 2);
    end(s);
}

Test(raft_message, the_log_learns_of_a_commit_with_the_next_write_or_soon_by_one_of_its_own)
{
    struct story *s = leader();
    uint64_t write;

    app_ok(s, 8, 11);
    cr_expect_eq(status(s).commit, 11u);
    cr_expect_eq(s->ready.write_number, 0u, "nobody waits for it");
    cr_expect_leq(s->ready.deadline_ms, s->now_ms + 50);
    cr_assert_eq(propose(s, 1, RAFT_ENTRY_NORMAL), OK);
    cr_expect_eq(s->ready.hard_state.commit, 11u);
    write = s->ready.write_number;
    persisted(s, write);
    app_ok(s, 8, 12);
    s->now_ms += 50;
    timeout(s);
    cr_expect_eq(s->ready.write_number, write + 1);
    cr_expect(s->ready.hard_state_changed && s->ready.hard_state.commit == 12);
    cr_expect(s->ready.append.count == 0 && !s->ready.must_sync);
    s->now_ms += 50;
    timeout(s);
    cr_expect_eq(s->ready.write_number, 0u, "once");
    end(s);
}

Test(raft_message, who_proposed_or_reads_hears_of_the_commit_at_once)
{
    static const uint64_t zero[] = {0};
    struct story *s = leader();

    receive(s, ack_of(s, 8, 11, false));
    receive(s, ack_of(s, 9, 11, false));
    receive(s, (struct raft_message){.type = RAFT_MSG_PROP, .from = 8, .entries = entries_of(0, 1, zero)});
    persisted(s, s->ready.write_number);
    receive(s, ack_of(s, 9, 12, false));
    cr_expect_eq(status(s).commit, 12u);
    cr_assert_not_null(sent(s, RAFT_MSG_APP, 8));
    cr_expect_eq(sent(s, RAFT_MSG_APP, 8)->commit, 12u);
    cr_expect_null(sent(s, RAFT_MSG_APP, 9));
    end(s);
}

Test(raft_message, everybody_hears_at_once_of_what_concerns_all)
{
    struct story *s = leader();

    receive(s, ack_of(s, 8, 11, false));
    receive(s, ack_of(s, 9, 11, false));
    cr_expect_null(sent(s, RAFT_MSG_APP, 8));
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_SPREAD}), OK);
    for (uint64_t id = 8; id <= 9; id++) {
        cr_assert_not_null(sent(s, RAFT_MSG_APP, id));
        cr_expect_eq(sent(s, RAFT_MSG_APP, id)->commit, 11u);
    }
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_SPREAD}), OK);
    cr_expect_null(sent(s, RAFT_MSG_APP, 8), "once");
    end(s);
}

Test(raft_message, what_was_cut_is_not_sent_but_a_snapshot)
{
    struct story *s = leader();

    receive(s, ack_of(s, 8, 11, false));
    persisted(s, s->ready.write_number);
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_APPLIED, .applied = 11}), OK);
    cr_expect_neq(raft_term_at(s->raft, 4), 0);
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_CUT, .applied = 7}), OK);
    cr_expect_eq(raft_term_at(s->raft, 6), 0);
    cr_expect_neq(raft_term_at(s->raft, 8), 0, "what came after it stays");
    end(s);
}

/* From 8, after an index and term; `news`: it only brings the commit index, and asks for no
 * answer. */
static void receive_append(struct story *s, uint64_t log_term, uint64_t commit, bool news)
{
    struct raft_message m = append_of(8, 2, 10, log_term, 0, 0);

    m.commit = commit;
    m.context_len = m.context[0] = news;
    receive(s, m);
}

Test(raft_message, a_follower_says_whether_somebody_waits_and_does_not_answer_news)
{
    struct story *s = follower();

    receive_append(s, 1, 5, false);
    persisted(s, s->ready.write_number);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->context_len, 0);
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_UNWATCHED}), OK);
    receive_append(s, 1, 5, false);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->context_len, 1);
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_WATCHED}), OK);
    receive_append(s, 1, 5, false);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->context_len, 0);
    receive_append(s, 1, 7, true);
    cr_expect_eq(status(s).commit, 7u);
    cr_expect_null(sent(s, RAFT_MSG_APP_RESP, 8));
    receive_append(s, 2, 8, true);
    cr_expect(sent(s, RAFT_MSG_APP_RESP, 8)->reject, "it does not fit: the leader must know");
    end(s);
}

Test(raft_message, the_own_copy_counts_once_it_is_durable)
{
    struct story *s = follower();

    win(s);
    app_ok(s, 8, 11);
    cr_expect_eq(status(s).commit, 5u);
    persisted(s, 2);
    cr_expect_eq(status(s).commit, 11u);
    end(s);
}

Test(raft_message, appends_are_pipelined_up_to_the_window_in_messages_and_bytes)
{
    for (int by_bytes = 0; by_bytes < 2; by_bytes++) {
        struct story *s = begin((struct raft_options){.conf = three,
                                                      .heartbeat_ms = HEARTBEAT_MS,
                                                      .election_ms = ELECTION_MS,
                                                      .hard_state = {1, 0, 5},
                                                      .applied_index = 5,
                                                      .append_bytes_max = 1,
                                                      .keep_entries = 99,
                                                      .keep_bytes = 9999,
                                                      .pre_vote = true,
                                                      .inflight_max = by_bytes ? 100 : 3,
                                                      /* "new" and its overhead */
                                                      .inflight_bytes_max = by_bytes ? 3 * (3 + 24) : 0,
                                                      .entries = entries_of(1, 10, ones)});

        s->now_ms = 1000;
        timeout(s);
        win(s);
        app_ok(s, 8, 11);
        cr_expect_eq(peer(s, 8).state, RAFT_REPLICATE);
        cr_assert_eq(propose(s, 8, RAFT_ENTRY_NORMAL), OK);
        cr_expect_eq(peer(s, 8).next, 15u, "three are on their way");
        app_ok(s, 8, 12);
        cr_expect_eq(peer(s, 8).next, 16u);
        app_ok(s, 8, 15);
        cr_expect_eq(peer(s, 8).next, 19u);
        cr_expect_eq(peer(s, 9).next, 11u, "probed: one at a time");
        end(s);
    }
}

Test(raft_message, bug_7037_a_heartbeat_answer_resumes_a_probe_and_its_sending_does_not)
{
    struct story *s = leader();

    s->now_ms += HEARTBEAT_MS;
    timeout(s);
    cr_assert_not_null(sent(s, RAFT_MSG_HEARTBEAT, 8));
    cr_expect_null(sent(s, RAFT_MSG_APP, 8));
    cr_expect_eq(sent(s, RAFT_MSG_HEARTBEAT, 8)->commit, 0u, "never more than it acknowledged");
    echo(s, 8, 1);
    cr_assert_not_null(sent(s, RAFT_MSG_APP, 8));
    cr_expect_eq(sent(s, RAFT_MSG_APP, 8)->entries.count, 0u, "the first probe may still be under way");
    app_ok(s, 8, 10);
    cr_expect_eq(sent(s, RAFT_MSG_APP, 8)->entries.count, 1u);
    end(s);
}

Test(raft_message, bug_raft_110_any_acknowledgement_that_reaches_the_log_ends_the_snapshot_state)
{
    struct story *s = begin((struct raft_options){.conf = three,
                                                  .heartbeat_ms = HEARTBEAT_MS,
                                                  .election_ms = ELECTION_MS,
                                                  .pre_vote = true,
                                                  .hard_state = {1, 0, 20},
                                                  .snapshot_index = 20,
                                                  .snapshot_term = 1,
                                                  .applied_index = 20,
                                                  .keep_entries = 100,
                                                  .keep_bytes = 9999});

    s->now_ms = 1000;
    timeout(s);
    win(s);
    persisted(s, 2);
    receive(s, (struct raft_message){
                   .type = RAFT_MSG_APP_RESP, .from = 8, .term = 2, .reject = true, .index = 20, .reject_hint = 3});
    cr_expect_eq(peer(s, 8).state, RAFT_SNAPSHOT);
    cr_assert_not_null(sent(s, RAFT_MSG_SNAP, 8));
    cr_expect_eq(sent(s, RAFT_MSG_SNAP, 8)->snapshot.index, 20u);
    cr_expect_eq(sent(s, RAFT_MSG_SNAP, 8)->snapshot.term, 1u);
    cr_expect_eq(sent(s, RAFT_MSG_SNAP, 8)->snapshot.conf.voter_count, 3u);
    app_ok(s, 9, 21);
    applied(s, 21);
    s->now_ms += HEARTBEAT_MS;
    timeout(s);
    echo(s, 8, 1);
    cr_expect_null(sent(s, RAFT_MSG_SNAP, 8), "one at a time");
    cr_expect_null(sent(s, RAFT_MSG_APP, 8));
    app_ok(s, 8, 10);
    cr_expect_eq(peer(s, 8).state, RAFT_SNAPSHOT);
    app_ok(s, 8, 20); /* it got there in another way */
    cr_expect_eq(peer(s, 8).state, RAFT_REPLICATE);
    cr_assert_not_null(sent(s, RAFT_MSG_APP, 8), "#10308: at once");
    end(s);
}

static void refuse_after_3(struct story *s)
{
    receive(s, (struct raft_message){
                   .type = RAFT_MSG_APP_RESP, .from = 8, .term = 2, .reject = true, .index = 20, .reject_hint = 3});
}

/* Its log begins behind 20, and that of 8 ends at 3. */
static struct story *leader_that_sends_a_snapshot(void)
{
    struct story *s = begin((struct raft_options){.conf = three,
                                                  .heartbeat_ms = HEARTBEAT_MS,
                                                  .election_ms = ELECTION_MS,
                                                  .pre_vote = true,
                                                  .hard_state = {1, 0, 20},
                                                  .snapshot_index = 20,
                                                  .snapshot_term = 1,
                                                  .applied_index = 20,
                                                  .keep_entries = 2,
                                                  .keep_bytes = 1000});

    s->now_ms = 1000;
    timeout(s);
    win(s);
    refuse_after_3(s);
    cr_assert_not_null(sent(s, RAFT_MSG_SNAP, 8));
    return s;
}

Test(raft_message, a_failed_snapshot_is_tried_again_when_the_follower_answers)
{
    struct story *s = leader_that_sends_a_snapshot();

    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_SNAPSHOT_STATUS, .peer = 8, .ok = false}), OK);
    cr_expect_eq(peer(s, 8).state, RAFT_PROBE);
    cr_expect_null(sent(s, RAFT_MSG_SNAP, 8));
    echo(s, 8, 0);
    cr_assert_not_null(sent(s, RAFT_MSG_SNAP, 8));
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_SNAPSHOT_STATUS, .peer = 8, .ok = true}), OK);
    cr_expect_eq(peer(s, 8).next, 21u);
    s->now_ms += HEARTBEAT_MS;
    echo(s, 8, 0);
    cr_assert_not_null(sent(s, RAFT_MSG_APP, 8));
    end(s);
}

/* 8 entries more, committed with 9 and applied. */
static uint64_t write_8(struct story *s)
{
    cr_assert_eq(propose(s, 8, RAFT_ENTRY_NORMAL), OK);
    persisted(s, s->ready.write_number);
    app_ok(s, 9, status(s).last_index);
    applied(s, status(s).last_index);
    return status(s).last_index;
}

static void loaded(struct story *s, uint64_t term, size_t count)
{
    static const uint64_t twos[] = {2, 2, 2};
    struct raft_event e = {.type = RAFT_LOADED, .loaded = {term, entries_of(s->ready.load->after + 1, count, twos)}};

    cr_assert_eq(step(s, e), OK);
    raft_entries_deinit(&e.loaded.entries);
}

/* The snapshot ends at 20, and the entries after it have left memory. */
static struct story *leader_that_sent_a_snapshot(void)
{
    struct story *s = leader_that_sends_a_snapshot();

    for (int i = 0; i < 10; i++)
        write_8(s);
    cr_assert_eq(status(s).first_index, 100u);
    cr_assert_leq(status(s).hold_index, 20u);
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_SNAPSHOT_STATUS, .peer = 8, .ok = true}), OK);
    s->now_ms += HEARTBEAT_MS;
    echo(s, 8, 0);
    cr_assert_not_null(s->ready.load);
    cr_assert_eq(s->ready.load->after, 20u);
    return s;
}

Test(raft_message, a_follower_continues_from_its_snapshot_with_entries_from_the_disk)
{
    struct story *s = leader_that_sent_a_snapshot();

    loaded(s, 1, 3);
    cr_assert_not_null(sent(s, RAFT_MSG_APP, 8));
    cr_expect_eq(sent(s, RAFT_MSG_APP, 8)->index, 20u);
    cr_expect_eq(sent(s, RAFT_MSG_APP, 8)->entries.count, 3u);
    app_ok(s, 8, 23);
    cr_expect_eq(status(s).hold_index, 23u);
    cr_assert_not_null(s->ready.load);
    cr_expect_eq(s->ready.load->after, 23u);
    app_ok(s, 8, status(s).last_index);
    echo(s, 8, 0);
    cr_expect_eq(status(s).hold_index, UINT64_MAX, "it has caught up");
    end(s);
}

Test(raft_message, a_follower_gets_a_newer_snapshot_when_the_disk_lacks_its_entries)
{
    struct story *s = leader_that_sent_a_snapshot();

    loaded(s, 0, 0);
    cr_assert_not_null(sent(s, RAFT_MSG_SNAP, 8));
    cr_expect_eq(status(s).hold_index, 99u);
    end(s);
}

Test(raft_message, the_log_is_not_held_for_a_silent_follower)
{
    struct story *s = leader_that_sends_a_snapshot();

    run_for(s, 29 * ELECTION_MS);
    cr_expect_neq(status(s).hold_index, UINT64_MAX);
    run_for(s, ELECTION_MS);
    cr_expect_eq(status(s).hold_index, UINT64_MAX);
    end(s);
}

/* How long until another snapshot goes to 8 after this one has failed. */
static uint64_t snapshot_wait_ms(struct story *s)
{
    uint64_t failed_ms = s->now_ms;

    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_SNAPSHOT_STATUS, .peer = 8, .ok = false}), OK);
    echo(s, 8, 0);
    while (sent(s, RAFT_MSG_SNAP, 8) == NULL) {
        s->now_ms += HEARTBEAT_MS;
        cr_assert_lt(s->now_ms, failed_ms + 1000 * HEARTBEAT_MS);
        echo(s, 8, 0);
    }
    return s->now_ms - failed_ms;
}

Test(raft_message, a_snapshot_that_fails_again_and_again_is_tried_less_often)
{
    static const uint64_t heartbeats[] = {0, 1, 3, 7, 15, 31, 63, 63, 63};
    struct story *s = leader_that_sends_a_snapshot();

    for (size_t i = 0; i < ARRAY_LEN(heartbeats); i++)
        cr_expect_eq(snapshot_wait_ms(s), heartbeats[i] * HEARTBEAT_MS, "failure %zu", i + 1);
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_SNAPSHOT_STATUS, .peer = 8, .ok = true}), OK);
    refuse_after_3(s);
    cr_assert_not_null(sent(s, RAFT_MSG_SNAP, 8));
    cr_expect_eq(snapshot_wait_ms(s), 0u, "one that arrived makes up for it");
    end(s);
}

Test(raft_message, check_quorum_steps_down_in_silence_and_stays_with_half_of_it)
{
    struct story *s = leader();

    for (int i = 0; i < 5; i++) {
        run_for(s, ELECTION_MS);
        echo(s, 8, 0);
        timeout(s);
        cr_assert_eq(status(s).role, RAFT_LEADER);
    }
    run_for(s, ELECTION_MS);
    timeout(s);
    cr_expect_eq(status(s).role, RAFT_FOLLOWER);
    cr_expect_eq(status(s).leader, 0u);
    cr_expect_eq(status(s).term, 2u);
    end(s);
}

/* Voters 7 (leader, all durable) and others with these matches; learners hold everything. */
static const struct {
    const char *name;
    uint32_t voters, learners;
    uint64_t match[4], commit;
} quorums[] = {
    {"one of two", 2, 0, {10}, 5},
    {"two of two", 2, 0, {11}, 11},
    {"one of three", 3, 0, {10, 10}, 5},
    {"two of three", 3, 0, {11, 0}, 11},
    {"two of four", 4, 0, {11, 10, 10}, 5},
    {"three of four", 4, 0, {11, 11, 0}, 11},
    {"two of five", 5, 0, {11, 10, 10, 10}, 5},
    {"three of five", 5, 0, {11, 0, 0, 11}, 11},
    {"learners do not count", 3, 2, {10, 10}, 5},
};

Test(raft_message, an_entry_is_committed_on_a_majority_of_the_voters)
{
    for (size_t i = 0; i < ARRAY_LEN(quorums); i++) {
        struct raft_conf c = {.voter_count = quorums[i].voters, .learner_count = quorums[i].learners};
        struct story *s;

        for (uint32_t j = 0; j < c.voter_count; j++)
            c.voters[j] = 7 + j;
        for (uint32_t j = 0; j < c.learner_count; j++)
            c.learners[j] = 20 + j;
        s = member(c, 1, 5, 10, ones);
        run_for(s, 3 * ELECTION_MS);
        timeout(s);
        for (uint64_t j = 8; j < 7 + c.voter_count; j++)
            receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_RESP, .from = j, .term = 2});
        persisted(s, 1);
        for (uint64_t j = 8; j < 7 + c.voter_count; j++)
            receive(s, (struct raft_message){.type = RAFT_MSG_VOTE_RESP, .from = j, .term = 2});
        cr_assert_eq(status(s).role, RAFT_LEADER, "%s", quorums[i].name);
        persisted(s, 2);
        for (uint64_t j = 0; j < c.learner_count; j++)
            app_ok(s, 20 + j, 11);
        for (uint64_t j = 0; j + 1 < c.voter_count; j++)
            app_ok(s, 8 + j, quorums[i].match[j]);
        cr_expect_eq(status(s).commit, quorums[i].commit, "%s", quorums[i].name);
        end(s);
    }
}

Test(raft_message, bug_9073_a_new_leader_takes_a_change_only_when_all_of_its_log_is_applied)
{
    struct story *s = leader();

    cr_assert_eq(propose(s, 1, RAFT_ENTRY_CONF_CHANGE), OK);
    cr_expect_eq(s->ready.append.items[0].type, RAFT_ENTRY_NORMAL);
    cr_expect_eq(s->ready.append.items[0].data.len, 0u);
    app_ok(s, 8, 12);
    applied(s, 10);
    cr_assert_eq(propose(s, 1, RAFT_ENTRY_CONF_CHANGE), OK);
    cr_expect_eq(s->ready.append.items[0].type, RAFT_ENTRY_NORMAL, "nothing of the own term is applied");
    applied(s, 11);
    cr_assert_eq(propose(s, 1, RAFT_ENTRY_CONF_CHANGE), OK);
    cr_expect_eq(s->ready.append.items[0].type, RAFT_ENTRY_CONF_CHANGE);
    receive(s, (struct raft_message){.type = RAFT_MSG_PROP, .from = 9, .entries = entries_of(0, 1, ones)});
    cr_expect_eq(s->ready.append.count, 1u, "a normal one goes on");
    end(s);
}

Test(raft_message, bug_10106_entries_a_term_or_a_vote_are_synced_and_a_commit_alone_is_not)
{
    struct story *s = follower();

    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 1, .commit = 9});
    cr_expect_eq(s->ready.write_number, 0u);
    receive(s, append_of(8, 1, 10, 1, 1, 1));
    cr_expect(s->ready.write_number == 1 && s->ready.must_sync && s->ready.hard_state_changed);
    cr_expect_eq(s->ready.hard_state.commit, 9u);
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 9, .term = 2, .commit = 9});
    cr_expect(s->ready.write_number == 2 && s->ready.must_sync, "a term");
    receive(s, (struct raft_message){.type = RAFT_MSG_VOTE, .from = 9, .term = 2, .index = 11, .log_term = 1});
    cr_expect_eq(s->ready.write_number, 0u, "a leader is known");
    persisted(s, 2);
    run_for(s, 3 * ELECTION_MS);
    timeout(s); /* forgets it */
    receive(s, (struct raft_message){.type = RAFT_MSG_VOTE, .from = 9, .term = 2, .index = 11, .log_term = 1});
    cr_expect(s->ready.write_number == 3 && s->ready.must_sync, "a vote at the same term");
    end(s);
}

/* The leader's log is 1 1 1 2 2 2 4 4 4 4 and its own entry at 6; the follower's has other terms in
 * between. */
Test(raft_message, bug_11964_a_leader_skips_what_cannot_match)
{
    struct story *s = member(three, 5, 2, 10, forked);

    win(s);
    cr_expect_eq(peer(s, 8).next, 11u);
    receive(s, (struct raft_message){.type = RAFT_MSG_APP_RESP,
                                     .from = 8,
                                     .term = 6,
                                     .reject = true,
                                     .index = 10,
                                     .reject_hint = 9,
                                     .log_term = 3});
    cr_expect_eq(peer(s, 8).next, 7u, "its 3s are not in our log: our last 2 is at 6");
    receive(s, (struct raft_message){.type = RAFT_MSG_APP_RESP,
                                     .from = 8,
                                     .term = 6,
                                     .reject = true,
                                     .index = 10,
                                     .reject_hint = 9,
                                     .log_term = 3});
    cr_expect_eq(peer(s, 8).next, 7u, "late");
    receive(s, (struct raft_message){.type = RAFT_MSG_APP_RESP,
                                     .from = 8,
                                     .term = 6,
                                     .reject = true,
                                     .index = 6,
                                     .reject_hint = 4,
                                     .log_term = 1});
    cr_expect_eq(peer(s, 8).next, 4u);
    app_ok(s, 8, 3);
    cr_expect_eq(peer(s, 8).state, RAFT_REPLICATE);
    cr_expect_eq(peer(s, 8).match, 3u);
    cr_expect_eq(peer(s, 8).next, 12u);
    end(s);
}

Test(raft_message, bug_raft_31_an_append_below_the_kept_log_is_answered_with_the_commit_index)
{
    struct story *s = begin((struct raft_options){
        .conf = three, .hard_state = {5, 0, 20}, .snapshot_index = 20, .snapshot_term = 4, .applied_index = 20});

    timeout(s);
    receive(s, append_of(8, 5, 7, 3, 2, 3));
    cr_assert_not_null(sent(s, RAFT_MSG_APP_RESP, 8));
    cr_expect(!sent(s, RAFT_MSG_APP_RESP, 8)->reject);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->index, 20u);
    end(s);
}

Test(raft_message, bug_raft_54_the_window_is_empty_again_when_all_is_acknowledged)
{
    struct story *s = begin((struct raft_options){.conf = three,
                                                  .heartbeat_ms = HEARTBEAT_MS,
                                                  .election_ms = ELECTION_MS,
                                                  .pre_vote = true,
                                                  .hard_state = {1, 0, 5},
                                                  .applied_index = 5,
                                                  .append_bytes_max = 40,
                                                  .inflight_bytes_max = 100,
                                                  .keep_entries = 99,
                                                  .keep_bytes = 9999,
                                                  .entries = entries_of(1, 10, ones)});

    s->now_ms = 1000;
    timeout(s);
    win(s);
    app_ok(s, 8, 11);
    for (int i = 0; i < 50; i++) {
        cr_assert_eq(propose(s, 7, RAFT_ENTRY_NORMAL), OK);
        if (i % 5 == 0)
            cr_assert_eq(step(s, (struct raft_event){.type = RAFT_UNREACHABLE, .peer = 8}), OK);
        while (peer(s, 8).match < status(s).last_index) /* raft_check() adds up the bytes after each step */
            app_ok(s, 8, peer(s, 8).state == RAFT_PROBE ? peer(s, 8).next : peer(s, 8).next - 1);
    }
    cr_expect_eq(peer(s, 8).state, RAFT_REPLICATE);
    end(s);
}

Test(raft_message, answers_to_read_rounds_do_not_send_a_probe_again_and_again)
{
    struct story *s = leader();
    size_t appends = 0;

    app_ok(s, 8, 11); /* 9 stays in probe */
    for (uint64_t i = 1; i <= 20; i++) {
        cr_assert_eq(step(s, (struct raft_event){.type = RAFT_READ, .read_id = i}), OK);
        echo(s, 9, i);
        appends += sent(s, RAFT_MSG_APP, 9) != NULL;
    }
    cr_expect_eq(appends, 1u);
    end(s);
}

Test(raft_message, a_snapshot_waits_for_a_follower_that_answers)
{
    struct story *s = begin((struct raft_options){.conf = three,
                                                  .heartbeat_ms = HEARTBEAT_MS,
                                                  .election_ms = ELECTION_MS,
                                                  .pre_vote = true,
                                                  .hard_state = {1, 0, 10},
                                                  .applied_index = 10,
                                                  .entries = entries_of(1, 10, ones)});

    s->now_ms = 1000;
    timeout(s);
    win(s);
    persisted(s, 2);
    app_ok(s, 9, 10);
    app_ok(s, 8, 11);
    applied(s, 11); /* nothing is kept */
    run_for(s, ELECTION_MS);
    timeout(s); /* the period ends; from here on 9 is silent */
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_UNREACHABLE, .peer = 9}), OK);
    cr_expect_null(sent(s, RAFT_MSG_SNAP, 9));
    cr_expect_eq(peer(s, 9).state, RAFT_PROBE);
    cr_expect(!peer(s, 9).recent_active);
    echo(s, 9, 0);
    cr_assert_not_null(sent(s, RAFT_MSG_SNAP, 9));
    end(s);
}

/* --- reads --- */

Test(raft_message, bug_7331_reads_wait_for_a_commit_of_the_own_term_and_a_quorum)
{
    struct story *s = leader();

    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_READ, .read_id = 41}), OK);
    cr_expect_null(sent(s, RAFT_MSG_HEARTBEAT, 8));
    app_ok(s, 8, 11);
    cr_assert_not_null(sent(s, RAFT_MSG_HEARTBEAT, 8), "one round for all that wait");
    cr_expect_eq(s->ready.read_count, 0u);
    echo(s, 8, 0);
    cr_expect_eq(s->ready.read_count, 0u);
    echo(s, 8, 1);
    cr_assert_eq(s->ready.read_count, 1u);
    cr_expect_eq(s->ready.reads[0].id, 41u);
    cr_expect_eq(s->ready.reads[0].index, 11u);
    echo(s, 9, 1);
    cr_expect_eq(s->ready.read_count, 0u, "once");
    end(s);
}

Test(raft_message, a_round_confirms_the_time_it_was_sent)
{
    struct story *s = leader();
    uint64_t at;

    cr_expect_eq(status(s).confirmed_ms, 0u);
    s->now_ms += HEARTBEAT_MS;
    at = s->now_ms;
    timeout(s);
    s->now_ms += 70;
    echo(s, 9, 1);
    cr_expect_eq(status(s).confirmed_ms, at);
    echo(s, 9, 7);
    cr_expect_eq(status(s).confirmed_ms, at, "a round that was never sent");
    end(s);
}

Test(raft_message, bug_6744_reads_and_proposals_travel_without_a_term)
{
    struct story *s = follower();
    const struct raft_message *m;

    cr_expect_eq(step(s, (struct raft_event){.type = RAFT_READ, .read_id = 5}), ERR_STOPPED);
    receive(s, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 8, .term = 1, .commit = 5});
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_READ, .read_id = 0x0102030405060708}), OK);
    m = sent(s, RAFT_MSG_READ_INDEX, 8);
    cr_assert_not_null(m);
    cr_expect(m->term == 0 && m->from == 7 && m->entries.count == 1 && m->entries.items[0].data.len == 8);
    cr_expect_eq(memcmp(m->entries.items[0].data.data, "\1\2\3\4\5\6\7\10", 8), 0);
    cr_assert_eq(propose(s, 2, RAFT_ENTRY_NORMAL), OK);
    m = sent(s, RAFT_MSG_PROP, 8);
    cr_assert_not_null(m);
    cr_expect(m->term == 0 && m->entries.count == 2);
    receive(s, (struct raft_message){.type = RAFT_MSG_READ_INDEX_RESP,
                                     .from = 8,
                                     .term = 1,
                                     .index = 9,
                                     .entries = id_entry(0x0102030405060708)});
    cr_assert_eq(s->ready.read_count, 1u);
    cr_expect(s->ready.reads[0].id == 0x0102030405060708 && s->ready.reads[0].index == 9);
    receive(s, (struct raft_message){
                   .type = RAFT_MSG_READ_INDEX_RESP, .from = 9, .term = 1, .index = 3, .entries = id_entry(6)});
    cr_expect_eq(s->ready.read_count, 0u, "not the leader's");
    end(s);
}

Test(raft_message, a_leader_answers_forwarded_reads_with_their_bytes)
{
    struct story *s = leader();
    const struct raft_message *m;

    app_ok(s, 8, 11);
    receive(s, (struct raft_message){.type = RAFT_MSG_READ_INDEX, .from = 9, .entries = id_entry(77)});
    cr_assert_not_null(sent(s, RAFT_MSG_HEARTBEAT, 8));
    echo(s, 8, 1);
    m = sent(s, RAFT_MSG_READ_INDEX_RESP, 9);
    cr_assert_not_null(m);
    cr_expect(m->term == 2 && m->index == 11 && m->entries.count == 1);
    cr_expect_eq(be64_decode(m->entries.items[0].data.data), 77u);
    end(s);
}

Test(raft_message, reads_do_not_start_rounds_without_bound)
{
    struct story *s = leader();
    size_t rounds = 0, served = 0;

    app_ok(s, 8, 11);
    for (uint64_t i = 1; i <= 100; i++) {
        cr_assert_eq(step(s, (struct raft_event){.type = RAFT_READ, .read_id = i}), OK);
        rounds += sent(s, RAFT_MSG_HEARTBEAT, 8) != NULL;
    }
    cr_expect_eq(rounds, 24u);
    s->now_ms += HEARTBEAT_MS;
    timeout(s); /* the next heartbeat takes all that wait */
    echo(s, 8, 25);
    served += s->ready.read_count;
    cr_expect_eq(served, 100u);
    end(s);
}

/* --- a sole voter and those who join it --- */

/* 7 leads alone since term 1; entries 2 and 3 were promised to commit by their own sync, which is under way. */
static struct story *promised(void)
{
    struct story *s =
        begin((struct raft_options){.conf = alone, .heartbeat_ms = HEARTBEAT_MS, .election_ms = ELECTION_MS});

    s->now_ms = 5000;
    timeout(s);
    persisted(s, 1);
    cr_assert_eq(propose(s, 2, RAFT_ENTRY_NORMAL), OK);
    expect_append(s, 2, 2, 3, 3);
    return s;
}

static const struct raft_conf two = {.voters = {7, 8}, .voter_count = 2};

Test(raft_message, what_was_promised_commits_by_its_own_sync_though_another_voter_joined)
{
    struct story *s = promised();

    s->now_ms += 7;
    cr_assert_eq(configure(s, two), OK);
    cr_expect_eq(status(s).confirmed_ms, 5007u, "until then nobody else could lead");
    s->now_ms += 7;
    cr_assert_eq(propose(s, 1, RAFT_ENTRY_NORMAL), OK);
    cr_expect_eq(s->ready.commit_on_persist, 0u);
    persisted(s, 3);
    cr_expect_eq(status(s).commit, 3u);
    cr_expect_eq(s->ready.apply.count, 0u, "the log stage applied it");
    cr_expect_eq(status(s).confirmed_ms, 5007u);
    app_ok(s, 8, 4);
    expect_apply(s, 4, 4);
    end(s);
}

Test(raft_message, what_was_promised_is_never_truncated)
{
    struct story *s = promised();

    cr_assert_eq(configure(s, two), OK);
    receive(s, append_of(8, 2, 1, 1, 1, 2));
    cr_expect_eq(status(s).last_index, 3u);
    cr_expect_eq(raft_term_at(s->raft, 2), 1u);
    end(s);
}

Test(raft_message, a_learners_read_waits_for_what_a_sole_voter_may_have_answered)
{
    static const struct raft_conf taught = {.voters = {7}, .learners = {8}, .voter_count = 1, .learner_count = 1};
    struct story *s = promised();

    cr_assert_eq(configure(s, taught), OK);
    receive(s, (struct raft_message){.type = RAFT_MSG_READ_INDEX, .from = 8, .entries = id_entry(1)});
    cr_assert_not_null(sent(s, RAFT_MSG_READ_INDEX_RESP, 8));
    cr_expect_eq(sent(s, RAFT_MSG_READ_INDEX_RESP, 8)->index, 3u);
    end(s);
}

Test(raft_message, asking_for_a_transfer_again_does_not_prolong_it)
{
    struct story *s = leader();

    app_ok(s, 8, 10);
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_TRANSFER, .peer = 8}), OK);
    run_for(s, ELECTION_MS - 1);
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_TRANSFER, .peer = 8}), OK);
    echo(s, 9, 0);
    s->now_ms++;
    timeout(s);
    cr_expect_eq(status(s).role, RAFT_LEADER);
    cr_expect_eq(status(s).transferee, 0u);
    end(s);
}

/* --- snapshots received --- */

static const struct raft_conf four = {.voters = {7, 8, 9, 10}, .voter_count = 4};

Test(raft_message, bug_14721_a_snapshot_goes_alone_and_first)
{
    struct story *s = follower();
    struct raft_message m = append_of(8, 2, 30, 2, 2, 2);

    receive(s, (struct raft_message){.type = RAFT_MSG_SNAP, .from = 8, .term = 2, .snapshot = {30, 2, four}});
    cr_assert_not_null(s->ready.restore);
    cr_expect_eq(s->ready.restore->index, 30u);
    cr_expect_eq(s->ready.restore->conf.voter_count, 4u);
    cr_expect(s->ready.append.count == 0 && s->ready.apply.count == 0 && s->ready.messages.count == 0);
    cr_expect_eq(s->ready.write_number, 1u);
    cr_expect(s->ready.must_sync);
    cr_expect_eq(s->ready.hard_state.commit, 30u);
    cr_expect_lt(status(s).persisted, 30u);
    cr_expect_eq(status(s).last_index, 30u);
    m.commit = 32;
    receive(s, m); /* goes on while the snapshot is being put in place */
    expect_append(s, 2, 31, 32, 0);
    receive(s, (struct raft_message){.type = RAFT_MSG_SNAP, .from = 8, .term = 2, .snapshot = {50, 2, four}});
    cr_expect_null(s->ready.restore, "one at a time");
    run_for(s, 5 * ELECTION_MS);
    timeout(s);
    cr_expect_eq(status(s).role, RAFT_FOLLOWER, "#12163: no campaign before it is applied");
    cr_assert_eq(configure(s, three), OK); /* of an entry below the snapshot, late */
    persisted(s, 1);
    cr_assert_not_null(sent(s, RAFT_MSG_APP_RESP, 8));
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->index, 30u);
    persisted(s, 2);
    cr_expect_eq(s->ready.apply.count, 0u, "not beside it");
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->index, 32u);
    applied(s, 30);
    expect_apply(s, 31, 32);
    run_for(s, 5 * ELECTION_MS);
    timeout(s);
    cr_expect_eq(status(s).role, RAFT_PRE_CANDIDATE);
    cr_assert_not_null(sent(s, RAFT_MSG_PRE_VOTE, 10), "by the snapshot's configuration");
    end(s);
}

Test(raft_message, a_snapshot_that_is_no_news_is_only_acknowledged)
{
    static const struct raft_conf without = {.voters = {8, 9}, .voter_count = 2};
    struct story *s = follower();

    receive(s, (struct raft_message){.type = RAFT_MSG_SNAP, .from = 8, .term = 1, .snapshot = {5, 1, three}});
    cr_expect_null(s->ready.restore);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->index, 5u);
    receive(s, (struct raft_message){.type = RAFT_MSG_SNAP, .from = 8, .term = 1, .snapshot = {50, 1, without}});
    cr_expect_null(s->ready.restore);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->index, 5u);
    receive(s, (struct raft_message){.type = RAFT_MSG_SNAP, .from = 8, .term = 1, .snapshot = {9, 1, three}});
    cr_expect_null(s->ready.restore, "it is in the log");
    cr_expect_eq(status(s).commit, 9u);
    cr_expect_eq(status(s).last_index, 10u);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 8)->index, 9u);
    end(s);
}

Test(raft_message, a_conflicting_log_is_replaced_by_the_snapshot_and_late_writes_do_not_count)
{
    struct story *s = follower();

    receive(s, append_of(8, 1, 10, 1, 5, 1)); /* 11..15 on their way */
    receive(s, (struct raft_message){.type = RAFT_MSG_SNAP, .from = 9, .term = 3, .snapshot = {12, 3, three}});
    cr_assert_not_null(s->ready.restore);
    persisted(s, 1);
    cr_expect_eq(status(s).persisted, 5u);
    cr_expect_eq(s->ready.messages.count, 0u);
    persisted(s, 2);
    cr_expect_eq(status(s).persisted, 12u);
    cr_expect_eq(sent(s, RAFT_MSG_APP_RESP, 9)->index, 12u);
    applied(s, 12);
    cr_expect_eq(status(s).applied, 12u);
    cr_expect_eq(status(s).first_index, 13u);
    end(s);
}

/* --- the tail --- */

Test(raft_message, applied_entries_are_kept_for_followers_by_count_and_by_bytes)
{
    for (int by_bytes = 0; by_bytes < 2; by_bytes++) {
        struct story *s = begin((struct raft_options){.conf = three,
                                                      .hard_state = {1, 0, 10},
                                                      .applied_index = 9,
                                                      .keep_entries = by_bytes ? 100 : 3,
                                                      .keep_bytes = by_bytes ? 3 * (3 + 24) : 9999,
                                                      .entries = entries_of(1, 10, ones)});

        timeout(s);
        cr_expect_eq(status(s).first_index, 7u, "7..9 are kept, 10 is not applied");
        applied(s, 10);
        cr_expect_eq(status(s).first_index, 8u);
        end(s);
    }
}

/* Found by raft_sim, seed 1121: a member with a fast clock and a short log campaigned again and
 * again, and each time the others began to wait anew, so that nobody who could win ever asked for
 * votes. */
Test(raft_message, a_candidate_that_cannot_win_does_not_hold_up_the_others)
{
    struct story *s = follower(), *undisturbed = follower();

    for (uint64_t term = 2; term < 5; term++) {
        run_for(s, ELECTION_MS / 10);
        receive(s, (struct raft_message){.type = RAFT_MSG_VOTE, .from = 8, .term = term, .log_term = 1, .index = 9});
        cr_assert_eq(status(s).term, term);
        persisted(s, s->ready.write_number);
    }
    cr_expect_eq(time_to_poll(s), time_to_poll(undisturbed) - 3 * ELECTION_MS / 10,
                 "a refused vote is no reason to wait longer");
    run_for(s, ELECTION_MS - 1);
    receive(s, (struct raft_message){.type = RAFT_MSG_VOTE, .from = 9, .term = 5, .log_term = 1, .index = 10});
    persisted(s, s->ready.write_number);
    cr_expect_geq(time_to_poll(s), ELECTION_MS, "a granted one is");
    end(undisturbed);
    end(s);
}

/* --- rollbacks --- */

static void peer_applied(struct story *s, uint64_t term, uint64_t index)
{
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_PEER_APPLIED, .position = {term, index}}), OK);
}

/* It leads term 2 and has committed 11. Entries 12 and 13 are "new", and the last one has `last_type`. */
static struct story *leader_with_open_entries(enum raft_entry_type last_type)
{
    struct story *s = leader();

    app_ok(s, 8, 11);
    applied(s, 11);
    cr_assert_eq(propose(s, 1, RAFT_ENTRY_NORMAL), OK);
    cr_assert_eq(propose(s, 1, last_type), OK);
    persisted(s, s->ready.write_number);
    return s;
}

static void append_of_term_3(struct story *s, uint64_t after, struct raft_entries entries)
{
    receive(s, (struct raft_message){.type = RAFT_MSG_APP,
                                     .from = 8,
                                     .term = 3,
                                     .index = after,
                                     .log_term = 2,
                                     .commit = 13,
                                     .entries = entries});
}

static bool grants_pre_vote(struct story *s, uint64_t log_term, uint64_t index)
{
    receive(
        s, (struct raft_message){
               .type = RAFT_MSG_PRE_VOTE, .from = 9, .term = status(s).term + 1, .log_term = log_term, .index = index});
    return !sent(s, RAFT_MSG_PRE_VOTE_RESP, 9)->reject;
}

Test(raft_message, a_deposed_leader_compares_its_uncommitted_entries_by_content)
{
    for (size_t equal = 0; equal <= 2; equal++) {
        struct story *s = leader_with_open_entries(RAFT_ENTRY_NORMAL);
        struct raft_entries theirs = entries_of(12, 2, (uint64_t[]){2, 2});
        const struct raft_message *response;

        for (size_t i = 0; i < equal; i++)
            memcpy(theirs.items[i].block->data, "new", 3);
        append_of_term_3(s, 13, (struct raft_entries){0});
        persisted(s, s->ready.write_number);
        response = sent(s, RAFT_MSG_APP_RESP, 8);
        cr_assert(response->reject && response->reject_hint == 11 && response->log_term == 2);
        cr_expect_eq(status(s).commit, 11u);
        append_of_term_3(s, 11, theirs);
        cr_expect_eq(s->ready.append.count, 2 - equal, "it keeps %zu equal entries", equal);
        cr_expect_eq(status(s).commit, 13u);
        for (size_t i = equal; i < 2; i++)
            cr_expect(bytes_eq(raft_unapplied_entry(s->raft, 12 + i)->data, BYTES_LIT("old")));
        end(s);
    }
}

Test(raft_message, neither_a_snapshot_nor_a_vote_commits_an_uncompared_entry)
{
    struct story *s = leader_with_open_entries(RAFT_ENTRY_CONF_CHANGE);

    receive(s, (struct raft_message){.type = RAFT_MSG_APP_RESP, .from = 8, .term = 3});
    receive(s, (struct raft_message){.type = RAFT_MSG_PRE_VOTE,
                                     .from = 9,
                                     .term = 4,
                                     .log_term = 3,
                                     .index = 14,
                                     .commit = 13,
                                     .reject_hint = 2});
    cr_expect_eq(status(s).commit, 11u);
    receive(s, (struct raft_message){.type = RAFT_MSG_SNAP, .from = 8, .term = 3, .snapshot = {13, 2, three}});
    cr_expect(status(s).commit == 11 && s->ready.restore == NULL);
    receive(s, (struct raft_message){.type = RAFT_MSG_SNAP, .from = 8, .term = 3, .snapshot = {14, 3, three}});
    cr_expect_not_null(s->ready.restore);
    end(s);
}

Test(raft_message, a_log_below_the_floor_neither_campaigns_nor_gets_a_vote_until_the_floor_expires)
{
    struct story *s = follower();

    peer_applied(s, 1, 12);
    run_for(s, 4 * ELECTION_MS);
    timeout(s);
    cr_expect_null(sent(s, RAFT_MSG_PRE_VOTE, 8));
    cr_expect_not(grants_pre_vote(s, 1, 11));
    cr_expect(grants_pre_vote(s, 1, 12));
    peer_applied(s, 1, 12); /* it has not risen */
    run_for(s, 2 * ELECTION_MS);
    cr_expect(grants_pre_vote(s, 1, 11));
    timeout(s);
    cr_expect_not_null(sent(s, RAFT_MSG_PRE_VOTE, 8));
    end(s);
}

Test(raft_message, a_leader_gives_way_to_a_voter_that_has_applied_more_of_its_term)
{
    struct story *s = leader_with_open_entries(RAFT_ENTRY_NORMAL);

    peer_applied(s, 2, 11);
    cr_expect_eq(status(s).role, RAFT_LEADER);
    peer_applied(s, 2, 12);
    cr_expect_eq(status(s).role, RAFT_FOLLOWER);
    run_for(s, 3 * ELECTION_MS);
    timeout(s);
    cr_expect_null(sent(s, RAFT_MSG_PRE_VOTE, 8));
    cr_expect(grants_pre_vote(s, 2, 12), "although its own log is longer");
    end(s);
}

Test(raft_message, a_sole_voter_listens_to_its_learners_after_a_start)
{
    static const struct raft_conf conf = {.voters = {7}, .learners = {8}, .voter_count = 1, .learner_count = 1};
    static const struct {
        uint64_t floor_index, leads_after_ms;
    } rows[] = {{10, ELECTION_MS}, {11, 5 * ELECTION_MS}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct story *s = member(conf, 1, 10, 10, ones);
        const uint64_t started_ms = s->now_ms;

        peer_applied(s, 1, rows[i].floor_index);
        while (status(s).role != RAFT_LEADER) {
            cr_assert_lt(s->ready.deadline_ms, UINT64_MAX);
            s->now_ms = s->ready.deadline_ms;
            timeout(s);
        }
        cr_expect_eq(s->now_ms - started_ms, rows[i].leads_after_ms);
        end(s);
    }
}
