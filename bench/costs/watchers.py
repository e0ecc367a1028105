"""One member and 1,000 watchers of one key, under etcd's `benchmark watch`. That program uses etcd's Go client."""
import os
import re
import resource
import subprocess

from lib.report import beside_etcd
from lib.servers import CLIENTS, Run, Server, await_rest, metric

STREAMS, WATCHERS_PER_STREAM, PUTS = 10, 100, 1000  # the program's defaults
EVENTS = STREAMS * WATCHERS_PER_STREAM * PUTS
LOADS = {"1 writer": "--clients=1 --conns=1", "10 writers": "--clients=10 --conns=10", "100 writers": "--clients=100 --conns=10"}


def children_cpu_us() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (usage.ru_utime + usage.ru_stime) * 1e6


def events_per_second(server: Server, arguments: str) -> float:
    """The program prints one summary for creating the watchers, and then one for the events."""
    output = subprocess.run([os.path.join(CLIENTS, "benchmark"), "watch", f"--endpoints={server.url}", f"--streams={STREAMS}",
                             f"--watch-per-stream={WATCHERS_PER_STREAM}", f"--put-total={PUTS}", *arguments.split()],
                            capture_output=True, text=True, check=True).stdout
    return float(re.findall(r"Requests/sec:\s+(\S+)", output)[1])


def measure(kind: str) -> dict[str, float]:
    figures: dict[str, float] = {}
    for name, arguments in LOADS.items():
        with Run(kind) as server:
            await_rest(server)
            server_us, client_us = server.cpu_us(), children_cpu_us()
            figures[f"{name}: events/s"] = events_per_second(server, arguments)
            figures[f"{name}: the server's CPU per event (µs)"] = (server.cpu_us() - server_us) / EVENTS
            figures[f"{name}: the client's CPU per event (µs)"] = (children_cpu_us() - client_us) / EVENTS
            figures[f"{name}: events per response"] = EVENTS / metric(server, "grpc_server_msg_sent_total")
    return figures


def watchers(rounds: int) -> list[str]:
    return beside_etcd("1,000 watchers of one key", measure, rounds)
