"""What can happen to a site. An event's number picks the host and the variant, so any subsequence of a run is a run."""
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from doctors import becomes_whole, examine, heal
from history import Loss
from k3s_client import ask
from testlib import BUILD, PATIENCE, b64, expect, folder, outlast, until
from world import Image

HOSTS_MAX = 4
FIRST_SECONDS = 10  # in which the others may not have dialled a restored sole voter yet


def pick(items, n):
    return items[n % len(items)]


def command(site, host, *words):
    """It may fail only during a fault."""
    with site.routine():
        done = host.attempt(*words)
    expect(site.ran(host, done) or not site.is_healthy, f"a command failed on a healthy site: {words}: {done.stderr}")
    return done


def settle(site):
    """After a change of the members."""
    if site.is_healthy:
        expect(becomes_whole(site, PATIENCE), "a healthy site did not complete a change of its members")
        site.mark_whole()
    else:
        site.size = min(site.size, len(site.hosts))


# --- commands

def add(site, source, *flags, name=None):
    host = site.new_host(name)
    done = host.attempt_set_up("join", site.token(source), *flags)
    if not site.ran(host, done):
        expect(not site.is_healthy, f"a command failed on a healthy site: join: {done.stderr}")
        site.discard(host)


def join(site, n):
    if len(site.hosts) < HOSTS_MAX:
        with site.routine():
            add(site, pick(site.hosts, n))
            settle(site)


def join_twice(site, n):
    if len(site.hosts) + 1 < HOSTS_MAX:
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda source: add(site, source), [pick(site.hosts, n), pick(site.hosts, n + 1)]))
        settle(site)


def leave(site, n):
    host = pick(site.hosts, n)
    if len(site.hosts) > 1 and not site.has_clone and command(site, pick(site.hosts, n // 4), "leave", host.name, "--yes").returncode == 0:
        site.discard(host)
        settle(site)


def replace(site, n):
    host = pick(site.hosts, n)
    if len(site.hosts) > 1:
        destroy(site, n)
        add(site, pick(site.hosts, n), *([f"--replace={host.name}"] if n & 4 else []), name=None if n & 4 else host.name)


def setting(n):
    token = Path(folder(), "token")
    token.write_text(f"token-{n}\n")
    return pick([f"--backup-delay={1 + n % 3}s", "--new-backup-key", f"--k3s-token-file={token}", "--backup-target=none"], n // 4)


def change(site, host, *flags):
    if "applies only to" in command(site, host, "settings", "set", *flags).stdout:
        site.correction = flags
    elif site.view(host):
        site.save_recovery_file(host)


def settings(site, n):
    change(site, pick(site.hosts, n), setting(n))


def target(site, n):
    site.targets.append(f"--backup-target=file://{folder()}")
    change(site, pick(site.hosts, n), site.targets[-1])


def witness(site, n):
    site.has_witness = True
    change(site, pick(site.hosts, n), f"--witness={'none' if n % 5 == 4 else f'file://{folder()}'}")


def settings_twice(site, n):
    """Each command that succeeds has added a key."""
    def count_keys():
        return len((site.hosts[0].files / "backup.key").read_text().split())

    if site.is_healthy:
        before = count_keys()
        with site.routine(), ThreadPoolExecutor() as pool:
            results = list(pool.map(lambda h: site.ran(h, h.attempt("settings", "set", "--new-backup-key")),
                                    [pick(site.hosts, n), pick(site.hosts, n + 1)]))
        expect(any(results) and count_keys() == before + sum(results), f"two changes at once: {results}, {count_keys() - before} new keys")
        site.save_recovery_file(site.hosts[0])


def revoke_token(site, n):
    token = site.token(pick(site.hosts, n))
    if command(site, pick(site.hosts, n + 1), "token", "revoke", token).returncode == 0 and site.is_healthy:
        host = site.new_host()
        expect("revoked" in host.attempt_set_up("join", token).stderr, "a revoked token was not refused")
        site.discard(host)


def revoke_certificate(site, n):
    command(site, pick(site.hosts, n), "cert", "issue", "app", f"--dir={folder()}")
    command(site, pick(site.hosts, n + 1), "cert", "revoke", "app")


def undo(site, n):
    host, key = pick(site.hosts, n), {"key": b64("/undone")}
    written = site.is_healthy and ask(host, "kv/put", key | {"value": b64(str(n))})
    if written and ask(host, "kv/deleterange", key):
        command(site, pick(site.hosts, n + 1), "restore", "/undone", f"--rev={written['header']['revision']}", "--yes")
        got = until(lambda: ask(host, "kv/range", key), "a read")
        expect([kv["value"] for kv in got.get("kvs", [])] == [b64(str(n))], f"an undo did not bring the key back: {got}")


def doctor(site, n):
    examine(site, pick(site.hosts, n))


def upgrade(site, n):
    for host in [h for h in site.hosts if h.build != BUILD][:1 if n % 2 else None]:
        host.stop()
        host.build = BUILD
        host.boot()
        settle(site)
    site.build = BUILD


# --- recoveries

def recover(site, n):
    """The others are switched off or cut off, and are not lost after all."""
    host = pick(site.hosts, n)
    for i, other in enumerate(site.hosts):
        if other is not host and other.side == host.side:
            crash(site, i)
    if site.ran(host, host.attempt("recover", "--yes")):
        site.history.excuse(Loss.QUORUM, until=time.monotonic())
        site.recovered(host)


def recover_on(site, host, *flags):
    done = host.attempt_set_up("init", f"--recover={site.recovery_file}", *flags)
    if site.ran(host, done):
        site.restored_to(done.stdout)
        site.recovered(host)
        site.save_recovery_file(host)
    return done.returncode == 0


def init_recover(site, n):
    host, was_healthy = pick(site.hosts, n), site.is_healthy
    for other in site.hosts:
        if other.side == host.side:
            other.stop()
            site.disturb(other)
    if recover_on(site, host, *["--new-keys"][:n % 5 == 4]):
        if not was_healthy:  # the others may not know its address
            site.history.excuse(Loss.UNREACHED)
        becomes_served(site, host)


def becomes_served(site, host):
    if not site.is_cut:
        until(lambda: site.view(host), "the recovered member to serve", poll_seconds=1)


def restore_cluster(site, n):
    host, snapshot = pick(site.hosts, n), f"{folder()}/snapshot.db"
    if command(site, host, "snapshot", "save", snapshot).returncode != 0:
        return
    done = host.attempt("restore", "--whole-cluster", snapshot, "--yes")
    expect(site.ran(host, done) or not site.is_healthy, f"a command failed on a healthy site: restore: {done.stderr}")
    if "revision" in done.stdout:
        site.restored_to(done.stdout)
        site.recovered(host)


# --- images

def image(site, n):
    host = pick(site.hosts, n)
    if host.files.exists():
        site.images.append(Image(host.save_image(), host, site.quorum(), site.is_healthy and len(site.hosts) == 1,
                                 (host.files / "peer-ca.crt").read_text()))


def start_image(site, host, saved):
    site.restored.append(saved)
    if len(site.restored) >= min(one.quorum for one in site.restored):
        site.history.excuse(Loss.OLD_QUORUM)
    host.load_image(saved.path)
    host.boot()


def roll_back(site, n):
    saved = pick([one for one in site.images if one.host in site.hosts] or [None], n)
    if saved is None:
        return
    host = saved.host
    will_be_dialled = site.is_healthy and saved.was_alone and len(site.hosts) > 2 and saved.ca == (host.files / "peer-ca.crt").read_text()
    site.damage(host)
    if not will_be_dialled:
        start_image(site, host, saved)
        return
    host.load_image(saved.path)
    host.boot()
    site.restored.append(saved)
    site.history.excuse(Loss.OLD_QUORUM, since=host.started, until=host.started + FIRST_SECONDS, address=host.address)
    site.supersede([h for h in site.hosts if h is not host])


def clone(site, n):
    if site.images and len(site.hosts) <= HOSTS_MAX:
        saved = pick(site.images, n)
        if not site.is_healthy:
            site.history.excuse(Loss.CLONE)
        site.is_healthy, site.has_clone = False, True
        start_image(site, site.new_host(saved.host.name), saved)


# --- faults

def crash(site, n):
    site.disturb(pick(site.hosts, n))
    pick(site.hosts, n).kill()


def boot(site, n):
    for host in site.hosts if n % 2 else [pick(site.hosts, n // 2)]:
        host.boot()


def destroy(site, n):
    if len(site.hosts) > 1:
        site.damage(pick(site.hosts, n))
        site.discard(pick(site.hosts, n))


def partition(site, n):
    site.disturb()
    pick(site.hosts, n).plug_into(1)


def slow_disk(site, n):
    """That is no fault: routine commands must still work."""
    for host in site.hosts if n % 2 else [pick(site.hosts, n // 2)]:
        host.slow_down()


def full_disk(site, n):
    site.disturb()
    pick(site.hosts, n).fill_disk()


def wrong_clock(site, n):
    site.disturb()
    pick(site.hosts, n).set_clock(pick([3 * 365 * 86400, -5 * 3600, 30 * 86400], n // 4))


def lose(site, host, path):
    host.kill()
    site.damage(host)
    shutil.rmtree(path, ignore_errors=True)
    host.boot()


def lose_data(site, n):
    lose(site, pick(site.hosts, n), pick(site.hosts, n).data)


def lose_etc(site, n):
    lose(site, pick(site.hosts, n), pick(site.hosts, n).root / "etc")


def move(site, n):
    site.disturb()
    pick(site.hosts, n).move()


def move_all(site, _):
    for i in range(len(site.hosts)):
        move(site, i)


def wait(_, n):
    outlast(1 + n % 8)


# --- the end of every run

def lose_all(site):
    """A clean stop uploads the rest, so nothing may be lost."""
    if "ETCD_BACKUP_TARGET=" not in site.hosts[0].attempt("settings", "show").stdout:
        return
    for client in site.clients.values():
        client.ended.set()
        client.join()
    for host in site.hosts[:]:
        host.stop()
        site.discard(host)
    host = site.new_host()
    done = host.attempt_set_up("init", f"--recover={site.recovery_file}")
    expect(done.returncode == 0, f"init --recover fails after the loss of all servers: {done.stderr}")
    until(lambda: site.history.check(host), "the recovered member to serve", poll_seconds=1)


ALWAYS = [join, heal, wait, boot, doctor]
FEATURES = [[join_twice], [leave], [replace], [settings, settings_twice], [target], [witness], [revoke_token, revoke_certificate], [undo],
            [recover], [init_recover], [restore_cluster], [image, roll_back], [image, roll_back], [image, clone], [crash], [destroy],
            [partition], [slow_disk], [full_disk], [wrong_clock], [lose_data], [lose_etc], [move], [move_all]]
BESIDE_LAST_RELEASE = [join, image, revoke_token, revoke_certificate, undo, upgrade]
BY_NAME = {event.__name__: event for group in (ALWAYS, BESIDE_LAST_RELEASE, *FEATURES) for event in group}
