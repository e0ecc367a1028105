#include "server/dir/replace.h"

#include <stdio.h>

#include "server/dir/layout.h"
#include "storage/disk/dir_files.h"

#define STAGED_MEMBER  DIR_STAGING_PATH "/member"
#define DELETED_MEMBER DIR_STAGING_PATH "/deleted"
/* What dir_file_write() leaves if the process ends in step 1. */
#define UNFINISHED_RECORD DIR_RETIRING_PATH ".tmp"

enum { RECORD_BYTES_MAX = 2 * DIR_PATH_MAX };

/* For two entries of the data directory or of its staging directory. */
static err_t rename_durably(struct disk *d, const char *from, const char *to)
{
    err_t err = d->ops->rename(d, from, to);

    if (err == OK)
        err = d->ops->sync_dir(d, ".");
    return err == OK ? d->ops->sync_dir(d, DIR_STAGING_PATH) : err;
}

static err_t remove_durably(struct disk *d, const char *dir, const char *name)
{
    char path[DIR_PATH_MAX];
    err_t err = dir_path(dir, name, path);

    if (err == OK)
        err = dir_remove_tree(d, path);
    if (err == OK)
        err = d->ops->sync_dir(d, dir);
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t remove_staging(struct disk *d, const char *wal)
{
    const err_t err = wal[0] == '\0' ? OK : remove_durably(d, wal, DIR_WAL_STAGING_NAME);

    return err == OK ? remove_durably(d, ".", DIR_STAGING_PATH) : err;
}

static err_t make_durably(struct disk *d, const char *dir, const char *name, char path[DIR_PATH_MAX])
{
    err_t err = dir_path(dir, name, path);

    if (err == OK)
        err = d->ops->mkdir(d, path);
    return err == OK ? d->ops->sync_dir(d, dir) : err;
}

err_t replace_stage(struct disk *d, const char *wal)
{
    char path[DIR_PATH_MAX];
    err_t err = remove_staging(d, wal);

    if (err == OK)
        err = make_durably(d, ".", DIR_STAGING_PATH, path);
    return err == OK && wal[0] != '\0' ? make_durably(d, wal, DIR_WAL_STAGING_NAME, path) : err;
}

err_t replace_unstage(struct disk *d, const char *wal)
{
    err_t err = OK;
    const bool is_needed = dir_has(d, DIR_RETIRING_PATH, &err) || dir_has(d, DIR_INSTALLING_PATH, &err);

    return is_needed || err != OK ? err : remove_staging(d, wal);
}

/* `to` NULL: they are deleted. */
static err_t move_wal_files(struct disk *d, const char *from, const char *to)
{
    char source[DIR_PATH_MAX], target[DIR_PATH_MAX];
    struct buf names = {0};
    err_t err = d->ops->list(d, from, &names);

    DIR_EACH_NAME(name, &names) {
        if (err != OK || dir_role_of(DIR_IN_WAL, name) != DIR_ROLE_MEMBER || (err = dir_path(from, name, source)) != OK)
            continue;
        if (to == NULL)
            err = d->ops->unlink(d, source);
        else if ((err = dir_path(to, name, target)) == OK)
            err = d->ops->rename(d, source, target);
    }
    buf_deinit(&names);
    if (err == OK && to != NULL)
        err = d->ops->sync_dir(d, to);
    return err == OK ? d->ops->sync_dir(d, from) : err;
}

/* Steps 3 and 4. A WAL directory without the staging directory is the mount point of a disk that is not mounted. */
static err_t retire_wal(struct disk *d, const char *wal, const char *keep_as)
{
    char path[DIR_PATH_MAX];
    err_t err = wal[0] == '\0' ? OK : dir_path(wal, DIR_WAL_STAGING_NAME, path);

    if (err == OK && wal[0] != '\0') {
        err = d->ops->sync_dir(d, path);
        if (err == OK && keep_as[0] != '\0')
            err = make_durably(d, wal, keep_as + strlen("member."), path);
        if (err == OK)
            err = move_wal_files(d, wal, keep_as[0] != '\0' ? path : NULL);
    }
    return err == OK ? rename_durably(d, DIR_RETIRING_PATH, DIR_INSTALLING_PATH) : err;
}

/* Steps 3 to 6. */
static err_t finish(struct disk *d, bool retiring, const char *wal, const char *keep_as)
{
    char staged[DIR_PATH_MAX];
    err_t err = retiring ? retire_wal(d, wal, keep_as) : OK;

    if (err == OK && wal[0] != '\0' && (err = dir_path(wal, DIR_WAL_STAGING_NAME, staged)) == OK)
        err = move_wal_files(d, staged, wal);
    return err == OK ? rename_durably(d, STAGED_MEMBER, "member") : err;
}

/* Step 7. */
static err_t clean_up(struct disk *d, const char *wal)
{
    const err_t err = remove_staging(d, wal);

    return err == OK ? remove_durably(d, ".", DIR_INSTALLING_PATH) : err;
}

err_t replace_record(struct disk *d, const char *path, const char *wal, const char *keep_as)
{
    struct buf record = {0};
    err_t err;

    buf_printf(&record, "%s\n%s", keep_as, wal);
    err = dir_file_write(d, path, buf_bytes(&record));
    buf_deinit(&record);
    return err == OK ? d->ops->sync_dir(d, ".") : err;
}

err_t replace_commit(struct disk *d, const char *wal, const char *keep_as)
{
    char path[DIR_PATH_MAX];
    bool completed;
    err_t err = make_durably(d, DIR_STAGING_PATH, "member", path), continued;

    if (err == OK)
        err = replace_record(d, DIR_RETIRING_PATH, wal, keep_as);
    if (dir_has(d, "member", &err))
        err = d->ops->rename(d, "member", keep_as[0] != '\0' ? keep_as : DELETED_MEMBER);
    continued = replace_recover(d, &completed); /* after a failure, it takes the record back */
    return err != OK ? err : continued;
}

/* The sync completes step 2, or any rename after which the process was killed. */
err_t replace_recover(struct disk *d, bool *completed)
{
    struct buf record = {0};
    char *wal;
    err_t err = OK;
    const bool retiring = dir_has(d, DIR_RETIRING_PATH, &err);

    *completed = false;
    if (dir_has(d, UNFINISHED_RECORD, &err))
        err = remove_durably(d, ".", UNFINISHED_RECORD);
    if (err != OK || (!retiring && !dir_has(d, DIR_INSTALLING_PATH, &err)))
        return err;
    err = dir_file_read(d, retiring ? DIR_RETIRING_PATH : DIR_INSTALLING_PATH, RECORD_BYTES_MAX, &record);
    buf_append_byte(&record, '\0');
    wal = strchr((char *)record.data, '\n');
    if (err == OK)
        err = wal == NULL ? ERR_CORRUPT : d->ops->sync_dir(d, ".");
    *completed = !dir_has(d, "member", &err);
    if (err == OK) {
        *wal = '\0';
        if (*completed)
            err = finish(d, retiring, wal + 1, (const char *)record.data);
        if (err == OK)
            err = retiring && !*completed ? remove_durably(d, ".", DIR_RETIRING_PATH) : clean_up(d, wal + 1);
    }
    buf_deinit(&record);
    return err;
}
