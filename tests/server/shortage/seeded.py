"""One kind of system call fails for some seconds under a real embedded store, from a seeded moment on. See store.py."""
import json
import os
import random
import sys
import threading
from pathlib import Path

from faults import EMBEDDING, FAULTS, failing_calls
from testlib import LONG, ORLOPUTL, PATIENCE, Cluster, Member, add_test, at_end, expect, folder, run, spawn

# Flushes, trims of the WAL and snapshots for a member that is behind all come within seconds.
BUSY = ["--snapshot-count=40", "--snapshot-catchup-entries=10", "--memory-budget=64MiB"]
ROUNDS = 10 if LONG else 3


def endure(member, name):
    switch, preload = failing_calls(member.data_dir)
    target, directory = f"file://{folder()}", folder()
    store = spawn(sys.executable, Path(__file__).with_name("store.py"), random.getrandbits(32), name, ROUNDS, switch.path,
                  *member.arguments(), *[f"--backup-target={target}"] * (not member.initial_cluster), "--log-level=info",
                  env={**EMBEDDING, **preload}, cwd=directory)
    watchdog = threading.Timer(ROUNDS * PATIENCE, store.kill)
    watchdog.start()
    at_end(watchdog.cancel)
    log = store.communicate()[0]
    Path(directory, "log").write_text(log)
    troubles = [line for line in log.splitlines() if '"level":"info"' not in line]
    expect(store.returncode == 0, f"exit status {store.returncode}: " + "\n".join(troubles)[-2500:])
    alarms = [line for line in troubles if "corrupt" in line.lower() or "damaged" in line]
    expect(not alarms, alarms[:3])
    return target


def alone(name):
    run(ORLOPUTL, "backup", "verify", f"--target={endure(Member(*BUSY), name)}")


def one_of_three(name):
    cluster = Cluster(*BUSY)
    for server in [member.launch() for member in cluster.members[1:]]:
        server.wait_ready()
    endure(cluster[0], name)
    cluster.start()
    keys = [json.loads(member.ctl("get", "--prefix", "k/", "--keys-only", "-w", "json"))["kvs"] for member in cluster]
    expect(keys[0] == keys[1] == keys[2], "the members have different keys or revisions")


for fault in FAULTS:
    add_test(f"{fault}_alone", lambda f=fault: alone(f))
# The fixed seed takes one kind, and each other seed one of its own.
add_test("one_member_of_three", lambda: one_of_three(random.choice(list(FAULTS)) if "SEED" in os.environ or LONG else "permission"))
