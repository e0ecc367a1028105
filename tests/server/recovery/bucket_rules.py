"""Backups in buckets that are slow, expire objects or forbid changes. tests/server/buckets has a month of that, and MinIO."""
import os
import threading
from pathlib import Path

from backups import copies
from testlib import ORLOPUTL, Bucket, Clock, Member, at_end, attempt, expect, expect_equal, folder, metric, run, test, until

DAY = 86400


def backed_up(bucket, *flags, env=None):
    member = Member(f"--backup-target={bucket.target}", *flags, env=bucket.env | (env or {})).start()
    first_copy(member)
    return member


def first_copy(member):
    until(lambda: copies(member) > 0, "the first base backup")


def more_copies(member):
    wanted = copies(member) + 2
    until(lambda: member.put("k", "v") and copies(member) >= wanted, "base backups")


@test
def a_listing_that_hangs_delays_no_upload():
    bucket, began, end = Bucket(), threading.Event(), threading.Event()
    member = backed_up(bucket, "--backup-retention=4s", "--backup-verify-interval=0", "--backup-delay=1s")
    at_end(end.set)

    def hang(method, _name):
        if method == "LIST":
            began.set()
            end.wait()

    bucket.refuse = hang
    until(lambda: member.put("k", "v") and began.is_set(), "a check")
    uploads = bucket.counts["PUT"]
    until(lambda: member.put("k", "v") and bucket.counts["PUT"] >= uploads + 2, "uploads during the check")


@test
def files_and_notes_are_uploaded_again_only_before_they_expire():
    clock = Clock()
    bucket = Bucket(clock.now)
    member = backed_up(bucket, "--backup-copy-interval=1s", env=clock.env)
    more_copies(member)
    expect_equal(max(bucket.versions.copy().values()), 1, "the most versions of a name")
    clock.set_offset(8 * DAY)
    more_copies(member)
    member.stop()
    for name in bucket.names("/files/"):
        if bucket.objects[name][1] < clock.now() - 7 * DAY:
            del bucket.objects[name]
    verify = ORLOPUTL, "backup", "verify", f"--target={bucket.target}"
    renewed = f"@{max(int(name.split('-')[-1], 16) for name in bucket.names('/copy-'))}"
    expect_equal([attempt(*verify, f"--since={since}", env=bucket.env | clock.env).returncode for since in ("9d", renewed)], [10, 0],
                 "the status of verify with and without the expired files")
    bucket.expire(7 * DAY)
    for note in "token", "members", "origin", "source":
        expect(bucket.names(f"/{note}-"), f"the {note} note has expired")
    run(ORLOPUTL, "backup", "restore", f"{folder()}/restored.db", f"--target={bucket.target}", env=bucket.env)


@test
def a_bucket_may_forbid_deleting_and_overwriting():
    bucket = Bucket()
    bucket.refuse = lambda method, name: (403, "AccessDenied") if method in ("PUT", "DELETE") and name in bucket.objects else None
    member = backed_up(bucket, "--backup-copy-interval=1s", "--backup-retention=1s")
    until(lambda: member.put("k", "v") and bucket.counts["DELETE"] > 0, "a denied deletion")
    more_copies(member)
    expect_equal(metric(member.url, "orlop_backup_failures_total"), 0, "the failures")
    member.server.wait_log("needs a lifecycle rule")


@test
def an_emptied_bucket_is_noticed_although_its_listing_is_remembered():
    bucket = Bucket()
    member = backed_up(bucket)
    member.stop()
    directory = bucket.names("/copy-")[0].rpartition("/")[0]
    bucket.objects |= {f"{directory}/long-listing-{n}": (b"", 0) for n in range(500)}
    member.start()
    until(lambda: len(bucket.names("/members-")) == 2, "the backup to continue")
    bucket.expire(0)
    until(lambda: member.put("k", "v") and copies(member) > 0, "a new base backup")


@test
def the_loss_of_the_oldest_point_is_reported():
    place = Path(folder())
    member = Member(f"--backup-target=file://{place}", "--backup-copy-interval=1s").start()
    more_copies(member)
    min(place.glob("*/*/copy-*")).unlink()
    until(lambda: "older restore points are missing" in member.attempt("doctor").stdout, "doctor to report the loss")


@test
def only_a_setgid_directory_shares_its_backup_with_the_group():
    for mode, expected in (0o2770, {0o770, 0o660}), (0o777, {0o700, 0o600}):
        place = Path(folder())
        os.chmod(place, mode)
        member = Member(f"--backup-target=file://{place}").start()
        first_copy(member)
        member.stop()
        expect_equal({path.stat().st_mode & 0o777 for path in place.rglob("*")}, expected, f"the modes under {mode:o}")
