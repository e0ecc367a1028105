"""Events that restore data: on the site itself, or on a copy beside it."""
import re
import time
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass

import layouts
from doctors import expect_patience, heal
from history import Loss, Point, read_all
from k3s_client import ask
from testlib import b64, expect, folder, outlast, run, until
from world import pick


@dataclass
class Saved:
    point: Point
    snapshot: str
    second: int  # in Unix time: its first instant is at the point, and a later one is not
    backups: dict  # where each host had its backup then


def save(site, n):
    """A snapshot, and a time, that later events go back to."""
    if not site.is_healthy:
        return
    host, snapshot = pick(site.hosts, n), f"{folder()}/snapshot.db"
    site.await_backup(host)
    with site.quiet():
        host.ctl("snapshot", "save", snapshot)
        point = until(lambda: read_all(host), "a read")[0]
        outlast(2.3 - time.time() % 1)
        second = int(time.time())
        if site.put(host).revision == point.revision + 1:  # no request was still under way
            site.saved.append(Saved(point, snapshot, second, {host: site.backup_of(host)}))
    site.await_backup(host)


def choose(site, host, n):
    """A saved point, and its time if this host's backup must have that."""
    if not site.saved:
        save(site, site.hosts.index(host))
    saved = pick(site.saved or [None], n)
    has_time = saved and site.is_healthy and not site.has_had_wrong_clock and saved.backups.get(host) == site.backup_of(host)
    return saved, f"--time=@{saved.second}" if has_time else None


def restore_and_ask(site, host, *words):
    """On a healthy site, doctor runs again and again beside the restore."""
    with ThreadPoolExecutor() as pool:
        restoring = pool.submit(host.attempt, *words)
        while site.is_healthy and not wait([restoring], timeout=0.2).done:
            expect_patience(site, host, "a restore")
        return restoring.result()


def restore_cluster(site, n):
    host = pick(site.hosts, n)
    saved, by_time = choose(site, host, n // 3)
    if saved is None:
        return
    done = restore_and_ask(site, host, "restore", "--whole-cluster", by_time if by_time and n % 3 else saved.snapshot, "--yes")
    expect(site.ran(host, done) or not site.is_healthy, f"a command failed on a healthy site: restore: {done.stderr}")
    if done.returncode != 0 and "no longer served" not in done.stdout and "did not confirm" not in done.stderr:
        return
    got = read_all(host) if done.returncode == 0 else None
    site.history.restored(saved.point, got and got[0])
    if site.is_healthy:
        expect(site.is_whole(), "a restore has succeeded, but not all members serve its data")
        until(lambda: site.history.check(host), "a read of all keys")
        site.save_recovery_file(host)
    else:
        site.recovered(host)


def init_recover(site, n):
    """To the newest point or to a time, with the newest recovery file or an earlier one."""
    host, was_healthy = pick(site.hosts, n), site.is_healthy
    saved, by_time = choose(site, host, n) if n % 3 == 1 else (None, None)
    file = pick(site.recovery_files, n) if n % 4 == 2 and was_healthy else site.recovery_files[-1]
    last = site.await_backup(host) if was_healthy else None
    for other in site.hosts:
        if other.side == host.side:
            other.stop()
            site.disturb(other)
    flags = [f"--recover={file}", *["--new-keys"][:n % 5 == 4], *([by_time] if by_time else [])]
    done = site.init_recover(host, *flags, point=saved.point if by_time else None)
    expect(done.returncode == 0 or not was_healthy, f"a command failed on a healthy site: init --recover: {done.stderr}")
    if done.returncode != 0:
        return
    expect(by_time or not last or site.history.has(site.history.restores[-1].point, last), "a recovery did not take the newest point")
    site.recovered(host)
    site.save_recovery_file(host)
    if not was_healthy:  # the others may not know its address
        site.excuse(Loss.UNREACHED)
        site.settings.clear()
    if not site.is_cut:
        until(lambda: site.view(host), "the recovered member to serve", poll_seconds=1)


# --- copies, which excuse nothing

def rehearse(site, n):
    """On a spare machine, or on a server that has got a new disk. It reaches the others only once it runs."""
    if not site.is_healthy:
        return
    source, rebuilt = pick(site.hosts, n), pick(site.hosts, n + 1) if n % 2 and len(site.hosts) > 2 else None
    last, target = site.await_backup(source), site.shown(source).get("ETCD_BACKUP_TARGET")
    site.save_recovery_file(source)
    if target is None:
        with source.paused():
            run("cp", "-aT", source.data.with_name("backup"), copy := folder())
        target = f"file://{copy}"
    if rebuilt:
        site.damage(rebuilt)
        site.discard(rebuilt)
    trial = site.new_machine(rebuilt.name if rebuilt else "trial", rebuilt)
    trial.plug_into(1)
    done = trial.attempt_set_up("init", f"--recover={site.recovery_files[-1]}", "--rehearse", f"--backup-target={target}")
    expect(site.ran(trial, done), f"a rehearsal failed: {done.stderr}")
    point = site.history.point_at(int(re.findall(r"revision (\d+)", done.stdout)[-1]))
    expect(site.history.has(point, last), "a rehearsal did not take the newest point")
    until(lambda: trial.attempt("put", "/trial", "").returncode == 0, "the rehearsal to serve")
    site.history.compare(point, site.keys_in(trial.ctl("dump", "/w/")), "a rehearsal")
    trial.plug_into(0)
    outlast(5)
    trial.kill()
    heal(site)


def stage_copies(site, n):
    """Clones of a quorum run in a closed network that reaches the backup. Later it gets a route to the site."""
    if not site.is_healthy or site.has_witness:
        return
    originals = [pick(site.hosts, n + i) for i in range(site.quorum())]
    copies = [site.new_machine(host.name) for host in originals]
    with site.quiet():
        site.await_backup(originals[0])
        for host, copy in zip(originals, copies, strict=True):
            copy.plug_into(1)
            layouts.load_image(copy, host.save_image())
            copy.boot()
        for copy in copies[1:]:
            until(lambda copy=copy: site.ran(copy, copy.attempt_set_up("join", site.token(copies[0]))), "the copies to meet")
        until(lambda: ask(copies[0], "kv/put", {"key": b64("/w/of-a-copy")}), "the copies to serve")
        outlast(3)
    if n % 2:
        site.ran(copies[0], copies[0].attempt("settings", "set", "--backup-target=none", "--backup-delay=7s"))
    for copy in copies:
        copy.plug_into(0)
    outlast(5)
    for copy in copies:
        copy.kill()
    site.is_healthy = False
    site.backup_changes += 1
    heal(site)
