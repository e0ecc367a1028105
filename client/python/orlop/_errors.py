"""Exceptions."""
from __future__ import annotations

import enum
from typing import Any

from ._c import lib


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
    """The base class of every failure of a request or a server. Invalid arguments raise TypeError, ValueError or OverflowError."""
    code: Code
    """The gRPC status code."""
    compact_revision = 0
    """If a watch fell behind a compaction: the oldest revision from which a new watch can start."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = Code(code)

    @property
    def reason(self) -> str:
        """A stable name such as "PREFIX_FULL", or "" if the error has none. orlop.h lists them at orlop_reason()."""
        return _reason(str(self))

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (int(self.code), str(self)), self.__dict__


class Timeout(Error, TimeoutError):
    """The timeout expired. A write may have been applied, or may still be."""


class Unavailable(Error):
    """No member could serve the request. A write may have been applied, unless the text begins with "not sent"."""


class Compacted(Error):
    """The revision was compacted, or the store was restored. Read the current data, and watch from there."""


class PermissionDenied(Error):
    """The credentials are missing or wrong, or the user lacks a permission."""


class LockHeld(Error):
    """The lock or leadership has another holder, and the timeout was 0."""


class QuotaExceeded(Error):
    """A quota is reached: delete keys. If `reason` is "DATABASE_FULL", also compact, then disarm the NOSPACE alarm."""


class DiskFull(Error):
    """A disk is full, so the write was refused, the server cannot start, or a file was not saved. Free some space, and try again."""


# etcd uses some codes for unrelated errors, so those rows also need a reason.
_CLASSES: list[tuple[Code, str, type[Error]]] = [
    (Code.DEADLINE_EXCEEDED, "", Timeout),
    (Code.UNAVAILABLE, "", Unavailable),
    (Code.OUT_OF_RANGE, "COMPACTED", Compacted),
    (Code.OUT_OF_RANGE, "STORE_REPLACED", Compacted),
    (Code.PERMISSION_DENIED, "", PermissionDenied),
    (Code.UNAUTHENTICATED, "", PermissionDenied),
    (Code.INVALID_ARGUMENT, "LOGIN_FAILED", PermissionDenied),
    (Code.INVALID_ARGUMENT, "LOGIN_REQUIRED", PermissionDenied),
    (Code.ALREADY_EXISTS, "", LockHeld),
    (Code.RESOURCE_EXHAUSTED, "DATABASE_FULL", QuotaExceeded),
    (Code.RESOURCE_EXHAUSTED, "PREFIX_FULL", QuotaExceeded),
    (Code.RESOURCE_EXHAUSTED, "DISK_FULL", DiskFull),
    (Code.FAILED_PRECONDITION, "DISK_FULL", DiskFull),
]


def _reason(text: str) -> str:
    return str(lib.orlop_reason(text.encode(errors="replace")), "ascii")


def _error(code: int, text: str) -> Error:
    reasons = "", _reason(text)
    return next((kind for its_code, reason, kind in _CLASSES if its_code == code and reason in reasons), Error)(code, text)
