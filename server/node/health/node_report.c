/* The part of a member's report that the node knows. The simulator judges the same. */
#include <stdio.h>

#include "server/node/health/node_proofs.h"
#include "server/node/health/node_readiness.h"
#include "server/node/node_compare.h"
#include "server/node/node_pacer.h"
#include "server/node/node_private.h"
#include "server/node/witness/node_witness.h"

static void report_link_to(const struct node *n, uint64_t id, struct report_link *out)
{
    static const enum report_data results[CONSISTENCY_COUNT] = {
        [CONSISTENCY_UNKNOWN] = REPORT_DATA_UNKNOWN,
        [CONSISTENCY_PARTIAL] = REPORT_DATA_PARTIAL,
        [CONSISTENCY_VERIFIED] = REPORT_DATA_VERIFIED,
        [CONSISTENCY_DIFFERENT] = REPORT_DATA_DIFFERENT,
    };
    struct raft_peer_status progress;

    *out = (struct report_link){.id = id,
                                .connected = node_connected_ms(n, id) > 0,
                                .silent_s = REPORT_UNKNOWN,
                                .lag = REPORT_UNKNOWN,
                                .data = results[node_consistency(n, id)]};
    for (enum report_link_proof which = 0; which < REPORT_LINK_PROOFS; which++)
        out->proofs[which] = node_link_proof(n, id, which);
    /* A new leader knows no follower's position until that follower responds. */
    if (node_peer_status(n, id, &progress) && (progress.match > 0 || progress.state == RAFT_SNAPSHOT))
        out->lag = (int64_t)(n->status.last_index - progress.match);
}

static void report_witness(const struct node *n, struct report *out)
{
    out->has_witness = node_needs_witness(n);
    out->one_copy = n->status.witness.one_copy;
    out->lacks_writes = n->status.witness.awaited != 0;
    if (node_needs_witness(n) && node_witness_responded_ms(n) != 0)
        out->witness_age_s = (int64_t)((n->now_ms - node_witness_responded_ms(n)) / 1000);
    snprintf(out->witness_problem, sizeof out->witness_problem, "%s", node_witness_problem(n) ?: "");
}

void node_report(const struct node *n, struct report *out)
{
    report_init(out);
    out->member_id = n->o.member_id;
    out->has_leader = n->status.leader != 0;
    out->is_leader = n->status.role == RAFT_LEADER;
    out->db_bytes = kv_view_db_bytes(n->view);
    out->history_bytes = out->db_bytes - node_quota_counted_bytes(n);
    out->revision = kv_view_revision(n->view);
    out->compact_revision = kv_view_compact_rev(n->view) > 0 ? kv_view_compact_rev(n->view) : 0;
    out->compacts_at_quota = n->o.compact_at_quota;
    out->disk_hangs = node_log_hangs(n) || node_is_stalled(n);
    snprintf(out->long_request, sizeof out->long_request, "%s", node_long_request(n) ?: "");
    out->disk_full = node_disk(n).level >= DISK_FULL;
    out->disk_margin_bytes = (int64_t)node_disk(n).margin_bytes;
    out->disk_shortfall_bytes = (int64_t)node_disk(n).shortfall_bytes;
    out->takes_deletes = disk_takes_writes(node_disk(n));
    out->others_have_room = out->disk_full && node_others_room(n) != OTHERS_LACK_ROOM;
    out->sends_clients_away = node_sends_clients_away(n);
    snprintf(out->disk_problem, sizeof out->disk_problem, "%s", node_disk_problem(n) ?: "");
    snprintf(out->shortage, sizeof out->shortage, "%s", node_shortage(n) == OK ? "" : err_text(node_shortage(n)));
    out->delays = node_delays(n);
    out->slowed_seconds = node_slowed_seconds(n);
    out->level0_files = (int64_t)node_slowdown(n)->tables.level0_files;
    out->auth_enabled = node_auth(n)->enabled;
    out->has_proofs = 1;
    for (enum report_own_proof which = 0; which < REPORT_OWN_PROOFS; which++)
        out->proofs[which] = node_own_proof(n, which);
    report_witness(n, out);
    for (size_t i = 0; i < n->cluster->member_count && out->link_count < REPORT_LINKS_MAX; i++)
        if (n->cluster->members[i].id != n->o.member_id)
            report_link_to(n, n->cluster->members[i].id, &out->links[out->link_count++]);
}

void node_explain(const struct node *n, const struct condition *c, char *out, size_t size)
{
    struct arena arena = {0};

    snprintf(out, size, "%s", condition_message(&arena, c, &n->o.installation));
    arena_deinit(&arena);
}
