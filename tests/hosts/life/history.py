"""The model of a site's content: every put and delete, every restore, and the only reasons for which a write may be lost.

A restore founds a cluster with a new ID. That cluster has exactly the writes up to the restored point, and its own.
"""
import itertools
import math
import re
import threading
import time
from base64 import b64decode
from dataclasses import dataclass
from enum import Enum

from k3s_client import REQUEST_ERRORS, ask, call, connect
from testlib import b64, expect

WRITE_PAUSE_SECONDS = 0.3


class Loss(Enum):
    """Each value is a phrase of the manual's page "What can be lost"."""

    QUORUM = "When a quorum of members is lost"
    CLONE = "may take it for a restart of the original"
    OLD_QUORUM = "a majority that shows only old data"
    UNREACHED = "Old members cannot reach their successor"
    TWO_RECOVERIES = "Two recoveries"


@dataclass
class Write:
    """A key is put once, and deleted at most once."""

    key: str
    deletes: bool
    address: str
    sent: float
    acknowledged: float = math.inf
    cluster: int = 0
    revision: int = 0
    is_certain: bool = False  # not without a response, nor after an excused loss


@dataclass
class Point:
    cluster: int
    revision: int
    time: float  # no later write is in it


@dataclass
class Restore:
    point: Point
    time: float
    cluster: int | None  # that it has founded; None: not seen yet


@dataclass
class Excuse:
    loss: Loss
    since: float
    until: float
    address: str | None

    def covers(self, w):
        return self.since <= w.acknowledged and w.sent <= self.until and self.address in (None, w.address)


def point_of(response, then):
    return Point(int(response["header"]["cluster_id"]), int(response["header"]["revision"]), then)


def read_all(host):
    """The point, and the revision of each key; or None."""
    got = ask(host, "kv/range", {"key": b64("/w/"), "range_end": b64("/w0"), "keys_only": True}, seconds=30)
    return got and (point_of(got, time.monotonic()), {b64decode(kv["key"]).decode(): int(kv["mod_revision"]) for kv in got.get("kvs", [])})


def describe(writes):
    now = time.monotonic()
    return (f"{len(writes)} through {sorted({w.address for w in writes})}, from {now - writes[0].sent:.0f} to "
            f"{now - writes[-1].sent:.0f} s ago, such as {writes[0]}") if writes else ""


class History:
    def __init__(self, first):
        self.writes, self.excuses, self.restores, self.numbers = [], [], [], itertools.count()
        self.first, self.clusters, self.checked = first.cluster, {first.revision: first.cluster}, 0.0

    def excuse(self, loss, since, until=math.inf, address=None):
        """Without `until`, it lasts until the site is whole again."""
        self.excuses.append(Excuse(loss, since, until, address))

    def is_excused(self, w):
        return any(e.covers(w) for e in self.excuses)

    def send(self, request, address, key=None):
        """Puts a new key, or deletes that one. `request` takes a path and a body. Returns the acknowledged write, or None."""
        w = Write(key or f"/w/{next(self.numbers)}", key is not None, address, time.monotonic())
        self.writes.append(w)
        response = request("kv/deleterange" if w.deletes else "kv/put", {"key": b64(w.key)})
        if response is None:
            return None
        at = point_of(response, time.monotonic())
        w.cluster, w.revision, w.acknowledged = at.cluster, at.revision, at.time
        w.is_certain, self.clusters[at.revision] = not w.deletes or "deleted" in response, at.cluster
        return w

    # --- restores

    def point_at(self, revision):
        """The revisions of two clusters are far apart."""
        return Point(self.clusters[min(list(self.clusters), key=lambda known: abs(known - revision))], revision, time.monotonic())

    def restored(self, point, founded):
        """`founded` is a point of the new cluster, or None."""
        expect(founded is None or founded.cluster not in (self.first, *(r.cluster for r in self.restores)),
               "a restore has succeeded, but the old cluster serves")
        self.restores.append(Restore(point, time.monotonic(), founded and founded.cluster))
        if founded:
            self.clusters[founded.revision] = founded.cluster

    def origin_of(self, cluster):
        known = [r for wanted in (cluster, None) for r in reversed(self.restores) if r.cluster == wanted]
        expect(known, f"cluster {cluster:x} serves, which no restore has founded")
        known[0].cluster = cluster
        return known[0]

    def has(self, point, w):
        while point.cluster not in (w.cluster, self.first):
            point = self.origin_of(point.cluster).point
        return point.cluster == w.cluster and w.revision <= point.revision and w.sent <= point.time

    # --- checks

    def compare(self, point, stored, what):
        """`stored` is the content at that point. Returns the writes that it lacks with an excuse."""
        writes = self.writes[:]
        puts, deletes = ({w.key: w for w in writes if w.deletes == kind} for kind in (False, True))
        lost, undone = [], []
        for key, put in puts.items():
            delete = deletes.get(key)
            is_deleted = delete is not None and delete.is_certain and self.has(point, delete)
            if put.is_certain and key in stored and not self.has(point, put):
                undone.append(put)
            elif key in stored and is_deleted:
                lost.append(delete)
            elif put.is_certain and self.has(point, put) and stored.get(key) != put.revision and not is_deleted:
                lost += [put] * (delete is None or delete.is_certain)
        expect(stored.keys() <= puts.keys(), f"{what} has keys that were written to a copy")
        expect(not undone, f"{what} has writes from after the restored point: {describe(undone)}")
        unexcused = [w for w in lost if not self.is_excused(w)]
        expect(not unexcused, f"{what} has lost writes: {describe(unexcused)}")
        return lost

    def check(self, host):
        """On a whole site. The excuses end, and the writes that were kept must stay."""
        began, got = time.monotonic(), read_all(host)
        if got is None:
            return False
        point, stored = got
        founded = 0 if point.cluster == self.first else self.origin_of(point.cluster).time
        earlier = [w for w in self.writes if w.is_certain and w.acknowledged < began]
        elsewhere = [w for w in earlier if not self.has(point, w) and (w.cluster == point.cluster or w.sent > max(founded, self.checked))]
        unexcused = [w for w in elsewhere if not self.is_excused(w)]
        expect(not unexcused, f"the cluster has lost writes that another history acknowledged: {describe(unexcused)}")
        for w in elsewhere + self.compare(point, stored, "the cluster"):
            w.is_certain = False
        for w in earlier:  # of a key that is gone, either write may have been lost
            w.is_certain &= w.key in stored or not self.is_excused(w)
        sent = 0
        for w in sorted((w for w in earlier if w.is_certain and w.cluster == point.cluster), key=lambda w: w.revision):
            expect(sent <= w.acknowledged, f"two histories: {w} has a higher revision than a later write")
            sent = max(sent, w.sent)
        self.excuses, self.checked = [], began
        return True


class Client(threading.Thread):
    """k3s on one host. It uses its endpoints in turn, and every fifth request deletes one of its keys."""

    def __init__(self, host, history):
        super().__init__(daemon=True)
        self.host, self.history, self.connections, self.ended = host, history, {}, threading.Event()
        self.keys, self.lock = [], threading.Lock()  # the lock pauses it
        self.start()

    def write(self, address, deletes):
        connection = self.connections.pop(address, None) or connect(self.host, address, 2)
        key = self.keys.pop(len(self.keys) // 2) if deletes and self.keys else None
        done = self.history.send(lambda path, body: call(connection, path, body), address, key)
        if done:
            self.connections[address] = connection
            self.keys += [] if key else [done.key]

    def run(self):
        for turn in itertools.count():
            if self.ended.wait(WRITE_PAUSE_SECONDS):
                return
            self.host.supervise()
            try:
                addresses = [self.host.address, *re.findall(r"//([\d.]+):", self.host.k3s_settings()["datastore-endpoint"])[1:]]
                with self.lock:
                    if self.host.enabled:
                        self.write(addresses[turn % len(addresses)], turn % 5 == 4)
            except REQUEST_ERRORS:
                continue
