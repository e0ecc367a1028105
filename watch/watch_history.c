/* Slices that are read from the store, and their cache.
 *
 * A watcher of few keys gets a slice of its own range, found by key. Where that would cost more than its share of a pass over
 * all changes, it uses slices of all keys, which every lagging watcher shares. Such a slice is cut by size, at a multiple of
 * SLICE_STEP when that is not far.
 *
 * A slice begins as a list of keys and revisions. Values, and previous values, are loaded only for the events that some
 * watcher gets. When the cache is full they are dropped first, least recently used first, and then whole slices. */
#include "watch/watch_private.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/min.h"

enum {
    SLICE_STEP = 64,              /* revisions */
    SLICE_EVENTS = 2048,          /* cut at the next multiple of SLICE_STEP ... */
    SLICE_BYTES_MAX = 512 * 1024, /* ... or at any revision, */
    SLICE_SHARE = 8,              /* or at this fraction of the memory for responses */
    SLICES_MAX = 1024,
    CACHE_SHARE = 2,   /* the cache's fraction of the memory for responses */
    GUESSES_SHARE = 8, /* likewise, and within the cache */
    GUESSES_BYTES_MAX = 1024 * 1024,
    CHANGES_PER_REV_MAX = 128, /* one huge revision says little about the others */
    LOAD_BYTES = 128 * 1024,
    LOAD_EVENTS_MAX = 256,
    EVENT_COST_BYTES = 256, /* finding or loading an event takes about as long as reading this much */
    BY_KEY_COST_BYTES = 64 * EVENT_COST_BYTES, /* a search by key may be long although it finds nothing */
};

/* --- the cache: an array ordered by range, then by revision ------------------------------------------------ */

/* The first position after every slice of this range that begins at or before `rev`. */
static size_t place_after(const struct watch_hub *h, const struct watch_range *range, int64_t rev)
{
    size_t low = 0, high = h->read_count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const struct watch_slice *s = h->read[middle];

        if (s->range != range ? (uintptr_t)s->range < (uintptr_t)range : s->first_rev <= rev)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct watch_slice *cached(const struct watch_hub *h, const struct watch_range *range, int64_t rev)
{
    const size_t at = place_after(h, range, rev);
    struct watch_slice *s = at == 0 ? NULL : h->read[at - 1];

    return s != NULL && s->range == range && rev <= s->last_rev ? s : NULL;
}

static void forget(struct watch_hub *h, size_t at)
{
    struct watch_slice *s = h->read[at];

    memmove(h->read + at, h->read + at + 1, (--h->read_count - at) * sizeof(struct watch_slice *));
    h->read_bytes -= s->bytes + s->loaded.bytes;
    if (s->range != NULL)
        watch_index_put(&h->index, s->range);
    watch_slice_free(s);
}

static void unload(struct watch_hub *h, struct watch_slice *s)
{
    h->read_bytes -= s->loaded.bytes;
    arena_deinit(&s->loaded);
    for (struct watch_event *e = s->own; e < s->own + s->count; e++) {
        e->body = e->prev = (struct bytes){0};
        e->has_prev = false;
    }
}

/* read_count: there is none. */
static size_t least_recently_used(const struct watch_hub *h, bool with_values)
{
    size_t found = h->read_count;

    for (size_t i = 0; i < h->read_count; i++)
        if ((!with_values || h->read[i]->loaded.bytes > 0) &&
            (found == h->read_count || h->read[i]->used < h->read[found]->used))
            found = i;
    return found;
}

static void make_room(struct watch_hub *h)
{
    while (h->read_bytes > h->o.catch_up_bytes / CACHE_SHARE) {
        const size_t at = least_recently_used(h, true);

        if (at < h->read_count)
            unload(h, h->read[at]);
        else
            forget(h, least_recently_used(h, false));
    }
    if (h->read_count == SLICES_MAX)
        forget(h, least_recently_used(h, false));
}

static void keep(struct watch_hub *h, struct watch_slice *s)
{
    const size_t at = place_after(h, s->range, s->first_rev);

    if (h->read == NULL)
        h->read = mem_realloc_array(NULL, SLICES_MAX, sizeof(struct watch_slice *));
    memmove(h->read + at + 1, h->read + at, (h->read_count++ - at) * sizeof(struct watch_slice *));
    h->read[at] = s;
    h->read_bytes += s->bytes + s->loaded.bytes;
}

void watch_history_drop(struct watch_hub *h)
{
    while (h->read_count > 0)
        forget(h, h->read_count - 1);
    mem_free(h->read);
    h->read = NULL;
    h->read_bytes -= watch_guesses_bytes(&h->guesses);
    watch_guesses_deinit(&h->guesses);
}

/* --- reading ----------------------------------------------------------------------------------------------- */

struct reading {
    struct watch_slice *slice;
    struct watch_guesses *guesses;
    size_t cap, bytes_max;
};

static bool is_full(const struct reading *r, int64_t next_rev)
{
    const struct watch_slice *s = r->slice;
    const int64_t last = s->count == 0 ? next_rev : s->events[s->count - 1].rev;

    if (s->range != NULL || last == next_rev)
        return false; /* a revision is never cut */
    return s->covered_bytes >= r->bytes_max || (s->count >= SLICE_EVENTS && last / SLICE_STEP != next_rev / SLICE_STEP);
}

static struct watch_event *add_event(void *ctx, const struct watch_event *e, size_t stored_bytes)
{
    struct reading *r = ctx;
    struct watch_slice *s = r->slice;
    struct watch_event *copy;

    if (is_full(r, e->rev)) {
        s->last_rev = e->rev - 1;
        return NULL;
    }
    if (s->count == r->cap) {
        r->cap = r->cap == 0 ? 16 : r->cap * 2;
        s->events = s->own = mem_realloc_array(s->own, r->cap, sizeof *s->own);
    }
    copy = &s->own[s->count++];
    *copy = *e;
    copy->key = arena_copy(&s->keys, e->key);
    watch_guesses_pass(r->guesses, copy);
    s->covered_bytes += sizeof *copy + e->key.len + stored_bytes;
    return copy;
}

static int event_cmp(const void *left, const void *right)
{
    const struct watch_event *a = left, *b = right;

    return a->rev != b->rev ? (a->rev < b->rev ? -1 : 1) : (a->sub > b->sub) - (a->sub < b->sub);
}

/* The watcher's share of a pass over so many revisions. */
static uint64_t share_of_changes(const struct watch_hub *h, const struct watcher *w, int64_t revs)
{
    return (uint64_t)revs * max_u64(w->changes_per_rev, 1) / h->behind_count;
}

/* Up to the next cached slice. `range` NULL: of all keys. */
static err_t read_slice(struct watch_hub *h, const struct watcher *w, struct watch_range *range, int64_t rev,
                        struct watch_slice **out)
{
    const size_t next = place_after(h, range, rev);
    void *const view = h->o.source.view(h->o.source.ctx);
    struct watch_slice *s = watch_slice_new(
        rev, next < h->read_count && h->read[next]->range == range ? h->read[next]->first_rev - 1 : h->rev);
    struct reading reading = {
        .slice = s, .guesses = &h->guesses, .bytes_max = min_size(SLICE_BYTES_MAX, h->o.catch_up_bytes / SLICE_SHARE)};
    const struct watch_read read = {rev, s->last_rev, w->range, add_event, &reading, &s->loaded};
    err_t err = ERR_STOPPED;

    s->range = range;
    if (view != NULL)
        err = range == NULL ? h->o.source.history->by_revision(view, &read)
                            : h->o.source.history->by_key(view, &read, share_of_changes(h, w, s->last_rev - rev + 1));
    if (err != OK) {
        watch_slice_free(s);
        return err;
    }
    if (range != NULL && s->count > 1)
        qsort(s->own, s->count, sizeof *s->own, event_cmp);
    if (range != NULL)
        (void)watch_index_get(&h->index, watch_range_begin(range), watch_range_end(range));
    s->bytes = sizeof *s + reading.cap * (sizeof *s->own + sizeof *s->by_key) + s->keys.bytes;
    keep(h, s);
    *out = s;
    return OK;
}

static err_t cached_or_read(struct watch_hub *h, const struct watcher *w, struct watch_range *range, int64_t rev,
                            struct watch_slice **out, size_t *cost)
{
    err_t err;

    *out = cached(h, range, rev);
    if (*out != NULL)
        return OK;
    err = read_slice(h, w, range, rev, out);
    *cost += (err == OK ? (*out)->covered_bytes + (*out)->count * EVENT_COST_BYTES : 0) +
             (range != NULL ? BY_KEY_COST_BYTES : 0);
    return err;
}

static void start_guessing(struct watch_hub *h)
{
    if (h->guesses.slots != NULL)
        return;
    watch_guesses_init(&h->guesses, min_size(GUESSES_BYTES_MAX, h->o.catch_up_bytes / GUESSES_SHARE));
    h->read_bytes += watch_guesses_bytes(&h->guesses);
}

/* The first search by key assumes one change per revision. If there are several, it gets a second try. */
static void note_changes_per_rev(struct watcher *w, const struct watch_slice *all_keys)
{
    const uint64_t mean = all_keys->count / (uint64_t)(all_keys->last_rev - all_keys->first_rev + 1);

    w->changes_per_rev = (uint8_t)min_u64(max_u64(mean, 1), CHANGES_PER_REV_MAX);
    w->wide = w->changes_per_rev == 1;
}

err_t watch_history_slice(struct watch_hub *h, struct watcher *w, int64_t rev, struct watch_slice **out, size_t *cost)
{
    err_t err = ERR_TOO_LARGE;

    if (w->prev_kv && w->changes_per_rev > 0) /* one slice of all keys was not enough */
        start_guessing(h);
    make_room(h);
    if (!w->wide)
        err = cached_or_read(h, w, w->range, rev, out, cost);
    if (err == ERR_TOO_LARGE) {
        w->wide = true;
        err = cached_or_read(h, w, NULL, rev, out, cost);
        if (err == OK && w->changes_per_rev == 0)
            note_changes_per_rev(w, *out);
    }
    if (err == OK)
        (*out)->used = ++h->read_clock;
    return err;
}

err_t watch_history_load(struct watch_hub *h, struct watch_slice *s, bool want_prev, const uint32_t *numbers,
                         size_t count, size_t *cost)
{
    const size_t before = s->loaded.bytes;
    const struct watch_load load = {s->own,    numbers,    min_size(count, LOAD_EVENTS_MAX),
                                    want_prev, &s->loaded, LOAD_BYTES};
    void *const view = h->o.source.view(h->o.source.ctx);
    const err_t err = view == NULL ? ERR_STOPPED : h->o.source.history->load(view, &load);

    h->read_bytes += s->loaded.bytes - before;
    *cost += s->loaded.bytes - before + load.count * EVENT_COST_BYTES;
    return err;
}
