"""The streams of the asyncio client."""
from __future__ import annotations

import asyncio
import ctypes as c
import functools
import math
from collections import deque
from collections.abc import AsyncGenerator, Callable, Coroutine
from typing import TYPE_CHECKING, Any, Generic, Optional, TypeVar

from ._arguments import _Leased, _wait_seconds
from ._c import Handle, lib, open_stream
from ._coroutine import _WrappedCoroutine
from ._errors import Code, Error
from ._lost import _Lost
from ._reply import _Reply
from ._types import Event, Pair

if TYPE_CHECKING:
    from ._async_client import AsyncClient

_EACH = c.CFUNCTYPE(None, c.c_void_p, c.c_void_p)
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
        self._error: Optional[Error] = None  # ended the stream
        self._came = asyncio.Event()
        self._stream: Optional[Handle] = None
        self._each = _EACH(self._take)  # as long as the stream lives
        self._stream = open_stream(request, c.cast(self._each, c.c_void_p))

    def _take(self, _ctx: Optional[int], reply: int) -> None:
        self._replies.append(reply)
        self._came.set()
        if self._stream is not None:
            lib.orlop_pause(self._stream, True)

    def _pop(self) -> Optional[_Reply]:
        if self._error is not None:
            raise self._error.with_traceback(None)
        try:
            return _Reply(self._replies.popleft()) if self._replies else None
        except Error as error:
            self._error = error
            raise

    def _pop_or_resume(self) -> Optional[_Reply]:
        """None: wait for `_came`."""
        if (reply := self._pop()) is not None:
            return reply
        if self._client._closed:
            raise Error(Code.CANCELLED, "the client was closed")
        self._client._check_loop()
        if self._handle is not self._client._handle and (reply := self.poll()):  # raises the error of an inherited stream
            return reply
        self._came.clear()
        lib.orlop_pause(self._stream, False)
        self._client._arm()
        return None

    async def next(self) -> _Reply:
        while (reply := self._pop_or_resume()) is None:
            await self._came.wait()
        return reply

    def poll(self) -> Optional[_Reply]:
        """Also notices a lease that expired while the event loop was blocked."""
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

    def close(self) -> None:
        stream, self._stream = self._stream, None
        if stream is None:
            return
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

    async def _ended(self, timeout: Optional[float]) -> bool:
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
    def __init__(self, owner: AsyncClient, request: int) -> None:
        super().__init__(owner, request)
        self._items: deque[_T] = deque()  # kept here, so that a cancelled task loses none

    def _read(self, reply: _Reply) -> list[_T]:
        raise NotImplementedError

    def __aiter__(self: _S) -> _S:
        return self

    async def __anext__(self) -> _T:
        while not self._closed:
            if self._items:
                return self._items.popleft()
            try:
                self._items.extend(self._read(await self._answers.next()))
            except Error:
                if not self._closed:
                    raise
        raise StopAsyncIteration


class AsyncWatch(_AsyncItems[Event]):
    """Yields every event, in order. The iteration ends when the watch is closed."""

    async def _start(self) -> None:
        await self._answers.ready()
        self._answers.check_created()

    def _read(self, reply: _Reply) -> list[Event]:
        return reply.events()


async def _until_dropped(client: AsyncClient, request: Callable[[], int]) -> AsyncGenerator[_Answers, None]:
    """The event loop closes a generator that was dropped, and with it these answers."""
    answers = _Answers(client, request())
    try:
        yield answers
    finally:
        answers.close()


class _Generator(AsyncGenerator[_T, None]):
    """A generator that continues after a cancelled wait or an error, which would silently end a native one."""

    def __init__(self, client: AsyncClient, request: Callable[[], int]) -> None:
        self._open = functools.partial(_until_dropped, client, request)
        self._owner: Optional[AsyncGenerator[_Answers, None]] = None
        self._items: deque[_T] = deque()
        self._closed = False

    async def _read(self, answers: _Answers) -> Optional[list[_T]]:
        """The next items, or None at the end."""
        raise NotImplementedError

    async def asend(self, value: None) -> _T:
        if self._owner is None and not self._closed:
            owner = self._open()
            self._answers, self._owner = await owner.__anext__(), owner
        while not self._closed:
            if self._items:
                return self._items.popleft()
            if (items := await self._read(self._answers)) is None:
                await self.aclose()
            else:
                self._items.extend(items)
        raise StopAsyncIteration

    def __anext__(self) -> Coroutine[Any, Any, _T]:
        return self.asend(None)  # the inherited method costs a second coroutine for each item

    async def athrow(self, error: Any, value: Any = None, traceback: Any = None) -> _T:
        self._closed = True
        if self._owner is not None:
            await self._owner.aclose()
        raise error if value is None else value


class _Changes(_Generator[Event]):
    async def _read(self, answers: _Answers) -> list[Event]:
        return (await answers.next()).events()


class AsyncObserver(_AsyncItems[Pair]):
    """Yields the leader of an election, then every new leader or value. The iteration ends when the observer is closed."""

    def _read(self, reply: _Reply) -> list[Pair]:
        return reply.pairs()


class AsyncSession(_AsyncStream, _Leased):
    """A lease, renewed until this is closed. Closing revokes a lease from session(), but not one passed to keep_alive()."""
    lease: int
    """The ID of the lease. The session itself can be passed in its place."""

    async def _start(self) -> None:
        self.lease = (await self._answers.next()).number("LEASE_ID")

    @_Lost
    async def lost(self, timeout: Optional[float] = 0) -> bool:
        """True as soon as the lease may have expired. Waits up to `timeout` seconds for that; None waits for ever.

        A revoked lease is noticed at the next renewal, within a third of its TTL.
        As a condition, `lost` without parentheses or await checks without waiting.
        """
        return await self._ended(timeout)
