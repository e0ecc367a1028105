/* Stories of three to five members, and a random one. */
#include "base/prng.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/raft_net.h"

TestSuite(raft_cluster, .fini = leak_check);

static const struct raft_options keep_all = {.keep_entries = 1000, .keep_bytes = 1 << 20};

Test(raft_cluster, three_members_elect_replicate_and_read)
{
    struct net *n = net_new(3, 0, keep_all);
    uint64_t leader;

    net_run(n, 500);
    leader = net_leader(n);
    cr_assert_neq(leader, 0u);
    for (int i = 0; i < 20; i++)
        cr_assert_eq(net_propose(n, leader), OK);
    net_run(n, 20);
    cr_assert(net_same_log(n));
    cr_expect_eq(n->m[leader].applied, net_status(n, leader).last_index);
    for (uint64_t i = 1; i <= 3; i++) {
        cr_assert_eq(net_read(n, i, 100 + i), OK);
        net_settle(n);
        cr_expect_eq(net_read_answer(n, i, 100 + i), n->m[leader].applied, "member %d", (int)i);
    }
    net_free(n);
}

Test(raft_cluster, a_follower_forwards_proposals)
{
    struct net *n = net_new(3, 1, keep_all);
    uint64_t before;

    net_elect(n, 2);
    before = n->m[2].applied;
    cr_assert_eq(net_propose(n, 1), OK);
    cr_assert_eq(net_propose(n, 4), OK);
    net_run(n, 20);
    cr_expect_eq(n->m[4].applied, before + 2);
    cr_expect(net_same_log(n));
    net_free(n);
}

Test(raft_cluster, a_dead_leader_is_replaced_and_its_tail_overwritten)
{
    struct net *n = net_new(3, 0, keep_all);
    uint64_t term, kept;

    net_elect(n, 1);
    term = net_status(n, 1).term;
    kept = n->m[1].applied;
    net_cut(n, 1, true);
    for (int i = 0; i < 5; i++)
        cr_assert_eq(net_propose(n, 1), OK);
    net_run(n, 400);
    cr_expect_neq(net_status(n, 1).role, RAFT_LEADER, "check-quorum");
    cr_assert_neq(net_leader(n), 0u);
    cr_expect_gt(net_status(n, net_leader(n)).term, term);
    cr_assert_eq(net_propose(n, net_leader(n)), OK);
    net_run(n, 50);
    cr_expect_eq(n->m[1].applied, kept);
    net_cut(n, 1, false);
    net_run(n, 200);
    cr_expect(net_same_log(n));
    cr_expect_eq(n->m[1].disk[kept + 1].term, net_status(n, net_leader(n)).term);
    net_free(n);
}

/* #6624 */
Test(raft_cluster, bug_6624_a_member_that_was_cut_off_comes_back_without_deposing_the_leader)
{
    struct net *n = net_new(3, 0, keep_all);
    uint64_t term;

    net_elect(n, 1);
    term = net_status(n, 1).term;
    net_cut(n, 3, true);
    net_run(n, 2000);
    cr_expect_eq(net_status(n, 3).term, term, "pre-vote");
    net_cut(n, 3, false);
    net_run(n, 500);
    cr_expect_eq(net_leader(n), 1u);
    cr_expect_eq(net_status(n, 1).term, term);
    net_free(n);
}

/* #8525: one without pre-vote has a higher term and a shorter log; the others must still find a
 * leader. */
Test(raft_cluster, bug_8525_a_higher_term_with_a_shorter_log_does_not_deadlock)
{
    struct net *n = net_new(3, 0, keep_all);

    net_elect(n, 1);
    net_crash(n, 3);
    n->m[3].no_pre_vote = true;
    net_start(n, 3);
    net_run(n, 2 * NET_HEARTBEAT_MS);
    net_cut(n, 3, true);
    net_run(n, 1000);
    cr_assert_gt(net_status(n, 3).term, net_status(n, 1).term);
    cr_assert_eq(net_propose(n, 1), OK);
    net_run(n, 20);
    net_crash(n, 3);
    n->m[3].no_pre_vote = false;
    net_start(n, 3);
    net_crash(n, 1); /* 2 has the log, 3 the term */
    net_cut(n, 3, false);
    net_run(n, 1500);
    cr_expect_eq(net_leader(n), 2u);
    cr_assert_eq(net_propose(n, 2), OK);
    net_run(n, 50);
    cr_expect(net_same_log(n));
    net_free(n);
}

/* #5809, and the whole of 3.9. */
Test(raft_cluster, bug_5809_the_lead_is_handed_over_in_spite_of_the_lease)
{
    struct net *n = net_new(3, 0, keep_all);

    net_elect(n, 1);
    cr_assert_eq(net_try(n, &n->m[1], (struct raft_event){.type = RAFT_TRANSFER, .peer = 3}), OK);
    cr_expect_eq(net_propose(n, 1), ERR_STOPPED, "while it hands over");
    net_settle(n);
    cr_expect_eq(net_leader(n), 3u, "without waiting for any timeout");
    cr_assert_eq(net_try(n, &n->m[1], (struct raft_event){.type = RAFT_TRANSFER, .peer = 2}), OK, "by a follower");
    net_settle(n);
    cr_expect_eq(net_leader(n), 2u);
    cr_expect_eq(net_try(n, &n->m[2], (struct raft_event){.type = RAFT_TRANSFER, .peer = 9}), ERR_CONFIG);
    net_free(n);
}

Test(raft_cluster, a_transfer_to_a_member_that_lags_waits_for_it_and_one_to_a_dead_member_is_aborted)
{
    struct net *n = net_new(3, 0, keep_all);

    net_elect(n, 1);
    net_cut(n, 3, true);
    for (int i = 0; i < 10; i++)
        cr_assert_eq(net_propose(n, 1), OK);
    net_run(n, 20);
    cr_assert_eq(net_try(n, &n->m[1], (struct raft_event){.type = RAFT_TRANSFER, .peer = 3}), OK);
    net_run(n, NET_ELECTION_MS / 2);
    cr_expect_eq(net_status(n, 1).transferee, 3u);
    net_run(n, NET_ELECTION_MS);
    cr_expect_eq(net_status(n, 1).transferee, 0u);
    cr_expect_eq(net_propose(n, 1), OK);
    cr_assert_eq(net_try(n, &n->m[1], (struct raft_event){.type = RAFT_TRANSFER, .peer = 3}), OK);
    net_cut(n, 3, false);
    net_run(n, 40);
    cr_expect_eq(net_leader(n), 3u);
    net_run(n, 50);
    cr_expect(net_same_log(n));
    net_free(n);
}

/* #11417 */
Test(raft_cluster, bug_11417_a_transfer_to_a_removed_member_does_not_block_proposals)
{
    struct net *n = net_new(3, 0, keep_all);
    struct raft_conf two = net_conf(2, 0);

    net_elect(n, 1);
    net_cut(n, 3, true);
    cr_assert_eq(net_propose(n, 1), OK); /* 3 lags */
    cr_assert_eq(net_change(n, 1, two), OK);
    cr_assert_eq(net_try(n, &n->m[1], (struct raft_event){.type = RAFT_TRANSFER, .peer = 3}), OK);
    net_settle(n); /* the change is applied */
    cr_expect_eq(net_status(n, 1).transferee, 0u);
    cr_expect_eq(net_propose(n, 1), OK);
    net_free(n);
}

/* #7830, #11037 */
Test(raft_cluster, bug_11037_a_new_member_is_probed_at_once_and_bug_7830_counts_as_active)
{
    struct net *n = net_new(1, 0, keep_all);

    net_run(n, 10);
    for (int i = 0; i < 10; i++)
        cr_assert_eq(net_propose(n, 1), OK);
    net_start(n, 2); /* empty, told nothing */
    cr_assert_eq(net_change(n, 1, net_conf(2, 0)), OK);
    cr_expect(net_peer(n, 1, 2).recent_active);
    cr_assert_gt(n->queue_count, 0u);
    net_settle(n);
    cr_expect_eq(net_status(n, 2).last_index, net_status(n, 1).last_index, "without any heartbeat");
    cr_expect_eq(n->seen_type[RAFT_MSG_HEARTBEAT], 0u);
    net_run(n, 500);
    cr_expect(net_same_log(n));
    cr_expect_eq(net_leader(n), 1u);
    net_free(n);
}

Test(raft_cluster, a_cluster_grows_from_one_to_three_and_shrinks_back)
{
    struct net *n = net_new(1, 0, keep_all);
    struct raft_conf only_three = {.voters = {3}, .voter_count = 1};

    net_run(n, 10);
    for (uint64_t i = 2; i <= 3; i++) {
        net_start(n, i);
        cr_assert_eq(net_change(n, 1, net_conf(i - 1, 1)), OK);
        net_run(n, 30);
        cr_expect(net_peer(n, 1, i).learner);
        cr_assert_eq(net_change(n, 1, net_conf(i, 0)), OK);
        net_run(n, 30);
        cr_assert_eq(net_propose(n, i), OK);
        net_run(n, 30);
        cr_expect(net_same_log(n));
    }
    cr_assert_eq(net_change(n, 1, net_conf(2, 0)), OK);
    net_run(n, 30);
    net_crash(n, 3);
    net_run(n, 300);
    cr_expect_eq(net_leader(n), 1u);
    cr_assert_eq(net_change(n, 1, net_conf(1, 0)), OK);
    net_run(n, 30);
    net_crash(n, 2);
    cr_assert_eq(net_propose(n, 1), OK);
    net_run(n, 300);
    cr_expect_eq(n->m[1].applied, net_status(n, 1).last_index);
    cr_expect_eq(n->m[1].deadline_ms, UINT64_MAX, "alone again");
    (void)only_three;
    net_free(n);
}

Test(raft_cluster, a_removed_leader_takes_no_proposals_and_the_rest_goes_on)
{
    struct net *n = net_new(2, 0, keep_all);
    struct raft_conf other = {.voters = {2}, .voter_count = 1};

    net_elect(n, 1);
    cr_assert_eq(net_change(n, 1, other), OK);
    net_run(n, 50);
    cr_expect_eq(net_propose(n, 1), ERR_STOPPED);
    net_run(n, 300);
    cr_expect_eq(net_status(n, 2).role, RAFT_LEADER, "a single voter campaigns at once");
    cr_expect_eq(net_propose(n, 2), OK);
    net_run(n, 50);
    cr_expect_eq(n->m[2].applied, net_status(n, 2).last_index);
    net_free(n);
}

Test(raft_cluster, a_second_change_while_one_is_not_applied_becomes_an_empty_entry)
{
    struct net *n = net_new(3, 0, keep_all);
    uint64_t at;

    net_elect(n, 1);
    at = net_status(n, 1).last_index;
    cr_assert_eq(net_change(n, 1, net_conf(2, 0)), OK);
    cr_assert_eq(net_change(n, 1, net_conf(3, 1)), OK);
    net_run(n, 30);
    cr_expect_eq(n->m[1].disk[at + 1].type, RAFT_ENTRY_CONF_CHANGE);
    cr_expect_eq(n->m[1].disk[at + 2].type, RAFT_ENTRY_NORMAL);
    cr_expect_eq(n->m[1].disk[at + 2].data.len, 0u);
    cr_expect_eq(n->m[1].conf.voter_count, 2u);
    net_free(n);
}

Test(raft_cluster, a_member_behind_the_kept_tail_gets_one_snapshot_and_follows)
{
    struct net *n = net_new(3, 0, (struct raft_options){.keep_entries = 5, .keep_bytes = 1 << 20});

    net_elect(n, 1);
    net_cut(n, 3, true);
    for (int i = 0; i < 50; i++)
        cr_assert_eq(net_propose(n, 1), OK);
    net_run(n, 500);
    cr_expect_eq(n->m[1].snapshots_sent, 0u, "not to one that is silent");
    cr_expect_gt(net_status(n, 1).first_index, 40u);
    net_cut(n, 3, false);
    net_run(n, 200);
    cr_expect_eq(n->m[1].snapshots_sent, 1u);
    cr_expect(net_same_log(n));
    cr_expect_gt(n->m[3].base, 0u);
    cr_expect_eq(net_peer(n, 1, 3).state, RAFT_REPLICATE);
    cr_assert_eq(net_propose(n, 1), OK);
    net_settle(n);
    net_run(n, 20);
    cr_expect(net_same_log(n));
    net_crash(n, 3); /* it can start from it */
    net_start(n, 3);
    cr_assert_eq(net_propose(n, 1), OK);
    net_run(n, 100);
    cr_expect(net_same_log(n));
    net_free(n);
}

/* #10864 */
Test(raft_cluster, bug_10864_a_voter_takes_a_snapshot_in_which_it_is_a_learner)
{
    struct net *n = net_new(3, 0, (struct raft_options){.keep_entries = 2, .keep_bytes = 1 << 20});

    net_elect(n, 1);
    net_cut(n, 3, true);
    cr_assert_eq(net_change(n, 1, net_conf(2, 1)), OK);
    for (int i = 0; i < 50; i++)
        cr_assert_eq(net_propose(n, 1), OK);
    net_run(n, 100);
    net_cut(n, 3, false);
    net_run(n, 200);
    cr_expect_eq(n->m[1].snapshots_sent, 1u);
    cr_expect_eq(n->m[3].conf.learner_count, 1u);
    cr_expect(net_same_log(n));
    net_free(n);
}

/* #10998: its own configuration says learner, the others' says voter. */
Test(raft_cluster, bug_10998_a_voter_that_believes_to_be_a_learner_votes)
{
    struct net *n = net_new(2, 1, keep_all);

    net_elect(n, 1);
    net_cut(n, 3, true);
    cr_assert_eq(net_change(n, 1, net_conf(3, 0)), OK);
    net_run(n, 50);
    net_crash(n, 1); /* 2 needs the vote of 3, which has not heard of its promotion */
    net_cut(n, 3, false);
    cr_expect_eq(n->m[3].conf.learner_count, 1u);
    net_run(n, 800);
    cr_expect_eq(net_leader(n), 2u);
    cr_expect_eq(n->m[3].conf.voter_count, 3u);
    net_free(n);
}

/* #10822 */
Test(raft_cluster, bug_10822_a_learner_never_leads)
{
    struct net *n = net_new(1, 1, keep_all);

    net_run(n, 2 * NET_ELECTION_MS); /* it first listens to its learner */
    cr_expect_eq(net_leader(n), 1u);
    cr_expect_eq(net_try(n, &n->m[1], (struct raft_event){.type = RAFT_TRANSFER, .peer = 2}), ERR_CONFIG);
    net_crash(n, 1);
    net_run(n, 2000);
    cr_expect_eq(net_leader(n), 0u);
    cr_expect_eq(net_status(n, 2).leader, 0u);
    cr_expect_eq(net_read(n, 2, 5), ERR_STOPPED);
    net_free(n);
}

/* #10590; and the sole voter's log stage answers before raft hears of it. */
Test(raft_cluster, bug_10590_a_learner_of_a_sole_voter_reads_what_was_answered)
{
    struct net *n = net_new(1, 1, keep_all);

    net_run(n, 2 * NET_ELECTION_MS); /* it first listens to its learner */
    for (int i = 0; i < 5; i++)
        cr_assert_eq(net_propose(n, 1), OK);
    cr_assert_eq(net_read(n, 2, 9), OK);
    net_settle(n);
    cr_expect_geq(net_read_answer(n, 2, 9), n->m[1].applied);
    net_free(n);
}

/* #14633 */
Test(raft_cluster, bug_14633_a_full_window_that_was_lost_does_not_stall_the_follower)
{
    struct net *n = net_new(
        3, 0,
        (struct raft_options){.keep_entries = 1000, .keep_bytes = 1 << 20, .inflight_max = 4, .append_bytes_max = 1});

    net_elect(n, 1);
    n->lose_type[RAFT_MSG_APP] = true;
    for (int i = 0; i < 20; i++)
        cr_assert_eq(net_propose(n, 1), OK);
    net_settle(n);
    cr_expect_eq(net_peer(n, 1, 2).next - net_peer(n, 1, 2).match, 5u, "the window is full");
    n->lose_type[RAFT_MSG_APP] = false;
    net_run(n, 100);
    cr_expect(net_same_log(n));
    cr_expect_eq(n->m[2].applied, net_status(n, 1).last_index);
    net_free(n);
}

/* raft #52 */
Test(raft_cluster, bug_raft_52_a_caught_up_follower_leaves_probe_after_an_unreachable_report)
{
    struct net *n = net_new(3, 0, keep_all);

    net_elect(n, 1);
    n->lose_type[RAFT_MSG_APP] = true;
    net_step(n, &n->m[1], (struct raft_event){.type = RAFT_UNREACHABLE, .peer = 2});
    net_settle(n);
    cr_expect_eq(net_peer(n, 1, 2).state, RAFT_PROBE);
    n->lose_type[RAFT_MSG_APP] = false;
    net_run(n, 3 * NET_HEARTBEAT_MS);
    cr_expect_eq(net_peer(n, 1, 2).state, RAFT_REPLICATE);
    net_free(n);
}

/* raft #397, #20418, #21399 */
Test(raft_cluster, bug_20418_a_late_echo_does_not_confirm_a_newer_read)
{
    struct net *n = net_new(3, 0, keep_all);
    struct raft_message late;
    uint64_t leader, round;

    net_elect(n, 1);
    net_run(n, 1);
    /* Everybody else goes on without 1; it has an echo of an older round in its ear. */
    round = 1;
    late = (struct raft_message){
        .type = RAFT_MSG_HEARTBEAT_RESP, .to = 1, .from = 2, .term = net_status(n, 1).term, .context_len = 8};
    memcpy(late.context, &round, 8);
    net_cut(n, 1, true);
    cr_assert_eq(net_read(n, 1, 77), OK);
    net_step(n, &n->m[1], (struct raft_event){.type = RAFT_RECEIVE, .message = &late});
    cr_expect_eq(net_read_answer(n, 1, 77), 0u);
    net_run(n, 60);
    net_step(n, &n->m[1], (struct raft_event){.type = RAFT_RECEIVE, .message = &late});
    cr_expect_eq(net_read_answer(n, 1, 77), 0u);
    round = UINT64_MAX; /* nor does one that was never sent */
    memcpy(late.context, &round, 8);
    net_step(n, &n->m[1], (struct raft_event){.type = RAFT_RECEIVE, .message = &late});
    cr_expect_eq(net_read_answer(n, 1, 77), 0u);
    net_run(n, 400);
    leader = net_leader(n);
    cr_expect_neq(leader, 1u);
    cr_expect_eq(net_read_answer(n, 1, 77), 0u, "dropped with the lead");
    net_free(n);
}

Test(raft_cluster, many_reads_share_few_rounds)
{
    struct net *n = net_new(3, 0, keep_all);
    unsigned before;

    net_elect(n, 1);
    before = n->seen_type[RAFT_MSG_HEARTBEAT];
    for (uint64_t i = 1; i <= 60; i++)
        cr_assert_eq(net_read(n, 1, i), OK);
    net_settle(n);
    for (uint64_t i = 1; i <= 60; i++)
        cr_expect_gt(net_read_answer(n, 1, i), 0u, "read %d", (int)i);
    cr_expect_leq(n->seen_type[RAFT_MSG_HEARTBEAT] - before, 2u * 34u);
    cr_expect_leq(net_status(n, 1).confirmed_ms, n->now_ms);
    cr_expect_geq(net_status(n, 1).confirmed_ms + 2 * NET_HEARTBEAT_MS, n->now_ms);
    net_free(n);
}

Test(raft_cluster, entries_travel_while_the_leaders_own_sync_runs_and_commit_without_it)
{
    struct net *n = net_new(3, 0, keep_all);
    uint64_t last;

    net_elect(n, 1);
    n->m[1].hold_disk = true;
    cr_assert_eq(net_propose(n, 1), OK);
    net_run(n, 20);
    last = net_status(n, 1).last_index;
    cr_expect_eq(net_status(n, 1).commit, last, "the two others have it");
    cr_expect_eq(n->m[1].applied, last - 1, "but it is not durable here");
    cr_expect_eq(n->m[2].applied, last);
    n->m[1].hold_disk = false;
    net_sync_one(n, &n->m[1]);
    cr_expect_eq(n->m[1].applied, last);
    net_free(n);
}

Test(raft_cluster, a_follower_with_a_slow_disk_answers_heartbeats_and_acknowledges_nothing)
{
    struct net *n = net_new(3, 0, keep_all);
    uint64_t before;

    net_elect(n, 1);
    n->m[2].hold_disk = n->m[3].hold_disk = true;
    before = net_status(n, 1).commit;
    cr_assert_eq(net_propose(n, 1), OK);
    net_run(n, 300);
    cr_expect_eq(net_status(n, 1).commit, before);
    cr_expect_eq(net_leader(n), 1u);
    cr_assert_eq(net_read(n, 1, 3), OK);
    net_settle(n);
    cr_expect_eq(net_read_answer(n, 1, 3), before, "reads wait for no disk");
    n->m[3].hold_disk = false;
    while (n->m[3].write_count > 0)
        net_sync_one(n, &n->m[3]);
    net_settle(n);
    cr_expect_eq(net_status(n, 1).commit, before + 1);
    net_free(n);
}

Test(raft_cluster, one_that_never_campaigns_follows_and_votes)
{
    struct net *n = net_new(2, 0, keep_all);

    net_crash(n, 2);
    n->m[2].never_campaign = true;
    net_start(n, 2);
    net_run(n, 800);
    cr_expect_eq(net_leader(n), 1u);
    cr_assert_eq(net_try(n, &n->m[1], (struct raft_event){.type = RAFT_TRANSFER, .peer = 2}), OK);
    net_run(n, 500);
    cr_expect_eq(net_leader(n), 1u);
    net_crash(n, 1);
    net_run(n, 2000);
    cr_expect_eq(net_leader(n), 0u);
    net_free(n);
}

/* --- everything at random --- */

static void shake(struct net *n, struct prng *p)
{
    uint64_t id = 1 + prng_below(p, n->count), other = 1 + prng_below(p, n->count);
    struct net_member *m = &n->m[id];

    switch (prng_below(p, 16)) {
    case 0:
        n->cut[id][other] = true;
        break;
    case 1:
        memset(n->cut, 0, sizeof n->cut);
        break;
    case 2:
        if (m->raft != NULL && prng_below(p, 4) == 0)
            net_crash(n, id);
        break;
    case 3:
    case 4:
        if (m->raft == NULL)
            net_start(n, id);
        break;
    case 5:
        m->hold_disk = !m->hold_disk;
        break;
    case 6:
    case 7:
        if (m->raft != NULL && m->write_count > 0)
            net_sync_one(n, m);
        break;
    case 8:
        if (m->raft != NULL)
            (void)net_try(n, m, (struct raft_event){.type = RAFT_TRANSFER, .peer = other});
        break;
    case 9:
        if (m->raft != NULL)
            net_step(n, m, (struct raft_event){.type = RAFT_UNREACHABLE, .peer = other});
        break;
    case 10:
        if (m->raft != NULL)
            (void)net_read(n, id, prng_next(p));
        break;
    case 11: /* a message lost, doubled, or overtaken */
        if (n->queue_count > 1) {
            size_t i = (size_t)prng_below(p, n->queue_count);
            struct raft_message x = n->queue[0];

            n->queue[0] = n->queue[i];
            n->queue[i] = x;
        }
        break;
    default:
        if (m->raft != NULL && net_status(n, id).last_index < NET_LOG / 2)
            (void)net_propose(n, id);
    }
    for (size_t i = 0; i < prng_below(p, 8) && n->queue_count > 0; i++)
        net_deliver_one(n);
    if (prng_below(p, 3) == 0)
        n->now_ms += prng_below(p, 30);
    for (uint64_t i = 1; i <= n->count; i++) {
        if (n->m[i].raft != NULL && n->m[i].deadline_ms <= n->now_ms)
            net_step(n, &n->m[i], (struct raft_event){.type = RAFT_TIMEOUT});
        if (n->m[i].write_count > NET_WRITES / 2)
            n->m[i].hold_disk = false;
        while (n->m[i].raft != NULL && n->m[i].write_count > 0 && !n->m[i].hold_disk)
            net_sync_one(n, &n->m[i]);
    }
}

Test(raft_cluster, whatever_happens_members_agree_and_recover_when_it_stops)
{
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct prng p;
        struct net *n;
        struct raft_options o = {.inflight_max = 3, .append_bytes_max = 100};
        uint64_t leader, applied;

        prng_init(&p, seed);
        o.keep_entries = (size_t)prng_below(&p, 30);
        o.keep_bytes = (size_t)prng_below(&p, 3000);
        n = net_new(2 + prng_below(&p, 3), prng_below(&p, 2), o);
        for (int i = 0; i < 1500; i++)
            shake(n, &p);
        memset(n->cut, 0, sizeof n->cut);
        for (uint64_t i = 1; i <= n->count; i++) {
            n->m[i].hold_disk = false;
            if (n->m[i].raft == NULL)
                net_start(n, i);
            while (n->m[i].write_count > 0)
                net_sync_one(n, &n->m[i]);
        }
        net_run(n, 20 * NET_ELECTION_MS);
        leader = net_leader(n);
        cr_assert_neq(leader, 0u, "seed %d: no leader", (int)seed);
        applied = n->m[leader].applied;
        cr_assert_eq(net_propose(n, leader), OK, "seed %d", (int)seed);
        net_run(n, 50);
        cr_expect_eq(n->m[leader].applied, applied + 1, "seed %d: no progress", (int)seed);
        cr_expect(net_same_log(n), "seed %d: somebody is behind", (int)seed);
        net_free(n);
    }
}
