"""A member that was alone, and kept no WAL for followers, gets one."""
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from testlib import Cluster, Member, expect, expect_equal, test, until


def segments(member: Member) -> list[str]:
    return sorted(path.name for path in Path(member.data_dir, "member/wal").glob("*.wal"))


def first_segment(member: Member) -> str:
    return segments(member)[0]


def fill(member: Member) -> None:
    """Ends the current segment, and waits for a snapshot record after it. A segment's size depends on the disk's speed."""
    current = segments(member)[-1]
    while segments(member)[-1] == current:
        member.put("large", os.urandom(300_000))
    index = int(member.status()["raftIndex"])

    def is_recorded() -> bool:
        member.put("small", "x")
        return any(int(path.stem.split("-")[1], 16) > index for path in Path(member.data_dir, "member/snap").glob("*.snap"))

    until(is_recorded, "a snapshot record")


def await_same(member: Member, leader: Member) -> None:
    revision = str(leader.revision())
    until(lambda: member.status().get("header", {}).get("revision") == revision, f"{member.name} to catch up")


@test
def a_member_joins_one_that_was_alone_under_writes() -> None:
    cluster = Cluster("--snapshot-count=20", size=1).start()
    leader, joined = cluster[0], threading.Event()
    oldest = first_segment(leader)
    fill(leader)
    until(lambda: first_segment(leader) != oldest, "the WAL to be trimmed")
    leader.restart()  # empties the log in memory

    def write() -> None:
        while not joined.wait(0.005):
            leader.put(f"k{os.urandom(1).hex()}", os.urandom(5000).hex())

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            learner = cluster.add("new", learner=True).start()
            revision = leader.revision()
            until(lambda: int(learner.status().get("header", {}).get("revision", 0)) > revision, "the learner to follow the writes")
        finally:
            joined.set()
        writer.result()
    expect("database snapshot" in learner.server.text(), "there was no snapshot")

    learner.stop()
    oldest = first_segment(leader)
    fill(leader)
    expect_equal(first_segment(leader), oldest, "the oldest segment while a learner lags")
    await_same(learner.start(), leader)
    cluster.promote(learner)
    leader.put("promoted", "x")
    await_same(learner, leader)
    expect(learner.contents() == leader.contents(), "the members have different keys")
