#include "server/utl/staged_restore.h"

#include <limits.h>
#include <unistd.h>

#include "server/utl/new_cluster.h"

#define STAGE      "auto-restore"
#define INSTALLING STAGE "/installing"

static err_t remove_tree(struct disk *d, const char *path)
{
    return backup_restore_remove(&(struct kv_place){.disk = d, .dir = path});
}

static err_t remove_stage(struct utl *u, struct disk *d)
{
    err_t err = remove_tree(d, STAGE);

    if (err == OK)
        err = d->ops->sync_dir(d, ".");
    return err == OK ? OK : utl_fail(u, err, "cannot remove " STAGE " in the data directory: %s", err_text(err));
}

err_t staged_restore_make(struct utl *u, struct backup_job *j, const struct config *config)
{
    struct disk *d = disk_posix_new(config->data_dir);
    struct new_member m = {0};
    char path[PATH_MAX];
    err_t err = d == NULL ? utl_fail(u, ERR_IO, "cannot open %s", config->data_dir) : remove_stage(u, d);

    snprintf(path, sizeof path, "%s/" STAGE, config->data_dir);
    if (err == OK)
        err = new_member_begin(u, path, "", NULL, &m);
    if (err == OK)
        err = backup_job_fill_member(u, j, config, &m);
    if (err == OK)
        err = new_member_commit(u, &m);
    new_member_deinit(&m);
    disk_destroy(d);
    return err;
}

static err_t move_database(struct disk *d)
{
    err_t err = d->ops->mkdir(d, INSTALLING);

    if (err == OK)
        err = d->ops->sync_dir(d, STAGE);
    if (err == OK)
        err = d->ops->sync_dir(d, ".");
    if (err == OK)
        err = remove_tree(d, "member/kv");
    if (err == OK)
        err = d->ops->rename(d, STAGE "/member/kv", "member/kv");
    return err == OK ? d->ops->sync_dir(d, "member") : err;
}

err_t staged_restore_install(struct utl *u, const struct backup_job *j, const struct config *config,
                             struct data_dir *dir)
{
    const struct new_member m = {.disk = data_dir_disk(dir), .wal = data_dir_wal(dir)};
    struct arena arena = {0};
    struct bootstrap b;
    err_t err = backup_job_name_cluster(u, j, config, &arena, &b);

    if (err == OK && (err = move_database(m.disk)) != OK)
        utl_fail(u, err, "cannot move the restored database into %s/member: %s", config->data_dir, err_text(err));
    if (err == OK)
        err = new_cluster_write_log(u, &m, &b);
    arena_deinit(&arena);
    return err == OK ? remove_stage(u, m.disk) : err;
}

static bool has_dir(struct disk *d, const char *path)
{
    struct buf names = {0};
    const err_t err = d->ops->list(d, path, &names);

    buf_deinit(&names);
    return err != ERR_NOT_FOUND;
}

err_t staged_restore_discard(struct utl *u, struct data_dir *dir)
{
    struct disk *d = data_dir_disk(dir);
    bool has_log = true;
    err_t err = has_dir(d, INSTALLING) ? raft_log_exists(d, data_dir_wal(dir), &has_log) : OK;

    if (err == OK && !has_log)
        err = remove_tree(d, "member/kv");
    if (err == OK && !has_log)
        err = d->ops->sync_dir(d, "member");
    if (err != OK)
        return utl_fail(u, err, "cannot undo an interrupted restore: %s", err_text(err));
    return remove_stage(u, d);
}

err_t staged_restore_recover(struct utl *u, const struct config *config)
{
    const struct data_dir_options o = {.data_dir = config->data_dir, .wal_dir = config->wal_dir};
    char path[PATH_MAX], report[DATA_DIR_REPORT_MAX];
    struct data_dir *dir;
    err_t err;

    snprintf(path, sizeof path, "%s/" STAGE, config->data_dir);
    if (access(path, F_OK) != 0 || data_dir_open(&o, report, &dir) != OK)
        return OK; /* the start will meet the same error */
    err = staged_restore_discard(u, dir);
    data_dir_close(dir);
    return err;
}
