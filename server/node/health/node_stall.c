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
 * A request that takes long to apply holds up WAL writes too. It has the same effects, but messages name it instead of the disk.
 *
 * Time is counted in ticks, so that a pause of the process counts as one tick. */
#include <inttypes.h>
#include <stdio.h>

#include "server/node/health/node_readiness.h"
#include "server/node/node_private.h"

enum { TICK_MS = 250, STAYS_SLOW_MS = 5000 };

/* A thread that only waits for a disk stays below BUSY_CPU_MS in each sample. */
enum { SAMPLE_MS = 4 * TICK_MS, BUSY_CPU_MS = 50 };

struct stall {
    uint64_t progress_ms;          /* node_write_progress_ms(), which the counts below belong to */
    uint64_t tick_ms;              /* the last one */
    uint64_t waited_ms, behind_ms; /* without progress; of that, lately behind a quorum */
    uint64_t lag_ms;               /* like behind_ms, but across slow writes */
    uint64_t slow_ms;              /* when a write was last found slow */
    uint64_t tick_commit;          /* the commit index at the last tick */
    bool apply_waits;              /* it had not applied that of the tick before */
    bool stalled;
    uint64_t written_term;   /* of the last completed write */
    int64_t synced_revision; /* the last one that was seen while the WAL had all applied entries */
    struct log_limit hang_log;
    uint64_t sampled_cpu_ms, sampled_applied;
    char long_request[REPORT_ERROR_BYTES]; /* may be empty */
};

static struct stall *stall_of(const struct node *n)
{
    return n->parts[PART_STALL];
}

bool node_is_stalled(const struct node *n)
{
    return stall_of(n)->stalled;
}

enum status node_stall_status(const struct node *n)
{
    return node_disk(n).level >= DISK_EXHAUSTED ? STATUS_DISK_FULL_USE_OTHERS : STATUS_STALLED;
}

int64_t node_synced_revision(const struct node *n)
{
    return kv_view_applied_index(n->view) <= n->status.persisted ? kv_view_revision(n->view)
                                                                 : stall_of(n)->synced_revision;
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
    return stall_of(n)->waited_ms >= n->o.raft.election_ms || !disk_takes_writes(node_disk(n));
}

bool node_wal_is_slow(const struct node *n)
{
    return stall_of(n)->slow_ms != 0 && n->now_ms < stall_of(n)->slow_ms + STAYS_SLOW_MS;
}

bool node_log_hangs(const struct node *n)
{
    return stall_of(n)->waited_ms >= n->o.request_timeout_ms && disk_takes_writes(node_disk(n));
}

const char *node_long_request(const struct node *n)
{
    return stall_of(n)->long_request[0] != '\0' ? stall_of(n)->long_request : NULL;
}

static void sample_apply(struct node *n)
{
    struct stall *s = stall_of(n);
    const struct applying request = stage_applying(n->o.stage);
    const uint64_t cpu_ms = n->o.apply_cpu_ms(n->o.ctx);
    /* A member that applies ahead of a hung WAL uses CPU time too, but its applied index moves. */
    const bool is_same_run = s->waited_ms > SAMPLE_MS && n->status.applied == s->sampled_applied;

    s->long_request[0] = '\0';
    if (request.bytes > 0 && is_same_run && cpu_ms >= s->sampled_cpu_ms + BUSY_CPU_MS)
        snprintf(s->long_request, sizeof s->long_request, "%s request of %" PRIu32 " bytes",
                 request_op_name(request.op), request.bytes);
    s->sampled_cpu_ms = cpu_ms;
    s->sampled_applied = n->status.applied;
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

    s->synced_revision = node_synced_revision(n);
    if (!is_behind_quorum(n))
        s->lag_ms = 0;
    if (progress_ms == s->progress_ms)
        return;
    if (n->now_ms > s->slow_ms + 2 * TICK_MS)
        s->lag_ms = 0;
    if (s->stalled)
        log_info(n->o.logger, "writes complete again: serving clients", waited_field(n));
    s->progress_ms = s->tick_ms = progress_ms;
    s->waited_ms = s->behind_ms = 0;
    s->stalled = false;
    s->long_request[0] = '\0';
}

static uint64_t deadline_ms(const struct node *n)
{
    const struct stall *s = stall_of(n);

    return s->progress_ms == 0 ? UINT64_MAX : s->tick_ms + TICK_MS;
}

static void log_hang(const struct node *n)
{
    if (node_long_request(n) != NULL)
        log_warn(n->o.logger, "writes wait for a long request that is still being applied",
                 F_STR("request", node_long_request(n)), waited_field(n));
    else
        log_warn(n->o.logger, "a WAL write has not completed: the disk is not responding", waited_field(n));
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
    if (n->o.apply_cpu_ms != NULL && s->waited_ms % SAMPLE_MS == TICK_MS)
        sample_apply(n);
    if (node_log_hangs(n) && log_limit_take(&s->hang_log, n->now_ms))
        log_hang(n);
    if (s->stalled || s->behind_ms < n->o.request_timeout_ms)
        return;
    s->stalled = true;
    log_warn(n->o.logger,
             node_long_request(n) != NULL
                 ? "this member is behind the cluster because of a long request: sending clients to other members"
                 : "this member is behind the cluster because of its disk: sending clients to other members",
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
