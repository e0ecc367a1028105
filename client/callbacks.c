#include "client/callbacks.h"

#include <sys/eventfd.h>

#include "base/os/thread.h"
#include "client/grpc/client_private.h"
#include "client/turns.h"

enum { QUIET_MS = 2 }; /* after another thread's call, before the client's own thread takes a turn */

/* --- functions of the user -------------------------------------------------------------------- */

/* orlop_close() may come from inside `each` or from another thread. */
void handle_pay(struct orlop_client *c)
{
    while (!list_empty(&c->owed) && !c->paying) {
        struct orlop_stream *s = LIST_ENTRY(c->owed.next, struct orlop_stream, owed);
        struct orlop_reply *reply = s->closing || s->paused || s->each == NULL ? NULL : run_take_answer(s);
        void (*const changed)(void *ctx) = s->closing ? NULL : s->changed;
        void *const ctx = s->ctx;

        if (reply == NULL)
            list_remove(&s->owed);
        if (reply == NULL && changed == NULL)
            continue;
        s->calling = c->paying = true;
        c->payer = pthread_self();
        pthread_mutex_unlock(&c->lock);
        if (reply != NULL)
            s->each(ctx, reply);
        else
            changed(ctx);
        handle_lock(c);
        s->calling = c->paying = false;
        if (s->has_closer)
            handle_wake_sleepers(c, s);
        else if (s->closing)
            run_stop(s);
    }
}

static void *work(void *arg)
{
    struct orlop_client *c = arg;
    uint64_t now;

    mem_use(c->allocator);
    handle_lock(c);
    while (c->closed == NULL) {
        handle_pay(c);
        now = client_now_ms();
        if (c->closed != NULL)
            break;
        if (c->wrong.len > 0) /* there is nothing to step for */
            handle_sleep(c);
        else if (now < c->called_ms + QUIET_MS)
            turns_sleep_until(c, NULL, now + QUIET_MS, false);
        else
            turns_wait(c, NULL, UINT64_MAX);
    }
    pthread_mutex_unlock(&c->lock);
    return NULL;
}

bool callbacks_need_thread(struct orlop_client *c)
{
    if (c->own_loop || c->has_thread || c->closed != NULL)
        return true;
    c->has_thread = client_loop_open(c->loop) && thread_start(&c->thread, work, c) == OK;
    return c->has_thread;
}

/* For a stream that has begun, and whose user waits to be told of its changes. */
static void need_thread_for(struct orlop_stream *s)
{
    if (!callbacks_need_thread(s->client))
        run_abort(s, ORLOP_UNAVAILABLE, "cannot wait for the response: " THREAD_SHORTAGE);
}

bool callbacks_run_here(const struct orlop_client *c)
{
    return c->paying && pthread_equal(c->payer, pthread_self());
}

void callbacks_send_farewells(struct orlop_client *c)
{
    if (c->farewells == 0)
        return;
    callbacks_need_thread(c); /* without one, the next call sends the rest */
    turns_flush(c);
}

void orlop_pause(struct orlop_stream *s, bool paused)
{
    struct orlop_client *c = s->client;
    MEMORY_OF(c);

    if (handle_is_inherited(c))
        return;
    handle_lock(c);
    s->paused = paused;
    if (!paused && s->each != NULL && !s->calling)
        run_note_waiting(s);
    if (!paused && s->each != NULL && !list_empty(&s->answers) && list_empty(&s->owed)) {
        list_add_tail(&c->owed, &s->owed);
        handle_wake_sleepers(c, s);
        turns_flush(c);
    }
    pthread_mutex_unlock(&c->lock);
}

void orlop_notify(struct orlop_stream *s, void (*changed)(void *ctx), void *ctx)
{
    struct orlop_client *c = s->client;
    MEMORY_OF(c);

    if (handle_is_inherited(c))
        return;
    handle_lock(c);
    if (s->each == NULL) {
        s->changed = changed;
        s->ctx = ctx;
        need_thread_for(s);
        list_wake_reader(s);
    }
    pthread_mutex_unlock(&c->lock);
}

int orlop_stream_fd(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;
    int fd;

    if (handle_is_inherited(c))
        return -1;
    handle_lock(c);
    if (s->event_fd < 0)
        s->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    fd = s->event_fd;
    need_thread_for(s);
    list_wake_reader(s);
    pthread_mutex_unlock(&c->lock);
    return fd;
}

/* --- a loop of the user's --------------------------------------------------------------------- */

int orlop_client_fd(const struct orlop_client *c)
{
    return handle_is_inherited(c) || c->loop == NULL ? -1 : client_loop_fd(c->loop);
}

int orlop_client_timeout_ms(const struct orlop_client *c)
{
    if (handle_is_inherited(c))
        return -1;
    return !list_empty(&c->owed) ? 0 : c->closed != NULL ? -1 : client_loop_timeout_ms(c->loop);
}

void orlop_client_step(struct orlop_client *c)
{
    MEMORY_OF(c);

    if (handle_is_inherited(c))
        return;
    handle_lock(c);
    if (!c->stepping && c->loop != NULL)
        handle_step(c, 0);
    handle_pay(c);
    if (c->loop != NULL)
        client_loop_flush(c->loop);
    pthread_mutex_unlock(&c->lock);
}
