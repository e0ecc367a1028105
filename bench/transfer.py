"""Operations that move a whole database, compared with etcd and with copying and hashing the same bytes."""
import hashlib
import json
import os
import sys

from report import beside_etcd, ratio, table
from servers import Server, median, say, scratch
from sizes import await_read_ahead, await_rest, both, catch_up, etcdctl, snapshot_file, timed

MOVES = RESTORE, SAVE, NEW_MEMBER = "restore until ready (s)", "`etcdctl snapshot save` (s)", "a new member catches up (s)"


def copy_and_hash(file: str) -> None:
    """The least that each of these operations has to do, on one thread."""
    digest, chunk = hashlib.sha256(), memoryview(bytearray(1 << 20))
    with open(file, "rb", buffering=0) as source, open(f"{file}.copy", "wb") as copy:
        while count := source.readinto(chunk):
            digest.update(chunk[:count])
            copy.write(chunk[:count])
        copy.flush()
        os.fsync(copy.fileno())


def baseline(file: str) -> float:
    os.sync()
    took = timed(copy_and_hash, file)
    os.unlink(f"{file}.copy")
    return took


def settle(s: Server) -> None:
    await_rest(s)
    os.sync()


def new_member(s: Server) -> float:
    with scratch() as directory:
        took = catch_up(s, directory)
    if isinstance(took, str):
        sys.exit(f"bench: {s.kind}: the new member caught up {took} s")
    learner, = (m for m in json.loads(etcdctl(s, "member", "list", "-w", "json"))["members"] if m.get("isLearner"))
    etcdctl(s, "member", "remove", f"{learner['ID']:x}")
    return took


def after_restore(s: Server, put: str, seconds: float) -> dict[str, float]:
    """The puts come last, because they make the database larger."""
    await_read_ahead(s)
    settle(s)
    with scratch() as directory:
        found = {SAVE: timed(etcdctl, s, "snapshot", "save", os.path.join(directory, "saved.db"))}
    settle(s)
    found[NEW_MEMBER] = new_member(s)
    settle(s)
    result = s.load(put, seconds)
    return found | {"random put, 100 clients (ops/s)": result["per_second"], "its CPU per op (µs)": result["cpu_us"]}


def measure(kind: str, file: str, put: str, seconds: float) -> dict[str, float]:
    with scratch() as directory:
        s = Server(kind, directory, start=False)
        os.sync()
        found = {RESTORE: timed(s.restore, file) + timed(s.start)}
        try:
            return found | after_restore(s, put, seconds)
        finally:
            s.process.kill()
            s.process.wait()


def transfer(rounds: int, seconds: float, gib: float, value_bytes: int) -> list[str]:
    keys = int(gib * (1 << 30) / value_bytes)
    put = f"put --uniform --varied --conns 10 --clients 100 --keys {keys} --value {value_bytes}"
    found: dict[str, list[dict[str, float]]] = {}
    with scratch() as directory:
        file = os.path.join(directory, "snapshot.db")
        snapshot_file(keys, value_bytes, file)
        mib = os.path.getsize(file) >> 20
        for n in range(rounds):
            found.setdefault("copy", []).append({"seconds": baseline(file)})
            for kind in both(n):
                found.setdefault(kind, []).append(measure(kind, file, put, seconds))
                say(f"  {kind}: {found[kind][-1]}")
    copy = median(found["copy"], "seconds")
    return [*beside_etcd(found), "",
            *table(["measure", "copying and hashing", "orlop / copying and hashing"],
                   ([name, copy, ratio(median(found["orlop"], name), copy)] for name in MOVES)), "",
            f"The database has {keys:,} values of {value_bytes} bytes that do not compress."
            f" The baseline reads the snapshot file of {mib:,} MiB from the page cache,"
            " computes its SHA-256, and writes and syncs a copy, on one thread."]
