"""A saved cluster names its backup, so reads of the past and the view Changes need no flags. They spare the member's disk."""
import json
import os
import shlex
import shutil
import threading
import time
from pathlib import Path

from backups import copies
from testlib import (ORLOPCTL, ORLOPUTL, Clock, Member, at_end, attempt, b64, expect, expect_equal, folder, free_port, run,
                     served, skip, test, until, wait_backed_up)
from testlib.changes import HOUR_MS, Page
from testlib.loop_host import tmpfs


class Site:
    def __init__(self, *flags, env=None):
        self.place, key = Path(folder()), f"{folder()}/key"
        self.target, self.env = f"file://{self.place}", {"XDG_CONFIG_HOME": folder(), "ETCDCTL_COMMAND_TIMEOUT": "5m"}
        run(ORLOPUTL, "backup", "keygen", key)
        self.backup = f"--backup-target={self.target}", f"--backup-key-file={key}"
        dashboard = "--enable-dashboard", f"--listen-metrics-urls=http://127.0.0.1:{free_port()}"
        self.member = Member(*self.backup, *dashboard, "--unsafe-no-fsync", *flags, env=env).start()
        until(lambda: copies(self.member) > 0, "the first base backup")
        endpoints = f"--endpoints=http://127.0.0.1:{free_port()},{self.member.url}"  # the first member is down
        run(ORLOPCTL, "cluster", "add", "prod", endpoints, "--dial-timeout=1s", *self.backup, env=self.env)

    def ctl(self, *words, **env):
        return attempt(ORLOPCTL, "-c", "prod", f"--endpoints={self.member.url}", *words, env=self.env | env)

    def page(self, *flags, scratch=None):
        return Page("-c", "prod", f"--endpoints={self.member.url}", *flags, env=self.env, scratch=scratch)

    def forget(self):
        revision = self.member.put("tick", "")
        self.member.ctl("compaction", revision)
        wait_backed_up(self.target, revision)


class LeastFree:
    """The lowest free space of a directory, in MiB."""

    def __init__(self, path):
        self.path, self.mib, self.ended = path, float("inf"), threading.Event()
        thread = threading.Thread(target=self.watch)
        thread.start()
        at_end(lambda: (self.ended.set(), thread.join()))

    def watch(self):
        while not self.ended.wait(0.002):
            space = os.statvfs(self.path)
            self.mib = min(self.mib, space.f_bavail * space.f_frsize >> 20)


def small_disk(mib):
    if os.geteuid() != 0:
        skip("it needs root, for a small file system")
    return tmpfs(f"size={mib}M")


@test
def a_saved_cluster_reads_its_backup_only_for_what_it_has_compacted():
    site = Site()
    old = site.member.put("k", "old")
    site.member.put("k", "new")
    site.forget()
    done = site.ctl("get", "k", "--print-value-only")
    expect_equal((done.stdout, done.stderr), ("new\n", ""), "the newest value")
    done = site.ctl("dump", "k", f"--rev={old}")
    expect(json.loads(done.stdout)["value"] == "old" and site.target in done.stderr, done)

    page = site.page()
    expect("members" in page.member_state(), "the proxy does not reach the member's dashboard")
    expect_equal(page.read()["state"], "done", "the state of the read")
    words = shlex.split(page.ask("list", prefix="k")["changes"][0]["command"])
    expect_equal(words[:4], ["orlopctl", "-c", "prod", "restore"], "the command")
    expect_equal(site.ctl(*words[3:], "--yes").returncode, 0, "the status of the undo")
    expect_equal(site.ctl("get", "k", "--print-value-only").stdout, "old\n", "the value")

    run(ORLOPCTL, "-c", "prod", "--command-timeout=2s", "snapshot", "save", file := f"{folder()}/saved.db", env=site.env)
    run(ORLOPUTL, "check", file)
    for flags in ["--backup-target=/mnt"], [site.backup[1]], [site.backup[0], "--backup-key-file=/missing"]:
        expect_equal(attempt(ORLOPCTL, "cluster", "add", "b", "--endpoints=b:1", *flags, env=site.env).returncode, 128, flags)


@test
def the_dashboard_of_a_saved_cluster_logs_in_as_its_user():
    site = Site("--bcrypt-cost=4")
    site.forget()
    for words in ["user", "add", "root:secret"], ["user", "grant-role", "root", "root"], ["auth", "enable"]:
        site.member.ctl(*words)
    page = site.page("--user=root:secret")
    expect("members" in page.member_state(), "the proxy does not log in")
    expect_equal((page.read()["state"], page.ask("list", prefix="tick")["total"]), ("done", 1), "the read")


@test
def a_killed_orloputl_is_reported_with_its_signal():
    site, tools = Site(), Path(folder())
    shutil.copy(ORLOPCTL, tools)
    (tools / "orloputl").write_text("#!/bin/sh\nkill -KILL $$\n")
    (tools / "orloputl").chmod(0o755)
    done = attempt(tools / "orlopctl", f"--endpoints={site.member.url}", "ls", *site.backup,
                   env={"LD_LIBRARY_PATH": f"{Path(ORLOPCTL).parent}/client"})
    expect(done.returncode == 1 and "orloputl was killed by signal 9" in done.stderr, done)


@test
def the_view_shows_what_the_backup_has_and_later_the_rest():
    """It reads a copy of the target that lacks the last upload, and has a base backup that is ahead of its log."""
    site, behind = Site(), Path(folder(), "target")
    first = site.member.put("k/1", "v")
    site.member.stop()
    shutil.copytree(site.place, behind)
    site.member.start("--backup-copy-interval=1s", "--backup-verify-interval=0")
    site.member.put("k/2", "v")
    last, wanted = site.member.put("k/3", "v"), copies(site.member) + 2
    until(lambda: site.member.put("tick", "") and copies(site.member) >= wanted, "a later base backup")
    site.member.restart("--backup-copy-interval=1h")
    shutil.copytree(site.place, behind, dirs_exist_ok=True, ignore=shutil.ignore_patterns("log-*", "*.part*"))
    site.member.put("tick", "")
    run(ORLOPCTL, "cluster", "add", "behind", f"--endpoints={site.member.url}", f"--backup-target=file://{behind}", site.backup[1],
        env=site.env)
    page = Page("-c", "behind", env=site.env)

    def revisions():
        index = page.read()
        expect(index["state"] == "done" and "lacks" not in str(index), index)
        return [change["revision"] for change in reversed(page.ask("list", prefix="k/")["changes"])]

    expect_equal(revisions(), [first], "the changes that the backup has")
    site.member.stop()
    shutil.copytree(site.place, behind, dirs_exist_ok=True)
    site.member.start()
    expect_equal(revisions(), [first, last - 1, last], "the changes after a refresh")


@test
def the_view_reads_the_last_hour_first():
    """The read of older times fails, because their log is corrupt."""
    clock = Clock()
    clock.set_offset(-5 * 3600)
    site = Site("--backup-copy-interval=1s", "--backup-verify-interval=0", env=clock.env)
    wait_backed_up(site.target, site.member.put("old", os.urandom(100000)))
    clock.set_offset(-2 * 3600)
    wanted = copies(site.member) + 2
    until(lambda: site.member.put("tick", "") and copies(site.member) >= wanted, "a base backup of two hours ago")
    clock.set_offset(0)
    site.member.restart("--backup-copy-interval=24h")
    wait_backed_up(site.target, site.member.put("new", "v"))
    with open(max(site.place.glob("*/*/log-*"), key=os.path.getsize), "r+b") as log:
        log.seek(50000)
        log.write(b"corrupt")
    page = site.page()
    index = page.read(hours=24)
    expect(index["state"] == "failed" and index["now_ms"] - 2 * HOUR_MS < index["from_ms"] < index["to_ms"], index)
    expect_equal(page.ask("list", prefix="new")["total"], 1, "the changes of the last hour")


@test
def the_view_stops_at_half_of_the_free_space():
    small, site = small_disk(100), Site()
    for i in range(120):
        site.member.put(f"/registry/events/shop/{i}", os.urandom(500000))
    site.forget()
    least = LeastFree(small)
    index = site.page(scratch=small).read()
    expect(index["state"] == "failed" and "more than half of the 104 MB" in index["error"], index)
    expect(least.mib >= 49, f"only {least.mib} MiB stayed free")
    expect_equal(os.listdir(small), [], "the scratch files")


@test
def a_diff_of_a_small_store_fits_whatever_the_size_of_its_log():
    small, site = small_disk(80), Site()
    noise = os.urandom(200000)
    first = site.member.put("k/same", "v")
    for i in range(500):
        last = site.member.put(f"k/{i % 4}", b"%d" % i + noise)
        if i % 20 == 0:
            site.member.ctl("compaction", last)
    site.forget()
    least = LeastFree(small)
    done = site.ctl("diff", first, last, "k/", "-w=jsonl", TMPDIR=str(small))
    expect_equal((done.returncode, len(done.stdout.splitlines())), (0, 4), f"the outcome, with {done.stderr}")
    expect(least.mib >= 39, f"only {least.mib} MiB stayed free")


@test
def the_log_of_a_large_deletion_holds_one_value_at_a_time():
    site = Site()
    for batch in range(200):
        puts = [{"requestPut": {"key": b64(f"k/{batch}/{i}"), "value": b64("x" * 100000)}} for i in range(10)]
        served(site.member.url, "kv/txn", {"success": puts})
    site.member.put("before", "")
    time.sleep(0.6)  # a write's time is accurate to 250 ms
    since = f"--since=@{time.time_ns() // 1000000}"
    time.sleep(0.6)
    site.member.ctl("del", "k/", "--prefix", "--yes")
    site.forget()

    def peak_mib(prefix):
        words = [ORLOPUTL, "backup", "log", prefix, since, "-w=json", *site.backup]
        pid = os.posix_spawn(ORLOPUTL, words, os.environ, file_actions=[(os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0)])
        _, status, usage = os.wait4(pid, 0)
        expect_equal(status, 0, "the status of backup log")
        return usage.ru_maxrss >> 10

    few, many = peak_mib("k/0/"), peak_mib("k/")
    expect(many < few + 80, f"{many} MiB for 200 MB of values, and {few} MiB for 1 MB")
