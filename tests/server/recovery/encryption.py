"""Encrypted backups: --backup-key-file."""
import json
import re
import shutil
from pathlib import Path

from backup_trust import expect_refused, failing, restore, verified
from backups import copies
from testlib import (ORLOPUTL, Bucket, Cluster, Member, attempt, ended, expect, expect_equal, folder, metric, run, test, until, urls,
                     wait_backed_up)


def new_key():
    """The line for a key file, and the key's ID."""
    path = Path(folder(), "key")
    printed = run(ORLOPUTL, "backup", "keygen", path)
    expect_equal(path.stat().st_mode & 0o777, 0o600, "the mode of a key file")
    expect(attempt(ORLOPUTL, "backup", "keygen", path).returncode == 1, "keygen overwrites a key")
    return path.read_text(), re.search(r"key (\w{16})", printed)[1]


def key_flag(*lines):
    path = Path(folder(), "keys")
    path.write_text("".join(lines))
    return f"--backup-key-file={path}"


def key_statuses(target, *flags):
    done = attempt(ORLOPUTL, "backup", "keys", f"--target={target}", "-w", "json", *flags)
    return {row["key"]: row["status"] for row in map(json.loads, done.stdout.splitlines())}


def objects(place):
    return {path for path in Path(place).rglob("*") if path.is_file()}


def backed_up(member, target, value):
    """Waits for a base backup of this process, and then for a write."""
    until(lambda: copies(member) > 0, "a base backup")
    wait_backed_up(target, member.put("k", value))


@test
def an_encrypted_backup_shows_nothing_and_detects_changes():
    place, (key, key_id) = Path(folder()), new_key()
    target, keys = f"file://{place}", key_flag(key)
    member = Member().start()
    member.put("BASE-KEY", "BASE-VALUE")
    member.put("large", "".join(f"{i * 2654435761 % 2**32:x}" for i in range(150000)))
    member.restart(f"--backup-target={target}", keys)
    until(lambda: verified(member), "a verified base backup")
    backed_up(member, target, "LOG-VALUE")
    expect(not failing(member), member.server.text()[-1000:])
    member.kill()
    for path in objects(place):
        content = path.read_bytes()
        expect(".part-" in path.name or content.startswith(b"orlopenc"), f"{path} is not encrypted")
        expect(not re.search(b"BASE-KEY|BASE-VALUE|LOG-VALUE", content), f"{path} shows data")
    expect(key[:64] not in member.server.text(), "the log shows the key")
    content = restore(target, keys)[1]
    expect(b"BASE-VALUE" in content and b"LOG-VALUE" in content, "the restore lacks data")
    expect_refused(target, reason=f"encrypted with key {key_id}, but no key was given")
    wrong = key_flag(new_key()[0])
    expect_refused(target, wrong, reason=f"key {key_id}, which is not in --backup-key-file")
    expect_equal(attempt(ORLOPUTL, "backup", "list", f"--target={target}", wrong).returncode, 1, "list with a wrong key")

    log, manifest = max(place.glob("*/*/log-*[0-9a-f]")), next(place.glob("*/*/copy-*"))
    file = max(place.glob("*/files/*"), key=lambda path: path.stat().st_size)
    expect(file.stat().st_size > 1 << 17, "no file has several chunks")
    for path in log, manifest, file:
        original = path.read_bytes()
        other = (manifest if path == log else log).read_bytes()
        for changed in original[:-1], original[:-20] + bytes([original[-20] ^ 1]) + original[-19:], other, b"orloplog" + original[8:]:
            path.write_bytes(changed)
            expect_refused(target, keys, reason="tampered with")
        path.write_bytes(original)

    before, forgetful = objects(place), Member(f"--backup-target={target}")
    run(ORLOPUTL, "backup", "restore", f"--target={target}", keys, *forgetful.identity_flags())
    forgetful.start().server.wait_log("makes none while it leads")
    expect(failing(forgetful) and objects(place) == before, "a restored member without the key writes in the clear")


@test
def encryption_is_switched_on_rotated_and_switched_off():
    target, (old, old_id), (new, new_id) = f"file://{folder()}", new_key(), new_key()
    member = Member(f"--backup-target={target}", "--backup-verify-interval=0").start()
    backed_up(member, target, "PLAIN")
    plain = member.revision()
    for value, lines, needs in (("OLD-KEY", [old], [key_flag(old)]), ("NEW-KEY", [new, old], [key_flag(new)]),
                                ("OFF", ["none\n", new, old], [])):
        member.put("before the switch", value)
        member.restart(key_flag(*lines))
        backed_up(member, target, value)
        expect(value.encode() in restore(target, *needs)[1], f"{value}: the newest point needs more than the current key")
        expect_equal(metric(member.url, "orlop_backup_failures_total"), 0, f"{value}: failures")
    both = key_flag(new, old)
    expect_equal(len(run(ORLOPUTL, "backup", "list", f"--target={target}", both).splitlines()), 1, "the number of ranges")
    expect_equal(key_statuses(target, both), {new_id: "current", old_id: "needed", "none": "unencrypted"}, "the keys")
    expect_equal(key_statuses(target, key_flag(new))[old_id], "missing", "a key that the file lacks")
    expect_refused(target, both, f"--revision={plain}", reason="--allow-unencrypted")
    for flags in [], [both, "--allow-unencrypted"]:
        expect(b"PLAIN" in restore(target, f"--revision={plain}", *flags)[1], f"{flags}: the plain backup is not restored")


@test
def an_old_key_is_needed_until_retention_removes_its_objects():
    place, (old, old_id), (new, _) = folder(), new_key(), new_key()
    target = f"file://{place}"
    member = Member(f"--backup-target={target}", "--backup-copy-interval=1s", "--backup-verify-interval=0").start(key_flag(old))
    backed_up(member, target, "old")
    member.restart(key_flag(new, old))
    backed_up(member, target, "new")
    member.stop()
    before = objects(place)
    member.start(key_flag(new), "--backup-retention=0")
    until(lambda: member.put("k", "v") and copies(member) >= 3, "three base backups")
    expect(failing(member) and old_id in member.server.text(), "a key that was dropped too early is not reported")
    expect(before <= objects(place), "a member deleted what it cannot read")
    member.restart(key_flag(new, old), "--backup-retention=0")
    until(lambda: member.put("k", "v") and key_statuses(target, key_flag(new, old)).get(old_id) == "unused", "the old key to be unused")


@test
def a_leader_without_the_key_writes_nothing():
    place, (key, key_id) = folder(), new_key()
    target, keys = f"file://{place}", key_flag(key)
    cluster = Cluster(f"--backup-target={target}", keys).start()
    leader, (keyless, other) = cluster.leader(), cluster.followers()
    backed_up(leader, target, "v")
    keyless.flags.remove(keys)
    keyless.restart()
    other.restart(key_flag(new_key()[0]))
    until(lambda: failing(keyless) and failing(other), "the followers to find that their keys do not fit")
    expect("--backup-key-file" in leader.attempt("doctor").stdout, "doctor does not name the keys")
    for member in keyless, other:
        cluster.transfer_leadership(member)
        member.put("k", "SECRET")
        member.server.wait_log("makes none while it leads")
        until(lambda: all(failing(m) for m in cluster), "every member to report the failure")
        expect(key_id in member.server.text() and " s old" not in member.attempt("doctor").stdout, "the failure is not explained")
        expect_equal(metric(member.url, "orlop_backup_put_bytes_total"), 0, f"bytes written by {member.name}")
    cluster.transfer_leadership(leader)
    wait_backed_up(target, leader.revision())
    expect_equal(key_statuses(target, keys), {key_id: "current"}, "the keys in the target")


@test
def a_leader_without_a_target_is_reported():
    cluster = Cluster(size=2)
    encrypting, bare = cluster
    encrypting.flags += [f"--backup-target=file://{folder()}", key_flag(new_key()[0])]
    cluster.start().transfer_leadership(bare)
    encrypting.server.wait_log("the leader makes no encrypted backup")


@test
def a_key_file_that_cannot_be_used_stops_the_start():
    gone = folder()
    shutil.rmtree(gone)
    for flag, reason in (f"--backup-key-file={gone}", "No such file"), (key_flag(), "no key"), (key_flag("password\n"), "line 1"):
        status, _, log = ended([*urls(), f"--backup-target=file://{folder()}", flag])
        expect(status == 1 and reason in log and "password" not in log, f"{reason}: {log[-500:]}")


@test
def a_start_does_not_read_every_earlier_writer_for_its_key():
    bucket, reads = Bucket(), []
    member = Member(f"--backup-target={bucket.target}", env=bucket.env)
    for number in range(12):
        member.start().put("k", str(number))
        member.stop()
    bucket.refuse = lambda method, name: reads.append(name) if method == "GET" and "/after-" in name else None
    member.start().put("k", "last")
    member.stop()
    expect(len(bucket.names("/after-")) >= 11 and 0 < len(reads) <= 4, f"it has read {reads}")
