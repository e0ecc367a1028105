"""`orloputl backup restore` takes users and leases from the newest point of the backup."""
import shutil
from pathlib import Path

from backups import copies
from direct_restore import restore
from testlib import ORLOPUTL, Cluster, Member, attempt, expect, expect_equal, folder, run, served, test, until, wait_backed_up

ROOT = "--user=root:secret"


def started(target: str, member: Member | None = None) -> Member:
    member = (member or Member()).start(f"--backup-target={target}")
    until(lambda: copies(member) > 0, "the first base backup")
    return member


def run_all(member: Member, *commands: str) -> None:
    for command in commands:
        member.ctl(*command.split())


def users(member: Member) -> list[str]:
    return member.ctl("user", "list").split()


def command(target: str, *words: object) -> list[object]:
    return [ORLOPUTL, "backup", "restore", f"--target={target}", *words]


@test
def a_member_and_a_file_get_the_newest_users_and_leases() -> None:
    old = started(target := f"file://{folder()}")
    for lease in 7, 8:
        served(old.url, "lease/grant", {"ID": lease, "TTL": 3600})
    run_all(old, "user add gone:secret", "put runs v --lease=7", "put ended v --lease=8")
    then = f"--revision={old.put('k', 'old')}"
    old.put("k", "new")
    old.ctl("user", "add", "\x1b[2J", "--no-password")
    run_all(old, "lease revoke 8", "user delete gone", "user add root:secret", "user grant-role root root", "auth enable")
    old.stop()

    direct, unbumped, from_file, earlier, file = Member(), Member(), Member(), Member(), f"{folder()}/restored.db"
    said = run(*command(target, then, *direct.identity_flags()))
    expect('users added since: "\\u001b[2J" "root"' in said and 'deleted since: "gone"' in said and "1 key(s)" in said, said)
    restore(target, unbumped, then, "--bump-revision=0")
    run(*command(target, then, file))
    run(ORLOPUTL, "snapshot", "restore", file, *from_file.identity_flags())
    for member in direct, unbumped, from_file:
        run(ORLOPUTL, "check", member.data_dir)
        expect(member.start().attempt("get", "k").returncode != 0, "authentication is off")
        expect_equal(member.ctl(ROOT, "get", "", "--prefix").split(), ["k", "old", "runs", "v"], "the keys")
        expect("found 1 leases" in member.ctl(ROOT, "lease", "list"), "the leases")
    restore(target, earlier, then, "--users=then")
    expect_equal((users(earlier.start()), earlier.contents()), (["gone"], {"k": "old", "runs": "v"}), "the earlier users")
    expect_equal(attempt(*command(target, then, f"{file}2", "--users=never")).returncode, 128, "the status")


@test
def authentication_that_was_switched_off_needs_a_choice() -> None:
    old = started(target := f"file://{folder()}")
    run_all(old, "user add root:secret", "user grant-role root root", "auth enable", f"{ROOT} put k old", f"{ROOT} auth disable")
    then = f"--revision={old.revision()}"
    old.stop()
    member = Member()
    refused = attempt(*command(target, then, *member.identity_flags()))
    expect(refused.returncode == 1 and "--users=now" in refused.stderr and not Path(member.data_dir, "member").exists(), refused)
    for choice, is_open in ("now", True), ("then", False):
        restore(target, member := Member(), then, f"--users={choice}")
        expect_equal(member.start().attempt("get", "k").returncode == 0, is_open, f"anonymous access with --users={choice}")


@test
def members_that_took_different_users_refuse_each_other() -> None:
    old, cluster = started(target := f"file://{folder()}"), Cluster()
    then = f"--revision={old.put('k', 'old')}"
    old.ctl("user", "add", "first:secret")
    wait_backed_up(target, old.put("k", "new"))
    early = restore(target, cluster[0], then)
    wait_backed_up(target, old.put("k", "newer"))
    expect_equal(restore(target, cluster[1], then), early, "the cluster ID after a write")
    old.ctl("user", "add", "second:secret")
    old.stop()
    expect(restore(target, cluster[2], then) != early, "members with different users have the same cluster ID")


@test
def the_users_come_from_the_current_history_as_far_as_it_is_readable() -> None:
    place = Path(folder())
    old = started(target := f"file://{place}")
    then, (source,) = f"--revision={old.put('k', 'old')}", [path.name for path in place.iterdir() if path.is_dir()]
    old.stop()
    restore(target, second := Member())
    started(target, second).ctl("user", "add", "readable:secret")
    second.stop()
    before = set(place.glob("*/*/log-*"))
    second.start(f"--backup-target={target}").ctl("user", "add", "last:secret")
    wait_backed_up(target, second.put("k", "new"))
    second.stop()

    def restored(warning: str) -> list[str]:
        member = Member()
        done = attempt(*command(target, then, f"--cluster={source}", *member.identity_flags()))
        expect(done.returncode == 0 and warning in done.stderr, done)
        return users(member.start())

    expect_equal(restored(""), ["last", "readable"], "the users")
    for is_cut in False, True:
        for log in set(place.glob("*/*/log-*")) - before:
            log.write_bytes(bytes(1 if is_cut else log.stat().st_size))
        expect_equal(restored("a newer part of the backup is unreadable"), ["readable"], "the users before the damage")
    for files in set(place.glob("*/files")) - {place / source / "files"}:
        shutil.rmtree(files)
    expect_equal(restored("are those of the restored point"), [], "the users of the chosen point")
