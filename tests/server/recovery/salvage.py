"""`orloputl recover` and `export --salvage` on a member whose WAL is corrupt or lost."""
import os
import re
import shutil
from pathlib import Path

from raises import expect_at_clock, recovered_revision
from recover import await_voters, expect_says, kill, recover
from separate_wal import INTERRUPTER
from testlib import (ORLOPUTL, Cluster, Member, attempt, expect, expect_equal, folder, preloaded, run, test, until, wait_backed_up)

BLOCK = 4096
# The block at offset $BAD_AT of the inode $BAD_INODE cannot be read. A new file at the same path is intact.
BAD_BLOCK = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

ssize_t pread64(int fd, void *out, size_t len, off64_t at)
{
    const off64_t bad_at = atoll(getenv("BAD_AT"));
    struct stat file;

    if (at < bad_at + 4096 && at + (off64_t)len > bad_at && fstat(fd, &file) == 0 &&
        file.st_ino == strtoull(getenv("BAD_INODE"), NULL, 10)) {
        errno = EIO;
        return -1;
    }
    return ((ssize_t (*)(int, void *, size_t, off64_t))dlsym(RTLD_NEXT, "pread64"))(fd, out, len, at);
}
"""


def segments(wal_dir: str | Path) -> list[Path]:
    return sorted(Path(wal_dir).glob("*.wal"))


def wal_of(member: Member) -> Path:
    return Path(member.data_dir, "member/wal")


def value(n: int) -> str:
    return f"<{n}>" + "x" * 3 * BLOCK


def keys(count: int) -> dict[str, str]:
    return {f"key-{n}": value(n) for n in range(count)}


def write(member: Member, numbers: range) -> None:
    """In a new cluster, key N gets revision N + 2."""
    for n in numbers:
        member.put(f"key-{n}", value(n))


def killed_member(*flags: str) -> Member:
    """Its database has 10 keys, and its WAL 20."""
    member = Member(*flags).start()
    write(member, range(10))
    member.restart()
    write(member, range(10, 20))
    member.kill()
    return member


def block_of(wal_dir: str | Path, n: int) -> tuple[Path, int]:
    """A block that lies inside the value of key N."""
    mark = f"<{n}>xxxx".encode()
    path = next(path for path in segments(wal_dir) if mark in path.read_bytes())
    return path, (path.read_bytes().index(mark) // BLOCK + 1) * BLOCK


def overwrite(path: Path, at: int, byte: bytes = b"\0") -> None:
    with path.open("r+b") as file:
        file.seek(at)
        file.write(byte * BLOCK)


def advised_command(member: Member) -> list[str]:
    expect_equal(member.launch().wait_exit(), 1, "the exit status on a damaged WAL")
    error = member.server.lines()[-1]["error"]
    advice = re.search(r"`orloputl (recover .*?)`", error)
    expect(advice, f"no advice in {error!r}")
    return [ORLOPUTL, *advice[1].split()]


def expect_recovered(member: Member, count: int) -> None:
    expect_at_clock(member.start().revision())
    expect_equal(member.contents(), keys(count), "the keys")
    expect_says(member.attempt("get", "key-0", f"--rev={count + 2}"), 1, "compacted")
    member.put("after", "the recovery")
    member.kill()
    expect_equal(member.start().contents(), keys(count) | {"after": "the recovery"}, "the keys after a restart")
    member.stop()


@test
def recover_takes_the_entries_that_follow_the_database_without_a_gap() -> None:
    member, original = killed_member(), f"{folder()}/original"
    shutil.move(member.data_dir, original)
    for damage, count, loss in ((lambda wal: overwrite(*block_of(wal, 15), b"?"), 15, "at least"),
                                (lambda wal: [path.unlink() for path in segments(wal)], 10, "any later writes"),
                                (shutil.rmtree, 10, "may be a new one")):
        shutil.copytree(original, member.data_dir)
        damage(wal_of(member))
        expect_says(attempt(ORLOPUTL, "check", member.data_dir), 1, "orloputl recover")
        command = advised_command(member)
        damaged = [path.read_bytes() for path in segments(wal_of(member))]
        expect_says(attempt(*command), 0, f"Kept: every write up to revision {count + 1}.", loss, "an old copy", "Nothing was changed")
        expect_equal(os.listdir(member.data_dir), ["member"], "the directory after the plan")
        expect_says(attempt(*command, "--yes"), 0, "member.damaged-1", "a cluster of one, at revision")
        expect_says(attempt(*command, "--yes"), 1, "a cluster of one already")
        expect([path.read_bytes() for path in segments(f"{member.data_dir}/member.damaged-1/wal")] == damaged, "the kept WAL")
        run(ORLOPUTL, "check", member.data_dir)
        expect_recovered(member, count)
        shutil.rmtree(member.data_dir)


@test
def a_start_heals_a_wal_whose_damage_lies_behind_the_database() -> None:
    for damage in lambda wal: overwrite(*block_of(wal, 8)), lambda wal: overwrite(segments(wal)[0], BLOCK, b"\xff"):
        member = killed_member()
        damage(wal_of(member))
        expect_recovered(member, 20)


@test
def a_start_reads_past_a_block_that_the_disk_cannot_read() -> None:
    member = killed_member()
    path, at = block_of(wal_of(member), 8)
    member.env = preloaded(BAD_BLOCK) | {"BAD_INODE": str(path.stat().st_ino), "BAD_AT": str(at)}
    expect_recovered(member, 20)


@test
def recover_stops_at_a_missing_segment() -> None:
    """The database of this young member is still empty."""
    member, written = Member().start(), []
    until(lambda: written.append(member.put(f"key-{len(written)}", "x" * 100000)) or len(segments(wal_of(member))) > 2, "three segments")
    member.put("last", "write")
    member.kill()
    first, second, *_ = segments(wal_of(member))
    kept = {key.decode() for key in re.findall(rb"key-\d+", first.read_bytes())}
    second.unlink()
    expect_says(attempt(*advised_command(member), "--yes"), 0, "later entries, which cannot be recovered")
    expect_equal(set(member.start().contents()), kept, "the keys")


@test
def recover_needs_a_database_or_the_beginning_of_the_wal() -> None:
    young, old = Member().start(), killed_member()
    young.put("k", "v")
    young.kill()
    for path in Path(old.data_dir, "member/kv").glob("*.sst"):
        overwrite(path, 0, b"?")
    for member, reason in (young, "nothing can be recovered"), (old, "is corrupt"):
        shutil.rmtree(wal_of(member))
        expect_says(attempt(ORLOPUTL, "recover", member.data_dir, "--yes"), 1, reason, "restore a backup")
        expect_equal(os.listdir(member.data_dir), ["member"], "the directory")


@test
def a_linked_member_is_recovered_as_a_copy() -> None:
    member, linked, copy = killed_member(), folder(), folder()
    overwrite(*block_of(wal_of(member), 15))
    os.symlink(f"{member.data_dir}/member", f"{linked}/member")
    expect_says(attempt(ORLOPUTL, "recover", linked, "--yes"), 1, "cp -aL")
    run("cp", "-aL", f"{linked}/member", copy)
    expect_says(done := attempt(ORLOPUTL, "recover", copy, "--yes"), 0, "every write up to revision 16")
    recovered_revision(done.stdout)


@test
def a_corrupt_snap_file_needs_no_recovery() -> None:
    member = killed_member()
    Path(member.data_dir, "member/snap/0000000000000002-0000000000000005.snap").write_text("corrupt")
    expect_equal(member.start().contents(), keys(20), "the keys")


@test
def recover_replaces_only_the_members_own_wal_directory() -> None:
    wal_dir, foreign = f"{folder()}/wal", folder()
    member = killed_member(f"--wal-dir={wal_dir}")
    Member(f"--wal-dir={foreign}").start().stop()
    expect_says(attempt(ORLOPUTL, "recover", member.data_dir, f"--wal-dir={folder()}", "--yes"), 1, f"is in {wal_dir}")
    expect_says(attempt(ORLOPUTL, "recover", member.data_dir, f"--wal-dir={foreign}", "--yes"), 1, "do not belong together")
    shutil.move(wal_dir, unmounted := f"{folder()}/wal")
    expect(wal_dir in advised_command(member), "the advice lacks the WAL directory")
    expect_says(attempt(ORLOPUTL, "recover", member.data_dir), 0, "not mounted")
    expect(not os.path.exists(wal_dir), "the plan created the WAL directory")
    run(ORLOPUTL, "recover", member.data_dir, "--yes")
    expect_says(attempt(ORLOPUTL, "check", member.data_dir, f"--wal-dir={unmounted}"), 1, "outdated copy")
    expect_recovered(member, 10)


@test
def recover_of_a_moved_directory_asks_for_its_wal() -> None:
    wal_dir, moved = f"{folder()}/wal", f"{folder()}/moved"
    shutil.move(killed_member(f"--wal-dir={wal_dir}").data_dir, moved)
    expect_says(attempt(ORLOPUTL, "recover", moved, "--yes"), 1, f"is in {wal_dir}")
    expect_says(attempt(ORLOPUTL, "export", "--salvage", f"--data-dir={moved}", f"{folder()}/saved.db"), 1, f"is in {wal_dir}")
    shutil.rmtree(wal_dir)
    expect_says(attempt(ORLOPUTL, "recover", moved, "--yes"), 0, "Recovered")


@test
def recover_warns_when_authentication_is_off_in_what_it_keeps() -> None:
    member = Member().start()
    member.ctl("user", "add", "root:secret")
    member.stop()
    shutil.rmtree(wal_of(member))
    expect_says(attempt(ORLOPUTL, "recover", member.data_dir), 0, "authentication is off")


@test
def an_interrupted_recovery_bumps_the_revision_once() -> None:
    wal_dir, saved, interrupter = f"{folder()}/wal", folder(), preloaded(INTERRUPTER)
    member = killed_member(f"--wal-dir={wal_dir}")
    overwrite(*block_of(wal_dir, 15))
    places = {f"{saved}/data": member.data_dir, f"{saved}/wal": wal_dir}
    for copy, place in places.items():
        shutil.move(place, copy)
    for renames in 0, 1, 3:
        for copy, place in places.items():
            shutil.rmtree(place, ignore_errors=True)
            shutil.copytree(copy, place)
        command = ORLOPUTL, "recover", member.data_dir, "--yes"
        expect_equal(attempt(*command, env=interrupter | {"ACTION": "kill", "ALLOWED": str(renames)}).returncode, -9, "the status")
        expect_says(attempt(*command), *((0, "Recovered") if renames == 0 else (1, "a cluster of one already")))
        expect_equal(len(segments(f"{wal_dir}/damaged-1")), len(segments(f"{saved}/wal")), "the kept segments")
        expect_recovered(member, 15)


@test
def export_salvages_and_leaves_the_member_alone() -> None:
    member, restored, snapshot = killed_member(), Member(), f"{folder()}/saved.db"
    overwrite(*block_of(wal_of(member), 15))
    command = ORLOPUTL, "export", f"--data-dir={member.data_dir}", snapshot
    expect_says(attempt(*command), 1, "--salvage")
    expect_says(attempt(*command, "--salvage", "--directory"), 128, "only a snapshot file")
    expect_says(attempt(*command, "--salvage"), 0, "up to revision 16")
    expect_equal(os.listdir(member.data_dir), ["member"], "the directory")
    run(ORLOPUTL, "snapshot", "restore", snapshot, *restored.identity_flags())
    expect_equal(restored.start().contents(), keys(15), "the keys")


@test
def the_backup_follows_a_recovery_that_lost_its_writes() -> None:
    """Without its WAL and its backup, the ID of a restored cluster cannot be derived again, so it changes."""
    backup, away = folder(), f"{folder()}/away"
    target = f"file://{backup}"
    member = Member(f"--backup-target={target}").start()
    wait_backed_up(target, member.put("k", "first"))
    member.stop()
    run(ORLOPUTL, "backup", "restore", f"--target={target}", *member.identity_flags(), "--set-aside")
    for damage in lambda wal: overwrite(*block_of(wal, 1), b"?"), shutil.rmtree:
        wait_backed_up(target, member.start().revision())  # a base backup flushes the database
        write(member, range(3))
        wait_backed_up(target, seen := member.put("lost", "write"))
        member.kill()
        damage(wal_of(member))
        os.rename(backup, away)
        run(*advised_command(member), "--yes", "--ignore-backup")
        os.rename(away, backup)
        expect(member.start().revision() > seen, "a revision is used again")
        wait_backed_up(target, member.put("k", f"after {seen}"))
        restored = Member()
        run(ORLOPUTL, "backup", "restore", f"--target={target}", *restored.identity_flags())
        expect_equal(restored.start().contents(), member.contents(), "the keys of the backup")
        member.stop()


@test
def a_cluster_member_is_recovered_only_when_no_other_runs() -> None:
    member, *others = cluster = Cluster("--auto-join").start()
    write(member, range(20))
    member.stop()
    shutil.rmtree(wal_of(member))
    for other in others:
        expect_says(attempt(ORLOPUTL, "recover", member.data_dir, "--yes"), 1, "remove this member and add it again")
        kill(other)
    expect_says(attempt(ORLOPUTL, "recover", member.data_dir, "--yes"), 0, "the highest term", f"The plan: {member.name} ")
    member.start()
    for other in others:
        shutil.rmtree(other.data_dir)
        other.launch()
    await_voters(member, cluster)
    for other in others:
        other.server.wait_ready()
        expect_equal(other.contents(), keys(20), other.name)


@test
def recover_warns_of_members_that_joined_in_the_lost_entries() -> None:
    cluster = Cluster(size=1).start()
    database, flushed = Path(cluster[0].data_dir, "member/kv"), f"{folder()}/kv"
    write(cluster[0], range(20))
    cluster.stop()
    shutil.copytree(database, flushed)
    cluster.start()
    cluster.add("m1", learner=True).start()
    kill(*cluster)
    for lost in wal_of(cluster[0]), database:
        shutil.rmtree(lost)
    shutil.move(flushed, database)  # as if nothing had been flushed since
    expect_says(attempt(ORLOPUTL, "recover", cluster[0].data_dir), 0, "members have joined that this data does not list")


@test
def the_bump_of_an_earlier_recovery_outlives_the_wal() -> None:
    member, other = Cluster(size=2).start()
    kill(other)
    expect_says(recover(member, "--yes"), 0, "Recovered")
    seen = member.put("k", "v")
    member.kill()
    shutil.rmtree(wal_of(member))
    run(ORLOPUTL, "recover", member.data_dir, "--yes")
    expect(member.start().revision() > seen, "a revision is used again")
