"""A minimal Debian under an overlay. Installed packages are cached as layers. Only apt gets a network."""
import hashlib
import shutil
import subprocess
from pathlib import Path

from testlib import CACHE, ROOT, at_end, attempt, cleanups, expect, folder, run

SECONDS = 3000
ENV = ["env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "DEBIAN_FRONTEND=noninteractive",
       "ORLOP_SOURCE=/srv/orlop", "PIP_NO_INDEX=1", "PIP_FIND_LINKS=/srv/wheels", "CCACHE_DIR=/srv/ccache"]
# Mounted per command, so that removing the test's directory can never descend into them.
_ENTER = """mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"; mount --bind "$1" "$0/srv/ccache"; shift
exec chroot "$0" "$@" """


def _cached(name, make):
    done = CACHE / name
    if not done.exists():
        part = done.with_suffix(".part")
        shutil.rmtree(part, ignore_errors=True)
        part.mkdir(parents=True)
        make(part)
        part.rename(done)
    return done


def _bootstrap(release: str, root: Path) -> None:
    mirrors = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Created-By: Packages", "Label: Debian")
    run("unshare", "--mount", "debootstrap", "--variant=minbase", release, root, mirrors.split()[0], seconds=SECONDS)


def bare(release: str = "trixie") -> list[Path]:
    return [_cached(f"minimal-{release}", lambda root: _bootstrap(release, root))]


def with_packages(layers, packages):
    def install(upper):
        with cleanups():
            shutil.copy("/etc/resolv.conf", (system := Debian(layers, upper)).path("/etc/resolv.conf"))
            system.run(f"apt-get update; apt-get install -y --no-install-recommends {packages}; apt-get clean", network=True)
        shutil.rmtree(f"{upper}.work")

    key = hashlib.sha256(repr(([layer.name for layer in layers], packages)).encode()).hexdigest()[:16]
    return [_cached(f"{layers[-1].name}-{key}", install), *layers]


def with_toolchains(layers, *names):
    """Copies of this machine's. They are not cached, so that the tests follow its updates."""
    upper = Path(folder())
    run(f"{ROOT}/tests/release/copy-toolchains", upper, *names, seconds=SECONDS)
    upper.chmod(0o755)
    return [upper, *layers]


class Debian:
    """Commands start in /root/project."""

    def __init__(self, layers, upper=None):
        here = folder()
        self.root, upper = f"{here}/root", upper or f"{here}/upper"
        self.ccache = CACHE / "minimal-trixie-ccache"
        for directory in self.root, upper, f"{upper}.work", self.ccache:
            Path(directory).mkdir(exist_ok=True)
        options = f"lowerdir={':'.join(map(str, layers))},upperdir={upper},workdir={upper}.work"
        run("mount", "-t", "overlay", "overlay", "-o", options, self.root)
        at_end(run, "umount", "--lazy", self.root)
        for directory in "/srv/ccache", "/root/project":
            self.path(directory).mkdir(exist_ok=True)

    def path(self, name):
        return Path(self.root, "root/project", name) if name[0] != "/" else Path(self.root + name)

    def attempt(self, script, network=False) -> subprocess.CompletedProcess[str]:
        isolation, enter = ([], _ENTER) if network else (["--net"], "ip link set lo up; " + _ENTER)
        return attempt("unshare", "--mount", "--pid", "--fork", "--kill-child", *isolation, "sh", "-ec", enter, self.root, self.ccache,
                       *ENV, "bash", "-ec", f"exec 2>&1; cd /root/project\n{script}", seconds=SECONDS)

    def run(self, script, network=False):
        done = self.attempt(script, network)
        expect(done.returncode == 0, f"{script}: exit status {done.returncode}: {done.stdout[-2500:]} {done.stderr}")
        return done.stdout
