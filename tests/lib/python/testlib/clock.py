"""A wall clock that can jump, for the programs that are started with its environment."""
import os
import struct
import time
import uuid
from pathlib import Path

from .programs import ROOT, preloaded
from .runner import folder


class Clock:
    """Monotonic clocks are shifted only with `elapses`, and boot() needs `boots`. It has no effect on Go programs, which bypass libc."""

    def __init__(self, offset: float = 0, elapses: bool = False, boots: bool = False) -> None:
        self._file = Path(folder(), "offset")
        self._file.write_bytes(bytes(16))
        self._uptime = 0.0
        source = Path(ROOT, "tests/lib/c/shifted_clock.c").read_text()
        files = {"OFFSET_FILE": str(self._file)} | ({"BOOT_ID_FILE": f"{self._file}.boot"} if boots else {})
        self.env = preloaded(f"#define ELAPSES {elapses:d}\n{source}", **files)
        self.boot(0)
        self.set_offset(offset)

    def set_offset(self, seconds: float) -> None:
        """From now on the clock is this far ahead of the real one, or behind if negative."""
        self.offset = seconds
        descriptor = os.open(self._file, os.O_WRONLY)  # in place: the programs have the file mapped
        os.write(descriptor, struct.pack("<qq", round(seconds * 1e9), round(self._uptime * 1e9)))
        os.close(descriptor)

    def sleep(self, seconds: float) -> None:
        """As in a suspend, the wall clock and the uptime jump, and CLOCK_MONOTONIC does not."""
        self._uptime += seconds
        self.set_offset(self.offset + seconds)

    def boot(self, uptime: float) -> None:
        """From the next set_offset() on, it is another machine, which has run that much longer than the real one."""
        self._uptime = uptime
        Path(f"{self._file}.boot").write_text(f"{uuid.uuid4()}\n")

    def now(self) -> float:
        return time.time() + self.offset
