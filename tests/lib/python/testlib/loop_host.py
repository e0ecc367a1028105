"""A host with systemd whose /etc, /var and /usr/local are on ext4, on a loop device. It needs root.

The device's file has only what the file system has written out, so a copy of that file is the disk after a power cut.
Only files that the test has made are copied and mounted, and no file system is shut down.
"""
import contextlib
import ctypes
import os
import select
import shutil
import socket
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from subprocess import Popen

from .images import copy_disk, new_orlop_image
from .lan import Network
from .programs import preloaded, run
from .runner import at_end, fixture, folder
from .systemd_host import SystemdHost
from .wait import PATIENCE, until

PARTS = ("etc", "var", "usr/local")
OPTIONS = "loop,noauto_da_alloc,commit=3600,noinit_itable,noatime"  # ext4 writes nothing earlier than it must
_CLONE_NEWNS = 0x20000
# After each sync, a program sends its name to the test, and waits until the connection closes.
REPORT_SYNCS = """
#define _GNU_SOURCE
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

static int report(int result)
{
    const struct sockaddr_un address = {AF_UNIX, "/opt/syncs"};
    const int error = errno, s = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const char *name = program_invocation_short_name;
    char byte;

    if (connect(s, (const struct sockaddr *)&address, sizeof address) == 0 && send(s, name, strlen(name), MSG_NOSIGNAL) > 0)
        while (read(s, &byte, 1) < 0 && errno == EINTR)
            ;
    close(s);
    errno = error;
    return result;
}
int fsync(int fd) { return report(syscall(SYS_fsync, fd)); }
int fdatasync(int fd) { return report(syscall(SYS_fdatasync, fd)); }
"""


def tmpfs(options: str = "defaults") -> Path:
    """The test gets a mount namespace of its own, so that no mount outlives it."""
    if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWNS) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    path = folder()
    run("mount", "--make-rprivate", "/")
    run("mount", "-t", "tmpfs", "-o", options, "memory", path)
    at_end(run, "umount", "--lazy", path)
    return Path(path)


@fixture
def _memory() -> Path:
    """For the images."""
    return tmpfs()


@fixture
def _system() -> Path:
    """Static programs would not load the library."""
    root = new_orlop_image(static=False)
    run("strip", *(root / "opt/orlop").iterdir())
    shutil.copy(preloaded(REPORT_SYNCS)["LD_PRELOAD"], root / "opt/syncs.so")
    (root / "etc/ld.so.preload").write_text("/opt/syncs.so\n")
    for unused in "var/lib/dpkg", "var/cache/debconf", "var/log/journal":
        shutil.rmtree(root / unused, ignore_errors=True)
    return root


def new_image_path() -> Path:
    return Path(tempfile.mkdtemp(dir=_memory()), "image")


class LoopHost(SystemdHost):
    def __init__(self, network: Network, name: str) -> None:
        image, self._mount_point, self.root = new_image_path(), Path(folder()), copy_disk(_system())
        run("cp", "-a", "--link", *(self.root / part for part in PARTS), self._mount_point)
        run("mkfs.ext4", "-q", "-N", "8192", "-J", "size=8", "-O", "^resize_inode", "-d", self._mount_point, image, "2G")
        self._mount(image)
        at_end(self._unmount)
        super().__init__(network, name, disk=self.root)

    def _mount(self, image: Path) -> None:
        run("mount", "-o", OPTIONS, image, self._mount_point)
        device = self._mount_point.stat().st_dev
        self._image, self._device = image, Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}")
        for part in PARTS:
            run("mount", "--bind", self._mount_point / Path(part).name, self.root / part)

    def _unmount(self) -> None:
        run("umount", "--lazy", *(self.root / part for part in PARTS), self._mount_point)
        self._image.unlink()

    def sync(self) -> None:
        run("sync", "--file-system", self._mount_point)

    def _writes(self) -> tuple[int, int]:
        """The sectors that the device has written, and its requests in flight."""
        counters = (self._device / "stat").read_text().split()
        return int(counters[6]), int(counters[8])

    def disk_after_cut(self) -> Path:
        """What a power cut at this moment would leave. The host keeps running."""
        copy = new_image_path()

        def copies_one_moment() -> bool:
            sectors, _ = self._writes()
            run("cp", "--sparse=always", self._image, copy)
            return self._writes() == (sectors, 0)
        until(copies_one_moment, "an idle disk")
        return copy

    def insert(self, image: Path) -> None:
        """Switches the host off, and replaces its disk. That uses the image up."""
        self.power_off()
        self._unmount()
        self._mount(image)


def run_in_steps(hosts: Sequence[LoopHost], script: str, step: Callable[[str], None]) -> Popen[str]:
    """Runs the script on the last host to its end. Each program that syncs on any host waits while `step` gets its name."""
    with contextlib.ExitStack() as stack:
        listeners = []
        for host in hosts:
            path = host.root / "opt/syncs"
            listeners.append(stack.enter_context(socket.create_server(str(path), family=socket.AF_UNIX)))
            stack.callback(path.unlink)
            path.chmod(0o777)
        process = hosts[-1].spawn(script)

        def has_ended() -> bool:
            for listener in select.select(listeners, [], [], 0.1)[0]:
                with listener.accept()[0] as caller:
                    step(caller.recv(100).decode())
            return process.poll() is not None
        until(has_ended, f"`{script}` to end", 3 * PATIENCE, poll_seconds=0)
        return process
