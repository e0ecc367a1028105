"""After a forced new cluster, a clock step or damage, a restore gives the requested state or advice that works."""
import os
import re
import shutil
import time
import zlib
from pathlib import Path

from backup_trust import expect_refused, restore, restore_member, verified
from backups import copies, restored_revision
from consistency import alarms, snapshot_after
from moments import moment
from revision_times import lookup
from testlib import ORLOPUTL, Clock, Cluster, Member, backup_ranges, expect, expect_equal, folder, run, test, until, wait_backed_up


def expect_value(target, *goal, value):
    done, data = restore(target, *goal)
    written = re.findall(rb"VALUE-\d", data)
    expect(done.returncode == 0 and max(written) == value, f"{goal}: {written}, not {value}: {done}")


def histories_with(target, revision):
    """A history has several rows while a base backup is ahead of its log, so one row says nothing about the whole."""
    return {row["history"] for row in backup_ranges(target) if row["fromRevision"] <= revision <= row["toRevision"]}


def fork_unnoticed(member, value):
    """A member that sees the later history at its start raises its revision instead of reusing it."""
    member.start("--backup-target=").put("k", value)
    member.stop()
    member.start()


@test
def both_histories_of_a_fork_can_be_restored():
    target, cold = f"file://{folder()}", f"{folder()}/cold"
    member = Member(f"--backup-target={target}").start()
    wait_backed_up(target, member.put("k", "VALUE-0"))
    member.stop()
    shutil.copytree(member.data_dir, cold)
    contested = member.start().put("k", "VALUE-1")
    then = moment()
    wait_backed_up(target, member.put("k", "VALUE-2"))
    member.kill()
    after_the_end = moment()
    shutil.rmtree(member.data_dir)
    shutil.move(cold, member.data_dir)
    fork_unnoticed(member, "VALUE-3")
    wait_backed_up(target, max(member.put("k", f"VALUE-{i}") for i in (4, 5)))
    until(lambda: "older data" in backup_ranges(target)[-1]["origin"], "the record of the fork")
    old, new = (f"--history={listed['history']}" for listed in backup_ranges(target))
    piped = run("sh", "-c", '"$@" 2>&1', "sh", ORLOPUTL, "backup", "list", f"--target={target}").splitlines()
    expect_equal([len(line.split(", ")) for line in piped], [6, 6], "the fields that scripts get")
    for goal in [], [f"--revision={contested}"]:
        expect_refused(target, *goal, reason=old.replace("=", " "))
    for goal in [f"--time=@{after_the_end}"], [f"--time=@{after_the_end}", f"--revision={contested}"], [new, f"--time=@{then}"]:
        expect_refused(target, *goal, reason="resumed from older data")
    by_time, by_revision = f"--time=@{then}", f"--revision={contested}"
    for goal in [by_time], [by_time, old], [by_time, by_revision], [old, by_revision]:
        expect_value(target, *goal, value=b"VALUE-1")
    expect_value(target, old, value=b"VALUE-2")
    expect_value(target, new, f"--revision={contested}", value=b"VALUE-3")
    until(lambda: member.put("other", "v") and "would need --history" in member.server.text(), "the leader to report two leaves")
    doctor = member.attempt("doctor")
    expect(doctor.returncode != 0 and f"its history is {new.split('=')[1]}" in doctor.stdout, f"doctor names no history: {doctor}")
    expect_refused(target, "--history=1", reason="is not in the backup")
    member.restart()
    wait_backed_up(target, member.put("k", "VALUE-6"))
    expect_value(target, new, value=b"VALUE-6")


@test
def the_later_writer_reports_a_fork_that_the_earlier_one_makes():
    target = f"file://{folder()}"
    original, clone = Member(f"--backup-target={target}").start(), Member(f"--backup-target={target}")
    wait_backed_up(target, original.put("k", "VALUE-0"))
    original.stop()
    shutil.copytree(original.data_dir, clone.data_dir, dirs_exist_ok=True)
    clone.start()
    for member in clone, original.start():
        until(lambda member=member: "the backup is" in member.attempt("doctor").stdout, "the first check of the backup")
    wait_backed_up(target, original.put("k", "VALUE-1"))
    clone.put("k", "VALUE-2")
    until(lambda: original.put("k", "VALUE-1") and "would need --history" in original.server.text(), "the original to report the fork")


@test
def an_outlived_history_stops_competing_and_keeps_its_beginning():
    target, cold = f"file://{folder()}", f"{folder()}/cold"
    member = Member(f"--backup-target={target}").start()
    wait_backed_up(target, member.put("k", "VALUE-0"))
    member.stop()
    shutil.copytree(member.data_dir, cold)
    wait_backed_up(target, contested := member.start().put("k", "VALUE-1"))
    old = backup_ranges(target)[0]["history"]
    member.kill()
    shutil.rmtree(member.data_dir)
    shutil.move(cold, member.data_dir)
    fork_unnoticed(member, "VALUE-2")
    until(lambda: len(histories_with(target, contested)) == 2, "both histories to have the revision")
    member.stop()
    member.start("--backup-copy-interval=1s", "--backup-retention=1s")
    until(lambda: member.put("k", "VALUE-2") and histories_with(target, contested) == {old}, "retention to shorten the new history")
    until(lambda: member.put("k", "VALUE-2") and "a history that has ended" in member.server.text(), "the leader to outlive the old one")
    findings = member.attempt("doctor", "-w", "jsonl").stdout
    expect(re.search(rf"MB in .*/{old}", findings) and "--history" not in findings, f"doctor: {findings}")
    member.stop()
    expect_value(target, value=b"VALUE-2")
    expect_value(target, f"--history={old}", value=b"VALUE-1")
    expect_refused(target, f"--revision={contested}", reason="pass --history")


@test
def a_time_without_a_fraction_leaves_its_second_out():
    target = f"file://{folder()}"
    member = Member(f"--backup-target={target}").start()
    wait_backed_up(target, member.put("k", "VALUE-0"))
    moment()
    second = int(time.time())
    member.put("k", "VALUE-1")
    moment()
    wait_backed_up(target, member.put("k", "VALUE-2"))
    expect_value(target, f"--time=@{second}", value=b"VALUE-0")
    listed, = backup_ranges(target)
    for end in "from", "to":
        expect_equal(restore(target, f"--time={listed[end]}")[0].returncode, 0, f"the status of a restore to the listed {end}")


@test
def a_history_that_began_under_a_clock_ahead_keeps_its_times_after_a_fork():
    clock, target, cold = Clock(), f"file://{folder()}", f"{folder()}/cold"
    member = Member(f"--backup-target={target}", env=clock.env).start()
    wait_backed_up(target, member.put("k", "VALUE-0"))
    member.stop()
    shutil.copytree(member.data_dir, cold)
    clock.set_offset(30 * 86400)
    wait_backed_up(target, member.start().put("k", "VALUE-1"))
    clock.set_offset(0)
    wait_backed_up(target, member.put("k", "VALUE-2"))
    then = moment()
    wait_backed_up(target, member.put("k", "VALUE-3"))
    member.kill()
    shutil.rmtree(member.data_dir)
    shutil.move(cold, member.data_dir)
    member.start()
    wait_backed_up(target, max(member.put("k", "VALUE-4") for _ in range(4)))
    expect_value(target, f"--time=@{then}", value=b"VALUE-2")


@test
def a_clock_that_was_once_ahead_does_not_claim_the_times_of_a_later_history():
    clock, target = Clock(), f"file://{folder()}"
    member = Member(f"--backup-target={target}", env=clock.env).start()
    wait_backed_up(target, member.put("k", "VALUE-0"))
    clock.set_offset(30 * 86400)
    wait_backed_up(target, member.put("k", "VALUE-1"))
    member.stop()  # so that a log segment keeps the wrong time in its name
    clock.set_offset(0)
    wait_backed_up(target, member.start().put("k", "VALUE-2"))
    member.kill()
    restore_member(member, snapshot_after(lambda m: m.put("k", "VALUE-3")))
    wait_backed_up(target, member.start().put("k", "VALUE-4"))
    then = moment()
    wait_backed_up(target, member.put("k", "VALUE-5"))
    expect_value(target, f"--time=@{then}", value=b"VALUE-4")


@test
def a_step_back_in_the_first_log_segment_does_not_hide_the_times_before_it():
    clock, target = Clock(), f"file://{folder()}"
    member = Member(f"--backup-target={target}", env=clock.env).start()
    wait_backed_up(target, member.put("k", "VALUE-0"))
    then = moment()
    wait_backed_up(target, member.put("k", "VALUE-1"))
    clock.set_offset(-7200)
    wait_backed_up(target, member.put("k", "VALUE-2"))
    member.stop()
    wait_backed_up(target, member.start().put("k", "VALUE-3"))
    member.stop()
    clock.set_offset(0)
    member.start()
    until(lambda: backup_ranges(target)[-1]["to"] > time.strftime("%FT%TZ", time.gmtime(then)), "the corrected time in the backup")
    expect_value(target, f"--time=@{then}", value=b"VALUE-0")


@test
def the_time_before_a_forced_start_is_refused():
    """Only the survivor has a backup, so the target shows no fork."""
    target, cluster = f"file://{folder()}", Cluster()
    survivor = cluster[0]
    survivor.flags.append(f"--backup-target={target}")
    cluster.start().transfer_leadership(survivor)
    until(lambda: copies(survivor) > 0, "the first base backup")
    first = survivor.put("k", "first")
    before = moment()
    wait_backed_up(target, survivor.put("k", "last"))
    survivor.kill()
    cluster.leader().put("k", "lost")
    then = moment()
    for member in cluster.running():
        member.kill()
    forced = survivor.start("--force-new-cluster").put("k", "forced")
    wait_backed_up(target, forced)  # the unknown time ends with the new writer's first mark
    after = moment()
    wait_backed_up(target, survivor.put("k", "later"))
    survivor.restart()
    expect("forced new cluster" in lookup(survivor, then * 1000).get("error", ""), "the cluster vouches for that time")
    expect_refused(target, f"--time=@{then}", reason="is not known")
    for at, revision in (before, first), (after, forced):
        expect_equal(lookup(survivor, at * 1000)["revision"], revision, "the cluster's revision")
        expect_equal(restored_revision(target, f"--time=@{at}"), revision, "the restored revision")


@test
def a_time_that_a_forward_step_skipped_is_refused():
    for step_s in 60, 3600:
        clock, target = Clock(-step_s), f"file://{folder()}"
        member = Member(f"--backup-target={target}", env=clock.env).start()
        wait_backed_up(target, member.put("k", "before"))
        index = int(member.status()["raftIndex"])
        clock.set_offset(0)
        until(lambda member=member, index=index: int(member.status()["raftIndex"]) > index, "the leader to record the step")
        skipped = moment() - step_s // 2
        wanted = member.put("k", "after")
        then = moment()
        wait_backed_up(target, member.put("k", "later"))
        expect_refused(target, f"--time=@{skipped}", reason="skipped that time")
        expect_equal(restored_revision(target, f"--time=@{then}"), wanted, "the revision after the step")


@test
def an_alarm_outlives_a_restart_while_the_target_is_away():
    place = folder()
    target = f"file://{place}"
    good, evil = snapshot_after(lambda m: m.put("k", "GOOD-VALUE")), snapshot_after(lambda m: m.put("k", "EVIL-VALUE"))
    cluster = Cluster(f"--backup-target={target}")
    for member, snapshot in zip(cluster, (evil, good, good), strict=True):
        restore_member(member, snapshot)
    odd, second, third = cluster
    for server in odd.launch(), second.launch():
        server.wait_ready()
    cluster.transfer_leadership(odd)
    until(lambda: copies(odd) > 0, "a base backup of the diverged member")
    revision = odd.revision()
    os.rename(place, f"{place}.away")
    third.start()
    until(lambda: ("CORRUPT", odd.id()) in alarms(odd), "the alarm")
    until(lambda: all(Path(m.data_dir, "member/orlop.backup-alarms").exists() for m in (second, third)), "the alarm to be saved")
    odd.kill()
    cluster.leader().ctl("alarm", "disarm")
    cluster.stop()
    os.rename(f"{place}.away", place)
    for server in second.launch(), third.launch():
        server.wait_ready()
    until(lambda: verified(cluster.leader()), "a verified base backup of good data")
    expect(copies(second) + copies(third) > 0, "the verification of the diverged base backup still counts")
    for listed in backup_ranges(target):
        done, data = restore(target, f"--history={listed['history']}", f"--revision={revision}")
        expect(b"EVIL-VALUE" not in data or "CORRUPT alarm" in done.stderr, f"diverged data without a warning: {done}")
    expect(list(Path(place).glob("*/*/alarm-*")), "the target has no note of the alarm")


@test
def a_corrupt_log_segment_names_a_revision_that_restores():
    place = Path(folder())
    target = f"file://{place}"
    member = Member(f"--backup-target={target}").start()
    until(lambda: copies(member) > 0, "the first base backup")
    wait_backed_up(target, member.put("k", "VALUE-1"))
    member.restart()
    member.put("k", "VALUE-2")
    then = moment()
    wait_backed_up(target, member.put("k", "VALUE-3"))
    member.stop()
    damaged = [path for path in place.glob("*/*/log-*") if b"VALUE-2" in zlib.decompressobj().decompress(path.read_bytes()[16:])]
    expect(damaged, "no log segment has the value")
    for path in damaged:
        path.write_bytes(path.read_bytes().replace(b"orlopzip", b"orlopZIP"))
    for goal in [], [f"--time=@{then}"]:
        done, _ = restore(target, *goal)
        advice = re.search(r"is corrupt.*pass (--revision \d+ --history \w+)", done.stderr)
        expect(done.returncode == 1 and advice, f"{goal}: no advice: {done}")
        expect_value(target, *advice[1].split(), value=b"VALUE-1")
