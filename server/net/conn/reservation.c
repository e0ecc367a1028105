#include "server/net/conn/reservation.h"

#include <assert.h>

#include "base/min.h"
#include "server/net/conn/conn.h"

enum {
    PROGRESS_BYTES_MIN = 64 * 1024, /* per STALL_MS; a client that sends less counts as stalled */
    THRESHOLD_BYTES_MIN = 16 * 1024,
    THRESHOLD_BYTES_MAX = 1024 * 1024,
    WAITERS_PER_SHARE = 256, /* this many waiting requests take as much memory as all reservations */
};

size_t reservation_threshold(const struct runtime *r)
{
    const size_t bytes = min_size(r->options.memory.request_bytes / WAITERS_PER_SHARE, THRESHOLD_BYTES_MAX);

    return bytes < THRESHOLD_BYTES_MIN ? THRESHOLD_BYTES_MIN : bytes;
}

static void charge(struct reservation *v, int64_t bytes)
{
    memory_charge(&v->c->requests, bytes);
    memory_charge(&v->c->r->requests, bytes);
    if (bytes < 0)
        runtime_memory_released(v->c->r);
}

static void grant(struct reservation *v)
{
    v->state = RESERVATION_RECEIVING;
    list_add_tail(&v->c->loop->reservations.receiving, &v->link);
    charge(v, (int64_t)v->bytes);
}

static bool has_stalled(const struct reservation *v)
{
    return v->checked && v->received < PROGRESS_BYTES_MIN && !v->c->input_held;
}

static void revoke_stalled(struct net_timer *t)
{
    struct reservations *all = LIST_ENTRY(t, struct reservations, timer);
    struct runtime *r = all->r;

    if (list_empty(&all->queue.waiting))
        return;
    LIST_EACH_SAFE(it, next, &all->receiving) {
        struct reservation *v = LIST_ENTRY(it, struct reservation, link);
        const bool stalled = has_stalled(v);

        v->checked = true;
        v->received = 0;
        if (stalled) {
            reservation_release(v);
            v->ops->revoked(v);
        }
    }
    net_timer_set(r, t, uv_now(&r->loop) + STALL_MS);
}

/* Grants those that fit now. */
static void step(struct memory_queue *q)
{
    struct reservations *all = LIST_ENTRY(q, struct reservations, queue);
    struct runtime *r = all->r;

    LIST_EACH_SAFE(it, next, &all->queue.waiting) {
        struct reservation *v = LIST_ENTRY(it, struct reservation, link);

        if (!memory_admits(&v->c->requests, v->bytes))
            continue; /* other connections need not wait for this one */
        if (!memory_admits(&r->requests, v->bytes))
            return;
        list_remove(&v->link);
        grant(v);
        v->ops->granted(v);
    }
}

void reservations_init(struct reservations *all, struct runtime *r)
{
    all->r = r;
    runtime_add_memory_queue(r, &all->queue, step);
    list_init(&all->receiving);
    net_timer_init(r, &all->timer, revoke_stalled);
}

bool reservation_request(struct reservation *v, struct conn *c, size_t bytes, const struct reservation_ops *ops)
{
    struct reservations *all = &c->loop->reservations;
    struct runtime *r = c->r;

    assert(v->state == RESERVATION_NONE);
    *v = (struct reservation){.state = RESERVATION_WAITING, .c = c, .ops = ops, .bytes = bytes};
    if (list_empty(&all->queue.waiting) && memory_admits(&c->requests, bytes) && memory_admits(&r->requests, bytes)) {
        grant(v);
        return true;
    }
    if (all->timer.entry.place == 0)
        net_timer_set(r, &all->timer, uv_now(&r->loop));
    list_add_tail(&all->queue.waiting, &v->link);
    runtime_memory_released(r); /* those before it may wait only for their own connection */
    return false;
}

void reservation_complete(struct reservation *v, size_t bytes)
{
    if (v->state == RESERVATION_WAITING)
        reservation_release(v);
    if (v->state != RESERVATION_RECEIVING)
        return;
    bytes = min_size(bytes, v->bytes);
    list_remove(&v->link);
    v->state = RESERVATION_COMPLETE;
    charge(v, (int64_t)bytes - (int64_t)v->bytes);
    v->bytes = bytes;
}

void reservation_release(struct reservation *v)
{
    if (v->state == RESERVATION_NONE)
        return;
    list_remove(&v->link);
    if (reservation_is_granted(v))
        charge(v, -(int64_t)v->bytes);
    else
        runtime_memory_released(v->c->r); /* it may have been the one that held up the queue */
    v->state = RESERVATION_NONE;
}
