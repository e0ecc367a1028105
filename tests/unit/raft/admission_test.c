/* Admission around a promotion, which the simulators rarely meet. This member is 7, and its log is committed up to 10. */
#include "raft/admission.h"

#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/raft_story.h"

TestSuite(admission, .fini = leak_check);

enum { PEER = 1, RUN = 5, COMMITTED = 10, STORED = 20 };

static const struct raft_conf as_learner = {.voters = {PEER, 2}, .voter_count = 2, .learners = {7}, .learner_count = 1};
static const struct raft_conf as_voter = {.voters = {2, 7}, .voter_count = 2, .learners = {PEER}, .learner_count = 1};

static struct story *member(struct raft_conf conf, struct raft_entries uncommitted)
{
    return begin((struct raft_options){.conf = conf,
                                       .hard_state = {.term = 1, .commit = COMMITTED},
                                       .snapshot_index = COMMITTED,
                                       .snapshot_term = 1,
                                       .applied_index = COMMITTED,
                                       .entries = uncommitted});
}

static bool admits(struct admission *a, const struct story *s)
{
    admission_step(a, s->raft);
    admission_saved(a, &a->record);
    admission_step(a, s->raft);
    return a->admitted;
}

static struct admission peer_back_at(uint64_t index, struct admission_voters voters)
{
    struct admission a = {.id = PEER, .record.stored = {1, STORED}};

    admission_dialled(
        &a, &(struct admission_process){.run = RUN, .last = {1, index}, .applied = {1, index}, .voters = voters});
    return a;
}

Test(admission, a_learner_admits_a_rolled_back_voter_once_that_has_caught_up)
{
    struct story *s = member(as_learner, (struct raft_entries){0});
    struct admission a = peer_back_at(COMMITTED, (struct admission_voters){{PEER, 2}, 2});

    cr_assert(!admits(&a, s));
    cr_assert(!admission_awaits(&a, s->raft, 2));
    admission_dialled(&a, &(struct admission_process){.run = RUN, .last = {1, STORED}});
    cr_assert(admits(&a, s));
    end(s);
}

Test(admission, a_promotion_that_only_the_rolled_back_process_knows_needs_fencing)
{
    const struct raft_conf confs[] = {as_learner, as_voter};

    for (size_t i = 0; i < ARRAY_LEN(confs); i++) {
        struct story *s = member(confs[i], (struct raft_entries){0});
        struct admission a = peer_back_at(STORED - 1, (struct admission_voters){{PEER, 2, 7}, 3});

        cr_assert(!admits(&a, s));
        cr_assert(admission_awaits(&a, s->raft, 2));
        admission_confirmed(&a, RUN, &(struct admission_confirmation){.voter = 2, .term = 1, .last = {1, COMMITTED}});
        cr_assert(admits(&a, s));
        end(s);
    }
}

Test(admission, a_rolled_back_learner_needs_no_fencing)
{
    struct story *s = member(as_voter, (struct raft_entries){0});
    struct admission a = peer_back_at(COMMITTED, (struct admission_voters){{2, 7}, 2});

    cr_assert(admits(&a, s));
    end(s);
}

Test(admission, a_rolled_back_learner_waits_while_its_promotion_is_uncommitted)
{
    struct raft_entries promotion = entries_of(COMMITTED + 1, 1, (const uint64_t[]){1});
    struct admission a = peer_back_at(COMMITTED, (struct admission_voters){{2, 7}, 2});
    struct raft_entry *e = &promotion.items[0];
    struct story *s;

    e->type = RAFT_ENTRY_CONF_CHANGE;
    e->data.len = 2;
    memcpy(e->block->data, (const uint8_t[]){3 << 3, PEER}, 2); /* raftpb.ConfChange with only node_id */
    s = member(as_voter, promotion);
    cr_assert(!admits(&a, s));
    end(s);
}
