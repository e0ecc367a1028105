"""A server that is put back to a snapshot, with its memory, keeps out of its abandoned run. backup_sim has the races.

A paused process stands for the snapshot. The abandoned run's log comes from a copy of its disk, or is only a name."""
import contextlib
import os
import shutil
from pathlib import Path

from backup_trust import restore
from backups import copies
from raises import BUMP
from testlib import (
    ORLOPUTL,
    Bucket,
    Cluster,
    Member,
    backup_ranges,
    expect,
    expect_equal,
    folder,
    run,
    test,
    until,
    wait_backed_up,
)

NOTICE = "was put back to a snapshot"


def abandon_a_run(member, place, writes):
    """Returns its last revision."""
    (own,), other = place.glob("*/*/members-*"), Path(folder())
    shutil.copytree(place, other, dirs_exist_ok=True)
    twin = Member(f"--backup-target=file://{other}")
    shutil.copytree(member.data_dir, twin.data_dir, dirs_exist_ok=True)
    twin.start()
    revision = max(twin.put(f"old-{i}", "ABANDONED") for i in range(writes))
    twin.stop()
    for log in other.glob("*/*/log-*"):
        if log.parent.name != own.parent.name:
            shutil.copy(log, own.parent)
    return revision


def put_back(abandoned_writes, new_writes):
    place = Path(folder())
    target = f"file://{place}"
    member = Member(f"--backup-target={target}", "--backup-delay=1s").start()
    until(lambda: copies(member) > 0, "the first base backup")
    wait_backed_up(target, member.put("k", "SHARED"))
    member.server.pause()
    abandoned = abandon_a_run(member, place, abandoned_writes)
    member.server.resume()
    for i in range(new_writes):
        until(lambda i=i: member.attempt("put", f"new-{i}", "RESUMED").returncode == 0, "a write")
    until(lambda: "reopened the database" in member.server.text(), "the restart")
    until(lambda: member.attempt("put", "last", "RESUMED").returncode == 0, "a write after the restart")
    expect(member.revision() > abandoned + BUMP // 2, "the revision was not raised")
    expect("compacted" in member.attempt("get", "k", f"--rev={abandoned}").stderr, "an old revision can be read")
    wait_backed_up(target, member.revision())
    member.kill()
    ends = {row["history"]: row["toRevision"] for row in backup_ranges(target)}
    expect_equal(len(ends), 2, "the histories")
    expect_equal(min(ends.values()), abandoned, "the end of the abandoned run")
    for history, revision in ends.items():
        done, data = restore(target, f"--history={history}")
        found = b"SHARED" in data, b"ABANDONED" in data, b"RESUMED" in data
        expect_equal(found, (True, revision == abandoned, revision != abandoned), f"the values after {done}")


@test
def a_server_that_is_put_back_behind_its_backup_begins_a_new_history():
    put_back(abandoned_writes=10, new_writes=1)


@test
def a_server_that_is_put_back_and_overtakes_its_backup_begins_a_new_history():
    put_back(abandoned_writes=1, new_writes=10)


@test
def a_leader_of_three_that_finds_its_future_continues_the_history_as_a_new_writer():
    place = Path(folder())
    target = f"file://{place}"
    cluster = Cluster(f"--backup-target={target}", "--backup-delay=1s").start()
    wait_backed_up(target, cluster.leader().put("k", "SHARED"))

    def is_noticed():
        newest = max(place.glob("*/*/log-*"))
        kind, first, last, revision, unix_ms, *rest = newest.name.split("-")
        with contextlib.suppress(FileNotFoundError):  # it was replaced
            shutil.copy(newest, newest.with_name("-".join([kind, first, last, revision, f"{int(unix_ms, 16) + 1:016x}", *rest])))
        cluster.leader().put("k", "SHARED")
        return any(NOTICE in member.server.text() for member in cluster)

    until(is_noticed, "the leader to find its future")
    wait_backed_up(target, revision := cluster.leader().put("k", "RESUMED"))
    expect(revision < BUMP, "the revision was raised")
    done, data = restore(target)
    expect(b"RESUMED" in data and "history" not in done.stderr, f"a restore without a choice: {done}")


class LockedBucket(Bucket):
    """It closes the connection of the next log upload once `lost` is set: that one has arrived, but gets no response."""

    def __init__(self):
        super().__init__()
        self.lost, self.refuse = None, self.judge

    def judge(self, method, name):
        if method == "PUT" and "/log-" in name and self.lost is not None:
            lost, self.lost = self.lost, None
            lost(name)
            raise ConnectionResetError
        return (403, "AccessDenied") if method == "DELETE" else None


@test
def a_new_connection_to_a_bucket_looks_for_the_future_and_ignores_a_lost_response():
    bucket, key = LockedBucket(), f"{folder()}/key"
    Path(key).write_text(os.urandom(32).hex())
    member = Member(f"--backup-target={bucket.target}", "--backup-delay=1s", f"--backup-key-file={key}", env=bucket.env).start()
    until(lambda: copies(member) > 0, "the first base backup")
    bucket.lost = lambda name: bucket.objects.update({name: (bytes(4096), bucket.now())})
    until(lambda: member.put("k", "v") and bucket.lost is None, "an upload without a response")
    wait_backed_up(bucket.target, member.put("k", "v"), bucket.env)
    expect(NOTICE not in member.server.text(), "an own upload was taken for the future")

    directory, abandoned = bucket.names("/log-")[0].rpartition("/")[0], []

    def abandon(name):
        bucket.objects[name[:-16] + "0" * 16] = bytes(4096), bucket.now()
        abandoned.extend(bucket.names(f"{directory}/log-"))

    bucket.lost = abandon
    until(lambda: member.attempt("put", "k", "RESUMED").returncode == 0 and member.revision() > BUMP, "the raised revision")
    wait_backed_up(bucket.target, member.revision(), bucket.env)
    expect_equal(bucket.names(f"{directory}/log-"), abandoned, "the log of the abandoned run")
    history = backup_ranges(bucket.target, bucket.env)[-1]["history"]
    dump = run(ORLOPUTL, "backup", "dump", "k", f"--target={bucket.target}", f"--backup-key-file={key}", f"--history={history}",
               env=bucket.env)
    expect("RESUMED" in dump, f"the new history: {dump}")
