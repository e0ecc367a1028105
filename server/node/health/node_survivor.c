#include "server/node/health/node_survivor.h"

#include "server/apply/revision_times.h"
#include "server/node/health/node_readiness.h"
#include "server/node/node_private.h"
#include "server/node/witness/node_witness.h"

static const char *why_unusable(const struct cluster_info *c, uint64_t id)
{
    if (cluster_info_member(c, id) == NULL)
        return cluster_info_was_removed(c, id) ? "it was removed from the cluster" : "it has not received any data";
    for (size_t i = 0; i < c->alarm_count; i++)
        if (c->alarms[i].type == ALARM_CORRUPT && c->alarms[i].member_id == id)
            return "it has a CORRUPT alarm";
    return "";
}

static uint64_t last_write_ms(struct kv_view *view)
{
    struct revision_times times;

    return revision_times_open(&times, NULL, view) == OK && times.revision == kv_view_revision(view) ? times.row_unix_ms
                                                                                                     : 0;
}

static struct survivor describe(const struct cluster_info *c, uint64_t id, struct kv_view *view, struct arena *arena)
{
    const struct member_info *self = cluster_info_member(c, id);
    struct survivor s = {.id = id,
                         .name = self == NULL ? "" : self->name,
                         .end = {.revision = kv_view_revision(view), .unix_ms = last_write_ms(view)},
                         .unusable = why_unusable(c, id),
                         .members = arena_zalloc(arena, (c->member_count + 1) * sizeof *s.members),
                         .member_count = c->member_count,
                         .removed = c->removed,
                         .removed_count = c->removed_count,
                         .attempt_error = ""};

    for (size_t i = 0; i < c->member_count; i++) {
        const struct member_info *m = &c->members[i];

        s.members[i] = (struct known_member){m->id, m->name, m->peer_url_count > 0 ? m->peer_urls[0] : "",
                                             .is_learner = m->is_learner};
    }
    return s;
}

struct survivor node_survivor(const struct node *n, struct arena *arena)
{
    struct survivor s = describe(n->cluster, n->o.member_id, n->view, arena);

    s.cluster_id = n->o.cluster_id;
    s.leader = n->status.leader;
    s.ran_alone = n->status.witness.awaited;
    s.partner = n->status.witness.partner;
    if (n->conf.witness != 0 && n->status.witness.state != WITNESS_READY)
        s.witness_problem = node_witness_problem(n);
    /* A recovery restarts the member, so entries that are only in its memory do not count. */
    s.end.index = n->status.persisted;
    s.end.term = raft_persisted_term(n->raft);
    if (node_synced_revision(n) != s.end.revision)
        s.end = (struct log_end){s.end.term, s.end.index, node_synced_revision(n), .unix_ms = 0};
    s.is_disk_full = node_disk(n).level >= DISK_FULL;
    s.is_out_of_space = node_disk(n).level >= DISK_EXHAUSTED;
    if (n->o.repairing)
        s.unusable = RECOVER_REPAIRING;
    for (size_t i = 0; i < s.member_count; i++)
        s.members[i].connected = node_connected_ms(n, s.members[i].id) > 0;
    return s;
}

struct survivor booted_survivor(const struct booted *b, struct arena *arena)
{
    const struct raft_entries *tail = &b->raft.entries;
    struct survivor s = describe(b->first->cluster, b->member_id, b->first->view, arena);

    s.cluster_id = b->cluster_id;
    if (b->raft.conf.witness != 0)
        s.witness_problem = "only a running member reads it";
    s.end.index = b->raft.snapshot_index + tail->count;
    s.end.term = tail->count > 0 ? tail->items[tail->count - 1].term : b->raft.snapshot_term;
    return s;
}
