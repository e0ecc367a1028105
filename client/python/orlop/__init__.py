"""Client of etcd v3 clusters, and a member inside the program.

    with orlop.Client("127.0.0.1:2379") as etcd:
        etcd.put("greeting", "hello")
        print(etcd.get("greeting"))          # b'hello'; None when there is no such key

    etcd = orlop.AsyncClient("127.0.0.1:2379")
    await etcd.put("greeting", "hello")

Keys and values are bytes, or str for their UTF-8. What goes wrong is an orlop.Error, whose code is gRPC's.

Anything may be closed from any thread, in any order and more than once. Later use raises an Error with Code.CANCELLED.
"""
from __future__ import annotations

import asyncio
import ctypes as c
import enum
import math
import operator
import os
import threading
import time
import warnings
from collections import deque
from collections.abc import AsyncGenerator, Iterable, Iterator, Mapping
from typing import Any, NamedTuple, Optional, Union

from ._c import Handle, Kv, borrow, constants, lib, structs, take

__all__ = ["AsyncClient", "Client", "Code", "Error", "Event", "Follow", "Pair", "Server", "Session", "View"]

Text = Union[str, bytes, bytearray, memoryview]
Path = Union[str, bytes, "os.PathLike[str]", "os.PathLike[bytes]"]
Pairs = Union[Mapping[Any, Text], Iterable[tuple[Text, Text]]]
Code = enum.IntEnum("Code", {lib.orlop_code_name(i).decode(): i for i in range(17)})  # type: ignore[misc]

_SLICE_MS = 100  # Python runs signal handlers only between calls of the library, so no call waits longer
_FOREVER_MS = 1 << 40

# Open sessions and servers, each with the client that it needs. Dropping the last reference to one must not release its locks
# or stop it: only close() does.
_pinned: dict[Handle, Optional[Handle]] = {}


class Error(Exception):
    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = Code(code)

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (int(self.code), str(self)), self.__dict__


class Pair(NamedTuple):
    key: bytes
    value: bytes
    create_revision: int
    mod_revision: int
    version: int
    lease: int


class Event(NamedTuple):
    """`value` None: the key was deleted."""
    key: bytes
    value: Optional[bytes]
    revision: int


def _bytes(text: Text) -> bytes:
    if isinstance(text, str):
        return text.encode()
    if isinstance(text, (bytes, bytearray, memoryview)):
        return bytes(text)
    raise TypeError(f"a key or value must be str, bytes, bytearray or memoryview, not {type(text).__name__}")


def _c_string(name: str, text: bytes) -> bytes:
    if b"\0" in text:
        raise ValueError(f"{name}: embedded null byte")
    return text


def _int64(name: str, number: int) -> int:
    """ctypes would silently drop the high bits."""
    if not -(1 << 63) <= operator.index(number) < 1 << 63:
        raise OverflowError(f"{name} does not fit in a signed 64-bit integer: {number}")
    return number


def _key_and_value(pair: tuple[Text, Text]) -> tuple[bytes, bytes]:
    if isinstance(pair, (str, bytes, bytearray, memoryview)):
        raise TypeError(f"put_all() takes a mapping or (key, value) pairs, not items of type {type(pair).__name__}")
    key, value = pair
    return _bytes(key), _bytes(value)


def _milliseconds(seconds: float) -> int:
    """Rounded up, because 0 means no timeout. So does a negative number."""
    return math.ceil(min(max(seconds * 1000, 0), _FOREVER_MS))


def _slices(timeout: Optional[float]) -> Iterator[int]:
    """Waits in milliseconds that add up to the timeout; None or a negative one is for ever."""
    deadline = math.inf if timeout is None or timeout < 0 else time.monotonic() + timeout
    while (left := _milliseconds(deadline - time.monotonic())) > _SLICE_MS:
        yield _SLICE_MS
    yield left


def _pair(kv: Any) -> Pair:
    return Pair(take(kv.key), take(kv.value), kv.create_revision, kv.mod_revision, kv.version, kv.lease)


class _Reply:
    """An answer of the library's. Raises what went wrong."""

    def __init__(self, reply: int) -> None:
        self._reply = Handle(reply, lib.orlop_reply_free)
        if lib.orlop_code(reply) != 0:
            raise Error(lib.orlop_code(reply), lib.orlop_text(reply).decode(errors="replace"))

    @property
    def revision(self) -> int:
        return self.number("HEADER_REVISION")

    def number(self, name: str) -> int:
        return int(lib.orlop_number(self._reply, constants["ORLOP_" + name]))

    @property
    def count(self) -> int:
        return int(lib.orlop_count(self._reply))

    def pairs(self) -> list[Pair]:
        count = c.c_size_t()
        kvs = lib.orlop_kvs(self._reply, c.byref(count))
        return [_pair(kvs[i]) for i in range(count.value)]

    def value(self) -> Optional[bytes]:
        return next((p.value for p in self.pairs()), None)

    def events(self) -> list[Event]:
        count = c.c_size_t()
        events = lib.orlop_events(self._reply, c.byref(count))
        return [Event(take(e.kv.key), take(e.kv.value) if e.type == constants["ORLOP_PUT"] else None, e.kv.mod_revision)
                for e in (events[i] for i in range(count.value))]


class View(_Reply):
    """Everything below a followed prefix, as of one revision. May be used by any thread."""

    def __init__(self, reply: int) -> None:
        super().__init__(reply)
        self._listing = threading.RLock()  # the library builds the list at the first request

    def pairs(self) -> list[Pair]:
        with self._listing:
            return super().pairs()

    def get(self, key: Text) -> Optional[Pair]:
        found = lib.orlop_find(self._reply, borrow(_bytes(key)))
        return _pair(found[0]) if found else None

    def __len__(self) -> int:
        return self.count

    def __iter__(self) -> Iterator[Pair]:
        return iter(self.pairs())


class _Requests:
    """What both kinds of clients are given, and what they ask for: requests of the library's. `timeout` in seconds; 0: none."""
    _own_loop = False

    def __init__(self, endpoints: Optional[str] = None, *, user: Optional[str] = None, password: Optional[str] = None, timeout: float = 0,
                 ca_file: Optional[Path] = None, cert_file: Optional[Path] = None, key_file: Optional[Path] = None) -> None:
        texts = {k: v.encode() for k, v in {"endpoints": endpoints, "user": user, "password": password}.items() if v is not None}
        files = {k: os.fsencode(v) for k, v in {"ca_file": ca_file, "cert_file": cert_file, "key_file": key_file}.items() if v is not None}
        self._timeout_ms = _milliseconds(timeout)
        options = structs["orlop_options"](own_loop=self._own_loop, call_timeout_ms=self._timeout_ms,
                                           **{k: _c_string(k, v) for k, v in {**texts, **files}.items()})
        options.struct_size = c.sizeof(options)
        self._client = Handle(lib.orlop_connect(c.byref(options)), lib.orlop_client_free)
        self._begin()

    def _begin(self) -> None:
        """There is a client from here on."""

    def _with(self, request: int, **options: int) -> int:
        try:
            for name, value in options.items():
                lib.orlop_with(request, constants["ORLOP_" + name], _int64(name.lower(), value))
        except (OverflowError, TypeError):
            lib.orlop_request_free(request)
            raise
        return request

    def _get(self, key: Text, **options: int) -> int:
        return self._with(lib.orlop_get(self._client, borrow(_bytes(key))), **options)

    def _put(self, key: Text, value: Text, lease: int) -> int:
        return self._with(lib.orlop_put(self._client, borrow(_bytes(key)), borrow(_bytes(value))), LEASE=lease)

    def _put_all(self, pairs: Pairs) -> int:
        given = [_key_and_value(pair) for pair in (pairs.items() if isinstance(pairs, Mapping) else pairs)]
        return int(lib.orlop_put_all(self._client, (Kv * len(given))(*((borrow(k), borrow(v)) for k, v in given)), len(given)))

    def _delete(self, key: Text, prefix: bool) -> int:
        return self._with(lib.orlop_delete(self._client, borrow(_bytes(key))), **({"PREFIX": 1} if prefix else {}))

    def _replace(self, key: Text, old: Optional[Text], new: Text) -> int:
        name, one, expected = borrow(_bytes(key)), borrow(b""), borrow(b"" if old is None else _bytes(old))
        put, txn = self._put(key, new, 0), lib.orlop_txn(self._client)
        if old is None:
            lib.orlop_txn_if(txn, name, one, constants["ORLOP_VERSION_OF"], constants["ORLOP_EQUAL"], 0)
        else:
            lib.orlop_txn_if_value(txn, name, one, constants["ORLOP_EQUAL"], expected)
        return int(lib.orlop_txn_then(txn, put))

    def _watch(self, key: Text, prefix: bool, revision: int) -> int:
        return self._with(lib.orlop_watch(self._client, borrow(_bytes(key))), PREFIX=prefix, REVISION=revision)

    def _follow(self, prefix: Text) -> int:
        return self._with(lib.orlop_follow(self._client, borrow(_bytes(prefix))), PREFIX=1)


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

    def __enter__(self) -> Any:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _next(self, timeout: Optional[float]) -> Optional[_Reply]:
        for wait in _slices(timeout):
            if reply := lib.orlop_read(self._stream, wait):
                return _Reply(reply)
        return None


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
            try:
                if reply := self._next(None):
                    self._events.extend(reply.events())
            except Error:
                if not self._closed:
                    raise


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


class Session(_Stream):
    """A lease, renewed until this is closed."""

    def __init__(self, client: Handle, request: int) -> None:
        super().__init__(client, request)
        reply = self._next(None)
        self.lease = reply.number("LEASE_ID") if reply else 0
        _pinned[self._stream] = client

    def lost(self, timeout: float = 0) -> bool:
        """True as soon as the lease is lost, and with it what it stands for."""
        try:
            return self._next(timeout) is not None
        except Error:
            return True


class Client(_Requests):
    """May be used by any thread."""

    def close(self) -> None:
        """Also ends its sessions, watches and followed prefixes."""
        lib.orlop_client_shutdown(self._client)
        for session, client in _pinned.copy().items():
            if client is self._client:
                _pinned.pop(session, None)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _call(self, request: int) -> _Reply:
        pending = c.c_void_p()
        try:
            reply = lib.orlop_try_call(request, _SLICE_MS, c.byref(pending))
            while not reply:
                reply = lib.orlop_read(pending, _SLICE_MS)
            return _Reply(reply)
        finally:
            if pending:
                lib.orlop_close(pending)

    def get(self, key: Text, revision: int = 0) -> Optional[bytes]:
        return self._call(self._get(key, REVISION=revision)).value()

    def pairs(self, prefix: Text) -> list[Pair]:
        return self._call(self._get(prefix, PREFIX=1)).pairs()

    def count(self, prefix: Text) -> int:
        return self._call(self._get(prefix, PREFIX=1, COUNT_ONLY=1)).count

    def revision(self) -> int:
        """Of the store."""
        return self._call(self._get("\0", COUNT_ONLY=1)).revision

    def put(self, key: Text, value: Text, lease: int = 0) -> int:
        """The revision of the store."""
        return self._call(self._put(key, value, lease)).revision

    def put_all(self, pairs: Pairs) -> int:
        """Many at a time, the same key in order."""
        return self._call(self._put_all(pairs)).revision

    def delete(self, key: Text, prefix: bool = False) -> int:
        """How many there were."""
        return self._call(self._delete(key, prefix)).count

    def replace(self, key: Text, old: Optional[Text], new: Text) -> bool:
        """Only if the value is `old`; None: if there is no such key."""
        reply = self._call(self._replace(key, old, new))
        return bool(lib.orlop_succeeded(reply._reply))

    def compact(self, revision: int) -> None:
        self._call(lib.orlop_compact(self._client, _int64("revision", revision)))

    def revoke(self, lease: int) -> None:
        self._call(lib.orlop_lease_revoke(self._client, _int64("lease", lease)))

    def lock(self, name: Text, session: Session, timeout: float = 0) -> bytes:
        """Waits for it; the key that stands for it is there until it is deleted or the session ends."""
        request = lib.orlop_lock(self._client, borrow(_bytes(name)), session.lease)
        return self._call(self._with(request, TIMEOUT_MS=_milliseconds(timeout))).pairs()[0].key

    def session(self, ttl: int) -> Session:
        return Session(self._client, lib.orlop_session(self._client, _int64("ttl", ttl)))

    def watch(self, key: Text, prefix: bool = False, revision: int = 0) -> Watch:
        """Returns when the server has the watch: it reports every later write."""
        return Watch(self._client, self._watch(key, prefix, revision))

    def follow(self, prefix: Text) -> Follow:
        return Follow(self._client, self._follow(prefix))


_EACH = c.CFUNCTYPE(None, c.c_void_p, c.c_void_p)


def _running_loop() -> Optional[asyncio.AbstractEventLoop]:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


class _Answers:
    """Of one request, for one task. The library hands them over inside its steps, one for each call of next()."""

    def __init__(self, client: AsyncClient, request: int) -> None:
        self._client = client
        self._replies: deque[int] = deque()
        self._came = asyncio.Event()
        self._stream: Optional[Handle] = None
        self._each = _EACH(self._take)  # as long as the stream lives
        self._stream = Handle(lib.orlop_retain(lib.orlop_open(request, c.cast(self._each, c.c_void_p), None)), lib.orlop_close)

    def _take(self, _ctx: Optional[int], reply: int) -> None:
        self._replies.append(reply)
        self._came.set()
        if self._stream is not None:
            lib.orlop_pause(self._stream, True)

    async def next(self) -> _Reply:
        while not self._replies:
            if self._client._closed:
                raise Error(Code["CANCELLED"], "the client was closed")
            self._came.clear()
            lib.orlop_pause(self._stream, False)
            self._client._arm()
            await self._came.wait()
        return _Reply(self._replies.popleft())

    def close(self) -> None:
        stream, self._stream = self._stream, None
        lib.orlop_pause(stream, True)
        lib.orlop_cancel(stream)
        while self._replies:
            lib.orlop_reply_free(self._replies.popleft())


class AsyncClient(_Requests):
    """For asyncio: no thread, the loop waits for the library's descriptor. Made and used inside a running loop."""
    _own_loop = True

    def _begin(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._fd = lib.orlop_client_fd(self._client)
        self._closed = False
        self._timer: Optional[asyncio.TimerHandle] = None
        self._loop.add_reader(self._fd, self._step)

    def close(self) -> None:
        """Also ends its requests. From another thread, the loop does it in its next iteration."""
        if self._closed or lib.orlop_client_fd(self._client) < 0:  # a forked child shares the loop's selector with its parent
            return
        if self._loop.is_running() and _running_loop() is not self._loop:
            self._loop.call_soon_threadsafe(self.close)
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
        return (await self._call(self._get(key, REVISION=revision, LIMIT=1, TIMEOUT_MS=self._timeout_ms))).value()

    async def put(self, key: Text, value: Text, lease: int = 0) -> int:
        return (await self._call(self._put(key, value, lease))).revision

    async def put_all(self, pairs: Pairs) -> int:
        return (await self._call(self._put_all(pairs))).revision

    async def delete(self, key: Text, prefix: bool = False) -> int:
        return (await self._call(self._delete(key, prefix))).count

    async def replace(self, key: Text, old: Optional[Text], new: Text) -> bool:
        reply = await self._call(self._replace(key, old, new))
        return bool(lib.orlop_succeeded(reply._reply))

    async def changes(self, prefix: Text) -> AsyncGenerator[Event, None]:
        """Everything below a prefix, then every change, also over compactions. A slow reader gets the latest change of each key."""
        answers = _Answers(self, self._follow(prefix))
        try:
            while True:
                for event in (await answers.next()).events():
                    yield event
        finally:
            answers.close()


class Server:
    """A member inside the program; `flags` are etcd's. Closing it also closes its clients."""

    def __init__(self, data_dir: Optional[Path] = None, flags: Iterable[str] = ("--log-level=error",)) -> None:
        if isinstance(flags, (str, bytes)):
            raise TypeError("flags must be a list of strings, not one string")
        if data_dir in ("", b""):  # programs for release 0.2.0 may rely on this meaning None
            warnings.warn("data_dir is empty: without --data-dir, the data is deleted when the server stops; pass a path, or None",
                          RuntimeWarning, stacklevel=2)
            data_dir = None
        given = [_c_string("flags", os.fsencode(f)) for f in flags]
        options = structs["orlop_server_options"](data_dir=None if data_dir is None else _c_string("data_dir", os.fsencode(data_dir)))
        options.struct_size = c.sizeof(options)
        listed = (c.c_char_p * (len(given) + 1))(*given, None)
        options.flags = c.cast(listed, c.c_void_p)
        why = c.create_string_buffer(512)
        server = lib.orlop_server_start(c.byref(options), c.cast(why, c.c_void_p), len(why))
        if not server:
            raise Error(Code["FAILED_PRECONDITION"], why.value.decode(errors="replace"))
        self._server = Handle(server, lib.orlop_server_stop)
        _pinned[self._server] = None

    def client(self) -> Client:
        client = Client.__new__(Client)
        client._client = Handle(lib.orlop_server_client(self._server), lib.orlop_client_free)
        return client

    def close(self) -> None:
        lib.orlop_server_shutdown(self._server)
        _pinned.pop(self._server, None)

    def __enter__(self) -> Server:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
