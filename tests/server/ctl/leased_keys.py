"""A key that `restore` or `load` writes gets what is left of its TTL."""
import json
import subprocess
import time
from pathlib import Path

from common import has
from testlib import ORLOPCTL, ORLOPUTL, Member, expect, expect_equal, folder, run, test, until


def put_leased(member: Member, key: str, ttl: int, value: str = "v") -> str:
    lease: str = member.ctl("lease", "grant", ttl).split()[1]
    member.ctl("put", key, value, f"--lease={lease}")
    return lease


def leases(member: Member) -> dict[str, str | None]:
    return {pair["key"]: pair.get("lease") for pair in map(json.loads, member.ctl("dump").splitlines())}


def granted_ttls(member: Member) -> dict[str, int | None]:
    return {pair["key"]: pair.get("lease_ttl") for pair in map(json.loads, member.ctl("dump").splitlines())}


def line(key: str, lease: str, **fields: object) -> str:
    return json.dumps({"key": key, "value": "v", "lease": lease, **fields}) + "\n"


@test
def a_restored_key_returns_on_its_lease_or_is_left_out() -> None:
    member = Member().start()
    running, ended = put_leased(member, "a/running", 600), put_leased(member, "a/ended", 600)
    member.ctl("put", "a/detached", "v", f"--lease={running}")
    restore = "restore", "a/", "--prefix", f"--rev={member.put('a/plain', 'v')}", "--yes"
    member.ctl("del", "a/", "--prefix")
    member.put("a/detached", "v")
    member.ctl("lease", "revoke", ended)
    has(member.attempt(*restore, "--dry-run").stderr, "1 keys are left out", "--keep-leased")
    has(member.attempt(*restore).stderr, "3 of 3 keys", "1 keys were left out")
    expect_equal(leases(member), {"a/detached": running, "a/plain": None, "a/running": running}, "the leases")
    has(member.attempt(*restore, "--keep-leased").stderr, "1 of 1 keys", "will not expire")
    has(member.attempt(*restore, "--keep-leased").stderr, "Nothing differs")
    has(member.attempt(*restore, "--keep-leased", "--skip-leased").stderr, "only one of")


@test
def a_snapshot_a_directory_and_a_backup_know_the_granted_ttl() -> None:
    target, snapshot = f"file://{folder()}", f"{folder()}/db"
    source = Member(f"--backup-target={target}").start()
    lease = put_leased(source, "token", 700)
    then = source.revision()
    source.ctl("snapshot", "save", snapshot)
    until(lambda: any(Path(target.removeprefix("file://")).rglob("copy-*")), "a base backup")
    source.stop()
    other = Member().start()
    for words in ([ORLOPCTL, "dump", f"--snapshot={snapshot}"], [ORLOPCTL, "dump", f"--snapshot={source.data_dir}"],
                  [ORLOPUTL, "backup", "dump", f"--target={target}"]):
        has(other.attempt("load", stdin=run(*words)).stderr, "1 keys are left out")
        other.ctl("load", "--keep-leased", stdin=run(*words))
        expect_equal(granted_ttls(other), {"token": 700}, f"the TTLs from {words}")
        other.ctl("del", "token")
    source.start().ctl("lease", "revoke", lease)
    for flags in [f"--snapshot={snapshot}"], [f"--backup-target={target}", f"--rev={then}"]:
        source.ctl("restore", "token", "--yes", *flags)
        expect_equal(leases(source), {}, f"the keys from {flags}")
        source.ctl("restore", "token", "--yes", "--keep-leased", *flags)
        expect_equal(granted_ttls(source), {"token": 700}, f"the TTLs from {flags}")
        source.ctl("del", "token")


@test
def a_namespace_returns_with_the_objects_whose_leases_run() -> None:
    member, value = Member().start(), json.dumps({"metadata": {"uid": "1"}})
    for name in "kube-system", "shop":
        member.put(f"/registry/namespaces/{name}", json.dumps({"metadata": {"uid": name}}))
    running, ended = (put_leased(member, f"/registry/example.com/locks/shop/{name}", 600, value) for name in "ab")
    put_leased(member, "/registry/events/shop/e", 600, value)
    restore = "restore", "--namespace=shop", f"--rev={member.revision()}", "--yes"
    member.ctl("del", "/registry/e", "--prefix")
    member.ctl("lease", "revoke", ended)
    member.ctl(*restore)
    expect_equal({key: lease for key, lease in leases(member).items() if "/shop/" in key},
                 {"/registry/example.com/locks/shop/a": running}, "the objects")


@test
def a_loaded_key_gets_the_rest_of_its_ttl() -> None:
    source, other = Member().start(), Member().start()
    lease = put_leased(source, "a", 600)
    source.ctl("put", "b", "v", f"--lease={lease}")
    dump = source.ctl("dump")
    source.ctl("del", "a")
    source.ctl("load", stdin=dump)
    expect_equal(leases(source), {"a": lease, "b": lease}, "the leases in the same store")
    expect_equal(source.ctl("load", "--dry-run", stdin=dump), "", "the preview in the same store")

    earlier = [{**pair, "lease_expires": pair["lease_expires"] - 300} for pair in map(json.loads, dump.splitlines())]
    other.ctl("load", "--max-txn-ops=1", stdin="\n".join(map(json.dumps, earlier)))
    expect(leases(other)["a"] == leases(other)["b"] not in (None, lease), "the keys do not share a new lease")
    expect(100 < (granted_ttls(other)["a"] or 0) <= 301, granted_ttls(other))


@test
def load_judges_each_kind_of_recorded_lease() -> None:
    member, now = Member().start(), int(time.time())
    foreign = put_leased(member, "foreign", 9000)
    dump = (line("expired", "1", lease_ttl=500, lease_expires=now - 1) + line("unknown", "2", lease_expires=None) +
            line("clock is behind", "3", lease_ttl=400, lease_expires=now + 10 ** 8) +
            line("same ID", foreign, lease_ttl=300, lease_expires=now + 10 ** 4))
    wanted: dict[str, int | None] = {"foreign": 9000, "clock is behind": 400, "same ID": 300}
    for flags in ["--dry-run"], []:
        has(member.attempt("load", *flags, stdin=dump).stderr, "2 keys are left out")
    expect_equal(granted_ttls(member), wanted, "the TTLs")
    has(member.attempt("load", "--keep-leased", stdin=dump).stderr, "1 keys had a lease whose TTL is unknown")
    expect_equal(granted_ttls(member), {**wanted, "expired": 500, "unknown": None}, "the TTLs with --keep-leased")
    for value in "soon", -1, 1.5, [1]:
        has(member.attempt("load", stdin=line("bad", "1", lease_expires=value)).stderr, "whole numbers", "0 keys were written")


@test
def load_refuses_an_older_dump_with_leases_without_a_flag() -> None:
    member, file = Member().start(), Path(folder(), "old.jsonl")
    file.write_text('{"key":"plain","value":"v"}\n' + line("token", "694d7a1b2c3d4e5f"))
    has(member.attempt("load", file).stderr, "line 2", "--skip-leased", "--keep-leased", "0 keys were written")
    member.ctl("load", "--skip-leased", file)
    expect_equal(leases(member), {"plain": None}, "the keys with --skip-leased")
    member.ctl("load", "--keep-leased", file)
    expect_equal(leases(member), {"plain": None, "token": None}, "the keys with --keep-leased")


@test
def a_lease_that_ends_during_a_load_costs_only_its_keys() -> None:
    member = Member().start()
    lease = put_leased(member, "holder", 600)
    with subprocess.Popen([ORLOPCTL, f"--endpoints={member.url}", "load", "--max-txn-ops=2"], stdin=subprocess.PIPE,
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as load:
        assert load.stdin is not None
        load.stdin.write("".join(line(key, lease, lease_expires=None) for key in "abc"))
        load.stdin.flush()
        until(lambda: "a" in leases(member), "the first transaction")
        member.ctl("lease", "revoke", lease)
        has(load.communicate('{"key":"plain","value":"v"}\n')[1], "1 keys are left out")
    expect_equal((load.returncode, leases(member)), (0, {"plain": None}), "the status and the keys")


@test
def hundreds_of_keys_keep_a_lease_each() -> None:
    member, ends = Member("--unsafe-no-fsync").start(), int(time.time()) + 600
    member.ctl("load", stdin="".join(line(f"k{i}", f"{i:x}", lease_ttl=600, lease_expires=ends) for i in range(1, 701)))
    expect_equal(len(set(leases(member).values()) - {None}), 700, "the number of leases")
