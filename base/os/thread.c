#include "base/os/thread.h"

#include <assert.h>
#include <signal.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "base/os/clock.h"

enum { JOIN_POLL_US = 250 };

err_t thread_start(pthread_t *thread, void *(*run)(void *), void *arg)
{
    sigset_t all, before;
    int rc;

    sigfillset(&all);
    /* The kernel would end the process without calling the handler that reports the crash. */
    sigdelset(&all, SIGABRT);
    sigdelset(&all, SIGSEGV);
    sigdelset(&all, SIGBUS);
    sigdelset(&all, SIGILL);
    sigdelset(&all, SIGFPE);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    rc = pthread_create(thread, NULL, run, arg);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return rc == 0 ? OK : err_of_errno(rc);
}

/* pthread_timedjoin_np() would use the wall clock, which may be set back. */
bool thread_join_until(pthread_t thread, uint64_t deadline_ms)
{
    while (pthread_tryjoin_np(thread, NULL) != 0) {
        if (clock_monotonic_ms() >= deadline_ms)
            return false;
        usleep(JOIN_POLL_US);
    }
    return true;
}

void thread_cond_init(pthread_cond_t *const cond)
{
    pthread_condattr_t monotonic;

    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &monotonic);
    pthread_condattr_destroy(&monotonic);
}

struct trial {
    pthread_mutex_t *end; /* held until all threads have started */
    pthread_t thread;
    pid_t id;
};

static void *await_end(void *arg)
{
    struct trial *t = arg;

    t->id = (pid_t)syscall(SYS_gettid);
    pthread_mutex_lock(t->end);
    pthread_mutex_unlock(t->end);
    return NULL;
}

/* The kernel counts a thread against the limits for a moment after pthread_join() has returned. */
static void await_release(struct trial *t)
{
    pthread_join(t->thread, NULL);
    while (syscall(SYS_tgkill, getpid(), t->id, 0) == 0)
        usleep(10);
}

bool thread_can_start(size_t count)
{
    pthread_mutex_t end = PTHREAD_MUTEX_INITIALIZER;
    struct trial trials[THREAD_TRIALS_MAX];
    size_t started = 0;

    assert(count <= THREAD_TRIALS_MAX);
    pthread_mutex_lock(&end);
    for (; started < count; started++) {
        trials[started].end = &end;
        if (thread_start(&trials[started].thread, await_end, &trials[started]) != OK)
            break;
    }
    pthread_mutex_unlock(&end);
    for (size_t i = 0; i < started; i++)
        await_release(&trials[i]);
    return started == count;
}
