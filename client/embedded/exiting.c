/* exiting -- what a server does when its process exits without stopping it (exit_guard.h). */
#include "base/mem.h"
#include "client/embedded/server_private.h"
#include "client/orlop_private.h"

enum { LOG_FLUSH_MS = 300 };

struct job {
    struct orlop_server *server;
    struct embedded_exit how;
};

static void flushed(void *ctx)
{
    struct orlop_server *s = ctx;

    pthread_mutex_lock(&s->lock);
    s->flushing = false;
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
}

static void prepare_member(struct orlop_server *s, struct embedded_exit how)
{
    pthread_mutex_lock(&s->lock);
    while (s->flushing) /* the step before has timed out */
        pthread_cond_wait(&s->changed, &s->lock);
    if (s->member != NULL) {
        s->flushing = true;
        server_prepare_exit(s->member, &(struct server_exit){how.upload_ms, how.freezes, flushed, s});
    }
    while (s->flushing)
        pthread_cond_wait(&s->changed, &s->lock);
    pthread_mutex_unlock(&s->lock);
}

/* A member that stops or has failed is closing its database. Its thread is not joined, because it may be the one that exits. */
static void await_end(struct orlop_server *s)
{
    pthread_mutex_lock(&s->lock);
    while ((s->stopping || (s->failed && s->sharing == NULL)) && s->state != ENDED)
        pthread_cond_wait(&s->changed, &s->lock);
    pthread_mutex_unlock(&s->lock);
}

static void *run(void *arg)
{
    const struct job job = *(struct job *)arg;
    struct orlop_server *s = job.server;

    mem_free(arg);
    mem_use(s->allocator);
    prepare_member(s, job.how);
    if (job.how.stops)
        embedded_ask_to_stop(s);
    await_end(s);
    log_flush(s->log, LOG_FLUSH_MS);
    embedded_unref(s);
    return NULL;
}

bool embedded_begin_exit(struct orlop_server *s, struct embedded_exit how, pthread_t *thread)
{
    struct job *job = mem_alloc(sizeof *job);

    *job = (struct job){s, how};
    atomic_fetch_add(&s->refs, 1);
    if (s->host->thread_start(thread, run, job) == OK)
        return true;
    mem_free(job);
    embedded_unref(s);
    return false;
}
