#include "server/node/node_checkpoint.h"

#include "base/min.h"
#include "base/mutant.h"
#include "base/period.h"
#include "server/node/node_clocks.h"
#include "server/node/node_private.h"

enum {
    WATCH_CLOCKS_MS = 1000,
    GATE_ROUND_MS = 60 * 1000,
    /* The first pause between the rounds of a store without a wall clock. It grows with the leases that a round rewrites. */
    UNSET_FIRST_MS_MIN = 4,
    UNSET_LEASES_PER_MS = 50,
    PER_ENTRY = 1000,
    PER_TURN = 16 * PER_ENTRY, /* more wait until these are applied */
};

struct checkpoints { /* zeroed at each change of the leader */
    uint64_t watch_ms;
    bool dates_counted;           /* at the last look */
    struct clock_reading clocks;  /* at the last review of the dates; zeroed: there was none */
    uint64_t ahead_ms, behind_ms; /* the least and the most of a lease_time, since all dates were last written */
    bool are_outdated;            /* the clocks that wrote the dates have moved, so all must be written again */
    uint64_t outdated_index;      /* grants up to here may have such a date; 0: all are applied */
    bool has_removed;             /* all dates, and they have not counted since */
    struct clock_reading outran;  /* before it followed the dates, this clock was far ahead of another; or zeroed */
    bool has_followed;            /* the timers have followed the dates, */
    int64_t suspended_ms;         /* when the uptime was so far ahead of the timers' clock */
    bool had_etcd_member;
    uint64_t gate_round_ms;
    uint64_t unset_began_ms, unset_round_ms; /* the first and the next round without a wall clock; 0: there was none */
    uint64_t last_index;                     /* of the checkpoints that were appended */
    bool was_full;                           /* with those */
};

static struct checkpoints *checkpoints_of(const struct node *n)
{
    return n->parts[PART_CHECKPOINTS];
}

/* --- writing ---------------------------------------------------------------------------------- */

struct batch { /* the checkpoints of one entry, which share its clock reading */
    struct lease_checkpoint items[PER_ENTRY];
    size_t count;
};

static void queue_batch(struct node *n, struct batch *b, const struct lease_time *t)
{
    Etcdserverpb__LeaseCheckpointRequest q = ETCDSERVERPB__LEASE_CHECKPOINT_REQUEST__INIT;
    Etcdserverpb__LeaseCheckpoint all[PER_ENTRY], *items[PER_ENTRY];
    const struct clock_reading date = clock_reading_moved(&t->clocks, b->items[0].ahead_ms);

    for (size_t i = 0; i < b->count; i++) {
        etcdserverpb__lease_checkpoint__init(&all[i]);
        all[i].id = b->items[i].id;
        all[i].remaining_ttl = (int64_t)((b->items[i].left_ms + 999) / 1000);
        all[i].rounding_ms = (uint32_t)((uint64_t)all[i].remaining_ttl * 1000 - b->items[i].left_ms);
        items[i] = &all[i];
    }
    q.n_checkpoints = b->count;
    q.checkpoints = items;
    node_queue_own(n, REQUEST_LEASE_CHECKPOINT, &q.base, b->items[0].is_dated ? &date : NULL);
    b->count = 0;
}

static bool fits(const struct batch *b, const struct lease_checkpoint *c)
{
    return b->count < PER_ENTRY && c->is_dated == b->items[0].is_dated && c->ahead_ms == b->items[0].ahead_ms;
}

/* Returns how many it has appended. */
static size_t append_checkpoints(struct node *n, size_t max)
{
    const struct lease_time t = node_lease_time(n);
    struct lease_checkpoint next;
    struct batch b;
    size_t count = 0;

    for (b.count = 0; count < max && lessor_take_checkpoint(node_lessor(n), &t, &next); count++) {
        if (b.count > 0 && !fits(&b, &next))
            queue_batch(n, &b, &t);
        b.items[b.count++] = next;
    }
    if (count > 0) {
        queue_batch(n, &b, &t);
        checkpoints_of(n)->last_index = node_append_queued(n);
    }
    return count;
}

bool node_has_pending_checkpoints(const struct node *n)
{
    return kv_view_applied_index(n->view) < checkpoints_of(n)->last_index;
}

static bool can_append(struct node *n)
{
    return node_lessor(n)->queue_count > 0 && n->life == LIFE_READY && node_lease_leads(n) && node_can_append(n);
}

static void turn(struct node *n)
{
    struct checkpoints *c = checkpoints_of(n);

    if (can_append(n) && !(c->was_full && node_has_pending_checkpoints(n)))
        c->was_full = append_checkpoints(n, PER_TURN) == PER_TURN;
}

/* --- grants ----------------------------------------------------------------------------------- */

void node_date_grant(struct node *n, enum raft_entry_type type, struct bytes *data, struct raft_block **block)
{
    const int64_t id = type == RAFT_ENTRY_NORMAL ? request_granted_lease(*data) : 0;
    struct lease_time t;

    if (id == 0 || n->status.role != RAFT_LEADER || n->status.transferee != 0 || MUTANT(GRANT_UNDATED) ||
        !lease_takes_date(id, request_granted_ttl(*data), node_is_lone_store(n)))
        return;
    t = node_lease_time(n);
    if (t.clocks.uptime_ms == 0)
        return;
    clock_reading_attach(block, *data, &t.clocks);
    *data = bytes_of((*block)->data, (*block)->len);
}

/* While an etcd member remains, every date is to be removed. */
static enum lease_review usual_review(const struct node *n)
{
    const struct checkpoints *c = checkpoints_of(n);

    return c->had_etcd_member || c->outdated_index != 0 ? REVIEW_ALL : REVIEW_DATES;
}

/* The clocks or the members may have changed since the grant was appended. */
static void review_grants(struct node *n, const struct applied_run *run)
{
    struct lease_time t = {0};

    for (const struct lease_change *c = run->leases; c < run->leases + run->lease_count; c++) {
        if (c->kind != LEASE_GRANTED || !lease_takes_date(c->id, c->ttl, node_is_lone_store(n)))
            continue;
        if (t.now_ms == 0)
            t = node_lease_time(n);
        lessor_review_one(node_lessor(n), c->id, usual_review(n), &t);
    }
}

/* --- watching the clocks ---------------------------------------------------------------------- */

/* On a full disk, a renewal could not remove a new date. */
static bool can_review(const struct node *n)
{
    return n->life == LIFE_READY && disk_takes_writes(node_disk(n));
}

/* The dates were written by clocks that were far behind this one. If those have since jumped to meet it, the dates
 * would take that jump for time that has passed. */
static bool has_outrun_dates(const struct checkpoints *c, const struct lease_time *t)
{
    return !c->has_followed && c->outran.uptime_ms != 0 && !clock_reading_has_stepped(&c->outran, &t->clocks) &&
           !MUTANT(OUTRUN_DATES_FOLLOWED);
}

/* The uptime goes on during a suspend, and the timers' clock does not. */
static void follow_dates(struct node *n, const struct lease_time *t)
{
    struct checkpoints *c = checkpoints_of(n);
    const int64_t suspended_ms = (int64_t)(t->clocks.uptime_ms - t->ahead_ms - t->now_ms);
    const bool has_resumed = suspended_ms - c->suspended_ms > CLOCK_READING_SKEW_MS && !MUTANT(SUSPEND_IGNORED);

    if (c->has_followed && !has_resumed)
        return;
    if (has_outrun_dates(c, t))
        c->are_outdated = true;
    else
        lessor_follow_dates(node_lessor(n), t);
    c->has_followed = true;
    c->suspended_ms = suspended_ms;
}

/* The next boot, or another machine, would take a step of this clock or of the majority's for time that has passed. */
static void notice_steps(struct checkpoints *c, const struct lease_time *t)
{
    if (c->clocks.uptime_ms == 0) {
        c->clocks = t->clocks;
        c->ahead_ms = t->ahead_ms;
    }
    c->ahead_ms = min_u64(c->ahead_ms, t->ahead_ms);
    c->behind_ms = max_u64(c->behind_ms, t->behind_ms);
    c->are_outdated |= clock_reading_has_stepped(&c->clocks, &t->clocks) && !MUTANT(CLOCK_STEP_IGNORED);
    c->are_outdated |= t->ahead_ms - c->ahead_ms > CLOCK_READING_SKEW_MS && !MUTANT(AHEAD_GROWS_UNNOTICED);
    c->are_outdated |= c->behind_ms - t->behind_ms > CLOCK_READING_SKEW_MS && !MUTANT(BEHIND_SHRINKS_UNNOTICED);
}

/* Where dates do not count, this removes them. */
static void rewrite_dates(struct node *n, const struct lease_time *t)
{
    struct checkpoints *c = checkpoints_of(n);

    lessor_review(node_lessor(n), REVIEW_ALL, t);
    c->are_outdated = false;
    c->outdated_index = n->status.last_index;
    c->clocks = t->clocks;
    c->ahead_ms = t->ahead_ms;
    c->behind_ms = t->behind_ms;
}

static void review_dates(struct node *n, const struct lease_time *t)
{
    struct checkpoints *c = checkpoints_of(n);

    if (c->are_outdated)
        rewrite_dates(n, t);
    if (!c->dates_counted)
        lessor_review(node_lessor(n), REVIEW_DATES, t);
    c->dates_counted = true;
    c->has_removed = false;
}

/* A leader that has not followed the dates may be the one with the wrong clock, and the next one can still use them. */
static void doubt_dates(struct node *n, const struct lease_time *t)
{
    struct checkpoints *c = checkpoints_of(n);
    const struct clock_dissent d = node_clock_dissent(n);

    c->dates_counted = false;
    if (d.is_far_ahead)
        c->outran = d.own;
    if (!d.is_outvoted || c->has_removed || !can_review(n) || MUTANT(OUTVOTED_KEEPS_DATES))
        return;
    if (c->has_followed || MUTANT(WRONG_CLOCK_REMOVES_DATES)) {
        rewrite_dates(n, t);
        c->has_removed = true;
    }
}

/* No time has passed at the first round. With very many leases, the previous round may still be applied. */
static void run_unset_round(struct node *n, const struct lease_time *t)
{
    struct checkpoints *c = checkpoints_of(n);
    const uint64_t first_ms = UNSET_FIRST_MS_MIN + lessor_count(node_lessor(n)) / UNSET_LEASES_PER_MS;
    const bool is_first = c->unset_round_ms == 0;

    if (n->now_ms < c->unset_round_ms)
        return;
    if (is_first)
        c->unset_began_ms = n->now_ms;
    c->unset_round_ms = n->now_ms + max_u64(first_ms, n->now_ms - c->unset_began_ms);
    if (!is_first && !node_has_pending_checkpoints(n) && !MUTANT(UNSET_CLOCK_NO_ROUNDS))
        lessor_review(node_lessor(n), REVIEW_ALL, t);
}

static void watch_etcd_members(struct node *n, const struct lease_time *t)
{
    struct checkpoints *c = checkpoints_of(n);
    const bool has_one = node_has_etcd_member(n);

    if (has_one && !c->had_etcd_member)
        lessor_review(node_lessor(n), REVIEW_ALL, t);
    c->had_etcd_member = has_one;
}

static void watch_clocks(struct node *n)
{
    struct checkpoints *c = checkpoints_of(n);
    const struct lease_time t = node_lease_time(n);

    c->watch_ms = period_next_ms(n->now_ms, WATCH_CLOCKS_MS);
    watch_etcd_members(n, &t);
    if (t.clocks.uptime_ms == 0) {
        doubt_dates(n, &t);
        return;
    }
    follow_dates(n, &t);
    notice_steps(c, &t);
    if (!can_review(n))
        return;
    review_dates(n, &t);
    if (t.clocks.unix_ms == 0) {
        run_unset_round(n, &t);
        c->watch_ms = min_u64(c->watch_ms, c->unset_round_ms);
    }
}

void node_checkpoint_start(struct node *n)
{
    if (node_lease_is_promoted(n))
        watch_clocks(n);
}

void node_checkpoint_ttls(struct node *n)
{
    struct lease_time t;

    if (!node_is_lone_store(n) || !node_lease_is_promoted(n) || !can_review(n))
        return;
    watch_clocks(n);
    t = node_lease_time(n);
    if (!MUTANT(STOP_LEAVES_UNDATED))
        lessor_forget_renewals(node_lessor(n));
    lessor_review(node_lessor(n), t.clocks.unix_ms == 0 ? REVIEW_ALL : REVIEW_DATES, &t);
    if (can_append(n))
        append_checkpoints(n, SIZE_MAX);
}

/* --- the part --------------------------------------------------------------------------------- */

static void applied(struct node *n, const struct applied_run *run)
{
    struct checkpoints *c = checkpoints_of(n);

    if (!node_lease_is_promoted(n))
        return;
    if (c->watch_ms == 0 || run->cluster != NULL)
        watch_clocks(n);
    if (can_review(n))
        review_grants(n, run);
    if (run->applied_index >= c->outdated_index)
        c->outdated_index = 0;
}

static void timeout(struct node *n)
{
    struct checkpoints *c = checkpoints_of(n);

    if (!node_lease_is_promoted(n) || n->now_ms < c->watch_ms)
        return;
    watch_clocks(n);
    if (n->o.lease_checkpoints && n->now_ms >= c->gate_round_ms && n->life == LIFE_READY) {
        const struct lease_time t = node_lease_time(n);

        c->gate_round_ms = n->now_ms + GATE_ROUND_MS;
        lessor_review(node_lessor(n), REVIEW_DRIFTED, &t);
    }
}

static uint64_t deadline_ms(const struct node *n)
{
    return node_lease_next_ms(n) == UINT64_MAX ? UINT64_MAX : checkpoints_of(n)->watch_ms;
}

static void leader_changed(struct node *n)
{
    *checkpoints_of(n) = (struct checkpoints){0};
}

const struct node_part node_checkpoints_part = {
    .bytes = sizeof(struct checkpoints),
    .applied = applied,
    .turn = turn,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
    .leader_changed = leader_changed,
};
