"""The programs of released versions, of orlop and of etcd. Each is built once."""
import fcntl
import hashlib
import os
import re
import shutil
from pathlib import Path

from .programs import ROOT, attempt, run
from .runner import expect

CACHE = Path(os.environ.get("ORLOP_CACHE", Path.home() / ".cache/orlop"))
# The commit of each released version, oldest first.
VERSIONS: dict[str, str] = dict(re.findall(r"^\| ([\d.]+) \| (\w+) \|$", Path(ROOT, "docs/reference/compatibility.md").read_text(), re.M))
RELEASES = tuple(VERSIONS.values())


def released(commit: str, pkg_config_path: str = "") -> str:
    """The build directory of a release. Its parent directory holds the release's source. `pkg_config_path` selects other libraries."""
    CACHE.mkdir(parents=True, exist_ok=True)
    tree = CACHE / (f"release-{commit}" + (f"-{hashlib.sha256(pkg_config_path.encode()).hexdigest()[:16]}" if pkg_config_path else ""))
    with open(CACHE / f"release-{commit}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # parts run in parallel
        if not (tree / "complete").exists():
            _build(commit, tree, pkg_config_path)
    return str(tree / "build")


def _build(commit: str, tree: Path, pkg_config_path: str) -> None:
    expect(attempt("git", "-C", ROOT, "cat-file", "-e", commit + "^{commit}").returncode == 0,
           f"this clone lacks the released commit {commit}: run git fetch --unshallow")
    print(f"building release {commit}", flush=True)
    shutil.rmtree(tree, ignore_errors=True)
    tree.mkdir()
    run("git", "-C", ROOT, "archive", "-o", tree / "source.tar", commit)
    run("tar", "-xf", "source.tar", cwd=tree)
    (tree / "source.tar").unlink()
    env = {"CCACHE_BASEDIR": str(tree), "CCACHE_NOHASHDIR": "1"}
    libraries = [f"-Dpkg_config_path={pkg_config_path}"] if pkg_config_path else []
    run("meson", "setup", "build", "--buildtype=release", "-Db_ndebug=false", *libraries, cwd=tree, env=env, seconds=600)
    run("ninja", "-C", "build", "orlop", "orlopctl", "orloputl", "tests/unit/embedded_test", cwd=tree, env=env, seconds=3000)
    (tree / "complete").touch()


def old_etcd(version: str) -> str:
    """The server of etcd "3.5" or "3.6", from the module in tests/lib/tools."""
    module = Path(ROOT, "tests/lib/tools", f"etcd-{version}")
    program = CACHE / f"etcd-{version}-{hashlib.sha256((module / 'go.sum').read_bytes()).hexdigest()[:16]}" / "etcd"
    if not program.exists():
        part = f"{program}.part{os.getpid()}"
        run(os.environ.get("GO", "go"), "build", "-trimpath", "-o", part, "go.etcd.io/etcd/server/v3", cwd=module, seconds=3000)
        os.rename(part, program)
    return str(program)
