"""The asyncio client."""
from __future__ import annotations

import os
from collections.abc import AsyncGenerator, Callable, Coroutine, Sequence
from typing import Any, TypeVar

from ._arguments import Lease, Pairs, Path, Text, _bytes
from ._async_calls import _Calls
from ._async_follow import AsyncFollow
from ._async_locks import AsyncLeadership, AsyncLock
from ._async_streams import AsyncObserver, AsyncSession, AsyncWatch, Opening, _AsyncHandle, _AsyncScan, _Generator
from ._c import Handle, lib
from ._errors import Code, Error
from ._imports import asyncio
from ._objects import (ADD, COUNT, DELETE, GET, PAIR, PAIRS, PUT, REPLACE, REVISION, SUCCEEDED, SUM, VALUE, How, Request,
                       decode_events, decode_pairs, read_cached)
from ._operations import Compare, Get, Operation, Order, Txn
from ._pairs import Event, Pair
from ._reply import _Reply
from ._requests import _request_of, _Requests
from ._snapshot import _Saving
from ._types import Alarm, LeaseStatus, Member, Result, Status

_T = TypeVar("_T")
_GETS_PER_YIELD = 64  # from an embedded store's memory; a loop of them must let other tasks run


def _running_loop() -> asyncio.AbstractEventLoop | None:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


class AsyncClient(_Requests):
    """A client for asyncio. It uses no thread, and belongs to the event loop in which it is created or first used.

    In another asyncio.run(), its calls fail with FAILED_PRECONDITION. Cancelling a task ends its request, and removes it from the
    queue of a lock or election. A lease that it had just been granted expires with its TTL. A watch or changes() continues after a
    cancelled read. Handle signals with loop.add_signal_handler(): an ordinary handler that raises inside the loop can drop an event.

    In a forked child it connects again, like Client, and belongs to the child's loop.
    """
    _own_loop = True

    def _begin(self) -> None:
        self._loop: asyncio.AbstractEventLoop | None = None
        self._threaded: Handle | None = None  # for snapshots
        self._fd = lib.orlop_client_fd(self._handle)
        self._timer: asyncio.TimerHandle | None = None
        self._timer_due = 0.0
        self._calls = _Calls()
        self._gets_left = _GETS_PER_YIELD
        self._streams: set[_AsyncHandle] = set()  # the library calls back into them, so they must not be collected
        self._join_loop()

    def _join_loop(self) -> None:
        if self._loop is None and not self._closed and (loop := _running_loop()):
            self._loop = loop
            loop.add_reader(self._fd, self._step)

    def _check_loop(self) -> None:
        self._own_handle()
        self._join_loop()
        if _running_loop() is not self._loop and not self._closed:
            raise Error(Code.FAILED_PRECONDITION, "this AsyncClient belongs to another event loop: create one in each asyncio.run()")

    def _deferred(self, close: Callable[[], None]) -> bool:
        """True if `close` must not run here: on another thread, which hands it to the loop, or in a forked child."""
        if lib.orlop_client_fd(self._handle) < 0:  # a forked child shares the loop's selector with its parent
            return True
        if self._loop is not None and self._loop.is_running() and _running_loop() is not self._loop:
            self._loop.call_soon_threadsafe(close)
            return True
        return False

    def close(self) -> None:
        """Also ends its requests. From another thread, the loop does it in its next iteration."""
        self._closed |= self._pid != os.getpid()
        if self._closed or self._deferred(self.close):
            return
        self._closed = True
        if self._loop is not None:
            self._loop.remove_reader(self._fd)
        if self._timer is not None:
            self._timer.cancel()
        lib.orlop_client_shutdown(self._client)
        lib.orlop_client_shutdown(self._threaded)

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def _arm(self) -> None:
        """Schedules a step for the library's next timer, unless an earlier one is scheduled."""
        ms = lib.orlop_client_timeout_ms(self._handle)
        if ms < 0 or self._closed or self._loop is None or self._loop.is_closed():
            return
        due = self._loop.time() + ms / 1000
        if self._timer is not None:
            if self._timer_due <= due:
                return
            self._timer.cancel()
        self._timer, self._timer_due = self._loop.call_at(due, self._timer_expired), due

    def _timer_expired(self) -> None:
        self._timer = None
        self._step()

    def _step(self) -> None:
        lib.orlop_client_step(self._handle)
        self._arm()

    def _call(self, request: int) -> Coroutine[Any, Any, _Reply]:
        try:
            self._check_loop()
            if self._closed:
                raise Error(Code.CANCELLED, "the client was closed")
            loop = self._loop or asyncio.get_running_loop()
        except BaseException:
            lib.orlop_request_free(request)
            raise
        return self._calls.run(request, loop, self._arm)

    async def _ask(self, request: Request, how: How[_T]) -> _T:
        return (await self._call(self._build(request))).read(how)

    async def _get(self, request: Request, how: How[_T]) -> _T:
        """Of one key."""
        if self._loop is None or self._loop is not _running_loop():
            return await self._ask(request, how)
        self._gets_left -= 1
        if not self._gets_left:
            self._gets_left = _GETS_PER_YIELD
            await asyncio.sleep(0)
        found: _T = read_cached(self._handle, request, how)
        return await self._ask(request, how) if found is NotImplemented else found

    async def get(self, key: Text, revision: int = 0) -> bytes | None:
        """The value of a key, now or at `revision`; None if the key does not exist."""
        return await self._get((GET, key, None, False, revision), VALUE)

    async def put(self, key: Text, value: Text, lease: Lease = 0, *, ttl: int | None = None) -> int:
        """Writes a key and returns the revision of the store. With `lease`, the key is deleted when that lease or session ends.

        With `ttl`, it is deleted after that many seconds, unless it is overwritten. An embedded sole member keeps `ttl` as
        given. Other servers raise one below their minimum, 2 seconds by default. Each such put gets a lease of its own.
        docs/concepts/ttl.md says when a TTL ends.
        """
        return await self._ask((PUT, key, value, lease, ttl), REVISION)

    async def put_all(self, pairs: Pairs) -> int:
        """Puts many pairs concurrently, those of one key in order, and returns the revision of the store.

        It is not atomic: after an error, any of the pairs may have been written.
        """
        return (await self._call(self._put_all(pairs))).revision

    async def delete(self, key: Text, prefix: bool = False, *, end: Text | None = None, in_parts: bool = False) -> int:
        """Returns the number of deleted keys. For a range, pass `end` by name.

        With `in_parts`, a range of any size is deleted in several writes, and so not atomically. After an error, call it again.
        """
        return await self._ask((DELETE, key, end, prefix, False, in_parts), COUNT)

    async def create(self, key: Text, value: Text, *, ttl: int | None = None) -> bool:
        """Puts only if the key does not exist, and returns whether it did. `ttl` is that of put()."""
        return await self._ask((REPLACE, key, None, value, ttl), SUCCEEDED)

    async def replace(self, key: Text, old: Text | None, new: Text, *, ttl: int | None = None, keep_ttl: bool = False) -> bool:
        """Compare and swap: puts `new` only if the value is `old`, or with None if the key does not exist.

        Like a put, it removes the key's TTL, unless it has `ttl` or `keep_ttl`.
        """
        return await self._ask((REPLACE, key, old, new, ttl, keep_ttl), SUCCEEDED)

    async def add(self, key: Text, n: int = 1, ttl: int | None = None) -> int:
        """Adds `n` to a decimal counter, atomically, and returns its new value. A missing key counts as 0.

        `ttl` applies only if the key has no TTL yet. A value that is not an integer, or a sum beyond 64 bits, raises an Error and
        changes nothing. Concurrent adds of one client to one key share a write.
        """
        return await self._ask((ADD, key, n, ttl), SUM)

    def changes(self, prefix: Text) -> AsyncGenerator[Event, None]:
        """Yields every key below a prefix, then every change, also across compactions. A slow reader gets each key's latest change.

        It does not say when the first listing is complete. follow() does.
        """
        return _Generator(self, lambda: self._follow(prefix), decode_events)

    def follow(self, prefix: Text) -> Opening[AsyncFollow]:
        """Starts a watch cache of a prefix. Once it has been awaited or entered, it holds every key."""
        return Opening(lambda: AsyncFollow(self, lambda: self._follow(prefix)))

    async def pairs(self, prefix: Text) -> list[Pair]:
        """All pairs whose keys begin with `prefix`, sorted by key. For more than fit into memory, use scan()."""
        return await self._ask((GET, prefix, None, True), PAIRS)

    def scan(self, prefix: Text, *, end: Text | None = None, revision: int = 0, keys_only: bool = False, descending: bool = False,
             limit: int = 0) -> AsyncGenerator[Pair, None]:
        """Yields the pairs of a prefix as they were when the loop began, sorted by key, in bounded memory.

        The loop may write meanwhile, and may be left early. It continues after a cancelled read. See Scan for its errors.
        With `end`, the range is the keys from `prefix` up to `end`, exclusive. See Get for the options.
        """
        return _AsyncScan(self, self._scan(prefix, end, revision, keys_only, descending, limit), decode_pairs)

    async def count(self, prefix: Text) -> int:
        """The number of keys that begin with `prefix`."""
        return await self._ask((GET, prefix, None, True, 0, True), COUNT)

    async def revision(self) -> int:
        """The current revision of the store."""
        return (await self._call(lib.orlop_revision(self._client))).revision

    async def revoke(self, lease: Lease) -> None:
        """Ends a lease, which deletes its keys."""
        await self._call(self._revoke(lease))

    async def pair(self, key: Text, revision: int = 0) -> Pair | None:
        """The key with its value, revisions, version and lease; None if it does not exist."""
        return await self._get((GET, key, None, False, revision), PAIR)

    async def execute(self, operation: Operation) -> Result:
        """Runs a Get, Put, Delete or Txn."""
        return (await self._call(self._build(_request_of(operation)))).result(operation)

    async def range(self, key: Text, end: Text | None = None, *, prefix: bool = False, limit: int = 0, order: Order = "key",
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

    async def renew(self, lease: Lease) -> int:
        """Renews a lease once and returns its TTL. Raises an Error with Code.NOT_FOUND if it has ended."""
        return (await self._call(self._keep(lease, once=True))).number("TTL")

    async def time_to_live(self, lease: Lease, keys: bool = False) -> LeaseStatus | None:
        """None if the lease has expired or was revoked."""
        return (await self._call(self._time_to_live(lease, keys))).lease_status()

    async def leader(self, name: Text) -> Pair | None:
        """The key and value of an election's leader; None if it has none."""
        try:
            return (await self._call(self._leader(name, once=True))).first()
        except Error as error:
            if error.code != Code.NOT_FOUND:
                raise
        return None

    def watch(self, key: Text, prefix: bool = False, revision: int = 0, *, end: Text | None = None,
              previous: bool = False, no_put: bool = False, no_delete: bool = False,
              progress: float | None = None) -> Opening[AsyncWatch]:
        """Once it has been awaited or entered, the watch reports every later write. Raises an Error if it cannot be created.

        `no_put` and `no_delete` leave out those events. `progress` is the interval of progress notifications, in seconds.
        """
        return Opening(lambda: AsyncWatch(self, self._watch(key, prefix, revision, end, previous, no_put, no_delete, progress)))

    def session(self, ttl: int) -> Opening[AsyncSession]:
        """Creates a lease of `ttl` seconds, and renews it until the result is closed."""
        return Opening(lambda: AsyncSession(self, self._session(ttl)))

    def keep_alive(self, lease: Lease) -> Opening[AsyncSession]:
        """Renews a lease until the result is closed."""
        return Opening(lambda: AsyncSession(self, self._keep(lease, once=False)))

    def acquire(self, name: Text, ttl: int = 10, timeout: float | None = None) -> Opening[AsyncLock]:
        """Waits for a lock with its own lease of `ttl` seconds. Raises Timeout after `timeout`, or LockHeld if that is 0."""
        return Opening(lambda: AsyncLock(self, self._hold(name, None, ttl, timeout)))

    def campaign(self, name: Text, value: Text, ttl: int = 10, timeout: float | None = None) -> Opening[AsyncLeadership]:
        """Waits until this candidate leads the election. `ttl` and `timeout` are those of acquire()."""
        return Opening(lambda: AsyncLeadership(self, self._hold(name, _bytes(value), ttl, timeout)))

    def observe(self, name: Text) -> Opening[AsyncObserver]:
        """Follows the leader of an election."""
        return Opening(lambda: AsyncObserver(self, self._leader(name, once=False)))

    async def status(self, *, timeout: float | None = None) -> Status:
        """The state of the member that the client is connected to."""
        return (await self._call(self._timed(lib.orlop_status, timeout, self._client))).status()

    async def members(self, *, timeout: float | None = None) -> list[Member]:
        """The members of the cluster. It needs a quorum."""
        return (await self._call(self._timed(lib.orlop_members, timeout, self._client))).members()

    async def remove_member(self, member_id: int, *, timeout: float | None = None) -> None:
        """Removes a member for good, given its ID. It needs a quorum. A dead member counts as a voter until it is removed."""
        await self._call(self._remove_member(member_id, timeout))

    async def alarms(self, *, timeout: float | None = None) -> list[Alarm]:
        """The active alarms of all members."""
        return (await self._call(self._timed(lib.orlop_alarms, timeout, self._client))).alarms()

    async def disarm(self, alarm: Alarm, *, timeout: float | None = None) -> None:
        """Clears an alarm. Remove its cause first, or it returns."""
        await self._call(self._disarm(alarm, timeout))

    async def compact(self, revision: int, *, physical: bool = False, timeout: float | None = None) -> None:
        """Discards the history before `revision`. With `physical`, waits until it is removed."""
        await self._call(self._compact(revision, physical, timeout))

    async def snapshot(self, path: Path, *, timeout: float | None = None) -> int:
        """Saves an etcd snapshot file and returns its size. The file is replaced atomically, and only its owner can read it.

        The client's timeout limits only the start. A thread writes the file, over a second connection.
        """
        self._check_loop()
        if self._threaded is None and not self._closed:
            self._threaded = self._new_handle(own_loop=False)
        with _Saving(path, lambda: self._timed(lib.orlop_snapshot, timeout, self._threaded or self._client)) as saving:
            return await asyncio.wrap_future(saving)
