#include "base/os/job.h"

#include "base/os/thread.h"

static void *run_on_thread(void *arg)
{
    struct job *j = arg;

    pthread_setname_np(pthread_self(), j->name);
    j->run(j->ctx);
    j->is_done = true;
    return NULL;
}

static void join(struct job *j)
{
    if (j->has_thread)
        pthread_join(j->thread, NULL);
    j->has_thread = false;
}

bool job_start(struct job *j, const char *name, void (*run)(void *ctx), void *ctx)
{
    join(j);
    *j = (struct job){.name = name, .run = run, .ctx = ctx};
    j->has_thread = thread_start(&j->thread, run_on_thread, j) == OK;
    return j->has_thread;
}

bool job_is_running(const struct job *j)
{
    return j->has_thread && !j->is_done;
}

bool job_await(struct job *j, uint64_t deadline_ms)
{
    j->has_thread = j->has_thread && !thread_join_until(j->thread, deadline_ms);
    return !j->has_thread;
}

void job_stop(struct job *j)
{
    j->should_stop = true;
    join(j);
}
