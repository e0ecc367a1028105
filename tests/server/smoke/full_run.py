"""./dev test all, in a clone whose parts are small scripts."""
import os
import re
from pathlib import Path

from testlib import ROOT, attempt, expect, expect_equal, folder, run, test

PARTS = """# part | tier | tight | build | flags | targets | programs | packages | reads
first | quick | no | release | | orlop | | |
second | full | no | release | | orlop | | | docs
third | full | no | release | | orlop | | | tests/group/first/
*.gate | ci | no | release | | orlop | | |
by_name | named | no | release | | orlop | | |
"""
ALL = ["first", "second", "third"]
# A file in $NOTES changes what the part does, without changing the tree.
RUNNER = """#!/bin/sh
part=$(basename "$(dirname "$0")")
echo "$part" "$@" >>"$NOTES/runs"
mktemp -d >/dev/null
[ ! -e "$NOTES/$part" ] || . "$NOTES/$part"
echo '1 passed, 0 failed'
"""
FAILS = "echo 'FAIL by_chance: a reason'; echo '0 passed, 1 failed'; exit 1"


class Clone:
    def __init__(self):
        self.root, self.notes = Path(folder()), Path(folder())
        self.env = {"NOTES": str(self.notes), "ORLOP_CACHE": folder(), "SEED": "", "KEEP": ""}
        run("cp", "-r", "--parents", "dev", ".ci", "deploy", "tests/lib", self.root, cwd=ROOT)
        files = {"meson.build": "project('small', 'c')\nexecutable('orlop', 'main.c')\n", "main.c": "int main(void) { return 0; }\n",
                 "meson_options.txt": "option('tests', type: 'feature')\n", ".gitignore": "/build\n", "docs/Page.md": "text\n",
                 "tests/parts": PARTS, "tests/gate": "third one_test\n"}
        for name, text in (files | {f"tests/group/{part}/run": RUNNER for part in [*ALL, "by_name"]}).items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)
        run("sh", "-ec", "chmod +x tests/group/*/run; git init -q; git add .", cwd=self.root)

    def call(self, program, *words, **env):
        """Returns the result, and the parts that ran with their arguments."""
        (self.notes / "runs").write_text("")
        done = attempt(self.root / program, *words, env=self.env | env)
        return done, sorted((self.notes / "runs").read_text().splitlines())

    def expect_runs(self, words, parts, status=0):
        done, ran = self.call("dev", "test", *words.split())
        expect_equal((ran, done.returncode), (parts, status), f"the parts and the status of '{words}', {done.stdout[-300:]} {done.stderr}")
        return done.stdout

    def lacking(self):
        done, ran = self.call("dev", "test", "all", "--status")
        parts = re.findall(r"^(\w+): ", done.stdout, re.M)
        expect_equal((ran, done.returncode), ([], int(bool(parts))), "the parts that --status ran, and its status")
        return parts


@test
def the_full_run_repeats_only_what_a_change_concerns():
    clone = Clone()
    expect_equal(clone.lacking(), ALL, "the parts without a pass")
    clone.expect_runs("all", ALL)
    expect_equal(clone.expect_runs("all --status", []), "", "the status after a pass")
    clone.expect_runs("all", [])
    for name, parts in {"docs/Page.md": ["second"], "tests/group/first/new": ["first", "third"], "tests/group/third/new": ["third"],
                        "tests/group/by_name/new": [], "tests/lib/new": ALL, "new.c": ALL}.items():
        before = (clone.root / name).read_text() if (clone.root / name).exists() else None
        (clone.root / name).write_text("changed\n")
        expect_equal(clone.lacking(), parts, f"the parts that {name} concerns")
        (clone.root / name).write_text(before) if before else (clone.root / name).unlink()
    (clone.root / "docs/Page.md").write_text("changed\n")
    clone.expect_runs("all", ["second"])


@test
def a_part_that_failed_and_then_passed_is_unsteady():
    clone = Clone()
    (clone.notes / "second").write_text(FAILS)
    clone.expect_runs("all", ALL, status=1)
    expect_equal(clone.lacking(), ["second"], "the parts without a pass")
    (clone.notes / "second").unlink()
    for output in clone.expect_runs("all", ["second"]), clone.expect_runs("all --status", []):
        expect(re.search(r"^unsteady second: .* by_chance$", output, re.M), output)


@test
def only_a_whole_run_on_one_tree_is_a_pass():
    clone = Clone()
    clone.expect_runs("first one_test", ["first one_test"])
    (clone.notes / "third").write_text(f"touch {clone.root}/edited")
    clone.expect_runs("third", ["third"])
    expect_equal(clone.lacking(), ALL, "the parts without a pass for the edited tree")
    (clone.root / "edited").unlink()
    expect_equal(clone.lacking(), ALL, "the parts without a pass for the first tree")


@test
def skipped_tests_are_never_taken_for_passed():
    clone = Clone()
    (clone.notes / "first").write_text("echo 'skip one_test: it needs root'")
    (clone.notes / "second").write_text("echo 'skip all: it needs root'; echo '0 passed, 0 failed'; exit")
    clone.expect_runs("all", ALL, status=1)
    expect("first has skipped one_test" in clone.expect_runs("all", ["second"], status=1), "the earlier skip is not named")


@test
def the_quick_tests_run_where_git_does_not():
    clone = Clone()
    (clone.root / ".git/HEAD").unlink()
    clone.expect_runs("", ["first"])


@test
def the_gate_runs_the_named_tests_and_adds_up_its_tiers():
    clone = Clone()
    (clone.notes / "first").write_text(FAILS)
    done, ran = clone.call(".ci/run")
    expect_equal((ran, done.returncode, done.stdout.splitlines()[-1]), (["first", "third one_test"], 1, "1 passed, 1 failed"), "the gate")


@test
def a_run_leaves_nothing_in_the_temporary_directory():
    clone, short = Clone(), run("mktemp", "-d", "-p", "/tmp", "XXXXXX").strip()  # ./dev passes over a long path
    done, _ = clone.call("dev", "test", TMPDIR=short, KEEP="1")
    expect(done.returncode == 0 and os.listdir(short), f"KEEP=1 has kept nothing: {done.stderr}")
    run("find", short, "-mindepth", "1", "-delete")
    clone.call("dev", "test", TMPDIR=short)
    os.rmdir(short)
