"""What a day of Kubernetes' compactions costs, beside etcd with and without defragmentation."""
import re
import statistics
import subprocess
import time
from pathlib import Path

from lib.report import table
from lib.servers import CLIENTS, Run, Server, await_rest, median, say

OBJECTS = "--varied --conns 4 --clients 64 --keys 20000 --value 4096"
PERIOD_S, RATE, PERIODS = 300, 30, 12
PER_DAY = 86400 // PERIOD_S
REWRITE_DELAY_S = 1.5  # orlop can start to rewrite files a second after a compaction
CPU, WRITTEN = "CPU (s)", "written (GB)"
Cost = dict[str, float]


def counters(server: Server) -> Cost:
    """Once the server is idle."""
    time.sleep(REWRITE_DELAY_S)
    await_rest(server)
    written = re.findall(r"^write_bytes: (\d+)", Path(f"/proc/{server.pid}/io").read_text(), re.M)[0]
    return {CPU: server.cpu_us() / 1e6, WRITTEN: int(written) / 1e9}


def cost_of(server: Server, *words: str) -> Cost:
    before = counters(server)
    subprocess.run([f"{CLIENTS}/etcdctl", f"--endpoints={server.url}", "--command-timeout=10m", *words], check=True, capture_output=True)
    return {name: value - before[name] for name, value in counters(server).items()}


def daily_compactions(server: Server) -> Cost:
    """Each is to the revision of one period ago, so the first period has none. Like those of Kubernetes, they are not physical."""
    server.load(f"fill {OBJECTS}", 0)
    costs = []
    for period in range(PERIODS + 1):
        revision = server.revision()
        server.load(f"put --uniform {OBJECTS} --total {PERIOD_S * RATE} --seed {period + 2}", 0)
        if period > 0:
            costs.append(cost_of(server, "compact", str(revision)))
    return {name: PER_DAY * statistics.mean(cost[name] for cost in costs) for name in (CPU, WRITTEN)}


def one_round() -> dict[str, Cost]:
    with Run("etcd") as server:
        etcd, defragmentation = daily_compactions(server), cost_of(server, "defrag")
    found = {title: {name: etcd[name] + count * defragmentation[name] for name in etcd}
             for title, count in (("etcd", 0), ("etcd, defragmented once", 1), ("etcd, defragmented after each", PER_DAY))}
    with Run("orlop") as server:
        found["orlop"] = daily_compactions(server)
    say(f"  {found}")
    return found


def compaction(rounds: int) -> list[str]:
    runs = [one_round() for _ in range(rounds)]
    return table([f"a day of {PER_DAY} compactions", CPU, WRITTEN],
                 ([title, *(median([run[title] for run in runs], name) for name in (CPU, WRITTEN))] for title in runs[0]))
