"""The two published tables of the search: common requests, and the worst of the drawn ones."""
from collections.abc import Sequence

from lib.report import ratio, table
from search.scenarios import KINDS, KUBERNETES, NAMED
from search.search import Row, chosen, require_sound, run_all

COMMON = [*KUBERNETES, "list-pages", "list-keys", "replay-all", "hashkv", "compact-physical",
          "scattered-list-keys", "scattered-list-old", "scattered-replay-all", "batched-replay-all", "delete-watched",
          "compact-mixed", "compact-large", "compact-defragment"]
SEED, SCENARIOS, WORST_ROWS = 12, 125, 8


def ratio_with_outlier(row: Row) -> str:
    """The median must not hide a much greater loss."""
    usual, highest = row.cpu_ratio(), max(row.ratios())
    return ratio(usual, 1) + (f", up to {highest:.0f}x" if highest > 2 * max(1, usual) else "")


def costs(title: str, rows: Sequence[Row]) -> list[str]:
    return table([title, "ID", "etcd CPU (ms)", "orlop CPU (ms)", "orlop / etcd"],
                 ([row.text, f"`{row.scenario.id}`", row.cpu_ms(0), row.cpu_ms(1), ratio_with_outlier(row)] for row in rows))


def summary() -> list[str]:
    rows = run_all([NAMED[name] for name in COMMON], repeat_above=0)
    require_sound(rows)
    return costs("request", rows)


def losses() -> list[str]:
    rows = run_all(chosen(SEED, SCENARIOS, list(KINDS)))
    require_sound(rows)
    lost = sorted((row for row in rows if row.cpu_ratio() > 1), key=Row.cpu_ratio, reverse=True)
    return costs(f"the worst of {len(rows)} random requests, of which {len(lost)} cost orlop more", lost[:WORST_ROWS])
