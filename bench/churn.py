"""The data directory of a small member with continuous backup, under a Kubernetes load."""
import contextlib
import os
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from report import table
from servers import Run, median, say, scratch
from sizes import KUBE_LOAD, disk_bytes

NODES = 400  # 13 MB of objects, and 13 MB of events once they expire as fast as they arrive
PARTS = {"data directory": "", "WAL": "member/wal", "database": "member/kv"}
SUMMARIES: dict[str, Callable[[list[float]], float]] = {"lowest": min, "median": statistics.median, "highest": max}


def mib_of_parts(data: str) -> dict[str, float]:
    while True:
        with contextlib.suppress(FileNotFoundError):  # the member has just deleted a file
            return {name: disk_bytes(os.path.join(data, path)) / (1 << 20) for name, path in PARTS.items()}


def sample(minutes: float, speed: int) -> list[dict[str, float]]:
    """The sizes every ten simulated seconds."""
    with scratch() as target, ThreadPoolExecutor() as pool, \
            Run("orlop", flags=["--backup-target", f"file://{target}", "--backup-copy-interval", f"{3600 // speed}s"]) as s:
        s.load(f"fill --nodes {NODES}", 0, KUBE_LOAD)
        load = pool.submit(s.load, f"run --nodes {NODES} --speed {speed}", minutes * 60 / speed, KUBE_LOAD)
        samples: list[dict[str, float]] = []
        while not samples or not load.done():
            time.sleep(10 / speed)
            samples.append(mib_of_parts(os.path.join(s.directory, "data")))
        say(f"  {minutes * 60 / load.result()['seconds']:.0f} times the real rate: {samples[-1]}")
        return samples


def churn(rounds: int, minutes: float, speed: int) -> list[str]:
    with ThreadPoolExecutor(rounds) as pool:  # the load is light, and the rounds are long
        last_thirds = [samples[len(samples) * 2 // 3:] for samples in pool.map(sample, [minutes] * rounds, [speed] * rounds)]
    columns = [[{name: summary([s[name] for s in samples]) for name in PARTS} for samples in last_thirds] for summary in SUMMARIES.values()]
    return [*table(["orlop, in the last third of the run", *(f"{how} (MiB)" for how in SUMMARIES)],
                   ([name, *(median(column, name) for column in columns)] for name in PARTS)), "",
            f"`bench/kube_load.c` models {NODES} nodes, which is about 25 MB of objects and events."
            f" It sends {minutes:g} minutes of load at {speed} times the real rate."
            " Compactions, the TTL of events and base backups follow that speed. The WAL and the write buffers grow with the write rate."
            " The data directory includes the reserved disk space. etcd has no continuous backup to compare with."]
