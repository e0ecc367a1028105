"""Locks and leaderships for asyncio."""
from __future__ import annotations

from typing import TypeVar

from ._arguments import Text
from ._async_streams import _AsyncStream
from ._errors import Error
from ._locks import _Ownership
from ._lost import _Lost

_L = TypeVar("_L", bound="AsyncLock")


class AsyncLock(_AsyncStream, _Ownership):
    """A held lock. Leaving its `async with` block releases it. close() releases it in the background."""

    async def _start(self) -> None:
        self._client = self._owner._client
        self._own((await self._answers.next()).pairs()[0])

    async def __aenter__(self: _L) -> _L:
        self._check_held(self._closed)
        return self

    def _is_lost(self) -> bool:
        ended = super()._is_lost()
        self._settled |= ended
        return ended

    @_Lost
    async def lost(self, timeout: float | None = 0) -> bool:
        """True as soon as it may no longer be held. Waits up to `timeout` seconds for that; None waits for ever.

        As a condition, `lost` without parentheses or await checks without waiting.
        """
        return await self._ended(timeout)

    async def release(self) -> None:
        """Returns when it is released. Raises an Error if it had been lost and lost() has not reported that.

        If the request fails, the lease is no longer renewed, and another call sends the request again.
        """
        settled, repeated, self._settled = self._settled or self._closed, self._unconfirmed, True
        try:
            if not settled:
                self._answers.poll()
            if repeated or not settled:
                await self._delete_key(repeated)
        finally:
            self.close()

    async def _delete_key(self, repeated: bool) -> None:
        self._unconfirmed = True
        try:
            await self._owner._call(self._release())
            self._unconfirmed = False
        except Error as error:
            self._release_failed(error, repeated)

    async def __aexit__(self, raised: object = None, *_: object) -> None:
        try:
            await self.release()
        except Error:
            if raised is None:
                raise


class AsyncLeadership(AsyncLock):
    """A won election. Leaving its `async with` block resigns."""

    async def proclaim(self, value: Text) -> None:
        """Changes the leader's value. Raises an Error with Code.NOT_FOUND if the leadership was lost."""
        await self._owner._call(self._proclaim(value))

    async def resign(self) -> None:
        """The same as release()."""
        await self.release()
