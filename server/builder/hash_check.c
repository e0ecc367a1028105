#include "server/builder/hash_check.h"

#include "base/mem.h"
#include "base/os/thread.h"
#include "server/etcd/etcd_db_hash.h"

enum { STEP_BYTES = 4 << 20 };

struct hash_check {
    const char *path;
    pthread_t thread;
    bool has_thread;
    atomic_bool stopping;
    /* The thread's, until it is joined: */
    struct etcd_db_hash *hash;
    bool more;
    err_t err;
};

static bool step(struct hash_check *c)
{
    if (c->err == OK && c->more)
        c->err = etcd_db_hash_step(c->hash, STEP_BYTES, &c->more);
    return c->err == OK && c->more;
}

static void *run(void *ctx)
{
    struct hash_check *const c = ctx;

    while (!c->stopping && step(c))
        ;
    return NULL;
}

static void stop_thread(struct hash_check *c)
{
    c->stopping = true;
    if (c->has_thread)
        pthread_join(c->thread, NULL);
    c->has_thread = false;
}

static err_t result(struct task *task, const struct hash_check *c)
{
    return c->err == OK ? OK : task_fail(task, c->err, "%s: %s", c->path, etcd_db_hash_report(c->hash));
}

err_t hash_check_start(struct task *task, struct disk *d, const char *path, struct hash_check **out)
{
    struct hash_check *const c = mem_zalloc(sizeof *c);
    err_t err;

    c->path = path;
    c->more = true;
    c->err = etcd_db_hash_new(d, path, &c->hash);
    err = result(task, c);
    if (err != OK) {
        hash_check_free(c);
        return err;
    }
    c->has_thread = thread_start(&c->thread, run, c) == OK; /* without one, hash_check_finish() does it all */
    *out = c;
    return OK;
}

err_t hash_check_finish(struct task *task, struct hash_check *c)
{
    err_t err = OK;

    stop_thread(c);
    while (err == OK && step(c))
        err = task_progress(task, 0, 0);
    return err != OK ? err : result(task, c);
}

void hash_check_free(struct hash_check *c)
{
    if (c == NULL)
        return;
    stop_thread(c);
    etcd_db_hash_free(c->hash);
    mem_free(c);
}
