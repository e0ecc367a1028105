/* runtime_shared -- a loop whose turns the worker thread may take while the loop's thread sleeps.
 *
 * A write from inside the process otherwise needs four thread wake-ups: caller, loop, worker, loop, caller. Here an idle
 * worker takes the request and hands over the response itself, which leaves two. The loop's thread still has the timers
 * and the sockets, so timeouts fire while the worker waits for a disk.
 *
 * Whoever holds `owner` is "the loop". The loop's thread releases it only to sleep, which it does outside libuv. */
#include "server/net/loop/runtime_private.h"

#include <poll.h>

static uint64_t next_wake_ms(struct runtime *r)
{
    const int timeout = uv_backend_timeout(&r->loop); /* 0 too while a new socket is not polled yet */

    return timeout < 0 ? UINT64_MAX : uv_now(&r->loop) + (uint64_t)timeout;
}

static void sleep_until_event(struct runtime *r)
{
    struct pollfd events = {.fd = uv_backend_fd(&r->loop), .events = POLLIN};
    int timeout;

    uv_update_time(&r->loop);
    timeout = uv_backend_timeout(&r->loop);
    if (timeout == 0)
        return;
    r->shared.wake_ms = next_wake_ms(r);
    atomic_store(&r->shared.asleep, true);
    pthread_mutex_unlock(&r->shared.owner);
    poll(&events, 1, timeout);
    atomic_store(&r->shared.asleep, false);
    pthread_mutex_lock(&r->shared.owner);
}

void runtime_shared_run(struct runtime *r)
{
    pthread_mutex_lock(&r->shared.owner);
    while (!r->stopping) {
        uv_run(&r->loop, UV_RUN_NOWAIT);
        if (!r->stopping)
            sleep_until_event(r);
    }
    pthread_mutex_unlock(&r->shared.owner);
}

bool runtime_shared_turn(struct runtime *r)
{
    bool complete = false;

    if (!atomic_load(&r->shared.asleep) || pthread_mutex_trylock(&r->shared.owner) != 0)
        return false;
    if (atomic_load(&r->shared.asleep) && !r->stopping) {
        r->options.share.before_turn(r->options.share.ctx);
        uv_update_time(&r->loop);
        runtime_settle(r);
        complete = !r->stopping && next_wake_ms(r) >= r->shared.wake_ms;
    }
    pthread_mutex_unlock(&r->shared.owner);
    return complete;
}
