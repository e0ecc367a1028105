"""Installed programs, alerts and charts point to the manual, so what this release or the last one names must stay."""
from pathlib import Path

from pages import anchors
from testlib import ROOT, attempt, expect, expect_equal, test
from testlib.releases import RELEASES

TREES = [[], [RELEASES[-1]]]  # as arguments of git grep; the first is the working tree


def grep(*words: str) -> str:
    done = attempt("git", "grep", "-Ih", *words, cwd=ROOT)
    expect(done.returncode in (0, 1), f"git grep failed; a shallow clone needs git fetch --unshallow: {done.stderr}")
    return done.stdout


@test
def links_in_released_alerts_and_charts_resolve():
    named = {link for tree in TREES for link in grep("-oE", r"\bdocs/[a-z0-9/-]+\.md(#[a-z0-9-]+)?", *tree, "--",
                                                     "deploy", "debian", "docs/monitoring", "docs/orlop.1", "admin", "cmd").split()}
    expect("docs/operate/alerts.md#orlopalarm" in named, f"the search finds only {named}")
    expect_equal([f"{path}#{fragment}" for path, _, fragment in (link.partition("#") for link in sorted(named))
                  if not Path(ROOT, path).exists() or (fragment and fragment not in anchors(path))], [], "broken links")
