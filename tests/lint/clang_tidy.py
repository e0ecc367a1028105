"""clang-tidy over all C, tests too; .clang-tidy says what it looks for. One test per folder."""
import json
import os
import re
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

from testlib import BUILD, ROOT, add_test, expect, fixture, run
from unchanged import Unchanged, compile_commands, content

CLANG_TIDY = "clang-tidy-22"
FINDING = re.compile(r"^(.+?):(\d+):\d+: (?:warning|error): (.*)$", re.M)
DEFINED = re.compile(r" -D\S+")
NEWER_THAN_CLANG = re.compile(r" -fzero-init-padding-bits=\w+")


def not_built(rows: list[dict[str, str]]) -> list[dict[str, str]]:
    """Commands for the C files that only other builds or tests compile: failpoints, test programs, the static programs."""
    model = next(row for row in rows if row["file"].endswith("/base/buf.c"))
    built = {os.path.relpath(os.path.join(row["directory"], row["file"]), ROOT) for row in rows}
    files = subprocess.run(["git", "ls-files", "*.c"], cwd=ROOT, check=True, capture_output=True, text=True).stdout.splitlines()
    flags = f"{model['command'].partition(' -MD ')[0]} -DORLOP_FAILPOINTS -I{ROOT}/client -Iproto"
    return [{"directory": model["directory"], "file": f"{ROOT}/{path}", "output": "", "command": f"{flags} -c {ROOT}/{path}"}
            for path in files if path not in built and os.path.exists(f"{ROOT}/{path}")]


def commands(build: str) -> dict[str, dict[str, list[dict[str, str]]]]:
    """How the build compiles each C file, by folder and path; generated files are not ours to mend. clang-tidy reads a file once for each
    command of it, so only those stay that define other macros."""
    rows = compile_commands(build)
    different = {(row["file"], *DEFINED.findall(row["command"])): row for row in rows}
    different |= {(row["file"],): row for row in not_built(rows)}
    folders: dict[str, dict[str, list[dict[str, str]]]] = {}
    for row in sorted(different.values(), key=lambda row: row["file"]):
        path = os.path.relpath(os.path.join(row["directory"], row["file"]), ROOT)
        if path.endswith(".c") and not path.startswith(("build", "..")):
            folders.setdefault(os.path.dirname(path), {}).setdefault(path, []).append(row)
    return folders


def findings(path: str, rows: list[dict[str, str]], known: Unchanged) -> list[str]:
    """clang does not know all of gcc's warnings, and that is no finding."""
    rows = [row for row in rows if not known.is_good(row)]
    if not rows:
        return []
    with tempfile.TemporaryDirectory() as folder:
        with open(os.path.join(folder, "compile_commands.json"), "w", encoding="utf-8") as f:
            json.dump([row | {"command": NEWER_THAN_CLANG.sub("", row["command"])} for row in rows], f)
        command = [CLANG_TIDY, "-quiet", "-p", folder, "--extra-arg=-Wno-unknown-warning-option", path]
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    found = [f"{os.path.relpath(os.path.join(known.build, file), ROOT)}:{line}: {text}"
             for file, line, text in FINDING.findall(done.stdout)]
    if done.returncode != 0 and not found:
        found = [f"{path}: {done.stderr.strip() or done.stdout.strip()}"]
    if not found:
        for row in rows:
            known.remember(row)
    return found


@fixture
def known_files() -> Unchanged:
    return Unchanged(BUILD, "lint", run(CLANG_TIDY, "--version") + content(os.path.join(ROOT, ".clang-tidy")).hex())


def check(files: dict[str, list[dict[str, str]]]) -> None:
    known = known_files()
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        found = sorted({line for lines in pool.map(lambda path: findings(path, files[path], known), files) for line in lines})
    expect(not found, "; ".join(found))


for name, files in commands(BUILD).items():
    add_test(f"clang_tidy:{name}", lambda files=files: check(files))
