/* The hub itself: its life, the states of watchers, and what leaves through a sink. watch_live.c
 * delivers new revisions, watch_catch_up.c old ones, watch_stream.c answers clients. */
#include "watch/watch_private.h"

#include <assert.h>

#include "base/mem.h"

void watch_batch_unref(struct watch_batch *b)
{
    if (b == NULL || atomic_fetch_sub_explicit(&b->refs, 1, memory_order_acq_rel) != 1)
        return;
    mem_free(b->events);
    buf_deinit(&b->storage);
    mem_free(b);
}

/* --- life ------------------------------------------------------------------------------------------------ */

/* Takes the reference to `prev_ranges`. */
static struct watch_hub *hub_new(const struct watch_hub_options *o, struct watch_prev_ranges *prev_ranges)
{
    enum { PROGRESS_DEFAULT_MS = 600000, CATCH_UP_DEFAULT_BYTES = 16 << 20 };
    struct watch_hub *h = mem_zalloc(sizeof *h);

    h->o = *o;
    h->prev_ranges = prev_ranges;
    if (h->o.progress_interval_ms == 0)
        h->o.progress_interval_ms = PROGRESS_DEFAULT_MS;
    if (h->o.catch_up_bytes == 0)
        h->o.catch_up_bytes = CATCH_UP_DEFAULT_BYTES;
    prng_init(&h->prng, o->seed);
    watch_index_init(&h->index, prng_next(&h->prng));
    list_init(&h->streams);
    list_init(&h->tail);
    list_init(&h->followers);
    h->rev = o->source.revision(o->source.ctx);
    return h;
}

struct watch_hub *watch_hub_new(const struct watch_hub_options *o)
{
    return hub_new(o, watch_prev_ranges_new(o->seed));
}

void watch_hub_free(struct watch_hub *h)
{
    if (h == NULL)
        return;
    assert(h->stream_count == 0 && list_empty(&h->followers));
    watch_slices_drop(h);
    watch_index_deinit(&h->index);
    watch_prev_ranges_unref(h->prev_ranges);
    heap_deinit(&h->ticks);
    fair_queue_deinit(&h->ready);
    for (size_t i = 0; i < ARRAY_LEN(h->frames); i++)
        watch_frames_deinit(&h->frames[i]);
    watch_frames_deinit(&h->turn.frames);
    buf_deinit(&h->control);
    mem_free(h->ids);
    mem_free(h->touched);
    mem_free(h->selected);
    mem_free(h);
}

void watch_hub_set_term(struct watch_hub *h, uint64_t raft_term)
{
    h->term = raft_term;
}

void watch_hub_set_leader(struct watch_hub *h, uint64_t leader_id)
{
    h->leader_id = leader_id;
}

static int own_demand(const struct watch_hub *h)
{
    if (h->live_count + h->behind_count == 0)
        return WATCH_NOTHING;
    return h->prev_count == 0 ? WATCH_EVENTS : WATCH_EVENTS_WITH_PREV;
}

int watch_hub_demand(const struct watch_hub *h)
{
    int demand = own_demand(h);

    LIST_EACH(it, &h->followers) {
        int theirs = __atomic_load_n(&LIST_ENTRY(it, struct watch_follower, link)->demand, __ATOMIC_RELAXED);
        demand = theirs > demand ? theirs : demand;
    }
    return demand;
}

struct watch_prev_ranges *watch_hub_prev_ranges(const struct watch_hub *h)
{
    return h->prev_ranges;
}

static void own_stats(const struct watch_hub *h, struct watch_hub_stats *out)
{
    *out = (struct watch_hub_stats){
        .streams = h->stream_count,
        .watchers = h->watcher_count,
        .slow_watchers = h->behind_count,
        .pending_events = h->behind_count * (uint64_t)(h->rev + 1) - h->behind_rev_sum,
        .events_sent = h->events_sent,
    };
}

void watch_hub_stats(const struct watch_hub *h, struct watch_hub_stats *out)
{
    own_stats(h, out);
    LIST_EACH(it, &h->followers) {
        const struct watch_hub_stats *theirs = &LIST_ENTRY(it, struct watch_follower, link)->stats;
        out->streams += __atomic_load_n(&theirs->streams, __ATOMIC_RELAXED);
        out->watchers += __atomic_load_n(&theirs->watchers, __ATOMIC_RELAXED);
        out->slow_watchers += __atomic_load_n(&theirs->slow_watchers, __ATOMIC_RELAXED);
        out->pending_events += __atomic_load_n(&theirs->pending_events, __ATOMIC_RELAXED);
        out->events_sent += __atomic_load_n(&theirs->events_sent, __ATOMIC_RELAXED);
    }
}

/* --- followers -------------------------------------------------------------------------------------------- */

struct watch_hub *watch_hub_new_beside(struct watch_hub *h, const struct watch_source *source, struct watch_follower *f)
{
    struct watch_hub_options o = h->o;

    o.source = *source;
    o.seed = prng_next(&h->prng);
    list_add_tail(&h->followers, &f->link);
    return hub_new(&o, watch_prev_ranges_ref(h->prev_ranges));
}

void watch_follower_end(struct watch_follower *f)
{
    list_remove(&f->link);
}

void watch_follower_note(struct watch_follower *f, const struct watch_hub *own)
{
    struct watch_hub_stats stats;

    own_stats(own, &stats);
    __atomic_store_n(&f->demand, own_demand(own), __ATOMIC_RELAXED);
    __atomic_store_n(&f->stats.streams, stats.streams, __ATOMIC_RELAXED);
    __atomic_store_n(&f->stats.watchers, stats.watchers, __ATOMIC_RELAXED);
    __atomic_store_n(&f->stats.slow_watchers, stats.slow_watchers, __ATOMIC_RELAXED);
    __atomic_store_n(&f->stats.pending_events, stats.pending_events, __ATOMIC_RELAXED);
    __atomic_store_n(&f->stats.events_sent, stats.events_sent, __ATOMIC_RELAXED);
}

/* --- states ---------------------------------------------------------------------------------------------- */

void watch_stream_refresh(struct watch_stream *s)
{
    bool ready = !s->blocked && !list_empty(&s->behind), is_in = !list_empty(&s->in_ready);

    if (ready && !is_in) {
        fair_queue_add(&s->hub->ready, s->client, &s->in_ready);
        s->hub->ready_count++;
    } else if (!ready && is_in) {
        list_remove(&s->in_ready);
        s->hub->ready_count--;
    }
}

void watch_stream_block(struct watch_stream *s)
{
    s->blocked = true;
    watch_stream_refresh(s);
}

/* Leaves the list of its state; the caller sets the next state. */
static void leave_state(struct watcher *w)
{
    list_remove(&w->place);
    if (w->state == WATCHER_LIVE) {
        w->stream->live_count--;
        w->stream->hub->live_count--;
    } else if (w->state == WATCHER_BEHIND) {
        w->stream->hub->behind_count--;
        w->stream->hub->behind_rev_sum -= (uint64_t)w->next_rev;
        watch_stream_refresh(w->stream);
    }
}

void watcher_go_live(struct watcher *w)
{
    leave_state(w);
    w->state = WATCHER_LIVE;
    list_add_tail(&w->range->live, &w->place);
    w->stream->live_count++;
    w->stream->hub->live_count++;
}

void watcher_go_behind(struct watcher *w, int64_t next_rev)
{
    leave_state(w);
    w->state = WATCHER_BEHIND;
    w->next_rev = next_rev;
    w->future = w->wide = false;
    w->changes_per_rev = 0;
    list_add_tail(&w->stream->behind, &w->place);
    w->stream->hub->behind_count++;
    w->stream->hub->behind_rev_sum += (uint64_t)next_rev;
    watch_stream_refresh(w->stream);
}

void watcher_move_on(struct watcher *w, int64_t next_rev)
{
    w->stream->hub->behind_rev_sum += (uint64_t)next_rev - (uint64_t)w->next_rev;
    w->next_rev = next_rev;
}

void watcher_go_compacted(struct watcher *w)
{
    struct watch_hub *h = w->stream->hub;
    const int64_t compact_rev = h->o.source.compact_rev(h->o.source.ctx);

    leave_state(w);
    w->state = WATCHER_COMPACTED;
    w->future = false;
    h->prev_count -= w->prev_kv;
    /* A watcher that is far ahead also ends in a store that was never compacted, and clients need a revision. */
    watch_control(w->stream, 0,
                  &(struct watch_control){
                      .watch_id = w->id, .canceled = true, .compact_revision = compact_rev > 0 ? compact_rev : 1});
}

/* --- sending --------------------------------------------------------------------------------------------- */

struct wire_header watch_header(const struct watch_hub *h, int64_t revision)
{
    return (struct wire_header){h->o.cluster_id, h->o.member_id, revision, h->term, h->leader_id};
}

void watch_control(struct watch_stream *s, int64_t header_rev, const struct watch_control *c)
{
    struct wire_header header = watch_header(s->hub, header_rev);

    watch_control_send(&s->hub->control, &header, c, &s->sink);
}

bool watch_stream_takes(const struct watch_stream *s, const struct watch_frames *f)
{
    assert(f->count > 0);
    return s->sink.takes == NULL ||
           s->sink.takes(s->sink.ctx, bytes_of(f->bytes.data + WATCH_GAP, f->bytes.len - WATCH_GAP));
}

bool watch_events_send(struct watcher *w, struct watch_frames *f, int64_t header_rev)
{
    struct watch_hub *h = w->stream->hub;
    struct wire_header header = watch_header(h, header_rev);
    size_t part = h->o.fragment_bytes < WATCH_RESPONSE_BYTES ? h->o.fragment_bytes : WATCH_RESPONSE_BYTES;

    h->events_sent += f->count;
    w->sent = true;
    w->future = false;
    return watch_frames_send(f, &header, w->id, w->fragment ? part : 0, &w->stream->sink);
}

void watch_scratch_trim(struct watch_hub *h)
{
    enum { KEEP_BYTES = 1024 * 1024 };

    for (size_t i = 0; i < ARRAY_LEN(h->frames); i++) {
        if (h->frames[i].bytes.cap > KEEP_BYTES)
            watch_frames_deinit(&h->frames[i]);
    }
    if (h->turn.watcher == NULL && h->turn.frames.bytes.cap > KEEP_BYTES)
        watch_frames_deinit(&h->turn.frames);
    if (h->selected_cap > KEEP_BYTES / sizeof *h->selected) {
        mem_free(h->selected);
        h->selected = NULL;
        h->selected_cap = 0;
    }
}

/* --- check ----------------------------------------------------------------------------------------------- */

struct counted {
    size_t watchers, live, behind, prev;
    uint64_t behind_rev_sum;
};

static void check_watcher(const struct watch_hub *h, const struct watcher *w, struct counted *sum)
{
    sum->watchers++;
    sum->live += w->state == WATCHER_LIVE;
    sum->behind += w->state == WATCHER_BEHIND;
    sum->behind_rev_sum += w->state == WATCHER_BEHIND ? (uint64_t)w->next_rev : 0;
    sum->prev += w->state != WATCHER_COMPACTED && w->prev_kv;
    assert(!w->touched);
    assert((w->state == WATCHER_COMPACTED) == list_empty(&w->place));
    if (w->state == WATCHER_BEHIND)
        assert(w->next_rev <= h->rev);
    if (w->future)
        assert(w->state == WATCHER_LIVE);
}

void watch_hub_check(const struct watch_hub *h)
{
    struct counted sum = {0};
    size_t streams = 0, ready = 0;

    LIST_EACH(it, &h->streams) {
        const struct watch_stream *s = LIST_ENTRY(it, struct watch_stream, in_hub);
        struct counted before = sum;
        streams++;
        ready += !list_empty(&s->in_ready);
        LIST_EACH(at, &s->watchers)
            check_watcher(h, LIST_ENTRY(at, struct watcher, in_stream), &sum);
        assert(sum.watchers - before.watchers == s->watcher_count);
        assert(sum.live - before.live == s->live_count);
        assert((sum.behind > before.behind) == !list_empty(&s->behind));
        assert((!s->blocked && !list_empty(&s->behind)) == !list_empty(&s->in_ready));
    }
    assert(streams == h->stream_count && ready == h->ready_count);
    assert(sum.watchers == h->watcher_count);
    assert(sum.live == h->live_count && sum.behind == h->behind_count && sum.prev == h->prev_count);
    assert(sum.behind_rev_sum == h->behind_rev_sum);
    if (h->turn.watcher != NULL)
        assert(h->turn.watcher->state == WATCHER_BEHIND && h->turn.watcher->next_rev <= h->turn.rev);
    if (sum.behind == 0)
        assert(h->tail_count == 0 && h->read_count == 0);
    watch_index_check(&h->index);
}
