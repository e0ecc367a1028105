"""Client of etcd v3 clusters, and a member inside the program.

    with orlop.Client("127.0.0.1:2379") as etcd:
        etcd.put("greeting", "hello")
        print(etcd.get("greeting"))          # b'hello'; None when there is no such key

    etcd = orlop.AsyncClient("127.0.0.1:2379")
    await etcd.put("greeting", "hello")

Keys and values are bytes, or str for their UTF-8. What goes wrong is an orlop.Error, whose code is gRPC's.
"""
from __future__ import annotations

import asyncio
import ctypes as c
import enum
from collections import deque
from collections.abc import AsyncGenerator, Iterable, Iterator
from typing import Any, NamedTuple, Optional, Union

from ._c import Kv, borrow, constants, lib, structs, take

__all__ = ["AsyncClient", "Client", "Code", "Error", "Event", "Follow", "Pair", "Server", "Session", "View"]

Text = Union[str, bytes]
Code = enum.IntEnum("Code", {lib.orlop_code_name(i).decode(): i for i in range(17)})  # type: ignore[misc]


class Error(Exception):
    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = Code(code)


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
    return text.encode() if isinstance(text, str) else text


def _pair(kv: Any) -> Pair:
    return Pair(take(kv.key), take(kv.value), kv.create_revision, kv.mod_revision, kv.version, kv.lease)


class _Reply:
    """An answer of the library's. Raises what went wrong."""

    def __init__(self, reply: int) -> None:
        self._reply = reply
        if lib.orlop_code(reply) != 0:
            raise Error(lib.orlop_code(reply), lib.orlop_text(reply).decode())

    def __del__(self) -> None:
        lib.orlop_reply_free(self._reply)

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
    """Everything below a followed prefix, as of one revision."""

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
                 ca_file: Optional[str] = None, cert_file: Optional[str] = None, key_file: Optional[str] = None) -> None:
        texts = {"endpoints": endpoints, "user": user, "password": password, "ca_file": ca_file, "cert_file": cert_file,
                 "key_file": key_file}
        options = structs["orlop_options"](own_loop=self._own_loop, call_timeout_ms=int(timeout * 1000),
                                           **{k: v.encode() for k, v in texts.items() if v is not None})
        options.struct_size = c.sizeof(options)
        self._client: Optional[int] = lib.orlop_connect(c.byref(options))
        self._begin()

    def _begin(self) -> None:
        """There is a client from here on."""

    def _with(self, request: int, **options: int) -> int:
        for name, value in options.items():
            lib.orlop_with(request, constants["ORLOP_" + name], value)
        return request

    def _get(self, key: Text, **options: int) -> int:
        return self._with(lib.orlop_get(self._client, borrow(_bytes(key))), **options)

    def _put(self, key: Text, value: Text, lease: int) -> int:
        return self._with(lib.orlop_put(self._client, borrow(_bytes(key)), borrow(_bytes(value))), LEASE=lease)

    def _put_all(self, pairs: Iterable[tuple[Text, Text]]) -> int:
        given = [(_bytes(k), _bytes(v)) for k, v in pairs]
        return int(lib.orlop_put_all(self._client, (Kv * len(given))(*((borrow(k), borrow(v)) for k, v in given)), len(given)))

    def _delete(self, key: Text, prefix: bool) -> int:
        return self._with(lib.orlop_delete(self._client, borrow(_bytes(key))), **({"PREFIX": 1} if prefix else {}))

    def _replace(self, key: Text, old: Optional[Text], new: Text) -> int:
        txn, name, one = lib.orlop_txn(self._client), borrow(_bytes(key)), borrow(b"")
        if old is None:
            lib.orlop_txn_if(txn, name, one, constants["ORLOP_VERSION_OF"], constants["ORLOP_EQUAL"], 0)
        else:
            lib.orlop_txn_if_value(txn, name, one, constants["ORLOP_EQUAL"], borrow(_bytes(old)))
        return int(lib.orlop_txn_then(txn, self._put(key, new, 0)))

    def _watch(self, key: Text, prefix: bool, revision: int) -> int:
        return self._with(lib.orlop_watch(self._client, borrow(_bytes(key))), PREFIX=prefix, REVISION=revision)

    def _follow(self, prefix: Text) -> int:
        return self._with(lib.orlop_follow(self._client, borrow(_bytes(prefix))), PREFIX=1)


class _Stream:
    def __init__(self, request: int) -> None:
        self._stream: Optional[int] = lib.orlop_open(request, None, None)

    def close(self) -> None:
        stream, self._stream = self._stream, None
        lib.orlop_close(stream)

    def __enter__(self) -> Any:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _next(self, timeout: Optional[float]) -> Optional[_Reply]:
        reply = lib.orlop_next(self._stream, -1 if timeout is None else int(timeout * 1000))
        return _Reply(reply) if reply else None


class Watch(_Stream):
    """Events, one after the other."""

    def __iter__(self) -> Iterator[Event]:
        while (reply := self._next(None)) is not None:
            yield from reply.events()


class Follow(_Stream):
    """A prefix that is kept in memory and always current."""

    def changes(self, timeout: Optional[float] = None) -> list[Event]:
        """What has changed since the last time, at first everything; [] when nothing has, in time, or what had was undone."""
        reply = self._next(timeout)
        return reply.events() if reply else []

    def view(self, revision: int = 0, timeout: Optional[float] = None) -> View:
        """As of this revision, such as that of a put, or a later one."""
        return View(lib.orlop_view(self._stream, revision, -1 if timeout is None else int(timeout * 1000)))


class Session(_Stream):
    """A lease, renewed until this is closed."""

    def __init__(self, request: int) -> None:
        super().__init__(request)
        self._lost = False
        reply = self._next(None)
        self.lease = reply.number("LEASE_ID") if reply else 0

    def lost(self, timeout: float = 0) -> bool:
        """True as soon as the lease is lost, and with it what it stands for."""
        try:
            self._lost = self._lost or self._next(timeout) is not None
        except Error:
            self._lost = True
        return self._lost


class Client(_Requests):
    """May be used by any thread."""

    def close(self) -> None:
        """After its sessions, watches and followed prefixes."""
        client, self._client = self._client, None
        lib.orlop_client_free(client)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _call(self, request: int) -> _Reply:
        return _Reply(lib.orlop_call(request))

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

    def put_all(self, pairs: Iterable[tuple[Text, Text]]) -> int:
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
        self._call(lib.orlop_compact(self._client, revision))

    def revoke(self, lease: int) -> None:
        self._call(lib.orlop_lease_revoke(self._client, lease))

    def lock(self, name: Text, session: Session, timeout: float = 0) -> bytes:
        """Waits for it; the key that stands for it is there until it is deleted or the session ends."""
        request = lib.orlop_lock(self._client, borrow(_bytes(name)), session.lease)
        return self._call(self._with(request, TIMEOUT_MS=int(timeout * 1000))).pairs()[0].key

    def session(self, ttl: int) -> Session:
        return Session(lib.orlop_session(self._client, ttl))

    def watch(self, key: Text, prefix: bool = False, revision: int = 0) -> Watch:
        return Watch(self._watch(key, prefix, revision))

    def follow(self, prefix: Text) -> Follow:
        return Follow(self._follow(prefix))


_EACH = c.CFUNCTYPE(None, c.c_void_p, c.c_void_p)


class _Answers:
    """Of one request, for one task. The library hands them over inside its steps, whoever caused those."""

    def __init__(self, client: AsyncClient, request: int) -> None:
        self._replies: deque[int] = deque()
        self._came = asyncio.Event()
        self._each = _EACH(self._take)  # as long as the stream lives
        self._stream = lib.orlop_open(request, c.cast(self._each, c.c_void_p), None)
        client._arm()

    def _take(self, _ctx: Optional[int], reply: int) -> None:
        self._replies.append(reply)
        self._came.set()

    async def next(self) -> _Reply:
        while not self._replies:
            self._came.clear()
            await self._came.wait()
        return _Reply(self._replies.popleft())

    def close(self) -> None:
        lib.orlop_close(self._stream)
        while self._replies:
            lib.orlop_reply_free(self._replies.popleft())


class AsyncClient(_Requests):
    """For asyncio: no thread, the loop waits for the library's descriptor. Made and used inside a running loop."""
    _own_loop = True

    def _begin(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._fd = lib.orlop_client_fd(self._client)
        self._timer: Optional[asyncio.TimerHandle] = None
        self._loop.add_reader(self._fd, self._step)

    def close(self) -> None:
        """After its requests."""
        self._loop.remove_reader(self._fd)
        if self._timer is not None:
            self._timer.cancel()
        client, self._client = self._client, None
        lib.orlop_client_free(client)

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
        return (await self._call(self._get(key, REVISION=revision, LIMIT=1))).value()

    async def put(self, key: Text, value: Text, lease: int = 0) -> int:
        return (await self._call(self._put(key, value, lease))).revision

    async def put_all(self, pairs: Iterable[tuple[Text, Text]]) -> int:
        return (await self._call(self._put_all(pairs))).revision

    async def delete(self, key: Text, prefix: bool = False) -> int:
        return (await self._call(self._delete(key, prefix))).count

    async def replace(self, key: Text, old: Optional[Text], new: Text) -> bool:
        reply = await self._call(self._replace(key, old, new))
        return bool(lib.orlop_succeeded(reply._reply))

    async def changes(self, prefix: Text) -> AsyncGenerator[Event, None]:
        """Everything below a prefix, then every change, also over compactions."""
        answers = _Answers(self, self._follow(prefix))
        try:
            while True:
                for event in (await answers.next()).events():
                    yield event
        finally:
            answers.close()


class Server:
    """A member inside the program; `flags` are etcd's. Close it after its clients."""

    def __init__(self, data_dir: Optional[str] = None, flags: Iterable[str] = ("--log-level=error",)) -> None:
        given = [f.encode() for f in flags]
        options = structs["orlop_server_options"](data_dir=data_dir.encode() if data_dir else None)
        options.struct_size = c.sizeof(options)
        listed = (c.c_char_p * (len(given) + 1))(*given, None)
        options.flags = c.cast(listed, c.c_void_p)
        why = c.create_string_buffer(512)
        self._server = lib.orlop_server_start(c.byref(options), c.cast(why, c.c_void_p), len(why))
        if not self._server:
            raise Error(Code["FAILED_PRECONDITION"], why.value.decode())

    def client(self) -> Client:
        client = Client.__new__(Client)
        client._client = lib.orlop_server_client(self._server)
        return client

    def close(self) -> None:
        server, self._server = self._server, None
        lib.orlop_server_stop(server)

    def __enter__(self) -> Server:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
