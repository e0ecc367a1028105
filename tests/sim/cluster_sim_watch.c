/* Watchers: each expects the model's changes of its range, all of them, in order, once, wherever it is served. */
#include <string.h>

#include "tests/sim/cluster_sim.h"

enum { LOOK_MS = 200, RETRY_MS = 50 };

static void look_again(struct cs_watcher *w, uint64_t ms)
{
    struct cs_event *e = cs_schedule(w->sim, CS_WATCHER, ms * 1000, NULL);
    e->number = w->number;
}

static struct cs_member *member_of(struct cs_watcher *w)
{
    return &w->sim->members[w->at];
}

/* --- what must come ----------------------------------------------------------------------------------------------- */

static bool wants(const struct cs_watcher *w, const struct cs_change *c)
{
    bool deleted = c->of->items[c->at].deleted;
    return c->key >= w->key && c->key < w->key_end && !(deleted ? w->no_delete : w->no_put);
}

static bool any_in_range(struct cs_watcher *w, int64_t rev)
{
    size_t count;
    const struct cs_change *c = cs_model_changes(&w->sim->model, rev, &count);

    for (size_t i = 0; i < count; i++)
        if (wants(w, &c[i]))
            return true;
    return false;
}

/* Nothing between what it had and `rev` is missing. */
static void skip_to(struct cs_watcher *w, int64_t rev)
{
    for (; w->next_rev < rev; w->next_rev++)
        CS_CHECK(w->sim, "W8 complete", !any_in_range(w, w->next_rev),
                 "watcher %u on %s has not received revision %" PRId64 " and is told of %" PRId64, w->number,
                 member_of(w)->name, w->next_rev, rev);
}

static void check_prev(struct cs_watcher *w, const Mvccpb__Event *e, int key, int64_t rev)
{
    const struct cs_version *v = cs_model_get(&w->sim->model, key, rev - 1);

    if (e->prev_kv == NULL) {
        CS_CHECK(w->sim, "W9 prev", v == NULL || !w->prev_kv || rev - 1 < w->sim->model.compact_rev,
                 "watcher %u: no previous value at revision %" PRId64, w->number, rev);
        return;
    }
    CS_CHECK(w->sim, "W9 prev",
             v != NULL && w->prev_kv && e->prev_kv->mod_revision == v->rev &&
                 cs_value(pb_bytes(e->prev_kv->value)) == v->value,
             "watcher %u: another previous value at revision %" PRId64, w->number, rev);
}

static void check_event(struct cs_watcher *w, const Mvccpb__Event *e, const struct cs_change *want)
{
    const struct cs_version *v = &want->of->items[want->at];
    int key = cs_key_of(pb_bytes(e->kv->key));
    bool deleted = e->type == MVCCPB__EVENT__EVENT_TYPE__DELETE;

    CS_CHECK(w->sim, "W3 events", key == want->key && deleted == v->deleted && e->kv->mod_revision == v->rev,
             "watcher %u on %s gets key %d at revision %" PRId64 ", not key %d", w->number, member_of(w)->name, key,
             e->kv->mod_revision, want->key);
    CS_CHECK(w->sim, "W3 events",
             deleted || (e->kv->create_revision == v->create && e->kv->version == v->version &&
                         e->kv->lease == v->lease && cs_value(pb_bytes(e->kv->value)) == v->value),
             "watcher %u on %s gets another pair at revision %" PRId64, w->number, member_of(w)->name, v->rev);
    check_prev(w, e, key, v->rev);
    cs_cover(w->sim, CS_COVER_WATCH_EVENTS);
}

/* All events of one revision, which come together. */
static size_t check_revision(struct cs_watcher *w, Mvccpb__Event *const *events, size_t n)
{
    struct cs *s = w->sim;
    int64_t rev = events[0]->kv->mod_revision;
    const struct cs_change *c;
    size_t count, used = 0;

    CS_CHECK(w->sim, "W2 order", rev >= w->next_rev,
             "watcher %u on %s gets revision %" PRId64 " and had all before %" PRId64, w->number, member_of(w)->name,
             rev, w->next_rev);
    skip_to(w, rev);
    c = cs_model_changes(&w->sim->model, rev, &count);
    for (size_t i = 0; i < count; i++) {
        if (!wants(w, &c[i])) {
            s->totals->cover[CS_COVER_WATCH_FILTERED] += w->no_put || w->no_delete;
            continue;
        }
        CS_CHECK(w->sim, "W4 whole", used < n, "watcher %u on %s gets a part of revision %" PRId64, w->number,
                 member_of(w)->name, rev);
        check_event(w, events[used++], &c[i]);
    }
    CS_CHECK(w->sim, "W3 events", used > 0, "watcher %u on %s gets an event of revision %" PRId64 " that is not there",
             w->number, member_of(w)->name, rev);
    w->next_rev = rev + 1;
    if (rev > s->acked_rev) /* from here on everybody must read it */
        s->acked_rev = rev;
    return used;
}

/* --- responses ---------------------------------------------------------------------------------------------------- */

static void on_created(struct cs_watcher *w, const Etcdserverpb__WatchResponse *r)
{
    CS_CHECK(w->sim, "W10 created", !w->created, "watcher %u is created twice", w->number);
    w->created = true;
    CS_CHECK(w->sim, "W11 behind", r->header->revision >= w->told_rev,
             "watcher %u begins at revision %" PRId64 " on %s, which has answered with %" PRId64, w->number,
             r->header->revision, member_of(w)->name, w->told_rev);
    if (w->next_rev == 0)
        w->next_rev = r->header->revision + 1;
    else if (w->next_rev > r->header->revision + 1)
        cs_cover(w->sim, CS_COVER_WATCH_FUTURE);
}

static void on_canceled(struct cs_watcher *w, const Etcdserverpb__WatchResponse *r)
{
    CS_CHECK(w->sim, "W8 cancel", r->compact_revision > w->next_rev && r->compact_revision <= w->sim->model.compact_rev,
             "watcher %u on %s wants revision %" PRId64 " and is cancelled, compacted: %" PRId64 " (%s)", w->number,
             member_of(w)->name, w->next_rev, r->compact_revision, r->cancel_reason);
    cs_cover(w->sim, CS_COVER_WATCH_COMPACTED);
    w->next_rev = r->compact_revision;
    w->again = true;
}

static Etcdserverpb__WatchResponse *decode(struct cs_watcher *w, struct bytes response, struct arena *a)
{
    Etcdserverpb__WatchResponse *r =
        (Etcdserverpb__WatchResponse *)pb_decode(&etcdserverpb__watch_response__descriptor, a, response);

    CS_CHECK(w->sim, "W3 events", r != NULL && r->header != NULL, "a watch response cannot be decoded");
    return r;
}

/* Fragments one after the other are the encoding of the whole. NULL: more must come. */
static Etcdserverpb__WatchResponse *join(struct cs_watcher *w, struct bytes response, struct arena *a)
{
    struct cs *s = w->sim;
    Etcdserverpb__WatchResponse *r = decode(w, response, a);

    CS_CHECK(s, "W4 whole", !r->fragment || w->fragment, "watcher %u gets a fragment it did not ask for", w->number);
    CS_CHECK(s, "W4 whole", !w->fragment || r->n_events < 2 || response.len < s->options.fragment_bytes,
             "watcher %u gets %zu bytes with %zu events", w->number, response.len, r->n_events);
    if (!r->fragment && w->parts.len == 0)
        return r;
    buf_append_bytes(&w->parts, response);
    if (r->fragment)
        return NULL;
    cs_cover(s, CS_COVER_WATCH_FRAGMENTS);
    r = decode(w, buf_bytes(&w->parts), a);
    buf_clear(&w->parts);
    return r;
}

static void on_response(void *ctx, struct bytes response)
{
    struct cs_watcher *w = ctx;
    struct cs *s = w->sim;
    struct arena arena = {0};
    Etcdserverpb__WatchResponse *r = join(w, response, &arena);

    cs_note(s, cs_hash(w->number, response.data, response.len));
    if (r == NULL) {
        arena_deinit(&arena);
        return;
    }
    CS_TRACE(s, "watcher %u: %s, %zu events, revision %" PRId64, w->number,
             r->created    ? "created"
             : r->canceled ? "canceled"
                           : "response",
             r->n_events, r->header->revision);
    if (r->created) {
        on_created(w, r);
    } else if (r->canceled) {
        on_canceled(w, r);
    } else {
        CS_CHECK(s, "W10 created", w->created, "watcher %u gets a response before it is created", w->number);
        for (size_t i = 0; i < r->n_events;)
            i += check_revision(w, r->events + i, r->n_events - i);
        if (r->n_events == 0) {
            CS_CHECK(s, "W5 progress", r->header->revision <= s->model.rev, "progress beyond the newest revision");
            skip_to(w, r->header->revision + 1);
            cs_cover(s, CS_COVER_WATCH_PROGRESS);
        }
    }
    arena_deinit(&arena);
}

static bool is_full(void *ctx)
{
    return ((struct cs_watcher *)ctx)->blocked;
}

/* --- streams ------------------------------------------------------------------------------------------------------ */

static void close_stream(struct cs_watcher *w)
{
    if (w->stream != NULL)
        watch_stream_close(w->stream);
    list_remove(&w->listed);
    w->stream = NULL;
    buf_clear(&w->parts);
    w->created = w->again = false;
}

/* What was done goes on at the end of a turn. */
static void touch(struct cs_watcher *w)
{
    if (w->loop == NULL)
        cs_member_touch(member_of(w));
    else
        cs_loop_wake(w->loop);
}

static void create(struct cs_watcher *w)
{
    uint8_t key[CS_KEY_BYTES] = {0}, end[CS_KEY_BYTES];
    struct watch_create create = {.key = bytes_of(key, sizeof key),
                                  .start_rev = w->next_rev,
                                  .progress_notify = true,
                                  .prev_kv = w->prev_kv,
                                  .fragment = w->fragment,
                                  .no_put = w->no_put,
                                  .no_delete = w->no_delete};

    cs_key_name(w->key, key);
    if (w->key_end == CS_KEYS) {
        create.end = BYTES_LIT("l");
    } else if (w->key_end > w->key + 1) {
        cs_key_name(w->key_end, end);
        create.end = bytes_of(end, sizeof end);
    }
    watch_stream_create(w->stream, &create);
    touch(w);
}

/* The member has no memory for these events. */
static bool takes(void *ctx, struct bytes events)
{
    struct cs_watcher *w = ctx;

    (void)events;
    if (!w->sim->healing && tape_chance(&w->sim->tape, TAPE_LOAD, w->sim->options.watch_block))
        w->blocked = true;
    return !w->blocked;
}

static void open_stream(struct cs_watcher *w)
{
    struct cs *s = w->sim;
    struct cs_member *m = member_of(w);
    const struct watch_sink sink = {on_response, is_full, w, takes};

    cs_member_observe(m);
    if (w->next_rev > 5 && tape_draw(&s->tape, TAPE_LOAD, 4) == 3)
        w->next_rev -= tape_draw(&s->tape, TAPE_LOAD, 5); /* it lost the last responses, and asks for them again */
    w->blocked = false;
    w->prev_kv = tape_draw(&s->tape, TAPE_LOAD, 2) == 1;
    w->fragment = tape_draw(&s->tape, TAPE_LOAD, 2) == 1;
    w->no_put = tape_draw(&s->tape, TAPE_LOAD, 8) == 7;
    w->no_delete = tape_draw(&s->tape, TAPE_LOAD, 8) == 7;
    CS_TRACE(s, "watcher %u: keys %d to %d from revision %" PRId64 " on %s", w->number, w->key, w->key_end, w->next_rev,
             m->name);
    if (w->next_rev != 0)
        cs_cover(s, CS_COVER_WATCH_RESUMED);
    w->loop = cs_loops_choose(m);
    w->told_rev = m->answered_rev;
    w->stream = watch_stream_open(w->loop == NULL ? node_watch_hub(m->node) : cs_loop_hub(w->loop, &w->listed), &sink,
                                  cs_member_ms(m));
    if (w->loop != NULL)
        cs_cover(s, CS_COVER_WATCHES_BESIDE);
    create(w);
}

static void block_sometimes(struct cs_watcher *w)
{
    struct cs *s = w->sim;

    if (w->blocked && (s->healing || tape_draw(&s->tape, TAPE_LOAD, 3) == 0)) {
        w->blocked = false;
        watch_stream_writable(w->stream);
    } else if (!s->healing && tape_chance(&s->tape, TAPE_LOAD, s->options.watch_block)) {
        w->blocked = true;
        cs_cover(s, CS_COVER_WATCH_BLOCKED);
    }
}

void cs_watch_event(struct cs *s, struct cs_event *e)
{
    struct cs_watcher *w = &s->watchers[e->number];

    if (w->stream != NULL && (w->again || (!s->healing && tape_draw(&s->tape, TAPE_LOAD, 60) == 59)))
        close_stream(w);
    if (w->stream == NULL) {
        w->at = tape_draw(&s->tape, TAPE_LOAD, s->member_count);
        if (!cs_member_serves(member_of(w)) || member_of(w)->paused_until_us > s->now_us) {
            look_again(w, RETRY_MS);
            return;
        }
        open_stream(w);
    } else if (member_of(w)->paused_until_us <= s->now_us) {
        block_sometimes(w);
        if (tape_draw(&s->tape, TAPE_LOAD, 8) == 7 || s->healing)
            watch_stream_progress(w->stream);
        touch(w);
    }
    look_again(w, LOOK_MS);
}

void cs_watch_forget(struct cs *s, struct cs_member *m)
{
    for (uint32_t i = 0; i < CS_WATCHERS; i++)
        if (s->watchers[i].stream != NULL && s->watchers[i].at == m->place)
            close_stream(&s->watchers[i]);
}

bool cs_watch_complete(struct cs *s)
{
    for (uint32_t i = 0; i < CS_WATCHERS; i++)
        if (s->watchers[i].next_rev <= s->model.rev)
            return false;
    return true;
}

void cs_watch_start(struct cs *s)
{
    for (uint32_t i = 0; i < CS_WATCHERS; i++) {
        struct cs_watcher *w = &s->watchers[i];
        *w = (struct cs_watcher){.sim = s, .number = i};
        list_init(&w->listed);
        w->key = i % 3 == 0 ? 0 : (int)tape_draw(&s->tape, TAPE_LOAD, CS_KEYS);
        w->key_end = i % 3 == 0 ? CS_KEYS : i % 3 == 1 ? w->key + 1 : (w->key + CS_KEYS + 1) / 2;
        if (w->key_end <= w->key)
            w->key_end = w->key + 1;
        w->next_rev = i % 2 == 0 ? 0 : 1;
        look_again(w, 10 + i);
    }
}
