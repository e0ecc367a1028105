/* Images with the memory of their machine. A node cannot be copied, so such an image boots from its disk, and then gets
 * back the memory that the other members can notice: its run ID, whom it had admitted, and a leader's Raft state.
 * Its node publishes its name as after any start, which is the write that a woken leader appends in its old term. */
#include "raft/raft_private.h"
#include "tests/sim/cluster_sim_image.h"

/* A member that commits alone is a whole quorum, like a sole voter. */
static bool is_at_rest(const struct cs_member *m)
{
    struct raft_status st;

    node_raft_status(m->node, &st);
    return m->ready && !m->sync_failed && node_works_out(m->node) == 0 && st.persisted == st.last_index &&
           st.applied == st.commit && !node_is_alone(m->node) && !st.witness.one_copy;
}

bool cs_memory_take(struct cs_member *m, struct cs_memory *out)
{
    if (!is_at_rest(m) || kv_store_flush(m->booted.store) != OK)
        return false;
    out->run = cs_admission_run(m);
    memcpy(out->peers, cs_host_of(m)->peers, sizeof out->peers);
    out->raft = *node_raft(m->node);
    return true;
}

static void resume_leading(struct raft *r, const struct raft *saved)
{
    assert(r->term == saved->term && r->commit == saved->commit && r->peer_count == saved->peer_count);
    r->started = true;
    r->role = RAFT_LEADER;
    r->leader = r->id;
    r->led = saved->led;
    r->term_start = saved->term_start;
    r->pending_conf_index = saved->pending_conf_index;
    r->round = r->confirmed_round = saved->round;
    r->quorum_at_ms = r->election_ms;
    for (const struct peer *from = saved->peers; from < saved->peers + saved->peer_count; from++) {
        struct peer *p = raft_peer(r, from->id);

        raft_progress_init(p, raft_tail_last(r) + 1);
        p->match = from->match;
        raft_heard_peer(r, p);
    }
}

void cs_memory_wake(struct cs_member *m, const struct cs_memory *memory)
{
    struct cs_host *h = cs_host_of(m);

    h->run = memory->run;
    h->has_woken = true;
    memcpy(h->peers, memory->peers, sizeof h->peers);
    m->trusted = node_trust(m->node);
    if (memory->raft.role != RAFT_LEADER)
        return;
    resume_leading((struct raft *)(uintptr_t)node_raft(m->node), &memory->raft);
    h->woken_term = m->leader_term = memory->raft.term;
    node_timeout(m->node, cs_member_ms(m)); /* in this step the node learns that it leads */
    cs_cover(m->sim, CS_COVER_IMAGE_WOKEN_LEADER);
}
