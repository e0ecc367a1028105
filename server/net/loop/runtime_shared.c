/* runtime_shared -- a loop whose turns the worker thread may take while the loop's thread sleeps.
 *
 * A write from inside the process otherwise needs four thread wake-ups: caller, loop, worker, loop, caller. Here an idle
 * worker takes the request and hands over the response itself, which leaves two. The loop's thread still has the timers
 * and the sockets, so timeouts fire while the worker waits for a disk.
 *
 * A write from another process needs two as well if the worker reads it from the socket. With `share.polls`, the worker
 * therefore runs the whole loop after a turn, until it has work again or the sockets are quiet.
 *
 * Whoever holds `owner` is "the loop". The loop's thread releases it only to sleep, which it does outside libuv. */
#include "server/net/loop/runtime_private.h"

#include <poll.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "server/net/loop/worker.h"

enum { WORKER_POLL_MS = 1 }; /* a timer can be this late */

static bool await_event(struct runtime *r, int timeout_ms)
{
    return poll(&(struct pollfd){.fd = uv_backend_fd(&r->loop), .events = POLLIN}, 1, timeout_ms) > 0;
}

/* Sets the events that wake the loop's thread, without waking it. */
static bool set_wakeups(struct runtime *r, int operation, uint32_t events)
{
    return epoll_ctl(r->shared.sleep_fd, operation, uv_backend_fd(&r->loop), &(struct epoll_event){.events = events}) ==
           0;
}

static void close_sleep_fd(struct runtime *r)
{
    if (r->shared.sleep_fd >= 0)
        close(r->shared.sleep_fd);
    r->shared.sleep_fd = -1;
}

static uint64_t next_wake_ms(struct runtime *r)
{
    const int timeout = uv_backend_timeout(&r->loop); /* 0 too while a new socket is not polled yet */

    return timeout < 0 ? UINT64_MAX : uv_now(&r->loop) + (uint64_t)timeout;
}

static void sleep_until_event(struct runtime *r)
{
    int timeout;

    uv_update_time(&r->loop);
    timeout = uv_backend_timeout(&r->loop);
    if (timeout == 0)
        return;
    r->shared.wake_ms = next_wake_ms(r);
    atomic_store(&r->shared.asleep, true);
    pthread_mutex_unlock(&r->shared.owner);
    if (r->shared.sleep_fd >= 0)
        epoll_wait(r->shared.sleep_fd, &(struct epoll_event){0}, 1, timeout);
    else
        await_event(r, timeout);
    atomic_store(&r->shared.asleep, false);
    pthread_mutex_lock(&r->shared.owner);
}

void runtime_shared_run(struct runtime *r)
{
    pthread_mutex_lock(&r->shared.owner);
    r->shared.sleep_fd = r->options.share.polls ? epoll_create1(EPOLL_CLOEXEC) : -1;
    if (r->shared.sleep_fd >= 0 && !set_wakeups(r, EPOLL_CTL_ADD, EPOLLIN))
        close_sleep_fd(r);
    while (!r->stopping) {
        uv_run(&r->loop, UV_RUN_NOWAIT);
        if (!r->stopping)
            sleep_until_event(r);
    }
    close_sleep_fd(r);
    pthread_mutex_unlock(&r->shared.owner);
}

static void settle_and_poll(struct runtime *r)
{
    set_wakeups(r, EPOLL_CTL_MOD, 0);
    runtime_settle(r);
    while (!r->stopping && atomic_load(&r->shared.asleep) && worker_thread_may_wait(r->worker) &&
           (uv_backend_timeout(&r->loop) == 0 || await_event(r, WORKER_POLL_MS)))
        uv_run(&r->loop, UV_RUN_NOWAIT);
    set_wakeups(r, EPOLL_CTL_MOD, EPOLLIN);
}

bool runtime_shared_turn(struct runtime *r)
{
    bool complete = false;

    if (!atomic_load(&r->shared.asleep) || pthread_mutex_trylock(&r->shared.owner) != 0)
        return false;
    if (atomic_load(&r->shared.asleep) && !r->stopping) {
        r->options.share.before_turn(r->options.share.ctx);
        uv_update_time(&r->loop);
        if (r->shared.sleep_fd >= 0)
            settle_and_poll(r);
        else
            runtime_settle(r);
        complete = !r->stopping && next_wake_ms(r) >= r->shared.wake_ms;
    }
    pthread_mutex_unlock(&r->shared.owner);
    return complete;
}
