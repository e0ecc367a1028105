"""embedded_loads.py orlop|sqlite -- the same loads and output as embedded_loads.c, in Python."""
import asyncio
import random
import sqlite3
import sys
import time
from collections.abc import Callable, Iterable, Sized
from typing import Optional

import orlop

KEYS, BATCH, VALUE_BYTES = 100_000, 10_000, 100
SESSIONS, TTL = 100, 86400
INSERT = "INSERT OR REPLACE INTO kv VALUES (?, ?)"


class Orlop:
    def __init__(self, name: str) -> None:
        self.server = orlop.Server(name, ["--log-level=error"])
        self.client = self.server.client()

    def close(self) -> None:
        self.client.close()
        self.server.close()

    def put(self, key: bytes, value: bytes) -> None:
        self.client.put(key, value)

    def put_ttl(self, key: bytes, value: bytes) -> None:
        self.client.put(key, value, ttl=TTL)

    def load(self, pairs: list[tuple[bytes, bytes]]) -> None:
        self.client.txn(then=[orlop.Put(key, value) for key, value in pairs])

    def get(self, key: bytes) -> Optional[bytes]:
        return self.client.get(key)

    def pairs(self, prefix: bytes) -> Sized:
        return self.client.pairs(prefix)

    def scan(self) -> Iterable[object]:
        return self.client.scan(b"key/")

    async def measure_cached_gets(self, wanted: list[bytes]) -> None:
        async with self.server.async_client() as client:
            for each in wanted:
                check(self.client.get(each), VALUE_BYTES)
            began = time.process_time()
            for each in wanted:
                self.client.get(each)
            began = report("get_cached", began, len(wanted))
            for each in wanted:
                await client.get(each)
            report("get_async", began, len(wanted))


class Sqlite:
    has_cache = False

    def __init__(self, name: str) -> None:
        self.db = sqlite3.connect(name, isolation_level=None)
        self.db.executescript("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;"
                              "CREATE TABLE IF NOT EXISTS kv (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID")

    def close(self) -> None:
        self.db.close()

    def put(self, key: bytes, value: bytes) -> None:
        self.db.execute(INSERT, (key, value))

    def put_ttl(self, key: bytes, value: bytes) -> None:
        if not self.has_cache:
            self.db.executescript("CREATE TABLE cache (key BLOB PRIMARY KEY, value BLOB, expires INTEGER) WITHOUT ROWID;"
                                  "CREATE INDEX by_expiry ON cache (expires)")
            self.has_cache = True
        self.db.execute("INSERT OR REPLACE INTO cache VALUES (?, ?, ?)", (key, value, int(time.time()) + TTL))

    def load(self, pairs: list[tuple[bytes, bytes]]) -> None:
        self.db.execute("BEGIN")
        self.db.executemany(INSERT, pairs)
        self.db.execute("COMMIT")

    def get(self, key: bytes) -> Optional[bytes]:
        row = self.db.execute("SELECT value FROM kv WHERE key = ?", (key,)).fetchone()
        return bytes(row[0]) if row else None

    def pairs(self, prefix: bytes) -> Sized:
        return self.db.execute("SELECT key, value FROM kv WHERE key >= ? AND key < ?", (prefix, prefix + b"\xff")).fetchall()

    def scan(self) -> Iterable[object]:
        return self.db.execute("SELECT key, value FROM kv")


def key(number: int) -> bytes:
    return b"key/%06d" % number


def keys(count: int) -> list[bytes]:
    return [key(random.randrange(KEYS)) for _ in range(count)]


def value() -> bytes:
    return random.randbytes(VALUE_BYTES // 2).hex().encode()


def check(found: Optional[Sized], length: int) -> None:
    if found is None or len(found) != length:
        sys.exit("embedded_loads.py: a read has not found its keys")


def report(name: str, began: float, count: int) -> float:
    """Returns the time at which the next load begins."""
    print(name, (time.process_time() - began) * 1e6 / count)
    return time.process_time()


def measure(name: str, load: Callable[..., None], inputs: list[tuple[object, ...]]) -> None:
    began = time.process_time()
    for each in inputs:
        load(*each)
    report(name, began, len(inputs))


def batches(numbers: list[int]) -> list[tuple[object, ...]]:
    return [([(key(number), value()) for number in numbers[first:first + BATCH]],) for first in range(0, KEYS, BATCH)]


def main(engine: type[Orlop] | type[Sqlite]) -> None:
    def open_get_close(wanted: bytes) -> None:
        small = engine("small")
        check(small.get(wanted), VALUE_BYTES)
        small.close()

    def scan_all() -> None:
        check(range(sum(1 for _ in store.scan())), KEYS)

    random.seed(1)
    store = engine("large")
    measure("load", store.load, batches(list(range(KEYS))))
    store.close()
    store = engine("large")
    measure("get", lambda wanted: check(store.get(wanted), VALUE_BYTES), [(each,) for each in keys(30000)])
    measure("list_10", lambda prefix: check(store.pairs(prefix), 10), [(each[:-1],) for each in keys(10000)])
    measure("list_1000", lambda prefix: check(store.pairs(prefix), 1000), [(each[:-3],) for each in keys(300)])
    measure("put", store.put, [(each, value()) for each in keys(1000)])
    input("\n")
    measure("put_ttl", store.put_ttl, [(key(i % SESSIONS), value()) for i in range(1000)])
    store.close()
    store = engine("large")
    scan_all()  # fills the caches for both
    measure("scan_all", scan_all, [()] * 3)
    measure("list_all", lambda: check(store.pairs(b"key/"), KEYS), [()] * 3)
    if isinstance(store, Orlop):
        asyncio.run(store.measure_cached_gets(keys(SESSIONS) * 100))
    store.close()
    store = engine("small")
    store.load([(key(i), value()) for i in range(100)])
    store.close()
    measure("open", open_get_close, [(key(i),) for i in range(30)])
    store = engine("shuffled")
    measure("load_random", store.load, batches(random.sample(range(KEYS), KEYS)))
    store.close()


if __name__ == "__main__":
    main(Orlop if sys.argv[1] == "orlop" else Sqlite)
