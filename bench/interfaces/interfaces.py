"""Draws the cases of each row of rows.py, measures them beside their peers, and reports the worst."""
import argparse
import contextlib
import itertools
import math
import random
import re
import statistics
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from interfaces.data import VALUE_BYTES, Data
from interfaces.meter import Cost, sync_counters
from interfaces.rows import GOALS, MOST, ROWS, Row
from interfaces.sides import FILL_KEYS, Command, Measure
from interfaces.store import Store
from lib.report import figure, ratio, table
from lib.servers import say, scratch

THREADS_MAX, STORE_BYTES_MAX, DENSE_BELOW = 8, 24 << 20, 1000
ENOUGH_CPU_US, ENOUGH_S = 60_000, 0.3  # for both sides together; calls are added until a measurement has either
GOAL_EFFORT = 10  # times as much: a single long call of Go does or does not include a garbage collection
LOSS, LOSS_ROWS, REPEAT_BELOW_US = 1.2, 12, 500_000


@dataclass(eq=False)
class Case:
    row: Row
    data: Data
    size: int
    threads: int = 1
    goal: float = 0
    costs: list[tuple[Cost, Cost]] = field(default_factory=list)  # ours and the peer's, for each measurement

    @property
    def input(self) -> str:
        return f"{self.size:,} × {self.data.value_bytes:,} B, {self.data.kind}" + f", {self.threads} threads" * (self.threads > 1)

    def median(self) -> tuple[Cost, Cost]:
        return sorted(self.costs, key=lambda pair: pair[0].cpu_us / pair[1].cpu_us)[(len(self.costs) - 1) // 2]

    def ratio(self) -> float:
        ours, peer = self.median()
        return ours.cpu_us / peer.cpu_us

    def cells(self) -> list[float | str]:
        ours, peer = (cost.figures() for cost in self.median())
        return [self.row.name, self.input, self.row.peer.name, ratio(self.ratio(), 1),
                *(f"{figure(ours[name])} / {figure(peer[name])}" for name in ours)]


# --- drawing ----------------------------------------------------------------------------------------------------------------------------

def log_uniform(rng: random.Random, low: float, high: float) -> int:
    return round(math.exp(rng.uniform(math.log(low), math.log(high))))


def largest_data(seed: int, kind: str, keys: int | None) -> Data:
    rng = random.Random(f"{seed} {kind}")
    value_bytes = log_uniform(rng, *VALUE_BYTES[kind])
    most = min(MOST // 2 if kind == "folders" else MOST, STORE_BYTES_MAX // value_bytes)
    size = keys or log_uniform(rng, most / math.sqrt(10), most)
    return Data(kind, value_bytes, size - size % FILL_KEYS or size)


def drawn_cases(row: Row, seed: int, keys: int | None) -> list[Case]:
    """A command has a store of each size, two for each power of ten. The others take a part of the largest, and more small sizes."""
    rng = random.Random(f"{seed} {row.name}")
    data, threads = largest_data(seed, rng.choice(row.kinds), keys), log_uniform(rng, 1, THREADS_MAX)
    is_command, steps = isinstance(row.ours, Command), [round(data.size / 10 ** (n / 4)) for n in range(21)]
    sizes = {1} | {size for n, size in enumerate(steps) if 0 < size <= row.most and (n % 2 == 0 or not is_command and size < DENSE_BELOW)}
    return [Case(row, replace(data, size=size), size) if is_command else Case(row, data, size, threads) for size in sorted(sizes)]


# --- measuring --------------------------------------------------------------------------------------------------------------------------

def measure(case: Case, ours: Measure, peer: Measure) -> tuple[Cost, Cost]:
    calls = case.threads
    while True:
        costs = ours(case.size, case.threads, calls), peer(case.size, case.threads, calls)
        if any(cost.items != calls * case.size for cost in costs) or costs[0].checksum != costs[1].checksum:
            raise SystemExit(f"bench: {case.row.name}, {case.input}: both sides must have {calls * case.size} items and one checksum,"
                             f" but they have {costs[0]} and {costs[1]}")
        progress = max(sum(cost.cpu_us for cost in costs) / ENOUGH_CPU_US, sum(cost.seconds for cost in costs) / ENOUGH_S)
        progress /= GOAL_EFFORT if case.goal else 1
        if progress >= 1 or calls >= case.row.ours.calls_max:
            return costs
        calls = math.ceil(min(1.5 * calls / progress, 100 * calls, case.row.ours.calls_max) / case.threads) * case.threads


def needs_rounds(case: Case) -> bool:
    """The worst of many short measurements would mostly be noise."""
    return bool(case.goal) or case.ratio() > LOSS and sum(cost.cpu_us for cost in case.costs[-1]) < REPEAT_BELOW_US


def measure_all(cases: Sequence[Case], rounds: int) -> None:
    """Those with the same data share a store, whose writes come last."""
    order = sorted(cases, key=lambda case: (case.data, case.row.writes, list(ROWS).index(case.row.name), case.size))
    for data, of_store in itertools.groupby(order, lambda case: case.data):
        with scratch() as folder, contextlib.ExitStack() as servers:
            store = Store(data, folder, servers)
            for row, of_row in itertools.groupby(of_store, lambda case: case.row):
                with row.ours.opened(store, row.writes) as ours, row.peer.opened(store, row.writes) as peer:
                    for case in of_row:
                        case.costs.append(measure(case, ours, peer))
                        while len(case.costs) < rounds and needs_rounds(case):
                            case.costs.append(measure(case, ours, peer))
                        say("  " + " | ".join(map(figure, case.cells())))


def steep_growth(cases: Sequence[Case], run: int) -> Iterator[tuple[Case, Case, str]]:
    """The pairs of sizes between which one of our costs grew too fast in that run. Less than one request or fsync counts as one."""
    for _, of_row in itertools.groupby(cases, lambda case: case.row):
        for (i, small), (j, large) in itertools.combinations(enumerate(of_row), 2):
            factor = large.size / small.size
            if limit := 1.5 if 8 <= factor <= 12.5 else 2 if j == i + 1 else 0:
                before, after = small.costs[run][0].figures(), large.costs[run][0].figures()
                for name in before:
                    if after[name] > limit * factor * max(before[name], 1 if name in ("requests", "fsyncs") else 0):
                        yield small, large, name


# --- reporting --------------------------------------------------------------------------------------------------------------------------

def worst_of_each_row(cases: Sequence[Case]) -> list[Case]:
    worst = (max(of_row, key=Case.ratio) for _, of_row in itertools.groupby(cases, lambda case: case.row))
    return sorted(worst, key=Case.ratio, reverse=True)


def section(header: Sequence[str], rows: Sequence[Sequence[float | str]]) -> list[str]:
    return ["", *table(header, rows)] if rows else []


def report(goals: Sequence[Case], drawn: Sequence[Case]) -> list[str]:
    header = ["input", "peer", "CPU, ours / peer", *(f"{name}, ours / peer" for name in Cost(1).figures())]
    repeated = set(steep_growth(drawn, -1))
    growth = [[small.row.name, name, *(f"{figure(case.costs[-1][0].figures()[name])} at {case.input}" for case in (small, large))]
              for small, large, name in steep_growth(drawn, 0) if (small, large, name) in repeated]
    return [*section(["each row at its worst size", *header], [case.cells() for case in worst_of_each_row(drawn)]),
            *section(["rows with a goal", *header, "goal"],
                     [[*case.cells(), f"{case.goal}x" + ", MISSED" * (case.ratio() > case.goal)] for case in goals]),
            *section(["FLAGGED: grew too fast in two runs", "cost", "from", "to"], growth)]


def headline_and_losses(cases: Sequence[Case]) -> list[str]:
    def headline(interface: str) -> list[str]:
        found = [case for case in cases if case.row.interface == interface]
        peers = dict.fromkeys(case.row.peer.name.split()[0] for case in found)
        return [interface, f"median of {len(found)}", ", ".join(peers), ratio(statistics.median(map(Case.ratio, found)), 1)]

    worst = worst_of_each_row(cases)
    lost = [case for case in worst if case.ratio() > LOSS]
    return table([f"{len(worst)} rows, of which {len(lost)} cost over {LOSS} times their peer at some size", "input", "peer",
                  "CPU time, ours / peer"],
                 [*map(headline, dict.fromkeys(case.row.interface for case in cases)), *(case.cells()[:4] for case in lost[:LOSS_ROWS])])


def add_options(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group("interfaces, which also takes --seed")
    group.add_argument("--rows", type=re.compile, default="", help="only the rows whose names match this regular expression, as ^Go")
    group.add_argument("--goals", action="store_true", help="only the rows with a goal, at their fixed sizes")
    group.add_argument("--keys", type=int, help="the largest size, in place of a drawn one; leaves out the goals")


def interfaces(o: argparse.Namespace) -> list[str]:
    rows = [row for row in ROWS.values() if o.rows.search(row.name)]
    goals = [] if o.keys else [Case(ROWS[name], data, size, threads, goal)
                               for name, data, size, goal, threads in GOALS if ROWS[name] in rows]
    drawn = [] if o.goals else [case for row in rows for case in drawn_cases(row, o.seed, o.keys)]
    if not goals + drawn:
        raise SystemExit("\n  ".join(["bench: no row is selected. The rows are:", *ROWS]))
    began = time.monotonic()
    sync_counters()
    say(f"seed {o.seed}. Each line has the row, its input, the peer, the ratio of CPU time, and {', '.join(Cost(1).figures())} of both.")
    measure_all(goals + drawn, o.rounds)
    measure_all(list({case for small, large, _ in steep_growth(drawn, 0) for case in (small, large)}), o.rounds)
    say("\n".join([*report(goals, drawn), "", f"It took {time.monotonic() - began:.0f} s."]))
    return headline_and_losses(drawn or goals)
