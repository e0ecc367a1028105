/* Read-only accessors for the node's state. */
#include "server/node/node_clocks.h"
#include "server/node/node_private.h"

struct kv_view *node_view(const struct node *n)
{
    return n->view;
}

uint64_t node_now_ms(const struct node *n)
{
    return n->now_ms;
}

uint64_t node_fresh_ms(const struct node *n)
{
    return n->o.fresh_ms == NULL ? n->now_ms : n->o.fresh_ms(n->o.ctx);
}

uint64_t node_request_deadline_ms(const struct node *n)
{
    return node_fresh_ms(n) + n->o.request_timeout_ms;
}

uint64_t node_term(const struct node *n)
{
    return kv_view_term(n->view);
}

struct wire_header node_header(const struct node *n)
{
    return (struct wire_header){n->o.cluster_id, n->o.member_id, kv_view_revision(n->view), node_term(n),
                                n->o.headers_v38 ? n->status.leader : 0};
}

const struct raft *node_raft(const struct node *n)
{
    return n->raft;
}

bool node_has_headers_v38(const struct node *n)
{
    return n->o.headers_v38;
}

int64_t node_next_lease_id(struct node *n)
{
    return id_source_next_lease(&n->ids);
}

const struct cluster_info *node_cluster(const struct node *n)
{
    return n->cluster;
}

bool node_has_leader(const struct node *n)
{
    return n->status.leader != 0;
}

bool node_is_ready(const struct node *n)
{
    return n->life == LIFE_READY;
}

uint64_t node_leaderless_ms(const struct node *n)
{
    return n->leader_lost_ms == 0 ? 0 : n->now_ms - n->leader_lost_ms;
}

bool node_is_alone(const struct node *n)
{
    return n->alone;
}

bool node_is_embedded_sole_member(const struct node *n)
{
    return n->o.is_embedded && n->alone && n->conf.learner_count == 0;
}

bool node_is_learner(const struct node *n)
{
    for (uint32_t i = 0; i < n->conf.learner_count; i++)
        if (n->conf.learners[i] == n->o.member_id)
            return true;
    return false;
}

bool node_peer_status(const struct node *n, uint64_t peer, struct raft_peer_status *out)
{
    return raft_peer_status(n->raft, peer, out);
}

uint64_t node_connected_ms(const struct node *n, uint64_t peer)
{
    if (peer == n->o.member_id)
        return UINT64_MAX;
    return n->o.connected_ms == NULL ? 0 : n->o.connected_ms(n->o.ctx, peer);
}

void node_raft_status(const struct node *n, struct raft_status *out)
{
    *out = n->status;
}

size_t node_request_bytes_max(const struct node *n)
{
    return n->o.request_bytes_max;
}

void node_stats(const struct node *n, struct node_stats *out)
{
    *out = n->stats;
    out->proposals_committed = n->status.commit;
    out->proposals_applied = kv_view_applied_index(n->view);
    out->proposals_pending = node_request_count(n);
    out->uses_lease_dates = node_lease_time(n).clocks.uptime_ms != 0;
}
