"""`orloputl backup restore` ends a lease only on the evidence of a later state, which it reads without its keys."""
import json
import os
import time
from pathlib import Path

from backups import copies
from direct_restore import restore
from restored_access import ROOT, command, run_all, started, users
from testlib import (ORLOPCTL, ORLOPUTL, Clock, Cluster, Member, attempt, expect, expect_equal, folder, run, served, test, until,
                     wait_backed_up)

PER_KEY = 0x6f7274 << 40


def put_leased(member: Member, key: str, lease: int, ttl: int = 3600) -> None:
    served(member.url, "lease/grant", {"ID": lease, "TTL": ttl})
    member.ctl("put", key, "v", f"--lease={lease:x}")


def restored_keys(target: str, revision: int, *flags: str) -> list[str]:
    restore(target, member := Member(), f"--revision={revision}")
    return member.start().ctl(*flags, "get", "", "--prefix", "--keys-only").split()


@test
def only_a_history_that_descends_from_the_point_ends_its_leases() -> None:
    first = started(target := f"file://{folder()}")
    early = first.put("k", "early")
    for lease, key in enumerate(["ended-first", "ended-third", "runs"], 1):
        put_leased(first, key, lease)
    late = first.put("k", "late")
    first.ctl("lease", "revoke", "1")
    first.stop()

    restore(target, second := Member(), f"--revision={early}")
    started(target, second).ctl("user", "add", "later:secret")
    second.stop()
    restore(target, third := Member(), f"--revision={late}")
    expect_equal(sorted(started(target, third).contents()), ["ended-third", "k", "runs"], "the keys after an earlier point")
    expect_equal(users(third), ["later"], "the users")
    third.ctl("lease", "revoke", "2")
    third.stop()
    expect_equal(restored_keys(target, late), ["k", "runs"], "the keys after a descendant has revoked a lease")


@test
def a_revocation_that_was_denied_ends_no_lease() -> None:
    old = started(target := f"file://{folder()}")
    put_leased(old, "own/k", 1)
    put_leased(old, "other/k", 2)
    then = old.revision()
    run_all(old, "user add root:secret", "user grant-role root root", "user add u:u", "role add r",
            "role grant-permission r readwrite own/ --prefix", "user grant-role u r", "auth enable", "--user=u:u lease revoke 1")
    expect("permission denied" in old.attempt("--user=u:u", "lease", "revoke", "2").stderr, "the revocation was not denied")
    old.stop()
    expect_equal(restored_keys(target, then, ROOT), ["other/k"], "the keys")


@test
def a_later_base_backup_gives_its_users_and_leases_without_its_keys() -> None:
    place = Path(folder())
    old = Member("--backup-copy-interval=1s")
    started(target := f"file://{place}", old)
    put_leased(old, "runs", 1)
    put_leased(old, "ended", 2)
    wait_backed_up(target, then := old.revision())
    old.stop()
    earlier = set(place.glob("*/*/log-*"))
    old.start(f"--backup-target={target}")
    run_all(old, "lease revoke 2", "user add later:secret")
    old.put("flood", os.urandom(500_000))
    before = copies(old)
    until(lambda: copies(old) > before + 1, "a base backup with those writes")
    old.stop()

    large = [file for file in [*place.glob("*/files/*"), *set(place.glob("*/*/log-*")) - earlier] if file.stat().st_size > 400_000]
    expect(len(large) > 1, "the flood is in no file")
    for file in large:
        file.write_bytes(bytes(file.stat().st_size))
    member = Member()
    done = attempt(*command(target, f"--revision={then}", *member.identity_flags()))
    expect_equal((done.returncode, done.stderr), (0, ""), "the status and the warnings")
    expect_equal(os.listdir(f"{member.data_dir}/member").count("newest"), 0, "the scratch directories")
    expect_equal((list(member.start().contents()), users(member)), (["runs"], ["later"]), "the keys and the users")


@test
def a_per_key_lease_returns_until_its_date_and_equally_on_every_member() -> None:
    old, cluster = started(target := f"file://{folder()}"), Cluster()
    for number, (key, ttl) in enumerate([("deleted", 3600), ("rewritten", 3600), ("expired", 3)]):
        put_leased(old, key, PER_KEY + number, ttl)
    then, granted_at = old.revision(), time.time()
    old.ctl("del", "deleted")
    old.put("rewritten", "damaged")
    for number in 0, 1:
        old.attempt("lease", "revoke", f"{PER_KEY + number:x}")  # unless the member has done so
    until(lambda: "expired" not in old.contents() and time.time() > granted_at + 4, "the short TTL to end")
    old.put("k", "later")
    old.stop()

    late = Clock()
    late.set_offset(7200)
    for member, env in zip(cluster, [{}, {}, late.env], strict=True):
        run(*command(target, f"--revision={then}", *member.identity_flags()), env=env)
    dumps = [run(ORLOPCTL, "dump", f"--snapshot={member.data_dir}") for member in cluster]
    expect_equal(len(set(dumps)), 1, "the number of different results")
    ends = {pair["key"]: pair["lease_expires"] for pair in map(json.loads, dumps[0].splitlines())}
    expect(list(ends) == ["deleted", "rewritten"] and all(0 < granted_at + 3602 - end < 60 for end in ends.values()), ends)
    in_backup = run(ORLOPUTL, "backup", "dump", "deleted", f"--target={target}", f"--revision={then}")
    expect_equal(json.loads(in_backup)["lease_expires"], ends["deleted"], "the end in a dump of the backup")

    old.start().ctl("compaction", old.revision())
    old.ctl("restore", "deleted", f"--rev={then}", f"--backup-target={target}", "--yes")
    undone = json.loads(old.ctl("dump", "deleted"))
    expect(undone["lease_ttl"] < 3600 and undone["lease_expires"] >= ends["deleted"] - 1, undone)
