"""Tests wait for a condition, never for a duration."""
import time
from collections.abc import Callable
from typing import TypeVar

from .runner import Failed

PATIENCE = 120  # seconds; only a failing test waits this long, so it can be generous enough for a loaded machine

T = TypeVar("T")


def until(condition: Callable[[], T | None], what: str, seconds: float = PATIENCE) -> T:
    """Polls until the condition returns a true value, and returns that value. Exceptions are not caught."""
    deadline = time.monotonic() + seconds
    pause = 0.005
    while True:
        late = time.monotonic() > deadline  # read first: the last poll starts after the deadline, even if we were paused
        value = condition()
        if value:
            return value
        if late:
            raise Failed(f"timed out after {seconds:.0f} s waiting for {what}")
        time.sleep(pause)
        pause = min(pause * 1.5, 0.2)
