/* Detects a disk that completes no WAL writes, or is much slower than the others.
 *
 * A member is stalled when no write has completed for a request timeout, and a quorum was ahead of it all that time. Its clients
 * are then better off elsewhere. That excludes a sole voter, and a cluster whose disks are all slow. It ends with the next
 * write that completes.
 *
 * A member lags when its writes are slow, and a quorum stays ahead of it even as they complete. Among equally slow disks, the one
 * that has just completed a write is never behind.
 *
 * A member that applies ahead (raft.h) is behind only if applying waits too, or once it is short of room. It then lags at
 * once, so that its clients leave while their requests can still complete.
 *
 * Time is counted in ticks, so that a pause of the process counts as one tick. */
#include "server/node/health/node_readiness.h"
#include "server/node/node_private.h"

enum { TICK_MS = 250, STAYS_SLOW_MS = 5000 };

struct stall {
    uint64_t progress_ms;          /* node_write_progress_ms(), which the counts below belong to */
    uint64_t tick_ms;              /* the last one */
    uint64_t waited_ms, behind_ms; /* without progress; of that, lately behind a quorum */
    uint64_t lag_ms;               /* like behind_ms, but across slow writes */
    uint64_t slow_ms;              /* when a write was last found slow */
    uint64_t tick_commit;          /* the commit index at the last tick */
    bool apply_waits;              /* it had not applied that of the tick before */
    bool stalled;
    uint64_t written_term; /* of the last completed write */
    struct log_limit hang_log;
};

static struct stall *stall_of(const struct node *n)
{
    return n->parts[PART_STALL];
}

bool node_is_stalled(const struct node *n)
{
    return stall_of(n)->stalled;
}

bool node_disk_lags(const struct node *n)
{
    const bool is_urgent = n->status.applies_ahead && n->status.is_short_of_room;

    return stall_of(n)->stalled || stall_of(n)->lag_ms >= (is_urgent ? TICK_MS : n->o.request_timeout_ms / 2);
}

bool node_outruns_disk(const struct node *n)
{
    return n->status.applies_ahead && !n->status.is_short_of_room && !stall_of(n)->apply_waits;
}

bool node_cannot_store(const struct node *n)
{
    return stall_of(n)->waited_ms >= n->o.raft.election_ms || stage_disk_exhausted(n->o.stage);
}

bool node_wal_is_slow(const struct node *n)
{
    return stall_of(n)->slow_ms != 0 && n->now_ms < stall_of(n)->slow_ms + STAYS_SLOW_MS;
}

bool node_log_hangs(const struct node *n)
{
    return stall_of(n)->waited_ms >= n->o.request_timeout_ms && !stage_disk_exhausted(n->o.stage);
}

/* A quorum has synced entries that this member has not, or a term. The leader of such a term may send no higher commit index
 * until this member has synced it too. */
static bool is_behind_quorum(const struct node *n)
{
    if (node_outruns_disk(n))
        return false;
    return n->status.commit > n->status.persisted ||
           (!n->alone && n->status.leader != 0 && n->status.term > stall_of(n)->written_term);
}

void node_stall_written(struct node *n, const struct stage_work *w)
{
    stall_of(n)->written_term = w->hard_state.term;
}

static struct log_field waited_field(const struct node *n)
{
    return F_NS("waited", (int64_t)(n->now_ms - stall_of(n)->progress_ms) * 1000000);
}

static void note_progress(struct node *n)
{
    struct stall *s = stall_of(n);
    const uint64_t progress_ms = node_write_progress_ms(n);

    if (!is_behind_quorum(n))
        s->lag_ms = 0;
    if (progress_ms == s->progress_ms)
        return;
    if (n->now_ms > s->slow_ms + 2 * TICK_MS)
        s->lag_ms = 0;
    if (s->stalled)
        log_info(n->o.logger, "the disk completes writes again: serving clients", waited_field(n));
    s->progress_ms = s->tick_ms = progress_ms;
    s->waited_ms = s->behind_ms = 0;
    s->stalled = false;
}

static uint64_t deadline_ms(const struct node *n)
{
    const struct stall *s = stall_of(n);

    return s->progress_ms == 0 ? UINT64_MAX : s->tick_ms + TICK_MS;
}

static void tick(struct node *n)
{
    struct stall *s = stall_of(n);

    note_progress(n);
    if (n->now_ms < deadline_ms(n))
        return;
    s->slow_ms = s->tick_ms = n->now_ms;
    s->waited_ms += TICK_MS;
    s->apply_waits = n->status.applied < s->tick_commit;
    s->tick_commit = n->status.commit;
    s->behind_ms = is_behind_quorum(n) ? s->behind_ms + TICK_MS : 0;
    s->lag_ms += is_behind_quorum(n) ? TICK_MS : 0;
    if (node_log_hangs(n) && log_limit_take(&s->hang_log, n->now_ms))
        log_warn(n->o.logger, "a WAL write has not completed: the disk is not responding", waited_field(n));
    if (s->stalled || s->behind_ms < n->o.request_timeout_ms)
        return;
    s->stalled = true;
    log_warn(n->o.logger, "this member is behind the cluster because of its disk: sending clients to other members",
             waited_field(n), F_UINT("commit-index", n->status.commit), F_UINT("synced-index", n->status.persisted));
}

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    stall_of(n)->written_term = n->status.term;
}

const struct node_part node_stall_part = {
    .bytes = sizeof(struct stall),
    .init = init,
    .turn = note_progress,
    .timeout = tick,
    .deadline_ms = deadline_ms,
};
