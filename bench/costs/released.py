"""Finds regressions against the last release by counting instructions, which depend little on the machine's load.

The server runs under valgrind's callgrind. The counts cover all its threads and libraries, but not the kernel.
"""
import contextlib
import os
import random
import re
import subprocess
from collections.abc import Iterator
from dataclasses import replace

from lib.report import table
from lib.servers import PROGRAMS, build_facts, say, scratch
from search.pair import REST_S, Side, job_of
from search.scenarios import Effect, Work, conditional, fixed, update
from search.stores import ALL, OBJECTS, Store, one, quiet_prefix, under
from testlib import RELEASES, released

LAST_RELEASE = "the last release"
TOLERANCE = 0.05
STORES = (Store(2000, 256, updates=2000, shuffled=True, leases=10), Store(600, 4096, updates=600, shuffled=True, leases=10))


def workloads(s: Store) -> list[tuple[Work, int]]:
    """Each with its rounds. There is one client and one lagging watcher, since shared work would differ from run to run."""
    puts, watches = update(s, {}), [[under(OBJECTS) | {"prev_kv": True}] * 10]
    quiet = [[under(quiet_prefix(0)) | {"prev_kv": True, "start_revision": s.revision - 1000}]]
    put = Work("put", lambda r: [("KV.Put", puts(r, 1)[0])], effect=Effect.WRITES)
    return [(Work("get", lambda r: [("KV.Range", one(s.key(r.randrange(s.keys))))]), 300),
            (fixed("list in pages of 50", "pages", under(ALL) | {"limit": 50}), 1),
            (fixed("list at an old revision", "pages", under(ALL) | {"limit": 50, "revision": s.old_revision(0.75)}), 1),
            (fixed("count", "KV.Range", under(ALL) | {"count_only": True}), 20),
            (fixed("limit=10", "KV.Range", under(ALL) | {"limit": 10}), 20),
            (Work("watch all history", streams=[[under(ALL) | {"start_revision": 1}]]), 1),
            (Work("resume a quiet watch", streams=quiet), 1),
            (fixed("lease keep-alive", "Lease.LeaseKeepAlive", {"ID": 1}), 300),
            (fixed("HashKV", "Maintenance.HashKV", {}), 1),
            (put, 300), (replace(put, text="put under 10 watches", streams=watches), 300),
            (Work("conditional put", lambda r: [conditional(puts(r, 1), {"target": "MOD", "result": "GREATER", "mod_revision": 0})],
                  effect=Effect.WRITES), 300),
            (fixed("physical compaction", "KV.Compact", {"revision": s.revision, "physical": True}, effect=Effect.COMPACTS), 1)]


@contextlib.contextmanager
def under_callgrind(kind: str, store: Store, directory: str) -> Iterator[Side]:
    """The store is written at full speed, before valgrind starts."""
    side = Side(kind, os.path.join(directory, kind), [])
    try:
        side.fill(store)
        side.stop()
        side.server.prefix = ["valgrind", "--tool=callgrind", "--dump-line=no", f"--callgrind-out-file={directory}/counts"]
        side.start()
        side.await_rest(REST_S[Effect.COMPACTS])
        yield side
    finally:
        side.stop()


def instructions(kind: str, store: Store) -> dict[str, float]:
    """For one round of each workload."""
    found = {}
    with scratch() as directory, under_callgrind(kind, store, directory) as side:
        vgdb = ["vgdb", f"--pid={side.server.pid}"]
        for dump, (work, rounds) in enumerate(workloads(store), 1):
            subprocess.run([*vgdb, "zero"], check=True, capture_output=True)
            side.driver.require(job_of(work, rounds, random.Random(work.text)))
            side.await_rest(REST_S[work.effect])
            subprocess.run([*vgdb, "dump"], check=True, capture_output=True)
            with open(f"{directory}/counts.{dump}", errors="replace") as f:
                found[f"{work.text}, {store.value_bytes:,} bytes"] = int(re.findall(r"^totals: (\d+)", f.read(), re.M)[0]) / rounds
    say(f"  {kind}: {store}")
    return found


def release_program() -> str:
    """It has the same RocksDB as this build, because a slower one would hide a regression."""
    return released(RELEASES[-1], ",".join(build_facts("buildoptions")["pkg_config_path"]["value"])) + "/orlop"


def beside_release(other: str | None) -> list[str]:
    """`other` is an orlop program to take the release's place."""
    PROGRAMS["other"] = other or release_program()
    rows: list[list[float | str]] = []
    for store in STORES:
        old, new = instructions("other", store), instructions("orlop", store)
        for name in old:
            change = new[name] / old[name] - 1
            rows.append([name, old[name], new[name], f"{100 * change:+.1f}", "yes" if change > TOLERANCE else ""])
    return table(["instructions per request", "other" if other else LAST_RELEASE, "this build", "change (%)",
                  f"worse by {TOLERANCE:.0%}"], rows)
