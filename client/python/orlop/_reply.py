"""Reads the replies of the library."""
from __future__ import annotations

import ctypes as c
import threading
from collections.abc import Iterator
from typing import Any, Optional

from ._arguments import Text, _bytes
from ._c import Handle, borrow, constants, lib, take
from ._operations import Operation, Txn
from ._types import Error, Event, LeaseStatus, Pair, Result


def _pair(kv: Any) -> Pair:
    return Pair(take(kv.key), take(kv.value), kv.create_revision, kv.mod_revision, kv.version, kv.lease)


def _pairs(reply: Any) -> list[Pair]:
    count = c.c_size_t()
    kvs = lib.orlop_kvs(reply, c.byref(count))
    return [_pair(kvs[i]) for i in range(count.value)]


def _event(raw: Any) -> Event:
    pair = _pair(raw.kv)
    put = raw.type == constants["ORLOP_PUT"]
    event = Event(pair.key, pair.value if put else None, pair.mod_revision)
    event.pair = pair if put else None
    event.previous = _pair(raw.prev) if raw.prev.version else None
    return event


def _events(reply: Any) -> list[Event]:
    count = c.c_size_t()
    events = lib.orlop_events(reply, c.byref(count))
    return [_event(events[i]) for i in range(count.value)]


def _check(reply: Any) -> None:
    if lib.orlop_code(reply) != 0:
        error = Error(lib.orlop_code(reply), lib.orlop_text(reply).decode(errors="replace"))
        error.compact_revision = lib.orlop_number(reply, constants["ORLOP_COMPACT_REVISION"])
        raise error


def _result(reply: Any, operation: Operation, revision: int) -> Result:
    if not isinstance(operation, Txn):
        return Result(revision, _pairs(reply), lib.orlop_count(reply), lib.orlop_more(reply), True, [])
    succeeded = lib.orlop_succeeded(reply)
    results = []
    for i, nested in enumerate(operation.then if succeeded else operation.otherwise):
        if not (answer := lib.orlop_answer(reply, i)):
            raise Error(constants["ORLOP_INTERNAL"], "the transaction response is incomplete")
        results.append(_result(answer, nested, revision))
    return Result(revision, [], 0, False, succeeded, results)


class _Reply:
    """An answer of the library's. Raises what went wrong."""

    def __init__(self, reply: int) -> None:
        self._reply = Handle([reply], lib.orlop_reply_free)
        _check(reply)

    @property
    def revision(self) -> int:
        return self.number("HEADER_REVISION")

    def number(self, name: str) -> int:
        return int(lib.orlop_number(self._reply, constants["ORLOP_" + name]))

    @property
    def count(self) -> int:
        return int(lib.orlop_count(self._reply))

    def pairs(self) -> list[Pair]:
        return _pairs(self._reply)

    def value(self) -> Optional[bytes]:
        return next((p.value for p in self.pairs()), None)

    def events(self) -> list[Event]:
        return _events(self._reply)

    def first(self) -> Optional[Pair]:
        return next(iter(self.pairs()), None)

    def result(self, operation: Operation) -> Result:
        return _result(self._reply, operation, self.revision)

    def lease_status(self) -> Optional[LeaseStatus]:
        if self.number("TTL") < 0:
            return None
        return LeaseStatus(self.number("TTL"), self.number("GRANTED_TTL"), [p.key for p in self.pairs()])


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
