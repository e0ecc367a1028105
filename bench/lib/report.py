"""The tables of results."""
import os
import re
import subprocess
from collections.abc import Callable, Iterable, Mapping, Sequence

from lib.servers import PROGRAMS, build_facts, median, say


def figure(value: float | str) -> str:
    """Three significant digits below 100, and whole numbers above."""
    return value if isinstance(value, str) else f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}" if abs(value) >= 0.001 else "0"


def ratio(value: float, base: float) -> str:
    if not base:
        return ""
    return "under 0.01x" if value / base < 0.01 else f"{value / base:.2f}x"


def table(header: Sequence[str], rows: Iterable[Sequence[float | str]]) -> list[str]:
    return ["| " + " | ".join(map(figure, row)) + " |" for row in (header, ["---"] * len(header), *rows)]


def beside_etcd(title: str, measure: Callable[[str], Mapping[str, float]], rounds: int,
                more_peers: Mapping[str, str] | None = None) -> list[str]:
    """Measures the peers and orlop in turn. Each figure gets a row of medians. `more_peers` has the heading of each further kind."""
    peers = {"etcd": "etcd", **(more_peers or {})}
    results: dict[str, list[Mapping[str, float]]] = {kind: [] for kind in (*peers, "orlop")}
    for n in range(rounds):
        for kind in reversed(results) if n % 2 == 1 else results:
            results[kind].append(measure(kind))
            say(f"  {kind}: {results[kind][-1]}")
    medians = {name: [median(runs, name) for runs in results.values()] for name in results["orlop"][0]}
    return table([title, *peers.values(), "orlop", *(f"orlop / {kind}" for kind in peers)],
                 ([name, *theirs, ours, *(ratio(ours, base) for base in theirs)] for name, (*theirs, ours) in medians.items()))


def version(kind: str) -> str:
    """orlop prints etcd's lines, with its own version as the Git SHA."""
    return re.findall(rf"{kind}(?: Version: |-)(\S+)", subprocess.check_output([PROGRAMS[kind], "--version"], text=True))[0]


def measured_on() -> str:
    with open("/proc/cpuinfo") as f:
        model = re.search(r"model name\s*: (.*)", f.read())
    with open("/proc/meminfo") as f:
        memory = int(f.read().split()[1]) // (1 << 20)
    rocksdb = build_facts("dependencies")["rocksdb"]["version"].partition("-")[0]  # without Debian's revision
    linux = ".".join(os.uname().release.split(".")[:2])
    build = "with" if "-fprofile-use" in build_facts("buildoptions")["c_args"]["value"] else "without"
    return (f"Measured with orlop {version('orlop')} on RocksDB {rocksdb}, built {build} a profile, and etcd {version('etcd')},"
            f" on {os.cpu_count()} CPUs ({model.group(1) if model else 'unknown'}) with {memory} GiB and Linux {linux}.")
