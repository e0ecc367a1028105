"""The streams of the blocking client: watches, watch caches, leases and election observers."""
from __future__ import annotations

import os
import time
from typing import Generic, TypeVar

from ._arguments import _int64, _Leased, _wait_seconds
from ._c import Handle, _pinned, deferred, lib, open_stream
from ._errors import Code, Error
from ._greenlets import _waits
from ._lost import _Lost
from ._objects import Decoder, decode_all, decode_events, decode_pairs
from ._reply import _Reply
from ._pairs import Event, Pair
from ._unread import _Unread
from ._view import View

_S = TypeVar("_S", bound="_Stream")
_T = TypeVar("_T")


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

    def _next(self, timeout: float | None) -> _Reply | None:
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

    A reply is queued by the call that reads it. An item is removed last, by the public method itself and without a call,
    because Python runs signal handlers after calls.
    """

    def __init__(self, client: Handle, request: int, decode: Decoder[_T]) -> None:
        self._unread = _Unread(decode)
        super().__init__(client, request)

    def _wait(self, timeout: float | None) -> bool:
        """Waits for unread items or a progress notification. False if none arrived in time."""
        unread = self._unread
        if unread.fill():
            return True
        for wait in _waits(self._stream, timeout):
            unread.replies.extend(deferred(lib.orlop_read, self._stream, wait))
            if unread.fill():
                return True
        return False


class _Items(_Queue[_T]):
    def __iter__(self: _S) -> _S:
        return self

    def __next__(self) -> _T:
        while not self._closed:
            for item in self._unread.items:
                return item
            try:
                self._wait(None)
            except Error:
                if not self._closed:
                    raise
        raise StopIteration

    def next(self, timeout: float | None = None) -> _T | None:
        """The next item; None if none arrived in time, or at a watch's progress notification."""
        notifications = self._unread.notifications
        while True:
            for item in self._unread.items:
                return item
            if self._unread.notifications != notifications or not self._wait(timeout):
                return None


class Watch(_Items[Event]):
    """Yields every event, in order, also across lost connections. The iteration ends when the watch is closed."""

    def __init__(self, client: Handle, request: int) -> None:
        super().__init__(client, request, decode_events)

    @property
    def progress(self) -> int:
        """The revision of the last progress notification that a read has passed, or 0. No event up to it is still to come."""
        return self._unread.progress

    def request_progress(self) -> None:
        """Asks for one progress notification."""
        lib.orlop_progress(self._stream)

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
        replies = self._unread.replies
        replies.extend(deferred(lib.orlop_read, self._stream, 0))
        if replies and lib.orlop_code(replies[0]) not in (Code.OK, Code.OUT_OF_RANGE):  # a compaction is reported after the creation
            self._unread.fill()


def _is_behind(error: Error) -> bool:
    """For an error of orlop_view(). Otherwise the stream has ended, whatever the code."""
    return error.reason == "VIEW_BEHIND"


class Follow(_Queue[list[Event]]):
    """A watch cache: a copy of a prefix in memory, which a watch keeps current."""

    def __init__(self, client: Handle, request: int) -> None:
        super().__init__(client, request, lambda reply, _start, _count: [decode_all(decode_events, reply)])

    def changes(self, timeout: float | None = None) -> list[Event]:
        """The changes since the last call; the first call lists every key. Empty after `timeout`, or if the changes cancel out."""
        if self._wait(timeout):
            for events in self._unread.items:
                return events
        return []

    def view(self, revision: int = 0, timeout: float | None = None) -> View:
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

    def __init__(self, client: Handle, request: int) -> None:
        super().__init__(client, request, decode_pairs)


class Session(_Stream, _Leased):
    """A lease, renewed until this is closed. Closing revokes a lease from session(), but not one passed to keep_alive()."""
    lease: int
    """The ID of the lease. The session itself can be passed in its place."""

    def _begin(self, first: _Reply) -> None:
        self.lease, self._pid = first.number("LEASE_ID"), os.getpid()

    def _is_lost(self) -> bool:
        return self.lost(0)

    @_Lost
    def lost(self, timeout: float | None = 0) -> bool:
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
