/* What a member logs about leaders, pauses and members. */
#include <criterion/criterion.h>

#include "server/apply/conf_change.h"
#include "server/node/health/node_proofs.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_events, .fini = leak_check);

#define EXPECT_LOGGED(g, text, count)                                                                                  \
    cr_expect_eq(rig_logged(g, text), count, "%s\nin:\n%.*s", text, (int)(g)->log.len, (g)->log.data)

static void receive(struct rig *g, enum raft_message_type type, size_t peer, uint64_t term)
{
    rig_receive(g, (struct raft_message){.type = type, .from = rig_peer(g, peer), .term = term});
    rig_settle(g);
}

static struct rig *follower(void)
{
    struct rig *g = rig_new(3);

    receive(g, RAFT_MSG_HEARTBEAT, 0, 2);
    EXPECT_LOGGED(g, " at term 2 leader-name=m", 1);
    buf_clear(&g->log);
    return g;
}

Test(node_events, a_lost_leader_is_logged_with_the_reason_and_the_time_without_one)
{
    struct rig *g = follower();

    while (node_has_leader(g->n))
        rig_pass(g, 50);
    EXPECT_LOGGED(g, " lost leader ", 1);
    rig_pass(g, 500);
    receive(g, RAFT_MSG_HEARTBEAT, 1, 9);
    EXPECT_LOGGED(g, " elected leader ", 1);
    EXPECT_LOGGED(g, "reason=no heartbeat from the leader within the election timeout no-leader-for=500ms", 1);
    EXPECT_LOGGED(g, "\n", 2);
    rig_free(g);
}

Test(node_events, a_lost_leader_is_logged_with_the_term_that_it_led)
{
    struct rig *g = follower();

    receive(g, RAFT_MSG_TIMEOUT_NOW, 0, 2);
    EXPECT_LOGGED(g, " lost leader ", 1);
    EXPECT_LOGGED(g, " at term 2 reason=leadership transfer", 1);
    rig_free(g);
}

Test(node_events, the_removal_of_the_leader_is_the_reason_for_its_loss)
{
    struct rig *g = follower();
    const uint64_t last = g->n->status.last_index;
    Raftpb__ConfChange c = RAFTPB__CONF_CHANGE__INIT;
    struct raft_entry entry = {.term = 2, .index = last + 1, .type = RAFT_ENTRY_CONF_CHANGE};
    struct buf data = {0};

    c.type = RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE;
    c.node_id = rig_peer(g, 0);
    pb_encode(&c.base, &data);
    entry.block = raft_block_new(data.len);
    entry.data = bytes_of(memcpy(entry.block->data, data.data, data.len), data.len);
    rig_receive(g, (struct raft_message){.type = RAFT_MSG_APP,
                                         .from = c.node_id,
                                         .term = 2,
                                         .index = last,
                                         .log_term = raft_term_at(g->n->raft, last),
                                         .commit = last + 1,
                                         .entries = raft_entries_share(&entry, 1)});
    raft_block_unref(entry.block);
    buf_deinit(&data);
    rig_pass(g, 2500);
    EXPECT_LOGGED(g, "reason=the leader was removed from the cluster", 1);
    rig_free(g);
}

Test(node_events, a_leader_that_is_replaced_at_once_is_logged_as_changed)
{
    struct rig *g = follower();

    receive(g, RAFT_MSG_HEARTBEAT, 1, 3);
    EXPECT_LOGGED(g, " changed leader from ", 1);
    EXPECT_LOGGED(g, "reason=another member started an election no-leader-for=0ms", 1);
    rig_free(g);
}

Test(node_events, a_leader_logs_its_election_and_the_loss_of_its_quorum)
{
    struct rig *g = follower();

    receive(g, RAFT_MSG_TIMEOUT_NOW, 0, 2);
    receive(g, RAFT_MSG_VOTE_RESP, 0, 3);
    EXPECT_LOGGED(g, " became leader at term 3", 1);
    EXPECT_LOGGED(g, "leader-name=m1 reason=leadership transfer", 1);
    rig_pass(g, 2500);
    EXPECT_LOGGED(g, " stepped down to follower since quorum is not active", 1);
    EXPECT_LOGGED(g, "no leader:", 0);
    rig_pass(g, 80000);
    EXPECT_LOGGED(g, "no leader: this member cannot reach a quorum", 3);
    EXPECT_LOGGED(g, "\n", 8);
    rig_free(g);
}

Test(node_events, an_idle_follower_logs_nothing)
{
    struct rig *g = follower();

    for (int i = 0; i < 1000; i++) {
        receive(g, RAFT_MSG_HEARTBEAT, 0, 2);
        rig_pass(g, 100);
    }
    EXPECT_LOGGED(g, "\n", 0);
    rig_free(g);
}

Test(node_events, long_pauses_are_logged_at_a_limited_rate)
{
    struct rig *g = rig_new(1);

    rig_pass(g, 1000);
    node_log_pause(g->n, g->n->now_ms, 100);
    EXPECT_LOGGED(g, "paused", 0);
    for (uint64_t s = 0; s < 60; s++)
        node_log_pause(g->n, g->n->now_ms + 1000 * s, 800);
    EXPECT_LOGGED(g, "short of CPU exceeded-duration=800ms", 2);
    rig_free(g);
}

Test(node_events, only_a_pause_that_outlasts_a_deadline_counts_as_a_delay)
{
    struct rig *g = rig_new(1);

    rig_pass(g, 1000);
    node_log_pause(g->n, g->n->now_ms, 3000);
    node_log_pause(g->n, g->n->now_ms, 8000);
    cr_expect_eq(node_delays(g->n).count, 1);
    rig_free(g);
}

static void change_done(struct node_request *r, enum status status, struct bytes reply)
{
    (void)r, (void)reply;
    cr_expect_eq(status, STATUS_OK);
}

static void change(struct rig *g, Raftpb__ConfChange__Type type, const char *context)
{
    Raftpb__ConfChange c = RAFTPB__CONF_CHANGE__INIT;
    struct node_request r = {.done = change_done};

    c.type = type;
    c.node_id = 7;
    c.context = pb_binary(bytes_str(context));
    cr_assert_eq(node_propose_conf(g->n, &r, &c), STATUS_OK);
    rig_pass(g, 100);
}

Test(node_events, membership_changes_are_logged)
{
    struct rig *g = rig_new(1);

    rig_pass(g, 1000);
    buf_clear(&g->log);
    change(g, RAFTPB__CONF_CHANGE__TYPE__ADD_LEARNER_NODE,
           "{\"id\":7,\"peerURLs\":[\"http://a:1\"],\"isLearner\":true}");
    EXPECT_LOGGED(g, "added member", 1);
    change(g, RAFTPB__CONF_CHANGE__TYPE__UPDATE_NODE, "{\"id\":7,\"peerURLs\":[\"http://b:1\"],\"isLearner\":true}");
    EXPECT_LOGGED(g, "updated member", 1);
    change(g, RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE, "");
    EXPECT_LOGGED(g, "removed member", 1);
    EXPECT_LOGGED(g, " member name=", 3);
    rig_free(g);
}
