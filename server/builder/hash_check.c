#include "server/builder/hash_check.h"

#include "base/mem.h"
#include "base/os/job.h"
#include "server/etcd/etcd_db_hash.h"

enum { STEP_BYTES = 4 << 20 };

struct hash_check {
    const char *path;
    struct job job;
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

static void run(void *ctx)
{
    struct hash_check *const c = ctx;

    while (!c->job.should_stop && step(c))
        ;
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
    (void)job_start(&c->job, "hash-check", run, c); /* without a thread, hash_check_finish() does it all */
    *out = c;
    return OK;
}

err_t hash_check_finish(struct task *task, struct hash_check *c)
{
    err_t err = OK;

    job_stop(&c->job);
    while (err == OK && step(c))
        err = task_progress(task, 0, 0);
    return err != OK ? err : result(task, c);
}

void hash_check_free(struct hash_check *c)
{
    if (c == NULL)
        return;
    job_stop(&c->job);
    etcd_db_hash_free(c->hash);
    mem_free(c);
}
