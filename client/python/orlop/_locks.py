"""Locks and leaderships that release themselves."""
from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

from ._arguments import Text, _bytes, _Leased
from ._c import Handle, _pinned, borrow, lib
from ._errors import Code, Error
from ._lost import _Lost
from ._operations import Compare
from ._reply import _Reply
from ._streams import _Stream
from ._pairs import Pair

if TYPE_CHECKING:
    from ._client import Client

_L = TypeVar("_L", bound="Lock")


class _Ownership(_Leased):
    """What the blocking and the asyncio classes share."""
    key: bytes
    """The key that exists while the lock or leadership is held."""
    revision: int
    """A fencing token: each later holder has a higher one."""
    lease: int
    """Keys that are put with this lease are deleted after the release."""
    _client: Handle
    _settled = False  # it was released, or the program was told that it is lost
    _unconfirmed = False  # a release was sent, but the key may still exist

    def _own(self, pair: Pair) -> None:
        self.key, self.revision, self.lease = pair.key, pair.create_revision, pair.lease

    @property
    def guard(self) -> Compare:
        """A comparison for transactions that is true only while this is held."""
        return Compare(self.key, "create_revision", "==", self.revision)

    def _check_held(self, closed: bool) -> None:
        if closed or self._settled:
            raise Error(Code.CANCELLED, "it was released or lost: acquire it again")

    def _release(self) -> int:
        return int(lib.orlop_release(self._client, borrow(self.key), self.revision))

    def _release_failed(self, error: Error, repeated: bool) -> None:
        """NOT_FOUND confirms that the key is gone, which for a repeated release is success."""
        self._unconfirmed = error.code != Code.NOT_FOUND
        if self._unconfirmed or not repeated:
            raise error

    def _proclaim(self, value: Text) -> int:
        return int(lib.orlop_proclaim(self._client, borrow(self.key), self.revision, borrow(_bytes(value))))


class Lock(_Stream, _Ownership):
    """A held lock. Leaving its `with` block releases it. close() releases it in the background."""

    def __init__(self, owner: Client, request: int) -> None:
        super().__init__(owner._client, request)
        self._owner = owner

    def _begin(self, first: _Reply) -> None:
        self._own(first.pairs()[0])

    def __enter__(self: _L) -> _L:
        self._check_held(self._closed)
        _pinned.pop(self._stream, None)  # if __exit__ is interrupted, dropping the lock releases it
        return self

    def _is_lost(self) -> bool:
        return self.lost(0)

    @_Lost
    def lost(self, timeout: float | None = 0) -> bool:
        """True as soon as it may no longer be held. Waits up to `timeout` seconds for that; None waits for ever.

        As a condition, `lost` without parentheses is the same as lost(0).
        """
        try:
            self._next(timeout)
        except Error:
            self._settled = True
            return True
        return False

    def release(self) -> None:
        """Returns when it is released. Raises an Error if it had been lost and lost() has not reported that.

        If the request fails, the lease is no longer renewed, and another call sends the request again.
        """
        settled, repeated, self._settled = self._settled or self._closed, self._unconfirmed, True
        try:
            if not settled:
                self._next(0)
            if repeated or not settled:
                self._delete_key(repeated)
        finally:
            self.close()

    def _delete_key(self, repeated: bool) -> None:
        self._unconfirmed = True
        try:
            self._owner._call(self._release())
            self._unconfirmed = False
        except Error as error:
            self._release_failed(error, repeated)

    def __exit__(self, raised: object = None, *_: object) -> None:
        try:
            self.release()
        except Error:
            if raised is None:
                raise


class Leadership(Lock):
    """A won election. Leaving its `with` block resigns."""

    def proclaim(self, value: Text) -> None:
        """Changes the leader's value. Raises an Error with Code.NOT_FOUND if the leadership was lost."""
        self._owner._call(self._proclaim(value))

    def resign(self) -> None:
        """The same as release()."""
        self.release()
