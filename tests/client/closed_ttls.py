"""The TTLs of an embedded store run on while it is closed. tests/sim/ttl_sim.c has the races."""
import time
from pathlib import Path

from testlib import folder, preloaded, test
from testlib.disks import disk_with_a_switch
from user_programs import python

HOUR = 3600
# Shifts the uptime and the wall clock by the seconds in the environment, and reads the boot ID from another file.
MACHINE = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *t)
{
    const int result = syscall(SYS_clock_gettime, clock, t);

    if (clock == CLOCK_BOOTTIME || clock == CLOCK_REALTIME)
        t->tv_sec += atol(getenv(clock == CLOCK_BOOTTIME ? "UPTIME_SHIFT" : "WALL_SHIFT"));
    return result;
}

int open64(const char *path, int flags, ...)
{
    __builtin_va_list more;
    int mode;

    __builtin_va_start(more, flags);
    mode = __builtin_va_arg(more, int);
    __builtin_va_end(more);
    return openat(AT_FDCWD, strcmp(path, "/proc/sys/kernel/random/boot_id") == 0 ? getenv("BOOT_ID") : path, flags, mode);
}

int open(const char *path, int flags, ...) __attribute__((alias("open64")));
"""
TWO_MIB_FREE = """
#include <sys/statvfs.h>
#include <unistd.h>
int fstatvfs64(int fd, struct statvfs *out)
{
    const fsblkcnt_t free = access(SWITCH, F_OK) == 0 ? 512 : 1 << 23;

    *out = (struct statvfs){.f_bsize = 4096, .f_frsize = 4096, .f_blocks = 1 << 24, .f_bfree = free, .f_bavail = free};
    return 0;
}
"""
WRITER = """
    server = orlop.Server(sys.argv[1], shared=sys.argv[3] == "shared")
    store = server.client(timeout=120)
    store.put("hour", "v", ttl=3600)
    store.put("day", "v", lease=store.grant(86400, 7))
    server.close() if sys.argv[2] == "close" else os._exit(0)
"""
READER = """
    with orlop.Server(sys.argv[1], shared=sys.argv[3] == "shared") as server, server.client(timeout=120) as store:
        closed = int(sys.argv[2])
        assert (store.get("hour") is None) == (closed > 3600)
        assert abs(store.time_to_live(7).ttl - (86400 - closed)) < 400, store.time_to_live(7).ttl
"""


def machine(library: dict[str, str], boot: int, uptime: int, wall: float) -> dict[str, str]:
    """The environment of a program that starts with this uptime and this Unix time."""
    boot_id = Path(folder(), "boot_id")
    boot_id.write_text(f"{boot:036}\n")
    return {**library, "BOOT_ID": str(boot_id), "UPTIME_SHIFT": str(uptime - int(time.clock_gettime(time.CLOCK_BOOTTIME))),
            "WALL_SHIFT": str(int(wall - time.time()))}


@test
def the_closed_time_counts_within_a_boot_and_across_boots() -> None:
    library, date = preloaded(MACHINE), 1_900_000_000
    rows = [  # how the first run ends; its wall clock; the boot, uptime and wall clock of the second; the time that counts
        ("close", "private", date, (1, 100 + 2 * HOUR, date + 20 * HOUR), 2 * HOUR),
        ("exit", "private", date, (1, 100 + 20 * HOUR, date + 2 * HOUR), 2 * HOUR),  # the smaller progress counts
        ("exit", "shared", date, (2, 100, date + 2 * HOUR), 2 * HOUR),
        ("close", "private", 5000, (2, 1000, date), 0),  # with a wall clock, the uptime may be another machine's
        ("close", "private", date, (2, 2 * HOUR, 5000), 2 * HOUR),  # a computer without a battery
        ("close", "private", date, (2, 1000 * HOUR, date + 1000), 1000),  # the data has moved to another machine
    ]
    for end, kind, wall, second, closed in rows:
        data = f"{folder()}/data"
        python(WRITER, data, end, kind, env=machine(library, 1, 100, wall))
        python(READER, data, closed, kind, env=machine(library, *second))


@test
def thousands_of_expired_keys_are_gone_at_the_first_read() -> None:
    library, data = preloaded(MACHINE), f"{folder()}/data"
    python('''
        async def fill(server):
            store = server.async_client(timeout=120)
            for first in range(0, 2500, 500):
                await asyncio.gather(*(store.put(f"k/{i}", "v", ttl=3600) for i in range(first, first + 500)))
        with orlop.Server(sys.argv[1]) as server:
            asyncio.run(fill(server))
    ''', data, env=machine(library, 1, 100, time.time()))
    python('''
        with orlop.Server(sys.argv[1]) as server:
            assert server.client(timeout=120).count("k/") == 0
    ''', data, env=machine(library, 1, 2 * HOUR, time.time() + 2 * HOUR))


@test
def a_store_with_expired_keys_opens_on_a_full_disk() -> None:
    switch, env = disk_with_a_switch(TWO_MIB_FREE)
    python('''
        with orlop.Server("data") as server, server.client(timeout=120) as store:
            store.put("kept", "v")
            store.put("token", "v", ttl=2)
            ends = time.monotonic() + 2
        until(lambda: time.monotonic() > ends, "the TTL to pass")
        open(sys.argv[1], "w").close()
        with orlop.Server("data", ["--log-level=fatal"]) as server, server.client(timeout=120) as store:
            assert (store.get("token"), store.get("kept")) == (None, b"v")
            fails("RESOURCE_EXHAUSTED", store.put, "new", "v")
    ''', switch, env=env)


@test
def a_key_whose_put_came_late_keeps_its_ttl_after_an_exit() -> None:
    data = f"{folder()}/data"
    python('''
        store = orlop.Server(sys.argv[1]).client(timeout=120)
        lease = store.grant(600, 0x6f7274 << 40)
        until(lambda: store.time_to_live(lease).ttl < 597, "time to pass")
        with open(f"{sys.argv[1]}.put", "w") as file:
            print(time.monotonic(), file=file)
        store.put("k", "v", lease)
        os._exit(0)
    ''', data)
    python('''
        with orlop.Server(sys.argv[1]) as server, open(f"{sys.argv[1]}.put") as file:
            assert server.client(timeout=120).time_to_live(0x6f7274 << 40).ttl + 1.3 > 600 - (time.monotonic() - float(file.read()))
    ''', data)


@test
def only_a_lone_store_keeps_a_puts_ttl_below_the_minimum() -> None:
    python("""
        def granted_ttls(*flags):
            with orlop.Server(flags=["--log-level=fatal", *flags]) as server, server.client(timeout=120) as store:
                def of_a_put():
                    store.put("k", "v", ttl=1)
                    pair = store.pair("k")
                    return pair and getattr(store.time_to_live(pair.lease), "granted_ttl", 0)
                return until(of_a_put, "a key that has not expired yet"), store.time_to_live(store.grant(1)).granted_ttl

        assert granted_ttls() == (1, 2)
        assert granted_ttls("--election-timeout=5000") == (1, 8)
        assert granted_ttls("--listen-client-urls=http://127.0.0.1:0", "--advertise-client-urls=http://127.0.0.1:0") == (2, 2)
    """)
