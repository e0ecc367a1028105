"""The loads on grpcio, with the classes that protoc generates from proto/. They use protobuf's messages as they are."""
import asyncio
import operator
from functools import cached_property
from typing import Any

import grpc  # type: ignore
import rpc_pb2 as pb  # type: ignore
from interfaces.python.loop import COUNTER_KEY, ENGINE, KEYS, TARGET, TTL, VALUES, Tally, new_key, serve, serve_async

PAGE_KEYS, TXN_OPS = 1000, 128
OPTIONS = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0)]
PAIR_OF = operator.attrgetter("kv")


class Stubs:
    def __init__(self, channel: Any) -> None:
        def stub(kind: Any, service: str, name: str) -> Any:
            request, response = getattr(pb, f"{name}Request"), getattr(pb, f"{name}Response")
            return kind(f"/etcdserverpb.{service}/{name}", request.SerializeToString, response.FromString, _registered_method=True)

        self.Range, self.Put, self.Txn = (stub(channel.unary_unary, "KV", name) for name in ("Range", "Put", "Txn"))
        self.LeaseGrant, self.Watch = stub(channel.unary_unary, "Lease", "LeaseGrant"), stub(channel.stream_stream, "Watch", "Watch")
        self.DeleteRange = stub(channel.unary_unary, "KV", "DeleteRange")
        self.LeaseRevoke = stub(channel.unary_unary, "Lease", "LeaseRevoke")

    def history(self, first: int, end: int) -> Any:
        create = pb.WatchCreateRequest(key=KEYS[first], range_end=KEYS[end], start_revision=1)
        return self.Watch(iter([pb.WatchRequest(create_request=create)]))


def puts(first: int, end: int) -> Any:
    return pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest(key=KEYS[i], value=VALUES[i])) for i in range(first, end)])


def create(key: bytes, value: bytes, lease: int) -> Any:
    return pb.TxnRequest(compare=[pb.Compare(key=key, target=pb.Compare.CREATE, create_revision=0)],
                         success=[pb.RequestOp(request_put=pb.PutRequest(key=key, value=value, lease=lease))])


def swap_counter(revision: int, value: int) -> Any:
    """Its failure returns the counter for the next attempt."""
    return pb.TxnRequest(compare=[pb.Compare(key=COUNTER_KEY, target=pb.Compare.MOD, mod_revision=revision)],
                         success=[pb.RequestOp(request_put=pb.PutRequest(key=COUNTER_KEY, value=b"%d" % value))],
                         failure=[pb.RequestOp(request_range=pb.RangeRequest(key=COUNTER_KEY))])


def enter(name: bytes, lease: int, value: bytes = b"") -> Any:
    """The transaction that joins a lock's queue, and reads its oldest key."""
    key = b"%s/%x" % (name, lease)
    oldest = pb.RequestOp(request_range=pb.RangeRequest(key=name + b"/", range_end=name + b"0", limit=1, sort_order=pb.RangeRequest.ASCEND,
                                                        sort_target=pb.RangeRequest.CREATE))
    return pb.TxnRequest(compare=[pb.Compare(key=key, target=pb.Compare.CREATE, create_revision=0)],
                         success=[pb.RequestOp(request_put=pb.PutRequest(key=key, value=value, lease=lease)), oldest],
                         failure=[pb.RequestOp(request_range=pb.RangeRequest(key=key)), oldest])


def leave(entered: Any, t: Tally) -> Any:
    """Counts the lock if the key that enter() has put is the oldest, and returns the request that releases it."""
    holder = entered.responses[1].response_range.kvs[0]
    t.items += holder.create_revision == entered.header.revision
    return pb.DeleteRangeRequest(key=holder.key)


def take_page(request: Any, page: Any, t: Tally) -> bool:
    """Returns whether another page follows, for which it changes the request."""
    t.add_all(page.kvs)
    if page.more:
        request.key, request.revision = page.kvs[-1].key + b"\0", request.revision or page.header.revision
    return bool(page.more)


class Blocking(Stubs):
    def get(self, first: int, end: int, t: Tally) -> None:
        t.add(KEYS[first], self.Range(pb.RangeRequest(key=KEYS[first])).kvs[0].value)

    def list(self, first: int, end: int, t: Tally) -> None:
        t.add_all(self.Range(pb.RangeRequest(key=KEYS[first], range_end=KEYS[end])).kvs)

    def scan(self, first: int, end: int, t: Tally) -> None:
        request = pb.RangeRequest(key=KEYS[first], range_end=KEYS[end], limit=PAGE_KEYS)
        while take_page(request, self.Range(request), t):
            pass

    def watch(self, first: int, end: int, t: Tally) -> None:
        watch, goal = self.history(first, end), t.items + end - first
        while t.items < goal:
            t.add_all(map(PAIR_OF, next(watch).events))
        watch.cancel()

    def put(self, first: int, end: int, t: Tally, lease: int = 0) -> None:
        self.Put(pb.PutRequest(key=KEYS[first], value=VALUES[first], lease=lease))
        t.add_written(first, end)

    def put_ttl(self, first: int, end: int, t: Tally) -> None:
        self.put(first, end, t, self.LeaseGrant(pb.LeaseGrantRequest(TTL=TTL)).ID)

    def create_ttl(self, first: int, end: int, t: Tally) -> None:
        t.items += self.Txn(create(new_key(), VALUES[first], self.LeaseGrant(pb.LeaseGrantRequest(TTL=TTL)).ID)).succeeded

    def add(self, first: int, end: int, t: Tally) -> None:
        found = self.Range(pb.RangeRequest(key=COUNTER_KEY)).kvs
        while True:
            revision, value = (found[0].mod_revision, int(found[0].value) + 1) if found else (0, 1)
            swap = self.Txn(swap_counter(revision, value))
            if swap.succeeded:
                break
            found = swap.responses[0].response_range.kvs
        t.add_counter(value)

    def txn(self, first: int, end: int, t: Tally) -> None:
        self.Txn(puts(first, end))
        t.add_written(first, end)

    def put_all(self, first: int, end: int, t: Tally) -> None:
        for at in range(first, end, TXN_OPS):
            self.txn(at, min(at + TXN_OPS, end), t)

    @cached_property
    def session(self) -> Any:
        return self.LeaseGrant(pb.LeaseGrantRequest(TTL=TTL))

    def lock(self, first: int, end: int, t: Tally) -> None:
        self.DeleteRange(leave(self.Txn(enter(t.lock, self.session.ID)), t))

    def elect(self, first: int, end: int, t: Tally) -> None:
        lease = self.LeaseGrant(pb.LeaseGrantRequest(TTL=TTL)).ID
        self.DeleteRange(leave(self.Txn(enter(t.lock, lease, VALUES[first])), t))
        self.LeaseRevoke(pb.LeaseRevokeRequest(ID=lease))


class Asynchronous(Stubs):
    async def get(self, first: int, end: int, t: Tally) -> None:
        t.add(KEYS[first], (await self.Range(pb.RangeRequest(key=KEYS[first]))).kvs[0].value)

    async def list(self, first: int, end: int, t: Tally) -> None:
        t.add_all((await self.Range(pb.RangeRequest(key=KEYS[first], range_end=KEYS[end]))).kvs)

    async def scan(self, first: int, end: int, t: Tally) -> None:
        request = pb.RangeRequest(key=KEYS[first], range_end=KEYS[end], limit=PAGE_KEYS)
        while take_page(request, await self.Range(request), t):
            pass

    async def watch(self, first: int, end: int, t: Tally) -> None:
        watch, goal = self.history(first, end), t.items + end - first
        while t.items < goal:
            t.add_all(map(PAIR_OF, (await watch.read()).events))
        watch.cancel()

    async def put(self, first: int, end: int, t: Tally, lease: int = 0) -> None:
        await self.Put(pb.PutRequest(key=KEYS[first], value=VALUES[first], lease=lease))
        t.add_written(first, end)

    async def put_ttl(self, first: int, end: int, t: Tally) -> None:
        await self.put(first, end, t, (await self.LeaseGrant(pb.LeaseGrantRequest(TTL=TTL))).ID)

    async def txn(self, first: int, end: int, t: Tally) -> None:
        await self.Txn(puts(first, end))
        t.add_written(first, end)

    async def lock(self, first: int, end: int, t: Tally, value: bytes = b"") -> None:
        """With its own lease, as ours."""
        lease = (await self.LeaseGrant(pb.LeaseGrantRequest(TTL=TTL))).ID
        await self.DeleteRange(leave(await self.Txn(enter(t.lock, lease, value)), t))
        await self.LeaseRevoke(pb.LeaseRevokeRequest(ID=lease))

    async def elect(self, first: int, end: int, t: Tally) -> None:
        await self.lock(first, end, t, VALUES[first])


async def main_async() -> None:
    async with grpc.aio.insecure_channel(TARGET, OPTIONS) as channel:
        await serve_async(Asynchronous(channel))


if ENGINE == "asyncio":
    asyncio.run(main_async())
else:
    with grpc.insecure_channel(TARGET, OPTIONS) as blocking:
        serve(Blocking(blocking))
