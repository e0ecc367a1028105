#include "storage/kv/kv_gaps.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/mem.h"
#include "base/min.h"

enum {
    GAPS_MAX = 1024,
    BOUND_BYTES_MAX = 512, /* a gap between longer keys is not kept */
    /* The newest created keys tell whether a gap that a scan found is still one. A scan of 50,000 tombstones takes about as
     * long as creating this many keys. */
    CREATED_MAX = 512,
    CREATED_KEY_BYTES = 55, /* a longer key is represented by its prefix */
};

struct gap {
    struct kv_gap is; /* borrows from `bounds` */
    uint64_t used;
    uint8_t bounds[];
};

struct created {
    int64_t rev;
    uint8_t len;
    uint8_t key[CREATED_KEY_BYTES];
};

struct kv_gaps {
    pthread_mutex_t lock;
    atomic_size_t count; /* read without the lock by scans of a store that has none */
    struct gap *gaps[GAPS_MAX];
    uint64_t clock;
    uint64_t created_count;
    struct created created[CREATED_MAX]; /* a ring */
};

struct kv_gaps *kv_gaps_new(void)
{
    struct kv_gaps *g = mem_zalloc(sizeof *g);

    pthread_mutex_init(&g->lock, NULL);
    return g;
}

void kv_gaps_free(struct kv_gaps *g)
{
    if (g == NULL)
        return;
    for (size_t i = 0; i < g->count; i++)
        mem_free(g->gaps[i]);
    pthread_mutex_destroy(&g->lock);
    mem_free(g);
}

/* --- the sorted array, under the lock ---------------------------------------------------------------------- */

static size_t first_ending_after(const struct kv_gaps *g, struct bytes key)
{
    size_t low = 0, high = g->count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (bytes_cmp(g->gaps[middle]->is.to, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct gap *take_at(struct kv_gaps *g, size_t at)
{
    struct gap *taken = g->gaps[at];

    memmove(g->gaps + at, g->gaps + at + 1, (--g->count - at) * sizeof(struct gap *));
    return taken;
}

static void evict_oldest(struct kv_gaps *g)
{
    size_t oldest = 0;

    for (size_t i = 1; i < g->count; i++)
        if (g->gaps[i]->used < g->gaps[oldest]->used)
            oldest = i;
    mem_free(take_at(g, oldest));
}

/* It overlaps no other. */
static void insert(struct kv_gaps *g, struct kv_gap is, uint64_t used)
{
    struct gap *gap;
    size_t at;

    if (bytes_cmp(is.from, is.to) >= 0 || is.from.len > BOUND_BYTES_MAX || is.to.len > BOUND_BYTES_MAX)
        return;
    if (g->count == GAPS_MAX)
        evict_oldest(g);
    gap = mem_alloc(sizeof *gap + is.from.len + is.to.len);
    memcpy(gap->bounds, is.from.data, is.from.len);
    memcpy(gap->bounds + is.from.len, is.to.data, is.to.len);
    gap->is =
        (struct kv_gap){bytes_of(gap->bounds, is.from.len), bytes_of(gap->bounds + is.from.len, is.to.len), is.since};
    gap->used = used;
    at = first_ending_after(g, is.from);
    memmove(g->gaps + at + 1, g->gaps + at, (g->count++ - at) * sizeof(struct gap *));
    g->gaps[at] = gap;
}

/* Removes [from, to) from the gaps that overlap it. */
static void cut_out(struct kv_gaps *g, struct bytes from, struct bytes to)
{
    size_t at;

    while ((at = first_ending_after(g, from)) < g->count && bytes_cmp(g->gaps[at]->is.from, to) < 0) {
        struct gap *old = take_at(g, at);

        insert(g, (struct kv_gap){old->is.from, from, old->is.since}, old->used);
        insert(g, (struct kv_gap){to, old->is.to, old->is.since}, old->used);
        mem_free(old);
    }
}

static struct gap *gap_of(const struct kv_gaps *g, struct bytes key)
{
    const size_t at = first_ending_after(g, key);

    return at < g->count && bytes_cmp(g->gaps[at]->is.from, key) <= 0 ? g->gaps[at] : NULL;
}

/* --- created keys ------------------------------------------------------------------------------------------ */

void kv_gaps_created(struct kv_gaps *g, struct bytes key, int64_t rev)
{
    struct created *c;

    pthread_mutex_lock(&g->lock);
    c = &g->created[g->created_count++ % CREATED_MAX];
    c->rev = rev;
    c->len = (uint8_t)min_size(key.len, CREATED_KEY_BYTES);
    memcpy(c->key, key.data, c->len);
    if (gap_of(g, key) != NULL) {
        struct buf behind = {0};

        buf_append_bytes(&behind, key);
        buf_append_byte(&behind, 0);
        cut_out(g, key, buf_bytes(&behind));
        buf_deinit(&behind);
    }
    pthread_mutex_unlock(&g->lock);
}

static bool may_be_in(const struct created *c, struct kv_gap gap)
{
    const struct bytes key = bytes_of(c->key, c->len);

    return bytes_cmp(key, gap.to) < 0 &&
           bytes_cmp(key, bytes_of(gap.from.data, min_size(gap.from.len, CREATED_KEY_BYTES))) >= 0;
}

static bool may_have_new_key(const struct kv_gaps *g, struct kv_gap gap, int64_t seen)
{
    for (uint64_t back = 1; back <= min_u64(g->created_count, CREATED_MAX); back++) {
        const struct created *c = &g->created[(g->created_count - back) % CREATED_MAX];

        if (c->rev <= seen)
            return false;
        if (may_be_in(c, gap))
            return true;
    }
    return g->created_count > CREATED_MAX;
}

/* --- scans ------------------------------------------------------------------------------------------------- */

void kv_gaps_add(struct kv_gaps *g, struct kv_gap gap, int64_t seen)
{
    pthread_mutex_lock(&g->lock);
    if (!may_have_new_key(g, gap, seen)) {
        cut_out(g, gap.from, gap.to);
        insert(g, gap, ++g->clock);
    }
    pthread_mutex_unlock(&g->lock);
}

bool kv_gaps_find(struct kv_gaps *g, struct bytes key, int64_t rev, struct buf *to, int64_t *since)
{
    struct gap *gap;
    bool found;

    if (atomic_load_explicit(&g->count, memory_order_relaxed) == 0)
        return false;
    pthread_mutex_lock(&g->lock);
    gap = gap_of(g, key);
    found = gap != NULL && gap->is.since <= rev;
    if (found) {
        gap->used = ++g->clock;
        buf_clear(to);
        buf_append_bytes(to, gap->is.to);
        *since = gap->is.since;
    }
    pthread_mutex_unlock(&g->lock);
    return found;
}
