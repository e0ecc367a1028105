#include "cmd/orlop/signals.h"

#include <pthread.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>
#ifdef ORLOP_TRAINING
#include <gcov.h>
#endif

#include "base/mem.h"
#include "base/min.h"
#include "base/os/thread.h"

enum { STEP_MS = 100, OVERDUE_MS = 500 };

struct signals {
    pthread_mutex_t lock;
    enum { STARTING, SERVING, HELD } state;
    void (*stop)(void *ctx, int signal);
    void *ctx;
    atomic_int signal;
    unsigned idle_s;
    void (*idle)(void);
    void (*before_exit)(void);
    struct signals_limit limit;
    struct signals_limit enforced; /* `limit` at the first signal; constant from then on */
    atomic_bool is_delayed, is_repeated;
};

/* QEMU turns raise() into a signal for the whole process, which the waiting thread then receives. That thread must
 * raise it again, or the process never ends. */
static atomic_bool exiting;

static sigset_t signals_that_end(void)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    return set;
}

void signals_block(void)
{
    const sigset_t set = signals_that_end();

    pthread_sigmask(SIG_BLOCK, &set, NULL);
}

void signals_unblock(void)
{
    const sigset_t set = signals_that_end();

    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}

void signals_exit_by(int number)
{
#ifdef ORLOP_TRAINING
    __gcov_dump(); /* only exit() writes the counters of a profile by itself */
#endif
    if (getpid() == 1)
        _exit(0);
    atomic_store(&exiting, true);
    signal(number, SIG_DFL); /* a shell has its background programs ignore SIGINT */
    signals_unblock();
    raise(number);
    _exit(128 + number);
}

/* In steps, so that a pause of the process does not count. */
static void sleep_running(uint64_t ms)
{
    for (uint64_t slept = 0; slept < ms; slept += STEP_MS)
        nanosleep(&(struct timespec){.tv_nsec = STEP_MS * 1000000L}, NULL);
}

static void start_detached(void *(*run)(void *), void *arg)
{
    pthread_t thread;

    if (thread_start(&thread, run, arg) == OK)
        pthread_detach(thread);
}

static void *report_overdue(void *arg)
{
    struct signals *e = arg;

    pthread_mutex_lock(&e->lock);
    if (e->limit.overdue != NULL)
        e->limit.overdue(e->limit.ctx);
    pthread_mutex_unlock(&e->lock);
    return NULL;
}

/* Takes no lock and writes nothing: the log may be on the disk that hangs. */
static void *enforce_limit(void *arg)
{
    struct signals *e = arg;

    for (uint64_t slept_ms = 0, delay_ms = 0; slept_ms < delay_ms + e->enforced.ms;) {
        sleep_running(STEP_MS);
        slept_ms += STEP_MS;
        if (atomic_exchange(&e->is_delayed, false))
            delay_ms = min_u64(slept_ms, e->enforced.delay_ms_max);
    }
    start_detached(report_overdue, e);
    sleep_running(OVERDUE_MS);
    signals_exit_by(atomic_load(&e->signal));
}

static void take(struct signals *e, int number)
{
    pthread_mutex_lock(&e->lock);
    if (e->state == STARTING || atomic_load(&exiting)) {
        e->before_exit();
        signals_exit_by(number);
    }
    e->is_repeated = atomic_exchange(&e->signal, number) != 0;
    if (!e->is_repeated && e->limit.ms > 0) {
        e->enforced = e->limit;
        start_detached(enforce_limit, e);
    }
    if (e->state == SERVING)
        e->stop(e->ctx, number);
    pthread_mutex_unlock(&e->lock);
}

static void *wait_for_signals(void *arg)
{
    struct signals *e = arg;
    const sigset_t set = signals_that_end();
    const struct timespec idle = {.tv_sec = e->idle_s};

    for (;;) {
        int number = sigtimedwait(&set, NULL, &idle);

        if (number > 0)
            take(e, number);
        else
            e->idle();
    }
    return NULL;
}

err_t signals_new(unsigned idle_s, void (*idle)(void), void (*before_exit)(void), struct signals **out)
{
    struct signals *e = mem_zalloc(sizeof *e);
    pthread_t thread;
    err_t err;

    e->idle_s = idle_s;
    e->idle = idle;
    e->before_exit = before_exit;
    pthread_mutex_init(&e->lock, NULL);
    err = thread_start(&thread, wait_for_signals, e);
    if (err != OK) {
        pthread_mutex_destroy(&e->lock);
        mem_free(e);
        return err;
    }
    pthread_detach(thread);
    *out = e;
    return OK;
}

static void change(struct signals *e, int state, void (*stop)(void *ctx, int signal), void *ctx)
{
    pthread_mutex_lock(&e->lock);
    e->state = state;
    e->stop = stop;
    e->ctx = ctx;
    pthread_mutex_unlock(&e->lock);
}

void signals_serve(struct signals *e, void (*stop)(void *ctx, int signal), void *ctx)
{
    change(e, SERVING, stop, ctx);
}

void signals_set_limit(struct signals *e, struct signals_limit limit)
{
    pthread_mutex_lock(&e->lock);
    e->limit = limit;
    pthread_mutex_unlock(&e->lock);
}

bool signals_delay_limit(struct signals *e)
{
    if (e->is_repeated)
        return false;
    e->is_delayed = true;
    return true;
}

void signals_hold(struct signals *e)
{
    change(e, HELD, NULL, NULL);
}

bool signals_resume(struct signals *e)
{
    bool none;

    pthread_mutex_lock(&e->lock);
    none = atomic_load(&e->signal) == 0;
    if (none)
        e->state = STARTING;
    pthread_mutex_unlock(&e->lock);
    return none;
}

const atomic_int *signals_received(const struct signals *e)
{
    return &e->signal;
}
