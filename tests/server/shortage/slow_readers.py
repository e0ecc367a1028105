"""A run of an embedded member ends while its program is far behind with a scan and a watch, whose streams are paused."""
import signal
import subprocess
import sys
from pathlib import Path

from faults import EMBEDDING, failing_calls
from testlib import Cluster, expect, expect_equal, finish, folder, spawn, test

PAUSED = """
import contextlib, errno, itertools, orlop, os, sys
from faults import SYNC, WRITE_TABLE, Switch
from testlib import PATIENCE, until

ROWS, failures = 80, []
server = orlop.Server(flags=sys.argv[2:], failed=failures.append)
server.wait(PATIENCE)
store, impatient = server.client(timeout=PATIENCE), server.client(timeout=2)
watch = store.watch("rows/", prefix=True, revision=store.revision() + 1)
for n in range(ROWS):
    store.put(f"rows/{n:02}", bytes(100_000))
scan = store.scan("rows/")
next(scan)
for _ in range(ROWS):  # each takes a turn of the loop, in which the scan fills its queues
    store.put("other", "")

def takes(value):
    with contextlib.suppress(orlop.Error):
        return impatient.put("other", value)

def expect_all_rows():
    assert [event.key for event in itertools.islice(watch, ROWS)] == [b"rows/%02d" % n for n in range(ROWS)]
    assert [pair.key for pair in scan] == [b"rows/%02d" % n for n in range(1, ROWS)]

def expect_ends():
    for stream in watch, scan:
        with contextlib.suppress(orlop.Error):
            assert sum(1 for _ in stream) < ROWS
"""


def start(program: str, *flags: str) -> subprocess.Popen[str]:
    data_dir = f"{folder()}/data"
    switch, preload = failing_calls(data_dir)
    return spawn(sys.executable, "-c", PAUSED + program, switch.path, *flags, f"--data-dir={data_dir}", "--memory-budget=128MiB",
                 env={**EMBEDDING, **preload})


@test
def paused_streams_end_with_a_stop() -> None:
    finish(start("server.close()\nexpect_ends()"))


@test
def paused_streams_end_with_a_fatal_error() -> None:
    finish(start("""
Switch(sys.argv[1]).begin(SYNC, errno.EIO)
until(lambda: not takes("v") and failures, "the store to fail")
expect_ends()
"""))


@test
def paused_streams_outlast_a_reopen() -> None:
    log = finish(start("""
switch = Switch(sys.argv[1])
switch.begin(WRITE_TABLE, errno.ENOSPC)
until(lambda: not takes(os.urandom(500_000)) and switch.failed_calls(), "a flush to fail", poll_seconds=0)
switch.end()
until(lambda: takes("v"), "writes to resume")
expect_all_rows()
""", "--log-level=info"))
    expect("reopening it" in log, log[-1500:])


@test
def paused_streams_outlast_the_installation_of_a_snapshot() -> None:
    cluster = Cluster("--snapshot-count=10", "--snapshot-catchup-entries=5")
    others, log = cluster.members[:2], Path(folder(), "log")
    for server in [member.launch() for member in others]:
        server.wait_ready()
    program = start("""
print("paused", flush=True)
sys.stdin.readline()
until(lambda: takes("v"), "the member to catch up")
expect_all_rows()
""", *cluster[2].arguments(), "--log-level=info", f"--log-outputs={log}")
    assert program.stdin and program.stdout
    expect_equal(program.stdout.readline(), "paused\n", "the program's first line")
    program.send_signal(signal.SIGSTOP)
    for member in others:  # so that no socket buffers the next entries for the frozen member
        member.kill()
    for server in [member.launch() for member in others]:
        server.wait_ready()
    for n in range(100):
        others[0].put("k", str(n))
    program.send_signal(signal.SIGCONT)
    finish(program)
    expect("closing all connections to reopen" in log.read_text(), "the member has installed no snapshot")
