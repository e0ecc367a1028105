#include "server/node/node_pacer.h"

#include "admin/health/recent.h"
#include "base/min.h"
#include "server/node/node_private.h"

enum {
    IDLE_STEP_MS = 5000,
    IDLE_AFTER_MS = 1000, /* without a write */
    LIMITED_TURN_MS = 5,  /* while writes are limited, the waiting ones need the loop to wake up */
    REPORTED_MS = 1000,   /* of slowed writes, */
    EPISODE_GAP_MS = 2000 /* unless a break of this length comes first */
};

struct pacing {
    struct pacer pacer;
    struct node_slowdown slowdown;
    struct pacer_input input;
    uint64_t stepped_ms, written_ms;
    bool has_held_writes;
    uint64_t slowed_ms, slowed_at_ms;
    struct recent slowed_seconds;
    struct log_limit log;
};

static struct pacing *pacing_of(const struct node *n)
{
    return n->parts[PART_PACER];
}

const struct pacer *node_pacer(const struct node *n)
{
    return &pacing_of(n)->pacer;
}

const struct node_slowdown *node_slowdown(const struct node *n)
{
    return &pacing_of(n)->slowdown;
}

uint64_t node_sync_latency_us(const struct node *n)
{
    return stage_stats(n->o.stage)->sync_latency_us;
}

struct report_recent node_slowed_seconds(const struct node *n)
{
    return recent_report(&pacing_of(n)->slowed_seconds, n->now_ms);
}

void node_pacer_note_write(struct node *n, uint64_t posted_ms)
{
    struct pacing *p = pacing_of(n);

    p->input.has_writes = true;
    p->input.write_delay_ms = max_u64(p->input.write_delay_ms, n->now_ms - min_u64(posted_ms, n->now_ms));
    p->written_ms = n->now_ms;
}

void node_pacer_note_proposal(struct node *n)
{
    pacing_of(n)->input.proposals++;
    pacing_of(n)->input.is_concurrent |= node_request_count(n) > 1;
}

void node_pacer_note_held_write(struct node *n)
{
    pacing_of(n)->has_held_writes = true;
}

static void report_slowdown(struct node *n, uint64_t ms)
{
    struct pacing *p = pacing_of(n);
    const struct kv_backlog *tables = &p->slowdown.tables;

    p->slowed_ms = ms + (n->now_ms < p->slowed_at_ms + EPISODE_GAP_MS ? p->slowed_ms : 0);
    p->slowed_at_ms = n->now_ms;
    if (p->slowed_ms < REPORTED_MS)
        return;
    recent_add(&p->slowed_seconds, n->now_ms, p->slowed_ms / REPORTED_MS);
    p->slowed_ms %= REPORTED_MS;
    log_warn_limited(
        n->o.logger, &p->log, n->now_ms, "writes are slowed down because RocksDB's flushes or compactions are behind",
        F_UINT("level-0-files", tables->level0_files), F_UINT("pending-bytes", tables->pending_bytes),
        F_NS("stalled-in-total", (int64_t)tables->stalled_ms * 1000000),
        F_STR("remedy", "give this member more CPU, a faster disk or a larger --memory-budget, or write less"));
}

static void step(struct node *n)
{
    struct pacing *p = pacing_of(n);
    struct kv_backend *tables = stage_tables(n->o.stage);
    const uint64_t elapsed_ms = n->now_ms - p->stepped_ms, held_ms = p->has_held_writes ? PACER_STEP_MS : 0;
    const uint64_t stalled_before_ms = p->slowdown.tables.stalled_ms;

    if (tables->ops->backlog != NULL)
        tables->ops->backlog(tables, &p->slowdown.tables);
    if (node_write_progress_ms(n) != 0)
        node_pacer_note_write(n, node_write_progress_ms(n));
    p->input.elapsed_ms = elapsed_ms;
    p->input.backlog_percent = p->slowdown.tables.percent;
    pacer_step(&p->pacer, &p->input);
    p->slowdown.throttled_ms += held_ms;
    if (held_ms > 0 || p->slowdown.tables.stalled_ms > stalled_before_ms)
        report_slowdown(n, max_u64(held_ms, p->slowdown.tables.stalled_ms - stalled_before_ms));
    p->input = (struct pacer_input){0};
    p->has_held_writes = false;
    p->stepped_ms = n->now_ms;
}

/* It steps when the loop is awake anyway, so it costs a quiet member no wake-up. */
static void turn(struct node *n)
{
    const struct pacing *p = pacing_of(n);
    const bool is_quiet = !p->input.has_writes && pacer_is_idle(&p->pacer) && !node_compact_runs(n);

    if (n->now_ms >= p->stepped_ms + (is_quiet ? IDLE_STEP_MS : PACER_STEP_MS))
        step(n);
}

static uint64_t deadline_ms(const struct node *n)
{
    const struct pacing *p = pacing_of(n);

    if (p->pacer.write_us_per_ms == 0 || n->now_ms > p->written_ms + IDLE_AFTER_MS)
        return UINT64_MAX;
    return n->now_ms + LIMITED_TURN_MS;
}

const struct node_part node_pacer_part = {
    .bytes = sizeof(struct pacing),
    .turn = turn,
    .deadline_ms = deadline_ms,
};
