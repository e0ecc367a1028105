"""The static program beside the usual one and etcd: how large, how soon ready, how much memory, and what its own RocksDB brings."""
import os
import statistics
import time

from servers import PROGRAMS, Run, median, say
from sizes import disk_bytes

STARTS = 3  # in each round
LOADS = {"put, 1 client": "put --conns 1 --clients 1", "get, 100 clients": "get --conns 10 --clients 100",
         "list of 1000 keys": "list --conns 10 --clients 10", "put, 100 clients": "put --uniform --conns 10 --clients 100"}


def one_round(kind: str, seconds: float) -> dict[str, float]:
    ready = []
    for _ in range(STARTS):
        with Run(kind) as s:
            ready.append(s.ready_ms)
    with Run(kind) as s:
        time.sleep(1)
        found = {"binary size (MiB)": os.path.getsize(PROGRAMS[kind]) / (1 << 20), "time until ready (ms)": statistics.median(ready), "idle memory (MiB)": s.rss_kib() / 1024}
        s.load("fill --keys 1", 0)
        time.sleep(2)  # what is set aside on the disk is made a second after the start
        found["on disk with one key (MiB)"] = disk_bytes(s.directory) / (1 << 20)
        s.load("fill --conns 10 --clients 1000 --keys 100000", 0)
        return found | {f"CPU per {name} (µs)": s.load(arguments, seconds)["cpu_us"] for name, arguments in LOADS.items()}


def small(rounds: int, seconds: float) -> list[str]:
    if not os.path.exists(PROGRAMS["static"]):
        return ["Not run: `./dev build static` comes first."]
    found = {"etcd": [], "orlop": [], "static": []}
    for n in range(rounds):
        for kind in list(found)[::1 if n % 2 == 0 else -1]:
            found[kind].append(one_round(kind, seconds))
            say(f"  {kind}: {found[kind][-1]}")
    rows = ["| measure | etcd | orlop, dynamically linked | orlop, static | static / dynamic |", "| --- | --- | --- | --- | --- |"]
    for name in found["etcd"][0]:
        etcd, usual, static = (median(results, name) for results in found.values())
        rows.append(f"| {name} | {etcd:,.1f} | {usual:,.1f} | {static:,.1f} | {static / usual:.2f}x |")
    return rows
