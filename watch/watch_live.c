/* New revisions to the watchers that are up to date.
 *
 * One revision at a time, because a client sees one response per revision. The index says which
 * watchers any of its events concerns; the response's bytes are framed once and sent to all of
 * them, or once per range when a revision has several events and watchers want different ones. */
#include "watch/watch_private.h"

#include <assert.h>

#include "base/mem.h"
#include "base/mutant.h"

static void touch_range(void *ctx, struct watch_range *r)
{
    struct watch_hub *h = ctx;

    LIST_EACH(it, &r->live) {
        struct watcher *w = LIST_ENTRY(it, struct watcher, place);
        if (w->touched)
            continue;
        if (h->touched_count == h->touched_cap) {
            h->touched_cap = h->touched_cap == 0 ? 64 : h->touched_cap * 2;
            h->touched = mem_realloc_array(h->touched, h->touched_cap, sizeof(struct watcher *));
        }
        w->touched = true;
        h->touched[h->touched_count++] = w;
    }
}

/* What the frames were made of: equal for the next watcher means that they can be sent again. */
struct framed {
    bool valid;
    size_t count;
    const struct watch_range *range;
    bool no_put, no_delete;
};

static bool can_resend(const struct framed *last, const struct watcher *w, const struct watch_slice *s)
{
    if (!last->valid)
        return false;
    return s->count == 1 || (last->range == w->range && last->no_put == w->no_put && last->no_delete == w->no_delete);
}

static bool wants_one(const struct watcher *w, const struct watch_event *e)
{
    return !(e->is_delete ? w->no_delete : w->no_put);
}

/* Makes w's frames of this revision, unless they are those of the watcher before. False: nothing
 * for it, or it went behind. */
static bool frame(struct watch_hub *h, struct watch_slice *s, struct watcher *w, struct framed *last)
{
    struct watch_frames *f = &h->frames[w->prev_kv];
    size_t count;

    if (s->count == 1 && !wants_one(w, &s->events[0]))
        return false;
    if (can_resend(last, w, s))
        return last->count > 0;
    count = watch_slice_select(h, s, w, s->first_rev);
    if (w->prev_kv && !watch_selected_have_prevs(h, s, count)) {
        watcher_go_behind(w, s->last_rev); /* history has the previous values */
        return false;
    }
    watch_frames_clear(f);
    for (size_t i = 0; i < count; i++)
        watch_frames_add(f, &s->events[h->selected[i]], w->prev_kv);
    *last = (struct framed){true, count, w->range, w->no_put, w->no_delete};
    return count > 0;
}

static void deliver(struct watch_hub *h, struct watch_slice *s)
{
    struct framed last[2] = {0};

    h->touched_count = 0;
    for (size_t i = 0; i < s->count; i++)
        watch_index_find(&h->index, s->events[i].key, touch_range, h);
    for (size_t i = 0; i < h->touched_count; i++) {
        struct watcher *w = h->touched[i];
        w->touched = false;
        if ((w->next_rev > s->last_rev && !MUTANT(WATCH_TWICE)) || !frame(h, s, w, &last[w->prev_kv]))
            continue;
        if (w->stream->sink.full(w->stream->sink.ctx) || !watch_stream_takes(w->stream, &h->frames[w->prev_kv])) {
            watch_stream_block(w->stream);
            if (!MUTANT(WATCH_FULL_LOST))
                watcher_go_behind(w, s->last_rev);
            continue;
        }
        if (!watch_events_send(w, &h->frames[w->prev_kv], s->last_rev))
            last[w->prev_kv].valid = false;
    }
}

/* The events [first, ...) of one revision; returns where the next revision begins. */
static size_t deliver_revision(struct watch_hub *h, const struct watch_batch *batch, size_t first)
{
    int64_t rev = batch->events[first].rev;
    struct watch_slice s = {.first_rev = rev, .last_rev = rev, .events = &batch->events[first]};

    for (size_t i = first; i < batch->count && batch->events[i].rev == rev; i++)
        s.count++;
    if (rev > h->rev)
        deliver(h, &s);
    mem_free(s.by_key);
    return first + s.count;
}

/* Nobody can be told of the revisions below `rev` that have not been notified: whoever wants them
 * has to read. */
static void lose_up_to(struct watch_hub *h, int64_t rev)
{
    LIST_EACH(it, &h->streams) {
        struct watch_stream *s = LIST_ENTRY(it, struct watch_stream, in_hub);
        LIST_EACH(at, &s->watchers) {
            struct watcher *w = LIST_ENTRY(at, struct watcher, in_stream);
            if (w->state == WATCHER_LIVE && w->next_rev < rev)
                watcher_go_behind(w, w->next_rev > h->rev ? w->next_rev : h->rev + 1);
        }
    }
}

static void tell_followers(const struct watch_hub *h, struct watch_batch *batch)
{
    struct watch_follower *told = NULL;

    LIST_EACH(it, &h->followers) {
        struct watch_follower *f = LIST_ENTRY(it, struct watch_follower, link);
        if (__atomic_load_n(&f->demand, __ATOMIC_RELAXED) > 0) {
            f->notify(f, batch);
            told = f;
        }
    }
    if (told != NULL && told->begin != NULL)
        told->begin(told);
}

void watch_hub_notify(struct watch_hub *h, struct watch_batch *batch)
{
    tell_followers(h, batch);
    if (batch->last_rev <= h->rev)
        return;
    if (batch->first_rev > h->rev + 1 && !MUTANT(WATCH_GAP))
        lose_up_to(h, batch->first_rev);
    for (size_t i = 0; h->live_count > 0 && i < batch->count;)
        i = deliver_revision(h, batch, i);
    h->rev = batch->last_rev;
    watch_scratch_trim(h);
    if (h->behind_count > 0)
        watch_tail_keep(h, batch);
    else
        watch_slices_drop(h);
}

void watch_hub_advance(struct watch_hub *h)
{
    int64_t rev = h->o.source.revision(h->o.source.ctx);

    if (rev <= h->rev)
        return;
    if (!MUTANT(WATCH_GAP))
        lose_up_to(h, rev + 1);
    h->rev = rev;
}
