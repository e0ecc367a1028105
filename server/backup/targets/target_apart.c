/* A target whose calls are made on a thread of their own.
 *
 * A folder on a network whose server is gone holds whoever touches it for as long as it likes, and
 * so does a name server that does not answer. A member has to end, or to begin again, all the same:
 * who waits here leaves LEAVE_MS after *stop was set, and the thread keeps what it uses until it
 * comes back.
 *
 *   caller ── starts ──► thread: the operation of the target behind ── ENDED ──► caller
 *     ▲                    │ ASKS for a part of an object, or gives one
 *     └── source, take() ◄─┘ these run here: once the caller has LEFT, nobody touches its memory */
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <time.h>

#include "base/mem.h"
#include "base/os/clock.h"
#include "base/os/thread.h"
#include "server/backup/catalog.h"

enum { LOOK_MS = 100, LEAVE_MS = 2000 };

struct errand { /* one call, and all that the thread uses */
    pthread_mutex_t lock;
    pthread_cond_t news;
    enum { RUNS, ASKS, ENDED, LEFT } state;
    struct backup_target *target; /* behind */
    atomic_bool *stop;            /* of that */
    err_t (*run)(struct errand *e);
    char name[BACKUP_NAME_MAX + 1];
    struct backup_source source; /* PUT */
    struct buf names;            /* LIST: each with its size and time before it and a NUL behind it */
    struct backup_name_filter filter;
    atomic_size_t steps; /* names listed, and calls ended */
    err_t err;
    /* what the thread asks for: the caller's answer to a part of an object */
    err_t (*serve)(struct errand *e);
    struct buf *out; /* PUT: [at, at + len) is to be appended; GET: NULL */
    uint64_t at;
    size_t len;
    struct bytes part; /* GET */
    err_t answer;
    /* the caller's; only serve() uses them */
    const struct backup_source *from;
    err_t (*take)(void *ctx, struct bytes part);
    void *ctx;
    atomic_size_t *progress; /* wait_for() copies `steps` there; may be NULL */
};

struct target_apart {
    struct backup_target base;
    struct errand *errand; /* NULL: the thread has it */
};

static void errand_free(struct errand *e)
{
    backup_target_close(e->target);
    buf_deinit(&e->names);
    pthread_cond_destroy(&e->news);
    pthread_mutex_destroy(&e->lock);
    mem_free(e->stop);
    mem_free(e);
}

/* --- on the thread --------------------------------------------------------------------------------------------- */

static void *run(void *arg)
{
    struct errand *e = arg;
    err_t err = e->run(e);
    bool left;

    e->steps++;
    pthread_mutex_lock(&e->lock);
    left = e->state == LEFT;
    if (!left)
        e->state = ENDED;
    e->err = err;
    pthread_cond_broadcast(&e->news);
    pthread_mutex_unlock(&e->lock);
    if (left)
        errand_free(e);
    return NULL;
}

static err_t ask(struct errand *e)
{
    err_t err;

    pthread_mutex_lock(&e->lock);
    if (e->state == RUNS)
        e->state = ASKS;
    pthread_cond_broadcast(&e->news);
    while (e->state == ASKS)
        pthread_cond_wait(&e->news, &e->lock);
    err = e->state == LEFT ? ERR_STOPPED : e->answer;
    pthread_mutex_unlock(&e->lock);
    return err;
}

static err_t ask_for_part(void *ctx, uint64_t at, size_t len, struct buf *out)
{
    struct errand *e = ctx;

    e->at = at;
    e->len = len;
    e->out = out;
    return ask(e);
}

static err_t give_part(void *ctx, struct bytes part)
{
    struct errand *e = ctx;

    e->part = part;
    return ask(e);
}

static void gather_name(void *ctx, const char *name)
{
    struct errand *e = ctx;

    e->steps++;
    if (!backup_name_filter_keeps(&e->filter, name, e->target->listed_bytes))
        return;
    buf_append(&e->names, &e->target->listed_bytes, sizeof e->target->listed_bytes);
    buf_append(&e->names, &e->target->listed_unix_ms, sizeof e->target->listed_unix_ms);
    buf_append(&e->names, name, strlen(name) + 1);
}

static err_t run_put(struct errand *e)
{
    return e->target->ops->put(e->target, e->name, &e->source);
}

static err_t run_get(struct errand *e)
{
    return e->target->ops->get(e->target, e->name, give_part, e);
}

static err_t run_list(struct errand *e)
{
    return e->target->ops->list(e->target, e->name, gather_name, e);
}

static err_t run_remove(struct errand *e)
{
    return e->target->ops->remove(e->target, e->name);
}

/* --- for the caller ---------------------------------------------------------------------------------------------- */

static err_t serve_source(struct errand *e)
{
    return e->from->read(e->from->ctx, e->at, e->len, e->out);
}

static err_t serve_take(struct errand *e)
{
    return e->take(e->ctx, e->part);
}

/* Until there is news; false: there was none for LOOK_MS. */
static bool look(struct errand *e)
{
    const struct timespec until = clock_deadline(LOOK_MS);

    return pthread_cond_timedwait(&e->news, &e->lock, &until) != ETIMEDOUT;
}

/* True: the errand has ended. */
static bool wait_for(struct errand *e, const atomic_bool *stop)
{
    int patience_ms = LEAVE_MS;
    bool ended;

    pthread_mutex_lock(&e->lock);
    while (e->state != ENDED && patience_ms > 0) {
        atomic_store(e->stop, atomic_load(stop));
        if (e->progress != NULL)
            atomic_store(e->progress, atomic_load(&e->steps));
        if (e->state == ASKS) {
            e->answer = e->serve(e);
            e->state = RUNS;
            pthread_cond_broadcast(&e->news);
        } else if (!look(e) && atomic_load(stop)) {
            patience_ms -= LOOK_MS;
        }
    }
    ended = e->state == ENDED;
    if (!ended)
        e->state = LEFT;
    pthread_cond_broadcast(&e->news);
    pthread_mutex_unlock(&e->lock);
    return ended;
}

static err_t call(struct backup_target *t, err_t (*what)(struct errand *e), const char *name)
{
    struct target_apart *a = (struct target_apart *)t;
    struct errand *e = a->errand;
    pthread_t thread;
    err_t err;

    e->run = what;
    e->state = RUNS;
    snprintf(e->name, sizeof e->name, "%s", name);
    err = thread_start(&thread, run, e);
    if (err != OK) {
        snprintf(t->report, sizeof t->report, "cannot start a thread for the backup target: %s", err_text(err));
        return err;
    }
    if (!wait_for(e, t->stop)) {
        pthread_detach(thread);
        a->errand = NULL;
        return ERR_STOPPED;
    }
    pthread_join(thread, NULL);
    memcpy(t->report, e->target->report, sizeof t->report);
    t->device = e->target->device;
    t->volume = e->target->volume;
    t->is_connected = e->target->is_connected;
    return e->err;
}

static err_t apart_put(struct backup_target *t, const char *name, const struct backup_source *s)
{
    struct errand *e = ((struct target_apart *)t)->errand;

    if (e == NULL)
        return ERR_STOPPED;
    e->source = *s;
    e->source.read = ask_for_part;
    e->source.ctx = e;
    e->from = s;
    e->serve = serve_source;
    return call(t, run_put, name);
}

static err_t apart_get(struct backup_target *t, const char *name, err_t (*take)(void *ctx, struct bytes part),
                       void *ctx)
{
    struct errand *e = ((struct target_apart *)t)->errand;

    if (e == NULL)
        return ERR_STOPPED;
    e->target->versions_unix_ms = t->versions_unix_ms;
    e->take = take;
    e->ctx = ctx;
    e->serve = serve_take;
    return call(t, run_get, name);
}

static err_t apart_list(struct backup_target *t, const char *prefix, void (*each)(void *ctx, const char *name),
                        void *ctx)
{
    struct target_apart *a = (struct target_apart *)t;
    struct errand *e = a->errand;
    err_t err;

    if (e == NULL)
        return ERR_STOPPED;
    e->target->listed_bytes = t->listed_bytes;
    e->target->versions_unix_ms = t->versions_unix_ms;
    strcpy(e->target->lists_after, t->lists_after);
    e->filter = (struct backup_name_filter){0};
    err = call(t, run_list, prefix);
    if (a->errand == NULL)
        return err;
    t->listed_names = e->filter.names;
    for (size_t at = 0; err == OK && at < e->names.len; at += strlen((const char *)e->names.data + at) + 1) {
        memcpy(&t->listed_bytes, e->names.data + at, sizeof t->listed_bytes);
        at += sizeof t->listed_bytes;
        memcpy(&t->listed_unix_ms, e->names.data + at, sizeof t->listed_unix_ms);
        at += sizeof t->listed_unix_ms;
        each(ctx, (const char *)e->names.data + at);
    }
    buf_deinit(&e->names);
    return err;
}

static err_t apart_remove(struct backup_target *t, const char *name)
{
    return ((struct target_apart *)t)->errand == NULL ? ERR_STOPPED : call(t, run_remove, name);
}

static void apart_close(struct backup_target *t)
{
    struct errand *e = ((struct target_apart *)t)->errand;

    if (e != NULL)
        errand_free(e);
    mem_free(t);
}

struct backup_target *target_apart_new(struct backup_target *behind, atomic_bool *behind_stop, const atomic_bool *stop,
                                       atomic_size_t *progress)
{
    static const struct backup_target_ops ops = {apart_put, apart_get, apart_list, apart_remove, apart_close};
    struct target_apart *a = mem_zalloc(sizeof *a);

    a->base = (struct backup_target){.ops = &ops, .stop = stop};
    a->errand = mem_zalloc(sizeof *a->errand);
    a->errand->target = behind;
    a->errand->stop = behind_stop;
    a->errand->progress = progress;
    pthread_mutex_init(&a->errand->lock, NULL);
    thread_cond_init(&a->errand->news);
    return &a->base;
}
