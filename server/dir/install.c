#include "server/dir/install.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "storage/disk/disk_posix.h"

struct copying {
    struct arena arena;
    struct disk *disk;
    const char *from_wal, *to_wal;
};

static err_t copy_file(struct disk *d, const char *from, const char *to)
{
    const struct disk_at at = disk_posix_at(d, to);
    const err_t err = dir_remove_tree(d, to);

    return err != OK || linkat(AT_FDCWD, from, at.dir, at.name, 0) == 0 ? err : dir_file_copy(d, from, to, UINT64_MAX);
}

static err_t copy_tree(struct copying *c, const char *from, const char *to)
{
    struct buf names = {0};
    struct stat status;
    err_t err;

    if (stat(from, &status) != 0 || !S_ISDIR(status.st_mode))
        return copy_file(c->disk, from, to);
    if (strcmp(from, c->from_wal) == 0)
        to = c->to_wal;
    err = c->disk->ops->mkdir(c->disk, to);
    if (err == OK)
        err = c->disk->ops->list(c->disk, from, &names);
    DIR_EACH_NAME(name, &names)
        if (err == OK)
            err = copy_tree(c, text_printf(&c->arena, "%s/%s", from, name), text_printf(&c->arena, "%s/%s", to, name));
    buf_deinit(&names);
    return err == OK ? c->disk->ops->sync_dir(c->disk, to) : err;
}

static err_t fill(struct data_dir *staged, const char *from, char *report)
{
    struct copying c = {.disk = data_dir_disk(staged)};
    const char *to = data_dir_path(staged), *wal = data_dir_wal(staged);
    err_t err;

    c.from_wal = text_printf(&c.arena, "%s/" DIR_WAL_PATH, from);
    c.to_wal = *wal == '/' ? wal : text_printf(&c.arena, "%s/%s", to, wal);
    err = copy_tree(&c, text_printf(&c.arena, "%s/member", from), text_printf(&c.arena, "%s/member", to));
    if (err != OK)
        snprintf(report, DIR_REPORT_MAX, "cannot copy %s to %s: %s", from, to, err_text(err));
    arena_deinit(&c.arena);
    return err;
}

/* *out 0: there is no member. */
static err_t read_incarnation(struct data_dir *m, const char *from, char *report, uint64_t *out)
{
    char member[DIR_PATH_MAX];
    err_t err = dir_path(from, "member", member);

    if (err == OK)
        err = dir_read_incarnation(data_dir_disk(m), member, out);
    if (err != OK)
        snprintf(report, DIR_REPORT_MAX, "cannot read the new data in %s: %s", from, err_text(err));
    return err;
}

err_t dir_install(struct data_dir *m, const char *from, const char *keep_as, char report[DIR_REPORT_MAX])
{
    struct data_dir *staged = NULL;
    uint64_t incarnation = 0;
    err_t err = from == NULL ? OK : read_incarnation(m, from, report, &incarnation);

    if (err != OK || (incarnation != 0 && incarnation == data_dir_incarnation(m)))
        return err;
    err = data_dir_stage(m, incarnation, report, incarnation == 0 ? NULL : &staged);
    if (err != OK)
        return err;
    if (staged != NULL)
        err = fill(staged, from, report);
    data_dir_close(staged);
    if (err == OK)
        err = data_dir_replace(m, keep_as, report);
    if (err != OK)
        data_dir_unstage(m);
    return err;
}

err_t dir_retire(struct data_dir *m, const char *from, const char *prefix, struct logger *logger,
                 char report[DIR_REPORT_MAX])
{
    char name[DIR_PATH_MAX] = "", kept[2 * DIR_PATH_MAX];
    err_t err =
        data_dir_state(m)->kind > DIR_UNWRITTEN ? data_dir_name_kept(m, prefix, DIR_KEPT_MAX, report, name) : OK;

    if (err == OK)
        err = dir_install(m, from, name, report);
    snprintf(kept, sizeof kept, "%s/%s", data_dir_path(m), name);
    if (name[0] != '\0' && dir_has(data_dir_disk(m), name, &err))
        log_warn(logger, "set the retired data aside; it may have the only copy of its last writes",
                 F_STR("kept", kept));
    return err;
}
