"""`orloputl backup restore` of an earlier point beside that of the newest. The goal is at most 1.2 times the CPU time."""
import json
import os
import shutil
import statistics
import subprocess
import time

from costs.past import OBJECT_BYTES, await_backup
from costs.undo import measure
from lib.report import table
from lib.servers import BUILD, Run, scratch

LEASED_EVERY = 10
COPY_INTERVAL_SECONDS = 2


def lines(prefix: str, count: int) -> str:
    """For `load`. Some keys have a lease each, as sessions have."""
    ends = int(time.time()) + 86400
    return "".join(json.dumps({"key": f"{prefix}/{i:08}", "value": os.urandom(OBJECT_BYTES // 8).hex() * 4,
                               **({} if i % LEASED_EVERY else {"lease": f"{i + 1:x}", "lease_expires": ends})}) + "\n"
                   for i in range(count))


def write_backup(folder: str, objects: int, has_later_base: bool) -> int:
    """A base backup, and a log of half as many objects. Returns the revision before the last hundredth of those."""
    file, target = f"{folder}/snapshot.db", f"file://{folder}/backup"
    flags = [f"--backup-target={target}", *[f"--backup-copy-interval={COPY_INTERVAL_SECONDS}s"] * has_later_base]
    os.mkdir(f"{folder}/backup")
    subprocess.run([f"{BUILD}/bench/snapshot_file", str(objects), str(OBJECT_BYTES), file, "kubernetes"], check=True)
    with Run("orlop", flags, snapshot=file) as server:
        ctl = [f"{BUILD}/orlopctl", f"--endpoints={server.url}", "--command-timeout=1m"]

        def load(prefix: str, count: int) -> int:
            subprocess.run([*ctl, "load"], input=lines(prefix, count), text=True, capture_output=True, check=True)
            revision = int(json.loads(subprocess.check_output([*ctl, "put", "tick", "", "-w=json"]))["header"]["revision"])
            await_backup(target, revision)
            return revision

        load("first", 1)
        then = load("earlier", objects // 2)
        load("later", objects // 200)
        time.sleep(2 * COPY_INTERVAL_SECONDS * has_later_base)
    return then


def row(objects: int, has_later_base: bool, rounds: int) -> list[float | str]:
    with scratch() as folder:
        then = write_backup(folder, objects, has_later_base)

        def cpu_seconds(*flags: str) -> float:
            used = measure(f"{BUILD}/orloputl", "backup", "restore", f"--target=file://{folder}/backup", f"--data-dir={folder}/data",
                           *flags)
            shutil.rmtree(f"{folder}/data")
            return used[1]

        runs = [(cpu_seconds(), cpu_seconds(f"--revision={then}")) for _ in range(rounds)]
    newest, earlier = map(statistics.median, zip(*runs, strict=True))
    return ["before the newest base backup" if has_later_base else "in the log", newest, earlier, earlier / newest]


def earlier_point(gib: float, rounds: int) -> list[str]:
    objects = int(gib * 2**30 / OBJECT_BYTES)
    return table([f"the earlier point, with {gib:g} GiB", "newest (CPU seconds)", "earlier (CPU seconds)", "ratio"],
                 [row(objects, has_later_base, rounds) for has_later_base in (False, True)])
