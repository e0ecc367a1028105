#include "server/net/loop/runtime_private.h"

#include <assert.h>
#include <errno.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/os/clock.h"

enum {
    SETTLE_ROUNDS = 4,   /* done() and turn() per turn of the loop; more would starve the sockets */
    STOOD_STILL_MS = 20, /* an alarm that is later than this */
};

/* --- being woken --------------------------------------------------------------------------------------------- */

/* An eventfd of our own. uv_async_t has the loop spin until the sender is back from its write(), which on another processor
 * it often is not yet: a twentieth of a lone put. */
static void on_signalled(uv_poll_t *handle, int status, int events)
{
    struct runtime *r = handle->data;
    uint64_t count;
    ssize_t n = read(r->signal_fd, &count, sizeof count);

    (void)status, (void)events, (void)n; /* it woke the poll; on_check() collects the rest */
    runtime_offloads_collect(r);
}

void runtime_signal(struct runtime *r)
{
    const uint64_t one = 1;
    ssize_t n = write(r->signal_fd, &one, sizeof one);

    assert(n == (ssize_t)sizeof one || errno == EAGAIN); /* EAGAIN: 2^64 signals are waiting, it will wake up */
}

static void worker_wants_turn(void *ctx, bool idle)
{
    if (!idle || !runtime_shared_turn(ctx))
        runtime_signal(ctx);
}

static void side_wants_turn(void *ctx, bool idle)
{
    (void)idle;
    runtime_signal(ctx);
}

static err_t open_signal(struct runtime *r)
{
    r->signal_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (r->signal_fd < 0)
        return err_of_errno(errno);
    r->signal_poll.data = r;
    if (uv_poll_init(&r->loop, &r->signal_poll, r->signal_fd) != 0)
        return ERR_IO;
    return uv_poll_start(&r->signal_poll, UV_READABLE, on_signalled) == 0 ? OK : ERR_IO;
}

/* --- work of other threads ------------------------------------------------------------------------------------ */

void runtime_post(struct runtime *r, struct runtime_task *t)
{
    bool first;

    pthread_mutex_lock(&r->tasks_lock);
    first = list_empty(&r->tasks);
    list_add_tail(&r->tasks, &t->link);
    atomic_store_explicit(&r->has_task, true, memory_order_release);
    pthread_mutex_unlock(&r->tasks_lock);
    if (first && !(atomic_load(&r->shared.asleep) && worker_thread_ask_for_turn(r->worker)))
        runtime_signal(r);
}

static void run_tasks(struct runtime *r)
{
    struct list tasks;

    if (!atomic_load_explicit(&r->has_task, memory_order_acquire))
        return;
    list_init(&tasks);
    pthread_mutex_lock(&r->tasks_lock);
    list_move_all(&tasks, &r->tasks);
    atomic_store_explicit(&r->has_task, false, memory_order_relaxed);
    pthread_mutex_unlock(&r->tasks_lock);
    while (!list_empty(&tasks)) {
        struct runtime_task *t = LIST_ENTRY(tasks.next, struct runtime_task, link);

        list_remove(&t->link);
        t->run(t);
    }
}

/* --- settling a turn ---------------------------------------------------------------------------------------- */

static void stay_awake(uv_idle_t *handle)
{
    (void)handle; /* an active idle handle makes the next poll return at once; that is all it is for */
}

static bool submit(struct runtime *r)
{
    if (r->side != NULL)
        worker_thread_submit(r->side, &r->side_posted);
    return r->worker != NULL && worker_thread_submit(r->worker, &r->posted);
}

/* What came in has its turn, and the worker gets what is to be done. True: that was brief, and is done already. */
static bool take_turn(struct runtime *r)
{
    r->woken = false;
    run_tasks(r);
    if (r->memory_released)
        runtime_memory_step(r);
    if (r->options.turn != NULL)
        r->options.turn(r->options.turn_ctx);
    return submit(r);
}

static bool take_results(struct runtime *r)
{
    struct list done;

    list_init(&done);
    if (r->side != NULL)
        worker_thread_collect(r->side, &done);
    if (r->worker != NULL)
        worker_thread_collect(r->worker, &done);
    if (list_empty(&done))
        return false;
    r->options.worker.done(r->options.worker.ctx, &done);
    return true;
}

/* The worker gets new work before its results are looked at; but when they alone have woken the loop, one turn serves what
 * they bring. True: something was done here and is not looked at yet. */
static bool take_turns(struct runtime *r)
{
    bool turned = r->unsettled, brief = false;

    if (turned)
        take_turn(r);
    for (int round = 0; round < SETTLE_ROUNDS; round++) {
        if (!take_results(r) && turned)
            return false;
        turned = true;
        brief = take_turn(r);
        if (!brief)
            return false;
    }
    return brief;
}

static bool flush_output(struct runtime *r)
{
    return r->output != NULL && r->output->flush(r->output);
}

static bool has_posted(const struct runtime *r)
{
    return !list_empty(&r->posted) || !list_empty(&r->side_posted);
}

void runtime_settle(struct runtime *r)
{
    bool again = take_turns(r);

    /* by the last turn itself: later, after the sockets had their chance */
    again |= r->woken || has_posted(r);
    r->unsettled = again; /* else only by what is flushed */
    LIST_EACH(it, &r->flushers)
        again |= LIST_ENTRY(it, struct net_flusher, link)->flush(LIST_ENTRY(it, struct net_flusher, link));
    if (flush_output(r))
        again = true;
    response_memory_publish(r);
    if (again || r->woken || has_posted(r))
        uv_idle_start(&r->busy, stay_awake);
    else
        uv_idle_stop(&r->busy);
}

static void postpone_alarm(struct runtime *r);

static void on_prepare(uv_prepare_t *handle)
{
    struct runtime *r = handle->data;

    if (r->unsettled)
        runtime_settle(r);
    if (r->unsettled) /* by what was flushed last */
        uv_idle_start(&r->busy, stay_awake);
    else
        postpone_alarm(r);
}

static void on_check(uv_check_t *handle)
{
    runtime_settle(handle->data);
}

/* --- timers ------------------------------------------------------------------------------------------------- */

static void on_alarm(uv_timer_t *handle);

static void arm(struct runtime *r)
{
    struct heap_entry *first = heap_min(&r->timers);
    uint64_t now = uv_now(&r->loop);

    if (first == NULL || first->key >= r->alarm_at_ms || r->is_draining)
        return; /* an alarm that comes too early finds nothing due and is armed again */
    r->alarm_at_ms = first->key > now ? first->key : now;
    uv_timer_start(&r->alarm, on_alarm, r->alarm_at_ms - now, 0);
}

/* Before the loop sleeps. The first timer may have moved, as a follower's does with each heartbeat. */
static void postpone_alarm(struct runtime *r)
{
    const struct heap_entry *first = heap_min(&r->timers);

    if (first == NULL || first->key <= r->alarm_at_ms || r->alarm_at_ms <= uv_now(&r->loop))
        return;
    r->alarm_at_ms = UINT64_MAX;
    arm(r);
}

static void on_alarm(uv_timer_t *handle)
{
    struct runtime *r = handle->data;
    uint64_t now = uv_now(&r->loop);
    size_t budget = r->timers.count; /* a timer that sets itself to now waits for the next turn */
    struct heap_entry *first;

    /* What came in while the loop stood still is read first, or timers would take it for the others' silence. */
    r->alarm_put_off = !r->alarm_put_off && now > r->alarm_at_ms + STOOD_STILL_MS;
    if (r->alarm_put_off) {
        if (r->options.paused != NULL)
            r->options.paused(r->options.turn_ctx, now - r->alarm_at_ms);
        uv_timer_start(&r->alarm, on_alarm, 1, 0);
        return;
    }
    r->unsettled = true;
    while (budget-- > 0 && (first = heap_min(&r->timers)) != NULL && first->key <= now) {
        struct net_timer *t = LIST_ENTRY(first, struct net_timer, entry);
        heap_remove(&r->timers, first);
        t->fire(t);
    }
    r->alarm_at_ms = UINT64_MAX;
    arm(r);
}

void net_timer_init(struct runtime *r, struct net_timer *t, void (*fire)(struct net_timer *t))
{
    *t = (struct net_timer){.entry.tie = r->timer_tie++, .fire = fire};
}

void net_timer_set(struct runtime *r, struct net_timer *t, uint64_t at_ms)
{
    if (at_ms == UINT64_MAX) {
        heap_remove(&r->timers, &t->entry);
        return;
    }
    heap_set(&r->timers, &t->entry, at_ms);
    arm(r);
}

void net_timer_off(struct runtime *r, struct net_timer *t)
{
    heap_remove(&r->timers, &t->entry);
}

struct runtime_timer {
    struct net_timer timer;
    struct runtime *r;
    void (*fire)(void *ctx);
    void *ctx;
};

static void fire_runtime_timer(struct net_timer *t)
{
    struct runtime_timer *timer = LIST_ENTRY(t, struct runtime_timer, timer);

    timer->fire(timer->ctx);
}

struct runtime_timer *runtime_timer_new(struct runtime *r, void (*fire)(void *ctx), void *ctx)
{
    struct runtime_timer *t = mem_zalloc(sizeof *t);

    net_timer_init(r, &t->timer, fire_runtime_timer);
    t->r = r;
    t->fire = fire;
    t->ctx = ctx;
    return t;
}

void runtime_timer_set(struct runtime_timer *t, uint64_t at_ms)
{
    net_timer_set(t->r, &t->timer, at_ms);
}

void runtime_timer_free(struct runtime_timer *t)
{
    if (t == NULL)
        return;
    net_timer_off(t->r, &t->timer);
    mem_free(t);
}

/* --- parts -------------------------------------------------------------------------------------------------- */

void runtime_add_part(struct runtime *r, struct runtime_part *p, const struct runtime_part_ops *ops)
{
    *p = (struct runtime_part){.next = r->parts, .ops = ops};
    r->parts = p;
}

struct runtime_part *runtime_find_part(const struct runtime *r, const struct runtime_part_ops *ops)
{
    struct runtime_part *p = r->parts;

    while (p != NULL && p->ops != ops)
        p = p->next;
    return p;
}

static void close_parts(struct runtime *r)
{
    for (struct runtime_part *p = r->parts; p != NULL; p = p->next) {
        if (p->ops->close != NULL)
            p->ops->close(p);
    }
}

static void free_parts(struct runtime *r)
{
    while (r->parts != NULL) {
        struct runtime_part *p = r->parts;

        r->parts = p->next;
        p->ops->free(p);
    }
}

/* --- life --------------------------------------------------------------------------------------------------- */

static void init_handles(struct runtime *r)
{
    uv_prepare_init(&r->loop, &r->prepare);
    uv_check_init(&r->loop, &r->check);
    uv_idle_init(&r->loop, &r->busy);
    uv_timer_init(&r->loop, &r->alarm);
    r->prepare.data = r->check.data = r->busy.data = r->alarm.data = r;
    uv_prepare_start(&r->prepare, on_prepare);
    uv_check_start(&r->check, on_check);
}

err_t runtime_new(const struct runtime_options *o, struct runtime **out)
{
    struct runtime *r = mem_zalloc(sizeof *r);
    err_t err;

    r->options = *o;
    list_init(&r->posted);
    list_init(&r->side_posted);
    list_init(&r->tasks);
    pthread_mutex_init(&r->tasks_lock, NULL);
    list_init(&r->flushers);
    r->alarm_at_ms = UINT64_MAX;
    r->signal_fd = -1;
    runtime_memory_init(r);
    err = err_of_errno(-uv_loop_init(&r->loop));
    if (err != OK) {
        pthread_mutex_destroy(&r->tasks_lock);
        mem_free(r);
        return err;
    }
    pthread_mutex_init(&r->shared.owner, NULL);
    init_handles(r);
    r->read_buffer = mem_alloc(READ_BYTES);
    r->plain_buffer = mem_alloc(READ_BYTES);
    err = runtime_offloads_init(r);
    if (err == OK)
        err = open_signal(r);
    if (err == OK && o->worker.run != NULL)
        err = worker_thread_start(&r->options.worker, worker_wants_turn, r, &r->worker);
    if (err == OK && o->run_side != NULL)
        err = worker_thread_start(&(struct worker_ops){.run = o->run_side, .ctx = o->worker.ctx}, side_wants_turn, r,
                                  &r->side);
    if (err != OK) {
        runtime_free(r);
        return err;
    }
    *out = r;
    return OK;
}

static void stop_workers(struct runtime *r)
{
    if (r->worker != NULL)
        worker_thread_stop(r->worker);
    if (r->side != NULL)
        worker_thread_stop(r->side);
}

int runtime_run(struct runtime *r)
{
    clockid_t clock;

    if (pthread_getcpuclockid(pthread_self(), &clock) == 0)
        atomic_store_explicit(&r->clock, clock, memory_order_relaxed);
    if (r->worker != NULL && r->options.share.before_turn != NULL)
        runtime_shared_run(r);
    else if (!r->stopping)
        uv_run(&r->loop, UV_RUN_DEFAULT);
    if (r->worker == NULL)
        return r->exit_code;
    submit(r);
    stop_workers(r);
    r->stage_ended = true;
    take_results(r);
    return r->exit_code;
}

void runtime_stop(struct runtime *r, int exit_code)
{
    r->stopping = true;
    r->exit_code = exit_code;
    uv_stop(&r->loop);
}

static bool is_own_handle(const struct runtime *r, const void *handle)
{
    return handle == &r->prepare || handle == &r->check || handle == &r->busy || handle == &r->alarm ||
           handle == &r->signal_poll;
}

static void close_handle(uv_handle_t *handle, void *ctx)
{
    (void)ctx;
    if (!uv_is_closing(handle))
        uv_close(handle, NULL);
}

/* The runtime's own handles stay usable for callbacks, but no longer keep the loop running. */
static void release_handle(uv_handle_t *handle, void *ctx)
{
    if (is_own_handle(ctx, handle))
        uv_unref(handle);
    else
        close_handle(handle, NULL);
}

/* A callback may call runtime_stop(), which makes uv_run() return early. */
static void run_until_idle(struct runtime *r)
{
    while (uv_run(&r->loop, UV_RUN_DEFAULT) != 0)
        ;
}

static void close_connections(struct runtime *r)
{
    stop_workers(r);
    r->stage_ended = r->is_draining = true;
    uv_timer_stop(&r->alarm);
    uv_prepare_stop(&r->prepare);
    uv_check_stop(&r->check);
    run_tasks(r);
    close_parts(r);
    uv_run(&r->loop, UV_RUN_NOWAIT); /* close callbacks of connections free them */
    uv_walk(&r->loop, release_handle, r);
    run_until_idle(r);
}

void runtime_drain(struct runtime *r)
{
    if (r == NULL)
        return;
    if (!r->is_draining)
        close_connections(r);
    while (r->offloads.count > 0 || atomic_load(&r->has_task)) {
        run_tasks(r);
        runtime_offloads_finish(r);
    }
}

void runtime_free(struct runtime *r)
{
    int rc;

    if (r == NULL)
        return;
    if (!r->is_draining)
        runtime_drain(r);
    assert(list_empty(&r->tasks) && r->offloads.count == 0); /* their callbacks would find freed memory */
    uv_walk(&r->loop, close_handle, NULL);
    run_until_idle(r);
    runtime_offloads_deinit(r);
    rc = uv_loop_close(&r->loop);
    assert(rc == 0);
    worker_thread_free(r->worker);
    worker_thread_free(r->side);
    if (r->signal_fd >= 0)
        close(r->signal_fd);
    pthread_mutex_destroy(&r->shared.owner);
    pthread_mutex_destroy(&r->tasks_lock);
    heap_deinit(&r->timers);
    free_parts(r);
    runtime_memory_deinit(r);
    mem_free(r->read_buffer);
    mem_free(r->plain_buffer);
    mem_free(r);
}

/* --- small answers ------------------------------------------------------------------------------------------ */

static bool post_to(struct runtime *r, struct list *posted, struct worker_item *item)
{
    if (r->stage_ended)
        return false;
    r->unsettled = true;
    list_add_tail(posted, &item->link);
    return true;
}

bool runtime_worker_post(struct runtime *r, struct worker_item *item)
{
    return post_to(r, &r->posted, item);
}

uint64_t runtime_worker_cpu_ms(const struct runtime *r)
{
    return worker_thread_cpu_ms(r->worker);
}

bool runtime_side_post(struct runtime *r, struct worker_item *item)
{
    assert(r->side != NULL);
    return post_to(r, &r->side_posted, item);
}

void runtime_wake(struct runtime *r)
{
    r->unsettled = true;
    r->woken = true;
    uv_idle_start(&r->busy, stay_awake); /* runtime_settle() decides again */
}

void runtime_update_time(struct runtime *r)
{
    uv_update_time(&r->loop);
}

uint64_t runtime_now_ms(const struct runtime *r)
{
    return uv_now(&r->loop);
}

uint64_t runtime_fresh_ns(void)
{
    return clock_monotonic_ns();
}
