/* Slices: where a watcher that is behind reads from.
 *
 * The tail holds the batches of the last revisions, so that a slightly slow watcher costs no
 * reading; the cache holds the last few stretches that were read from history, so that a thousand
 * watchers that come back at about the same revision share one scan. Both are bounded, and dropped
 * when nobody is behind.
 *
 * A stretch is cut by size, at a multiple of SLICE_STEP when that is not far: so watchers that
 * start a little apart soon read the same stretches. */
#include "watch/watch_private.h"

#include <assert.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"

enum {
    SLICE_STEP = 64,               /* revisions */
    SLICE_BYTES_SOFT = 128 * 1024, /* cut at the next multiple of SLICE_STEP ... */
    SLICE_BYTES_HARD = 512 * 1024, /* ... or at any revision, */
    SLICE_SHARE = 8,               /* or when it is such a part of what responses may have */
    READ_SLICES_MAX = 16,
    TAIL_SHARE = 4, /* of what responses may have */
    TAIL_BATCHES_MAX = 256,
    TAIL_REVS_MAX = 1000,
    SORT_COUNT_MIN = 16, /* events; below, looking at all of them is cheaper */
};

void watch_slice_free(struct watch_slice *s)
{
    list_remove(&s->link);
    if (s->batch != NULL)
        watch_batch_unref(s->batch);
    mem_free(s->own);
    mem_free(s->by_key);
    arena_deinit(&s->arena);
    mem_free(s);
}

/* --- finding a watcher's events ----------------------------------------------------------------------------- */

static int by_key_cmp(const void *a, const void *b, void *ctx)
{
    const struct watch_event *events = ctx;
    uint32_t i = *(const uint32_t *)a, k = *(const uint32_t *)b;
    int c = bytes_cmp(events[i].key, events[k].key);

    return c != 0 ? c : (i > k) - (i < k);
}

static int number_cmp(const void *a, const void *b)
{
    uint32_t i = *(const uint32_t *)a, k = *(const uint32_t *)b;

    return (i > k) - (i < k);
}

/* Sorting pays from the second search on. */
static void sort_if_it_pays(struct watch_slice *s)
{
    if (s->by_key != NULL || s->count < SORT_COUNT_MIN || s->searches++ == 0)
        return;
    s->by_key = mem_realloc_array(NULL, s->count, sizeof *s->by_key);
    for (uint32_t i = 0; i < s->count; i++)
        s->by_key[i] = i;
    qsort_r(s->by_key, s->count, sizeof *s->by_key, by_key_cmp, (void *)(uintptr_t)s->events);
}

/* The first place in by_key whose event is behind all keys below `begin`. */
static size_t seek_key(const struct watch_slice *s, struct bytes begin)
{
    size_t low = 0, high = s->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_cmp(s->events[s->by_key[middle]].key, begin) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static size_t first_at(const struct watch_slice *s, int64_t rev)
{
    size_t low = 0, high = s->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (s->events[middle].rev < rev)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool wants(const struct watcher *w, const struct watch_event *e)
{
    if (MUTANT(WATCH_UNFILTERED))
        return true;
    return !(e->is_delete ? w->no_delete : w->no_put);
}

static size_t select_by_key(struct watch_hub *h, const struct watch_slice *s, const struct watcher *w, size_t first)
{
    size_t count = 0;

    for (size_t at = seek_key(s, watch_range_begin(w->range)); at < s->count; at++) {
        uint32_t i = s->by_key[at];
        if (!watch_range_holds(w->range, s->events[i].key))
            break;
        if (i >= first && wants(w, &s->events[i]))
            h->selected[count++] = i;
    }
    qsort(h->selected, count, sizeof *h->selected, number_cmp);
    return count;
}

/* Whether so many of the slice's keys are in the range that sorting them back costs more than
 * looking at all. */
static bool holds_many(const struct watch_slice *s, const struct watch_range *r)
{
    size_t at = seek_key(s, watch_range_begin(r)) + s->count / 8;

    return at < s->count && watch_range_holds(r, s->events[s->by_key[at]].key);
}

size_t watch_slice_select(struct watch_hub *h, struct watch_slice *s, const struct watcher *w, int64_t rev)
{
    size_t first = first_at(s, rev), count = 0;

    if (s->count > h->selected_cap) {
        h->selected_cap = s->count;
        h->selected = mem_realloc_array(h->selected, h->selected_cap, sizeof *h->selected);
    }
    sort_if_it_pays(s);
    if (s->by_key != NULL && !holds_many(s, w->range))
        return select_by_key(h, s, w, first);
    for (size_t i = first; i < s->count; i++) {
        if (wants(w, &s->events[i]) && watch_range_holds(w->range, s->events[i].key))
            h->selected[count++] = (uint32_t)i;
    }
    return count;
}

/* --- the tail ------------------------------------------------------------------------------------------------ */

static struct watch_slice *oldest(struct list *slices)
{
    return LIST_ENTRY(slices->next, struct watch_slice, link);
}

static void tail_drop_oldest(struct watch_hub *h)
{
    struct watch_slice *s = oldest(&h->tail);

    h->tail_bytes -= s->bytes;
    h->tail_count--;
    watch_slice_free(s);
}

void watch_tail_keep(struct watch_hub *h, struct watch_batch *batch)
{
    struct watch_slice *s = mem_zalloc(sizeof *s);

    atomic_fetch_add_explicit(&batch->refs, 1, memory_order_relaxed);
    s->batch = batch;
    s->first_rev = batch->first_rev;
    s->last_rev = batch->last_rev;
    s->events = batch->events;
    s->count = batch->count;
    s->bytes = sizeof *s + batch->storage.cap + batch->count * (sizeof *batch->events + sizeof *s->by_key);
    s->prevs = true;
    for (size_t i = 0; i < batch->count; i++)
        s->prevs = s->prevs && watch_event_has_prev(&batch->events[i]);
    list_add_tail(&h->tail, &s->link);
    h->tail_bytes += s->bytes;
    h->tail_count++;
    while (h->tail_count > 0 && (h->tail_bytes > h->o.catch_up_bytes / TAIL_SHARE || h->tail_count > TAIL_BATCHES_MAX ||
                                 batch->last_rev - oldest(&h->tail)->last_rev >= TAIL_REVS_MAX))
        tail_drop_oldest(h);
}

void watch_slices_drop(struct watch_hub *h)
{
    while (h->tail_count > 0)
        tail_drop_oldest(h);
    for (; h->read_count > 0; h->read_count--)
        watch_slice_free(oldest(&h->read));
}

/* --- history ------------------------------------------------------------------------------------------------- */

static bool slice_is_full(const struct watch_slice *s, int64_t next_rev)
{
    int64_t last = s->count == 0 ? next_rev : s->events[s->count - 1].rev;

    if (last == next_rev)
        return false; /* a revision is never cut */
    return s->bytes >= s->bytes_max || (s->bytes >= SLICE_BYTES_SOFT && last / SLICE_STEP != next_rev / SLICE_STEP);
}

static bool slice_add(void *ctx, const struct watch_event *e)
{
    struct watch_slice *s = ctx;
    struct watch_event *copy;

    if (slice_is_full(s, e->rev)) {
        s->last_rev = e->rev - 1;
        return false;
    }
    if (s->count == s->own_cap) {
        s->own_cap = s->own_cap == 0 ? 64 : s->own_cap * 2;
        s->events = s->own = mem_realloc_array(s->own, s->own_cap, sizeof *s->own);
    }
    copy = &s->own[s->count++];
    *copy = *e;
    copy->key = arena_copy(&s->arena, e->key);
    copy->body = arena_copy(&s->arena, e->body);
    copy->prev = arena_copy(&s->arena, e->prev);
    s->bytes += sizeof *copy + e->key.len + e->body.len + e->prev.len;
    return true;
}

static err_t slice_read(struct watch_hub *h, int64_t from, bool want_prev, struct watch_slice **out)
{
    struct watch_slice *s = mem_zalloc(sizeof *s);
    err_t err;

    list_init(&s->link);
    s->first_rev = from;
    s->last_rev = h->rev;
    s->prevs = want_prev;
    s->bytes_max = min_size(SLICE_BYTES_HARD, h->o.catch_up_bytes / SLICE_SHARE);
    err = h->o.source.history(h->o.source.ctx, s->first_rev, s->last_rev, want_prev, slice_add, s);
    if (err != OK) {
        watch_slice_free(s);
        return err;
    }
    *out = s;
    return OK;
}

static bool serves(const struct watch_slice *s, int64_t rev, bool want_prev)
{
    return s->first_rev <= rev && rev <= s->last_rev && (s->prevs || !want_prev);
}

err_t watch_slice_for(struct watch_hub *h, int64_t rev, bool want_prev, struct watch_slice **out, size_t *cost)
{
    struct watch_slice *s;
    err_t err;

    *cost = 0;
    LIST_EACH(it, &h->tail) {
        s = LIST_ENTRY(it, struct watch_slice, link);
        if (serves(s, rev, want_prev)) {
            *out = s;
            return OK;
        }
    }
    LIST_EACH(it, &h->read) {
        s = LIST_ENTRY(it, struct watch_slice, link);
        if (serves(s, rev, want_prev)) {
            list_remove(&s->link);
            list_add_tail(&h->read, &s->link);
            *out = s;
            return OK;
        }
    }
    err = slice_read(h, rev, want_prev, &s);
    if (err != OK)
        return err;
    if (h->read_count == READ_SLICES_MAX)
        watch_slice_free(oldest(&h->read));
    else
        h->read_count++;
    list_add_tail(&h->read, &s->link);
    *cost = s->bytes;
    *out = s;
    return OK;
}
