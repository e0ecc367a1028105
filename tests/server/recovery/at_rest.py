"""The commands that only read take a stopped member or kept data, and change nothing there."""
import http.client
import itertools
import json
import os
import shlex
import shutil
import subprocess
import zipfile
from collections.abc import Callable
from pathlib import Path

from recover import expect_says
from salvage import block_of, keys, killed_member, overwrite, segments, wal_of
from single_member import backed_up_member, cut_wal, lose_table
from testlib import (ORLOPCTL, ORLOPUTL, Cluster, Member, attempt, b64, expect, expect_equal, folder, run, skip, test, until,
                     wait_backed_up)


def content(*directories: str | Path) -> dict[Path, tuple[int, bytes]]:
    paths = [path for directory in directories for path in (Path(directory), *Path(directory).rglob("*"))]
    return {path: (path.stat().st_ctime_ns, path.read_bytes() if path.is_file() else b"") for path in paths}


def dumped(source: str | Path, scratch: str = "") -> dict[str, str]:
    lines = run(ORLOPCTL, "dump", f"--snapshot={source}", env={"TMPDIR": scratch or folder()}).splitlines()
    return {row["key"]: row["value"] for row in map(json.loads, lines)}


def advised_words(done: subprocess.CompletedProcess[str]) -> list[str]:
    return shlex.split(done.stderr.split("`orloputl ")[1].split("`")[0])


def read_with_every_command(source: str | Path, wanted: dict[str, str]) -> None:
    scratch, output = folder(), folder()
    for words in ["check"], ["describe"], ["hashkv"], ["export", f"{output}/file", "--data-dir"], [
            "export", "--salvage", f"{output}/salvaged", "--data-dir"], ["export", "--directory", f"{output}/etcd", "--data-dir"]:
        run(ORLOPUTL, *words, source, env={"TMPDIR": scratch})
    for read in source, f"{output}/file", f"{output}/salvaged":
        expect_equal(dumped(read, scratch), wanted, f"the keys in {read}")
    expect_equal((os.listdir(scratch), sorted(os.listdir(output)), os.listdir(f"{output}/etcd")),
                 ([], ["etcd", "file", "salvaged"], ["member"]), "the files that are left")


@test
def a_killed_member_is_read_under_each_of_its_names_and_not_changed() -> None:
    member, disk = killed_member(), Path(folder())
    state = disk / "var/lib/orlop"
    shutil.copytree(member.data_dir, state / "data")
    before = content(disk)
    read_with_every_command(state, keys(20))
    for source in disk, state / "data", state / "data/member":
        expect_equal(dumped(source), keys(20), f"the keys in {source}")
    expect(content(disk) == before, "a command has changed the source")
    hashed = json.loads(run(ORLOPUTL, "hashkv", state, "-w", "json"))["hash"]
    expect_equal(hashed, json.loads(member.start().ctl("endpoint", "hashkv", "-w", "json"))[0]["HashKV"]["hash"], "the hash")
    for source in member.data_dir, f"{member.data_dir}/member":
        expect_says(attempt(ORLOPCTL, "get", "key-0", f"--snapshot={source}"), 1, "is in use", "leave out --snapshot")
        expect_says(attempt(ORLOPUTL, "check", source), 1, "is in use")


@test
def describe_leaves_a_killed_members_database_as_it_is() -> None:
    member = killed_member()
    run(ORLOPUTL, "describe", member.data_dir)
    without_wal = shutil.copytree(member.data_dir, f"{folder()}/data", ignore=shutil.ignore_patterns("*.wal"))
    expect_equal(json.loads(run(ORLOPUTL, "describe", without_wal))["revision"], 11, "the database's revision")
    expect_equal(member.start().contents(), keys(20), "the keys")


@test
def kept_data_and_its_separate_wal_are_read_beside_the_running_member() -> None:
    target, wal_dir = f"file://{folder()}", folder()
    member = Member(f"--backup-target={target}", f"--wal-dir={wal_dir}").start()
    wait_backed_up(target, early := member.put("early", "v"))
    member.put("lost", "only in the kept data")
    member.kill()
    run(ORLOPUTL, "backup", "restore", f"--target={target}", f"--revision={early}", *member.identity_flags(), f"--wal-dir={wal_dir}",
        "--set-aside")
    member.start().put("later", "v")
    kept, kept_wal = Path(member.data_dir, "member.before-restore-1"), Path(wal_dir, "before-restore-1")
    before = content(kept, kept_wal)
    read_with_every_command(kept, {"early": "v", "lost": "only in the kept data"})
    member.ctl("restore", "lost", f"--snapshot={kept}", "--yes")
    expect_equal(member.contents(), {"early": "v", "lost": "only in the kept data", "later": "v"}, "the keys")
    expect(content(kept, kept_wal) == before, "a command has changed the kept data")
    expect_says(attempt(ORLOPUTL, "export", kept / "new/file", f"--data-dir={kept}"), 128, "choose another place")
    shutil.rmtree(kept_wal)
    expect_says(attempt(ORLOPCTL, "get", "lost", f"--snapshot={kept}"), 1, f"no longer in {kept_wal}", "export --salvage")


@test
def a_copy_is_not_read_with_the_wal_of_its_original() -> None:
    member, file = Member(f"--wal-dir={folder()}").start(), Path(folder(), "file")
    member.put("early", "v")
    member.stop()
    copy = shutil.copytree(member.data_dir, Path(folder(), "copy"))
    member.start().put("later", "v")
    member.kill()
    bare = shutil.copytree(copy / "member", Path(folder(), "bare"))
    expect_says(attempt(ORLOPCTL, "dump", f"--snapshot={bare}"), 1, "belongs to its original")
    expect_says(attempt(ORLOPUTL, "export", "--end-log", f"--data-dir={copy}", file), 0, "belongs to its original")
    expect_equal(dumped(file), {"early": "v"}, "the keys of the copy")
    file.unlink()
    run(ORLOPUTL, "export", "--end-log", f"--data-dir={member.data_dir}", file)
    expect_equal(dumped(file), {"early": "v", "later": "v"}, "the keys of the original")


@test
def snapshot_status_checks_the_hash_of_a_file_that_has_one() -> None:
    member, file = Member().start(), Path(folder(), "file")
    member.put("k", "0123456789abcdef")
    member.ctl("snapshot", "save", file)
    good = file.read_bytes()
    for data, status in (good, 0), (good[:-32], 0), (good.replace(b"6789abcdef", b"6789abcdeF"), 1), (good[:-1], 1), (good + b"\n", 1):
        file.write_bytes(data)
        expect_says(attempt(ORLOPUTL, "snapshot", "status", file), status)


@test
def a_zip_file_of_something_else_is_refused_before_it_is_extracted() -> None:
    file = Path(folder(), "other.zip")
    with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("video", b"x" * (8 << 20))
    for command in [ORLOPUTL, "snapshot", "status"], [ORLOPUTL, "check"], [ORLOPCTL, "du", "--snapshot"]:
        expect_says(attempt("prlimit", "--fsize=1000000", *command, file), 1, "holds no etcd snapshot")


@test
def an_export_may_lie_in_the_wal_directory() -> None:
    member = Member(f"--wal-dir={(wal_dir := folder())}").start()
    member.put("k", "v")
    member.kill()
    run(ORLOPUTL, "export", f"{wal_dir}/saved.db", f"--data-dir={member.data_dir}")
    expect_equal(dumped(f"{wal_dir}/saved.db"), {"k": "v"}, "the keys")


@test
def a_read_only_mount_is_read_and_no_table_or_old_segment_is_copied() -> None:
    if os.geteuid() != 0:
        skip("needs root")
    member, scratch, output, value = Member("--max-wals=0", "--unsafe-no-fsync").start(), folder(), folder(), os.urandom(500_000).hex()
    for number in range(12):
        member.put(f"large-{number}", value)
    mark = value[:99].encode()
    until(lambda: member.put("small", "v" * 20_000) and mark not in segments(wal_of(member))[-1].read_bytes(), "a new segment")
    member.stop()
    member.start().put("last", "write")
    member.kill()

    def confined(size: str, *words: object) -> subprocess.CompletedProcess[str]:
        mounts = shlex.join(["mount", "--bind", "-o", "ro", member.data_dir, member.data_dir]) + " && " + shlex.join(
            ["mount", "-t", "tmpfs", "-o", f"size={size}", "scratch", scratch])
        return attempt("unshare", "--mount", "sh", "-c", f'{mounts} && exec "$@"', "sh", *words, env={"TMPDIR": scratch})

    for words in ["check"], ["export", "--directory", f"{output}/etcd", "--data-dir"], ["export", f"{output}/file", "--data-dir"]:
        expect_says(confined("4k", ORLOPUTL, *words, member.data_dir), 0, member.data_dir)
    for words in ["describe"], ["hashkv", "-w=fields"]:
        expect_says(confined("6m", ORLOPUTL, *words, member.data_dir), 0, "revision")
    expect_says(confined("6m", ORLOPCTL, "get", "last", f"--snapshot={member.data_dir}"), 0, "write")
    expect_says(confined("6m", ORLOPCTL, "get", "", "--prefix", "--keys-only", f"--snapshot={member.data_dir}"), 0, "large-11")
    for size in "4k", "6m":
        expect_says(confined(size, ORLOPCTL, "dump", f"--snapshot={member.data_dir}"), 1, f"in {scratch}", "TMPDIR", "space")
    shutil.rmtree(wal_of(member))
    for flags, status in ([], 0), (["--yes"], 1):
        expect_says(confined("40m", ORLOPUTL, "recover", member.data_dir, *flags), status, "read-only mount", "cp -a")


@test
def check_names_the_commands_that_keep_the_last_writes() -> None:
    member = killed_member()
    for damage in lose_table, lambda member: shutil.rmtree(wal_of(member)):
        damage(member)
        done = attempt(ORLOPUTL, "check", member.data_dir)
        expect_says(done, 1, f"`orlopctl recover {member.data_dir}`", f"`orloputl recover {member.data_dir}`")
        expect("restore a backup" not in done.stderr, f"{done}")


@test
def damage_is_refused_with_a_command_that_reads_the_rest() -> None:
    member = killed_member()
    kept = Path(member.data_dir, "member.damaged-1")
    Path(member.data_dir, "member").rename(kept)
    with_bad_table = shutil.copytree(kept, Path(folder(), "member.bak"))
    overwrite(*block_of(kept / "wal", 15))
    before = content(kept)
    for command in [ORLOPCTL, "get", "key-0", "--snapshot"], [ORLOPUTL, "hashkv"], [ORLOPUTL, "check"]:
        done = attempt(*command, kept)
        expect_says(done, 1, f"{kept}/wal/", f"`orloputl export --salvage --data-dir {kept} FILE`")
    expect_says(attempt(ORLOPUTL, "export", "--salvage", "--data-dir", kept, saved := f"{folder()}/saved.db"), 0, "up to revision 16")
    expect_equal(dumped(saved), keys(15), "the salvaged keys")
    expect(content(kept) == before, "a command has changed the kept data")
    table = max(with_bad_table.glob("kv/*.sst"), key=lambda path: path.stat().st_size)
    with table.open("r+b") as file:
        file.write(b"?" * 16)
    expect_says(attempt(ORLOPCTL, "get", "none", f"--snapshot={with_bad_table}"), 1, table.name, "export --salvage")


@test
def entries_that_are_not_known_to_be_committed_are_left_out_with_a_warning() -> None:
    cluster = Cluster("--heartbeat-interval=200", "--election-timeout=5000", size=2).start()
    leader, (follower,) = cluster.leader(), cluster.followers()
    leader.put("committed", "v")
    unanswered = http.client.HTTPConnection(leader.url.removeprefix("http://"))
    unanswered.connect()
    follower.server.pause()
    unanswered.request("POST", "/v3/kv/put", json.dumps({"key": b64("proposed"), "value": b64("only in the tail")}))
    until(lambda: b"only in the tail" in segments(wal_of(leader))[-1].read_bytes(), "the entry in the WAL")
    leader.kill()
    follower.kill()
    unanswered.close()
    done = attempt(ORLOPCTL, "get", "", "--prefix", "--keys-only", f"--snapshot={leader.data_dir}")
    expect(done.stdout.split() == ["committed"] and "not known to be committed" in done.stderr, f"{done}")
    for command in "describe", "hashkv":
        expect_says(attempt(ORLOPUTL, command, leader.data_dir), 0, "not known to be committed")
    before, file, successor = content(leader.data_dir), f"{folder()}/all.db", Member().start()
    run(ORLOPUTL, *advised_words(done)[:-1], file)
    expect(content(leader.data_dir) == before, "the advised command has changed the source")
    successor.put("committed", "v")
    compared = successor.attempt("restore", "", "--prefix", "--only-missing", "--dry-run", f"--snapshot={leader.data_dir}")
    expect("were not compared" in compared.stderr.splitlines()[-1], f"{compared}")
    successor.ctl("del", "committed")
    successor.put("later", "v")
    successor.ctl("restore", "proposed", f"--snapshot={file}", "--yes")
    expect_equal(successor.contents(), {"later": "v", "proposed": "only in the tail"}, "the keys")


@test
def a_wal_that_has_lost_its_end_is_read_with_a_warning() -> None:
    member, _ = backed_up_member("--backup-local-dir=")
    member.kill()

    def read() -> list[subprocess.CompletedProcess[str]]:
        return [attempt(*words, member.data_dir) for words in (
            [ORLOPUTL, "check"], [ORLOPUTL, "describe"], [ORLOPUTL, "hashkv"], [ORLOPCTL, "du", "--snapshot"],
            [ORLOPUTL, "export", f"{folder()}/file", "--data-dir"], [ORLOPUTL, "export", "--directory", folder(), "--data-dir"])]

    expect_equal([done for done in read() if done.returncode != 0 or "Warning" in done.stderr], [], "the complaints after a crash")
    cut_wal(member, 15)
    for done in read():
        expect_says(done, 0, "lacks the last writes", "reaches revision 21")
        expect("is intact" not in done.stdout, f"{done}")
    expect("key-19" in run(ORLOPUTL, *advised_words(done)), "the advised command lacks the last write")
    for cut in lambda: None, lambda: os.truncate(segments(wal_of(member))[-1], 100):
        cut()
        done = attempt(ORLOPUTL, "export", "--salvage", saved := f"{folder()}/saved.db", f"--data-dir={member.data_dir}")
        expect(done.returncode == 0 and "lacks the last writes" not in done.stderr, f"{done}")
        expect_equal(dumped(saved), keys(20), "the salvaged keys")


@test
def a_copy_of_etcds_database_is_read_as_its_refusal_says() -> None:
    member, of_etcd, restored = Member().start(), folder(), folder()
    member.put("k", "v")
    member.stop()
    run(ORLOPUTL, "export", "--directory", of_etcd, f"--data-dir={member.data_dir}")
    done = attempt(ORLOPCTL, "du", "--snapshot", file := f"{of_etcd}/member/snap/db")
    run(ORLOPUTL, *({"FILE": file, "NEW-DIR": restored}.get(word, word) for word in advised_words(done)))
    expect_equal(dumped(restored), {"k": "v"}, "the keys")
    expect_says(attempt(ORLOPUTL, "export", "--salvage", f"{folder()}/file", f"--data-dir={file}"), 1, "cannot be salvaged")


@test
def each_command_refuses_only_the_sources_that_make_no_sense_for_it() -> None:
    member, file, zipped, scratch = Member().start(), Path(folder(), "saved.db"), Path(folder(), "saved.zip"), folder()
    member.put("k", "v")
    member.ctl("snapshot", "save", file)
    member.stop()
    with zipfile.ZipFile(zipped, "w") as archive:
        archive.write(file)
    for words in ["snapshot", "status"], ["hashkv"]:
        expect_equal(run(ORLOPUTL, *words, zipped, env={"TMPDIR": scratch}), run(ORLOPUTL, *words, file), f"the output of {words}")
    expect_says(attempt(ORLOPUTL, "check", zipped, env={"TMPDIR": scratch}), 0, "is intact")
    run(ORLOPUTL, "snapshot", "restore", zipped, f"--data-dir={(restored := folder())}", env={"TMPDIR": scratch})
    expect_equal(dumped(restored), {"k": "v"}, "the restored keys")
    with zipfile.ZipFile(zipped, "w") as archive:
        archive.writestr("saved.db", file.read_bytes()[:-32] + bytes(32))
    done = attempt(ORLOPUTL, "check", zipped, env={"TMPDIR": scratch})
    expect(done.returncode == 1 and scratch not in done.stdout + done.stderr and os.listdir(scratch) == [], f"{done}")
    expect_says(attempt(ORLOPUTL, "describe", file), 1, "orloputl snapshot status")
    expect_says(attempt(ORLOPUTL, "export", f"{scratch}/file", f"--data-dir={file}"), 1, "orloputl snapshot restore")
    expect_says(attempt(ORLOPUTL, "snapshot", "status", member.data_dir), 1, "orloputl export")
    run(ORLOPUTL, "export", "--directory", of_etcd := folder(), f"--data-dir={member.data_dir}")
    expect_says(attempt(ORLOPCTL, "get", "k", f"--snapshot={of_etcd}"), 1, f"`orloputl import {of_etcd} ")
    os.rename(f"{of_etcd}/member", kept := f"{of_etcd}/member.etcd")
    expect_says(attempt(ORLOPUTL, "describe", kept), 1, "orloputl import")
    run(ORLOPUTL, "check", kept)


@test
def no_message_names_the_scratch_copy() -> None:
    def spoil_every_table(files: Path, _: Path) -> None:
        for table in files.glob("kv/*.sst"):
            table.write_bytes(bytes(table.stat().st_size))

    damages: dict[str, Callable[[Path, Path], object]] = {
        "a WAL record": lambda _, wal: overwrite(*block_of(wal, 15)),
        "the WAL": lambda _, wal: [segment.unlink() for segment in wal.glob("*.wal")],
        "the tables": spoil_every_table,
        "the manifest": lambda files, _: (files / "kv/CURRENT").write_text("MANIFEST-999999\n"),
        "the format": lambda files, _: (files / "orlop.format").write_text("?"),
        "the ID of the WAL": lambda _, wal: (wal / "orlop.incarnation").write_text("?"),
    }
    member, scratch = killed_member(), folder()
    for (what, damage), name in itertools.product(damages.items(), ["member", "member.damaged-1", "separate"]):
        data = Path(folder())
        files = shutil.copytree(f"{member.data_dir}/member", data / name.replace("separate", "member"))
        wal = (files / "wal").rename(f"{folder()}/wal") if name == "separate" else files / "wal"
        source = [files if name == "member.damaged-1" else data, *([f"--wal-dir={wal}"] if name == "separate" else [])]
        damage(files, wal)
        for words in ["hashkv"], ["check"], ["export", "--salvage", f"{folder()}/file", "--data-dir"]:
            done = attempt(ORLOPUTL, *words, *source, env={"TMPDIR": scratch})
            said = done.stdout + done.stderr
            expect(scratch not in said and ".part" not in said and f"{files}/member" not in said, f"{what} in {name}: {done}")
            expect(done.returncode == 0 or str(data) in said or str(wal) in said, f"{what} in {name}: {done}")
