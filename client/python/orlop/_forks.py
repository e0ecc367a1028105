"""Handles that are opened again in a forked child."""
from __future__ import annotations

import os
import threading

from ._c import Handle

_locks: dict[int, threading.RLock] = {}  # by PID, because a child may inherit a lock that is held


class _PerProcess:
    """Compares PIDs, because servers such as uWSGI fork without running Python's fork handlers."""
    _handle: Handle
    _pid: int  # of the process that opened the handle
    _closed = False

    def _reopen(self) -> None:
        """Replaces an inherited handle."""
        raise NotImplementedError

    def _own_handle(self) -> Handle:
        if self._pid != (pid := os.getpid()) and not self._closed:
            with _locks.setdefault(pid, threading.RLock()):
                if self._pid != pid:
                    self._reopen()
                    self._pid = pid
        return self._handle
