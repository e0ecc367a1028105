/* Watchers on an I/O loop: its hub, the batches from the main loop's hub, and a loop that runs late. The file under
 * test is included, so that the store and the calls around it can be replaced. */
#include "server/rpc/io/io_loop_watch.c"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "proto/pb.h"
#include "proto/wire.h"
#include "tests/unit/support/fake_history.h"
#include "tests/unit/support/leak_check.h"

TestSuite(io_loop_watch, .fini = leak_check);

enum { KEYS = 4, WATCHERS = 12, FAT_BYTES = PASSED_BYTES_MAX / 4 };

/* Every revision puts one key, whose index is the revision modulo KEYS. */
static const char *const keys[KEYS] = {"a", "b", "c", "d"};

static struct {
    int64_t rev; /* of the member */
    size_t histories;
    bool revoked; /* as of the last published state */
} store;

static struct bytes key_at(int64_t rev)
{
    return bytes_str(keys[rev % KEYS]);
}

static void append_body(struct buf *b, int64_t rev)
{
    struct wire_kv kv = {.key = key_at(rev), .mod_revision = rev, .create_revision = 2, .version = rev - 1};

    wire_append_kv(b, WIRE_TAG(2), &kv);
}

/* --- what the file under test needs ---------------------------------------------------------------------- */

struct kv_view { /* as of a revision */
    int64_t rev;
};

int64_t kv_view_revision(const struct kv_view *v)
{
    return v->rev;
}

int64_t kv_view_compact_rev(const struct kv_view *v)
{
    (void)v;
    return -1;
}

struct kv_view *rpc_view(const struct rpc_server *s)
{
    return s->io_loop.read_state == NULL ? NULL : s->io_loop.read_state->view;
}

uint64_t rpc_server_now_ms(struct rpc_server *s)
{
    (void)s;
    return 1000;
}

static err_t events_of(void *of_view, int64_t from_rev, int64_t to_rev, bool want_prev,
                       bool (*each)(void *ctx, const struct watch_event *e), void *ctx)
{
    const struct kv_view *view = of_view;

    (void)want_prev;
    cr_assert_leq(to_rev, view->rev, "a later state than the one that the loop sees");
    for (int64_t rev = from_rev; rev <= to_rev; rev++) {
        struct buf body = {0};
        struct watch_event e = {.rev = rev, .key = key_at(rev)};
        bool more;

        append_body(&body, rev);
        e.body = buf_bytes(&body);
        more = each(ctx, &e);
        buf_deinit(&body);
        if (!more)
            break;
    }
    return OK;
}

static err_t by_revision(void *view, const struct watch_read *r)
{
    store.histories++;
    return fake_history_by_revision(&(struct fake_history){.events = events_of, .ctx = view}, r);
}

static err_t by_key(void *view, const struct watch_read *r, uint64_t changes)
{
    return fake_history_by_key(&(struct fake_history){.events = events_of, .ctx = view}, r, changes);
}

static err_t load(void *view, const struct watch_load *l)
{
    return fake_history_load(&(struct fake_history){.events = events_of, .ctx = view}, l);
}

const struct watch_history event_history = {by_revision, by_key, load};

/* --- both loops ------------------------------------------------------------------------------------------- */

struct client {
    struct watch_stream *stream;
    struct watch_rights rights;
    int key;          /* -1: all */
    int64_t next_rev; /* its next event must have this revision or a later one */
    bool full, canceled;
    size_t events;
};

struct rig {
    struct watch_hub *member;
    struct rpc_server io_loop;
    struct publisher publisher;
    struct read_state read_state;
    struct kv_view view;
    struct client clients[WATCHERS];
    size_t client_count;
};

static int64_t member_revision(void *ctx)
{
    (void)ctx;
    return store.rev;
}

static int64_t member_compact_rev(void *ctx)
{
    (void)ctx;
    return -1;
}

static void setup(struct rig *g)
{
    struct watch_hub_options o = {.source = {.revision = member_revision, .compact_rev = member_compact_rev},
                                  .fragment_bytes = 1 << 20};

    *g = (struct rig){0};
    memset(&store, 0, sizeof store);
    store.rev = 1;
    g->member = watch_hub_new(&o);
    g->io_loop.io_loop.read_state = &g->read_state;
    g->read_state.view = &g->view;
    g->io_loop.o.publisher = &g->publisher;
    list_init(&g->io_loop.watches);
    io_loop_watch_open(&g->io_loop.io_loop.watch, &g->io_loop, g->member);
}

static void leave(struct client *c)
{
    watch_stream_close(c->stream);
    list_remove(&c->rights.link);
    c->stream = NULL;
}

static void teardown(struct rig *g)
{
    for (size_t i = 0; i < g->client_count; i++) {
        if (g->clients[i].stream != NULL)
            leave(&g->clients[i]);
    }
    io_loop_watch_end(&g->io_loop.io_loop.watch);
    io_loop_watch_close(&g->io_loop.io_loop.watch);
    watch_hub_free(g->member);
}

/* Revisions up to `to` are applied together. */
static void apply(struct rig *g, int64_t to, bool fat)
{
    struct watch_batch *b;

    if (watch_hub_demand(g->member) == 0) {
        store.rev = to;
        watch_hub_advance(g->member);
        return;
    }
    b = mem_zalloc(sizeof *b);
    *b = (struct watch_batch){.refs = 1, .first_rev = store.rev + 1, .last_rev = to, .count = (size_t)(to - store.rev)};
    b->events = mem_zalloc(b->count * sizeof *b->events);
    buf_reserve(&b->storage, fat ? FAT_BYTES : b->count * 64);
    for (size_t i = 0; i < b->count; i++) {
        int64_t rev = b->first_rev + (int64_t)i;
        size_t start = b->storage.len;

        append_body(&b->storage, rev);
        b->events[i] = (struct watch_event){
            .rev = rev, .key = key_at(rev), .body = bytes_of(b->storage.data + start, b->storage.len - start)};
    }
    store.rev = to;
    watch_hub_notify(g->member, b);
    watch_batch_unref(b);
}

static void publish(struct rig *g)
{
    g->view.rev = store.rev;
    g->io_loop.io_loop.read_state_number++;
}

static void turn(struct rig *g)
{
    bool asks;

    do
        io_loop_watch_look(&g->io_loop);
    while (io_loop_watch_turn(&g->io_loop, &asks));
    watch_hub_check(g->io_loop.io_loop.watch.hub);
}

/* --- clients ---------------------------------------------------------------------------------------------- */

static int64_t next_of(const struct client *c, int64_t rev)
{
    while (c->key >= 0 && rev % KEYS != c->key)
        rev++;
    return rev;
}

static void take(void *ctx, struct bytes response)
{
    struct client *c = ctx;
    struct arena arena = {0};
    const Etcdserverpb__WatchResponse *r =
        (Etcdserverpb__WatchResponse *)pb_decode(&etcdserverpb__watch_response__descriptor, &arena, response);

    cr_assert_not_null(r);
    cr_assert_not(c->canceled, "a word after the end");
    for (size_t i = 0; i < r->n_events; i++) {
        cr_assert_eq(r->events[i]->kv->mod_revision, c->next_rev);
        c->next_rev = next_of(c, c->next_rev + 1);
        c->events++;
    }
    if (r->watch_id == -1)
        cr_assert_lt(r->header->revision, c->next_rev, "progress is ahead of events");
    c->canceled = r->canceled;
    arena_deinit(&arena);
}

static bool is_full(void *ctx)
{
    return ((struct client *)ctx)->full;
}

/* start_rev 0: from now on. */
static struct client *watch(struct rig *g, int key, int64_t start_rev)
{
    struct client *c = &g->clients[g->client_count++];
    struct watch_sink sink = {.send = take, .full = is_full, .ctx = c};
    struct watch_create create = {.key = bytes_str(key < 0 ? "a" : keys[key]), .start_rev = start_rev};

    if (key < 0)
        create.end = BYTES_LIT("\0");
    c->key = key;
    c->stream = watch_stream_open(g->io_loop.io_loop.watch.hub, &sink, 0);
    c->rights.stream = c->stream;
    list_add_tail(&g->io_loop.watches, &c->rights.link);
    io_loop_watch_look(&g->io_loop); /* as for each request */
    c->next_rev = next_of(c, start_rev == 0 ? g->view.rev + 1 : start_rev);
    watch_stream_create(c->stream, &create);
    return c;
}

static const char *denied(void *ctx, struct bytes key, struct bytes end)
{
    (void)ctx, (void)key, (void)end;
    return "denied";
}

void watch_rights_turn(struct rpc_server *s)
{
    LIST_EACH(it, &s->watches) {
        if (store.revoked)
            watch_stream_expel(LIST_ENTRY(it, struct watch_rights, link)->stream, denied, NULL);
    }
}

/* --- tests ------------------------------------------------------------------------------------------------ */

Test(io_loop_watch, hears_of_what_is_published_and_no_more)
{
    struct rig g;
    struct client *c;

    setup(&g);
    publish(&g);
    c = watch(&g, -1, 0);
    turn(&g);
    cr_expect(io_loop_watch_listens(&g.io_loop.io_loop.watch));
    cr_expect_eq(watch_hub_demand(g.member), 1);
    apply(&g, 5, false);
    turn(&g);
    cr_expect_eq(c->events, 0, "nobody may read it yet");
    publish(&g);
    apply(&g, 7, false);
    turn(&g);
    cr_expect_eq(c->events, 4);
    publish(&g);
    turn(&g);
    cr_expect_eq(c->events, 6);
    cr_expect_eq(store.histories, 0, "nothing had to be read");
    leave(c);
    turn(&g);
    cr_expect_eq(watch_hub_demand(g.member), 0);
    cr_expect_not(io_loop_watch_listens(&g.io_loop.io_loop.watch));
    teardown(&g);
}

static void publish_and_turn(void *ctx)
{
    publish(ctx);
    turn(ctx);
}

Test(io_loop_watch, need_not_wait_until_the_members_own_watchers_are_told)
{
    struct rig g;
    struct client *c;

    setup(&g);
    publish(&g);
    c = watch(&g, -1, 0);
    turn(&g);
    g.publisher.source.publish_now = publish_and_turn;
    g.publisher.source.ctx = &g;
    apply(&g, 5, false);
    cr_expect_eq(c->events, 4);
    apply(&g, 7, false);
    cr_expect_eq(c->events, 6);
    cr_expect_eq(store.histories, 0, "nothing had to be read");
    teardown(&g);
}

Test(io_loop_watch, reads_what_nobody_passed_on)
{
    struct rig g;
    struct client *c;

    setup(&g);
    publish(&g);
    c = watch(&g, -1, 0);
    apply(&g, 5, false); /* the main loop has not seen the watcher yet */
    publish(&g);
    turn(&g);
    cr_expect_eq(c->events, 4);
    cr_expect_eq(store.histories, 1);
    teardown(&g);
}

Test(io_loop_watch, nobody_hears_of_what_came_after_his_right_was_taken)
{
    struct rig g;
    struct client *c;

    setup(&g);
    publish(&g);
    c = watch(&g, -1, 0);
    turn(&g);
    apply(&g, 5, false);
    store.revoked = true;
    publish(&g);
    turn(&g);
    cr_expect(c->canceled);
    cr_expect_eq(c->events, 0);
    teardown(&g);
}

/* Also when it runs so late that batches are dropped, with clients that connect, disconnect and stop reading. */
Test(io_loop_watch, misses_nothing_however_late_it_looks)
{
    struct prng random;
    size_t histories = 0;

    prng_init(&random, 1);
    for (int round = 0; round < 200; round++) {
        struct rig g;

        setup(&g);
        apply(&g, 20, false);
        publish(&g);
        for (int step = 0; step < 200; step++) {
            struct client *c = g.client_count == 0 ? NULL : &g.clients[prng_below(&random, g.client_count)];
            uint64_t what = prng_below(&random, 20);

            if (what < 8)
                apply(&g, store.rev + 1 + (int64_t)prng_below(&random, 5), prng_below(&random, 6) == 0);
            else if (what < 12)
                publish(&g);
            else if (what < 16)
                turn(&g);
            else if (what == 16 && g.client_count < WATCHERS)
                watch(&g, (int)prng_below(&random, KEYS + 1) - 1, (int64_t)prng_below(&random, 30));
            else if (what == 17 && c != NULL && c->stream != NULL && prng_below(&random, 4) == 0)
                leave(c);
            else if (what == 18 && c != NULL && c->stream != NULL)
                watch_stream_progress(c->stream);
            else if (what == 19 && c != NULL && c->stream != NULL) {
                c->full = !c->full;
                if (!c->full)
                    watch_stream_writable(c->stream);
            }
        }
        for (size_t i = 0; i < g.client_count; i++) {
            g.clients[i].full = false;
            if (g.clients[i].stream != NULL)
                watch_stream_writable(g.clients[i].stream);
        }
        publish(&g);
        turn(&g);
        for (size_t i = 0; i < g.client_count; i++) {
            if (g.clients[i].stream != NULL)
                cr_assert_gt(g.clients[i].next_rev, store.rev, "round %d: %zu missed something", round, i);
        }
        histories += store.histories;
        teardown(&g);
    }
    cr_expect_gt(histories, 0);
}
