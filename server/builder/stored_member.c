#include "server/builder/stored_member.h"

#include <errno.h>
#include <string.h>

#include "admin/activity/activity.h"
#include "base/mem.h"
#include "base/os/clock.h"
#include "server/builder/damage.h"
#include "server/builder/owner.h"

enum { FLUSH_ENTRIES = 25000 };

static struct rocksdb_backend_options tables_options(size_t share, struct disk *disk, const char *path, bool read_only)
{
    return (struct rocksdb_backend_options){.disk = disk,
                                            .path = path,
                                            .cache_bytes = share,
                                            .write_buffer_bytes = share,
                                            .create = !read_only,
                                            .read_only = read_only};
}

struct rocksdb_backend_options task_tables_options(const struct task *task, struct disk *disk, const char *path,
                                                   bool read_only)
{
    return tables_options(task_memory_share(task), disk, path, read_only);
}

err_t task_tables_open(struct task *task, struct disk *disk, const char *path, bool read_only, struct kv_backend **out)
{
    const struct rocksdb_backend_options o = task_tables_options(task, disk, path, read_only);

    return rocksdb_backend_open(&o, task->report, sizeof task->report, out);
}

static err_t open_place(void *ctx, const char *name, bool read_only, char *report, size_t size, struct kv_backend **out)
{
    const struct stored_member *s = ctx;
    char path[DIR_PATH_MAX];
    struct rocksdb_backend_options o = tables_options(s->memory_share, data_dir_disk(s->dir), path, read_only);

    o.close_as_is = s->is_copy;
    return dir_path("member", name, path) ?: rocksdb_backend_open(&o, report, size, out);
}

err_t task_assume_owner(struct task *task, const char *data_dir)
{
    if (owner_assume(data_dir))
        return OK;
    return task_fail(task, ERR_DENIED,
                     "%s belongs to another user, and root cannot create files as that user (%s): run this command as "
                     "the directory's owner",
                     data_dir, strerror(errno));
}

/* The usual advice for a locked directory, to stop its process, would interrupt the heal. */
static err_t refuse_during_heal(struct task *task, const char *data_dir)
{
    const struct activity now = activity_read_data_dir(&task->arena, data_dir);
    const struct installation where = {now.member.installation, .place = task->where.place ?: data_dir,
                                       task->where.pod};
    const char *refusal = activity_heal_refusal(&task->arena, &now, &where);

    return refusal == NULL ? OK : task_fail(task, ERR_LOCKED, "%s", refusal);
}

err_t task_dir_open_as(struct task *task, struct data_dir_options o, struct data_dir **out)
{
    char report[DIR_REPORT_MAX];
    int64_t waited_ms = 0;
    err_t err, waited = OK;

    while (waited == OK && (err = data_dir_open(&o, report, out)) == ERR_LOCKED) {
        if (waited_ms == 0 && refuse_during_heal(task, o.data_dir) != OK)
            return ERR_LOCKED;
        waited = task_wait_for_lock(task, &waited_ms);
    }
    if (waited == ERR_STOPPED)
        return waited;
    return err == OK ? OK : task_fail(task, err, "%s", report);
}

err_t task_dir_open(struct task *task, const char *data_dir, const char *wal_dir, struct data_dir **out)
{
    return task_dir_open_as(task, (struct data_dir_options){.data_dir = data_dir, .wal_dir = wal_dir}, out);
}

err_t stored_member_check(struct task *task, const struct data_dir *dir)
{
    const enum dir_action action = dir_decide(data_dir_state(dir), DIR_READ, &task->where, task->report);
    const enum condition_id damage = damage_of_directory(data_dir_state(dir), &task->where);

    if (damage != CONDITION_NONE)
        damage_add_step(damage, data_dir_state(dir), &task->where, task->report);
    if (action == DIR_IMPORT)
        (void)task_fail(task, ERR_CONFIG, "%s is not an orlop data directory: it holds etcd's data",
                        data_dir_name(dir));
    return action == DIR_USE ? OK : ERR_CONFIG;
}

static err_t boot(struct task *task, struct stored_member *s, bool is_forced, const struct recovery *recovery)
{
    struct boot_options o = {.disk = data_dir_disk(s->dir),
                             .place = s->place,
                             .wal_dir = data_dir_wal(s->dir),
                             .snap_dir = DIR_SNAP_PATH,
                             .force_new_cluster = is_forced,
                             .recovery = recovery,
                             .unix_ms = clock_unix_ms(),
                             .catch_up = true,
                             .raft = {.seed = 1, .heartbeat_ms = 100, .election_ms = 1000},
                             .quota_bytes = INT64_MAX,
                             .max_learners = 1,
                             .limits = {.flush_entries = FLUSH_ENTRIES},
                             .now_ns = clock_monotonic_ns};
    err_t err = stored_member_check(task, s->dir);

    if (err == OK)
        err = data_dir_init_member(s->dir, 0, task->report);
    if (err == OK)
        err = boot_open(&o, task->report, sizeof task->report, &s->booted);
    if (err != OK && task->report[0] == '\0' && disk_why(o.disk, task->report, sizeof task->report) != err)
        (void)task_fail(task, err, "cannot open the data directory: %s", err_text(err));
    return err;
}

static err_t boot_opened(struct task *task, struct stored_member *s)
{
    s->memory_share = task_memory_share(task);
    s->place = mem_zalloc(sizeof *s->place);
    *s->place = (struct kv_place){data_dir_disk(s->dir), "member", open_place, s};
    return boot(task, s, false, NULL);
}

err_t stored_member_open(struct task *task, struct data_dir_options o, struct stored_member *out)
{
    err_t err;

    *out = (struct stored_member){.is_copy = o.original.data_dir != NULL};
    err = task_dir_open_as(task, o, &out->dir) ?: boot_opened(task, out);
    if (out->dir != NULL && !out->is_copy && (err == ERR_CORRUPT || err == ERR_IO))
        damage_add_step(CONDITION_HOST_DAMAGED, data_dir_state(out->dir), &task->where, task->report);
    if (err != OK)
        stored_member_close(out);
    return err;
}

err_t stored_member_open_staged(struct task *task, struct data_dir *target, struct stored_member *out)
{
    err_t err;

    *out = (struct stored_member){0};
    err = data_dir_open(&(struct data_dir_options){.staged_in = target}, task->report, &out->dir)
              ?: boot_opened(task, out);
    if (err != OK)
        stored_member_close(out);
    return err;
}

err_t stored_member_recover(struct task *task, struct stored_member *s, const struct recovery *recovery)
{
    boot_close(&s->booted, true);
    return boot(task, s, true, recovery);
}

void stored_member_close(struct stored_member *s)
{
    boot_close(&s->booted, !s->is_copy);
    mem_free(s->place);
    data_dir_close(s->dir);
    *s = (struct stored_member){0};
}
