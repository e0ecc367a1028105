/* Streams and what clients ask of them (docs/etcd/behaviour.md 2.2, 2.5, 2.6). */
#include "watch/watch_private.h"

#include <assert.h>

#include "base/failpoint.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "base/period.h"

/* --- ids: a table of all watchers by (stream, id), chained ----------------------------------------------------- */

static struct watcher **id_bucket(const struct watch_hub *h, const struct watch_stream *s, int64_t id)
{
    uint64_t hash = (s->tick.tie * 0x9e3779b97f4a7c15u) ^ ((uint64_t)id * 0xd6e8feb86659fd93u);

    hash = (hash ^ hash >> 32) * 0x9e3779b97f4a7c15u;
    return &h->ids[(hash >> 32) & (h->id_bucket_count - 1)];
}

static struct watcher *find_watcher(const struct watch_stream *s, int64_t id)
{
    struct watcher *w = s->watcher_count == 0 ? NULL : *id_bucket(s->hub, s, id);

    while (w != NULL && !(w->stream == s && w->id == id))
        w = w->next_in_bucket;
    return w;
}

static void resize_ids(struct watch_hub *h, size_t count)
{
    struct watcher **old = h->ids;
    size_t old_count = h->id_bucket_count;

    h->ids = mem_zalloc(count * sizeof(struct watcher *));
    h->id_bucket_count = count;
    for (size_t i = 0; i < old_count; i++) {
        struct watcher *w = old[i];
        while (w != NULL) {
            struct watcher *next = w->next_in_bucket, **bucket = id_bucket(h, w->stream, w->id);
            w->next_in_bucket = *bucket;
            *bucket = w;
            w = next;
        }
    }
    mem_free(old);
}

static void add_id(struct watch_hub *h, struct watcher *w)
{
    enum { BUCKETS_MIN = 16 };
    struct watcher **bucket;

    if (h->watcher_count >= h->id_bucket_count)
        resize_ids(h, h->id_bucket_count == 0 ? BUCKETS_MIN : h->id_bucket_count * 2);
    else if (h->id_bucket_count > BUCKETS_MIN && h->watcher_count < h->id_bucket_count / 8)
        resize_ids(h, h->id_bucket_count / 2);
    bucket = id_bucket(h, w->stream, w->id);
    w->next_in_bucket = *bucket;
    *bucket = w;
    h->watcher_count++;
}

static void remove_id(struct watch_hub *h, struct watcher *w)
{
    struct watcher **at = id_bucket(h, w->stream, w->id);

    while (*at != w)
        at = &(*at)->next_in_bucket;
    *at = w->next_in_bucket;
    h->watcher_count--;
}

/* --- streams --------------------------------------------------------------------------------------------- */

/* As in etcd, up to a tenth later than the interval. Streams that are due at about the same time share a wakeup. */
static uint64_t next_tick_ms(const struct watch_hub *h, uint64_t now_ms)
{
    enum { SLACK_MS_MAX = 500 };
    const uint64_t slack_ms = min_u64(h->o.progress_interval_ms / 10, SLACK_MS_MAX);

    return period_next_ms(now_ms + h->o.progress_interval_ms - 1, slack_ms ?: 1);
}

struct watch_stream *watch_stream_open(struct watch_hub *h, const struct watch_sink *sink, uint64_t now_ms)
{
    struct watch_stream *s = mem_zalloc(sizeof *s);

    s->hub = h;
    s->sink = *sink;
    list_init(&s->in_ready);
    list_init(&s->watchers);
    list_init(&s->behind);
    list_add_tail(&h->streams, &s->in_hub);
    h->stream_count++;
    s->tick.tie = ++h->stream_serial;
    heap_set(&h->ticks, &s->tick, next_tick_ms(h, now_ms));
    return s;
}

void watch_stream_set_client(struct watch_stream *s, struct fair_key client)
{
    s->client = client;
}

static size_t range_bytes(const struct watch_range *const r)
{
    return r == NULL ? 0 : sizeof *r + r->begin_len + r->end_len;
}

static size_t watcher_bytes(const struct watcher *const w)
{
    enum { SLOT_BYTES = 64 }; /* in two hash tables, and of malloc */

    return sizeof *w + SLOT_BYTES + range_bytes(w->range) + range_bytes(w->prev_range);
}

size_t watch_stream_bytes(const struct watch_stream *const s)
{
    return s->bytes;
}

size_t watch_stream_watchers(const struct watch_stream *const s)
{
    return s->watcher_count;
}

static void watcher_free(struct watcher *w)
{
    struct watch_stream *s = w->stream;
    struct watch_hub *h = s->hub;

    if (w->state == WATCHER_LIVE) {
        s->live_count--;
        h->live_count--;
    }
    if (w->state == WATCHER_BEHIND) {
        h->behind_count--;
        h->behind_rev_sum -= (uint64_t)w->next_rev;
    }
    h->prev_count -= w->state != WATCHER_COMPACTED && w->prev_kv;
    list_remove(&w->place);
    list_remove(&w->in_stream);
    watch_stream_refresh(s);
    remove_id(h, w);
    if (h->turn.watcher == w)
        h->turn.watcher = NULL;
    s->watcher_count--;
    s->bytes -= watcher_bytes(w);
    watch_index_put(&h->index, w->range);
    if (w->prev_kv)
        watch_prev_ranges_remove(h->prev_ranges, w->prev_range);
    mem_free(w);
    if (h->behind_count == 0)
        watch_slices_drop(h);
}

void watch_stream_close(struct watch_stream *s)
{
    if (s == NULL)
        return;
    LIST_EACH_SAFE(it, next, &s->watchers)
        watcher_free(LIST_ENTRY(it, struct watcher, in_stream));
    assert(s->watcher_count == 0 && list_empty(&s->in_ready));
    heap_remove(&s->hub->ticks, &s->tick);
    list_remove(&s->in_hub);
    s->hub->stream_count--;
    mem_free(s);
}

void watch_stream_writable(struct watch_stream *s)
{
    s->blocked = false;
    watch_stream_refresh(s);
}

/* --- create ---------------------------------------------------------------------------------------------- */

static void refuse(struct watch_stream *s, int64_t current, const char *reason)
{
    watch_control(s, current,
                  &(struct watch_control){.watch_id = -1, .created = true, .canceled = true, .cancel_reason = reason});
}

static bool range_is_empty(struct bytes key, struct bytes end)
{
    bool open_end = end.len == 1 && end.data[0] == 0;

    return end.len > 0 && !open_end && bytes_cmp(key, end) >= 0;
}

static int64_t choose_id(struct watch_stream *s)
{
    while (find_watcher(s, s->next_id) != NULL)
        s->next_id++;
    return s->next_id++;
}

static struct watcher *watcher_new(struct watch_stream *s, const struct watch_create *c, struct bytes key, int64_t id,
                                   int64_t current)
{
    struct watcher *w = mem_zalloc(sizeof *w);

    w->stream = s;
    w->id = id;
    w->range = watch_index_get(&s->hub->index, key, c->end);
    w->prev_range = c->prev_kv ? watch_prev_ranges_add(s->hub->prev_ranges, w->range) : NULL;
    w->next_rev = c->start_rev == 0 ? current + 1 : c->start_rev;
    w->future = c->start_rev > current;
    w->prev_kv = c->prev_kv;
    w->fragment = c->fragment;
    w->no_put = c->no_put;
    w->no_delete = c->no_delete;
    w->progress_notify = c->progress_notify;
    w->state = WATCHER_COMPACTED; /* in no list yet */
    list_init(&w->place);
    list_add_tail(&s->watchers, &w->in_stream);
    s->watcher_count++;
    s->bytes += watcher_bytes(w);
    s->hub->prev_count += w->prev_kv;
    add_id(s->hub, w);
    return w;
}

/* Where it begins: waiting for what comes, reading what was, or told at once that it is gone. */
static void place_watcher(struct watcher *w)
{
    struct watch_hub *h = w->stream->hub;

    if (w->next_rev > h->rev)
        watcher_go_live(w);
    else if (w->next_rev < h->o.source.compact_rev(h->o.source.ctx))
        watcher_go_compacted(w);
    else
        watcher_go_behind(w, w->next_rev);
}

void watch_stream_create(struct watch_stream *s, const struct watch_create *c)
{
    struct watch_hub *h = s->hub;
    int64_t current = h->o.source.revision(h->o.source.ctx), id = c->watch_id;
    /* no key: from the smallest one, one zero byte */
    struct bytes key = c->key.len == 0 ? bytes_of("", 1) : c->key;

    if (c->start_rev < 0) {
        refuse(s, current, "etcdserver: mvcc: required revision has been compacted");
    } else if (c->denied != NULL) {
        refuse(s, current, c->denied);
    } else if (range_is_empty(key, c->end)) {
        refuse(s, current, "mvcc: watcher range is empty");
    } else if (id != 0 && find_watcher(s, id) != NULL) {
        refuse(s, current, "mvcc: duplicate watch ID provided on the WatchStream");
    } else {
        if (id == 0)
            id = choose_id(s);
        watch_control(s, current, &(struct watch_control){.watch_id = id, .created = true});
        place_watcher(watcher_new(s, c, key, id, current));
    }
}

void watch_stream_cancel(struct watch_stream *s, int64_t watch_id)
{
    struct watch_hub *h = s->hub;
    struct watcher *w = find_watcher(s, watch_id);

    if (w == NULL)
        return;
    watch_control(s, h->o.source.revision(h->o.source.ctx),
                  &(struct watch_control){.watch_id = watch_id, .canceled = true});
    watcher_free(w);
}

void watch_stream_expel(struct watch_stream *s, const char *(*denied)(void *ctx, struct bytes key, struct bytes end),
                        void *ctx)
{
    struct watch_hub *h = s->hub;

    LIST_EACH_SAFE(it, next, &s->watchers) {
        struct watcher *w = LIST_ENTRY(it, struct watcher, in_stream);
        const char *reason = denied(ctx, watch_range_begin(w->range), watch_range_end(w->range));

        if (reason == NULL)
            continue;
        if (w->state != WATCHER_COMPACTED) /* else it has heard of its end */
            watch_control(s, h->o.source.revision(h->o.source.ctx),
                          &(struct watch_control){.watch_id = w->id, .canceled = true, .cancel_reason = reason});
        watcher_free(w);
    }
}

bool watch_stream_is_far_ahead(const struct watch_stream *s, int64_t start_rev)
{
    return start_rev > s->hub->rev && start_rev - s->hub->rev > WATCH_FAR_AHEAD;
}

void watch_stream_end_far_ahead(struct watch_stream *s)
{
    LIST_EACH(it, &s->watchers) {
        struct watcher *w = LIST_ENTRY(it, struct watcher, in_stream);

        if (w->state == WATCHER_LIVE && watch_stream_is_far_ahead(s, w->next_rev))
            watcher_go_compacted(w);
    }
}

/* --- progress -------------------------------------------------------------------------------------------- */

/* Whether every event up to hub->rev that `w` wants has been given to its sink, and hub->rev is at
 * its start. A watcher that asked for a later revision must not hear of an earlier one; one that
 * asked for "from now on" begins one above. */
static bool is_caught_up(const struct watcher *w)
{
    int64_t rev = w->stream->hub->rev;

    return w->state == WATCHER_LIVE && (w->future ? rev >= w->next_rev : rev + 1 >= w->next_rev);
}

static bool all_caught_up(const struct watch_stream *s)
{
    if (s->watcher_count == 0 || s->live_count != s->watcher_count)
        return false;
    LIST_EACH(it, &s->watchers) {
        if (!is_caught_up(LIST_ENTRY(it, struct watcher, in_stream)))
            return false;
    }
    return true;
}

/* Dropped while the sink is full: the client asks again, and a client that does not read gets
 * nothing queued. */
void watch_stream_progress(struct watch_stream *s)
{
    FAILPOINT(beforeProgressIfSync);
    if ((all_caught_up(s) || MUTANT(PROGRESS_AHEAD)) && !s->sink.full(s->sink.ctx))
        watch_control(s, s->hub->rev, &(struct watch_control){.watch_id = -1});
}

static void tick_stream(struct watch_stream *s)
{
    LIST_EACH(it, &s->watchers) {
        struct watcher *w = LIST_ENTRY(it, struct watcher, in_stream);
        bool sent = w->sent;
        w->sent = false;
        if (w->progress_notify && !sent && is_caught_up(w) && !s->sink.full(s->sink.ctx))
            watch_control(s, s->hub->rev, &(struct watch_control){.watch_id = w->id});
    }
}

void watch_hub_tick(struct watch_hub *h, uint64_t now_ms, uint64_t *next_ms)
{
    struct heap_entry *due;

    /* No stream that is opened after this call can be due before one interval has passed. */
    *next_ms = now_ms + h->o.progress_interval_ms;
    while ((due = heap_min(&h->ticks)) != NULL && due->key <= now_ms) {
        struct watch_stream *s = LIST_ENTRY(due, struct watch_stream, tick);
        tick_stream(s);
        heap_set(&h->ticks, due, next_tick_ms(h, now_ms));
    }
    if (due != NULL && due->key < *next_ms)
        *next_ms = due->key;
}
