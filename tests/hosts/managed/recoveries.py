"""`init --recover`: rehearsals, recovery files and points. tests/hosts/life has a rehearsal at a member's address."""
import re
import shutil
import time
from pathlib import Path

from backups import put
from points import backed_up, recovery_file, site, start, utl
from testlib import expect, expect_equal, folder, outlast, test, until
from testlib.host import DROP_IN, Host
from whole_cluster import RESTORE, own_value, snapshot_of


@test
def a_rehearsal_only_reads_and_founds_an_unrelated_cluster():
    target, trial = Path(folder()), Host("trial")
    a, = site(1, f"--backup-target=file://{target}")
    backed_up(a, "k", "v")
    rehearse, clusters = ("init", f"--recover={recovery_file(a)}", "--rehearse"), sorted(target.iterdir())
    a.refuses("this host is the member a", *rehearse, *a.identity())
    trial.refuses("takes no --k3s", *rehearse, "--k3s", *trial.identity())
    trial.refuses("requires --recover", "init", "--rehearse")
    expect_equal(start(trial.set_up(*rehearse)).value("k"), "v", "the value")
    expect(re.search(r"Restored revision \d+.* That took .*leave --force", trial.said, re.S), trial.said)
    state = (trial.files / "cluster").read_text()
    expect(not re.search("replaces|predecessors|k3s|BACKUP_TARGET", re.sub(" .*", "", state)), "the trial has a part of the real state")
    for name in "peer-ca.crt", "client-ca.crt", "backup.key":
        expect((a.files / name).read_text() not in (trial.files / name).read_text(), f"the trial has the real {name}")
    expect(not (trial.root / DROP_IN).exists() and sorted(target.iterdir()) == clusters, "k3s or the target has changed")
    trial.stop()
    trial.ctl("leave", "--force", "--yes")
    trial.ctl(*rehearse, *trial.identity(), "--dry-run")
    backed_up(a, "k", "last")
    a.stop()
    plan = trial.ctl(*rehearse[:2], *trial.identity(), "--dry-run")
    expect("discard their later writes" in plan and "may still be written" in plan, plan)


@test
def a_recovery_file_is_read_as_people_copy_it():
    (a,), copy = site(1), Path(folder(), "copy.txt")
    a.stop()
    text = recovery_file(a).read_text()
    for content, refusal in ((f"root@orlop-cluster ~# cat\n{text}Connection closed.\n".replace("\n", "\r\n").encode(), ""),
                             (text.encode("utf-16"), ""), (text.encode("utf-16-be"), ""), (text.encode("utf-8-sig"), ""),
                             (text.replace("\n", " ").encode(), ""), (text.replace("\n", "").encode(), ""),
                             (text.replace(" ", "\u00a0").encode(), ""), (re.sub("(.{72})", "\\1\n", text).encode(), ""),
                             (2 * text.encode(), "several files"), (re.sub("\nid .*", "", text).encode(), "incomplete")):
        copy.write_bytes(content)
        done = a.attempt("init", f"--recover={copy}", "--dry-run")
        expect((done.returncode == 0) == (refusal == "") and refusal in done.stderr, f"{content[:30]}: {done.stderr}")


@test
def a_time_is_the_same_point_for_keys_and_for_a_recovery_with_an_old_file():
    """Both reach back across a restore, which the file does not know."""
    a, b = site(2, f"--backup-target=file://{folder()}")
    file, snapshot = shutil.copy(recovery_file(a), folder()), snapshot_of(a, "early")
    put(a, "k", "wanted")
    outlast(2.3 - time.time() % 1)
    when = f"--time=@{int(time.time())}"
    backed_up(a, "k", "damaged")
    a.ctl(*RESTORE, snapshot, "--yes")
    a.ctl("restore", "k", when, "--yes")
    expect_equal(a.value("k"), "wanted", "the restored key")
    backed_up(a, "k", "later")
    for host in a, b:
        host.kill()
    new = Host("a", a.address).set_up("init", f"--recover={file}", when).start()
    expect_equal(new.value("k"), "wanted", "the recovered value")
    b.launch()
    expect_equal(until(lambda: own_value(b), "the old server to rejoin"), "wanted", "its value")


@test
def a_host_takes_its_own_newer_settings_and_its_correction():
    a, b = site(2, f"--backup-target=file://{folder()}")
    file, target, corrected = shutil.copy(recovery_file(a), folder()), folder(), f"{folder()}/moved"
    a.ctl(*RESTORE, snapshot_of(a, "old"), "--yes")
    a.ctl("settings", "set", f"--backup-target=file://{target}")
    backed_up(a, "k", "new")
    for host in a, b:
        host.kill()
    shutil.move(target, corrected)
    expect("applies only to" in a.ctl("settings", "set", f"--backup-target=file://{corrected}"), "that was no correction")
    expect('"new"' in utl(a, "dump").stdout, "orloputl does not use the correction")
    expect_equal(a.set_up("init", f"--recover={file}").start().value("k"), "new", "the value")


@test
def open_metrics_make_the_recovery_file_stale():
    a, = site(1, f"--backup-target=file://{folder()}")
    a.set_up("init", "--expose-metrics")
    expect("recovery file is stale" in " ".join(a.findings()), "doctor misses the change")
    a.ctl("recovery-file")
    a.stop()
    expect("can read the metrics" in Host("new").set_up("init", f"--recover={recovery_file(a)}").said, "the metrics are not open")
