"""The streams of the asyncio client."""
from __future__ import annotations

import ctypes as c
import functools
import math
from collections import deque
from collections.abc import AsyncGenerator, Callable, Coroutine
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from ._arguments import _Leased, _wait_seconds
from ._async_calls import _EACH
from ._c import Handle, lib, open_stream
from ._coroutine import _WrappedCoroutine
from ._errors import Code, Error, _check
from ._imports import asyncio
from ._lost import _Lost
from ._objects import Decoder, decode_events, decode_pairs
from ._reply import _Reply
from ._pairs import Event, Pair
from ._unread import _Unread

if TYPE_CHECKING:
    from ._async_client import AsyncClient

_READY_POLL_SECONDS = 0.05

_S = TypeVar("_S", bound="_AsyncHandle")
_T = TypeVar("_T")


class _Answers:
    """The replies to one request. The library hands them over inside its steps, one for each call of next()."""

    def __init__(self, client: AsyncClient, request: int) -> None:
        try:
            client._check_loop()
        except Error:
            lib.orlop_request_free(request)
            raise
        self._client, self._handle = client, client._handle
        self._replies: deque[int] = deque()
        self._error: Error | None = None  # ended the stream
        self._came = asyncio.Event()
        self._stream: Handle | None = None
        self._each = _EACH(self._take)  # as long as the stream lives
        self._stream = open_stream(request, c.cast(self._each, c.c_void_p))

    def _take(self, _ctx: int | None, reply: int) -> None:
        self._replies.append(reply)
        self._came.set()
        if self._stream is not None:
            lib.orlop_pause(self._stream, True)

    def _pop(self) -> int | None:
        """The caller owns the reply."""
        if self._error is not None:
            raise self._error.with_traceback(None)
        try:
            if self._replies:
                _check(self._replies[0])
        except Error as error:
            self._error = error
            lib.orlop_reply_free(self._replies.popleft())
            raise
        return self._replies.popleft() if self._replies else None

    def _pop_or_resume(self) -> int | None:
        """None: wait for `_came`."""
        if (reply := self._pop()) is not None:
            return reply
        if self._client._closed:
            raise Error(Code.CANCELLED, "the client was closed")
        self._client._check_loop()
        if self._handle is not self._client._handle and (reply := self._poll()):  # raises the error of an inherited stream
            return reply
        self._came.clear()
        lib.orlop_pause(self._stream, False)
        self._client._arm()
        return None

    async def next_pointer(self) -> int:
        """The caller owns the reply."""
        while (reply := self._pop_or_resume()) is None:
            await self._came.wait()
        return reply

    async def next(self) -> _Reply:
        return _Reply(await self.next_pointer())

    def poll(self) -> _Reply | None:
        """Also notices a lease that expired while the event loop was blocked."""
        reply = self._poll()
        return None if reply is None else _Reply(reply)

    def _poll(self) -> int | None:
        if self._error is None and not self._replies:
            if reply := lib.orlop_read(self._stream, 0):
                self._take(None, reply)
            self._client._arm()
        return self._pop()

    async def ready(self) -> None:
        """Waits until the server has created a watch, for which the library has no callback."""
        pause = 0.0005
        while self._stream is not None and not lib.orlop_wait_ready(self._stream, 0):
            self._client._arm()
            await asyncio.sleep(pause)
            pause = min(2 * pause, _READY_POLL_SECONDS)
        self._client._arm()

    def check_created(self) -> None:
        """Raises the error of a watch that was not created. A compaction is reported after the creation, by next()."""
        if self._stream is not None and not self._replies and (reply := lib.orlop_read(self._stream, 0)):
            self._take(None, reply)
        self._client._arm()
        if self._replies and lib.orlop_code(self._replies[0]) not in (Code.OK, Code.OUT_OF_RANGE):
            self._pop()

    def request_progress(self) -> None:
        self._client._check_loop()
        if self._stream is not None:
            lib.orlop_progress(self._stream)
            self._client._arm()

    def close(self) -> None:
        stream, self._stream = self._stream, None
        if stream is None:
            return
        if not stream.is_null():  # the garbage collector may finalize it before the generator that calls this
            lib.orlop_pause(stream, True)
            lib.orlop_cancel(stream)
        while self._replies:
            lib.orlop_reply_free(self._replies.popleft())
        self._error = Error(Code.CANCELLED, "the stream was closed")
        self._came.set()


class _AsyncHandle:
    """Lives until it or its client is closed."""

    def __init__(self, owner: AsyncClient) -> None:
        self._owner = owner
        self._closed = False
        owner._streams.add(self)

    def _end(self) -> None:
        raise NotImplementedError

    async def _start(self) -> None:
        """Waits until the stream is usable."""

    def close(self) -> None:
        """Ends it, and wakes the tasks that wait for it. From another thread, the loop does it in its next iteration."""
        if self._owner._deferred(self.close):
            return
        self._closed = True
        self._owner._streams.discard(self)
        self._end()
        self._owner._arm()

    async def __aenter__(self: _S) -> _S:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


class _AsyncStream(_AsyncHandle):
    def __init__(self, owner: AsyncClient, request: int) -> None:
        self._answers = _Answers(owner, request)
        super().__init__(owner)

    def _end(self) -> None:
        self._answers.close()

    async def _ended(self, timeout: float | None) -> bool:
        """Skips replies until the stream ends or the timeout expires."""
        async def drain() -> None:
            try:
                while True:
                    await self._answers.next()
            except Error:
                return

        if seconds := _wait_seconds(timeout):
            try:
                await asyncio.wait_for(drain(), None if seconds == math.inf else seconds)
            except asyncio.TimeoutError:
                pass
        return self._is_lost()

    def _is_lost(self) -> bool:
        try:
            while self._answers.poll():
                pass
        except Error:
            return True
        return False


class Opening(_WrappedCoroutine[_S]):
    """A coroutine that starts a stream, and can also be entered with `async with`. Cancelling it leaves nothing behind."""

    def __init__(self, create: Callable[[], _S]) -> None:
        self._create = create
        self._entered: list[tuple[object, _S]] = []  # with the task that entered: tasks may share this, like an asyncio.Lock

    async def _open(self) -> _S:
        stream = self._create()
        try:
            await stream._start()
        except BaseException:
            stream.close()
            raise
        return stream

    @functools.cached_property
    def _coroutine(self) -> Coroutine[Any, Any, _S]:
        return self._open()

    async def __aenter__(self) -> _S:
        stream = await self._open()
        self._entered.append((asyncio.current_task(), stream))
        return stream

    async def __aexit__(self, *raised: object) -> None:
        own = [i for i, (task, _) in enumerate(self._entered) if task is asyncio.current_task()]
        await self._entered.pop(own[-1] if own else 0)[1].__aexit__(*raised)


class _AsyncItems(_AsyncStream, Generic[_T]):
    def __init__(self, owner: AsyncClient, request: int, decode: Decoder[_T]) -> None:
        super().__init__(owner, request)
        self._unread = _Unread(decode)  # kept here, so that a cancelled task loses nothing

    async def _fill(self) -> None:
        while not self._unread.fill():
            self._unread.replies.append(await self._answers.next_pointer())

    def __aiter__(self: _S) -> _S:
        return self

    async def __anext__(self) -> _T:
        while not self._closed:
            for item in self._unread.items:
                return item
            try:
                await self._fill()
            except Error:
                if not self._closed:
                    raise
        raise StopAsyncIteration


class AsyncWatch(_AsyncItems[Event]):
    """Yields every event, in order. The iteration ends when the watch is closed."""

    def __init__(self, owner: AsyncClient, request: int) -> None:
        super().__init__(owner, request, decode_events)

    async def _start(self) -> None:
        await self._answers.ready()
        self._answers.check_created()

    async def next(self) -> Event | None:
        """The next event; None at a progress notification."""
        await self._fill()
        return next(self._unread.items, None)

    @property
    def progress(self) -> int:
        """The revision of the last progress notification that a read has passed, or 0. No event up to it is still to come."""
        return self._unread.progress

    def request_progress(self) -> None:
        """Asks for one progress notification."""
        self._answers.request_progress()


async def _until_dropped(client: AsyncClient, request: Callable[[], int]) -> AsyncGenerator[_Answers, None]:
    """The event loop closes a generator that was dropped, and with it these answers."""
    answers = _Answers(client, request())
    try:
        yield answers
    finally:
        answers.close()


class _Generator(AsyncGenerator[_T, None]):
    """A generator that continues after a cancelled wait or an error, which would silently end a native one."""

    def __init__(self, client: AsyncClient, request: Callable[[], int], decode: Decoder[_T]) -> None:
        self._open = functools.partial(_until_dropped, client, request)
        self._owner: AsyncGenerator[_Answers, None] | None = None
        self._unread = _Unread(decode)
        self._closed = False

    def _is_complete(self) -> bool:
        return False

    async def asend(self, value: None = None) -> _T:
        unread = self._unread
        while not self._closed:
            for item in unread.items:
                return item
            if self._owner is None:
                owner = self._open()
                self._answers, self._owner = await owner.__anext__(), owner
            if unread.fill():
                continue
            if self._is_complete():
                await self.aclose()
            else:
                unread.replies.append(await self._answers.next_pointer())
        raise StopAsyncIteration

    __anext__ = asend  # the inherited method costs a second coroutine for each item

    async def athrow(self, error: Any, value: Any = None, traceback: Any = None) -> _T:
        self._closed = True
        if self._owner is not None:
            await self._owner.aclose()
        raise error if value is None else value


class _AsyncScan(_Generator[Pair]):
    def _is_complete(self) -> bool:
        return not self._unread.more


class AsyncObserver(_AsyncItems[Pair]):
    """Yields the leader of an election, then every new leader or value. The iteration ends when the observer is closed."""

    def __init__(self, owner: AsyncClient, request: int) -> None:
        super().__init__(owner, request, decode_pairs)


class AsyncSession(_AsyncStream, _Leased):
    """A lease, renewed until this is closed. Closing revokes a lease from session(), but not one passed to keep_alive()."""
    lease: int
    """The ID of the lease. The session itself can be passed in its place."""

    async def _start(self) -> None:
        self.lease = (await self._answers.next()).number("LEASE_ID")

    @_Lost
    async def lost(self, timeout: float | None = 0) -> bool:
        """True as soon as the lease may have expired. Waits up to `timeout` seconds for that; None waits for ever.

        A revoked lease is noticed at the next renewal, within a third of its TTL.
        As a condition, `lost` without parentheses or await checks without waiting.
        """
        return await self._ended(timeout)
