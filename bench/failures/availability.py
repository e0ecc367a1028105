"""What the users of a healthy host's API server see while servers and members fail."""
import functools
import os
import signal
import statistics
import time
from collections.abc import Callable, Sequence

from lib.etcd_hosts import K3S_TIMEOUTS
from lib.k3s_site import Site, await_the_others, process_of, side_by_side
from lib.report import table
from lib.servers import median, say
from testlib import cleanups
from testlib.api_load import RATE, ApiLoad
from testlib.lan import S3
from testlib.systemd_host import SystemdHost

TIMEOUT_S = 15
OUTAGE_S = 15  # controllers exit after 10 s without a renewal
SETTLE_S = 6  # the gateway has then returned to its own member
Figures = dict[str, float]


def lose_power(site: Site) -> None:
    site.hosts[-1].power_off()
    time.sleep(OUTAGE_S - SETTLE_S)


def return_host(site: Site) -> None:
    site.hosts[-1].boot()
    site.await_health()


def restart_member(site: Site) -> None:
    site.own.sh(f"systemctl restart {site.unit}")


def reboot_the_others(site: Site) -> None:
    for host in site.hosts[:0:-1]:
        host.sh(f"systemctl stop {site.unit}")
        host.power_off()
        host.boot()
        site.await_health()


def stop_member(site: Site) -> None:
    site.own.sh(f"systemctl stop {site.unit}; sleep {OUTAGE_S}; systemctl start {site.unit}")


def freeze_member(site: Site) -> None:
    member = process_of(site.own)
    os.kill(member, signal.SIGSTOP)
    time.sleep(OUTAGE_S)
    os.kill(member, signal.SIGCONT)


def wipe_member(site: Site) -> None:
    site.own.sh("systemctl stop orlop; rm -r /var/lib/orlop/data; systemctl start orlop")
    site.await_health()


def change_a_setting(site: Site) -> None:
    """One that makes every member restart."""
    site.own.ctl("settings", "set", f"--witness=s3://bucket/{time.time_ns()}", env=S3)


def upgrade(site: Site) -> None:
    """To the same server with one more byte."""
    for host in site.hosts:
        host.sh("mkdir -p /var/next; cp /usr/local/bin/orlop* /var/next; echo >>/var/next/orlop; /var/next/orlopctl upgrade --yes")


def own(site: Site) -> SystemdHost:
    return site.own


def last(site: Site) -> SystemdHost:
    return site.hosts[-1]


# A name, the event, and the leader before it.
Step = tuple[str, Callable[[Site], None], Callable[[Site], SystemdHost] | None]
COMMON: list[Step] = [
    ("a follower's host loses power", lose_power, own), ("the follower's host returns", return_host, None),
    ("the leader's host loses power", lose_power, last), ("the leader's host returns", return_host, None),
    ("the other servers reboot in turn", reboot_the_others, last),
    ("this host's member restarts", restart_member, own),
    ("this host's member is stopped", stop_member, last),
    ("this host's member is frozen", freeze_member, last),
]
MANAGED: list[Step] = [
    ("this host's member is wiped", wipe_member, last),
    ("a setting changes", change_a_setting, last),
    ("all members are upgraded", upgrade, last),
]
ALL_LISTED = "etcd, all members listed"
# The number of servers, etcd's flags, and the events.
SETUPS: dict[str, tuple[int, Sequence[str] | None, list[Step]]] = {
    "orlop": (3, None, COMMON + MANAGED), "orlop, two servers": (2, None, COMMON),
    "etcd as in k3s": (3, K3S_TIMEOUTS, COMMON), "etcd as in kubeadm": (3, (), COMMON), ALL_LISTED: (3, (), COMMON),
}


def observe(site: Site, load: ApiLoad, event: Callable[[Site], None]) -> Figures:
    with load.running() as outcome:
        began = time.monotonic()
        time.sleep(1)
        event(site)
        time.sleep(1)
        during = int((time.monotonic() - began) * RATE)  # the requests that were due by now
        time.sleep(SETTLE_S - 1)
    if outcome.failures:
        say(f"    the first failure on {site.unit}: {outcome.failures[0]}")
    return {"failed": len(outcome.failures), "slowest": max(outcome.request_seconds + outcome.event_seconds),
            "p50": statistics.median(outcome.request_seconds[RATE:during]), "exits": site.start_controllers()}


def measure(rounds: int, setup: str) -> dict[str, list[Figures]]:
    size, etcd_flags, steps = SETUPS[setup]
    found: dict[str, list[Figures]] = {}
    with cleanups():
        site = Site(size)
        if etcd_flags is not None:
            site.switch_to_etcd(etcd_flags)
        if setup == ALL_LISTED:
            site.list_all_members()
        site.start_kubernetes()
        load = ApiLoad(site.own, TIMEOUT_S)
        await_the_others()
        time.sleep(OUTAGE_S)  # the controllers fill their caches
        for name, event, leader in steps * rounds:
            if leader:
                site.await_health()
                leader(site).lead()
            found.setdefault(name, []).append(observe(site, load, event))
            say(f"  {setup}, {name}: {found[name][-1]}")
    return found


def cell(runs: Sequence[Figures]) -> str:
    return f"{median(runs, 'failed'):g} failed, {median(runs, 'slowest'):.2f} s" + (", controllers exit" if median(runs, "exits") else "")


def availability(rounds: int) -> list[str]:
    """One site at a time: an API server that recovers takes both cores, and would delay the requests of other sites."""
    found: dict[str, dict[str, list[Figures]]] = {}
    for setup in SETUPS:
        found |= side_by_side(functools.partial(measure, rounds), [setup])
    return table(["event", *found], ([name, *(cell(runs[name]) if name in runs else "" for runs in found.values())]
                                     for name, _, _ in COMMON + MANAGED))
