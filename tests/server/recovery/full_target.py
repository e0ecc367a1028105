"""Retention makes room in a target that takes no upload."""
from backup_trust import failing, verified
from backups import copies
from testlib import ORLOPUTL, Bucket, Clock, Member, attempt, expect, expect_equal, run, test, until, wait_backed_up

FULL, DENIED = (400, "QuotaExceeded"), (403, "AccessDenied")


class Filled:
    """A stopped member with several base backups, of which only the first is verified, in a bucket that takes nothing more."""

    def __init__(self):
        self.bucket, self.clock = Bucket(), Clock()
        self.member = Member(f"--backup-target={self.bucket.target}", "--backup-delay=1s", "--backup-copy-interval=1s",
                             env=self.bucket.env | self.clock.env).start()
        until(lambda: verified(self.member), "the first test restore")
        until(lambda: self.member.put("k", "v") and copies(self.member) >= 4, "base backups")
        self.last = self.member.put("k", "last")
        self.member.stop()
        self.bases = self.bucket.names("/copy-")
        self.refuse(PUT=FULL)

    def refuse(self, takes="/nothing-", **answers):
        self.bucket.refuse = lambda method, name: None if takes in name else answers.get(method)

    def await_doctor(self, text):
        until(lambda: text in self.member.attempt("doctor").stdout, f"doctor to say {text!r}")

    def dump(self, *flags):
        return run(ORLOPUTL, "backup", "dump", f"--target={self.bucket.target}", *flags, env=self.bucket.env)


@test
def a_full_target_loses_what_has_expired_but_not_the_verified_point():
    site = Filled()
    files = len(site.bucket.names("/files/"))
    newest = site.member.start("--backup-retention=1s").put("k", "newest")
    until(lambda: site.bases[1] not in site.bucket.objects and len(site.bucket.names("/files/")) < files, "free space")
    site.await_doctor("retention may delete nothing more")
    expect({site.bases[0], site.bases[-1]} <= set(site.bucket.names("/copy-")), "the verified or the newest base backup is gone")
    expect_equal(site.dump("--revision=1"), "", "the keys of the verified point")
    expect("last" in site.dump(), "the newest point is gone")
    verify = ORLOPUTL, "backup", "verify", f"--target={site.bucket.target}"
    expect_equal(attempt(*verify, env=site.bucket.env).returncode, 11, "the status while nothing shows who has removed the log")
    site.refuse(PUT=FULL, takes="/expired-")  # an empty object fits again
    until(lambda: site.bucket.names("/expired-"), "the retention's note")
    expect_equal((done := attempt(*verify, env=site.bucket.env)).returncode, 0, f"the status of {done}")
    site.refuse()
    wait_backed_up(site.bucket.target, newest, site.bucket.env)
    until(lambda: not failing(site.member), "the backup to work")


@test
def a_clock_that_is_ahead_frees_nothing_in_a_full_target():
    site = Filled()
    site.clock.set_offset(30 * 86400)
    site.member.start()
    site.await_doctor("set a shorter --backup-retention")
    expect_equal(site.bucket.names("/copy-"), site.bases, "the base backups")


@test
def doctor_says_that_a_full_bucket_allows_no_deletion():
    site = Filled()
    site.refuse(PUT=FULL, DELETE=DENIED)
    site.member.start("--backup-retention=1s")
    site.await_doctor("allow deletions")


@test
def a_corrupt_base_backup_replaces_no_older_one():
    site = Filled()
    for name in site.bucket.names("/files/"):
        content, when = site.bucket.objects[name]
        site.bucket.objects[name] = bytes(len(content)), when
    site.member.start("--backup-retention=1s")
    site.await_doctor("while the backup is in doubt")
    expect_equal(site.bucket.names("/copy-"), site.bases, "the base backups")
