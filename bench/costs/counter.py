"""add() on one counter of an embedded store, beside SQLite's UPDATE and beside a loop of compare-and-swap. All sync every write."""
import subprocess
from typing import NamedTuple

from lib.report import ratio, table
from lib.servers import BUILD, median, scratch

RATE, CPU, ENTRIES, LONGEST = FIGURES = "adds per second", "CPU µs per add", "log entries per add", "longest add, ms"
SECONDS = 5


class Load(NamedTuple):
    way: str
    threads: int
    clients: int
    pause_ms: int = 0  # of every thread but the first


def measure(load: Load) -> dict[str, float]:
    with scratch() as folder:
        printed = subprocess.check_output([f"{BUILD}/bench/counter_loads", *map(str, (*load, SECONDS))], cwd=folder)
    return dict(zip(FIGURES, map(float, printed.split()), strict=True))


def medians(rounds: int, *loads: Load) -> list[dict[str, float]]:
    """The loads take turns."""
    runs = [[measure(load) for load in loads] for _ in range(rounds)]
    return [{name: median(list(results), name) for name in FIGURES} for results in zip(*runs, strict=True)]


def beside_sqlite(rounds: int) -> list[str]:
    results = medians(rounds, Load("sqlite", 64, 1), Load("add", 64, 1))
    return table(["64 threads on one counter", *FIGURES],
                 ([title, *(result[name] or "-" for name in FIGURES)]
                  for title, result in zip(("SQLite, one connection", "orlop, one client"), results, strict=True)))


def beside_loop(rounds: int) -> list[str]:
    def row(title: str, clients: int, pause_ms: int = 0) -> list[float | str]:
        loop, add = medians(rounds, *(Load(way, clients, clients, pause_ms) for way in ("loop", "add")))
        return [title, loop[RATE], add[RATE], ratio(add[RATE], loop[RATE]), loop[LONGEST], add[LONGEST]]

    return table(["clients", "loop, per second", "add, per second", "add / loop", "longest loop, ms", LONGEST],
                 [*(row(str(clients), clients) for clients in (2, 4, 16, 64)), row("1, beside 3 that pause for 100 ms", 4, 100)])


def counter(rounds: int) -> list[str]:
    return [*beside_sqlite(rounds), "", *beside_loop(rounds)]
