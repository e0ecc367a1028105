"""A cluster's only member heals from its database, its backup and its WAL."""
import os
import shutil
from pathlib import Path

from raises import expect_at_clock
from recover import expect_says
from salvage import advised_command, block_of, keys, overwrite, segments, wal_of, write
from scrub import flip_bit
from testlib import ORLOPUTL, Member, attempt, backup_ranges, expect, expect_equal, folder, run, test, until, wait_backed_up

REBUILT = "rebuilt the member"


def await_backup(member: Member, backup: str) -> None:
    """Until it has every write, and the directory remembers this run's writer."""
    memory = Path(member.data_dir, "member/orlop.backup")
    wait_backed_up(f"file://{backup}", member.revision())
    until(lambda: memory.exists() and memory.read_bytes()[16:24].hex() == max(path.parent.name for path in Path(backup).glob("*/*/log-*")),
          "the member to remember its backup")


def backed_up_member(flag: str = "--backup-target=file://") -> tuple[Member, str]:
    """Its WAL does not begin with the first entry. The database has 10 keys, and the backup's log 20."""
    backup = folder()
    member = Member(flag + backup, "--backup-delay=1s")
    run(ORLOPUTL, "create", *member.identity_flags())
    await_backup(member.start(), backup)
    write(member, range(10))
    await_backup(member, backup)
    member.restart()
    write(member, range(10, 20))
    await_backup(member, backup)
    return member, backup


def lose_table(member: Member) -> None:
    max(Path(member.data_dir, "member/kv").glob("*.sst"), key=os.path.getsize).unlink()


def cut_wal(member: Member, n: int) -> None:
    path, at = block_of(wal_of(member), n)
    os.truncate(path, at)
    for later in segments(wal_of(member)):
        if later > path:
            later.unlink()


def expect_one_history(member: Member, backup: str) -> None:
    member.put("after", "the damage")
    await_backup(member, backup)
    restored = Member()
    run(ORLOPUTL, "backup", "restore", f"--target=file://{backup}", *restored.identity_flags())
    expect_equal(restored.start().contents(), member.contents(), "the keys of the backup")
    expect_equal(len({(row["cluster"], row["history"]) for row in backup_ranges(f"file://{backup}")}), 1, "the histories")


@test
def a_lost_table_file_loses_nothing_and_only_a_crash_raises_the_revision() -> None:
    member, backup = backed_up_member()
    for end, count in (member.stop, 25), (member.kill, 30):
        write(member, range(count - 5, count))
        end()
        lose_table(member)
        expect_equal(member.start().contents(), keys(count), "the keys")
        expect_equal(member.revision() == count + 1, end == member.stop, "whether the revision is as before")
    expect_at_clock(member.revision())
    expect(Path(member.data_dir, "member.damaged-2/kv").exists(), "the damaged files are gone")
    expect_one_history(member, backup)


@test
def the_backup_fills_a_hole_in_the_wal_unless_it_is_corrupt_there() -> None:
    member, backup = backed_up_member()
    member.kill()
    overwrite(*block_of(wal_of(member), 15), b"?")
    logs = {path: path.read_bytes() for path in Path(backup).glob("*/*/log-*")}
    for path, content in logs.items():
        path.write_bytes(content[::-1])
    expect_says(attempt(*advised_command(member)), 0, "every write up to revision 16.", "later entries, which cannot be recovered")
    for path, content in logs.items():
        path.write_bytes(content)
    expect_equal(member.start().contents(), keys(20), "the keys")
    expect_at_clock(member.revision())


@test
def a_local_backup_completes_a_short_wal() -> None:
    member, backup = backed_up_member("--backup-local-dir=")
    member.kill()
    cut_wal(member, 15)
    expect_equal(member.start().contents(), keys(20), "the keys")
    expect_at_clock(member.revision())
    member.server.wait_log("the WAL had lost its end")
    expect_one_history(member, backup)


@test
def a_member_behind_its_target_raises_its_revision_once_and_closes_no_history() -> None:
    member, backup = backed_up_member()
    target = f"file://{backup}"
    old = backup_ranges(target)[-1]["history"]
    member.kill()
    cut_wal(member, 15)
    member.start()
    until(lambda: any("older data" in row["origin"] for row in backup_ranges(target)), "the record of the fork")
    raised = expect_at_clock(member.revision())
    member.restart()
    expect_equal((member.contents(), member.revision()), (keys(15), raised), "the keys and the revision")
    restored = Member()
    command = ORLOPUTL, "backup", "restore", f"--target={target}", *restored.identity_flags()
    expect_says(attempt(*command), 1, f"--history {old}")
    run(*command, f"--history={old}")
    expect_equal(restored.start().contents(), keys(20), "the keys of the earlier history")
    member.kill()
    lose_table(member)
    expect_equal(member.start().contents(), keys(15), "the keys after a repair beside the other history")


@test
def recover_finds_the_backup_and_does_not_go_on_without_it() -> None:
    member, backup = backed_up_member()
    member.kill()
    shutil.rmtree(wal_of(member))
    command = advised_command(member)
    os.rename(backup, unmounted := f"{folder()}/disk")
    os.mkdir(backup)
    expect_says(attempt(*command, "--yes"), 1, "Mount its disk", "again with --ignore-backup")
    expect_says(attempt(*command), 0, "every write up to revision 11.", "could not be read",
                "again with --ignore-backup --yes")
    os.rename(unmounted, backup)
    expect_says(attempt(*command, "--yes"), 0, "backup's log: entries", "every write up to revision 21.")
    expect_equal(member.start().contents(), keys(20), "the keys")
    expect_one_history(member, backup)


@test
def recover_replaces_a_small_file() -> None:
    member = Member().start()
    write(member, range(3))
    for name in "orlop.format", "orlop.incarnation", "wal/orlop.incarnation":
        member.stop()
        Path(member.data_dir, "member", name).write_text("garbage")
        run(*advised_command(member), "--yes")
        expect_equal(member.start().contents(), keys(3), f"the keys without {name}")
    member.stop()
    for name in "orlop.incarnation", "wal/orlop.incarnation":
        Path(member.data_dir, "member", name).unlink()
    run(ORLOPUTL, "recover", member.data_dir, "--yes")
    expect_equal(member.start().contents(), keys(3), "the keys without both copies of the incarnation")


@test
def a_running_member_replaces_a_corrupt_table_file() -> None:
    (member, _), value = backed_up_member(), os.urandom(10_000)
    member.put("cold", value)
    for _ in range(20):  # a start reads the end of the history
        member.put("later", os.urandom(10_000))
    member.stop()
    flip_bit(member, value)
    revision = member.start().put("k", "v")
    member.attempt("get", "cold", "-w", "json")
    member.server.wait_log(REBUILT)
    until(lambda: member.attempt("get", "cold", "-w", "json").returncode == 0, "the repaired value")
    expect_equal(member.revision(), revision, "the revision")
