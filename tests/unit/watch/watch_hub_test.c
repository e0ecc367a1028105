/* The hub against a fake store and fake sinks that decode what they get: first the rules of
 * docs/etcd/behaviour.md 2 one by one, then a random race against a naive model that knows every
 * event and what each watcher must have had. */
#include "watch/watch_hub.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/prng.h"
#include "proto/pb.h"
#include "proto/wire.h"
#include "tests/unit/support/fake_history.h"
#include "tests/unit/support/leak_check.h"

TestSuite(watch_hub, .fini = leak_check);

/* --- the store: every change there ever was --------------------------------------------------------------- */

struct change {
    int64_t rev;
    char key[8];
    bool is_delete, is_create;
    int64_t version;
    char value[24], prev_value[24];
    int64_t prev_rev, prev_version, create_rev, prev_create_rev;
};

enum { CHANGES_MAX = 40000, EVENT_BYTES_MAX = 256 };

struct store {
    struct change *changes;
    size_t count;
    int64_t rev, compact_rev;
    struct fake_history history;
    err_t history_error;
};

static void store_init(struct store *s)
{
    *s = (struct store){.changes = mem_zalloc(CHANGES_MAX * sizeof(struct change)), .rev = 1, .compact_rev = -1};
}

static struct change *last_change(struct store *s, const char *key, size_t before)
{
    for (size_t i = before; i > 0; i--) {
        if (strcmp(s->changes[i - 1].key, key) == 0)
            return &s->changes[i - 1];
    }
    return NULL;
}

/* A put, or with value NULL a delete, of revision s->rev + 1; whoever counts s->rev up ends it. A
 * delete of nothing is none. */
static void store_change(struct store *s, const char *key, const char *value)
{
    struct change *old = last_change(s, key, s->count), *c = &s->changes[s->count];
    bool alive = old != NULL && !old->is_delete;

    cr_assert_lt(s->count, (size_t)CHANGES_MAX);
    if (value == NULL && !alive)
        return;
    *c = (struct change){.rev = s->rev + 1, .is_delete = value == NULL, .is_create = value != NULL && !alive};
    snprintf(c->key, sizeof c->key, "%s", key);
    snprintf(c->value, sizeof c->value, "%s", value == NULL ? "" : value);
    if (value != NULL) {
        c->version = 1;
        c->create_rev = c->rev;
    }
    if (alive) {
        memcpy(c->prev_value, old->value, sizeof c->prev_value);
        c->prev_rev = old->rev;
        c->prev_version = old->version;
        c->prev_create_rev = old->create_rev;
        if (value != NULL) {
            c->version = old->version + 1;
            c->create_rev = old->create_rev;
        }
    }
    s->count++;
}

static struct wire_kv kv_of(const struct change *c)
{
    if (c->is_delete)
        return (struct wire_kv){.key = bytes_str(c->key), .mod_revision = c->rev};
    return (struct wire_kv){.key = bytes_str(c->key),
                            .value = bytes_str(c->value),
                            .create_revision = c->create_rev,
                            .mod_revision = c->rev,
                            .version = c->version};
}

static struct wire_kv prev_of(const struct change *c)
{
    return (struct wire_kv){.key = bytes_str(c->key),
                            .value = bytes_str(c->prev_value),
                            .create_revision = c->prev_create_rev,
                            .mod_revision = c->prev_rev,
                            .version = c->prev_version};
}

/* Encodes into `storage`, which must not move while the event is used. */
static struct watch_event event_of(const struct change *c, bool with_prev, struct buf *storage)
{
    struct watch_event e = {.rev = c->rev, .is_delete = c->is_delete, .is_create = c->is_create};
    struct wire_kv kv = kv_of(c), prev = prev_of(c);
    size_t at = storage->len;

    buf_reserve(storage, EVENT_BYTES_MAX);
    buf_append_str(storage, c->key);
    e.key = bytes_of(storage->data + at, storage->len - at);
    at = storage->len;
    wire_append_uint(storage, 1, c->is_delete);
    wire_append_kv(storage, WIRE_TAG(2), &kv);
    e.body = bytes_of(storage->data + at, storage->len - at);
    at = storage->len;
    if (with_prev && !c->is_create) {
        wire_append_kv(storage, WIRE_TAG(3), &prev);
        e.prev = bytes_of(storage->data + at, storage->len - at);
    }
    e.has_prev = c->is_create || with_prev;
    return e;
}

static int64_t source_revision(void *ctx)
{
    return ((struct store *)ctx)->rev;
}

static int64_t source_compact_rev(void *ctx)
{
    return ((struct store *)ctx)->compact_rev;
}

static size_t first_change(const struct store *s, int64_t rev)
{
    size_t low = 0, high = s->count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (s->changes[middle].rev < rev)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static err_t source_history(void *ctx, int64_t from_rev, int64_t to_rev, bool want_prev,
                            bool (*each)(void *each_ctx, const struct watch_event *e), void *each_ctx)
{
    struct store *s = ctx;
    struct buf scratch = {0};
    bool more = true;

    if (s->history_error != OK)
        return s->history_error;
    if (from_rev < s->compact_rev)
        return ERR_COMPACTED;
    cr_assert_leq(to_rev, s->rev);
    buf_reserve(&scratch, EVENT_BYTES_MAX);
    for (size_t i = first_change(s, from_rev); i < s->count && s->changes[i].rev <= to_rev && more; i++) {
        const struct change *c = &s->changes[i];
        struct watch_event e;
        buf_clear(&scratch);
        e = event_of(c, want_prev && c->rev - 1 >= s->compact_rev, &scratch);
        more = each(each_ctx, &e);
        memset(scratch.data, 0xee, scratch.len); /* borrowed for the call only */
    }
    buf_deinit(&scratch);
    return OK;
}

static void *source_view(void *ctx)
{
    struct store *s = ctx;

    s->history.events = source_history;
    s->history.ctx = s;
    return &s->history;
}

/* The changes of [first_rev, store's next revision] as a batch; the caller owns the reference. */
static struct watch_batch *batch_of(struct store *s, int64_t first_rev, int64_t last_rev, bool with_prev)
{
    struct watch_batch *b = mem_zalloc(sizeof *b);
    size_t first = s->count;

    while (first > 0 && s->changes[first - 1].rev >= first_rev)
        first--;
    atomic_init(&b->refs, 1);
    b->first_rev = first_rev;
    b->last_rev = last_rev;
    buf_reserve(&b->storage, (s->count - first + 1) * EVENT_BYTES_MAX);
    b->events = mem_alloc((s->count - first + 1) * sizeof *b->events);
    for (size_t i = first; i < s->count && s->changes[i].rev <= last_rev; i++)
        b->events[b->count++] = event_of(&s->changes[i], with_prev, &b->storage);
    return b;
}

/* --- sinks ------------------------------------------------------------------------------------------------ */

struct client {
    struct watch_stream *stream;
    struct arena arena; /* of the responses */
    Etcdserverpb__WatchResponse **got;
    size_t *got_bytes;
    size_t count, cap, read;  /* read: how far the test has looked */
    size_t queued, queue_max; /* responses; full() at queue_max */
    void (*on_response)(struct client *c, const Etcdserverpb__WatchResponse *r);
    void *model;
};

static void sink_send(void *ctx, struct bytes response)
{
    struct client *c = ctx;
    struct buf again = {0};
    Etcdserverpb__WatchResponse *r =
        (Etcdserverpb__WatchResponse *)pb_decode(&etcdserverpb__watch_response__descriptor, &c->arena, response);

    cr_assert_not_null(r);
    /* The generated encoder writes fields in order and leaves out zero ones: so must the hub. */
    pb_encode(&r->base, &again);
    cr_assert(bytes_eq(buf_bytes(&again), response), "fields are not in order, or zero ones are written");
    buf_deinit(&again);
    cr_assert_not_null(r->header);
    cr_assert_eq(r->header->cluster_id, 11);
    cr_assert_eq(r->header->member_id, 12);
    cr_assert_eq(r->header->raft_term, 13);
    if (c->count == c->cap) {
        c->cap = c->cap == 0 ? 64 : c->cap * 2;
        c->got = mem_realloc_array(c->got, c->cap, sizeof *c->got);
        c->got_bytes = mem_realloc_array(c->got_bytes, c->cap, sizeof *c->got_bytes);
    }
    c->got_bytes[c->count] = response.len;
    c->got[c->count++] = r;
    c->queued++;
    if (c->on_response != NULL) {
        c->on_response(c, r);
        c->count = c->read = 0;
        arena_reset(&c->arena);
    }
}

static bool sink_full(void *ctx)
{
    struct client *c = ctx;

    return c->queue_max > 0 && c->queued >= c->queue_max;
}

struct fixture {
    struct store store;
    struct watch_hub *hub;
    struct client clients[4];
    size_t client_count;
};

static struct fixture *setup_with(size_t client_count, size_t fragment_bytes)
{
    struct fixture *f = mem_zalloc(sizeof *f);
    struct watch_hub_options o = {
        .source = {source_revision, source_compact_rev, source_view, &fake_history, &f->store},
        .cluster_id = 11,
        .member_id = 12,
        .fragment_bytes = fragment_bytes,
        .progress_interval_ms = 1000,
        .seed = 42,
    };

    store_init(&f->store);
    f->hub = watch_hub_new(&o);
    watch_hub_set_term(f->hub, 13);
    f->client_count = client_count;
    for (size_t i = 0; i < client_count; i++) {
        struct watch_sink sink = {.send = sink_send, .full = sink_full, .ctx = &f->clients[i]};
        f->clients[i].stream = watch_stream_open(f->hub, &sink, 0);
    }
    return f;
}

static struct fixture *setup(void)
{
    return setup_with(1, 2 * 1024 * 1024);
}

static void client_deinit(struct client *c)
{
    watch_stream_close(c->stream);
    arena_deinit(&c->arena);
    mem_free(c->got);
    mem_free(c->got_bytes);
    *c = (struct client){0};
}

static void teardown(struct fixture *f)
{
    watch_hub_check(f->hub);
    for (size_t i = 0; i < f->client_count; i++)
        client_deinit(&f->clients[i]);
    watch_hub_check(f->hub);
    watch_hub_free(f->hub);
    mem_free(f->store.changes);
    mem_free(f);
}

/* --- steps of the stories --------------------------------------------------------------------------------- */

static void put(struct fixture *f, const char *key, const char *value) /* without telling the hub */
{
    store_change(&f->store, key, value);
    f->store.rev++;
}

static void notify(struct fixture *f, int64_t first_rev, bool with_prev)
{
    struct watch_batch *b = batch_of(&f->store, first_rev, f->store.rev, with_prev);

    watch_hub_notify(f->hub, b);
    watch_batch_unref(b);
    watch_hub_check(f->hub);
}

static void live_put(struct fixture *f, const char *key, const char *value)
{
    put(f, key, value);
    notify(f, f->store.rev, true);
}

static void run(struct fixture *f)
{
    for (int i = 0; watch_hub_step(f->hub, 0, 64 * 1024); i++)
        cr_assert_lt(i, 100000, "no end of work");
    watch_hub_check(f->hub);
}

static void create(struct client *c, struct watch_create w)
{
    watch_stream_create(c->stream, &w);
}

static const Etcdserverpb__WatchResponse *next(struct client *c)
{
    cr_assert_lt(c->read, c->count, "a response is missing");
    return c->got[c->read++];
}

static void expect_nothing(struct client *c)
{
    cr_expect_eq(c->read, c->count, "%zu responses too many", c->count - c->read);
    c->read = c->count;
}

static void expect_created(struct client *c, int64_t id, int64_t rev)
{
    const Etcdserverpb__WatchResponse *r = next(c);

    cr_expect(r->created && !r->canceled && r->n_events == 0);
    cr_expect_eq(r->watch_id, id);
    cr_expect_eq(r->header->revision, rev);
}

/* One response of `id` with one event: key at rev. */
static const Etcdserverpb__WatchResponse *expect_event(struct client *c, int64_t id, const char *key, int64_t rev)
{
    const Etcdserverpb__WatchResponse *r = next(c);

    cr_assert_eq(r->n_events, 1);
    cr_expect_eq(r->watch_id, id);
    cr_expect(!r->created && !r->canceled && !r->fragment);
    cr_expect(bytes_eq(pb_bytes(r->events[0]->kv->key), bytes_str(key)));
    cr_expect_eq(r->events[0]->kv->mod_revision, rev);
    return r;
}

static size_t events_of(const struct client *c)
{
    size_t events = 0;

    for (size_t i = 0; i < c->count; i++)
        events += c->got[i]->n_events;
    return events;
}

#define KEY(k)   .key = BYTES_LIT(k)
#define ALL_KEYS .key = BYTES_LIT("\0"), .end = BYTES_LIT("\0")

/* --- create (2.2) ----------------------------------------------------------------------------------------- */

static const struct {
    const char *name;
    struct watch_create create;
    const char *reason;
} refusals[] = {
    {"negative start",
     {KEY("a"), .start_rev = -1, .watch_id = 9},
     "etcdserver: mvcc: required revision has been compacted"},
    {"negative start before permission",
     {KEY("a"), .start_rev = -1, .denied = "no"},
     "etcdserver: mvcc: required revision has been compacted"},
    {"permission before range",
     {KEY("b"), .end = BYTES_LIT("a"),
      .denied = "rpc error: code = PermissionDenied desc = etcdserver: permission denied"},
     "rpc error: code = PermissionDenied desc = etcdserver: permission denied"},
    {"end below key", {KEY("b"), .end = BYTES_LIT("a")}, "mvcc: watcher range is empty"},
    {"end is key", {KEY("b"), .end = BYTES_LIT("b")}, "mvcc: watcher range is empty"},
    {"id in use", {KEY("b"), .watch_id = 7}, "mvcc: duplicate watch ID provided on the WatchStream"},
};

Test(watch_hub, refuses_what_it_must_and_keeps_the_stream)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    live_put(f, "a", "1");
    create(c, (struct watch_create){KEY("x"), .watch_id = 7});
    expect_created(c, 7, 2);
    for (size_t i = 0; i < ARRAY_LEN(refusals); i++) {
        const Etcdserverpb__WatchResponse *r;
        create(c, refusals[i].create);
        r = next(c);
        cr_expect(r->created && r->canceled, "%s", refusals[i].name);
        cr_expect_eq(r->watch_id, -1, "%s", refusals[i].name);
        cr_expect_eq(r->compact_revision, 0, "%s", refusals[i].name);
        cr_expect_eq(r->header->revision, 2, "%s", refusals[i].name);
        cr_expect_str_eq(r->cancel_reason, refusals[i].reason, "%s", refusals[i].name);
        expect_nothing(c);
    }
    live_put(f, "x", "still here");
    expect_event(c, 7, "x", 3);
    teardown(f);
}

Test(watch_hub, assigns_ids_from_zero_and_skips_those_in_use)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    static const struct {
        int64_t ask, want;
    } ids[] = {{0, 0}, {2, 2}, {0, 1}, {0, 3}, {-1, -1}, {INT64_MIN, INT64_MIN}, {INT64_MAX, INT64_MAX}, {0, 4}};

    for (size_t i = 0; i < ARRAY_LEN(ids); i++) {
        create(c, (struct watch_create){KEY("a"), .watch_id = ids[i].ask});
        expect_created(c, ids[i].want, 1);
    }
    watch_stream_cancel(c->stream, 1);
    next(c);
    create(c, (struct watch_create){KEY("a")}); /* the counter does not go back */
    expect_created(c, 5, 1);
    live_put(f, "a", "1");
    cr_expect_eq(c->count - c->read, ARRAY_LEN(ids), "every watcher gets the event once");
    teardown(f);
}

Test(watch_hub, ids_of_streams_are_their_own)
{
    struct fixture *f = setup_with(2, 1 << 20);

    create(&f->clients[0], (struct watch_create){KEY("a")});
    create(&f->clients[1], (struct watch_create){KEY("b")});
    expect_created(&f->clients[0], 0, 1);
    expect_created(&f->clients[1], 0, 1);
    live_put(f, "b", "1");
    expect_nothing(&f->clients[0]);
    expect_event(&f->clients[1], 0, "b", 2);
    watch_stream_cancel(f->clients[0].stream, 0);
    live_put(f, "b", "2");
    expect_event(&f->clients[1], 0, "b", 3);
    teardown(f);
}

Test(watch_hub, an_empty_key_is_one_zero_byte)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    create(c, (struct watch_create){.end = BYTES_LIT("\0")});
    expect_created(c, 0, 1);
    live_put(f, "a", "1");
    expect_event(c, 0, "a", 2);
    teardown(f);
}

static const struct {
    const char *name;
    int64_t start;
    int64_t first, last; /* revisions of the events that come before the next write; 0: none */
    bool compacted;
} starts[] = {
    /* revisions 2 to 9 are written, 5 is the compact revision */
    {"now", 0, 0, 0, false},
    {"history", 7, 7, 9, false},
    {"the compact revision itself", 5, 5, 9, false},
    {"just compacted", 4, 0, 0, true},
    {"the beginning of time", 1, 0, 0, true},
    {"the newest", 9, 9, 9, false},
    {"one past the newest", 10, 0, 0, false},
};

Test(watch_hub, begins_where_the_client_asks)
{
    for (size_t i = 0; i < ARRAY_LEN(starts); i++) {
        struct fixture *f = setup();
        struct client *c = &f->clients[0];
        while (f->store.rev < 9)
            live_put(f, "a", "v");
        f->store.compact_rev = 5;
        create(c, (struct watch_create){ALL_KEYS, .start_rev = starts[i].start});
        expect_created(c, 0, 9);
        run(f);
        if (starts[i].compacted) {
            const Etcdserverpb__WatchResponse *r = next(c);
            cr_expect(r->canceled && !r->created && r->n_events == 0, "%s", starts[i].name);
            cr_expect_eq(r->compact_revision, 5, "%s", starts[i].name);
            cr_expect_eq(r->header->revision, 0, "%s", starts[i].name);
            cr_expect_str_eq(r->cancel_reason, "", "%s", starts[i].name);
        }
        if (starts[i].first != 0) {
            const Etcdserverpb__WatchResponse *r = next(c);
            cr_assert_eq(r->n_events, (size_t)(starts[i].last - starts[i].first + 1), "%s", starts[i].name);
            cr_expect_eq(r->events[0]->kv->mod_revision, starts[i].first, "%s", starts[i].name);
            cr_expect_eq(r->header->revision, 9, "%s: catch-up carries the store's revision", starts[i].name);
        }
        expect_nothing(c);
        live_put(f, "a", "10");
        if (!starts[i].compacted)
            expect_event(c, 0, "a", 10);
        expect_nothing(c);
        teardown(f);
    }
}

Test(watch_hub, a_future_start_hears_nothing_before_it)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    create(c, (struct watch_create){KEY("a"), .start_rev = 4});
    expect_created(c, 0, 1);
    live_put(f, "a", "2");
    live_put(f, "a", "3");
    expect_nothing(c);
    live_put(f, "a", "4");
    expect_event(c, 0, "a", 4);
    teardown(f);
}

Test(watch_hub, a_compacted_id_stays_taken_until_the_client_cancels_it)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    live_put(f, "a", "1");
    live_put(f, "a", "2");
    f->store.compact_rev = 3;
    create(c, (struct watch_create){KEY("a"), .start_rev = 2, .watch_id = 5});
    expect_created(c, 5, 3);
    cr_expect_eq(next(c)->compact_revision, 3);
    create(c, (struct watch_create){KEY("a"), .watch_id = 5});
    cr_expect_str_eq(next(c)->cancel_reason, "mvcc: duplicate watch ID provided on the WatchStream");
    cr_expect_eq(watch_hub_demand(f->hub), 0, "nobody waits for events");
    watch_stream_cancel(c->stream, 5);
    cr_expect(next(c)->canceled);
    create(c, (struct watch_create){KEY("a"), .watch_id = 5});
    expect_created(c, 5, 3);
    teardown(f);
}

/* --- options and events (2.3, 2.4) --------------------------------------------------------------------------- */

Test(watch_hub, live_delivery_is_one_response_per_revision)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    const Etcdserverpb__WatchResponse *r;

    create(c, (struct watch_create){KEY("a"), .end = BYTES_LIT("c")});
    create(c, (struct watch_create){KEY("b")});
    expect_created(c, 0, 1);
    expect_created(c, 1, 1);
    put(f, "a", "1"); /* 2 */
    store_change(&f->store, "b", "x");
    store_change(&f->store, "z", "x");
    store_change(&f->store, "a", "x");
    f->store.rev++;    /* 3 */
    put(f, "z", "1");  /* 4 */
    put(f, "b", NULL); /* 5 */
    notify(f, 2, true);
    expect_event(c, 0, "a", 2);
    r = expect_event(c, 1, "b", 3); /* those of a single key come first */
    cr_expect_eq(r->header->revision, 3);
    r = next(c);
    cr_assert_eq(r->n_events, 2);
    cr_expect_eq(r->watch_id, 0);
    cr_expect_eq(r->header->revision, 3, "of its events, not the newest");
    cr_expect(bytes_eq(pb_bytes(r->events[0]->kv->key), BYTES_LIT("b")), "in order of execution");
    cr_expect(bytes_eq(pb_bytes(r->events[1]->kv->key), BYTES_LIT("a")));
    expect_event(c, 1, "b", 5);
    r = expect_event(c, 0, "b", 5);
    cr_expect_eq(r->events[0]->type, MVCCPB__EVENT__EVENT_TYPE__DELETE);
    cr_expect_eq(r->events[0]->kv->value.len + (size_t)r->events[0]->kv->version, 0);
    expect_nothing(c);
    teardown(f);
}

Test(watch_hub, filters_drop_and_an_empty_response_is_not_sent)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    create(c, (struct watch_create){KEY("a"), .no_put = true});
    create(c, (struct watch_create){KEY("a"), .no_delete = true});
    create(c, (struct watch_create){KEY("a"), .no_put = true, .no_delete = true});
    c->read = c->count;
    live_put(f, "a", "1");
    expect_event(c, 1, "a", 2);
    expect_nothing(c);
    live_put(f, "a", NULL);
    expect_event(c, 0, "a", 3);
    expect_nothing(c);
    /* the same from history */
    create(c, (struct watch_create){KEY("a"), .start_rev = 2, .no_put = true});
    create(c, (struct watch_create){KEY("a"), .start_rev = 2, .no_put = true, .no_delete = true});
    expect_created(c, 3, 3);
    expect_created(c, 4, 3);
    run(f);
    expect_event(c, 3, "a", 3);
    expect_nothing(c);
    teardown(f);
}

Test(watch_hub, prev_kv_is_attached_to_changes_but_never_to_creations)
{
    for (int missing = 0; missing < 2; missing++) { /* 1: the batches carry no previous values: history must */
        struct fixture *f = setup();
        struct client *c = &f->clients[0];
        const Etcdserverpb__WatchResponse *r, *other;
        create(c, (struct watch_create){KEY("a"), .prev_kv = true});
        create(c, (struct watch_create){KEY("a")});
        c->read = c->count;
        for (int i = 0; i < 4; i++) { /* create, modify, delete, create */
            put(f, "a", i == 2 ? NULL : i == 0 ? "one" : "two");
            notify(f, f->store.rev, missing == 0);
            run(f);
            r = next(c);
            other = next(c);
            if (r->watch_id == 1) {
                const Etcdserverpb__WatchResponse *swap = r;
                r = other;
                other = swap;
            }
            cr_expect_null(other->events[0]->prev_kv);
            cr_assert_eq(r->n_events, 1);
            cr_assert_eq(r->events[0]->prev_kv != NULL, i == 1 || i == 2, "event %d", i);
            if (i == 1)
                cr_expect(bytes_eq(pb_bytes(r->events[0]->prev_kv->value), BYTES_LIT("one")));
            if (i == 2)
                cr_expect(bytes_eq(pb_bytes(r->events[0]->prev_kv->value), BYTES_LIT("two")));
        }
        expect_nothing(c);
        cr_expect_eq(f->store.history.reads, missing == 0 ? 0 : 2);
        teardown(f);
    }
}

Test(watch_hub, prev_kv_is_left_out_when_it_was_compacted)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    const Etcdserverpb__WatchResponse *r;

    live_put(f, "a", "1"); /* 2 */
    live_put(f, "a", "2"); /* 3 */
    live_put(f, "a", "3"); /* 4 */
    f->store.compact_rev = 3;
    create(c, (struct watch_create){KEY("a"), .start_rev = 3, .prev_kv = true});
    expect_created(c, 0, 4);
    run(f);
    r = next(c);
    cr_assert_eq(r->n_events, 2);
    cr_expect_null(r->events[0]->prev_kv);
    cr_assert_not_null(r->events[1]->prev_kv);
    cr_expect(bytes_eq(pb_bytes(r->events[1]->prev_kv->value), BYTES_LIT("2")));
    teardown(f);
}

/* Fifty events of 26 bytes or less, to one watcher that takes parts and to two that get one
 * response. */
static void check_fragments(size_t limit)
{
    struct fixture *f = setup_with(1, limit);
    struct client *c = &f->clients[0];
    size_t parts = 0, events = 0;

    create(c, (struct watch_create){ALL_KEYS, .watch_id = 1000000, .fragment = true});
    create(c, (struct watch_create){ALL_KEYS, .watch_id = 5});
    create(c, (struct watch_create){KEY("k05"), .watch_id = 6, .fragment = true});
    c->read = c->count;
    for (int i = 0; i < 50; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%02d", i);
        store_change(&f->store, key, "a value");
    }
    f->store.rev++;
    notify(f, 2, true);
    while (c->read < c->count && c->got[c->read]->watch_id == 1000000) {
        const Etcdserverpb__WatchResponse *r = next(c);
        parts++;
        cr_expect_lt(c->got_bytes[c->read - 1], limit);
        cr_expect_eq(r->header->revision, 2);
        for (size_t i = 0; i < r->n_events; i++, events++) {
            char key[8];
            snprintf(key, sizeof key, "k%02zu", events);
            cr_expect(bytes_eq(pb_bytes(r->events[i]->kv->key), bytes_str(key)));
        }
        cr_expect_eq(r->fragment, events < 50, "all but the last part are marked");
        if (r->fragment)
            cr_expect_geq(c->got_bytes[c->read - 1] + 26, limit, "one more event would have fitted");
    }
    cr_expect_eq(events, 50);
    cr_expect_gt(parts, 3);
    cr_expect_eq(next(c)->n_events, 50);
    cr_expect_not(c->got[c->read - 1]->fragment);
    expect_event(c, 6, "k05", 2);
    expect_nothing(c);
    teardown(f);
}

Test(watch_hub, splits_a_large_response_only_if_asked)
{
    for (size_t limit = 250; limit < 300; limit++)
        check_fragments(limit);
}

Test(watch_hub, one_event_over_the_fragment_size_is_sent_whole)
{
    struct fixture *f = setup_with(1, 40);
    struct client *c = &f->clients[0];

    create(c, (struct watch_create){ALL_KEYS, .fragment = true});
    expect_created(c, 0, 1);
    live_put(f, "a", "more than forty bytes");
    expect_event(c, 0, "a", 2);
    store_change(&f->store, "b", "more than forty bytes");
    store_change(&f->store, "c", "more than forty bytes");
    f->store.rev++;
    notify(f, 3, true);
    cr_expect(next(c)->fragment, "each part holds at least one");
    cr_expect_not(next(c)->fragment);
    expect_nothing(c);
    teardown(f);
}

Test(watch_hub, catch_up_takes_at_most_a_thousand_revisions_and_never_half_of_one)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    int64_t last = 1;

    while (f->store.rev < 5000) {
        store_change(&f->store, "a", "x");
        store_change(&f->store, "b", "y");
        f->store.rev++;
    }
    watch_hub_advance(f->hub);
    create(c, (struct watch_create){ALL_KEYS, .start_rev = 2});
    expect_created(c, 0, 5000);
    run(f);
    while (c->read < c->count) {
        const Etcdserverpb__WatchResponse *r = next(c);
        cr_expect_leq(r->n_events, 2000);
        cr_expect_eq(r->n_events % 2, 0);
        for (size_t i = 0; i < r->n_events; i += 2) {
            cr_assert_eq(r->events[i]->kv->mod_revision, ++last);
            cr_assert_eq(r->events[i + 1]->kv->mod_revision, last);
        }
    }
    cr_expect_eq(last, 5000);
    teardown(f);
}

Test(watch_hub, a_large_batch_of_the_tail_is_cut_into_responses_and_taken_up_where_it_stopped)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    int64_t rev = 1;

    create(c, (struct watch_create){KEY("a")});
    expect_created(c, 0, 1);
    c->queue_max = c->queued = 1;
    while (f->store.rev < 2501)
        put(f, "a", "v");
    notify(f, 2, true);
    for (int i = 0; i < 3; i++) { /* room for one response each time */
        const Etcdserverpb__WatchResponse *r;
        c->queued = 0;
        watch_stream_writable(c->stream);
        run(f);
        r = next(c);
        expect_nothing(c);
        cr_assert_eq(r->n_events, i < 2 ? 1000 : 500);
        for (size_t k = 0; k < r->n_events; k++)
            cr_assert_eq(r->events[k]->kv->mod_revision, ++rev);
    }
    cr_expect_eq(f->store.history.reads, 0);
    teardown(f);
}

/* Where responses end is something clients see: a watcher of one key among many gets its thousand,
 * too. */
Test(watch_hub, a_catch_up_response_counts_the_revisions_of_its_watcher_from_its_start)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    while (f->store.rev < 5000)
        put(f, f->store.rev % 4 == 0 ? "a" : "b", "value");
    watch_hub_advance(f->hub);
    create(c, (struct watch_create){KEY("a"), .start_rev = 78});
    expect_created(c, 0, 5000);
    run(f);
    cr_expect_eq(next(c)->n_events, 1000);
    cr_expect_eq(c->got[c->read - 1]->events[0]->kv->mod_revision, 81);
    cr_expect_eq(next(c)->n_events, 230);
    expect_nothing(c);
    cr_expect_gt(f->store.history.reads, 2, "spread over several slices");
    teardown(f);
}

Test(watch_hub, the_one_revision_behind_a_full_response_is_not_lost)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    while (f->store.rev < 1002)
        put(f, "a", "value");
    watch_hub_advance(f->hub);
    create(c, (struct watch_create){KEY("a"), .start_rev = 2});
    expect_created(c, 0, 1002);
    run(f);
    cr_expect_eq(next(c)->n_events, 1000);
    expect_event(c, 0, "a", 1002);
    expect_nothing(c);
    teardown(f);
}

/* A hundred behind share the memory: each gets at least 256 KiB at a time, and not much more. */
Test(watch_hub, catch_up_responses_are_smaller_when_many_are_behind)
{
    struct fixture *f = setup_with(2, 1 << 30);
    struct client *c = &f->clients[0];

    while (f->store.rev < 1001) {
        for (int k = 0; k < 20; k++) {
            char key[16];
            snprintf(key, sizeof key, "k%02d", k);
            store_change(&f->store, key, "value");
        }
        f->store.rev++;
    }
    watch_hub_advance(f->hub);
    for (int i = 0; i < 100; i++) {
        create(&f->clients[0], (struct watch_create){ALL_KEYS, .start_rev = 2});
        /* reads everything, gets nothing */
        create(&f->clients[1], (struct watch_create){KEY("zz"), .start_rev = 2});
    }
    c->read = c->count;
    for (int steps = 0; c->count < c->read + 3; steps++) {
        cr_assert(watch_hub_step(f->hub, 0, 1));
        cr_assert_lt(steps, 27, "those who get nothing do not hold up the others for long");
    }
    for (int i = 0; i < 3; i++) {
        const Etcdserverpb__WatchResponse *r = next(c);

        cr_assert_gt(r->n_events, 0);
        cr_expect_eq(r->header->revision, r->events[r->n_events - 1]->kv->mod_revision);
        cr_expect_geq(c->got_bytes[c->read - 1], 256 * 1024);
        cr_expect_lt(c->got_bytes[c->read - 1], 260 * 1024);
    }
    teardown(f);
}

Test(watch_hub, a_response_that_is_being_gathered_can_be_given_up)
{
    for (int how = 0; how < 3; how++) {
        struct fixture *f = setup_with(2, 1 << 20);
        struct client *c = &f->clients[0];
        while (f->store.rev < 5000)
            put(f, f->store.rev % 4 == 0 ? "a" : "c", "value"); /* a: 1249 times */
        watch_hub_advance(f->hub);
        create(c, (struct watch_create){KEY("a"), .start_rev = 2});
        /* there is other work */
        create(&f->clients[1], (struct watch_create){KEY("a"), .start_rev = 4000});
        create(c, (struct watch_create){KEY("b")});
        c->read = c->count;
        watch_hub_step(f->hub, 0, 1); /* one slice of several */
        expect_nothing(c);
        if (how == 0) {
            watch_stream_cancel(c->stream, 0);
            cr_expect(next(c)->canceled);
        } else if (how == 1) { /* another watcher finds the sink full */
            c->queue_max = c->queued = 1;
            live_put(f, "b", "1");
            run(f);
            expect_nothing(c);
            c->queue_max = 0;
            watch_stream_writable(c->stream);
        } else { /* what it reads next is compacted; what it has gathered is good */
            f->store.compact_rev = 5000;
        }
        run(f);
        if (how == 0) {
            expect_nothing(c);
        } else if (how == 1) {
            cr_expect_eq(events_of(c), 1249 + 1);
        } else {
            cr_expect_gt(next(c)->n_events, 100);
            cr_expect(next(c)->compact_revision == 5000);
            expect_nothing(c);
        }
        teardown(f);
    }
}

Test(watch_hub, an_enormous_revision_is_read_and_sent_whole)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    size_t sizes[] = {1, 6000, 2};

    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        for (size_t k = 0; k < sizes[i]; k++) {
            char key[32];
            snprintf(key, sizeof key, "k%05zu", k);
            store_change(&f->store, key, "twenty-three bytes here");
        }
        f->store.rev++;
    }
    watch_hub_advance(f->hub);
    create(c, (struct watch_create){ALL_KEYS, .start_rev = 2});
    expect_created(c, 0, 4);
    run(f);
    for (int64_t rev = 2; rev <= 4;) {
        const Etcdserverpb__WatchResponse *r = next(c);
        for (size_t at = 0; at < r->n_events; rev++) {
            for (size_t k = 0; k < sizes[rev - 2]; k++, at++)
                cr_assert(at < r->n_events && r->events[at]->kv->mod_revision == rev);
        }
    }
    expect_nothing(c);
    teardown(f);
}

/* --- slow clients ------------------------------------------------------------------------------------------ */

/* --- large events ------------------------------------------------------------------------------------------------- */

/* A history of large values: each row one revision, each number the size of one put in KiB. Every
 * put has a previous value of the same size. */
static const uint16_t large_revs[][4] = {{1200}, {1200}, {1200}, {1200},       {3000}, {1000}, {1},  {1000, 1000, 1000},
                                         {900},  {5000}, {1},    {2500, 2500}, {2000}, {2000}, {90}, {3, 3, 3}};
enum { LARGE_FIRST = 2, LARGE_LAST = LARGE_FIRST + ARRAY_LEN(large_revs) - 1, CLIENTS_TAKE = 4 * 1024 * 1024 };

struct large {
    const char *name;
    bool live, prev, fragment; /* live: it watched all the time, and was slow */
    struct watch_hub *hub;
    struct watch_stream *stream;
    int64_t rev; /* the store's */
    bool full;
    int64_t next_rev;  /* whose events come next, */
    size_t next_event; /* and which of them */
    size_t messages;
};

static size_t large_count(int64_t rev)
{
    size_t n = 0;

    while (n < ARRAY_LEN(large_revs[0]) && large_revs[rev - LARGE_FIRST][n] > 0)
        n++;
    return n;
}

static struct watch_batch *large_batch(int64_t rev)
{
    static const uint8_t value[5000 * 1024];
    struct watch_batch *b = mem_zalloc(sizeof *b);

    *b = (struct watch_batch){.first_rev = rev, .last_rev = rev, .count = large_count(rev)};
    atomic_init(&b->refs, 1);
    b->events = mem_alloc(b->count * sizeof *b->events);
    buf_reserve(&b->storage, 2 * 5000 * 1024 + 4096); /* it must not move */
    for (size_t i = 0; i < b->count; i++) {
        struct wire_kv kv = {.key = BYTES_LIT("k"),
                             .value = bytes_of(value, large_revs[rev - LARGE_FIRST][i] * 1024u),
                             .create_revision = 1,
                             .mod_revision = rev,
                             .version = 2};
        size_t body = b->storage.len, prev;
        wire_append_kv(&b->storage, WIRE_TAG(2), &kv);
        prev = b->storage.len;
        wire_append_kv(&b->storage, WIRE_TAG(3), &kv);
        b->events[i] = (struct watch_event){.rev = rev,
                                            .key = BYTES_LIT("k"),
                                            .body = bytes_of(b->storage.data + body, prev - body),
                                            .prev = bytes_of(b->storage.data + prev, b->storage.len - prev),
                                            .has_prev = true};
    }
    return b;
}

static int64_t large_revision(void *ctx)
{
    return ((struct large *)ctx)->rev;
}

static int64_t large_compact_rev(void *ctx)
{
    (void)ctx;
    return -1;
}

static err_t large_history(void *ctx, int64_t from_rev, int64_t to_rev, bool want_prev,
                           bool (*each)(void *each_ctx, const struct watch_event *e), void *each_ctx)
{
    bool more = true;

    (void)ctx, (void)want_prev;
    for (int64_t rev = from_rev; more && rev <= to_rev; rev++) {
        struct watch_batch *b = large_batch(rev);
        for (size_t i = 0; more && i < b->count; i++)
            more = each(each_ctx, &b->events[i]);
        watch_batch_unref(b);
    }
    return OK;
}

static void *large_view(void *ctx)
{
    static struct fake_history history = {.events = large_history};

    (void)ctx;
    return &history;
}

static void large_take(void *ctx, struct bytes response)
{
    struct large *l = ctx;
    struct arena arena = {0};
    const Etcdserverpb__WatchResponse *r =
        (const Etcdserverpb__WatchResponse *)pb_decode(&etcdserverpb__watch_response__descriptor, &arena, response);
    int64_t first = l->next_rev;

    for (size_t i = 0; i < r->n_events; i++) {
        cr_assert_eq(r->events[i]->kv->mod_revision, l->next_rev, "%s", l->name);
        cr_assert_eq(r->events[i]->kv->value.len, large_revs[l->next_rev - LARGE_FIRST][l->next_event] * 1024u);
        cr_assert_eq(r->events[i]->prev_kv != NULL, l->prev);
        if (++l->next_event == large_count(l->next_rev)) {
            l->next_event = 0;
            l->next_rev++;
        }
    }
    if (r->n_events > 0) {
        bool alone = l->fragment ? r->n_events == 1 : l->next_rev == first + 1;
        cr_expect(response.len < CLIENTS_TAKE || alone, "%s: %zu bytes", l->name, response.len);
        cr_expect(l->next_event == 0 || r->fragment, "%s: a revision is cut", l->name);
        cr_expect_geq(r->header->revision, l->next_rev - (l->next_event == 0), "%s", l->name);
        cr_expect(r->fragment || r->header->revision < l->next_rev, "%s: the header is ahead", l->name);
        l->messages++;
    }
    arena_deinit(&arena);
}

static bool large_full(void *ctx)
{
    return ((struct large *)ctx)->full;
}

static void large_watch(struct large *l)
{
    struct watch_hub_options o = {.source = {large_revision, large_compact_rev, large_view, &fake_history, l},
                                  /* of a server that takes large requests */
                                  .fragment_bytes = 12 * 1024 * 1024};

    l->full = l->live;
    l->rev = l->live ? LARGE_FIRST - 1 : LARGE_LAST;
    l->next_rev = LARGE_FIRST;
    l->hub = watch_hub_new(&o);
    l->stream = watch_stream_open(l->hub, &(struct watch_sink){.send = large_take, .full = large_full, .ctx = l}, 0);
    watch_stream_create(l->stream, &(struct watch_create){KEY("k"), .start_rev = l->live ? 0 : LARGE_FIRST,
                                                          .prev_kv = l->prev, .fragment = l->fragment});
    while (l->rev < LARGE_LAST) {
        struct watch_batch *b = large_batch(++l->rev);
        watch_hub_notify(l->hub, b);
        watch_batch_unref(b);
    }
    l->full = false;
    watch_stream_writable(l->stream);
    for (int i = 0; watch_hub_step(l->hub, 0, 64 * 1024); i++)
        cr_assert_lt(i, 1000);
    cr_expect_eq(l->next_rev, LARGE_LAST + 1, "%s", l->name);
    watch_stream_close(l->stream);
    watch_hub_free(l->hub);
}

Test(watch_hub, a_response_is_one_that_clients_take)
{
    struct large watches[] = {
        {.name = "from the past"},
        {.name = "from the past, with previous values", .prev = true},
        {.name = "from the past, in fragments", .fragment = true},
        {.name = "in fragments, with previous values", .prev = true, .fragment = true},
        {.name = "a slow one", .live = true},
        {.name = "a slow one with previous values", .live = true, .prev = true},
    };

    for (size_t i = 0; i < ARRAY_LEN(watches); i++)
        large_watch(&watches[i]);
    cr_expect_eq(watches[0].messages, 9, "as few as possible: %zu", watches[0].messages);
    cr_expect_eq(watches[4].messages, 9, "%zu", watches[4].messages);
}

Test(watch_hub, a_slow_client_loses_nothing_and_holds_no_memory)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    struct watch_hub_stats stats;
    int64_t rev = 1;

    create(c, (struct watch_create){KEY("a")});
    expect_created(c, 0, 1);
    c->queue_max = 3;
    for (int i = 0; i < 3000; i++) {
        live_put(f, "a", "value");
        run(f);
        if (i % 200 == 199) { /* it reads now and then */
            c->queued = 0;
            watch_stream_writable(c->stream);
        }
    }
    watch_hub_stats(f->hub, &stats);
    cr_expect_eq(stats.slow_watchers, 1);
    cr_expect_gt(stats.pending_events, 100);
    cr_expect_lt(c->count, 60, "it was not sent what it did not read");
    c->queue_max = 0;
    watch_stream_writable(c->stream);
    run(f);
    while (c->read < c->count) {
        const Etcdserverpb__WatchResponse *r = next(c);
        for (size_t i = 0; i < r->n_events; i++)
            cr_assert_eq(r->events[i]->kv->mod_revision, ++rev);
    }
    cr_expect_eq(rev, f->store.rev);
    watch_hub_stats(f->hub, &stats);
    cr_expect_eq(stats.slow_watchers, 0);
    cr_expect_eq(stats.events_sent, 3000);
    live_put(f, "a", "live again");
    expect_event(c, 0, "a", f->store.rev);
    teardown(f);
}

Test(watch_hub, a_slightly_slow_client_is_served_from_the_tail)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    create(c, (struct watch_create){KEY("a"), .prev_kv = true});
    expect_created(c, 0, 1);
    live_put(f, "a", "0");
    expect_event(c, 0, "a", 2);
    c->queue_max = 1;
    c->queued = 1;
    for (int i = 0; i < 100; i++)
        live_put(f, "a", "value");
    c->queue_max = 0;
    watch_stream_writable(c->stream);
    run(f);
    cr_assert_eq(next(c)->n_events, 100);
    for (size_t i = 0; i < 100; i++) {
        cr_expect_eq(c->got[c->read - 1]->events[i]->kv->mod_revision, 3 + (int64_t)i);
        cr_expect_not_null(c->got[c->read - 1]->events[i]->prev_kv);
    }
    expect_nothing(c);
    cr_expect_eq(f->store.history.reads, 0, "nothing was read");
    teardown(f);
}

Test(watch_hub, falling_behind_compaction_ends_a_watcher)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    const Etcdserverpb__WatchResponse *r;

    create(c, (struct watch_create){KEY("a")});
    create(c, (struct watch_create){KEY("other")});
    c->read = c->count;
    c->queue_max = 1;
    c->queued = 1;
    for (int i = 0; i < 10; i++)
        live_put(f, "a", "value");
    f->store.compact_rev = 6;
    run(f);
    expect_nothing(c);
    c->queue_max = 0;
    watch_stream_writable(c->stream);
    run(f);
    r = next(c);
    cr_expect(r->canceled && r->compact_revision == 6 && r->watch_id == 0 && r->header->revision == 0);
    expect_nothing(c);
    live_put(f, "a", "more");
    live_put(f, "other", "more");
    expect_event(c, 1, "other", f->store.rev);
    expect_nothing(c);
    teardown(f);
}

Test(watch_hub, a_watcher_that_is_caught_up_does_not_mind_compaction)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    create(c, (struct watch_create){KEY("a")});
    expect_created(c, 0, 1);
    for (int i = 0; i < 10; i++)
        live_put(f, "b", "value");
    f->store.compact_rev = f->store.rev;
    run(f);
    expect_nothing(c);
    live_put(f, "a", "1");
    expect_event(c, 0, "a", f->store.rev);
    teardown(f);
}

Test(watch_hub, revisions_nobody_captured_are_read_from_history)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    create(c, (struct watch_create){KEY("a")});
    create(c, (struct watch_create){KEY("a"), .start_rev = 4});
    c->read = c->count;
    put(f, "a", "2");
    watch_hub_advance(f->hub);
    put(f, "a", "3");
    put(f, "a", "4");
    notify(f, 4, true); /* 3 is missing */
    run(f);
    expect_event(c, 1, "a", 4);
    cr_expect_eq(next(c)->n_events, 3);
    expect_nothing(c);
    put(f, "a", "5");
    put(f, "a", "6");
    notify(f, 6, true); /* both are live, and 5 is missing */
    run(f);
    cr_expect_eq(next(c)->n_events, 2);
    cr_expect_eq(next(c)->n_events, 2);
    expect_nothing(c);
    teardown(f);
}

Test(watch_hub, a_failed_read_is_tried_again_later)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    live_put(f, "a", "1");
    create(c, (struct watch_create){KEY("a"), .start_rev = 2});
    expect_created(c, 0, 2);
    f->store.history_error = ERR_IO;
    cr_expect_not(watch_hub_step(f->hub, 5000, 1000));
    cr_expect_not(watch_hub_step(f->hub, 5050, 1000));
    cr_expect_eq(f->store.history.reads, 1, "no busy loop");
    cr_expect(watch_hub_behind(f->hub));
    f->store.history_error = OK;
    watch_hub_step(f->hub, 5100, 1000);
    expect_event(c, 0, "a", 2);
    cr_expect_not(watch_hub_behind(f->hub));
    teardown(f);
}

/* Twenty watchers with prev_kv resume far apart, and each has one event among the changes of another key. */
static struct fake_history resume_quiet_watchers(uint64_t by_key_changes_min)
{
    enum { WATCHERS = 20, APART = 500 };
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    struct fake_history used;
    char key[16];

    f->store.history.by_key_changes_min = by_key_changes_min;
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < WATCHERS; i++) {
            snprintf(key, sizeof key, "q%d", i);
            put(f, key, "value");
        }
        while (round == 0 && f->store.rev < 100 + WATCHERS * APART)
            put(f, "busy", "value");
    }
    watch_hub_advance(f->hub);
    for (int i = 0; i < WATCHERS; i++) {
        snprintf(key, sizeof key, "q%d", i);
        create(c, (struct watch_create){.key = bytes_str(key), .start_rev = 100 + i * APART, .prev_kv = true});
        expect_created(c, i, f->store.rev);
    }
    run(f);
    for (int i = 0; i < WATCHERS; i++)
        cr_expect_not_null(next(c)->events[0]->prev_kv);
    expect_nothing(c);
    used = f->store.history;
    teardown(f);
    return used;
}

Test(watch_hub, a_lagging_watcher_loads_only_its_own_values)
{
    const struct fake_history shared = resume_quiet_watchers(0), by_key = resume_quiet_watchers(1);

    cr_expect(shared.bodies_loaded == 20 && shared.prevs_loaded == 20);
    cr_expect_leq(shared.events_read, 10100, "they share one pass");
    cr_expect(by_key.bodies_loaded == 20 && by_key.prevs_loaded == 20);
    cr_expect_eq(by_key.events_read, 20);
}

Test(watch_hub, a_watcher_of_few_keys_does_not_read_all_changes_of_few_large_revisions)
{
    enum { REVISIONS = 200, KEYS = 100 };
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    char key[16];

    f->store.history.by_key_changes_min = 2 * REVISIONS;
    for (int rev = 0; rev < REVISIONS; rev++) {
        for (int i = 0; i < KEYS; i++) {
            snprintf(key, sizeof key, "k%d", i);
            store_change(&f->store, key, "value");
        }
        f->store.rev++;
    }
    watch_hub_advance(f->hub);
    create(c, (struct watch_create){KEY("k7"), .start_rev = 1});
    run(f);
    cr_expect_eq(events_of(c), REVISIONS);
    cr_expect_lt(f->store.history.events_read, REVISIONS * KEYS / 2);
    teardown(f);
}

Test(watch_hub, streams_take_turns)
{
    struct fixture *f = setup_with(2, 1 << 20);

    while (f->store.rev < 4001)
        put(f, "a", "value");
    watch_hub_advance(f->hub);
    for (int i = 0; i < 50; i++) /* fifty watchers on one stream, one on the other */
        create(&f->clients[0], (struct watch_create){KEY("a"), .start_rev = 2});
    create(&f->clients[1], (struct watch_create){KEY("a"), .start_rev = 2});
    expect_created(&f->clients[1], 0, 4001);
    while (events_of(&f->clients[1]) < 4000)
        cr_assert(watch_hub_step(f->hub, 0, 1));
    cr_expect_leq(events_of(&f->clients[0]), 5000, "fifty do not go before one");
    run(f);
    cr_expect_eq(events_of(&f->clients[0]), 50 * 4000);
    cr_expect_lt(f->store.history.events_read, 3 * 4000 + 4000, "watchers that start together share what is read");
    teardown(f);
}

Test(watch_hub, a_client_does_not_wait_for_every_stream_of_another)
{
    struct fixture *f = setup_with(4, 1 << 20);
    size_t others = 0;

    while (f->store.rev < 8001)
        put(f, "a", "value");
    watch_hub_advance(f->hub);
    for (uint64_t i = 0; i < 4; i++)
        watch_stream_set_client(f->clients[i].stream, (struct fair_key){.client = i / 3, .connection = i});
    for (size_t i = 0; i < 3; i++)
        create(&f->clients[i], (struct watch_create){KEY("a"), .start_rev = 2});
    create(&f->clients[3], (struct watch_create){KEY("a"), .start_rev = 7900});
    while (events_of(&f->clients[3]) == 0)
        cr_assert(watch_hub_step(f->hub, 0, 1));
    for (size_t i = 0; i < 3; i++)
        others += events_of(&f->clients[i]);
    cr_expect_leq(others, 1000, "one response, and not one for each stream");
    run(f);
    teardown(f);
}

/* --- progress (2.5), cancel (2.6), demand -------------------------------------------------------------------- */

static void expect_progress(struct client *c, int64_t id, int64_t rev)
{
    const Etcdserverpb__WatchResponse *r = next(c);

    cr_expect(!r->created && !r->canceled && r->n_events == 0 && r->compact_revision == 0);
    cr_expect_eq(r->watch_id, id);
    cr_expect_eq(r->header->revision, rev);
}

Test(watch_hub, manual_progress_speaks_for_all_or_not_at_all)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    watch_stream_progress(c->stream);
    expect_nothing(c); /* no watcher */
    create(c, (struct watch_create){KEY("a")});
    create(c, (struct watch_create){KEY("b")});
    c->read = c->count;
    watch_stream_progress(c->stream);
    expect_progress(c, -1, 1);
    live_put(f, "a", "1");
    expect_event(c, 0, "a", 2);
    watch_stream_progress(c->stream);
    expect_progress(c, -1, 2);
    expect_nothing(c);

    create(c, (struct watch_create){KEY("a"), .start_rev = 4}); /* a future start */
    expect_created(c, 2, 2);
    watch_stream_progress(c->stream);
    live_put(f, "z", "1");
    watch_stream_progress(c->stream);
    expect_nothing(c);
    live_put(f, "z", "2");
    watch_stream_progress(c->stream);
    expect_progress(c, -1, 4);

    create(c, (struct watch_create){KEY("a"), .start_rev = 2}); /* one that is behind */
    expect_created(c, 3, 4);
    watch_stream_progress(c->stream);
    expect_nothing(c);
    run(f);
    expect_event(c, 3, "a", 2);
    watch_stream_progress(c->stream);
    expect_progress(c, -1, 4);

    f->store.compact_rev = 3;
    /* compacted, not yet cancelled by the client */
    create(c, (struct watch_create){KEY("a"), .start_rev = 2});
    c->read = c->count;
    watch_stream_progress(c->stream);
    expect_nothing(c);
    watch_stream_cancel(c->stream, 4);
    next(c);
    watch_stream_progress(c->stream);
    expect_progress(c, -1, 4);
    c->queue_max = 1; /* full: dropped, the client asks again */
    watch_stream_progress(c->stream);
    expect_nothing(c);
    teardown(f);
}

Test(watch_hub, progress_never_runs_ahead_of_the_hub)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    create(c, (struct watch_create){KEY("a")});
    expect_created(c, 0, 1);
    put(f, "a", "2"); /* in the store, its event still on the way */
    watch_stream_progress(c->stream);
    expect_progress(c, -1, 1);
    create(c, (struct watch_create){KEY("a")}); /* begins after 2 */
    expect_created(c, 1, 2);
    watch_stream_progress(c->stream);
    expect_nothing(c);
    notify(f, 2, true);
    expect_event(c, 0, "a", 2);
    expect_nothing(c);
    watch_stream_progress(c->stream);
    expect_progress(c, -1, 2);
    teardown(f);
}

Test(watch_hub, periodic_progress_skips_those_that_had_events)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    uint64_t next_ms, now = 0, due;

    create(c, (struct watch_create){KEY("a"), .progress_notify = true});
    create(c, (struct watch_create){KEY("b"), .progress_notify = true});
    create(c, (struct watch_create){KEY("a")});
    create(c, (struct watch_create){KEY("a"), .progress_notify = true, .start_rev = 100});
    c->read = c->count;
    watch_hub_tick(f->hub, now, &next_ms);
    expect_nothing(c);
    cr_expect_leq(next_ms, 1100);
    due = 0;
    for (int tick = 0; tick < 3; tick++) {
        if (tick == 1) {
            live_put(f, "b", "1");
            expect_event(c, 1, "b", 2);
        }
        do {
            now = next_ms;
            watch_hub_tick(f->hub, now, &next_ms);
            cr_assert_gt(next_ms, now);
        } while (c->read == c->count && now < 10000);
        cr_expect_geq(now - due, 1000, "period 1000 ms ...");
        cr_expect_leq(now - due, 1100, "... plus up to 10 %%");
        due = now;
        expect_progress(c, 0, tick == 0 ? 1 : 2);
        if (tick != 1)
            expect_progress(c, 1, tick == 0 ? 1 : 2);
        expect_nothing(c);
    }
    teardown(f);
}

Test(watch_hub, cancel_is_answered_once_and_nothing_follows)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    const Etcdserverpb__WatchResponse *r;

    create(c, (struct watch_create){KEY("a")});
    expect_created(c, 0, 1);
    watch_stream_cancel(c->stream, 77);
    expect_nothing(c);
    live_put(f, "a", "1");
    expect_event(c, 0, "a", 2);
    watch_stream_cancel(c->stream, 0);
    r = next(c);
    cr_expect(r->canceled && !r->created && r->compact_revision == 0);
    cr_expect_str_eq(r->cancel_reason, "");
    cr_expect_eq(r->header->revision, 2);
    watch_stream_cancel(c->stream, 0);
    live_put(f, "a", "2");
    run(f);
    expect_nothing(c);
    /* also one that is behind */
    create(c, (struct watch_create){KEY("a"), .start_rev = 2});
    expect_created(c, 1, 3);
    watch_stream_cancel(c->stream, 1);
    cr_expect(next(c)->canceled);
    run(f);
    expect_nothing(c);
    teardown(f);
}

Test(watch_hub, demand_follows_the_watchers)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    cr_expect_eq(watch_hub_demand(f->hub), 0);
    create(c, (struct watch_create){KEY("a")});
    cr_expect_eq(watch_hub_demand(f->hub), 1);
    create(c, (struct watch_create){KEY("a"), .prev_kv = true});
    cr_expect_eq(watch_hub_demand(f->hub), 2);
    watch_stream_cancel(c->stream, 1);
    cr_expect_eq(watch_hub_demand(f->hub), 1);
    watch_stream_cancel(c->stream, 0);
    cr_expect_eq(watch_hub_demand(f->hub), 0);
    teardown(f);
}

Test(watch_hub, the_ranges_with_prev_kv_follow_the_watchers)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    struct watch_prev_ranges *ranges = watch_hub_prev_ranges(f->hub);

    create(c, (struct watch_create){KEY("a")});
    create(c, (struct watch_create){KEY("c"), .prev_kv = true});
    cr_expect_not(watch_prev_ranges_overlap(ranges, BYTES_LIT("a"), BYTES_LIT("c")));
    cr_expect_not(watch_prev_ranges_overlap(ranges, BYTES_LIT("c\0"), BYTES_LIT("\0")));
    cr_expect(watch_prev_ranges_overlap(ranges, BYTES_LIT("a"), BYTES_LIT("d")));
    watch_stream_cancel(c->stream, 1);
    cr_expect_not(watch_prev_ranges_overlap(ranges, BYTES_LIT("a"), BYTES_LIT("d")));
    teardown(f);
}

Test(watch_hub, a_lagging_watcher_does_not_need_the_previous_values_of_other_keys)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];

    create(c, (struct watch_create){KEY("a"), .watch_id = 1, .prev_kv = true});
    expect_created(c, 1, 1);
    c->queued = c->queue_max = 1;
    put(f, "a", "v");
    put(f, "b", "v");
    put(f, "b", NULL);
    notify(f, 2, false);
    expect_nothing(c);
    c->queue_max = 0;
    watch_stream_writable(c->stream);
    run(f);
    expect_event(c, 1, "a", 2);
    cr_expect_eq(f->store.history.reads, 0);
    teardown(f);
}

/* --- memory ------------------------------------------------------------------------------------------------ */

#if defined(__SANITIZE_ADDRESS__)
size_t __sanitizer_get_current_allocated_bytes(void); /* gcc ships no header for it */
static size_t heap_bytes(void)
{
    return __sanitizer_get_current_allocated_bytes();
}
#else
#include <malloc.h>
static size_t heap_bytes(void)
{
    return mallinfo2().uordblks;
}
#endif

static void count_only(void *ctx, struct bytes response)
{
    size_t *bytes = ctx;

    *bytes += response.len;
}

static bool never_full(void *ctx)
{
    (void)ctx;
    return false;
}

/* Every watcher wants another range with Kubernetes-like names: the dearest case. */
Test(watch_hub, a_watcher_costs_at_most_350_bytes)
{
    enum { MANY = 10000 };
    for (int kind = 0; kind < 3; kind++) { /* one key each, one range each, all the same range */
        struct fixture *f = setup_with(0, 1 << 20);
        size_t sent = 0, before, per_watcher;
        struct watch_sink sink = {.send = count_only, .full = never_full, .ctx = &sent};
        struct watch_stream *s = watch_stream_open(f->hub, &sink, 0);
        before = heap_bytes();
        for (int i = 0; i < MANY; i++) {
            char key[64], end[64];
            snprintf(key, sizeof key, "/registry/pods/namespace/pod-%05d", kind == 2 ? 0 : i);
            snprintf(end, sizeof end, "/registry/pods/namespace/pod-%05d0", kind == 2 ? 0 : i);
            watch_stream_create(s, &(struct watch_create){.key = bytes_str(key),
                                                          .end = kind == 0 ? (struct bytes){0} : bytes_str(end)});
        }
        per_watcher = (heap_bytes() - before) / MANY;
        cr_log_info("kind %d: %zu bytes per watcher", kind, per_watcher);
        cr_expect_leq(per_watcher, 350, "kind %d: %zu bytes per watcher", kind, per_watcher);
        cr_expect_gt(per_watcher, 50, "measured nothing");
        if (kind == 2)
            cr_expect_lt(per_watcher, 130, "equal ranges are stored once");
        watch_hub_check(f->hub);
        watch_stream_close(s);
        teardown(f);
    }
}

/* However long a client does not read and however many revisions pass: the hub keeps a bounded
 * tail, and nothing afterwards. */
Test(watch_hub, what_is_kept_for_slow_clients_is_bounded)
{
    struct fixture *f = setup();
    struct client *c = &f->clients[0];
    size_t before, peak = 0;

    create(c, (struct watch_create){KEY("a")});
    c->queue_max = c->queued = 1;
    before = heap_bytes();
    for (int i = 0; i < 3000; i++) {
        struct watch_batch *b;
        put(f, "a", "v");
        b = batch_of(&f->store, f->store.rev, f->store.rev, true);
        buf_reserve(&b->storage, 64 * 1024); /* as large as a batch of big values */
        b->events[0] = event_of(&f->store.changes[f->store.count - 1], true, &b->storage);
        watch_hub_notify(f->hub, b);
        watch_batch_unref(b);
        if (i % 100 == 0 && heap_bytes() - before > peak)
            peak = heap_bytes() - before;
    }
    cr_expect_lt(peak, 8 * 1024 * 1024, "%zu", peak);
    c->queue_max = 0;
    watch_stream_writable(c->stream);
    run(f);
    teardown(f);
}

/* --- the model --------------------------------------------------------------------------------------------- */

enum { MODEL_CLIENTS = 6, MODEL_IDS = 12 };

struct model_watcher {
    bool open, compacted, was_behind, in_fragment;
    int64_t start, last_rev; /* last_rev: of the last event had */
    size_t at;               /* next change to look at */
    struct watch_create create;
    char key[8], end[8];
    uint64_t progress_seen;
};

struct model_client {
    struct client client;
    struct model *model;
    struct model_watcher watchers[MODEL_IDS]; /* by id: the test always chooses 1..MODEL_IDS-1 */
    int64_t expect_created, expect_canceled;  /* id whose answer must come next, or 0 */
    bool expect_progress_only;
};

struct model {
    struct store store;
    struct watch_hub *hub;
    struct prng prng;
    struct model_client clients[MODEL_CLIENTS];
    int64_t told;  /* what the hub has been notified of */
    bool now_live; /* inside notify */
    uint64_t events, cancels, progress, fragments, catch_ups;
};

static bool model_wants(const struct model_watcher *w, const struct change *c)
{
    struct bytes key = bytes_str(c->key), begin = w->create.key, end = w->create.end;
    bool in = end.len == 0
                  ? bytes_eq(key, begin)
                  : bytes_cmp(key, begin) >= 0 && ((end.len == 1 && end.data[0] == 0) || bytes_cmp(key, end) < 0);

    return in && c->rev >= w->start && !(c->is_delete ? w->create.no_delete : w->create.no_put);
}

/* The next change that the watcher must get, or NULL. */
static const struct change *model_next(struct model *m, struct model_watcher *w)
{
    while (w->at < m->store.count && !model_wants(w, &m->store.changes[w->at]))
        w->at++;
    return w->at < m->store.count ? &m->store.changes[w->at] : NULL;
}

static void model_events(struct model *m, struct model_watcher *w, const Etcdserverpb__WatchResponse *r)
{
    int64_t revs = 0, first = r->events[0]->kv->mod_revision;

    cr_assert(w->open && !w->compacted, "an event after the end");
    cr_assert(first > w->last_rev || (w->in_fragment && first == w->last_rev), "revision %d split", (int)first);
    for (size_t i = 0; i < r->n_events; i++) {
        const struct change *want = model_next(m, w);
        const Mvccpb__Event *e = r->events[i];
        struct wire_kv kv;
        cr_assert_not_null(want);
        cr_assert_eq(e->kv->mod_revision, want->rev, "got %d, want %d", (int)e->kv->mod_revision, (int)want->rev);
        kv = kv_of(want);
        cr_assert(bytes_eq(pb_bytes(e->kv->key), kv.key) && bytes_eq(pb_bytes(e->kv->value), kv.value));
        cr_assert_eq(e->kv->version, kv.version);
        cr_assert_eq(e->type == MVCCPB__EVENT__EVENT_TYPE__DELETE, want->is_delete);
        if (!w->create.prev_kv || want->is_create) {
            cr_assert_null(e->prev_kv);
        } else if (e->prev_kv == NULL) {
            cr_assert_lt(want->rev - 1, m->store.compact_rev, "prev_kv missing at %d", (int)want->rev);
        } else {
            cr_assert(bytes_eq(pb_bytes(e->prev_kv->value), bytes_str(want->prev_value)));
            cr_assert_eq(e->prev_kv->mod_revision, want->prev_rev);
        }
        revs += want->rev != w->last_rev;
        w->last_rev = want->rev;
        w->at++;
        m->events++;
    }
    w->in_fragment = r->fragment;
    m->fragments += r->fragment;
    if (r->fragment)
        cr_assert(w->create.fragment);
    cr_assert_leq(revs, m->now_live ? 1 : 1000);
    if (m->now_live) {
        cr_assert_eq(r->header->revision, w->last_rev);
    } else {
        cr_assert_geq(r->header->revision, w->last_rev);
        m->catch_ups++;
    }
    if (!r->fragment) { /* a revision is whole: the next change the watcher wants is of a later one */
        const struct change *after = model_next(m, w);
        if (after != NULL) {
            cr_assert_gt(after->rev, w->last_rev, "half of revision %d", (int)w->last_rev);
            cr_assert(revs == 1000 || after->rev > r->header->revision, "the header claims %d", (int)after->rev);
        }
    }
}

static void model_progress(struct model *m, struct model_client *mc, int64_t id, int64_t rev)
{
    size_t watchers = 0;

    m->progress++;
    for (int i = 1; i < MODEL_IDS; i++) {
        struct model_watcher *w = &mc->watchers[i];
        const struct change *next_change;
        if (!w->open || (id != -1 && id != i))
            continue;
        watchers++;
        cr_assert_not(w->compacted);
        next_change = model_next(m, w);
        if (next_change != NULL)
            cr_assert_gt(next_change->rev, rev, "progress ahead of an event");
        if (w->create.start_rev > 0)
            cr_assert_geq(rev, w->create.start_rev);
        if (id != -1)
            cr_assert(w->create.progress_notify);
    }
    cr_assert_gt(watchers, 0);
}

static void model_response(struct client *c, const Etcdserverpb__WatchResponse *r)
{
    struct model_client *mc = c->model;
    struct model *m = mc->model;
    struct model_watcher *w;

    if (!r->created && !r->canceled && r->n_events == 0) {
        model_progress(m, mc, r->watch_id, r->header->revision);
        return;
    }
    cr_assert(r->watch_id > 0 && r->watch_id < MODEL_IDS);
    w = &mc->watchers[r->watch_id];
    if (r->created) {
        cr_assert_eq(mc->expect_created, r->watch_id);
        mc->expect_created = 0;
        cr_assert_eq(r->header->revision, m->store.rev);
        w->open = true;
    } else if (r->canceled && r->compact_revision != 0) {
        cr_assert(w->open && !w->compacted);
        cr_assert(w->was_behind, "a watcher that was never behind");
        cr_assert_eq(r->compact_revision, m->store.compact_rev);
        cr_assert_eq(r->header->revision, 0);
        w->compacted = true;
        m->cancels++;
    } else if (r->canceled) {
        cr_assert_eq(mc->expect_canceled, r->watch_id);
        mc->expect_canceled = 0;
        w->open = false;
    } else {
        model_events(m, w, r);
    }
}

static void model_open_client(struct model *m, size_t i)
{
    struct model_client *mc = &m->clients[i];
    struct watch_sink sink = {.send = sink_send, .full = sink_full, .ctx = &mc->client};

    *mc = (struct model_client){.model = m};
    mc->client.model = mc;
    mc->client.on_response = model_response;
    mc->client.stream = watch_stream_open(m->hub, &sink, 0);
}

static void model_create(struct model *m)
{
    struct model_client *mc = &m->clients[prng_below(&m->prng, MODEL_CLIENTS)];
    int64_t id = 1 + (int64_t)prng_below(&m->prng, MODEL_IDS - 1);
    struct model_watcher *w = &mc->watchers[id];
    struct watch_create *c = &w->create;

    if (w->open)
        return;
    *w = (struct model_watcher){0};
    snprintf(w->key, sizeof w->key, "k%02d", (uint8_t)prng_below(&m->prng, 20));
    snprintf(w->end, sizeof w->end, "k%02d", (uint8_t)(1 + prng_below(&m->prng, 20)));
    c->key = bytes_str(w->key);
    switch (prng_below(&m->prng, 3)) {
    case 0:
        break;
    case 1:
        c->end = BYTES_LIT("\0");
        break;
    default:
        c->end = bytes_str(w->end);
        if (bytes_cmp(c->key, c->end) >= 0)
            return;
    }
    c->watch_id = id;
    c->prev_kv = prng_below(&m->prng, 2) == 0;
    c->fragment = prng_below(&m->prng, 3) == 0;
    c->no_put = prng_below(&m->prng, 6) == 0;
    c->no_delete = prng_below(&m->prng, 6) == 0;
    c->progress_notify = prng_below(&m->prng, 2) == 0;
    switch (prng_below(&m->prng, 4)) {
    case 0:
        c->start_rev = 0;
        break;
    case 1:
        c->start_rev = m->store.rev + 1 + (int64_t)prng_below(&m->prng, 20);
        break;
    case 2:
        c->start_rev = 1 + (int64_t)prng_below(&m->prng, (uint64_t)m->store.rev);
        break;
    default:
        c->start_rev = m->store.rev - (int64_t)prng_below(&m->prng, m->store.rev < 50 ? 1 : 50);
    }
    w->start = c->start_rev == 0 ? m->store.rev + 1 : c->start_rev;
    w->was_behind = w->start <= m->store.rev;
    mc->expect_created = id;
    watch_stream_create(mc->client.stream, c);
    cr_assert_eq(mc->expect_created, 0, "no answer to a create");
}

static void model_write(struct model *m)
{
    int64_t first = m->store.rev + 1;
    size_t revs = 1 + prng_below(&m->prng, 4);
    struct watch_batch *b;

    if (m->store.count + 200 > CHANGES_MAX)
        return;
    for (size_t i = 0; i < revs; i++) {
        size_t changes = prng_below(&m->prng, 10) == 0 ? 40 : 1 + prng_below(&m->prng, 3);
        for (size_t k = 0; k < changes; k++) {
            char key[8], value[24];
            snprintf(key, sizeof key, "k%02d", (uint8_t)prng_below(&m->prng, 20));
            snprintf(value, sizeof value, "%d.%d", (int)m->store.rev + 1, (int)k);
            store_change(&m->store, key, prng_below(&m->prng, 3) == 0 ? NULL : value);
        }
        if (m->store.count > 0 && m->store.changes[m->store.count - 1].rev == m->store.rev + 1)
            m->store.rev++;
    }
    if (m->store.rev < first)
        return;
    for (int i = 0; i < MODEL_CLIENTS; i++) { /* who may go behind now */
        for (int k = 1; k < MODEL_IDS; k++)
            m->clients[i].watchers[k].was_behind = true;
    }
    if (prng_below(&m->prng, 30) == 0) {
        watch_hub_advance(m->hub);
    } else {
        b = batch_of(&m->store, first, m->store.rev, prng_below(&m->prng, 10) != 0);
        m->now_live = true;
        watch_hub_notify(m->hub, b);
        m->now_live = false;
        watch_batch_unref(b);
    }
}

static void model_quiesce(struct model *m)
{
    for (int i = 0; i < MODEL_CLIENTS; i++) {
        m->clients[i].client.queued = 0;
        m->clients[i].client.queue_max = 0;
        watch_stream_writable(m->clients[i].client.stream);
    }
    while (watch_hub_step(m->hub, 0, 1000))
        ;
    cr_assert_not(watch_hub_behind(m->hub));
    for (int i = 0; i < MODEL_CLIENTS; i++) {
        for (int k = 1; k < MODEL_IDS; k++) {
            struct model_watcher *w = &m->clients[i].watchers[k];
            if (w->open && !w->compacted)
                cr_assert_null(model_next(m, w), "client %d watcher %d did not get everything", i, k);
        }
        watch_stream_progress(m->clients[i].client.stream);
    }
}

static void model_client_step(struct model *m)
{
    struct model_client *mc = &m->clients[prng_below(&m->prng, MODEL_CLIENTS)];
    int64_t id = (int64_t)prng_below(&m->prng, MODEL_IDS);

    switch (prng_below(&m->prng, 8)) {
    case 0:
        mc->client.queue_max = prng_below(&m->prng, 2) == 0 ? 0 : 1 + prng_below(&m->prng, 10);
        break;
    case 1:
    case 2:
        mc->client.queued = 0;
        watch_stream_writable(mc->client.stream);
        break;
    case 3:
        mc->expect_canceled = id > 0 && mc->watchers[id].open ? id : 0;
        watch_stream_cancel(mc->client.stream, id);
        cr_assert_eq(mc->expect_canceled, 0, "no answer to a cancel");
        break;
    case 4:
        if (prng_below(&m->prng, 20) == 0) {
            size_t i = (size_t)(mc - m->clients);
            client_deinit(&mc->client);
            model_open_client(m, i);
        }
        break;
    default:
        watch_stream_progress(mc->client.stream);
    }
}

static void model_run(uint64_t seed)
{
    struct model *m = mem_zalloc(sizeof *m);
    struct watch_hub_options o = {
        .source = {source_revision, source_compact_rev, source_view, &fake_history, &m->store},
        .cluster_id = 11,
        .member_id = 12,
        .fragment_bytes = 500,
        .progress_interval_ms = 100,
        .seed = seed,
        .catch_up_bytes = seed % 2 == 0 ? 0 : 64 << 10,
    };
    uint64_t now = 0;

    store_init(&m->store);
    m->store.history.by_key_changes_min = seed % 3 * 4;
    prng_init(&m->prng, seed);
    m->hub = watch_hub_new(&o);
    watch_hub_set_term(m->hub, 13);
    for (size_t i = 0; i < MODEL_CLIENTS; i++)
        model_open_client(m, i);
    for (int step = 0; step < 4000; step++) {
        uint64_t next_ms;
        switch (prng_below(&m->prng, 8)) {
        case 0:
        case 1:
            model_create(m);
            break;
        case 2:
        case 3:
            model_write(m);
            break;
        case 4:
            watch_hub_step(m->hub, now, prng_below(&m->prng, 80000));
            break;
        case 5:
            if (prng_below(&m->prng, 10) == 0 && m->store.compact_rev < m->store.rev)
                m->store.compact_rev =
                    m->store.rev - (int64_t)prng_below(&m->prng, (uint64_t)(m->store.rev - m->store.compact_rev));
            now += prng_below(&m->prng, 60);
            watch_hub_tick(m->hub, now, &next_ms);
            break;
        default:
            model_client_step(m);
        }
        if (step % 20 == 0)
            watch_hub_check(m->hub);
        if (step % 500 == 499)
            model_quiesce(m);
    }
    /* the race was one */
    cr_expect_gt(m->events, 500);
    cr_expect_gt(m->catch_ups, 100);
    cr_expect_gt(m->progress, 20);
    cr_expect_gt(m->fragments, 5);
    cr_expect_gt(m->cancels, 5);
    for (size_t i = 0; i < MODEL_CLIENTS; i++)
        client_deinit(&m->clients[i].client);
    watch_hub_free(m->hub);
    mem_free(m->store.changes);
    mem_free(m);
}

Test(watch_hub, random_clients_get_exactly_their_events)
{
    for (uint64_t seed = 1; seed <= 25; seed++)
        model_run(seed);
}
