"""The streams of the blocking client: watches, watch caches, leases and election observers."""
from __future__ import annotations

import os
import threading
import time
from collections import deque
from typing import Generic, Optional, TypeVar, Union

from ._arguments import _int64, _Leased, _wait_seconds
from ._c import Handle, deferred, lib, open_stream
from ._errors import Code, Error
from ._greenlets import _waits
from ._lost import _Lost
from ._reply import View, _check, _events, _pairs, _Reply
from ._types import Event, Pair

_S = TypeVar("_S", bound="_Stream")
_T = TypeVar("_T")

# Open sessions, locks and servers, each with the client that it needs. Dropping the last reference to one must not release its locks
# or stop it: only close() does.
_pinned: dict[Handle, Optional[Handle]] = {}


class _Stream:
    def __init__(self, client: Handle, request: int) -> None:
        self._client = client
        self._closed = False
        self._stream = open_stream(request)

    def close(self) -> None:
        """Ends it, and wakes the threads that wait for it."""
        self._closed = True
        lib.orlop_cancel(self._stream)
        _pinned.pop(self._stream, None)

    def __enter__(self: _S) -> _S:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _next(self, timeout: Optional[float]) -> Optional[_Reply]:
        for wait in _waits(self._stream, timeout):
            if reply := lib.orlop_read(self._stream, wait):
                return _Reply(reply)
        return None

    def _begin(self, first: _Reply) -> None:
        """Reads the first reply of a stream that is started with _start()."""

    def _start(self: _S) -> _S:
        """Waits for the first reply of a stream that then lives until it is closed. Whatever interrupts this closes it."""
        try:
            while (reply := self._next(None)) is None:
                pass
            self._begin(reply)
            _pinned[self._stream] = self._client
            return self
        except BaseException:
            self.close()
            raise


class _Queue(_Stream, Generic[_T]):
    """A stream that loses no item when a signal handler raises an exception.

    A reply is queued by the call that reads it, and is replaced by its items in one assignment. An item is removed last, by
    the public method itself and without a call, because Python runs signal handlers after calls.
    """

    def __init__(self, client: Handle, request: int) -> None:
        self._queue: deque[Union[int, deque[_T]]] = deque()
        self._decoding = threading.RLock()
        super().__init__(client, request)

    def _decode(self, reply: int) -> list[_T]:
        raise NotImplementedError

    def _head(self) -> Optional[deque[_T]]:
        with self._decoding:
            while self._queue:
                head = self._queue[0]
                if isinstance(head, int):
                    self._replace_head(head)
                elif head:
                    return head
                else:
                    del self._queue[0]
        return None

    def _replace_head(self, reply: int) -> None:
        try:
            _check(reply)
            self._queue[0] = deque(self._decode(reply))
        except Error:  # the library repeats it for the next read
            del self._queue[0]
            lib.orlop_reply_free(reply)
            raise
        lib.orlop_reply_free(reply)

    def _items(self, timeout: Optional[float]) -> Optional[deque[_T]]:
        """The oldest unread items, of which the caller removes the first; None if none arrived in time."""
        for wait in _waits(self._stream, timeout):
            if (items := self._head()) is None:
                self._queue.extend(deferred(lib.orlop_read, self._stream, wait))
                items = self._head()
            if items is not None:
                return items
        return None


class _Items(_Queue[_T]):
    def __iter__(self: _S) -> _S:
        return self

    def __next__(self) -> _T:
        while not self._closed:
            try:
                items = self._items(None)
            except Error:
                if not self._closed:
                    raise
                break
            if items:
                item = items[0]
                del items[0]
                return item
        raise StopIteration

    def next(self, timeout: Optional[float] = None) -> Optional[_T]:
        """The next item; None if none arrived in time."""
        while (items := self._items(timeout)) is not None:
            if items:  # unless another thread took it
                item = items[0]
                del items[0]
                return item
        return None


class Watch(_Items[Event]):
    """Yields every event, in order, also across lost connections. The iteration ends when the watch is closed."""

    def _decode(self, reply: int) -> list[Event]:
        return _events(reply)

    def _created(self, check: bool) -> Watch:
        try:
            for wait in _waits(self._stream, None):
                if lib.orlop_wait_ready(self._stream, wait):
                    break
            if check:
                self._check_created()
            return self
        except BaseException:
            self.close()
            raise

    def _check_created(self) -> None:
        self._queue.extend(deferred(lib.orlop_read, self._stream, 0))
        first = self._queue[0] if self._queue else None
        if isinstance(first, int) and lib.orlop_code(first) != Code.OUT_OF_RANGE:  # a compaction is reported after the creation
            self._head()


def _is_behind(error: Error) -> bool:
    """For an error of orlop_view(). Otherwise the stream has ended, whatever the code."""
    return str(error).startswith("the view has not come")


class Follow(_Queue[list[Event]]):
    """A watch cache: a copy of a prefix in memory, which a watch keeps current."""

    def _decode(self, reply: int) -> list[list[Event]]:
        return [_events(reply)]

    def changes(self, timeout: Optional[float] = None) -> list[Event]:
        """The changes since the last call; the first call lists every key. Empty after `timeout`, or if the changes cancel out."""
        if not (items := self._items(timeout)):
            return []
        events = items[0]
        del items[0]
        return events

    def view(self, revision: int = 0, timeout: Optional[float] = None) -> View:
        """The contents at `revision`, such as that of a put, or later. 0 accepts stale data. Raises Timeout after `timeout`."""
        for wait in _waits(self._stream, timeout):
            try:
                return View(lib.orlop_view(self._stream, _int64("revision", revision), wait))
            except Error as error:
                if not _is_behind(error):
                    raise
        return View(lib.orlop_view(self._stream, revision, 0))


class Observer(_Items[Pair]):
    """Yields the leader of an election, then every new leader or value. The iteration ends when the observer is closed."""

    def _decode(self, reply: int) -> list[Pair]:
        return _pairs(reply)


class Session(_Stream, _Leased):
    """A lease, renewed until this is closed. Closing revokes a lease from session(), but not one passed to keep_alive()."""
    lease: int
    """The ID of the lease. The session itself can be passed in its place."""

    def _begin(self, first: _Reply) -> None:
        self.lease, self._pid = first.number("LEASE_ID"), os.getpid()

    def _is_lost(self) -> bool:
        return self.lost(0)

    @_Lost
    def lost(self, timeout: Optional[float] = 0) -> bool:
        """True as soon as the lease may have expired. Waits up to `timeout` seconds for that; None waits for ever.

        A revoked lease is noticed at the next renewal, within a third of its TTL.
        As a condition, `lost` without parentheses is the same as lost(0).
        """
        deadline = time.monotonic() + _wait_seconds(timeout)
        try:
            while self._next(max(deadline - time.monotonic(), 0)):
                pass  # a renewal
        except Error:
            return True
        return False
