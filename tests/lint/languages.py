"""Linters for the language packages, tests/lib, and every file added after release d60e420. Older scripts are left as they are."""
import os
from pathlib import Path
from typing import Any

from clang_tidy import CLANG_TIDY
from testlib import BUILD, CACHE, FULL, ROOT, expect, fixture, folder, installed, python_tool, run, test

OLDER_FILES_AT = "d60e420"
ALWAYS = ("client/python", "client/go", "client/rust", "tests/lib", ":!tests/lib/tools")
JAVASCRIPT_TOOLS = ("eslint@10.18.0", "@eslint/js@10.0.1", "globals@17.16.0")
INTERPRETERS = {".py": ("python",), ".sh": ("/sh", "bash")}
KUBERNETES_FLAGS = "-gcflags=k8s.io/...=-l -dwarf=false"  # as in tests/apps/kubernetes/build, so that Go's cache has the packages
SECONDS = 1200  # a first run downloads or compiles, and CI may leave a linter a tenth of a core


def git(*words: str) -> list[str]:
    return run("git", *words, cwd=ROOT).splitlines()


def older_files() -> set[str]:
    """By today's names. Each commit is searched for moves, because a file may have changed much before it moved."""
    older = set(git("ls-tree", "-r", "--name-only", OLDER_FILES_AT))
    for line in git("log", "--reverse", "--format=", "--name-status", "--find-renames", "-l0", "--diff-filter=R", f"{OLDER_FILES_AT}.."):
        _, before, after = line.split("\t")
        if before in older:
            older.add(after)
    return older


@fixture
def checked_files() -> list[str]:
    added = git("diff", "--name-only", "--find-renames", "-l0", "--diff-filter=A", OLDER_FILES_AT)
    files = {*(set(added) - older_files()), *git("ls-files", "--others", "--exclude-standard"), *git("ls-files", *ALWAYS)}
    return sorted(name for name in files if Path(ROOT, name).is_file())


def has_language(name: str, suffix: str) -> bool:
    if Path(name).suffix:
        return name.endswith(suffix)
    with open(Path(ROOT, name), errors="replace") as file:
        first = file.readline(200)
    return first.startswith("#!") and any(word in first for word in INTERPRETERS.get(suffix, ()))


def files_of(suffix: str) -> list[str]:
    found = [name for name in checked_files() if has_language(name, suffix)]
    expect(found, f"no {suffix} file was selected")
    return found


def lint(*command: object, **options: Any) -> None:
    run(*command, seconds=SECONDS, **options)


@test
def ruff():
    lint(python_tool("ruff"), "check", "--no-cache", "--output-format=concise", *files_of(".py"), cwd=ROOT)


@test
def mypy():
    """Source only: tests need no annotations."""
    program, cache = python_tool("mypy", "pytest"), f"--cache-dir={CACHE}/mypy"
    lint(program, cache, "--strict", "client/python/orlop", "client/python/pytest_orlop.py", "client/python/build_backend.py", cwd=ROOT)
    scripts = [name for name in files_of(".py") if not name.startswith(("tests/", "client/python/"))]
    lint(program, cache, "--disallow-untyped-defs", "--follow-imports=silent", "--scripts-are-modules", *scripts, cwd=ROOT,
         env={"MYPYPATH": "client/python:tests/lib/python"})


@test
def shellcheck():
    lint("shellcheck", "--format=gcc", *files_of(".sh"), cwd=ROOT)


def uses_liborlop(package: Path) -> bool:
    return any(package.is_relative_to(Path(ROOT, module)) for module in ("client/go", "bench/interfaces/go"))


def imports_kubernetes(package: Path) -> bool:
    return any(package.is_relative_to(module) for pattern in ("controlplane*", "k3s")
               for module in Path(ROOT, "tests/apps/kubernetes").glob(pattern))


@test
def go_vet():
    """The modules in tests/lib/tools that only pin the versions of other people's programs have nothing to check.

    Vet compiles what a package imports, so only the full run has those that import Kubernetes."""
    packages = {Path(ROOT, name).parent for name in files_of(".go") if "//go:build tools" not in Path(ROOT, name).read_text()}
    for package in sorted(package for package in packages if FULL or not imports_kubernetes(package)):
        cgo = {"CGO_ENABLED": "1", "PKG_CONFIG_PATH": f"{BUILD}/meson-uninstalled"} if uses_liborlop(package) else {}
        lint(os.environ.get("GO", "go"), "vet", "-trimpath", KUBERNETES_FLAGS, ".", cwd=package, env=cgo)


@test
def clippy():
    lint("cargo", "clippy", "--quiet", "--offline", "--all-targets", "--all-features", "--", "--deny=warnings", cwd=f"{ROOT}/client/rust",
         env={"ORLOP_LIB_DIR": f"{BUILD}/client", "CARGO_TARGET_DIR": folder()})


@test
def clippy_on_the_benchmark():
    lint("cargo", "clippy", "--quiet", "--locked", "--", "--deny=warnings", cwd=f"{ROOT}/bench/interfaces/rust",
         env={"ORLOP_LIB_DIR": f"{BUILD}/client", "CARGO_TARGET_DIR": folder()})


@test
def eslint():
    tools = installed("eslint", JAVASCRIPT_TOOLS, ("npm", "install", "--prefix", ".", *JAVASCRIPT_TOOLS))
    (tools / "eslint.config.cjs").write_text(
        'module.exports = [require("@eslint/js").configs.recommended, {languageOptions: {globals: require("globals").browser}}];\n')
    lint(tools / "node_modules/.bin/eslint", "--config", tools / "eslint.config.cjs", *files_of(".js"), cwd=ROOT)


@test
def clang_tidy_on_cpp():
    lint(CLANG_TIDY, "-quiet", "--header-filter=orlop.hpp", *files_of(".cpp"), "--", "-std=c++23", "-Iclient", "-Iclient/cpp", cwd=ROOT)
