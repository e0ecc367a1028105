"""What --backup-local-dir adds to the bytes that reach a member's disk."""
from concurrent.futures import ThreadPoolExecutor
from statistics import median

from device import own_device
from report import ratio, table
from servers import Run
from sizes import KUBE_LOAD

NODES = (20, 1000)
SECONDS_MIN = 100  # four uploads


def mib_per_day(nodes: int, has_backup: bool, seconds: float) -> float:
    with own_device() as device:
        flags = [f"--backup-local-dir={device.directory}/backup"] if has_backup else []
        with Run("orlop", flags=flags, parent=device.directory) as s:
            s.load(f"fill --nodes {nodes}", 0, KUBE_LOAD)
            s.load(f"run --nodes {nodes} --speed 1", 30, KUBE_LOAD)  # until the fill is in the backup
            before = device.written()
            s.load(f"run --nodes {nodes} --speed 1", seconds, KUBE_LOAD)
            return (device.written() - before) / seconds * 86400 / (1 << 20)


def local_backup(rounds: int, seconds: float) -> list[str]:
    seconds = max(SECONDS_MIN, seconds)
    with ThreadPoolExecutor(2 * rounds * len(NODES)) as pool:  # the rates are fixed
        runs = {nodes: [[pool.submit(mib_per_day, nodes, has_backup, seconds) for _ in range(rounds)] for has_backup in (False, True)]
                for nodes in NODES}
    medians = {nodes: [median(run.result() for run in side) for side in pair] for nodes, pair in runs.items()}
    return [*table(["written per day (MiB)", "no backup", "local backup", "ratio"],
                   ([f"{nodes:,} nodes", *pair, ratio(pair[1], pair[0])] for nodes, pair in medians.items())), "",
            f"Extrapolated from {seconds:g} s at an ext4 device. The log is merged every ten minutes, and the daily base backup"
            " adds at most the size of the database."]
