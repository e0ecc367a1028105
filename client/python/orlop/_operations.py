"""Operations and comparisons, from which transactions are built. They are immutable, reusable, and checked when created."""
from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import Any, Literal

from ._arguments import Lease, Text, _bytes, _flag, _int64, _lease, _Leased, _range, _ttl
from ._c import constants, lib
from ._errors import Error
from ._objects import COMPARE, DELETE, GET, PUT, RANGE, TXN, read
from ._types import Result

Order = Literal["key", "version", "create_revision", "mod_revision", "value"]
Target = Literal["version", "create_revision", "mod_revision", "value", "lease"]
Relation = Literal["==", "!=", "<", ">"]

_ORDERS = ("key", "version", "create_revision", "mod_revision", "value")
_TARGETS = ("version", "create_revision", "mod_revision", "value", "lease")
_RELATIONS = {"==": "EQUAL", "!=": "NOT_EQUAL", "<": "LESS", ">": "GREATER"}

_set = object.__setattr__  # of a frozen instance


def _tuple_of(*attributes: str) -> Any:
    """The operation as a request for the library, which reads it without running Python code."""
    return property(attrgetter("_kind", *attributes))


def _check_choice(name: str, given: str, choices: Sequence[str]) -> None:
    if given not in choices:
        raise ValueError(f"{name} must be one of {', '.join(choices)}, not {given!r}")


@dataclass(frozen=True)
class Compare:
    """Compare("k", "version", "==", 0) is true if the key does not exist. For a range, every key must match."""
    key: Text
    target: Target
    relation: Relation
    operand: Lease | Text
    end: Text | None = None
    prefix: bool = False

    _kind = COMPARE
    _as_request = _tuple_of("key", "end", "prefix", "_target_number", "_relation_number", "operand")

    @property
    def _target_number(self) -> int:
        return constants[f"ORLOP_{self.target.upper()}_OF"]

    @property
    def _relation_number(self) -> int:
        return constants["ORLOP_" + _RELATIONS[self.relation]]

    def __post_init__(self) -> None:
        _range(self.key, self.end, self.prefix)
        _check_choice("target", self.target, _TARGETS)
        _check_choice("relation", self.relation, list(_RELATIONS))
        if isinstance(self.operand, _Leased) and self.target == "lease":
            _set(self, "operand", self.operand.lease)
        if isinstance(self.operand, _Leased) or isinstance(self.operand, int) == (self.target == "value"):
            raise TypeError(f"{self.target} cannot be compared with {type(self.operand).__name__}")
        if isinstance(self.operand, int):
            _int64("operand", self.operand)
        else:
            _bytes(self.operand)


@dataclass(frozen=True)
class Get:
    """One key, a prefix, or the keys up to `end`, exclusive. An `end` of "\\0" means every key from the key on."""
    key: Text
    end: Text | None = None
    prefix: bool = False
    limit: int = 0
    """The maximum number of pairs; 0 is no limit."""
    order: Order = "key"
    descending: bool = False
    revision: int = 0
    """Read the keys as they were at this revision; 0 is the latest."""
    keys_only: bool = False
    count_only: bool = False
    serializable: bool = False
    """Read the member's local data, which may be stale."""

    _kind = GET
    _as_request = _tuple_of("key", "end", "prefix", "revision", "count_only", "limit", "_order_number", "descending", "keys_only",
                            "serializable")

    @property
    def _order_number(self) -> int:
        return 0 if self.order == "key" and not self.descending else constants["ORLOP_BY_" + self.order.upper()]

    def __post_init__(self) -> None:
        _range(self.key, self.end, self.prefix)
        _check_choice("order", self.order, _ORDERS)
        for name in "descending", "keys_only", "count_only", "serializable":
            _flag(name, getattr(self, name))
        if min(_int64("limit", self.limit), _int64("revision", self.revision)) < 0:
            raise ValueError("limit and revision must not be negative")


@dataclass(frozen=True, init=False)
class Put:
    """Writes a key. With a lease, the key is deleted when the lease ends."""
    key: Text
    value: Text
    lease: Lease = 0
    previous: bool = False
    """Return the previous pair."""
    ttl: int | None = None
    """The key is deleted after that many seconds. It gets a lease of its own: for a bulk load, share one `lease` instead."""
    keep_ttl: bool = False
    """Keep the lease of the key, which must exist."""

    _kind = PUT
    _as_request = _tuple_of("key", "value", "lease", "ttl", "keep_ttl", "previous")

    def __init__(self, key: Text, value: Text, lease: Lease = 0, previous: bool = False, ttl: int | None = None,
                 keep_ttl: bool = False) -> None:
        # A transaction may have thousands of puts, and the generated method takes several times as long.
        _set(self, "key", key)
        _set(self, "value", value)
        if type(self) is Put and type(lease) is int and not lease and ttl is None and previous is keep_ttl is False:
            _bytes(key), _bytes(value)  # the class has the other fields' defaults
            return
        _set(self, "lease", lease)
        _set(self, "previous", previous)
        _set(self, "ttl", ttl)
        _set(self, "keep_ttl", keep_ttl)
        self.__post_init__()

    def __post_init__(self) -> None:
        _bytes(self.key), _bytes(self.value), _flag("previous", self.previous)
        _set(self, "lease", _lease(self.lease))
        _ttl(self.ttl, _lease(self.lease), self.keep_ttl)


@dataclass(frozen=True)
class Delete:
    """Deletes one key, a prefix, or the keys up to `end`, exclusive."""
    key: Text
    end: Text | None = None
    prefix: bool = False
    previous: bool = False
    """Return the deleted pairs."""

    _kind = DELETE
    _as_request = _tuple_of("key", "end", "prefix", "previous")

    def __post_init__(self) -> None:
        _flag("previous", self.previous)
        _range(self.key, self.end, self.prefix)


@dataclass(frozen=True)
class Txn:
    """Runs `then` if every comparison is true, and `otherwise` if not, atomically."""
    when: Sequence[Compare] = ()
    then: Sequence[Operation] = ()
    otherwise: Sequence[Operation] = ()

    _kind = TXN
    _as_request = _tuple_of("when", "then", "otherwise")

    def __post_init__(self) -> None:
        for name in "when", "then", "otherwise":
            items = tuple(getattr(self, name))
            _set(self, name, items)
            kinds = Compare if name == "when" else (Put, Get, Delete, Txn)
            for item in items:
                if not isinstance(item, kinds):
                    raise TypeError(f"`{name}` of a transaction cannot contain {type(item).__name__}")


Operation = Get | Put | Delete | Txn


def _result(reply: Any, operation: Operation, revision: int) -> Result:
    if not isinstance(operation, Txn):
        _, pairs, count, more = read(reply, RANGE)
        return Result(revision, pairs, count, more, True, [])
    succeeded = lib.orlop_succeeded(reply)
    branch = operation.then if succeeded else operation.otherwise
    if branch and not lib.orlop_answer(reply, len(branch) - 1):
        raise Error(constants["ORLOP_INTERNAL"], "the transaction response is incomplete")
    written = Result(revision, [], 0, False, True, [])  # a transaction may have thousands of puts, whose responses say nothing
    return Result(revision, [], 0, False, succeeded,
                  [written if isinstance(nested, Put) and not nested.previous else _result(lib.orlop_answer(reply, i), nested, revision)
                   for i, nested in enumerate(branch)])
