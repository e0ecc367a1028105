/* runtime_offload -- runs work on the thread pool, and what follows it on the loop. */
#include "server/net/loop/runtime_private.h"

#include <assert.h>

#include "base/mem.h"
#include "server/net/loop/thread_pool.h"

struct offload {
    struct thread_pool_job job;
    struct list link; /* in offloads.done */
    void (*work)(void *ctx);
    void (*after)(void *ctx);
    void *ctx;
    struct runtime *r;
};

err_t runtime_offloads_init(struct runtime *r)
{
    pthread_mutex_init(&r->offloads.lock, NULL);
    pthread_cond_init(&r->offloads.has_done, NULL);
    list_init(&r->offloads.done);
    return r->options.pool != NULL ? OK : thread_pool_new(NULL, NULL, &r->offloads.own_pool);
}

void runtime_offloads_deinit(struct runtime *r)
{
    assert(r->offloads.count == 0);
    thread_pool_free(r->offloads.own_pool);
    pthread_cond_destroy(&r->offloads.has_done);
    pthread_mutex_destroy(&r->offloads.lock);
}

/* The runtime may be freed as soon as the lock is released. */
static void run_on_pool(struct thread_pool_job *job)
{
    struct offload *o = LIST_ENTRY(job, struct offload, job);
    struct runtime *r = o->r;
    bool is_first;

    o->work(o->ctx);
    pthread_mutex_lock(&r->offloads.lock);
    is_first = list_empty(&r->offloads.done);
    list_add_tail(&r->offloads.done, &o->link);
    if (is_first) {
        runtime_signal(r);
        pthread_cond_signal(&r->offloads.has_done);
    }
    pthread_mutex_unlock(&r->offloads.lock);
}

void runtime_offload(struct runtime *r, void (*work)(void *ctx), void (*after)(void *ctx), void *ctx)
{
    struct offload *o = mem_alloc(sizeof *o);

    *o = (struct offload){.job.run = run_on_pool, .work = work, .after = after, .ctx = ctx, .r = r};
    r->offloads.count++;
    thread_pool_add(r->options.pool ?: r->offloads.own_pool, &o->job);
}

void runtime_offloads_collect(struct runtime *r)
{
    struct list done;

    if (r->offloads.count == 0)
        return;
    list_init(&done);
    pthread_mutex_lock(&r->offloads.lock);
    list_move_all(&done, &r->offloads.done);
    pthread_mutex_unlock(&r->offloads.lock);
    while (!list_empty(&done)) {
        struct offload *o = LIST_ENTRY(done.next, struct offload, link);

        list_remove(&o->link);
        r->offloads.count--;
        r->unsettled = true;
        o->after(o->ctx);
        mem_free(o);
    }
}

void runtime_offloads_finish(struct runtime *r)
{
    while (r->offloads.count > 0) {
        pthread_mutex_lock(&r->offloads.lock);
        while (list_empty(&r->offloads.done))
            pthread_cond_wait(&r->offloads.has_done, &r->offloads.lock);
        pthread_mutex_unlock(&r->offloads.lock);
        runtime_offloads_collect(r);
    }
}
