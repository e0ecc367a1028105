"""An operator who ends the faults, waits, and then runs only commands that doctor has printed."""
import json
import re
import time
from concurrent.futures import ThreadPoolExecutor

from layouts import erase, has_data
from testlib import PATIENCE, Failed, expect, folder, until
from world import pick

WAIT_SECONDS = 12  # before each command
ROUNDS_MAX = 20
# True of a whole site: a busy machine, or something that happened in the last minutes.
PASSING = re.compile(r"fsync latency|disk will be full|take \d+ s or more|timed out or took seconds|refused a second process|"
                     r"runs orlop .*, but")


class NothingSurvives(Exception):
    """No member's data and no backup is left, so the run ends."""


def examine(site, host):
    """doctor's problems. If it has none, every member that it lists must be on and reachable."""
    done = host.attempt("doctor", "-w", "jsonl")
    problems = [f for f in map(json.loads, done.stdout.splitlines()) if f["level"] != "note"]
    if done.returncode == 0:
        reachable = {h.address for h in site.hosts if h.enabled and h.side == host.side}
        missing = {host.address, *(row[3] for row in site.view(host) or ())} - reachable
        expect(not missing, f"doctor is wrong: good on {host}, without {missing}")
    errors = [{"what": done.stderr, "do": done.stderr}] if "Error" in done.stderr else []
    return [f for f in problems if not PASSING.search(f["what"])] + errors


def examine_all(site):
    with ThreadPoolExecutor() as pool:
        return dict(zip(site.hosts, pool.map(lambda host: examine(site, host), site.hosts), strict=True))


def advises(problems, command, about=""):
    return any(f"`{command}`" in f["do"] and about in f["what"] for f in problems)


def expect_patience(site, host, moment, *flags):
    """While orlop is at work, no finding begins with a command that gives data up. Returns the codes."""
    done = host.attempt("doctor", "-w", "jsonl", *flags)
    found = [f for f in map(json.loads, done.stdout.splitlines()) if f["level"] != "note"]
    site.note(f"  doctor during {moment}: {[f['code'] for f in found]}")
    rash = [f for f in found if re.search("`orlopctl (recover|init --recover|leave)[ `]", f["do"].split(". ")[0])]
    expect(done.returncode in (0, 1) and not rash, f"doctor is wrong during {moment}: {rash or done.stderr}")
    return {f["code"] for f in found}


def rejoin(site, host, source):
    done = host.attempt_set_up("join", site.token(source))
    if not site.ran(host, done) and "stop orlop and move it away" in done.stderr:
        host.stop()
        erase(host)
        site.ran(host, host.attempt_set_up("join", site.token(source)))
    elif "give this host another name" in done.stderr:  # its clone has taken its place
        site.discard(host)


def leave_by_force(site, host):
    host.stop()
    site.quotas.pop(host, None)
    site.ran(host, host.attempt("leave", "--force", "--yes"))


def recover_quorum(site, host):
    """No share is unmounted here, so only a backup with several histories may be given up, and the plan must say so."""
    done = site.recover(host)
    if "with --ignore-backup" in done.stderr:
        done = site.recover(host, "--ignore-backup")
        expect(done.returncode != 0 or re.search("^Lost: .*the backup", done.stdout, re.M), f"the plan hides a loss: {done.stdout}")
        expect(done.returncode != 0 or site.restored or site.recoveries or site.history.restores or site.targets,
               "the backup was given up, although it has one history")
    if "no usable data" in done.stderr:  # the page that it names leads to an earlier target, or to a history
        recover_from_backup(site, host)
    elif "Recovering the cluster" in done.stdout:
        site.settings.clear()


def recover_from_backup(site, host):
    """A target that was set while no member had data is empty. The error then asks for another."""
    for flags in [], *([target] for target in reversed(site.targets)), ["--backup-target=none"]:
        done = site.init_recover(host, f"--recover={site.recovery_files[-1]}", *flags)
        if done.returncode != 0 and (ends := re.findall(r"to (\S+)\) with --history (\w+)", done.stderr)):
            done = site.init_recover(host, f"--recover={site.recovery_files[-1]}", *flags, f"--history={max(ends)[1]}")
        elif done.returncode != 0 and (named := re.search(r"again with (--history) (\w+)", done.stderr)):  # its data cannot be compared
            done = site.init_recover(host, f"--recover={site.recovery_files[-1]}", *flags, "=".join(named.groups()))
        site.settings.clear()
        if "there is no complete backup" not in done.stderr:
            return


def remedies(site, found):
    """(name, action) for each printed command whose condition holds, the least drastic first."""
    views = {host: site.view(host) for host in site.hosts}
    best = max(site.hosts, key=lambda h: (views[h] is not None, h in site.successors, h not in site.clones, len(views[h] or ()),
                                          h.runs(), has_data(h)))
    outside = [h for h in site.hosts if h is not best and (views[h] is None or views[h] != views[best])]
    two_clusters = any(advises(problems, "echo TOKEN | orlopctl join", "two clusters") for problems in found.values())
    for host in outside:
        is_spare = any(h is not host and h.name == host.name and views[h] and h not in outside for h in site.hosts)
        if is_spare and (advises(found[host], "orlopctl leave --force") or views[host] or not host.files.exists()):
            yield f"discard {host}", lambda host=host: (leave_by_force(site, host), site.discard(host))
    for host in site.hosts:
        if advises(found[host], "systemctl start orlop") and host.exit_status() == 0:
            yield f"start {host}", host.boot
    lost = [h for h in outside if advises(found[h], "echo TOKEN | orlopctl join") or two_clusters or views[h]]
    if lost and (views[best] or any("new address" in f["what"] for problems in found.values() for f in problems)):
        yield f"join {lost} to {best}, {len(views[best] or ())}", lambda: [rejoin(site, host, best) for host in lost]
    for _, _, name, address, _ in views[best] or ():
        if advises(found[best], f"orlopctl leave {name}") and not any(h.name == name or h.address == address for h in site.hosts):
            yield f"leave {name}", lambda name=name: site.ran(best, best.attempt("leave", name, "--yes"))
    for host in outside if views[best] else ():
        if advises(found[host], "orlopctl leave --force"):
            yield f"renew {host}", lambda host=host: (leave_by_force(site, host), rejoin(site, host, best))
    for host in () if views[best] else sorted(site.hosts, key=has_data, reverse=True):
        if advises(found[host], "orlopctl recover"):
            yield f"recover on {host}", lambda host=host: recover_quorum(site, host)
    for host in () if views[best] else sorted(site.hosts, key=has_data, reverse=True):
        if advises(found[host], "orlopctl init --recover FILE"):
            yield f"restore on {host}", lambda host=host: recover_from_backup(site, host)


def becomes_whole(site, seconds):
    try:
        return until(site.is_whole, "a whole site", seconds, poll_seconds=1)
    except Failed:
        return False


def summary(found):
    return "; ".join(f"{host}: {f.get('member', '')} {f['what'][:300]}" for host, problems in found.items() for f in problems[:4])


def bring_back(site):
    tried, acted = set(), time.monotonic()
    while not becomes_whole(site, WAIT_SECONDS):
        found = examine_all(site)
        name, action = next(((name, action) for name, action in remedies(site, found) if name not in tried), (None, None))
        if action is not None and len(tried) < ROUNDS_MAX:
            site.note(f"operator: {name}, after {summary(found)}")
            tried.add(name)
            site.backup_changes += 1
            action()
            acted = time.monotonic()
        elif not any(has_data(host) or any(host.data.with_name("backup").rglob("copy-*")) for host in site.hosts) and not site.targets:
            raise NothingSurvives
        else:
            expect(time.monotonic() < acted + PATIENCE / 2, f"doctor's commands do not bring the site back: {summary(found)}")


def tidy_up(site, found):
    for host, problems in found.items():
        if advises(problems, "orlopctl recovery-file"):
            host.attempt("recovery-file")
        for name in {f["member"] for f in problems if "has not rejoined" in f["what"]} - {h.name for h in site.hosts}:
            site.ran(host, host.attempt("leave", name, "--yes"))
    for host, problems in found.items():
        if advises(problems, "orlopctl settings set"):
            return site.ran(host, host.attempt("settings", "set", *site.correction))
        if advises(problems, "orlopctl settings set --backup-target URL"):
            site.note(f"operator: a new target, after {summary({host: problems})}")
            site.targets.append(f"--backup-target=file://{folder()}")
            site.settings.clear()
            return site.ran(host, host.attempt("settings", "set", site.targets[-1]))
    return None


def check_backup(site, host):
    """Before any repair, it gives the running history: without a flag, or with the one that doctor names.

    Returns False if doctor says instead that the members' settings differ.
    """
    write, deadline = site.put(host), time.monotonic() + PATIENCE
    while not site.backup_has(host, write):
        found, messages = examine(site, host), site.dump_messages
        named = re.search(r"its history is (\w+)", " ".join(f["what"] for f in found))
        if named and site.backup_has(host, write, f"--history={named[1]}"):
            return True
        if advises(found, "orlopctl settings set"):
            return False
        expect(time.monotonic() < deadline, f"the backup lacks the running history: {messages}; doctor says: {summary({host: found})}")
        time.sleep(1)
    return True


def heal(site, n=0):
    for host in site.hosts:
        host.repair()
        host.boot()
    bring_back(site)
    until(lambda: site.history.check(site.hosts[0]), "a read of all keys")
    site.check_settings()
    is_checked = check_backup(site, pick(site.hosts, n))
    deadline = time.monotonic() + PATIENCE
    while any((found := examine_all(site)).values()):
        expect(time.monotonic() < deadline, f"doctor is wrong: the site is whole, but {summary(found)}")
        tidy_up(site, found)
        time.sleep(2)
    expect(is_checked or check_backup(site, pick(site.hosts, n)), "the members' settings differ after their repair")
    site.save_recovery_file(site.hosts[0])
    site.mark_whole()
