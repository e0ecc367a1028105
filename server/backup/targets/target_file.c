/* A folder as backup target. An object is written under a name of its own, synced, and renamed;
 * what a crash leaves of that is removed by whoever lists the folder a day later.
 *
 * Every call follows the path, because a share may be mounted late. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/digest.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/folders.h"
#include "base/os/mounts.h"
#include "base/os/whole_file.h"
#include "server/backup/target.h"

#define PART_MARK ".part-"
enum { PATH_BYTES = 4096, PART_KEEP_SECONDS = 24 * 3600 };

struct target_file {
    struct backup_target base;
    char *dir;
    bool needs_top_folder; /* as in struct backup_access */
    int64_t boot_ms;       /* clock_offset_ms() at the open */
    struct stat seen;      /* the directory of the last list or put; zeroed: none */
};

static err_t failed(struct backup_target *t, const char *what, const char *path)
{
    err_t err = err_of_errno(errno);

    snprintf(t->report, sizeof t->report, "cannot %s %.200s: %s", what, path, strerror(errno));
    return err;
}

static err_t path_of(struct backup_target *t, const char *name, char path[PATH_BYTES])
{
    const struct target_file *f = (const struct target_file *)t;

    t->report[0] = '\0';
    if (snprintf(path, PATH_BYTES, "%s/%s", f->dir, name) < PATH_BYTES)
        return OK;
    snprintf(t->report, sizeof t->report, "the path of the backup target is too long");
    return ERR_CONFIG;
}

/* A new name is durable once its folder is synced. */
static err_t sync_dir(struct backup_target *t, const char *path)
{
    return folders_sync(path) == OK ? OK : failed(t, "sync", path);
}

static err_t copy_in(struct backup_target *t, int fd, const char *path, const struct backup_source *s)
{
    struct digest *d = digest_sha256_new();
    struct buf part = {0};
    uint8_t sha256[32];
    err_t err = OK;

    for (uint64_t at = 0; err == OK && at < s->bytes; at += part.len) {
        uint64_t left = s->bytes - at;
        buf_clear(&part);
        err = atomic_load(t->stop) ? ERR_STOPPED : s->read(s->ctx, at, min_size(left, BACKUP_PART_BYTES), &part);
        if (err == OK && !whole_file_write_all(fd, buf_bytes(&part)))
            err = failed(t, "write", path);
        if (!s->is_in_memory)
            digest_add(d, buf_bytes(&part));
    }
    digest_finish(d, sha256);
    buf_deinit(&part);
    if (err == OK && !s->is_in_memory && memcmp(sha256, s->sha256, sizeof sha256) != 0) {
        snprintf(t->report, sizeof t->report, "the data read for %.200s is corrupt", path);
        err = ERR_CORRUPT;
    }
    return err == OK && fsync(fd) != 0 ? failed(t, "sync", path) : err;
}

/* A directory with mode g+ws is shared through its group, whatever the umask and the hosts' user IDs. Errors are
 * ignored: a subdirectory may belong to another user, who has done this. */
static void share_with_group(const struct target_file *f, int fd, char *path)
{
    struct stat top, st;

    if (stat(f->dir, &top) != 0 || (top.st_mode & (S_ISGID | S_IWGRP)) != (S_ISGID | S_IWGRP))
        return;
    if (fchown(fd, (uid_t)-1, top.st_gid) == 0)
        (void)fchmod(fd, 0660);
    for (char *slash = strchr(path + strlen(f->dir) + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (stat(path, &st) == 0 && (st.st_mode & S_IWGRP) == 0 && chown(path, (uid_t)-1, top.st_gid) == 0)
            (void)chmod(path, 0770); /* the systemd unit forbids setting g+s */
        *slash = '/';
    }
}

/* Never the target's own folder: a disk that is not mounted must not be taken for an empty one. */
static err_t make_folders(struct backup_target *t, const char *name, const char *path)
{
    const struct target_file *f = (const struct target_file *)t;
    const bool keeps_top = f->needs_top_folder && strchr(name, '/') != strrchr(name, '/');
    const size_t len = strlen(f->dir) + (keeps_top ? 1 + strcspn(name, "/") : 0);
    char existing[PATH_BYTES];

    snprintf(existing, sizeof existing, "%.*s", (int)len, path);
    return folders_make_between(existing, path, 0700) == OK ? OK : failed(t, "create", path);
}

static err_t file_put(struct backup_target *t, const char *name, const struct backup_source *s)
{
    struct target_file *f = (struct target_file *)t;
    char path[PATH_BYTES], part[PATH_BYTES + 16];
    err_t err = path_of(t, name, path);
    int fd;

    if (err == OK)
        err = make_folders(t, name, path);
    if (err != OK)
        return err;
    if (stat(f->dir, &f->seen) != 0)
        return failed(t, "open", f->dir);
    snprintf(part, sizeof part, "%s" PART_MARK "XXXXXX", path);
    fd = mkostemp(part, O_CLOEXEC);
    if (fd < 0)
        return failed(t, "create", part);
    share_with_group(f, fd, path);
    err = copy_in(t, fd, part, s);
    if (close(fd) != 0 && err == OK)
        err = failed(t, "write", part);
    if (err == OK && (s->only_new ? link(part, path) : rename(part, path)) != 0)
        err = failed(t, s->only_new ? "make a hard link to" : "rename", part);
    if (err != OK || s->only_new)
        unlink(part);
    if (err != OK && err != ERR_EXISTS)
        return err;
    *strrchr(path, '/') = '\0';
    return sync_dir(t, path) ?: err; /* an existing name may be that of an attempt whose sync failed */
}

static err_t file_get(struct backup_target *t, const char *name, err_t (*take)(void *ctx, struct bytes part), void *ctx)
{
    char path[PATH_BYTES];
    uint8_t *part;
    err_t err = path_of(t, name, path);
    ssize_t n = 1;
    int fd;

    if (err != OK)
        return err;
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return failed(t, "open", path);
    part = mem_alloc(BACKUP_PART_BYTES);
    while (err == OK && n != 0) {
        n = read(fd, part, BACKUP_PART_BYTES);
        if (n < 0 && errno != EINTR)
            err = failed(t, "read", path);
        else if (n > 0)
            err = atomic_load(t->stop) ? ERR_STOPPED : take(ctx, bytes_of(part, (size_t)n));
    }
    mem_free(part);
    close(fd);
    return err;
}

struct listing {
    struct backup_target *target;
    void (*each)(void *ctx, const char *name);
    void *ctx;
};

static void remove_if_old(const struct backup_target *t, const char *path)
{
    const struct target_file *f = (const struct target_file *)t;
    struct stat st;

    if (stat(path, &st) == 0 && st.st_mtime + PART_KEEP_SECONDS < clock_earliest_unix_s(f->boot_ms))
        unlink(path);
}

static bool is_ours(const char *name)
{
    return name[strspn(name, "0123456789abcdefghijklmnopqrstuvwxyz-")] == '\0';
}

/* A share may also hold other programs' files with such names. Ours are below a cluster's ID, or are a witness's. */
static bool is_our_part(const char *name)
{
    enum { ID_DIGITS = 16 };
    const char *file = strrchr(name, '/') + 1;
    const bool is_of_cluster = strspn(name, "0123456789abcdef") == ID_DIGITS && name[ID_DIGITS] == '/';

    return (is_of_cluster || strncmp(name, "witness/", strlen("witness/")) == 0) && file[0] != '.' &&
           strstr(file, PART_MARK) != NULL;
}

static err_t give_object(const struct listing *l, const char *name)
{
    char path[PATH_BYTES];
    struct stat st;
    err_t err = path_of(l->target, name, path);

    if (err == OK && stat(path, &st) != 0)
        /* ENOENT: removed just now */
        return errno == ENOENT ? OK : failed(l->target, "list", path);
    if (err == OK) {
        l->target->listed_bytes = (uint64_t)st.st_size;
        l->each(l->ctx, name);
    }
    return err;
}

static struct dirent *next_entry(struct backup_target *t, DIR *d, const char *path, err_t *err)
{
    struct dirent *e;

    errno = 0;
    e = readdir(d);
    if (e == NULL && errno != 0)
        *err = failed(t, "list", path);
    return e;
}

/* An end that readdir() did not reach is an error: whoever took it for the end of the list would
 * take the rest for gone. */
static err_t list_dir(const struct listing *l, const char *name)
{
    char path[PATH_BYTES], child[BACKUP_NAME_MAX + 1];
    const char *slash = strchr(name, '/');
    /* they are two folders down */
    bool holds_objects = slash != NULL && strchr(slash + 1, '/') != NULL;
    err_t err = path_of(l->target, name, path);
    struct dirent *e;
    DIR *d;

    if (err != OK)
        return err;
    d = opendir(path);
    if (d == NULL && name[0] != '\0' && (errno == ENOENT || errno == ENOTDIR))
        /* nothing was put there yet, somebody has removed it, or it is somebody else's file */
        return OK;
    if (d == NULL)
        return failed(l->target, "list", path);
    while (err == OK && (e = next_entry(l->target, d, path, &err)) != NULL) {
        if (snprintf(child, sizeof child, "%s%s", name, e->d_name) >= BACKUP_NAME_MAX)
            continue;
        if (is_ours(e->d_name) && holds_objects) {
            err = strcmp(child, l->target->lists_after) > 0 ? give_object(l, child) : OK;
        } else if (is_ours(e->d_name)) {
            strcat(child, "/");
            err = list_dir(l, child);
        } else if (holds_objects && is_our_part(child)) {
            err = path_of(l->target, child, path);
            if (err == OK)
                remove_if_old(l->target, path);
        } /* what else there is, like lost+found, may not even be readable */
    }
    closedir(d);
    return err;
}

static err_t file_list(struct backup_target *t, const char *prefix, void (*each)(void *ctx, const char *name),
                       void *ctx)
{
    struct listing l = {t, each, ctx};
    struct stat st;
    char path[PATH_BYTES];
    err_t err = path_of(t, "", path);

    if (err == OK && stat(path, &st) != 0)
        return failed(t, "open", path);
    if (err == OK && !S_ISDIR(st.st_mode)) {
        errno = ENOTDIR;
        return failed(t, "list", path);
    }
    if (err != OK)
        return err;
    if (t->device != st.st_dev)
        t->volume = mounts_volume_of(path);
    t->device = st.st_dev;
    ((struct target_file *)t)->seen = st;
    return list_dir(&l, prefix);
}

/* An object is removed because of what was listed or put before. If another directory has taken the path since, such as
 * an older copy of this one, it may still need its object of that name. */
static err_t remove_from(struct target_file *f, int dir, const char *name, const char *path)
{
    struct stat st;

    if (fstat(dir, &st) != 0)
        return failed(&f->base, "open", f->dir);
    if (!f->base.removes_unseen && f->seen.st_mode != 0 &&
        (st.st_dev != f->seen.st_dev || st.st_ino != f->seen.st_ino)) {
        snprintf(f->base.report, sizeof f->base.report,
                 "another directory was moved or mounted over %.200s; nothing is removed until it has been listed",
                 f->dir);
        return ERR_IO;
    }
    return unlinkat(dir, name, 0) == 0 || errno == ENOENT ? OK : failed(&f->base, "remove", path);
}

static err_t file_remove(struct backup_target *t, const char *name)
{
    struct target_file *f = (struct target_file *)t;
    char path[PATH_BYTES];
    err_t err = path_of(t, name, path);
    int dir;

    if (err != OK)
        return err;
    dir = open(f->dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0)
        return errno == ENOENT ? OK : failed(t, "remove", path);
    err = remove_from(f, dir, name, path);
    close(dir);
    return err;
}

static void file_close(struct backup_target *t)
{
    mem_free(((struct target_file *)t)->dir);
    mem_free(t);
}

err_t target_file_open(const char *dir, bool needs_top_folder, const atomic_bool *stop, struct backup_target **out)
{
    static const struct backup_target_ops ops = {file_put, file_get, file_list, file_remove, file_close};
    struct target_file *f = mem_zalloc(sizeof *f);
    size_t len = strlen(dir);

    f->base = (struct backup_target){.ops = &ops, .stop = stop};
    f->dir = mem_strdup(dir);
    f->needs_top_folder = needs_top_folder;
    f->boot_ms = clock_offset_ms();
    while (len > 1 && f->dir[len - 1] == '/')
        f->dir[--len] = '\0';
    *out = &f->base;
    return OK;
}
