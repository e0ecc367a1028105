"""The only member of `init --k3s` raises its revision at its first start in each boot of the machine, and at a step of its clock."""
import json
import shutil
import time
import uuid
from pathlib import Path

from backups import put
from points import SHOP, backed_up, delete_shop, ranges, site, start, utl
from testlib import LONG, RELEASES, Clock, attempt, expect, expect_equal, folder, released, run, skip, test, until
from testlib.host import Host

BOOT_BUMP, PER_SECOND, DAY = 1_000_000, 10_000, 86400
STEPPED = "the clock has stepped forward: raised the revision"
NOT_AHEAD = "the clock is not ahead of the revision"


def reboot(host: Host) -> Host:
    """Cuts the power. The member's next starts see another boot ID."""
    if attempt("unshare", "--map-root-user", "--mount", "true").returncode != 0:
        skip("needs user namespaces")
    host.kill()
    (file := Path(folder(), "boot_id")).write_text(f"{uuid.uuid4()}\n")
    host.start_prefix = ["unshare", "--map-root-user", "--mount", "sh", "-c",
                         'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"', str(file)]
    return host


def revision_of(host: Host) -> int:
    return int(json.loads(host.ctl("get", "k", "-w", "json"))["header"]["revision"])


def restored_value(host: Host, *goal: str) -> str:
    file = f"{folder()}/restored.db"
    run(f"{host.build}/orloputl", "backup", "restore", file, f"--root={host.root}", *goal)
    return host.ctl("get", "k", "--print-value-only", f"--snapshot={file}").strip()


def now() -> str:
    """A time between the earlier and the later writes, whose times have a resolution of 250 ms."""
    slot = int(time.time() * 4) + 1
    until(lambda: time.time() * 4 > slot + 1, "the next time slot to pass")
    return f"--time=@{slot * 250}"


def expect_one_history(host: Host) -> None:
    expect_equal([row["origin"] for row in ranges(host)], ["new cluster"], "the origins in the backup")
    expect_equal([text for text in host.findings() if "histor" in text or "recover" in text.replace("recovery file", "")], [], "findings")


@test
def a_reverted_server_reuses_no_revision() -> None:
    a, = site(1)
    backed_up(a, "k", "then")
    a.stop()
    image = f"{folder()}/image"
    run("cp", "-a", a.root, image)
    seen = put(a.start(), "k", "undone")
    expect_equal(seen, 3, "the revision after a restart")
    for _ in range(2):
        reboot(a)
        shutil.rmtree(a.root)
        run("cp", "-a", image, a.root)
        before = time.time()
        expect(max(seen, before * PER_SECOND - 10) < revision_of(a.start()) <= time.time() * PER_SECOND, "the revision is not at the clock")
        a.refuses("compacted", "watch", "k", f"--rev={seen + 1}")
        expect_equal(a.value("k"), "then", "the value")
        seen = put(a, "k", "undone")
    a.kill()
    expect_equal(revision_of(a.start()), seen, "the revision after a crash in the same boot")
    expect(NOT_AHEAD not in a.server.text(), "a warning about a right clock")


def image_of(host: Host) -> str:
    host.stop()
    run("cp", "-a", host.root, image := f"{folder()}/image")
    host.start()
    return image


def expect_revert_to_pass(host: Host, image: str, seen: int) -> None:
    shutil.rmtree(reboot(host).root)
    run("cp", "-a", image, host.root)
    expect(seen < revision_of(host.start()) <= time.time() * PER_SECOND, f"revision {seen} is used again, or the clock is passed")
    host.refuses("compacted", "watch", "k", f"--rev={seen + 1}")


@test
def a_revert_reuses_no_revision_of_a_restore_or_of_the_boots_after_it() -> None:
    a, = site(1)
    put(reboot(a).start(), "k", "then")
    a.ctl("snapshot", "save", snapshot := f"{folder()}/snapshot.db")
    before = image_of(a)
    a.ctl("restore", "--whole-cluster", snapshot, "--yes")
    after = image_of(a)
    expect_revert_to_pass(a, after, put(reboot(a).start(), "k", "undone"))
    expect_revert_to_pass(a, before, put(a, "k", "undone"))


@test
def a_restore_from_a_base_backup_of_before_a_boot_stays_at_the_clock() -> None:
    a, = site(1)
    backed_up(a, "k", "before")
    revision = backed_up(reboot(a).start(), "k", "after")
    a.ctl("restore", "--whole-cluster", f"--rev={revision}", "--yes")
    expect(revision < revision_of(a) <= time.time() * PER_SECOND, "the revision is not at the clock")


@test
def boots_are_no_recoveries_and_earlier_times_can_be_restored() -> None:
    a, = site(1)
    delete_shop(a)
    times, revision = {}, 0
    for boot in range(100 if LONG else 3):
        revision = put(a, "k", f"boot-{boot}")
        reboot(a)
        times[f"boot-{boot}"] = now()
        expect(revision_of(a.start()) > revision + 1, f"boot {boot} has not raised the revision")
    backed_up(a, "k", "last")
    expect_one_history(a)
    for value in "boot-0", "boot-1", f"boot-{len(times) - 1}":
        expect_equal(restored_value(a, times[value]), value, "the value at a time when the machine was off")
    refused = utl(a, "restore", f"{folder()}/db", f"--revision={revision + 1}")
    expect(f"Pass --revision {revision} " in refused.stderr, str(refused))
    a.ctl("restore", "k", times["boot-1"], "--yes")
    expect_equal(a.value("k"), "boot-1", "the value after a restore of the key")
    a.ctl("restore", "--namespace=shop", "--yes")
    expect(a.value(SHOP), "a deletion from before the boots is not undone")


@test
def a_boot_in_1970_raises_the_revision_with_a_warning() -> None:
    a, = site(1)
    before = put(reboot(a).start(), "k", "v")
    a.env |= Clock(60 - time.time()).env
    reboot(a).launch().server.wait_log(NOT_AHEAD)
    a.server.wait_ready()
    a.stop()
    a.env = {}
    expect_equal(revision_of(a.start()), before + 2 * BOOT_BUMP, "the revision after the boot and the step of the clock")


@test
def each_step_of_the_clock_beyond_the_earlier_ones_raises_the_revision() -> None:
    a, = site(1)
    a.env |= (clock := Clock()).env
    for offset, is_running in (DAY, True), (2 * DAY, False):
        reboot(a).start()
        if not is_running:
            a.stop()
        clock.set_offset(offset)
        before = clock.now()
        if is_running:
            a.server.wait_log(STEPPED)
        (a if is_running else a.start()).ctl("endpoint", "health", "--wait=30s")
        expect(before * PER_SECOND - 10 < (raised := revision_of(a)) <= clock.now() * PER_SECOND, "the revision is not at the clock")
    for offset in DAY, 2 * DAY:
        a.stop()
        clock.set_offset(offset)
        expect_equal(revision_of(a.start()), raised, "the revision while the clock jumps back and forth")
    a.stop()
    clock.set_offset(3 * DAY)
    expect(revision_of(a.start()) > raised + DAY // 2 * PER_SECOND, "a second step in one boot has not raised the revision")


@test
def a_watch_far_beyond_the_revision_of_the_cluster_ends_as_compacted() -> None:
    for host in site(2):
        host.refuses("compacted", "watch", "k", f"--rev={revision_of(host) + BOOT_BUMP}")


@test
def a_server_that_is_behind_its_shared_backup_says_so_after_a_boot() -> None:
    a, = site(1, f"--backup-target=file://{folder()}")
    fork = backed_up(a, "k", "then")
    a.stop()
    run("cp", "-a", a.data, image := f"{folder()}/image")
    backed_up(a.start(), "k", "undone")
    shutil.rmtree(reboot(a).data)
    run("cp", "-a", image, a.data)
    backed_up(a.start(), "k", "since")
    until(lambda: f"started on older data at revision {fork}" in [row["origin"] for row in ranges(a)], "the record of the fork")


@test
def other_members_keep_their_revisions_across_a_boot() -> None:
    for hosts in [start(Host("plain").set_up("init"))], site(2):
        revision = put(hosts[0], "k", "v")
        for host in hosts:
            reboot(host).launch()
        for host in hosts:
            expect_equal(revision_of(host.await_vote()), revision, f"the revision of {host.name}")


@test
def the_last_release_takes_over_after_a_boot() -> None:
    a, = site(1)
    backed_up(a, "k", "before")
    reboot(a)
    then = now()
    revision = put(a.start(), "k", "after")
    a.kill()
    shutil.rmtree(a.data / "member/kv")  # so that it replays the raise
    a.build = released(RELEASES[-1])
    expect(revision_of(a.start()) >= revision and a.value("k") == "after", "the last release lacks the last write")
    backed_up(a, "k", "rolled back")
    expect_one_history(a)
    expect_equal((restored_value(a, then), restored_value(a)), ("before", "rolled back"), "the restored values")
