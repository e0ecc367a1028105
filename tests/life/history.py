"""The writes that were acknowledged, and the only reasons for which one may be lost."""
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
    RESTORE = "A restore discards every write after its point"
    CLONE = "may take it for a restart of the original"
    OLD_QUORUM = "Images of a whole quorum"
    UNREACHED = "Old members cannot reach their successor"
    TWO_RECOVERIES = "Two recoveries"


@dataclass
class Write:
    key: str
    revision: int
    address: str
    sent: float
    acknowledged: float


@dataclass
class Excuse:
    loss: Loss
    since: float
    until: float
    address: str | None
    above_revision: int

    def covers(self, w):
        return (self.since <= w.acknowledged and w.sent <= self.until and self.address in (None, w.address)
                and w.revision > self.above_revision)


class History:
    def __init__(self):
        self.writes, self.excuses, self.numbers = [], [], itertools.count()

    def excuse(self, loss, since=0, until=math.inf, address=None, above_revision=0):
        """Without `until`, it lasts until the site is whole again."""
        self.excuses.append(Excuse(loss, since, until, address, above_revision))

    def check(self, host):
        """On a whole site. The excuses end, and the writes that were kept must stay."""
        count, now = len(self.writes), time.monotonic()
        got = ask(host, "kv/range", {"key": b64("/w/"), "range_end": b64("/w0"), "keys_only": True}, seconds=30)
        if got is None:
            return False
        stored = {b64decode(kv["key"]).decode(): int(kv["mod_revision"]) for kv in got.get("kvs", [])}
        kept = [w for w in self.writes[:count] if stored.get(w.key) == w.revision]
        lost = [w for w in self.writes[:count] if stored.get(w.key) != w.revision and not any(e.covers(w) for e in self.excuses)]
        expect(not lost, f"lost writes: {len(lost)} through {sorted({w.address for w in lost})}, "
                         f"from {now - lost[0].sent:.0f} to {now - lost[-1].sent:.0f} s ago" if lost else "")
        sent = 0
        for w in sorted(kept, key=lambda w: w.revision):
            expect(sent <= w.acknowledged or self.excuses, f"two histories: {w} has a higher revision than a later write")
            sent = max(sent, w.sent)
        self.writes[:count], self.excuses = kept, []
        return True


class Client(threading.Thread):
    """k3s on one host. It uses its endpoints in turn."""

    def __init__(self, host, history):
        super().__init__(daemon=True)
        self.host, self.history, self.connections, self.ended = host, history, {}, threading.Event()
        self.start()

    def write(self, address):
        connection = self.connections.pop(address, None) or connect(self.host, address, 2)
        key, sent = f"/w/{next(self.history.numbers)}", time.monotonic()
        response = call(connection, "kv/put", {"key": b64(key)})
        if response is not None:
            self.history.writes.append(Write(key, int(response["header"]["revision"]), address, sent, time.monotonic()))
            self.connections[address] = connection

    def run(self):
        for turn in itertools.count():
            if self.ended.wait(WRITE_PAUSE_SECONDS):
                return
            self.host.supervise()
            try:
                addresses = [self.host.address, *re.findall(r"//([\d.]+):", self.host.k3s_settings()["datastore-endpoint"])[1:]]
                if self.host.enabled:
                    self.write(addresses[turn % len(addresses)])
            except REQUEST_ERRORS:
                continue
