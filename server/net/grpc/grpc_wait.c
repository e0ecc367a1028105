/* Backpressure for calls whose request has arrived: they wait until there is memory for their response. Only a client that
 * does not read keeps that memory for long. So a call fails if the queue has not moved for STALL_MS. */
#include <assert.h>

#include "server/net/grpc/grpc_private.h"

struct grpc_wait { /* in the call's arena */
    struct list link;
    struct grpc_call *call;
    void (*resume)(struct grpc_call *call, void *arg);
    void *arg;
    uint64_t moved_ms; /* when it began to wait, or last saw progress */
    int64_t written;   /* to its connection by then */
};

static struct grpc_wait *wait_of(struct list *link)
{
    return LIST_ENTRY(link, struct grpc_wait, link);
}

bool grpc_call_is_caught_up(const struct grpc_call *call)
{
    return call->c != NULL && memory_used(&call->c->unary_responses) == 0;
}

/* The second half of the account is for clients that have read all their responses. Streams are left out of that: an
 * application may leave a watch unread while it waits for a get. */
bool grpc_call_has_response_room(const struct grpc_call *call)
{
    if (call->c == NULL || grpc_call_is_caught_up(call))
        return !memory_is_over(&call->r->responses);
    return !memory_is_above(&call->r->responses, 4) && !memory_is_over(&call->c->unary_responses);
}

void grpc_call_keeps_response(struct grpc_call *call, size_t bytes)
{
    call->kept_response_bytes += bytes;
    memory_charge(&call->r->responses, (int64_t)bytes);
}

void grpc_call_wait_for_response_room(struct grpc_call *call, void (*resume)(struct grpc_call *, void *), void *arg)
{
    struct runtime *r = call->r;
    struct grpc_wait *w = arena_alloc(&call->arena, sizeof *w);

    grpc_call_set_working(call, false); /* it needs the client's WINDOW_UPDATEs */
    assert(call->wait == NULL);
    if (call->finished)
        return;
    *w = (struct grpc_wait){.call = call, .resume = resume, .arg = arg, .moved_ms = uv_now(&r->loop)};
    w->written = call->c == NULL ? 0 : call->c->written;
    call->wait = w;
    list_add_tail(&call->loop->for_responses.waiting, &w->link);
    if (call->loop->waits_timer.entry.place == 0)
        net_timer_set(r, &call->loop->waits_timer, w->moved_ms + STALL_MS);
}

static void dequeue(struct grpc_wait *w)
{
    list_remove(&w->link);
    w->call->wait = NULL;
}

void grpc_call_end_waiting(struct grpc_call *call)
{
    if (call->wait == NULL && call->kept_response_bytes == 0)
        return;
    if (call->wait != NULL)
        dequeue(call->wait);
    memory_charge(&call->r->responses, -(int64_t)call->kept_response_bytes);
    call->kept_response_bytes = 0;
    runtime_memory_released(call->r);
}

/* A resumed call may finish others or wait again, so the queue is taken apart one entry at a time. */
static void step_responses(struct memory_queue *q)
{
    struct grpc_loop *g = LIST_ENTRY(q, struct grpc_loop, for_responses);
    struct list queue;

    list_init(&queue);
    list_move_all(&queue, &g->for_responses.waiting);
    while (!list_empty(&queue)) {
        struct grpc_wait *w = wait_of(queue.next);

        if (grpc_call_has_response_room(w->call)) {
            dequeue(w);
            g->responses_moved_ms = uv_now(&g->r->loop);
            w->resume(w->call, w->arg);
        } else {
            list_remove(&w->link);
            list_add_tail(&g->for_responses.waiting, &w->link);
        }
    }
}

static bool has_stalled(struct grpc_wait *w, uint64_t queue_moved_ms, uint64_t now)
{
    const struct grpc_call *call = w->call;

    if (queue_moved_ms > w->moved_ms)
        w->moved_ms = queue_moved_ms;
    if (call->c != NULL && !grpc_call_is_caught_up(call) && call->c->written != w->written) {
        w->written = call->c->written; /* a slow reader */
        w->moved_ms = now;
    }
    return now - w->moved_ms >= STALL_MS;
}

static void on_timer(struct net_timer *t)
{
    enum { CHECK_MS = 1000 };
    struct grpc_loop *g = LIST_ENTRY(t, struct grpc_loop, waits_timer);
    struct runtime *r = g->r;

    LIST_EACH_SAFE(it, next, &g->for_responses.waiting) {
        struct grpc_wait *w = wait_of(it);

        if (has_stalled(w, g->responses_moved_ms, uv_now(&r->loop)))
            grpc_call_finish(
                w->call, GRPC_RESOURCE_EXHAUSTED,
                "orlop: too many unread answers: clients have stopped reading their responses; try again later");
    }
    if (!list_empty(&g->for_responses.waiting))
        net_timer_set(r, t, uv_now(&r->loop) + CHECK_MS);
}

void grpc_waits_init(struct grpc_loop *g)
{
    runtime_add_memory_queue(g->r, &g->for_responses, step_responses);
    net_timer_init(g->r, &g->waits_timer, on_timer);
}
