"""The last release and etcd read the lease checkpoints of a shared store. etcd skips their milliseconds."""
import sys
import time

from testlib import BUILD, ETCD, ETCDUTL, RELEASES, ROOT, Member, expect, expect_equal, folder, released, run, served, test, until

ENV = {"LD_LIBRARY_PATH": f"{BUILD}/client", "PYTHONPATH": f"{ROOT}/client/python", "PYTHONDONTWRITEBYTECODE": "1"}
READER = """
import sys, orlop
print(orlop.Server(sys.argv[1]).client(timeout=120).time_to_live(int(sys.argv[2])).ttl)
"""
WRITER = """
import os, sys, time, orlop
server = orlop.Server(sys.argv[1], shared=True)
store = server.client(timeout=120)
lease = store.grant(600)
store.put("k", "v", lease=lease)
time.sleep(0.3)
store.put("after", "v")
store.snapshot(sys.argv[2])
print(int(lease), flush=True)
server.close() if sys.argv[3] == "close" else os._exit(0)
"""


def read_with_etcd_and(build: str) -> None:
    """After a close they are in the database, and after an exit in the WAL."""
    for end in "close", "exit":
        old, etcd, snapshot = Member(program=f"{build}/orlop"), Member(program=ETCD), f"{folder()}/db"
        lease = run(sys.executable, "-c", WRITER, old.data_dir, snapshot, end, env=ENV).strip()
        run(ETCDUTL, "snapshot", "restore", snapshot, *etcd.identity_flags())
        for member in old, etcd:
            expect_equal(member.start().contents(), {"k": "v", "after": "v"}, f"the keys in {member.program}")
            left = served(member.url, "lease/timetolive", {"ID": lease})
            expect(left["grantedTTL"] == "600" and 300 < int(left["TTL"]) <= 601, left)


@test
def lease_checkpoints_in_milliseconds_are_read_by_the_last_release_and_etcd() -> None:
    read_with_etcd_and(released(RELEASES[-1]))


@test
def a_lease_that_the_last_release_renews_does_not_keep_its_date() -> None:
    old = Member(program=f"{released(RELEASES[-1])}/orlop")
    lease = run(sys.executable, "-c", WRITER, old.data_dir, f"{folder()}/db", "close", env=ENV).strip()
    old.start()
    until(lambda: int(served(old.url, "lease/timetolive", {"ID": lease})["TTL"]) < 596, "time to pass")
    renewed = time.monotonic()
    old.ctl("lease", "keep-alive", "--once", f"{int(lease):x}")
    old.stop()
    left = int(run(sys.executable, "-c", READER, old.data_dir, lease, env=ENV))
    expect(left >= 599 - (time.monotonic() - renewed), left)
