#include "base/os/mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <limits.h>
#include <linux/fs.h>
#include <mntent.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/crc32c.h"
#include "base/encoding/text.h"
#include "base/os/folders.h"
#include "base/os/whole_file.h"

struct mount {
    const char *type, *source, *options;
};

/* The text between `mark` and the first of `ends` after it. "": there is no such mark. */
static const char *field(struct arena *a, const char *text, const char *mark, const char *ends)
{
    const char *found = strstr(text, mark), *start = found == NULL ? "" : found + strlen(mark);

    return text_printf(a, "%.*s", (int)strcspn(start, ends), start);
}

/* "": unknown. */
static const char *mount_id(struct arena *a, const char *path, int flags)
{
    const int fd = open(path, O_PATH | O_CLOEXEC | flags);
    const char *id = field(a, whole_file_text(a, text_printf(a, "/proc/self/fdinfo/%d", fd)) ?: "", "mnt_id:\t", "\n");

    if (fd >= 0)
        close(fd);
    return id;
}

/* By its ID, because links and stacked mounts defeat a comparison of paths. All "": unknown. */
static struct mount mount_of(struct arena *a, const char *path)
{
    const char *id = mount_id(a, path, 0);
    const char *table = text_printf(a, "\n%s", whole_file_text(a, "/proc/self/mountinfo") ?: "");
    const char *line = field(a, table, text_printf(a, "\n%s ", id), "\n");
    char *rest = text_printf(a, "%s", field(a, line, " - ", ""));
    const char *type = strsep(&rest, " "), *source = strsep(&rest, " ");

    return (struct mount){type, source ?: "", rest ?: ""};
}

static bool is_memory(struct mount m)
{
    return fnmatch("@(?(dev)tmpfs|ramfs|rootfs)", m.type, FNM_EXTMATCH) == 0 ||
           fnmatch("/dev/?(z)ram+([0-9])", m.source, FNM_EXTMATCH) == 0;
}

/* The upper directory was named when the overlay was mounted, perhaps below another root. An overlay reports the size of
 * the real one. */
static bool writes_to_memory(struct arena *a, const char *path, struct mount overlay)
{
    const char *upper = field(a, overlay.options, "upperdir=", ",");
    struct statvfs merged, named;

    return statvfs(path, &merged) == 0 && statvfs(upper, &named) == 0 && merged.f_blocks == named.f_blocks &&
           is_memory(mount_of(a, upper));
}

enum mounts_medium mounts_medium_of(struct arena *a, const char *path)
{
    const char *existing = text_printf(a, "/%.*s", (int)folders_existing_length(path), path);
    const struct mount m = mount_of(a, existing);

    if (strstr(m.type, "overlay") != NULL)
        return writes_to_memory(a, existing, m) ? MOUNTS_MEMORY : MOUNTS_OVERLAY;
    return is_memory(m) ? MOUNTS_MEMORY : MOUNTS_DISK;
}

/* No device number has the highest bit. */
static uint64_t volume_named(struct bytes name)
{
    return UINT64_C(1) << 63 | crc32c_update(0, name.data, name.len);
}

uint64_t mounts_volume_of(const char *path)
{
    struct arena a = {0};
    const struct mount m = mount_of(&a, path);
    struct stat st;
    uint64_t volume = stat(path, &st) == 0 ? st.st_dev : 0;

    if (strcmp(m.type, "btrfs") == 0)
        volume = volume_named(bytes_str(m.source));
    else if (strcmp(m.type, "zfs") == 0)
        volume = volume_named(bytes_of(m.source, strcspn(m.source, "/")));
    arena_deinit(&a);
    return volume;
}

/* By chattr. */
static bool is_protected(const char *path)
{
    const int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    int flags = 0;

    if (fd < 0)
        return false;
    (void)ioctl(fd, FS_IOC_GETFLAGS, &flags);
    close(fd);
    return (flags & (FS_IMMUTABLE_FL | FS_APPEND_FL)) != 0;
}

int mounts_rename_obstacle(struct arena *a, const char *path)
{
    const char *parent = text_printf(a, "%s/", dirname(text_printf(a, "%s", path)));

    if (access(parent, W_OK | X_OK) != 0)
        return errno;
    if (is_protected(parent) || is_protected(path))
        return EPERM;
    return strcmp(mount_id(a, path, O_NOFOLLOW), mount_id(a, parent, 0)) != 0 ? EBUSY : 0;
}

struct mounts_entry *mounts_read_table(struct arena *a, const char *table)
{
    FILE *file = setmntent(table, "re");
    struct mounts_entry *entries;
    struct buf all = {0};
    struct mntent m;
    char line[3 * PATH_MAX];

    while (file != NULL && getmntent_r(file, &m, line, sizeof line) != NULL) {
        const struct mounts_entry entry = {text_printf(a, "%s", m.mnt_dir), text_printf(a, "%s", m.mnt_type)};

        buf_append(&all, &entry, sizeof entry);
    }
    if (file != NULL)
        endmntent(file);
    buf_append(&all, &(struct mounts_entry){0}, sizeof *entries);
    entries = memcpy(arena_alloc(a, all.len), all.data, all.len);
    buf_deinit(&all);
    return entries;
}
