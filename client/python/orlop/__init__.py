"""Client of etcd v3 clusters, and a member inside the program.

    with orlop.Client("127.0.0.1:2379") as etcd:
        etcd.put("greeting", "hello")
        print(etcd.get("greeting"))          # b'hello'; None when there is no such key

    etcd = orlop.AsyncClient("127.0.0.1:2379")
    await etcd.put("greeting", "hello")

Keys and values are bytes, or str for their UTF-8. What goes wrong is an orlop.Error, whose code is gRPC's.

Keys and values may also be bytearray or memoryview, and file names can be path objects. A revision, lease ID or TTL that does not
fit in a signed 64-bit integer raises OverflowError, and a string in the place of a boolean raises TypeError.

For a wait, a timeout of None, -1 or less means for ever, and one above -1 and up to 0 does not wait. For lock() and Client(), 0 or
less means no timeout. Follow.changes(), Follow.view() and Session.lost() wait for ever from -0.001 down, with a RuntimeWarning
above -1. For a deadline, pass max(left, 0).

Ctrl-C and other signals interrupt a waiting request or stream. An interrupted read loses no event: the next read returns it. An
interrupted acquire(), campaign() or session() holds nothing.

TLS options for a plaintext endpoint cause a RuntimeWarning, and server_name is rejected if an endpoint without a scheme would use
plaintext.

A session, lock or server runs until it is closed or its `with` block ends, even without a reference to it.
Anything may be closed from any thread, in any order and more than once. Later use raises an Error with Code.CANCELLED.
"""
from ._arguments import Pairs as Pairs
from ._arguments import Path as Path
from ._arguments import Text as Text
from ._async_client import AsyncClient
from ._async_locks import AsyncLeadership, AsyncLock
from ._async_streams import AsyncObserver, AsyncSession, AsyncWatch, Opening
from ._client import Client
from ._locks import Leadership, Lock
from ._operations import Compare, Delete, Get, Operation, Put, Txn
from ._reply import View
from ._server import Server
from ._streams import Follow, Observer, Session, Watch
from ._types import Code, Error, Event, LeaseStatus, Pair, Result

__all__ = [
    "AsyncClient", "AsyncLeadership", "AsyncLock", "AsyncObserver", "AsyncSession", "AsyncWatch", "Client", "Code", "Compare",
    "Delete", "Error", "Event", "Follow", "Get", "Leadership", "LeaseStatus", "Lock", "Observer", "Opening", "Operation", "Pair",
    "Put", "Result", "Server", "Session", "Txn", "View", "Watch",
]

Error.__module__ = __name__  # for tracebacks and pickles
