#!/usr/bin/env python3
"""store.py SEED FAULT ROUNDS SWITCH FLAG... -- uses an embedded store while its system calls fail, and checks every answer."""
import contextlib
import errno
import os
import random
import resource
import sys
import threading
import time
from collections.abc import Callable, Iterator

import orlop
from faults import FAULTS, RECOVERY_SECONDS, Fault, Switch
from testlib import PATIENCE, expect, until

KEYS = 300
WRITES_PER_SECOND = 60


class Model:
    """Values are unique. A put that has failed may still be applied, at any later time."""

    def __init__(self) -> None:
        self.acknowledged: dict[bytes, tuple[int, bytes]] = {}
        self.uncertain: set[tuple[bytes, bytes]] = set()
        self.revisions: set[int] = set()

    def check(self, key: bytes, pair: orlop.Pair | None) -> None:
        revision, value = self.acknowledged.get(key, (0, b""))
        found = pair.mod_revision if pair else 0
        expect(found >= revision, f"the put of {key!r} at revision {revision} is lost: the store has revision {found}")
        if pair:
            expect(pair.value == value if found == revision else (key, pair.value) in self.uncertain, f"{key!r} has a wrong value")
            self.acknowledged[key] = found, pair.value

    def check_all(self, pairs: list[orlop.Pair]) -> None:
        found = {pair.key: pair for pair in pairs}
        for key in found.keys() | self.acknowledged.keys():
            self.check(key, found.get(key))


class Store:
    """One run of the server, with a watch and a session."""

    def __init__(self, flags: list[str], model: Model, prng: random.Random) -> None:
        self.model, self.prng = model, prng
        self.failure: orlop.Error | None = None
        self.server = orlop.Server(flags=flags, failed=lambda error: setattr(self, "failure", error))
        self.server.wait(PATIENCE)
        self.client, self.patient = self.server.client(timeout=1), self.server.client(timeout=PATIENCE)
        self.session = self.patient.session(3600)
        self.first_revision = self.patient.put("session", "", self.session)
        self.watched = [self.first_revision]
        self.watch = self.patient.watch("k/", prefix=True, revision=self.first_revision + 1)
        threading.Thread(target=self._follow, daemon=True).start()
        model.check_all(self.patient.pairs("k/"))

    def _follow(self) -> None:
        with contextlib.suppress(orlop.Error):  # verify() notices
            for event in self.watch:
                self.watched.append(event.revision)

    def _key(self) -> bytes:
        return b"k/%d" % self.prng.randrange(KEYS)

    def put(self, client: orlop.Client) -> None:
        key, value = self._key(), self.prng.randbytes(self.prng.choice([100, 1500, 30_000, 60_000]))
        self.model.uncertain.add((key, value))
        revision = client.put(key, value)
        self.model.uncertain.remove((key, value))
        self.model.acknowledged[key] = revision, value
        self.model.revisions.add(revision)

    def _get(self) -> None:
        key = self._key()
        self.model.check(key, self.client.pair(key))

    def step(self) -> None:
        """Any request may fail, but none may be wrong."""
        actions: list[tuple[int, Callable[[], object]]] = [
            (200, lambda: self.put(self.client)), (40, self._get), (2, lambda: self.model.check_all(self.client.pairs("k/"))),
            (4, lambda: self.client.compact(self.watched[-1] - 20)), (1, lambda: self.client.snapshot("snapshot.db", timeout=2))]
        with contextlib.suppress(orlop.Error):
            self.prng.choices([action for _, action in actions], [weight for weight, _ in actions])[0]()
        time.sleep(1 / WRITES_PER_SECOND)

    def work(self, seconds: float, is_done: Callable[[], object] = lambda: False) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end and not is_done():
            self.step()

    def serves(self) -> bool:
        """For longer than RocksDB needs to report an earlier failure."""
        expect(not self.failure, f"the store has failed: {self.failure}")
        try:
            for _ in range(10):
                self.put(self.client)
        except orlop.Error:
            return False
        return True

    def verify(self) -> None:
        self.model.check_all(self.patient.pairs("k/"))
        expect(self.patient.pair("session") and not self.session.lost(), "the session has ended")
        until(lambda: self.watched[-1] >= max(self.model.revisions), "the watch to catch up")
        missing = {revision for revision in self.model.revisions if revision > self.first_revision} - set(self.watched)
        expect(not missing and self.watched == sorted(set(self.watched)), f"the watch is out of order, or lacks {missing}")


@contextlib.contextmanager
def limited(which: int, value: int) -> Iterator[None]:
    before = resource.getrlimit(which)
    resource.setrlimit(which, (value, before[1]))
    try:
        yield
    finally:
        resource.setrlimit(which, before)


def suffer(store: Store, fault: Fault, switch: Switch) -> None:
    prng = store.prng
    error, seconds = prng.choice(fault.errors), prng.uniform(1, 5)
    print(f"{errno.errorcode[error]} for {seconds:.1f} s", file=sys.stderr, flush=True)
    if fault.calls:
        switch.begin(fault.calls, error, spared=prng.choice([0, prng.randrange(4), prng.randrange(30)]))
        store.work(4, switch.failed_calls)
        store.work(seconds, lambda: store.failure)
        switch.end()
        return
    # Under a limit just below the number in use, the descriptors that the store closes may let it open others.
    descriptors = prng.choice([3, len(os.listdir("/proc/self/fd")) - prng.randrange(8)])
    file_bytes = 1 << prng.randrange(10, 22)
    with limited(resource.RLIMIT_NOFILE, descriptors) if error == errno.EMFILE else limited(resource.RLIMIT_FSIZE, file_bytes):
        store.work(seconds)


def main() -> None:
    seed, name, rounds, switch_path, *flags = sys.argv[1:]
    fault, switch, model, prng = FAULTS[name], Switch(switch_path), Model(), random.Random(seed)
    store = Store(flags, model, prng)
    for _ in range(int(rounds)):
        store.work(prng.uniform(0.5, 2))
        suffer(store, fault, switch)
        if not fault.passes:
            until(lambda s=store: s.failure or s.serves(), "the store to serve or fail")  # type: ignore[misc]
        if store.failure and not fault.passes:
            with contextlib.suppress(orlop.Error):  # a failed store has not completed its backup
                store.server.close()
            store = Store(flags, model, prng)
        until(store.serves, "the store to serve again", RECOVERY_SECONDS)
        store.verify()
    store.server.close()
    Store(flags, model, prng).server.close()


if __name__ == "__main__":
    main()
