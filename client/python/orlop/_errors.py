"""Exceptions."""
from __future__ import annotations

import enum
from typing import Any

from ._c import constants, lib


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
        return str(lib.orlop_reason(_encoded(str(self))), "ascii")

    @property
    def may_be_applied(self) -> bool:
        """False if the write has changed nothing, and can be repeated. put_all() and a delete in parts may have been applied in part."""
        return bool(lib.orlop_may_be_applied(self.code, _encoded(str(self))))

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (int(self.code), str(self)), self.__dict__


class Timeout(Error, TimeoutError):
    """The timeout expired. A write may have been applied, or may still be."""


class Unavailable(Error):
    """No member could serve the request. For a write, see `may_be_applied`."""


class UnavailableTimeout(Timeout, Unavailable):
    """The timeout expired while no member could serve the request."""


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


_CLASSES: dict[int, type[Error]] = {
    constants["ORLOP_KIND_TIMEOUT"]: Timeout,
    constants["ORLOP_KIND_UNAVAILABLE"]: Unavailable,
    constants["ORLOP_KIND_UNAVAILABLE_TIMEOUT"]: UnavailableTimeout,
    constants["ORLOP_KIND_SERVER_STOPPED"]: Unavailable,
    constants["ORLOP_KIND_COMPACTED"]: Compacted,
    constants["ORLOP_KIND_PERMISSION_DENIED"]: PermissionDenied,
    constants["ORLOP_KIND_LOCK_HELD"]: LockHeld,
    constants["ORLOP_KIND_QUOTA_EXCEEDED"]: QuotaExceeded,
    constants["ORLOP_KIND_DISK_FULL"]: DiskFull,
}


def _encoded(text: str) -> bytes:
    return text.encode(errors="replace")


def _error(code: int, text: str) -> Error:
    return _CLASSES.get(lib.orlop_error_kind(code, _encoded(text)), Error)(code, text)


def _check(reply: Any) -> None:
    if lib.orlop_code(reply) != 0:
        error = _error(lib.orlop_code(reply), lib.orlop_text(reply).decode(errors="replace"))
        error.compact_revision = lib.orlop_number(reply, constants["ORLOP_COMPACT_REVISION"])
        raise error
