"""The tables of the README and of docs/reference/benchmarks.md. The text around them is written by hand."""
import argparse
import os
import re
from collections.abc import Sequence

import restarts
import search
from report import measured_on, ratio, table
from scenarios import KINDS, KUBERNETES
from servers import ROOT, median, say
from workloads import CORE, measure

PAGE, README = os.path.join(ROOT, "docs/reference/benchmarks.md"), os.path.join(ROOT, "README.md")
SCENARIOS, WORST_ROWS, ROUNDS, SECONDS = 125, 3, 3, 1.5
BASIC = [(name, arguments) for name, arguments in CORE if name in (
    None, "put, 1 client", "put, 100 clients", "get, 1 client", "get, 100 clients", "watch: 1000 watchers on one key")]


def costs(title: str, rows: Sequence[tuple[str, search.Row]]) -> list[str]:
    return table([title, "etcd", "orlop", "orlop / etcd"],
                 ([text, row.cpu_ms(0), row.cpu_ms(1), ratio(row.cpu_ms(1), row.cpu_ms(0))] for text, row in rows))


def kubernetes_rows() -> list[tuple[str, search.Row]]:
    rows = search.run_all(list(KUBERNETES.values()), repeat_above=0)
    search.require_sound(rows)
    return [(row.scenario.work.text, row) for row in rows]


def summary() -> list[str]:
    return costs("CPU time (ms)", kubernetes_rows())


def basic() -> list[str]:
    columns = [(kind, key, unit) for key, unit in (("per_second", 1), ("p99_us", 1000)) for kind in ("etcd", "orlop")]
    figures, _ = measure([BASIC], ROUNDS, SECONDS)
    return table(["workload", "etcd ops/s", "orlop ops/s", "etcd p99 (ms)", "orlop p99 (ms)"],
                 ([name, *(median(results[kind], key) / unit for kind, key, unit in columns)] for name, results in figures.items()))


def replace_lines(path: str, *blocks: Sequence[str]) -> None:
    """Each block replaces the paragraph or table that begins with the same two words."""
    with open(path, encoding="utf-8") as f:
        text = f.read()
    for block in blocks:
        start = " ".join(block[0].split()[:2])
        old = re.search(rf"^{re.escape(start)} .*(\n.+)*", text, re.M)
        if old is None:
            raise SystemExit(f"bench: {path} has no paragraph that begins with '{start}'; restore it, then try again")
        text = text[:old.start()] + "\n".join(block) + text[old.end():]
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


def page(o: argparse.Namespace) -> list[str]:
    """Each part is written when it has run."""
    kubernetes = kubernetes_rows()
    replace_lines(PAGE, costs("CPU time (ms)", kubernetes), [measured_on()])
    replace_lines(PAGE, basic())
    objects = o.objects or restarts.OBJECTS
    found = restarts.run_all(objects, o.other)
    say("\n".join(restarts.report(found, objects)))
    replace_lines(PAGE, restarts.beside(found, "etcd", objects))
    rows = search.run_all(search.chosen(o.seed, o.scenarios or SCENARIOS, [search.NAMED_KIND, *KINDS]))
    worst = sorted((row for row in rows if not row.fault), key=search.Row.cpu_ratio, reverse=True)[:WORST_ROWS]
    replace_lines(PAGE, costs("worst scenarios, CPU time (ms)", [(f"{row.text} (`{row.scenario.id}`)", row) for row in worst]),
                  [f"With seed {o.seed}, {search.verdict(rows)}"])
    label = f"the worst of {len(rows)} scenarios: {worst[0].text}"
    replace_lines(README, costs("CPU time (ms)", [*kubernetes, (label, worst[0])]))
    return search.report(rows)
