#include "client/turns.h"

#include <sys/eventfd.h>
#include <time.h>

#include "base/os/thread.h"
#include "client/grpc/client_private.h"

#define FOR_EVER_MS ((uint64_t)1 << 40)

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

static bool has_callback(const struct orlop_stream *s)
{
    return s->each != NULL || s->changed != NULL;
}

void handle_wake_sleepers(struct orlop_client *c, struct orlop_stream *s)
{
    const struct orlop_stream *const awaited = s != NULL && s->awaited_with != NULL ? s->awaited_with : s;

    if (s != NULL && s->event_fd >= 0)
        eventfd_write(s->event_fd, 1);
    if (s != NULL && s->changed != NULL && !s->closing && list_empty(&s->owed)) {
        list_add_tail(&c->owed, &s->owed);
        if (c->stepping && c->loop->sleeps_until_ms != 0) /* otherwise this is the thread that steps */
            client_loop_wake(c->loop);
    }
    LIST_EACH(it, &c->sleepers) {
        struct sleeper *sleeper = LIST_ENTRY(it, struct sleeper, link);
        if (sleeper->s == awaited || (sleeper->s == NULL && has_callback(s))) /* NULL: the client's own thread */
            pthread_cond_signal(&sleeper->wake);
    }
}

void turns_sleep_until(struct orlop_client *c, const struct orlop_stream *s, uint64_t until_ms, bool wants_turn)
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

void handle_sleep(struct orlop_client *c)
{
    turns_sleep_until(c, NULL, UINT64_MAX, false);
}

void handle_step(struct orlop_client *c, int timeout_ms)
{
    c->stepping = true;
    client_loop_step(c->loop, timeout_ms);
    c->stepping = false;
    c->stepped_ms = client_now_ms();
}

void turns_wait(struct orlop_client *c, const struct orlop_stream *s, uint64_t until_ms)
{
    uint64_t now;

    if (c->stepping) {
        /* what was started meanwhile must not wait for whoever sleeps in the step */
        client_loop_flush(c->loop);
        if (!turns_has_passed(until_ms))
            turns_sleep_until(c, s, until_ms, true);
        return;
    }
    now = until_ms == UINT64_MAX ? 0 : client_now_ms();
    handle_step(c, until_ms == UINT64_MAX       ? -1
                   : until_ms <= now            ? 0
                   : until_ms - now > INT32_MAX ? INT32_MAX
                                                : (int)(until_ms - now));
    give_way(c);
}

void turns_note_call(struct orlop_client *c, int64_t timeout_ms)
{
    if (timeout_ms != 0)
        c->called_ms = client_now_ms();
}

void turns_pass(struct orlop_client *c, int64_t timeout_ms)
{
    turns_note_call(c, timeout_ms);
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

/* Wakes after the unlock, or the woken thread would block on the lock. The loop outlives the transport's `stop`, which
 * waits for this call. */
void handle_leave(struct orlop_client *c)
{
    const bool wakes = c->stepping || c->own_loop; /* whoever steps, or waits to, may be whose answer came */

    mem_use(c->entered_from);
    pthread_mutex_unlock(&c->lock);
    if (wakes)
        client_loop_wake(c->loop);
}

void turns_flush(struct orlop_client *c)
{
    if (c->closed != NULL)
        return;
    client_loop_flush(c->loop);
    if (c->stepping)
        client_loop_wake(c->loop);
}

/* --- waiting ---------------------------------------------------------------------------------- */

/* UINT64_MAX is how some say "for ever", and must not be a moment of the past when the time of now
 * is added. */
uint64_t handle_limit_ms(uint64_t ms)
{
    return ms < FOR_EVER_MS ? ms : FOR_EVER_MS;
}

uint64_t turns_deadline_ms(int64_t timeout_ms)
{
    return timeout_ms < 0 ? UINT64_MAX : client_now_ms() + handle_limit_ms((uint64_t)timeout_ms);
}

bool turns_has_passed(uint64_t moment_ms)
{
    return moment_ms != UINT64_MAX && client_now_ms() >= moment_ms;
}

void turns_begin_wait(struct orlop_stream *s)
{
    s->waiters++;
    s->client->waiters++;
}

void turns_end_wait(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;

    s->waiters--;
    c->waiters--;
    if (s->has_closer)
        handle_wake_sleepers(c, s);
    if (c->closed != NULL)
        handle_wake_sleepers(c, NULL);
}

struct orlop_reply *turns_take_answer(struct orlop_stream *s)
{
    if (s->runner->expire != NULL && !s->ended)
        s->runner->expire(s);
    return run_take_answer(s);
}

struct orlop_reply *turns_next_answer(struct orlop_client *c, struct orlop_stream *s, uint64_t until_ms)
{
    struct orlop_reply *reply;

    turns_begin_wait(s);
    for (bool last = false; (reply = turns_take_answer(s)) == NULL && !s->ended && !last;) {
        last = turns_has_passed(until_ms); /* who only looks does a turn, too */
        turns_wait(c, s, until_ms);
    }
    turns_end_wait(s);
    return reply;
}
