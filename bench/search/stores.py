"""The stores of the search: their shape, drawn from a seed, and the writes that produce it."""
import base64
import itertools
import math
import random
from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Any

Request = dict[str, Any]  # in protobuf's JSON form
Call = tuple[str, Request]  # a method, such as "KV.Range", and its request

ALL, OBJECTS, QUIET, QUIET_PREFIXES = "/registry/", "/registry/objects/", "/registry/quiet/", 50
WRITES_MAX, BYTES_MAX, SMALL_BUDGET, LEASE_TTL_S = 30000, 48 << 20, "128MiB", 100000
SMALL_LEASE_BYTES = 4 << 20  # the small budget limits the data of one lease


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def one(key: str) -> Request:
    return {"key": encoded(key)}


def under(prefix: str) -> Request:
    return {"key": encoded(prefix), "range_end": encoded(prefix[:-1] + chr(ord(prefix[-1]) + 1))}


def quiet_prefix(n: int) -> str:
    return f"{QUIET}{n % QUIET_PREFIXES:02}/"


@dataclass(frozen=True)
class Store:
    """One key under each quiet prefix is written first. Then come the objects, their updates, and the deletes, each in a revision."""
    keys: int
    value_bytes: int
    updates: int = 0  # of random keys
    updated_once: bool = False  # no key gets two of the updates
    groups: int = 10  # prefixes, each with a run of the keys
    values: str = "compressible"
    shuffled: bool = False  # the order in which the keys are created
    deleted: float = 0  # share of the keys
    deleted_where: str = "first"
    compacted: float = 0  # share of the revisions
    leases: int = 0  # every second key has one of them
    small_budget: bool = False  # orlop's caches are much smaller than the store
    reopened: bool = False  # orlop has restarted since the writes, so nothing is in its memtables

    def __str__(self) -> str:
        facts = {f"{self.keys:,} keys of {self.value_bytes:,} {self.values} bytes in {self.groups} prefixes": True,
                 "created in random order": self.shuffled, f"{self.updates:,} updates": self.updates, "one per key": self.updated_once,
                 f"{self.deleted:.0%} deleted ({self.deleted_where})": self.deleted, f"{self.compacted:.0%} compacted": self.compacted,
                 f"{self.leases} leases": self.leases, f"--memory-budget {SMALL_BUDGET}": self.small_budget, "reopened": self.reopened}
        return ", ".join(text for text, holds in facts.items() if holds)

    @property
    def deletes(self) -> int:
        return min(int(self.keys * self.deleted), self.keys - 1)

    @property
    def revision(self) -> int:
        return 1 + QUIET_PREFIXES + self.keys + self.updates + self.deletes

    @property
    def compact_revision(self) -> int:
        return int(self.revision * self.compacted)

    def old_revision(self, share: float) -> int:
        """This far from the oldest revision that can be read to the newest."""
        oldest = self.compact_revision + 1
        return oldest + int((self.revision - oldest) * share)

    def group(self, n: int) -> str:
        return f"{OBJECTS}{n:03}/"

    def key(self, n: int) -> str:
        return f"{self.group(n * self.groups // self.keys)}default/object-{n:08}"

    def by_deletion(self) -> list[int]:
        """All keys, beginning with the deleted ones."""
        order = list(range(self.keys))
        if self.deleted_where == "scattered":
            random.Random(0).shuffle(order)
        return order[::-1] if self.deleted_where == "last" else order

    def put(self, key: str, rng: random.Random) -> Request:
        """The value is a description, which the driver replaces."""
        return one(key) | {"value": encoded(f"{self.values} {self.value_bytes} {rng.randrange(1 << 30)}")}

    def put_object(self, n: int, rng: random.Random) -> Request:
        return self.put(self.key(n), rng) | ({"lease": 1 + n // 2 % self.leases} if self.leases and n % 2 == 0 else {})

    def updated_keys(self, rng: random.Random) -> Iterable[int]:
        return rng.sample(range(self.keys), self.updates) if self.updated_once else (rng.randrange(self.keys) for _ in range(self.updates))

    def object_writes(self, puts: list[Request]) -> list[Call]:
        return [("KV.Put", put) for put in puts]

    def writes(self) -> list[list[Call]]:
        """Steps, each of which must end before the next one begins."""
        rng, created = random.Random(0), list(range(self.keys))
        if self.shuffled:
            rng.shuffle(created)
        return [[("Lease.LeaseGrant", {"ID": n + 1, "TTL": LEASE_TTL_S}) for n in range(self.leases)],
                [("KV.Put", one(quiet_prefix(n) + "object") | {"value": encoded("random 100 0")}) for n in range(QUIET_PREFIXES)],
                self.object_writes([self.put_object(n, rng) for n in created]),
                self.object_writes([self.put_object(n, rng) for n in self.updated_keys(rng)]),
                [("KV.DeleteRange", one(self.key(n))) for n in self.by_deletion()[:self.deletes]],
                [("KV.Compact", {"revision": self.compact_revision, "physical": True})] if self.compacted else []]


@dataclass(frozen=True)
class MixedStore(Store):
    """The objects are followed by the versions of one small key, small keys that are deleted again, and the versions of a large key."""
    small_versions: int = 20000
    deleted_small_keys: int = 50000
    large_versions: int = 200

    def __str__(self) -> str:
        return (f"{super().__str__()}, {self.small_versions:,} versions of one key, {self.deleted_small_keys:,} deleted small keys,"
                f" {self.large_versions} versions of 1 MB")

    @property
    def revision(self) -> int:
        return super().revision + self.small_versions + 2 * self.deleted_small_keys + self.large_versions

    def writes(self) -> list[list[Call]]:
        rng, small, large = random.Random(1), replace(self, value_bytes=100), replace(self, value_bytes=1000000)
        events = [f"{ALL}events/default/event-{rng.getrandbits(64):016x}" for _ in range(self.deleted_small_keys)]
        return [*super().writes(),
                [("KV.Put", small.put(f"{ALL}leases/leader", rng)) for _ in range(self.small_versions)],
                [("KV.Put", small.put(key, rng)) for key in events],
                [("KV.DeleteRange", one(key)) for key in events],
                [("KV.Put", large.put(f"{ALL}configmaps/large", rng)) for _ in range(self.large_versions)]]


@dataclass(frozen=True)
class BatchedStore(Store):
    """The objects and their updates are written in transactions. No key may have two puts in one of them."""
    batch: int = 100

    def __str__(self) -> str:
        return f"{super().__str__()}, {self.batch} puts to a transaction"

    @property
    def revision(self) -> int:
        return 1 + QUIET_PREFIXES + math.ceil(self.keys / self.batch) + math.ceil(self.updates / self.batch) + self.deletes

    def object_writes(self, puts: list[Request]) -> list[Call]:
        return [("KV.Txn", {"success": [{"request_put": put} for put in batch]})
                for batch in itertools.batched(puts, self.batch, strict=False)]


def draw_store(seed: int) -> Store:
    rng = random.Random(f"store {seed}")
    value_bytes = rng.choice((16, 256, 1000, 2000, 4096, 4096, 16 << 10, 128 << 10, 1000000))
    writes = min(WRITES_MAX, BYTES_MAX // value_bytes)
    keys = max(10, writes // rng.choice((1, 2, 2, 5, 20, 200)))
    store = Store(keys, value_bytes, updates=writes - keys, groups=min(keys // 5, rng.choice((2, 10, 100))),
                  values=rng.choice(("compressible", "compressible", "random")), shuffled=rng.random() < 0.5,
                  deleted=rng.choice((0, 0, 0.1, 0.5, 0.95)), deleted_where=rng.choice(("first", "last", "scattered")),
                  compacted=rng.choice((0, 0, 0.5, 0.9)), leases=min(keys // 2, rng.choice((1, 10, 1000))),
                  small_budget=rng.random() < 0.35, reopened=rng.random() < 0.5)
    leases_needed = keys // 2 * (value_bytes + 512) // SMALL_LEASE_BYTES + 1 if store.small_budget else 1
    return replace(store, leases=min(keys // 2, max(store.leases, leases_needed)))
