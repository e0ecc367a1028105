"""A member applies what the others have committed while its own WAL hangs."""
import os
import shutil
import time
from pathlib import Path

from stalled import expect_hung_disk
from testlib import ORLOPUTL, Cluster, Member, add_test, b64, expect, expect_equal, metric, run, served, test, until
from testlib.disks import HANGING_DISK, HANGING_WAL, SLOW_DISK, disk_with_a_switch
from usage import get

SEND_WINDOW = 512  # appends


def cluster_with_a_hang(disk, leader, *flags):
    """The first member's disk hangs until the returned file is deleted."""
    cluster = Cluster("--heartbeat-interval=50", "--election-timeout=1000", *flags)
    switch, cluster[0].env = disk_with_a_switch(disk)
    cluster[1].env = cluster[2].env = disk_with_a_switch(disk)[1]  # no fsync, so a busy machine's disk is no second fault
    cluster.start().transfer_leadership(cluster[leader])
    cluster[0].put("before", "v")
    Path(switch).touch()
    return cluster, Path(switch)


def put(member, key, value="v"):
    served(member.url, "kv/put", {"key": b64(key), "value": b64(value)})


def serves_through_a_hang(leader):
    cluster, switch = cluster_with_a_hang(HANGING_DISK, leader)
    sick, well = cluster[0], cluster[1]
    put(sick, "first")
    until(lambda: not metric(sick.url, "etcd_server_is_leader"), "another leader")
    for number in range(SEND_WINDOW + 50):
        put(sick, f"k{number}")
    until(lambda: 'orlop_proof_failing{proof="writes"} 1' in get(sick.url, "/metrics")[1], "the alert's metric")
    sick.server.wait_log("a WAL write has not completed")
    expect_hung_disk(well, sick)
    expect_equal(get(sick.url, "/readyz")[0], 503, "the status of /readyz")
    expect_equal(sick.contents(), well.contents(), "the keys")
    switch.unlink()
    well.stop()
    until(lambda: sick.attempt("put", "after", "v").returncode == 0, "a quorum with the member")


add_test("a_follower_serves_while_its_disk_hangs", lambda: serves_through_a_hang(leader=1))
add_test("a_leader_serves_while_its_disk_hangs", lambda: serves_through_a_hang(leader=0))


@test
def a_leader_with_a_smaller_budget_fills_the_room_of_a_follower():
    cluster = Cluster("--memory-budget=64MiB")
    switch, cluster[0].env = disk_with_a_switch(HANGING_DISK)
    cluster[0].flags = [*cluster[0].flags, "--memory-budget=1GiB"]
    cluster.start().transfer_leadership(cluster[1])
    cluster[0].put("before", "v")
    Path(switch).touch()
    for _ in range(30):
        put(cluster[0], "k", "v" * 200000)
    os.remove(switch)


@test
def a_change_of_format_waits_while_the_wal_is_slow():
    cluster, switch = cluster_with_a_hang(SLOW_DISK.replace("2200", "400"), 1)
    slow = cluster[0]

    def write_for(seconds):
        end = time.monotonic() + seconds
        until(lambda: put(slow, "k") or time.monotonic() > end, "time to pass", poll_seconds=0.1)

    write_for(1)
    put(slow, "large", "v" * 100000)
    until(lambda: put(slow, "k") or cluster[1].storage_format() == 2, "the leader to change its format")
    write_for(3)
    expect_equal(slow.storage_format(), 1, "the format on the slow disk")
    switch.unlink()
    until(lambda: slow.storage_format() == 2, "the change of format")


def crashed_with_the_database_ahead():
    """The WAL lacks the entries, and their term."""
    cluster, switch = cluster_with_a_hang(HANGING_WAL, 1, "--memory-budget=128MiB")
    sick = cluster[0]
    manifest, = Path(sick.data_dir).glob("member/kv/MANIFEST-*")
    put(sick, "first")
    cluster[1].ctl("move-leader", f"{cluster[2].id():x}")
    size = manifest.stat().st_size
    for number in range(26):  # more than a write buffer
        put(cluster[2], f"k{number}", os.urandom(50000).hex())
    until(lambda: manifest.stat().st_size > size, "a flush")
    sick.kill()
    switch.unlink()
    return cluster, sick


@test
def a_database_that_is_ahead_of_its_wal_starts_and_can_be_recovered_alone():
    cluster, sick = crashed_with_the_database_ahead()
    alone = Member()
    shutil.copytree(sick.data_dir, alone.data_dir, dirs_exist_ok=True)
    expect_equal(sick.start().contents(), cluster[1].contents(), "the keys")
    for member in cluster:
        member.kill()
    run(ORLOPUTL, "recover", "--yes", alone.data_dir)
    expect("k10" in alone.start().contents(), "a write that only the database had is lost")


@test
def a_corrupt_database_that_was_ahead_of_its_wal_is_repaired():
    cluster, sick = crashed_with_the_database_ahead()
    table = max(Path(sick.data_dir).glob("member/kv/*.sst"), key=lambda file: file.stat().st_size)
    table.write_bytes(bytes(table.stat().st_size))
    sick.launch().wait_log("corrupt database")
    sick.server.wait_ready()
    expect_equal(sick.contents(), cluster[1].contents(), "the keys")
