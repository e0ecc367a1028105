/* The Watch RPC over a fake call: what it makes of request messages, of a full queue and of an
 * ending. The hub's own rules are watch_hub_test.c's. The file under test is included, so that the
 * transport below it can be replaced. */
#include "server/rpc/services/watch.c"
#include "server/rpc/services/watch_ahead.c"

#include <criterion/criterion.h>
#include <stdio.h>

#include "proto/wire.h"
#include "tests/unit/support/fake_history.h"
#include "tests/unit/support/leak_check.h"

TestSuite(rpc_watch, .fini = leak_check);

struct grpc_call {
    struct rpc_server server; /* first: the call stands for its server too */
    void *state;
    struct watch_hub *hub;
    size_t queued, sent;
    size_t kept, kept_max; /* 0: no limit */
    bool finished;
    enum grpc_code code;
    char text[160];
    Etcdserverpb__WatchResponse *last; /* in `arena` */
    struct arena arena;
    struct buf scratch;
};

void *grpc_call_server_ctx(const struct grpc_call *c)
{
    return (void *)(uintptr_t)c; /* the fake is its own server */
}

struct watch_hub *rpc_server_watch_hub(struct rpc_server *s)
{
    return ((struct grpc_call *)(void *)s)->hub;
}

void rpc_await_changes(struct grpc_call *call, struct rpc_waiter *w)
{
    rpc_wish_leader(call, w);
}

void rpc_wish_leader(struct grpc_call *call, struct rpc_waiter *w)
{
    w->call = call;
    list_init(&w->link);
}

uint64_t rpc_server_now_ms(struct rpc_server *s)
{
    (void)s;
    return 1000;
}

void *grpc_call_state(const struct grpc_call *c)
{
    return c->state;
}

void grpc_call_set_state(struct grpc_call *c, void *state)
{
    c->state = state;
}

bool grpc_call_finished(const struct grpc_call *c)
{
    return c->finished;
}

size_t grpc_call_queued(const struct grpc_call *c)
{
    return c->queued;
}

/* Memory is the subject of tests/server/resources/slow_readers.py. */
bool grpc_call_is_held_back(struct grpc_call *c)
{
    (void)c;
    return false;
}

bool grpc_call_may_send_shared(struct grpc_call *c, struct bytes shared)
{
    (void)c, (void)shared;
    return true;
}

/* Accounts and logs are the subject of tests/server/ctl/clients.py. */
struct client_account *grpc_call_client(const struct grpc_call *c)
{
    (void)c;
    return NULL;
}

void client_account_add(struct client_account *a, enum client_counter which, int64_t amount)
{
    (void)a, (void)which, (void)amount;
}

struct fair_key client_account_key(const struct client_account *a)
{
    (void)a;
    return (struct fair_key){0};
}

void request_log_watch(struct grpc_call *call, struct bytes key, struct bytes end, enum status status)
{
    (void)call, (void)key, (void)end, (void)status;
}

void grpc_call_keeps(struct grpc_call *const c, const size_t bytes)
{
    c->kept = bytes;
}

bool grpc_call_may_keep_more(struct grpc_call *const c)
{
    return c->kept_max == 0 || c->kept <= c->kept_max;
}

void grpc_call_send_shared(struct grpc_call *c, struct bytes message, size_t shared_bytes)
{
    cr_assert_not(c->finished, "a message after the end");
    arena_reset(&c->arena);
    c->last = (Etcdserverpb__WatchResponse *)pb_decode(&etcdserverpb__watch_response__descriptor, &c->arena, message);
    cr_assert_eq(shared_bytes > 0, c->last->n_events > 0);
    c->sent++;
}

void grpc_call_finish(struct grpc_call *c, enum grpc_code code, const char *text)
{
    cr_assert_not(c->finished);
    c->finished = true;
    c->code = code;
    snprintf(c->text, sizeof c->text, "%s", text);
}

void grpc_call_fail(struct grpc_call *c, enum grpc_code code, enum status cause)
{
    grpc_call_finish(c, code, status_text(cause));
}

/* Who may watch is watch_rights.c's: here it is said, and this member may lag behind the others. */
static struct {
    enum status status;
    bool lags, unknown, gone;
    bool newest; /* was asked for last */
    struct node_read *read;
} rights;

void watch_rights_init(struct watch_rights *r, struct grpc_call *call, struct watch_stream *stream)
{
    (void)r, (void)call, (void)stream;
}

void watch_rights_deinit(struct watch_rights *r)
{
    (void)r;
}

enum status watch_rights_check(struct watch_rights *r, struct bytes key, struct bytes end)
{
    (void)r, (void)key, (void)end;
    return rights.status;
}

const char *watch_denial_text(enum status status)
{
    return status == STATUS_OK ? NULL : "denied";
}

bool rpc_users_may_lag(const struct rpc_server *s)
{
    (void)s;
    return rights.lags;
}

bool rpc_look(struct rpc_server *s)
{
    (void)s;
    return !rights.gone;
}

bool rpc_must_ask(const struct grpc_call *call, struct rpc_server *s)
{
    (void)call, (void)s;
    return rights.unknown;
}

void rpc_ask(const struct grpc_call *call, struct rpc_server *s, bool newest, struct node_read *r)
{
    (void)call, (void)s;
    rights.newest = newest;
    rights.read = r;
}

void node_read_forget(struct node_read *r)
{
    (void)r;
    rights.read = NULL;
}

bool rpc_may_decode(struct grpc_call *call, const ProtobufCMessageDescriptor *kind, struct bytes message)
{
    (void)call, (void)kind, (void)message;
    return true;
}

void rpc_finish(struct grpc_call *call, enum status status)
{
    grpc_call_finish(call, (enum grpc_code)status_code(status), status_text(status));
}

static int64_t revision = 1;

static int64_t source_revision(void *ctx)
{
    (void)ctx;
    return revision;
}

static int64_t source_compact_rev(void *ctx)
{
    (void)ctx;
    return -1;
}

/* Every revision puts "key". */
static err_t source_history(void *ctx, int64_t from_rev, int64_t to_rev, bool want_prev,
                            bool (*each)(void *each_ctx, const struct watch_event *e), void *each_ctx)
{
    struct buf body = {0};

    (void)ctx;
    (void)want_prev;
    for (int64_t rev = from_rev; rev <= to_rev; rev++) {
        struct wire_kv kv = {.key = BYTES_LIT("key"), .mod_revision = rev, .create_revision = 2, .version = rev - 1};
        struct watch_event e = {.rev = rev, .key = kv.key, .has_prev = true};
        buf_clear(&body);
        wire_append_kv(&body, WIRE_TAG(2), &kv);
        e.body = buf_bytes(&body);
        if (!each(each_ctx, &e))
            break;
    }
    buf_deinit(&body);
    return OK;
}

static void *source_view(void *ctx)
{
    static struct fake_history history = {.events = source_history};

    (void)ctx;
    return &history;
}

static void write_key(struct grpc_call *c)
{
    revision++;
    watch_hub_advance(c->hub);
    while (watch_hub_step(c->hub, 0, 1000))
        ;
}

static struct grpc_call *start(void)
{
    struct grpc_call *c = mem_zalloc(sizeof *c);
    struct watch_hub_options o = {.source = {source_revision, source_compact_rev, source_view, &fake_history, NULL},
                                  .fragment_bytes = 1 << 20};

    revision = 1;
    memset(&rights, 0, sizeof rights);
    c->hub = watch_hub_new(&o);
    rpc_watch_start(c);
    return c;
}

static void finish(struct grpc_call *c)
{
    rpc_watch_closed(c);
    watch_hub_free(c->hub);
    arena_deinit(&c->arena);
    buf_deinit(&c->scratch);
    mem_free(c);
}

static void request(struct grpc_call *c, const Etcdserverpb__WatchRequest *r)
{
    buf_clear(&c->scratch);
    pb_encode(&r->base, &c->scratch);
    rpc_watch_message(c, buf_bytes(&c->scratch));
}

static void request_create(struct grpc_call *c, Etcdserverpb__WatchCreateRequest *create)
{
    Etcdserverpb__WatchRequest r = ETCDSERVERPB__WATCH_REQUEST__INIT;

    create->key = pb_binary(BYTES_LIT("key"));
    r.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    r.create_request = create;
    request(c, &r);
}

static void request_progress(struct grpc_call *c)
{
    Etcdserverpb__WatchRequest r = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;

    r.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    r.progress_request = &progress;
    request(c, &r);
}

static void request_cancel(struct grpc_call *c, int64_t id)
{
    Etcdserverpb__WatchRequest r = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCancelRequest cancel = ETCDSERVERPB__WATCH_CANCEL_REQUEST__INIT;

    cancel.watch_id = id;
    r.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST;
    r.cancel_request = &cancel;
    request(c, &r);
}

static void request_from(struct grpc_call *c, int64_t id, int64_t start_revision)
{
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;

    create.watch_id = id;
    create.start_revision = start_revision;
    request_create(c, &create);
}

static void answer_read_index(enum status status)
{
    struct node_read *read = rights.read;

    cr_assert(read != NULL && rights.newest);
    rights.read = NULL;
    list_remove(&read->link);
    read->done(read, status);
}

Test(rpc_watch, a_watcher_far_ahead_of_a_managed_member_ends_once_a_later_read_index_confirms_that)
{
    struct grpc_call *c = start();
    struct list asked;

    request_from(c, 1, 2 + WATCH_FAR_AHEAD);
    cr_expect_null(rights.read, "a plain member stays silent");
    c->server.o.managed_id = "id";
    request_from(c, 2, 1 + WATCH_FAR_AHEAD);
    cr_expect_null(rights.read, "it is not far enough ahead");
    request_from(c, 3, 3 + WATCH_FAR_AHEAD);
    answer_read_index(STATUS_TIMEOUT);
    list_init(&asked);
    list_add_tail(&asked, &rights.read->link);
    request_from(c, 4, 2 + WATCH_FAR_AHEAD);
    answer_read_index(STATUS_OK);
    cr_expect_eq(c->sent, 4, "the last watcher is newer than that read index");
    write_key(c); /* the member was behind, so only one watcher is still far ahead */
    answer_read_index(STATUS_OK);
    cr_assert_eq(c->sent, 5);
    cr_expect(c->last->canceled && c->last->watch_id == 3 && c->last->compact_revision == 1);
    watch_hub_check(c->hub);
    finish(c);
}

Test(rpc_watch, creates_delivers_reports_progress_and_cancels)
{
    struct grpc_call *c = start();
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;

    request_progress(c);
    cr_expect_eq(c->sent, 0, "no watcher, no answer");
    create.watch_id = 3;
    request_create(c, &create);
    cr_assert_eq(c->sent, 1);
    cr_expect(c->last->created && c->last->watch_id == 3);
    write_key(c);
    cr_assert_eq(c->sent, 2);
    cr_expect_eq(c->last->n_events, 1);
    request_progress(c);
    cr_assert_eq(c->sent, 3);
    cr_expect(c->last->watch_id == -1 && c->last->header->revision == 2);
    request_cancel(c, 3);
    cr_assert_eq(c->sent, 4);
    cr_expect(c->last->canceled && c->last->watch_id == 3);
    write_key(c);
    cr_expect_eq(c->sent, 4);
    finish(c);
}

Test(rpc_watch, filters_are_understood_packed_and_unpacked)
{
    /* create_request{key "key", filters NOPUT}: field 5 as a packed list, then as a plain value */
    static const struct bytes messages[] = {
        BYTES_LIT("\x0a\x08\x0a\x03key\x2a\x01\x00"),
        BYTES_LIT("\x0a\x07\x0a\x03key\x28\x00"),
    };

    for (size_t i = 0; i < ARRAY_LEN(messages); i++) {
        struct grpc_call *c = start();
        rpc_watch_message(c, messages[i]);
        cr_expect_eq(c->sent, 1);
        write_key(c);
        cr_expect_eq(c->sent, 1, "puts are filtered");
        finish(c);
    }
}

Test(rpc_watch, ignores_an_unset_request_and_a_half_close)
{
    struct grpc_call *c = start();
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;

    rpc_watch_message(c, (struct bytes){0});
    cr_expect_eq(c->sent, 0);
    request_create(c, &create);
    rpc_watch_half_close(c);
    cr_expect_not(c->finished);
    write_key(c);
    cr_expect_eq(c->sent, 2, "it goes on sending");
    finish(c);
}

Test(rpc_watch, an_undecodable_message_ends_the_stream)
{
    struct grpc_call *c = start();
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;

    request_create(c, &create);
    rpc_watch_message(c, BYTES_LIT("\x0a\x50junk"));
    cr_assert(c->finished);
    cr_expect_eq(c->code, GRPC_INTERNAL);
    cr_expect_str_eq(c->text,
                     "grpc: failed to unmarshal the received message: proto: cannot parse invalid wire-format data");
    /* what arrives between the end and `closed` changes nothing */
    rpc_watch_message(c, BYTES_LIT("\x0a\x50junk"));
    write_key(c);
    cr_expect_eq(c->sent, 1);
    finish(c);
}

Test(rpc_watch, a_full_queue_stops_events_until_it_is_writable)
{
    struct grpc_call *c = start();
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;

    request_create(c, &create);
    c->queued = GRPC_QUEUE_HIGH;
    for (int i = 0; i < 5; i++)
        write_key(c);
    cr_expect_eq(c->sent, 1);
    c->queued = 0;
    rpc_watch_writable(c);
    while (watch_hub_step(c->hub, 0, 1000))
        ;
    cr_expect_eq(c->sent, 2);
    cr_expect_eq(c->last->n_events, 5);
    finish(c);
}

Test(rpc_watch, a_client_that_asks_and_never_reads_is_cut)
{
    struct grpc_call *c = start();
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    size_t asked = 0;

    create.start_revision = -1;      /* every answer is a refusal */
    for (int i = 0; i < 100000; i++) /* one that reads may go on for ever */
        request_create(c, &create);
    cr_expect_not(c->finished);
    c->queued = GRPC_QUEUE_HIGH;
    for (; !c->finished && asked < 100000; asked++)
        request_create(c, &create);
    cr_expect_eq(asked, UNREAD_REQUESTS_MAX + 1);
    cr_expect_eq(c->code, GRPC_RESOURCE_EXHAUSTED);
    finish(c);
}

Test(rpc_watch, a_watcher_too_many_is_refused_and_the_others_go_on)
{
    struct grpc_call *const c = start();
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;

    c->kept_max = 1;
    request_create(c, &create);
    cr_expect(c->last->created && !c->last->canceled);
    request_create(c, &create);
    cr_expect(c->last->canceled);
    cr_expect_str_eq(c->last->cancel_reason, status_text(STATUS_TOO_MUCH_HELD));
    write_key(c);
    cr_expect_eq(c->last->n_events, 1);
    request_cancel(c, 0);
    cr_expect_eq(c->kept, 0);
    finish(c);
}

Test(rpc_watch, a_call_refused_before_it_began_closes_quietly)
{
    struct grpc_call c = {.finished = true};

    rpc_watch_writable(&c);
    rpc_watch_message(&c, BYTES_LIT("\x0a\x50junk"));
    rpc_watch_closed(&c);
    cr_expect_eq(c.sent, 0);
}

Test(rpc_watch, who_is_refused_by_a_member_that_lags_is_judged_again)
{
    for (int allowed = 0; allowed < 2; allowed++) {
        struct grpc_call *c = start();
        Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;

        rights.status = STATUS_AUTH_DENIED;
        rights.lags = true;
        create.watch_id = 3;
        request_create(c, &create);
        cr_assert_not_null(rights.read);
        request_cancel(c, 3); /* waits behind it */
        cr_expect_eq(c->sent, 0);
        rights.status = allowed ? STATUS_OK : STATUS_AUTH_DENIED;
        rights.read->done(rights.read, STATUS_OK);
        cr_expect_eq(c->sent, allowed ? 2 : 1);
        cr_expect(c->last->canceled);
        cr_expect_str_eq(c->last->cancel_reason, allowed ? "" : "denied");
        finish(c);
    }
}

Test(rpc_watch, on_another_loop_the_member_is_asked_about_each_that_is_not_known)
{
    struct grpc_call *c = start();
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;

    rights.unknown = true;
    for (create.watch_id = 3; create.watch_id < 6; create.watch_id++)
        request_create(c, &create);
    for (size_t answered = 0; answered < 3; answered++) {
        cr_assert_eq(c->sent, answered);
        cr_expect_not(rights.newest);
        rights.read->done(rights.read, STATUS_OK);
    }
    cr_expect_eq(c->sent, 3);
    cr_expect(c->last->created && c->last->watch_id == 5);
    rights.unknown = false;
    request_create(c, &create);
    cr_expect_eq(c->sent, 4);
    finish(c);
}

Test(rpc_watch, ends_with_the_member)
{
    struct grpc_call *c = start();

    rights.gone = true;
    request_progress(c);
    cr_expect(c->finished);
    cr_expect_str_eq(c->text, status_text(STATUS_STOPPED));
    finish(c);
}
