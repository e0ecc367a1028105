"""Members of etcd whose data differs from ours are found, by each of the flags that ask for it."""
import contextlib
import json
import os
import time
from collections.abc import Iterator, Sequence

from effects import shows
from harness import ETCD, PATIENCE, SLOW, Server, ctl, expect, folder, free_ports, post, served, test

OLD, NEW = b"A" * 16, b"A" * 15 + b"B"
NAMES = ("ours", "theirs", "third")


def until(true):
    end = time.monotonic() + PATIENCE * SLOW
    while not true():
        expect(time.monotonic() < end, f"not within {PATIENCE * SLOW} s")
        time.sleep(0.1)


class Cluster:
    """One of ours, which leads, and two etcds."""

    def __init__(self):
        self.dir, ports = folder(), free_ports(6)
        self.clients = [f"http://127.0.0.1:{p}" for p in ports[:3]]
        self.peers = [f"http://127.0.0.1:{p}" for p in ports[3:]]
        self.servers = [None] * 3

    def start(self, i, *more):
        arguments = [f"--name={NAMES[i]}", f"--data-dir={self.dir}/{NAMES[i]}", f"--listen-client-urls={self.clients[i]}",
                     f"--advertise-client-urls={self.clients[i]}", f"--listen-peer-urls={self.peers[i]}", f"--initial-advertise-peer-urls={self.peers[i]}",
                     "--initial-cluster=" + ",".join(f"{n}={p}" for n, p in zip(NAMES, self.peers)), *more]
        self.servers[i] = Server(arguments, program=ETCD if i > 0 else None)
        return self.servers[i]

    def status(self, i):
        return json.loads(ctl(self.clients[i], "endpoint", "status", "-w", "json"))[0]["Status"]

    def lead(self):
        """Ours does."""
        def moved():
            status = self.status(0)
            own, leader = status["header"]["member_id"], status["leader"]
            if own == leader:
                return True
            for i in 1, 2:
                if self.status(i)["header"]["member_id"] == leader:
                    ctl(self.clients[i], "move-leader", f"{own:x}")
            return False
        until(moved)

    def restart_ours(self, *more):
        self.servers[0].stop()
        self.servers[0].close()
        server = self.start(0, *more)
        return server

    def close(self):
        for server in self.servers:
            if server is not None:
                server.close()


@contextlib.contextmanager
def led_by_ours(ours: Sequence[str] = (), every: Sequence[str] = ()) -> Iterator[Cluster]:
    """With these flags for our member, and those for all three."""
    with contextlib.closing(Cluster()) as c:
        for i, more in enumerate((ours, (), ())):
            c.start(i, *every, *more)
        expect(all(s.wait_ready() for s in c.servers), "the cluster does not start")
        c.lead()
        yield c


def change_a_value(path):
    """etcd's files have no checksums over keys and values."""
    with open(path, "rb") as f:
        data = f.read()
    expect(OLD in data, "the value is not in the file")
    with open(path, "wb") as f:
        f.write(data.replace(OLD, NEW))


@shows("corrupt-check-time", "compact-hash-check-time")
def members_with_other_data_are_found():
    with led_by_ours(["--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=500ms"]) as c:
        for key in "abc":
            ctl(c.clients[0], "put", key, OLD.decode())
        victim = f"memberID:{c.status(2)['header']['member_id']}"
        c.servers[2].stop()
        c.servers[2].close()
        change_a_value(os.path.join(c.dir, NAMES[2], "member", "snap", "db"))
        expect(c.start(2).wait_ready(), "the changed member does not start")
        ctl(c.clients[0], "compaction", "3")
        until(lambda: victim in ctl(c.clients[0], "alarm", "list"))
        expect("Detected compaction hash mismatch" in c.servers[0].messages(), "found otherwise")

        ctl(c.clients[0], "alarm", "disarm")
        expect(c.restart_ours("--corrupt-check-time=500ms").wait_ready(), "ours does not come back")
        c.lead()
        until(lambda: victim in ctl(c.clients[0], "alarm", "list"))
        expect("same compact revision then hashes must match" in c.servers[0].messages(), "found otherwise")

        ours = c.restart_ours("--feature-gates=InitialCorruptCheck=true")
        expect(not ours.wait_ready(), "serves beside members with other data")
        expect(ours.process.returncode == 1 and "found data inconsistency with peers" in ours.text(), f"its last words: {ours.text()[-500:]}")


@test
def a_compaction_is_compared_again_while_a_member_is_missing() -> None:
    with led_by_ours(["--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=100ms"], every=["--election-timeout=4000"]) as c:
        ctl(c.clients[0], "put", "k", "v")
        c.servers[2].process.kill()
        ctl(c.clients[0], "compaction", "2")
        until(lambda: c.servers[0].messages().count("finished compaction hash check") == 3)


@test
def tokens_are_good_at_members_of_both_kinds_and_for_a_promotion() -> None:
    with led_by_ours(every=["--election-timeout=4000", "--bcrypt-cost=4"]) as c:
        voter = c.status(1)["header"]["member_id"]
        for command in f"move-leader {voter:x}", "user add root:root", "user grant-role root root", "auth enable":
            ctl(c.clients[0], *command.split())
        token = served(c.clients[0], "auth/authenticate", {"name": "root", "password": "root"})["token"]
        until(lambda: "code" not in post(c.clients[1], "kv/range", {"key": "aw=="}, token))  # once it has applied the log-in
        served(c.clients[0], "kv/range", {"key": "aw=="}, served(c.clients[1], "auth/authenticate", {"name": "root", "password": "root"})["token"])
        answer = post(c.clients[0], "cluster/member/promote", {"ID": str(voter)}, token)
        expect("can only promote a learner member" in answer["message"], answer)  # so it has looked at the member
