"""Storage format 2: when members change to it, and its stored files."""
import json
import os
from pathlib import Path

from content import FORMAT_2_FILES, content
from stored_data import unpacked as unpacked_from
from testlib import ETCD, ORLOP, ORLOPUTL, Cluster, Member, attempt, ended, expect, expect_equal, folder, run, served, test, until

SNAPSHOTS = "--snapshot-count=20", "--snapshot-catchup-entries=10"


def write(member: Member, prefix: str, count: int = 5) -> dict[str, str]:
    keys = {f"{prefix}{i}": os.urandom(2000).hex() for i in range(count)}
    for key, value in keys.items():
        member.put(key, value)
    return keys


def wait_format(members: Cluster | list[Member], number: int) -> None:
    until(lambda: all(m.storage_format() == number for m in members), f"storage format {number}")


def expect_format_1(member: Member) -> None:
    """A member decides with its first large write. That work is done before a later write is applied."""
    write(member, "probe", 3)
    member.ctl("del", "probe", "--prefix")
    expect_equal(member.storage_format(), 1, f"the format of {member.name}")


def expect_same(members: Cluster | list[Member], keys: dict[str, str]) -> None:
    for member in members:
        expect(member.contents() == keys, f"{member.name} has other keys")
    expect_equal(len({served(m.url, "maintenance/hashkv", {})["hash"] for m in members}), 1, "the number of different hashes")


def wait_holdout(member: Member, holdout: Member, reason: str) -> None:
    until(lambda: any("holds back storage format 2" in line and f'"member-name":"{holdout.name}"' in line and reason in line
                      for line in member.server.text().splitlines()), f"{member.name} to name {holdout.name}")


@test
def an_upgraded_member_stays_in_format_1_until_it_is_told() -> None:
    member = Member()
    member.data_dir = f"{unpacked_from('eacd8c9', 'stopped')}/data"
    keys = member.start().contents() | write(member, "new")
    expect_format_1(member)
    member.restart("--storage-format=2")
    until(lambda: "converted the database to storage format 2" in member.server.text(), "the conversion")
    member.restart()
    expect_equal(member.storage_format(), 2, "the format after the flag was removed")
    expect_same([member], keys)


@test
def a_new_member_changes_with_its_first_large_value_for_good() -> None:
    member = Member().start()
    member.put("small", "x" * 2047)
    member.put("tiny", "x")  # a start looks at the average size of keys and values
    member.restart()
    expect_equal(member.storage_format(), 1, "the format with small values")
    keys = {"small": "x" * 2047, "tiny": "x"} | write(member, "a")
    wait_format([member], 2)
    keys |= write(member, "b")
    member.restart()
    keys |= write(member, "c")
    member.kill()
    run(ORLOPUTL, "check", member.data_dir)
    expect_same([member.start("--storage-format=1")], keys)
    expect_equal(member.storage_format(), 2, "the format under --storage-format=1")


@test
def a_new_member_that_was_held_at_format_1_stays_there() -> None:
    member = Member().start("--storage-format=1")
    member.restart()
    expect_format_1(member)


@test
def a_lost_format_file_is_written_again() -> None:
    member = Member("--storage-format=2").start()
    keys = write(member, "k", 20)
    member.stop()
    member.flags = []
    os.remove(f"{member.data_dir}/member/orlop.format")
    expect_same([member.start()], keys)
    expect_equal(member.storage_format(), 2, "the format")


@test
def an_unknown_format_number_is_refused() -> None:
    status, out, errors = ended(["--storage-format=3"])
    expect(status != 0 and "must be auto, 1 or 2" in out + errors, f"{status}: {out}{errors}")


@test
def the_format_waits_for_held_members_learners_and_members_that_are_down() -> None:
    cluster = Cluster("--strict-reconfig-check=false")
    first, second, third = cluster
    third.flags = [*third.flags, "--storage-format=1"]
    cluster.start()
    keys = write(first, "a")
    expect_format_1(first)
    wait_holdout(first, third, "does not accept format 2")
    learner = cluster.add("m3", program=ETCD, learner=True).start()
    third.restart("--storage-format=2")
    cluster.leader()
    expect_format_1(third)
    second.stop()
    cluster.remove(learner)
    first.restart()
    cluster.leader()
    expect_format_1(first)
    wait_holdout(first, second, "not connected")
    second.start()
    wait_format([first, second, third], 2)
    expect_same([first, second, third], keys | write(first, "b"))


def joins_by_snapshot(program: str, *flags: str) -> tuple[Member, Member, dict[str, str]]:
    first = Member(*SNAPSHOTS).start()
    keys = write(first, "k", 60)
    wait_format([first], 2)
    second = Member("--initial-cluster-state=existing", *flags, name="m1", program=program)
    first.ctl("member", "add", "m1", f"--peer-urls={second.peer_url}")
    second.initial_cluster = f"m0={first.peer_url},m1={second.peer_url}"
    second.start()
    keys |= write(second, "later")
    expect_same([first, second], keys)
    expect("sent database snapshot" in first.server.text(), "it joined without a snapshot")
    return first, second, keys


@test
def a_member_that_lacks_format_2_gets_a_snapshot_that_it_can_read() -> None:
    for joining in (ETCD,), (ORLOP, "--storage-format=1"):
        first, second, _ = joins_by_snapshot(*joining)
        expect(joining == (ETCD,) or second.storage_format() == 1, f"the format of {joining}")
        second.kill()
        first.kill()


@test
def a_snapshot_in_format_2_changes_the_format_file() -> None:
    first, second, _ = joins_by_snapshot(ORLOP)
    expect('"format":"etcd"' not in first.server.text(), "the snapshot was not sent as files")
    second.stop()
    expect_equal(second.storage_format(), 2, "the format")


@test
def a_snapshot_is_restored_in_format_2_only_where_every_member_reads_it() -> None:
    source, file = Member().start(), f"{folder()}/snapshot.db"
    keys = write(source, "k")
    source.ctl("snapshot", "save", file)
    for others, flags, number in ((False, [], 2), (False, ["--storage-format=1"], 1), (True, [], 1), (True, ["--storage-format=2"], 2)):
        member = Member()
        if others:
            member.initial_cluster = f"{member.name}={member.peer_url},other={source.peer_url}"
        run(ORLOPUTL, "snapshot", "restore", file, *member.identity_flags(), *flags)
        expect_equal(member.storage_format(), number, f"the format with {flags}, other members: {others}")
        if not others:
            expect_same([member.start()], keys)
    done = attempt(ORLOPUTL, "snapshot", "restore", file, *Member().identity_flags(), "--storage-format=3")
    expect(done.returncode != 0 and "must be auto, 1 or 2" in done.stderr, f"an unknown format: {done}")


def unpacked(name: str) -> Path:
    there = folder()
    run("tar", "-C", there, "-x", "-J", "-f", FORMAT_2_FILES / f"{name}.tar.xz")
    return Path(there)


def expect_stored(member: Member, but: tuple[str, ...] = ()) -> None:
    got, wanted = content(member, "d60e420"), json.loads((FORMAT_2_FILES / "content.json").read_text())
    for part in wanted.keys() - set(but):
        expect_equal(got[part], wanted[part], part)


@test
def stored_directories_of_format_2_open() -> None:
    for name in "stopped", "killed":
        member = Member()
        member.data_dir = str(unpacked(name) / "data")
        expect_equal(member.storage_format(), 2, "the stored format")
        run(ORLOPUTL, "check", member.data_dir)
        expect_stored(member.start())


@test
def a_backup_of_format_2_is_restored_in_either_format() -> None:
    there, member = unpacked("backup"), Member()
    target = f"--target=file://{there}/backup"
    run(ORLOPUTL, "backup", "restore", there / "new.db", target)
    run(ORLOPUTL, "snapshot", "restore", there / "new.db", "--storage-format=1", "--bump-revision=0", *member.identity_flags())
    expect_stored(member.start(), but=("cluster",))
    member = Member()
    run(ORLOPUTL, "backup", "restore", target, "--bump-revision=0", *member.identity_flags())
    expect_equal(member.storage_format(), 2, "the format of a directory that was restored directly")
    expect_stored(member.start(), but=("cluster",))
