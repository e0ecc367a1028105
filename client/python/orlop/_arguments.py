"""Checks and converts arguments for the library."""
from __future__ import annotations

import itertools
import math
import operator
import os
import time
from collections.abc import Iterable, Iterator, Mapping, Sized
from typing import Any

Text = str | bytes | bytearray | memoryview
Path = str | bytes | os.PathLike[str] | os.PathLike[bytes]
Pairs = Mapping[Any, Text] | Iterable[tuple[Text, Text]]


class _Leased:
    """A session or a lock, which stands for its lease."""
    lease: int


Lease = int | _Leased

_SLICE_MS = 100  # Python runs signal handlers only between calls of the library, so no call waits longer
_FOREVER_MS = 1 << 40


def _bytes(text: Text) -> bytes:
    if type(text) is bytes:
        return text
    if isinstance(text, str):
        return text.encode()
    if isinstance(text, (bytes, bytearray, memoryview)):
        return bytes(text)
    raise TypeError(f"a key or value must be str, bytes, bytearray or memoryview, not {type(text).__name__}")


def _c_string(name: str, text: bytes) -> bytes:
    if b"\0" in text:
        raise ValueError(f"{name}: embedded null byte")
    return text


def _integer(name: str, number: int) -> int:
    try:
        return operator.index(number)
    except TypeError:
        raise TypeError(f"{name} must be an integer, not {type(number).__name__}") from None


def _int64(name: str, number: int) -> int:
    """ctypes would silently drop the high bits."""
    if not -(1 << 63) <= (number if type(number) is int else _integer(name, number)) < 1 << 63:
        raise OverflowError(f"{name} does not fit in a signed 64-bit integer: {number}")
    return number


def _uint64(name: str, number: int) -> int:
    if not 0 <= _integer(name, number) < 1 << 64:
        raise OverflowError(f"{name} does not fit in an unsigned 64-bit integer: {number}")
    return number


def _lease(lease: Lease) -> int:
    return _int64("lease", lease.lease if isinstance(lease, _Leased) else lease)


def _ttl(ttl: int | None, lease: int = 0, keep_ttl: bool = False) -> int:
    """0 for None. A put has at most one of the three."""
    if ttl is not None and lease:
        raise ValueError("pass either lease or ttl, not both")
    if _flag("keep_ttl", keep_ttl) and (ttl is not None or lease):
        raise ValueError("keep_ttl excludes ttl and lease")
    if ttl is not None and _int64("ttl", ttl) <= 0:
        raise ValueError(f"ttl must be a positive number of seconds, not {ttl}")
    return ttl or 0


def _flag(name: str, value: object) -> bool:
    """A key in the place of a flag would count as true: delete("a", "b") must not delete the prefix "a"."""
    if type(value) is bool:
        return value
    if isinstance(value, (Sized, os.PathLike)):
        advice = "; for a range, pass end=..." if name == "prefix" else ""
        raise TypeError(f"{name} must be True or False, not {type(value).__name__}{advice}")
    return bool(value)


def _key_and_value(pair: tuple[Text, Text]) -> tuple[bytes, bytes]:
    if isinstance(pair, (str, bytes, bytearray, memoryview)):
        raise TypeError(f"put_all() takes a mapping or (key, value) pairs, not items of type {type(pair).__name__}")
    key, value = pair
    return _bytes(key), _bytes(value)


def _milliseconds(seconds: float | None) -> int:
    """Rounded up, because 0 means no timeout. So do None and a negative number."""
    if seconds is None:
        return 0
    return math.ceil(min(max(seconds * 1000, 0), _FOREVER_MS))


def _limit_ms(timeout: float) -> int:
    """The package's rule for timeouts: 0 or less has already expired."""
    return max(_milliseconds(timeout), 1)


def _progress_ms(seconds: float | None) -> int:
    """For the library, 0 is no notifications, and 1 is the default interval."""
    if seconds is None:
        return 0
    if isinstance(seconds, bool):
        raise TypeError("progress must be an interval in seconds or None, not bool")
    if not seconds > 0:
        raise ValueError(f"progress must be a positive number of seconds, not {seconds}")
    return max(_milliseconds(seconds), 2)


def _wait_seconds(timeout: float | None) -> float:
    """None, -1 and less are for ever. Between -1 and 0, a deadline has just passed."""
    return math.inf if timeout is None or timeout <= -1 else max(timeout, 0)


def _slices(timeout: float | None) -> Iterator[int]:
    """Waits in milliseconds that add up to the timeout."""
    return itertools.repeat(_SLICE_MS) if timeout is None else _slices_until(time.monotonic() + _wait_seconds(timeout))


def _slices_until(deadline: float) -> Iterator[int]:
    while (left := _milliseconds(deadline - time.monotonic())) > _SLICE_MS:
        yield _SLICE_MS
    yield left


def _range(key: Text, end: Text | None, prefix: bool) -> tuple[bytes, bytes]:
    """The key and the explicit range end, which is empty for one key or a prefix."""
    _flag("prefix", prefix)
    if end is None:
        return _bytes(key), b""
    if prefix:
        raise ValueError("pass either end or prefix, not both")
    if not _bytes(end):
        raise ValueError('end is empty: pass None for one key, or "\\0" for every key from the key on')
    return _bytes(key) or b"\0", _bytes(end)
