"""What writers notice of upkeep and of an earlier burst."""
import argparse
import base64
import contextlib
import json
import os
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from typing import Any

from lib.latency import repeated
from lib.report import beside_etcd
from lib.servers import Run, scratch
from sizing.scale import COLUMNS, REVISION, Scale, TlsMember

EVENTS, EVENT_BYTES, PUTS_PER_TXN = 10000, 700, 100
AFTERMATH_S = 5


@contextlib.contextmanager
def filled(o: argparse.Namespace, **options: object) -> Iterator[Scale]:
    """A member with the objects of 2,000 nodes. More can overload etcd on two cores, even without upkeep."""
    with scratch() as directory, contextlib.ExitStack() as stack:
        s = Scale(argparse.Namespace(**vars(o) | {"scale": 0.02, "members": 1} | options), directory, stack)
        s.fill()
        # An API server has such watches. On any prefix, one makes a delete read the previous values.
        watch = stack.enter_context(subprocess.Popen(s.members[0].etcdctl("watch", "--prev-kv", "--prefix", "/registry/quiet/")))
        stack.callback(watch.kill)
        yield s


def post(m: TlsMember, path: str, request: object) -> None:
    urllib.request.urlopen(f"{m.url}/v3/{path}", json.dumps(request).encode(), context=m.tls).close()


def put_events(m: TlsMember, prefix: str, lease: int) -> None:
    for first in range(0, EVENTS, PUTS_PER_TXN):
        pairs = [(f"{prefix}namespace-{i % 100}/event-{i}".encode(), os.urandom(EVENT_BYTES)) for i in range(first, first + PUTS_PER_TXN)]
        post(m, "kv/txn", {"success": [{"request_put": {"key": base64.b64encode(key).decode(), "value": base64.b64encode(value).decode(),
                                                        "lease": lease}} for key, value in pairs]})


def during(s: Scale, name: str, *arguments: str) -> dict[str, float]:
    """The phase goes on for a while after etcdctl has ended."""
    s.begin_phase()
    with subprocess.Popen(s.members[0].etcdctl(*arguments), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as command:
        s.until(name, lambda: command.poll() is not None)
        if command.returncode != 0:
            raise RuntimeError(f"{name}: {command.communicate()[1]}")
    s.go_on(name, AFTERMATH_S)
    f = s.end_phase(name)
    return {f"{name}: p99 (ms)": f["write_p99_ms"], f"{name}: slowest write (ms)": f["write_max_ms"]}


def upkeep_round(o: argparse.Namespace, kind: str) -> dict[str, float]:
    """The snapshot goes to memory: etcdctl's sync of it would block the server's disk."""
    with filled(o, server=kind, rate=None, random_values=True) as s, tempfile.TemporaryDirectory(dir="/dev/shm") as memory:
        m = s.members[0]
        post(m, "lease/grant", {"ID": 1, "TTL": 3600})
        put_events(m, "/registry/events/", 1)
        put_events(m, "/registry/obsolete/", 0)
        revision = int(m.metric(REVISION))
        s.begin_load()
        s.go_on("warming up", AFTERMATH_S)
        found = (during(s, "compaction of 300 MB", "compact", "--physical", str(revision)) | during(s, "HashKV", "endpoint", "hashkv")
                 | during(s, "end of a lease with 10,000 events", "lease", "revoke", "1")
                 | during(s, "delete of 10,000 keys", "del", "--prefix", "/registry/obsolete/")
                 | during(s, "snapshot save", "snapshot", "save", f"{memory}/saved.db"))
        return found | {"peak memory (MiB)": max(float(row[1 + COLUMNS.index("peak RSS (MiB)")]) for row in s.rows)}


def upkeep(o: argparse.Namespace) -> list[str]:
    return beside_etcd("during upkeep", lambda kind: upkeep_round(o, kind), o.rounds)


def after_burst(kind: str) -> dict[str, Any]:
    with Run(kind) as server:
        server.load("fill --conns 4 --clients 64 --keys 20000 --value 4096 --varied", 60)
        return dict(server.load("put --conns 1 --clients 1 --rate 50", 2))


def burst_round(kind: str) -> dict[str, float]:
    quiet = repeated(lambda: after_burst(kind))
    return {"p50 (ms)": quiet["p50_ms"], "p99 (ms)": quiet["p99_ms"]}


def burst(rounds: int) -> list[str]:
    return beside_etcd("a quiet client just after a burst of 80 MB", burst_round, rounds)
