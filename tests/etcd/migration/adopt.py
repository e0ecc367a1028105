"""`orlopctl adopt` reports only what it verified, and the procedures that it and `orloputl export` print work."""
import json
import os
import re
import shutil
from pathlib import Path

from testlib import (ETCD, ETCDUTL, LONG, ORLOP, ORLOPCTL, ORLOPUTL, PATIENCE, Cluster, Member, Server, attempt, expect, expect_equal,
                     folder, get_text, old_etcd, run, served, test, until, wait_backed_up)
from testlib import etcd_files
from testlib.advice import paste


def adopt(member, *words):
    return Server(["adopt", member.url, f"--dial-timeout={PATIENCE}s", f"--command-timeout={PATIENCE}s", *words], program=ORLOPCTL)


def commands_of(process):
    """Waits until adopt has printed a step."""
    step = until(lambda: re.search(r"as root:\n\n((?:    .*\n)+)\n", process.output()) or not process.running, "a step")
    expect(step is not True, f"adopt printed no step: {process.output()} {process.text()}")
    return step[1]


def expect_end(process, status, *texts):
    got = process.wait_exit()
    said = process.output() + process.text()
    expect(got == status and all(text in said for text in texts), f"expected status {status} and {texts}, got {got}: {said}")
    expect(status == 0 or "member is orlop" not in said, f"a failure is reported as done: {said}")


def wait_for_cluster_version(*members):
    until(lambda: all(json.loads(get_text(f"{m.url}/version"))["etcdcluster"] == "3.7.0" for m in members), "the cluster version")


def etcd_alone(*flags):
    member = Member(*flags, program=ETCD).start()
    for key in "abc":
        member.put(key, "old")
    return member


def start_elsewhere(member, program):
    """On another port, where adopt does not see it."""
    other = Member(name=member.name, program=program)
    other.data_dir, other.peer_url = member.data_dir, member.peer_url
    return other.start()


def adopt_after(change):
    """Migrates a single member; `change` is called between the stop of etcd and the start of orlop."""
    member = etcd_alone()
    process = adopt(member)
    commands_of(process)
    member.stop()
    change(member)
    member.program = ORLOP
    member.start()
    return process


@test
def adopt_fails_when_orlop_starts_empty():
    expect_end(adopt_after(lambda member: shutil.rmtree(member.data_dir)), 1, "does not have the data", "revision 1,")


@test
def adopt_stops_no_etcd_that_is_too_new():
    """The next release is played by a copy of etcd with another version string."""
    newer = Path(shutil.copy(ETCD, folder()))
    newer.write_bytes(newer.read_bytes().replace(b"3.7.5", b"3.8.1").replace(b"3.7.0", b"3.8.0"))
    expect_end(adopt(Member(program=str(newer)).start()), 1, "runs version 3.8.1, whose data orlop cannot read")


@test
def a_run_without_a_step_says_that_it_verified_nothing():
    expect_end(adopt(Member().start(), "--snapshot=unused.db"), 0, "nothing to migrate", "was not verified", "No snapshot was saved")
    expect_end(adopt(etcd_alone(), "--back=m0"), 0, "already runs etcd", "was not verified")


@test
def adopt_saves_a_snapshot_in_both_directions_and_replaces_none():
    for member, words in (Member(program=ETCD), []), (Member(), ["--back=m0"]):
        wait_for_cluster_version(member.start())
        path, revisions = f"{folder()}/before.db", []
        for value in "12":
            revisions.append(member.put("key", value))
            expect_end(adopt(member, *words, f"--snapshot={path}", "--yes", "--run=false"), 1, "Snapshot saved at")
        saved = [json.loads(run(ORLOPUTL, "snapshot", "status", "-w", "json", file))["revision"] for file in (path, f"{path}.1")]
        expect_equal(saved, revisions, "the revisions of the snapshots")


def paste_for_own_service(process, member):
    """Runs the second list of commands on a directory that stands for the host's /. Returns that directory."""
    second_list = re.compile(r"if yours differ.\n\n((?:    .*\n)+)\n")
    until(lambda: second_list.search(process.output()) or not process.running, "the second list")
    expect(found := second_list.search(process.output()), f"adopt ended early: {process.output()} {process.text()}")
    commands = found[1]
    root = Path(folder())
    for directory in "var/lib/etcd/default/member", "var/lib/etcd/before-orlop/member", "etc/default":
        (root / directory).mkdir(parents=True)
    (root / "etc/default/etcd").write_text("ETCD_INITIAL_CLUSTER=old\n")
    member.stop()
    commands = re.sub(" (/var/lib/etcd|/etc/default)", rf" {root}\1", commands)
    expect_equal(paste("chown() { :; }\n" + commands), (0, ["disable", "enable"]), commands)
    expect(not os.path.exists(member.data_dir), "orlop's data would block the next import")
    member.program, member.data_dir = ETCD, f"{root}/var/lib/etcd/default"
    return root


@test
def the_printed_rollback_works_for_a_separate_orlop_service():
    member = Member().start()
    member.put("key", "value")
    wait_for_cluster_version(member)
    process = adopt(member, "--back=m0")
    paste_for_own_service(process, member)
    member.start()
    expect_end(process, 0, "same data as before")


@test
def a_member_with_a_corrupt_alarm_is_rolled_back():
    cluster = Cluster(programs=[ETCD, ETCD, ORLOP]).start()
    cluster[0].put("key", "value")
    wait_for_cluster_version(*cluster)
    odd = cluster[2]
    served(cluster[0].url, "maintenance/alarm", {"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": odd.id()})
    until(lambda: all(member.status().get("errors") for member in cluster), "the alarm on all members")
    expect_end(adopt(cluster[0]), 1, "orlopctl adopt --back m2")
    expect_end(adopt(cluster[0], "--back=m1"), 1, "alarm CORRUPT")
    process = adopt(cluster[0], "--back=m2", "--yes")
    settings = paste_for_own_service(process, odd) / "etc/default/etcd"
    odd.start(*("--" + name[5:].lower().replace("_", "-") + "=" + value
                for name, value in (line.split("=", 1) for line in settings.read_text().split())))
    expect_end(process, 0, "was disarmed", "same data as the others")
    odd.put("after", "value")
    expect_equal(odd.contents(), {"key": "value", "after": "value"}, "the keys")
    expect_end(adopt(cluster[0], "--back=m2"), 0, "already runs etcd", "same data as the others")


@test
def a_rollback_does_not_promote_a_member_with_another_name():
    member, late = Member().start(), Member("--initial-cluster-state=existing", name="late", program=ETCD)
    wait_for_cluster_version(member)
    served(member.url, "cluster/member/add", {"peerURLs": [late.peer_url], "isLearner": True})
    process = adopt(member, "--back=typo", "--yes", "--run=true")
    until(lambda: "Running true" in process.output() or not process.running, "the step")
    late.initial_cluster = f"m0={member.peer_url},late={late.peer_url}"
    late.launch()
    expect_end(process, 1, "No member is named typo", late.peer_url, "started as late, not as typo")
    expect_equal(member.ctl("member", "list").count(", true"), 1, "the learners")
    expect_end(adopt(member, "--back=late"), 1, "cannot be verified", "orlopctl member promote")


@test
def adopt_fails_when_orlop_starts_on_other_data():
    def fill_again(member):
        shutil.rmtree(member.data_dir)
        other = start_elsewhere(member, ORLOP)
        for key in "abcdef":
            other.put(key, "new")
        other.stop()

    expect_end(adopt_after(fill_again), 1, "does not have the data", "hash at revision 4")


def adopt_on_an_older_copy(change):
    """The copy has all keys, but not what `change` does."""
    member, copy = etcd_alone(), f"{folder()}/copy"
    for words in ["user", "add", "root:secret"], ["role", "add", "root"], ["user", "grant-role", "root", "root"]:
        member.ctl(*words)
    member.stop()
    shutil.copytree(member.data_dir, copy)
    change(member.start())
    process = adopt(member, "--user=root:secret")
    commands_of(process)
    member.stop()
    member.program, member.data_dir = ORLOP, copy
    member.start()
    return process


@test
def adopt_notices_lost_users_authentication_and_leases():
    expect_end(adopt_on_an_older_copy(lambda m: m.ctl("role", "grant-permission", "root", "read", "a")), 1,
               "lacks changes to users or roles")
    expect_end(adopt_on_an_older_copy(lambda m: m.ctl("auth", "enable")), 1, "does not have the data", "authentication is disabled")
    expect_end(adopt_on_an_older_copy(lambda m: m.ctl("lease", "grant", "9000")), 0, "1 of its 1 leases are gone", "same keys")


@test
def adopt_says_that_it_needs_root():
    member = etcd_alone()
    for words in ["user", "add", "app:secret"], ["user", "add", "root:secret"], ["user", "grant-role", "root", "root"], ["auth", "enable"]:
        member.ctl(*words)
    expect_end(adopt(member, "--user=app:secret", "--dry-run"), 1, "--user root")


@test
def adopt_stops_at_a_member_with_other_users():
    cluster = Cluster(programs=[ETCD] * 3).start()
    cluster[0].ctl("user", "add", "right-name:secret")
    wait_for_cluster_version(*cluster)
    odd = cluster.followers()[0]
    odd.ctl("user", "list")
    odd.stop()
    etcd_files.replace_in_database(odd, b"right-name", b"wrong-name")
    odd.program = ORLOP
    odd.start()
    expect_end(adopt(cluster[0], "--yes", "--run=false"), 1, "its users differ", f"adopt --back {odd.name}")
    expect("added again as a new member, because its users differ" in odd.ctl("adopt", "--back", odd.name, "--dry-run"), "the way back")


@test
def adopt_fails_when_orlop_starts_another_cluster():
    def start_another(member):
        shutil.rmtree(member.data_dir)
        member.flags.append("--initial-cluster-token=another")

    expect_end(adopt_after(start_another), 1, "does not have the data", "member ID")


@test
def adopt_fails_when_it_cannot_verify():
    def compact(member):
        other = start_elsewhere(member, ORLOP)
        served(other.url, "kv/compaction", {"revision": other.put("d", "new"), "physical": True})
        other.stop()

    expect_end(adopt_after(compact), 1, "was not verified", "compacted")


@test
def adopt_verifies_a_member_that_was_compacted_at_its_newest_revision():
    member = etcd_alone()
    served(member.url, "kv/compaction", {"revision": member.put("a", "new"), "physical": True})
    process = adopt(member)
    commands_of(process)
    member.stop()
    member.program = ORLOP
    member.start()
    expect_end(process, 0, "same data as before", "The member is orlop", "apt purge etcd-server")


@test
def adopt_does_not_start_when_the_etcd_members_differ():
    cluster = Cluster(programs=[ETCD] * 3).start()
    cluster[0].put("key", "the right value")
    cluster[0].put("last", "is compared with the WAL by the import")
    odd = cluster.followers()[0]
    odd.contents()
    odd.stop()
    etcd_files.replace_in_database(odd, b"the right value", b"the wrong value")
    odd.start()
    ran = f"{folder()}/ran"
    expect_end(adopt(cluster[0], "--dry-run"), 1, "already have different data")
    expect_end(adopt(cluster[0], "--yes", "--run", f"touch {ran}"), 1, "already have different data")
    expect(not os.path.exists(ran), "a step was started")
    odd.stop()
    odd.program = ORLOP
    plan = odd.start().ctl("adopt", "--back", odd.name, "--dry-run")  # an export would keep the wrong data
    expect("its data differs" in plan and "--initial-cluster-state=existing" in plan and "orloputl export etcd" not in plan, plan)


@test
def the_printed_steps_migrate_and_roll_back():
    """With directory names that a shell or JSON treats specially, and a separate WAL directory."""
    member = Member(f"--wal-dir={folder()}/<wal> $HOME", program=ETCD)
    member.data_dir = f"{folder()}/R&D's \"data\""
    member.start().put("by", "etcd")
    for words, program, texts in ([], ORLOP, ["remove --wal-dir"]), (["--back", member.name], ETCD, ["needs etcd 3.7"]):
        wait_for_cluster_version(member)
        process = adopt(member, *words)
        commands = commands_of(process)
        member.stop()
        expect_equal(paste(commands), (0, ["stop", "edit", "start"]), commands)
        member.program, member.flags = program, []
        member.start().put("after", program)
        expect_end(process, 0, "same data as before", *texts)
    expect_equal(member.contents(), {"by": "etcd", "after": ETCD}, "the keys")


@test
def the_printed_steps_stop_at_the_first_failure():
    member = Member().start()
    member.put("key", "value")
    wait_for_cluster_version(member)
    commands = commands_of(adopt(member, "--back", member.name))
    member.stop()
    os.makedirs(f"{member.data_dir}/etcd/in-the-way")
    expect_equal(paste(commands), (1, ["stop"]), "after an export that fails")
    expect_equal(member.start().contents(), {"key": "value"}, "the keys")


@test
def adopt_names_the_flags_that_orlop_refuses():
    member = Member("--initial-cluster-token", "--enable-v2", program=ETCD)  # etcd 3.7 accepts the word only as a value
    plan = member.start().ctl("adopt", "--dry-run")
    expect("remove --enable-v2" in plan and "same flags" not in plan and "no v2 API" in plan, plan)


@test
def an_export_names_the_version_and_the_rollback_that_works():
    cluster = Cluster(size=2).start()
    cluster[0].put("key", "value")
    wait_for_cluster_version(*cluster)
    cluster.stop()
    for member in cluster:
        exported = folder()
        said = run(ORLOPUTL, "export", exported, "--directory", "--data-dir", member.data_dir)
        expect(all(text in said for text in ("for etcd 3.7", "stop all members", "adopt --back")), said)
        older = f"{folder()}/older.db"
        expect("for etcd 3.5" in run(ORLOPUTL, "export", older, "--etcd-version=3.5", "--data-dir", member.data_dir), "--etcd-version")
        content = Path(older).read_bytes()
        expect(b"clusterVersion3.5.0" in content and b"3.7.0" not in content, "the export is not for etcd 3.5")
        member.data_dir, member.program = exported, ETCD
    expect_equal(cluster.start()[1].contents(), {"key": "value"}, "the keys")


def backup_restored_for(version, program):
    """Follows the printed command, and returns the file's bytes."""
    target, file = f"file://{folder()}", f"{folder()}/restored.db"
    member, theirs = Member(f"--backup-target={target}").start(), Member(program=program)
    wait_for_cluster_version(member)
    wait_backed_up(target, member.put("key", "value"))
    restore = ORLOPUTL, "backup", "restore", f"--target={target}"
    for words, reason in ((f"--data-dir={folder()}", f"--etcd-version={version}"), "requires FILE"), (
            (file, "--etcd-version=3.4"), "not supported"):
        expect(reason in (done := attempt(*restore, *words)).stderr and not Path(file).exists(), str(done))
    said = run(*restore, file, f"--etcd-version={version}")
    bump = re.search(rf"etcdutl snapshot restore {file} .* (--bump-revision \d+ --mark-compacted)", said)
    expect(bump, said)
    run(ETCDUTL, "snapshot", "restore", file, *theirs.identity_flags(), *bump[1].split())
    expect_equal(theirs.start().contents(), {"key": "value"}, "the keys")
    return Path(file).read_bytes()


@test
def a_backup_is_restored_for_an_older_etcd():
    content = backup_restored_for("3.6", ETCD)
    expect(b"clusterVersion3.6.0" in content and b"3.7.0" not in content, "the file is not for etcd 3.6")


def etcd_3_6_starts_on_a_restored_backup():
    backup_restored_for("3.6", old_etcd("3.6"))


def a_cluster_rolls_back_to_etcd_3_5():
    cluster = Cluster().start()
    cluster[0].put("key", "value")
    wait_for_cluster_version(*cluster)
    cluster.stop()
    for member in cluster:
        run(ORLOPUTL, "export", exported := folder(), "--directory", "--etcd-version=3.5", "--data-dir", member.data_dir)
        member.data_dir, member.program = exported, old_etcd("3.5")
    cluster.start()[0].put("after", "value")
    expect_equal(cluster[1].contents(), {"key": "value", "after": "value"}, "the keys")


def orlop_starts_again_when_etcd_is_too_old_for_the_export():
    member = Member().start()
    member.put("key", "value")
    wait_for_cluster_version(member)
    commands = commands_of(adopt(member, "--back", member.name))
    member.stop()
    expect_equal(paste(commands)[0], 0, commands)
    member.program = old_etcd("3.5")
    expect(not member.launch().becomes_ready(), "etcd 3.5 started")
    member.program = ORLOP
    expect_equal(member.start().contents(), {"key": "value"}, "the keys")


if LONG:  # etcd 3.5 and 3.6 have to be built first
    test(etcd_3_6_starts_on_a_restored_backup)
    test(a_cluster_rolls_back_to_etcd_3_5)
    test(orlop_starts_again_when_etcd_is_too_old_for_the_export)
