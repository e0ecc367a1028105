"""Kills and partitions under a real API server, with the witness in a real S3 server."""
import contextlib
import itertools
import random
import threading
from concurrent.futures import ThreadPoolExecutor

from pairs import one_copy, pair, settled
from testlib import LONG, ROOT, PeerProxy, b64, expect, expect_equal, post, run, start_s3, test, until
from testlib.api_server import CONFIG_MAPS, REQUEST_ERRORS, ApiServer

FAULTS = 100 if LONG else 3


class Load:
    """Creates objects through the API server, and reads the last acknowledged one from each member."""

    def __init__(self, api):
        self.api, self.created, self.stopped = api, [], threading.Event()

    def write(self):
        for number in itertools.count():
            if self.stopped.wait(0.03):
                return
            if self.api.request(CONFIG_MAPS, {"metadata": {"name": f"c{number}"}}):
                self.created.append(f"c{number}")

    def read(self, member):
        count = 0
        while not self.stopped.wait(0.03):
            name = self.created[-1]
            with contextlib.suppress(*REQUEST_ERRORS):
                found = post(member.url, "kv/range", {"key": b64(f"/registry/configmaps/default/{name}")})
                expect("code" in found or "kvs" in found, f"{member.name} served a read without {name}")
                count += "code" not in found
        return count

    def await_writes(self):
        goal = len(self.created) + 2
        until(lambda: len(self.created) >= goal, "writes through the API server")


@contextlib.contextmanager
def kill(victim, _):
    victim.kill()
    yield


@contextlib.contextmanager
def pause(victim, _):
    victim.server.pause()
    yield
    victim.server.resume()


@contextlib.contextmanager
def partition(_, proxies):
    for proxy in proxies:
        proxy.stop()
    yield
    for proxy in proxies:
        proxy.start()


def inflict_faults(cluster, proxies, load):
    for fault in itertools.islice(itertools.cycle([kill, partition, pause, kill, partition]), FAULTS):
        victim, other = random.sample(settled(cluster), 2)
        survivors = [other, victim] if fault is partition else [other]
        with fault(victim, proxies):
            until(lambda survivors=survivors: any(map(one_copy, survivors)), "one server to go on")
            load.await_writes()
    settled(cluster)


@test
def no_write_is_lost_and_no_read_is_stale():
    cluster = pair(url="s3://bucket/shop", env=start_s3()[1])
    proxies = [PeerProxy(member) for member in cluster]
    programs = run(f"{ROOT}/tests/apps/kubernetes/build", "controlplane", seconds=3600).strip()
    load = Load(ApiServer(cluster.start(), programs))
    with ThreadPoolExecutor() as pool:
        try:
            writer = pool.submit(load.write)
            load.await_writes()
            readers = [pool.submit(load.read, member) for member in cluster]
            inflict_faults(cluster, proxies, load)
        finally:
            load.stopped.set()
    writer.result()
    reads = [reader.result() for reader in readers]
    expect(all(reads), f"successful reads by member: {reads}")
    for member in cluster:
        stored = {key.rpartition("/")[2] for key in member.contents()}
        expect_equal(set(load.created) - stored, set(), f"acknowledged objects that {member.name} lacks")
    print(f"{FAULTS} faults, {len(load.created)} writes, {sum(reads)} reads")
