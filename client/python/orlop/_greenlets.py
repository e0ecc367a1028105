"""Waits that let other greenlets run, in a program that uses gevent."""
from __future__ import annotations

import os
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any, TypeVar

from ._arguments import _SLICE_MS, _slices, _wait_seconds
from ._c import lib

_T = TypeVar("_T")
_POLL_SECONDS = 0.01


def _hub() -> Any:
    """gevent's event loop, if this thread has one and can switch to it."""
    find = getattr(sys.modules.get("gevent._hub_local"), "get_hub_if_exists", None)
    hub = find() if find else None
    return None if hub is None or hub is sys.modules["greenlet"].getcurrent() else hub


def _await_change(hub: Any, fd: int, seconds: float) -> None:
    gevent = sys.modules["gevent"]
    if fd < 0:  # the process has no descriptor left
        gevent.sleep(min(seconds, _POLL_SECONDS))
        return
    with hub.loop.io(fd, 1) as readable, gevent.Timeout(min(seconds, _SLICE_MS / 1000), False), suppress(BlockingIOError):
        hub.wait(readable)
        os.read(fd, 8)


def _waits(stream: object, timeout: float | None) -> Iterator[int]:
    """Timeouts in milliseconds for successive reads of a stream. With gevent they are 0, and the waits are between the reads."""
    hub = _hub()
    return _slices(timeout) if hub is None or timeout == 0 else _waits_in(hub, stream, timeout)


def _waits_in(hub: Any, stream: object, timeout: float | None) -> Iterator[int]:
    deadline, fd = time.monotonic() + _wait_seconds(timeout), lib.orlop_stream_fd(stream)
    yield 0
    while (left := deadline - time.monotonic()) > 0:
        _await_change(hub, fd, left)
        yield 0


def _blocking(function: Callable[..., _T], *arguments: object) -> _T:
    """For a function of the library that has no stream to wait for."""
    hub = _hub()
    result: _T = function(*arguments) if hub is None else hub.threadpool.apply(function, arguments)
    return result
