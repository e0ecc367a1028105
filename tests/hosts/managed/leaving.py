"""The way back to k3s's embedded etcd, and the uninstallation."""
import json
import re

from k3s_files import TOKEN, UNIT, bootstrap_key, unit, with_sqlite
from testlib import ETCD, ETCDUTL, ORLOPUTL, Server, client_url, etcdctl, expect, expect_equal, folder, run, test, urls
from testlib.host import DROP_IN, K3S, Host, cluster

HAND_BACK = ("leave", "--hand-back", "--yes", "--etcd-version=3.6")


def migrated(*flags):
    return with_sqlite(Host("a")).set_up("init", "--k3s", *flags).start()


def etcd_on(snapshot):
    data, flags = f"{folder()}/data", urls()
    run(ETCDUTL, "snapshot", "restore", snapshot, f"--data-dir={data}", *(flag for flag in flags if flag.startswith("--initial")))
    Server([f"--data-dir={data}", *flags], program=ETCD).wait_ready()
    return client_url(flags)


def expect_unchanged(host):
    expect((host.root / DROP_IN).exists() and not list((host.root / K3S).glob("from-orlop*")), "a refusal has changed k3s's files")


@test
def etcd_gets_todays_data_without_authentication():
    host = migrated()
    host.ctl("put", "/registry/new", "v")
    host.ctl("del", "/registry/old")
    host.ctl("user", "add", "root", "--no-password")
    host.ctl("auth", "enable")
    before = json.loads(host.ctl("get", "/", "--prefix", "-w", "json"))
    snapshot, token = re.search(r'restore-path=(\S+) --token-file=(\S+)', host.ctl(*HAND_BACK)).groups()
    after = json.loads(etcdctl(etcd_on(snapshot), "get", "/", "--prefix", "-w", "json"))
    expect_equal(after["kvs"], before["kvs"], "the keys")
    expect(after["header"]["revision"] >= before["header"]["revision"], "the revision went back")
    expect_equal(json.loads(run(ETCDUTL, "snapshot", "status", snapshot, "-w", "json"))["version"], "3.6.0", "the storage version")
    expect_equal((run("cat", token), run("stat", "--format=%a", snapshot, token).split()), (TOKEN, ["600", "600"]), "the token and modes")
    expect("true" in host.ctl("auth", "status"), "authentication was turned off in the cluster itself")
    expect(not (host.root / DROP_IN).exists() and (host.root / K3S / "db.before-orlop").exists(), "k3s's files are wrong")


@test
def the_version_of_etcd_follows_that_of_k3s():
    host = migrated()
    host.refuses("--etcd-version", "leave", "--hand-back", "--yes")
    host.write(UNIT, unit())
    for k3s, etcd in ("v1.33.5+k3s1", "3.5"), ("v1.34.1+k3s1", "3.6"):
        host.write("usr/local/bin/k3s", f"#!/bin/sh\necho 'k3s version {k3s} (0123abcd)'\n")
        (host.root / "usr/local/bin/k3s").chmod(0o755)
        expect(f"for etcd {etcd} " in host.ctl("leave", "--hand-back", "--dry-run"), f"{k3s} does not get etcd {etcd}")
    expect_unchanged(host)


@test
def nothing_is_handed_back_while_an_api_server_runs():
    host = migrated()
    host.ctl("put", "/registry/masterleases/10.0.0.2", "v")
    host.refuses("10.0.0.2", *HAND_BACK)
    expect_unchanged(host)


@test
def nothing_is_handed_back_without_quorum():
    a, b = cluster(2)
    a.ctl("put", bootstrap_key(a.k3s_token()), "keys")
    b.server.close()
    a.refuses("needs quorum", *HAND_BACK, "--command-timeout=1s")
    expect_unchanged(a)


@test
def nothing_is_handed_back_that_k3s_cannot_open():
    host = migrated()
    host.refuses("--roll-back", *HAND_BACK, "--roll-back")
    host.refuses("only to this host", *HAND_BACK, "b")
    host.refuses("requires --hand-back", "leave", "--force", "--yes", "--etcd-version=3.6")
    host.refuses("etcd-version", *HAND_BACK, "--etcd-version=2")
    host.ctl("del", bootstrap_key(TOKEN))
    host.refuses("never used", *HAND_BACK)
    host.ctl("put", bootstrap_key("unknown"), "keys")
    host.refuses("no known server token", *HAND_BACK)
    expect_unchanged(host)


@test
def uninstall_lists_all_that_it_leaves():
    target = f"file://{folder()}"
    host = migrated("--data-dir=/ssd/orlop", f"--backup-target={target}")
    host.refuses("last member", "uninstall", "--yes")
    host.server.close()
    listed = re.findall(r"^  [a-z]+ +(\S+)$", host.ctl("uninstall", "--force", "--yes"), re.M)
    left = [str(path) for path in host.root.rglob("*") if path.is_file() and "orlop" in str(path.relative_to(host.root))]
    expect_equal([path for path in left if not path.startswith(tuple(listed))], [], "the files that are not listed")
    expect(target in listed, f"the backup is not in {listed}")
    run(ORLOPUTL, "check", host.root / "ssd/orlop/data.aside-1")
    host.refuses("no member", "uninstall", "--roll-back", "--yes")


@test
def uninstall_takes_a_member_out_first():
    target = f"file://{folder()}"
    a, b = cluster(2, f"--backup-target={target}")
    kept, deletable = b.ctl("uninstall", "--yes").split("Delete what you no longer need")
    expect(f"Keep the backup in {target}" in kept and target not in deletable, f"the live backup is not kept: {kept}{deletable}")
    expect_equal(list(a.await_vote().voters()), ["a"], "the voters")
    a.server.close()
    expect(target in a.ctl("uninstall", "--force", "--yes").split("Delete what")[1], "the last server does not list the backup")


@test
def leave_can_be_repeated():
    a, b = cluster(2)
    for host, words in (b, ()), (b, ()), (a, ("b",)):
        expect("has left" in host.ctl("leave", *words, "--yes"), f"leave {words} on {host.name}")
    a.refuses("no member c", "leave", "c", "--yes")
