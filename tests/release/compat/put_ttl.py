"""The last release replays the entries of a put with a TTL, and serves such a put in a shared store."""
import sys
from pathlib import Path

from lease_checkpoints import ENV
from testlib import RELEASES, Member, expect_equal, finish, folder, released, run, served, spawn, test

WRITER = """
import contextlib, os, sys, orlop
server = orlop.Server(sys.argv[1], shared=True)
store = server.client(timeout=120)
for i in range(100):
    store.put("k", str(i), ttl=600)
taken = store.grant(5000, store.pair("k").lease + 1)
store.put("k", "last", ttl=700)
with contextlib.suppress(orlop.Error):
    store.put("k", "its grant has failed", ttl=1 << 62)
print(store.pair("k").lease, store.revision(), flush=True)
os._exit(0)
"""
OWNER = """
import sys, orlop
with orlop.Server(sys.argv[1], shared=True) as server:
    print(server.client(timeout=120).revision(), flush=True)
    sys.stdin.read()
"""


def expect_the_last_put(old: Member, lease: str, revision: str) -> None:
    expect_equal((old.start().contents(), old.revision()), ({"k": "last"}, int(revision)), "the keys and the revision")
    left = served(old.url, "lease/timetolive", {"ID": lease, "keys": True})
    expect_equal((left["grantedTTL"], len(left["keys"])), ("700", 1), "the TTL and the keys of the lease")


@test
def the_last_release_replays_puts_with_a_ttl() -> None:
    old = Member(program=f"{released(RELEASES[-1])}/orlop")
    expect_the_last_put(old, *run(sys.executable, "-c", WRITER, old.data_dir, env=ENV).split())


@test
def the_last_release_serves_puts_with_a_ttl_in_a_shared_store() -> None:
    build = released(RELEASES[-1])
    old = Member(program=f"{build}/orlop")
    env = {**ENV, "LD_LIBRARY_PATH": f"{build}/client", "PYTHONPATH": f"{Path(build).parent}/client/python"}
    owner = spawn(sys.executable, "-c", OWNER, old.data_dir, env=env, cwd=folder())
    assert owner.stdout is not None
    owner.stdout.readline()
    result = run(sys.executable, "-c", WRITER, old.data_dir, env=ENV).split()
    finish(owner)
    expect_the_last_put(old, *result)
