"""The blocking client."""
from __future__ import annotations

import ctypes as c
import os
from collections.abc import Sequence
from typing import TypeVar

from ._arguments import _SLICE_MS, Lease, Pairs, Path, Text, _bytes, _flag
from ._c import _pinned, borrow, lib
from ._errors import Code, Error
from ._greenlets import _hub, _waits
from ._locks import Leadership, Lock
from ._objects import ADD, COUNT, DELETE, GET, PAIR, PAIRS, PUT, REPLACE, REVISION, SUCCEEDED, SUM, VALUE, How, Request, call
from ._operations import Compare, Get, Operation, Order, Txn
from ._pairs import Pair
from ._reply import _Reply
from ._requests import _request_of, _Requests
from ._scan import Scan
from ._snapshot import _Saving
from ._streams import Follow, Observer, Session, Watch
from ._types import Alarm, LeaseStatus, Member, Result, Status

_T = TypeVar("_T")
_GREENLET_MS = 1  # most responses take less, and then cost no switch


class Client(_Requests):
    """A blocking client. It is thread-safe, and with gevent a waiting call lets other greenlets run.

    In a forked child it connects again. The parent's locks, sessions and watches stay the parent's, and fail in the child.
    """

    def close(self) -> None:
        """Closes the connections, and ends the client's requests, sessions, locks and watches."""
        self._closed = True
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
            if _hub() is None:
                reply = lib.orlop_try_call(request, _SLICE_MS, c.byref(pending))
            else:  # as an event loop, which must not wait for an embedded store's disk
                reply = lib.orlop_try_call(request, 0, c.byref(pending)) or lib.orlop_read(pending, _GREENLET_MS)
            if not reply:
                for wait in _waits(pending, None):
                    if reply := lib.orlop_read(pending, wait):
                        break
            return _Reply(reply)
        finally:
            if pending:
                lib.orlop_close(pending)

    def _ask(self, request: Request, how: How[_T]) -> _T:
        found: _T
        if _hub() is None and (found := call(self._handle, request, how)) is not NotImplemented:
            return found
        return self._call(self._build(request)).read(how)

    def get(self, key: Text, revision: int = 0) -> bytes | None:
        """The value of a key, now or at `revision`; None if the key does not exist."""
        return self._ask((GET, key, None, False, revision), VALUE)

    def pairs(self, prefix: Text) -> list[Pair]:
        """All pairs whose keys begin with `prefix`, sorted by key. For more than fit into memory, use scan()."""
        return self._ask((GET, prefix, None, True), PAIRS)

    def scan(self, prefix: Text, *, end: Text | None = None, revision: int = 0, keys_only: bool = False, descending: bool = False,
             limit: int = 0) -> Scan:
        """Iterates over the pairs of a prefix as they are now, sorted by key, in bounded memory. The loop may write meanwhile.

        With `end`, the range is the keys from `prefix` up to `end`, exclusive. See Get for the options.
        """
        return Scan(self._client, self._scan(prefix, end, revision, keys_only, descending, limit)())._first_page()

    def count(self, prefix: Text) -> int:
        """The number of keys that begin with `prefix`."""
        return self._ask((GET, prefix, None, True, 0, True), COUNT)

    def revision(self) -> int:
        """The current revision of the store."""
        return self._call(lib.orlop_revision(self._client)).revision

    def put(self, key: Text, value: Text, lease: Lease = 0, *, ttl: int | None = None) -> int:
        """Writes a key and returns the revision of the store. With `lease`, the key is deleted when that lease or session ends.

        With `ttl`, it is deleted after that many seconds, unless it is overwritten. An embedded sole member keeps `ttl` as
        given. Other servers raise one below their minimum, 2 seconds by default. Each such put gets a lease of its own.
        docs/concepts/ttl.md says when a TTL ends.
        """
        return self._ask((PUT, key, value, lease, ttl), REVISION)

    def put_all(self, pairs: Pairs) -> int:
        """Puts many pairs concurrently, those of one key in order, and returns the revision of the store.

        It is not atomic: after an error, any of the pairs may have been written.
        """
        return self._call(self._put_all(pairs)).revision

    def delete(self, key: Text, prefix: bool = False, *, end: Text | None = None, in_parts: bool = False) -> int:
        """Returns the number of deleted keys. For a range, pass `end` by name.

        With `in_parts`, a range of any size is deleted in several writes, and so not atomically. After an error, call it again.
        """
        return self._ask((DELETE, key, end, prefix, False, in_parts), COUNT)

    def create(self, key: Text, value: Text, *, ttl: int | None = None) -> bool:
        """Puts only if the key does not exist, and returns whether it did. `ttl` is that of put()."""
        return self._ask((REPLACE, key, None, value, ttl), SUCCEEDED)

    def replace(self, key: Text, old: Text | None, new: Text, *, ttl: int | None = None, keep_ttl: bool = False) -> bool:
        """Compare and swap: puts `new` only if the value is `old`, or with None if the key does not exist.

        Like a put, it removes the key's TTL, unless it has `ttl` or `keep_ttl`.
        """
        return self._ask((REPLACE, key, old, new, ttl, keep_ttl), SUCCEEDED)

    def add(self, key: Text, n: int = 1, ttl: int | None = None) -> int:
        """Adds `n` to a decimal counter, atomically, and returns its new value. A missing key counts as 0.

        `ttl` applies only if the key has no TTL yet. A value that is not an integer, or a sum beyond 64 bits, raises an Error and
        changes nothing. Concurrent adds of one client to one key share a write.
        """
        return self._ask((ADD, key, n, ttl), SUM)

    def revoke(self, lease: Lease) -> None:
        """Ends a lease, which deletes its keys."""
        self._call(self._revoke(lease))

    def lock(self, name: Text, session: Session, timeout: float | None = 0) -> bytes:
        """Waits for a lock with a session's lease, and returns its key. Deleting the key or closing the session releases it.

        Unlike in acquire(), a timeout of 0 or less waits for ever.
        """
        if getattr(session, "_pid", os.getpid()) != os.getpid():  # all children would hold the lock at once
            raise Error(Code.FAILED_PRECONDITION, "not sent: this session belongs to the parent process; create a new one after fork()")
        wait = self._lock_wait(timeout if timeout and timeout > 0 else None)
        request = lib.orlop_lock(self._client, borrow(_bytes(name)), session.lease)
        return self._call(self._with(request, **{"TIMEOUT_MS": 0, **wait})).pairs()[0].key

    def session(self, ttl: int) -> Session:
        """Creates a lease of `ttl` seconds, and renews it until the result is closed."""
        return Session(self._client, self._session(ttl))._start()

    def watch(self, key: Text, prefix: bool = False, revision: int = 0, *, end: Text | None = None, previous: bool = False,
              check: bool = False, no_put: bool = False, no_delete: bool = False, progress: float | None = None) -> Watch:
        """Waits until the server has created the watch, which then reports every later write, or until that has failed.

        With `check`, this call raises the failure. Otherwise every read of the watch raises it.
        The server reports a compacted `revision` only after it has created the watch, so that error always comes from a read.
        `no_put` and `no_delete` leave out those events. `progress` is the interval of progress notifications, in seconds.
        """
        check = _flag("check", check)
        return Watch(self._client, self._watch(key, prefix, revision, end, previous, no_put, no_delete, progress))._created(check)

    def follow(self, prefix: Text) -> Follow:
        """Starts a watch cache of a prefix."""
        return Follow(self._client, self._follow(prefix))

    def pair(self, key: Text, revision: int = 0) -> Pair | None:
        """The key with its value, revisions, version and lease; None if it does not exist."""
        return self._ask((GET, key, None, False, revision), PAIR)

    def execute(self, operation: Operation) -> Result:
        """Runs a Get, Put, Delete or Txn."""
        return self._call(self._build(_request_of(operation))).result(operation)

    def range(self, key: Text, end: Text | None = None, *, prefix: bool = False, limit: int = 0, order: Order = "key",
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

    def renew(self, lease: Lease) -> int:
        """Renews a lease once and returns its TTL. Raises an Error with Code.NOT_FOUND if it has ended."""
        return self._call(self._keep(lease, once=True)).number("TTL")

    def time_to_live(self, lease: Lease, keys: bool = False) -> LeaseStatus | None:
        """None if the lease has expired or was revoked."""
        return self._call(self._time_to_live(lease, keys)).lease_status()

    def leader(self, name: Text) -> Pair | None:
        """The key and value of an election's leader; None if it has none."""
        try:
            return self._call(self._leader(name, once=True)).first()
        except Error as error:
            if error.code != Code.NOT_FOUND:
                raise
        return None

    def keep_alive(self, lease: Lease) -> Session:
        """Renews a lease in the background until the result is closed."""
        return Session(self._client, self._keep(lease, once=False))._start()

    def acquire(self, name: Text, ttl: int = 10, timeout: float | None = None) -> Lock:
        """Waits for a lock with its own lease of `ttl` seconds. Raises Timeout after `timeout`, or LockHeld if that is 0."""
        return Lock(self, self._hold(name, None, ttl, timeout))._start()

    def campaign(self, name: Text, value: Text, ttl: int = 10, timeout: float | None = None) -> Leadership:
        """Waits until this candidate leads the election. `ttl` and `timeout` are those of acquire()."""
        return Leadership(self, self._hold(name, _bytes(value), ttl, timeout))._start()

    def observe(self, name: Text) -> Observer:
        """Follows the leader of an election."""
        return Observer(self._client, self._leader(name, once=False))

    def status(self, *, timeout: float | None = None) -> Status:
        """The state of the member that the client is connected to."""
        return self._call(self._timed(lib.orlop_status, timeout, self._client)).status()

    def members(self, *, timeout: float | None = None) -> list[Member]:
        """The members of the cluster. It needs a quorum."""
        return self._call(self._timed(lib.orlop_members, timeout, self._client)).members()

    def remove_member(self, member_id: int, *, timeout: float | None = None) -> None:
        """Removes a member for good, given its ID. It needs a quorum. A dead member counts as a voter until it is removed."""
        self._call(self._remove_member(member_id, timeout))

    def alarms(self, *, timeout: float | None = None) -> list[Alarm]:
        """The active alarms of all members."""
        return self._call(self._timed(lib.orlop_alarms, timeout, self._client)).alarms()

    def disarm(self, alarm: Alarm, *, timeout: float | None = None) -> None:
        """Clears an alarm. Remove its cause first, or it returns."""
        self._call(self._disarm(alarm, timeout))

    def compact(self, revision: int, *, physical: bool = False, timeout: float | None = None) -> None:
        """Discards the history before `revision`. With `physical`, waits until it is removed."""
        self._call(self._compact(revision, physical, timeout))

    def snapshot(self, path: Path, *, timeout: float | None = None) -> int:
        """Saves an etcd snapshot file and returns its size. The file is replaced atomically, and only its owner can read it.

        The client's timeout limits only the start.
        """
        with _Saving(path, lambda: self._timed(lib.orlop_snapshot, timeout, self._client)) as saving:
            return saving.result()
