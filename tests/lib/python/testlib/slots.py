"""One limit on the running tests of all parts, like make's jobserver: a part may always run one test, and needs a slot for each more.

A slot is a lock on a file in the directory TEST_SLOTS, which ./dev fills. Without that variable there is no limit.
"""
import fcntl
import os
from pathlib import Path

_held: list[int] = []


def allowed_tests(wanted: int) -> int:
    """Takes or returns slots, without waiting. The part may run the returned number of tests until it asks again."""
    if "TEST_SLOTS" not in os.environ:
        return wanted
    while _held and len(_held) >= wanted:
        fcntl.flock(_held[-1], fcntl.LOCK_UN)  # forked tests have the descriptor too
        os.close(_held.pop())
    for slot in Path(os.environ["TEST_SLOTS"]).glob("*"):
        if len(_held) + 1 < wanted:
            _held.append(os.open(slot, os.O_RDONLY))
            try:
                fcntl.flock(_held[-1], fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                os.close(_held.pop())
    return len(_held) + 1
