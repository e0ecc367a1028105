"""Values of the size of Kubernetes objects: the space at rest, lists on a warm and on a cold cache, and puts from etcd's own tool."""
import ctypes
import os
import sys

from cold import forget
from report import beside_etcd, comparison, medians
from servers import Run, Server, say
from sizes import await_read_ahead, await_rest, both, disk_bytes, etcdctl

VALUE_BYTES, SPAN, COLD_LISTS, HOT_KEYS = 4000, 500, 10, 5000
DATABASES = {"etcd": "data/member/snap", "orlop": "data/member/kv"}
TOOL_PUT = ["put", "--key-size", "48", "--val-size", "10240", "--sequential-keys", "--key-space-size", "1000000000"]
SYS_PROCESS_MADVISE, MADV_PAGEOUT = 440, 21
MIB = 1 << 20


def page_out(pid: int, start: int, end: int) -> None:
    pidfd = os.pidfd_open(pid)
    while start < end:  # one call covers 2 GiB at most
        iovec = (ctypes.c_size_t * 2)(start, min(end - start, 1 << 30))
        done = ctypes.CDLL(None, use_errno=True).syscall(SYS_PROCESS_MADVISE, pidfd, iovec, ctypes.c_size_t(1), MADV_PAGEOUT, 0)
        if done <= 0:
            sys.exit(f"bench: cannot evict mapped files: process_madvise: {os.strerror(ctypes.get_errno())}; run the benchmark as root")
        start += done
    os.close(pidfd)


def evict(s: Server) -> None:
    """Removes the server's files from the page cache. Mapped pages, such as etcd's, have to be paged out first."""
    with open(f"/proc/{s.pid}/maps") as f:
        mapped = [line.split()[0].split("-") for line in f if os.path.realpath(s.directory) in line]
    for start, end in mapped:
        page_out(s.pid, int(start, 16), int(end, 16))
    forget(s.directory)


def at_rest(s: Server, keys: int) -> dict[str, float]:
    """The restart flushes what is still in memory, and empties the server's own caches."""
    s.load(f"fill --scatter --varied --conns 10 --clients 100 --keys {keys} --value {VALUE_BYTES}", 0)
    etcdctl(s, "compact", "--physical", str(s.revision()))
    await_rest(s)
    s.stop()
    s.start()
    await_read_ahead(s)
    await_rest(s)
    return {"database after compaction (MiB)": disk_bytes(os.path.join(s.directory, DATABASES[s.kind])) / MIB,
            "data directory (MiB)": disk_bytes(s.directory) / MIB}


def warm_lists(s: Server, name: str, keys: int, seconds: float) -> dict[str, dict[str, float]]:
    lists = f"list --span {SPAN} --keys {keys}"
    return {f"list of {SPAN}, {name}, 1 client": s.load(f"{lists} --seed 2", seconds),
            f"list of {SPAN}, {name}, 10 clients": s.load(f"{lists} --conns 10 --clients 10 --seed 3", seconds)}


def one_round(kind: str, seconds: float, keys: int) -> tuple[dict[str, float], dict[str, dict[str, float]]]:
    """Sizes, and the results of the loads."""
    lists = f"list --span {SPAN} --keys {keys}"
    with Run(kind) as s:
        sizes = at_rest(s, keys)
        evict(s)
        read = s.io_bytes("read_bytes")
        loads = {f"list of {SPAN}, cold cache, 1 client": s.load(f"{lists} --total {COLD_LISTS}", 0)}
        sizes["read from disk per cold list (MiB)"] = (s.io_bytes("read_bytes") - read) / COLD_LISTS / MIB
        s.load("pages", 0)
        loads |= warm_lists(s, "page cache", keys, seconds / 2)
        s.load(f"list --span {SPAN} --keys {HOT_KEYS} --total {HOT_KEYS // 10}", 0)
        loads |= warm_lists(s, "warm cache", HOT_KEYS, seconds / 2)
    os.sync()
    with Run(kind) as s:
        loads["put of 10 KiB, 100 clients, etcd's `benchmark` tool"] = s.benchmark_tool(100, 10, keys // 5, TOOL_PUT)
    os.sync()
    say(f"  {kind}: {sizes}, {loads}")
    return sizes, loads


def objects(rounds: int, seconds: float, keys: int) -> list[str]:
    sizes: dict[str, list[dict[str, float]]] = {}
    loads: dict[str, dict[str, list[dict[str, float]]]] = {}
    for n in range(rounds):
        for kind in both(n):
            mib, results = one_round(kind, seconds, keys)
            sizes.setdefault(kind, []).append(mib)
            for name, result in results.items():
                loads.setdefault(name, {}).setdefault(kind, []).append(result)
    rates = {name: {kind: medians(pair[kind], ("per_second", "p50_us", "cpu_us")) for kind in both(0)} for name, pair in loads.items()}
    return [*beside_etcd(sizes), "", *comparison(rates), "",
            f"The database has {keys * VALUE_BYTES / MIB:.0f} MiB in values of {VALUE_BYTES} bytes that do not compress,"
            " each written once and not in key order."
            " Cold lists follow a restart and the eviction of the server's files from the page cache."
            f" Page cache: lists all over the database. Warm cache: lists among {HOT_KEYS:,} keys, which fit orlop's own cache."
            " The puts of 10 KiB go to an empty server."]
