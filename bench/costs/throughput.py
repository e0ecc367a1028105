"""One member under as many small requests as it serves."""
import statistics
import subprocess
from typing import Any

from lib.latency import repeated
from lib.report import beside_etcd
from lib.servers import PROGRAMS, Run, Server, await_rest

# The operations, the request whose latency is measured, and loadgen's arguments.
LOADS = {
    "1 writer": ("puts", "put", "put --first 1000000000"),
    "100 writers": ("puts", "put", "put --conns 10 --clients 100 --first 2000000000"),
    "1 reader": ("gets", "get", "get"),
    "100 readers": ("gets", "get", "get --conns 10 --clients 100"),
    "1,000 watchers of one key": ("events", "put", "watch --conns 4 --clients 1000"),
}


def measure_load(s: Server, arguments: str, seconds: float) -> dict[str, float]:
    def once() -> dict[str, Any]:
        results.append(s.load(arguments, seconds))
        return results[-1]

    results: list[dict[str, Any]] = []
    await_rest(s)
    return repeated(once) | {"cpu_us": statistics.mean(result["cpu_us"] for result in results)}


def measure(kind: str, seconds: float) -> dict[str, float]:
    figures: dict[str, float] = {}
    with Run(kind) as s:
        s.load("fill --conns 10 --clients 1000 --keys 100000", 0)
        for name, (operations, request, arguments) in LOADS.items():
            r = measure_load(s, arguments, seconds)
            figures |= {f"{name}: {operations}/s": r["per_second"], f"{name}: p99 of a {request} (ms)": r["p99_ms"]}
            if name == "1 writer":
                figures[f"{name}: the server's CPU time per put (µs)"] = r["cpu_us"]
    return figures


def throughput(rounds: int, seconds: float) -> list[str]:
    t4_version = subprocess.check_output([PROGRAMS["T4"], "version", "--short"], text=True).strip().removeprefix("v")
    return beside_etcd("load", lambda kind: measure(kind, seconds), rounds, {"T4": f"T4 {t4_version}"})
