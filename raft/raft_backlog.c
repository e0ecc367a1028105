/* The backlog of a follower that gets a snapshot: the entries that are written during the transfer.
 *
 * Under steady writes they may not fit in memory, and the follower would need the next snapshot as
 * soon as it has this one. So the caller keeps them in the log on disk, and reads them back for one
 * append at a time. The follower's window bounds the memory, as for any append.
 *
 * A hold begins with the snapshot. It ends when the follower has caught up, when it has been silent
 * for a while, or when the caller no longer has the entries. */
#include "raft/raft_private.h"

enum { SILENT_ELECTIONS = 30 }; /* covers the follower's restart on the snapshot */

static bool is_held(const struct raft *r, const struct peer *p)
{
    return r->run_ms < p->hold_until_ms;
}

static uint64_t first_held(const struct raft *r, const struct peer *p)
{
    return raft_max(raft_max(p->hold_index, p->match), r->cut_index);
}

static void prolong(const struct raft *r, struct peer *p)
{
    p->hold_until_ms = r->run_ms + (uint64_t)SILENT_ELECTIONS * r->election_ms;
}

uint64_t raft_backlog_hold_index(const struct raft *r)
{
    uint64_t index = UINT64_MAX;

    for (const struct peer *p = r->peers; p < r->peers + r->peer_count && r->role == RAFT_LEADER; p++)
        if (is_held(r, p))
            index = min_u64(index, first_held(r, p));
    return index;
}

/* The caller may send an older snapshot that it has at hand, if the log still continues from it. */
void raft_backlog_hold(struct raft *r, struct peer *p)
{
    p->hold_index = min_u64(r->base_index, raft_backlog_hold_index(r));
    prolong(r, p);
}

void raft_backlog_heard(struct raft *r, struct peer *p)
{
    if (p->state == RAFT_REPLICATE && p->match >= r->applied)
        p->hold_until_ms = 0;
    else if (is_held(r, p))
        prolong(r, p);
}

bool raft_backlog_reaches(const struct raft *r, const struct peer *p, uint64_t index)
{
    return index >= r->base_index || (is_held(r, p) && index >= first_held(r, p) && !MUTANT(BACKLOG_NOT_READ));
}

void raft_backlog_load(struct raft *r, const struct peer *p, bool empty)
{
    if (r->load_peer != 0)
        return;
    r->load = (struct raft_load){p->next - 1, empty ? p->next - 1 : r->base_index, r->append_bytes_max};
    r->load_peer = p->id;
    r->load_due = true;
}

/* The follower's progress may have changed during the read. */
static bool still_wants(const struct raft *r, const struct peer *p, const struct raft_entries *entries)
{
    if (p->state == RAFT_SNAPSHOT || p->next - 1 != r->load.after || !raft_backlog_reaches(r, p, r->load.after))
        return false;
    if (p->state == RAFT_PROBE)
        return !p->paused;
    return entries->count == 0 ? p->nudge : !raft_progress_full(r, p);
}

void raft_on_loaded(struct raft *r, uint64_t term, const struct raft_entries *entries)
{
    struct peer *p = raft_peer(r, r->load_peer);

    assert(r->load_peer != 0);
    r->load_peer = 0;
    if (r->role != RAFT_LEADER || p == NULL || !still_wants(r, p, entries))
        return;
    if (term == 0) {
        trace(r->tracer, "%" PRIx64 " needs %" PRIu64 ", which has left the disk -> snapshot", p->id, p->next);
        p->hold_until_ms = 0;
        return;
    }
    raft_send_append(r, p, term, raft_entries_share(entries->items, entries->count));
}
