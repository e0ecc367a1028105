#include "cmd/orlopctl/output.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/folders.h"
#include "base/os/whole_file.h"

static _Noreturn void fail(const struct output *o, const char *what, const char *path)
{
    int error = errno;

    if (o->named)
        unlink(o->part);
    ctl_fail(CTL_INTERRUPTED, "could not %s %s (%s)", what, path, strerror(error));
}

static const char *append(struct ctl *c, const char *path, const char *end)
{
    char *out = arena_alloc(&c->arena, strlen(path) + strlen(end) + 1);

    return strcat(strcpy(out, path), end);
}

static bool is_standard_output(const struct stat *file)
{
    struct stat out;

    return fstat(STDOUT_FILENO, &out) == 0 && out.st_dev == file->st_dev && out.st_ino == file->st_ino;
}

static bool is_written_in_place(const char *path, struct stat *file)
{
    return stat(path, file) == 0 && (!S_ISREG(file->st_mode) || is_standard_output(file));
}

const char *output_follow_links(struct ctl *c, const char *path)
{
    char target[PATH_MAX];
    struct stat file;
    ssize_t len;

    if (stat(path, &file) != 0 && errno != ENOENT) /* a loop, or a link that the kernel refuses to follow */
        ctl_fail(CTL_INTERRUPTED, "could not open %s (%s)", path, strerror(errno));
    if (is_written_in_place(path, &file))
        return path;
    while ((len = readlink(path, target, sizeof target - 1)) > 0) {
        target[len] = '\0';
        path = *target == '/' ? append(c, target, "")
                              : ctl_text(c, "%s/%s", dirname((char *)(uintptr_t)append(c, path, "")), target);
    }
    return path;
}

FILE *output_messages(const struct output *o)
{
    return o->in_place && o->fd == STDOUT_FILENO ? stderr : stdout;
}

void output_open(struct ctl *c, const char *path, struct output *o)
{
    struct stat file;

    if (is_written_in_place(path, &file)) {
        *o = (struct output){.path = path, .part = path, .in_place = true};
        o->fd = is_standard_output(&file) ? STDOUT_FILENO : open(path, O_WRONLY | O_NOCTTY | O_CLOEXEC);
        if (o->fd < 0)
            fail(o, "open", path);
        return;
    }
    *o = (struct output){.path = path, .part = append(c, path, ".part")};
    o->folder = dirname((char *)(uintptr_t)append(c, path, ""));
    o->fd = open(o->folder, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    if (o->fd < 0) {
        o->fd = open(o->part, O_CREAT | O_TRUNC | O_WRONLY | O_CLOEXEC, 0600);
        if (o->fd < 0)
            ctl_fail(CTL_INTERRUPTED, "could not open %s (open %s: %s)", o->part, o->part, strerror(errno));
        o->named = true;
    }
}

void output_write(const struct output *o, struct bytes b)
{
    if (!whole_file_write_all(o->fd, b))
        fail(o, "write", o->part);
}

void output_commit(struct output *o)
{
    char self[32];

    if (fsync(o->fd) != 0 && !(o->in_place && errno == EINVAL)) /* a pipe cannot be synced */
        fail(o, "write", o->part);
    if (o->in_place)
        return;
    if (!o->named) {
        snprintf(self, sizeof self, "/proc/self/fd/%d", o->fd);
        unlink(o->part);
        if (linkat(AT_FDCWD, self, AT_FDCWD, o->part, AT_SYMLINK_FOLLOW) != 0)
            fail(o, "create", o->part);
        o->named = true;
    }
    if (rename(o->part, o->path) != 0)
        fail(o, "create", o->path);
    if (folders_sync(o->folder) != OK)
        ctl_fail(CTL_INTERRUPTED, "could not fsync the directory of %s (%s)", o->path, strerror(errno));
    close(o->fd);
}

void output_abandon(const struct output *o)
{
    if (o->named)
        unlink(o->part);
}
