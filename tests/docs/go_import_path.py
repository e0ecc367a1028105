"""The release step that gives the Go module an import path with a host, on a copy of the files that it reads."""
import os
import re
import shutil
from pathlib import Path

from testlib import BUILD, ROOT, attempt, expect, expect_equal, folder, run, test

COMMAND = "deploy/package/release/go-import-path"
# As in tests/client/go_and_rust.py, whose results Go's cache has.
BUILDING = {"LD_LIBRARY_PATH": f"{BUILD}/client", "CGO_ENABLED": "1", "PKG_CONFIG_PATH": f"{BUILD}/meson-uninstalled", "CGO_LDFLAGS": "-O2"}
PATH = "example.com/team/orlop/client/go"
OLD_PATH = r'^\s*(import |\w+ )?"orlop"$|^(module|require|replace|\t) ?orlop( |$)|(-require=|-replace=|go get |go doc |gocode/src/)orlop\b'


def copy_of_the_repository() -> Path:
    top = Path(folder())
    for name in run("git", "ls-files", "*.go", "*go.mod", "*.md", "debian", COMMAND, cwd=ROOT).splitlines():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(Path(ROOT, name), top / name)
    run("git", "init", "--quiet", cwd=top)
    run("git", "add", "--force", ".", cwd=top)
    return top


@test
def one_command_sets_the_go_import_path_everywhere() -> None:
    top = copy_of_the_repository()
    for wrong in (), ("orlop",), ("https://example.com/orlop",), ("example.com/orlop/",), ("example.com/a&b",), (PATH, PATH):
        expect_equal(attempt(top / COMMAND, *wrong).returncode, 2, f"the exit status for {wrong}")
    expect_equal(run("git", "diff", "--name-only", cwd=top), "", "the changes of refused commands")
    run(top / COMMAND, "first.example/orlop")
    run(top / COMMAND, PATH)
    left = attempt("git", "grep", "-E", f"first\\.example|{OLD_PATH}", "--", ".", f":!{COMMAND}", cwd=top).stdout
    expect(not left, f"an earlier path is left:\n{left}")

    page, project = (top / "docs/embed/go.md").read_text(), Path(folder())
    (project / "main.go").write_text(re.findall(r"```go\n(.*?)```", page, re.S)[0])
    commands = re.findall(r"```sh\n(.*?)```", page, re.S)[0]
    env = BUILDING | {"ORLOP_SOURCE": str(top), "GO": os.environ.get("GO") or shutil.which("go") or "go"}
    printed = run("bash", "-e", "-c", 'go() { "$GO" "$@"; }\n' + commands, cwd=project, env=env, seconds=600)
    expect("hello" in printed.splitlines(), f"the manual's first program printed {printed}")
    expect(f"require {PATH} " in (project / "go.mod").read_text(), "the manual's program does not require the new path")
