"""The root file systems of hosts with systemd: a minimal Debian of this machine's release, and what the tests add to it."""
import fcntl
import hashlib
import os
import platform
import re
import shutil
from pathlib import Path

from .programs import BUILD, CLIENTS, ROOT, run
from .releases import CACHE, RELEASES, released
from .runner import LONG, fixture, folder

FIRST_ID = 200000
SECONDS = 3000
ENV = ["env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive", "LLVM_PROFILE_FILE=/profiles/host-%m%c.profraw"]
# The host boots into this target, not into multi-user.target.
TARGET = "[Unit]\nDefaultDependencies=no\nWants=systemd-journald.service dbus.service dbus.socket\n"
UNUSED = ("var/cache/apt", "var/lib/apt", *(f"usr/share/{name}" for name in ("doc", "locale", "man", "zoneinfo")))
KUBECONFIG = """{"apiVersion": "v1", "kind": "Config", "current-context": "c",
"clusters": [{"name": "c", "cluster": {"server": "https://127.0.0.1:6443", "insecure-skip-tls-verify": true}}],
"users": [{"name": "u", "user": {"token": "first-token"}}], "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}]}"""


def _architecture() -> str:
    return run("dpkg", "--print-architecture").strip()


def service_packages(directory: str | Path) -> list[Path]:
    names = "orlop-server", "orlop-client", "liborlop0"
    return [file for name in names for file in Path(directory).glob(f"{name}_*_{_architecture()}.deb")]


@fixture
def current_packages() -> list[Path]:
    run(f"{ROOT}/dev", "package", "deb", _architecture(), seconds=SECONDS)
    return service_packages(f"{BUILD}/packages")


@fixture
def released_packages() -> list[Path]:
    build = Path(released(RELEASES[-1]))
    if not service_packages(build / "packages"):
        run(build.parent / "dev", "package", "deb", _architecture(), seconds=SECONDS)
    return service_packages(build / "packages")


def _dependencies(packages: list[Path]) -> list[str]:
    fields = ",".join(run("dpkg-deb", "--field", package, "Depends").strip() for package in packages)
    return sorted({name for name in re.findall(r"(?:^|,) *([\w.+-]+)", fields) if "orlop" not in name})


def _bootstrap(root: Path, downloads: list[str]) -> None:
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


def package_disk() -> Path:
    """Nothing of orlop's is installed. apt has the dependencies in its cache, because the host reaches no mirror."""
    image, root = debian(["etcd-server", "etcd-client", *_dependencies(current_packages() + released_packages())]), Path(folder(), "root")
    root.parent.chmod(0o755)
    run("cp", "-a", "--reflink=auto", image, root)
    return root


def debian(downloads: list[str]) -> Path:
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


def libcurl() -> str:
    """The file that orlopctl loads when it first needs it, and that ldd therefore does not list."""
    return os.path.normpath(run("cc", "-print-file-name=libcurl.so.4").strip())


def add_program(root: Path, program: str, path: str) -> None:
    """Copies a program of this machine to that path of an image, with the libraries that the image lacks."""
    (root / path).parent.mkdir(exist_ok=True)
    shutil.copy(program, root / path)
    loaded = [libcurl()] if "orlopctl" in Path(program).name else []
    for library in [*(file[1:] for file in loaded), *re.findall(r"=> /(\S+)", run("ldd", program, *loaded))]:
        copy = root / "usr/lib" / Path(library).name
        if not (root / library).exists() and not copy.exists():  # an existing copy is a hard link, which other hosts have mapped
            shutil.copy(f"/{library}", copy)


def _unpack_orlop(root: Path, static: bool) -> None:
    (root / "opt/orlop").mkdir()
    if static:
        run(f"{ROOT}/dev", "package", "tarball", _architecture(), seconds=SECONDS)
        tarballs = Path(BUILD, "packages").glob(f"orlop-*-linux-{_architecture()}.tar.gz")
        run("tar", "-C", root / "opt/orlop", "--strip-components=1", "-xf", *tarballs)
        return
    for name in "orlop", "orloputl", "orlopctl-standalone":
        add_program(root, f"{BUILD}/{name}", f"opt/orlop/{name.split('-')[0]}")


def new_orlop_image(static: bool) -> Path:
    """orlop is unpacked in /opt/orlop, and not installed."""
    root = Path(folder())
    run("bash", "-o", "pipefail", "-c", 'tar -c "$@" . | tar -x -C "$0"', root, *(f"--exclude=./{name}" for name in UNUSED), cwd=debian([]))
    _unpack_orlop(root, static)
    return root


@fixture
def orlop_image() -> Path:
    """The static build takes long, so without --long the same three programs come with their libraries."""
    return new_orlop_image(static=LONG)


@fixture
def k3s_image() -> Path:
    """Adds the stand-in for k3s, and the programs that it runs, in /opt."""
    root, kubernetes = Path(folder(), "root"), run(f"{ROOT}/tests/apps/kubernetes/build", "controlplane", seconds=SECONDS).strip()
    run("cp", "-a", "--link", orlop_image(), root)
    for program in (*(f"{kubernetes}/{name}" for name in ("kube-apiserver", "kube-controller-manager", "kubectl")),
                    *(f"{CLIENTS}/{name}" for name in ("kine", "etcd", "etcdctl", "etcdutl")), f"{ROOT}/tests/hosts/site/k3s"):
        shutil.copy(program, root / "opt")
    run(os.environ.get("GO", "go"), "build", "-trimpath", "-buildvcs=false", "-o", root / "opt/seal", ".",
        cwd=f"{ROOT}/tests/hosts/site/seal", env={"CGO_ENABLED": "0"}, seconds=SECONDS)
    (root / "opt/sa.key").write_text(run("openssl", "genrsa", "2048"))
    (root / "opt/kubeconfig").write_text(KUBECONFIG)
    return root


def copy_disk(source: Path) -> Path:
    """A host's own copy of an image, or of another host's disk. What a host never changes is linked."""
    root = Path(folder(), "root")
    root.parent.chmod(0o755)
    run("cp", "-a", "--link", source, root)
    for part in "etc", "var", "usr/local":
        shutil.rmtree(root / part)
        run("cp", "-a", source / part, root / part)
    return root
