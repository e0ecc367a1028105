"""Clones, rolled-back disks and moved members. A paused process stands for one behind a partition."""
import shutil
import struct
from pathlib import Path

from joining import doctor, expect_refusal, expect_whole, newcomer
from testlib import ETCD, ORLOP, Cluster, expect, expect_equal, free_port, served, test, until
from testlib.etcd_files import crc32c

WAITS = "a member is back without entries that it had stored"


def cluster_of(*flags, **options):
    cluster = Cluster(*flags, **options).start()
    cluster[0].put("key", "value")
    return cluster


def outdated_copy(cluster, member):
    """At another address. The leader has seen the original acknowledge a later write."""
    copy = newcomer(cluster, member.name)
    member.stop()
    shutil.copytree(member.data_dir, copy.data_dir)
    member.start()
    for _ in range(2):
        member.put("later", "value")
    return copy


def stored_index(member, peer_id):
    file = Path(member.data_dir, "member/peers.stored")
    rows = struct.iter_unpack(">5Q", file.read_bytes()[8:-8]) if file.exists() else []
    return next((row[2] for row in rows if row[0] == peer_id), 0)


def record_replacement(member, peer_id):
    """As if the member had stopped while that peer was catching up after a rollback."""
    content = struct.pack(">6Q", 1, peer_id, 0, 0, 0, 1)
    Path(member.data_dir, "member/peers.stored").write_bytes(content + struct.pack(">Q", crc32c(content)))


def add_voter(cluster, name, program=ORLOP):
    member = newcomer(cluster, name)
    member.program = program
    cluster.members.append(member)
    cluster[0].ctl("member", "add", name, f"--peer-urls={member.peer_url}")
    member.initial_cluster = cluster.initial_cluster()
    member.start("--initial-cluster-state=existing").put("joined", "value")
    return member


def replace_voter(cluster, old, program=ORLOP):
    cluster.transfer_leadership(cluster[0])
    add_voter(cluster, "new", program)
    cluster[0].ctl("member", "remove", f"{old.id():x}")
    old.server.wait_exit()
    cluster.members.remove(old)
    expect_whole(cluster)


def await_log(member, words):
    until(lambda: words in member.server.text(), f"{member.name} to log {words!r}")


def refuse_and_register_a_copy(*flags):
    cluster = cluster_of(*flags)
    leader, original = cluster.leader(), cluster.followers()[0]
    copy, member_id = outdated_copy(cluster, original), original.id()

    def is_reported():
        expect_refusal(copy, f"orlopctl member update {member_id:x}")
        lines = doctor(leader).stdout.splitlines()
        return any(original.peer_url.removeprefix("http://") in line and copy.peer_url in line for line in lines)
    until(is_reported, "doctor to name both addresses")
    expect_whole(cluster)
    original.stop()
    expect_refusal(copy, "this data directory is a copy")
    cluster.members[cluster.members.index(original)] = copy
    leader.ctl("member", "update", f"{member_id:x}", f"--peer-urls={copy.peer_url}")
    for member in cluster.running():
        member.contents()  # it has applied the update
    copy.start()
    expect_whole(cluster)
    expect(not Path(copy.data_dir, "member/peers.refused").exists(), "the refusal has outlived the move")
    expect_refusal(original, "this data directory is a copy")


@test
def a_copy_stays_refused_until_its_url_is_registered():
    refuse_and_register_a_copy()


@test
def auto_join_does_not_register_a_refused_copy():
    refuse_and_register_a_copy("--auto-join")


@test
def a_copy_behind_a_partition_gives_no_quorum_even_to_a_restarted_member():
    cluster = cluster_of()
    leader, (original, other) = cluster.leader(), cluster.followers()
    copy = outdated_copy(cluster, original)
    leader.stop()
    for member in original, other:
        member.server.pause()
    leader.launch()
    copy.launch()
    await_log(leader, WAITS)
    expect("ready to serve" not in leader.server.text() + copy.server.text(), "the copy has formed a quorum")
    for member in original, other:
        member.server.resume()
    expect_equal(copy.server.wait_exit(), 1, "the exit status of the copy")
    expect_whole(cluster)


@test
def a_member_that_crashes_in_a_partition_still_knows_what_the_original_had():
    cluster = cluster_of()
    leader, (original, other) = cluster.leader(), cluster.followers()
    copy = outdated_copy(cluster, original)
    member_id, index = original.id(), int(served(original.url, "maintenance/status", {})["raftIndex"]) - 1
    for member in original, other:
        member.server.pause()
    until(lambda: stored_index(leader, member_id) >= index, "the position to be saved")
    leader.kill()
    leader.launch()
    copy.launch()
    await_log(leader, WAITS)
    for member in original, other:
        member.server.resume()
    expect_equal(copy.server.wait_exit(), 1, "the exit status of the copy")


@test
def a_rolled_back_member_waits_for_the_third_voter():
    cluster = cluster_of()
    leader, (member, other) = cluster.leader(), cluster.followers()
    copy = outdated_copy(cluster, member)
    other.stop()
    member.kill()
    member.data_dir = copy.data_dir
    member.launch()
    await_log(leader, WAITS)
    until(lambda: "which has lost log entries" in doctor(leader).stdout, "doctor to say why")
    other.launch()
    expect_whole(cluster)
    expect("later" in member.contents(), "a write is lost")


@test
def members_that_were_rolled_back_together_heal():
    cluster = cluster_of()
    copies = [(member, outdated_copy(cluster, member)) for member in cluster]
    cluster.stop()
    for member, copy in copies:
        member.data_dir = copy.data_dir
    Path(cluster[0].data_dir, "member/peers.stored").write_text("corrupt")
    expect_whole(cluster.start())


@test
def an_image_meets_the_only_other_voter_although_that_joined_later():
    cluster = cluster_of("--strict-reconfig-check=false", size=2)
    member, old = cluster
    copy = outdated_copy(cluster, member)
    replace_voter(cluster, old)
    cluster.stop()
    member.data_dir = copy.data_dir
    expect_whole(cluster.start())
    expect("joined" in member.contents(), "a write is lost")


def restore_an_image_from_before_a_new_voter(program):
    cluster = cluster_of("--strict-reconfig-check=false")
    leader, member, old = cluster
    copy = outdated_copy(cluster, member)
    record_replacement(copy, leader.id())
    replace_voter(cluster, old, program)
    member.data_dir = copy.data_dir
    member.restart()
    expect_whole(cluster)
    expect("joined" in member.contents(), "a write is lost")


@test
def an_image_does_not_wait_for_a_removed_voter():
    restore_an_image_from_before_a_new_voter(ORLOP)


@test
def an_image_does_not_wait_for_a_new_voter_that_is_etcd():
    restore_an_image_from_before_a_new_voter(ETCD)


@test
def a_leader_that_nobody_can_dial_serves_leases_and_snapshots():
    cluster = cluster_of("--snapshot-count=10", "--snapshot-catchup-entries=1")
    sound, moved, behind = cluster
    behind.stop()
    moved.listen_peer_url = f"http://127.0.0.1:{free_port()}"
    moved.restart()  # it has lost nothing, so it needs no third voter
    cluster.transfer_leadership(moved)
    served(sound.url, "lease/grant", {"ID": 7, "TTL": 300})
    expect("keepalived with TTL(300)" in sound.ctl("lease", "keep-alive", "--once", 7), "the lease is not renewed")
    expect_equal(served(sound.url, "lease/timetolive", {"ID": 7})["grantedTTL"], "300", "the granted TTL")
    for i in range(50):
        sound.put("count", str(i))
    expect_equal(behind.start().contents()["count"], "49", "the last write")
    expect("reopened the database" in behind.server.text(), "it caught up without a snapshot")
    expect(cluster.leader() is moved, "the leader has changed")


@test
def a_sole_voter_that_was_rolled_back_stops_for_good():
    cluster = cluster_of(size=1)
    first = cluster[0]
    copy = outdated_copy(cluster, first)
    second = add_voter(cluster, "second")
    first.kill()
    first.data_dir = copy.data_dir
    for _ in range(2):
        expect_refusal(first, "has retired")
        second.kill()
