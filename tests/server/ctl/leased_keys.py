"""A key that `restore` or `load` writes gets what is left of its TTL."""
import json
import subprocess
import time
from pathlib import Path

from common import has, lacks, typed
from testlib import ORLOPCTL, ORLOPUTL, Member, expect, expect_equal, folder, preloaded, run, served, test, until

PER_KEY = 0x6f7274 << 40
CLOCK_IN_1970 = """
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *t)
{
    return syscall(SYS_clock_gettime, clock == CLOCK_REALTIME ? CLOCK_BOOTTIME : clock, t);
}
"""


def put_leased(member: Member, key: str, ttl: int, value: str = "v") -> str:
    lease: str = member.ctl("lease", "grant", ttl).split()[1]
    member.ctl("put", key, value, f"--lease={lease}")
    return lease


def put_per_key(member: Member, key: str, number: int, value: str = "v") -> str:
    served(member.url, "lease/grant", {"ID": PER_KEY + number, "TTL": 600})
    member.ctl("put", key, value, f"--lease={PER_KEY + number:x}")
    return f"{PER_KEY + number:x}"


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
    has(member.attempt(*restore, "--dry-run").stderr, "Left out: 1 key whose", "--keep-leased")
    has(member.attempt(*restore).stderr, "3 of 3 keys", "Left out: 1 key whose")
    expect_equal(leases(member), {"a/detached": running, "a/plain": None, "a/running": running}, "the leases")
    has(member.attempt(*restore, "--keep-leased").stderr, "1 of 1 keys", "will not expire")
    has(member.attempt(*restore, "--keep-leased").stderr, "Nothing differs")
    has(member.attempt(*restore, "--keep-leased", "--skip-leased").stderr, "only one of")


@test
def a_key_whose_earlier_lease_has_ended_stays_as_it_is() -> None:
    member = Member().start()
    lease = put_leased(member, "a/token", 600)
    restore = "restore", "a/", "--prefix", f"--rev={member.put('a/plain', 'v')}", "--yes"
    member.put("a/token", "DAMAGED")
    member.ctl("lease", "revoke", lease)
    has(member.attempt(*restore, "--dry-run").stderr, "stays as it is, because its earlier lease", "a/token", "--keep-leased")
    for flag in "--only-missing", "--skip-leased":
        member.ctl(*restore, flag)
        expect_equal(member.contents(), {"a/plain": "v", "a/token": "DAMAGED"}, f"the keys after {flag}")
    member.ctl(*restore, "--keep-leased")
    expect_equal(member.contents(), {"a/plain": "v", "a/token": "v"}, "the keys after --keep-leased")
    member.put("a/token", "DAMAGED")
    member.put("a/plain", "DAMAGED")
    done = member.attempt(*restore)
    has(done.stderr, "1 of 1 changes", "Left out: 1 key whose lease has ended or is unknown here")
    lacks(done.stderr, "keys are as they were")
    expect_equal((done.returncode, member.contents()), (0, {"a/plain": "v", "a/token": "DAMAGED"}), "the status and the keys")


@test
def an_earlier_value_takes_the_present_lease_of_a_key_that_was_only_rewritten() -> None:
    member = Member().start()
    earlier = [put_per_key(member, key, number, "old") for number, key in enumerate(["a/rewritten", "a/recreated", "a/shared"])]
    restore = "restore", "a/", "--prefix", f"--rev={member.revision()}", "--yes"
    member.ctl("del", "a/recreated")
    present = {"a/rewritten": put_per_key(member, "a/rewritten", 10, "new"),
               "a/recreated": put_per_key(member, "a/recreated", 11, "new"), "a/shared": put_leased(member, "a/shared", 600, "new")}
    for lease in earlier:
        member.attempt("lease", "revoke", lease)  # unless the member has done so
    has(member.attempt(*restore).stderr, "here: a/recreated", "here: a/shared", "1 of 1 changes")
    expect_equal(member.contents(), {"a/rewritten": "old", "a/recreated": "new", "a/shared": "new"}, "the values")
    expect_equal(leases(member), present, "the leases")


@test
def a_loaded_key_gets_a_per_key_lease_if_it_had_one() -> None:
    member, ends = Member().start(), int(time.time()) + 600
    member.ctl("load", stdin=line("own", f"{PER_KEY:x}", lease_expires=ends) + line("shared", "1", lease_expires=ends))
    expect_equal({key: int(lease or "", 16) >> 40 == PER_KEY >> 40 for key, lease in leases(member).items()},
                 {"own": True, "shared": False}, "which leases are per-key")


@test
def a_lease_that_ends_after_the_plan_fails_a_restore_that_leaves_a_newer_value() -> None:
    member = Member().start()
    lease = put_leased(member, "token", 600)
    terminal = typed(member, "restore", "token", f"--rev={member.put('token', 'DAMAGED') - 1}")
    terminal.wait_for("[y/N]")
    member.ctl("lease", "revoke", lease)
    terminal.type("y\n")
    expect_equal(terminal.wait_exit(), 1, "the status")
    has(terminal.text(), "0 of 1 keys", "Repeat the restore")


@test
def the_help_and_the_refusals_say_what_happens_to_leases() -> None:
    has(run(ORLOPCTL, "restore", "--help"), "are left as they are")
    has(run(ORLOPCTL, "load", "--help"), "revoked after the dump")
    member = Member().start()
    lease = put_leased(member, "other", 600)
    member.ctl("put", "p/x", "v", f"--lease={lease}")
    then, dump = member.put("p/plain", "v"), member.ctl("dump", "p/")
    member.ctl("del", "p/", "--prefix")
    for words in ("user add root:r", "user grant-role root root", "user add u:u", "role add r",
                  "role grant-permission r readwrite p/ --prefix", "user grant-role u r", "auth enable"):
        member.ctl(*words.split())
    for command in ["restore", "p/", "--prefix", f"--rev={then}", "--yes"], ["load"]:
        has(member.attempt("--user=u:u", *command, stdin=dump).stderr, "permission denied", "all others on those leases",
            "--skip-leased")
        member.ctl("--user=u:u", *command, "--skip-leased", stdin=dump)
        expect_equal(member.ctl("--user=u:u", "del", "p/", "--prefix").strip(), "1", "the number of keys")


@test
def a_clock_in_1970_does_not_know_when_a_lease_ends() -> None:
    member, unset = Member().start(), preloaded(CLOCK_IN_1970)
    lease = put_leased(member, "running", 600)
    done = member.attempt("dump", env=unset)
    expect_equal(json.loads(done.stdout)["lease_expires"], None, "the end in the dump")
    has(done.stderr, "clock is not set")
    member.ctl("del", "running")
    dump = done.stdout + line("expired", "1", lease_ttl=500, lease_expires=int(time.time()) - 1)
    has(member.attempt("load", stdin=dump, env=unset).stderr, "clock is not set", "Left out: 1 key")
    expect_equal(leases(member), {"running": lease}, "the keys")


@test
def load_grants_no_lease_for_a_key_that_it_does_not_write() -> None:
    member, ends = Member().start(), int(time.time()) + 600
    member.put("a", "mine")
    member.ctl("load", "--only-missing", stdin=line("a", "1", lease_expires=ends) + line("b", "2", lease_expires=ends))
    expect_equal(member.contents(), {"a": "mine", "b": "v"}, "the keys")
    has(member.ctl("lease", "list"), "found 1 leases")


@test
def a_snapshot_a_directory_and_a_backup_know_the_granted_ttl_and_the_end() -> None:
    target, snapshot, began = f"file://{folder()}", f"{folder()}/db", int(time.time())
    source = Member(f"--backup-target={target}").start()
    lease = put_leased(source, "token", 700)
    then = source.revision()
    source.ctl("snapshot", "save", snapshot)
    until(lambda: any(Path(target.removeprefix("file://")).rglob("copy-*")), "a base backup")
    source.stop()
    other = Member().start()
    for words in ([ORLOPCTL, "dump", f"--snapshot={snapshot}"], [ORLOPCTL, "dump", f"--snapshot={source.data_dir}"],
                  [ORLOPUTL, "backup", "dump", f"--target={target}"]):
        pair = json.loads(run(*words))
        expect(pair["lease_ttl"] == 700 and began + 700 <= pair["lease_expires"] <= time.time() + 702, (words, pair))
        other.ctl("load", stdin=json.dumps(pair))
        expect(600 < (granted_ttls(other)["token"] or 0) <= 700, f"the TTL from {words}")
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
    member, value = Member().start(), json.dumps({"apiVersion": "example.com/v1", "metadata": {"uid": "1"}})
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
            line("clock is behind", "3", lease_ttl=400.0, lease_expires=now + 1e8) +
            line("same ID", foreign, lease_ttl=300, lease_expires=now + 10 ** 4))
    wanted: dict[str, int | None] = {"foreign": 9000, "clock is behind": 400, "same ID": 300}
    for flags in ["--dry-run"], []:
        has(member.attempt("load", *flags, stdin=dump).stderr, "Left out: 2 keys")
    expect_equal(granted_ttls(member), wanted, "the TTLs")
    has(member.attempt("load", "--keep-leased", stdin=dump).stderr, "1 key had a lease whose TTL is unknown")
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
        has(load.communicate('{"key":"plain","value":"v"}\n')[1], "Left out: 1 key whose")
    expect_equal((load.returncode, leases(member)), (0, {"plain": None}), "the status and the keys")


@test
def hundreds_of_keys_keep_a_lease_each() -> None:
    member, ends = Member("--unsafe-no-fsync").start(), int(time.time()) + 600
    member.ctl("load", stdin="".join(line(f"k{i}", f"{i:x}", lease_ttl=600, lease_expires=ends) for i in range(1, 701)))
    expect_equal(len(set(leases(member).values()) - {None}), 700, "the number of leases")
