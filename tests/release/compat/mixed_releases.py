"""Members of the last release and of the current version serve in one cluster."""
import itertools
import json
import re
import threading
from collections.abc import Sequence

from content import APP, credentials, enable_authentication
from testlib import (ORLOP, ORLOPCTL, ORLOPUTL, RELEASES, Cluster, Member, at_end, attempt, expect, expect_equal, folder, released, run,
                     test, until, wait_backed_up)


class Writer(threading.Thread):
    """Puts numbered keys through all members and remembers the acknowledged ones."""

    def __init__(self, cluster: Cluster, user: Sequence[str]) -> None:
        super().__init__()
        self.command = [ORLOPCTL, f"--endpoints={cluster.endpoints()}", *user, "put"]
        self.acknowledged: list[str] = []
        self.over = threading.Event()
        self.start()
        at_end(self.stop)

    def run(self) -> None:
        for number in itertools.takewhile(lambda _: not self.over.is_set(), itertools.count()):
            if attempt(*self.command, f"k{number}", "x").returncode == 0:
                self.acknowledged.append(f"k{number}")

    def wait_for_more(self) -> None:
        wanted = len(self.acknowledged) + 10
        until(lambda: len(self.acknowledged) >= wanted, "ten more acknowledged writes")

    def stop(self) -> None:
        self.over.set()
        self.join()


def switch(member: Member, program: str, writer: Writer) -> None:
    member.stop()
    member.program = program
    member.start()
    writer.wait_for_more()


def expect_same_data(members: Sequence[Member], keys: Sequence[str], user: Sequence[str] = ()) -> None:
    for member in members:
        missing = set(keys) - set(member.ctl("get", "", "--prefix", "--keys-only", *user).split())
        expect_equal(missing, set(), f"the acknowledged keys that {member.name} lacks")
        expect_equal(member.ctl("alarm", "list", *user), "", "the alarms")

    def hashes() -> set[int]:  # a write that timed out may still be applied
        return {json.loads(m.ctl("endpoint", "hashkv", "-w", "json", *user))[0]["HashKV"]["hash"] for m in members}

    until(lambda: len(hashes()) == 1, "the same history on every member")


@test
def a_rolling_upgrade_and_its_rollback() -> None:
    old, root = f"{released(RELEASES[-1])}/orlop", credentials(RELEASES[-1])
    cluster = Cluster("--bcrypt-cost=4", programs=[old] * 3).start()
    enable_authentication(cluster[0])
    writer = Writer(cluster, root)
    writer.wait_for_more()
    for program in ORLOP, old:
        for member in cluster:
            switch(member, program, writer)
            member.ctl("get", "app/x", APP)
            expect("permission denied" in member.attempt("put", "app/x", "v", APP).stderr, f"{member.name} ignores a role")
    writer.stop()
    expect_same_data(cluster.members, writer.acknowledged, root)


@test
def released_members_rejoin_a_recovery_that_rose_to_the_clock() -> None:
    old = f"{released(RELEASES[-1])}/orlop"
    cluster = Cluster("--auto-join", programs=[ORLOP, old, old]).start()
    survivor, *lost = cluster.members
    survivor.put("k", "v")
    cluster.stop()
    run(ORLOPUTL, "recover", survivor.data_dir, "--yes")
    revision = survivor.start().put("after", "v")
    expect(revision > 10**13, f"revision {revision} is not at the clock")
    for member in lost:
        member.start()
    until(lambda: survivor.ctl("member", "list").count(", false") == 3, "three voters")
    expect_same_data(cluster.members, ["k", "after"])


def a_snapshot_goes_to(joining: str, leading: str) -> None:
    first = Member("--snapshot-count=20", "--snapshot-catchup-entries=10", program=leading).start()
    second = Member("--initial-cluster-state=existing", name="m1", program=joining)
    keys = [f"k{i}" for i in range(60)]
    for key in keys:
        first.ctl("put", key, "x" * 100)
    first.ctl("member", "add", "m1", f"--peer-urls={second.peer_url}")
    second.initial_cluster = f"m0={first.peer_url},m1={second.peer_url}"
    expect("received database snapshot" in second.start().server.text(), "it joined without a snapshot")
    expect_same_data([first, second], keys)


@test
def a_released_member_takes_a_current_snapshot() -> None:
    a_snapshot_goes_to(f"{released(RELEASES[-1])}/orlop", ORLOP)


@test
def a_current_member_takes_a_released_snapshot() -> None:
    a_snapshot_goes_to(ORLOP, f"{released(RELEASES[-1])}/orlop")


@test
def members_that_both_releases_have_restored_form_one_cluster() -> None:
    old, target, snapshot = released(RELEASES[-1]), f"file://{folder()}", f"{folder()}/snapshot.db"
    source = Member(f"--backup-target={target}", "--backup-delay=1s", program=f"{old}/orlop").start()
    wait_backed_up(target, source.put("first", "v"))
    source.ctl("snapshot", "save", snapshot)
    source.stop()
    for words in ["snapshot", "restore", snapshot], ["backup", "restore", f"--target={target}"]:
        cluster = Cluster(programs=[f"{old}/orlop", ORLOP])
        said = [run(tool, *words, *m.identity_flags()) for tool, m in zip([f"{old}/orloputl", ORLOPUTL], cluster, strict=True)]
        expect_equal(*(re.findall(r"of cluster \w+, revision \d+", text)[0] for text in said), f"the result of {words}")
        cluster.start().leader().put("second", "v")
        expect_same_data(cluster.members, ["first", "second"])
        cluster.stop()
