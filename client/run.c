/* run -- one request under way: its call, its attempts, and its answers until they are taken.
 *
 *   run_begin() -> runner.start -> run_begin_call() -> message... -> closed -> run_end()
 *                       ^                                              |
 *                       +---------------- run_again() <----------------+
 *
 * A call that failed is sent again when that cannot do anything twice: no server had begun it, or
 * it only reads. Without a deadline every member is tried once, with one until the time is out.
 * What is no member and says something else than "unavailable" will say it again: there, too, every
 * one is tried once. */
#include <unistd.h>

#include "base/mem.h"
#include "client/orlop_private.h"

enum {
    PAUSE_BYTES = 1024 * 1024, /* not taken yet: the server waits */
    ATTEMPT_BYTES = 128,       /* what an answer costs beside its message */
    AGAIN_FIRST_MS = 25,
    AGAIN_MAX_MS = 1000,
    /* a connection may be at its end, or a token, and the next one, too, but not the member */
    REFUSALS_MAX = 8,
    ELSEWHERE_TRIES = 2, /* beyond one for each member */
    FAREWELL_MS = 5000,
    NEW_PASSWORD_MS = 30000, /* for the program to call orlop_client_set_user() after a password change */
};

/* --- answers ---------------------------------------------------------------------------------- */

void run_answer(struct orlop_stream *s, struct orlop_reply *reply)
{
    struct orlop_client *c = s->client;

    if (s->sink != NULL) {
        s->sink(s->ctx, s, reply);
        return;
    }
    list_add_tail(&s->answers, &reply->link);
    s->answer_bytes += reply->message.len + ATTEMPT_BYTES;
    if (s->answer_bytes > PAUSE_BYTES && s->call != NULL)
        c->transport->pause(s->call, true);
    if (s->each != NULL && !s->paused && list_empty(&s->owed))
        list_add_tail(&c->owed, &s->owed);
    handle_wake_sleepers(c, s);
}

void run_note_waiting(struct orlop_stream *s)
{
    if (list_empty(&s->answers) && !s->ended && s->runner->awaited != NULL)
        s->runner->awaited(s);
}

struct orlop_reply *run_take_answer(struct orlop_stream *s)
{
    struct orlop_reply *reply;

    run_note_waiting(s);
    if (list_empty(&s->answers))
        return NULL;
    reply = LIST_ENTRY(s->answers.next, struct orlop_reply, link);
    list_remove(&reply->link);
    s->answer_bytes -= reply->message.len + ATTEMPT_BYTES;
    if (!list_empty(&s->answers) || s->ended)
        return reply;
    if (s->call != NULL)
        s->client->transport->pause(s->call, false);
    if (s->runner->drained != NULL)
        s->runner->drained(s);
    return reply;
}

void run_drop_answers(struct orlop_stream *s)
{
    while (!list_empty(&s->answers)) {
        struct orlop_reply *reply = LIST_ENTRY(s->answers.next, struct orlop_reply, link);
        list_remove(&reply->link);
        orlop_reply_free(reply);
    }
    s->answer_bytes = 0;
}

static void stop_waiting(struct orlop_stream *s)
{
    run_cancel_call(s);
    client_timer_clear(s->client->loop, &s->timer);
    list_remove(&s->waits_for_token);
    run_watch_started(s);
}

void run_end(struct orlop_stream *s, struct orlop_reply *reply)
{
    s->ended = true;
    if (!s->halted)
        stop_waiting(s); /* whatever the server still has to say */
    if (reply != NULL && reply->code != ORLOP_OK && s->sink == NULL && s->error == NULL)
        s->error = reply_copy_error(reply);
    if (reply != NULL)
        run_answer(s, reply);
    else
        handle_wake_sleepers(s->client, s);
}

/* No server has begun it, and one may yet. */
static bool unsent(const struct client_status *status)
{
    return status->unprocessed && (status->code == GRPC_UNAVAILABLE || status->code == GRPC_DEADLINE_EXCEEDED);
}

struct orlop_reply *run_failure(const struct client_status *status)
{
    return unsent(status) ? reply_unsent(GRPC_UNAVAILABLE, status->text) : reply_error(status->code, status->text);
}

struct orlop_reply *run_too_late(void)
{
    return reply_unsent(ORLOP_DEADLINE_EXCEEDED, BYTES_LIT(TEXT_DEADLINE));
}

/* --- attempts --------------------------------------------------------------------------------- */

uint64_t run_left_ms(const struct orlop_stream *s)
{
    uint64_t now = s->deadline_ms == 0 ? 0 : client_now_ms();

    return s->deadline_ms == 0 ? UINT64_MAX : s->deadline_ms > now ? s->deadline_ms - now : 0;
}

/* The same member can respond once the election is over. */
static bool met_election(const struct client_status *status)
{
    return status->reason == REASON_LEADER_CHANGED;
}

static void try_again(struct client_timer *t)
{
    struct orlop_stream *s = LIST_ENTRY(t, struct orlop_stream, timer);

    s->runner->start(s);
}

/* May it be tried once more, after so many failures? `mending`: attempts that it may take until a
 * cause is gone that goes by itself; 0: it is none. */
static bool has_a_try_left(const struct orlop_stream *s, const struct client_status *status, size_t mending)
{
    size_t round = s->client->transport->choices;

    if (s->lasting || status->pending)
        return true;
    if (mending > 0)
        return s->refusals < round + mending;
    if (status->foreign && status->code != GRPC_UNAVAILABLE)
        return s->failures < round;
    return s->deadline_ms != 0 || client_now_ms() < s->retry_until_ms ||
           s->failures < round + (status->refused || met_election(status) ? REFUSALS_MAX : 0);
}

/* For how long a server that may be starting is still waited for. UINT64_MAX: that is no question
 * here, or nobody has said. */
static uint64_t start_wait_left_ms(struct orlop_stream *s, const struct client_status *status)
{
    uint64_t now = client_now_ms(), wait = s->client->start_wait_ms;

    if (!status->absent || wait == 0)
        return UINT64_MAX;
    if (s->absent_ms == 0)
        s->absent_ms = now;
    return now - s->absent_ms < wait ? wait - (now - s->absent_ms) : 0;
}

/* A member ends a user's watches when the password changes. The program may soon supply the new one. */
static bool awaits_new_password(struct orlop_stream *s, const struct client_status *status)
{
    if (!s->lasting || status->reason != REASON_LOGIN_FAILED) {
        s->denied_ms = 0;
        return false;
    }
    if (s->denied_ms == 0 || s->failures == 0)
        s->denied_ms = client_now_ms();
    return client_now_ms() - s->denied_ms < NEW_PASSWORD_MS;
}

static bool has_stalled_too_long(struct orlop_stream *s, const struct client_status *status)
{
    if (s->failures == 0)
        s->failing_ms = client_now_ms();
    return s->stall_timeout_ms != 0 && status->reason == REASON_DISK_STALLED &&
           client_now_ms() - s->failing_ms >= s->stall_timeout_ms;
}

/* The member has not begun the call, and another one may. */
static bool belongs_elsewhere(const struct orlop_stream *s, const struct client_status *status)
{
    return status->reason == REASON_LEARNER || status->reason == REASON_DISK_STALLED ||
           (status->code == GRPC_UNAVAILABLE && status->reason == REASON_DISK_FULL) ||
           (s->seeks_leader && status->code == GRPC_UNAVAILABLE && status->reason == REASON_NO_LEADER);
}

bool run_again(struct orlop_stream *s, const struct client_status *status, bool repeatable)
{
    struct orlop_client *c = s->client;
    bool refused = run_token_refused(s, status->reason);
    bool elsewhere = belongs_elsewhere(s, status);
    size_t mending = refused ? REFUSALS_MAX : elsewhere ? ELSEWHERE_TRIES : 0;
    uint64_t left = run_left_ms(s), start_left = start_wait_left_ms(s, status), wait = 0;
    size_t round = c->transport->choices;

    if (status->permanent || has_stalled_too_long(s, status))
        return false;
    if (!awaits_new_password(s, status) && !refused && !elsewhere && !unsent(status) &&
        !(repeatable && (status->code == GRPC_UNAVAILABLE || status->foreign)))
        return false;
    /* Counted apart: the attempts during an outage must not use up those for the login after it. */
    s->refusals = (s->failures == 0 ? 0 : s->refusals) + (mending > 0);
    s->failures++;
    if (start_left == 0 || (start_left == UINT64_MAX && !has_a_try_left(s, status, mending)))
        return false;
    if (refused ? s->refusals > 1 : s->failures >= round) {
        wait = (uint64_t)AGAIN_FIRST_MS << (s->failures / round < 6 ? s->failures / round : 6);
        wait = wait < AGAIN_MAX_MS ? wait : AGAIN_MAX_MS;
    }
    if (wait >= left)
        return false;
    /* or all clients of a member that died come back at once */
    wait -= prng_below(&c->prng, wait / 2 + 1);
    wait = wait < start_left ? wait : start_left; /* its end is a try, too */
    s->timer.due = try_again;
    client_timer_set(c->loop, &s->timer, client_now_ms() + wait);
    return true;
}

struct orlop_reply *run_read_message(struct orlop_stream *s, struct bytes message)
{
    const struct transport *t = s->client->transport;

    return reply_in(s->request->kind->answer, message,
                    t->take_message != NULL ? t->take_message(s->call) : (struct buf){0});
}

static void call_message(void *ctx, struct bytes message)
{
    struct orlop_stream *s = ctx;

    s->heard = s->client->had_response = true;
    open_writes_note_response(s);
    s->runner->message(s, message);
}

static void tell_closed(struct orlop_stream *s, const struct client_status *status)
{
    struct transport *t = s->client->transport;
    struct client_status told = *status;
    struct buf text = {0};
    char why[1200];

    told.reason = reason_in(status->text);
    /* A member that joins is a learner until it has caught up. That is part of its start, for which requests wait. */
    if (told.reason == REASON_LEARNER && t->state != NULL && t->state(t, why, sizeof why) == ORLOP_DEADLINE_EXCEEDED) {
        told = (struct client_status){
            .code = GRPC_UNAVAILABLE, .text = bytes_str(why), .unprocessed = true, .pending = true};
    } else if (status->code == GRPC_DEADLINE_EXCEEDED && t->explain != NULL) {
        buf_append_bytes(&text, status->text);
        t->explain(t, status, &text);
        told.text = buf_bytes(&text);
    }
    s->runner->closed(s, &told);
    buf_deinit(&text);
}

static void call_closed(void *ctx, const struct client_status *status)
{
    static const struct client_status no_answer = {
        .code = GRPC_INTERNAL, .text = BYTES_LIT("the request ended without a response"), .foreign = true};
    struct orlop_stream *s = ctx;
    bool must_answer = s->request->kind->message != NULL; /* what orlop_raw() asks may have none */

    if (s->call == NULL)
        return; /* cancelled by us */
    s->call = NULL;
    client_timer_clear(s->client->loop, &s->call_timer);
    open_writes_note_closed(s, status);
    tell_closed(s, status->code == GRPC_OK && !s->heard && must_answer ? &no_answer : status);
}

static void call_overdue(struct client_timer *t)
{
    static const struct client_status overdue = {.code = GRPC_DEADLINE_EXCEEDED, .text = BYTES_LIT(TEXT_DEADLINE)};
    struct orlop_stream *s = LIST_ENTRY(t, struct orlop_stream, call_timer);

    run_cancel_call(s);
    tell_closed(s, &overdue);
}

/* By path, because nothing else is known about a request from orlop_raw(). */
static bool is_long_stream(const char *path)
{
    static const char *const methods[] = {"/Snapshot", "/Watch", "/LeaseKeepAlive", "/Observe"};

    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (strstr(path, methods[i]) != NULL)
            return true;
    return false;
}

/* A member without a leader holds a call until it times out. Later calls then go elsewhere, but a short-lived program
 * has none. So a new client asks each member once whether it has a leader. Not for a long stream, which the member
 * would then end when it loses the leader. */
static bool should_seek_leader(const struct orlop_stream *s, const char *path)
{
    size_t members = s->client->transport->choices;

    return !s->client->had_response && members > 1 && s->failures < members && !is_long_stream(path);
}

void run_begin_call(struct orlop_stream *s, const char *path, struct bytes message, bool last)
{
    struct orlop_client *c = s->client;
    uint64_t left = run_left_ms(s);

    if (left != UINT64_MAX)
        left += s->request->grace_ms;
    if (s->attempt_ms > 0 && s->attempt_ms < left)
        left = s->attempt_ms;
    s->call_timer.due = call_overdue;
    if (left != UINT64_MAX && c->transport->overdue_ms > 0)
        client_timer_set(c->loop, &s->call_timer, client_now_ms() + left + c->transport->overdue_ms);
    s->heard = false;
    s->call_path = path;
    s->open_writes = c->open_writes;
    s->seeks_leader = should_seek_leader(s, path);
    s->token_number = c->token_number;
    s->skipped_login = c->no_auth;
    s->call = c->transport->start(
        c->transport, &(struct transport_call_options){.path = path,
                                                       .timeout_ms = left == UINT64_MAX ? 0
                                                                     : left > 0         ? left
                                                                                        : 1,
                                                       .needs_leader = s->runner->needs_leader || s->seeks_leader,
                                                       .repeatable = s->request->repeatable,
                                                       .message_bytes_max = s->message_bytes_max,
                                                       .token = c->token,
                                                       .by_master = atomic_load(&c->by_master),
                                                       .message = call_message,
                                                       .closed = call_closed,
                                                       .ctx = s});
    c->transport->send(s->call, message, last);
}

void run_cancel_call(struct orlop_stream *s)
{
    struct transport_call *call = s->call;

    s->call = NULL;
    client_timer_clear(s->client->loop, &s->call_timer);
    if (call == NULL)
        return;
    open_writes_note_abandoned(s);
    s->client->transport->cancel(call);
}

/* --- the plain kinds -------------------------------------------------------------------------- */

static void send_request(struct orlop_stream *s)
{
    struct buf message = {0};

    if (!run_authorise(s))
        return;
    request_encode(s->request, &message);
    run_begin_call(s, s->request->kind->path, buf_bytes(&message), true);
    buf_deinit(&message);
}

static void keep_answer(struct orlop_stream *s, struct bytes message)
{
    struct one_answer *one = s->state;

    orlop_reply_free(one->reply);
    one->reply = run_read_message(s, message);
    if (s->request->not_found != NULL && one->reply->code == ORLOP_OK && !one->reply->succeeded) {
        orlop_reply_free(one->reply);
        one->reply = reply_error(ORLOP_NOT_FOUND, bytes_str(s->request->not_found));
    }
}

static void one_closed(struct orlop_stream *s, const struct client_status *status)
{
    struct one_answer *one = s->state;
    struct orlop_reply *reply = one->reply;

    one->reply = NULL;
    if (status->code == GRPC_OK) {
        run_end(s,
                reply != NULL ? reply : reply_error(ORLOP_INTERNAL, BYTES_LIT("the request ended without a response")));
        return;
    }
    orlop_reply_free(reply);
    if (!run_again(s, status, s->request->repeatable))
        run_end(s, run_failure(status));
}

static void one_stop(struct orlop_stream *s)
{
    struct one_answer *one = s->state;

    orlop_reply_free(one->reply);
}

const struct runner run_call = {.state_bytes = sizeof(struct one_answer),
                                .timed = true,
                                .start = send_request,
                                .message = keep_answer,
                                .closed = one_closed,
                                .stop = one_stop};

const struct runner run_leader_call = {.state_bytes = sizeof(struct one_answer),
                                       .needs_leader = true,
                                       .start = send_request,
                                       .message = keep_answer,
                                       .closed = one_closed,
                                       .stop = one_stop};

struct messages {
    bool began; /* something was handed out: not to be repeated */
};

static void every_message(struct orlop_stream *s, struct bytes message)
{
    struct messages *m = s->state;

    m->began = true;
    run_answer(s, run_read_message(s, message));
}

static void messages_closed(struct orlop_stream *s, const struct client_status *status)
{
    struct messages *m = s->state;

    if (status->code == GRPC_OK)
        run_end(s, NULL);
    else if (m->began || !run_again(s, status, false)) /* a request of orlop_raw() may write */
        run_end(s, run_failure(status));
}

const struct runner run_messages = {
    .state_bytes = sizeof(struct messages), .start = send_request, .message = every_message, .closed = messages_closed};

/* --- life ------------------------------------------------------------------------------------- */

const struct runner *run_unary_runner(const struct orlop_request *r)
{
    if (r->is_release)
        return &run_release;
    if (r->is_revision)
        return &run_revision;
    if (r->in_parts)
        return &run_delete_parts;
    return r->ttl_puts != NULL ? &run_put_ttl : &run_call;
}

struct orlop_stream *run_new(struct orlop_request *r, const struct runner *runner)
{
    struct orlop_client *c = r->client;
    struct orlop_stream *s = mem_zalloc(sizeof *s + runner->state_bytes);

    s->client = c;
    s->request = r;
    s->runner = runner;
    s->state = s + 1;
    s->event_fd = -1;
    list_init(&s->answers);
    list_init(&s->owed);
    list_init(&s->waits_for_token);
    list_init(&s->starting);
    list_add_tail(&c->streams, &s->link);
    if (r->timeout_ms < 0 && !runner->timed && c->call_timeout_ms != 0)
        s->retry_until_ms = client_now_ms() + c->call_timeout_ms;
    if (r->timeout_ms < 0)
        r->timeout_ms = runner->timed ? (int64_t)c->call_timeout_ms : 0;
    if (r->timeout_ms > 0)
        s->deadline_ms = client_now_ms() + (uint64_t)r->timeout_ms;
    return s;
}

void run_begin(struct orlop_stream *s)
{
    if (s->client->wrong.len > 0)
        run_end(s, reply_error(s->client->wrong_code, buf_bytes(&s->client->wrong)));
    else if (s->request->wrong != NULL)
        run_end(s, reply_error(ORLOP_INVALID_ARGUMENT, bytes_str(s->request->wrong)));
    else
        s->runner->start(s);
}

static void begin_now(struct client_timer *t)
{
    run_begin(LIST_ENTRY(t, struct orlop_stream, timer));
}

static void give_up_on_watch(struct client_timer *t)
{
    run_end(LIST_ENTRY(t, struct orlop_stream, timer),
            reply_unsent(ORLOP_UNAVAILABLE, BYTES_LIT("an earlier watch of this client did not start in time")));
}

static bool changes_keys(const struct orlop_stream *s)
{
    const ProtobufCMessageDescriptor *m = s->request->kind->message;

    return m == &etcdserverpb__put_request__descriptor || m == &etcdserverpb__delete_range_request__descriptor ||
           m == &etcdserverpb__txn_request__descriptor || m == &etcdserverpb__lease_revoke_request__descriptor ||
           s->runner == &run_puts || s->runner == &run_add || s->runner == &run_lock || s->runner == &run_hold;
}

void run_begin_in_order(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;

    if (s->runner == &run_watch && s->request->m.watch.start_revision == 0)
        list_add_tail(&c->starting, &s->starting);
    if (list_empty(&c->starting) || !changes_keys(s)) {
        run_begin(s);
        return;
    }
    list_add_tail(&c->starting, &s->starting);
    s->timer.due = give_up_on_watch;
    if (s->deadline_ms != 0)
        client_timer_set(c->loop, &s->timer, s->deadline_ms);
}

void run_watch_started(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;

    if (list_empty(&s->starting))
        return;
    list_remove(&s->starting);
    handle_wake_sleepers(c, s);
    while (!list_empty(&c->starting)) {
        struct orlop_stream *write = LIST_ENTRY(c->starting.next, struct orlop_stream, starting);

        if (write->runner == &run_watch)
            break;
        list_remove(&write->starting);
        write->timer.due = begin_now;
        client_timer_set(c->loop, &write->timer, client_now_ms());
    }
}

struct orlop_stream *run_part(struct orlop_stream *s, struct orlop_request *r, const struct runner *runner,
                              void (*sink)(void *ctx, struct orlop_stream *part, struct orlop_reply *reply))
{
    struct orlop_stream *part;

    r->timeout_ms = 0;
    part = run_new(r, runner);
    part->deadline_ms = s->deadline_ms;
    part->retry_until_ms = s->retry_until_ms;
    part->lasting = s->lasting;
    part->stall_timeout_ms = s->stall_timeout_ms;
    part->sink = sink;
    part->ctx = s;
    run_begin(part);
    return part;
}

void run_adopt_part(struct orlop_stream *s, struct orlop_stream *part,
                    void (*sink)(void *ctx, struct orlop_stream *part, struct orlop_reply *reply))
{
    part->sink = sink;
    part->ctx = s;
    list_remove(&part->link); /* a shutdown stops streams in this order, and must reach the owner first */
    list_add_tail(&s->client->streams, &part->link);
}

static void halt(struct orlop_stream *s)
{
    if (s->halted)
        return;
    s->halted = true;
    stop_waiting(s);
    if (s->runner->stop != NULL)
        s->runner->stop(s);
}

void run_abort(struct orlop_stream *s, uint32_t code, const char *why)
{
    bool void_answer = !s->halted && s->runner->grants && s->error == NULL && !list_empty(&s->answers);

    halt(s);
    if (void_answer)
        run_drop_answers(s);
    if (void_answer || !s->ended)
        run_end(s, reply_error(code, bytes_str(why)));
}

void run_stop(struct orlop_stream *s)
{
    halt(s);
    run_drop_answers(s);
    orlop_reply_free(s->error);
    list_remove(&s->owed);
    list_remove(&s->link);
    orlop_request_free(s->request);
    if (s->event_fd >= 0)
        close(s->event_fd);
    mem_free(s);
}

static void forget(void *ctx, struct orlop_stream *s, struct orlop_reply *reply)
{
    struct orlop_client *c = ctx;

    c->farewells--;
    orlop_reply_free(reply);
    run_stop(s);
}

void run_farewell(struct orlop_client *c, struct orlop_request *r)
{
    struct orlop_stream *s =
        run_new(orlop_with(r, ORLOP_TIMEOUT_MS, FAREWELL_MS), r->kind->call != NULL ? r->kind->call : &run_call);

    s->sink = forget;
    s->ctx = c;
    c->farewells++;
    run_begin(s);
}
