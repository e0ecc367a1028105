"""The tables and the page of results. Every cell holds one figure."""
import os
import re
from collections.abc import Iterable, Mapping, Sequence

from servers import ROOT, median

PAGE = os.path.join(ROOT, "docs/reference/benchmarks.md")
COLUMNS = {"per_second": "ops/s", "p50_us": "p50 (µs)", "p99_us": "p99 (µs)", "cpu_us": "CPU per op (µs)"}
TIMING = ("per_second", "p50_us", "p99_us", "cpu_us")
SUMMARY_WORKLOADS = ("put, 1 client", "put, 100 clients", "txn-put, 100 clients", "get, 1 client", "get, 100 clients", "list of 1000 keys",
                     "limit=10 over 100k keys", "watch: 1000 watchers on one key")
METHOD = """## Method

- The summary is taken from one run on one machine: [{core}](#{anchor}).
- The load generator, `bench/loadgen.c`, shares the CPUs with the server.
- etcd is version 3.7.1, unless a section names another. Its tools and the embedded etcd are always 3.7.1.
- Both servers sync every write, use the same disk, and run in turn on empty data directories.
- Keys have 48 bytes and values 256 bytes, unless a section says otherwise. Figures are medians over the rounds.
- CPU per op is the user and system time of the whole server process, divided by the operations. Memory is the resident set size (RSS).
- A relative figure is that row divided by the row above it. Higher throughput and lower CPU are better.
- Each section below is a separate run, and names its command and machine. Compare figures only within a section.
- Over TLS, each program uses its library's default algorithms, whatever the machine's OpenSSL configuration says.

`./dev bench` generates this page, and replaces the sections that it runs."""


def figure(value: float | str) -> str:
    """Three significant digits below 100, and whole numbers above."""
    return value if isinstance(value, str) else f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}" if abs(value) >= 0.001 else "0"


def ratio(value: float, base: float) -> str:
    if not base:
        return ""
    return "under 0.001x" if 0 < value / base < 0.001 else f"{figure(value / base)}x"


def table(header: Sequence[str], rows: Iterable[Sequence[float | str]]) -> list[str]:
    return ["| " + " | ".join(map(figure, row)) + " |" for row in (header, ["---"] * len(header), *rows)]


def medians(results: Sequence[Mapping[str, float]], keys: Sequence[str] = TIMING) -> dict[str, float]:
    return {key: median(results, key) for key in keys}


def comparison(results: Mapping[str, Mapping[str, Mapping[str, float]]], variant: str = "server") -> list[str]:
    """Two rows for each workload in `results`: the baseline, and the variant that is compared with it."""
    keys = [key for key in COLUMNS if any(key in m for pair in results.values() for m in pair.values())]
    relative = {key: title for key, title in (("per_second", "relative throughput"), ("cpu_us", "relative CPU")) if key in keys}
    rows = []
    for workload, pair in results.items():
        base = next(iter(pair.values()))
        for name, m in pair.items():
            cells = ["" if key in ("p50_us", "p99_us") and not m.get(key) else m[key] for key in keys]  # not every load has latencies
            rows.append([workload, name, *cells, *("" if m is base else ratio(m[key], base[key]) for key in relative)])
    return table(["workload", variant, *(COLUMNS[key] for key in keys), *relative.values()], rows)


def beside_etcd(results: Mapping[str, Sequence[Mapping[str, float]]]) -> list[str]:
    """A row of medians for each measure. `results` has the rounds of "etcd" and of "orlop"."""
    pairs = {name: [median(results[kind], name) for kind in ("etcd", "orlop")] for name in results["etcd"][0]}
    return table(["measure", "etcd", "orlop", "orlop / etcd"], ([name, a, b, ratio(b, a)] for name, (a, b) in pairs.items()))


def summary(core: str) -> list[str]:
    """From the text of the section that compares one member with etcd."""
    cells = [[cell.strip() for cell in line.split("|")[1:-1]] for line in core.splitlines() if line.startswith("|")]
    rows = {(row[0], row[1]): dict(zip(cells[0], row, strict=False)) for row in cells}
    columns = [(server, COLUMNS[key]) for key in ("per_second", "p99_us", "cpu_us") for server in ("etcd", "orlop")]
    return table(["workload, one member", *(f"{server} {column}" for server, column in columns)],
                 ([name, *(rows[name, server][column] for server, column in columns)] for name in SUMMARY_WORKLOADS))


def read_sections() -> dict[str, str]:
    """The text of each section of the page, by title."""
    with open(PAGE, encoding="utf-8") as f:
        parts = re.split(r"^## (.*)\n", f.read(), flags=re.MULTILINE)
    return dict(zip(parts[1::2], (p.strip() for p in parts[2::2]), strict=True))


def write_page(sections: Mapping[str, str], titles: Sequence[str]) -> None:
    """The summary comes from the first of `titles`."""
    core = sections[titles[0]]
    method = METHOD.format(core=titles[0], anchor=titles[0].lower().replace(" ", "-"))
    text = ["# Benchmarks", "", *summary(core), "", core.splitlines()[0], "", method, ""]
    for title in titles:
        if title in sections:
            text += [f"## {title}", "", sections[title], ""]
    with open(PAGE, "w", encoding="utf-8") as f:
        f.write("\n".join(text))
