#include "server/builder/owner.h"

#include <errno.h>
#include <limits.h>
#include <linux/capability.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* setfsuid() reports no error, and clears the file system capabilities: they are raised again. */
static bool switch_ids(uid_t uid, gid_t gid)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct held[_LINUX_CAPABILITY_U32S_3] = {0};

    if (syscall(SYS_capget, &header, held) != 0)
        return false;
    setfsgid(gid);
    setfsuid(uid);
    if ((uid_t)setfsuid((uid_t)-1) == uid)
        return syscall(SYS_capset, &header, held) == 0;
    errno = EPERM;
    return false;
}

static bool find_other_owner(const char *data_dir, struct stat *st)
{
    char member[PATH_MAX];

    snprintf(member, sizeof member, "%s/member", data_dir);
    return geteuid() == 0 && (stat(member, st) == 0 || stat(data_dir, st) == 0) && st->st_uid != 0;
}

bool owner_differs(const char *data_dir)
{
    struct stat st;

    return find_other_owner(data_dir, &st);
}

bool owner_assume(const char *data_dir)
{
    struct stat st;

    return !find_other_owner(data_dir, &st) || switch_ids(st.st_uid, st.st_gid);
}

void owner_drop(void)
{
    if (geteuid() == 0)
        (void)switch_ids(0, getegid());
}
