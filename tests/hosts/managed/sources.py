"""`recover` takes the newest data, whichever source has it, and its plan changes nothing."""
import json
import os
import re
import shutil
import socket
import threading
from pathlib import Path

from backups import put
from points import backed_up, recovery_file, site
from testlib import ORLOPCTL, ORLOPUTL, expect, expect_equal, finish, folder, run, spawn, test, until
from testlib.findings import advised, await_finding
from testlib.host import Host


def content(*directories):
    return {path: path.read_bytes() for directory in directories for path in Path(directory).rglob("*") if path.is_file()}


def spoil_tables(host):
    tables = list(host.data.glob("member/kv/*.sst"))
    expect(tables, "there is no table file")
    for table in tables:
        table.write_bytes(b"?")


def await_plan(host, text, *words):
    """A member that has just started may not respond yet."""
    return until(lambda: text in (said := (done := host.attempt("recover", *words)).stdout + done.stderr) and said, f"a plan with {text!r}")


def lagging_site(*flags):
    """All three are dead. The first lacks the last write."""
    a, b, c = site(3, *flags)
    backed_up(a, "k", "old")
    a.stop()
    until(lambda: c.attempt("put", "k", "new", f"--endpoints={c.address}:2379").returncode == 0, "a write without the first")
    return a, b, c


@test
def a_damaged_server_with_the_newest_writes_is_rebuilt_beside_an_older_one():
    a, b, c = lagging_site()
    c.stop()
    b.kill()
    shutil.rmtree(c.data / "member/wal")
    c.launch().server.wait_log("auto-join: waiting")
    a.launch().await_lock()
    expect("Run `orlopctl recover` on c" in await_plan(a, "c may have the newest writes", "--yes"), "the older server is recovered")
    before = content(c.data)
    await_plan(c, "The newest data is on c")
    c.refuses("with --root no service is stopped", "recover", "--yes")
    expect(content(c.data) == before, "the plan has changed the files")
    c.stop()
    c.ctl("recover", "--yes")
    c.start()
    until(lambda: "a" in c.voters(), "the older server to rejoin")
    expect_equal(c.value("k"), "new", "the value")


@test
def a_damaged_survivor_is_recovered_by_the_command_that_doctor_names():
    a, b = site(2)
    a.ctl("snapshot", "save", snapshot := f"{folder()}/saved.db")
    a.ctl("restore", "--whole-cluster", snapshot, "--yes")  # the WAL no longer has all writes
    backed_up(a, "k", "old")
    put(a, "k", "new")
    b.lose_data()
    shutil.rmtree(b.data.with_name("backup"))
    a.stop()
    spoil_tables(a)
    b.refuses("needs the backup of its server", "recover", shutil.copytree(a.data, Path(folder(), "data")), "--yes")
    command = advised(await_finding(a.launch().await_lock(), "site_down", "--command-timeout=1s"), "orlopctl recover")[1:]
    await_plan(a, "a is rebuilt from its intact files")
    a.stop()
    a.ctl(*command, "--yes")
    expect_equal(a.start().value("k"), "new", "the value")


@test
def the_plan_names_the_wal_that_is_lost_with_the_backup():
    share = folder()
    a, b = site(2, f"--backup-target=file://{share}")
    a.ctl("snapshot", "save", snapshot := f"{folder()}/saved.db")
    a.ctl("restore", "--whole-cluster", snapshot, "--yes")  # the WAL no longer has all writes
    backed_up(a, "k", "v")
    until((a.data / "member/orlop.backup").exists, "the member to remember its backup")
    for host in a, b:
        host.stop()
    spoil_tables(a)
    shutil.rmtree(share)
    b.launch()
    await_plan(a, "cannot be recovered without its backup")
    await_plan(a, "The WAL of a cannot be used", "--ignore-backup")


@test
def a_member_that_exits_while_it_is_asked_is_asked_again():
    a, = site(1)
    backed_up(a, "k", "v")
    a.stop()
    shutil.rmtree(a.data / "member/wal")

    def fail_to_start(listener):
        with listener, listener.accept()[0] as connection:
            connection.recv(1)
    threading.Thread(target=fail_to_start, args=(socket.create_server((a.address, 2380)),), daemon=True).start()
    plan = a.ctl("recover")
    expect("a is rebuilt from its intact files" in plan, plan)


@test
def two_false_claims_make_no_circle():
    """Both WALs show entries behind a gap, which only a backup could fill."""
    a, b = hosts = site(2, f"--backup-target=file://{(share := folder())}")
    for host in hosts:
        host.stop()
    os.rename(share, f"{folder()}/lost")
    for host in hosts:
        host.launch()
    kept, *_ = [put(a.await_vote(), "k", f"<{n}>" + "x" * 9000) for n in range(3)]
    for host in hosts:
        host.kill()
    for host in hosts:
        segment = next(path for path in host.data.glob("member/wal/*.wal") if b"<1>xxx" in path.read_bytes())
        segment.write_bytes(segment.read_bytes().replace(b"<1>xxx", b"??????"))
        host.launch().server.wait_log("auto-join: waiting")
    for host, other in (a, b), (b, a):
        said = await_plan(host, f"reach only revision {kept}, and {other.name} may have the newest writes", "--ignore-backup")
    b.stop()
    done = b.ctl(*advised({"do": said}, "orlopctl recover /")[1:], "--ignore-backup", "--yes")
    expect("Lost: any later writes that reached only" in done and "The files of a are damaged" in done, done)
    expect_equal(b.start().value("k")[:3], "<0>", "the value")


def cut_last_commit(host):
    """As if the power had failed before the member noted that its last entry is committed."""
    segment = max(host.data.glob("member/wal/*.wal"))
    data, at, ends = segment.read_bytes(), 0, []
    while length := int.from_bytes(data[at:at + 7], "little"):
        at += 8 + (length + 7) // 8 * 8
        ends.append(at)
    end = [at for at in ends if at > data.rindex(b"only in the tail")][1]  # of the state record in the same write
    segment.write_bytes(data[:end].ljust(len(data), b"\0"))


@test
def the_disk_of_a_lost_server_is_only_read_and_keeps_its_uncommitted_tail():
    a, b, c = lagging_site()
    revision = put(c, "k", "only in the tail")
    b.kill()
    c.kill()
    cut_last_commit(c)
    described = json.loads(run(ORLOPUTL, "describe", shutil.copytree(c.data, Path(folder(), "data"))))
    expect(described["revision"] < revision and described["index"] < described["lastIndex"], f"there is no tail: {described}")
    disk = c.data.parent
    before = content(disk)
    a.launch().await_lock()
    expect("`orlopctl recover DIR`" in await_plan(a, "The newest data is on a"), "the plan does not mention other disks")
    plan = a.ctl("recover", disk)
    expect(f"The newest data is in {c.data}" in plan and f"up to revision {revision}" in plan, plan)
    a.refuses("needs no recovery file", "recover", recovery_file(a))
    a.stop()
    a.ctl("recover", disk, "--yes")
    run(ORLOPUTL, "recover", c.data)
    expect(content(disk) == before, "a command has changed the disk")
    expect_equal(a.start().value("k"), "only in the tail", "the value")


@test
def a_member_that_starts_while_its_files_are_read_reports_by_itself():
    a, b, c = lagging_site()
    b.kill()
    c.kill()
    tools = Path(folder())
    (tools / "orloputl").write_text(f"""#!/bin/sh
        touch {tools}/asked
        until [ -e {tools}/started ]; do sleep 0.05; done
        exec {ORLOPUTL} "$@"
        """)
    (tools / "orloputl").chmod(0o755)
    library = {"LD_LIBRARY_PATH": f"{a.build}/client"}
    recover = spawn(*a.command(shutil.copy(ORLOPCTL, tools), *a.ctl_flags, "recover", env=library))
    until((tools / "asked").exists, "recover to read the files")
    await_plan(a.launch().await_lock(), "The newest data is on a")
    (tools / "started").touch()
    said = finish(recover)
    expect("The newest data is on a" in said, said)


@test
def a_copy_is_refused_while_its_cluster_runs_and_so_is_a_strangers_data():
    (a,), (stranger,), copy = site(1), site(1), Path(folder(), "copy")
    for host in a, stranger:
        put(host, "k", host.address)
        host.stop()
    shutil.copytree(a.data.parent, copy)
    a.refuses("another cluster", "recover", stranger.data, "--yes")
    a.refuses("Run `systemctl start orlop`", "recover", copy, "--yes")
    a.start().refuses(f"`orlopctl restore --whole-cluster {copy}`", "recover", copy, "--yes")
    a.lose_data()
    a.refuses("another cluster", "recover", stranger.data.parent, "--ignore-backup", "--yes")


@test
def a_share_that_is_not_mounted_is_named_and_yes_does_not_give_it_up():
    share, away = Path(folder()), f"{folder()}/away"
    a, b, c = lagging_site(f"--backup-target=file://{share}")
    backed_up(c, "k", "backed up")
    b.kill()
    c.kill()
    os.rename(share, away)
    share.mkdir()
    a.launch().await_lock()
    expect("Mount its share" in await_plan(a, f"file://{share}", "--yes"), "there is no advice")
    a.lose_data()
    a.refuses(f"file://{share}", "recover", "--yes")
    share.rmdir()
    os.rename(away, share)
    expect(re.search("The newest data is in the backup .* Nothing was changed", " ".join(a.ctl("recover").split())), "there is no plan")
    a.ctl("recover", "--yes")
    expect_equal(a.start().value("k"), "backed up", "the value")


@test
def a_stranger_with_the_same_name_and_address_is_known_by_its_data_or_its_settings():
    (stranger,) = site(1)
    stranger.stop()
    a = Host("a", stranger.address).set_up("init").start()
    a.lose_data()
    shutil.rmtree(a.data.with_name("backup"), ignore_errors=True)
    bare = shutil.copytree(stranger.data, Path(folder(), "bare"))
    (stranger.data / "member/orlop.starts-site").unlink()  # as after an older release
    for path in stranger.root, stranger.data.parent, stranger.data, bare:
        a.refuses("another cluster", "recover", path, "--yes")


@test
def a_plan_with_an_old_copy_states_one_loss_and_the_time_of_its_last_write():
    (a,), copy = site(1), Path(folder(), "copy")
    put(a, "k", "old")
    a.stop()
    shutil.copytree(a.data.parent, copy)
    shutil.rmtree(a.data.with_name("backup"))
    a.lose_data()
    said = a.ctl("recover", copy, "--yes")
    expect_equal(re.findall(r"^Lost: .*|writes are lost", said, re.M), ["Lost: any later writes that reached only a."], "the loss")
    expect(re.search(rf"{copy}/data may be an old copy. Its last write was at \d", said) and "not mounted" in said, said)


@test
def servers_without_data_name_the_one_with_the_newest_local_backup():
    a, b, c = hosts = lagging_site()
    backed_up(c, "k", "newest")
    for host in hosts:
        host.lose_data()
    shutil.rmtree(b.data.with_name("backup"))
    for host in hosts:
        host.launch().await_lock()
    for host in a, b:
        await_plan(host, "Run `orlopctl recover` on c", "--yes")
    c.stop()
    c.ctl("recover", "--yes")
    c.start()
    expect_equal(a.await_vote().value("k"), "newest", "the value")


@test
def a_plan_loses_nothing_only_with_the_current_files_of_every_server():
    a, = site(1)
    backed_up(a, "k", "old")
    put(a, "k", "new")
    a.stop()
    spoil_tables(a)
    expect("Lost: nothing." in (plan := a.ctl("recover")), plan)
    expect("reached only the backup" in (plan := a.ctl("recover", "--ignore-backup")) and "Nothing is missing" not in plan, plan)
    shutil.rmtree(a.data / "member/wal")
    expect("Lost: any later writes that reached only a." in (plan := a.ctl("recover")), plan)
