"""Reads the replies of the library."""
from __future__ import annotations

import ctypes as c
import itertools
from collections.abc import Callable
from functools import partial
from typing import Any, TypeVar

from ._c import _Finalized, constants, lib, take
from ._errors import _check
from ._objects import PAIR, PAIRS, How, decode_all, decode_events, read
from ._operations import Operation, _result
from ._pairs import Event, Pair
from ._types import Alarm, AlarmType, LeaseStatus, Member, Result, Status

_T = TypeVar("_T")


def _array(accessor: Callable[..., Any], reply: Any) -> list[Any]:
    """The structs borrow from the reply."""
    count = c.c_size_t()
    first = accessor(reply, c.byref(count))
    return list(first[:count.value]) if count.value else []


def _text(raw: bytes) -> str:
    return raw.decode(errors="replace")


def _urls(raw: Any) -> list[str]:
    return list(map(_text, itertools.takewhile(bool, raw)))


class _Reply(_Finalized):
    """Owns a reply of the library. Raises its error, if it is one."""
    _reply: object

    def __init__(self, reply: int) -> None:
        self._own(reply)
        _check(reply)

    def _own(self, reply: int) -> None:
        """It needs no Handle, which is slow: the program never has this object, so none of its finalizers can use it."""
        self._reply, self._finalize = reply, partial(lib.orlop_reply_free, reply)

    @property
    def revision(self) -> int:
        """The revision of the store."""
        return self.number("HEADER_REVISION")

    def number(self, name: str) -> int:
        return int(lib.orlop_number(self._reply, constants["ORLOP_" + name]))

    @property
    def count(self) -> int:
        return int(lib.orlop_count(self._reply))

    def read(self, how: How[_T]) -> _T:
        found: _T = read(self._reply, how)
        return found

    def pairs(self) -> list[Pair]:
        return self.read(PAIRS)

    def events(self) -> list[Event]:
        return decode_all(decode_events, self._reply)

    def first(self) -> Pair | None:
        return self.read(PAIR)

    def result(self, operation: Operation) -> Result:
        return _result(self._reply, operation, self.revision)

    def lease_status(self) -> LeaseStatus | None:
        if self.number("TTL") < 0:
            return None
        return LeaseStatus(self.number("TTL"), self.number("GRANTED_TTL"), [p.key for p in self.pairs()])

    def status(self) -> Status:
        return Status(
            member_id=self.number("MEMBER_ID") % 2**64, leader_id=self.number("LEADER_ID") % 2**64,
            version=_text(take(lib.orlop_chunk(self._reply))), revision=self.revision, term=self.number("TERM"),
            raft_index=self.number("RAFT_INDEX"), applied_index=self.number("APPLIED_INDEX"), db_bytes=self.number("DB_BYTES"),
            db_bytes_in_use=self.number("DB_BYTES_IN_USE"), quota_bytes=self.number("QUOTA_BYTES"),
            is_learner=bool(self.number("IS_LEARNER")), errors=list(map(_text, _array(lib.orlop_names, self._reply))))

    def members(self) -> list[Member]:
        return [Member(m.id, _text(m.name), _urls(m.peer_urls), _urls(m.client_urls), m.is_learner)
                for m in _array(lib.orlop_member_list, self._reply)]

    def alarms(self) -> list[Alarm]:
        return [Alarm(a.member_id, AlarmType(a.type)) for a in _array(lib.orlop_alarm_list, self._reply) if a.type]
