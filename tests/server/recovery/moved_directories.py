"""A member touches only the directories that it has opened, whatever takes their paths."""
import contextlib
import http.client
import itertools
import json
import os
import shutil
import threading
from pathlib import Path

from backups import copies
from consistency import snapshot_after
from testlib import (
    ORLOPUTL,
    Cluster,
    Member,
    add_test,
    at_end,
    attempt,
    b64,
    expect,
    expect_equal,
    folder,
    get_text,
    post,
    preloaded,
    run,
    test,
    until,
    wait_backed_up,
)

BUSY = "--snapshot-count=5", "--snapshot-catchup-entries=2"  # flushes, compactions and WAL trimming all the time
WITHOUT_PROC = "unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh"
OTHER_STORE = "another store"

# While $SWITCH exists, looking at $HUNG hangs, as on a dead network share.
HANGING_PATH = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

int fstatat64(int dir, const char *path, struct stat64 *out, int flags)
{
    while (strncmp(path, HUNG, strlen(HUNG)) == 0 && access(SWITCH, F_OK) == 0) {
        unlink(SWITCH ".unseen");
        usleep(10 * 1000);
    }
    return ((int (*)(int, const char *, struct stat64 *, int))dlsym(RTLD_NEXT, "fstatat64"))(dir, path, out, flags);
}
"""

# Runs $SWAP once, when a tool has begun to build its database.
SWAPPER = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>

int rename(const char *from, const char *to)
{
    if (getenv("LD_PRELOAD") != NULL && strstr(to, "/CURRENT") != NULL) {
        unsetenv("LD_PRELOAD");
        if (system(getenv("SWAP")) != 0)
            abort();
    }
    return ((int (*)(const char *, const char *))dlsym(RTLD_NEXT, "rename"))(from, to);
}
"""


def files_in(top):
    return {str(path.relative_to(top)): path.read_bytes() if path.is_file() else None for path in Path(top).rglob("*")}


def expect_unchanged(top, before):
    after = files_in(top)
    expect_equal([name for name in sorted(before | after) if before.get(name, 0) != after.get(name, 0)], [], f"changes in {top}")


class Load:
    """Writes until the member is gone."""

    def __init__(self, member):
        self.acknowledged, self._is_done = [], False
        self._thread = threading.Thread(target=self._write, args=[member.url])
        self._thread.start()
        at_end(self.stop)
        self.wait_for(30)

    def _write(self, url):
        with contextlib.suppress(OSError, http.client.HTTPException):
            for key in itertools.takewhile(lambda _: not self._is_done, (f"load-{n}" for n in itertools.count())):
                if "header" in post(url, "kv/put", {"key": b64(key), "value": b64(os.urandom(2000).hex())}):
                    self.acknowledged.append(key)

    def wait_for(self, count):
        goal = len(self.acknowledged) + count
        until(lambda: len(self.acknowledged) >= goal, f"{count} more writes")

    def stop(self):
        self._is_done = True
        self._thread.join()


class Site:
    """A stopped member in live/, and a copy of it in spare/. They have the same IDs, but each has files that the other lacks."""

    def __init__(self, *flags, separate_wal=False):
        self.top = Path(folder())
        self.live, self.spare, self.aside = self.top / "live", self.top / "spare", self.top / "aside"
        self.member = Member(*BUSY, *flags, *([f"--wal-dir={self.live}/wal"] if separate_wal else []))
        self.member.data_dir = f"{self.live}/data"
        self.member.start().put("common", "v")
        self.member.stop()
        shutil.copytree(self.live, self.aside)
        self.member.start().put("spare", "v")
        self.member.stop()
        self.live.rename(self.spare)
        self.aside.rename(self.live)

    def swap(self, name):
        """Exchanges the two directories of that name, at one moment for the member."""
        if is_running := self.member.running:
            self.member.server.pause()
        (self.live / name).rename(self.aside)
        (self.spare / name).rename(self.live / name)
        self.aside.rename(self.spare / name)
        if is_running:
            self.member.server.resume()


def expect_no_descriptor_path(site):
    found = [name for name, content in files_in(site.top).items() if b"/proc/" in (content or b"")]
    expect_equal(found, [], "the files that name a descriptor")
    expect("/proc/" not in site.member.server.text(), site.member.server.text())


def swap_under_load(name, reason):
    site = Site(separate_wal=name in ("wal", "."))
    member, before = site.member.start(), files_in(site.spare / name)
    load = Load(member)
    site.swap(name)
    expect_equal(member.server.wait_exit(), 1, "the exit status")
    load.stop()
    expect(reason in member.server.text(), member.server.text()[-1000:])
    expect_unchanged(site.live / name, before)
    expect_no_descriptor_path(site)
    if name in (".", "data", "data/member"):
        expect_equal(sorted(member.start().contents()), ["common", "spare"], "the keys after a restart")
        member.stop()
    site.swap(name)
    expect_equal(set(load.acknowledged) - set(member.start().contents()), set(), "the writes that the member's own files lack")


for _what, _name, _reason in (("the_parent", ".", OTHER_STORE), ("the_data_directory", "data", OTHER_STORE),
                              ("member", "data/member", OTHER_STORE), ("the_wal_directory", "wal", OTHER_STORE),
                              ("the_inner_wal", "data/member/wal", "deleted or moved"),
                              ("the_database", "data/member/kv", "deleted or moved")):
    add_test(f"a_swap_of_{_what}_under_load_changes_no_other_store", lambda n=_name, r=_reason: swap_under_load(n, r))


def start_without_proc(site, *flags):
    """Empty, so that no flush or compaction is running at the swap: without /proc, nothing can hold that back."""
    shutil.rmtree(site.live)
    return site.member.start("--snapshot-count=10000", *flags, wrap=WITHOUT_PROC)


def stop_after_swap(start):
    site = Site(separate_wal=True)
    member = start(site, f"--listen-metrics-urls=unix://{site.live}/data/socket")
    (site.spare / "data/socket").touch()
    before = files_in(site.spare)
    member.put("own", "v")
    site.swap(".")
    member.stop()
    expect_unchanged(site.live, before)
    site.swap(".")
    expect("own" in member.start().contents(), "the member's own write is lost")


@test
def a_stop_right_after_a_swap_changes_no_other_store():
    stop_after_swap(lambda site, flag: site.member.start(flag))


@test
def without_proc_a_stop_right_after_a_swap_changes_no_other_store():
    stop_after_swap(start_without_proc)


@test
def a_member_whose_path_is_missing_or_empty_serves_and_reports_it():
    target = f"file://{folder()}"
    site = Site(f"--backup-target={target}", "--backup-delay=1s", "--backup-copy-interval=1s", separate_wal=True)
    member = site.member.start()
    load = Load(member)
    site.live.rename(site.aside)
    until(lambda: f"{site.live}/data/member no longer leads" in member.attempt("doctor").stdout, "doctor to report it")
    for name in "data/member", "wal":
        (site.live / name).mkdir(parents=True)
    empty, count = files_in(site.live), copies(member)
    until(lambda: copies(member) >= count + 2, "checkpoints")
    load.wait_for(30)
    expect_unchanged(site.live, empty)
    shutil.rmtree(site.live)
    site.aside.rename(site.live)
    member.server.wait_log("at their path again")
    expect("no longer leads" not in member.attempt("doctor").stdout, "the problem has stayed")
    load.stop()
    member.restart()
    expect_equal(set(load.acknowledged) - set(member.contents()), set(), "the lost writes")


def serves_after_a_rename(is_link):
    """The first half of a swap by hand."""
    site = Site()
    path, before = site.live / "data/member", files_in(site.spare / "data/member")
    if is_link:
        path.symlink_to(path.rename(site.top / "elsewhere"))
    member = site.member.start()
    load = Load(member)
    path.rename(renamed := path.with_name("member.bak"))
    until(lambda: "directory_moved" in member.attempt("doctor", "-w", "json").stdout, "doctor to report it")
    load.wait_for(30)
    (site.spare / "data/member").rename(path)
    expect(member.server.wait_exit() == 1 and OTHER_STORE in member.server.text(), member.server.text()[-1000:])
    load.stop()
    expect_unchanged(path, before)
    shutil.rmtree(path)
    renamed.rename(path)
    expect_equal(set(load.acknowledged) - set(member.start().contents()), set(), "the lost writes")


add_test("a_renamed_member_serves_until_another_takes_its_path", lambda: serves_after_a_rename(False))
add_test("a_renamed_link_to_member_serves_until_another_takes_its_path", lambda: serves_after_a_rename(True))


@test
def a_member_that_is_moved_out_of_its_data_directory_stops():
    member = Member().start()
    os.rename(f"{member.data_dir}/member", f"{folder()}/member")
    expect(member.server.wait_exit() == 1 and "may lack the last writes" in member.server.text(), member.server.text()[-1000:])


@test
def a_member_serves_below_an_empty_mount_and_stops_below_a_store():
    site = Site()
    member, path = site.member.start(wrap=["unshare", "--mount"]), site.live / "data/member"
    mount = "nsenter", "--mount", f"--target={member.server.process.pid}", "mount", "--bind"
    before = files_in(site.spare)
    run(*mount, folder(), path)
    member.server.wait_log("keeps running")
    Load(member)
    run(*mount, site.spare / "data/member", path)
    expect(member.server.wait_exit() == 1 and OTHER_STORE in member.server.text(), member.server.text()[-1000:])
    expect_unchanged(site.spare, before)


@test
def a_member_that_waits_to_join_stops_when_a_store_appears():
    site = Site()
    shutil.rmtree(site.live)
    member, before = site.member, files_in(site.spare)
    member.initial_cluster = ",".join(f"{m.name}={m.peer_url}" for m in (member, Member(name="m1"), Member(name="m2")))
    member.launch("--auto-join").wait_log("auto-join: ")
    site.swap(".")
    expect(member.server.wait_exit() == 1 and OTHER_STORE in member.server.text(), member.server.text()[-1000:])
    expect_unchanged(site.live, before)


@test
def a_path_that_hangs_holds_up_no_request():
    member, switch = Member(*BUSY), Path(folder(), "hangs")
    member.env = preloaded(HANGING_PATH, HUNG=member.data_dir, SWITCH=str(switch))
    member.start()
    (unseen := switch.with_suffix(".unseen")).touch()
    switch.touch()
    until(lambda: not unseen.exists(), "the check to hang")
    Load(member).wait_for(100)
    expect_equal(json.loads(get_text(member.url + "/orlop/status")).get("path_problem", ""), "", "the problem in its report")


@test
def a_moved_follower_installs_a_snapshot():
    """It reopens its database, and so finds its files again."""
    cluster = Cluster(*BUSY).start()
    leader, wal_dir = cluster.leader(), Path(folder(), "wal")
    member = next(m for m in cluster if m is not leader)
    member.stop()
    shutil.move(f"{member.data_dir}/member/wal", wal_dir)
    member.start(f"--wal-dir={wal_dir}").stop()
    load = Load(leader)
    load.wait_for(100)
    load.stop()
    leader.restart()  # it also keeps recent entries in memory
    others = [m.server for m in cluster if m is not member]
    for server in others:
        server.pause()
    member.launch().wait_log("using the WAL directory of the last start")
    until(lambda: Path(member.data_dir, "member/kv/CURRENT").exists() and "starting an etcd server" in member.server.text(), "the start")
    for path in Path(member.data_dir), wal_dir:
        path.rename(path.with_name("moved"))
    for server in others:
        server.resume()
    member.server.wait_log("reopened the database")
    expect_equal(set(load.acknowledged) - set(member.contents()), set(), "the writes that the member lacks")
    expect(not os.path.exists(member.data_dir) and not wal_dir.exists(), "a directory was created at the old path")


@test
def without_proc_a_member_runs_and_stops_before_it_writes_to_another_store():
    site = Site()
    member, before = start_without_proc(site), files_in(site.spare)
    site.live.rename(site.aside)
    member.server.wait_log("keeps running")
    member.put("own", "v")
    site.aside.rename(site.live)
    site.swap(".")
    with contextlib.suppress(OSError, http.client.HTTPException):
        expect("header" not in post(member.url, "kv/put", {"key": b64("late")}), "a write was acknowledged after the swap")
    expect(member.server.wait_exit() == 1 and OTHER_STORE in member.server.text(), member.server.text()[-1000:])
    expect_unchanged(site.live, before)
    site.swap(".")
    expect("own" in member.start().contents(), "the member's own write is lost")


@test
def a_restore_changes_no_store_that_takes_its_path():
    site, snapshot = Site(separate_wal=True), snapshot_after(lambda m: m.put("key", "value"))
    shutil.rmtree(site.live)
    before = files_in(site.spare)
    done = attempt(ORLOPUTL, "snapshot", "restore", snapshot, *site.member.identity_flags(), f"--wal-dir={site.live}/wal",
                   env=preloaded(SWAPPER) | {"SWAP": f"mv {site.live} {site.aside} && mv {site.spare} {site.live}"})
    expect(done.returncode == 1 and OTHER_STORE in done.stderr, f"{done}")
    expect_unchanged(site.live, before)


@test
def errors_name_files_by_their_real_path():
    site = Site()
    table = max((site.live / "data/member/kv").glob("*.sst"))
    for damage in lambda: table.write_bytes(bytes(table.stat().st_size)), table.unlink:
        damage()
        done = attempt(ORLOPUTL, "check", site.member.data_dir)
        expect(str(table) in done.stdout and "/proc/" not in done.stdout + done.stderr, f"{done}")
    site.member.launch().wait_log(str(table))
    expect("/proc/" not in site.member.server.text(), site.member.server.text())


@test
def a_backup_that_appears_at_the_target_keeps_its_files():
    """Both stores have the same cluster ID, as when the data disk is late too."""
    share, target = Path(folder(), "share"), Path(folder(), "target")
    share.mkdir()
    target.mkdir()
    member = Member("--backup-delay=1s", "--backup-copy-interval=1s").start(f"--backup-target=file://{share}")
    wait_backed_up(f"file://{share}", member.put("real", "v"))
    member.stop()
    shutil.rmtree(member.data_dir)
    before = files_in(share)
    member.start(f"--backup-target=file://{target}", "--backup-retention=1s")
    until(lambda: member.put("k", "v") and copies(member) >= 1, "a base backup")
    target.rename(target.with_name("hidden"))
    share.rename(target)
    count = copies(member)
    until(lambda: member.put("k", "v") and copies(member) >= count + 4, "base backups, each with its retention")
    member.stop()
    after = files_in(target)
    expect_equal([name for name in before if after.get(name, 0) != before[name]], [], "the objects that were changed")
    done = attempt(ORLOPUTL, "backup", "verify", f"--target=file://{target}")
    expect_equal(done.returncode, 11, f"a gap for the hidden log, and no damage: the status of {done}")
