#include "server/builder/new_member.h"

#include <assert.h>

#include "server/builder/hash_check.h"
#include "server/builder/stored_member.h"
#include "server/dir/layout.h"
#include "server/join/force_once.h"
#include "storage/format/format_change.h"

enum { STEP_BYTES = 4 << 20 };

err_t new_member_open_target(struct task *task, const char *data_dir, const char *wal_dir, enum dir_intent intent,
                             struct data_dir **out)
{
    static const char *const staging[] = {DIR_STAGING_PATH, DIR_OLD_IMPORT_PATH, DIR_WAL_STAGING_NAME};
    struct data_dir *dir = NULL;
    char path[DIR_PATH_MAX];
    err_t err = data_dir_open(&(struct data_dir_options){.data_dir = data_dir, .wal_dir = wal_dir, .create = true},
                              task->report, &dir);

    if (err == OK && dir_decide(data_dir_state(dir), intent, &task->where, task->report) == DIR_REFUSE)
        err = ERR_EXISTS;
    for (size_t i = 0; err == OK && i < ARRAY_LEN(staging); i++)
        if (dir_path(i + 1 < ARRAY_LEN(staging) ? data_dir : data_dir_wal(dir), staging[i], path) == OK)
            err = task_check_inputs(task, path);
    if (err == OK)
        *out = dir;
    else
        data_dir_close(dir);
    return err;
}

err_t new_member_begin_in(struct task *task, struct data_dir *target, const char *keep_as, uint64_t incarnation,
                          struct new_member *out)
{
    struct data_dir *dir;
    err_t err = data_dir_stage(target, incarnation, task->report, &dir);

    if (err != OK)
        return err;
    *out = (struct new_member){.target = target, .dir = dir, .disk = data_dir_disk(dir)};
    snprintf(out->keep_as, sizeof out->keep_as, "%s", keep_as);
    snprintf(out->path, sizeof out->path, "%s", data_dir_path(dir));
    snprintf(out->wal, sizeof out->wal, "%s", data_dir_wal(dir));
    return OK;
}

err_t new_member_begin(struct task *task, const char *data_dir, const char *wal_dir, enum dir_intent intent,
                       struct new_member *out)
{
    struct data_dir *target = NULL;
    char keep_as[DIR_PATH_MAX] = "";
    err_t err = new_member_open_target(task, data_dir, wal_dir, intent, &target);

    if (err == OK && dir_decide(data_dir_state(target), intent, &task->where, task->report) == DIR_KEEP)
        err = data_dir_name_kept(target, DIR_KEPT_BY_RESTORE, DIR_KEPT_MAX, task->report, keep_as);
    if (err == OK)
        err = new_member_begin_in(task, target, keep_as, 0, out);
    if (err == OK)
        out->owns_target = true;
    else
        data_dir_close(target);
    return err;
}

err_t new_member_open_database(struct task *task, struct new_member *m)
{
    assert(m->tables == NULL);
    return task_tables_open(task, m->disk, DIR_KV_PATH, false, &m->tables);
}

static err_t load_all(struct task *task, struct new_member *m, struct etcd_db_loader *l)
{
    uint64_t done, total;
    bool more = true;
    err_t err = OK;

    while (err == OK && more) {
        err = etcd_db_load(l, STEP_BYTES, &more);
        etcd_db_loader_progress(l, &done, &total);
        if (err != OK)
            (void)task_fail(task, err, "%s", etcd_db_loader_report(l));
        else
            err = task_progress(task, done, total);
    }
    if (err == OK && (err = format_change_admit(m->disk, etcd_db_loader_format(l), NULL)) != OK)
        (void)task_fail(task, err, "cannot write " FORMAT_FILE_PATH ": %s", err_text(err));
    return err;
}

static err_t load(struct task *task, struct new_member *m, struct etcd_db_load_options o, bool hashed,
                  struct etcd_db_summary *out)
{
    struct hash_check *check = NULL;
    struct etcd_db_loader *l;
    err_t err;

    assert(m->tables != NULL);
    o.tables = m->tables;
    o.scratch_disk = m->disk;
    o.scratch = DIR_ROWS_PATH;
    err = etcd_db_loader_new(&o, task->report, sizeof task->report, &l);
    if (err != OK)
        return err;
    if (hashed)
        err = hash_check_start(task, o.disk, o.path, &check);
    if (err == OK)
        err = load_all(task, m, l);
    /* A wrong hash explains whatever else is wrong with the file. */
    if (check != NULL && err != ERR_STOPPED) {
        const err_t checked = hash_check_finish(task, check);

        err = checked != OK ? checked : err;
    }
    if (err == OK)
        *out = *etcd_db_loader_summary(l);
    hash_check_free(check);
    etcd_db_loader_free(l);
    return err;
}

err_t new_member_load(struct task *task, struct new_member *m, struct etcd_db_load_options o,
                      struct etcd_db_summary *out)
{
    return load(task, m, o, false, out);
}

err_t new_member_load_snapshot(struct task *task, struct new_member *m, struct etcd_db_load_options o,
                               struct etcd_db_summary *out)
{
    return load(task, m, o, true, out);
}

err_t new_member_write_wal(struct task *task, const struct new_member *m, const struct bootstrap *b)
{
    struct raft_log_snapshot at = bootstrap_restored(b);
    struct raft_log_write first = {
        .snapshot = &at, .restore = true, .state = {at.term, 0, at.index}, .number = 1, .sync = true};
    struct raft_log_options o = {
        .disk = m->disk, .dir = m->wal, .member_id = b->member_id, .cluster_id = b->cluster_id, .first = &first};
    struct raft_log *log;
    err_t err = raft_log_create(&o, &log);

    if (err != OK)
        return task_fail(task, err, "cannot write the new WAL: %s", err_text(err));
    raft_log_close(log);
    err = force_once_record(m->disk);
    return err == OK ? OK : task_fail(task, err, "cannot write to the new data directory: %s", err_text(err));
}

static void close_member(struct new_member *m)
{
    if (m->tables != NULL)
        m->tables->ops->close(m->tables);
    data_dir_close(m->dir);
    m->tables = NULL;
    m->dir = NULL;
}

err_t new_member_verify(struct task *task, struct new_member *m, struct kv_store_status *out)
{
    struct stored_member stored;
    err_t err;

    close_member(m);
    err = stored_member_open_staged(task, m->target, &stored);
    if (err != OK)
        return err;
    kv_store_status(stored.booted.store, out);
    stored_member_close(&stored);
    return OK;
}

err_t new_member_commit(struct task *task, struct new_member *m)
{
    close_member(m);
    /* A command would report the new member at a path that does not lead to it. */
    if (m->owns_target && data_dir_check_paths(m->target, task->report) != OK)
        return ERR_CONFIG;
    return data_dir_replace(m->target, m->keep_as, task->report);
}

void new_member_deinit(struct new_member *m)
{
    close_member(m);
    if (m->target != NULL)
        data_dir_unstage(m->target);
    if (m->owns_target)
        data_dir_close(m->target);
    *m = (struct new_member){0};
}
