"""Connection options and request builders, which the blocking and the asyncio client share."""
from __future__ import annotations

import ctypes as c
import math
import os
from collections.abc import Callable, Mapping

from ._arguments import (Lease, Pairs, Path, Text, _bytes, _flag, _int64, _key_and_value, _lease, _limit_ms, _milliseconds,
                         _progress_ms, _range, _uint64, _wait_seconds)
from ._c import Handle, Kv, borrow, constants, deferred, lib, structs
from ._forks import _PerProcess
from ._objects import Request, build
from ._operations import Get, Operation
from ._options import Endpoints, _endpoint_list, _paths, _texts
from ._types import Alarm


def _request_of(operation: Operation) -> Request:
    if not isinstance(operation, Operation):
        raise TypeError(f"expected a Get, Put, Delete or Txn, not {type(operation).__name__}")
    request: Request = operation._as_request
    return request


class _Requests(_PerProcess):
    """The base class of both clients. Its methods return requests of the library."""
    _own_loop = False

    def __init__(self, endpoints: Endpoints | None = None, *, user: str | None = None, password: str | None = None,
                 timeout: float | None = 0, ca_file: Path | None = None, cert_file: Path | None = None,
                 key_file: Path | None = None, server_name: str | None = None, token: str | None = None,
                 connect_timeout: float | None = 0) -> None:
        """Never waits: unreachable endpoints and unreadable files are reported by the first request.

        :param endpoints: URLs or HOST:PORT, as a list or separated by commas. The default is 127.0.0.1:2379.
        :param user: with `password`, the login. `token` is an externally issued token instead.
        :param timeout: of each request, which is retried until then. With 0 or None there is none, and each endpoint is tried once.
        :param ca_file: the CA of the servers' certificates. The default is the system's CAs.
        :param cert_file: with `key_file`, the client's certificate.
        :param server_name: the name that the servers' certificates must be valid for. The default is each endpoint's host.
        :param connect_timeout: of each connection attempt. The default is 2 seconds.
        """
        endpoints = _endpoint_list(endpoints)
        given = _texts(endpoints=endpoints, user=user, password=password, server_name=server_name, token=token)
        given |= _paths(ca_file=ca_file, cert_file=cert_file, key_file=key_file)
        self._open(lib.orlop_connect, call_timeout_ms=_milliseconds(timeout), connect_timeout_ms=_milliseconds(connect_timeout), **given)

    def _open(self, connect: Callable[..., int], *parents: _PerProcess, **options: object) -> None:
        """`connect` is a function of the library that takes the handles of `parents`, and a struct orlop_options with these fields."""
        def new_handle(own_loop: bool) -> Handle:
            given = structs["orlop_options"](own_loop=own_loop, **options)
            given.struct_size = c.sizeof(given)
            return Handle(deferred(connect, *[parent._own_handle() for parent in parents], c.byref(given)), lib.orlop_client_free)

        self._new_handle, self._pid = new_handle, os.getpid()
        self._reopen()

    def _reopen(self) -> None:
        self._handle = self._new_handle(self._own_loop)
        self._begin()

    @property
    def _client(self) -> Handle:
        return self._own_handle()

    def _begin(self) -> None:
        """Called when the handle exists."""

    def _with(self, request: int, **options: int) -> int:
        try:
            for name, value in options.items():
                if _int64(name.lower(), value) or name == "TIMEOUT_MS":  # every other option is 0 by default
                    lib.orlop_with(request, constants["ORLOP_" + name], value)
        except (OverflowError, TypeError):
            lib.orlop_request_free(request)
            raise
        return request

    def _build(self, request: Request) -> int:
        return build(self._client, request)

    def _put_all(self, pairs: Pairs) -> int:
        given = [_key_and_value(pair) for pair in (pairs.items() if isinstance(pairs, Mapping) else pairs)]
        return int(lib.orlop_put_all(self._client, (Kv * len(given))(*((borrow(k), borrow(v)) for k, v in given)), len(given)))

    def _watch(self, key: Text, prefix: bool, revision: int, end: Text | None, previous: bool, no_put: bool, no_delete: bool,
               progress: float | None) -> int:
        options = {"PREV_KV": _flag("previous", previous), "NO_PUT": _flag("no_put", no_put), "NO_DELETE": _flag("no_delete", no_delete),
                   "PROGRESS": _progress_ms(progress)}
        first, last = _range(key, end, prefix)
        request = self._with(lib.orlop_watch(self._client, borrow(first)), PREFIX=bool(prefix), REVISION=revision, **options)
        return int(lib.orlop_until(request, borrow(last))) if last else request

    def _scan(self, key: Text, end: Text | None, revision: int, keys_only: bool, descending: bool, limit: int) -> Callable[[], int]:
        """Checks the arguments now, and builds the request later."""
        get = Get(_bytes(key), None if end is None else _bytes(end), prefix=end is None, revision=revision, keys_only=keys_only,
                  descending=descending, limit=limit)
        return lambda: int(lib.orlop_with(self._build(get._as_request), constants["ORLOP_UNARY"], False))

    def _follow(self, prefix: Text) -> int:
        return self._with(lib.orlop_follow(self._client, borrow(_bytes(prefix))), PREFIX=1)

    def _timed(self, new: Callable[..., int], timeout: float | None, *arguments: object) -> int:
        limit = {} if timeout is None else {"TIMEOUT_MS": _limit_ms(timeout)}
        return self._with(new(*arguments), **limit)

    def _compact(self, revision: int, physical: bool, timeout: float | None) -> int:
        physical = _flag("physical", physical)
        return self._with(self._timed(lib.orlop_compact, timeout, self._client, _int64("revision", revision)), PHYSICAL=physical)

    def _remove_member(self, member_id: int, timeout: float | None) -> int:
        return self._timed(lib.orlop_member_remove, timeout, self._client, _uint64("member_id", member_id))

    def _disarm(self, alarm: Alarm, timeout: float | None) -> int:
        if not isinstance(alarm, Alarm):
            raise TypeError(f"expected an Alarm from alarms(), not {type(alarm).__name__}")
        return self._timed(lib.orlop_alarm_disarm, timeout, self._client, _uint64("member_id", alarm.member_id), alarm.type)

    def _grant(self, ttl: int, lease: int) -> int:
        return int(lib.orlop_lease_grant(self._client, _int64("ttl", ttl), _int64("lease", lease)))

    def _keep(self, lease: Lease, once: bool) -> int:
        return self._with(lib.orlop_lease_keep(self._client, _lease(lease)), UNARY=once)

    def _time_to_live(self, lease: Lease, keys: bool) -> int:
        keys = _flag("keys", keys)
        return self._with(lib.orlop_lease_ttl(self._client, _lease(lease)), KEYS=keys)

    def _revoke(self, lease: Lease) -> int:
        return int(lib.orlop_lease_revoke(self._client, _lease(lease)))

    def _session(self, ttl: int) -> int:
        return int(lib.orlop_session(self._client, _int64("ttl", ttl)))

    def _lock_wait(self, timeout: float | None) -> dict[str, int]:
        seconds = _wait_seconds(timeout)
        return {} if seconds == math.inf else {"TIMEOUT_MS": _milliseconds(seconds), "NO_WAIT": seconds == 0}

    def _hold(self, name: Text, value: Text | None, ttl: int, timeout: float | None) -> int:
        """A lock, or with a value a leadership."""
        wait = self._lock_wait(timeout)
        given = self._client, borrow(_bytes(name)), _int64("ttl", ttl)
        request = lib.orlop_hold_lock(*given) if value is None else lib.orlop_hold_leadership(*given, borrow(_bytes(value)))
        return self._with(request, **wait)

    def _leader(self, name: Text, once: bool) -> int:
        return self._with(lib.orlop_leader(self._client, borrow(_bytes(name))), UNARY=once)
