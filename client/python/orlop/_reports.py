"""The log and the failure of an embedded server.

They arrive through a socket, because Python code must not run on the member's threads: it would make Raft wait for the GIL, and
those threads outlive the interpreter.
"""
from __future__ import annotations

import atexit
import ctypes as c
import logging
import os
import socket
import threading
import traceback
from collections.abc import Callable
from typing import Any, Optional

from ._c import lib
from ._errors import Code, Error, Unavailable

_LEVELS = logging.DEBUG, logging.INFO, logging.WARNING, logging.ERROR, logging.CRITICAL
_PACKET_BYTES_MAX = 64 * 1024
_DRAIN_SECONDS = 5  # a signal handler that closes the server may have interrupted the holder of the logger's lock


class _Reports(threading.Thread):
    def __init__(self, log: Optional[logging.Logger], failed: Optional[Callable[[Error], object]]) -> None:
        super().__init__(name="orlop-log", daemon=True)
        self._log, self._failed, self._pid = log, failed, os.getpid()
        self._reader, self._writer = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self._reader.settimeout(None)
        os.set_blocking(self._writer.fileno(), True)  # gevent and a default timeout make sockets non-blocking
        self._closing = threading.Lock()

    def attach(self, options: Any) -> None:
        options.ctx = self._writer.fileno()
        options.log = c.cast(lib.orlop_forward_log, c.c_void_p) if self._log is not None else None
        options.failed = c.cast(lib.orlop_forward_failure, c.c_void_p) if self._failed is not None else None
        self.start()
        atexit.register(self._drain)

    def run(self) -> None:
        with self._reader:
            while packet := self._reader.recv(_PACKET_BYTES_MAX):
                try:
                    self._deliver(packet[:1], packet[1:].decode(errors="replace"))
                except Exception:  # a faulty log handler must not hide a later failure
                    traceback.print_exc()

    def _deliver(self, kind: bytes, text: str) -> None:
        if kind == b"F":  # on another thread, so that the log is still read while the callback closes the server
            error = Unavailable(Code.UNAVAILABLE, f"the embedded server has failed: {text}")
            threading.Thread(target=self._failed, args=[error], name="orlop-failed", daemon=True).start()
        elif self._log is not None:
            self._log.log(_LEVELS[int(kind)], "%s", text)

    def _drain(self) -> None:
        """A forked child shares the socket with its parent, and must leave it open."""
        if self._pid == os.getpid():
            self._writer.shutdown(socket.SHUT_WR)
            if self is not threading.current_thread():
                self.join(_DRAIN_SECONDS)

    def close(self) -> None:
        """After the server has stopped."""
        if self._closing.acquire(blocking=False):
            atexit.unregister(self._drain)
            self._drain()
            self._writer.close()
