"""An embedded store in a program that runs for only a moment each time."""
import os

from closed_ttls import MACHINE, machine
from testlib import folder, preloaded, skip, test
from testlib.loop_host import tmpfs
from user_programs import python

RUNS = """
    import random, traceback
    first = int(sys.argv[2])
    random.seed(first)

    def job(number, kill_after):
        server = orlop.Server(sys.argv[1] + "/data", ["--log-level=fatal"])
        store = server.client(timeout=120)
        assert number == 0 or store.get("run") == b"%d" % (number - 1)
        for key in "ab":
            store.put(key, os.urandom(400_000))
        store.put("run", str(number))
        if kill_after is not None:
            signal.setitimer(signal.ITIMER_REAL, kill_after)  # its default action ends the process at once
        server.close()
        if kill_after is not None:
            signal.pause()

    for number in range(first, first + 100):
        kill_after = random.choice([1e-6, random.uniform(0.001, 0.02)]) if number % 3 == 2 else None
        if os.fork() == 0:
            try:
                job(number, kill_after)
            except BaseException:
                traceback.print_exc()
                os._exit(1)
            os._exit(0)
        status = os.waitstatus_to_exitcode(os.wait()[1])
        assert status == (0 if kill_after is None else -signal.SIGALRM), f"run {number} has ended with {status}"
"""


@test
def a_thousand_short_runs_do_not_fill_their_volume() -> None:
    """Together they write five times the volume. Every third run is killed, some of those while they close the store."""
    if os.geteuid() != 0:
        skip("not allowed to mount a small volume")
    volume = tmpfs("size=160m")
    for first in range(0, 1000, 100):
        python(RUNS, volume, first)


DAILY_JOB = """
    with orlop.Server(sys.argv[1], ["--log-level=fatal", "--auto-compaction-retention=36h"]) as server, server.client(timeout=120) as store:
        def is_kept(revision):
            try:
                return store.get("run", revision) is not None
            except orlop.Compacted:
                return False

        revision, oldest = store.put("run", "v"), int(sys.argv[2])
        until(lambda: oldest == 2 or not is_kept(oldest - 1), "the compaction")
        time.sleep(0.3)  # for one that must not come
        assert all(map(is_kept, range(oldest, revision + 1))), f"history that the retention covers is gone at revision {revision}"
"""


def run_daily_job(*runs: tuple[int, int]) -> None:
    """Each run has its day, and the oldest revision that it can read. It writes one revision, from 2 on."""
    library, date, data = preloaded(MACHINE), 1_900_000_000, f"{folder()}/data"
    for boot, (day, oldest) in enumerate(runs):
        python(DAILY_JOB, data, oldest, env=machine(library, boot, 1000, date + day * 86400))


@test
def a_retention_counts_the_time_while_the_store_is_closed() -> None:
    run_daily_job((0, 2), (1, 2), (2, 2), (3, 2), (4, 3), (10, 4), (11, 5), (12, 6))


@test
def a_wrong_clock_at_an_open_does_not_shorten_a_retention() -> None:
    run_daily_job((0, 2), (1, 2), (31, 2), (32, 2), (2, 2))
    run_daily_job((0, 2), (1, 2), (400, 2), (2, 2), (3, 2), (4, 2), (5, 5))  # and the retention goes on afterwards
    run_daily_job((10, 2), (11, 2), (5, 2))
