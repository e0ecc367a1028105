"""A store that has filled its volume can delete keys, and then takes writes again."""
import os
import re
import shutil
import time
from pathlib import Path

from common import PATIENT, PUT, TXN, channel, expect_ok, put, txn_of_puts
from testlib import Cluster, Member, add_test, at_end, attempt, b64, expect, folder, metric, outlast, post, run, served, skip, test, until
from testlib.disks import FULL_DISK_FOR_COMPACTIONS, disk_with_a_switch

MIB = 1 << 20
AUTO = "--auto-compaction-at-quota"
NO_QUOTA = "--quota-backend-bytes=-1"
VALUES = {
    "large": lambda: os.urandom(50_000),
    "small": lambda: os.urandom(1000),  # stored twice
    "tiny": lambda: os.urandom(10),  # a deletion takes as much space as the key did
    "compressible": lambda: os.urandom(5000) * 10,
}


def give_volume(member, mib):
    volume = folder()
    if attempt("mount", "-t", "tmpfs", "-o", f"size={mib}m", "orlop-resources", volume).returncode != 0:
        skip("not allowed to mount a small volume")
    at_end(run, "umount", "--lazy", volume)
    member.data_dir = f"{volume}/data"
    return member


def is_full(member):
    return metric(member.url, "orlop_disk_full") == 1


def fill(member, value, suffix=lambda: ""):
    """Writes until puts have failed for longer than the member needs to trim its WAL. Returns the number of batches."""
    per_txn = max(1, min(128, 100_000 // len(value())))
    batches, written_at = 0, time.monotonic()
    with channel(member) as c:
        def stays_full():
            nonlocal batches, written_at
            txns = (txn_of_puts(put(f"fill/{batches:06}/{t}/{i}{suffix()}", value()) for i in range(per_txn)) for t in range(8))
            calls = c.call_all(TXN, txns)
            errors = {call.error for call in calls if call.status != "0"}
            expect(all("no space left on the disk" in error for error in errors), errors)
            if any(call.status == "0" for call in calls):
                batches, written_at = batches + 1, time.monotonic()
            else:
                time.sleep(0.1)
            return time.monotonic() > written_at + 3

        until(stays_full, "a full volume", seconds=900, poll_seconds=0)
    return batches


def delete(member, batches, step=10):
    """Follows the error's advice. Returns the batches before which it had to compact."""
    refusals = []

    def deleted(first):
        bounds = {"key": b64(f"fill/{first:06}"), "range_end": b64(f"fill/{min(first + step, batches):06}")}
        response = post(member.url, "kv/deleterange", bounds)
        if "code" in response:
            expect("compact, then delete the rest" in response["message"], response)
            refusals.append(first)
            compact(member)
            expect_writes_to_resume(member)
        return "code" not in response

    for first in range(0, batches, step):
        until(lambda f=first: deleted(f), "a delete")
    return refusals


def compact(member):
    served(member.url, "kv/compaction", {"revision": member.revision()})


def expect_writes_to_resume(member):
    """If a rewrite of files finds no space, the member closes its connections for a moment."""
    until(lambda: member.attempt("put", "later", "v").returncode == 0, f"{member.name} to take writes")


def describe(member):
    sizes = {name: sum(f.stat().st_blocks * 512 for f in Path(member.data_dir, "member", name).glob("*")) // MIB for name in ("kv", "wal")}
    print(f"  {member.name}: {sizes} MiB, and {shutil.disk_usage(member.data_dir).free // MIB} MiB free")


def gets_out(mib, values, size, restarts):
    """Half of the keys are deleted, so that files must be rewritten."""
    cluster = Cluster(*(PATIENT if size == 1 else ["--unsafe-no-fsync"]), NO_QUOTA, size=size)
    for member in cluster:
        give_volume(member, mib)
    batches = fill(cluster.start()[0], VALUES[values])
    describe(cluster[0])
    if restarts:
        for member in cluster:
            member.kill()
        cluster.start()
    refusals = delete(cluster[-1], batches // 2)
    expect(values == "tiny" or not refusals, f"deletes were refused before the batches {refusals}")
    compact(cluster[0])
    for member in cluster:
        expect_writes_to_resume(member)
    kept = served(cluster[0].url, "kv/range", {"key": b64(f"fill/{batches - 1:06}"), "range_end": b64("fill0"), "count_only": True})
    expect(int(kept.get("count", 0)) > 0, "the newest keys are gone")


for row in ((128, "large", 3, True), (128, "small", 1, False), (128, "tiny", 1, True), (128, "compressible", 3, False),
            (400, "large", 1, True), (400, "small", 3, True), (400, "compressible", 1, True), (2048, "small", 1, True),
            (2048, "large", 3, False)):
    add_test("volumes_of_{}_mib_with_{}_values_are_freed_in_a_cluster_of_{}".format(*row) + "_after_a_restart" * row[3],
             lambda r=row: gets_out(*r))


@test
def the_advice_for_a_full_volume_works():
    member = give_volume(Member(*PATIENT), 128).start()
    lease = served(member.url, "lease/grant", {"TTL": 3600})["ID"]
    served(member.url, "kv/put", {"key": b64("leased"), "lease": lease})
    fill(member, VALUES["large"])
    expect("free or enlarge it" in member.attempt("put", "k", "v").stderr, "the error has other advice")
    report = " ".join(member.attempt("doctor").stdout.split())
    expect("rejects puts" in report and "more is free" in report and "largest prefix" in report, report)
    advised = re.search(r"`orlopctl (compaction \d+)`", report)
    expect(advised, report)
    member.ctl(*advised[1].split())

    ballast = Path(member.data_dir).with_name("ballast")
    for _ in range(2):  # the second time takes the space of the reserve
        attempt("dd", "if=/dev/zero", f"of={ballast}", "bs=1M", "oflag=append", "conv=notrunc")
        until(lambda: not Path(member.data_dir, "member/orlop.reserve").exists(), "the reserve to be deleted")
    until(lambda: "other files" in member.attempt("del", "absent").stderr, "deletes to be rejected too")
    report = " ".join(member.attempt("doctor").stdout.split())
    expect("rejects writes" in report and "orlopctl del" not in report and "largest prefix" not in report, report)
    ballast.unlink()
    until(lambda: member.attempt("del", "absent").returncode == 0, "deletes to work again")

    member.restart()
    served(member.url, "lease/revoke", {"ID": lease})
    member.ctl("del", "--prefix", "fill/")
    compact(member)
    expect_writes_to_resume(member)
    expect("NOSPACE" not in member.ctl("alarm", "list"), "the alarm has stayed")


@test
def deletes_work_in_the_space_of_the_deleted_reserve():
    """Another writer, such as a backup on the same volume, leaves just under 16 MiB."""
    member = give_volume(Member(*PATIENT), 128).start()
    with channel(member) as c:
        expect_ok(c.call_all(PUT, (put(f"fill/{i}", VALUES["large"]()) for i in range(100)), at_once=8))
    volume, reserve = Path(member.data_dir).parent, Path(member.data_dir, "member/orlop.reserve")
    until(lambda: reserve.exists() and reserve.stat().st_size > 4 * MIB, "a reserve")
    run("fallocate", "--length", shutil.disk_usage(volume).free - 15 * MIB, volume / "backup")
    member.server.wait_log("rejecting writes")
    until(lambda: member.attempt("del", "--prefix", "fill/").returncode == 0, "a delete to work")


@test
def a_volume_without_a_margin_gets_one_from_its_wal():
    """Release 0.9.0 filled volumes that far, and kept entries for followers that it did not have."""
    member = give_volume(Member(*PATIENT), 1024).start("--snapshot-catchup-entries=5000")
    with channel(member) as c:
        expect_ok(c.call_all(PUT, (put(f"fill/{i}", os.urandom(400_000)) for i in range(125)), at_once=1))
    member.stop()
    volume = Path(member.data_dir).parent
    (volume / "data/member/orlop.reserve").unlink(missing_ok=True)
    run("mount", "-o", f"remount,size={shutil.disk_usage(volume).used + 8 * MIB}", volume)
    member.start()
    until(lambda: member.attempt("del", "--prefix", "fill/").returncode == 0, "a delete to work")
    compact(member)
    expect_writes_to_resume(member)


def tombstones_leave_space_for_the_compaction(mib):
    """Each tombstone is as large as its key was, so the tombstones of all keys would not fit."""
    member = give_volume(Member(*PATIENT), mib).start()
    batches = fill(member, lambda: b"v", lambda: b64(os.urandom(750)))
    print(f"  compactions before the batches {delete(member, batches, step=1)} of {batches}")
    compact(member)
    expect_writes_to_resume(member)


for size in 128, 1024:
    add_test(f"tombstones_leave_space_for_the_compaction_on_{size}_mib", lambda s=size: tombstones_leave_space_for_the_compaction(s))


@test
def writes_resume_after_a_compaction_of_files_found_no_space():
    """The flush that followed it made RocksDB 7.8 hang, also after space had returned."""
    switch, env = disk_with_a_switch(FULL_DISK_FOR_COMPACTIONS)
    member = Member(*PATIENT, env=env).start()
    member.put("acknowledged", "v")
    Path(switch).touch()
    with channel(member, (b"grpc-timeout", b"1S")) as c:
        def is_refused():
            c.call(TXN, txn_of_puts(put(os.urandom(8).hex(), VALUES["small"]()) for _ in range(128)))
            return "No space left on device" in member.server.text()

        until(is_refused, "RocksDB to refuse writes", poll_seconds=0)
    Path(switch).unlink()
    expect_writes_to_resume(member)
    expect(member.ctl("get", "acknowledged", "--print-value-only").strip() == "v", "a write is lost")


@test
def no_rewrite_starts_that_exceeds_the_free_space():
    """Another program has taken most of the margin. A failed rewrite would close all connections, again and again."""
    member = give_volume(Member(*PATIENT, f"--wal-dir={folder()}"), 1024).start()
    volume = Path(member.data_dir).parent
    for first in range(0, 240, 20):
        with channel(member) as c:
            txns = (txn_of_puts(put(f"fill/{t:03}/{i}", os.urandom(1900)) for i in range(100)) for t in range(first, first + 20))
            expect_ok(c.call_all(TXN, txns, at_once=4))
        member.restart()  # each stop writes a small file; in one run their size depends on the write rate, and none may fit
    for batch in range(0, 240, 8):
        served(member.url, "kv/deleterange", {"key": b64(f"fill/{batch:03}/"), "range_end": b64(f"fill/{batch:03}0")})
    member.stop()
    Path(member.data_dir, "member/orlop.reserve").unlink(missing_ok=True)
    run("mount", "-o", f"remount,size={shutil.disk_usage(volume).used + 20 * MIB}", volume)
    member.start()
    used = shutil.disk_usage(volume).used
    until(lambda: member.attempt("compaction", member.revision(), "--physical").returncode == 0, "a compaction to work")
    until(lambda: shutil.disk_usage(volume).used < used - 4 * MIB or "No space left" in member.server.text(), "the rewrites that fit")
    outlast(3)  # for those of the other column families
    expect("No space left" not in member.server.text(), member.server.text()[-1000:])
    until(lambda: member.attempt("del", "--prefix", "fill/").returncode == 0, "a delete to work")
    until(lambda: member.attempt("compaction", member.revision()).returncode == 0, "a compaction to work")
    expect_writes_to_resume(member)


@test
def scattered_deletes_free_a_full_volume_without_a_manual_compaction():
    """No file has enough garbage for the usual rewrite."""
    member = give_volume(Member(*PATIENT, AUTO), 160).start()
    for batch in range(fill(member, VALUES["large"])):
        served(member.url, "kv/deleterange", {"key": b64(f"fill/{batch:06}/0"), "range_end": b64(f"fill/{batch:06}/2")})
    expect_writes_to_resume(member)


@test
def a_member_with_room_does_not_fill_the_volumes_of_a_quorum():
    cluster = Cluster("--unsafe-no-fsync")
    for member in cluster.members[1:]:
        give_volume(member, 128)
    batches = fill(cluster.start()[0], VALUES["large"])
    expect("no quorum has room" in cluster[0].attempt("put", "k", "v").stderr and not is_full(cluster[0]), "another refusal")
    expect(not delete(cluster[0], batches), "deletes were refused")
    compact(cluster[0])
    for member in cluster:
        expect_writes_to_resume(member)
