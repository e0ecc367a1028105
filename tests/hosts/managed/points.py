"""On a host of `init`, a command finds the right backup, or says where to run it."""
import json
import re
import shlex
import shutil
from pathlib import Path

from backups import put
from testlib import ORLOPCTL, ORLOPUTL, attempt, backup_ranges, expect, expect_equal, folder, run, skip, test, until
from testlib.findings import advised, await_finding
from testlib.host import Host, token_in

SHOP = "/registry/namespaces/shop"


def start(host):
    """Without the 25 seconds that a local backup waits."""
    host.env["ETCD_BACKUP_DELAY"] = "1s"
    host.start()
    until(lambda: ranges(host), f"the first backup on {host.name}")
    return host


def site(size, *flags):
    first = start(Host("a").set_up("init", "--k3s", *flags))
    hosts = [first, *(start(Host(name).set_up("join", token_in(first.said))) for name in "bc"[:size - 1])]
    for host in hosts:
        host.ctl("settings", "show")
    return hosts


def utl(host, *words):
    return attempt(ORLOPUTL, "backup", *words, f"--root={host.root}")


def ranges(host):
    return [json.loads(line) for line in utl(host, "list", "-w", "json").stdout.splitlines()]


def backed_up(host, key, value):
    revision = put(host, key, value)
    until(lambda: any(row["toRevision"] >= revision and row["copies"] for row in ranges(host)),
          f"revision {revision} in the backup of {host.name}")
    return revision


def recovery_file(host):
    return host.root / "etc/orlop/recovery.txt"


def delete_shop(host):
    """Returns the last revision with it."""
    for key in "/registry/namespaces/kube-system", SHOP:
        alive = put(host, key, json.dumps({"metadata": {"uid": key}}))
    host.ctl("del", SHOP)
    host.ctl("compaction", backed_up(host, "tick", ""))
    return alive


def lose_settings(host):
    """Returns the flag for a copy of its recovery file."""
    kept = shutil.copy(recovery_file(host), folder())
    host.server.close()
    shutil.rmtree(host.root / "etc")
    return f"--recover={kept}"


@test
def a_member_that_has_healed_continues_its_local_backup():
    a, b, c = site(3)
    delete_shop(c)
    c.lose_data()
    put(a, "meanwhile", "v")
    backed_up(c.start(), "k", "healed")
    expect_equal(len({row["history"] for row in ranges(c)}), 1, "the number of histories")
    c.ctl("restore", "--namespace=shop", "--yes")
    expect(SHOP in a.value(SHOP), "the namespace is not back")
    for host in a, b, c:
        host.server.close()
    done = c.attempt("init", f"--recover={recovery_file(a)}", "--dry-run")
    expect(re.search(r"Restore the backup in .*, 0h\d\dm\d\ds ago", done.stdout) and "may be newer" in done.stderr, f"the plan: {done}")
    expect_equal(c.set_up("init", f"--recover={recovery_file(a)}").start().value("k"), "healed", "the value")


@test
def an_undo_after_a_rollback_needs_no_flag():
    a, = site(1, f"--backup-target=file://{folder()}")
    data, image = a.root / "var/lib/orlop/data", f"{folder()}/image"
    a.server.close()
    shutil.copytree(data, image)
    a.start()
    for i in range(3):
        put(a, "abandoned", str(i))
    backed_up(a, "abandoned", "last")
    a.server.close()
    shutil.rmtree(data)
    shutil.move(image, data)
    alive = delete_shop(a.start())
    for words in ["--namespace=shop"], ["--namespace=shop", f"--rev={alive}"], [SHOP, f"--rev={alive}"]:
        expect(SHOP in a.ctl("restore", *words, "--dry-run"), f"{words} finds nothing")


@test
def a_server_that_joined_later_names_one_that_has_the_deletion():
    a, = site(1)
    alive = delete_shop(a)
    b = start(Host("b").set_up("join", token_in(a.said)))
    for words in ["--namespace=shop"], [SHOP, f"--rev={alive}"]:
        done = b.attempt("restore", *words, "--yes")
        advice = re.search(rf"on a \({a.address}\), run `orlopctl (.*)`", done.stderr)
        expect(advice is not None, f"no advice: {done}")
        expect(SHOP in a.ctl(*shlex.split(advice[1]), "--dry-run"), f"{advice[1]} finds nothing")


@test
def the_local_backup_is_read_after_a_target_was_set():
    a, = site(1)
    alive, target = delete_shop(a), f"file://{folder()}"
    a.ctl("settings", "set", f"--backup-target={target}")
    backed_up(a, "k", "v")
    for words in ["--namespace=shop"], ["--namespace=shop", f"--rev={alive}"], [SHOP, f"--rev={alive}"]:
        expect(SHOP in a.ctl("restore", *words, "--dry-run"), f"{words} finds nothing")
        expect(a.attempt("restore", *words, "--dry-run", f"--backup-target={target}").returncode != 0, "a named target is not the only one")
    expect("is intact" in utl(a, "verify").stdout, "verify needs flags")
    flags = re.search(r"add (--target .*)", utl(a, "dump", f"--revision={alive}").stderr)[1].split()
    expect(SHOP in run(ORLOPUTL, "backup", "dump", f"--revision={alive}", *flags), "the advice finds nothing")
    a.server.close()
    expect(SHOP in a.set_up("init", f"--recover={recovery_file(a)}", f"--revision={alive}").start().value(SHOP), "the recovered value")


@test
def a_recovery_follows_a_snapshot_that_was_restored_by_hand():
    (a,), snapshot, new = site(1, f"--backup-target=file://{folder()}"), f"{folder()}/snapshot.db", Host("new")
    backed_up(a, "k", "old")
    a.ctl("snapshot", "save", snapshot)
    a.lose_data()
    peer = f"https://{a.address}:2380"
    run(ORLOPUTL, "snapshot", "restore", snapshot, f"--data-dir={a.data}", "--name=a", f"--initial-advertise-peer-urls={peer}",
        f"--initial-cluster=a={peer}", "--initial-cluster-token=second")
    backed_up(a.start(), "k", "new")
    a.server.close()
    new.refuses("restore --whole-cluster", "init", f"--recover={snapshot}", *new.identity())
    new.refuses("not written by orlopctl", "init", f"--recover={next(a.data.glob('member/kv/MANIFEST*'))}", *new.identity())
    expect_equal(new.set_up("init", f"--recover={recovery_file(a)}").start().value("k"), "new", "the value")


@test
def a_recovered_server_that_left_no_base_backup_is_recovered_again() -> None:
    share, second, third = Path(folder()), Host("second"), Host("third")
    a, = site(1, f"--backup-target=file://{share}")
    backed_up(a, "first", "v")
    recover = f"--recover={recovery_file(a)}"
    a.lose_data()
    a.server.close()
    old = set(share.glob("*/*/*"))
    backed_up(second.set_up("init", recover).start(), "second", "v")
    until(lambda: set(share.glob("*/*/members-*")) - old, "the notes")
    second.lose_data()
    second.server.close()
    for manifest in set(share.glob("*/*/copy-*")) - old:
        manifest.unlink()
    third.set_up("init", recover).start()
    expect_equal([third.value("first"), third.value("second")], ["v", "v"], "the values")


@test
def the_only_server_keeps_every_write_when_it_loses_its_settings():
    for loses_backup in False, True:
        a = Host("a").set_up("init").start()
        until(lambda a=a: ranges(a), "the first backup")
        last = put(a, "k", "not in the backup")
        recover = lose_settings(a)
        if loses_backup:
            shutil.rmtree(a.data.with_name("backup"))
        a.set_up("init", recover).start()
        expect(f"all data in {a.data}: revision {last}" in a.said, f"the plan: {a.said}")
        expect_equal(a.value("k"), "not in the backup", "the value")
        expect(not a.data.with_name("restoring").exists(), "a copy of the data is left")


@test
def a_recovery_prefers_the_backup_to_older_data_and_takes_no_other_clusters():
    (a,), (other,), image = site(1, f"--backup-target=file://{folder()}"), site(1), Path(folder(), "data")
    put(a, "k", "old")
    a.server.stop()
    shutil.copytree(a.data, image)
    backed_up(a.start(), "k", "new")
    recover = lose_settings(a)
    for _ in range(3):
        put(other, "k", "of another cluster")
    lose_settings(other)
    other.refuses("another store", "init", recover, *other.identity())
    shutil.rmtree(a.data)
    shutil.move(image, a.data)
    expect_equal(a.set_up("init", recover).start().value("k"), "new", "the value")


@test
def doctor_names_the_history_that_a_recovery_needs_after_a_rehearsal():
    target = f"file://{folder()}"
    (a,), spare, new = site(1, f"--backup-target={target}"), Host("spare"), Host("new")
    recover = ["init", f"--recover={recovery_file(a)}"]
    a.server.stop()
    backed_up(start(spare.set_up(*recover)), "k", "rehearsed")
    spare.server.stop()
    backed_up(a.start(), "k", "real")
    until(lambda: put(a, "tick", "") and "its history is" in " ".join(a.findings()), "doctor's warning")
    a.ctl("settings", "set", "--backup-delay=1m")  # the second check of the target then comes after ten minutes
    a.server.stop()
    a.start()
    history = until(lambda: re.search(r"its history is (\w+)", " ".join(a.findings())), "the warning after a restart")[1]
    a.server.stop()
    new.refuses(f"--history {history}", *recover, *new.identity())
    expect("rehearsed" in utl(spare, "dump").stdout, "a recovered cluster does not prefer its own history")
    expect_equal(len({row["cluster"] for row in backup_ranges(target)}), 2, "the number of clusters")
    expect_equal(new.set_up(*recover, f"--history={history}").start().value("k"), "real", "the value")


@test
def a_stale_recovery_file_is_reported_on_the_server_that_keeps_it():
    a, b = site(2)
    b.ctl("settings", "set", "--new-backup-key")
    b.ctl("recovery-file")
    expect(any(f"{recovery_file(a)} is stale" in text for text in a.findings()), "doctor misses the stale file")
    a.ctl("recovery-file")
    for host in a, b:
        expect(not any("stale" in text for text in host.findings()), f"doctor on {host.name} calls a current file stale")


@test
def the_hosts_certificates_are_for_its_own_members_only():
    """--root would select them for any endpoint, so the host's /etc is mounted instead."""
    if attempt("unshare", "--map-root-user", "--mount", "true").returncode != 0:
        skip("it needs a mount namespace")
    (a,), (other,) = site(1), site(1)

    def get(*addresses):
        return attempt("unshare", "--map-root-user", "--mount", "sh", "-c", 'mount --bind "$0/etc" /etc && exec "$@"', a.root,
                       ORLOPCTL, "get", "k", f"--endpoints={','.join(f'{address}:2379' for address in addresses)}")

    put(a, "k", "v")
    for address in a.address, f"https://{a.address}":
        expect_equal(get(address).stdout, "k\nv\n", f"the output for {address}")
    expect(get(f"https://{a.address}", f"https://{other.address}").returncode != 0, "the certificates were used beside a stranger")


@test
def after_a_lost_wal_doctor_names_the_command_that_takes_the_backups_writes():
    (a,) = site(1)
    backed_up(a, "k", "v")
    until((a.data / "member/orlop.backup").exists, "the member to remember its backup")
    a.kill()
    shutil.rmtree(a.data / "member/wal")
    expect_equal(a.launch().server.wait_exit(), 1, "the exit status without a WAL")
    said = a.attempt("doctor", "-w", "jsonl", "--command-timeout=5s").stdout
    expect("the WAL" in said and "`orlopctl recover`" in said and "init --recover" not in said, said)
    expect("Nothing was changed" in a.ctl("recover"), "there is no plan")
    a.ctl("recover", "--yes")
    expect_equal(a.start().value("k"), "v", "the value")


@test
def a_damaged_server_without_its_backup_recovers_only_with_consent():
    (a,) = site(1)
    backed_up(a, "k", "v")
    until((a.data / "member/orlop.backup").exists, "the member to remember its backup")
    a.kill()
    shutil.rmtree(a.data / "member/wal")
    shutil.rmtree(a.data.with_name("backup"))
    for flags in ["--yes"], ["--ignore-backup"], ["--yes"]:
        a.attempt("recover", *flags)
        expect(not (a.data / "member/wal").exists(), f"recover {flags} has changed the data")
    a.ctl("recover", "--yes", "--ignore-backup")
    put(a.start(), "k", "new")


@test
def a_restore_without_a_point_takes_the_writes_that_the_backup_lacks():
    (a,) = site(1)
    backed_up(a, "k", "old")
    a.ctl("settings", "set", "--backup-delay=5s")
    put(a, "k", "new")
    a.ctl("restore", "--whole-cluster", "--time=now", "--yes")
    expect_equal(a.value("k"), "new", "the value after a restore")
    backed_up(a, "k", "newer")
    until((a.data / "member/orlop.backup").exists, "the member to remember its backup")
    put(a, "k", "newest")
    a.kill()
    shutil.rmtree(a.data / "member/kv")
    expect_equal(a.set_up("init", f"--recover={recovery_file(a)}").start().value("k"), "newest", "the value after a recovery")


@test
def after_a_rollback_doctor_names_the_restore_that_returns_the_writes():
    (a,), image = site(1), Path(folder(), "data")
    backed_up(a, "k", "old")
    a.stop()
    shutil.copytree(a.data, image)
    backed_up(a.start(), "k", "new")
    history = ranges(a)[-1]["history"]
    a.lose_data()
    shutil.move(image, a.data)
    expect_equal(a.start().value("k"), "old", "the value after the rollback")
    finding = await_finding(a, "backup_not_chosen")
    expect(len(f"{finding['what']} {finding['do']}".split()) < 90, f"too many words: {finding}")
    listed = utl(a, *advised(finding, "orloputl backup log")[2:]).stdout
    expect("UPDATE, k" in listed, f"the lost write is not listed: {listed}")
    a.ctl(*advised(finding, f"orlopctl restore --whole-cluster --time now --history {history}")[1:], "--yes")
    expect_equal(a.value("k"), "new", "the value after the restore")
