"""Idle k3s servers from `orlopctl init`, beside kine, etcd and the last release. All run at the same time."""
import contextlib
import functools
import multiprocessing
import os
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from costs import steady
from costs.released import LAST_RELEASE, release_program
from lib import k3s_site
from lib.apiserver import LEASES, api_server
from lib.controllers import controllers, renew_leases
from lib.device import own_device
from lib.etcd_hosts import K3S_TIMEOUTS
from lib.k3s_site import GATEWAY, await_the_others, cpu_seconds, process_of, rss_mib, side_by_side
from lib.own_clock import OWN_CLOCK
from lib.report import table
from lib.servers import PROGRAMS, Run, free_port, median
from testlib import cleanups, started
from testlib.host import Host

WARM_UP_S, KUBELET_S, DAY_S = 60, 10, 86400
OTHER_ELECTIONS = ("cloud-controller-manager", "k3s")
LONG_PERIOD_S = 20  # what `k3s-prepare` sets on an only server
TOTAL_CPU = "CPU with the control plane (%)"
CPU, MEMORY, WRITTEN, SENT = "CPU (% of one core)", "memory (MiB)", "written per day (MiB)", "a follower sends per day (MB)"
Figures = dict[str, float]


def observe(pids: Sequence[int], size: int, counters: Callable[[], Figures], wait: Callable[[float], None], seconds: float) -> Figures:
    """Per member. `counters` are scaled so that their growth per second is the named figure."""
    def read() -> Figures:
        return {CPU: 100 * sum(map(cpu_seconds, pids)) / size} | counters()
    await_the_others()
    wait(WARM_UP_S)
    before, began = read(), time.monotonic()
    wait(seconds)
    after, took = read(), time.monotonic() - began
    return {MEMORY: sum(map(rss_mib, pids)) / size} | {name: (after[name] - before[name]) / took for name in before}


def start_store(kind: str, size: int, directory: str, stack: contextlib.ExitStack) -> tuple[list[int], list[str]]:
    """Its processes, and the API server's flags as k3s would set them."""
    if kind == "kine":
        kine = stack.enter_context(Run(kind, parent=directory))
        return [kine.pid], [f"--etcd-servers={kine.url}"]
    program = release_program() if kind == LAST_RELEASE else PROGRAMS["etcd" if kind == "etcd" else "orlop"]
    site = steady.Site(program, size, directory, K3S_TIMEOUTS)
    if kind == steady.WITHOUT_RULE:
        site.remove_quota_rules()
    if size > 1:
        site.hosts[1].lead()
    pids, urls = [process.pid for process in site.processes], site.urls()[:1] if kind == "etcd" else site.urls()
    if kind != "etcd":
        address = f"127.0.0.1:{free_port()}"
        gateway = started(["gateway", "start", f"--managed-dir={site.hosts[0].files}", f"--listen-addr={address}"], program=program)
        pids.append(gateway.process.pid)
        urls = [f"https://{address}"]
    return pids, site.api_server_flags(urls)


def under_control_plane(kind: str, size: int, period_s: int, seconds: float) -> Figures:
    """`period_s` is the retry period of the elections; 0: there are none."""
    periods = {"node": KUBELET_S} | dict.fromkeys(OTHER_ELECTIONS if period_s else (), period_s)
    with own_device() as device, cleanups(), contextlib.ExitStack() as stack:
        pids, flags = start_store(kind, size, device.directory, stack)
        with ONE_START_AT_A_TIME:
            api = stack.enter_context(api_server([], *flags))
            all_pids = [*pids, api.process.pid, *stack.enter_context(controllers(api, period_s))]
            for name in periods:
                api.client().request("POST", LEASES, {"metadata": {"name": name}})

        def of_one_server() -> Figures:
            return {WRITTEN: device.written() * DAY_S / (1 << 20), TOTAL_CPU: 100 * sum(map(cpu_seconds, all_pids))}
        return observe(pids, size, of_one_server if size == 1 else dict, functools.partial(renew_leases, api, periods), seconds)


def without_clients(kind: str, seconds: float) -> Figures:
    with cleanups():
        site = k3s_site.Site(3, None if kind in PROGRAMS else os.path.dirname(release_program()))
        if kind == "etcd":
            site.switch_to_etcd(K3S_TIMEOUTS)
        site.own.sh("for key in $(seq 100); do /opt/orlop/orlopctl put $key value; done")
        site.own.lead()
        pids, traffic = [process_of(host) for host in site.hosts], Path(f"/proc/{site.hosts[1].pid}/net/dev")
        for host in site.hosts if kind != "etcd" else ():
            host.sh("systemctl start orlop-gateway")
            pids.append(process_of(host, GATEWAY))
        return observe(pids, 3, lambda: {SENT: int(traffic.read_text().split("eth0:")[1].split()[8]) * DAY_S / 1e6}, time.sleep, seconds)


KINDS = ("etcd", LAST_RELEASE, "orlop")
SETUPS: dict[str, Callable[[float], Figures]] = {
    "one server: kine": functools.partial(under_control_plane, "kine", 1, 0),
    "one server: etcd": functools.partial(under_control_plane, "etcd", 1, 2),
    **{f"one server: {kind}": functools.partial(under_control_plane, kind, 1, LONG_PERIOD_S) for kind in (LAST_RELEASE, "orlop")},
    "one server: orlop, k3s's default election periods": functools.partial(under_control_plane, "orlop", 1, 2),
    **{f"three members: {kind}": functools.partial(under_control_plane, kind, 3, 2) for kind in KINDS},
    **{f"three members, no client: {kind}": functools.partial(without_clients, kind) for kind in KINDS},
}
RULE_SETUPS: dict[str, Callable[[float], Figures]] = {
    f"{title}: {kind}": functools.partial(under_control_plane, kind, size, 2)
    for title, size in (("one server", 1), ("three members", 3)) for kind in (steady.WITHOUT_RULE, "orlop")}
ONE_START_AT_A_TIME = multiprocessing.Lock()


def measure(setups: dict[str, Callable[[float], Figures]], seconds: float, name: str) -> Figures:
    Host.start_prefix = OWN_CLOCK
    return setups[name](seconds)


def idle(minutes: float, rounds: int, compares_rule: bool) -> list[str]:
    setups = RULE_SETUPS if compares_rule else SETUPS
    runs = [side_by_side(functools.partial(measure, setups, 60 * minutes), setups) for _ in range(rounds)]
    columns = CPU, TOTAL_CPU, MEMORY, WRITTEN, SENT
    return table(["per member", *columns],
                 ([setup, *(median([run[setup] for run in runs], name) if name in first else "" for name in columns)]
                  for setup, first in runs[0].items()))
