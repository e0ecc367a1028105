"""Saves a snapshot on a thread, so that the caller can handle signals or run its event loop."""
from __future__ import annotations

import threading
from collections.abc import Callable

from ._arguments import Path
from ._c import lib, open_stream
from ._greenlets import _blocking
from ._imports import futures
from ._options import _paths
from ._reply import _Reply


class _Saving:
    """A context manager that yields the future size of the file. Leaving it early cancels the snapshot."""

    def __init__(self, path: Path, request: Callable[[], int]) -> None:
        self._path = _paths(path=path)["path"]
        self._size: futures.Future[int] = futures.Future()
        self._size.set_running_or_notify_cancel()
        self._stream = open_stream(request())

    def _save(self) -> None:
        try:
            self._size.set_result(_Reply(_blocking(lib.orlop_snapshot_save, self._stream, self._path)).count)
        except BaseException as error:
            self._size.set_exception(error)

    def __enter__(self) -> futures.Future[int]:
        threading.Thread(target=self._save, name="orlop snapshot").start()
        return self._size

    def __exit__(self, *_: object) -> None:
        lib.orlop_cancel(self._stream)
