/* orlop -- runs a request: as a blocking call, or as a stream. */
#include "base/mem.h"
#include "base/os/thread.h"
#include "base/version.h"
#include "client/callbacks.h"
#include "client/grpc/client_private.h"
#include "client/local_get.h"
#include "client/turns.h"

enum { STALE_MS = 5 }; /* after so long without a step, a connection may have been lost unnoticed */

const char *orlop_version(void)
{
    return ORLOP_VERSION;
}

static struct orlop_stream *refuse(struct orlop_stream *s, enum orlop_code code, const char *why)
{
    s->halted = true;
    run_abort(s, code, why);
    return s;
}

/* `is_awaited`: the caller steps the loop until the response, so the client needs no thread. */
static struct orlop_stream *begin(struct orlop_client *c, struct orlop_request *r, const struct runner *runner,
                                  bool is_awaited, void (*each)(void *ctx, struct orlop_reply *reply), void *ctx)
{
    struct orlop_stream *s = run_new(r, runner != NULL ? runner : run_unary_runner(r));

    s->each = each;
    s->ctx = ctx;
    if (c->closed != NULL)
        return refuse(s, ORLOP_CANCELLED, c->closed);
    if (!client_loop_open(c->loop))
        return refuse(s, ORLOP_RESOURCE_EXHAUSTED, TEXT_NOT_SENT "the process is out of file descriptors");
    if (!is_awaited && !callbacks_need_thread(c))
        return refuse(s, ORLOP_RESOURCE_EXHAUSTED, TEXT_NOT_SENT THREAD_SHORTAGE);
    /* A server that has closed the connection meanwhile must be noticed before anything is sent to
     * it. */
    if (!c->stepping && client_now_ms() - c->stepped_ms > STALE_MS)
        handle_step(c, 0);
    run_begin_in_order(s);
    return s;
}

static const struct runner *runner_of_call(const struct orlop_request *r)
{
    return r->head != NULL ? &run_get_rest : r->kind->call;
}

struct orlop_stream *handle_begin_call(struct orlop_request *r)
{
    return begin(r->client, r, runner_of_call(r), true, NULL, NULL);
}

struct orlop_reply *handle_end_call(struct orlop_stream *s, struct orlop_reply *reply)
{
    if (reply == NULL && s->ended)
        reply = reply_error(ORLOP_INTERNAL, BYTES_LIT("the request ended without a response"));
    if (reply != NULL)
        run_stop(s);
    return reply;
}

struct orlop_reply *orlop_try_call(struct orlop_request *r, int64_t wait_ms, struct orlop_stream **pending)
{
    struct orlop_client *c = r->client;
    MEMORY_OF(c);
    struct orlop_reply *reply;
    struct orlop_stream *s;

    if (handle_is_inherited(c)) {
        orlop_request_free(r);
        return handle_inherited_error();
    }
    reply = local_get_call(r, wait_ms);
    if (reply != NULL)
        return reply;
    handle_lock(c);
    turns_note_call(c, wait_ms);
    s = handle_begin_call(r);
    reply = handle_end_call(s, turns_next_answer(c, s, turns_deadline_ms(wait_ms)));
    if (reply == NULL)
        *pending = s;
    callbacks_send_farewells(c);
    turns_pass(c, wait_ms);
    pthread_mutex_unlock(&c->lock);
    return reply;
}

struct orlop_reply *orlop_call(struct orlop_request *r)
{
    struct orlop_stream *never;

    return orlop_try_call(r, -1, &never);
}

/* A stream that is in no list. A child has no thread that could call `each` later. */
static struct orlop_stream *open_inherited(struct orlop_request *r, void (*each)(void *ctx, struct orlop_reply *reply),
                                           void *ctx)
{
    struct orlop_stream *s = mem_zalloc(sizeof *s);

    s->client = r->client;
    orlop_request_free(r);
    if (each != NULL)
        each(ctx, handle_inherited_error());
    return s;
}

struct orlop_stream *orlop_open(struct orlop_request *r, void (*each)(void *ctx, struct orlop_reply *reply), void *ctx)
{
    struct orlop_client *c = r->client;
    MEMORY_OF(c);
    struct orlop_stream *s;

    if (handle_is_inherited(c))
        return open_inherited(r, each, ctx);
    if (r->unary || each != NULL || c->own_loop)
        r->head = local_get_cached(r);
    else
        local_get_begin_scan(r);
    handle_lock(c);
    s = begin(c, r, r->unary ? runner_of_call(r) : r->kind->stream, false, each, ctx);
    if (each != NULL)
        run_note_waiting(s);
    if (!c->has_thread && !c->own_loop && c->closed == NULL)
        handle_pay(c); /* no other thread can pass the error to `each` */
    turns_flush(c);
    /* The caller's loop may wait with an older timeout, and no member will wake it for what was read here. */
    if (c->own_loop && c->closed == NULL && (!list_empty(&s->answers) || client_loop_timeout_ms(c->loop) == 0))
        client_loop_wake(c->loop);
    pthread_mutex_unlock(&c->lock);
    return s;
}
