#include "base/os/shared_access.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/os/shared_socket.h"

#define ACL_NAME "system.posix_acl_access"

static bool group_may_change(const struct stat *top)
{
    return (top->st_mode & 0030) == 0030;
}

bool shared_access_is_multiuser(int top)
{
    struct stat st;

    return fstat(top, &st) == 0 && group_may_change(&st) && fstatat(top, SHARED_FILE_NAME, &st, 0) == 0;
}

static bool has_acl(const char *path)
{
    return getxattr(path, ACL_NAME, NULL, 0) > 0;
}

static struct posix_acl_xattr_entry acl_entry(uint16_t tag, mode_t bits, uint32_t id)
{
    return (struct posix_acl_xattr_entry){htole16(tag), htole16((uint16_t)bits), htole32(id)};
}

/* A mode is not enough if the directory's owner is not in its group. The file system may lack ACLs. */
static void add_acl(const char *path, const struct stat *top, mode_t bits)
{
    const struct {
        struct posix_acl_xattr_header header;
        struct posix_acl_xattr_entry entries[6];
    } acl = {{htole32(POSIX_ACL_XATTR_VERSION)},
             {acl_entry(ACL_USER_OBJ, bits, 0), acl_entry(ACL_USER, bits, top->st_uid), acl_entry(ACL_GROUP_OBJ, 0, 0),
              acl_entry(ACL_GROUP, bits, top->st_gid), acl_entry(ACL_MASK, bits, 0), acl_entry(ACL_OTHER, 0, 0)}};

    setxattr(path, ACL_NAME, &acl, sizeof acl, 0);
}

/* Works through `fd`, because another user could replace `name` with a symbolic link. */
static bool follow(const struct stat *top, int dir, const char *name, int fd, const struct stat *st)
{
    const mode_t bits = S_ISDIR(st->st_mode) ? 7 : 6;
    const bool same_user = fchownat(fd, "", top->st_uid, (gid_t)-1, AT_EMPTY_PATH) == 0;
    const bool same_group = fchownat(fd, "", (uid_t)-1, top->st_gid, AT_EMPTY_PATH) == 0;
    const bool for_all = (top->st_mode & 0033) == 0033;
    const mode_t mode = bits * (for_all ? 0111 : same_group && group_may_change(top) ? 0110 : 0100);
    char path[sizeof "/proc/self/fd/2147483647"];

    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    if (has_acl(path) && group_may_change(top)) /* the group bits are its mask */
        return chmod(path, mode | bits << 3) == 0;
    if (chmod(path, mode) != 0)
        return errno == ENOENT && fchmodat(dir, name, mode, 0) == 0; /* without /proc */
    if (group_may_change(top) && !for_all && !(same_user && same_group))
        add_acl(path, top, bits);
    return true;
}

bool shared_access_grant_at(int top, int dir, const char *name)
{
    const int fd = openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct stat of_top, st;
    bool done;

    if (fd < 0)
        return false;
    done =
        fstat(top, &of_top) == 0 && fstat(fd, &st) == 0 && (S_ISLNK(st.st_mode) || follow(&of_top, dir, name, fd, &st));
    close(fd);
    return done;
}

bool shared_access_grant(int top, const char *path)
{
    return shared_access_grant_at(top, top, path);
}

static void recreate_if_empty(int dir, const char *name, const struct stat *st)
{
    if (S_ISDIR(st->st_mode) && unlinkat(dir, name, AT_REMOVEDIR) == 0)
        mkdirat(dir, name, 0700);
    else if (S_ISREG(st->st_mode) && st->st_size == 0 && unlinkat(dir, name, 0) == 0)
        mknodat(dir, name, S_IFREG | 0600, 0);
}

static void grant_tree(int top, int dir, const char *name, bool repair)
{
    struct stat st;
    DIR *entries;
    int fd;

    if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) != 0)
        return;
    if ((st.st_mode & S_IWGRP) == 0) {
        if (repair && st.st_uid != geteuid())
            recreate_if_empty(dir, name, &st);
        shared_access_grant_at(top, dir, name);
    }
    if (!S_ISDIR(st.st_mode) || (fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)) < 0)
        return;
    if ((entries = fdopendir(fd)) == NULL) {
        close(fd);
        return;
    }
    for (const struct dirent *e; (e = readdir(entries)) != NULL;)
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
            grant_tree(top, fd, e->d_name, repair);
    closedir(entries);
}

void shared_access_grant_tree(int top, const char *path, bool repair)
{
    grant_tree(top, top, path, repair);
}
