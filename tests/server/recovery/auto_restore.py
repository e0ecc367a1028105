"""--auto-restore. A step of the members' clock stands for the time that it takes to replace a disk."""
import contextlib
import os
import shutil
import time
from pathlib import Path

from backup_trust import failing
from encryption import key_flag, new_key
from raises import BUMP, PER_SECOND
from testlib import (LONG, ORLOPUTL, Clock, Cluster, Member, attempt, ended, expect, expect_equal, folder, get_text, preloaded, run, test,
                     until, urls, wait_backed_up)

TOKEN = "--initial-cluster-token=kitchen"

# Ends the process once the restored database is in place, before the WAL is written.
CRASH_IN_INSTALL = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <string.h>
#include <unistd.h>
int renameat(int from_dir, const char *from, int to_dir, const char *to)
{
    int (*real)(int, const char *, int, const char *) = dlsym(RTLD_NEXT, "renameat");
    int result = real(from_dir, from, to_dir, to);
    if (strcmp(from, "member") == 0)
        _exit(77);
    return result;
}
"""


class Site:
    """Members with --auto-restore, and a target that holds their write of "k"."""

    def __init__(self, *flags, size=1):
        self.clock, self.place = Clock(), Path(folder(), "target")
        self.target = f"file://{self.place}"
        self.cluster = Cluster("--auto-restore", f"--backup-target={self.target}", "--election-timeout=1000", *flags, size=size)
        self.place.mkdir()
        for member in self.cluster:
            member.env = self.clock.env

    def start_new(self):
        run(ORLOPUTL, "backup", "init", f"--target={self.target}")
        self.cluster.start()
        return self.write("first")

    def write(self, value):
        revision = self.cluster.leader().put("k", value)
        wait_backed_up(self.target, revision)
        return revision

    def lose_all(self):
        for member in self.cluster.running():
            member.kill()
        for member in self.cluster:
            shutil.rmtree(member.data_dir)
        self.clock.set_offset(self.clock.offset + 600)
        self.lost_at = time.time()

    def expect_state(self, value, revision):
        """After the restore of `revision`."""
        clock = int((self.lost_at + self.clock.offset) * PER_SECOND)
        for member in self.cluster.start():
            expect_equal(member.contents(), {"k": value}, f"the keys of {member.name}")
            raised = member.revision()
            expect(raised > max(revision, clock - PER_SECOND), f"{member.name} has restored revision {revision} as {raised}")
            expect_equal(os.listdir(member.data_dir), ["member"], f"the directory of {member.name}")


def await_reason(member, words):
    def waits():
        expect(member.running and "READY=1" not in member.server.notifications(), f"it does not wait: {member.server.text()[-1500:]}")
        with contextlib.suppress(OSError):  # not listening yet
            return words in get_text(f"{member.url}/readyz")
    until(waits, f"{member.name} to wait with {words!r}")


@test
def a_single_member_comes_back_from_two_lost_disks():
    site = Site(key_flag(new_key()[0]), TOKEN)
    member = site.cluster[0]
    member.launch()
    await_reason(member, "orloputl backup init")
    until(lambda: any("backup init" in line for line in member.server.notifications()), "systemd's status")
    member.server.wait_log("backup init")
    until(lambda: "backup init" in member.attempt("--dial-timeout=1s", "--command-timeout=1s", "doctor").stdout, "doctor's report")
    run(ORLOPUTL, "backup", "init", f"--target={site.target}")
    member.server.wait_ready()
    revision = site.write("first")
    expect(attempt(ORLOPUTL, "backup", "init", f"--target={site.target}").returncode == 1, "a target with a backup is initialized")
    until(lambda: not (site.place / "setup/first-start/allowed").exists(), "the permission for an empty cluster to end")
    site.lose_all()
    site.expect_state("first", revision)
    revision = site.write("second")
    site.lose_all()
    member.flags.append(f"--wal-dir={folder()}")
    member.peer_url = Member().peer_url  # the flags now give another cluster ID
    member.initial_cluster = ""
    site.expect_state("second", revision)


@test
def a_restored_member_that_left_no_base_backup_is_restored_again() -> None:
    site = Site(TOKEN)
    member, then = site.cluster[0], site.start_new()
    base_backups = set(site.place.glob("*/*/copy-*"))

    def lose_with_base_backup(key: str) -> None:
        wait_backed_up(site.target, member.put(key, "v"))
        until(lambda: len(list(site.place.glob("*/*/members-*"))) == len(list(site.place.glob("*/files"))), "the notes")
        site.lose_all()
        for manifest in set(site.place.glob("*/*/copy-*")) - base_backups:
            manifest.unlink()

    member.ctl("user", "add", "later:secret")
    site.write("damaged")
    site.lose_all()
    run(ORLOPUTL, "backup", "restore", f"--target={site.target}", f"--revision={then}", TOKEN, *member.identity_flags())
    member.start()
    lose_with_base_backup("second")
    member.peer_url, member.initial_cluster = Member().peer_url, ""
    earlier_logs = set(site.place.glob("*/*/log-*"))
    member.start()
    lose_with_base_backup("third")

    logs = {path: path.read_bytes() for path in set(site.place.glob("*/*/log-*")) - earlier_logs}
    for path, content in logs.items():
        path.write_bytes(bytes(len(content)))
    member.launch()
    await_reason(member, "is corrupt")
    for path, content in logs.items():
        path.write_bytes(content)
    member.server.wait_ready()
    expect_equal(member.contents(), {"k": "first", "second": "v", "third": "v"}, "the keys")
    expect_equal(member.ctl("user", "list").split(), ["later"], "the users that the first restore chose")


@test
def a_removed_member_in_the_initial_cluster_causes_a_warning():
    site = Site(size=3)
    site.start_new()
    gone = site.cluster[2]
    site.cluster.remove(gone)
    site.cluster[0].server.wait_log("lists a removed member")
    gone.kill()
    site.lose_all()
    site.cluster[0].launch()
    site.cluster[1].launch()
    await_reason(site.cluster[0], "delete it from --initial-cluster")


@test
def a_target_that_cannot_be_restored_means_waiting():
    keys = key_flag(key := new_key()[0])
    site = Site(keys)
    member, revision = site.cluster[0], site.start_new()
    site.lose_all()
    key_file, away = Path(keys.partition("=")[2]), site.place.with_name("away")
    file = max(site.place.glob("*/files/*"), key=lambda path: path.stat().st_size)
    original = file.read_bytes()
    file.write_bytes(original[:-1] + bytes([original[-1] ^ 1]))
    key_file.write_text(new_key()[0])
    site.place.rename(away)

    member.launch()
    await_reason(member, "cannot read the backup target")
    site.place.mkdir()
    await_reason(member, "finds no backup")
    away.rename(site.place)
    await_reason(member, "is not in --backup-key-file")
    key_file.write_text(key)
    await_reason(member, "tampered with")
    member.stop()
    member.launch("--initial-cluster-token=another")
    await_reason(member, "was not written with this --initial-cluster-token")
    member.stop()
    file.write_bytes(original)
    stranger = Member(*site.cluster.flags, name="other", env=site.clock.env)  # the default token is no identity
    stranger.launch()
    await_reason(stranger, "has the default token and other members")
    stranger.stop()
    site.expect_state("first", revision)


@test
def a_target_that_a_cluster_writes_to_is_not_restored():
    site = Site(TOKEN)
    site.start_new()
    live, second = site.cluster[0], Member(*site.cluster.flags, env=site.clock.env)
    second.launch()
    await_reason(second, "no cluster has written")
    until(lambda: live.put("k", "v") and second.server.text().count("no cluster has written") >= 4, "it to see several writes")
    revision = site.write("last")
    await_reason(second, "no cluster has written")
    site.lose_all()
    second.server.wait_ready()
    expect_equal(second.contents(), {"k": "last"}, "the restored keys")
    expect(second.revision() >= revision + BUMP, "the revision was not raised")


@test
def members_that_crash_in_the_restore_get_the_data_of_the_others():
    site = Site(size=3)
    revision = site.start_new()
    site.lose_all()
    crash = preloaded(CRASH_IN_INSTALL)
    for member in site.cluster[1], site.cluster[2]:
        member.env = {**member.env, "LD_PRELOAD": f"{member.env['LD_PRELOAD']}:{crash['LD_PRELOAD']}"}
    servers = [member.launch() for member in site.cluster]
    until(lambda: any(not server.running for server in servers), "a crash")
    for member in site.cluster[1], site.cluster[2]:  # the other one may be left waiting for it
        member.kill()
        member.env = site.clock.env
    expect(77 in [server.wait_exit() for server in servers[1:]], "no member crashed in the restore")
    for member in site.cluster[1], site.cluster[2]:
        member.launch()
    for member in site.cluster:
        member.server.wait_ready()
    site.expect_state("first", revision)


@test
def every_member_installs_its_own_restore_with_authentication_on():
    site = Site("--bcrypt-cost=4", size=3)
    site.start_new()
    leader = site.cluster.leader()
    for command in "user add root:secret", "user grant-role root root", "auth enable":
        leader.ctl(*command.split())
    leader.ctl("--user=root:secret", "put", "k", "guarded")
    wait_backed_up(site.target, 3)
    site.lose_all()
    for server in [member.launch() for member in site.cluster]:
        server.wait_ready()
        expect("restored the cluster from its backup" in server.text(), "a member did not use what it had restored")
    expect_equal(site.cluster[0].ctl("--user=root:secret", "get", "k", "--print-value-only"), "guarded\n", "the restored value")
    expect(site.cluster[0].attempt("get", "k").returncode != 0, "authentication is off")


@test
def a_founder_does_not_restore_without_the_voters_that_were_added():
    site = Site(TOKEN)
    site.start_new()
    founder, added = site.cluster[0], site.cluster.add("m1")
    added.start()
    revision = site.write("second")
    until(lambda: failing(founder) and "list every voter" in founder.server.text(), "a warning while the cluster runs")
    site.lose_all()
    founder.launch()
    await_reason(founder, f"waits for the voter m1={added.peer_url}")
    founder.stop()
    founder.initial_cluster, added.env = added.initial_cluster, site.clock.env
    added.flags.remove("--initial-cluster-state=existing")
    site.expect_state("second", revision)


@test
def a_competing_history_is_reported_while_the_cluster_runs_and_never_passed_over():
    site = Site()
    member, kept = site.cluster[0], f"{folder()}/kept"
    revision = site.start_new()
    original = next(site.place.glob("*/files")).parent
    member.stop()
    shutil.copytree(member.data_dir, kept)
    site.lose_all()
    site.expect_state("first", revision)
    wait_backed_up(site.target, member.revision())
    successor = next(path.parent for path in site.place.glob("*/files") if path.parent != original)
    until(lambda: any("." not in path.name for path in successor.glob("*/log-*")), "a log segment of the restored cluster")
    site.lose_all()

    for path in *successor.glob("*/copy-*"), *successor.glob("*/members-*"):  # without either, no route begins there
        path.unlink()
    refused = attempt(ORLOPUTL, "backup", "restore", f"--target={site.target}", f"--data-dir={folder()}/data")
    expect(refused.returncode != 0 and "several clusters" in refused.stderr, f"the older cluster is restored: {refused}")
    expect("no usable base backup" in attempt(ORLOPUTL, "backup", "list", f"--target={site.target}").stderr, "the list hides a history")

    logs = {path: path.read_bytes() for path in successor.glob("*/log-*")}
    for path in logs:
        path.unlink()
    member.launch()
    await_reason(member, "is missing, and it ran after")
    member.stop()
    for path, content in logs.items():
        path.write_bytes(content)

    member.data_dir = kept
    member.start()
    until(lambda: member.put("k", "v") and failing(member), "the running cluster to notice")
    expect("would not restore this cluster" in member.server.text() and "--auto-restore" in member.attempt("doctor").stdout, "no reason")
    shutil.rmtree(successor)
    until(lambda: member.put("k", "v") and not failing(member), "the warning to end")


@test
def flags_that_contradict_auto_restore_are_refused():
    target = f"--backup-target=file://{folder()}"
    for flags, reason in ([], "--backup-target"), ([target, "--auto-join=false"], "--auto-join"):
        status, out, log = ended([*urls(), "--auto-restore", *flags])
        expect(status != 0 and "--auto-restore" in out + log and reason in out + log, f"{flags}: {log[-500:]}")


if LONG:
    @test
    def three_members_restore_only_what_all_of_them_see():
        site = Site(size=3)
        site.start_new()
        stale = Path(folder(), "stale")
        until(lambda: attempt("cp", "-aT", site.place, stale).returncode == 0, "a copy that meets no replaced log")
        revision = site.write("second")
        site.lose_all()
        first, second, third = site.cluster
        first.launch()
        second.launch()
        await_reason(first, "does not respond")
        third.launch(f"--backup-target=file://{stale}")
        await_reason(third, "different data")
        third.stop()
        expect_equal(os.listdir(third.data_dir), ["member"], "what a stopped member leaves")
        expect(Path(second.data_dir, "auto-restore").exists(), "nothing is staged")
        second.kill()
        third.launch()
        second.launch()
        for member in site.cluster:
            member.server.wait_ready()
        site.expect_state("second", revision)

        revision = site.write("third")
        first.kill()
        shutil.rmtree(first.data_dir)
        second.put("k", "not in the backup yet")
        first.start()
        until(lambda: get_text(f"{first.url}/readyz") == "ok\n", "the member to be a voter again")
        expect_equal((first.contents(), first.revision()), ({"k": "not in the backup yet"}, revision + 1), "a replaced member")

    @test
    def a_device_that_starts_in_1970_is_restored():
        site = Site()
        revision = site.start_new()
        site.lose_all()
        site.clock.set_offset(1000 - site.clock.now() + site.clock.offset)
        site.expect_state("first", revision)


@test
def a_start_on_an_old_copy_is_reported_with_advice_that_works():
    site = Site()
    member, image = site.cluster[0], f"{folder()}/image"
    site.start_new()
    member.stop()
    shutil.copytree(member.data_dir, image)
    member.start()
    site.write("second")
    member.kill()
    member.data_dir = image
    member.start()
    member.server.wait_log("give this cluster a new, empty --backup-target")
    site.target = f"file://{folder()}"
    member.flags = [f"--backup-target={site.target}" if flag.startswith("--backup-target") else flag for flag in member.flags]
    member.restart()
    revision = site.write("third")
    site.lose_all()
    site.expect_state("third", revision)
