#include "server/net/reservation.h"

#include <assert.h>

#include "base/min.h"
#include "server/net/http/h2.h"

enum { PROGRESS_BYTES_MIN = 64 * 1024 }; /* per STALL_MS; a client that sends less counts as stalled */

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
    list_add_tail(&v->c->r->reservations_receiving, &v->link);
    charge(v, (int64_t)v->bytes);
}

static bool has_stalled(const struct reservation *v)
{
    const bool paused_by_us = v->c->h2 != NULL && v->c->h2->paused;

    return v->checked && v->received < PROGRESS_BYTES_MIN && !paused_by_us;
}

static void revoke_stalled(struct net_timer *t)
{
    struct runtime *r = LIST_ENTRY(t, struct runtime, reservations_timer);

    if (list_empty(&r->reservations_waiting))
        return;
    LIST_EACH_SAFE(it, next, &r->reservations_receiving) {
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

void reservations_init(struct runtime *r)
{
    list_init(&r->reservations_waiting);
    list_init(&r->reservations_receiving);
    net_timer_init(r, &r->reservations_timer, revoke_stalled);
}

void reservations_step(struct runtime *r)
{
    LIST_EACH_SAFE(it, next, &r->reservations_waiting) {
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

bool reservation_request(struct reservation *v, struct conn *c, size_t bytes, const struct reservation_ops *ops)
{
    struct runtime *r = c->r;

    assert(v->state == RESERVATION_NONE);
    *v = (struct reservation){.state = RESERVATION_WAITING, .c = c, .ops = ops, .bytes = bytes};
    if (list_empty(&r->reservations_waiting) && memory_admits(&c->requests, bytes) &&
        memory_admits(&r->requests, bytes)) {
        grant(v);
        return true;
    }
    if (r->reservations_timer.entry.place == 0)
        net_timer_set(r, &r->reservations_timer, uv_now(&r->loop));
    list_add_tail(&r->reservations_waiting, &v->link);
    runtime_memory_released(r); /* those before it may wait only for their own connection */
    return false;
}

void reservation_complete(struct reservation *v, size_t bytes)
{
    if (v->state == RESERVATION_WAITING)
        reservation_release(v);
    if (v->state != RESERVATION_RECEIVING)
        return;
    bytes = min_u64(bytes, v->bytes);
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
