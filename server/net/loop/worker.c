#include "server/net/loop/worker.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "base/mem.h"
#include "base/os/clock.h"
#include "base/os/thread.h"

struct worker_thread {
    struct worker_ops ops;
    void (*wants_turn)(void *ctx, bool idle);
    void *ctx;
    pthread_t thread;
    pthread_mutex_t mutex;
    sem_t posted; /* not a condition variable: its wait leaves the mutex so that the next unlock is a system call */
    /* under the mutex: */
    struct list queue, done;
    bool sleeping, stop, asked_for_turn;
    bool finishing;       /* it hands over its last results, and looks at `asked_for_turn` before it sleeps or works */
    bool more;            /* run() has something to go on with */
    bool joined;          /* loop thread */
    atomic_bool has_done; /* a hint: the list can be looked at without the mutex */
};

static bool has_work(const struct worker_thread *s)
{
    return !list_empty(&s->queue) || s->more;
}

/* With the mutex, which is released meanwhile. */
static void sleep_once(struct worker_thread *s)
{
    s->sleeping = true;
    pthread_mutex_unlock(&s->mutex);
    while (sem_wait(&s->posted) != 0)
        assert(errno == EINTR);
    pthread_mutex_lock(&s->mutex);
    s->sleeping = false;
}

/* Likewise. */
static void take_asked_turn(struct worker_thread *s)
{
    const bool idle = !has_work(s);

    if (!s->asked_for_turn)
        return;
    s->asked_for_turn = false;
    pthread_mutex_unlock(&s->mutex);
    s->wants_turn(s->ctx, idle);
    pthread_mutex_lock(&s->mutex);
}

/* Waits for work. False: asked to stop, and there is none. */
static bool take_queue(struct worker_thread *s, struct list *items)
{
    bool found;

    pthread_mutex_lock(&s->mutex);
    s->finishing = false;
    take_asked_turn(s);
    while (!has_work(s) && !s->stop) {
        sleep_once(s);
        take_asked_turn(s);
    }
    found = has_work(s);
    s->more = false;
    list_move_all(items, &s->queue);
    pthread_mutex_unlock(&s->mutex);
    return found;
}

static void give_done(struct worker_thread *s, struct list *done, bool more)
{
    bool tell, idle;

    pthread_mutex_lock(&s->mutex);
    tell = list_empty(&s->done) && !list_empty(done);
    idle = !more && !has_work(s);
    s->finishing = idle;
    list_move_all(&s->done, done);
    if (!list_empty(&s->done))
        atomic_store_explicit(&s->has_done, true, memory_order_release);
    pthread_mutex_unlock(&s->mutex);
    if (tell)
        s->wants_turn(s->ctx, idle);
}

static void *stage_main(void *arg)
{
    struct worker_thread *s = arg;
    struct list items, done;
    bool more;

    list_init(&items);
    list_init(&done);
    while (take_queue(s, &items)) {
        do {
            more = s->ops.run(s->ops.ctx, &items, &done);
            assert(list_empty(&items));
            give_done(s, &done, more);
            if (more)
                sched_yield(); /* whoever waits for what is done comes first, also when all share one core */
        } while (more);
    }
    return NULL;
}

err_t worker_thread_start(const struct worker_ops *ops, void (*wants_turn)(void *ctx, bool idle), void *ctx,
                          struct worker_thread **out)
{
    struct worker_thread *s = mem_zalloc(sizeof *s);

    s->ops = *ops;
    s->wants_turn = wants_turn;
    s->ctx = ctx;
    list_init(&s->queue);
    list_init(&s->done);
    pthread_mutex_init(&s->mutex, NULL);
    sem_init(&s->posted, 0, 0);
    if (thread_start(&s->thread, stage_main, s) != OK) {
        s->joined = true;
        worker_thread_free(s);
        return ERR_IO;
    }
    pthread_setname_np(s->thread, "stage");
    *out = s;
    return OK;
}

bool worker_thread_ask_for_turn(struct worker_thread *s)
{
    bool accepted, wake;

    pthread_mutex_lock(&s->mutex);
    accepted = (s->sleeping || s->finishing) && !s->stop;
    wake = accepted && s->sleeping;
    s->asked_for_turn |= accepted;
    s->sleeping = false;
    pthread_mutex_unlock(&s->mutex);
    if (wake)
        sem_post(&s->posted);
    return accepted;
}

bool worker_thread_may_wait(struct worker_thread *s)
{
    bool idle;

    pthread_mutex_lock(&s->mutex);
    idle = !has_work(s) && !s->asked_for_turn;
    s->finishing = false; /* so that other threads signal the loop instead */
    pthread_mutex_unlock(&s->mutex);
    return idle;
}

/* Hands over `items`, and what was left to do of earlier ones. */
static void hand_over(struct worker_thread *s, struct list *items, bool more)
{
    bool wake;

    pthread_mutex_lock(&s->mutex);
    list_move_all(&s->queue, items);
    s->more |= more;
    wake = s->sleeping;
    s->sleeping = false; /* woken once is enough */
    pthread_mutex_unlock(&s->mutex);
    if (wake)
        sem_post(&s->posted);
}

/* Saves two thread switches for a write that somebody waits for. The thread sleeps, and only the loop gives it work, so
 * its state is ours until then. */
static bool run_here(struct worker_thread *s, struct list *items)
{
    bool idle, more;
    struct list done;

    if (s->ops.run_brief == NULL)
        return false;
    pthread_mutex_lock(&s->mutex);
    idle = s->sleeping;
    pthread_mutex_unlock(&s->mutex);
    list_init(&done);
    if (!idle || !s->ops.run_brief(s->ops.ctx, items, &done, &more))
        return false;
    pthread_mutex_lock(&s->mutex);
    list_move_all(&s->done, &done);
    atomic_store_explicit(&s->has_done, !list_empty(&s->done), memory_order_relaxed);
    pthread_mutex_unlock(&s->mutex);
    if (more)
        hand_over(s, items, true);
    return true;
}

bool worker_thread_submit(struct worker_thread *s, struct list *items)
{
    if (list_empty(items))
        return false;
    if (run_here(s, items))
        return true;
    hand_over(s, items, false);
    return false;
}

bool worker_thread_collect(struct worker_thread *s, struct list *done)
{
    if (!atomic_load_explicit(&s->has_done, memory_order_acquire))
        return false;
    pthread_mutex_lock(&s->mutex);
    list_move_all(done, &s->done);
    atomic_store_explicit(&s->has_done, false, memory_order_relaxed);
    pthread_mutex_unlock(&s->mutex);
    return !list_empty(done);
}

uint64_t worker_thread_cpu_ms(const struct worker_thread *s)
{
    clockid_t clock;

    return !s->joined && pthread_getcpuclockid(s->thread, &clock) == 0 ? clock_read_ms(clock) : 0;
}

void worker_thread_stop(struct worker_thread *s)
{
    if (s->joined)
        return;
    pthread_mutex_lock(&s->mutex);
    s->stop = true;
    sem_post(&s->posted);
    pthread_mutex_unlock(&s->mutex);
    pthread_join(s->thread, NULL);
    s->joined = true;
}

void worker_thread_free(struct worker_thread *s)
{
    if (s == NULL)
        return;
    assert(s->joined);
    sem_destroy(&s->posted);
    pthread_mutex_destroy(&s->mutex);
    mem_free(s);
}
