"""What a member keeps on disk: WAL segments, and SST files after a compaction."""
import os
from pathlib import Path

from testlib import Member, b64, expect, expect_equal, metric, served, test, until

TRIM_OFTEN = ("--unsafe-no-fsync", "--snapshot-count=5", "--snapshot-catchup-entries=1")


def segments(member: Member) -> list[int]:
    """The sequence numbers of the WAL segments."""
    return sorted(int(path.name[:16], 16) for path in Path(member.data_dir, "member/wal").glob("*.wal"))


def write_until_trimmed(member: Member, segment: int) -> None:
    """Writes until the WAL has this segment, and then until another trim was attempted."""
    def wrote(value: bytes, done: bool) -> bool:
        member.put("k", value)
        return done

    until(lambda: wrote(bytes(100_000), segments(member)[-1] >= segment), f"WAL segment {segment}")
    before = member.server.messages().count("saved snapshot to disk")
    until(lambda: wrote(b"", member.server.messages().count("saved snapshot to disk") > before + 1), "a trim")


@test
def max_wals_0_keeps_every_segment() -> None:
    member = Member(*TRIM_OFTEN, "--max-wals=0").start()
    write_until_trimmed(member, 4)
    kept = segments(member)
    expect_equal(kept, list(range(len(kept))), "the segments")
    member.stop()

    member.flags = [*TRIM_OFTEN, "--max-wals=3"]
    member.start()
    write_until_trimmed(member, 4)
    until(lambda: len(segments(member)) <= 3, "old segments to be removed")
    expect_equal(len(segments(member)), 3, "the number of segments with --max-wals=3")


def beside_small_keys(member: Member) -> list[str]:
    """Writes 10,000 small keys and 50 MB in large ones, which it returns."""
    for batch in range(100):
        puts = [{"requestPut": {"key": b64(f"small/{batch}/{i}"), "value": b64("v")}} for i in range(100)]
        served(member.url, "kv/txn", {"success": puts})
    keys = [f"large/{i}" for i in range(50)]
    for key in keys:
        member.put(key, os.urandom(1_000_000))
    member.restart()  # moves everything into SST files
    expect(physical_size(member) > 50e6, "the large values are not in SST files")
    return keys


def physical_size(member: Member) -> float:
    return metric(member.url, "orlop_db_physical_size_bytes")


def compact(member: Member) -> None:
    served(member.url, "kv/compaction", {"revision": member.put("last", "v"), "physical": True})


@test
def space_of_deleted_large_values_is_reclaimed() -> None:
    member = Member("--unsafe-no-fsync").start()
    beside_small_keys(member)
    served(member.url, "kv/deleterange", {"key": b64("large/"), "range_end": b64("large0")})
    compact(member)
    until(lambda: physical_size(member) < 20e6, "the disk space to be reclaimed")


@test
def a_defragmentation_frees_what_a_compaction_has_left() -> None:
    member = Member("--unsafe-no-fsync").start()
    for i in range(50):
        member.put(f"large/{i}", os.urandom(1_000_000))
    member.restart()  # flushes
    served(member.url, "kv/deleterange", {"key": b64("large/"), "range_end": b64("large0")})
    served(member.url, "kv/compaction", {"revision": member.put("last", "v")})
    until(lambda: "finished scheduled compaction" in member.server.messages(), "the compaction")
    served(member.url, "maintenance/defragment", {})
    until(lambda: physical_size(member) < 20e6, "the disk space to be reclaimed")


@test
def space_of_overwritten_large_values_is_reclaimed_after_a_restart() -> None:
    member = Member("--unsafe-no-fsync").start()
    for key in beside_small_keys(member):
        member.put(key, "small")
    compact(member)
    member.restart()
    until(lambda: physical_size(member) < 20e6, "the disk space to be reclaimed")
