"""What a stream has received and the program has not read yet."""
from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Iterator
from operator import length_hint
from typing import Any, Generic, TypeVar

from ._c import Pointers, constants, lib
from ._errors import Error, _check
from ._objects import BATCH_ITEMS, Decoder

_T = TypeVar("_T")


class _Unread(Generic[_T]):
    """Decodes replies in batches, because as objects their items would take ten times the memory.

    It loses no item when a signal handler raises an exception. Python runs those after calls, so there is none between
    publishing a batch and counting it. The reader takes an item with `for item in unread.items: return item`, which has no call
    either. That is atomic among threads even without the GIL, because a deque's iterator locks, unlike that of a list.
    """

    def __init__(self, decode: Decoder[_T], free: Callable[[Any], object] = lib.orlop_reply_free) -> None:
        self._free, self._owner = free, Pointers(free)
        self.replies: deque[Any] = self._owner.pointers  # the reader appends to it
        self.items: Iterator[_T] = iter(())
        self.more = True  # of a scan: pages follow those that are decoded
        self.notifications = 0  # replies without items
        self.progress = 0  # the revision of the last of them
        self._decode = decode
        self._decoded = 0  # items of the first reply
        self._decoding = threading.RLock()

    def fill(self) -> bool:
        """True if there are items, or after a reply that has none. Raises the error of a reply."""
        with self._decoding:
            notifications = self.notifications
            while not length_hint(self.items) and self.notifications == notifications:
                if not self.replies:
                    return False
                self._decode_batch(self.replies[0])
        return True

    def _decode_batch(self, reply: int) -> None:
        try:
            _check(reply)
        except Error:  # the library repeats it for the next read
            del self.replies[0]
            self._free(reply)
            raise
        self.items = iter(())  # frees the last batch
        batch = deque(self._decode(reply, self._decoded, BATCH_ITEMS))
        if len(batch) == BATCH_ITEMS:
            self.items = iter(batch)
            self._decoded += BATCH_ITEMS
            return
        if not batch and not self._decoded:
            self.progress = lib.orlop_number(reply, constants["ORLOP_HEADER_REVISION"])
            self.notifications += 1
        self.items, self.more, self._decoded = iter(batch), lib.orlop_more(reply), 0
        del self.replies[0]
        self._free(reply)
