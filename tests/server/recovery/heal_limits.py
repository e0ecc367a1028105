"""A single member heals from a slow bucket, and does not stop for a heal without room."""
import os
import shutil
import time

from scrub import flip_bit
from single_member import REBUILT, await_backup, lose_table
from testlib import ORLOPUTL, Member, at_end, attempt, expect, expect_equal, folder, outlast, run, skip, test, until, wait_backed_up
from testlib.bucket import PAGE_NAMES, Bucket


@test
def a_listing_that_advances_does_not_time_out() -> None:
    """It takes longer than the ten seconds that a silent target gets."""
    bucket = Bucket()
    member = Member(f"--backup-target={bucket.target}", "--backup-delay=1s")
    member.env = bucket.env
    run(ORLOPUTL, "create", *member.identity_flags())
    wait_backed_up(bucket.target, member.start().put("k", "v"), bucket.env)
    member.stop()
    lose_table(member)
    cluster = bucket.names("/copy-")[0].split("/")[1]
    bucket.objects |= {f"prod/{cluster}/0000000000000001/part-{i}": (b"", 0) for i in range(11 * PAGE_NAMES)}
    bucket.refuse = lambda method, _name: time.sleep(1) if method == "LIST" else None
    expect_equal(member.start().contents(), {"k": "v"}, "the keys")


@test
def the_scrub_stops_a_member_only_when_it_has_room_to_heal() -> None:
    volume, backup, value = folder(), folder(), os.urandom(10_000)
    if attempt("mount", "-t", "tmpfs", "-o", "size=400m", "orlop-heal", volume).returncode != 0:
        skip("not allowed to mount a small volume")
    at_end(run, "umount", "--lazy", volume)
    member = Member(f"--backup-target=file://{backup}", "--backup-delay=1s")
    member.data_dir = f"{volume}/data"
    run(ORLOPUTL, "create", *member.identity_flags())  # so that the WAL alone cannot rebuild the database
    member.start().put("cold", value)
    for _ in range(20):  # a start reads the end of the history
        member.put("later", os.urandom(10_000))
    await_backup(member, backup)
    member.restart()
    flip_bit(member, value)
    run("fallocate", "-l", str(shutil.disk_usage(volume).free - (60 << 20)), filler := f"{volume}/filler")
    member.server.wait_log("a table file is damaged")
    outlast(2)
    member.put("still", "serving")
    expect("reopen the database" not in str(member.server.lines()), "it has stopped to heal")
    os.unlink(filler)
    member.server.wait_log(REBUILT)
    until(lambda: member.attempt("get", "cold", "-w", "json").returncode == 0, "the repaired value")
