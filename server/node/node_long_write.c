/* Postpones the request timeout of an embedded sole member while it applies a long write.
 *
 * That timeout sends a client to another member, or tells it that the disk hangs. Here there is no other member, and a
 * write that is being applied will complete, so a timeout would only hide its result. The client's own deadline remains.
 *
 * Progress is CPU time of the storage thread while it applies an entry. That covers the commit inside RocksDB, which
 * reports nothing, and a thread that waits for a hung disk uses none. */
#include "base/min.h"
#include "server/node/node_private.h"

enum {
    SAMPLE_MS = 1000,
    PROGRESS_CPU_MS = 20, /* over any number of samples, so a small share of a busy CPU is enough */
};

struct long_write {
    uint64_t sampled_ms;  /* the last sample, or the last time that the whole log was applied */
    uint64_t progress_ms; /* 0: there was none yet */
    uint64_t cpu_ms;      /* at that time */
};

static struct long_write *long_write_of(const struct node *n)
{
    return n->parts[PART_LONG_WRITE];
}

uint64_t node_long_write_ms(const struct node *n)
{
    return long_write_of(n)->progress_ms;
}

uint64_t node_postponed_ms(const struct node *n, uint64_t deadline_ms)
{
    const uint64_t progress_ms = node_long_write_ms(n);

    return progress_ms == 0 ? deadline_ms : max_u64(deadline_ms, progress_ms + n->o.request_timeout_ms);
}

static bool needs_samples(const struct node *n)
{
    return node_is_embedded_sole_member(n) && n->o.apply_cpu_ms != NULL && n->life == LIFE_READY &&
           kv_view_applied_index(n->view) < n->status.last_index;
}

static void turn(struct node *n)
{
    if (!needs_samples(n))
        long_write_of(n)->sampled_ms = n->now_ms;
}

static uint64_t deadline_ms(const struct node *n)
{
    return needs_samples(n) ? long_write_of(n)->sampled_ms + SAMPLE_MS : UINT64_MAX;
}

/* On an exhausted disk, and behind a flush that may hang, the thread spends its time retrying the same commit. */
static bool is_applying(const struct node *n)
{
    return stage_applying(n->o.stage).bytes > 0 && disk_takes_writes(node_disk(n)) &&
           !stage_tables(n->o.stage)->is_stalled;
}

static void timeout(struct node *n)
{
    struct long_write *w = long_write_of(n);
    uint64_t cpu_ms;

    if (n->now_ms < deadline_ms(n))
        return;
    w->sampled_ms = n->now_ms;
    cpu_ms = n->o.apply_cpu_ms(n->o.ctx);
    if (!is_applying(n) || cpu_ms < w->cpu_ms + PROGRESS_CPU_MS)
        return;
    w->progress_ms = n->now_ms;
    w->cpu_ms = cpu_ms;
}

const struct node_part node_long_write_part = {
    .bytes = sizeof(struct long_write),
    .turn = turn,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
};
