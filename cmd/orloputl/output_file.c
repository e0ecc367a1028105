#include "cmd/orloputl/output_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/mem.h"
#include "base/os/clock.h"
#include "base/os/folders.h"
#include "base/os/scratch_dir.h"
#include "storage/disk/dir_files.h"

enum { LOCK_DELAY_S = 60 }; /* far longer than a run takes from creating a directory to locking it */

static err_t failed(struct utl *u, const char *what, const char *path)
{
    return utl_fail(u, err_of_errno(errno), "cannot %s %s: %s", what, path, strerror(errno));
}

static err_t remove_part(const struct output_file *f)
{
    struct disk *here = disk_posix_new(".");
    const err_t err = here == NULL ? err_of_errno(errno) : dir_remove_tree(here, f->part);

    disk_destroy(here);
    return err;
}

static err_t lock(struct utl *u, struct output_file *f, int flags)
{
    f->fd = open(f->part, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (f->fd < 0)
        return failed(u, "open", f->part);
    if (flock(f->fd, LOCK_EX | LOCK_NB) == 0)
        return OK;
    close(f->fd);
    f->fd = -1;
    return utl_fail(u, ERR_LOCKED, "%s is being written by another process", f->part);
}

static err_t remove_leftover(struct utl *u, struct output_file *f, bool directory)
{
    struct stat st;
    err_t err;

    if (stat(f->part, &st) != 0)
        return OK;
    err = task_check_inputs(&u->task, f->part);
    if (err == OK && S_ISDIR(st.st_mode) != directory)
        err = utl_fail(u, ERR_EXISTS, "cannot build the output in %s: something else has that name. Move it elsewhere",
                       f->part);
    if (err != OK || (err = lock(u, f, O_RDONLY)) != OK)
        return err;
    if ((err = remove_part(f)) != OK)
        (void)utl_fail(u, err, "cannot remove %s: %s", f->part, err_text(err));
    close(f->fd);
    f->fd = -1;
    return err;
}

static err_t begin(struct utl *u, const char *path, bool directory, struct output_file *out)
{
    struct output_file f = {.path = mem_strdup(path), .part = mem_alloc(strlen(path) + sizeof ".part"), .fd = -1};
    char *copy = mem_strdup(path);
    err_t err;

    for (size_t len = strlen(path); len > 1 && f.path[len - 1] == '/'; len--)
        f.path[len - 1] = '\0';
    sprintf(f.part, "%s.part", f.path);
    f.parent = mem_strdup(dirname(copy));
    mem_free(copy);
    f.parent_existed = folders_existing_length(f.parent);
    err = folders_make(f.parent, 0700) == OK ? remove_leftover(u, &f, directory) : failed(u, "create", f.parent);
    if (err == OK && directory && mkdir(f.part, 0700) != 0)
        err = failed(u, "create", f.part);
    if (err == OK)
        err = lock(u, &f, directory ? O_RDONLY | O_DIRECTORY : O_RDWR | O_CREAT | O_EXCL);
    if (err == OK)
        *out = f;
    else
        output_file_deinit(&f);
    return err;
}

err_t output_file_begin(struct utl *u, const char *path, struct output_file *out)
{
    struct stat st;

    if (lstat(path, &st) == 0)
        return utl_fail(u, ERR_EXISTS, "%s already exists: choose another file name", path);
    return begin(u, path, false, out);
}

err_t output_dir_begin(struct utl *u, const char *path, struct output_file *out)
{
    return begin(u, path, true, out);
}

/* A free lock proves that its run has ended, unless that is only about to take it. The process ID may be of another
 * namespace, or in use again, so it only shortens that doubt. */
static void remove_if_abandoned(struct utl *u, const char *name)
{
    struct output_file f = {.part = text_printf(&u->task.arena, "%s/%s", scratch_dir(), name)};
    const pid_t pid = (pid_t)strtol(strchr(name, '-') + 1, NULL, 10);
    struct stat st;

    if (pid <= 0 || strcmp(strrchr(name, '.') ?: "", ".part") != 0 || lstat(f.part, &st) != 0 || st.st_uid != geteuid())
        return;
    if ((kill(pid, 0) != 0 && errno == ESRCH) || clock_unix_s() - st.st_mtime > LOCK_DELAY_S)
        if (remove_leftover(u, &f, S_ISDIR(st.st_mode)) != OK) /* it is in use, or the next run tries again */
            u->task.report[0] = '\0';
}

const char *utl_scratch_path(struct utl *u)
{
    DIR *dir = opendir(scratch_dir());

    for (const struct dirent *e; dir != NULL && (e = readdir(dir)) != NULL;)
        if (text_after(e->d_name, "orloputl-") != NULL)
            remove_if_abandoned(u, e->d_name);
    if (dir != NULL)
        closedir(dir);
    return text_printf(&u->task.arena, "%s/orloputl-%d", scratch_dir(), (int)getpid());
}

const char *output_scratch_path(struct utl *u, const struct output_file *f, const char *suffix)
{
    const int fd = open(f->parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool refuses_sync = fd >= 0 && fsync(fd) != 0 && (errno == EINVAL || errno == EOPNOTSUPP);

    if (fd >= 0)
        close(fd);
    return refuses_sync ? utl_scratch_path(u) : text_printf(&u->task.arena, "%s%s", f->path, suffix);
}

err_t output_file_commit(struct utl *u, struct output_file *f)
{
    if (rename(f->part, f->path) != 0)
        return failed(u, "move the result to", f->path);
    f->committed = true;
    return folders_sync(f->parent) == OK ? OK : failed(u, "sync", f->parent);
}

void output_file_deinit(struct output_file *f)
{
    if (f->part == NULL)
        return;
    if (f->fd >= 0 && !f->committed)
        (void)remove_part(f); /* if that fails, the next run does it */
    if (f->fd >= 0)
        close(f->fd);
    folders_unmake(f->parent, f->parent_existed);
    mem_free(f->part);
    mem_free(f->path);
    mem_free(f->parent);
    *f = (struct output_file){0};
}
