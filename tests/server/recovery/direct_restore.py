"""`orloputl backup restore --data-dir`."""
import os
import re
import shutil
import time
from pathlib import Path

from backups import copies
from moments import moment
from raises import BUMP, PER_SECOND, expect_at_clock, recovered_revision
from testlib import (ETCD, ORLOPUTL, Clock, Cluster, Member, attempt, expect, expect_equal, folder, metric, run, served, test, until,
                     wait_backed_up)

KEYS = 40


def restore(target, member, *flags):
    """Returns the cluster ID."""
    return re.search(r"of cluster (\w+)", run(ORLOPUTL, "backup", "restore", f"--target={target}", *member.identity_flags(), *flags))[1]


@test
def a_backup_becomes_a_cluster_in_one_command():
    target = f"file://{folder()}"
    old = Member(f"--backup-target={target}").start()
    until(lambda: copies(old) > 0, "the first base backup")
    first = old.put("k", "first")
    wait_backed_up(target, first)
    then = moment()
    last = old.put("k", "last")
    wait_backed_up(target, last)
    old.kill()

    cluster = Cluster()
    ids = [restore(target, member, f"--time=@{then}") for member in cluster]
    expect_equal(len(set(ids)), 1, "the number of cluster IDs")
    expect_equal(os.listdir(cluster[0].data_dir), ["member"], "what a restore leaves")
    for member in cluster.start():
        expect_equal(member.contents(), {"k": "first"}, f"the keys of {member.name}")
        expect_at_clock(member.revision())
    cluster.stop()
    shutil.rmtree(cluster[0].data_dir)
    expect(restore(target, cluster[0]) != ids[0], "members of different points have the same cluster ID")

    refused = attempt(ORLOPUTL, "backup", "restore", f"--target={target}", *old.identity_flags())
    expect(refused.returncode == 1 and "not empty" in refused.stderr, f"a directory with data: {refused}")
    shutil.rmtree(old.data_dir)
    table = attempt(ORLOPUTL, "backup", "list", f"--target={target}", "-w=table")
    expect("come from file names" in table.stderr, "the list does not name its limit")
    source = re.search(r"^\w+", run(ORLOPUTL, "backup", "list", f"--target={target}"))[0]
    restore(target, old)
    wait_backed_up(target, raised := expect_at_clock(old.start().revision()))
    again = Member()
    restore(target, again, f"--cluster={source}")
    expect(again.start().revision() > raised, "a second restore does not pass the revisions of the first")


def backed_up() -> str:
    target = f"file://{folder()}"
    member = Member(f"--backup-target={target}").start()
    until(lambda: copies(member) > 0, "the first base backup")
    for i in range(KEYS):
        member.put(f"k{i}", "v" * 4096)
    wait_backed_up(target, member.revision())
    member.kill()
    return target


@test
def restored_members_agree_without_reading_their_values() -> None:
    target, cluster = backed_up(), Cluster()
    for member in cluster:
        restore(target, member)
    for m in cluster.start():
        until(lambda m=m: metric(m.url, 'orlop_consistency_members{result="verified"}') == 2, f"{m.name} to verify the others")
        expect(metric(m.url, "orlop_read_values_total") < KEYS, f"{m.name} has read its values")


@test
def old_data_is_set_aside_only_for_a_complete_restore():
    target = f"file://{folder()}"
    member = Member(f"--backup-target={target}").start()
    until(lambda: copies(member) > 0, "the first base backup")
    first = member.put("k", "first")
    wait_backed_up(target, member.put("k", "last"))

    def refused(*flags):
        before = sorted(os.listdir(member.data_dir))
        done = attempt(ORLOPUTL, "backup", "restore", f"--target={target}", *member.identity_flags(), "--set-aside", *flags)
        expect(done.returncode != 0 and sorted(os.listdir(member.data_dir)) == before, f"{flags}: {done}")
        return done.stderr
    expect("is in use" in refused(), "a running member")
    member.kill()
    expect("ends at revision" in refused("--revision=999"), "a revision that the backup lacks")
    for wrong in os.path.dirname(member.data_dir), f"{member.data_dir}/member":
        expect("is not a data directory" in refused(f"--data-dir={wrong}") and not os.path.exists(f"{wrong}/member"), wrong)
    os.symlink(f"{member.data_dir}/member", f"{(linked := folder())}/member")
    expect("symbolic link" in refused(f"--data-dir={linked}"), "a member on another disk")
    split = Member(f"--wal-dir={(wal_dir := folder())}").start()
    split.put("k", "old")
    split.stop()
    restore(target, split, "--set-aside")
    expect_equal(split.start().contents(), {"k": "last"}, "the keys of a member with a separate WAL")
    expect(any(name.endswith(".wal") for name in os.listdir(f"{wal_dir}/before-restore-1")), "its old WAL is gone")

    restore(target, new := Member(), "--set-aside")
    expect_equal(os.listdir(new.data_dir), ["member"], "a directory that had no data")
    for _ in range(2):
        restore(target, member, "--set-aside", f"--revision={first}")
    expect_equal(sorted(os.listdir(member.data_dir)), ["member", "member.before-restore-1", "member.before-restore-2"], "the directory")
    expect_equal(member.start().contents(), {"k": "first"}, "the restored keys")
    member.kill()
    shutil.rmtree(f"{member.data_dir}/member")
    os.rename(f"{member.data_dir}/member.before-restore-1", f"{member.data_dir}/member")
    expect_equal(member.start().contents(), {"k": "last"}, "the keys that were set aside")


@test
def a_failed_restore_leaves_no_directory():
    place, data_dir = Path(folder()), Path(folder(), "new", "data")
    target = f"file://{place}"
    member = Member(f"--backup-target={target}").start()
    until(lambda: copies(member) > 0, "the first base backup")
    member.kill()
    max(place.glob("*/files/*"), key=lambda path: path.stat().st_size).write_text("corrupt")
    for words, status in (([f"--data-dir={data_dir}"], 1), ([f"--data-dir={data_dir}", "--name=a", "--initial-cluster=b=http://b:1"], 1),
                          ([f"--data-dir={data_dir}", "--bump-revision=-1"], 128), ([f"--data-dir={data_dir}", "file"], 128),
                          ([data_dir, "--name=a"], 128), ([], 128)):
        done = attempt(ORLOPUTL, "backup", "restore", f"--target={target}", *words)
        expect(done.returncode == status and not data_dir.parent.exists(), f"{words}: {done}")


def stop_with_backups(fill):
    """The commands that restore the final state of a member."""
    target, snapshot = f"file://{folder()}", f"{folder()}/snapshot.db"
    member = Member(f"--backup-target={target}").start()
    wait_backed_up(target, 1)  # a stop does not wait long for the first base backup
    fill(member)
    member.ctl("snapshot", "save", snapshot)
    member.stop()
    return [ORLOPUTL, "backup", "restore", f"--target={target}"], [ORLOPUTL, "snapshot", "restore", snapshot]


@test
def a_restore_can_leave_out_leases_and_their_keys():
    def fill(member):
        served(member.url, "lease/grant", {"ID": 7, "TTL": 3600})
        for key, leases in ("plain", [0]), ("lock", [7]), ("leased-later", [0, 7]), ("freed", [7, 0]), ("deleted", [7]):
            for lease in leases:
                member.ctl("put", key, "v", f"--lease={lease}")
        member.ctl("del", "deleted")

    for command, bump in zip(stop_with_backups(fill), ("--bump-revision=1", f"--bump-revision={BUMP}"), strict=True):
        member = Member()
        expect_equal(attempt(*command, *member.identity_flags(), "--drop-leases", "--bump-revision=0").returncode, 128, "the status")
        expect("and 2 key(s)" in run(*command, *member.identity_flags(), "--drop-leases", bump), "the keys are not counted")
        run(ORLOPUTL, "check", member.data_dir)
        expect_equal(member.start().contents(), {"plain": "v", "freed": "v"}, f"the keys after {command}")
        expect_equal(served(member.url, "lease/leases", {}).get("leases"), None, "the leases")


@test
def a_backup_and_a_snapshot_restore_to_the_same_state():
    def state(member):
        pages = {route: served(member.url, route, {}) for route in ("maintenance/hashkv", "lease/leases", "auth/user/list")}
        alarms = [alarm["alarm"] for alarm in served(member.url, "maintenance/alarm", {}).get("alarms", [])]
        members = [each["peerURLs"] for each in served(member.url, "cluster/member/list", {})["members"]]
        return [{**page, "header": page["header"]["revision"]} for page in pages.values()], alarms, members, member.contents()

    def fill(member):
        served(member.url, "lease/grant", {"ID": 7, "TTL": 3600})
        member.ctl("put", "lock", "v", "--lease=7")
        member.ctl("user", "add", "reader:secret")
        for value in "old", "x" * 5000:
            member.put("k", value)
        served(member.url, "cluster/member/add", {"peerURLs": ["http://127.0.0.1:1"], "isLearner": True})
        served(member.url, "maintenance/alarm", {"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": 5})

    commands = stop_with_backups(fill)
    for flags in ["--bump-revision=9"], ["--bump-revision=0"], ["--bump-revision=9", "--drop-leases"], ["--bump-revision=5"]:
        member, target, snapshot, states = Member(), f"file://{folder()}", f"{folder()}/snapshot.db", []
        for command in commands:
            shutil.rmtree(member.data_dir, ignore_errors=True)
            marked = ["--mark-compacted"] if "snapshot" in command and flags != ["--bump-revision=0"] else []
            run(*command, *member.identity_flags(), *flags, *marked)
            run(ORLOPUTL, "check", member.data_dir)
            states.append(state(member.start()))
            member.stop()
        expect_equal(states[0], states[1], f"the state after {flags}")
        member.start(f"--backup-target={target}").put("later", "v")  # the next round restores a restored cluster
        member.ctl("snapshot", "save", snapshot)
        member.stop()
        commands = [ORLOPUTL, "backup", "restore", f"--target={target}"], [ORLOPUTL, "snapshot", "restore", snapshot]


@test
def a_restore_removes_the_history_that_the_log_compacts():
    def fill(member):
        until(lambda: copies(member) > 0, "the first base backup")
        for _ in range(10):
            member.ctl("compact", [member.put("k", os.urandom(10**6)) for _ in range(3)][-1])

    run(*stop_with_backups(fill)[0], path := f"{folder()}/restored.db")
    expect(os.path.getsize(path) < 10**7, f"{os.path.getsize(path)} bytes of the 30 MB in the log are left")


def restored_revision(command: list[str], member: Member, *flags: str) -> int:
    shutil.rmtree(member.data_dir, ignore_errors=True)
    return int(re.findall(r"of cluster \w+, revision (\d+)", run(*command, *member.identity_flags(), *flags))[0])


@test
def no_restore_into_one_member_reuses_the_revisions_of_an_earlier_one() -> None:
    member, seen, snapshot = Member(), 0, f"{folder()}/snapshot.db"
    for command in stop_with_backups(lambda member: member.put("k", "v")) * 2:
        expect_equal(restored_revision(command, member, "--bump-revision=7"), 9, "the revision after an explicit bump")
        expect(expect_at_clock(restored_revision(command, member)) > seen, f"{command} uses revision {seen} again")
        seen = member.start().put("k", "seen")
        member.ctl("snapshot", "save", snapshot)
        member.stop()
    older = shutil.copy(snapshot, folder())
    for file in snapshot, older, snapshot, snapshot:  # their revisions are less than a bump behind the clock
        revision = restored_revision([ORLOPUTL, "snapshot", "restore", file], member)
        expect(expect_at_clock(revision) > seen, f"revision {seen} is used again")
        seen = member.start().put("k", "seen")
        if file == older:
            member.ctl("snapshot", "save", snapshot)
        member.stop()
    command = [ORLOPUTL, "snapshot", "restore", older, f"--bump-revision={BUMP}", "--raise-to-time=now"]
    expect(restored_revision(command, member) > seen + BUMP // 2, "the time has replaced an explicit bump")


@test
def recoveries_from_two_survivors_of_a_restored_cluster_share_no_revision() -> None:
    cluster, command = Cluster(size=2), stop_with_backups(lambda member: member.put("k", "v"))[1]
    one_time = f"--raise-to-time=@{int(time.time())}"
    for member in cluster:
        restored_revision(command, member, one_time)
    seen = cluster.start().leader().put("k", "seen")
    cluster.stop()
    for survivor in cluster:
        revision = recovered_revision(run(ORLOPUTL, "recover", survivor.data_dir, "--yes"))
        expect(revision > seen, f"revision {seen} is used again")
        seen = revision


@test
def a_revision_that_a_second_restore_has_skipped_names_the_replaced_history() -> None:
    target, snapshot = f"file://{folder()}", f"{folder()}/snapshot.db"
    member = Member(f"--backup-target={target}")
    restored_revision(stop_with_backups(lambda member: member.put("k", "v"))[1], member)
    member.start().ctl("snapshot", "save", snapshot)
    wait_backed_up(target, member.revision())
    wait_backed_up(target, replaced := member.put("k", "replaced"))
    member.stop()
    restored_revision([ORLOPUTL, "snapshot", "restore", snapshot], member)
    wait_backed_up(target, member.start().put("k", "since"))
    member.stop()
    restored_revision([ORLOPUTL, "backup", "restore", f"--target={target}", f"--revision={replaced}"], again := Member())
    expect_equal(again.start().contents(), {"k": "replaced"}, "the keys")


@test
def members_that_are_restored_separately_rise_together_at_their_first_start() -> None:
    cluster, seen = Cluster(size=2), 0
    for command in stop_with_backups(lambda member: member.put("k", "v")):
        for member in cluster:
            restored_revision(command, member)
        revision, = {member.revision() for member in cluster.start()}
        expect(expect_at_clock(revision) > seen, f"{command} uses revision {seen} again")
        cluster.stop()
        seen = cluster.start().leader().put("k", "seen")
        expect_equal(seen, revision + 1, "the revision of a write after a restart")
        cluster.stop()
    for member in cluster:
        restored_revision(command, member, f"--bump-revision={BUMP}")
    expect_equal(cluster.start().leader().revision(), 2 + BUMP, "the revision after an explicit bump")


@test
def several_members_add_the_fixed_bump_only_with_an_unusable_clock() -> None:
    clock, snapshot = Clock(), f"{folder()}/db"
    cluster, source = Cluster(size=2), Member()
    run(*stop_with_backups(lambda member: member.put("k", "v"))[0], *source.identity_flags())
    risen = source.start().revision()
    source.ctl("snapshot", "save", snapshot)

    def restore_all(offset: int) -> int:
        clock.set_offset(offset)
        for member in cluster:
            member.env = clock.env
            restored_revision([ORLOPUTL, "snapshot", "restore", snapshot], member)
        revision, = {member.revision() for member in cluster.start()}
        cluster.stop()
        return revision

    expect(risen + 60 * PER_SECOND < restore_all(60) < risen + BUMP // 2, "the revision is not that of the clock")
    expect(risen + BUMP < restore_all(-3600) < risen + BUMP + PER_SECOND, "the revision lacks the fixed bump")


@test
def members_that_are_exported_before_their_rise_get_the_fixed_bump() -> None:
    source, snapshot, file = Member(), f"{folder()}/db", f"{folder()}/db"
    run(*stop_with_backups(lambda member: member.put("k", "v"))[1], *source.identity_flags())
    seen = source.start().put("k", "risen")
    source.ctl("snapshot", "save", snapshot)
    cluster = Cluster(programs=[ETCD] * 2)
    for member in cluster:
        restored_revision([ORLOPUTL, "snapshot", "restore", snapshot], member)
        restored, member.data_dir = member.data_dir, f"{folder()}/etcd"
        run(ORLOPUTL, "export", "--directory", f"--data-dir={restored}", member.data_dir)
    revision, = {member.revision() for member in cluster.start()}
    expect(seen + BUMP <= revision < seen + 2 * BUMP, f"etcd goes on from {revision}, after {seen}")
    expect_equal(cluster[0].put("new", "v"), revision + 1, "the revision of a write")
    expect_equal(cluster[1].contents(), {"k": "risen", "new": "v"}, "the keys")
    expect("compacted" in cluster[0].attempt("get", "k", f"--rev={seen + 5000}").stderr, "a skipped revision can be read")
    run(ORLOPUTL, "export", f"--data-dir={restored}", file)
    expect_equal(restored_revision([ORLOPUTL, "snapshot", "restore", file], Member(), "--bump-revision=0"), revision, "the file's revision")


@test
def members_that_are_restored_separately_rise_only_to_one_given_time() -> None:
    cluster = Cluster(size=2)
    for command in stop_with_backups(lambda member: member.put("k", "v")):
        expect_equal({restored_revision(command, m) for m in cluster}, {2 + BUMP}, "the revisions without a time")
        advice = re.search(r"--raise-to-time @\d+", attempt(*command, *cluster[0].identity_flags(), "--raise-to-time=now").stderr)
        expect(advice, "a relative time would give each member another revision")
        revision, = {restored_revision(command, m, *advice[0].split()) for m in cluster}
        expect_at_clock(revision)
        ahead = revision // PER_SECOND + 3600  # by the clock of the machine that runs the Helm chart's restore
        expect_equal(restored_revision(command, cluster[0], f"--raise-to-time=@{ahead}"), ahead * PER_SECOND, "the revision")


@test
def a_restored_nospace_alarm_clears_when_the_quota_has_room():
    """An alarm from etcd has no mark of a quota either."""
    def fill(member):
        member.put("k", "v")
        served(member.url, "maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": member.id()})

    member = Member()
    run(*stop_with_backups(fill)[0], *member.identity_flags())
    member.start()
    until(lambda: member.attempt("put", "k", "writable").returncode == 0, "the alarm to clear")
