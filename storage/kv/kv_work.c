#include "storage/kv/kv_work.h"

#include <stdatomic.h>

static _Thread_local bool prefetching;

static void add(_Atomic uint64_t *sum, uint64_t n)
{
    if (n > 0)
        atomic_fetch_add_explicit(sum, n, memory_order_relaxed);
}

void kv_work_add(struct kv_work *w, struct kv_cost cost)
{
    if (prefetching) {
        add(&w->prefetched_records, cost.records);
        return;
    }
    add(&w->rows, cost.rows);
    add(&w->records, cost.records);
    add(&w->fallbacks, cost.fallbacks);
    add(&w->block_bytes, cost.block_bytes);
}

void kv_work_set_prefetching(bool on)
{
    prefetching = on;
}
