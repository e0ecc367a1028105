"""For moments that only the backup has: `diff --namespace` beside `restore --namespace --dry-run`, and `diff` beside `dump`."""
import json
import os
import statistics
import subprocess
import time

from costs.undo import measure
from lib.report import table
from lib.servers import BUILD, Run, scratch

OBJECT_BYTES = 4000
BACKUP_SECONDS_MAX = 600


def await_backup(target: str, revision: int) -> None:
    deadline = time.monotonic() + BACKUP_SECONDS_MAX
    while time.monotonic() < deadline:
        listed = subprocess.run([f"{BUILD}/orloputl", "backup", "list", f"--target={target}", "-w=json"], capture_output=True, check=False)
        if any(json.loads(line)["toRevision"] >= revision for line in listed.stdout.splitlines()):
            return
        time.sleep(0.1)
    raise RuntimeError(f"the backup has not reached revision {revision}")


def past(gib: float, rounds: int) -> list[str]:
    """The ConfigMaps of one namespace of stored_objects.h are deleted, and the history is compacted."""
    with scratch() as folder:
        file, target = f"{folder}/snapshot.db", f"file://{folder}/backup"
        os.mkdir(f"{folder}/backup")
        objects = int(gib * 2**30 / OBJECT_BYTES)
        subprocess.run([f"{BUILD}/bench/snapshot_file", str(objects), str(OBJECT_BYTES), file, "kubernetes"], check=True)
        with Run("orlop", [f"--backup-target={target}"], snapshot=file) as server:
            ctl = [f"{BUILD}/orlopctl", f"--endpoints={server.url}", "--command-timeout=1m"]

            def write(*words: str) -> int:
                return int(json.loads(subprocess.check_output([*ctl, *words, "-w=json"]))["header"]["revision"])

            await_backup(target, then := write("put", "tick", ""))
            await_backup(target, now := write("del", "/registry/configmaps/ns-1/", "--prefix"))
            subprocess.check_output([*ctl, "compaction", str(now)])
            commands = {"`restore --namespace --dry-run`": ["restore", f"--rev={then}", "--dry-run", "--namespace=ns-1"],
                        "`diff --namespace`": ["diff", str(then), "now", "--namespace=ns-1"],
                        "`dump` of the later moment": ["dump", f"--rev={now}"],
                        "`diff` of two moments in the backup": ["diff", str(then), str(now)]}
            runs = [[measure(*ctl, *words, f"--backup-target={target}") for words in commands.values()]
                    for _ in range(rounds)]
    return table([f"with a backup of {gib:g} GiB", "seconds", "CPU seconds", "MB of memory"],
                 ([name, *map(statistics.median, zip(*(run[i] for run in runs), strict=True))] for i, name in enumerate(commands)))
