"""Tests wait for a condition, never for a duration."""
import time
from collections.abc import Callable
from typing import TypeVar

from .runner import Failed

PATIENCE = 120  # seconds; only a failing test waits this long, so it can be generous enough for a loaded machine

T = TypeVar("T")
CHORES: set[Callable[[], object]] = set()  # called at every poll, and while a command runs


def do_chores() -> None:
    for chore in CHORES.copy():
        chore()


def until(condition: Callable[[], T | None], what: str, seconds: float = PATIENCE, poll_seconds: float = 0.2) -> T:
    """Polls until the condition returns a true value, and returns that value. Exceptions are not caught."""
    deadline = time.monotonic() + seconds
    pause = min(0.005, poll_seconds)
    while True:
        late = time.monotonic() > deadline  # read first: the last poll starts after the deadline, even if we were paused
        do_chores()
        value = condition()
        if value:
            return value
        if late:
            raise Failed(f"timed out after {seconds:.0f} s waiting for {what}")
        time.sleep(pause)
        pause = min(pause * 1.5, poll_seconds)


def outlast(seconds: float) -> None:
    """Lets time pass where that is the subject of the test, such as a TTL. Waking late must not change the result."""
    time.sleep(seconds)
