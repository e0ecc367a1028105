#include "watch/watch_prev_ranges.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/buf.h"
#include "base/mem.h"

struct watch_prev_ranges {
    atomic_uint refs;
    pthread_mutex_t lock;
    struct watch_index index; /* under the lock */
};

struct watch_prev_ranges *watch_prev_ranges_new(uint64_t seed)
{
    struct watch_prev_ranges *p = mem_alloc(sizeof *p);

    atomic_init(&p->refs, 1);
    pthread_mutex_init(&p->lock, NULL);
    watch_index_init(&p->index, seed);
    return p;
}

struct watch_prev_ranges *watch_prev_ranges_ref(struct watch_prev_ranges *p)
{
    atomic_fetch_add_explicit(&p->refs, 1, memory_order_relaxed);
    return p;
}

void watch_prev_ranges_unref(struct watch_prev_ranges *p)
{
    if (p == NULL || atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) != 1)
        return;
    watch_index_deinit(&p->index);
    pthread_mutex_destroy(&p->lock);
    mem_free(p);
}

/* A single key becomes the range up to its successor, because the index keeps only ranges in order. */
struct watch_range *watch_prev_ranges_add(struct watch_prev_ranges *p, const struct watch_range *watched)
{
    const struct bytes begin = watch_range_begin(watched);
    struct bytes end = watch_range_end(watched);
    struct buf successor = {0};
    struct watch_range *added;

    if (watch_range_is_key(watched)) {
        buf_append_bytes(&successor, begin);
        buf_append_byte(&successor, 0);
        end = buf_bytes(&successor);
    }
    pthread_mutex_lock(&p->lock);
    added = watch_index_get(&p->index, begin, end);
    pthread_mutex_unlock(&p->lock);
    buf_deinit(&successor);
    return added;
}

void watch_prev_ranges_remove(struct watch_prev_ranges *p, struct watch_range *added)
{
    pthread_mutex_lock(&p->lock);
    watch_index_put(&p->index, added);
    pthread_mutex_unlock(&p->lock);
}

bool watch_prev_ranges_overlap(struct watch_prev_ranges *p, struct bytes begin, struct bytes end)
{
    bool overlaps;

    pthread_mutex_lock(&p->lock);
    overlaps = watch_index_overlaps(&p->index, begin, end);
    pthread_mutex_unlock(&p->lock);
    return overlaps;
}
