/* A list over a fake call: one that its client does not read. What lists answer is
 * tests/etcd/conformance' subject. The files under test are included, so that the transport and the clock
 * below them can be replaced. */
#include "server/rpc/list_progress.c"
#include "server/rpc/services/range.c"

#include <criterion/criterion.h>
#include <stdio.h>

#include "base/mem.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/unit/support/leak_check.h"

TestSuite(rpc_range, .fini = leak_check);

enum { KEYS = 100, VALUE_BYTES = 40 * 1024, MINUTE_MS = 60 * 1000 };

struct grpc_call {
    struct arena arena;
    struct rpc_job *job;
    struct buf answer; /* of a list that was small enough */
    size_t queued, sent;
    bool finished;
    enum grpc_code code;
    char text[160];
};

struct node {
    struct kv_view *view;
    uint64_t now_ms, noted[2]; /* ranges by success */
};

/* --- the fakes --- */

struct arena *grpc_call_arena(struct grpc_call *c)
{
    return &c->arena;
}

bool grpc_call_gzip(const struct grpc_call *c)
{
    (void)c;
    return false;
}

size_t grpc_call_queued(const struct grpc_call *c)
{
    return c->queued;
}

size_t grpc_call_room(const struct grpc_call *c)
{
    return c->queued > GRPC_QUEUE_HIGH ? 0 : GRPC_QUEUE_HIGH;
}

bool grpc_call_admit_response(struct grpc_call *c, size_t bytes)
{
    (void)c, (void)bytes;
    return true;
}

bool grpc_call_may_send(struct grpc_call *c, size_t bytes)
{
    return grpc_call_admit_response(c, bytes);
}

bool grpc_call_finished(const struct grpc_call *c)
{
    return c->finished;
}

void grpc_call_send_begin(struct grpc_call *c, size_t len)
{
    (void)c;
    (void)len;
}

void grpc_call_send_part(struct grpc_call *c, struct bytes part)
{
    c->queued += part.len;
    c->sent += part.len;
}

void grpc_call_send(struct grpc_call *c, struct bytes message)
{
    grpc_call_send_part(c, message);
}

enum { PREFIX_BYTES = 5 };

struct buf grpc_call_take_buf(struct grpc_call *c)
{
    struct buf b = {0};

    (void)c;
    buf_append(&b, "12345", PREFIX_BYTES);
    return b;
}

void grpc_call_give_buf(struct grpc_call *c, struct buf *b)
{
    (void)c;
    buf_deinit(b);
}

void grpc_call_send_buf(struct grpc_call *c, struct buf *b)
{
    cr_assert_arr_eq(b->data, "12345", PREFIX_BYTES);
    buf_append(&c->answer, b->data + PREFIX_BYTES, b->len - PREFIX_BYTES);
    grpc_call_send_part(c, bytes_of(b->data + PREFIX_BYTES, b->len - PREFIX_BYTES));
    buf_deinit(b);
}

void grpc_call_finish(struct grpc_call *c, enum grpc_code code, const char *text)
{
    cr_assert_not(c->finished);
    c->finished = true;
    c->code = code;
    snprintf(c->text, sizeof c->text, "%s", text);
}

enum status rpc_user(struct grpc_call *call, struct rpc_server *s, const struct auth_user **out)
{
    (void)call, (void)s;
    *out = NULL;
    return STATUS_OK;
}

void rpc_finish(struct grpc_call *c, enum status status)
{
    grpc_call_finish(c, (enum grpc_code)status_code(status), status_text(status));
}

void rpc_reply(struct grpc_call *c, struct bytes message)
{
    grpc_call_send(c, message);
    grpc_call_finish(c, GRPC_OK, "");
}

bool node_is_learner(const struct node *n)
{
    (void)n;
    return false;
}

void rpc_read(struct grpc_call *c, struct rpc_server *s, bool serializable,
              void (*go)(struct grpc_call *call, struct rpc_server *server, void *q), void *q)
{
    (void)serializable;
    go(c, s, q);
}

void rpc_read_range(struct grpc_call *c, struct rpc_server *s, bool serializable,
                    void (*go)(struct grpc_call *call, struct rpc_server *server, void *q), void *q)
{
    rpc_read(c, s, serializable, go, q);
}

void held_read_answer(struct grpc_call *c, struct rpc_server *s, struct held_request request)
{
    (void)c, (void)s, (void)request;
    cr_assert_fail("these lists are plain");
}

void prefetch_for_get(struct grpc_call *c, struct rpc_server *s, const struct prefetch_get *g)
{
    g->answer(c, s, g);
}

void prefetch_for_list(struct rpc_server *s, const struct prefetch_list *l, uint64_t *until)
{
    (void)s, (void)until;
    cr_assert(l->sent_count < l->count && l->mean_bytes > 0);
}

ProtobufCMessage *rpc_decode(struct grpc_call *c, const ProtobufCMessageDescriptor *kind, struct bytes message)
{
    return pb_decode(kind, &c->arena, message);
}

void rpc_job_start(struct rpc_server *s, struct grpc_call *c, struct rpc_job *job)
{
    (void)s;
    job->call = c;
    c->job = job;
}

struct kv_view *rpc_view(const struct rpc_server *s)
{
    return s->node->view;
}

uint64_t rpc_server_now_ms(struct rpc_server *s)
{
    return s->node->now_ms;
}

static uint64_t ns_per_clock_read;

uint64_t node_clock_ns(const struct node *n)
{
    static uint64_t passed_ns;

    passed_ns += ns_per_clock_read;
    return n->now_ms * 1000000 + passed_ns;
}

struct wire_header rpc_view_header(const struct rpc_server *s)
{
    return (struct wire_header){1, 2, kv_view_revision(s->node->view), 1, 2};
}

bool node_is_ready(const struct node *n)
{
    (void)n;
    return true;
}

static size_t request_bytes_max = 1536 * 1024;

size_t node_request_bytes_max(const struct node *n)
{
    (void)n;
    return request_bytes_max;
}

void rpc_count_range(struct rpc_server *s)
{
    (void)s;
}

void node_count_failed_read(struct node *n)
{
    (void)n;
}

void node_note_range(struct node *n, uint64_t started_ns, bool unary, bool success)
{
    (void)started_ns;
    (void)unary;
    n->noted[success]++;
}

/* --- the store --- */

struct bench {
    struct kv_backend *backend;
    struct kv_store *store;
    struct node node;
    struct rpc_server server;
    struct grpc_call call;
};

static void write_keys(struct bench *b)
{
    struct arena arena = {0};
    uint8_t *value = mem_zalloc(VALUE_BYTES);
    struct kv_txn txn;
    struct kv_pair now, prev;
    bool had;

    kv_run_begin(b->store);
    kv_txn_begin(b->store, &txn);
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%03d", i);
        cr_assert_eq(kv_txn_put(&txn, bytes_str(key), bytes_of(value, VALUE_BYTES), 0, &arena, &now, &prev, &had), OK);
    }
    kv_txn_end(&txn);
    cr_assert_eq(kv_run_commit(b->store, 1, 1, &b->node.view), OK);
    mem_free(value);
    arena_deinit(&arena);
}

static struct bench *start(void (*handle)(struct grpc_call *, struct rpc_server *, struct bytes))
{
    struct bench *b = mem_zalloc(sizeof *b);
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct kv_store_options o;
    struct buf message = {0};
    char report[256];

    b->backend = memory_backend_new(1);
    o = (struct kv_store_options){.backend = b->backend};
    cr_assert_eq(kv_store_open(&o, report, sizeof report, &b->store), OK, "%s", report);
    write_keys(b);
    b->node.now_ms = 1000;
    b->server.node = &b->node;
    b->server.o.held_answer_bytes_max = 64 << 20;
    q.key = pb_binary(BYTES_LIT("k"));
    q.range_end = pb_binary(BYTES_LIT("l"));
    pb_encode(&q.base, &message);
    handle(&b->call, &b->server, buf_bytes(&message));
    buf_deinit(&message);
    cr_assert_not_null(b->call.job, "answered at once");
    return b;
}

static struct list_job *job_of(struct bench *b)
{
    return LIST_ENTRY(b->call.job, struct list_job, job);
}

/* Slices until there is nothing to do; `reads`: the client takes what is queued. */
static void run(struct bench *b, bool reads)
{
    bool more = true;

    for (int i = 0; i < 1000 && more; i++) {
        more = b->call.job->slice(b->call.job);
        if (reads && b->call.queued > 0) {
            b->call.queued = 0;
            more = !b->call.finished;
        }
    }
    cr_assert_not(more, "no end");
}

static void finish(struct bench *b)
{
    b->call.job->deinit(b->call.job);
    arena_deinit(&b->call.arena);
    kv_view_unref(b->node.view);
    kv_store_close(b->store);
    b->backend->ops->close(b->backend);
    buf_deinit(&b->call.answer);
    mem_free(b);
}

static const struct {
    const char *name;
    void (*handle)(struct grpc_call *, struct rpc_server *, struct bytes);
} kinds[] = {{"Range", kv_range}, {"RangeStream", kv_range_stream}};

/* --- the tests --- */

Test(rpc_range, a_list_that_is_read_is_sent_whole)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        struct bench *b = start(kinds[i].handle);

        while (!b->call.finished) {
            b->node.now_ms += 4 * MINUTE_MS; /* slow, but it advances */
            b->call.queued = 0;
            run(b, false);
        }
        cr_expect(b->call.finished && b->call.code == GRPC_OK, "%s: %s", kinds[i].name, b->call.text);
        cr_expect_gt(b->call.sent, (size_t)KEYS * VALUE_BYTES, "%s", kinds[i].name);
        cr_expect_eq(b->node.noted[true], 1, "%s", kinds[i].name);
        cr_expect_null(job_of(b)->view, "%s", kinds[i].name);
        finish(b);
    }
}

/* With such large requests allowed, the third chunk would have 40 pairs, or 1.6 MB. */
Test(rpc_range, a_chunk_ends_with_the_pair_that_reaches_900_kb)
{
    enum { LIMIT_BYTES = 900 * 1000, PAIR_BYTES_MAX = VALUE_BYTES + 64 };
    struct bench *b = start(kv_range_stream);
    uint64_t largest_bytes = 0;

    request_bytes_max = 10 << 20;
    while (!b->call.finished) {
        b->call.queued = 0;
        (void)b->call.job->slice(b->call.job); /* sends at most one chunk */
        largest_bytes = max_u64(largest_bytes, b->call.queued);
    }
    cr_expect_eq(b->call.code, GRPC_OK);
    cr_expect_gt(b->call.sent, (size_t)KEYS * VALUE_BYTES);
    cr_expect_geq(largest_bytes, LIMIT_BYTES);
    cr_expect_lt(largest_bytes, LIMIT_BYTES + PAIR_BYTES_MAX);
    finish(b);
}

/* The first chunk has 10 keys, and the second 20, which fit into a chunk, and take two slices on this clock. */
static struct bench *start_slow_stream(size_t memory)
{
    struct bench *b = start(kv_range_stream);

    ns_per_clock_read = STREAM_SLICE_NS;
    b->server.o.held_answer_bytes_max = memory;
    for (int i = 0; i < 2; i++) {
        b->call.queued = 0;
        cr_assert(b->call.job->slice(b->call.job));
    }
    return b;
}

Test(rpc_range, a_slow_chunk_takes_several_slices_while_memory_allows)
{
    struct bench *sliced = start_slow_stream(64 << 20), *whole = start_slow_stream(2560 << 10);

    cr_expect_eq(sliced->call.queued, 0);
    cr_expect_gt(sliced->server.kept_list_bytes, 16 * VALUE_BYTES);
    cr_expect_gt(whole->call.queued, 20 * VALUE_BYTES);
    cr_expect_eq(whole->server.kept_list_bytes, 0);
    run(sliced, true);
    run(whole, true);
    cr_expect(bytes_eq(buf_bytes(&sliced->call.answer), buf_bytes(&whole->call.answer)));
    cr_expect_eq(sliced->server.kept_list_bytes, 0);
    finish(sliced);
    finish(whole);
}

Test(rpc_range, a_stream_that_ends_within_a_chunk_frees_it)
{
    struct bench *b = start_slow_stream(64 << 20);

    b->node.now_ms += 6 * MINUTE_MS;
    run(b, true);
    cr_expect_eq(b->call.code, GRPC_RESOURCE_EXHAUSTED);
    cr_expect_eq(b->server.kept_list_bytes + job_of(b)->chunk.cap, 0);
    finish(b);
    finish(start_slow_stream(64 << 20));
}

Test(rpc_range, a_list_that_is_not_read_ends_after_five_minutes_and_gives_its_view_back)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        struct bench *b = start(kinds[i].handle);
        size_t sent;

        run(b, false);
        sent = b->call.sent;
        cr_expect(sent > 0 && sent < (size_t)KEYS * VALUE_BYTES, "%s: %zu bytes are queued", kinds[i].name, sent);
        b->node.now_ms += 5 * MINUTE_MS;
        run(b, false);
        cr_expect_not(b->call.finished, "%s: ended at the limit", kinds[i].name);
        cr_expect_not_null(job_of(b)->view, "%s", kinds[i].name);
        b->node.now_ms += 1;
        run(b, false);
        cr_expect(b->call.finished && b->call.code == GRPC_RESOURCE_EXHAUSTED, "%s: %d", kinds[i].name, b->call.code);
        cr_expect_not_null(strstr(b->call.text, "too slowly"), "%s", b->call.text);
        cr_expect_eq(b->call.sent, sent, "%s: something was sent after all", kinds[i].name);
        cr_expect_null(job_of(b)->view, "%s: the view is kept", kinds[i].name);
        cr_expect_null(job_of(b)->scan, "%s: the scan is kept", kinds[i].name);
        cr_expect_eq(b->node.noted[false], 1, "%s", kinds[i].name);
        run(b, false); /* the job stays until the call is closed, and does nothing */
        finish(b);
    }
}

static bool is_set(const void *flag)
{
    return *(const bool *)flag;
}

Test(rpc_range, a_list_outlives_a_compaction_unless_the_disk_is_full)
{
    for (size_t i = 0; i < 2 * ARRAY_LEN(kinds); i++) {
        struct bench *b = start(kinds[i / 2].handle);
        const bool is_full = i % 2 == 1;

        b->server.o.is_disk_full = is_set;
        b->server.o.disk_ctx = &is_full;
        run(b, false);
        cr_expect_not(b->call.finished);
        kv_run_begin(b->store);
        cr_assert_eq(kv_run_compact(b->store, kv_view_revision(b->node.view)), OK);
        kv_view_unref(b->node.view);
        cr_assert_eq(kv_run_commit(b->store, 2, 1, &b->node.view), OK);
        run(b, true);
        cr_expect_eq(b->call.code, is_full ? GRPC_RESOURCE_EXHAUSTED : GRPC_OK, "%s", kinds[i / 2].name);
        cr_expect_null(job_of(b)->view);
        finish(b);
    }
}

/* --- lists among deleted keys --- */

enum { LIVE = 20, PER_RUN = 100 };

static void write_run(struct bench *b, const char *prefix, int from, int count, bool delete)
{
    struct arena arena = {0};
    struct kv_view *old = b->node.view;
    struct kv_txn txn;

    kv_run_begin(b->store);
    kv_txn_begin(b->store, &txn);
    for (int i = from; i < from + count; i++) {
        char key[16];
        snprintf(key, sizeof key, "%s%04d", prefix, i);
        cr_assert_eq(delete ? kv_txn_delete(&txn, bytes_str(key), &arena, NULL)
                            : kv_txn_put(&txn, bytes_str(key), bytes_str(key), 0, &arena, NULL, NULL, NULL),
                     OK);
    }
    kv_txn_end(&txn);
    cr_assert_eq(kv_run_commit(b->store, old == NULL ? 1 : kv_view_applied_index(old) + 1, 1, &b->node.view), OK);
    kv_view_unref(old);
    arena_deinit(&arena);
}

static void write_dead(struct bench *b, const char *prefix, int count)
{
    for (int i = 0; i < count; i += PER_RUN) {
        write_run(b, prefix, i, PER_RUN, false);
        write_run(b, prefix, i, PER_RUN, true);
    }
}

static void expect_list(struct bench *b, const char *name, int64_t limit)
{
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *r;
    struct grpc_call call = {0};
    struct buf message = {0};
    size_t want = limit > 0 && limit < LIVE ? (size_t)limit : LIVE;

    q.key = pb_binary(BYTES_LIT("a"));
    q.range_end = pb_binary(BYTES_LIT("z"));
    q.limit = limit;
    pb_encode(&q.base, &message);
    kv_range(&call, &b->server, buf_bytes(&message));
    cr_assert(call.finished && call.code == GRPC_OK && call.job == NULL, "%s, limit %d", name, (int)limit);
    r = (Etcdserverpb__RangeResponse *)pb_decode(&etcdserverpb__range_response__descriptor, &call.arena,
                                                 buf_bytes(&call.answer));
    cr_assert_not_null(r);
    cr_expect_eq(r->count, LIVE, "%s, limit %d: count %d", name, (int)limit, (int)r->count);
    cr_expect_eq(r->more, want < LIVE, "%s, limit %d", name, (int)limit);
    cr_assert_eq(r->n_kvs, want, "%s, limit %d: %zu keys", name, (int)limit, r->n_kvs);
    for (size_t i = 0; i < want; i++) {
        char key[32];
        snprintf(key, sizeof key, "live%04zu", i);
        cr_expect(bytes_eq(pb_bytes(r->kvs[i]->key), bytes_str(key)), "%s, limit %d", name, (int)limit);
    }
    buf_deinit(&message);
    buf_deinit(&call.answer);
    arena_deinit(&call.arena);
}

Test(rpc_range, deleted_keys_do_not_show_wherever_they_are)
{
    static const struct {
        const char *name;
        int before, between, after;
    } places[] = {{"none", 0, 0, 0},
                  {"few before", 300, 0, 0},
                  {"many before", 700, 0, 0},
                  {"many after", 0, 0, 700},
                  {"between", 0, 700, 0},
                  {"everywhere", 700, 700, 700},
                  {"together many", 300, 100, 300}};
    static const int64_t limits[] = {0, 1, 10, LIVE - 1, LIVE, LIVE + 1, 1000};

    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        struct bench *b = mem_zalloc(sizeof *b);
        struct kv_store_options o = {.backend = memory_backend_new(1)};
        char report[256];
        b->backend = o.backend;
        cr_assert_eq(kv_store_open(&o, report, sizeof report, &b->store), OK, "%s", report);
        b->server.node = &b->node;
        b->server.o.held_answer_bytes_max = 64 << 20;
        write_dead(b, "before", places[i].before);
        write_dead(b, "live0010x", places[i].between);
        write_dead(b, "mafter", places[i].after);
        write_run(b, "live", 0, LIVE, false);
        for (size_t l = 0; l < ARRAY_LEN(limits); l++)
            expect_list(b, places[i].name, limits[l]);
        kv_view_unref(b->node.view);
        kv_store_close(b->store);
        b->backend->ops->close(b->backend);
        mem_free(b);
    }
}
