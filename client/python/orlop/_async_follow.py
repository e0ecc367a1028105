"""The watch cache of the asyncio client."""
from __future__ import annotations

import ctypes as c
import math
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, TypeVar

from ._arguments import _int64, _wait_seconds
from ._async_streams import _AsyncHandle
from ._c import lib, open_stream
from ._errors import Error
from ._imports import asyncio
from ._reply import _Reply
from ._streams import _is_behind
from ._pairs import Event
from ._view import View

if TYPE_CHECKING:
    from ._async_client import AsyncClient

_CHANGED = c.CFUNCTYPE(None, c.c_void_p)
_T = TypeVar("_T")


class AsyncFollow(_AsyncHandle):
    """A watch cache: a copy of a prefix in memory, which a watch keeps current. A cancelled read loses nothing."""

    def __init__(self, owner: AsyncClient, request: Callable[[], int]) -> None:
        owner._check_loop()
        self._waiters: set[asyncio.Future[None]] = set()
        self._changed = _CHANGED(self._wake)  # as long as the stream lives
        self._stream = open_stream(request())
        lib.orlop_notify(self._stream, c.cast(self._changed, c.c_void_p), None)
        super().__init__(owner)

    async def _start(self) -> None:
        await self.view()

    def _end(self) -> None:
        lib.orlop_notify(self._stream, None, None)
        lib.orlop_cancel(self._stream)
        self._wake()

    def _wake(self, _ctx: int | None = None) -> None:
        for waiter in self._waiters:
            if not waiter.done():
                waiter.set_result(None)

    async def _until(self, poll: Callable[[], _T | None], timeout: float | None) -> _T | None:
        deadline = time.monotonic() + _wait_seconds(None if timeout is None else max(timeout, 0))
        self._owner._check_loop()
        while True:
            try:
                result = poll()
            finally:
                self._owner._arm()
            if result is not None or (left := deadline - time.monotonic()) <= 0:
                return result
            waiter = asyncio.get_running_loop().create_future()
            self._waiters.add(waiter)
            try:
                await asyncio.wait([waiter], timeout=None if left == math.inf else left)
            finally:
                self._waiters.discard(waiter)

    def _poll_changes(self) -> list[Event] | None:
        reply = lib.orlop_read(self._stream, 0)
        return _Reply(reply).events() if reply else None

    def _poll_view(self, revision: int) -> View | None:
        try:
            return View(lib.orlop_view(self._stream, revision, 0))
        except Error as error:
            if not _is_behind(error):
                raise
        return None

    async def changes(self, timeout: float | None = None) -> list[Event]:
        """The changes since the last call; the first call lists every key. Empty after `timeout`, or if the changes cancel out."""
        return await self._until(self._poll_changes, timeout) or []

    async def view(self, revision: int = 0, timeout: float | None = None) -> View:
        """The contents at `revision`, such as that of a put, or later. 0 accepts stale data. Raises Timeout after `timeout`."""
        view = await self._until(lambda: self._poll_view(_int64("revision", revision)), timeout)
        return View(lib.orlop_view(self._stream, revision, 0)) if view is None else view
