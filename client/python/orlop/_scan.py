"""scan() of both clients, on the library's streamed get."""
from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Optional

from ._async_streams import _Answers, _Generator
from ._c import Handle
from ._errors import Code, Error
from ._reply import _Reply
from ._streams import _Stream
from ._types import Pair

if TYPE_CHECKING:
    from ._async_client import AsyncClient

_BATCH_PAIRS = 256  # as objects, the small pairs of a page would take ten times its size


class _Pages:
    """Hands out the pairs of each page in batches."""

    def __init__(self) -> None:
        self.more = True
        self._page: Optional[_Reply] = None
        self._taken = 0

    def add(self, page: _Reply) -> None:
        self._page, self._taken, self.more = page, 0, page._more

    def batch(self) -> list[Pair]:
        """Empty when the page is used up."""
        pairs = self._page._slice(self._taken, self._taken + _BATCH_PAIRS) if self._page is not None else []
        self._taken += len(pairs)
        if not pairs:
            self._page = None
        return pairs


class Scan(_Stream):
    """Yields the pairs of a prefix at one revision. To stop early, close it or drop it.

    If the server ends the stream of a slow loop, or the connection is lost, it resumes after its last key. It raises Compacted
    if its revision is gone by then or the store was replaced, and Timeout if a page takes longer than the client's timeout.
    It never ends short: after an error, an interrupted wait or close(), reading on raises an Error.
    """

    def __init__(self, client: Handle, request: int) -> None:
        super().__init__(client, request)
        self._pages = _Pages()
        self._batch: Iterator[Pair] = iter(())

    def close(self) -> None:
        """Ends it, and frees the pages that were not read."""
        self._batch = iter(())
        super().close()
        self._pages = _Pages()

    def __iter__(self) -> Scan:
        return self

    def __next__(self) -> Pair:
        while True:
            for pair in self._batch:
                return pair
            if not self._fill():
                raise StopIteration

    def _first_page(self) -> Scan:
        self._fill()
        return self

    def _fill(self) -> bool:
        """False at the end. An exception may have dropped a page, so it closes the scan."""
        pages = self._pages
        if self._closed:
            raise Error(Code.CANCELLED, "the scan was closed or has failed; start another")
        try:
            while not (pairs := pages.batch()) and pages.more:
                if (page := self._next(None)) is not None:
                    pages.add(page)
            self._batch = iter(pairs)
        except BaseException:
            self.close()
            raise
        return bool(pairs)


class _AsyncScan(_Generator[Pair]):
    def __init__(self, client: AsyncClient, request: Callable[[], int]) -> None:
        super().__init__(client, request)
        self._pages = _Pages()

    async def _read(self, answers: _Answers) -> Optional[list[Pair]]:
        while not (pairs := self._pages.batch()) and self._pages.more:
            self._pages.add(await answers.next())
        return pairs or None
