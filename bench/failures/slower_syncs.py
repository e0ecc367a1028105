"""The load of 100,000 nodes, on a twentieth of their objects, while each sync begins to take 30 ms longer."""
import argparse
import contextlib
from pathlib import Path

from costs.released import LAST_RELEASE
from lib.report import table
from lib.servers import median, scratch
from sizing.scale import COLUMNS, WRITES_PER_DAY, Scale
from testlib import cleanups
from testlib.disks import disk_with_a_switch

SLOWER_SYNCS = """
#include <sys/syscall.h>
#include <unistd.h>
static int slowly(long call, int fd)
{
    if (access(SWITCH, F_OK) == 0)
        usleep(30 * 1000);
    return syscall(call, fd);
}
int fdatasync(int fd) { return slowly(SYS_fdatasync, fd); }
int fsync(int fd) { return slowly(SYS_fsync, fd); }
"""
BEFORE_S, AFTER_S = 10, 20
SERVED = "writes served (%)"
MEASURES = [SERVED, "write p50 (ms)", "write p99 (ms)", "mean sync (ms)"]


def measure(o: argparse.Namespace, server: str) -> dict[str, dict[str, float]]:
    with scratch() as directory, cleanups(), contextlib.ExitStack() as stack:
        switch, env = disk_with_a_switch(SLOWER_SYNCS)
        s = Scale(argparse.Namespace(**vars(o) | {"scale": 0.05, "rate": 1, "server": server}), directory, stack, env)
        s.fill()
        s.begin_load()
        s.go_on("the load", BEFORE_S)
        s.end_phase("before")
        Path(switch).touch()
        s.go_on("the load", AFTER_S)
        s.end_phase("30 ms slower")
    phases = {str(name): dict(zip(COLUMNS, map(float, figures), strict=True)) for name, *figures in s.rows}
    return {name: f | {SERVED: 100 * f["writes/s"] * 86400 / WRITES_PER_DAY} for name, f in phases.items()}


def slower_syncs(o: argparse.Namespace) -> list[str]:
    servers = {LAST_RELEASE: "release", "orlop": "orlop"}
    runs = [{title: measure(o, server) for title, server in servers.items()} for _ in range(o.rounds)]
    return table(["syncs", "server", *MEASURES],
                 ([phase, title, *(median([run[title][phase] for run in runs], name) for name in MEASURES)]
                  for phase in runs[0]["orlop"] for title in servers))
