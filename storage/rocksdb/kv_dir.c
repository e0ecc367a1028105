#include "storage/rocksdb/kv_dir.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/os/folders.h"
#include "storage/disk/dir_files.h"
#include "storage/disk/disk_posix.h"

#define BY_DESCRIPTOR "/proc/thread-self/fd/"

enum { DIR_MODE = 0755 }; /* as RocksDB would create it */

/* Errors must name files independently of the working directory. */
static char *absolute_path(struct disk *disk, const char *path)
{
    const char *root = disk == NULL || path[0] == '/' ? "." : disk_posix_root(disk);
    char here[DIR_PATH_MAX];
    struct buf name = {0};

    if (path[0] != '/' && root[0] != '/' && getcwd(here, sizeof here) != NULL)
        buf_printf(&name, "%s/", here);
    if (strcmp(root, ".") != 0)
        buf_printf(&name, "%s/", root);
    buf_append(&name, path, strlen(path) + 1);
    return (char *)name.data;
}

/* /proc may be missing, or be that of another PID namespace. */
static int open_handle(struct kv_dir_handle *h, struct disk *disk, const char *path)
{
    char by_descriptor[sizeof BY_DESCRIPTOR "-2147483648"], name[DIR_PATH_MAX];
    int error = 0;

    if (disk != NULL) {
        const struct disk_at at = disk_posix_at(disk, path);

        h->fd = openat(at.dir, at.name, O_PATH | O_DIRECTORY | O_CLOEXEC);
        error = h->fd < 0 ? errno : 0;
    }
    snprintf(by_descriptor, sizeof by_descriptor, BY_DESCRIPTOR "%d", h->fd);
    h->location = absolute_path(disk, path);
    h->name = mem_strdup(disk_posix_name(disk, h->location, name));
    h->path = h->fd >= 0 && folders_is_at(h->fd, AT_FDCWD, by_descriptor) ? mem_strdup(by_descriptor) : h->location;
    return error;
}

int kv_dir_open(struct kv_dir *d, struct disk *disk, const char *path, bool create)
{
    const char *slash = strrchr(path, '/');
    char parent[DIR_PATH_MAX] = ".";
    int error = 0, of_own, of_parent;

    *d = (struct kv_dir){.own.fd = -1, .parent.fd = -1};
    if (slash != NULL)
        snprintf(parent, sizeof parent, "%.*s", slash == path ? 1 : (int)(slash - path), path);
    if (create && disk != NULL) {
        const struct disk_at at = disk_posix_at(disk, path);

        error = mkdirat(at.dir, at.name, DIR_MODE) == 0 || errno == EEXIST ? 0 : errno;
    }
    of_own = open_handle(&d->own, disk, path);
    of_parent = open_handle(&d->parent, disk, parent);
    return of_own != 0 ? error ?: of_own : of_parent;
}

static void close_handle(struct kv_dir_handle *h)
{
    if (h->fd >= 0)
        close(h->fd);
    if (h->path != h->location)
        mem_free(h->path);
    mem_free(h->location);
    mem_free(h->name);
}

void kv_dir_close(struct kv_dir *d)
{
    close_handle(&d->own);
    close_handle(&d->parent);
}

enum kv_dir_location kv_dir_locate(const struct kv_dir *d)
{
    if (d->own.fd < 0 || d->own.path != d->own.location || folders_is_at(d->own.fd, AT_FDCWD, d->own.path))
        return KV_DIR_IN_PLACE;
    return folders_is_other(d->own.fd, AT_FDCWD, d->own.path) ? KV_DIR_TAKEN : KV_DIR_MISSING;
}

bool kv_dir_has_lost_proc(const struct kv_dir *d)
{
    return d->own.path != d->own.location && access(d->own.path, F_OK) != 0 && errno == ENOENT;
}

static bool begins_with_path(const char *text, const struct kv_dir_handle *h)
{
    const size_t len = strlen(h->path);

    return strncmp(text, h->path, len) == 0 && !isdigit((unsigned char)text[len]);
}

void kv_dir_name_files(const struct kv_dir *d, char *text, size_t size)
{
    struct buf named = {0};

    if (d == NULL || size == 0 || text[0] == '\0')
        return;
    for (const char *at = text; *at != '\0';) {
        const struct kv_dir_handle *h = begins_with_path(at, &d->own) ? &d->own : &d->parent;

        if (begins_with_path(at, h)) {
            buf_append_str(&named, h->name);
            at += strlen(h->path);
        } else {
            buf_append(&named, at++, 1);
        }
    }
    snprintf(text, size, "%.*s", (int)named.len, (const char *)named.data);
    buf_deinit(&named);
}
