"""The asyncio client."""
from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable, Sequence
from typing import Optional

from ._arguments import Pairs, Text, _bytes
from ._async_locks import AsyncLeadership, AsyncLock
from ._async_streams import AsyncObserver, AsyncSession, AsyncWatch, Opening, _Answers, _AsyncStream, _Changes
from ._c import lib
from ._operations import Compare, Get, Operation, Order, Txn
from ._reply import _Reply
from ._requests import _Requests
from ._types import Code, Error, Event, LeaseStatus, Pair, Result


def _running_loop() -> Optional[asyncio.AbstractEventLoop]:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


class AsyncClient(_Requests):
    """For asyncio: no thread, the loop waits for the library's descriptor. Made and used inside one running loop.

    In another asyncio.run(), its calls fail with FAILED_PRECONDITION. Cancelling a task ends its request, and removes it from the
    queue of a lock or election. A lease that it had just been granted expires with its TTL. A watch or changes() continues after a
    cancelled read. Handle signals with loop.add_signal_handler(): an ordinary handler that raises inside the loop can drop an event.
    """
    _own_loop = True

    def _begin(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._fd = lib.orlop_client_fd(self._client)
        self._closed = False
        self._timer: Optional[asyncio.TimerHandle] = None
        self._streams: set[_AsyncStream] = set()  # the library calls back into them, so they must not be collected
        self._loop.add_reader(self._fd, self._step)

    def _check_loop(self) -> None:
        if _running_loop() is not self._loop and not self._closed:
            raise Error(Code.FAILED_PRECONDITION, "this AsyncClient belongs to another event loop: create one in each asyncio.run()")

    def _deferred(self, close: Callable[[], None]) -> bool:
        """True if `close` must not run here: on another thread, which hands it to the loop, or in a forked child."""
        if lib.orlop_client_fd(self._client) < 0:  # a forked child shares the loop's selector with its parent
            return True
        if self._loop.is_running() and _running_loop() is not self._loop:
            self._loop.call_soon_threadsafe(close)
            return True
        return False

    def close(self) -> None:
        """Also ends its requests. From another thread, the loop does it in its next iteration."""
        if self._closed or self._deferred(self.close):
            return
        self._closed = True
        self._loop.remove_reader(self._fd)
        if self._timer is not None:
            self._timer.cancel()
        lib.orlop_client_shutdown(self._client)

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def _arm(self) -> None:
        """The library has times of its own to keep."""
        if self._closed or self._loop.is_closed():
            return
        if self._timer is not None:
            self._timer.cancel()
        ms = lib.orlop_client_timeout_ms(self._client)
        self._timer = self._loop.call_later(ms / 1000, self._step) if ms >= 0 else None

    def _step(self) -> None:
        lib.orlop_client_step(self._client)
        self._arm()

    async def _call(self, request: int) -> _Reply:
        answers = _Answers(self, request)
        try:
            return await answers.next()
        finally:
            answers.close()

    async def get(self, key: Text, revision: int = 0) -> Optional[bytes]:
        return (await self._call(self._get(key, REVISION=revision))).value()

    async def put(self, key: Text, value: Text, lease: int = 0) -> int:
        return (await self._call(self._put(key, value, lease))).revision

    async def put_all(self, pairs: Pairs) -> int:
        return (await self._call(self._put_all(pairs))).revision

    async def delete(self, key: Text, prefix: bool = False, *, end: Optional[Text] = None) -> int:
        return (await self._call(self._delete(key, prefix, end))).count

    async def replace(self, key: Text, old: Optional[Text], new: Text) -> bool:
        return (await self.execute(self._replace(key, old, new))).succeeded

    def changes(self, prefix: Text) -> AsyncGenerator[Event, None]:
        """Everything below a prefix, then every change, also over compactions. A slow reader gets the latest change of each key."""
        return _Changes(self, lambda: self._follow(prefix))

    async def pairs(self, prefix: Text) -> list[Pair]:
        return (await self._call(self._get(prefix, PREFIX=1))).pairs()

    async def count(self, prefix: Text) -> int:
        return (await self._call(self._get(prefix, PREFIX=1, COUNT_ONLY=1))).count

    async def revision(self) -> int:
        return (await self._call(self._get("\0", COUNT_ONLY=1))).revision

    async def compact(self, revision: int) -> None:
        await self._call(self._compact(revision))

    async def revoke(self, lease: int) -> None:
        await self._call(self._revoke(lease))

    async def pair(self, key: Text, revision: int = 0) -> Optional[Pair]:
        """The key with its value, revisions, version and lease; None if it does not exist."""
        return (await self._call(self._get(key, REVISION=revision))).first()

    async def execute(self, operation: Operation) -> Result:
        return (await self._call(self._operation(operation))).result(operation)

    async def range(self, key: Text, end: Optional[Text] = None, *, prefix: bool = False, limit: int = 0, order: Order = "key",
                    descending: bool = False, revision: int = 0, keys_only: bool = False, count_only: bool = False,
                    serializable: bool = False) -> Result:
        """Reads a prefix, or the keys up to `end`, exclusive. See Get for the options."""
        return await self.execute(Get(key, end, prefix, limit, order, descending, revision, keys_only, count_only, serializable))

    async def txn(self, when: Sequence[Compare] = (), then: Sequence[Operation] = (), otherwise: Sequence[Operation] = ()) -> Result:
        """Runs `then` if every comparison is true, and `otherwise` if not, atomically."""
        return await self.execute(Txn(when, then, otherwise))

    async def grant(self, ttl: int, lease: int = 0) -> int:
        """Creates a lease of `ttl` seconds and returns its ID, which the server chooses unless `lease` is set."""
        return (await self._call(self._grant(ttl, lease))).number("LEASE_ID")

    async def renew(self, lease: int) -> int:
        """Renews a lease once and returns its TTL. Raises an Error with Code.NOT_FOUND if it has ended."""
        return (await self._call(self._keep(lease, once=True))).number("TTL")

    async def time_to_live(self, lease: int, keys: bool = False) -> Optional[LeaseStatus]:
        """None if the lease has expired or was revoked."""
        return (await self._call(self._time_to_live(lease, keys))).lease_status()

    async def leader(self, name: Text) -> Optional[Pair]:
        """The key and value of an election's leader; None if it has none."""
        try:
            return (await self._call(self._leader(name, once=True))).first()
        except Error as error:
            if error.code != Code.NOT_FOUND:
                raise
        return None

    def watch(self, key: Text, prefix: bool = False, revision: int = 0, *, end: Optional[Text] = None,
              previous: bool = False) -> Opening[AsyncWatch]:
        """Once it has been awaited or entered, the watch reports every later write. Raises an Error if it cannot be created."""
        return Opening(lambda: AsyncWatch(self, self._watch(key, prefix, revision, end, previous)))

    def session(self, ttl: int) -> Opening[AsyncSession]:
        return Opening(lambda: AsyncSession(self, self._session(ttl)))

    def keep_alive(self, lease: int) -> Opening[AsyncSession]:
        """Renews a lease until the result is closed."""
        return Opening(lambda: AsyncSession(self, self._keep(lease, once=False)))

    def acquire(self, name: Text, ttl: int = 10, timeout: Optional[float] = None) -> Opening[AsyncLock]:
        """Waits for a lock with its own lease. A timeout raises Code.DEADLINE_EXCEEDED; with 0, a held lock raises ALREADY_EXISTS."""
        return Opening(lambda: AsyncLock(self, self._hold(name, None, ttl, timeout)))

    def campaign(self, name: Text, value: Text, ttl: int = 10, timeout: Optional[float] = None) -> Opening[AsyncLeadership]:
        """Waits until this candidate leads the election. `ttl` and `timeout` are those of acquire()."""
        return Opening(lambda: AsyncLeadership(self, self._hold(name, _bytes(value), ttl, timeout)))

    def observe(self, name: Text) -> Opening[AsyncObserver]:
        return Opening(lambda: AsyncObserver(self, self._leader(name, once=False)))
