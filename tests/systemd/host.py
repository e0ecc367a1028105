"""A minimal Debian of this machine's release, booted with systemd. Its root is an unprivileged user outside."""
import fcntl
import hashlib
import os
import platform
import re
import shutil
import signal
from pathlib import Path

from testlib import BUILD, CACHE, RELEASES, ROOT, at_end, attempt, fixture, folder, released, run, spawn, until

FIRST_ID = 200000
SECONDS = 3000
ENV = ["env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive", "LLVM_PROFILE_FILE=/profiles/host-%m%c.profraw"]
# The host boots into this target, not into multi-user.target.
TARGET = "[Unit]\nDefaultDependencies=no\nWants=systemd-journald.service dbus.service dbus.socket\n"


def service_packages(directory):
    architecture = run("dpkg", "--print-architecture").strip()
    return [file for name in ("orlop-server", "orlop-client", "liborlop0") for file in Path(directory).glob(f"{name}_*_{architecture}.deb")]


@fixture
def current_packages():
    run(f"{ROOT}/dev", "package", "deb", run("dpkg", "--print-architecture").strip(), seconds=SECONDS)
    return service_packages(f"{BUILD}/packages")


@fixture
def released_packages():
    build = Path(released(RELEASES[-1]))
    if not service_packages(build / "packages"):
        run(build.parent / "dev", "package", "deb", run("dpkg", "--print-architecture").strip(), seconds=SECONDS)
    return service_packages(build / "packages")


def _dependencies(packages):
    fields = ",".join(run("dpkg-deb", "--field", package, "Depends").strip() for package in packages)
    return sorted({name for name in re.findall(r"(?:^|,) *([\w.+-]+)", fields) if "orlop" not in name})


def _bootstrap(root, downloads):
    release = platform.freedesktop_os_release()["VERSION_CODENAME"]
    mirror = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Created-By: Packages", "Origin: Debian", f"Codename: {release}")
    run("unshare", "--mount", "debootstrap", "--variant=minbase", "--include=systemd,systemd-sysv,dbus", release, root, mirror.split()[0],
        seconds=SECONDS)
    run("chroot", root, *ENV, "sh", "-ec", 'apt-get update; apt-get install -y --download-only --no-install-recommends "$@"', "sh",
        *downloads, seconds=SECONDS)
    (root / "etc/systemd/system/test.target").write_text(TARGET)
    for path in [root, *(Path(directory, name) for directory, subdirectories, files in os.walk(root) for name in subdirectories + files)]:
        status = path.lstat()
        if status.st_uid < FIRST_ID:  # a file with several names comes up again
            os.lchown(path, status.st_uid + FIRST_ID, status.st_gid + FIRST_ID)


@fixture
def image():
    """Nothing of orlop's is installed. apt has the dependencies in its cache, because the host has no network."""
    return debian(["etcd-server", "etcd-client", *_dependencies(current_packages() + released_packages())])


def debian(downloads):
    key = hashlib.sha256(repr((Path("/etc/debian_version").read_text(), downloads, TARGET)).encode()).hexdigest()[:16]
    done = CACHE / f"systemd-{key}"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(done.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # parts run in parallel
        if not done.exists():
            part = done.with_suffix(".part")
            shutil.rmtree(part, ignore_errors=True)
            _bootstrap(part, downloads)
            part.rename(done)
    return done


class Host:
    def __init__(self):
        here = folder()
        os.chmod(here, 0o755)
        self.root = f"{here}/root"
        run("cp", "-a", "--reflink=auto", image(), self.root)
        Path(self.root, "etc/hosts").write_text("127.0.0.1 localhost\n")  # debootstrap writes none
        self.boot()

    def boot(self):
        holder = spawn("unshare", "--user", "sh", "-c", "echo; read _")
        holder.stdout.readline()
        for name in "uid_map", "gid_map":
            Path(f"/proc/{holder.pid}/{name}").write_text(f"0 {FIRST_ID} 65536\n")
        self._parent = spawn("nsenter", f"--target={holder.pid}", "--user", "unshare", "--mount", "--pid", "--net", "--uts", "--ipc",
                             "--cgroup", "--fork", "--kill-child", "bash", "-c", Path(__file__).with_name("boot").read_text(),
                             "boot", self.root, cwd="/")
        children = Path(f"/proc/{self._parent.pid}/task/{self._parent.pid}/children")
        self._pid = int(until(children.read_text, "the host's first process"))
        at_end(self.power_off)
        # Before that, the process still has this machine's root directory.
        until(lambda: Path(f"/proc/{self._pid}/comm").read_text() == "systemd\n", "systemd to start")
        until(lambda: self.attempt("systemctl is-active test.target dbus").stdout.split() == ["active"] * 2, "the host to boot")

    def power_off(self):
        if self._parent.poll() is None:
            os.kill(self._pid, signal.SIGKILL)
            self._parent.wait()

    def _enter(self):
        return ["nsenter", f"--target={self._pid}", "--all", *ENV, "sh", "-ec"]

    def attempt(self, script):
        return attempt(*self._enter(), script)

    def run(self, script):
        return run(*self._enter(), script)

    def copy(self, file):
        shutil.copy(file, f"{self.root}/opt")
        return f"/opt/{Path(file).name}"

    def install(self, packages):
        """Files, or names of Debian's packages."""
        names = [self.copy(package) if isinstance(package, Path) else package for package in packages]
        return self.run(f"apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-confold {' '.join(names)}")

    def show(self, name, unit="orlop"):
        return self.run(f"systemctl show --value --property={name} {unit}").strip()
