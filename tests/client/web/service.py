"""An ASGI application on a shared store, which ../shared_store.py runs under uvicorn."""
import asyncio
import os
from collections.abc import Awaitable, Callable
from typing import Any

import orlop

Receive = Callable[[], Awaitable[dict[str, Any]]]
Send = Callable[[dict[str, Any]], Awaitable[None]]


async def count(store: orlop.AsyncClient) -> str:
    """Increments a counter without a guard, so only the lock keeps two requests from getting the same number."""
    async with store.acquire("lock", ttl=3) as lock:
        number = int(await store.get("counter") or 0) + 1
        await asyncio.sleep(0.002)
        if lock.lost:
            raise orlop.Unavailable(orlop.Code.UNAVAILABLE, "the lock was lost")
        await store.put("counter", str(number))
    return str(number)


async def respond(store: orlop.AsyncClient, path: str, send: Send) -> None:
    try:
        status, text = 200, await count(store) if path == "/count" else str(await store.put(path, ""))
    except orlop.Error as error:
        status, text = 503, str(error)
    await send({"type": "http.response.start", "status": status, "headers": [(b"worker", b"%d" % os.getpid())]})
    await send({"type": "http.response.body", "body": text.encode()})


async def app(scope: dict[str, Any], receive: Receive, send: Send) -> None:
    if scope["type"] == "http":
        await respond(scope["state"]["store"], scope["path"], send)
        return
    await receive()
    with orlop.Server("data", shared=True) as server:
        async with server.async_client() as store:
            await store.put(f"workers/{os.getpid()}", "")
            scope["state"]["store"] = store
            await send({"type": "lifespan.startup.complete"})
            await receive()
    await send({"type": "lifespan.shutdown.complete"})
