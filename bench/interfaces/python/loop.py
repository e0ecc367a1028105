"""The loop of a load program, which interfaces/sides.py describes. Under asyncio, tasks stand for the threads."""
import asyncio
import itertools
import sys
import time
from collections.abc import AsyncIterable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

DISTINCT_VALUES, TTL = 1000, 3600
ENGINE, TARGET, FILE = sys.argv[1], sys.argv[2], Path(sys.argv[3]).read_bytes()
SIZE = len(FILE) // DISTINCT_VALUES
KEYS = [b"bench/item-%06d" % i for i in range(int(sys.argv[4]) + 1)]
VALUES = [FILE[at:at + SIZE] for at in range(0, len(FILE), SIZE)] * (len(KEYS) // DISTINCT_VALUES + 1)
COUNTER_KEY = b"own/%d" % time.time_ns()  # no other run of a load program uses it, or the keys below it
NEW_KEY_NUMBERS = itertools.count()


def new_key() -> bytes:
    return b"%s/%d" % (COUNTER_KEY, next(NEW_KEY_NUMBERS))


class Tally:
    def __init__(self) -> None:
        self.items = self.sum = 0
        self.lock = b"lock/%d" % id(self)  # no other thread takes it

    def add(self, key: bytes, value: Any) -> None:
        self.items += 1
        self.sum += key[-1] + len(value)

    def add_counter(self, value: int) -> None:
        self.items += 1
        self.sum += value

    def add_written(self, first: int, end: int) -> None:
        for i in range(first, end):
            self.add(KEYS[i], VALUES[i])

    def add_all(self, pairs: Iterable[Any]) -> None:
        items, total = self.items, self.sum
        for pair in pairs:
            items += 1
            total += pair.key[-1] + len(pair.value)
        self.items, self.sum = items, total

    async def add_async(self, pairs: AsyncIterable[Any], most: int = sys.maxsize) -> None:
        items, total, goal = self.items, self.sum, self.items + most
        async for pair in pairs:
            items += 1
            total += pair.key[-1] + len(pair.value)
            if items == goal:
                break
        self.items, self.sum = items, total


def jobs(loads: object) -> Iterator[tuple[Any, list[Iterator[tuple[int, int]]]]]:
    """The method of `loads` that a line names, and the ranges of each thread."""
    def ranges(numbers: range, size: int, stride: int) -> Iterator[tuple[int, int]]:
        return ((first := i * stride % (len(KEYS) - size), first + size) for i in numbers)

    for name, *words in map(str.split, sys.stdin):
        size, stride, threads, calls = map(int, words)
        yield getattr(loads, name), [ranges(range(thread, calls, threads), size, stride) for thread in range(threads)]


def reply(tallies: list[Tally]) -> None:
    print(sum(t.items for t in tallies), sum(t.sum for t in tallies), flush=True)


def serve(loads: object) -> None:
    def work(load: Any, ranges: Iterator[tuple[int, int]]) -> Tally:
        tally = Tally()
        for first, end in ranges:
            load(first, end, tally)
        return tally

    for load, shares in jobs(loads):
        with ThreadPoolExecutor(len(shares)) as pool:
            tallies = list(pool.map(work, [load] * len(shares), shares))
        reply(tallies)


async def serve_async(loads: object) -> None:
    async def work(load: Any, ranges: Iterator[tuple[int, int]]) -> Tally:
        tally = Tally()
        for first, end in ranges:
            await load(first, end, tally)
        return tally

    for load, shares in jobs(loads):
        reply(await asyncio.gather(*(work(load, ranges) for ranges in shares)))
