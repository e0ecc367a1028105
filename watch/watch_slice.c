/* Slices: where a watcher that is behind reads from.
 *
 * The tail holds the batches of the last revisions, so that a slightly slow watcher costs no
 * reading; older revisions come from watch_history.c. Both are bounded, and dropped when nobody is
 * behind. */
#include "watch/watch_private.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/mutant.h"

enum {
    TAIL_SHARE = 4, /* of what responses may have */
    TAIL_BATCHES_MAX = 256,
    TAIL_REVS_MAX = 1000,
    SORT_COUNT_MIN = 16, /* events; below, looking at all of them is cheaper */
};

struct watch_slice *watch_slice_new(int64_t first_rev, int64_t last_rev)
{
    struct watch_slice *s = mem_zalloc(sizeof *s);

    list_init(&s->link);
    s->first_rev = first_rev;
    s->last_rev = last_rev;
    return s;
}

void watch_slice_free(struct watch_slice *s)
{
    list_remove(&s->link);
    if (s->batch != NULL)
        watch_batch_unref(s->batch);
    mem_free(s->own);
    mem_free(s->by_key);
    arena_deinit(&s->keys);
    arena_deinit(&s->loaded);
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
    if (s->by_key != NULL || s->range != NULL || s->count < SORT_COUNT_MIN || s->searches++ == 0)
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

bool watch_selected_have_prevs(const struct watch_hub *h, const struct watch_slice *s, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!watch_event_has_prev(&s->events[h->selected[i]]))
            return false;
    return true;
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
    struct watch_slice *s = watch_slice_new(batch->first_rev, batch->last_rev);

    atomic_fetch_add_explicit(&batch->refs, 1, memory_order_relaxed);
    s->batch = batch;
    s->events = batch->events;
    s->count = batch->count;
    s->bytes = sizeof *s + batch->storage.cap + batch->count * (sizeof *batch->events + sizeof *s->by_key);
    s->covered_bytes = s->bytes;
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
    watch_history_drop(h);
}

static bool lacks_prevs(struct watch_hub *h, struct watch_slice *s, const struct watcher *w, int64_t rev)
{
    return w->prev_kv && !s->prevs && !watch_selected_have_prevs(h, s, watch_slice_select(h, s, w, rev));
}

struct watch_slice *watch_tail_slice(struct watch_hub *h, const struct watcher *w, int64_t rev)
{
    LIST_EACH(it, &h->tail) {
        struct watch_slice *s = LIST_ENTRY(it, struct watch_slice, link);

        if (rev <= s->last_rev)
            return s->first_rev <= rev && !lacks_prevs(h, s, w, rev) ? s : NULL;
    }
    return NULL;
}
