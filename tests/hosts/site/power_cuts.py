"""Power cuts in each command that changes a host.

The command runs once, and the disks are copied whenever a sync has given the host other files. Each copy must boot as
the host was before the command or as it was afterwards, and the repeated command must give the latter.
The full run boots three copies for each command, and --long all of them.
"""
import collections
import glob
import os
import re
import shutil
from pathlib import Path

from testlib import LONG, Failed, add_test, expect, expect_equal, finish, until
from testlib.host import K3S, bootstrap_key, token_in
from testlib.kine import write_sqlite
from testlib.lan import Network
from testlib.loop_host import LoopHost, run_in_steps

CTL, SCRIPT = "/opt/orlop/orlopctl", "etc/orlop-unfinished.sh"
PLACES = ("etc/orlop*", "etc/orlop/*", "etc/orlop/managed*/cluster", "etc/rancher/**/*", "etc/systemd/system/**/*", "etc/sysusers.d/*",
          "usr/local/bin/*", "var/lib/orlop/*", "var/lib/orlop/*/*", f"{K3S}/*", f"{K3S}/*/*")
TEMPORARY = re.compile(r"\.part\w{6}$|/backup[^/]*/")
UNREAD = re.compile(r"\.staged|\.part|orlop-finish|/restoring|\.(d|requires)$|^etc/rancher/k3s$|/etcd$|\.db-|^etc/orlop$")
OF_THE_MEMBER = re.compile(r"^var/lib/orlop/(backup$|[^/]*/)")


def names(host):
    found = (name for place in PLACES for name in glob.glob(place, root_dir=host.root, recursive=True))
    return {name for name in found if not TEMPORARY.search(name)}


def size_of(path):
    try:
        return os.lstat(path).st_size
    except FileNotFoundError:  # the host is still finishing
        return None


def files(host):
    """Those that decide how the host boots. Programs and units have their sizes."""
    return {f"{name} {size_of(host.root / name)}" if name.startswith(("usr", "etc/systemd")) else name
            for name in names(host) if not UNREAD.search(name) and not OF_THE_MEMBER.search(name)}


def datastore_of_k3s(host):
    return host.attempt_sh("systemctl -q is-active k3s; cat /run/k3s").stdout.strip()


def view(host):
    return files(host) | {f"k3s runs on '{datastore_of_k3s(host)}'"}


def await_view(host, wanted, when):
    try:
        until(lambda: view(host) == wanted, "the host", poll_seconds=0.5)
    except Failed:
        log = host.sh("journalctl --lines=12 --output=cat | cut -c-200")
        raise Failed(f"{when}, the host lacks {wanted - view(host)}, and has {view(host) - wanted}: {log}") from None
    expect("EMPTY" not in host.attempt_sh("cat /var/k3s-starts").stdout, f"{when}, k3s has started on an empty datastore")


def await_result(hosts, wanted, value, when):
    await_view(hosts[-1], wanted, when)
    members = [host for host in hosts if host.files.exists()]
    for host in members:
        until(lambda host=host: len(host.voters()) == len(members), f"{len(members)} voters {when}", poll_seconds=0.5)
        expect_equal(host.ctl("get", "/registry/old", "--print-value-only", "--command-timeout=1m").strip(), value, f"the value {when}")


# --- Each scenario prepares the hosts, and returns the command for the last one.

def migration(host):
    host.write(f"{K3S}/token", "password\n")
    for name in "cred/passwd", "db/state.db":
        host.write(f"{K3S}/{name}", "")
    write_sqlite(host.root / K3S / "db/state.db", {bootstrap_key("password"): b"keys", "/registry/old": b"v"})
    shutil.copy(Path(__file__).with_name("light_k3s"), host.root / "opt/k3s")
    host.install_k3s()
    return f"{CTL} init --k3s --yes"


def found(host):
    token = token_in(host.ctl("init", "--yes"))
    host.ctl("put", "/registry/old", "v", "--command-timeout=1m")
    return token


def recovery(host):
    """The host has lost its settings, and its data is newer than the backup."""
    host.ctl("init", "--yes")
    until(lambda: "toRevision" in host.attempt_sh("/opt/orlop/orloputl backup list -w json").stdout, "the first base backup")
    host.ctl("put", "/registry/old", "v", "--command-timeout=1m")
    host.kill()
    host.sh("rm -r /etc/orlop/managed")
    return f"{CTL} init --recover /etc/orlop/recovery.txt --yes"


def provision(host):
    host.ctl("provision-file", "/etc/site", f"--servers={host.name}={host.address}")
    return f"{CTL} provision /etc/site --yes"


def join(first, _):
    return f"{CTL} join {found(first)} --yes --wait=2m --command-timeout=1m"


def leave(first, second):
    second.sh(join(first, second))
    expect("LOSE THEIR QUORUM" in second.ctl("uninstall", "--force", "--dry-run", "--command-timeout=1m"), "--force does not warn")
    return f"{CTL} leave --yes --command-timeout=1m"


def roll_back(host):
    host.sh(migration(host))
    return f"{CTL} leave --roll-back --yes"


def hand_back(host):
    host.sh(migration(host))
    return f"systemctl stop k3s; {CTL} leave --hand-back --yes --command-timeout=1m | grep cluster-reset"


def upgrade(host):
    found(host)
    for program in shutil.copytree(host.root / "opt/orlop", host.root / "opt/new").iterdir():
        program.write_bytes(program.read_bytes() + b"\n")
    return f"{CTL} upgrade /opt/new --yes; cmp /opt/new/orlop /proc/$(systemctl show --value --property=MainPID orlop)/exe"


def uninstall(host):
    found(host)
    return f"{CTL} uninstall --force --yes"


# --- the cuts

def record_cuts(hosts, command):
    """The disks of all hosts for each cut. The sample is the last before the commit, one amid the changes, and one after the end."""
    cuts, committed, seen = [], [], [names(hosts[-1])]

    def step(_):
        now = names(hosts[-1])
        if now != seen[-1] and (LONG or now & {SCRIPT, f"{SCRIPT}.staged"}):
            committed.extend([len(cuts)] if SCRIPT in now else [])
            cuts.append([host.disk_after_cut() for host in hosts])
        seen.append(now)
    finish(run_in_steps(hosts, command, step))
    cuts.append([host.disk_after_cut() for host in hosts])
    return cuts if LONG else [cuts[committed[0] - 1], cuts[committed[len(committed) // 2]], cuts[-1]]


def cut_power_in(scenario):
    network = Network()
    hosts = [LoopHost(network, name) for name in ("one", "two")[:2 if scenario in (join, leave) else 1]]
    host, command, value = hosts[-1], scenario(*hosts), "" if scenario is provision else "v"
    for each in hosts:
        each.sync()
    before, files_before = view(host), files(host)
    cuts = record_cuts(hosts, command)
    until(lambda: not host.show("Job", "k3s"), "k3s to start")
    after, outcomes = view(host), collections.Counter()
    for number, disks in enumerate(cuts, 1):
        for each, disk in zip(hosts, disks, strict=True):
            each.insert(disk)
        is_committed = files(host) != files_before or number == len(cuts)
        outcomes["finished by the boot" if (host.root / SCRIPT).exists() else "already changed" if is_committed else "as before"] += 1
        for each in hosts:
            each.boot()
        if is_committed:
            await_result(hosts, after, value, f"after cut {number}")
        else:
            await_view(host, before, f"after cut {number}")
        host.sh(command)
        await_result(hosts, after, value, f"after cut {number} and the repeated command")
        expect_equal([name for name in names(host) if re.search("staged|finish", name)], [], f"what is left after cut {number}")
    print(f"{scenario.__name__}: {len(cuts)} cuts: {dict(outcomes)}", flush=True)


for function in migration, recovery, provision, join, leave, roll_back, hand_back, upgrade, uninstall:
    add_test(f"power_cuts_in_{function.__name__}", lambda function=function: cut_power_in(function))
