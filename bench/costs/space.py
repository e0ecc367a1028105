"""The size of the whole data directory, and of the local backup beside it."""
import itertools
import time

from lib.report import ratio, table
from lib.servers import Run, Server, await_rest, median, metric, say, scratch
from sizing.scale import allocated_bytes

TOTALS = {"100 MB": 100_000_000, "1 GiB": 1 << 30}
VALUE_BYTES = (1000, 4096)  # orlop stores a value below 2 KiB twice
SETTLE_S, PATIENCE_S, MB = 10, 600, 1e6


def base_backups(server: Server) -> tuple[float, float]:
    """The bytes that a running one has left, and the number of completed ones. etcd has neither metric."""
    return metric(server, "orlop_backup_base_backlog_bytes"), metric(server, "orlop_backup_copies_total")


def measure(kind: str, total: int, value_bytes: int) -> dict[str, float]:
    with scratch() as backup, Run(kind, [f"--backup-target=file://{backup}"] if kind == "orlop" else []) as server:
        server.load(f"fill --varied --conns 10 --clients 500 --keys {total // value_bytes} --value {value_bytes}", 0)
        for _ in range(PATIENCE_S // SETTLE_S):
            left, completed = base_backups(server)
            time.sleep(SETTLE_S)
            await_rest(server)
            sizes = {kind: allocated_bytes(server.directory) / MB, f"backup of {kind}": allocated_bytes(backup) / MB}
            if left == 0 and base_backups(server) == (0, completed):  # a running one holds files that RocksDB has replaced
                return sizes
        raise RuntimeError("the base backups do not end")


def space(rounds: int) -> list[str]:
    rows: list[list[float | str]] = []
    for (name, total), value_bytes in itertools.product(TOTALS.items(), VALUE_BYTES):
        runs = [measure("etcd", total, value_bytes) | measure("orlop", total, value_bytes) for _ in range(rounds)]
        etcd, orlop = median(runs, "etcd"), median(runs, "orlop")
        rows.append([f"{name} in values of {value_bytes:,} bytes", etcd, orlop, ratio(orlop, etcd), median(runs, "backup of orlop")])
        say(f"  {rows[-1][0]}: {runs}")
    return table(["data directory (MB)", "etcd", "orlop", "orlop / etcd", "orlop's backup"], rows)
