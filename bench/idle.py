"""Servers under the load of an idle k3s cluster, where wake-ups and the wear of an SD card count."""
import contextlib
import glob
import re
import time
from concurrent.futures import ThreadPoolExecutor

from device import Device, own_device
from report import beside_etcd
from servers import Server, Trio, say
from sizes import KUBE_LOAD, both

NODES = 20  # kube_load then writes 2.8 times a second, mostly leases
WARM_UP_S, SECONDS_MIN = 3, 10
DAY_S = 86400


def wake_ups(s: Server) -> int:
    """The number of times that a thread went to sleep."""
    count = 0
    for path in glob.glob(f"/proc/{s.pid}/task/*/status"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(path) as f:
            count += sum(map(int, re.findall(r"^voluntary_ctxt_switches:\s+(\d+)", f.read(), re.MULTILINE)))
    return count


def counters(s: Server, device: Device) -> dict[str, float]:
    """Scaled so that the growth per second is the named figure."""
    return {"wake-ups per second": wake_ups(s), "CPU (% of one core)": s.cpu_us() / 1e4,
            "written per day (MiB)": device.written() * DAY_S / (1 << 20)}


def measure(kind: str, seconds: float) -> dict[str, float]:
    with contextlib.ExitStack() as stack:
        devices = [stack.enter_context(own_device()) for _ in range(3)]
        trio = stack.enter_context(Trio(kind, disks=[d.directory for d in devices]))
        trio.leader.load(f"fill --nodes {NODES}", 0, KUBE_LOAD)
        pool = stack.enter_context(ThreadPoolExecutor())
        load = pool.submit(trio.leader.load, f"run --nodes {NODES} --speed 1", WARM_UP_S + seconds + 1, KUBE_LOAD)
        time.sleep(WARM_UP_S)
        before, began = list(map(counters, trio.members, devices)), time.monotonic()
        time.sleep(seconds)
        after, took = list(map(counters, trio.members, devices)), time.monotonic() - began
        load.result()
        leader = trio.members.index(trio.leader)
        found = {f"{role}: {name}": (after[i][name] - before[i][name]) / took
                 for name in before[0] for role, i in (("leader", leader), ("follower", leader - 1))}
        found["leader: memory (MiB)"] = trio.leader.rss_kib() / 1024
        say(f"  {kind}: {found}")
        return found


def idle(rounds: int, seconds: float) -> list[str]:
    seconds = max(SECONDS_MIN, seconds)
    found: dict[str, list[dict[str, float]]] = {kind: [] for kind in both(0)}
    for _ in range(rounds):
        with ThreadPoolExecutor() as pool:  # idle clusters do not disturb each other
            for kind, figures in zip(found, pool.map(lambda kind: measure(kind, seconds), found), strict=True):
                found[kind].append(figures)
    return [*beside_etcd(found), "",
            "`bench/kube_load.c` sends about three writes a second to the leader, and keeps 50 watches open."
            " Each member has its own loop device with ext4."
            f" A wake-up is a voluntary context switch of any thread. The bytes per day are extrapolated from {seconds:g} s,"
            " so they omit rarer work, such as compactions, memtable flushes and new WAL segments."]
