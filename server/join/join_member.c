#include "server/join/join_member.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/mutant.h"

enum { LOOK_MS = 100 };

struct join_member {
    struct join_member_options o;
    struct joiner *joiner;
    uint64_t look_at_ms;
    bool was_ready; /* at the last look */
    bool settled;
    char status[2 * JOIN_TEXT_MAX];
};

/* A leader that has moved reaches itself at its new URL. */
static void ask_members(struct join_member *m, uint64_t now_ms)
{
    const struct cluster_info *c = node_cluster(m->o.node);
    const struct join_request *own = &m->o.joiner.request;

    for (size_t i = 0; i < c->member_count; i++)
        for (size_t k = 0; k < c->members[i].peer_url_count; k++)
            joiner_add_url(m->joiner, c->members[i].peer_urls[k]);
    for (size_t i = 0; i < own->url_count; i++)
        joiner_add_url(m->joiner, own->urls[i]);
    joiner_timeout(m->joiner, now_ms);
}

void join_member_add_url(struct join_member *m, const char *url)
{
    joiner_add_url(m->joiner, url);
}

static void describe(struct join_member *m, const struct member_info *moved, bool wants_promotion)
{
    const bool has_leader = node_has_leader(m->o.node);
    char no_leader[JOIN_TEXT_MAX];

    join_gate_explain_no_leader(m->o.gate, no_leader);
    if (moved != NULL)
        snprintf(m->status, sizeof m->status, "the peer URL has changed from %s to %s, and %s",
                 moved->peer_url_count > 0 ? moved->peer_urls[0] : "none", m->o.joiner.request.urls[0],
                 has_leader ? "the leader has not registered it yet: "
                            : "only a leader can register it. If all members have moved, start a quorum of them at "
                              "their old peer URLs, and move one at a time. Otherwise: ");
    else
        snprintf(m->status, sizeof m->status, "%s", wants_promotion ? "this learner is waiting for promotion: " : "");
    snprintf(m->status + strlen(m->status), sizeof m->status - strlen(m->status), "%s",
             !has_leader                        ? no_leader
             : moved != NULL || wants_promotion ? joiner_status(m->joiner)
                                                : "catching up with the leader");
}

static void describe_taken_name(struct join_member *m, const struct member_info *row, const struct member_info *owner)
{
    snprintf(m->status, sizeof m->status,
             "the name %s belongs to member %" PRIx64 ", and this is the data directory of member %" PRIx64
             " (%s); correct --name or --data-dir, and restart",
             owner->name, owner->id, row->id, row->name);
}

bool join_member_urls_pending(const struct join_member *m)
{
    const struct join_request *own = &m->o.joiner.request;
    const struct member_info *row = cluster_info_member(node_cluster(m->o.node), own->from.member_id);

    return !m->settled && row != NULL && m->o.registers_urls && !join_has_urls(row, own);
}

void join_member_timeout(struct join_member *m, uint64_t now_ms)
{
    const struct join_request *own = &m->o.joiner.request;
    const struct member_info *row = cluster_info_member(node_cluster(m->o.node), own->from.member_id);
    const bool ready = node_is_ready(m->o.node);
    const bool moved = join_member_urls_pending(m);
    const bool wants_promotion = ready && row != NULL && row->is_learner && m->o.has_joined;

    if (now_ms < join_member_deadline_ms(m))
        return;
    m->look_at_ms = now_ms + LOOK_MS;
    m->was_ready = ready;
    m->settled = ready && !moved && !wants_promotion;
    if (!ready && row != NULL && node_name_owner(m->o.node) != NULL) {
        describe_taken_name(m, row, node_name_owner(m->o.node));
        return;
    }
    joiner_want(m->joiner, moved, wants_promotion);
    if (moved || wants_promotion)
        ask_members(m, now_ms);
    describe(m, moved ? row : NULL, wants_promotion);
}

uint64_t join_member_deadline_ms(const struct join_member *m)
{
    return m->settled || join_member_is_duplicate(m) ? UINT64_MAX : m->look_at_ms;
}

void join_member_answered(struct join_member *m, uint64_t now_ms, uint64_t ask_id, int http_status, struct bytes body)
{
    joiner_answered(m->joiner, now_ms, ask_id, http_status, body);
}

const char *join_member_status(const struct join_member *m)
{
    if (join_member_is_duplicate(m))
        return joiner_status(m->joiner);
    if (m->settled)
        return NULL;
    /* Advice for a member that is not ready must not outlast that state. */
    return node_is_ready(m->o.node) && !m->was_ready ? "checking its membership" : m->status;
}

bool join_member_is_duplicate(const struct join_member *m)
{
    return joiner_outcome(m->joiner)->kind == JOINER_REFUSED;
}

bool join_member_may_be_copy(const struct join_member *m)
{
    struct raft_status raft;

    if (MUTANT(JOIN_COPY_TAKES_PART))
        return false;
    node_raft_status(m->o.node, &raft);
    if (cluster_info_member(node_cluster(m->o.node), m->o.joiner.request.from.member_id) == NULL)
        return raft.applied < raft.commit; /* its old URLs may be in the part of the WAL that is still replayed */
    return join_member_is_duplicate(m) || (join_member_urls_pending(m) && !joiner_has_ended_round(m->joiner));
}

struct join_member *join_member_new(const struct join_member_options *o)
{
    struct join_member *m = mem_zalloc(sizeof *m);

    m->o = *o;
    m->joiner = joiner_new(&o->joiner);
    m->look_at_ms = o->joiner.now_ms;
    describe(m, NULL, false);
    return m;
}

void join_member_free(struct join_member *m)
{
    if (m == NULL)
        return;
    joiner_free(m->joiner);
    mem_free(m);
}
