"""Operations and comparisons, from which transactions are built. They are immutable, reusable, and checked when created."""
from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal, Optional, Union

from ._arguments import Text, _bytes, _flag, _int64, _range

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
    operand: Union[int, Text]
    end: Optional[Text] = None
    prefix: bool = False

    def __post_init__(self) -> None:
        _range(self.key, self.end, self.prefix)
        _check_choice("target", self.target, _TARGETS)
        _check_choice("relation", self.relation, list(_RELATIONS))
        if isinstance(self.operand, int) == (self.target == "value"):
            raise TypeError(f"{self.target} cannot be compared with {type(self.operand).__name__}")
        if isinstance(self.operand, int):
            _int64("operand", self.operand)
        else:
            _bytes(self.operand)


@dataclass(frozen=True)
class Get:
    """One key, a prefix, or the keys up to `end`, exclusive. An `end` of "\\0" means every key from the key on."""
    key: Text
    end: Optional[Text] = None
    prefix: bool = False
    limit: int = 0  # 0: none
    order: Order = "key"
    descending: bool = False
    revision: int = 0  # 0: the latest
    keys_only: bool = False
    count_only: bool = False
    serializable: bool = False  # read the member's local data, which may be stale

    def __post_init__(self) -> None:
        _range(self.key, self.end, self.prefix)
        _check_choice("order", self.order, _ORDERS)
        for name in "descending", "keys_only", "count_only", "serializable":
            _flag(name, getattr(self, name))
        if min(_int64("limit", self.limit), _int64("revision", self.revision)) < 0:
            raise ValueError("limit and revision must not be negative")


@dataclass(frozen=True)
class Put:
    key: Text
    value: Text
    lease: int = 0
    previous: bool = False  # return the previous pair

    def __post_init__(self) -> None:
        _bytes(self.key), _bytes(self.value), _int64("lease", self.lease), _flag("previous", self.previous)


@dataclass(frozen=True)
class Delete:
    key: Text
    end: Optional[Text] = None
    prefix: bool = False
    previous: bool = False  # return the deleted pairs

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


Operation = Union[Get, Put, Delete, Txn]
