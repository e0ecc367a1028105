"""The CPU time that authentication costs the members of `init --k3s`, under a real API server.

Short blocks of the same requests run with and without authentication, in the order off, on, on, off. So a growing store
and a changing load on the machine affect both alike.
"""
import argparse
import statistics
from concurrent.futures import ThreadPoolExecutor

from costs.steady import Site
from lib.apiserver import CLIENTS, LEASES, Client, api_server, live
from lib.report import table
from lib.servers import ORLOP, say, scratch
from testlib import cleanups

PODS_PER_CLIENT, CYCLES_PER_ROUND = 5, 4


def block(site: Site, clients: list[Client], name: str) -> float:
    """The members' CPU time for the life of one pod, in microseconds."""
    def play(number: int) -> None:
        for i in range(PODS_PER_CLIENT):
            live(clients[number], f"pod-{name}-{number}-{i}", f"node-{number}")

    before = site.cpu_seconds()
    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(play, range(len(clients))))
    return 1e6 * (site.cpu_seconds() - before) / len(clients) / PODS_PER_CLIENT


def cycle(site: Site, clients: list[Client], number: int) -> tuple[float, float]:
    """Without and with authentication."""
    used = {"disable": 0.0, "enable": 0.0}
    for step, switch in enumerate(("disable", "enable", "enable", "disable")):
        site.hosts[0].ctl("auth", switch)
        used[switch] += block(site, clients, f"{number}-{step}") / 2
    say(f"  cycle {number}: {used}")
    return used["disable"], used["enable"]


def authentication(o: argparse.Namespace) -> list[str]:
    with scratch() as directory, cleanups():
        site = Site(ORLOP, o.members, directory)
        site.hosts[0].ctl("cert", "issue", "app", f"--dir={directory}")
        with api_server([], *site.api_server_flags(site.urls())) as api:
            clients = [api.client() for _ in range(CLIENTS)]
            for number, client in enumerate(clients):
                client.request("POST", LEASES, {"metadata": {"name": f"node-{number}"}})
            block(site, clients, "warm-up")
            cycles = [cycle(site, clients, number) for number in range(o.rounds * CYCLES_PER_ROUND)]
    changes = [100 * (on / off - 1) for off, on in cycles]
    return table(["members", "CPU per pod, without (µs)", "with authentication (µs)", "change (%)", "standard error (%)"],
                 [[o.members, *map(statistics.mean, zip(*cycles, strict=True)), f"{statistics.mean(changes):+.1f}",
                   statistics.stdev(changes) / len(changes) ** 0.5]])
