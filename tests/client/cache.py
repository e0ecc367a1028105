"""An embedded store as a cache: keys with a TTL, and the leases behind them."""
from pathlib import Path

from testlib import ROOT, finish, folder, preloaded, test
from user_programs import python, spawn_python

LEASES = '''
        from orlop._c import lib
        def leases(store):
            return len(store._call(lib.orlop_leases(store._client)).pairs())
'''
# The kernel's clock is not shifted, so a wait until a shifted time would last for days.
UNSHIFTED_WAITS = """
#include <dlfcn.h>
#include <pthread.h>
int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until)
{
    const __typeof__(&pthread_cond_timedwait) real = dlsym(RTLD_NEXT, "pthread_cond_timedwait");

    return real(cond, mutex, &(struct timespec){until->tv_sec - offsets->wall_ns / NS_PER_SECOND, until->tv_nsec});
}
"""


@test
def leases_stay_in_proportion_to_the_keys_that_have_a_ttl():
    python(LEASES + '''
        async def rewrite(store):
            for _ in range(4):
                await asyncio.gather(*(store.put(f"k{i % 10}", "v", ttl=86400) for i in range(250)))

        for shared in False, True:
            with orlop.Server(f"data-{shared}", shared=shared) as server, server.client() as store:
                plain = store.grant(86400)
                store.put("k0", "v", plain)
                asyncio.run(rewrite(server.async_client()))
                until(lambda: leases(store) == 11, "the leases of overwritten keys to go")
                pairs = store.pairs("k")
                assert len({pair.lease for pair in pairs}) == 10 and all(store.renew(pair.lease) == 86400 for pair in pairs)

                store.put("copy", "v", pairs[0].lease)
                store.put("k1", "without a TTL")
                store.txn(then=[orlop.Delete("k0"), orlop.Delete("k5", end="l")])
                until(lambda: leases(store) == 5, "the leases of deleted keys to go")
                assert store.get("copy") == b"v" and store.time_to_live(plain)
                assert "not found" in fails("NOT_FOUND", store.revoke, pairs[1].lease)
    ''')


@test
def replace_removes_a_ttl_and_a_ttl_of_the_wrong_type_is_named():
    python('''
        with orlop.Server() as server, server.client() as store:
            store.put("k", "old", ttl=600)
            assert store.replace("k", "old", "new") and store.pair("k").lease == 0
            calls = lambda ttl: store.put("k", "v", ttl=ttl), store.grant, store.session, lambda ttl: store.acquire("l", ttl)
            for call, ttl in itertools.product(calls, ("5", 1.5)):
                try:
                    call(ttl)
                except TypeError as error:
                    assert str(error) == f"ttl must be an integer, not {type(ttl).__name__}", error
                else:
                    raise AssertionError(f"{ttl!r} was accepted")
    ''')


@test
def short_runs_leave_no_leases_behind():
    python(LEASES + '''
        for run in range(12):
            with orlop.Server("data") as server, server.client() as store:
                for i in range(20):
                    store.put("k", "v", ttl=86400)
                    fails("INVALID_ARGUMENT", store.put, "", "refused", ttl=86400)
                assert leases(store) < 150, (run, leases(store))
        with orlop.Server("data") as server, server.client() as store:
            until(lambda: leases(store) == 1, "the unused leases to go")
            assert store.get("k") == b"v"
    ''')


@test
def a_put_with_a_ttl_takes_another_lease_if_its_own_is_taken():
    python('''
        with orlop.Server() as server, server.client() as store, server.client() as other:
            async_store = server.async_client()
            loop = asyncio.new_event_loop()
            for client, wait in (store, lambda result: result), (async_store, loop.run_until_complete):
                wait(client.put("first", "v", ttl=600))
                taken = other.grant(5000, other.pair("first").lease + 1)
                wait(client.put("second", "v", ttl=600))
                assert (lease := other.pair("second").lease) != taken and other.time_to_live(lease).granted_ttl == 600
            async_store.close()
            loop.close()
    ''')


@test
def a_cache_levels_off_over_a_week():
    """Every clock of the program jumps by an hour after each hour's requests."""
    offset = Path(folder(), "offset")
    offset.write_bytes(bytes(16))
    clock = "#define _GNU_SOURCE\n#define ELAPSES 1\n" + Path(ROOT, "tests/lib/c/shifted_clock.c").read_text() + UNSHIFTED_WAITS
    week = spawn_python(LEASES + '''
        import random, select, subprocess
        from pathlib import Path

        OPEN = "orlop.Server('data', ['--log-level=fatal', '--quota-backend-bytes=8388608'], memory_budget=64 << 20)"
        HOUR, DAY, SESSIONS = 3600, 86400, 400
        expiries = {}

        def serve_an_hour(store, hour):
            for request in range(300):
                key, roll = f"sessions/{random.randrange(SESSIONS)}", random.random()
                if roll < 0.8:
                    store.put(key, os.urandom(4000), ttl=DAY)
                    expiries[key] = hour + 24
                elif roll < 0.9:
                    store.delete(key)
                    expiries.pop(key, None)
                elif roll < 0.98:
                    store.put(f"tokens/{hour}/{request}", "v", ttl=random.choice((600, DAY)))
                else:
                    with store.acquire(f"locks/{request}", ttl=600) as lock:
                        store.txn([lock.guard], [orlop.Put("last", str(hour))])

        def jump_to(store, hour):
            with open(sys.argv[1], "r+b") as offset:
                offset.write((hour * HOUR * 10**9).to_bytes(8, "little"))
            for _ in range(6000):  # time.sleep() would wait for a shifted time
                if store.count(f"tokens/{hour - 26}/") == 0 and leases(store) <= store.count(""):
                    return
                select.select([], [], [], 0.02)
            raise AssertionError(f"hour {hour}: {leases(store)} leases, {store.count('')} keys")

        def measure(store):
            files = [path for path in Path("data").rglob("*") if path.is_file()]
            disk = int(subprocess.run(["du", "-sk", "data"], capture_output=True).stdout.split()[0])
            memory = int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")
            return {"memory, MiB": memory >> 20, "leases": leases(store), "files": len(files), "disk, MiB": disk >> 10,
                    "descriptors": len(os.listdir("/proc/self/fd"))}

        def crash():
            source = f"import orlop, os; store = {OPEN}.client(); [store.put('crash', 'v', ttl={DAY}) for _ in range(50)]; os._exit(0)"
            subprocess.run([sys.executable, "-c", source], check=True)

        random.seed(1)
        days = []
        for day in range(7):
            with eval(OPEN) as server, server.client(timeout=600) as store:
                samples = []
                for hour in range(24 * day, 24 * day + 24):
                    serve_an_hour(store, hour)
                    samples.append(measure(store))
                    jump_to(store, hour + 1)
                    kept = {pair.key.decode() for pair in store.scan("sessions/")}
                    assert kept >= {key for key, end in expiries.items() if end > hour + 2}, f"a session has expired early in hour {hour}"
                assert not store.alarms()
                days.append({name: max(sample[name] for sample in samples) for name in samples[0]})
            if day % 2:
                crash()
        for name, slack in {"memory, MiB": 8, "leases": 100, "files": 15, "disk, MiB": 20, "descriptors": 15}.items():
            assert max(day[name] for day in days[4:]) <= max(day[name] for day in days[:4]) + slack, (name, days)
    ''', offset, env=preloaded(clock, OFFSET_FILE=str(offset)))
    finish(week, seconds=1800)
