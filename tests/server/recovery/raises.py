"""The revision after a restore, a recovery or a heal."""
import re
import time

from testlib import expect

BUMP, PER_SECOND = 1_000_000_000, 10_000
_STARTED = time.time()


def expect_at_clock(revision: int, offset: float = 0) -> int:
    """`offset` is that of the program's clock."""
    expect(_STARTED - 1 <= revision / PER_SECOND - offset <= time.time(), f"revision {revision} is not at the clock")
    return revision


def recovered_revision(said: str) -> int:
    return expect_at_clock(int(re.findall(r"cluster of one, at revision (\d+)", said)[0]))
