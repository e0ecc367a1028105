"""The continuous backup under leader changes, missing targets and wrong clocks."""
import json
import math
import os
import re
from datetime import datetime
from pathlib import Path

from moments import moment
from testlib import (ORLOPUTL, Clock, Cluster, Member, attempt, expect, expect_equal, folder, free_port, get_text, metric,
                     run, served, test, until, wait_backed_up)


def age(member):
    return metric(member.url, "orlop_backup_age_seconds")


def copies(member):
    return metric(member.url, "orlop_backup_copies_total")


def restored_revision(target, *goal):
    """None: the restore was refused."""
    path = f"{folder()}/restored.db"
    if attempt(ORLOPUTL, "backup", "restore", path, f"--target={target}", *goal).returncode != 0:
        return None
    return json.loads(run(ORLOPUTL, "snapshot", "status", path, "-w", "json"))["revision"]


@test
def every_member_reports_the_age_across_a_leader_change():
    place = folder()
    cluster = Cluster(f"--backup-target=file://{place}").start()
    until(lambda: all(math.isfinite(age(member)) for member in cluster), "an age on every member")
    os.rename(place, f"{place}.away")
    try:
        until(lambda: cluster[0].put("k", "v") and all(age(member) >= 5 for member in cluster), "the age to grow")
        old_leader, new_leader = cluster.leader(), cluster.followers()[0]
        cluster.transfer_leadership(new_leader)
        until(lambda: metric(new_leader.url, "orlop_backup_failures_total") > 0, "the new leader to try the target")
        old_leader.restart()
        until(lambda: math.isfinite(age(old_leader)), "the restarted member to learn the age")
        for member in cluster:
            expect(age(member) >= 5 and metric(member.url, "orlop_backup_failing") == 1, f"{member.name}: age {age(member)}")
        report = new_leader.attempt("doctor")
        expect(report.returncode == 1 and "backup is failing" in report.stdout, f"doctor: {report}")
    finally:
        os.rename(f"{place}.away", place)
    until(lambda: cluster[0].put("k", "v") and all(age(m) < 5 and metric(m.url, "orlop_backup_failing") == 0 for m in cluster),
          "the backup to recover")


@test
def a_backup_that_never_was_has_no_age():
    blocker = f"{folder()}/file"
    open(blocker, "w").close()
    status_url = f"http://127.0.0.1:{free_port()}"
    member = Member().with_data()
    member.start(f"--backup-target=file://{blocker}/backup", f"--listen-metrics-urls={status_url}", "--enable-dashboard")
    until(lambda: metric(member.url, "orlop_backup_failing") == 1, "the failure")
    expect(not math.isfinite(age(member)), f"an age of {age(member)}")
    report = member.attempt("doctor")
    expect(report.returncode == 1 and " s old" not in report.stdout, f"doctor: {report}")
    shown = json.loads(get_text(f"{status_url}/dashboard.json"))["backup"]
    expect("age_s" not in shown and shown["failing"], f"the dashboard shows {shown}")


@test
def a_clock_that_is_ahead_removes_nothing():
    clock, target = Clock(), f"file://{folder()}"
    member = Member(f"--backup-target={target}", "--backup-copy-interval=1s", "--backup-verify-interval=0", env=clock.env).start()

    def write_until_two_more_copies():
        count = copies(member)
        until(lambda: member.put("k", "v") and copies(member) >= count + 2, "two base backups")

    until(lambda: copies(member) > 0, "the first base backup")
    first = member.put("k", "first")
    write_until_two_more_copies()
    clock.set_offset(30 * 86400)
    member.restart()  # so that the process has never seen the right time
    write_until_two_more_copies()
    expect_equal(restored_revision(target, f"--revision={first}"), first, "the oldest revision")


@test
def a_time_is_right_after_a_start_with_the_clock_behind():
    clock, place = Clock(), Path(folder())
    target = f"file://{place}"
    member = Member(f"--backup-target={target}", "--backup-copy-interval=1s", env=clock.env).start()
    until(lambda: copies(member) > 0, "the first base backup")
    good = member.put("k", "good")
    wait_backed_up(target, good)
    then = moment()
    later = member.put("k", "later")
    until(lambda: list(place.glob(f"*/*/log-*-*-{later:016x}-*-*-*")), "a log segment with its time; a base backup may come first")
    clock.set_offset(-400 * 86400)
    member.restart()
    member.put("k", "under the wrong clock")
    during = moment()
    wait_backed_up(target, member.put("k", "after that"))
    clock.set_offset(0)
    member.restart()
    last = member.put("k", "last")
    wait_backed_up(target, last)
    expect_equal(restored_revision(target, f"--time=@{then}"), good, "the revision before the wrong clock")
    expect_equal(restored_revision(target, f"--time=@{during}"), None, "the revision under the wrong clock")
    expect_equal(restored_revision(target), last, "the newest revision")


@test
def a_restore_keeps_the_granted_ttl():
    target, path = f"file://{folder()}", f"{folder()}/restored.db"
    member = Member("--heartbeat-interval=100", "--election-timeout=40000", f"--backup-target={target}").start()
    until(lambda: copies(member) > 0, "the first base backup")
    expect_equal(served(member.url, "lease/grant", {"ID": 7, "TTL": 1})["TTL"], "60", "the granted TTL")
    wait_backed_up(target, member.put("k", "after the grant"))
    restored = Member()
    run(ORLOPUTL, "backup", "restore", path, f"--target={target}")
    run(ORLOPUTL, "snapshot", "restore", path, *restored.identity_flags())
    expect_equal(served(restored.start().url, "lease/timetolive", {"ID": 7}).get("grantedTTL"), "60", "the restored TTL")


@test
def a_clock_step_expires_no_log_file_and_no_upload():
    clock, logs, place = Clock(), Path(folder()), Path(folder())
    rotated, expired = logs / "orlop-2020-01-02T00-00-00.000.log", logs / "orlop-2020-01-01T00-00-00.000.log"
    rotated.touch()
    (logs / "orlop.log").write_text("\n" * ((1 << 20) - 40000))  # a few hundred lines before the rotation
    member = Member(f"--backup-target=file://{place}", "--backup-copy-interval=1s", f"--log-outputs={logs}/orlop.log",
                    "--enable-log-rotation", '--log-rotation-config-json={"maxsize": 1, "maxage": 7}', env=clock.env).start()
    until(lambda: copies(member) > 0, "the first base backup")
    upload = next(place.glob("*/files")) / "0.part-0"
    upload.touch()
    expired.touch()
    os.utime(expired, (0, 0))
    clock.set_offset(30 * 86400)
    count = copies(member)

    def log_some_lines():
        for _ in range(20):
            served(member.url, "auth/role/add", {"name": "logged"})
            served(member.url, "auth/role/delete", {"role": "logged"})
        return not expired.exists()

    until(log_some_lines, "a rotation to delete the expired file")
    until(lambda: copies(member) >= count + 2, "two base backups")
    expect(rotated.exists() and upload.exists(), f"the log file exists: {rotated.exists()}, the upload: {upload.exists()}")


@test
def a_revision_after_an_outage_is_not_dated_before_it():
    target, clock = f"file://{folder()}", Clock()
    member = Member(f"--backup-target={target}", env=clock.env).start()
    wait_backed_up(target, member.put("k", "before"))
    member.stop()
    clock.set_offset(3600)
    restarted = math.floor(clock.now())
    after = member.start().put("k", "after")
    wait_backed_up(target, member.put("k", "later"))
    said = run(ORLOPUTL, "backup", "restore", f"{folder()}/restored.db", f"--target={target}", f"--revision={after}")
    dated = datetime.fromisoformat(re.search(r"as of (\S+)", said)[1]).timestamp()
    expect(dated >= restarted, f"dated {restarted - dated} s before the restart: {said}")


@test
def a_long_delay_holds_up_neither_a_test_restore_nor_a_stop():
    target = f"file://{folder()}"
    member = Member(f"--backup-target={target}", "--backup-delay=1m").start()
    until(lambda: member.put("k", "v") and metric(member.url, "orlop_backup_verified_timestamp_seconds") > 0, "a test restore")
    until(lambda: member.put("k", "v") and age(member) >= 5, "writes that wait for their upload")
    last = member.put("k", "last")
    member.stop()
    expect_equal(restored_revision(target), last, "the newest revision")


@test
def a_member_that_runs_once_a_day_for_a_moment_renews_and_expires_its_backup() -> None:
    clock, target = Clock(), f"file://{folder()}"
    member, revisions = Member(f"--backup-target={target}", "--backup-retention=2d", env=clock.env), []
    for day in range(8):
        clock.set_offset(day * 86400)
        revisions.append(member.start().put("day", str(day)))
        member.stop()
    expect_equal([restored_revision(target, f"--revision={revisions[day]}") for day in (0, 5, 7)], [None, revisions[5], revisions[7]],
                 "the restores of the first day, of two days ago, and of today")
