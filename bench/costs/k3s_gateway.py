"""What the gateway in front of k3s costs: its hop, its CPU time under an idle control plane, and its memory with many CRDs."""
import contextlib
import http.client
import json
import os
import statistics
import time
from pathlib import Path

from failures.availability import TIMEOUT_S, cell, observe, restart_member
from lib.k3s_site import GATEWAY, Site, cpu_seconds, process_of, rss_mib
from lib.report import table
from lib.servers import LOADGEN, median, say
from sizing.crds import DEFINITIONS, definition
from testlib import cleanups, run, until
from testlib.api_load import ApiLoad

CRDS, IDLE_S = 500, 30
PORTS = {"directly": 2379, "through the gateway": 23790}


def hop(site: Site, rounds: int) -> list[list[float | str]]:
    def load(kind: str, port: int) -> dict[str, list[float]]:
        files = site.own.files
        return dict(json.loads(run(*site.own.enter_network, LOADGEN, kind, "--url", f"https://127.0.0.1:{port}",
                                   "--clients", 1, "--conns", 1, "--keys", 100, "--seconds", 2,
                                   "--ca", files / "client-ca.crt", "--cert", files / "k3s.crt", "--key", files / "k3s.key")))
    load("fill", PORTS["directly"])
    found = [{f"p50 of a {kind}, {way} (µs)": statistics.median(load(kind, port)["latencies_us"])
              for kind in ("get", "put") for way, port in PORTS.items()} for _ in range(rounds)]
    return [[name, median(found, name)] for name in found[0]]


def idle_cost(pid: int, when: str) -> list[list[float | str]]:
    time.sleep(IDLE_S / 2)
    before = cpu_seconds(pid)
    time.sleep(IDLE_S)
    return [[f"CPU {when} (% of one core)", (cpu_seconds(pid) - before) / IDLE_S * 100],
            [f"RSS {when} (MiB)", rss_mib(pid)],
            [f"open files {when}", len(list(Path(f"/proc/{pid}/fd").iterdir()))]]


def add_crds(load: ApiLoad) -> None:
    waiting = list(range(CRDS))

    def all_are_served() -> bool:
        with contextlib.suppress(http.client.HTTPException):
            while waiting:
                load.request("GET", f"/apis/group{waiting[-1] // 20}.example.com/v1/kind{waiting[-1]}s")
                waiting.pop()
        return not waiting
    for number in waiting:
        load.request("POST", DEFINITIONS, definition(number))
    until(all_are_served, "the API server to serve every CRD", 600)


def restart_and_return(site: Site) -> None:
    """The gateway brings back about 32 connections a second."""
    restart_member(site)
    time.sleep(CRDS / 32)


def restarts(site: Site, load: ApiLoad, rounds: int) -> list[list[float | str]]:
    runs = [observe(site, load, restart_and_return) for _ in range(rounds)]
    say(f"  restarts: {runs}")
    return [[f"this host's member restarts, with {CRDS} CRDs", cell(runs)]]


def k3s_gateway(rounds: int) -> list[str]:
    with cleanups():
        site = Site(3)
        site.start_kubernetes()
        gateway, load = process_of(site.own, GATEWAY), ApiLoad(site.own, TIMEOUT_S)
        rows = idle_cost(gateway, "without CRDs") + hop(site, rounds)
        add_crds(load)
        rows += idle_cost(gateway, f"with {CRDS} CRDs")
        rows += restarts(site, load, rounds)
    return table(["the gateway", ""], rows)


def crd_restart(rounds: int, other: str | None) -> list[str]:
    """Only the last row. `other` is an orlop program, with its tools beside it."""
    with cleanups():
        site = Site(3, other and os.path.dirname(other))
        site.start_kubernetes()
        load = ApiLoad(site.own, TIMEOUT_S)
        add_crds(load)
        time.sleep(IDLE_S)  # the controllers begin to watch them
        return table(["the gateway", other or ""], restarts(site, load, rounds))
