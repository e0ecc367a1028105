"""The streams of the blocking client: watches, watch caches, leases and election observers."""
from __future__ import annotations

import time
from collections import deque
from collections.abc import Iterator
from typing import Optional, TypeVar

from ._arguments import _SLICE_MS, _int64, _slices
from ._c import Handle, lib
from ._reply import View, _Reply
from ._types import Error, Event, Pair

_S = TypeVar("_S", bound="_Stream")

# Open sessions, locks and servers, each with the client that it needs. Dropping the last reference to one must not release its locks
# or stop it: only close() does.
_pinned: dict[Handle, Optional[Handle]] = {}


class _Stream:
    def __init__(self, client: Handle, request: int) -> None:
        self._client = client
        self._closed = False
        self._stream = Handle(lib.orlop_retain(lib.orlop_open(request, None, None)), lib.orlop_close)

    def close(self) -> None:
        """Also wakes the threads that wait for it."""
        self._closed = True
        lib.orlop_cancel(self._stream)
        _pinned.pop(self._stream, None)

    def __enter__(self: _S) -> _S:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _next(self, timeout: Optional[float]) -> Optional[_Reply]:
        for wait in _slices(timeout):
            if reply := lib.orlop_read(self._stream, wait):
                return _Reply(reply)
        return None

    def _wait(self) -> Optional[_Reply]:
        """The next reply; None if this stream was closed."""
        try:
            return self._next(None)
        except Error:
            if not self._closed:
                raise
        return None

    def _start(self) -> _Reply:
        """Waits for the first reply of a stream that then lives until it is closed. Whatever interrupts the wait closes it."""
        try:
            while (reply := self._next(None)) is None:
                pass
            _pinned[self._stream] = self._client
        except BaseException:
            self.close()
            raise
        return reply


class Watch(_Stream):
    """Events, one after the other. The iteration ends when the watch is closed."""

    def __init__(self, client: Handle, request: int) -> None:
        super().__init__(client, request)
        self._events: deque[Event] = deque()  # kept here, so that a loop that is left and entered again loses none
        while not lib.orlop_wait_ready(self._stream, _SLICE_MS):
            pass

    def __iter__(self) -> Iterator[Event]:
        while not self._closed:
            if self._events:
                yield self._events.popleft()
                continue
            if reply := self._wait():
                self._events.extend(reply.events())

    def next(self, timeout: Optional[float] = None) -> Optional[Event]:
        """The next event; None if none arrived in time."""
        if not self._events and (reply := self._next(timeout)):
            self._events.extend(reply.events())
        return self._events.popleft() if self._events else None


class Follow(_Stream):
    """A prefix that is kept in memory and always current."""

    def changes(self, timeout: Optional[float] = None) -> list[Event]:
        """What has changed since the last time, at first everything; [] when nothing has, in time, or what had was undone."""
        reply = self._next(timeout)
        return [] if reply is None else reply.events()

    def view(self, revision: int = 0, timeout: Optional[float] = None) -> View:
        """As of this revision, such as that of a put, or a later one."""
        for wait in _slices(timeout):
            try:
                return View(lib.orlop_view(self._stream, _int64("revision", revision), wait))
            except Error as error:
                if not str(error).startswith("the view has not come"):  # else the stream has ended, whatever the code
                    raise
        return View(lib.orlop_view(self._stream, revision, 0))


class Observer(_Stream):
    """Yields the leader of an election, then every new leader or value. The iteration ends when the observer is closed."""

    def __iter__(self) -> Iterator[Pair]:
        while not self._closed and (reply := self._wait()):
            yield reply.pairs()[0]

    def next(self, timeout: Optional[float] = None) -> Optional[Pair]:
        """The next leader or value; None if none arrived in time."""
        reply = self._next(timeout)
        return None if reply is None else reply.first()


class Session(_Stream):
    """A lease, renewed until this is closed. Closing revokes a lease from session(), but not one passed to keep_alive()."""

    def __init__(self, client: Handle, request: int) -> None:
        super().__init__(client, request)
        self.lease = self._start().number("LEASE_ID")

    def lost(self, timeout: Optional[float] = 0) -> bool:
        """True as soon as the lease may have expired. Waits up to `timeout` seconds for that; None waits for ever."""
        deadline = None if timeout is None or timeout < 0 else time.monotonic() + timeout
        try:
            while self._next(None if deadline is None else max(deadline - time.monotonic(), 0)):
                pass  # a renewal
        except Error:
            return True
        return False
