"""A client for etcd v3 clusters, and an embedded server::

    with orlop.Client("127.0.0.1:2379") as etcd:
        etcd.put("greeting", "hello")
        print(etcd.get("greeting"))  # b'hello'

    with orlop.Server("data") as server, server.client() as store:
        store.put("greeting", "hello")

Arguments
    Keys and values are bytes, bytearray, memoryview, or str, which is encoded as UTF-8. File names can be path objects. A session or
    a lock can be passed wherever a lease ID is accepted. A revision, lease ID or TTL that does not fit in a signed 64-bit integer
    raises OverflowError, and a string in the place of a boolean raises TypeError.

Errors
    Failures raise Error or one of its subclasses. Its `code` is the gRPC status code, and its `reason` tells errors with one code apart.

Timeouts
    A `timeout` is in seconds. None means the client's timeout for a request, and no limit for a wait. 0 or less has already expired.
    A request that runs out of time raises Timeout, or Unavailable if it reached no member. UnavailableTimeout is both.

    There are two exceptions. For Client(), AsyncClient() and lock(), 0 or less means no timeout. acquire(), campaign(), next(),
    lost(), Follow.changes() and Follow.view() wait for ever from -1 down, so for a deadline pass them `max(left, 0)`.

Signals
    Ctrl-C and other signals interrupt a waiting request or stream. An interrupted read loses no event: the next read returns it. An
    interrupted acquire(), campaign() or session() holds nothing, and an interrupted Scan is closed.

TLS
    With any TLS option, every endpoint must use TLS. Otherwise each request raises an Error with Code.INVALID_ARGUMENT.

Closing
    A session, lock or server runs until it is closed or its `with` block ends, even without a reference to it. Anything may be
    closed from any thread, in any order and more than once. Later use raises an Error with Code.CANCELLED.
"""
from ._arguments import Lease as Lease
from ._arguments import Pairs as Pairs
from ._arguments import Path as Path
from ._arguments import Text as Text
from ._async_client import AsyncClient
from ._async_follow import AsyncFollow
from ._async_locks import AsyncLeadership, AsyncLock
from ._async_streams import AsyncObserver, AsyncSession, AsyncWatch, Opening
from ._client import Client
from ._errors import Code, Compacted, DiskFull, Error, LockHeld, PermissionDenied, QuotaExceeded, Timeout, Unavailable, UnavailableTimeout
from ._locks import Leadership, Lock
from ._operations import Compare, Delete, Get, Operation, Put, Txn
from ._pairs import Event, Pair
from ._scan import Scan
from ._server import Server
from ._streams import Follow, Observer, Session, Watch
from ._types import Alarm, AlarmType, LeaseStatus, Member, Problem, ProblemLevel, Result, Status
from ._view import View

__version__ = "0.15.0"

__all__ = [
    "Alarm", "AlarmType", "AsyncClient", "AsyncFollow", "AsyncLeadership", "AsyncLock", "AsyncObserver", "AsyncSession", "AsyncWatch",
    "Client", "Code", "Compacted", "Compare", "Delete", "DiskFull", "Error", "Event", "Follow", "Get", "Leadership", "LeaseStatus", "Lock",
    "LockHeld", "Member", "Observer", "Opening", "Operation", "Pair", "PermissionDenied", "Problem", "ProblemLevel", "Put",
    "QuotaExceeded", "Result", "Scan", "Server", "Session", "Status", "Timeout", "Txn", "Unavailable", "UnavailableTimeout", "View",
    "Watch",
]

for _exception in Error, UnavailableTimeout, *Error.__subclasses__():
    _exception.__module__ = __name__  # for tracebacks and pickles
