"""Disks that are slow, hang or are full, while a file is there."""
import os

from .programs import preloaded
from .runner import folder

SLOW_DISK = """
#include <unistd.h>
int fdatasync(int fd)
{
    (void)fd;
    if (access(SWITCH, F_OK) == 0)
        usleep(2200 * 1000);
    return 0;
}
"""
HANGING_DISK = SLOW_DISK.replace("if (access", "while (access").replace("2200", "10")
HANGING_THEN_FAILING_DISK = """
#include <errno.h>
#include <unistd.h>
int fdatasync(int fd)
{
    (void)fd;
    while (access(SWITCH, F_OK) == 0)
        usleep(10 * 1000);
    if (access(SWITCH ".failing", F_OK) != 0)
        return 0;
    errno = EIO;
    return -1;
}
"""
HANGING_WAL = """
#include <stdio.h>
#include <string.h>
#include <unistd.h>
int fdatasync(int fd)
{
    char link[32], path[4096] = "";

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    while (readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/wal/") != NULL && access(SWITCH, F_OK) == 0)
        usleep(10 * 1000);
    return 0;
}
"""
FULL_DISK = """
#include <errno.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>
ssize_t pwritev64(int fd, const struct iovec *parts, int count, off_t offset)
{
    if (access(SWITCH, F_OK) != 0)
        return syscall(SYS_pwritev, fd, parts, count, offset, 0);
    errno = ENOSPC;
    return -1;
}
"""
# RocksDB's compactions run on the threads of this name, and only RocksDB asks for the free space by path.
FULL_DISK_FOR_COMPACTIONS = """
#include <errno.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>
ssize_t write(int fd, const void *bytes, size_t count)
{
    char thread[16] = "";

    prctl(PR_GET_NAME, thread);
    if (strcmp(thread, "rocksdb:low") != 0 || access(SWITCH, F_OK) != 0)
        return syscall(SYS_write, fd, bytes, count);
    errno = ENOSPC;
    return -1;
}
int statvfs(const char *path, struct statvfs *out)
{
    (void)path;
    *out = (struct statvfs){.f_bsize = 4096};
    out->f_bfree = out->f_bavail = access(SWITCH, F_OK) == 0 ? 0 : 1 << 30;
    return 0;
}
"""


def disk_with_a_switch(source: str) -> tuple[str, dict[str, str]]:
    """The file that switches it on, and the server's environment."""
    switch = os.path.join(folder(), "slow")
    return switch, preloaded(source, SWITCH=switch)
