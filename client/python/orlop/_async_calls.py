"""The requests of the asyncio client that have one response."""
from __future__ import annotations

import ctypes as c
from collections.abc import Callable
from functools import partial

from ._c import deferred, lib
from ._imports import asyncio
from ._reply import _Reply

_EACH = c.CFUNCTYPE(None, c.c_void_p, c.c_void_p)


def _deliver(waiting: dict[int, asyncio.Future[int]], call: int, reply: int) -> None:
    future = waiting.pop(call, None)
    if future is None or future.cancelled():
        lib.orlop_reply_free(reply)
    else:
        future.set_result(reply)


class _Calls:
    """All calls share one callback, because creating one costs more than a request."""

    def __init__(self) -> None:
        self._waiting: dict[int, asyncio.Future[int]] = {}
        self._each = c.cast(_EACH(partial(_deliver, self._waiting)), c.c_void_p)  # it keeps the callback alive

    async def run(self, request: int, loop: asyncio.AbstractEventLoop, started: Callable[[], None]) -> _Reply:
        future: asyncio.Future[int] = loop.create_future()
        opened: list[int] = []
        reply: int | None = None
        try:
            self._waiting[id(future)] = future
            opened.extend(map(lib.orlop_retain, deferred(lib.orlop_open, request, self._each, id(future))))
            started()
            reply = await future
            return _Reply(reply)
        finally:
            self._waiting.pop(id(future), None)
            for stream in opened:
                lib.orlop_close(stream)
            if reply is None and future.done() and not future.cancelled():  # the task was cancelled after the response came
                lib.orlop_reply_free(future.result())
