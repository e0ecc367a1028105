"""A wall clock that can jump, for the programs that are started with its environment."""
import os
import time
from pathlib import Path

from .programs import ROOT, preloaded
from .runner import folder


class Clock:
    """Monotonic clocks are shifted only with `elapses`. It has no effect on Go programs, which bypass libc."""

    def __init__(self, offset: float = 0, elapses: bool = False) -> None:
        self._file = Path(folder(), "offset")
        self._file.write_bytes(bytes(8))
        source = Path(ROOT, "tests/lib/c/shifted_clock.c").read_text()
        self.env = preloaded(f"#define ELAPSES {elapses:d}\n{source}", OFFSET_FILE=str(self._file))
        self.set_offset(offset)

    def set_offset(self, seconds: float) -> None:
        """From now on the clock is this far ahead of the real one, or behind if negative."""
        self.offset = seconds
        descriptor = os.open(self._file, os.O_WRONLY)  # in place: the programs have the file mapped
        os.write(descriptor, round(seconds * 1e9).to_bytes(8, "little", signed=True))
        os.close(descriptor)

    def now(self) -> float:
        return time.time() + self.offset
