"""add(), and the conditional writes with a TTL."""
from testlib import ETCD, ORLOP, Member, test
from testlib.disks import HANGING_WAL, disk_with_a_switch
from user_programs import python

WRITES = '''
    from orlop import Compare, Put, Txn
    from orlop._c import lib

    def check(store):
        ttl = lambda key: (lease := store.pair(key).lease) and store.time_to_live(lease).granted_ttl
        assert store.create("order", "a", ttl=600) and not store.create("order", "b", ttl=700) and ttl("order") == 600
        assert store.replace("order", "a", "b", keep_ttl=True) and ttl("order") == 600

        nested = Txn([Compare("order", "value", "==", "a")], [Put("no", "", ttl=601)], [Put("c", "", ttl=602)])
        store.txn(then=[Put("a", "", ttl=603), Put("b", "", ttl=603), Put("d", ""), nested], otherwise=[Put("no", "", ttl=604)])
        assert list(map(ttl, "abcd")) == [603, 603, 602, 0] and store.pair("a").lease != store.pair("b").lease
        fails("INVALID_ARGUMENT", store.txn, then=[Put("twice", "", ttl=605), Put("twice", "", ttl=606)])
        leases = lambda: {pair.lease for pair in store._call(lib.orlop_leases(store._client)).pairs()}
        until(lambda: leases() == {store.pair(key).lease for key in ("order", "a", "b", "c")}, "the unused leases to be revoked")
        assert store.replace("order", "b", "c", ttl=800) and ttl("order") == 800
        assert store.replace("order", "c", "d") and ttl("order") == 0

        assert [store.add("n", 5, 600), store.add("n", ttl=700), store.add("n", -7), store.add("plain")] == [5, 6, -1, 1]
        assert (store.get("n"), ttl("n"), ttl("plain")) == (b"-1", 600, 0)
        before = store.revision()
        fails("OUT_OF_RANGE", store.add, "n", -(1 << 63))
        fails("FAILED_PRECONDITION", store.add, "order")
        assert store.revision() == before
        store.revoke(store.pair("n").lease)
        assert store.add("n", ttl=700) == 1 and ttl("n") == 700
        store.put("n", "0\\n")
        assert [store.add("n"), ttl("n"), store.add("n", ttl=800), store.add("n", ttl=900), ttl("n")] == [1, 0, 2, 3, 800]
'''


@test
def conditional_writes_and_counters_take_a_ttl() -> None:
    python(WRITES + '''
    with orlop.Server() as server:
        check(server.client())
    check(orlop.Client(sys.argv[1]))
    ''', Member(program=ORLOP).start().url)


@test
def conditional_writes_and_counters_take_a_ttl_on_etcd() -> None:
    python(WRITES + "    check(orlop.Client(sys.argv[1]))", Member(program=ETCD).start().url)


@test
def concurrent_adds_each_get_their_own_sum() -> None:
    python('''
    from concurrent.futures import ThreadPoolExecutor
    with orlop.Server() as server, ThreadPoolExecutor(16) as pool:
        clients = [server.client(), server.client(), orlop.Client(server.endpoint()), orlop.Client(server.endpoint())]
        sums = pool.map(lambda client: [client.add("n", 1, 600) for _ in range(25)], clients * 4)
        assert sorted(itertools.chain(*sums)) == list(range(1, 401))

        async def main():
            async with server.async_client() as store:
                assert sorted(await asyncio.gather(*(store.add("tasks", 2) for _ in range(200)))) == list(range(2, 401, 2))
                assert await asyncio.gather(*(store.add(f"each/{i}") for i in range(200))) == [1] * 200
        asyncio.run(main())
    ''')


@test
def the_adds_that_wait_for_a_write_share_the_next() -> None:
    """The disk holds the first write. Otherwise a store may apply each add before the event loop has made the next."""
    switch, env = disk_with_a_switch(HANGING_WAL)
    python('''
    async def main(server):
        async with server.async_client() as store:
            await store.put("n", "0")
            open(sys.argv[1], "w").close()
            adds = [asyncio.create_task(store.add("n")) for _ in range(200)]
            await asyncio.sleep(0)
            os.remove(sys.argv[1])
            assert await asyncio.gather(*adds) == list(range(1, 201)) and (await store.pair("n")).version <= 3

    with orlop.Server("data") as server:
        asyncio.run(main(server))
    ''', switch, env=env)


@test
def a_cancelled_add_does_not_hold_up_those_behind_it() -> None:
    python('''
    async def main(server):
        async with server.async_client() as store:
            for i in range(20):
                first, *others = [asyncio.create_task(store.add(f"n{i}")) for _ in range(4)]
                await asyncio.sleep(0)
                first.cancel()  # it may still be applied
                assert await asyncio.wait_for(asyncio.gather(*others), 30) in ([1, 2, 3], [2, 3, 4])

    with orlop.Server() as server:
        asyncio.run(main(server))
    ''')
