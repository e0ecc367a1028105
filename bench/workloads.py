"""The core table: one member under each basic workload, compared with etcd or with the last release."""
import contextlib
import itertools
import os
import re
import statistics
import sys
import time
from collections.abc import Sequence

from report import comparison, medians, ratio, table
from servers import PROGRAMS, ROOT, Run, Server, median, say
from sizes import await_rest, both

# Workloads that share a server, in their order: a name and loadgen's arguments. A workload without a name prepares for the next ones.
Session = Sequence[tuple[str | None, str]]
# For each workload and server, the result of each round.
Figures = dict[str, dict[str, list[dict[str, float]]]]

CORE = [
    ("put, 1 client", "put --conns 1 --clients 1 --first 1000000000"),
    ("put, 100 clients", "put --conns 10 --clients 100 --first 2000000000"),
    ("put, 1000 clients", "put --conns 100 --clients 1000 --first 3000000000"),
    (None, "fill --conns 10 --clients 1000 --keys 100000"),
    ("put, uniform over 100k keys, 100 clients", "put --uniform --conns 10 --clients 100 --keys 100000"),
    ("txn-put, 100 clients", "txn --conns 10 --clients 100 --keys 100000"),
    ("txn-put, 1000 clients", "txn --conns 100 --clients 1000 --keys 100000"),
    ("get, 1 client", "get --conns 1 --clients 1"),
    ("get, 100 clients", "get --conns 10 --clients 100"),
    ("get, 1000 clients", "get --conns 100 --clients 1000"),
    ("list of 1000 keys", "list --conns 10 --clients 10"),
    ("count over 100k keys", "count --conns 1 --clients 1"),
    ("limit=10 over 100k keys", "limit --conns 1 --clients 1"),
    ("limit=10, 5,000 writes old", "limit --conns 1 --clients 1 --rev OLD"),
    ("lease keep-alive, 1000 clients", "keepalive --conns 10 --clients 1000"),
    ("watch: 1000 watchers on one key", "watch --conns 4 --clients 1000"),
    ("watch: 1000 watchers on own prefixes", "watch --own --conns 4 --clients 1000"),
]

# The scans must not pay for values they do not return.
VALUES = [
    (None, "fill --conns 10 --clients 100 --keys 100000 --value 10240"),
    ("count over 100k keys", "count --conns 1 --clients 1"),
    ("limit=10 over 100k keys", "limit --conns 1 --clients 1"),
    ("limit=10, 5,000 writes old", "limit --conns 1 --clients 1 --rev OLD"),
]


def sized(kib: int, kind: str, flag: str) -> Session:
    """Gets come first, so that they do not pay for the compactions that follow the puts."""
    load = f"--conns 10 --clients 100 --keys 5000 --value {kib << 10} {flag}"
    return [(None, f"fill --scatter {load}"), (f"get of {kib} KiB, {kind}, 100 clients", f"get {load}"),
            (f"put of {kib} KiB, {kind}, 100 clients", f"put --uniform {load}")]


SIZED = [sized(kib, kind, flag) for kib in (4, 16) for kind, flag in (("compressible", "--compressible"), ("incompressible", "--varied"))]
TOLERANCE = 0.05


def of_turn(arguments: str, turn: int) -> str:
    """Each turn writes and reads other keys."""
    return re.sub(r"--first (\d+)", lambda first: f"--first {int(first[1]) + turn * 10**7}", arguments) + f" --seed {turn + 1}"


def in_turns(servers: list[Server], arguments: list[str], seconds: float) -> list[dict[str, float]]:
    """The servers take turns in every possible order. For each server: the rates of all its turns, and their median latencies."""
    orders = list(itertools.permutations(range(len(servers))))
    results: list[list[dict[str, float]]] = [[] for _ in servers]
    for turn, order in enumerate(orders):
        for i in order:
            results[i].append(servers[i].load(of_turn(arguments[i], turn), seconds / len(orders)))
    return [{"per_second": statistics.mean(r["per_second"] for r in turns),
             **{key: median(turns, key) for key in ("p50_us", "p99_us")},
             "cpu_us": statistics.fmean((r["cpu_us"] for r in turns), [r["ops"] for r in turns])} for turns in results]


def old_revision(s: Server, fill: str) -> str:
    """Makes the current revision 5,000 writes old."""
    old = s.revision()
    s.load(fill.replace("fill", "put --uniform --total 5000"), 0)
    return str(old)


def run_session(session: Session, kinds: Sequence[str], seconds: float, figures: Figures) -> list[dict[str, float]]:
    """These servers run at the same time, and get the load in turns. Adds to `figures`, and returns each server's memory."""
    with contextlib.ExitStack() as running:
        servers = [running.enter_context(Run(kind)) for kind in kinds]
        time.sleep(1)
        idle, fill = [s.rss_kib() for s in servers], ""
        for name, arguments in session:
            if name is None:
                fill = arguments
                for s in servers:
                    s.load(fill, 0)
                continue
            of_each = [arguments.replace("OLD", old_revision(s, fill)) if "OLD" in arguments else arguments for s in servers]
            await_rest(*servers)
            for kind, r in zip(kinds, in_turns(servers, of_each, seconds), strict=True):
                figures.setdefault(name, {}).setdefault(kind, []).append(r)
                say(f"  {kind:5} {name}: {r['per_second']:.0f}/s, p50 {r['p50_us']:.0f} us, p99 {r['p99_us']:.0f} us,"
                    f" {r['cpu_us']:.2f} us CPU")
        return [{"idle": kib, "at the end": s.rss_kib()} for kib, s in zip(idle, servers, strict=True)]


def measure(sessions: Sequence[Session], groups: Sequence[Sequence[str]], seconds: float,
            shown: Sequence[str]) -> tuple[Figures, list[str]]:
    """Runs all sessions on each group of servers. Also returns tables of the two in `shown`, with the first session's memory."""
    figures: Figures = {}
    memory: dict[str, list[dict[str, float]]] = {}
    for n, kinds in enumerate(groups):
        say(f"run {n + 1} of {len(groups)}: {', '.join(kinds)}")
        used = [run_session(session, kinds, seconds, figures) for session in sessions]
        for kind, kib in zip(kinds, used[0], strict=True):
            memory.setdefault(kind, []).append(kib)
    pairs = {when: [median(memory[kind], when) for kind in shown] for when in ("idle", "at the end")}
    return figures, [*comparison({name: {kind: medians(results[kind]) for kind in shown} for name, results in figures.items()}), "",
                     *table(["memory (KiB)", *shown, "relative"], ([when, a, b, ratio(b, a)] for when, (a, b) in pairs.items()))]


def side_by_side(sessions: Sequence[Session], rounds: int, seconds: float) -> list[str]:
    """Each server has the machine for itself."""
    return measure(sessions, [(kind,) for n in range(rounds) for kind in both(n)], seconds, both(0))[1]


def change(results: dict[str, list[dict[str, float]]], release: str, twin: str, key: str) -> tuple[float, float]:
    """The median change from the release to this build, and the largest difference between the release and its twin, as fractions."""
    rounds = [(old[key], again[key], new[key]) for old, again, new in zip(results[release], results[twin], results["orlop"], strict=True)]
    return (statistics.median(2 * new / (old + again) - 1 for old, again, new in rounds),
            max(abs(again / old - 1) for old, again, _ in rounds))


def regressions(figures: Figures, release: str, twin: str) -> list[str]:
    rows: list[list[float | str]] = []
    for name, results in figures.items():
        (rate, rate_noise), (cpu, cpu_noise) = (change(results, release, twin, key) for key in ("per_second", "cpu_us"))
        worse = -rate > TOLERANCE + rate_noise or cpu > TOLERANCE + cpu_noise
        rows.append([name, *(f"{100 * x:.1f}" for x in (rate, rate_noise, cpu, cpu_noise)), "yes" if worse else "no"])
    return table(["workload", "change in throughput (%)", "its noise (%)", "change in CPU per op (%)", "its noise (%)",
                  f"worse by {TOLERANCE:.0%} beyond the noise"], rows)


def beside_release(rounds: int, seconds: float) -> list[str]:
    """Finds regressions, which figures from two days or two machines cannot show."""
    sys.path.append(os.path.join(ROOT, "tests/lib/python"))
    from testlib import RELEASES, released  # type: ignore[import-not-found]
    release = RELEASES[-1]
    twin = f"{release} again"
    PROGRAMS[release] = PROGRAMS[twin] = f"{released(release)}/orlop"
    kinds = (release, twin, "orlop")
    figures, rows = measure([CORE, *SIZED], [kinds[n % 3:] + kinds[:n % 3] for n in range(rounds)], seconds, (release, "orlop"))
    return [*rows, "", *regressions(figures, release, twin), "",
            "The release runs twice, beside this build. The three servers take six turns per workload,"
            " because the machine's speed drifts by more than they differ."
            " The noise is the largest difference between the two copies of the release in any round."]
