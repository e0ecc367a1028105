"""Restores and reads that begin at the origin of a restored history, or follow it back."""
from pathlib import Path

from backups import copies
from testlib import (ORLOPUTL, Cluster, Member, attempt, backup_ranges, expect, expect_equal, folder, run, test, until,
                     wait_backed_up)


class Site:
    """A target with the backup of a lost member, which wrote "first"."""

    def __init__(self):
        self.place = Path(folder())
        self.target = f"file://{self.place}"
        self.flags = f"--backup-target={self.target}", "--backup-delay=1s"
        member = Member(*self.flags).start()
        until(lambda: copies(member) > 0, "the first base backup")
        self.first = member.put("first", "v")
        member.stop()
        self.old = set(self.place.glob("*/*/*"))

    def restore(self, member, token):
        return attempt(ORLOPUTL, "backup", "restore", f"--target={self.target}", *member.identity_flags(),
                       f"--initial-cluster-token={token}")

    def new(self, pattern):
        return sorted(set(self.place.glob(f"*/*/{pattern}")) - self.old)

    def remove_new_base_backups(self):
        for manifest in self.new("copy-*"):
            manifest.unlink()

    def log(self):
        return [line.split(", ")[-1] for line in run(ORLOPUTL, "backup", "log", f"--target={self.target}").splitlines()]


@test
def every_command_begins_at_the_origin_of_a_history_without_a_base_backup() -> None:
    site, last = Site(), Member()
    cluster = Cluster(*site.flags, size=2)
    for member in cluster:
        expect_equal(site.restore(member, "forgotten").returncode, 0, "the status of the first restore")
    second = cluster.start().leader().put("second", "v")  # after the thousands of entries of the rise
    wait_backed_up(site.target, third := cluster.leader().put("third", "v"))
    until(lambda: site.new("members-*"), "the notes")
    cluster.stop()
    site.remove_new_base_backups()

    listed = attempt(ORLOPUTL, "backup", "list", f"--target={site.target}")
    expect("cannot be restored" not in listed.stderr, str(listed))
    expect_equal(max(row["toRevision"] for row in backup_ranges(site.target)), third, "the end of the backup")
    expect_equal(site.log(), ["first", "second", "third"], "the changes")
    newest = max(backup_ranges(site.target), key=lambda row: row["toRevision"])
    expect("intact: 1 base backup" in run(ORLOPUTL, "backup", "verify", f"--target={site.target}", f"--since={newest['to']}"),
           "verify does not read the base backup of the source")
    run(ORLOPUTL, "backup", "verify", f"--target={site.target}", f"--cluster={site.new('log-*')[0].parent.parent.name}")
    for revision in site.first, second:
        restored = run(ORLOPUTL, "backup", "restore", f"--target={site.target}", f"--revision={revision}", f"{folder()}/db")
        expect(f"revision {revision}," in restored, restored)
    expect_equal((done := site.restore(last, "another")).returncode, 0, f"the status of {done}")
    expect_equal(last.start().contents(), {"first": "v", "second": "v", "third": "v"}, "the keys")


@test
def verify_fails_if_the_restore_that_began_a_history_cannot_be_repeated() -> None:
    site = Site()
    cluster = Cluster(*site.flags)
    for member in cluster:
        site.restore(member, "forgotten")
    for server in [member.launch() for member in cluster.members[:2]]:  # so the log lacks the third member's ID
        server.wait_ready()
    wait_backed_up(site.target, cluster.leader().put("second", "v"))
    until(lambda: site.new("members-*"), "the notes")
    cluster.stop()
    verify = ORLOPUTL, "backup", "verify", f"--target={site.target}"
    run(*verify)
    site.remove_new_base_backups()
    expect("cannot be repeated" in (done := site.restore(Member(), "another")).stderr, str(done))
    expect((done := attempt(*verify)).returncode == 10 and "cannot be repeated" in done.stdout, str(done))


@test
def a_restored_history_whose_log_begins_late_is_refused_with_the_last_point() -> None:
    site = Site()
    member = Member(*site.flags)
    site.restore(member, "second")
    member.start()
    until(lambda: site.new("members-*"), "the notes")
    for i in range(20):
        revision = member.put(f"k{i}", "v")
    wait_backed_up(site.target, revision)
    early = site.new("log-*")
    member.put("late", "v")
    member.stop()
    for path in early:
        path.unlink(missing_ok=True)
    site.remove_new_base_backups()
    done = site.restore(Member(), "third")
    expect(done.returncode != 0 and f"the last point that can be restored is revision {site.first} " in done.stderr, str(done))


@test
def a_restore_of_the_newest_state_fails_if_the_log_lacks_what_its_name_promises() -> None:
    site = Site()
    path = max(site.place.glob("*/*/log-*"))
    kind, first, last, revision, *rest = path.name.split("-")
    path.rename(path.with_name("-".join([kind, first, last, f"{int(revision, 16) + 20:016x}", *rest])))
    done = site.restore(Member(), "second")
    expect(done.returncode == 1 and f"the last point that can be restored is revision {site.first}" in done.stderr, str(done))


@test
def a_restored_cluster_without_init_reads_its_own_past() -> None:
    site = Site()
    member = Member(*site.flags)
    site.restore(member, "second")
    member.start().put("first", "changed")
    backup = f"--backup-target={site.target}"
    expect_equal(member.ctl("get", "first", f"--rev={site.first}", "--print-value-only", backup).split(), ["v"], "the old value")
    history = member.ctl("get", "first", "--history", backup).split()
    expect_equal([word for word in history if word in ("v", "changed")], ["v", "changed"], f"the values in {history}")
