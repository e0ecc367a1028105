/* orlop -- the handle: whose turn it is to work, and who gets the answers.
 *
 * One thread at a time steps the loop. Whoever waits for an answer does it when nobody else does,
 * so that a blocking call costs no change of threads; the others sleep until their answer is there
 * or the turn is free. The client's own thread starts with the first orlop_open(): it is one more
 * that waits, but for ever, and it alone calls functions of the user, without the lock. While
 * others call all the time it leaves the turn to them, and looks again after QUIET_MS. */
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>

#include "base/mem.h"
#include "base/thread.h"
#include "base/version.h"
#include "client/grpc/client_private.h"
#include "client/orlop_private.h"

enum {
    STALE_MS = 5, /* after so long without a step, a connection may have been lost unnoticed */
    QUIET_MS = 2,
    PAIR_BYTES_USUAL = 512, /* of a key and its value: both come with the reply's own memory */
    FAREWELL_MS = 500,      /* so long it may take at the end to give locks and leases back */
};
#define FOR_EVER_MS ((uint64_t)1 << 40)

const char *orlop_version(void)
{
    return ORLOP_VERSION;
}

/* --- turns ------------------------------------------------------------------------------------ */

void handle_lock(struct orlop_client *c)
{
    if (atomic_load(&c->loop_waits)) {
        pthread_mutex_lock(&c->door);
        pthread_mutex_unlock(&c->door);
    }
    pthread_mutex_lock(&c->lock);
}

/* For those who have slept: they got the lock back without coming through the door. */
static void give_way(struct orlop_client *c)
{
    if (atomic_load(&c->loop_waits)) {
        pthread_mutex_unlock(&c->lock);
        handle_lock(c);
    }
}

struct sleeper {
    struct list link;
    pthread_cond_t wake;
    const struct orlop_stream *s;
    bool wants_turn;
};

void handle_wake_sleepers(struct orlop_client *c, const struct orlop_stream *s)
{
    LIST_EACH(it, &c->sleepers) {
        struct sleeper *sleeper = LIST_ENTRY(it, struct sleeper, link);
        if (sleeper->s == s || (sleeper->s == NULL && s->each != NULL)) /* NULL: the client's own thread */
            pthread_cond_signal(&sleeper->wake);
    }
}

static void sleep_until(struct orlop_client *c, const struct orlop_stream *s, uint64_t until_ms, bool wants_turn)
{
    struct timespec at = {.tv_sec = (time_t)(until_ms / 1000), .tv_nsec = (long)(until_ms % 1000 * 1000000)};
    struct sleeper me = {.s = s, .wants_turn = wants_turn};

    thread_cond_init(&me.wake);
    list_add_tail(&c->sleepers, &me.link);
    if (until_ms == UINT64_MAX)
        pthread_cond_wait(&me.wake, &c->lock);
    else
        pthread_cond_timedwait(&me.wake, &c->lock, &at);
    list_remove(&me.link);
    pthread_cond_destroy(&me.wake);
    give_way(c);
}

static void step(struct orlop_client *c, int timeout_ms)
{
    c->stepping = true;
    client_loop_step(c->loop, timeout_ms);
    c->stepping = false;
    c->stepped_ms = client_now_ms();
}

/* One turn at waiting: when it returns, something may have changed for `s`. */
static void wait_turn(struct orlop_client *c, const struct orlop_stream *s, uint64_t until_ms)
{
    uint64_t now;

    if (c->stepping) {
        /* what was started meanwhile must not wait for whoever sleeps in the step */
        client_loop_flush(c->loop);
        sleep_until(c, s, until_ms, true);
        return;
    }
    now = until_ms == UINT64_MAX ? 0 : client_now_ms();
    step(c, until_ms == UINT64_MAX       ? -1
            : until_ms <= now            ? 0
            : until_ms - now > INT32_MAX ? INT32_MAX
                                         : (int)(until_ms - now));
    give_way(c);
}

/* Whoever leaves gives the turn to the next. */
static void pass_turn(struct orlop_client *c)
{
    c->called_ms = client_now_ms();
    if (c->stepping)
        return;
    LIST_EACH(it, &c->sleepers) {
        struct sleeper *sleeper = LIST_ENTRY(it, struct sleeper, link);
        if (!sleeper->wants_turn)
            continue;
        pthread_cond_signal(&sleeper->wake);
        return;
    }
}

void handle_enter(struct orlop_client *c)
{
    pthread_mutex_lock(&c->door);
    atomic_store(&c->loop_waits, true);
    pthread_mutex_lock(&c->lock);
    atomic_store(&c->loop_waits, false);
    pthread_mutex_unlock(&c->door);
    c->entered_from = mem_use(c->allocator);
}

void handle_leave(struct orlop_client *c)
{
    if (c->stepping || c->own_loop)
        client_loop_wake(c->loop); /* whoever steps, or waits to, may be whose answer came */
    mem_use(c->entered_from);
    pthread_mutex_unlock(&c->lock);
}

/* --- functions of the user -------------------------------------------------------------------- */

/* Calls `each` for everything owed, without the lock. orlop_close() may come from inside it or from
 * another thread. */
static void pay(struct orlop_client *c)
{
    while (!list_empty(&c->owed)) {
        struct orlop_stream *s = LIST_ENTRY(c->owed.next, struct orlop_stream, owed);
        struct orlop_reply *reply = run_take_answer(s);
        if (reply == NULL) {
            list_remove(&s->owed);
            continue;
        }
        s->calling = c->paying = true;
        c->payer = pthread_self();
        pthread_mutex_unlock(&c->lock);
        s->each(s->ctx, reply);
        handle_lock(c);
        s->calling = c->paying = false;
        if (!s->closing)
            continue;
        if (s->gone != NULL)
            *s->gone = true;
        handle_wake_sleepers(c, s);
        run_stop(s);
    }
}

static void *work(void *arg)
{
    struct orlop_client *c = arg;
    uint64_t now;

    mem_use(c->allocator);
    handle_lock(c);
    while (!c->stopping) {
        pay(c);
        now = client_now_ms();
        if (c->stopping)
            break;
        if (c->wrong.len > 0) /* there is nothing to step for */
            sleep_until(c, NULL, UINT64_MAX, false);
        else if (now < c->called_ms + QUIET_MS)
            sleep_until(c, NULL, now + QUIET_MS, false);
        else
            wait_turn(c, NULL, UINT64_MAX);
    }
    pthread_mutex_unlock(&c->lock);
    return NULL;
}

static void need_thread(struct orlop_client *c)
{
    if (c->own_loop || c->has_thread)
        return;
    c->has_thread = thread_start(&c->thread, work, c) == OK;
    if (!c->has_thread)
        abort(); /* no memory for a thread */
}

static bool pays_now(const struct orlop_client *c)
{
    return c->paying && pthread_equal(c->payer, pthread_self());
}

/* --- running requests ------------------------------------------------------------------------- */

static struct orlop_stream *begin(struct orlop_client *c, struct orlop_request *r, const struct runner *runner)
{
    struct orlop_stream *s = run_new(r, runner != NULL ? runner : &run_call);

    /* A server that has closed the connection meanwhile must be noticed before anything is sent to
     * it. */
    if (!c->stepping && client_now_ms() - c->stepped_ms > STALE_MS)
        step(c, 0);
    return s;
}

/* UINT64_MAX is how some say "for ever", and must not be a moment of the past when the time of now
 * is added. */
static uint64_t at_most(uint64_t ms)
{
    return ms < FOR_EVER_MS ? ms : FOR_EVER_MS;
}

static uint64_t moment_in(int64_t timeout_ms)
{
    return timeout_ms < 0 ? UINT64_MAX : client_now_ms() + at_most((uint64_t)timeout_ms);
}

static struct orlop_reply *next_answer(struct orlop_client *c, struct orlop_stream *s, uint64_t until_ms)
{
    struct orlop_reply *reply;

    for (bool last = false; (reply = run_take_answer(s)) == NULL && !s->ended && !last;) {
        /* who only looks does a turn, too */
        last = until_ms != UINT64_MAX && client_now_ms() >= until_ms;
        wait_turn(c, s, until_ms);
    }
    return reply;
}

/* What a transport can answer without waiting for anybody, on this thread and without the lock.
 * NULL: it cannot. */
static struct orlop_reply *get_at_once(struct orlop_client *c, struct orlop_request *r)
{
    struct transport_pair got;
    struct orlop_reply *reply;

    if (c->transport->get == NULL || c->wrong.len > 0 || r->wrong != NULL ||
        r->kind->message != &etcdserverpb__range_request__descriptor)
        return NULL;
    reply = reply_empty(PAIR_BYTES_USUAL);
    if (!c->transport->get(c->transport, atomic_load(&c->by_master), &r->m.range, reply->arena, &got)) {
        orlop_reply_free(reply);
        return NULL;
    }
    reply_set_pair(reply, &got);
    orlop_request_free(r);
    return reply;
}

struct orlop_reply *orlop_call(struct orlop_request *r)
{
    struct orlop_client *c = r->client;
    MEMORY_OF(c);
    struct orlop_reply *reply = get_at_once(c, r);
    struct orlop_stream *s;

    if (reply != NULL)
        return reply;
    handle_lock(c);
    c->called_ms = client_now_ms();
    s = begin(c, r, r->kind->call);
    run_begin(s);
    reply = next_answer(c, s, UINT64_MAX);
    run_stop(s);
    pass_turn(c);
    pthread_mutex_unlock(&c->lock);
    return reply != NULL ? reply : reply_error(ORLOP_INTERNAL, BYTES_LIT("the call ended without an answer"));
}

struct orlop_stream *orlop_open(struct orlop_request *r, void (*each)(void *ctx, struct orlop_reply *reply), void *ctx)
{
    struct orlop_client *c = r->client;
    MEMORY_OF(c);
    struct orlop_stream *s;

    handle_lock(c);
    s = begin(c, r, r->kind->stream);
    s->each = each;
    s->ctx = ctx;
    run_begin(s);
    need_thread(c);
    client_loop_flush(c->loop);
    if (c->stepping)
        client_loop_wake(c->loop); /* it may sleep for longer than the new deadline */
    pthread_mutex_unlock(&c->lock);
    return s;
}

struct orlop_reply *orlop_next(struct orlop_stream *s, int64_t timeout_ms)
{
    struct orlop_client *c = s->client;
    MEMORY_OF(c);
    struct orlop_reply *reply;

    handle_lock(c);
    reply = next_answer(c, s, moment_in(timeout_ms));
    client_loop_flush(c->loop); /* taking it may have asked for more */
    pass_turn(c);
    pthread_mutex_unlock(&c->lock);
    return reply;
}

struct orlop_reply *orlop_view(struct orlop_stream *s, int64_t revision, int64_t timeout_ms)
{
    struct orlop_client *c = s->client;
    MEMORY_OF(c);
    struct orlop_reply *reply;
    uint64_t until_ms = moment_in(timeout_ms);

    if (s->runner != &run_follow)
        return reply_error(ORLOP_INVALID_ARGUMENT, BYTES_LIT("only a stream of orlop_follow() has a view"));
    handle_lock(c);
    reply = follow_view(s, revision);
    if (reply == NULL) { /* else the turn was not taken, and whoever has it goes on */
        for (bool last = false; reply == NULL && !last; reply = follow_view(s, revision)) {
            last = until_ms != UINT64_MAX && client_now_ms() >= until_ms;
            wait_turn(c, s, until_ms);
        }
        pass_turn(c);
    }
    pthread_mutex_unlock(&c->lock);
    return reply != NULL ? reply
                         : reply_error(ORLOP_DEADLINE_EXCEEDED, BYTES_LIT("the view has not come so far in time"));
}

void orlop_progress(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;
    MEMORY_OF(c);

    handle_lock(c);
    if (s->runner == &run_watch && !s->ended)
        watch_ask_progress(s);
    client_loop_flush(c->loop);
    pthread_mutex_unlock(&c->lock);
}

void orlop_close(struct orlop_stream *s)
{
    struct orlop_client *c;
    bool gone = false;

    if (s == NULL)
        return;
    c = s->client;
    MEMORY_OF(c);
    handle_lock(c);
    if (!s->calling) {
        run_stop(s);
        client_loop_flush(c->loop);
    } else if (pays_now(c)) {
        s->closing = true; /* from inside `each`: when it returns */
    } else {
        s->closing = true;
        s->gone = &gone;
        while (!gone)
            sleep_until(c, s, UINT64_MAX, false);
    }
    pthread_mutex_unlock(&c->lock);
}

/* --- a loop of the user's --------------------------------------------------------------------- */

int orlop_client_fd(const struct orlop_client *c)
{
    return client_loop_fd(c->loop);
}

int orlop_client_timeout_ms(const struct orlop_client *c)
{
    return list_empty(&c->owed) ? client_loop_timeout_ms(c->loop) : 0;
}

void orlop_client_step(struct orlop_client *c)
{
    MEMORY_OF(c);
    handle_lock(c);
    if (!c->stepping)
        step(c, 0);
    pay(c);
    client_loop_flush(c->loop);
    pthread_mutex_unlock(&c->lock);
}

/* --- life ------------------------------------------------------------------------------------- */

static char *copy(const char *s)
{
    return s == NULL ? NULL : mem_strdup(s);
}

/* Without a transport yet: the one over sockets needs the loop. */
static struct orlop_client *handle_new(const struct orlop_options *o)
{
    struct orlop_allocator allocator = o->allocator != NULL ? *o->allocator : (struct orlop_allocator){0};
    struct orlop_allocator before __attribute__((unused, cleanup(mem_use_back))) = mem_use(allocator);
    struct orlop_client *c = mem_zalloc(sizeof *c);
    uint64_t seed = client_now_ms();

    (void)!getrandom(&seed, sizeof seed, GRND_NONBLOCK); /* without, the time is good enough */
    prng_init(&c->prng, seed);
    c->allocator = allocator;
    pthread_mutex_init(&c->lock, NULL);
    pthread_mutex_init(&c->door, NULL);
    list_init(&c->sleepers);
    list_init(&c->streams);
    list_init(&c->owed);
    list_init(&c->waits_for_token);
    c->loop = client_loop_new();
    client_loop_share(c->loop, &c->lock);
    if (client_loop_is_deaf(c->loop)) {
        buf_append_str(&c->wrong, "the program had no file descriptors left for the client");
        c->wrong_code = ORLOP_RESOURCE_EXHAUSTED;
    }
    c->own_loop = o->own_loop;
    c->call_timeout_ms = at_most(o->call_timeout_ms);
    c->start_wait_ms = o->start_wait_ms;
    c->token = copy(o->token);
    c->user = o->token == NULL ? copy(o->user) : NULL;
    c->password = copy(o->password != NULL ? o->password : "");
    atomic_init(&c->by_master, c->user == NULL && c->token == NULL);
    c->log = o->log;
    c->log_ctx = o->log_ctx;
    return c;
}

struct orlop_client *handle_over(struct transport *t, const struct orlop_options *o)
{
    struct orlop_client *c = handle_new(o);

    c->transport = t;
    return c;
}

struct orlop_client *orlop_connect(const struct orlop_options *options)
{
    struct orlop_options o = {0};
    struct buf wrong = {0};
    struct orlop_client *c;

    options_read(&o, sizeof o, options, "ORLOP_OPTIONS", &wrong);
    if (wrong.len == 0)
        options_check(&o, &wrong);
    o.connect_timeout_ms = at_most(o.connect_timeout_ms);
    o.keepalive_ms = at_most(o.keepalive_ms);
    o.keepalive_timeout_ms = at_most(o.keepalive_timeout_ms);
    c = handle_new(&o);
    MEMORY_OF(c);
    options_refuse(c, &wrong);
    c->transport = remote_new(c, &o);
    return c;
}

/* Those that are part of another are stopped by it. */
static void stop_streams(struct orlop_client *c)
{
    struct list *it = c->streams.next;

    while (it != &c->streams) {
        struct orlop_stream *s = LIST_ENTRY(it, struct orlop_stream, link);
        it = it->next;
        if (s->sink != NULL)
            continue;
        run_stop(s);
        it = c->streams.next; /* it may have taken others with it */
    }
    client_loop_flush(c->loop);
    for (uint64_t now = client_now_ms(), end = now + FAREWELL_MS; c->farewells > 0 && now < end; now = client_now_ms())
        step(c, (int)(end - now));
    while (!list_empty(&c->streams)) /* a login, what cannot be given back */
        run_stop(LIST_ENTRY(c->streams.next, struct orlop_stream, link));
}

void orlop_client_free(struct orlop_client *c)
{
    struct orlop_allocator allocator;

    if (c == NULL)
        return;
    allocator = c->allocator;
    struct orlop_allocator before __attribute__((unused, cleanup(mem_use_back))) = mem_use(allocator);
    handle_lock(c);
    LIST_EACH(it, &c->streams) {
        struct orlop_stream *s = LIST_ENTRY(it, struct orlop_stream, link);
        if (s->sink == NULL && !s->ended)
            run_end(s, reply_error(ORLOP_CANCELLED, BYTES_LIT("the client was closed")));
    }
    c->stopping = true;
    handle_wake_sleepers(c, NULL);
    client_loop_wake(c->loop);
    if (c->has_thread) {
        pthread_mutex_unlock(&c->lock);
        pthread_join(c->thread, NULL);
        handle_lock(c);
    }
    pay(c);
    stop_streams(c);
    c->transport->stop(c->transport);
    client_loop_free(c->loop);
    pthread_mutex_unlock(&c->lock);
    pthread_mutex_destroy(&c->door);
    pthread_mutex_destroy(&c->lock);
    buf_deinit(&c->wrong);
    mem_free(c->user);
    mem_free(c->password);
    mem_free(c->token);
    mem_free(c);
}
