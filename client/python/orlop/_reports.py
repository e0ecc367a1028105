"""The log and the failure of an embedded server.

They arrive through a socket, because Python code must not run on the member's threads: it would make Raft wait for the GIL, and
those threads outlive the interpreter.
"""
from __future__ import annotations

import _thread
import atexit
import contextlib
import ctypes as c
import os
import sys
import threading
from collections.abc import Callable
from typing import Any

from ._c import lib
from ._errors import Code, Error, Unavailable
from ._imports import json, logging, queue, socket, traceback

_LEVELS = "DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL"
_PACKET_BYTES_MAX = 64 * 1024
_DRAIN_SECONDS = 3  # a signal handler that closes the server may have interrupted the holder of the logger's lock
_LINES_MAX = 4096
_LAST_LINES_SECONDS = 1
_POOLS_SECONDS = 3
_EXIT_FUNCTIONS_SECONDS = 10
_DAEMON = getattr(_thread, "daemon_threads_allowed", lambda: True)()  # not in a subinterpreter; Python 3.11 lacks the function


def _start(name: str, function: Callable[[], object]) -> threading.Event:
    """Calls it on a new thread, or on this one if the process has none left. The event is set when it has ended."""
    ended = threading.Event()

    def call() -> None:
        try:
            function()
        finally:
            ended.set()

    try:
        threading.Thread(target=call, name=name, daemon=_DAEMON).start()
    except RuntimeError:
        call()
    return ended


def _stop_pools() -> None:
    """Python does this before the atexit functions, among which multiprocessing waits for the workers of a ProcessPoolExecutor."""
    for hook in reversed(threading._threading_atexits):  # type: ignore[attr-defined]
        hook()


def _exit_program(request: SystemExit) -> None:
    """Python would end only this thread. PyDLL keeps the GIL, so no other thread runs during the C library's exit().

    Each step has a deadline, because it may wait for a thread or a child that never ends.
    """
    status = 0 if request.code is None else request.code
    if not isinstance(status, int):
        print(status, file=sys.stderr)
        status = 1
    _start("orlop-exit", _stop_pools).wait(_POOLS_SECONDS)
    if not _start("orlop-exit", atexit._run_exitfuncs).wait(_EXIT_FUNCTIONS_SECONDS) and "multiprocessing" in sys.modules:
        for child in sys.modules["multiprocessing"].active_children():
            child.terminate()
    for stream in sys.stdout, sys.stderr:
        with contextlib.suppress(AttributeError, OSError, ValueError):  # it is missing, broken or closed
            stream.flush()
    c.PyDLL(None).exit(status)


class _OwnThread(threading.Thread):
    """It ends when its server is closed."""

    def __init__(self, name: str) -> None:
        super().__init__(name=name, daemon=_DAEMON)


class _Logger(_OwnThread):
    """Calls the program's logger, which may hang, so that the socket is still read for the failure."""

    def __init__(self, log: logging.Logger) -> None:
        super().__init__("orlop-log")
        self._log, self._parse = log, json.loads  # imported now, because a later line may report a lack of descriptors
        self._jobs: queue.Queue[Callable[[], object] | None] = queue.Queue()

    def run(self) -> None:
        while job := self._jobs.get():
            try:
                job()
            except Exception:  # a faulty log handler loses only this line
                traceback.print_exc()

    def add(self, level: int, line: str) -> None:
        if self._jobs.qsize() < _LINES_MAX:
            self._jobs.put(lambda: self._write(level, line))

    def _write(self, level: int, line: str) -> None:
        try:
            fields = self._parse(line)
        except ValueError:  # such as with --log-format=console
            fields = {"msg": line}
        details = "".join(f" {name}={json.dumps(value)}" for name, value in fields.items() if name not in ("level", "ts", "msg"))
        self._log.log(level, "%s%s", fields["msg"], details, extra={"orlop": fields})

    def flush(self) -> None:
        reached = threading.Event()
        self._jobs.put(reached.set)
        reached.wait(_LAST_LINES_SECONDS)

    def end(self) -> None:
        self._jobs.put(None)


class _Reports(_OwnThread):
    def __init__(self, log: logging.Logger | None, failed: Callable[[Error], object] | None) -> None:
        super().__init__("orlop-reports")
        self._logger = None if log is None else _Logger(log)
        self._threads = [self] if self._logger is None else [self, self._logger]
        self._failed, self._pid = failed, os.getpid()
        self._reader, self._writer = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self._reader.settimeout(None)
        os.set_blocking(self._writer.fileno(), True)  # gevent and a default timeout make sockets non-blocking
        self._closing = threading.Lock()

    def attach(self, options: Any) -> None:
        options.ctx = self._writer.fileno()
        options.log = c.cast(lib.orlop_forward_log, c.c_void_p) if self._logger is not None else None
        options.failed = c.cast(lib.orlop_forward_failure, c.c_void_p) if self._failed is not None else None
        for thread in self._threads:
            thread.start()
        atexit.register(self._drain)
        if not self.daemon:  # the interpreter waits for these threads before it runs the atexit functions
            threading._register_atexit(lambda: None if self._closing.locked() else self._drain())  # type: ignore[attr-defined]

    def run(self) -> None:
        with self._reader:
            while packet := self._reader.recv(_PACKET_BYTES_MAX):
                self._deliver(packet[:1], packet[1:].decode(errors="replace"))
        if self._logger is not None:
            self._logger.end()

    def _deliver(self, kind: bytes, text: str) -> None:
        if kind == b"F":  # on another thread, so that the log is still read while the callback closes the server
            _start("orlop-failed", lambda: self._report_failure(text))
        elif self._logger is not None:
            self._logger.add(getattr(logging, _LEVELS[int(kind)]), text)

    def _report_failure(self, cause: str) -> None:
        assert self._failed is not None
        if self._logger is not None:
            self._logger.flush()
        try:
            self._failed(Unavailable(Code.UNAVAILABLE, f"the embedded server has failed: {cause}"))
        except SystemExit as request:
            _exit_program(request)

    def _drain(self) -> None:
        """A forked child shares the socket with its parent, and must leave it open."""
        if self._pid == os.getpid():
            self._writer.shutdown(socket.SHUT_WR)
            for thread in self._threads:
                if thread is not threading.current_thread():
                    thread.join(_DRAIN_SECONDS)

    def close(self) -> None:
        """After the server has stopped."""
        if self._closing.acquire(blocking=False):
            atexit.unregister(self._drain)
            self._drain()
            self._writer.close()
