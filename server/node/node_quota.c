/* The quota: which writes it rejects, and how --auto-compaction-at-quota makes room.
 *
 * Without that flag the quota counts live data and history. With it, only live data gets a write rejected. History may
 * use the rest, and is compacted in rounds, oldest first, while the database is above a threshold. Every voter proposes
 * by its own size, so it depends on no leader's flags. Writers that outrun the removal wait here.
 *
 * The same rounds run while the voter's disk is nearly full, if history takes a useful amount of it. RocksDB returns
 * the space only some time after a round, so the next round waits for that, and heavy writes are slowed down.
 *
 * A learner takes no writes, so its quota neither compacts the cluster's history nor raises the alarm. */
#include <assert.h>

#include "base/min.h"
#include "base/mutant.h"
#include "base/period.h"
#include "server/node/node_private.h"

enum {
    ROOM_PERCENT = 90,      /* of the quota: at or below, its alarm clears */
    THRESHOLD_PERCENT = 75, /* below the 80% at which alerts and doctor warn */
    HALVINGS_MAX = 32,
    RETRY_MS = 1000, /* after a compaction request that failed */
    /* A slow removal must not time writes out. After this wait they pass, up to OVERRUN_FACTOR times the quota. */
    HOLD_MS = 1000,
    OVERRUN_FACTOR = 2,
};

enum {
    /* A disk is nearly full when less is free beyond its margin (disk_space.h) than history takes, within these bounds.
     * The first is enough for a full disk to take writes again, and the second for the writes during a round. */
    HEADROOM_BYTES_MIN = 96 << 20,
    HEADROOM_BYTES_MAX = 384 << 20,
    /* For less garbage than this, and this part of the database, no file is rewritten (rocksdb_merge.c). */
    USEFUL_BYTES_MIN = 16 << 20,
    USEFUL_PART = 8,
    FURTHER_ROUND_PART = 4, /* of that amount is enough after the first round, whose garbage may still be there */
    MEASURE_EVERY_MS = 1000,
    MEASURE_EVERY_BYTES = 4 << 20,
    RECLAIM_MS = 5000,
    /* For this long after the disk was nearly full, the writes of one second may take this part of its free space. */
    PACE_MS = 10000,
    PACE_PART = 16,
};

struct quota {
    struct list held;       /* struct node_request, oldest first */
    int64_t in_flight_cost; /* of the writes that have passed and have no result yet */
    struct own_request compaction;
    uint64_t retry_ms;
    struct {
        unsigned halvings; /* of the retained revisions; 0: there was no round since the pressure began */
        int64_t history_bytes;
        uint64_t removed_bytes; /* the statistic, before the round */
    } round;
    struct {
        bool presses;
        uint64_t measured_ms, free_bytes;
        int64_t measured_db_bytes;
        uint64_t removed_bytes; /* the statistic, at the last look */
        /* After a removal, no round starts before this time, unless the database has this size. */
        uint64_t reclaimed_ms;
        int64_t refilled_db_bytes;
    } disk;
    struct {
        uint64_t until_ms, renew_ms;
        uint64_t passed_cost; /* since the last renewal */
    } pace;
};

static struct quota *quota_of(const struct node *n)
{
    return n->parts[PART_QUOTA];
}

static struct node_request *first_held(const struct node *n)
{
    const struct list *held = &quota_of(n)->held;

    return list_empty(held) ? NULL : LIST_ENTRY(held->next, struct node_request, quota.link);
}

/* --- admission -------------------------------------------------------------------------------- */

int64_t node_quota_counted_bytes(const struct node *n)
{
    return n->o.compact_at_quota ? kv_view_db_bytes_in_use(n->view) : kv_view_db_bytes(n->view);
}

bool node_quota_has_room(const struct node *n)
{
    return node_quota_counted_bytes(n) <= n->o.quota_bytes / 100 * ROOM_PERCENT;
}

/* Until it is ready, a member may not have applied the entry that makes it a learner. */
static bool binds_cluster(const struct node *n)
{
    return n->life == LIFE_READY && !node_is_learner(n);
}

enum status node_quota_admit(struct node *n, int64_t cost)
{
    if (cost == 0 || node_quota_counted_bytes(n) + cost < n->o.quota_bytes || node_alarm_active(n, ALARM_CORRUPT))
        return STATUS_OK;
    node_raise_nospace(n);
    return STATUS_NO_SPACE;
}

/* --- disk space ------------------------------------------------------------------------------- */

static int64_t history_bytes(const struct node *n)
{
    return kv_view_db_bytes(n->view) - kv_view_db_bytes_in_use(n->view);
}

static bool is_worth_freeing(const struct node *n, uint64_t bytes, uint64_t of_bytes)
{
    const uint64_t useful = max_u64(USEFUL_BYTES_MIN, of_bytes / USEFUL_PART);
    const uint64_t shortfall = node_disk(n).shortfall_bytes;

    if (shortfall > 0 && bytes >= shortfall)
        return true; /* puts fail until then */
    return bytes >= (quota_of(n)->disk.presses ? useful / FURTHER_ROUND_PART : useful);
}

static bool history_fills_disk(const struct node *n, uint64_t free_bytes, uint64_t file_bytes)
{
    const uint64_t db_bytes = max_u64((uint64_t)kv_view_db_bytes(n->view), 1);
    const uint64_t stored = min_u64(file_bytes, db_bytes); /* less by compression; more would be garbage */
    const uint64_t stored_history = (uint64_t)((double)history_bytes(n) / (double)db_bytes * (double)stored);

    return is_worth_freeing(n, stored_history, stored) &&
           free_bytes < min_u64(max_u64(stored_history, HEADROOM_BYTES_MIN), HEADROOM_BYTES_MAX);
}

static bool paces_writes(const struct node *n)
{
    return n->now_ms < quota_of(n)->pace.until_ms;
}

static void measure_disk(struct node *n)
{
    struct quota *q = quota_of(n);
    const int64_t db_bytes = kv_view_db_bytes(n->view);
    const bool matters = paces_writes(n) || is_worth_freeing(n, (uint64_t)history_bytes(n), (uint64_t)db_bytes);
    uint64_t free_bytes, file_bytes;

    q->disk.measured_ms = n->now_ms;
    q->disk.measured_db_bytes = db_bytes;
    if (!matters || !n->o.measure_disk(n->o.ctx, &free_bytes, &file_bytes)) {
        q->disk.presses = false;
        return;
    }
    q->disk.free_bytes = sub_or_zero(free_bytes, node_disk(n).margin_bytes);
    q->disk.presses = history_fills_disk(n, q->disk.free_bytes, file_bytes);
    if (q->disk.presses)
        q->pace.until_ms = n->now_ms + PACE_MS;
}

/* It needs no timer: background maintenance causes a turn every second. */
static void watch_disk(struct node *n)
{
    struct quota *q = quota_of(n);

    if (!n->o.compact_at_quota || n->o.measure_disk == NULL)
        return;
    /* Not node_compact_runs(): that holds at every start, and a program may run for only a moment each time. */
    if (n->stats.compacted_bytes != q->disk.removed_bytes)
        q->disk.reclaimed_ms = n->now_ms + RECLAIM_MS;
    q->disk.removed_bytes = n->stats.compacted_bytes;
    if (n->now_ms >= q->disk.measured_ms + MEASURE_EVERY_MS ||
        kv_view_db_bytes(n->view) >= q->disk.measured_db_bytes + MEASURE_EVERY_BYTES)
        measure_disk(n);
    if (n->now_ms >= q->pace.renew_ms) {
        q->pace.renew_ms = period_next_ms(n->now_ms, HOLD_MS);
        q->pace.passed_cost = 0;
    }
}

/* On a disk that is completely full, RocksDB cannot write the files that would free it. */
static bool outruns_disk(const struct node *n)
{
    return paces_writes(n) && quota_of(n)->pace.passed_cost > quota_of(n)->disk.free_bytes / PACE_PART;
}

/* Waiting is useless if the last compaction has removed little, or new writes have replaced what it removed. */
static bool disk_wants_round(const struct node *n)
{
    const struct quota *q = quota_of(n);

    return q->disk.presses &&
           (q->disk.measured_ms >= q->disk.reclaimed_ms || kv_view_db_bytes(n->view) >= q->disk.refilled_db_bytes);
}

/* --- compaction ------------------------------------------------------------------------------- */

/* At least halfway between the live data and the quota, so that a nearly full store still keeps some history. A
 * follower waits a little longer, so that normally only the leader proposes. */
static int64_t threshold_bytes(const struct node *n)
{
    const int64_t quota = n->o.quota_bytes, live = kv_view_db_bytes_in_use(n->view);
    const int64_t halfway = live + (quota - live) / 2, usual = quota / 100 * THRESHOLD_PERCENT;
    const int64_t threshold = halfway > usual ? halfway : usual;

    return n->status.role == RAFT_LEADER ? threshold : threshold + (quota - threshold) / 2;
}

static bool fits(const struct node *n, int64_t cost)
{
    return kv_view_db_bytes(n->view) + cost < n->o.quota_bytes;
}

static bool is_near_quota(const struct node *n)
{
    if (!n->o.compact_at_quota)
        return false;
    return kv_view_db_bytes(n->view) > threshold_bytes(n) / (MUTANT(QUOTA_COMPACTS_EARLY) ? 8 : 1) ||
           (first_held(n) != NULL && !fits(n, first_held(n)->quota.cost));
}

bool node_quota_presses(const struct node *n)
{
    return is_near_quota(n) || quota_of(n)->disk.presses;
}

static bool can_compact(const struct node *n)
{
    return history_bytes(n) > 0 && kv_view_compact_rev(n->view) < kv_view_revision(n->view) &&
           !node_alarm_active(n, ALARM_CORRUPT);
}

static bool wants_round(const struct node *n)
{
    return (is_near_quota(n) || disk_wants_round(n)) && binds_cluster(n) && !quota_of(n)->compaction.in_flight &&
           !node_compact_runs(n) && can_compact(n);
}

/* A round keeps the newer half of the revisions. If that frees little, the bytes are in the newest revisions, and the
 * following rounds keep 1/4, 1/16, 1/256 and so on. */
static unsigned next_halvings(const struct node *n)
{
    const struct quota *q = quota_of(n);
    const int64_t freed = (int64_t)(n->stats.compacted_bytes - q->round.removed_bytes);

    if (q->round.halvings == 0 || freed >= q->round.history_bytes / 4)
        return 1;
    return (unsigned)min_u64(2 * (uint64_t)q->round.halvings, HALVINGS_MAX);
}

static void start_round(struct node *n)
{
    struct quota *q = quota_of(n);
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    const int64_t revision = kv_view_revision(n->view), compacted = kv_view_compact_rev(n->view);

    q->round.halvings = next_halvings(n);
    q->round.history_bytes = history_bytes(n);
    q->round.removed_bytes = n->stats.compacted_bytes;
    q->retry_ms = n->now_ms + RETRY_MS;
    request.revision = revision - ((revision - (compacted > 0 ? compacted : 0)) >> q->round.halvings);
    log_info(n->o.logger,
             is_near_quota(n) ? "starting auto compaction because the quota is nearly reached"
                              : "starting auto compaction because the disk is nearly full",
             F_INT("revision", request.revision), F_INT("db-size-bytes", kv_view_db_bytes(n->view)),
             F_INT("live-bytes", kv_view_db_bytes_in_use(n->view)), F_INT("quota-size-bytes", n->o.quota_bytes));
    node_propose_own(n, &q->compaction, REQUEST_COMPACTION, &request.base);
}

/* --- writes that wait for it ------------------------------------------------------------------ */

/* Each of the other members may have as much in flight as this one. */
static bool may_pass(const struct node *n, const struct node_request *r)
{
    const int64_t in_flight = quota_of(n)->in_flight_cost;
    const int64_t cost = in_flight * (int64_t)n->cluster->member_count + r->quota.cost;

    if (outruns_disk(n) && n->now_ms < r->arrived_ms + HOLD_MS)
        return false;
    if (fits(n, cost) || node_alarm_active(n, ALARM_NOSPACE)) /* which rejects it */
        return true;
    if (in_flight == 0 && !can_compact(n) && !node_compact_runs(n))
        return true;
    return n->now_ms >= r->arrived_ms + HOLD_MS &&
           (kv_view_db_bytes(n->view) + cost) / OVERRUN_FACTOR < n->o.quota_bytes;
}

static void note_passed(struct quota *q, int64_t cost)
{
    assert(cost > 0);
    q->in_flight_cost += cost;
    q->pace.passed_cost += (uint64_t)cost;
}

bool node_quota_holds(struct node *n, struct node_request *r, int64_t cost)
{
    struct quota *q = quota_of(n);

    if (!n->o.compact_at_quota || cost == 0)
        return false;
    r->quota.cost = cost;
    r->quota.held = !list_empty(&q->held) || !may_pass(n, r);
    if (r->quota.held)
        list_add_tail(&q->held, &r->quota.link);
    else
        note_passed(q, cost);
    return r->quota.held;
}

void node_quota_forget(struct node *n, struct node_request *r)
{
    if (r->quota.held)
        list_remove(&r->quota.link);
    else
        quota_of(n)->in_flight_cost -= r->quota.cost;
    memset(&r->quota, 0, sizeof r->quota);
}

static void release_held(struct node *n)
{
    struct node_request *r;

    while ((r = first_held(n)) != NULL && may_pass(n, r)) {
        list_remove(&r->quota.link);
        r->quota.held = false;
        note_passed(quota_of(n), r->quota.cost);
        node_request_submit(n, r);
    }
}

/* --- the part --------------------------------------------------------------------------------- */

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    list_init(&quota_of(n)->held);
    quota_of(n)->disk.refilled_db_bytes = INT64_MAX; /* the previous run may have left garbage */
}

static void applied(struct node *n, const struct applied_run *run)
{
    if (run->raise_nospace && binds_cluster(n))
        node_raise_nospace(n);
    if (run->compacted_to < 0)
        return;
    quota_of(n)->retry_ms = 0;
    quota_of(n)->disk.refilled_db_bytes = kv_view_db_bytes(n->view) - history_bytes(n) / USEFUL_PART;
}

static void turn(struct node *n)
{
    struct quota *q = quota_of(n);

    watch_disk(n);
    release_held(n);
    if (!node_quota_presses(n))
        q->round.halvings = 0;
    else if (n->now_ms >= q->retry_ms && wants_round(n))
        start_round(n);
}

/* A round can become due after this part's turn, when a later part applies entries. */
static uint64_t deadline_ms(const struct node *n)
{
    const struct node_request *r = first_held(n);
    const uint64_t retry_ms = quota_of(n)->retry_ms > n->now_ms ? quota_of(n)->retry_ms : n->now_ms + 1;
    const uint64_t round_ms = wants_round(n) ? retry_ms : UINT64_MAX;

    return r != NULL && r->arrived_ms + HOLD_MS > n->now_ms ? min_u64(round_ms, r->arrived_ms + HOLD_MS) : round_ms;
}

static void check(const struct node *n)
{
    const struct quota *q = quota_of(n);

    assert(q->in_flight_cost >= 0);
    assert(node_request_count(n) > 0 || (q->in_flight_cost == 0 && list_empty(&q->held)));
}

const struct node_part node_quota_part = {
    .bytes = sizeof(struct quota),
    .init = init,
    .applied = applied,
    .turn = turn,
    .timeout = turn,
    .deadline_ms = deadline_ms,
    .check = check,
};
