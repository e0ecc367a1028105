"""Writes of an embedded store that are large, take long, or end without a result."""
from testlib import test
from testlib.disks import FULL_DISK, HANGING_WAL, disk_with_a_switch
from user_programs import python

# A commit that gets a twentieth of a CPU for as long as the switch is on. The empty write of background maintenance is no commit.
SLOW_COMMIT = """
#include <dlfcn.h>
#include <time.h>
#include <unistd.h>

static long cpu_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

void rocksdb_write(void *db, void *options, void *batch, char **error)
{
    void *library = dlopen("liborlop-server.so.0", RTLD_LAZY | RTLD_NOLOAD);
    const __typeof__(&rocksdb_write) real = dlsym(library, "rocksdb_write");
    int (*count)(void *batch) = dlsym(library, "rocksdb_writebatch_count");

    while (count(batch) > 0 && access(SWITCH, F_OK) == 0) {
        for (const long end = cpu_ms() + 5; cpu_ms() < end;)
            continue;
        usleep(95 * 1000);
    }
    real(db, options, batch, error);
}
"""


@test
def only_the_clients_timeout_ends_a_write_that_is_being_applied_or_waits_behind_one():
    switch, env = disk_with_a_switch(SLOW_COMMIT)
    python('''
        from concurrent.futures import ThreadPoolExecutor, wait

        def load(store, prefix):
            return len(store.txn(then=[orlop.Put(f"{prefix}{i}", "v") for i in range(3000)]).results)

        def put_and_read(store):
            fails("DEADLINE_EXCEEDED", store._call, store._with(store._build(orlop.Put("late", "v")._as_request), TIMEOUT_MS=5000))
            return store.get("late")

        with orlop.Server("private") as private, orlop.Server("shared", shared=True) as shared, ThreadPoolExecutor(8) as pool:
            stores = [server.client(timeout=600) for server in (private, shared)]
            for store in stores:
                store.put("first", "v")
            open(sys.argv[1], "w").close()
            calls = [pool.submit(*call) for store in stores for call in (
                (load, store, "a"), (load, store, "b"), (store.put, "small", "v"), (put_and_read, store))]
            ended, _ = wait(calls, timeout=12)  # the server's own limits are 7 and 10 seconds
            os.unlink(sys.argv[1])
            assert not ended, [call.result() for call in ended]
            results = [call.result() for call in calls]
            assert results[0::4] == results[1::4] == [3000, 3000] and results[3::4] == [b"v", b"v"], results
    ''', switch, env=env)


@test
def leases_and_locks_that_are_renewed_outlive_a_long_write():
    switch, env = disk_with_a_switch(SLOW_COMMIT)
    python('''
        from concurrent.futures import ThreadPoolExecutor

        with (orlop.Server("data") as server, server.client(timeout=600) as store, ThreadPoolExecutor() as pool,
              orlop.Server("shared", shared=True) as other, other.client(timeout=600) as shared):
            with store.acquire("lock", ttl=6), shared.acquire("lock", ttl=6):  # each raises at its end if it was lost
                store.put("key", "v", ttl=6)
                lease = store.pair("key").lease
                time.sleep(0.5)  # for a checkpoint of the leases
                open(sys.argv[1], "w").close()
                write, shared_write = (pool.submit(s.txn, then=[orlop.Put(f"k{i}", "v") for i in range(3000)]) for s in (store, shared))
                time.sleep(0.2)
                renewal = pool.submit(store.renew, lease)
                time.sleep(7)
                os.unlink(sys.argv[1])
                assert write.result().succeeded and shared_write.result().succeeded and 0 < renewal.result() <= 6
                store.put("last", "v")
                assert store.get("key") == b"v" and store.count("lock/") == 1
    ''', switch, env=env)


@test
def a_read_waits_for_a_write_of_its_client_that_has_no_result():
    switch, env = disk_with_a_switch(HANGING_WAL)
    python('''
        class Interrupted(Exception):
            pass

        def interrupt(*_):
            raise Interrupted

        def time_out(store):
            assert answer(store.put, "order/1", "paid") is None

        def cancel(store):
            signal.signal(signal.SIGALRM, interrupt)
            signal.setitimer(signal.ITIMER_REAL, 0.5)
            try:
                time_out(store)
                signal.pause()
            except Interrupted:
                pass

        def answer(call, *arguments):
            try:
                return bool(call(*arguments))
            except (orlop.Timeout, orlop.Unavailable):
                return None

        for shared, end in itertools.product((False, True), (time_out, cancel)):
            with orlop.Server(f"{shared}-{end.__name__}", shared=shared) as server:
                store, other = server.client(timeout=1), server.client(timeout=600)
                other.put("first", "v")
                answer(store.count, "\\0")
                open(sys.argv[1], "w").close()
                end(store)
                answers = answer(store.get, "order/1"), answer(store.pairs, "order/")
                assert other.get("order/1") is None and not store.range("order/1", serializable=True).pairs
                os.unlink(sys.argv[1])
                other.put("last", "v")
                assert set(answers) <= {None, bool(other.get("order/1"))}, (shared, end, answers)

                until(lambda: answer(store.get, "first"), "a read that settles the write")
                open(sys.argv[1], "w").close()
                time_out(server.client(timeout=0.2))
                assert store.get("first") == b"v"
                os.unlink(sys.argv[1])
    ''', switch, env=env)


@test
def a_read_that_directly_follows_a_cancelled_write_waits_for_it():
    switch, env = disk_with_a_switch(HANGING_WAL)
    python('''
        from orlop._c import lib, open_stream

        with orlop.Server("data") as server, server.client() as store:
            store.put("first", "v")
            for key in map(str, range(10)):
                open(sys.argv[1], "w").close()
                write, request = open_stream(store._build(orlop.Put(key, "v")._as_request)), store._build(orlop.Get(key)._as_request)
                time.sleep(0.02)
                lib.orlop_cancel(write)
                read = open_stream(request)
                time.sleep(0.02)
                os.unlink(sys.argv[1])
                seen = orlop._reply._Reply(lib.orlop_read(read, -1)).read(orlop._objects.VALUE)
                store.put("last", "v")
                assert seen == store.get(key), key
    ''', switch, env=env)


@test
def a_read_on_a_full_disk_does_not_wait_for_a_write_without_a_result():
    switch, env = disk_with_a_switch(FULL_DISK)
    python('''
        from orlop._c import lib, open_stream

        def is_full():
            try:
                other._call(other._with(other._build(orlop.Put("probe", "v")._as_request), TIMEOUT_MS=200))
            except orlop.Error as error:
                return isinstance(error, orlop.DiskFull)

        for shared in False, True:
            with orlop.Server(f"data-{shared}", ["--log-level=fatal"], shared=shared) as server:
                store, other = server.client(), server.client()
                store.put("first", "v")
                open(sys.argv[1], "w").close()
                write = open_stream(store._build(orlop.Put("order/1", "paid")._as_request))
                until(is_full, "the member to notice the full disk")
                lib.orlop_cancel(write)
                assert store.get("order/1") is None and store.get("first") == b"v"
                os.unlink(sys.argv[1])
    ''', switch, env=env)


@test
def a_refusal_names_the_limit_that_the_write_has_met():
    python('''
        def reason(operations, *flags):
            with orlop.Server("data", flags, memory_budget=16 << 20) as server, server.client() as store:
                try:
                    store.txn(then=operations)
                except orlop.Error as error:
                    return error.reason or str(error)

        small = [orlop.Put(f"k{i}", "v") for i in range(20000)]
        nested = [orlop.Txn(then=small[at:at + 100]) for at in range(0, len(small), 100)]
        large = [orlop.Put(f"k{i}", bytes(1000000)) for i in range(3)]
        assert reason(small) == reason(nested, "--max-txn-ops=300") == "WRITE_TOO_LARGE"
        assert reason(small, "--max-txn-ops=19999") == reason(nested, "--max-txn-ops=299") == "TOO_MANY_OPERATIONS"
        assert reason(small, "--max-request-bytes=100000") == reason(large[:2]) == "REQUEST_TOO_LARGE"
        assert reason(large, "--max-request-bytes=10000000") == "WRITE_TOO_LARGE"
        assert reason(large[:2], "--max-request-bytes=10000000") is None
    ''')


@test
def the_advice_for_a_request_beyond_the_budget_fits_that_request():
    python('''
        def advice(call, *arguments, **options):
            try:
                call(*arguments, **options)
            except orlop.Error as error:
                assert error.reason == "WRITE_TOO_LARGE", error
                return str(error).partition("; ")[2]

        with orlop.Server("data", ["--max-request-bytes=10000000"], memory_budget=16 << 20) as server, server.client() as store:
            for operation in orlop.Get, orlop.Delete, lambda key: orlop.Put(key, "v"):
                assert advice(store.txn, then=[operation(f"k{i}") for i in range(8000)]).startswith("split it")
                for at in 0, 2400:
                    assert advice(store.txn, then=[operation(f"k{at + i}") for i in range(2400)]) is None
            assert advice(store.put, "k", bytes(2500000)).startswith("send less data")
            assert "--in-parts" in advice(store.delete, "k", prefix=True)
            assert store.delete("k", prefix=True, in_parts=True) == 4800 and store.count("k") == 0
    ''')
