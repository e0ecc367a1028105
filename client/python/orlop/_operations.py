"""Operations and comparisons, from which transactions are built. They are immutable, reusable, and checked when created."""
from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from ._arguments import Lease, Text, _bytes, _flag, _int64, _lease, _Leased, _range, _ttl

Order = Literal["key", "version", "create_revision", "mod_revision", "value"]
Target = Literal["version", "create_revision", "mod_revision", "value", "lease"]
Relation = Literal["==", "!=", "<", ">"]

_ORDERS = ("key", "version", "create_revision", "mod_revision", "value")
_TARGETS = ("version", "create_revision", "mod_revision", "value", "lease")
_RELATIONS = {"==": "EQUAL", "!=": "NOT_EQUAL", "<": "LESS", ">": "GREATER"}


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

    def __post_init__(self) -> None:
        _range(self.key, self.end, self.prefix)
        _check_choice("target", self.target, _TARGETS)
        _check_choice("relation", self.relation, list(_RELATIONS))
        if isinstance(self.operand, _Leased) and self.target == "lease":
            object.__setattr__(self, "operand", self.operand.lease)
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

    def __post_init__(self) -> None:
        _range(self.key, self.end, self.prefix)
        _check_choice("order", self.order, _ORDERS)
        for name in "descending", "keys_only", "count_only", "serializable":
            _flag(name, getattr(self, name))
        if min(_int64("limit", self.limit), _int64("revision", self.revision)) < 0:
            raise ValueError("limit and revision must not be negative")


@dataclass(frozen=True)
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

    def __post_init__(self) -> None:
        _bytes(self.key), _bytes(self.value), _flag("previous", self.previous)
        object.__setattr__(self, "lease", _lease(self.lease))
        _ttl(self.ttl, _lease(self.lease), self.keep_ttl)


@dataclass(frozen=True)
class Delete:
    """Deletes one key, a prefix, or the keys up to `end`, exclusive."""
    key: Text
    end: Text | None = None
    prefix: bool = False
    previous: bool = False
    """Return the deleted pairs."""

    def __post_init__(self) -> None:
        _flag("previous", self.previous)
        _range(self.key, self.end, self.prefix)


@dataclass(frozen=True)
class Txn:
    """Runs `then` if every comparison is true, and `otherwise` if not, atomically."""
    when: Sequence[Compare] = ()
    then: Sequence[Operation] = ()
    otherwise: Sequence[Operation] = ()

    def __post_init__(self) -> None:
        for name in "when", "then", "otherwise":
            items = tuple(getattr(self, name))
            object.__setattr__(self, name, items)
            for item in items:
                if not isinstance(item, Compare if name == "when" else (Get, Put, Delete, Txn)):
                    raise TypeError(f"`{name}` of a transaction cannot contain {type(item).__name__}")


Operation = Get | Put | Delete | Txn
