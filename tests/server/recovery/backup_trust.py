"""A restore gives what was asked or fails, and a backup that was not verified is not shown as good."""
import contextlib
import os
import re
import shutil
from pathlib import Path

from backups import copies, restored_revision
from consistency import alarms, snapshot_after
from moments import moment
from testlib import (ORLOPUTL, Clock, Cluster, Member, attempt, backup_ranges, expect, expect_equal, folder, metric, run, test, until,
                     wait_backed_up)


def restore(target, *goal):
    """The result of the command, and the bytes of the file."""
    path = Path(folder(), "restored.db")
    done = attempt(ORLOPUTL, "backup", "restore", path, f"--target={target}", *goal)
    return done, path.read_bytes() if path.exists() else b""


def expect_refused(target, *goal, reason):
    done, _ = restore(target, *goal)
    expect(done.returncode == 1 and reason in done.stderr, f"{goal}: a refusal with {reason!r}: {done}")


def failing(member):
    return metric(member.url, "orlop_backup_failing") == 1


def verified(member):
    return metric(member.url, "orlop_backup_verified_timestamp_seconds") > 0


def corrupt(path):
    with open(path, "r+b") as file:
        file.write(b"not the original")


def restore_member(member, snapshot, *flags):
    shutil.rmtree(member.data_dir, ignore_errors=True)
    run(ORLOPUTL, "snapshot", "restore", snapshot, *member.identity_flags(), *flags)


@test
def the_data_of_a_diverged_leader_is_not_restored():
    target = f"file://{folder()}"
    good, evil = snapshot_after(lambda m: m.put("k", "GOOD-VALUE")), snapshot_after(lambda m: m.put("k", "EVIL-VALUE"))
    cluster = Cluster(f"--backup-target={target}")
    for member, snapshot in zip(cluster, (good, good, evil), strict=True):
        restore_member(member, snapshot)
    odd = cluster.start()[2]
    cluster.transfer_leadership(odd)
    until(lambda: ("CORRUPT", odd.id()) in alarms(odd) and copies(odd) > 0 and failing(odd), "an alarm and a failing backup")
    until(lambda: b"EVIL-VALUE" in restore(target, "--allow-diverged")[1] and b"EVIL-VALUE" not in restore(target)[1],
          "the diverged base backup to need --allow-diverged")
    expect(" s old" not in odd.attempt("doctor").stdout, "doctor calls the backup good")
    odd.stop()
    leader = cluster.leader()
    until(lambda: verified(leader) and copies(leader) > 0 and not failing(leader), "a verified base backup of good data")
    expect(b"GOOD-VALUE" in restore(target)[1], "the good value is not restored")


@test
def a_restore_clears_an_alarm_that_names_no_member():
    cluster = Cluster(size=2)
    for member in cluster:
        restore_member(member, snapshot_after(lambda m, member=member: m.put("k", member.name)))
    cluster.start()
    until(lambda: ("CORRUPT", 0) in alarms(cluster[0]), "the alarm")
    report = cluster[0].attempt("doctor").stdout
    expect("no majority agrees" in report and "member remove" not in report, report)
    path = f"{folder()}/chosen.db"
    cluster[0].ctl("snapshot", "save", path)
    cluster.stop()
    for member in cluster:
        restore_member(member, path, "--initial-cluster-token=second")
    expect_equal(alarms(cluster.start()[0]), [], "the alarms")
    cluster[1].put("k", "writable")


def write_during_an_outage():
    """The leader's marks of these writes are lost. Returns the target, and the revision at a time between two writes."""
    place = folder()
    target = f"file://{place}"
    member = Member(f"--backup-target={target}").start()
    wait_backed_up(target, member.put("k", "first"))  # this one may be in the base backup alone, ahead of the log
    wait_backed_up(target, member.put("k", "before"))
    os.rename(place, f"{place}.away")
    moment()
    wanted = member.put("k", "wanted")
    then = moment()
    member.put("k", "accident")
    member.kill()
    os.rename(f"{place}.away", place)
    wait_backed_up(target, member.start().put("k", "after"))
    return target, wanted, then


@test
def a_time_in_an_outage_is_exact_after_a_leader_change():
    target, wanted, then = write_during_an_outage()
    expect_equal(restored_revision(target, f"--time=@{then}"), wanted, "the revision")


@test
def a_time_under_a_leader_that_is_ahead_is_refused():
    clock, target = Clock(), f"file://{folder()}"
    member = Member(f"--backup-target={target}", env=clock.env).start()
    wait_backed_up(target, member.put("k", "before"))
    member.stop()
    clock.set_offset(60)
    wanted = member.start().put("k", "under the wrong clock")
    then = moment()
    wait_backed_up(target, wanted)
    member.stop()
    clock.set_offset(0)
    wait_backed_up(target, member.start().put("k", "after"))
    expect_refused(target, f"--time=@{then}", reason="Available: revision")


@test
def a_failed_verification_outlives_the_process():
    place = Path(folder())
    member = Member(f"--backup-target=file://{place}", "--backup-copy-interval=1s", "--backup-verify-interval=1s").start()
    member.put("large", os.urandom(400000))

    def doubts():
        return [path for path in place.glob("*/*/doubt-*") if "." not in path.name]  # not one that is still being written

    def corrupt_until_noted():
        for path in place.glob("*/files/*"):
            with contextlib.suppress(FileNotFoundError):
                if "." not in path.name and path.stat().st_size > 400000:
                    corrupt(path)
        return doubts()

    until(corrupt_until_noted, "a note of the failed verification")
    member.kill()
    member.start("--backup-copy-interval=1h", "--backup-verify-interval=24h")
    until(lambda: not doubts() and not failing(member), "a repair, long before the next base backup is due")
    done, _ = restore(f"file://{place}")
    expect(done.returncode == 0 and "corrupt" not in done.stderr, f"the restore: {done}")


@test
def a_corrupt_small_file_is_replaced_by_the_next_base_backup():
    place = Path(folder())
    member = Member(f"--backup-target=file://{place}", "--backup-copy-interval=1s", "--backup-verify-interval=0").start()
    until(lambda: copies(member) > 0, "the first base backup")
    options = [path for path in place.glob("*/files/*") if "." not in path.name and b"RocksDB option file" in path.read_bytes()]
    expect(options, "there is no options file")
    corrupt(options[0])
    count = copies(member)
    until(lambda: copies(member) >= count + 2, "two base backups")
    done, _ = restore(f"file://{place}")
    expect(done.returncode == 0 and "corrupt" not in done.stderr, f"the restore: {done}")


@test
def a_lost_log_segment_does_not_shorten_the_newest_state():
    place = Path(folder())
    target = f"file://{place}"
    member = Member(f"--backup-target={target}")
    for value in "abc":
        last = member.start().put("k", value)
        wait_backed_up(target, last)
        member.stop()
    _, middle, newest = sorted({path.parent.name for path in place.glob("*/*/log-*")})
    for writer, pattern, damage in ((middle, "log-*", os.remove), (middle, "after-*", os.remove),
                                    (middle, "log-*", lambda p: os.truncate(p, 0)), (newest, "log-*", lambda p: os.truncate(p, 0))):
        damaged = Path(shutil.copytree(place, f"{folder()}/target"))
        paths = list(damaged.glob(f"*/{writer}/{pattern}"))
        expect(paths, f"there is no {pattern}")
        for path in paths:
            damage(path)
        for goal in [], ["--time=now"], [f"--revision={last}"]:
            expect_refused(f"file://{damaged}", *goal, reason=f"the cluster reached revision {last}")
        warnings = attempt(ORLOPUTL, "backup", "list", f"--target=file://{damaged}").stderr
        expect(f"reached revision {last}" in warnings, f"the list hides the gap: {warnings}")
        (listed,) = backup_ranges(f"file://{damaged}")
        expect_equal(restored_revision(f"file://{damaged}", f"--revision={listed['toRevision']}"), listed["toRevision"], "the listed end")


@test
def now_is_not_an_empty_history_and_a_second_restore_skips_the_first():
    place, path = folder(), f"{folder()}/restored.db"
    target = f"file://{place}"
    member = Member(f"--backup-target={target}").start()
    wanted = member.put("k", "precious")
    wait_backed_up(target, wanted)
    member.kill()
    shutil.rmtree(member.data_dir)
    os.rename(place, f"{place}.unmounted")  # otherwise it would not start empty
    os.mkdir(place)
    member.start()
    until(lambda: backup_ranges(target), "a backup of the empty member")
    member.kill()
    shutil.copytree(f"{place}.unmounted", place, dirs_exist_ok=True)
    expect_refused(target, "--time=now", reason="Available: revision")
    seen = 0
    for _ in range(2):
        advice = run(ORLOPUTL, "backup", "restore", path, f"--target={target}", f"--revision={wanted}")
        restore_member(member, path, *re.findall(r"(--bump-revision) (\d+)", advice)[0] if seen else ())
        expect(member.start().revision() > seen, f"revision {seen} is used again")
        seen = member.put("k", "seen")
        wait_backed_up(target, seen)
        member.kill()
        os.remove(path)


@test
def now_is_not_the_history_whose_clock_was_ahead():
    clock, target, path = Clock(30 * 86400), f"file://{folder()}", f"{folder()}/snapshot.db"
    member = Member(f"--backup-target={target}", env=clock.env).start()
    wait_backed_up(target, member.put("k", "old"))
    member.ctl("snapshot", "save", path)
    member.kill()
    clock.set_offset(0)
    restore_member(member, path)
    last = member.start().put("k", "new")
    member.stop()
    expect_equal(restored_revision(target, "--time=now"), last, "the restored revision")


@test
def doctor_finds_a_missing_or_different_target():
    cluster = Cluster()
    for member in cluster.members[:2]:
        member.flags.append(f"--backup-target=file://{folder()}")
    cluster.start().transfer_leadership(cluster[0])
    until(lambda: "m1: its backup is failing, although the leader's works" in cluster[0].attempt("doctor").stdout, "doctor to name m1")
    cluster.transfer_leadership(cluster[2])
    report = cluster[0].attempt("doctor")
    expect(report.returncode == 1 and "m2: is the leader and has no --backup-target" in report.stdout and " s old" not in report.stdout,
           f"doctor: {report}")
