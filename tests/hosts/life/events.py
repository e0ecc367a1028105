"""What can happen to a site. An event's number picks the host and the variant, so any subsequence of a run is a run."""
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import layouts
from damage import damage_files
from doctors import becomes_whole, examine, heal
from exits import hand_back, roll_back_k3s
from history import Loss
from k3s_client import ask
from outage import fail_together
from restores import init_recover, rehearse, restore_cluster, save, stage_copies
from testlib import BUILD, PATIENCE, b64, cleanups, expect, folder, outlast, spawn, until
from world import Image, pick

HOSTS_MAX = 4
FIRST_SECONDS = 10  # in which the others may not have dialled a restored sole voter yet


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

def add(site, source, *flags, name=None, reuses_address=False):
    host = site.new_host(name, reuses_address)
    done = host.attempt_set_up("join", site.token(source), *flags)
    if not site.ran(host, done):
        expect(not site.is_healthy, f"a command failed on a healthy site: join: {done.stderr}")
        site.discard(host)


def join(site, n):
    if len(site.hosts) < HOSTS_MAX:
        with site.routine():
            add(site, pick(site.hosts, n), reuses_address=n % 3 == 2)
            settle(site)


def join_twice(site, n):
    if len(site.hosts) + 1 < HOSTS_MAX:
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda source: add(site, source), [pick(site.hosts, n), pick(site.hosts, n + 1)]))
        settle(site)


def leave(site, n):
    host = pick(site.hosts, n)
    if len(site.hosts) > 1 and not site.clones and command(site, pick(site.hosts, n // 4), "leave", host.name, "--yes").returncode == 0:
        site.discard(host)
        settle(site)


def replace(site, n):
    host = pick(site.hosts, n)
    if len(site.hosts) > 1:
        destroy(site, n)
        add(site, pick(site.hosts, n), *([f"--replace={host.name}"] if n & 4 else []), name=None if n & 4 else host.name,
            reuses_address=n % 3 == 2)


def provision(site, n):
    """On a member, or on a server with a new disk. The file may be revoked or out of date, but it never founds a second cluster."""
    host = pick(site.hosts, n)
    if n & 4 or len(site.hosts) == 1:
        site.ran(host, host.attempt("provision", site.provision_file, "--wait=3s", *host.identity()))
        host.boot()
        return
    destroy(site, n)
    host = site.new_host(host.name, reuses_address=True)
    done = host.attempt_set_up("provision", site.provision_file, "--wait=10s")
    expect("Founding" not in done.stdout, "a rebuilt server has founded a cluster")
    if not site.ran(host, done):
        site.discard(host)


def uninstall(site, n):
    host = pick(site.hosts, n)
    if site.is_healthy and len(site.hosts) > 1:
        command(site, host, "uninstall", "--yes")
        site.discard(host)
        settle(site)


def setting(n):
    token = Path(folder(), "token")
    token.write_text(f"token-{n}\n")
    return pick([f"--backup-delay={1 + n % 3}s", "--new-backup-key", f"--k3s-token-file={token}", "--backup-target=none"], n // 4)


def change(site, host, flag):
    name, _, value = flag.removeprefix("--").partition("=")
    variable = f"ETCD_{name.upper().replace('-', '_')}"
    site.settings.pop(variable, None)
    site.backup_changes += name == "backup-target"
    if "applies only to" in command(site, host, "settings", "set", flag).stdout:
        site.correction = [flag]
    elif site.view(host):
        site.save_recovery_file(host)
    if site.is_healthy and name in ("backup-delay", "backup-target", "witness"):
        site.settings[variable] = value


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
    """In a site that has been upgraded completely, the certificate also enables authentication."""
    host = pick(site.hosts, n)
    is_mixed = host.build == BUILD and any(other.build != BUILD for other in site.hosts)
    name, access = ("admin", "--all-keys") if is_mixed else ("app", "--prefix=app/")
    command(site, host, "cert", "issue", name, f"--dir={folder()}", access)
    command(site, pick(site.hosts, n + 1), "cert", "revoke", name)


def undo(site, n):
    host, key = pick(site.hosts, n), {"key": b64("/undone")}
    written = site.is_healthy and ask(host, "kv/put", key | {"value": b64(str(n))})
    if written and ask(host, "kv/deleterange", key):
        command(site, pick(site.hosts, n + 1), "restore", "/undone", f"--rev={written['header']['revision']}", "--yes")
        got = until(lambda: ask(host, "kv/range", key), "a read")
        expect([kv["value"] for kv in got.get("kvs", [])] == [b64(str(n))], f"an undo did not bring the key back: {got}")


def look(site, n):
    """Commands that only read."""
    for words in "token list", "cert list", "settings show", "recovery-file -", "member list":
        command(site, pick(site.hosts, n), *words.split())


def dashboard(site, n):
    if site.is_healthy:
        host = pick(site.hosts, n)
        with cleanups():
            url = spawn(*host.command(f"{host.build}/orlopctl", *host.ctl_flags, "dashboard", "--port=0")).stdout.readline().split()[1]
            page = host.sh(f"curl --silent --noproxy '*' --cookie '' '{url}' {url.split('?')[0]}dashboard.json")
        expect(all(f'"{member.name}"' in page for member in site.hosts), f"the dashboard lacks a member: {page[:600]}")


def repeat(site, n):
    """`init` or `join` on a host that is a member already."""
    if site.is_healthy:
        host = pick(site.hosts, n)
        done = host.attempt_set_up("init" if n & 4 else "join")
        expect(site.ran(host, done), f"a command failed on a healthy site: {done.args}: {done.stderr}")
        settle(site)


def leave_and_return(site, n):
    if site.is_healthy and len(site.hosts) > 1:
        host = pick(site.hosts, n)
        command(site, host, "leave", "--yes")
        site.quotas.pop(host, None)
        site.backup_changes += 1
        done = host.attempt_set_up("join", site.token(pick(site.hosts, n + 1)))
        expect(site.ran(host, done), f"a command failed on a healthy site: join: {done.stderr}")
        settle(site)


def move_data(site, n):
    if site.is_healthy:
        for host in site.hosts if n % 3 == 0 else [pick(site.hosts, n)]:
            host.stop()
            layouts.move(host, pick(layouts.MOVES, n // 4))
            host.boot()
            settle(site)


def edit_flags(site, n):
    if site.is_healthy:
        host = pick(site.hosts, n)
        site.quotas[host] = str((2 << 30) + n)
        with open(host.files / "member.env", "a") as settings_file:
            print(f"ETCD_QUOTA_BACKEND_BYTES={site.quotas[host]}", file=settings_file)


def doctor(site, n):
    examine(site, pick(site.hosts, n))


def upgrade(site, n):
    """As the manual says for hosts without systemd, on which `orlopctl upgrade` refuses."""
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
    done = site.recover(host)
    if done.returncode == 0:
        site.excuse(Loss.QUORUM, until=time.monotonic())
        site.backup_changes += 1
        site.recovered(host)
    if done.returncode == 0 and "Recovering the cluster" in done.stdout:  # the others may not know its address
        site.excuse(Loss.UNREACHED)
        site.settings.clear()


# --- images

def image(site, n):
    host = pick(site.hosts, n)
    if host.files.exists():
        site.images.append(Image(host.save_image(), host, site.quorum(), site.is_healthy and len(site.hosts) == 1,
                                 (host.files / "peer-ca.crt").read_text(), site.safe_until()))


def start_image(site, host, saved):
    site.restored.append(saved)
    if len(site.restored) >= min(one.quorum for one in site.restored):
        site.excuse(Loss.OLD_QUORUM)
    layouts.load_image(host, saved.path)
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
    layouts.load_image(host, saved.path)
    host.boot()
    site.restored.append(saved)
    site.history.excuse(Loss.OLD_QUORUM, since=host.started, until=host.started + FIRST_SECONDS, address=host.address)
    site.supersede([h for h in site.hosts if h is not host])


def clone(site, n):
    if site.images and len(site.hosts) <= HOSTS_MAX:
        saved = pick(site.images, n)
        host = site.new_host(saved.host.name)
        site.restored.append(saved)
        site.excuse(Loss.CLONE, **({"address": host.address} if site.is_healthy else {}))
        site.is_healthy = False
        site.clones.add(host)
        site.backup_changes += 1
        layouts.load_image(host, saved.path)
        host.boot()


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
    site.has_had_wrong_clock = True
    pick(site.hosts, n).set_clock(pick([3 * 365 * 86400, -5 * 3600, 30 * 86400], n // 4))


def lose(site, host, erase):
    host.kill()
    site.damage(host)
    erase(host)
    host.boot()


def lose_data(site, n):
    lose(site, pick(site.hosts, n), layouts.erase)


def lose_etc(site, n):
    lose(site, pick(site.hosts, n), lambda host: shutil.rmtree(host.root / "etc", ignore_errors=True))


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
    last = site.put(site.hosts[0])
    for host in site.hosts[:]:
        host.stop()
        site.discard(host)
    host = site.new_host()
    done = site.init_recover(host, f"--recover={site.recovery_files[-1]}")
    expect(done.returncode == 0, f"init --recover fails after the loss of all servers: {done.stderr}")
    expect(site.history.has(site.history.restores[-1].point, last), "a recovery after a clean stop lacks the last write")
    until(lambda: site.history.check(host), "the recovered member to serve", poll_seconds=1)


ALWAYS = [join, wait, boot, doctor]
COMMANDS = [[join_twice], [leave, leave_and_return, uninstall], [replace], [provision], [settings, settings_twice], [target], [witness],
            [undo], [look, dashboard, repeat], [revoke_token, revoke_certificate], [move_data, edit_flags], [move_data],
            [hand_back, roll_back_k3s]]
RESTORES = [[recover], [fail_together],
            [save, init_recover], [save, restore_cluster], [rehearse], [stage_copies], [image, roll_back], [image, clone]]
FAULTS = [[crash], [destroy], [partition], [slow_disk], [full_disk], [wrong_clock], [lose_data], [lose_etc], [move], [move_all]]
NEED_HEALTH = [save, rehearse, stage_copies, move_data, edit_flags, repeat, leave_and_return, undo, settings_twice, uninstall, dashboard,
               hand_back, roll_back_k3s, fail_together]  # or they do nothing
BESIDE_LAST_RELEASE = [join, image, revoke_token, revoke_certificate, undo, upgrade]
ALONE = [*[damage_files] * 10, target, settings, move_data, undo]
BY_NAME = {event.__name__: event for group in ([heal], ALWAYS, ALONE, BESIDE_LAST_RELEASE, *COMMANDS, *RESTORES, *FAULTS)
           for event in group}
