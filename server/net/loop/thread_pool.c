#include "server/net/loop/thread_pool.h"

#include <assert.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/os/thread.h"
#include "base/value.h"

enum {
    THREADS_MIN = 4, /* scans and logins may take two, and a base backup one */
    THREADS_MAX = 1024,
};

struct thread_pool {
    void (*begin)(void *ctx);
    void *ctx;
    size_t count_max;
    pthread_mutex_t lock; /* of these: */
    pthread_cond_t changed;
    struct list waiting; /* struct thread_pool_job */
    size_t job_count;    /* waiting or running */
    bool stopping;
    size_t count;
    pthread_t threads[];
};

/* The variable is libuv's, whose pool releases before 0.10.0 used. An embedding program may lower it for its own pool. */
static size_t threads_max(void)
{
    uint64_t wanted = 0;

    value_parse_uint(getenv("UV_THREADPOOL_SIZE") ?: "", UINT64_MAX, &wanted);
    return (size_t)max_u64(THREADS_MIN, min_u64(wanted, THREADS_MAX));
}

/* With the lock held. NULL: the pool stops, and has no job left. */
static struct thread_pool_job *await_job(struct thread_pool *p)
{
    struct thread_pool_job *job;

    while (list_empty(&p->waiting) && !p->stopping)
        pthread_cond_wait(&p->changed, &p->lock);
    if (list_empty(&p->waiting))
        return NULL;
    job = LIST_ENTRY(p->waiting.next, struct thread_pool_job, link);
    list_remove(&job->link);
    return job;
}

static void *run_jobs(void *arg)
{
    struct thread_pool *p = arg;
    struct thread_pool_job *job;

    pthread_setname_np(pthread_self(), "orlop-pool");
    if (p->begin != NULL)
        p->begin(p->ctx);
    pthread_mutex_lock(&p->lock);
    while ((job = await_job(p)) != NULL) {
        pthread_mutex_unlock(&p->lock);
        job->run(job);
        pthread_mutex_lock(&p->lock);
        p->job_count--;
    }
    pthread_mutex_unlock(&p->lock);
    return NULL;
}

static err_t add_thread(struct thread_pool *p)
{
    const err_t err = thread_start(&p->threads[p->count], run_jobs, p);

    p->count += err == OK;
    return err;
}

err_t thread_pool_new(void (*begin)(void *ctx), void *ctx, struct thread_pool **out)
{
    const size_t count_max = threads_max();
    struct thread_pool *p = mem_zalloc(sizeof *p + count_max * sizeof *p->threads);
    err_t err;

    p->begin = begin;
    p->ctx = ctx;
    p->count_max = count_max;
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->changed, NULL);
    list_init(&p->waiting);
    err = add_thread(p);
    if (err == OK)
        *out = p;
    else
        thread_pool_free(p);
    return err;
}

void thread_pool_add(struct thread_pool *p, struct thread_pool_job *job)
{
    pthread_mutex_lock(&p->lock);
    assert(!p->stopping);
    list_add_tail(&p->waiting, &job->link);
    if (++p->job_count > p->count && p->count < p->count_max)
        (void)add_thread(p); /* without it, the job waits for one of the others */
    pthread_mutex_unlock(&p->lock);
    pthread_cond_signal(&p->changed);
}

void thread_pool_free(struct thread_pool *p)
{
    if (p == NULL)
        return;
    pthread_mutex_lock(&p->lock);
    p->stopping = true;
    pthread_cond_broadcast(&p->changed);
    pthread_mutex_unlock(&p->lock);
    for (size_t i = 0; i < p->count; i++)
        pthread_join(p->threads[i], NULL);
    assert(p->job_count == 0);
    pthread_cond_destroy(&p->changed);
    pthread_mutex_destroy(&p->lock);
    mem_free(p);
}
