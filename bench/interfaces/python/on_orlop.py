"""The loads on the orlop package."""
import asyncio
import itertools
from functools import cached_property

import orlop
from interfaces.python.loop import COUNTER_KEY, ENGINE, KEYS, TARGET, TTL, VALUES, Tally, new_key, serve, serve_async


def puts(first: int, end: int) -> list[orlop.Put]:
    return [orlop.Put(KEYS[i], VALUES[i]) for i in range(first, end)]


class Blocking:
    def __init__(self, client: orlop.Client) -> None:
        self.client = client

    def get(self, first: int, end: int, t: Tally) -> None:
        t.add(KEYS[first], self.client.get(KEYS[first]))

    def list(self, first: int, end: int, t: Tally) -> None:
        t.add_all(self.client.range(KEYS[first], KEYS[end]).pairs)

    def scan(self, first: int, end: int, t: Tally) -> None:
        t.add_all(self.client.scan(KEYS[first], end=KEYS[end]))

    def watch(self, first: int, end: int, t: Tally) -> None:
        with self.client.watch(KEYS[first], end=KEYS[end], revision=1) as watch:
            t.add_all(itertools.islice(watch, end - first))

    @cached_property
    def cache(self) -> orlop.Follow:
        return self.client.follow(b"bench/")

    def view_prefix(self, first: int, end: int, t: Tally) -> None:
        t.add_all(self.cache.view().pairs(KEYS[first]))

    def view_range(self, first: int, end: int, t: Tally) -> None:
        t.add_all(self.cache.view().range(KEYS[first], KEYS[end]))

    def put(self, first: int, end: int, t: Tally) -> None:
        self.client.put(KEYS[first], VALUES[first])
        t.add_written(first, end)

    def put_ttl(self, first: int, end: int, t: Tally) -> None:
        self.client.put(KEYS[first], VALUES[first], ttl=TTL)
        t.add_written(first, end)

    def create_ttl(self, first: int, end: int, t: Tally) -> None:
        t.items += self.client.create(new_key(), VALUES[first], ttl=TTL)

    def add(self, first: int, end: int, t: Tally) -> None:
        t.add_counter(self.client.add(COUNTER_KEY, 1))

    def txn(self, first: int, end: int, t: Tally) -> None:
        self.client.txn(then=puts(first, end))
        t.add_written(first, end)

    def put_all(self, first: int, end: int, t: Tally) -> None:
        self.client.put_all(zip(KEYS[first:end], VALUES[first:end], strict=True))
        t.add_written(first, end)

    @cached_property
    def session(self) -> orlop.Session:
        return self.client.session(TTL)

    def lock(self, first: int, end: int, t: Tally) -> None:
        self.client.delete(self.client.lock(t.lock, self.session))
        t.items += 1

    def elect(self, first: int, end: int, t: Tally) -> None:
        with self.client.campaign(t.lock, VALUES[first], TTL):
            t.items += 1


class Asynchronous:
    def __init__(self, client: orlop.AsyncClient) -> None:
        self.client = client

    async def get(self, first: int, end: int, t: Tally) -> None:
        t.add(KEYS[first], await self.client.get(KEYS[first]))

    async def list(self, first: int, end: int, t: Tally) -> None:
        t.add_all((await self.client.range(KEYS[first], KEYS[end])).pairs)

    async def scan(self, first: int, end: int, t: Tally) -> None:
        await t.add_async(self.client.scan(KEYS[first], end=KEYS[end]))

    async def watch(self, first: int, end: int, t: Tally) -> None:
        async with self.client.watch(KEYS[first], end=KEYS[end], revision=1) as watch:
            await t.add_async(watch, end - first)

    async def put(self, first: int, end: int, t: Tally) -> None:
        await self.client.put(KEYS[first], VALUES[first])
        t.add_written(first, end)

    async def put_ttl(self, first: int, end: int, t: Tally) -> None:
        await self.client.put(KEYS[first], VALUES[first], ttl=TTL)
        t.add_written(first, end)

    async def txn(self, first: int, end: int, t: Tally) -> None:
        await self.client.txn(then=puts(first, end))
        t.add_written(first, end)

    async def lock(self, first: int, end: int, t: Tally) -> None:
        """AsyncClient has no lock on a session, so this one has its own lease."""
        async with self.client.acquire(t.lock, TTL):
            t.items += 1

    async def elect(self, first: int, end: int, t: Tally) -> None:
        async with self.client.campaign(t.lock, VALUES[first], TTL):
            t.items += 1


async def main_async() -> None:
    async with orlop.AsyncClient(TARGET) as client:
        await serve_async(Asynchronous(client))


if ENGINE == "asyncio":
    asyncio.run(main_async())
else:
    with orlop.Client(TARGET) as blocking:
        serve(Blocking(blocking))
