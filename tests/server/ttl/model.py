"""The model: a table of keys, each on a lease with the earliest and the latest time at which it may end.

Times are true ones, which the machine's wall clock may miss. docs/concepts/ttl.md has the rule."""
import time
from dataclasses import dataclass, replace

from testlib import expect, until

GRACE = 60  # for a long lease under a new leader
# An election timeout, the allowance for another machine's clock, rounding to seconds, and the time of a round of expiry.
LATENESS = 8


def await_no_fault(find_fault):
    """A leader looks at its clocks every second, and at those of its peers every four."""
    deadline = time.monotonic() + 30
    until(lambda: not find_fault() or time.monotonic() > deadline, "a verdict")
    if time.monotonic() > deadline:
        fault = find_fault()
        expect(not fault, fault)


@dataclass
class Lease:
    ttl: int
    earliest: float
    latest: float
    is_per_key: bool
    is_undated: bool = False  # a takeover gives it its TTL

    def widened(self, seconds):
        return replace(self, earliest=self.earliest - seconds, latest=self.latest + seconds)


@dataclass
class Point:
    """A moment that can be restored."""
    keys: dict
    leases: dict
    clock_changes: float
    revision: int
    target: str
    snapshot: str
    restores: int


class Model:
    def __init__(self, store, clock):
        self.store, self.clock = store, clock
        self.skipped = 0  # the true time is so far ahead of the real one
        self.clock_changes = 0  # the sum of all steps of the wall clock
        self.keys = {}  # the value and the lease's ID
        self.leases = {}  # also those that have lost their keys

    def now(self):
        return time.time() + self.skipped

    def is_session(self, lease):
        return not lease.is_per_key and lease.ttl <= 60 and not self.store.is_lone

    def add_lease(self, number, ttl, earliest, latest):
        lease = self.leases[number] = Lease(ttl, earliest, latest, is_per_key=number >> 40 == 0x6f7274)
        lease.is_undated = self.is_session(lease)

    def surely_runs(self, lease):
        """Also when a slow command gets to it."""
        return lease.earliest > self.now() + 120

    def sleep(self, seconds):
        self.skipped += seconds
        self.clock.sleep(seconds)

    def allow_grace(self):
        for lease in self.leases.values():
            allowance = 0 if lease.is_per_key or self.store.is_lone else GRACE
            lease.latest = max(lease.latest, self.now() + allowance)

    def take_over(self):
        """A member has started to lead just now."""
        self.allow_grace()
        for lease in self.leases.values():
            if lease.is_undated:
                lease.latest = max(lease.latest, self.now() + lease.ttl)

    def read(self):
        return until(lambda: self.store.program.attempt("[table()]").get("result"), "the keys")[0]

    def _find_late_key(self):
        """An early end fails at once. A late one may only be a leader that has not looked at its clocks yet."""
        before, found = self.now(), self.read()
        expect(found.keys() <= self.keys.keys(), f"{found.keys() - self.keys.keys()} should not exist")
        for key, (value, number) in list(self.keys.items()):
            lease = self.leases[number]
            if key not in found:
                expect(self.now() >= lease.earliest, f"{key} is gone {lease.earliest - self.now():.0f} s early")
                del self.keys[key]
                continue
            expect(found[key][:2] == [value, number], f"{key} is {found[key]}, and not {value} on the lease {number}")
            left = found[key][2]
            expect(self.now() + left + 1 >= lease.earliest, f"{key} ends {lease.earliest - self.now() - left:.0f} s early")
            if before + max(left, 0) > lease.latest + LATENESS or lease.latest < before:
                return f"{key} ends {before + left - lease.latest:.0f} s late"
        return None

    def check(self):
        await_no_fault(self._find_late_key)
