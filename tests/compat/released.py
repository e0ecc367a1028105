"""The released version whose data and programs must go on working: its build, a member of either version, and what is asked of it."""
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib/python"))
from testlib import free_ports  # noqa: E402

RELEASE = "eacd8c9"  # storage format 1
ROOT = Path(__file__).resolve().parent.parent.parent
CLIENT_PORTS, PEER_PORTS = free_ports(3), free_ports(3)


class Failed(Exception):
    pass


def expect(condition: bool, message: str) -> None:
    if not condition:
        raise Failed(message)


def run(*command: str | Path, cwd: Path | None = None, env: dict[str, str] | None = None, timeout: float = 60) -> str:
    """Its output; a failure, also one of time, is told with the end of what it said."""
    try:
        done = subprocess.run([str(c) for c in command], cwd=cwd, env=env, timeout=timeout, text=True, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    except subprocess.TimeoutExpired as e:
        raise Failed(f"{command[0]} {command[1]}: nothing within {timeout:.0f} s") from e
    expect(done.returncode == 0, f"{' '.join(str(c) for c in command[:3])}: status {done.returncode}: {(done.stdout + done.stderr)[-400:]}")
    return done.stdout


def build_release() -> Path:
    """The folder with the programs of RELEASE, built from the history of this repository, once."""
    cache = Path(os.environ.get("ORLOP_CACHE", Path.home() / ".cache/orlop"))
    done = cache / f"orlop-{RELEASE}"
    if (done / "build/orlop").exists():
        return done / "build"
    known = subprocess.run(["git", "-C", str(ROOT), "cat-file", "-e", RELEASE + "^{commit}"], stderr=subprocess.DEVNULL).returncode == 0
    expect(known, f"this clone lacks commit {RELEASE}, whose programs are tested: git fetch --unshallow")
    print(f"building {RELEASE}", flush=True)
    cache.mkdir(parents=True, exist_ok=True)
    part = Path(tempfile.mkdtemp(dir=cache, prefix="part-"))
    archive = subprocess.Popen(["git", "-C", str(ROOT), "archive", RELEASE], stdout=subprocess.PIPE)
    subprocess.run(["tar", "-x", "-C", str(part)], stdin=archive.stdout, check=True)
    expect(archive.wait() == 0, "git archive failed")
    env = os.environ | {"CCACHE_BASEDIR": str(part), "CCACHE_NOHASHDIR": "1"}
    run("meson", "setup", part / "build", part, "--buildtype=release", "-Db_ndebug=false", env=env, timeout=300)
    run("ninja", "-C", part / "build", "orlop", "orlopctl", "orloputl", "tests/unit/embedded_test", env=env, timeout=1500)
    shutil.rmtree(done, ignore_errors=True)
    part.rename(done)  # whole or not at all
    return done / "build"


class Member:
    """A member on two ports of its own, of whichever version `program` is."""

    def __init__(self, number: int, data: Path, cluster: int = 1) -> None:
        self.port, self.data = CLIENT_PORTS[number], data
        self.url, self.process = f"http://127.0.0.1:{self.port}", None
        peer = f"http://127.0.0.1:{PEER_PORTS[number]}"
        peers = [f"m{i}=http://127.0.0.1:{PEER_PORTS[i]}" for i in ([number] if cluster == 1 else range(cluster))]
        self.flags = [f"--name=m{number}", f"--data-dir={data}", f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}",
                      f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", f"--initial-cluster={','.join(peers)}"]

    def start(self, program: Path, *more: str, wait: bool = True) -> None:
        with open(f"{self.data}.log", "ab") as log:
            self.process = subprocess.Popen([str(program), *self.flags, *more], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        if wait:
            self.wait()

    def wait(self, seconds: float = 90) -> None:
        end = time.monotonic() + seconds
        while True:
            expect(self.process.poll() is None, f"the member ended: {Path(f'{self.data}.log').read_text(errors='replace')[-500:]}")
            answer = subprocess.run([str(ctl()), f"--endpoints={self.url}", "endpoint", "health"], capture_output=True)
            if answer.returncode == 0:
                return
            expect(time.monotonic() < end, f"the member does not serve within {seconds:.0f} s")
            time.sleep(0.1)

    def stop(self, kill: bool = False) -> None:
        if self.process is not None and self.process.poll() is None:
            (self.process.kill if kill else self.process.terminate)()
            self.process.wait(60)

    def ask(self, *words: str) -> str:
        return run(ctl(), f"--endpoints={self.url}", "--dial-timeout=30s", "--command-timeout=50s", *words)


def ctl() -> Path:
    return Path(os.environ.get("BUILD", ROOT / "build")) / "orlopctl"


def content(member: Member) -> dict[str, object]:
    """All that can be asked of a member's data: now, at an earlier revision, and the hash of the whole history."""
    now = json.loads(member.ask("get", "", "--prefix", "-w", "json"))
    before = json.loads(member.ask("get", "", "--prefix", f"--rev={now['header']['revision'] - 40}", "-w", "json"))
    hashes = json.loads(member.ask("endpoint", "hashkv", "-w", "json"))
    leases = json.loads(member.ask("lease", "list", "-w", "json"))
    return {"revision": now["header"]["revision"], "kvs": now["kvs"], "before": before["kvs"], "hash": hashes[0]["HashKV"]["hash"],
            "cluster": now["header"]["cluster_id"], "leases": sorted(str(lease["id"]) for lease in leases["leases"])}
