"""One member under as many small requests as it serves."""
import functools

from lib.latency import repeated
from lib.report import beside_etcd
from lib.servers import Run, await_rest

# The operations, the request whose latency is measured, and loadgen's arguments.
LOADS = {
    "1 writer": ("puts", "put", "put --first 1000000000"),
    "100 writers": ("puts", "put", "put --conns 10 --clients 100 --first 2000000000"),
    "1 reader": ("gets", "get", "get"),
    "100 readers": ("gets", "get", "get --conns 10 --clients 100"),
    "1,000 watchers of one key": ("events", "put", "watch --conns 4 --clients 1000"),
}


def measure(kind: str, seconds: float) -> dict[str, float]:
    figures: dict[str, float] = {}
    with Run(kind) as s:
        s.load("fill --conns 10 --clients 1000 --keys 100000", 0)
        for name, (operations, request, arguments) in LOADS.items():
            await_rest(s)
            r = repeated(functools.partial(s.load, arguments, seconds))
            figures |= {f"{name}: {operations}/s": r["per_second"], f"{name}: p99 of a {request} (ms)": r["p99_ms"]}
    return figures


def throughput(rounds: int, seconds: float) -> list[str]:
    return beside_etcd("load", lambda kind: measure(kind, seconds), rounds)
