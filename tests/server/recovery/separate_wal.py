"""A member with a --wal-dir: restores into it, and copies of it."""
import os
import shutil
from pathlib import Path

from consistency import snapshot_after
from testlib import ORLOPUTL, RELEASES, Member, attempt, expect, expect_equal, folder, preloaded, released, run, test, until

# Lets $ALLOWED renames out of the WAL's temporary directory pass. The next one, or else the rename of the member, runs $ACTION.
INTERRUPTER = r"""
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Counts the renames from the commit point on. */
int renameat(int from_dir, const char *from, int to_dir, const char *to)
{
    static int count = -1;

    if (count >= 0 && count++ == atoi(getenv("ALLOWED"))) {
        if (strcmp(getenv("ACTION"), "kill") == 0)
            raise(SIGKILL);
        errno = EIO;
        return -1;
    }
    if (strcmp(to, "orlop.retiring") == 0)
        count = 0;
    return (int)syscall(SYS_renameat2, from_dir, from, to_dir, to, 0);
}
"""


def restore_command(member, snapshot, wal_dir):
    return ORLOPUTL, "snapshot", "restore", snapshot, *member.identity_flags(), f"--wal-dir={wal_dir}"


def expect_restored(member, wal_dir):
    member.start(f"--wal-dir={wal_dir}").put("later", "write")
    expect_equal(list(Path(wal_dir).glob("*.part")), [], "temporary names")
    member.kill()
    expect_equal(member.start().contents(), {"common": "v", "key": "value", "later": "write"}, f"the keys with {wal_dir}")
    member.stop()


@test
def the_wal_directory_itself_is_kept():
    """A mount point cannot be replaced."""
    snapshot = snapshot_after(lambda m: m.put("key", "value"))
    disk, link = Path(folder()), Path(folder(), "link")
    (disk / "lost+found").mkdir()
    link.symlink_to(folder())
    neighbour = Path(f"{link}.part")
    neighbour.mkdir()
    for wal_dir in disk, link:
        member, inode = Member(), wal_dir.stat().st_ino
        run(*restore_command(member, snapshot, wal_dir))
        expect_equal(wal_dir.stat().st_ino, inode, f"the inode of {wal_dir}")
        expect_restored(member, wal_dir)
    expect(link.is_symlink() and neighbour.exists(), "the link or its neighbour is gone")


@test
def a_restore_without_the_wal_directory_is_refused_with_advice_that_works():
    snapshot = snapshot_after(lambda m: m.put("key", "value"))
    for repeats in False, True:
        member, wal_dir = Member(), folder()
        member.start(f"--wal-dir={wal_dir}").put("old", "write")
        member.stop()
        shutil.rmtree(member.data_dir)
        run(ORLOPUTL, "snapshot", "restore", snapshot, *member.identity_flags())
        expect(member.launch(f"--wal-dir={wal_dir}").wait_exit() == 1, "it started with the old WAL")
        expect(f"repeat the restore with --wal-dir {wal_dir}" in member.server.text(), member.server.text()[-800:])
        for old in list(Path(wal_dir).iterdir()):
            shutil.move(old, folder())
        if repeats:
            shutil.rmtree(f"{member.data_dir}/member")
            run(*restore_command(member, snapshot, wal_dir))
        else:
            for file in list(Path(member.data_dir, "member/wal").iterdir()):
                shutil.move(file, wal_dir)
        expect_restored(member, wal_dir)


def directory_with(name):
    file = Path(folder(), name)
    file.write_text("the user's")
    return file.parent


def expect_untouched(wal_dir, name):
    expect_equal({file.name: file.read_text() for file in wal_dir.iterdir()}, {name: "the user's"}, "the WAL directory")


@test
def a_restore_refuses_a_wal_directory_with_a_file_of_the_user():
    snapshot = snapshot_after(lambda m: m.put("key", "value"))
    for name in "notes", "notes.wal", f"{1:016x}-{0:016x}.wal", f"{0:016x}-{0:016x}.wal", "new.tmp", "orlop.starts.txt":
        wal_dir = directory_with(name)
        done = attempt(*restore_command(Member(), snapshot, wal_dir))
        expect_untouched(wal_dir, name)
        expect(done.returncode == 1 and (f"ls -A {wal_dir}`" in done.stderr or f"{wal_dir}/{name} away" in done.stderr), f"{done}")


@test
def a_start_keeps_a_file_of_the_user_in_the_wal_directory():
    snapshot, wal_dir, member = snapshot_after(lambda m: m.put("key", "value")), directory_with("notes.wal"), Member()
    member.start(f"--wal-dir={wal_dir}").stop()
    run(*restore_command(member, snapshot, wal_dir))  # in place of the unwritten store
    expect_restored(member, wal_dir)
    expect_equal((wal_dir / "notes.wal").read_text(), "the user's", "the file")


@test
def a_start_refuses_a_wal_directory_in_which_it_would_overwrite_a_file():
    for name in "new.tmp", "zeroing.tmp", "zeroed.tmp", "orlop.starts":
        wal_dir, member = directory_with(name), Member()
        expect(member.launch(f"--wal-dir={wal_dir}").wait_exit() == 1 and f"{wal_dir}/{name} away" in member.server.text(),
               member.server.text()[-600:])
        expect_untouched(wal_dir, name)


@test
def the_wal_directory_may_be_the_data_directory_or_lie_in_it():
    snapshot = snapshot_after(lambda m: m.put("key", "value"))
    for suffix, exists in ("", False), ("/wal", False), ("/wal", True), ("/member/wal/", False):
        member = Member()
        if exists:
            os.makedirs(member.data_dir + suffix)
        run(*restore_command(member, snapshot, member.data_dir + suffix))
        expect_restored(member, member.data_dir + suffix)


@test
def an_interrupted_commit_is_completed_by_the_next_start():
    snapshot, interrupter = snapshot_after(lambda m: m.put("key", "value")), preloaded(INTERRUPTER)
    for action, allowed, status in ("kill", 0, -9), ("fail", 1, 1), ("kill", 3, -9):
        member, wal_dir = Member(), folder()
        done = attempt(*restore_command(member, snapshot, wal_dir), env=interrupter | {"ACTION": action, "ALLOWED": str(allowed)})
        expect_equal(done.returncode, status, f"the status after {allowed} renames")
        expect_restored(member, wal_dir)
        expect("is not empty" in attempt(*restore_command(Member(), snapshot, wal_dir)).stderr, "the WAL of a member was taken")


def expect_outdated(member, *flags):
    expect(member.launch(*flags).wait_exit() == 1 and "outdated copy" in member.server.text(), member.server.text()[-600:])
    for command in "check", "hashkv":
        done = attempt(ORLOPUTL, command, member.data_dir, *flags)
        expect(done.returncode == 1 and "outdated copy" in done.stderr and "corrupt" not in done.stderr, f"{done}")


@test
def an_outdated_copy_of_the_wal_is_refused():
    """After a kill the database is behind, and fits the old WAL too."""
    member, first, second = Member(), f"{folder()}/wal", f"{folder()}/wal"
    member.start().put("inside", "v")
    member.stop()
    shutil.copytree(f"{member.data_dir}/member/wal", first)
    member.start(f"--wal-dir={first}").put("first", "v")
    member.kill()
    expect_outdated(member)
    expect(f"The last --wal-dir was {first}" in member.server.text(), "the right WAL is not named")
    shutil.copytree(first, second)
    member.start(f"--wal-dir={second}").put("second", "v")
    member.kill()
    expect_outdated(member, f"--wal-dir={first}")
    expect_equal(sorted(member.start(f"--wal-dir={second}").contents()), ["first", "inside", "second"], "the keys on the right WAL")


@test
def an_old_data_directory_and_the_last_release_use_the_current_wal():
    member, old = Member(f"--wal-dir={folder()}", "--max-wals=0"), f"{folder()}/data"
    member.start().put("first", "v")
    member.stop()
    shutil.copytree(member.data_dir, old)
    member.start().put("second", "v")
    member.stop()
    shutil.rmtree(member.data_dir)
    shutil.move(old, member.data_dir)
    for program in member.program, f"{released(RELEASES[-1])}/orlop", member.program:
        member.program = program
        expect_equal(sorted(member.start().contents()), ["first", "second"], f"the keys under {program}")
        member.stop()


@test
def a_lost_wal_is_replaced_by_its_copy_as_advised():
    wal_dir, copy = folder(), f"{folder()}/wal"
    member = Member(f"--wal-dir={wal_dir}")
    member.start().put("kept", "v")
    member.stop()
    shutil.copytree(wal_dir, copy)
    member.start().kill()
    expect_outdated(member, f"--wal-dir={copy}")
    expect(f"orloputl recover {member.data_dir} --wal-dir {copy}" in member.server.text(), "no advice")
    run(ORLOPUTL, "recover", member.data_dir, "--wal-dir", copy, "--yes")
    expect_equal(member.start(f"--wal-dir={copy}").contents(), {"kept": "v"}, "the keys")


@test
def a_failed_start_on_an_old_copy_does_not_outdate_the_right_wal():
    """The directories of 0.2.0 have no record of starts, so only the recovery can refuse the copy."""
    member, right, copy = Member(), folder(), f"{folder()}/wal"
    member.start(f"--wal-dir={right}").stop()
    shutil.copytree(right, copy)
    member.start(f"--wal-dir={right}").put("key", "v")
    member.stop()
    for directory in f"{member.data_dir}/member", right, copy:
        for record in Path(directory).glob("orlop.starts*"):
            record.unlink()
    expect_equal(member.launch(f"--wal-dir={copy}").wait_exit(), 1, "the status on the copy")
    expect_equal(member.start(f"--wal-dir={right}").contents(), {"key": "v"}, "the keys")


@test
def a_copy_from_before_a_clean_stop_is_refused():
    own, copied = folder(), f"{folder()}/wal"
    member = Member().start(f"--wal-dir={own}")
    member.server.pause()
    shutil.copytree(own, copied)
    member.server.resume()
    member.put("late", "v")
    member.stop()
    expect_outdated(member, f"--wal-dir={copied}")


@test
def a_tool_does_not_point_the_member_to_a_copy_of_its_wal():
    own, copied = folder(), f"{folder()}/wal"
    member = Member().start(f"--wal-dir={own}")
    member.stop()
    shutil.copytree(own, copied)
    run(ORLOPUTL, "hashkv", member.data_dir, f"--wal-dir={copied}")
    member.start().put("key", "v")
    member.stop()
    expect_equal(member.start(f"--wal-dir={own}").contents(), {"key": "v"}, "the keys")


@test
def the_wal_of_a_rehearsal_is_refused():
    own, copied = folder(), f"{folder()}/wal"
    member, rehearsal = Member(), f"{folder()}/data"
    member.start(f"--wal-dir={own}").stop()
    shutil.copytree(member.data_dir, rehearsal)
    shutil.copytree(own, copied)
    for data_dir, wal_dir in (rehearsal, copied), (rehearsal, copied), (member.data_dir, own):
        member.data_dir = data_dir
        member.start(f"--wal-dir={wal_dir}").put("wal", wal_dir)
        member.kill()
    expect_outdated(member, f"--wal-dir={copied}")
    expect_equal(member.start(f"--wal-dir={own}").contents(), {"wal": own}, "the keys")


@test
def the_list_of_starts_is_bounded_and_keeps_the_last_one():
    wal_dir = folder()
    member, starts = Member(f"--wal-dir={wal_dir}"), Path(wal_dir, "orlop.starts")
    member.start().stop()
    last = Path(member.data_dir, "member/orlop.starts").read_text()
    starts.write_text("".join(f"{number:016x}\n" for number in range(99)) + last)  # starts with a full data disk
    member.start().kill()
    expect(len(starts.read_text().splitlines()) == 100 and last in starts.read_text(), starts.read_text())
    member.start()


@test
def a_data_directory_from_before_the_trimmed_wal_is_not_intact():
    wal_dir, old = Path(folder()), f"{folder()}/data"
    member = Member(f"--wal-dir={wal_dir}", "--snapshot-count=5", "--snapshot-catchup-entries=2")
    member.start().stop()
    shutil.copytree(member.data_dir, old)
    segments = list(wal_dir.glob("*.wal"))
    member.start()
    until(lambda: member.put("key", os.urandom(100000)) and not any(path.exists() for path in segments), "the WAL to be trimmed")
    member.stop()
    run(ORLOPUTL, "check", member.data_dir)
    member.data_dir = old
    done = attempt(ORLOPUTL, "check", old, f"--wal-dir={wal_dir}")
    expect(done.returncode == 1 and "check that it is mounted" in done.stdout, f"{done}")
    expect(member.launch().wait_exit() == 1 and "check that it is mounted" in member.server.text(), member.server.text()[-600:])


@test
def a_young_member_without_its_segments_does_not_start_empty():
    member, away = Member().start(), folder()
    member.put("key", "v")
    member.kill()
    segments = list(Path(member.data_dir, "member/wal").glob("*.wal"))
    for path in segments:
        shutil.move(path, away)
    expect(member.launch().wait_exit() == 1 and "the .wal files, move them back" in member.server.text(), member.server.text()[-600:])
    for path in segments:
        shutil.move(Path(away, path.name), path)
    expect_equal(member.start().contents(), {"key": "v"}, "the keys")


@test
def check_names_the_mount_for_an_unmounted_data_disk():
    member = Member(f"--wal-dir={folder()}")
    member.start().stop()
    shutil.rmtree(f"{member.data_dir}/member")
    expect_equal(member.launch().wait_exit(), 1, "the status without the data directory")
    done = attempt(ORLOPUTL, "check", member.data_dir)
    expect(done.returncode == 1 and "mount its disk" in done.stderr and "corrupt" not in done.stderr, f"{done}")


@test
def check_does_not_call_an_unfinished_first_start_corrupt():
    member = Member()
    member.start().stop()
    shutil.rmtree(f"{member.data_dir}/member/kv")
    for path in Path(member.data_dir, "member/orlop.starts"), *Path(member.data_dir, "member/wal").glob("*.wal"):
        path.unlink()
    done = attempt(ORLOPUTL, "check", member.data_dir)
    expect(done.returncode == 1 and "first start did not complete" in done.stderr, f"{done}")
    member.start()


@test
def check_does_not_judge_by_the_wal_of_another_member():
    wal_dirs = folder(), folder()
    members = [Member(f"--wal-dir={wal_dir}").start() for wal_dir in wal_dirs]
    for number in range(10):
        members[0].put(f"key-{number}", "v")
    for member in members:
        member.stop()
    for member, wal_dir in zip(members, reversed(wal_dirs), strict=True):
        done = attempt(ORLOPUTL, "check", member.data_dir, f"--wal-dir={wal_dir}")
        expect(done.returncode == 1 and "do not belong together" in done.stderr and done.stdout == "", f"{done}")
