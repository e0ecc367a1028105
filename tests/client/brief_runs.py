"""An embedded store in a program that runs for only a moment each time."""
import os

from testlib import skip, test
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
