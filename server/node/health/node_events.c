/* The log of cluster events: leader changes and their reasons, time without a leader, pauses, and membership changes.
 * It only observes the node. Messages have etcd's wording, which runbooks and log alerts search for. */
#include <inttypes.h>
#include <stdio.h>

#include "server/node/health/node_proofs.h"
#include "server/node/node_private.h"

enum {
    MESSAGE_BYTES = 160,
    NO_LEADER_TIMEOUTS = 3, /* a normal election ends within so many election timeouts */
    NS_PER_MS = 1000 * 1000,
};

struct events {
    uint64_t leader, term, transferee; /* as of the last step */
    uint64_t heard_ms;                 /* from that leader */
    bool leader_down;                  /* the transport has reported that since */
    uint64_t removed_leader;           /* the last member that was removed while it led */
    const char *reason;                /* why the last leader was lost */
    uint64_t lost_ms;
    struct log_limit no_leader_log, pause_log, transfer_log;
    struct cluster_info *cluster; /* a reference; as last logged */
};

static const char no_quorum[] =
    "the leader heard from no quorum within the election timeout, or its entries reached none";

static struct events *events_of(const struct node *n)
{
    return n->parts[PART_EVENTS];
}

static struct log_field ms_field(const char *key, uint64_t ms)
{
    return F_NS(key, (int64_t)ms * NS_PER_MS);
}

/* --- leaders ---------------------------------------------------------------------------------- */

static const char *reason_of(const struct node *n, const struct raft_event *event)
{
    const struct events *e = events_of(n);
    const struct raft_message *m = event->type == RAFT_RECEIVE ? event->message : NULL;

    if (m != NULL && (e->transferee != 0 || m->type == RAFT_MSG_TIMEOUT_NOW || raft_is_transfer(m)))
        return "leadership transfer";
    if (event->type == RAFT_CONFIGURE)
        return "membership change";
    if (e->leader == n->o.member_id)
        return m == NULL ? no_quorum : "another member has a higher term";
    if (e->leader == e->removed_leader)
        return "the leader was removed from the cluster";
    if (e->leader_down)
        return "the leader's process seems to have exited";
    if (m == NULL || n->now_ms >= e->heard_ms + n->o.raft.election_ms)
        return "no heartbeat from the leader within the election timeout";
    return "another member started an election";
}

static void note_loss(struct node *n, const char *reason)
{
    struct events *e = events_of(n);

    e->reason = reason;
    e->lost_ms = n->now_ms;
    e->no_leader_log.quiet_until_ms = n->now_ms + NO_LEADER_TIMEOUTS * (uint64_t)n->o.raft.election_ms;
}

static void log_lost(const struct node *n)
{
    const struct events *e = events_of(n);
    char text[MESSAGE_BYTES];

    if (e->reason == no_quorum) {
        snprintf(text, sizeof text, "%" PRIx64 " stepped down to follower since quorum is not active", e->leader);
        log_warn(n->o.logger, text, F_UINT("term", e->term));
    }
    snprintf(text, sizeof text, "raft.node: %" PRIx64 " lost leader %" PRIx64 " at term %" PRIu64, n->o.member_id,
             e->leader, e->term);
    log_info(n->o.logger, text, F_STR("reason", e->reason),
             ms_field("leader-silent-for", e->leader == n->o.member_id ? 0 : n->now_ms - e->heard_ms));
}

static void log_elected(const struct node *n)
{
    const struct events *e = events_of(n);
    const struct member_info *leader = cluster_info_member(n->cluster, n->status.leader);
    char text[MESSAGE_BYTES];

    if (n->status.role == RAFT_LEADER) {
        snprintf(text, sizeof text, "%" PRIx64 " became leader at term %" PRIu64, n->o.member_id, n->status.term);
        log_info0(n->o.logger, text);
    }
    if (e->leader != 0 && e->leader != n->status.leader)
        snprintf(text, sizeof text,
                 "raft.node: %" PRIx64 " changed leader from %" PRIx64 " to %" PRIx64 " at term %" PRIu64,
                 n->o.member_id, e->leader, n->status.leader, n->status.term);
    else
        snprintf(text, sizeof text, "raft.node: %" PRIx64 " elected leader %" PRIx64 " at term %" PRIu64,
                 n->o.member_id, n->status.leader, n->status.term);
    log_info(n->o.logger, text, F_STR("leader-name", leader != NULL ? leader->name : ""), F_STR("reason", e->reason),
             ms_field("no-leader-for", n->now_ms - e->lost_ms));
}

static void log_leader_change(struct node *n, const struct raft_event *event)
{
    const struct events *e = events_of(n);

    if (e->leader != 0)
        note_loss(n, reason_of(n, event));
    if (n->status.leader != 0)
        log_elected(n);
    else if (e->leader != 0)
        log_lost(n);
}

/* A transfer that fails may be repeated for as long as its cause lasts. */
static void log_transfer(const struct node *n)
{
    struct events *e = events_of(n);

    if (e->transferee != 0 && n->status.role == RAFT_LEADER)
        log_warn_limited(n->o.logger, &e->transfer_log, n->now_ms,
                         "leadership transfer failed: the transferee did not take over",
                         F_ID("transferee-member-id", e->transferee));
    if (n->status.transferee != 0 && n->now_ms >= e->transfer_log.quiet_until_ms)
        log_info(n->o.logger, "leadership transfer starting", F_ID("transferee-member-id", n->status.transferee));
}

void node_events_stepped(struct node *n, const struct raft_event *event)
{
    struct events *e = events_of(n);
    const bool changed = n->status.leader != e->leader || n->status.term != e->term;

    if (changed)
        log_leader_change(n, event);
    if (n->status.transferee != e->transferee)
        log_transfer(n);
    e->leader = n->status.leader;
    e->term = n->status.term;
    e->transferee = n->status.transferee;
    if (changed || (event->type == RAFT_RECEIVE && event->message->from == e->leader &&
                    (event->message->type == RAFT_MSG_HEARTBEAT || event->message->type == RAFT_MSG_APP))) {
        e->heard_ms = n->now_ms;
        e->leader_down = false;
    } else if (event->type == RAFT_PEER_DOWN && event->peer == e->leader) {
        e->leader_down = true;
    }
}

static uint64_t deadline_ms(const struct node *n)
{
    return n->status.leader == 0 && life_has_raft(n->life) ? events_of(n)->no_leader_log.quiet_until_ms : UINT64_MAX;
}

static void log_no_leader(struct node *n)
{
    struct events *e = events_of(n);
    char ids[RAFT_VOTERS_MAX][sizeof "ffffffffffffffff"];
    const char *unreachable[RAFT_VOTERS_MAX];
    size_t count = 0;

    if (deadline_ms(n) == UINT64_MAX || !log_limit_take(&e->no_leader_log, n->now_ms))
        return;
    for (size_t i = 0; i < n->conf.voter_count; i++) {
        if (node_connected_ms(n, n->conf.voters[i]) > 0)
            continue;
        snprintf(ids[count], sizeof ids[count], "%" PRIx64, n->conf.voters[i]);
        unreachable[count] = ids[count];
        count++;
    }
    log_warn(n->o.logger,
             count > 0 && 2 * count >= n->conf.voter_count
                 ? "no leader: this member cannot reach a quorum; start the other members, or check the network"
                 : "no leader: no election has succeeded; check the disks and the logs of the other members",
             ms_field("no-leader-for", n->now_ms - e->lost_ms), F_UINT("term", n->status.term),
             F_UINT("voters", n->conf.voter_count), F_STRS("unreachable-voters", unreachable, count));
}

/* --- pauses ----------------------------------------------------------------------------------- */

void node_log_pause(struct node *n, uint64_t now_ms, uint64_t paused_ms)
{
    const bool sends_heartbeats = n->status.role == RAFT_LEADER && n->cluster->member_count > 1;

    if (n->life != LIFE_READY || paused_ms < n->o.raft.election_ms / 2)
        return;
    node_proofs_note_pause(n, now_ms, paused_ms);
    log_warn_limited(
        n->o.logger, &events_of(n)->pause_log, now_ms,
        sends_heartbeats
            ? "leader failed to send out heartbeat on time; the process was paused, blocked or short of CPU"
            : "timers ran late; the process was paused, blocked or short of CPU",
        ms_field("exceeded-duration", paused_ms));
}

/* --- membership ------------------------------------------------------------------------------- */

static bool same_peer_urls(const struct member_info *a, const struct member_info *b)
{
    bool same = a->peer_url_count == b->peer_url_count;

    for (size_t i = 0; same && i < a->peer_url_count; i++)
        same = strcmp(a->peer_urls[i], b->peer_urls[i]) == 0;
    return same;
}

static void log_member(const struct node *n, const char *message, const struct member_info *m)
{
    log_info(n->o.logger, message, F_ID("member-id", m->id), F_STR("name", m->name),
             F_STRS("peer-urls", (const char *const *)m->peer_urls, m->peer_url_count),
             F_BOOL("is-learner", m->is_learner), F_UINT("members", n->cluster->member_count));
}

static void log_membership(struct node *n, const struct applied_run *run)
{
    struct events *e = events_of(n);

    if (run->cluster == NULL)
        return;
    for (size_t i = 0; i < e->cluster->member_count; i++)
        if (cluster_info_member(n->cluster, e->cluster->members[i].id) == NULL)
            log_member(n, "removed member", &e->cluster->members[i]);
    if (cluster_info_member(e->cluster, e->leader) != NULL && cluster_info_member(n->cluster, e->leader) == NULL)
        e->removed_leader = e->leader;
    for (size_t i = 0; i < n->cluster->member_count; i++) {
        const struct member_info *now = &n->cluster->members[i], *before = cluster_info_member(e->cluster, now->id);

        if (before == NULL)
            log_member(n, "added member", now);
        if (before != NULL && before->is_learner && !now->is_learner)
            log_member(n, "promote member", now);
        if (before != NULL && !same_peer_urls(before, now))
            log_member(n, "updated member", now);
    }
    cluster_info_unref(e->cluster);
    e->cluster = cluster_info_ref(n->cluster);
}

/* --- the part --------------------------------------------------------------------------------- */

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    events_of(n)->cluster = cluster_info_ref(n->cluster);
    note_loss(n, n->o.reopened ? "this member reopened its database" : "this member started");
}

static void deinit(struct node *n)
{
    cluster_info_unref(events_of(n)->cluster);
}

const struct node_part node_events_part = {
    .bytes = sizeof(struct events),
    .init = init,
    .applied = log_membership,
    .timeout = log_no_leader,
    .deadline_ms = deadline_ms,
    .deinit = deinit,
};
