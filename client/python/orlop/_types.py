"""Results."""
from __future__ import annotations

import enum
from collections.abc import Iterator
from dataclasses import dataclass

from ._pairs import Event as Event  # stored pickles name this module
from ._pairs import Pair as Pair


@dataclass(frozen=True)
class Result:
    """The response to a Get, Put, Delete or Txn. Iteration and len() use its `pairs`.

    It is false only for a transaction whose comparisons failed: an empty range is true.
    """
    revision: int
    """The revision of the store."""
    pairs: list[Pair]
    """Get: the pairs found. Put and Delete with previous=True: the previous pairs."""
    count: int
    """Get: the number of keys in the whole range, regardless of the limit. Delete: the number of deleted keys."""
    more: bool
    """Get: the limit left out some pairs."""
    succeeded: bool
    """Txn: every comparison was true."""
    results: list[Result]
    """Txn: one for each operation of the branch that ran."""

    def __bool__(self) -> bool:
        return self.succeeded

    def __iter__(self) -> Iterator[Pair]:
        return iter(self.pairs)

    def __len__(self) -> int:
        return len(self.pairs)


@dataclass(frozen=True)
class LeaseStatus:
    """The state of a lease. Times are in seconds."""
    ttl: int
    """The remaining time."""
    granted_ttl: int
    keys: list[bytes]
    """The attached keys, if they were requested."""


@dataclass(frozen=True)
class Status:
    """The state of one member."""
    member_id: int
    leader_id: int
    """0 if the member knows no leader."""
    version: str
    """The etcd version that it implements."""
    revision: int
    term: int
    raft_index: int
    applied_index: int
    db_bytes: int
    db_bytes_in_use: int
    quota_bytes: int
    """0 from etcd before 3.6."""
    is_learner: bool
    errors: list[str]
    """Active alarms, and a missing leader."""


@dataclass(frozen=True)
class Member:
    """A member of the cluster."""
    id: int
    name: str
    """Empty if it was added and has not started yet."""
    peer_urls: list[str]
    client_urls: list[str]
    is_learner: bool


class AlarmType(enum.IntEnum):
    """The cause of an alarm."""
    NOSPACE = 1
    CORRUPT = 2


@dataclass(frozen=True)
class Alarm:
    """While an alarm is active, the cluster rejects writes."""
    member_id: int
    type: AlarmType


class ProblemLevel(enum.IntEnum):
    """How urgent a problem is."""
    WARN = 1
    """It needs attention before it gets worse."""
    BAD = 2
    """Requests fail, or data is at risk."""


@dataclass(frozen=True)
class Problem:
    """Something about an embedded server that needs an operator, although requests may still succeed."""
    code: str
    """For programs, such as "backup_failing"."""
    text: str
    advice: str
    level: ProblemLevel = ProblemLevel.WARN
