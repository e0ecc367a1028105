"""`init --recover` with the disk of a lost server. tests/hosts/site/new_server.py follows the advice under systemd."""
import re
import shlex
import shutil
from pathlib import Path

from backups import put
from points import backed_up, recovery_file, site
from sources import content, spoil_tables
from testlib import ORLOPCTL, ORLOPUTL, attempt, expect, expect_equal, folder, test, until
from testlib.findings import await_finding
from testlib.host import Host, token_in


def lost_server(share=None):
    """Its last write is not in the backup."""
    a, = site(1, *([f"--backup-target=file://{share}"] if share else []))
    backup, image = share or a.data.with_name("backup"), Path(folder(), "backup")
    a.stop()
    shutil.copytree(backup, image)
    put(a.start(), "k", "only on the disk")
    a.kill()
    shutil.rmtree(backup)
    shutil.move(image, backup)
    return a


def named_command(done):
    named = re.search(r"`orlopctl (init --recover .*?)`", done.stdout + done.stderr)
    expect(named, f"no command is named: {done}")
    return shlex.split(named[1])


@test
def newer_data_beside_the_recovery_file_is_named_and_taken_only_when_asked():
    a, new = lost_server(folder()), Host("new")
    plan = new.attempt("init", f"--recover={recovery_file(a)}", *new.identity(), "--dry-run")
    expect("Restore the backup" in plan.stdout and f"{a.root}, which holds the recovery file, has newer data" in plan.stdout, plan)
    elsewhere = new.ctl("init", f"--recover={shutil.copy(recovery_file(a), folder())}", *new.identity(), "--dry-run")
    expect("newer data" not in elsewhere, elsewhere)
    new.refuses("from the backup alone", *named_command(plan), "--revision=1", *new.identity())
    new.refuses("only with --recover", "init", a.root, *new.identity())
    before = content(a.root)
    new.set_up(*named_command(plan)).start()
    expect(re.search(f"all data in {a.data}: revision .*, last written", new.said) and "leaves data out" not in new.said, new.said)
    expect_equal(new.value("k"), "only on the disk", "the value")
    expect(content(a.root) == before, "the disk was changed")
    expect("already done" in new.set_up(*named_command(plan)).said, new.said)


@test
def a_disk_that_adds_nothing_to_the_backup_is_not_named():
    (a,), new, image = site(1, f"--backup-target=file://{folder()}"), Host("new"), Path(folder(), "disk")
    a.stop()
    shutil.copytree(a.root, image)
    backed_up(a.start(), "k", "later")
    a.stop()
    recover = "init", f"--recover={image}/etc/orlop/recovery.txt"
    expect("holds the recovery file" not in new.ctl(*recover, *new.identity(), "--dry-run"), "older data is named")
    expect_equal(new.set_up(*recover, image).start().value("k"), "later", "the value")


@test
def a_disk_has_the_retention_that_an_older_recovery_file_lacks() -> None:
    (a,), new = site(1, f"--backup-target=file://{folder()}"), Host("new")
    recover = "init", f"--recover={shutil.copy(recovery_file(a), folder())}"
    a.ctl("settings", "set", "--backup-retention=90d")
    backed_up(a, "k", "v")
    a.stop()
    expect("kept for a week" in new.ctl(*recover, *new.identity(), "--dry-run"), "the plan hides the default retention")
    expect("kept for a week" not in new.set_up(*recover, a.root).said, new.said)
    expect("ETCD_BACKUP_RETENTION=90d" in new.start().ctl("settings", "show"), "the retention is lost")


@test
def the_disk_of_a_server_that_had_joined_needs_no_recovery_file():
    a, new = Host("a").set_up("init").start(), Host("new")
    b = Host("b").set_up("join", token_in(a.said)).start()
    put(b, "k", "v")
    new.refuses("still runs", *named_command(new.attempt("recover", b.root)), *new.identity())
    a.kill()
    b.kill()
    expect_equal(new.set_up(*named_command(new.attempt("recover", b.root))).start().value("k"), "v", "the value")


@test
def a_copy_of_the_data_is_recovered_with_a_copy_of_the_recovery_file():
    a, stranger, new, copy = lost_server(), Host("a").set_up("init").start(), Host("new"), Path(folder(), "my copy")
    stranger.stop()
    shutil.copytree(a.data.parent, copy)
    file = shutil.copy(recovery_file(a), folder())
    expect_equal(named_command(new.attempt("recover", copy)), ["init", "--recover", "FILE", str(copy)], "the command")
    expect_equal(named_command(new.attempt("recover", file)), ["init", "--recover", file], "the command")
    new.refuses("add its directory to this command", "init", "--recover", file, *new.identity())
    new.refuses("another cluster", "init", "--recover", file, stranger.root, *new.identity())
    expect_equal(new.set_up(*named_command(new.attempt("recover", file, copy))).start().value("k"), "only on the disk", "the value")


@test
def a_damaged_disk_waits_for_its_share_and_is_completed_from_it():
    share, away, new = folder(), Path(folder(), "away"), Host("new")
    a = lost_server(share)
    spoil_tables(a)
    shutil.move(share, away)
    command = named_command(new.attempt("recover", a.data))
    new.refuses("Bring the backup back", *command, *new.identity())
    shutil.move(away, share)
    expect_equal(new.set_up(*command).start().value("k"), "only on the disk", "the value")


def lose_wal(member):
    shutil.rmtree(member / "wal")


def lose_wal_and_backup_memory(member):
    lose_wal(member)
    (member / "orlop.backup").unlink()


def lose_tables(member):
    tables = list(member.glob("kv/*.sst"))
    expect(tables, "there is no table file")
    for table in tables:
        table.unlink()


def truncate_wal(member):
    segment = max(member.glob("wal/*.wal"))
    data = segment.read_bytes()
    segment.write_bytes(data[:data.index(b"in the backup")])


@test
def a_damaged_disk_is_completed_from_the_backup_beside_it_however_it_is_named():
    (a,), new = site(1), Host("new")
    a.stop()  # writes a table file
    revision = backed_up(a.start(), "k", "in the backup")
    until((a.data / "member/orlop.backup").exists, "the member to remember its backup")
    a.kill()
    image = shutil.copytree(a.root, Path(folder(), "image"))
    shutil.rmtree(a.data.parent)
    file = shutil.copy(recovery_file(a), folder())
    for damage in lose_tables, truncate_wal, lose_wal_and_backup_memory, lose_wal:
        disk = shutil.copytree(image, Path(folder(), "disk"))
        data = disk / "var/lib/orlop/data"
        damage(data / "member")
        for named in disk, data:
            plan = new.ctl("init", "--recover", file, named, *new.identity(), "--dry-run")
            expect(re.search(rf"Restore .*: revision {revision},", plan), f"{damage.__name__}: {plan}")
        expect(f"Kept: every write up to revision {revision} " in (plan := a.ctl("recover", disk)), f"{damage.__name__}: {plan}")
    expect(f"up to revision {revision} " in (plan := a.ctl("recover", disk, "--ignore-backup")), plan)
    expect_equal(new.set_up("init", "--recover", file, data).start().value("k"), "in the backup", "the value")


@test
def a_damaged_disk_whose_backup_is_damaged_or_lacks_its_key_has_a_next_step():
    (a,), new = site(1), Host("new")
    put(a, "early", "v")
    a.stop()  # writes a table file
    revision = backed_up(a.start(), "k", "in the backup")
    until((a.data / "member/orlop.backup").exists, "the member to remember its backup")
    a.kill()
    keyless, unbacked, cut = (shutil.copytree(a.root, Path(folder(), "disk")) for _ in range(3))
    shutil.rmtree(a.data.parent)
    recover = "init", "--recover", shutil.copy(recovery_file(a), folder()), *new.identity()

    shutil.rmtree(keyless / "etc")
    lose_wal(keyless / "var/lib/orlop/data/member")
    done = attempt(ORLOPUTL, "export", "--salvage", f"--data-dir={keyless}", f"{folder()}/file", f"--backup-key-file={a.files}/backup.key")
    expect(done.returncode == 0 and f": revision {revision}\n" in done.stdout and "Warning" not in done.stdout + done.stderr, done)

    lose_tables(unbacked / "var/lib/orlop/data/member")
    shutil.rmtree(unbacked / "var/lib/orlop/backup")
    said = new.attempt(*recover, unbacked, "--yes").stderr
    expect("which is missing" in said and "no-backup.md" in said and "as an argument" not in said, said)

    truncate_wal(cut / "var/lib/orlop/data/member")
    for part in (cut / "var/lib/orlop/backup").glob("*/files/*"):
        part.unlink()
    done = new.attempt(*recover, cut, "--yes")
    expect(done.returncode == 1 and (named := re.search("`orloputl (export .*?) FILE`", done.stderr)), done)
    done = attempt(ORLOPUTL, *shlex.split(named[1]), saved := f"{folder()}/file")
    expect("early" in attempt(ORLOPCTL, "get", "early", f"--snapshot={saved}").stdout, done)


@test
def doctor_leads_from_an_old_disk_to_recover_which_explains_its_file():
    a, new = lost_server(), Host("new")
    copy = shutil.copytree(a.data.parent, Path(folder(), "copy")) / "data"
    for data, disk in (a.data, a.root), (copy, copy):
        expect(f"`orlopctl recover {disk}`" in (said := attempt(ORLOPCTL, "doctor", f"--endpoints={data}").stderr), said)
    a.refuses("without --endpoints", "doctor", f"--endpoints={a.data}")
    expect("own file" not in (said := new.attempt("recover", a.root).stderr), said)
    shutil.copy(recovery_file(Host("other").set_up("init")), recovery_file(a))
    for words in ["recover"], ["init", *new.identity(), "--recover"]:
        new.refuses(f"{recovery_file(a)} is outdated", *words, a.root)


@test
def doctor_asks_to_mount_the_disk_of_a_stopped_member_without_data():
    a, = site(1)
    a.stop()
    expect("mount" not in (step := await_finding(a, "not_running", "--command-timeout=1s")["do"]), step)
    shutil.move(a.data.parent, folder())
    a.data.parent.mkdir()
    expect(f"{a.data} is not mounted" in (step := await_finding(a, "not_running", "--command-timeout=1s")["do"]), step)


@test
def orloputl_recover_finds_the_data_of_a_server_and_leaves_kept_data_alone():
    a = lost_server()
    kept = shutil.copytree(a.data / "member", a.data / "member.aside-1")
    before = content(a.root)
    for path in a.root, a.data.parent, a.data / "member":
        expect("a cluster of one already" in (said := attempt(ORLOPUTL, "recover", path).stderr), said)
    done = attempt(ORLOPUTL, "recover", kept, "--yes")
    expect(done.returncode == 1 and f"`orlopctl recover {kept}`" in done.stderr and "move" not in done.stderr, done)
    expect_equal(a.ctl(*shlex.split(re.search("`orlopctl (get .*?)`", done.stderr)[1])).split(), ["k"], "the keys")
    expect(content(a.root) == before, "a file was changed")
