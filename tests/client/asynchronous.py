#!/usr/bin/env python3
"""Many requests at once from one task's loop, through the Python package: asynchronous.py ENDPOINTS PREFIX."""
import asyncio
import sys

import orlop

COUNT = 100


async def deleted(etcd: orlop.AsyncClient, prefix: str, began: asyncio.Event) -> list[str]:
    """The keys that were there, once one of them is gone."""
    seen = []
    changes = etcd.changes(prefix)
    async for event in changes:
        if event.value is None:
            break
        seen.append(event.key.decode())
        if len(seen) == COUNT:
            began.set()
    await changes.aclose()
    return seen


async def main(endpoints: str, prefix: str) -> None:
    keys = [f"{prefix}{i:03}" for i in range(COUNT)]
    async with orlop.AsyncClient(endpoints) as etcd:
        await etcd.put_all((key, key) for key in keys)
        began = asyncio.Event()
        watcher = asyncio.create_task(deleted(etcd, prefix, began))
        assert await asyncio.gather(*(etcd.get(key) for key in keys)) == [key.encode() for key in keys]
        assert await etcd.get(prefix) is None
        assert not await etcd.replace(keys[1], "other", "new")
        await began.wait()
        assert await etcd.delete(keys[5]) == 1
        assert await watcher == keys
        try:
            await etcd.get(keys[0], revision=10**9)
            raise AssertionError("a revision of the future has an answer")
        except orlop.Error as e:
            assert e.code == orlop.Code.OUT_OF_RANGE, e


asyncio.run(asyncio.wait_for(main(*sys.argv[1:]), 60))
