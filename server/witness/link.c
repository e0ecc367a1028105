#include "server/witness/link.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/os/clock.h"
#include "base/os/thread.h"
#include "server/witness/store.h"

enum { WAIT_MS = 2000 }; /* for the thread, when the link opens or closes */

struct witness_link {
    struct witness_link_options o;
    /* The loop's. */
    struct runtime_timer *timer;
    struct witness_call call; /* that has no result yet */
    struct witness_identity self;
    bool job_out; /* from the start of the thread until job_done() */
    char *wanted_variables;
    /* The thread's while it runs. */
    struct witness_store store;
    char *url, *variables, open_report[512];
    bool is_open;
    struct witness_call job; /* WITNESS_NO_CALL: only test the store */
    struct witness_result result;
    err_t test_err;
    struct runtime_task task;
    /* Shared. */
    atomic_bool abandoned; /* nobody waits for this job */
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t ended;
    bool running, closed;
};

static void close_store(struct witness_link *l)
{
    backup_target_close(l->store.target);
    l->store.target = NULL;
    for (size_t i = 0; i < FITNESS_RIVALS; i++) {
        backup_target_close(l->store.fitness.rivals[i]);
        l->store.fitness.rivals[i] = NULL;
    }
}

static err_t open_store(struct witness_link *l, char *report, size_t size)
{
    const struct backup_access access = {
        .url = l->url, .instance_role = l->o.access.instance_role, .variables = l->variables};
    err_t err;

    close_store(l);
    err = backup_target_open_bare(&access, &l->abandoned, report, size, &l->store.target);
    for (size_t i = 0; err == OK && i < FITNESS_RIVALS; i++)
        err = backup_target_open_bare(&access, &l->abandoned, report, size, &l->store.fitness.rivals[i]);
    l->is_open = err == OK;
    /* A retirement only reads and removes, and must reach a share that was mounted after the last write. */
    if (l->is_open)
        l->store.target->removes_unseen = true;
    return err;
}

static void link_free(struct witness_link *l)
{
    close_store(l);
    mem_free(l->url);
    mem_free(l->variables);
    mem_free(l->wanted_variables);
    pthread_cond_destroy(&l->ended);
    pthread_mutex_destroy(&l->lock);
    mem_free(l);
}

static void *run_job(void *arg)
{
    struct witness_link *l = arg;
    bool closed;

    if (!l->is_open && open_store(l, l->open_report, sizeof l->open_report) != OK)
        l->result = (struct witness_result){.state = WITNESS_UNREACHABLE};
    else if (l->job.op == WITNESS_NO_CALL)
        l->test_err = fitness_test_condition(l->store.target);
    else
        l->result = witness_store_call(&l->store, clock_monotonic_ms(), &l->job);
    pthread_mutex_lock(&l->lock);
    l->running = false;
    closed = l->closed;
    if (!closed)
        runtime_post(l->o.runtime, &l->task);
    pthread_cond_signal(&l->ended);
    pthread_mutex_unlock(&l->lock);
    if (closed)
        link_free(l);
    return NULL;
}

/* If no thread can be started, the call times out. */
static void start_job(struct witness_link *l)
{
    if (l->wanted_variables != NULL && strcmp(l->wanted_variables, l->variables ?: "") != 0) {
        mem_free(l->variables);
        l->variables = mem_strdup(l->wanted_variables);
        l->is_open = false;
    }
    l->job = l->call;
    l->store.self = l->self;
    l->abandoned = false;
    pthread_mutex_lock(&l->lock);
    l->job_out = l->running = thread_start(&l->thread, run_job, l) == OK;
    pthread_mutex_unlock(&l->lock);
}

/* False: it still runs. */
static bool await_thread(struct witness_link *l)
{
    const struct timespec until = clock_deadline(WAIT_MS);
    bool ended;

    pthread_mutex_lock(&l->lock);
    while (l->running && pthread_cond_timedwait(&l->ended, &l->lock, &until) == 0)
        continue;
    ended = !l->running;
    pthread_mutex_unlock(&l->lock);
    return ended;
}

/* The arguments are copied, because `done` may start the next job. */
static void finish_call(struct witness_link *l, struct witness_result result, const char *error)
{
    char copy[sizeof l->store.target->report];

    snprintf(copy, sizeof copy, "%s", error);
    l->call.op = WITNESS_NO_CALL;
    runtime_timer_set(l->timer, UINT64_MAX);
    l->o.done(l->o.ctx, &result, copy);
}

static void job_done(struct runtime_task *t)
{
    struct witness_link *l = LIST_ENTRY(t, struct witness_link, task);

    pthread_join(l->thread, NULL);
    l->job_out = false;
    if (l->closed)
        link_free(l);
    else if (!l->abandoned)
        finish_call(l, l->result, l->is_open ? backup_target_why(l->store.target, ERR_IO) : l->open_report);
    else if (l->call.op != WITNESS_NO_CALL)
        start_job(l);
}

static void timed_out(void *ctx)
{
    struct witness_link *l = ctx;

    l->abandoned = true;
    finish_call(l, (struct witness_result){.state = WITNESS_UNREACHABLE}, "a request to it timed out");
}

void witness_link_set_variables(struct witness_link *l, const char *variables)
{
    mem_free(l->wanted_variables);
    l->wanted_variables = mem_strdup(variables);
}

void witness_link_call(struct witness_link *l, const struct witness_identity *self, const struct witness_call *call)
{
    l->call = *call;
    l->self = *self;
    runtime_timer_set(l->timer, runtime_now_ms(l->o.runtime) + l->o.timeout_ms);
    if (!l->job_out)
        start_job(l);
}

static err_t test_store(struct witness_link *l, char *report, size_t size)
{
    bool unfit;

    start_job(l);
    unfit = await_thread(l) && l->test_err == ERR_CONFIG;
    l->abandoned = true;
    if (unfit)
        snprintf(report, size, "%s", l->store.target->report);
    return unfit ? ERR_CONFIG : OK;
}

err_t witness_link_open(const struct witness_link_options *o, char *report, size_t size, struct witness_link **out)
{
    struct witness_link *l = mem_zalloc(sizeof *l);
    char why[sizeof l->store.target->report];
    err_t err;

    l->o = *o;
    l->task.run = job_done;
    l->timer = runtime_timer_new(o->runtime, timed_out, l);
    prng_init(&l->store.fitness.names, clock_unix_ms() ^ clock_monotonic_ms() << 32 ^ (uintptr_t)l);
    pthread_mutex_init(&l->lock, NULL);
    thread_cond_init(&l->ended);
    l->url = mem_strdup(o->access.url);
    err = o->opens_late ? OK : open_store(l, why, sizeof why);
    if (l->is_open)
        err = test_store(l, why, sizeof why);
    if (err != OK) {
        snprintf(report, size, "cannot use --witness: %s", why);
        witness_link_close(l);
        return err;
    }
    *out = l;
    return OK;
}

/* With a job out, the link is freed by its thread if that still runs, and else by job_done(). */
void witness_link_close(struct witness_link *l)
{
    if (l == NULL)
        return;
    runtime_timer_free(l->timer);
    if (!l->job_out) {
        link_free(l);
        return;
    }
    l->abandoned = true;
    (void)await_thread(l);
    pthread_mutex_lock(&l->lock);
    l->closed = true;
    if (l->running)
        pthread_detach(l->thread);
    pthread_mutex_unlock(&l->lock);
}
