"""A namespace returns to etcd from a snapshot of 1 GB, compared with `orloputl check` of that file."""
import json
import os
import statistics
import subprocess
import time

from lib.report import table
from lib.servers import BUILD, Run, say, scratch

OBJECTS, OBJECT_BYTES = 240000, 4000


def measure(*command: str) -> list[float]:
    """Seconds, CPU seconds, and the MB of memory of its largest process."""
    began = time.monotonic()
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    _, status, used = os.wait4(process.pid, 0)
    if status != 0:
        raise RuntimeError(f"{command} failed: status {status}")
    return [time.monotonic() - began, used.ru_utime + used.ru_stime, used.ru_maxrss * 1024 / 1e6]


def undo(rounds: int) -> list[str]:
    """Each round restores another namespace of stored_objects.h. The cluster begins with only kube-system."""
    checks, restores = [], []
    with scratch() as folder, Run("etcd") as etcd:
        file, ctl = f"{folder}/snapshot.db", [f"{BUILD}/orlopctl", f"--endpoints={etcd.url}"]
        subprocess.run([f"{BUILD}/bench/snapshot_file", str(OBJECTS), str(OBJECT_BYTES), file, "kubernetes"], check=True)
        os.sync()
        say(f"  the file has {os.path.getsize(file):,} bytes")
        subprocess.run([*ctl, "put", "/registry/namespaces/kube-system", json.dumps({"metadata": {"uid": "0" * 36}})], check=True)
        for n in range(1, rounds + 1):
            checks.append(measure(f"{BUILD}/orloputl", "check", file))
            restores.append(measure(*ctl, "restore", f"--namespace=ns-{n}", f"--snapshot={file}", "--yes"))
    found = {"`orloputl check`": checks, "`orlopctl restore --namespace`": restores}
    return table(["with a snapshot of 1 GB", "seconds", "CPU seconds", "MB of memory"],
                 ([name, *map(statistics.median, zip(*runs, strict=True))] for name, runs in found.items()))
