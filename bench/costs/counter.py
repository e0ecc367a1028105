"""add() on one counter of an embedded store, beside SQLite's UPDATE. Both sync every write."""
import subprocess

from lib.report import table
from lib.servers import BUILD, median, scratch

LOADS = {"sqlite": "SQLite, one connection", "threads": "orlop, one client", "clients": "orlop, 64 clients"}
FIGURES = "CPU µs per add", "log entries per add", "longest add, ms"
ADDS = 50  # by each thread


def measure(load: str) -> dict[str, float]:
    with scratch() as folder:
        printed = subprocess.check_output([f"{BUILD}/bench/counter_loads", load, str(ADDS)], cwd=folder)
    return dict(zip(FIGURES, map(float, printed.split()), strict=True))


def counter(rounds: int) -> list[str]:
    runs = [{load: measure(load) for load in LOADS} for _ in range(rounds)]
    return table(["64 threads on one counter", *FIGURES],
                 ([title, *(median([run[load] for run in runs], name) or "-" for name in FIGURES)] for load, title in LOADS.items()))
