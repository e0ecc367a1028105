"""Checks of the manual's text: coverage of its commands, links, and the generated pages."""
import os
import re
from pathlib import Path

from hosts import CLAIMED
from managed_hosts import ManagedSite
from pages import all_pages, anchors, blocks, missing_lines, prose
from reference import generated_pages
from testlib import ROOT, attempt, expect, expect_equal, run, test

WRITTEN = [page for page in all_pages() if not page.startswith("docs/etcd/")]  # those record etcd's behaviour
FOR_CONTRIBUTORS = [page for page in WRITTEN if page.startswith("docs/internals/")]
MANUAL = [page for page in WRITTEN if page.startswith("docs/") and page not in FOR_CONTRIBUTORS]
FOR_INIT = [page for page in MANUAL if page.startswith(("docs/start/cluster.md", "docs/operate/", "docs/troubleshooting.md"))]


def links(page: str) -> list[tuple[str, str]]:
    """Each relative link as a path in the repository and a fragment."""
    targets = (link.partition("#") for link in re.findall(r"\]\(([^)\s]+)\)", prose(page)) if "://" not in link)
    return [(os.path.normpath(Path(page).parent / path) if path else page, fragment) for path, _, fragment in targets]


@test
def every_command_is_run_or_exempt():
    found = [block for page in WRITTEN for block in blocks(page)]
    expect_equal([b.place for b in found if b.must_run and b.place not in CLAIMED], [], "sh blocks that no test runs")
    expect_equal([b.place for b in found if b.language in ("", "bash", "shell", "console")], [], "blocks that must be sh or text")
    indented = [page for page in WRITTEN if re.search(r"\n\n {4,}(?!<!--)\S", prose(page))]
    expect_equal(indented, [], "pages with indented code instead of fenced blocks")


@test
def the_main_parts_describe_a_cluster_from_init():
    elsewhere = [b.place for page in FOR_INIT for b in blocks(page) if b.must_run and CLAIMED.get(b.place) is not ManagedSite]
    expect_equal(elsewhere, [], "blocks that do not run on a cluster from init")


@test
def pages_that_other_files_name_exist():
    """Alerts, charts, messages and comments name pages by their path."""
    named = {found.partition("#") for found in run("git", "grep", "-IhoE", r"\bdocs/[a-z0-9/-]+\.md(#[a-z0-9-]+)?", cwd=ROOT).split()}
    expect_equal([f"{path}#{fragment}" for path, _, fragment in named
                  if not Path(ROOT, path).exists() or (fragment and fragment not in anchors(path))], [], "missing pages")


@test
def expected_output_is_compared_by_line():
    expect_equal(missing_lines(["a ... c", "b", "a.b.c"], "a b c\nbb\n"), ["b", "a.b.c"], "the missing lines")


@test
def links_resolve():
    broken = [f"{page}: {path}#{fragment}" for page in all_pages() for path, fragment in links(page)
              if not Path(ROOT, path).exists() or (fragment and fragment not in anchors(path))]
    expect_equal(broken, [], "broken links")


@test
def each_index_lists_its_pages():
    for index, pages in ("docs/README.md", MANUAL), ("docs/internals/README.md", FOR_CONTRIBUTORS):
        listed = {path for path, _ in links(index)} | {index}
        expect_equal([page for page in pages if page not in listed], [], f"pages missing from {index}")


@test
def the_figures_of_the_readme_stand_in_the_benchmarks():
    comparison = prose("README.md").split("## Compared with etcd")[1].split("\n#")[0]
    cells = [cell.strip(" *") for row in re.findall(r"^\|.*", comparison, re.M) for cell in row.split("|")[2:]]
    figures = {cell for cell in cells if cell[:1].isdigit()}
    expect(figures, "the README's comparison has no figure")
    published = {cell.split("(")[0].strip().removesuffix(", clients move") for cell in prose("docs/reference/benchmarks.md").split("|")}
    expect_equal(sorted(figures - published), [], "figures that the benchmarks do not have")
    ratios = set(re.findall(r"([\d.]+)x\b", prose("docs/reference/benchmarks.md")))
    expect_equal(sorted(set(re.findall(r"([\d.]+) times", prose("README.md"))) - ratios), [], "ratios that the benchmarks do not have")


@test
def no_unit_setting_names_the_share():
    """systemd accesses such a path before it starts the member, and hangs while the share is down."""
    setting = re.compile(r"(Paths|MountsFor)=-?/mnt/backup")
    expect_equal([page for page in WRITTEN if setting.search(Path(ROOT, page).read_text())], [], "pages with such a setting")


@test
def every_alert_has_a_runbook():
    alerts = re.findall(r"alert: (\w+)", Path(ROOT, "docs/monitoring/alerts.yml").read_text())
    expect(alerts, "alerts.yml has no alerts")
    expect_equal(sorted(re.findall(r"^## (\w+)$", prose("docs/operate/alerts.md"), re.M)), sorted(alerts), "the runbooks")


@test
def the_image_tag_and_the_chart_follow_the_version():
    header = Path(ROOT, "base/version.h").read_text()
    version = re.findall(r'ORLOP_VERSION +"(.*)"', header)[0]
    major, minor, patch = map(int, version.split("."))
    for chart in Path(ROOT, "deploy/helm").glob("*/Chart.yaml"):
        expect_equal(re.findall(r"^version: (.*)", chart.read_text(), re.M), [version], f"the version in {chart}")
    for name in ["base/version.h", "deploy/helm/orlop/Chart.yaml", *WRITTEN]:
        numbers = set(re.findall(r"-orlop\.(\d+)", Path(ROOT, name).read_text()))
        expect_equal(numbers - {str(major * 10000 + minor * 100 + patch)}, set(), f"other image tags in {name}")


@test
def named_test_parts_exist():
    named = {part for page in WRITTEN for words in re.findall(r"`\./dev test ([a-z ]+)[` ]", prose(page).replace(" --long", "`"))
             for part in words.split()}
    expect("docs" in named, f"the manual names only {named}")
    expect_equal([part for part in named - {"ci", "all"} if not any(Path(ROOT).glob(f"tests/**/{part}/run"))], [],
                 "parts that do not exist")
    done = attempt(f"{ROOT}/dev", "test", "nosuchpart")
    expect(done.returncode != 0 and "nosuchpart" in done.stderr, f"./dev test accepts an unknown part: {done.stderr}")


@test
def the_generated_reference_is_current():
    stale = [page for page, text in generated_pages().items() if Path(ROOT, page).read_text() != text]
    expect(not stale, f"{stale} differ from the server: run ./dev docs")
