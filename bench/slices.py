"""Slices of cores for single threads: what more of them bring is seen where there are few, with the load generator on the rest.

Control groups of version 1 do it, where each thread may have one of its own. Groups of ours come before everything else that runs."""
import os

PERIOD_US = 5000
WEIGHT = 262144  # the most there is


def own_group(controller: str = "cpu") -> str | None:
    """The folder of the group that we are in; None: there is none, or it is not ours to change."""
    with open("/proc/self/mounts") as f:
        mounts = [line.split() for line in f]
    with open("/proc/self/cgroup") as f:
        groups = [line.rstrip("\n").split(":", 2) for line in f]
    roots = [m[1] for m in mounts if m[2] == "cgroup" and controller in m[3].split(",")]
    paths = [path for _, controllers, path in groups if controller in controllers.split(",")]
    if not roots or not paths:
        return None
    folder = os.path.join(roots[0], paths[0].lstrip("/"))
    return folder if os.access(os.path.join(folder, "tasks"), os.W_OK) else None


def write(folder, name, value):
    with open(os.path.join(folder, name), "w") as f:
        f.write(str(value))


class Slices:
    """A group for each of `shares`: name -> part of a core, or None for as much as there is. Whoever opens them goes into "load", and so do
    the processes that he starts."""

    def __init__(self, shares):
        self.shares, self.home = shares | {"load": None}, own_group()
        self.top = os.path.join(self.home, f"orlop-bench-{os.getpid()}")

    def folder(self, name):
        return os.path.join(self.top, name)

    def __enter__(self):
        os.mkdir(self.top)
        write(self.top, "cpu.shares", WEIGHT)
        for name, share in self.shares.items():
            os.mkdir(self.folder(name))
            if share:
                write(self.folder(name), "cpu.cfs_period_us", PERIOD_US)
                write(self.folder(name), "cpu.cfs_quota_us", int(share * PERIOD_US))
        write(self.folder("load"), "cgroup.procs", os.getpid())
        return self

    def __exit__(self, *_):
        write(self.home, "cgroup.procs", os.getpid())
        for name in self.shares:
            os.rmdir(self.folder(name))
        os.rmdir(self.top)

    def give(self, task, name, core=None):
        write(self.folder(name), "tasks", task)
        if core is not None:
            os.sched_setaffinity(task, {core})
