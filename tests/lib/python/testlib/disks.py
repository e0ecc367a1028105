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
#include <unistd.h>
ssize_t pwritev64(int fd, const void *parts, int count, off_t offset)
{
    if (access(SWITCH, F_OK) != 0)
        return syscall(SYS_pwritev, fd, parts, count, offset, 0);
    errno = ENOSPC;
    return -1;
}
"""


def disk_with_a_switch(source: str) -> tuple[str, dict[str, str]]:
    """The file that switches it on, and the server's environment."""
    switch = os.path.join(folder(), "slow")
    return switch, preloaded(source, SWITCH=switch)
