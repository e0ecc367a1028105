"""File systems that answer otherwise than ext4."""
import os
import zlib
from pathlib import Path

from testlib import ORLOPCTL, ORLOPUTL, Member, expect, expect_equal, folder, get_text, preloaded, run, test, until, wait_backed_up

NO_FIGURES = """
#define _GNU_SOURCE
#include <sys/statvfs.h>
int fstatvfs64(int fd, struct statvfs64 *out) { *out = (struct statvfs64){.f_bsize = 512, .f_frsize = 512}; return 0; }
int statvfs64(const char *path, struct statvfs64 *out) { return fstatvfs64(0, out); }
"""
NO_RESERVATION = """
#include <unistd.h>
int fallocate64(int fd, int mode, off_t at, off_t len) { return mode == 0 ? ftruncate(fd, at + len) : 0; }
"""
NO_DIRECTORY_SYNC = """
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
int fsync(int fd)
{
    char link[64], path[4096] = "";
    struct stat st;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (fstat(fd, &st) != 0 || !S_ISDIR(st.st_mode) || readlink(link, path, sizeof path - 1) < 0 || !strstr(path, "/vboxsf"))
        return 0;
    errno = EINVAL;
    return -1;
}
"""


@test
def a_file_system_without_figures_is_not_full() -> None:
    backup = folder()
    member = Member(f"--backup-local-dir={backup}", env=preloaded(NO_FIGURES))
    member.start()
    member.put("k", "v")
    wait_backed_up(f"file://{backup}", 2)
    expect("\norlop_disk_free_bytes " not in get_text(f"{member.url}/metrics"), "the metrics have a figure")


@test
def the_reserve_takes_space_where_neither_fallocate_nor_zeros_do() -> None:
    member = Member(env=preloaded(NO_RESERVATION))
    member.start()
    member.put("k", "v")
    reserve = until(lambda: next(Path(member.data_dir).rglob("orlop.reserve"), None), "the reserve")
    until(lambda: len(zlib.compress(reserve.read_bytes())) > 1 << 20, "content that cannot be compressed")


@test
def files_are_saved_where_a_directory_cannot_be_synced() -> None:
    member, share, scratch, env = Member(), Path(folder(), "vboxsf"), folder(), preloaded(NO_DIRECTORY_SYNC)
    share.mkdir()
    member.start()
    run(ORLOPCTL, f"--endpoints={member.url}", "snapshot", "save", share / "snapshot", env=env)
    run(ORLOPUTL, "backup", "keygen", share / "key", env=env)
    member.put("k", "v")
    member.stop()
    run(ORLOPUTL, "export", "--data-dir", member.data_dir, share / "export", env=env | {"TMPDIR": scratch})
    expect_equal(run(ORLOPCTL, "get", "k", "--snapshot", share / "export"), "k\nv\n", "the exported key")
    expect_equal((sorted(os.listdir(share)), os.listdir(scratch)), (["export", "key", "snapshot"], []), "the files")
