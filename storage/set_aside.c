#include "storage/set_aside.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/folders.h"
#include "storage/disk/dir_files.h"

static err_t fail(const char *what, const char *path, char *report, size_t size)
{
    const int error = errno;

    snprintf(report, size, "cannot set the data aside: %s %s: %s", what, path, strerror(error));
    return err_of_errno(error);
}

static void slot_path(const char *data_dir, unsigned slot, char out[DIR_PATH_MAX])
{
    snprintf(out, DIR_PATH_MAX, "%s/member.aside-%u", data_dir, slot);
}

static void marker_path(const char *member, unsigned slot, char out[DIR_PATH_MAX + 32])
{
    snprintf(out, DIR_PATH_MAX + 32, "%s/orlop.aside-%u", member, slot);
}

static bool is_missing_or_empty(const char *path)
{
    DIR *dir = opendir(path);
    size_t count = 0;

    if (dir == NULL)
        return errno == ENOENT;
    while (readdir(dir) != NULL)
        count++;
    closedir(dir);
    return count <= 2;
}

static bool sync_path(const char *path)
{
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool synced = fd >= 0 && fsync(fd) == 0;

    if (fd >= 0)
        close(fd);
    return synced;
}

/* Never replaces a file that an earlier move left. */
static bool move_file(int from, const char *name, int to)
{
    struct stat st;

    if (fstatat(from, name, &st, AT_SYMLINK_NOFOLLOW) != 0)
        return errno == ENOENT;
    if (S_ISDIR(st.st_mode))
        return true;
    if (fstatat(to, name, &st, AT_SYMLINK_NOFOLLOW) != 0)
        return renameat(from, name, to, name) == 0;
    errno = EEXIST;
    return false;
}

/* The incarnation goes last: until then data_dir_find_log() finds the directory. */
static bool move_files(DIR *from, int to)
{
    for (const struct dirent *e = readdir(from); e != NULL; e = readdir(from))
        if (strcmp(e->d_name, INCARNATION_NAME) != 0 && !move_file(dirfd(from), e->d_name, to))
            return false;
    return fsync(to) == 0 && fsync(dirfd(from)) == 0 && move_file(dirfd(from), INCARNATION_NAME, to) &&
           fsync(to) == 0 && fsync(dirfd(from)) == 0;
}

static err_t move_wal(const char *wal_dir, unsigned slot, char *report, size_t size)
{
    char path[DIR_PATH_MAX + 32];
    DIR *from = opendir(wal_dir);
    int to = -1;
    err_t err = OK;

    snprintf(path, sizeof path, "%s/aside-%u", wal_dir, slot);
    if (from != NULL && folders_make(path, 0700) == OK)
        to = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (to < 0 || !move_files(from, to))
        err = fail("moving the WAL to", path, report, size);
    if (to >= 0)
        close(to);
    if (from != NULL)
        closedir(from);
    return err;
}

/* The WAL's directory if it is not the default one, else "". */
static err_t find_outside_wal(const char *data_dir, const char *wal_dir, char *report, size_t size,
                              char out[DATA_DIR_PATH_MAX])
{
    char why[DATA_DIR_REPORT_MAX], usual[DIR_PATH_MAX];
    err_t err = OK;

    snprintf(out, DATA_DIR_PATH_MAX, "%s", wal_dir);
    if (wal_dir[0] == '\0')
        err = data_dir_find_log(data_dir, why, out);
    if (err != OK)
        snprintf(report, size, "cannot set the data aside: %s", why);
    snprintf(usual, sizeof usual, "%s/member/wal", data_dir);
    if (strcmp(out, usual) == 0)
        out[0] = '\0';
    return err;
}

/* Another member may have been given the same --wal-dir. */
static err_t check_wal_unused(const char *wal_dir, char *report, size_t size)
{
    char path[DIR_PATH_MAX + 32];
    err_t err = OK;
    int fd;

    snprintf(path, sizeof path, "%s/" INCARNATION_NAME, wal_dir);
    fd = wal_dir[0] == '\0' ? -1 : open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return OK;
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        snprintf(report, size, "cannot set the data aside: the WAL in %s is in use by another process", wal_dir);
        err = ERR_LOCKED;
    }
    close(fd);
    return err;
}

static bool write_marker(const char *member, unsigned slot)
{
    char path[DIR_PATH_MAX + 32];
    int fd;

    marker_path(member, slot, path);
    fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    return fd >= 0 && close(fd) == 0 && sync_path(member);
}

static err_t move_locked(const char *data_dir, const char *wal_dir, unsigned slot, char *report, size_t size)
{
    char member[DIR_PATH_MAX], kept[DIR_PATH_MAX], wal[DATA_DIR_PATH_MAX], marker[DIR_PATH_MAX + 32];
    err_t err = find_outside_wal(data_dir, wal_dir, report, size, wal);

    snprintf(member, sizeof member, "%s/member", data_dir);
    slot_path(data_dir, slot, kept);
    marker_path(kept, slot, marker);
    if (err == OK)
        err = check_wal_unused(wal, report, size);
    if (err == OK && !write_marker(member, slot))
        err = fail("writing to", member, report, size);
    if (err == OK && wal[0] != '\0')
        err = move_wal(wal, slot, report, size);
    if (err == OK && (rename(member, kept) != 0 || !sync_path(data_dir) || unlink(marker) != 0))
        err = fail("renaming", member, report, size);
    return err;
}

static err_t move(const char *data_dir, const char *wal_dir, unsigned slot, char *report, size_t size)
{
    char path[DIR_PATH_MAX];
    int lock;
    err_t err;

    snprintf(path, sizeof path, "%s/member/LOCK", data_dir);
    lock = open(path, O_RDWR | O_CLOEXEC);
    if (lock < 0 || flock(lock, LOCK_EX | LOCK_NB) != 0)
        err = fail("locking", path, report, size);
    else
        err = move_locked(data_dir, wal_dir, slot, report, size);
    if (lock >= 0)
        close(lock);
    return err;
}

static err_t find_slot(const char *data_dir, const char *wal_dir, char *report, size_t size, unsigned *out)
{
    char wal[DATA_DIR_PATH_MAX], kept[DIR_PATH_MAX], kept_wal[DIR_PATH_MAX + 32];
    const err_t err = find_outside_wal(data_dir, wal_dir, report, size, wal);

    if (err != OK)
        return err;
    for (*out = 1; *out <= SET_ASIDE_MAX; ++*out) {
        slot_path(data_dir, *out, kept);
        snprintf(kept_wal, sizeof kept_wal, "%s/aside-%u", wal, *out);
        if (is_missing_or_empty(kept) && (wal[0] == '\0' || is_missing_or_empty(kept_wal)))
            return OK;
    }
    snprintf(report, size,
             "cannot set the data aside, because %d earlier copies exist; check the disk, and delete those that you "
             "do not need: %s/member.aside-N%s%s%s",
             SET_ASIDE_MAX, data_dir, wal[0] == '\0' ? "" : " and ", wal, wal[0] == '\0' ? "" : "/aside-N");
    return ERR_CONFIG;
}

err_t set_aside_check(const char *data_dir, const char *wal_dir, char *report, size_t size)
{
    char path[DIR_PATH_MAX];
    struct stat member, dir;
    unsigned slot;

    snprintf(path, sizeof path, "%s/member", data_dir);
    if (lstat(path, &member) != 0 || stat(data_dir, &dir) != 0)
        return fail("reading", path, report, size);
    if (S_ISDIR(member.st_mode) && member.st_dev == dir.st_dev)
        return find_slot(data_dir, wal_dir, report, size, &slot);
    snprintf(report, size, "cannot set the data aside: %s is a link or a mount point; empty it yourself", path);
    return ERR_CONFIG;
}

err_t set_aside(const char *data_dir, const char *wal_dir, char *report, size_t size, char kept[DATA_DIR_PATH_MAX])
{
    unsigned slot = 0;
    const err_t err = find_slot(data_dir, wal_dir, report, size, &slot);

    slot_path(data_dir, slot, kept);
    return err != OK ? err : move(data_dir, wal_dir, slot, report, size);
}

err_t set_aside_resume(const char *data_dir, const char *wal_dir, char *report, size_t size)
{
    char member[DIR_PATH_MAX], marker[DIR_PATH_MAX + 32];

    snprintf(member, sizeof member, "%s/member", data_dir);
    for (unsigned slot = 1; slot <= SET_ASIDE_MAX; slot++) {
        marker_path(member, slot, marker);
        if (access(marker, F_OK) == 0)
            return move(data_dir, wal_dir, slot, report, size);
    }
    return OK;
}
