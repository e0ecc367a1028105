"""orlopctl restore, and the leased keys of restore and load."""
from common import has
from testlib import Member, expect_equal, folder, test


@test
def restore_takes_away_a_lease_that_was_attached_later():
    member = Member().start()
    then = member.put("k", "permanent")
    lease = member.ctl("lease", "grant", 600).split()[1]
    member.ctl("put", "k", "--ignore-value", f"--lease={lease}")
    member.ctl("restore", "k", f"--rev={then}", "--yes")
    member.ctl("lease", "revoke", lease)
    expect_equal(member.contents(), {"k": "permanent"}, "the keys")


@test
def restore_and_load_can_leave_leased_keys_out():
    member, dump = Member().start(), f"{folder()}/dump.jsonl"
    old, new = (member.ctl("lease", "grant", 600).split()[1] for _ in range(2))
    member.ctl("put", "a/old-lock", "v", f"--lease={old}")
    then = member.put("a/plain", "v")
    member.ctl("dump", "a/", dump)
    member.ctl("lease", "revoke", old)
    member.ctl("put", "a/new-lock", "v", f"--lease={new}")
    for words in ("restore", "a/", "--prefix", f"--rev={then}", "--yes"), ("load", dump):
        member.ctl("del", "a/plain")
        has(member.attempt(*words, "--skip-leased").stderr, "with a lease", "left out")
        expect_equal(member.contents(), {"a/new-lock": "v", "a/plain": "v"}, f"the keys after {words[0]}")


@test
def restore_fails_for_keys_that_exist_neither_then_nor_now():
    member = Member().start()
    then = f"--rev={member.put('app/a', 'v')}"
    for words in ["app/b"], ["app/"], ["apq/", "--prefix"], ["b", "c"], ["b", "--from-key"], ["app/b", "--dry-run"]:
        done = member.attempt("restore", *words, then, "--yes")
        expect_equal(done.returncode, 1, f"the status of {done}")
        has(done.stderr, "there is no key", "orlopctl ls")
    for words in ["app/a"], ["app/", "--prefix"], ["app/a", "--only-missing"]:
        member.ctl("restore", *words, then, "--yes")
