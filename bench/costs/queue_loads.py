"""queue_loads.py orlop|sqlite|URL ITEMS head|cursor -- fills a queue, drains it, and compacts.

It prints an empty line before and after each of these, and then waits for a line, while queues.py reads the CPU time.
"""
import random
import sqlite3
import sys

import orlop

BATCH, VALUE_BYTES = 1000, 150
FIRST, END = b"outbox/", b"outbox0"


class Store:
    """An embedded store, or the server at a URL."""

    def __init__(self, where: str) -> None:
        self.server = orlop.Server("data", ["--log-level=error"]) if where == "orlop" else None
        self.client = self.server.client() if self.server else orlop.Client(where)

    def close(self) -> None:
        self.client.close()
        if self.server:
            self.server.close()

    def add(self, pairs: list[tuple[bytes, bytes]]) -> None:
        self.client.txn(then=[orlop.Put(key, value) for key, value in pairs])

    def read(self, start: bytes) -> list[bytes]:
        return [pair.key for pair in self.client.range(start, END, limit=BATCH).pairs]

    def delete(self, start: bytes, end: bytes) -> int:
        return self.client.delete(start, end=end)

    def compact(self) -> None:
        self.client.compact(self.client.revision(), physical=True, timeout=3600)


class Sqlite:
    def __init__(self) -> None:
        self.db = sqlite3.connect("data")
        self.db.executescript("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;"
                              "CREATE TABLE queue (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID")

    def close(self) -> None:
        self.db.close()

    def add(self, pairs: list[tuple[bytes, bytes]]) -> None:
        with self.db:
            self.db.executemany("INSERT INTO queue VALUES (?, ?)", pairs)

    def read(self, start: bytes) -> list[bytes]:
        rows = self.db.execute("SELECT key, value FROM queue WHERE key >= ? AND key < ? ORDER BY key LIMIT ?", (start, END, BATCH))
        return [key for key, _ in rows]

    def delete(self, start: bytes, end: bytes) -> int:
        with self.db:
            return self.db.execute("DELETE FROM queue WHERE key >= ? AND key < ?", (start, end)).rowcount

    def compact(self) -> None:
        self.db.execute("VACUUM")


def drain(queue: Store | Sqlite, from_cursor: bool) -> int:
    start, deleted = FIRST, 0
    while keys := queue.read(start):
        end = keys[-1] + b"\0"
        deleted += queue.delete(start, end)
        start = end if from_cursor else FIRST
    return deleted


def main(where: str, items: int, from_cursor: bool) -> None:
    random.seed(1)
    queue = Sqlite() if where == "sqlite" else Store(where)
    input("\n")
    for first in range(0, items, BATCH):
        queue.add([(FIRST + b"%016d" % i, random.randbytes(VALUE_BYTES // 2).hex().encode())
                   for i in range(first, min(first + BATCH, items))])
    input("\n")
    if drain(queue, from_cursor) != items:
        sys.exit("queue_loads.py: the drain has missed items")
    input("\n")
    queue.compact()
    input("\n")
    queue.close()


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), sys.argv[3] == "cursor")
