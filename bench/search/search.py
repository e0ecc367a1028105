"""Looks for requests that cost orlop more than etcd. stores.py and scenarios.py draw them, and pair.py measures them."""
import argparse
import contextlib
import itertools
import os
import random
import signal
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from lib.report import figure, table
from lib.servers import BUILD, Server, say
from search import floods
from search.pair import Cost, Pair, loaded
from search.scenarios import KINDS, NAMED, Effect, Scenario, draw_scenarios, scenario_of

SCENARIOS, FLOODS, PER_STORE, WORST_ROWS, NAMED_KIND = 300, 16, 25, 15, "named"
MEASUREMENTS = 3  # of a scenario that is repeated
ENOUGH_S, AGAIN_S, PROFILE_S = 0.1, 0.25, 3  # of CPU time: for a first measurement, a further one, and a profile


@dataclass
class Row:
    scenario: Scenario
    costs: list[tuple[Cost, Cost]]  # of etcd and of orlop, for each measurement

    @property
    def text(self) -> str:
        work = self.scenario.work
        return (work.text + f", {work.clients} clients" * (work.clients > 1) + ", just restarted" * self.scenario.restarted
                + ", and etcd's defragmentation" * self.scenario.defragments_etcd)

    @property
    def fault(self) -> str:
        for etcd, orlop in self.costs:
            if etcd.error or orlop.error:
                return f"etcd: {etcd.error or 'no error'}; orlop: {orlop.error or 'no error'}"
            for theirs, ours in zip(etcd.amounts, orlop.amounts, strict=True):
                if theirs != ours:
                    return f"etcd answered {theirs}, orlop {ours}"
        return ""

    def ratios(self) -> list[float]:
        return [orlop.cpu_s / etcd.cpu_s for etcd, orlop in self.costs]

    def cpu_ratio(self) -> float:
        return statistics.median_low(self.ratios())

    def time_ratio(self) -> float:
        return statistics.median(orlop.seconds / etcd.seconds for etcd, orlop in self.costs)

    def cpu_ms(self, side: int) -> float:
        """Of one round, in the measurement with the median ratio."""
        cost = self.costs[self.ratios().index(self.cpu_ratio())][side]
        return 1000 * cost.cpu_s / cost.rounds

    def put_ms(self, side: int) -> float:
        """The slowest concurrent put."""
        return statistics.median(1000 * max(pair[side].probes, default=0) for pair in self.costs)

    def __str__(self) -> str:
        if self.fault:
            return f"  FAULT {self.scenario.id}: {self.text}: {self.fault}"
        return (f"  {self.cpu_ratio():6.2f}x CPU ({figure(self.cpu_ms(1))} / {figure(self.cpu_ms(0))} ms) {self.time_ratio():.2f}x time,"
                f" put {self.put_ms(1):.0f} / {self.put_ms(0):.0f} ms  {self.scenario.id}: {self.text}")


def measured(pair: Pair, scenario: Scenario, repeat_above: float) -> Row:
    row = Row(scenario, [pair.measure(scenario, ENOUGH_S)])
    while scenario.work.effect < Effect.DELETES and len(row.costs) < MEASUREMENTS and not row.fault and row.ratios()[0] > repeat_above:
        row.costs.append(pair.measure(scenario, AGAIN_S, len(row.costs)))
    say(str(row))
    return row


def run_store(scenarios: Sequence[Scenario], repeat_above: float) -> list[Row]:
    """The scenarios share a store. Those that changed it for good are repeated on a new one, where no earlier writes leave work behind."""
    store = scenarios[0].store
    say(f"store: {store}")
    with loaded(store) as pair:
        rows = [measured(pair, s, repeat_above) for s in sorted(scenarios, key=lambda s: (s.work.effect, s.restarted))]
    destructive = [row for row in rows if row.scenario.work.effect >= Effect.DELETES]
    is_repeated = any(not row.fault and row.cpu_ratio() > repeat_above for row in destructive)
    for _ in range(MEASUREMENTS - 1 if is_repeated else 0):
        with loaded(store) as pair:
            for row in destructive:
                row.costs.append(pair.measure(row.scenario, AGAIN_S))
                say(f"{row} ({len(row.costs)} measurements)")
    return rows


def run_all(scenarios: Sequence[Scenario], repeat_above: float = 1) -> list[Row]:
    """With `repeat_above` 0, every scenario is repeated."""
    groups = itertools.groupby(scenarios, lambda s: (s.store, s.defragments_etcd))
    return [row for _, group in groups for row in run_store(list(group), repeat_above)]


def worst(rows: Sequence[Row], title: str, key: Callable[[Row], float], count: int) -> list[str]:
    header = [title, "request", "CPU, orlop / etcd", "each measurement", "etcd CPU (ms)", "orlop CPU (ms)", "time, orlop / etcd",
              "etcd slowest put (ms)", "orlop slowest put (ms)"]
    return [*table(header, ([r.scenario.id, r.text, r.cpu_ratio(), " ".join(f"{x:.2f}" for x in r.ratios()), r.cpu_ms(0), r.cpu_ms(1),
                             r.time_ratio(), r.put_ms(0), r.put_ms(1)] for r in sorted(rows, key=key, reverse=True)[:count])), ""]


def require_sound(rows: Sequence[Row]) -> None:
    for row in rows:
        if row.fault:
            raise SystemExit(f"bench: {row.scenario.id}: {row.fault}")


def verdict(rows: Sequence[Row]) -> str:
    good = [row for row in rows if not row.fault]
    lost = sum(min(row.ratios()) > 1 for row in good)
    median = statistics.median([row.cpu_ratio() for row in good] or [0])
    return (f"{lost} of {len(rows)} scenarios cost orlop more CPU than etcd in every measurement, and {len(rows) - len(good)} failed"
            f" or gave different amounts of data. The median ratio of CPU time is {median:.2f}.")


def report(rows: Sequence[Row]) -> list[str]:
    good = [row for row in rows if not row.fault]
    return [*worst(good, "worst by CPU", Row.cpu_ratio, max(WORST_ROWS, sum(row.cpu_ratio() > 1 for row in good))),
            *worst(good, "worst by time", Row.time_ratio, WORST_ROWS // 3),
            *worst(good, "worst by the delay of a put", lambda row: row.put_ms(1) - row.put_ms(0), WORST_ROWS // 3),
            *(str(row) for row in rows if row.fault), verdict(rows), "Repeat a scenario with `./dev bench search --id ID`."]


@contextlib.contextmanager
def recording(server: Server, file: str) -> Iterator[None]:
    with subprocess.Popen(["perf", "record", "--quiet", "-F", "2000", "-e", "cpu-clock", "-g", "-o", file, "-p", str(server.pid)]) as perf:
        time.sleep(1)  # perf has to attach
        try:
            yield
        finally:
            perf.send_signal(signal.SIGINT)


def profile(scenario: Scenario) -> list[str]:
    file = os.path.join(BUILD, f"perf-{scenario.id}.data")
    say(f"store: {scenario.store}")
    with loaded(scenario.store) as pair:
        row = Row(scenario, [pair.measure(scenario, PROFILE_S, during=lambda server: recording(server, file))])
    text = subprocess.run(["perf", "report", "-i", file, "--stdio", "--no-children", "-g", "none", "--sort", "dso,symbol"],
                          capture_output=True, text=True, check=True).stdout
    functions = [line[:140].rstrip() for line in text.splitlines() if line and not line.startswith("#")]
    return [str(row), *functions[:30], f"The profile is {file}."]


def chosen(seed: int, count: int, kinds: Sequence[str]) -> list[Scenario]:
    """The stores have the seeds 1000 * `seed` and up, so that no two searches share one."""
    found: list[Scenario] = []
    drawn_kinds, stores = [kind for kind in kinds if kind != NAMED_KIND], itertools.count(1000 * seed)
    while drawn_kinds and len(found) < count:
        found += draw_scenarios(next(stores), drawn_kinds, min(PER_STORE, count - len(found)))
    return [*(NAMED.values() if NAMED_KIND in kinds else ()), *found]


def kinds_of(text: str) -> list[str]:
    if unknown := set(text.split(",")) - {*KINDS, NAMED_KIND}:
        raise argparse.ArgumentTypeError(f"no such kind: {', '.join(unknown)}; the kinds are {', '.join((NAMED_KIND, *KINDS))}")
    return text.split(",")


def scenarios_of(text: str) -> list[Scenario]:
    try:
        return [scenario_of(name) for name in text.split(",")]
    except ValueError as error:
        raise argparse.ArgumentTypeError(f"no such scenario ({error}); an ID is SEED-KIND-NUMBER or one of {', '.join(NAMED)}") from None


def add_options(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group("search")
    group.add_argument("--seed", type=int, default=random.randrange(1, 10000), help="by default a random one")
    group.add_argument("--scenarios", type=int, help=f"how many to draw; by default {SCENARIOS}; 0: only floods")
    group.add_argument("--floods", type=int, default=FLOODS, help="how many floods to run beside a quiet client; the first four are fixed")
    group.add_argument("--kinds", type=kinds_of, default=[NAMED_KIND, *KINDS], help=f"some of {', '.join((NAMED_KIND, *KINDS))}")
    group.add_argument("--id", type=scenarios_of, help="only these scenarios, separated by commas")
    group.add_argument("--perf", action="store_true", help="with --id: profile orlop with `perf record`")


def search(o: argparse.Namespace) -> list[str]:
    if o.perf:
        if not o.id:
            raise SystemExit("bench: --perf needs --id, the scenario to profile")
        return [line for scenario in o.id for line in profile(scenario)]
    if o.id:
        return report(run_all(o.id))
    say(f"seed {o.seed}")
    costs = [] if o.scenarios == 0 else [*report(run_all(chosen(o.seed, o.scenarios or SCENARIOS, o.kinds))), ""]
    return [*costs, *(floods.run(floods.chosen(o.seed, o.floods)) if o.floods > 0 else [])]
