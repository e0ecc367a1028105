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
IDLE = "#!/bin/busybox sh\nexec busybox sleep 1000000\n"


def _image(files, name, entrypoint):
    root, here = folder(), Path(folder())
    write_files(root, files)
    run("tar", "-cf", here / "layer.tar", "--mode=a+rX", "-C", root, ".")
    layer = "sha256:" + hashlib.sha256((here / "layer.tar").read_bytes()).hexdigest()
    config = {"architecture": "amd64", "os": "linux", "config": {"Env": ["PATH=/bin"], "Entrypoint": [entrypoint]},
              "rootfs": {"type": "layers", "diff_ids": [layer]}}
    write_files(here, {"config.json": json.dumps(config),
                       "manifest.json": json.dumps([{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}])})
    run("tar", "-cf", "image.tar", "--remove-files", "manifest.json", "config.json", "layer.tar", cwd=here)
    return here / "image.tar"


def pause():
    return _image({"/bin/busybox": supplies.debian() / "usr/bin/busybox", "/bin/pause": IDLE}, PAUSE, "pause")


def etcd():
    program = supplies.etcd()
    libraries = re.findall(r"/\S+", attempt("ldd", program).stdout)
    return _image({"/bin/etcd": Path(program), **{name: Path(name) for name in libraries}}, ETCD, "etcd")
