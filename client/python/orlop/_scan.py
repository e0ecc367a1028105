"""scan() of the blocking client, on the library's streamed get."""
from __future__ import annotations

import ctypes

from ._c import Handle, bind, deferred, lib
from ._errors import Code, Error
from ._greenlets import _hub, _waits
from ._objects import decode_pairs
from ._streams import _Stream
from ._pairs import Pair
from ._unread import _Unread

_read_page = bind("orlop_python_read_page", None, [ctypes.c_void_p], keeps_gil=False)


class Scan(_Stream):
    """Yields the pairs of a range at one revision. To stop early, close it or drop it.

    If the server ends the stream of a slow loop, or the connection is lost, it resumes after its last key. It raises Compacted
    if its revision is gone by then or the store was replaced, and Timeout if a page takes longer than the client's timeout.
    It never ends short: after an error, an interrupted wait or close(), reading on raises an Error.
    """

    def __init__(self, client: Handle, request: int) -> None:
        super().__init__(client, request)
        self._unread = _Unread(decode_pairs)

    def close(self) -> None:
        """Ends it, and frees the pages that were not read."""
        super().close()
        self._unread = _Unread(decode_pairs)

    def __iter__(self) -> Scan:
        return self

    def __next__(self) -> Pair:
        while True:
            for pair in self._unread.items:
                return pair
            if not self._fill():
                raise StopIteration

    def _first_page(self) -> Scan:
        self._fill()
        return self

    def _fill(self) -> bool:
        """False at the end."""
        unread = self._unread
        if self._closed:
            raise Error(Code.CANCELLED, "the scan was closed or has failed; start another")
        try:
            waits = _waits(self._stream, None)
            while not (filled := unread.fill()) and unread.more:
                if _hub() is None:
                    _read_page(self._stream)
                unread.replies.extend(deferred(lib.orlop_read, self._stream, next(waits)))
        except BaseException:
            self.close()
            raise
        return filled
