"""Three members under a real kube-apiserver: what a rolling restart of the members, and a restart of the API server, cost."""
import base64
import contextlib
import functools
import http.client
import json
import random
import re
import resource
import sys
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

from apiserver import CORE, LEASES, READY_S, ApiServer, api_server, pod
from driver import Driver
from report import figure, medians, ratio, table
from servers import PROGRAMS, Member, Trio, say
from sizes import await_rest
from stores import Call, encoded, one

PODS, TEMPLATE = "/registry/pods/default/", "pod-00000000"
OBJECTS, BATCH, WRITERS, WRITES_PER_S, POLL_S = 50000, 2000, 4, 50, 0.2
Figures = dict[str, float]


class Cluster:
    """Three members, with their CPU time and peak memory across restarts."""

    def __init__(self, trio: Trio) -> None:
        self.trio, self.members = trio, trio.members
        self.stopping_s = self.stopped_cpu_s = self.scraping_cpu_s = self.peak_kib = 0.0

    def cpu_s(self) -> float:
        return float(self.stopped_cpu_s - self.scraping_cpu_s + sum(m.cpu_us() for m in self.members) / 1e6)

    def peak_mib(self) -> float:
        self.peak_kib = max(self.peak_kib, *(m.rss_kib(high=True) for m in self.members))
        return self.peak_kib / 1024

    def restart(self, member: Member) -> None:
        self.peak_mib()
        before, began = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
        member.stop()
        self.stopping_s += time.monotonic() - began
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        self.stopped_cpu_s += after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
        member.start()

    def watchers(self) -> tuple[int, int]:
        """All watchers of the members, and those that lag."""
        text = ""
        for m in self.members:
            with urllib.request.urlopen(f"{m.url}/metrics", timeout=READY_S) as page:
                text += page.read().decode()
        total, slow = (sum(map(float, re.findall(rf"^etcd_debugging_mvcc_{name}_total (.*)", text, re.M)))
                       for name in ("watcher", "slow_watcher"))
        return int(total), int(slow)

    def scrape_cpu_s(self) -> float:
        """What watchers() costs the members. They must be idle."""
        costs = []
        for _ in range(5):
            before = self.cpu_s()
            self.watchers()
            costs.append(self.cpu_s() - before)
        return min(costs)

    def await_watchers(self, count: int, scrape_cpu_s: float) -> None:
        """Until so many watchers exist and have caught up. Asking is not counted as the members' work."""
        deadline = time.monotonic() + READY_S
        while time.monotonic() < deadline:
            total, slow = self.watchers()
            self.scraping_cpu_s += scrape_cpu_s
            if total >= count and slow == 0:
                return
            time.sleep(POLL_S)
        sys.exit(f"bench: of {count} watches, {total} have resumed and {slow} lag after {READY_S} s")


def copies(stored: bytes, count: int) -> Iterator[Call]:
    """Puts of a stored pod, each with its own name, UID and settings. All keep their length, so the protobuf stays valid."""
    rng, parts = random.Random(0), re.split(rb"((?<=-)[0-9a-f]{12}|[0-9a-f]{24,})", stored)
    for n in range(1, count):
        name = f"pod-{n:08}"
        parts[1::2] = (rng.randbytes(len(part) // 2).hex().encode() + part[:len(part) % 2] for part in parts[1::2])
        value = b"literal " + b"".join(parts).replace(TEMPLATE.encode(), name.encode())
        yield "KV.Put", one(PODS + name) | {"value": base64.b64encode(value).decode()}


def await_pod(api: ApiServer, name: str) -> None:
    """Until the API server's watch cache has this pod."""
    deadline = time.monotonic() + READY_S
    while time.monotonic() < deadline:
        with contextlib.suppress(http.client.HTTPException):
            if json.loads(api.client().request("GET", f"{CORE}/pods?resourceVersion=0&fieldSelector=metadata.name%3D{name}"))["items"]:
                return
        time.sleep(POLL_S)
    sys.exit(f"bench: kube-apiserver does not list {name} after {READY_S} s")


def fill(cluster: Cluster, api: ApiServer, objects: int) -> None:
    """The API server creates one pod. Its copies go straight into the store, which is many times faster."""
    api.client().request("POST", f"{CORE}/pods", pod(TEMPLATE, random.Random(0)))
    stored = base64.b64decode(json.loads(cluster.trio.etcdctl("get", PODS + TEMPLATE, "-w", "json"))["kvs"][0]["value"])
    puts = list(copies(stored, objects))
    with contextlib.closing(Driver(cluster.trio.leader)) as driver:
        for first in range(0, len(puts), BATCH):
            driver.require({"clients": [puts[first:first + BATCH]], "pipelined": True})
    await_pod(api, f"pod-{objects - 1:08}")


def renew_lease(api: ApiServer, node: str) -> Callable[[], None]:
    """Returns a function that renews a node's lease. Like a kubelet, it retries after an error."""
    client = api.client()
    client.request("POST", LEASES, {"metadata": {"name": node}})

    def renew() -> None:
        deadline = time.monotonic() + READY_S
        while time.monotonic() < deadline:
            with contextlib.suppress(http.client.HTTPException):
                client.request("PATCH", f"{LEASES}/{node}", {"spec": {"holderIdentity": random.randbytes(8).hex()}})
                return
        sys.exit(f"bench: a lease could not be renewed for {READY_S} s")

    return renew


def write_until(done: threading.Event, write: Callable[[], None], offset_s: float) -> list[float]:
    """A latency counts from when the write was due, so a stall shows in every write that it delays."""
    latencies, due = [], time.monotonic() + offset_s
    while not done.wait(max(0, due - time.monotonic())):
        write()
        latencies.append(time.monotonic() - due)
        due += WRITERS / WRITES_PER_S
    return latencies


def observe(name: str, cluster: Cluster, writers: Sequence[Callable[[], None]], action: Callable[[], None]) -> Figures:
    await_rest(*cluster.members)
    done, cpu_s, began = threading.Event(), cluster.cpu_s(), time.monotonic()
    with ThreadPoolExecutor(WRITERS) as pool:
        running = [pool.submit(write_until, done, write, n / WRITES_PER_S) for n, write in enumerate(writers)]
        try:
            action()
        finally:
            done.set()
        seconds, latencies = time.monotonic() - began, sorted(s for writer in running for s in writer.result())
    await_rest(*cluster.members)
    return {f"{name}: time (s)": seconds, f"{name}: CPU of the members (s)": cluster.cpu_s() - cpu_s,
            f"{name}: p99 of writes (ms)": 1000 * latencies[int(0.99 * len(latencies))]}


def rolling_restart(cluster: Cluster, api: ApiServer) -> Figures:
    """Followers first. The next member stops when every watch has resumed and caught up."""
    writers = [renew_lease(api, f"node-{n}") for n in range(WRITERS)]
    await_rest(*cluster.members)
    leader, (watchers, _), scrape_cpu_s = cluster.trio.find_leader(), cluster.watchers(), cluster.scrape_cpu_s()

    def roll() -> None:
        for member in sorted(cluster.members, key=lambda m: m is leader):
            cluster.restart(member)
            cluster.await_watchers(watchers, scrape_cpu_s)

    figures = observe("rolling restart", cluster, writers, roll)
    return figures | {"rolling restart: time spent waiting for members to exit (s)": cluster.stopping_s}


def api_server_restart(cluster: Cluster, api: ApiServer) -> Figures:
    """Meanwhile, writes can only go straight to the store."""
    def restart() -> None:
        api.stop()
        api.start()
        await_pod(api, TEMPLATE)

    leader = cluster.trio.find_leader()
    job = {"clients": [[("KV.Put", one("probe") | {"value": encoded("random 500 0")})]]}
    with contextlib.ExitStack() as stack:
        drivers = [stack.enter_context(contextlib.closing(Driver(leader))) for _ in range(WRITERS)]
        return observe("API server restart", cluster, [functools.partial(d.require, job) for d in drivers], restart)


def measure(kind: str, objects: int, rounds: int) -> Figures:
    with Trio(kind) as trio, api_server(trio.members) as api:
        cluster = Cluster(trio)
        fill(cluster, api, objects)
        say(f"  {kind}: {objects:,} pods are loaded")
        rolling = rolling_restart(cluster, api)  # once, because later ones might find the watches less far behind
        again = [api_server_restart(cluster, api) for _ in range(rounds)]
        for figures in rolling, *again:
            say(f"  {kind}: " + "; ".join(f"{name} {figure(value)}" for name, value in figures.items()))
        return rolling | medians(again, list(again[0])) | {"peak memory of a member (MiB)": cluster.peak_mib()}


def run_all(objects: int, rounds: int, other: str | None) -> dict[str, Figures]:
    """`other` is a second orlop program."""
    if other:
        PROGRAMS["other"] = other
    return {kind: measure(kind, objects, rounds) for kind in ("etcd", "orlop", *["other"] * bool(other))}


def beside(found: dict[str, Figures], base: str, objects: int) -> list[str]:
    return table([f"three members, {objects:,} pods", base, "orlop", f"orlop / {base}"],
                 ([name, theirs, found["orlop"][name], ratio(found["orlop"][name], theirs)] for name, theirs in found[base].items()))


def report(found: dict[str, Figures], objects: int) -> list[str]:
    return [*beside(found, "etcd", objects), *(["", *beside(found, "other", objects)] if "other" in found else [])]


def restarts(objects: int | None, rounds: int, other: str | None) -> list[str]:
    return report(run_all(objects or OBJECTS, rounds, other), objects or OBJECTS)
