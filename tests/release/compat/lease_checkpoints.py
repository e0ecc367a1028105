"""The last release and etcd beside the dates and checkpoints of leases. etcd skips their milliseconds."""
import sys
import time

from testlib import (BUILD, ETCD, ETCDUTL, ORLOP, RELEASES, ROOT, Clock, Cluster, Member, expect, expect_equal, folder, metric, released,
                     run, served, test, until)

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


def left_of(member: Member, lease: int | str) -> int:
    return int(served(member.url, "lease/timetolive", {"ID": lease})["TTL"])


def grant_and_wait(member: Member) -> str:
    """A dated lease of 600 s, of which some seconds have passed."""
    lease = served(member.url, "lease/grant", {"TTL": 600})["ID"]
    until(lambda: left_of(member, lease) < 593, "time to pass")
    return lease


def renew(member: Member, lease: str) -> float:
    """Returns the time until which the lease must live."""
    promised = time.monotonic() + 600
    member.ctl("lease", "keep-alive", "--once", f"{int(lease):x}")
    return promised


def expect_alive_until(member: Member, lease: str, promised: float) -> None:
    left = left_of(member, lease)
    expect(time.monotonic() + left + 1 >= promised, f"{left} s are left")


@test
def a_date_survives_a_leader_of_the_last_release_and_a_renewal_there_removes_it() -> None:
    cluster = Cluster(programs=[ORLOP, ORLOP, f"{released(RELEASES[-1])}/orlop"]).start()
    cluster.transfer_leadership(cluster[0])
    kept, renewed = served(cluster[0].url, "lease/grant", {"TTL": 600})["ID"], grant_and_wait(cluster[0])
    cluster.transfer_leadership(cluster[2])
    promised = renew(cluster[2], renewed)
    cluster.transfer_leadership(cluster[1])
    expect_alive_until(cluster[1], renewed, promised)
    expect(left_of(cluster[1], kept) < 598, "the TTL of the other lease has started again")


@test
def no_lease_ends_early_beside_the_last_release_when_the_clocks_differ() -> None:
    """The last release reads the dates only while a majority is within a second of it. Here the first member is not."""
    cluster = Cluster(programs=[ORLOP, ORLOP, f"{released(RELEASES[-1])}/orlop"])
    cluster[0].env = Clock(-30).env
    cluster.start()
    for writer, reader in (0, 2), (2, 0):
        cluster.transfer_leadership(cluster[writer])
        until(lambda: metric(cluster[0].url, "orlop_lease_dates_used") == 1, "the clocks to be measured")
        promised = time.monotonic() + 600
        lease = served(cluster[writer].url, "lease/grant", {"TTL": 600})["ID"]
        cluster.transfer_leadership(cluster[reader])
        expect_alive_until(cluster[reader], lease, promised)


@test
def a_lease_that_an_etcd_leader_renews_does_not_keep_its_date() -> None:
    cluster = Cluster(size=1).start()
    lease = grant_and_wait(cluster[0])
    etcd = cluster.add("etcd", program=ETCD).start()
    cluster.transfer_leadership(etcd)
    promised = renew(etcd, lease)
    cluster.remove(etcd)
    cluster[0].restart()
    expect_alive_until(cluster[0], lease, promised)


@test
def etcd_renews_a_dated_lease_of_a_snapshot_for_its_full_ttl() -> None:
    """After a step of the clock, the row has only the remainder. etcd's file then loses the date."""
    clock, etcd, snapshot = Clock(), Member(program=ETCD), f"{folder()}/db"
    member = Member(env=clock.env).start()
    lease, index = grant_and_wait(member), int(member.status()["raftAppliedIndex"])
    clock.set_offset(-3600)
    until(lambda: int(member.status()["raftAppliedIndex"]) >= index + 2, "the new date, and the record of the step")
    member.ctl("snapshot", "save", snapshot)
    run(ETCDUTL, "snapshot", "restore", snapshot, *etcd.identity_flags())
    promised = renew(etcd.start(), lease)
    expect_alive_until(etcd, lease, promised)
    etcd.stop()
    etcd.program = ORLOP
    expect_alive_until(etcd.start(), lease, promised)


@test
def a_lease_that_etcd_renews_loses_its_date_in_a_defragmented_file_too() -> None:
    """A kill leaves that file with a single transaction, like one of ours."""
    member, etcd, snapshot = Member().start(), Member(program=ETCD), f"{folder()}/db"
    lease = grant_and_wait(member)
    member.ctl("snapshot", "save", snapshot)
    run(ETCDUTL, "snapshot", "restore", snapshot, *etcd.identity_flags())
    promised = renew(etcd.start(), lease)
    etcd.ctl("defrag")
    etcd.kill()
    etcd.program = ORLOP
    expect_alive_until(etcd.start(), lease, promised)
