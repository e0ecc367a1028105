"""Connection options and request builders, which the blocking and the asyncio client share."""
from __future__ import annotations

import ctypes as c
import math
import os
from collections.abc import Mapping
from typing import Optional

from ._arguments import Pairs, Path, Text, _bytes, _c_string, _flag, _int64, _key_and_value, _milliseconds, _range, _wait_seconds
from ._c import Handle, Kv, borrow, constants, deferred, lib, structs
from ._operations import _RELATIONS, Compare, Delete, Get, Operation, Put, Txn
from ._options import Endpoints, _check_tls, _endpoint_list


class _Requests:
    """What both kinds of clients are given, and what they ask for: requests of the library's. `timeout` in seconds; 0 or None: none."""
    _own_loop = False

    def __init__(self, endpoints: Optional[Endpoints] = None, *, user: Optional[str] = None, password: Optional[str] = None,
                 timeout: Optional[float] = 0, ca_file: Optional[Path] = None, cert_file: Optional[Path] = None,
                 key_file: Optional[Path] = None, server_name: Optional[str] = None, token: Optional[str] = None,
                 connect_timeout: Optional[float] = 0) -> None:
        endpoints = _endpoint_list(endpoints)
        given = {"endpoints": endpoints, "user": user, "password": password, "server_name": server_name, "token": token}
        for name, text in given.items():
            if not (text is None or isinstance(text, str)):
                raise TypeError(f"{name} must be a str, not {type(text).__name__}")
        texts = {k: v.encode() for k, v in given.items() if v is not None}
        files = {k: os.fsencode(v) for k, v in {"ca_file": ca_file, "cert_file": cert_file, "key_file": key_file}.items() if v is not None}
        _check_tls(endpoints, {**texts, **files})
        options = structs["orlop_options"](own_loop=self._own_loop, call_timeout_ms=_milliseconds(timeout),
                                           connect_timeout_ms=_milliseconds(connect_timeout),
                                           **{k: _c_string(k, v) for k, v in {**texts, **files}.items()})
        options.struct_size = c.sizeof(options)
        self._client = Handle(deferred(lib.orlop_connect, c.byref(options)), lib.orlop_client_free)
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
        return self._with(lib.orlop_get(self._client, borrow(_bytes(key))), UNARY=1, **options)

    def _put(self, key: Text, value: Text, lease: int) -> int:
        return self._with(lib.orlop_put(self._client, borrow(_bytes(key)), borrow(_bytes(value))), LEASE=lease)

    def _put_all(self, pairs: Pairs) -> int:
        given = [_key_and_value(pair) for pair in (pairs.items() if isinstance(pairs, Mapping) else pairs)]
        return int(lib.orlop_put_all(self._client, (Kv * len(given))(*((borrow(k), borrow(v)) for k, v in given)), len(given)))

    def _delete(self, key: Text, prefix: bool, end: Optional[Text]) -> int:
        return self._ranged("orlop_delete", key, end, prefix)

    def _replace(self, key: Text, old: Optional[Text], new: Text) -> Txn:
        return Txn([Compare(key, "version", "==", 0) if old is None else Compare(key, "value", "==", old)], [Put(key, new)])

    def _watch(self, key: Text, prefix: bool, revision: int, end: Optional[Text], previous: bool) -> int:
        return self._ranged("orlop_watch", key, end, prefix, REVISION=revision, PREV_KV=_flag("previous", previous))

    def _follow(self, prefix: Text) -> int:
        return self._with(lib.orlop_follow(self._client, borrow(_bytes(prefix))), PREFIX=1)

    def _ranged(self, build: str, key: Text, end: Optional[Text], prefix: bool, **options: int) -> int:
        first, last = _range(key, end, prefix)
        request = self._with(getattr(lib, build)(self._client, borrow(first)), PREFIX=bool(prefix), **options)
        return int(lib.orlop_until(request, borrow(last))) if last else request

    def _operation(self, op: Operation) -> int:
        if isinstance(op, Get):
            order = {} if op.order == "key" and not op.descending else {
                "SORT": constants["ORLOP_BY_" + op.order.upper()], "DESCENDING": op.descending}
            return self._ranged("orlop_get", op.key, op.end, op.prefix, UNARY=1, LIMIT=op.limit, REVISION=op.revision,
                                KEYS_ONLY=op.keys_only, COUNT_ONLY=op.count_only, SERIALIZABLE=op.serializable, **order)
        if isinstance(op, Put):
            return self._with(self._put(op.key, op.value, op.lease), PREV_KV=op.previous)
        if isinstance(op, Delete):
            return self._ranged("orlop_delete", op.key, op.end, op.prefix, PREV_KV=op.previous)
        if isinstance(op, Txn):
            return self._txn(op)
        raise TypeError(f"expected a Get, Put, Delete or Txn, not {type(op).__name__}")

    def _add_comparison(self, txn: int, compare: Compare) -> None:
        key, end = map(borrow, _range(compare.key, compare.end, compare.prefix))
        relation = constants["ORLOP_" + _RELATIONS[compare.relation]]
        if isinstance(compare.operand, int):
            lib.orlop_txn_if(txn, key, end, constants[f"ORLOP_{compare.target.upper()}_OF"], relation, compare.operand)
        else:
            lib.orlop_txn_if_value(txn, key, end, relation, borrow(_bytes(compare.operand)))
        if compare.prefix:
            self._with(txn, PREFIX=1)

    def _txn(self, op: Txn) -> int:
        txn = int(lib.orlop_txn(self._client))
        try:
            for compare in op.when:
                self._add_comparison(txn, compare)
            for nested in op.then:
                lib.orlop_txn_then(txn, self._operation(nested))
            for nested in op.otherwise:
                lib.orlop_txn_else(txn, self._operation(nested))
        except BaseException:
            lib.orlop_request_free(txn)
            raise
        return txn

    def _compact(self, revision: int) -> int:
        return int(lib.orlop_compact(self._client, _int64("revision", revision)))

    def _grant(self, ttl: int, lease: int) -> int:
        return int(lib.orlop_lease_grant(self._client, _int64("ttl", ttl), _int64("lease", lease)))

    def _keep(self, lease: int, once: bool) -> int:
        return self._with(lib.orlop_lease_keep(self._client, _int64("lease", lease)), UNARY=once)

    def _time_to_live(self, lease: int, keys: bool) -> int:
        keys = _flag("keys", keys)
        return self._with(lib.orlop_lease_ttl(self._client, _int64("lease", lease)), KEYS=keys)

    def _revoke(self, lease: int) -> int:
        return int(lib.orlop_lease_revoke(self._client, _int64("lease", lease)))

    def _session(self, ttl: int) -> int:
        return int(lib.orlop_session(self._client, _int64("ttl", ttl)))

    def _lock_wait(self, timeout: Optional[float]) -> dict[str, int]:
        seconds = _wait_seconds(timeout)
        return {} if seconds == math.inf else {"TIMEOUT_MS": _milliseconds(seconds), "NO_WAIT": seconds == 0}

    def _hold(self, name: Text, value: Optional[Text], ttl: int, timeout: Optional[float]) -> int:
        """A lock, or with a value a leadership."""
        wait = self._lock_wait(timeout)
        given = self._client, borrow(_bytes(name)), _int64("ttl", ttl)
        request = lib.orlop_hold_lock(*given) if value is None else lib.orlop_hold_leadership(*given, borrow(_bytes(value)))
        return self._with(request, **wait)

    def _leader(self, name: Text, once: bool) -> int:
        return self._with(lib.orlop_leader(self._client, borrow(_bytes(name))), UNARY=once)
