/* stream -- reads an open stream, cancels it and closes it. */
#include "client/callbacks.h"
#include "client/grpc/client_private.h"
#include "client/turns.h"

static struct orlop_reply *read_stream(struct orlop_stream *s, int64_t timeout_ms, bool repeat_error)
{
    struct orlop_client *c = s->client;
    MEMORY_OF(c);
    const uint64_t until_ms = turns_deadline_ms(timeout_ms);
    struct orlop_reply *reply;

    if (handle_is_inherited(c)) {
        reply = repeat_error || !s->told_fork ? handle_inherited_error() : NULL;
        s->told_fork = true;
        return reply;
    }
    handle_lock(c);
    list_read_here(s, timeout_ms != 0, until_ms);
    reply = turns_next_answer(c, s, until_ms);
    if (reply == NULL && repeat_error && s->error != NULL)
        reply = reply_copy_error(s->error);
    if (c->closed == NULL)
        client_loop_flush(c->loop); /* taking it may have asked for more */
    turns_pass(c, timeout_ms);
    pthread_mutex_unlock(&c->lock);
    return reply;
}

struct orlop_reply *orlop_next(struct orlop_stream *s, int64_t timeout_ms)
{
    return read_stream(s, timeout_ms, false);
}

struct orlop_reply *orlop_read(struct orlop_stream *s, int64_t timeout_ms)
{
    return read_stream(s, timeout_ms, true);
}

/* For the Python package alone, whose waits have a limit only so that it can handle signals. If the scan's next page is read on
 * the calling thread, this reads it, also from the disk. It never waits for the member. */
ORLOP_API void orlop_python_read_page(struct orlop_stream *s);

void orlop_python_read_page(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;
    MEMORY_OF(c);

    if (handle_is_inherited(c))
        return;
    handle_lock(c);
    list_read_here(s, true, UINT64_MAX);
    pthread_mutex_unlock(&c->lock);
}

bool orlop_wait_ready(struct orlop_stream *s, int64_t timeout_ms)
{
    struct orlop_client *c = s->client;
    MEMORY_OF(c);
    uint64_t until_ms = turns_deadline_ms(timeout_ms);
    bool ready;

    if (handle_is_inherited(c) || s->runner != &run_watch)
        return true;
    handle_lock(c);
    if (s->ready_by_ms == 0)
        s->ready_by_ms = c->call_timeout_ms == 0 ? UINT64_MAX : client_now_ms() + c->call_timeout_ms;
    turns_begin_wait(s);
    for (bool last = false; !list_empty(&s->starting) && !last;) {
        last = turns_has_passed(until_ms);
        turns_wait(c, s, until_ms < s->ready_by_ms ? until_ms : s->ready_by_ms);
        if (!list_empty(&s->starting) && turns_has_passed(s->ready_by_ms))
            watch_give_up(s);
    }
    turns_end_wait(s);
    ready = list_empty(&s->starting);
    turns_pass(c, timeout_ms);
    pthread_mutex_unlock(&c->lock);
    return ready;
}

struct orlop_reply *orlop_view(struct orlop_stream *s, int64_t revision, int64_t timeout_ms)
{
    struct orlop_client *c = s->client;
    MEMORY_OF(c);
    struct orlop_reply *reply;
    uint64_t until_ms = turns_deadline_ms(timeout_ms);

    if (handle_is_inherited(c))
        return handle_inherited_error();
    if (s->runner != &run_follow)
        return reply_error(ORLOP_INVALID_ARGUMENT, BYTES_LIT("only a stream created by orlop_follow() has a view"));
    handle_lock(c);
    reply = follow_view(s, revision);
    if (reply == NULL) { /* else the turn was not taken, and whoever has it goes on */
        turns_begin_wait(s);
        for (bool last = false; reply == NULL && !last; reply = follow_view(s, revision)) {
            last = turns_has_passed(until_ms);
            turns_wait(c, s, until_ms);
        }
        turns_end_wait(s);
        turns_pass(c, timeout_ms);
    }
    pthread_mutex_unlock(&c->lock);
    return reply != NULL ? reply : reply_error(ORLOP_DEADLINE_EXCEEDED, BYTES_LIT(TEXT_VIEW_BEHIND));
}

void orlop_progress(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;
    MEMORY_OF(c);

    if (handle_is_inherited(c))
        return;
    handle_lock(c);
    if (s->runner == &run_watch && !s->ended)
        watch_ask_progress(s);
    turns_flush(c);
    pthread_mutex_unlock(&c->lock);
}

static void cancel(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;

    if (s->halted)
        return;
    if (!s->ended)
        run_drop_answers(s);
    run_abort(s, ORLOP_CANCELLED, "the stream was closed");
    callbacks_send_farewells(c);
    if (s->waiters > 0 || s->each != NULL)
        turns_flush(c);
    else
        client_loop_flush(c->loop);
    /* The caller's loop may wait with an older timeout, and others may depend on what the end of this stream made due. */
    if (c->own_loop && c->closed == NULL && client_loop_timeout_ms(c->loop) == 0)
        client_loop_wake(c->loop);
}

void orlop_cancel(struct orlop_stream *s)
{
    if (s == NULL || handle_is_inherited(s->client))
        return;
    MEMORY_OF(s->client);
    handle_lock(s->client);
    cancel(s);
    pthread_mutex_unlock(&s->client->lock);
}

struct orlop_stream *orlop_retain(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;

    if (handle_is_inherited(c))
        return s;
    handle_lock(c);
    if (!s->retained)
        handle_ref(c);
    s->retained = true;
    pthread_mutex_unlock(&c->lock);
    return s;
}

void orlop_close(struct orlop_stream *s)
{
    struct orlop_client *c;
    bool retained;

    if (s == NULL || handle_is_inherited(s->client))
        return;
    c = s->client;
    MEMORY_OF(c);
    handle_lock(c);
    retained = s->retained;
    s->closing = true; /* from inside `each`, it is freed when that returns */
    cancel(s);
    if (!s->calling || !callbacks_run_here(c)) {
        s->has_closer = true;
        turns_begin_wait(s);
        while (s->calling || s->waiters > 1)
            turns_sleep_until(c, s, UINT64_MAX, false);
        turns_end_wait(s);
        run_stop(s);
    }
    pthread_mutex_unlock(&c->lock);
    if (retained)
        handle_unref(c);
}
