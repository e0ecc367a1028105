"""A backup records where each history began, is complete after a clean stop, and notices damage to its target."""
import os
import shutil
import tempfile
from pathlib import Path

from backup_trust import corrupt, failing, restore, verified
from backups import copies, restored_revision
from testlib import (ORLOPUTL, Clock, Cluster, Member, at_end, attempt, backup_ranges, expect, expect_equal, folder, free_port, run, skip,
                     test, until, wait_backed_up)


def origins(target):
    return {row["origin"] for row in backup_ranges(target)}


@test
def the_newest_state_follows_restores_and_recoveries_whatever_the_clock_says():
    clock, target, cold = Clock(), f"file://{folder()}", f"{folder()}/cold"
    member = Member(f"--backup-target={target}", env=clock.env).start()
    early = member.put("k", "early")
    member.stop()
    member.start().put("k", "accident")
    member.stop()
    cluster = backup_ranges(target)[0]["cluster"]
    shutil.rmtree(member.data_dir)
    run(ORLOPUTL, "backup", "restore", f"--target={target}", f"--revision={early}", *member.identity_flags())
    clock.set_offset(-30 * 86400)
    kept = member.start().put("k", "restored")
    member.stop()
    expect_equal(origins(target), {"new cluster", f"restored from revision {early} of cluster {cluster}"}, "the origins")
    expect_equal(restored_revision(target), kept, "the newest state after a restore")
    shutil.copytree(member.data_dir, cold)
    member.start().put("k", "given up")
    member.stop()
    shutil.rmtree(member.data_dir)
    shutil.move(cold, member.data_dir)
    member.start("--backup-target=").ctl("member", "add", "lost", f"--peer-urls=http://127.0.0.1:{free_port()}")
    member.stop()
    run(ORLOPUTL, "recover", member.data_dir, "--yes")
    last = member.start().put("k", "recovered")
    member.stop()
    expect(f"forced recovery at revision {kept}" in origins(target), f"the origins: {origins(target)}")
    expect_equal(restored_revision(target), last, "the newest state after a recovery")


@test
def a_point_that_no_restored_cluster_has_is_refused_with_the_ranges():
    target = f"file://{folder()}"
    member = Member(f"--backup-target={target}").start()
    wait_backed_up(target, before := member.put("k", "before"))
    member.stop()
    shutil.rmtree(member.data_dir)
    run(ORLOPUTL, "backup", "restore", f"--target={target}", *member.identity_flags(), "--initial-cluster-token=second")
    wait_backed_up(target, after := member.start().put("k", "after"))
    member.stop()
    expect_equal(len({row["cluster"] for row in backup_ranges(target)}), 2, "the number of clusters")
    for point in f"--revision={before + 1}", f"--revision={after + 1}", "--time=2001-01-01T00:00:00Z":
        done = attempt(ORLOPUTL, "backup", "restore", f"--target={target}", point, f"{folder()}/db")
        phrases = "is not in the backup", f" to {before} (", f" to {after} ("
        expect(done.returncode == 1 and all(phrase in done.stderr for phrase in phrases), f"{point}: {done}")


@test
def a_cluster_that_stops_cleanly_leaves_every_write_in_the_backup():
    target = f"file://{folder()}"
    cluster = Cluster(f"--backup-target={target}").start()
    leader = cluster.leader()
    until(lambda: copies(leader) > 0, "the first base backup")
    last = leader.put("k", "last")
    for member in leader, *cluster.followers():
        member.stop()
    expect_equal(restored_revision(target), last, "the restored revision")


@test
def a_stop_without_the_target_warns_and_an_emptied_target_is_reported():
    place = folder()
    member = Member(f"--backup-target=file://{place}").start()
    until(lambda: Path(member.data_dir, "member/orlop.backup").exists(), "the member to remember its backup")
    os.rename(place, f"{place}.away")
    last = member.put("k", "v")
    server = member.server
    member.stop()
    expect("the backup may lack the last writes" in server.text(), server.text()[-2000:])
    os.mkdir(place)
    member.start()
    until(lambda: "no longer holds this cluster's earlier backups" in member.server.text(), "the warning")
    until(lambda: restored_revision(f"file://{place}") == last and not failing(member), "a new backup")


@test
def a_target_that_is_not_mounted_after_a_restart_is_reported():
    """A link to another file system stands in for the mount."""
    mount_point = Path(folder(), "backup")
    if not os.access("/dev/shm", os.W_OK) or os.stat("/dev/shm").st_dev == mount_point.parent.stat().st_dev:
        skip("there is no second file system")
    disk = tempfile.mkdtemp(dir="/dev/shm")
    at_end(shutil.rmtree, disk)
    mount_point.symlink_to(disk)
    member = Member(f"--backup-target=file://{mount_point}").start()
    until(lambda: Path(member.data_dir, "member/orlop.backup").exists(), "the member to remember its backup")
    member.stop()
    mount_point.unlink()
    mount_point.mkdir()
    for _ in range(2):
        member.start()
        until(lambda: "Mount it" in member.server.text() and failing(member), "the report")
        last = member.put("k", "v")
        member.stop()
    shutil.rmtree(mount_point)
    mount_point.symlink_to(disk)
    member.start()
    until(lambda: restored_revision(f"file://{disk}") == last and not failing(member), "the backup to continue")


@test
def changed_bytes_are_found_between_base_backups():
    place = Path(folder())
    target = f"file://{place}"
    member = Member(f"--backup-target={target}", "--backup-verify-interval=24s").start()
    until(lambda: verified(member), "the first test restore")
    member.stop()
    expect("The backup is intact: 1 base backup" in run(ORLOPUTL, "backup", "verify", f"--target={target}"), "no summary")
    for pattern, damage, words in (("*/*/log-*", corrupt, "is corrupt"), ("*/*/copy-*", corrupt, "is corrupt"),
                                   ("*/files/*", corrupt, "is corrupt"), ("*/files/*", os.remove, "is missing")):
        damaged = Path(shutil.copytree(place, f"{folder()}/target"))
        path = max(damaged.glob(pattern), key=os.path.getsize)
        damage(path)
        done = attempt(ORLOPUTL, "backup", "verify", f"--target=file://{damaged}")
        expect(done.returncode == 10 and words in done.stdout and path.name in done.stdout, f"{pattern}: {done}")
    corrupt(max(place.glob("*/files/*"), key=os.path.getsize))
    member.start()
    until(lambda: "backup verification failed" in member.server.text(), "the partial check to find it")
    until(lambda: verified(member) and not failing(member), "a repair")
    done, _ = restore(target)
    expect(done.returncode == 0 and "corrupt" not in done.stderr, f"the restore: {done}")


@test
def a_gap_is_logged_and_named_by_doctor_and_verify() -> None:
    place = Path(folder())
    member = Member(f"--backup-target=file://{place}").start()
    until(lambda: copies(member) > 0, "the first base backup")
    member.restart()
    lost = member.put("k", "lost")
    member.restart()
    member.put("k", "later")
    member.stop()
    for path in sorted(place.glob("*/*/after-*"))[0].parent.glob("log-*"):
        path.unlink()
    member.start()
    until(lambda: member.put("k", "v") and "the backup has a gap" in member.server.text(), "the warning")
    for said in member.attempt("doctor", "-w", "jsonl").stdout, attempt(ORLOPUTL, "backup", "verify", f"--target=file://{place}").stdout:
        expect(f"has a gap: revisions {lost} to" in said, said)
