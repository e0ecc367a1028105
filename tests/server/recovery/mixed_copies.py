"""A copy or a restore is unpacked over a member's directory, instead of into an empty one."""
import shutil
from pathlib import Path

from recover import expect_says
from single_member import backed_up_member, lose_table
from testlib import ORLOPUTL, Cluster, Member, attempt, expect, expect_equal, folder, run, test, until


def copy_of(member: Member) -> Path:
    return Path(shutil.copytree(member.data_dir, Path(folder(), "copy")))


def unpack(copy: Path, member: Member) -> None:
    shutil.copytree(copy, member.data_dir, dirs_exist_ok=True)


def restore_for(member: Member, snapshot: str) -> Path:
    restored = Path(folder(), "restored")
    run(ORLOPUTL, "snapshot", "restore", snapshot, *member.identity_flags(), f"--data-dir={restored}")
    return restored


def expect_refused(member: Member, reason: str) -> None:
    expect(member.launch().wait_exit() == 1 and reason in member.server.text(), member.server.text()[-800:])


def expect_advice_to_work(copy: Path, member: Member) -> None:
    Path(member.data_dir, "member").rename(Path(folder(), "mixed"))
    unpack(copy, member)
    expect_equal(member.start().contents(), {"k": "good"}, "the keys of the copy")


def give_other_incarnation(member: Member) -> None:
    """As a restore does that is copied over the files of an older release, which have no stamp."""
    for path in Path(member.data_dir, "member").glob("orlop.starts-stamp*"):
        path.unlink()
    for name in "orlop.incarnation", "wal/orlop.incarnation":
        Path(member.data_dir, "member", name).write_text("0123456789abcdef\n")


@test
def an_older_copy_over_its_member_is_refused() -> None:
    for end in Member.stop, Member.kill:
        member = Member().start()
        member.put("k", "good")
        end(member)
        copy = copy_of(member)
        member.start().put("k", "mistake")
        end(member)
        unpack(copy, member)
        expect_refused(member, "files of two origins, because an older copy")
        for command in "check", "hashkv", "recover":
            expect_says(attempt(ORLOPUTL, command, member.data_dir), 1, "files of two origins")
        expect_advice_to_work(copy, member)


@test
def a_newer_copy_over_an_older_one_is_used() -> None:
    member = Member().start()
    member.put("k", "old")
    member.stop()
    nightly = copy_of(member)
    member.start().put("k", "good")
    member.stop()
    shutil.copytree(member.data_dir, nightly, dirs_exist_ok=True)
    expect_advice_to_work(nightly, member)
    member.restart()
    expect_equal(len(list(Path(member.data_dir, "member").glob("orlop.starts-stamp-*"))), 1, "the number of stamps")


@test
def a_restore_over_the_old_data_is_refused_and_so_is_the_same_restore_again() -> None:
    member, snapshot = Member().start(), f"{folder()}/good.db"
    member.put("k", "good")
    member.ctl("snapshot", "save", snapshot)
    restored = restore_for(member, snapshot)
    for origin in "a restore or another member", "an older copy":
        member.put("k", "mistake")
        member.stop()
        unpack(restored, member)
        expect_refused(member, f"because {origin} was copied over it")
        expect_advice_to_work(restored, member)


@test
def a_heal_joins_no_files_of_two_origins_that_have_no_stamps() -> None:
    member, _ = backed_up_member()
    member.stop()
    give_other_incarnation(member)
    lose_table(member)
    expect_refused(member, "files of two origins")
    expect(not list(Path(member.data_dir).glob("member.damaged-*")), "the member was replaced")


@test
def a_member_whose_id_is_refused_exits_instead_of_asking_again() -> None:
    member = Member().start()
    member.put("k", "v")
    member.stop()
    give_other_incarnation(member)
    expect_refused(member, "ID belongs to another data directory")


@test
def a_mixed_member_of_a_cluster_rejoins() -> None:
    cluster = Cluster("--auto-join").start()
    member = cluster.followers()[0]
    member.stop()
    copy = copy_of(member)
    member.start().put("k", "v")
    member.stop()
    unpack(copy, member)
    member.start()
    until(lambda: member.attempt("get", "k", "--print-value-only").stdout == "v\n", "the member to serve the cluster's keys")
    expect(Path(member.data_dir, "member.aside-1").exists(), "the mixed files are not kept")
