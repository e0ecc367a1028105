"""The hosts of a cluster that `orlopctl init` and `join` of each release set up, with its recovery file."""
import re
from pathlib import Path

from testlib import FULL, RELEASES, VERSIONS, add_test, cleanups, expect, expect_equal, folder, released, run, until
from testlib.host import Host, form_cluster

MANAGED_RELEASES = RELEASES[RELEASES.index(VERSIONS["0.6.0"]):]
ARCHIVES = Path(__file__).resolve().parent / "managed-1"
CONTENT = {f"key/{i:02}": f"value {i}" for i in range(20)}


def hosts_in(directory, release, **options):
    """Their addresses are in the stored data."""
    return [Host(name, f"127.60.{MANAGED_RELEASES.index(release)}.{number}", root=directory / name, **options)
            for number, name in enumerate("abc", 1)]


def replace_paths(directory, old, new):
    for file in (*directory.rglob("member.env"), *directory.rglob("zz-orlop.yaml")):
        file.write_text(file.read_text().replace(str(old), str(new)))


def make(release):
    directory = Path(folder())
    a, *_ = hosts = hosts_in(directory, release, build=released(release))
    form_cluster(hosts)
    a.ctl("settings", "set", "--new-backup-key", "--backup-delay=1s")
    a.ctl("recovery-file")
    for key, value in CONTENT.items():
        a.ctl("put", key, value)
    for host in hosts:
        host.stop()
    replace_paths(directory, directory, "@HOSTS@")
    run("tar", "-C", directory, "-c", "-J", "-S", "--hole-detection=raw", "--sort=name", "--owner=0", "--group=0",
        "--exclude=orlop.reserve", "--exclude=LOG*", "-f", ARCHIVES / f"{release}.tar.xz", *(host.name for host in hosts))


def unpacked(release):
    directory = Path(folder())
    run("tar", "-C", directory, "-x", "-J", "-f", ARCHIVES / f"{release}.tar.xz")
    replace_paths(directory, "@HOSTS@", directory)
    return hosts_in(directory, release)


def expect_content(host):
    """The current orlopctl asks, whichever release the host runs."""
    current, words = Host(host.name, root=host.root), (f"--endpoints=https://{host.address}:2379", "get", "key/", "--prefix")
    lines = until(lambda: current.attempt(*words).stdout, f"{host.name} to serve", poll_seconds=1).splitlines()
    expect_equal(dict(zip(lines[::2], lines[1::2], strict=True)), CONTENT, f"the keys on {host.name}")


def vital_entries(host):
    return re.findall(r"^(?:vital/|founder).*", (host.files / "cluster").read_text(), re.M)


def recover(host):
    host.ctl("init", f"--recover={host.root}/etc/orlop/recovery.txt", "--yes")
    expect_content(host.launch())


def run_beside_and_go_back(a, b, c, old):
    before, c.build = vital_entries(c), old
    expect_content(c.launch())
    c.token()
    expect_equal(vital_entries(c), before, "the entries for which the release restarts")
    a.ctl("settings", "set", "--backup-delay=3s", "--new-backup-key")
    expect("ETCD_BACKUP_DELAY=3s" in c.ctl("settings", "show"), "the release lacks a change of the current version")
    c.ctl("settings", "set", "--backup-delay=4s")
    a.server.wait_log('"delay-seconds":4')
    a.ctl("recovery-file")
    for host in a, b, c:
        host.stop()
    a.build = old
    recover(a)


def runs_and_recovers(release):
    """One test, because the addresses are fixed."""
    with cleanups():
        a, b, c = unpacked(release)
        b.launch()
        expect_content(a.launch())
        if FULL and release == RELEASES[-1]:  # the gate builds no release
            run_beside_and_go_back(a, b, c, released(release))
    a, b, _ = unpacked(release)
    recover(a)
    expect_content(b.launch())


for commit in MANAGED_RELEASES:
    add_test(f"a_managed_cluster_of_{commit}_runs_and_recovers", lambda commit=commit: runs_and_recovers(commit))
