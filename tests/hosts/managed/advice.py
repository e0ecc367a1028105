"""After `init`, the commands that doctor prints work as printed, in the state that prints them."""
import json
import os
import re
import shutil
from pathlib import Path

from points import backed_up, put, ranges, recovery_file, site
from testlib import ORLOPCTL, ORLOPUTL, Member, expect, expect_equal, folder, run, spawn, test, until
from testlib.findings import advised, await_finding, findings
from testlib.host import Host, cluster


def follow(host, finding, start, *flags, **placeholders):
    return host.ctl(*advised(finding, start, **placeholders)[1:], *flags)


def join(new, through, finding):
    token = follow(through, finding, "orlopctl token create").strip()
    return new.set_up(*advised(finding, "echo TOKEN | orlopctl join", TOKEN=token)[4:], stdin=token).start()


@test
def a_single_server_grows_by_following_the_notes():
    (a,) = cluster(1)
    for code in "backup_is_local", "backup_shares_disk":
        follow(a, await_finding(a, code), "orlopctl settings set", URL=f"file://{folder()}")
    join(Host("b"), a, await_finding(a, "one_voter"))
    follow(a, await_finding(a, "even_voters"), "orlopctl settings set", URL=f"file://{folder()}")
    until(lambda: not findings(a, "even_voters"), "the witness to end the note", poll_seconds=1)


def dashboard_findings(host):
    """A function that reads them."""
    url = re.findall(r"http://\S+", spawn(*host.command(ORLOPCTL, *host.ctl_flags, "dashboard")).stdout.readline())[0]
    jar = Path(folder(), "cookies")
    run("curl", "-s", "--noproxy", "*", "-c", jar, url)
    return lambda: json.loads(run("curl", "-s", "--noproxy", "*", "-b", jar, url.split("?")[0] + "dashboard.json"))["health"]["findings"]


@test
def the_dashboard_and_doctor_replace_or_remove_a_dead_server_alike():
    a, _, c = cluster(3)
    a.lead()
    shown = dashboard_findings(a)
    c.kill()
    finding = await_finding(a, "member_down")
    until(lambda: [f["help"] for f in shown() if f["code"] == "member_down"] == [finding["do"]], "doctor's advice on the dashboard")
    d = join(Host("d"), a, finding)
    expect_equal(sorted(a.voters()), ["a", "b", "d"], "the voters after the replacement")
    d.kill()
    follow(a, await_finding(a, "member_down"), "orlopctl leave", "--yes")
    expect_equal(sorted(a.voters()), ["a", "b"], "the voters after the removal")


@test
def a_stopped_server_gives_up_its_data_and_doctor_names_what_it_keeps():
    a, _, c = cluster(3)
    c.stop()
    finding = await_finding(c, "not_running")
    expect_equal(findings(c, "member_down"), [], "the effects of the stop")
    follow(c, finding, "orlopctl leave", "--yes")
    join(c, a, finding)
    kept = {advised(finding, "rm -r")[2] for finding in findings(c, "kept_data")}
    expect_equal(kept, {str(path) for path in c.root.rglob("*.aside-*")}, "the kept data")
    expect(len(kept) >= 2, f"too little was kept: {kept}")


@test
def a_site_without_a_quorum_and_then_without_data_is_recovered():
    a, b = site(2)
    backed_up(a, "k", "v")
    b.kill()
    follow(a, await_finding(a, "site_down", "--command-timeout=1s"), "orlopctl recover", "--yes")
    backed_up(a, "k", "recovered")
    a.lose_data()
    finding = await_finding(a.launch(), "no_data", "--command-timeout=1s")
    a.stop()
    follow(a, finding, "orlopctl recover", "--yes")
    expect_equal(a.start().value("k"), "recovered", "the value")


@test
def after_a_recovery_doctor_does_not_miss_the_removed_servers():
    a, b, c = cluster(3)
    b.kill()
    c.kill()
    a.ctl("recover", "--yes")
    expect_equal(findings(a, "endpoint_down"), [], "the findings about the removed servers")


@test
def a_damaged_disk_is_salvaged_with_the_backup_on_it_wherever_it_is_mounted():
    (a,) = site(1)
    backed_up(a, "k", "v")
    until((a.data / "member/orlop.backup").exists, "the member to remember its backup")
    a.stop()
    a.start().ctl("put", "last", "write")
    a.kill()
    max((a.data / "member/kv").glob("*.sst"), key=os.path.getsize).unlink()
    disk, file = shutil.move(a.root, Path(folder(), "mnt")), f"{folder()}/saved.db"
    run(ORLOPUTL, "export", "--salvage", "--data-dir", disk, file)
    expect_equal(run(ORLOPCTL, "get", "k", "m", "--snapshot", file).split(), ["k", "v", "last", "write"], "the salvaged keys")


@test
def a_serving_server_with_a_damaged_table_and_no_backup_keeps_its_keys():
    """As in docs/troubleshooting/damaged-table.md."""
    target, dump, snapshot = folder(), f"{folder()}/keys.jsonl", f"{folder()}/keys.db"
    (a,) = site(1, f"--backup-target=file://{target}")
    for _ in range(12):
        a.ctl("put", "/registry/k", os.urandom(30_000).hex())
    backed_up(a, "/registry/k", "v")
    a.stop()
    shutil.move(target, Path(folder(), "gone"))
    table = max((a.data / "member/kv").glob("*.sst"), key=lambda path: path.stat().st_size)
    with open(table, "r+b") as file:
        file.seek(table.stat().st_size // 2)
        file.write(b"?" * 64)
    a.start()
    damaged = await_finding(a, "tables_damaged")
    step = await_finding(a, "backup_failing")["do"]
    expect("Do not change the backup target" in step, "doctor offers a new backup, which stops the member")
    follow(a, damaged, "orlopctl dump", FILE=dump)
    scratch = Member().start()
    scratch.ctl("load", dump)
    scratch.ctl("snapshot", "save", snapshot)
    a.ctl("restore", "--whole-cluster", snapshot, "--yes")
    expect_equal((a.value("/registry/k"), findings(a, "tables_damaged")), ("v", []), "the value, and the findings")


@test
def a_damaged_server_whose_backup_is_lost_goes_on_from_a_copy_or_a_snapshot():
    for has_copy in True, False:
        target, copy, snapshot = folder(), Path(folder(), "copy"), f"{folder()}/saved.db"
        (a,) = site(1, f"--backup-target=file://{target}")
        backed_up(a, "k", "v")
        a.ctl("snapshot", "save", snapshot)
        a.ctl("restore", "--whole-cluster", snapshot, "--yes")  # the WAL no longer has all writes
        backed_up(a, "other", "v")
        until((a.data / "member/orlop.backup").exists, "the member to remember its backup")
        a.stop()
        shutil.move(target, copy)
        for table in (a.data / "member/kv").glob("*.sst"):
            table.write_bytes(b"?")
        said = a.attempt("recover", "--yes").stderr
        expect(target in said and "to see what is left" in said and "Warning" not in said, said)
        if has_copy:
            follow(a, {"do": said}, "orlopctl settings set", URL=f"file://{copy}")
            a.ctl("recover", "--yes")
            a.start()
        else:
            a.refuses("no-backup.md", "recover", "--ignore-backup", "--yes")
            a.ctl("settings", "set", "--backup-target=none")
            a.launch().server.wait_exit()
            expect("Bring" not in await_finding(a, "not_running")["do"], "doctor asks for a local backup that never existed")
            a.refuses("no-backup.md", "recover")
            a.ctl("leave", "--force", "--yes")
            a.set_up("init", "--k3s").start()
            a.ctl("restore", "--whole-cluster", snapshot, "--yes")
        expect_equal(a.value("k"), "v", "the value")


@test
def a_copy_of_the_backup_heals_a_server_that_has_not_written_since_its_base_backup():
    target, copy, snapshot = folder(), Path(folder(), "copy"), f"{folder()}/saved.db"
    (a,) = site(1, "--backup-target=none")
    a.ctl("snapshot", "save", snapshot)
    a.ctl("restore", "--whole-cluster", snapshot, "--yes")  # the WAL no longer has all writes
    revision = put(a, "k", "v")
    a.ctl("settings", "set", f"--backup-target=file://{target}")
    a.ctl("recovery-file")
    until(lambda: any(row["toRevision"] >= revision for row in ranges(a)), "the base backup")
    a.stop()
    shutil.move(target, copy)
    for table in (a.data / "member/kv").glob("*.sst"):
        table.write_bytes(b"?")
    a.set_up("init", "--recover", str(recovery_file(a)), f"--backup-target=file://{copy}").start()
    expect_equal(a.value("k"), "v", "the value")


def kept_on_disk(host):
    return [finding for finding in findings(host, "kept_data") if "backup target" not in finding["what"]]


@test
def the_backup_from_before_a_restore_is_named_and_can_be_deleted():
    (a,) = site(1)
    revision, (old,) = backed_up(a, "k", "old"), list(a.data.with_name("backup").iterdir())
    a.ctl("restore", "--whole-cluster", f"--rev={revision}", "--yes")
    until(lambda: any(re.search(rf"MB in file://{old}$", finding["what"]) for finding in findings(a, "kept_data")), "the finding",
          poll_seconds=1)
    shutil.rmtree(old)
    revision = backed_up(a, "k", "new")
    a.ctl("put", "k", "newest")
    a.ctl("restore", "--whole-cluster", f"--rev={revision}", "--yes")
    expect_equal(a.value("k"), "new", "the value from the backup that is left")


@test
def a_restore_of_damaged_kept_data_advises_no_recovery():
    (a,) = site(1)
    backed_up(a, "k", "v")
    shutil.copytree(a.data / "member", kept := a.data / "member.bak", ignore=shutil.ignore_patterns("wal", "*.sst", "*.tmp", "backup-*"))
    a.ctl("settings", "set", f"--backup-target=file://{(target := Path(folder()))}")
    backed_up(a, "k", "later")
    target.rename(Path(folder(), "unmounted"))
    done = a.attempt("restore", "--whole-cluster", kept, "--yes")
    expect(done.returncode == 1 and "its files are damaged" in done.stderr and "recover" not in done.stderr and
           "--ignore-backup" not in done.stderr, f"{done}")


@test
def kept_data_is_named_with_its_size_until_it_is_deleted():
    (a,) = site(1)
    revision = backed_up(a, "k", "old")
    put(a, "lost", "only in the kept data")
    backed_up(a, "k", "new")
    a.ctl("restore", "--whole-cluster", f"--rev={revision}", "--yes")
    put(a, "later", "v")
    (replaced,) = kept_on_disk(a)
    expect("only takes space" not in replaced["do"], "doctor calls data with lost writes useless")
    expect("its member has retired" in run(ORLOPUTL, "check", advised(replaced, "rm -r")[2]), "check gives another reason")
    expect_equal(follow(a, replaced, "orlopctl get").split(), ["k", "lost"], "the kept keys")
    expect("+ lost" in follow(a, replaced, "orlopctl restore ''"), "the comparison lacks the key")
    follow(a, replaced, "orlopctl restore KEY", "--yes", KEY="lost")
    expect_equal([a.value(key) for key in ("k", "lost", "later")], ["old", "only in the kept data", "v"], "the values")

    follow(a, replaced, "orlopctl restore --whole-cluster", "--yes")
    expect_equal(a.value("k"), "new", "the value after the return")
    offered = [finding["what"] for finding in kept_on_disk(a) if "--whole-cluster" in finding["do"]]
    expect(len(kept_on_disk(a)) == 2 and len(offered) == 1 and "before-restore-2" in offered[0], f"doctor offers {offered}")

    backed_up(a, "k", "newest")
    a.stop()
    max((a.data / "member/kv").glob("*.sst"), key=lambda path: path.stat().st_size).unlink()
    a.start().stop()
    while_stopped = kept_on_disk(a)
    expect_equal(kept_on_disk(a.start()), while_stopped, "the findings of the running member")
    expect(any("member.damaged-1" in finding["what"] for finding in while_stopped), f"the heal is not named: {while_stopped}")
    for finding in while_stopped:
        expect(re.search(r"\([\d.]+ [kM]B\)", finding["what"]), f"no size: {finding}")
        run(*advised(finding, "rm -r"))
    expect_equal((kept_on_disk(a), [path.name for path in a.data.glob("member*")]), ([], ["member"]), "what is left")
    expect_equal(a.value("k"), "newest", "the value")
