"""Container images of single programs, in the format of `docker save`."""
import hashlib
import json
import re
from pathlib import Path

import supplies
from machine import write_files
from testlib import attempt, folder, run

REPOSITORY = "localhost/kubernetes"
PAUSE = f"{REPOSITORY}/pause:3.10"
ETCD = f"{REPOSITORY}/etcd:3.5.21-0"  # the name that kubeadm chooses
LAST_RELEASE = "localhost/orlop/etcd:3.7.5-last-release"
CONTROL_PLANE = "kube-apiserver", "kube-controller-manager", "kube-scheduler"
LOADER = "/lib64/ld-linux-x86-64.so.2"
IDLE = "#!/bin/busybox sh\n[ $# -gt 0 ] || exec busybox sleep 1000000\n"  # `kubeadm upgrade` runs it with -v


def _image(files, entrypoint, *names):
    root, here = folder(), Path(folder())
    write_files(root, files)
    run("tar", "-cf", here / "layer.tar", "--mode=a+rX", "-C", root, ".")
    layer = "sha256:" + hashlib.sha256((here / "layer.tar").read_bytes()).hexdigest()
    config = {"architecture": "amd64", "os": "linux", "config": {"Env": ["PATH=/bin"], "Entrypoint": [entrypoint]},
              "rootfs": {"type": "layers", "diff_ids": [layer]}}
    write_files(here, {"config.json": json.dumps(config),
                       "manifest.json": json.dumps([{"Config": "config.json", "RepoTags": names, "Layers": ["layer.tar"]}])})
    run("tar", "-cf", "image.tar", "--remove-files", "manifest.json", "config.json", "layer.tar", cwd=here)
    return here / "image.tar"


def _programs(programs):
    """The files of an image with these programs, by name, and their libraries."""
    files = {f"/bin/{name}": Path(program) for name, program in programs.items()}
    libraries = re.findall(r"(\S+) => (/\S+)", attempt("ldd", *programs.values()).stdout)
    return {**files, LOADER: Path(LOADER), **{f"/lib/{name}": Path(path) for name, path in libraries}}


def pause():
    """Also under the name that kubeadm 1.34 expects."""
    return _image({"/bin/busybox": supplies.debian() / "usr/bin/busybox", "/bin/pause": IDLE}, "pause", PAUSE, f"{PAUSE}.1")


def etcd():
    return _image(_programs({"etcd": supplies.etcd()}), "etcd", ETCD)


def control_plane(version):
    return [_image(_programs({name: supplies.kubernetes(version) / name}), name, f"{REPOSITORY}/{name}:v{version}")
            for name in CONTROL_PLANE]


def last_release():
    build = supplies.last_release()
    programs = {"orlop": f"{build}/orlop", "etcd": f"{build}/orlop", "orlopctl": f"{build}/orlopctl"}
    return _image(_programs(programs), "orlop", LAST_RELEASE)
