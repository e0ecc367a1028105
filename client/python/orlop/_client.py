"""The blocking client."""
from __future__ import annotations

import ctypes as c
from collections.abc import Sequence
from typing import Optional

from ._arguments import _SLICE_MS, Pairs, Text, _bytes, _flag
from ._c import borrow, lib
from ._locks import Leadership, Lock
from ._operations import Compare, Get, Operation, Order, Txn
from ._reply import _Reply
from ._requests import _Requests
from ._streams import Follow, Observer, Session, Watch, _pinned
from ._types import Code, Error, LeaseStatus, Pair, Result


class Client(_Requests):
    """May be used by any thread."""

    def close(self) -> None:
        """Also ends its sessions, watches and followed prefixes."""
        lib.orlop_client_shutdown(self._client)
        for session, client in _pinned.copy().items():
            if client is self._client:
                _pinned.pop(session, None)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _call(self, request: int) -> _Reply:
        pending = c.c_void_p()
        try:
            reply = lib.orlop_try_call(request, _SLICE_MS, c.byref(pending))
            while not reply:
                reply = lib.orlop_read(pending, _SLICE_MS)
            return _Reply(reply)
        finally:
            if pending:
                lib.orlop_close(pending)

    def get(self, key: Text, revision: int = 0) -> Optional[bytes]:
        return self._call(self._get(key, REVISION=revision)).value()

    def pairs(self, prefix: Text) -> list[Pair]:
        return self._call(self._get(prefix, PREFIX=1)).pairs()

    def count(self, prefix: Text) -> int:
        return self._call(self._get(prefix, PREFIX=1, COUNT_ONLY=1)).count

    def revision(self) -> int:
        """Of the store."""
        return self._call(self._get("\0", COUNT_ONLY=1)).revision

    def put(self, key: Text, value: Text, lease: int = 0) -> int:
        """The revision of the store."""
        return self._call(self._put(key, value, lease)).revision

    def put_all(self, pairs: Pairs) -> int:
        """Many at a time, the same key in order. Not atomic: after an error, any of the pairs may be written."""
        return self._call(self._put_all(pairs)).revision

    def delete(self, key: Text, prefix: bool = False, *, end: Optional[Text] = None) -> int:
        """Returns the number of deleted keys. For a range, pass `end` by name."""
        return self._call(self._delete(key, prefix, end)).count

    def replace(self, key: Text, old: Optional[Text], new: Text) -> bool:
        """Only if the value is `old`; None: if there is no such key."""
        return self.execute(self._replace(key, old, new)).succeeded

    def compact(self, revision: int) -> None:
        self._call(self._compact(revision))

    def revoke(self, lease: int) -> None:
        self._call(self._revoke(lease))

    def lock(self, name: Text, session: Session, timeout: Optional[float] = 0) -> bytes:
        """Waits for it; the key that stands for it is there until it is deleted or the session ends.

        Unlike in acquire(), a timeout of 0 or less waits for ever.
        """
        wait = self._lock_wait(timeout if timeout and timeout > 0 else None)
        request = lib.orlop_lock(self._client, borrow(_bytes(name)), session.lease)
        return self._call(self._with(request, **{"TIMEOUT_MS": 0, **wait})).pairs()[0].key

    def session(self, ttl: int) -> Session:
        return Session(self._client, self._session(ttl))._start()

    def watch(self, key: Text, prefix: bool = False, revision: int = 0, *, end: Optional[Text] = None, previous: bool = False,
              check: bool = False) -> Watch:
        """Waits until the server has created the watch, which then reports every later write, or until that has failed.

        With `check`, this call raises the failure. Otherwise every read of the watch raises it.
        The server reports a compacted `revision` only after it has created the watch, so that error always comes from a read.
        """
        check = _flag("check", check)
        return Watch(self._client, self._watch(key, prefix, revision, end, previous))._created(check)

    def follow(self, prefix: Text) -> Follow:
        return Follow(self._client, self._follow(prefix))

    def pair(self, key: Text, revision: int = 0) -> Optional[Pair]:
        """The key with its value, revisions, version and lease; None if it does not exist."""
        return self._call(self._get(key, REVISION=revision)).first()

    def execute(self, operation: Operation) -> Result:
        return self._call(self._operation(operation)).result(operation)

    def range(self, key: Text, end: Optional[Text] = None, *, prefix: bool = False, limit: int = 0, order: Order = "key",
              descending: bool = False, revision: int = 0, keys_only: bool = False, count_only: bool = False,
              serializable: bool = False) -> Result:
        """Reads a prefix, or the keys up to `end`, exclusive. See Get for the options."""
        return self.execute(Get(key, end, prefix, limit, order, descending, revision, keys_only, count_only, serializable))

    def txn(self, when: Sequence[Compare] = (), then: Sequence[Operation] = (), otherwise: Sequence[Operation] = ()) -> Result:
        """Runs `then` if every comparison is true, and `otherwise` if not, atomically."""
        return self.execute(Txn(when, then, otherwise))

    def grant(self, ttl: int, lease: int = 0) -> int:
        """Creates a lease of `ttl` seconds and returns its ID, which the server chooses unless `lease` is set."""
        return self._call(self._grant(ttl, lease)).number("LEASE_ID")

    def renew(self, lease: int) -> int:
        """Renews a lease once and returns its TTL. Raises an Error with Code.NOT_FOUND if it has ended."""
        return self._call(self._keep(lease, once=True)).number("TTL")

    def time_to_live(self, lease: int, keys: bool = False) -> Optional[LeaseStatus]:
        """None if the lease has expired or was revoked."""
        return self._call(self._time_to_live(lease, keys)).lease_status()

    def leader(self, name: Text) -> Optional[Pair]:
        """The key and value of an election's leader; None if it has none."""
        try:
            return self._call(self._leader(name, once=True)).first()
        except Error as error:
            if error.code != Code.NOT_FOUND:
                raise
        return None

    def keep_alive(self, lease: int) -> Session:
        """Renews a lease in the background until the result is closed."""
        return Session(self._client, self._keep(lease, once=False))._start()

    def acquire(self, name: Text, ttl: int = 10, timeout: Optional[float] = None) -> Lock:
        """Waits for a lock with its own lease. A timeout raises Code.DEADLINE_EXCEEDED; with 0, a held lock raises ALREADY_EXISTS."""
        return Lock(self, self._hold(name, None, ttl, timeout))._start()

    def campaign(self, name: Text, value: Text, ttl: int = 10, timeout: Optional[float] = None) -> Leadership:
        """Waits until this candidate leads the election. `ttl` and `timeout` are those of acquire()."""
        return Leadership(self, self._hold(name, _bytes(value), ttl, timeout))._start()

    def observe(self, name: Text) -> Observer:
        return Observer(self._client, self._leader(name, once=False))
