"""orlop and etcd with the same data, and what a scenario costs each of them.

orlop gets the store's writes, and etcd restores a snapshot of the result. So both have the same revisions, and etcd has an
unfragmented file. A cost is the CPU time of the whole process until it is idle again, less that of idling and of the concurrent puts.
"""
import contextlib
import math
import os
import random
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from lib.servers import CLIENTS, Server, say, scratch
from search.driver import Driver, Job
from search.scenarios import Effect, Scenario, Work
from search.stores import SMALL_BUDGET, Store

Observer = Callable[[Server], contextlib.AbstractContextManager[None]]  # of orlop, during a measurement
CALIBRATION_S, REST_S_MAX, REST_CPU_SHARE, CALLS_MAX = 0.4, 60, 0.03, 4000
READINGS_MAX, USUAL_IDLE_SHARE, USUAL_PROBE_CPU_S = 20, 0.01, 0.002
# How long a server must be idle. etcd commits 100 ms after a write, and orlop can start to rewrite files a second after a compaction.
REST_S = {Effect.READS: 0.02, Effect.WRITES: 0.11, Effect.DELETES: 0.2, Effect.COMPACTS: 1.3, Effect.REWRITES: 0.3}


@dataclass
class Cost:
    cpu_s: float = 0
    seconds: float = 0
    rounds: int = 0
    probes: list[float] = field(default_factory=list)  # latencies of the concurrent puts
    amounts: list[dict[str, int]] = field(default_factory=list)
    error: str = ""


class Side:
    """A server, and the program that sends it requests."""

    def __init__(self, kind: str, directory: str, flags: list[str]) -> None:
        os.mkdir(directory)
        self.server, self.started = Server(kind, directory, flags=flags, start=False), contextlib.ExitStack()
        self.idle_share = self.probe_cpu_s = 0.0

    def start(self) -> None:
        self.server.start()
        self.started.callback(lambda: self.server.process.poll() is None and self.server.stop())
        self.driver = self.started.enter_context(contextlib.closing(Driver(self.server)))

    def stop(self) -> None:
        self.started.close()

    def restart(self) -> None:
        self.stop()
        self.start()

    def fill(self, store: Store) -> None:
        """Starts the server, and writes the store."""
        self.start()
        for calls in store.writes():
            self.driver.require({"clients": [calls], "pipelined": True})

    def cpu_s(self) -> float:
        return float(self.server.cpu_us()) / 1e6

    def is_running(self) -> bool:
        """On a busy machine, a thread with work to do may get no CPU time for a while."""
        for thread in os.listdir(f"/proc/{self.server.pid}/task"):
            with contextlib.suppress(OSError), open(f"/proc/{self.server.pid}/task/{thread}/stat") as f:
                if f.read().rpartition(") ")[2][:1] in ("R", "D"):
                    return True
        return False

    def await_rest(self, seconds: float) -> None:
        deadline = time.monotonic() + REST_S_MAX
        while time.monotonic() < deadline:
            before = self.cpu_s()
            time.sleep(seconds)
            if self.cpu_s() - before <= REST_CPU_SHARE * seconds and not self.is_running():
                return

    def calibrate(self) -> None:
        """Takes the lowest of several readings. Background work that counted as idling would be subtracted from every cost."""
        def cost(probe: bool) -> float:
            before = self.cpu_s()
            probes = len(self.driver.run({"probe": probe, "idle": CALIBRATION_S / 2})["probes"])
            return (self.cpu_s() - before) / (max(1, probes) if probe else CALIBRATION_S / 2)

        idle, probe = math.inf, math.inf
        for reading in range(READINGS_MAX):
            self.await_rest(REST_S[Effect.DELETES])
            idle, probe = min(idle, cost(False)), min(probe, cost(True))
            if reading > 0 and idle <= USUAL_IDLE_SHARE and probe <= USUAL_PROBE_CPU_S:
                break
        else:
            say(f"  {self.server.kind} idles at {idle:.1%} of a CPU and needs {1000 * probe:.1f} ms for a put: its costs may be too low")
        self.idle_share, self.probe_cpu_s = idle, max(0, probe - idle * 0.02)
        self.await_rest(REST_S[Effect.WRITES])


class Meter:
    """The cost of the jobs that one side runs from now on."""

    def __init__(self, side: Side) -> None:
        self.side, self.cost, self.began, self.cpu_s = side, Cost(), time.monotonic(), side.cpu_s()

    def run(self, job: Job, rounds: int) -> None:
        result, cost = self.side.driver.run(job), self.cost
        cost.seconds += result["seconds"]
        cost.rounds += rounds
        cost.probes += result["probes"]
        cost.amounts.append(result["amount"])
        cost.error = cost.error or result["error"]

    def read(self) -> Cost:
        overhead = (time.monotonic() - self.began) * self.side.idle_share + len(self.cost.probes) * self.side.probe_cpu_s
        used = self.side.cpu_s() - self.cpu_s
        self.cost.cpu_s = max(used - overhead, used / 4)  # a difference of two similar readings would be noise
        return self.cost


def job_of(work: Work, rounds: int, rng: random.Random) -> Job:
    return {"clients": [[call for _ in range(rounds) for call in work.calls(rng)] for _ in range(work.clients)], "watches": work.streams}


class Pair:
    def __init__(self, store: Store, directory: str) -> None:
        self.orlop = Side("orlop", os.path.join(directory, "orlop"), ["--memory-budget", SMALL_BUDGET] if store.small_budget else [])
        self.etcd = Side("etcd", os.path.join(directory, "etcd"), [])
        self.store, self.snapshot = store, os.path.join(directory, "snapshot.db")

    def on_both(self, action: Callable[[Side], None]) -> None:
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(action, (self.etcd, self.orlop)))

    def load(self) -> None:
        self.orlop.fill(self.store)
        subprocess.run([os.path.join(CLIENTS, "etcdctl"), "--endpoints", self.orlop.server.url, "snapshot", "save", self.snapshot],
                       check=True, capture_output=True)
        self.etcd.server.restore(self.snapshot)
        os.remove(self.snapshot)
        self.on_both(lambda side: side.restart() if side is self.etcd or self.store.reopened else None)
        self.etcd.driver.require({"clients": [[("Maintenance.Hash", {})]]})  # maps all pages of its file, as the writes would have
        self.on_both(Side.calibrate)
        # Background work that falls into the calibration would flatter orlop.
        self.orlop.idle_share = min(self.orlop.idle_share, self.etcd.idle_share)
        self.orlop.probe_cpu_s = min(self.orlop.probe_cpu_s, self.etcd.probe_cpu_s)

    def measure(self, scenario: Scenario, enough_s: float, attempt: int = 0,
                during: Observer = lambda _: contextlib.nullcontext()) -> tuple[Cost, Cost]:
        """Returns the costs of etcd and of orlop. They take turns, until one has used `enough_s` of CPU time."""
        work, rng = scenario.work, random.Random(f"{scenario.id} {attempt}")
        if scenario.restarted:
            self.on_both(Side.restart)
            self.on_both(lambda side: side.await_rest(REST_S[Effect.WRITES]))
        with during(self.orlop.server):
            meters, rounds = [Meter(self.etcd), Meter(self.orlop)], 1
            while rounds:
                job = job_of(work, rounds, rng) | {"probe": True}
                for meter in meters:
                    meter.run(job, rounds)
                rounds = 0 if work.effect >= Effect.DELETES else next_rounds(scenario, [meter.read() for meter in meters], enough_s)
            if scenario.defragments_etcd:
                self.etcd.driver.require({"clients": [[("Maintenance.Defragment", {})]]})
            self.on_both(lambda side: side.await_rest(REST_S[work.effect]))
            return meters[0].read(), meters[1].read()


def next_rounds(scenario: Scenario, costs: list[Cost], enough_s: float) -> int:
    """The rounds of the next turn, or 0. After a restart, little is done, so that the caches stay cold."""
    work, done = scenario.work, costs[0].rounds
    progress = max(max(cost.cpu_s, cost.seconds / 3) for cost in costs) / (enough_s / 5 if scenario.restarted else enough_s)
    if progress >= 0.8 or any(cost.error for cost in costs) or scenario.restarted and work.streams:
        return 0
    return 1 if work.streams else max(1, min(int(done / progress) - done, 20 * done, CALLS_MAX // work.clients))


@contextlib.contextmanager
def loaded(store: Store) -> Iterator[Pair]:
    with scratch() as directory:
        pair = Pair(store, directory)
        try:
            pair.load()
            yield pair
        finally:
            pair.on_both(Side.stop)
