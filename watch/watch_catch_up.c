/* Old revisions to the watchers that are behind: clients take turns by the bytes that they cost, and
 * the streams of a connection and the watchers of a stream one by one.
 *
 * A turn gathers one response: up to 1000 of the watcher's revisions, however many slices of
 * history they are spread over, because where responses end is something clients see. It goes on
 * from one watch_hub_step() to the next, and ends early when the response, or what was read for it,
 * gets too large. How large depends on how many are behind: one watcher gets what its client takes
 * (WATCH_RESPONSE_BYTES), a thousand share the memory. A revision is never cut. What was gathered
 * counts as delivered only once it is sent, so a turn can be given up at any time. */
#include "watch/watch_private.h"

#include "base/failpoint.h"
#include "base/mutant.h"

enum {
    RESPONSE_REVS_MAX = 1000, /* docs/etcd/behaviour.md 2.4 */
    RESPONSE_SHARE_MIN = 64,  /* a response may have such a part of it, whoever else is behind */
    /* a turn reads at most that many times what a response may hold */
    READ_PER_RESPONSE = 4,
    TURN_COST = 256,              /* bytes that the handling of one slice counts for */
    STEP_BYTES_MAX = 1024 * 1024, /* loaded for one slice before the turn pauses */
    RETRY_MS = 100,
};

static size_t response_bytes_max(const struct watch_hub *h)
{
    size_t others = h->behind_count < RESPONSE_SHARE_MIN ? h->behind_count : RESPONSE_SHARE_MIN - 1;

    return h->o.catch_up_bytes / (others + 1);
}

/* The first watcher of the first ready stream that can take something. Both go to the end of their
 * queues. */
static void turn_begin(struct watch_hub *h)
{
    struct watch_stream *s = LIST_ENTRY(fair_queue_first(&h->ready), struct watch_stream, in_ready);
    struct watcher *w = LIST_ENTRY(s->behind.next, struct watcher, place);

    if (s->sink.full(s->sink.ctx)) {
        watch_stream_block(s);
        return;
    }
    list_remove(&s->in_ready);
    fair_queue_add(&h->ready, s->client, &s->in_ready);
    if (w->next_rev < h->o.source.compact_rev(h->o.source.ctx)) {
        watcher_go_compacted(w);
        return;
    }
    list_remove(&w->place);
    list_add_tail(&s->behind, &w->place);
    watch_frames_clear(&h->turn.frames);
    h->turn.watcher = w;
    h->turn.rev = w->next_rev;
    h->turn.last_rev = 0;
    h->turn.revs = h->turn.read_bytes = 0;
}

/* Clients resume after the header's revision, so it claims no event that is still to come. Only a response with the
 * maximum of revisions has the store's revision, as in etcd. */
static int64_t header_revision(const struct watch_hub *h)
{
    if (h->turn.rev > h->rev)
        return h->turn.rev - 1;
    return h->turn.revs == RESPONSE_REVS_MAX ? h->o.source.revision(h->o.source.ctx) : h->turn.last_rev;
}

/* Sends what was gathered, so that `w` has had everything below turn.rev. If the sink refuses it, the turn is given up. */
static void turn_end(struct watch_hub *h)
{
    struct watcher *w = h->turn.watcher;

    h->turn.watcher = NULL;
    if (h->turn.frames.count > 0 && !watch_stream_takes(w->stream, &h->turn.frames)) {
        watch_stream_block(w->stream);
        if (MUTANT(WATCH_REFUSED_LOST))
            watcher_move_on(w, h->turn.last_rev);
        return;
    }
    if (h->turn.frames.count > 0)
        watch_events_send(w, &h->turn.frames, header_revision(h));
    watcher_move_on(w, h->turn.rev);
    if (w->next_rev > h->rev)
        watcher_go_live(w);
}

/* A failed read is tried again later; what is gone ends the watcher. */
static void turn_fail(struct watch_hub *h, err_t err, uint64_t now_ms)
{
    struct watcher *w = h->turn.watcher;

    if (h->turn.frames.count > 0) {
        turn_end(h); /* what there is was read before; the next turn fails at once */
        return;
    }
    watcher_move_on(w, h->turn.rev);
    h->turn.watcher = NULL;
    if (err == ERR_COMPACTED && w->next_rev < h->o.source.compact_rev(h->o.source.ctx))
        watcher_go_compacted(w);
    else
        h->retry_ms = now_ms + RETRY_MS;
}

static bool turn_has_enough(const struct watch_hub *h)
{
    return h->turn.revs == RESPONSE_REVS_MAX || (h->turn.revs > 0 && h->turn.frames.bytes.len >= response_bytes_max(h));
}

/* Whether the next revision, which begins at the watcher's `i`th event of the slice, has to wait
 * for the next response. */
static bool would_overflow(const struct watch_hub *h, const struct watch_slice *s, size_t i, size_t count)
{
    const struct watch_frames *f = &h->turn.frames;
    int64_t rev = s->events[h->selected[i]].rev;
    size_t bytes = f->bytes.len;

    if (h->turn.watcher->fragment)
        return false; /* cut when it is sent */
    for (; i < count && s->events[h->selected[i]].rev == rev; i++)
        bytes += watch_frame_bytes(&s->events[h->selected[i]], h->turn.watcher->prev_kv);
    return f->count > 0 && bytes >= WATCH_RESPONSE_BYTES;
}

/* Loads the revision that begins at the watcher's `i`th event of the slice. */
static err_t load_revision(struct watch_hub *h, struct watch_slice *s, size_t i, size_t count, size_t *cost)
{
    const bool want_prev = h->turn.watcher->prev_kv;
    const int64_t rev = s->events[h->selected[i]].rev;
    err_t err = OK;

    for (; err == OK && s->batch == NULL && i < count && s->events[h->selected[i]].rev == rev; i++) {
        const struct watch_event *e = &s->events[h->selected[i]];

        if (e->body.len == 0 || (want_prev && !watch_event_has_prev(e)))
            err = watch_history_load(h, s, want_prev, h->selected + i, count - i, cost);
    }
    return err;
}

/* Adds the watcher's events of one slice, or some of them; turn.rev is where to go on. *ends: the response is complete. */
static err_t turn_gather(struct watch_hub *h, struct watch_slice *s, size_t *cost, bool *ends)
{
    const size_t count = watch_slice_select(h, s, h->turn.watcher, h->turn.rev), pause_at = *cost + STEP_BYTES_MAX;

    for (size_t i = 0; i < count; i++) {
        const struct watch_event *e = &s->events[h->selected[i]];
        if (e->rev != h->turn.last_rev) {
            err_t err;

            h->turn.rev = e->rev;
            *ends = turn_has_enough(h);
            if (*ends || *cost >= pause_at)
                return OK;
            err = load_revision(h, s, i, count, cost);
            *ends = err == OK && would_overflow(h, s, i, count);
            if (*ends || err != OK)
                return err;
            h->turn.last_rev = e->rev;
            h->turn.revs++;
        }
        watch_frames_add(&h->turn.frames, e, h->turn.watcher->prev_kv);
    }
    h->turn.rev = s->last_rev + 1;
    h->turn.read_bytes += s->covered_bytes;
    *ends = h->turn.rev > h->rev || h->turn.read_bytes >= READ_PER_RESPONSE * response_bytes_max(h);
    return OK;
}

/* One slice for the watcher whose turn it is. Returns what it cost. */
static size_t turn_step(struct watch_hub *h, uint64_t now_ms)
{
    const size_t gathered = h->turn.frames.bytes.len;
    struct watch_slice *slice = watch_tail_slice(h, h->turn.watcher, h->turn.rev);
    const struct fair_key client = h->turn.watcher->stream->client;
    size_t cost = TURN_COST;
    bool ends = false;
    err_t err = slice != NULL ? OK : watch_history_slice(h, h->turn.watcher, h->turn.rev, &slice, &cost);

    if (err == OK)
        err = turn_gather(h, slice, &cost, &ends);
    if (err != OK)
        turn_fail(h, err, now_ms);
    else if (ends)
        turn_end(h);
    cost += h->turn.frames.bytes.len - gathered;
    fair_queue_charge(&h->ready, client, cost);
    return cost;
}

bool watch_hub_step(struct watch_hub *h, uint64_t now_ms, size_t bytes_max)
{
    size_t spent = 0;

    if (now_ms < h->retry_ms)
        return false;
    h->retry_ms = 0;
    if (h->ready_count > 0)
        FAILPOINT(beforeSyncWatchers);
    if (h->turn.watcher != NULL && h->turn.watcher->stream->blocked)
        h->turn.watcher = NULL; /* it cannot take the response now */
    while (h->ready_count > 0 && spent < bytes_max && h->retry_ms == 0) {
        if (h->turn.watcher == NULL)
            turn_begin(h);
        else
            spent += turn_step(h, now_ms);
    }
    watch_scratch_trim(h);
    if (h->behind_count == 0)
        watch_slices_drop(h);
    return h->ready_count > 0 && h->retry_ms == 0;
}

bool watch_hub_behind(const struct watch_hub *h)
{
    return h->ready_count > 0;
}
