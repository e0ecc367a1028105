"""scan() of both Python clients."""
from testlib import Member, free_port, test
from user_programs import python

FILL = '''
        def fill(store, count, value_bytes):
            keys = [b"k/%06d" % i for i in range(count)]
            step = min(100, 1000000 // value_bytes)
            for at in range(0, count, step):
                store.txn(then=[orlop.Put(key, bytes(value_bytes)) for key in keys[at:at + step]])
            store.put("l", "outside")
            return keys
'''


@test
def a_scan_yields_one_revision_while_its_loop_writes():
    python(FILL + '''
        def change(number):
            return orlop.Txn(then=[orlop.Delete(keys[-1 - number]), orlop.Put(f"k/new{number}", "v"), orlop.Put(keys[number + 1], "new")])

        async def scan_async(store):
            found = []
            async with store:
                async for pair in store.scan("k/"):
                    if len(found) % 500 == 0:
                        await store.execute(change(len(found) + 1))
                    found.append(pair)
                assert [pair async for pair in store.scan("none")] == []
            return found

        for shared in False, True:
            with orlop.Server(f"data-{shared}", shared=shared) as server, server.client(timeout=600) as store:
                keys = fill(store, 3000, 2000)
                before, scan = store.pairs("k/"), store.scan("k/")
                for number, pair in enumerate(scan):
                    if number % 500 == 0:
                        store.execute(change(number))
                    assert pair == before[number]
                assert number == len(before) - 1 and list(scan) == list(store.scan("none")) == []
                before = store.pairs("k/")
                assert asyncio.run(scan_async(server.async_client(timeout=600))) == before
    ''')


@test
def a_scan_takes_little_memory_and_may_be_left_early():
    python(FILL + '''
        import tracemalloc, urllib.request

        def open_streams():
            page = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(server.endpoint() + "/metrics").read().decode()
            rows = [line for line in page.splitlines() if 'grpc_method="RangeStream"' in line]
            return sum(float(row.split()[-1]) * (row.startswith("grpc_server_started") - row.startswith("grpc_server_handled"))
                       for row in rows)

        async def leave_async():
            async with server.async_client() as store:
                async for pair in store.scan("k/"):
                    if pair.key == keys[100]:
                        assert open_streams() == 1
                        break
                while open_streams():
                    await asyncio.sleep(0.01)

        with orlop.Server() as server, server.client() as store:
            keys = fill(store, 4000, 10000)
            tracemalloc.start()
            assert sum(len(pair.value) for pair in store.scan("k/")) == 40000000
            assert tracemalloc.get_traced_memory()[1] < 8000000
            tracemalloc.stop()

            gc.disable()
            for pair in orlop.Client(server.endpoint()).scan("k/"):
                if pair.key == keys[100]:
                    assert open_streams() == 1
                    break
            until(lambda: open_streams() == 0, "the dropped scan to end")
            with store.scan("k/") as scan:
                next(scan)
            fails("CANCELLED", next, scan)
            asyncio.run(leave_async())
    ''')


@test
def large_values_after_small_ones_come_in_bounded_pages():
    """A server sizes a page by the pairs before it. The C library's pages are read directly, with each option that a scan has."""
    member = Member().start()
    python(FILL + '''
        from orlop._c import borrow, lib
        from orlop._streams import _Stream

        def check(store):
            small = fill(store, 700, 1)
            large = [b"k/000350/%02d" % i for i in range(40)]
            for key in large:
                store.put(key, bytes(1000000))
            keys = sorted(small + large)
            for options, expected in (({}, keys), ({"LIMIT": -1}, keys), ({"LIMIT": 380}, keys[:380]), ({"MIN_MOD_REVISION": 1}, keys),
                                      ({"DESCENDING": 1}, keys[::-1]), ({"DESCENDING": 1, "LIMIT": 380}, keys[:-381:-1])):
                request = store._with(lib.orlop_get(store._client, borrow(b"k/")), PREFIX=1, **options)
                found, more = [], True
                with _Stream(store._client, request) as stream:
                    while more:
                        page = stream._next(None)
                        pairs, more = page.pairs(), lib.orlop_more(page._reply)
                        assert sum(len(pair.value) for pair in pairs) <= 16 << 20, options
                        found += [pair.key for pair in pairs]
                assert found == expected, options

        check(orlop.Client(sys.argv[1], timeout=600))
        with orlop.Server() as server, server.client(timeout=600) as embedded:
            check(embedded)
    ''', member.url)


@test
def a_scan_that_loses_its_stream_resumes_or_raises():
    python(FILL + '''
        url = f"http://127.0.0.1:{sys.argv[1]}"

        def start():
            return orlop.Server("data", [f"--listen-client-urls={url}", f"--advertise-client-urls={url}"])

        async def take(scan, count):
            return [(await scan.__anext__()).key for _ in range(count)]

        async def main():
            server = start()
            keys = fill(server.client(), 3000, 10000)
            store, async_store = orlop.Client(url), orlop.AsyncClient(url, timeout=600)
            for compacts in False, True:
                scan, async_scan = store.scan("k/"), async_store.scan("k/")
                assert [next(scan).key for _ in range(100)] == await take(async_scan, 100) == keys[:100]
                server.close()
                server = start()
                revision = server.client().put("k/later", "v")
                if not compacts:
                    assert [pair.key for pair in scan] == [pair.key async for pair in async_scan] == keys[100:]
                    continue
                server.client().compact(revision)
                assert "compacted" in fails("OUT_OF_RANGE", list, scan)
                fails("CANCELLED", list, scan)
                for _ in range(2):
                    try:
                        await take(async_scan, len(keys))
                    except orlop.Compacted:
                        continue
                    raise AssertionError("the scan has read a compacted revision")
            server.close()

        asyncio.run(main())
    ''', free_port())


@test
def a_scan_that_resumes_on_another_store_raises():
    python(FILL + '''
        url = f"http://127.0.0.1:{sys.argv[1]}"

        def start(directory, token, count, value_bytes):
            server = orlop.Server(directory, [f"--listen-client-urls={url}", f"--advertise-client-urls={url}",
                                              f"--initial-cluster-token={token}"])
            fill(server.client(), count, value_bytes)
            return server

        for token, count, later_puts in ("first", 1000, 30), ("first", 3100, 30), ("second", 3000, 30), ("first", 1, 0):
            with start(f"old-{count}", "first", 3000, 10000):
                scan = orlop.Client(url).scan("k/")
            with start(f"new-{count}", token, count, 1) as server:
                for _ in range(later_puts):
                    server.client().put("l", "a later revision")
                assert "restored or replaced" in fails("OUT_OF_RANGE", list, scan)
    ''', free_port())


@test
def scans_that_exceed_the_servers_memory_for_responses_all_complete():
    """The streams of one connection starve each other, and the server evicts those of other connections."""
    python(FILL + '''
        with orlop.Server("data", ["--log-level=error"], memory_budget=16 << 20, shared=True) as server, server.client() as store:
            keys = fill(store, 60, 300000)
            for clients in [store] * 5, [server.client() for _ in range(5)]:
                scans = [client.scan("k/") for client in clients]
                found = [[next(scan).key for _ in range(25)] for scan in scans]
                assert [first + [pair.key for pair in scan] for first, scan in zip(found, scans)] == [keys] * 5
    ''')


@test
def a_scan_goes_on_after_a_cancelled_read_and_times_out_on_a_frozen_server():
    member = Member().start()
    python(FILL + '''
        url, pid = sys.argv[1], int(sys.argv[2])

        async def main():
            keys = fill(orlop.Client(url), 300, 10000)
            scan, found = orlop.AsyncClient(url).scan("k/"), []
            while len(found) < len(keys):
                read = asyncio.ensure_future(scan.__anext__())
                await asyncio.sleep(0)
                read.cancel()
                await asyncio.wait([read])
                found.append((await scan.__anext__() if read.cancelled() else read.result()).key)
            assert found == keys

            os.kill(pid, signal.SIGSTOP)
            blocking = asyncio.to_thread(orlop.Client(url, timeout=0.1).scan, "k/")
            errors = await asyncio.gather(blocking, orlop.AsyncClient(url, timeout=0.1).scan("k/").__anext__(), return_exceptions=True)
            os.kill(pid, signal.SIGCONT)
            assert all(isinstance(error, (orlop.Timeout, orlop.Unavailable)) for error in errors), errors

        asyncio.run(main())
    ''', member.url, member.server.process.pid)


@test
def a_failed_async_scan_leaves_no_trace():
    python("""
        async def count(store, revision):
            try:
                return len([pair async for pair in store.scan("k", revision=revision)])
            except orlop.Compacted:
                return -1

        async def main():
            with orlop.Server() as server:
                async with server.async_client() as store:
                    old = await store.put("k", "a")
                    await store.compact(await store.put("k", "b"))
                    assert await count(store, old) == -1
                    gc.collect()
                    for _ in range(3):  # the loop closes the dropped generator in a task
                        await asyncio.sleep(0)
                    gc.collect()
        asyncio.run(main())
    """)
