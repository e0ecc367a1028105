"""`init --k3s --from`: the way from a k3s with a datastore-endpoint of its own."""
import hashlib
import json
import re
from pathlib import Path

from k3s_files import CONFIG, TOKEN, bootstrap_key, has_run, with_etcd
from testlib import ETCD, ORLOP, ORLOPUTL, Cluster, attempt, etcdctl, expect, expect_equal, folder, free_port, run, test, until
from testlib.host import DROP_IN, K3S, Host, token_in

OBJECT = "/registry/namespaces/shop"


def store_of_k3s(program=ORLOP, data_dir=None, token=TOKEN):
    store = Cluster(programs=[program])
    store[0].data_dir = data_dir or store[0].data_dir
    member = store.start()[0]
    member.put(OBJECT, "v")
    if token:
        member.put(bootstrap_key(token), "keys")
    return member


def files_in(path):
    return {file.relative_to(path): hashlib.sha256(file.read_bytes()).digest() for file in path.rglob("*") if file.is_file()}


def expect_migrated(host, source):
    host.set_up("init", "--k3s", f"--from={source}").start()
    expect_equal((host.as_k3s("get", OBJECT, "--print-value-only").strip(), host.k3s_token()), ("v", TOKEN), "the object and the token")
    expect("/registry/*/" in host.ctl("quota", "list"), "the quota rules are missing")


@test
def the_steps_of_the_refusal_migrate_a_store_in_inits_own_directory():
    a, b = has_run(Host("a")), has_run(Host("b"))
    member = store_of_k3s(data_dir=str(a.data))
    for host in a, b:
        host.write(CONFIG, f"datastore-endpoint: {member.url}\nsecrets-encryption: true\n")
    a.refuses("init --k3s --from SOURCE", "init", "--k3s", *a.identity())
    a.write(CONFIG, "secrets-encryption: true\n")
    a.refuses("with --from", "init", "--k3s", *a.identity())
    a.refuses("is stopped", "init", "--k3s", f"--from={a.data}", *a.identity())
    member.kill()
    before = files_in(a.data)
    expect_migrated(a, a.data)
    expect_equal(files_in(a.data.with_name("data.aside-1")), before, "the files of the source")
    expect("secrets-encryption" in (a.root / "etc/orlop/recovery.txt").read_text(), "the recovery file lacks k3s's settings")
    b.refuses("remove all its datastore-*", "join", token_in(a.said), *b.identity())
    b.write(CONFIG, "secrets-encryption: true\n")
    expect_equal(b.set_up("join", token_in(a.said)).start().value(OBJECT), "v", "the object on the second server")
    expect("NOTHING is imported" in a.set_up("init", "--k3s", f"--from={a.data}").said, a.said)


@test
def k3s_gets_the_data_of_an_etcd_with_authentication():
    member, snapshot = store_of_k3s(ETCD), f"{folder()}/snapshot.db"
    for words in "user add root:r", "user grant-role root root", "auth enable", f"--user=root:r snapshot save {snapshot}":
        member.ctl(*words.split())
    early = has_run(Host("a"))
    early.refuses("in use", "init", "--k3s", "--dry-run", f"--from={member.data_dir}", *early.identity())
    member.kill()
    early.write(f"{K3S}/token", "other")
    before = {*early.root.rglob("*")}
    for source, scratch in (snapshot, folder()), (member.data_dir, f"{folder()}/missing"):  # only the member's disk needs room
        early.refuses("does not open", "init", "--k3s", "--dry-run", f"--from={source}", *early.identity(), env={"TMPDIR": scratch})
        expect_equal({*early.root.rglob("*"), *Path(scratch).glob("*")} - before, set(), "the temporary files")
        expect_migrated(has_run(Host("a")), source)


def newest_of_orlop(directories):
    ends = {path: json.loads(run(ORLOPUTL, "describe", path)) for path in directories}
    newest = max(directories, key=lambda path: (ends[path]["lastTerm"], ends[path]["lastIndex"]))
    run(ORLOPUTL, "export", "--end-log", "--data-dir", newest, file := f"{folder()}/newest.db")
    return file


def newest_of_etcd(directories):
    ends = {}
    for path in directories:
        said = attempt(ORLOPUTL, "import", path, "--data-dir", imported := f"{folder()}/data", "--name", "newest").stderr
        ends[imported] = [*map(int, re.findall(r"term (\d+) and index (\d+)", said)[0])]
    return max(ends, key=ends.get)


@test
def one_of_several_members_is_refused_and_the_advice_finds_the_newest():
    for program, advice, newest in (ORLOP, "export --end-log", newest_of_orlop), (ETCD, "--name newest", newest_of_etcd):
        store, host = Cluster(programs=[program] * 3).start(), has_run(Host("a"))
        leader = store.leader()
        leader.put(bootstrap_key(TOKEN), "keys")
        behind = next(member for member in store if member is not leader)
        behind.ctl("get", bootstrap_key(TOKEN))
        behind.kill()
        leader.put(OBJECT, "v")
        for member in store:
            member.kill()
        for text in "snapshot save", advice:
            host.refuses(text, "init", "--k3s", "--dry-run", f"--from={behind.data_dir}", *host.identity())
        expect_migrated(host, newest([member.data_dir for member in store]))


@test
def the_only_voter_is_taken_although_it_has_a_learner():
    for program in ORLOP, ETCD:
        member = store_of_k3s(program)
        member.ctl("member", "add", "learner", "--learner", f"--peer-urls=http://127.0.0.1:{free_port()}")
        member.kill()
        expect_migrated(has_run(Host("a")), member.data_dir)


@test
def an_embedded_etcd_with_its_wal_on_another_disk_is_migrated():
    host = Host("a")
    (host.root / "mnt").mkdir()
    with_etcd(host, f"--wal-dir={host.root}/mnt/wal")
    host.refuses("wal-dir", "init", "--k3s", "--dry-run", *host.identity())
    host.write(CONFIG, "etcd-arg: [wal-dir=/mnt/wal]\n")
    expect("a rollback needs it" in host.set_up("init", "--k3s").start().said, host.said)
    expect_equal(host.value(bootstrap_key(TOKEN)), "keys", "k3s's data")
    host.stop()
    done = host.attempt("leave", "--roll-back", "--yes")
    expect(done.returncode == 0 and "Warning" not in done.stderr and (host.root / K3S / "db/etcd").exists(), str(done))
    (host.root / K3S / "db/etcd").rename(host.root / "mnt/etcd")
    host.write(CONFIG, "etcd-arg: [data-dir=/mnt/etcd]\n")
    host.refuses("has its data in /mnt/etcd", "init", "--k3s", "--dry-run", *host.identity())


@test
def a_source_that_is_not_this_k3ss_changes_nothing():
    host, foreign, unused = has_run(Host("a")), store_of_k3s(token="other"), store_of_k3s(token=None)
    for member in foreign, unused:
        member.stop()
    for text, *flags in (("does not open", "--k3s", f"--from={foreign.data_dir}"), ("never used", "--k3s", f"--from={unused.data_dir}"),
                         ("No such file", "--k3s", "--from=missing"), ("needs a snapshot", "--k3s", "--from="),
                         ("takes no URL", "--k3s", "--from=postgres://k3s:secret@db/k3s"),
                         ("requires --k3s", f"--from={foreign.data_dir}"), ("--recover", "--k3s", "--from=x", "--recover=y")):
        host.refuses(text, "init", "--dry-run", *flags, *host.identity())
    host.write(f"{K3S}/db/state.db", "")
    host.refuses("a datastore of its own", "init", "--k3s", f"--from={foreign.data_dir}", *host.identity())
    expect(not host.files.exists() and not (host.root / DROP_IN).exists(), "files were written")


@test
def a_cluster_of_plain_init_that_k3s_has_used_gets_k3ss_token():
    host, add_k3s = Host("a").set_up("init").start(), ("init", "--k3s", "--yes")
    host.ctl("cert", "issue", "kube", "--all-keys", f"--dir={folder()}")
    has_run(host).write(CONFIG, f"datastore-endpoint: https://{host.address}:2379\n")
    host.refuses("remove all its datastore-*", *add_k3s)
    host.write(CONFIG, "")
    host.refuses("opens no data in this cluster", *add_k3s)
    host.ctl("put", bootstrap_key(TOKEN), "keys")
    host.refuses("cert revoke", *add_k3s)
    host.ctl("cert", "revoke", "kube")
    host.ctl(*add_k3s)
    until(lambda: (host.files / "k3s-token").exists() and host.k3s_token() == TOKEN, "k3s's token")
    expect_equal(host.as_k3s("get", bootstrap_key(TOKEN), "--print-value-only").strip(), "keys", "k3s's data")


@test
def the_manuals_steps_for_rke2_serve_its_data_with_a_certificate():
    member, host, keys = store_of_k3s(ETCD), Host("a").set_up("init").start(), folder()
    member.kill()
    for name in "name", "config":  # as RKE2 keeps them beside its etcd
        Path(member.data_dir, name).touch()
    run(ORLOPUTL, "import", member.data_dir, f"--data-dir={keys}/data")
    expect("Note:" not in (said := host.ctl("restore", "--whole-cluster", f"{keys}/data", "--yes")), said)
    host.ctl("cert", "issue", "rke2", "--all-keys", f"--dir={keys}")
    expect_equal(etcdctl(f"https://{host.address}:2379", f"--cacert={keys}/rke2-ca.crt", f"--cert={keys}/rke2.crt",
                         f"--key={keys}/rke2.key", "get", OBJECT, "--print-value-only").strip(), "v", "the object")
