"""The gate cannot grow by default: each of its limits is a line here."""
import re
from pathlib import Path

from testlib import ROOT, expect, expect_equal, test

NAMES_MAX = 100
WHOLE_PARTS = {"unit", "lint", "conformance", "sim", "sanitizers", "fuzz"}
WHOLE_FILES = {("compat", "stored_data.py"), ("compat", "early_files.py"), ("compat", "managed_cluster.py"),
               ("docs", "structure.py"), ("docs", "released_links.py")}
OTHER_BUILDS = {"sanitizers": "asan", "fuzz": "asan"}
PROGRAMS = {"go", "cargo", "python", "npm", "micromamba", "etcd"}


def lines_of(name):
    return [line for line in Path(ROOT, name).read_text().splitlines() if line.strip() and not line.startswith("#")]


def gate_rows():
    (names,) = re.findall(r"^# (part +\|.*)", Path(ROOT, "tests/parts").read_text(), re.M)
    rows = [dict(zip(*(re.split(r" *\| *", text) for text in (names, line)), strict=True)) for line in lines_of("tests/parts")]
    return [row for row in rows if row["tier"] in ("quick", "ci")]


def faults_of(lines):
    entries = [tuple(line.split()) for line in lines]
    names = [entry for entry in entries if entry not in WHOLE_FILES]
    faults = [f"'{' '.join(entry)}' is not one part and one test" for entry in names if not re.fullmatch(r"\w+ \w[\w-]*", " ".join(entry))]
    if len(names) > NAMES_MAX:
        faults.append(f"it names {len(names)} tests, and may name {NAMES_MAX}: remove one for each that you add")
    return faults


@test
def the_gate_names_at_most_100_process_tests():
    expect_equal(faults_of(lines_of("tests/gate")), [], "the faults of tests/gate")
    full = [f"part test_{number}" for number in range(NAMES_MAX)]
    expect_equal(faults_of(full), [], "the faults of a full list")
    for lines in [*full, "part another"], ["recovery undo.py"], ["part first second"], ["part prefix*"], ["part --long"]:
        expect(faults_of(lines), f"a list that ends with '{lines[-1]}' is accepted")


@test
def the_gate_has_its_parts_two_builds_and_only_etcd():
    rows = gate_rows()
    expect_equal({row["part"] for row in rows if not row["part"].endswith(".gate")}, WHOLE_PARTS, "the parts that run whole")
    expect_equal({row["part"]: row["build"] for row in rows if row["build"] != "release"}, OTHER_BUILDS, "the other builds")
    expect_equal({name for row in rows for name in row["programs"].split()} - PROGRAMS, set(), "further programs")
    expect_equal([row["part"] for row in rows if "--full" in row["flags"] or "debootstrap" in row["packages"]], [], "costly parts")
