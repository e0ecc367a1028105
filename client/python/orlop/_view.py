"""A view of a watch cache."""
from __future__ import annotations

import ctypes as c
import threading
from collections.abc import Iterator

from ._arguments import Text, _bytes, _range
from ._c import Handle, borrow, lib
from ._objects import decode_pairs, find_pair
from ._reply import _Reply
from ._pairs import Pair
from ._unread import _Unread


class _Pairs(Iterator[Pair]):
    """Decodes as the loop goes, so that the pairs reuse the same memory."""

    def __init__(self, handle: object) -> None:
        self._unread = _Unread(decode_pairs, free=id)  # a built-in that does nothing: the handle frees the view
        self._unread.replies.append(handle)

    def __next__(self) -> Pair:
        while True:
            for pair in self._unread.items:
                return pair
            if not self._unread.fill():
                raise StopIteration


class View(_Reply):
    """The contents of a watch cache at one `revision`. It is immutable, iterable and thread-safe."""

    def __init__(self, reply: int) -> None:
        super().__init__(reply)
        self._listing = threading.RLock()

    def _own(self, reply: int) -> None:
        self._reply = Handle([reply], lib.orlop_reply_free)

    def _build_list(self) -> None:
        """The library does that at the first request, which must be the only one."""
        with self._listing:
            lib.orlop_kvs(self._reply, c.c_size_t())

    def pairs(self, prefix: Text = b"") -> list[Pair]:
        """The pairs whose keys begin with `prefix`, sorted by key. Its time depends on their number, not on the size of the view."""
        return _Reply(lib.orlop_view_prefix(self._reply, borrow(_bytes(prefix)))).pairs()

    def range(self, key: Text, end: Text) -> list[Pair]:
        """Like pairs(), for the keys from `key` up to `end`, exclusive. An `end` of "\\0" means every key from the key on."""
        return _Reply(lib.orlop_view_range(self._reply, *map(borrow, _range(key, _bytes(end), False)))).pairs()

    def get(self, key: Text) -> Pair | None:
        """The pair of one key; None if it does not exist."""
        return find_pair(self._reply, borrow(_bytes(key)))

    def __len__(self) -> int:
        return self.count

    def __iter__(self) -> Iterator[Pair]:
        self._build_list()
        return _Pairs(self._reply)
