"""Errors and results."""
from __future__ import annotations

import enum
from dataclasses import dataclass
from typing import Any, NamedTuple, Optional


class Code(enum.IntEnum):
    """gRPC status codes."""
    OK = 0
    CANCELLED = 1
    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    DATA_LOSS = 15
    UNAUTHENTICATED = 16


class Error(Exception):
    compact_revision = 0  # if a watch fell behind a compaction: the oldest revision from which a new one can start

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


class _EventFields(NamedTuple):
    key: bytes
    value: Optional[bytes]
    revision: int


class Event(_EventFields):
    """A tuple (key, value, revision), in which `value` is None if the key was deleted. It has two more attributes."""
    pair: Optional[Pair] = None  # the new pair of a put
    previous: Optional[Pair] = None  # for a watch with previous=True, if the key existed


@dataclass(frozen=True)
class Result:
    """The response to a Get, Put, Delete or Txn. It is false only for a transaction whose comparisons failed."""
    revision: int  # of the store
    pairs: list[Pair]  # Get: the pairs found. Put and Delete with previous=True: the previous pairs
    count: int  # Get: the keys in the whole range, regardless of the limit. Delete: the deleted keys
    more: bool  # Get: the limit left out some pairs
    succeeded: bool
    results: list[Result]  # Txn: one for each operation of the branch that ran

    def __bool__(self) -> bool:
        return self.succeeded


@dataclass(frozen=True)
class LeaseStatus:
    ttl: int  # remaining seconds
    granted_ttl: int
    keys: list[bytes]  # only if requested
