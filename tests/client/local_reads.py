"""Reads of an embedded store on the caller's thread."""
from testlib import test
from testlib.disks import disk_with_a_switch
from user_programs import python

# Reads of table files hang. On the main thread, which must make none meanwhile, one ends the program.
HANGING_TABLES = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void hang(int fd)
{
    char link[32], path[4096] = "";

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    while (access(SWITCH, F_OK) == 0 && readlink(link, path, sizeof path - 1) > 0 && strstr(path, ".sst") != NULL) {
        if (gettid() == getpid()) {
            fputs("the main thread waits for the disk\\n", stderr);
            _exit(1);
        }
        usleep(10 * 1000);
    }
}

ssize_t pread(int fd, void *out, size_t len, off_t at)
{
    hang(fd);
    return ((__typeof__(&pread))dlsym(RTLD_NEXT, "pread"))(fd, out, len, at);
}

ssize_t pread64(int fd, void *out, size_t len, off64_t at)
{
    hang(fd);
    return ((__typeof__(&pread64))dlsym(RTLD_NEXT, "pread64"))(fd, out, len, at);
}
"""

# A store whose keys are all in files. Large values are read in another way than small ones.
FILLED = '''
        import contextlib, select, urllib.request
        from orlop._c import lib

        KEYS, SMALL, LARGE = [b"k/%05d" % i for i in range(10000)], b"s" * 200, b"l" * 5000
        with orlop.Server("data") as server, server.client() as store:
            for half in KEYS[:5000], KEYS[5000:]:
                store.txn(then=[orlop.Put(key, SMALL) for key in half])
            store.txn(then=[orlop.Put(f"large/{i}", LARGE) for i in range(100)])
            store.put("counter", "5")

        @contextlib.contextmanager
        def hung_disk():
            open(sys.argv[1], "w").close()
            try:
                yield
            finally:
                os.unlink(sys.argv[1])

        def calls(method):
            """That have reached the member's loop."""
            page = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(server.endpoint() + "/metrics").read().decode()
            return sum(float(row.split()[-1]) for row in page.splitlines()
                       if row.startswith("grpc_server_started") and f'grpc_method="{method}"' in row)
'''


def on_a_disk_that_can_hang(source):
    switch, env = disk_with_a_switch(HANGING_TABLES)
    python(FILLED + source, switch, env=env)


@test
def an_event_loop_reads_only_memory_while_the_disk_hangs():
    on_a_disk_that_can_hang('''
        def at_once(coroutine):
            try:
                coroutine.send(None)
            except StopIteration as end:
                return end.value
            raise AssertionError("it waits")

        async def count(scan):
            return len([pair async for pair in scan])

        async def main(store):
            await store.put("new", "v")
            assert await store.get(KEYS[0]) == SMALL and await store.add("new-counter") == 1
            assert len(await store.range("large/", prefix=True, keys_only=True)) == 100  # which leaves the values on the disk
            with hung_disk():
                assert at_once(store.get("new")) == b"v" and at_once(store.pair(KEYS[0])).value == SMALL
                assert at_once(store.get(KEYS[1])) == SMALL and at_once(store.get(KEYS[0] + b"-")) is None
                assert len(await store.pairs("k/0000")) == 10
                reads = asyncio.gather(store.get(KEYS[5000]), store.get("large/50"), store.pairs("k/07"), store.count("k/033"),
                                       count(store.scan("k/")), store.add("counter"), store.get(KEYS[9000], revision=3))
                assert not (await asyncio.wait([reads], timeout=0.1))[0]
                assert at_once(store.get("new")) == b"v"
            small, large, pairs, *others = await reads
            assert (small, large, len(pairs), others) == (SMALL, LARGE, 1000, [100, len(KEYS), 6, SMALL])

        with orlop.Server("data") as server:
            asyncio.run(main(server.async_client()))
    ''')


@test
def async_gets_from_memory_let_other_tasks_run_and_follow_the_clients_state():
    python('''
        async def main(store):
            await store.put("k", "0")
            writer = asyncio.create_task(store.put("k", "1"))
            while await store.get("k") != b"1":
                pass
            await writer
            assert await asyncio.to_thread(fails, "FAILED_PRECONDITION", asyncio.run, store.get("k"))
            store.close()
            try:
                await store.get("k")
                raise AssertionError("a closed client has read")
            except orlop.Error as error:
                assert error.code == orlop.Code.CANCELLED

        with orlop.Server() as server:
            asyncio.run(main(server.async_client()))
    ''')


@test
def an_add_reads_on_the_callers_thread_and_still_shares_its_write():
    python(FILLED + '''
        async def add_together():
            async with server.async_client() as store:
                return await asyncio.gather(*(store.add("counter") for _ in range(20)))

        with orlop.Server("data") as server, server.client() as store:
            assert store.add("counter") == 6
            reads, swaps = calls("Range"), calls("Txn")
            assert [store.add("counter") for _ in range(3)] == [7, 8, 9]
            assert asyncio.run(add_together()) == list(range(10, 30))
            assert (calls("Range") - reads, calls("Txn") - swaps) == (0, 4), (calls("Range") - reads, calls("Txn") - swaps)
    ''')


@test
def a_scan_stays_on_its_thread_and_outlives_a_compaction():
    python(FILLED + '''
        from concurrent.futures import ThreadPoolExecutor

        with orlop.Server("new", memory_budget=1 << 30) as server, server.client() as store, ThreadPoolExecutor(3) as pool:
            for half in KEYS[:5000], KEYS[5000:]:  # they stay in memory
                store.txn(then=[orlop.Put(key, SMALL) for key in half])
            for limit in 1, 799, 800, 5000, len(KEYS), len(KEYS) + 1:
                assert [pair.key for pair in store.scan("k/", limit=limit)] == KEYS[:limit], limit
            shared = store.scan("k/")
            assert sorted(pair.key for part in pool.map(list, [shared] * 3) for pair in part) == KEYS
            assert calls("RangeStream") == 0

        with orlop.Server("data") as server, server.client() as store:
            server.wait()
            assert [pair.key for pair in store.scan("k/")] == KEYS  # from files

            scans, unfinished = [store.scan("k/"), server.client(timeout=600).scan("k/")], store.scan("k/")
            store.delete(KEYS[1000], end=KEYS[9000])
            sparse = store.scan("k/")
            store.delete("k/", prefix=True)
            store.compact(store.put(KEYS[-1], "new"), physical=True)
            for scan in scans:
                assert [pair[:2] for pair in scan] == [(key, SMALL) for key in KEYS]
            assert [pair.key for pair in sparse] == KEYS[:1000] + KEYS[9000:]
            assert calls("RangeStream") == 0
        fails("CANCELLED", list, unfinished)
    ''')


@test
def a_scans_reader_may_wait_on_its_descriptor_and_poll_while_the_disk_hangs():
    on_a_disk_that_can_hang('''
        def wait(fd):
            assert select.select([fd], [], [], 120)[0], "nothing wakes the reader"
            os.read(fd, 8)

        def take(scan, keys):
            page = scan._next(0)
            keys += [pair.key for pair in page.pairs()] if page else []
            return page

        with orlop.Server("data") as server, server.client() as store:
            store.pairs("k/00"), store.pairs("k/01"), store.pairs("k/02")
            scan, keys = store.scan("k/"), []
            while len(keys) < 500 or scan._unread.replies or scan._unread.items.__length_hint__():  # its first page
                keys.append(next(scan).key)
            fd = lib.orlop_stream_fd(scan._stream)
            with hung_disk():
                while wait(fd) or take(scan, keys):
                    pass
                assert 2000 < len(keys) < 4000, len(keys)
            while len(keys) < len(KEYS):
                if not take(scan, keys):
                    wait(fd)
            assert keys == KEYS
    ''')


@test
def a_scan_with_a_timeout_ends_while_the_disk_hangs():
    on_a_disk_that_can_hang('''
        with orlop.Server("data") as server:
            server.wait()
            scan = server.client(timeout=0.2).scan("k/")
            with hung_disk():
                fails("DEADLINE_EXCEEDED", list, scan)
    ''')


@test
def a_wait_for_a_page_keeps_its_limit_while_the_disk_hangs():
    on_a_disk_that_can_hang('''
        with orlop.Server("data") as server, server.client() as store:
            server.wait()
            scan = store.scan("k/")
            with hung_disk():
                while page := lib.orlop_next(scan._stream, 200):  # as Go waits
                    lib.orlop_reply_free(page)
            assert list(scan)[-1].key == KEYS[-1]
    ''')
