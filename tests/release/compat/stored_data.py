"""What a release stored opens without loss."""
import json
import re
from pathlib import Path
from typing import Any

from content import APP, COMPRESSED_FILES, ENCRYPTED_FILES, REVISIONS_BACK, content, credentials, files_of
from testlib import ORLOPCTL, ORLOPUTL, RELEASES, Member, backup_ranges, expect, expect_equal, folder, run, test


def unpacked(release: str, name: str) -> str:
    there = folder()
    run("tar", "-C", there, "-x", "-J", "-f", files_of(release) / f"{name}.tar.xz")
    return there


def stored(release: str) -> dict[str, Any]:
    return json.loads((files_of(release) / "content.json").read_text())


def expect_content(member: Member, release: str, but: tuple[str, ...] = ()) -> None:
    got = content(member, release)
    for part, wanted in stored(release).items():
        if part not in but:
            expect_equal(got[part], wanted, f"{part} of {release}")
    if credentials(release):
        member.ctl("get", "app/00", APP)
        expect("permission denied" in member.attempt("put", "app/00", "x", APP).stderr, "a user may write what its role only reads")
        expect(member.attempt("get", "app/00").returncode != 0, "authentication is off")


def without_ends(dump: str) -> str:
    """Only a running member knows when an undated lease ends."""
    return re.sub(r',"lease_expires":\w+', "", dump)


def opens(release: str, name: str) -> None:
    member = Member()
    member.data_dir = f"{unpacked(release, name)}/data"
    run(ORLOPUTL, "check", member.data_dir)
    at_rest = run(ORLOPCTL, "dump", f"--snapshot={member.data_dir}")
    for _ in range(2):  # the second time as the current version left it
        expect_content(member.start(), release)
        expect_equal(without_ends(at_rest), without_ends(member.ctl("dump", *credentials(release))),
                     "the keys that were read without a server")
        member.stop()
    member.start().ctl("put", "new", "write", *credentials(release))
    expect_equal(member.ctl("get", "new", "--print-value-only", *credentials(release)), "write\n", "a new write")


def restored(snapshot: str) -> Member:
    member = Member()
    run(ORLOPUTL, "snapshot", "restore", snapshot, "--bump-revision=0", "--mark-compacted=false", *member.identity_flags())
    return member.start()


@test
def a_data_directory_opens() -> None:
    for release in RELEASES:
        opens(release, "stopped")


@test
def the_wal_of_a_killed_member_opens() -> None:
    for release in RELEASES:
        opens(release, "killed")


@test
def a_snapshot_is_restored() -> None:
    for release in RELEASES:
        expect_content(restored(f"{unpacked(release, 'snapshot')}/snapshot.db"), release, but=("cluster",))


@test
def a_continuous_backup_is_restored() -> None:
    for release in RELEASES:
        there = unpacked(release, "backup")
        target = f"--target=file://{there}/backup"
        run(ORLOPUTL, "backup", "list", target)
        run(ORLOPUTL, "backup", "verify", target)
        run(ORLOPUTL, "backup", "restore", f"{there}/newest.db", target)
        expect_content(restored(f"{there}/newest.db"), release, but=("cluster",))
        run(ORLOPUTL, "backup", "restore", f"{there}/earlier.db", target, f"--revision={stored(release)['revision'] - REVISIONS_BACK}")
        got = restored(f"{there}/earlier.db").ctl("get", "", "--prefix", "-w", "json", *credentials(release))
        expect_equal(json.loads(got)["kvs"], stored(release)["before"], f"the keys of {release} at an earlier revision")


@test
def a_cluster_restored_into_the_target_of_a_release_succeeds_it() -> None:
    for release in RELEASES:
        target, member = f"file://{unpacked(release, 'backup')}/backup", Member()
        run(ORLOPUTL, "backup", "restore", f"--target={target}", *member.identity_flags())
        member.start(f"--backup-target={target}").ctl("put", "new", "write", *credentials(release))
        member.stop()
        own = [row for row in backup_ranges(target) if row["origin"].startswith("restored from revision")][-1]
        said = run(ORLOPUTL, "backup", "restore", f"{folder()}/newest.db", f"--target={target}")
        expect(f"revision {own['toRevision']}," in said, f"the target of {release}: {said}")


def expect_encrypted_backup(files: Path) -> None:
    there, member = folder(), Member()
    run("tar", "-C", there, "-x", "-J", "-f", files / "backup.tar.xz")
    run(ORLOPUTL, "backup", "restore", f"--target=file://{there}/backup", f"--backup-key-file={there}/backup.key", "--bump-revision=0",
        *member.identity_flags())
    got, wanted = content(member.start(), "d60e420"), json.loads((files / "content.json").read_text())
    expect_equal(got | {"cluster": 0}, wanted | {"cluster": 0}, "the contents")


@test
def an_encrypted_backup_is_restored() -> None:
    expect_encrypted_backup(ENCRYPTED_FILES)


@test
def a_compressed_backup_is_restored() -> None:
    expect_encrypted_backup(COMPRESSED_FILES)
