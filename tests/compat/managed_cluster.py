"""The hosts of a cluster that `orlopctl init` and `join` of 0.6.0 set up, with its recovery file."""
import re
from pathlib import Path

from testlib import BUILD, VERSIONS, Server, attempt, cleanups, expect, expect_equal, folder, released, run, test, until

ARCHIVE = Path(__file__).resolve().parent / "managed-1/hosts.tar.xz"
ADDRESSES = {"a": "127.60.0.1", "b": "127.60.0.2", "c": "127.60.0.3"}
CONTENT = {f"key/{i:02}": f"value {i}" for i in range(20)}


class Hosts:
    def __init__(self):
        self.dir, self.servers = Path(folder()), {}

    def ctl(self, build, name, *words):
        return run(f"{build}/orlopctl", f"--root={self.dir / name}", "--command-timeout=30s", *words)

    def launch(self, build, name):
        self.servers[name] = Server([f"--managed-dir={self.dir / name}/etc/orlop/managed"], program=f"{build}/orlop")
        return self.servers[name]

    def expect_content(self, name):
        words = [f"{BUILD}/orlopctl", f"--root={self.dir / name}", f"--endpoints=https://{ADDRESSES[name]}:2379", "get", "key/", "--prefix"]
        lines = until(lambda: attempt(*words).stdout, f"{name} to serve", poll_seconds=1).splitlines()
        expect_equal(dict(zip(lines[::2], lines[1::2], strict=True)), CONTENT, f"the keys on {name}")

    def replace_paths(self, old, new):
        for file in (*self.dir.rglob("member.env"), *self.dir.rglob("zz-orlop.yaml")):
            file.write_text(file.read_text().replace(str(old), str(new)))

    def vital_entries(self, name):
        return re.findall(r"^(?:vital/|founder).*", (self.dir / name / "etc/orlop/managed/cluster").read_text(), re.M)


def make():
    hosts, old, words = Hosts(), released(VERSIONS["0.6.0"]), ["init", "--k3s"]
    for name, address in ADDRESSES.items():
        hosts.ctl(old, name, *words, f"--name={name}", f"--address={address}", "--yes")
        hosts.launch(old, name).wait_ready()
        until(lambda name=name: re.search(rf", {name}, .*false", hosts.ctl(old, "a", "member", "list")), "a voter", poll_seconds=1)
        words = ["join", hosts.ctl(old, "a", "token", "create").strip()]
    hosts.ctl(old, "a", "settings", "set", "--new-backup-key", "--backup-delay=1s")
    hosts.ctl(old, "a", "recovery-file")
    for key, value in CONTENT.items():
        hosts.ctl(old, "a", "put", key, value)
    for server in hosts.servers.values():
        server.stop()
    hosts.replace_paths(hosts.dir, "@HOSTS@")
    ARCHIVE.parent.mkdir(exist_ok=True)
    run("tar", "-C", hosts.dir, "-c", "-J", "-S", "--hole-detection=raw", "--sort=name", "--owner=0", "--group=0",
        "--exclude=orlop.reserve",
        "--exclude=LOG*", "-f", ARCHIVE, *ADDRESSES)


def unpacked():
    hosts = Hosts()
    run("tar", "-C", hosts.dir, "-x", "-J", "-f", ARCHIVE)
    hosts.replace_paths("@HOSTS@", hosts.dir)
    return hosts


def upgrade_and_go_back():
    hosts, old = unpacked(), released(VERSIONS["0.6.0"])
    before = hosts.vital_entries("c")
    for name in "ab":
        hosts.launch(BUILD, name)
    hosts.expect_content("a")
    hosts.launch(old, "c")
    hosts.expect_content("c")
    hosts.ctl(old, "c", "token", "create")
    expect_equal(hosts.vital_entries("c"), before, "the entries for which 0.6.0 restarts")
    hosts.ctl(BUILD, "a", "settings", "set", "--backup-delay=3s", "--new-backup-key")
    expect("ETCD_BACKUP_DELAY=3s" in hosts.ctl(old, "c", "settings", "show"), "0.6.0 lacks a change of the current release")
    hosts.ctl(old, "c", "settings", "set", "--backup-delay=4s")
    hosts.servers["a"].wait_log('"delay-seconds":4')
    hosts.ctl(BUILD, "a", "recovery-file")
    for server in hosts.servers.values():
        server.stop()
    hosts.ctl(old, "a", "init", f"--recover={hosts.dir}/a/etc/orlop/recovery.txt", "--yes")
    hosts.launch(old, "a")
    hosts.expect_content("a")


def recover():
    hosts = unpacked()
    hosts.ctl(BUILD, "a", "init", f"--recover={hosts.dir}/a/etc/orlop/recovery.txt", "--yes")
    for name in "ab":
        hosts.launch(BUILD, name)
        hosts.expect_content(name)


@test
def a_managed_cluster_of_0_6_0_runs_and_recovers():
    """One test, because the addresses are fixed."""
    for scenario in upgrade_and_go_back, recover:
        with cleanups():
            scenario()
