"""A site, and what has happened to it since it was last whole. That decides which writes may be lost."""
import contextlib
import json
import re
import time
from dataclasses import dataclass
from datetime import datetime

from history import Client, History, Loss
from k3s_client import ask
from testlib import at_end, expect, folder
from testlib.isolated_host import IsolatedHost
from testlib.lan import Network
from testlib.programs import output_of


@dataclass
class Image:
    path: str
    host: IsolatedHost
    quorum: int  # the fewest servers that may have been one
    was_alone: bool
    ca: str


class Site:
    def __init__(self, build):
        self.network, self.history, self.build, self.began = Network(), History(), build, time.monotonic()
        self.hosts, self.clients, self.images, self.names = [], {}, [], iter(f"s{i}" for i in range(1, 100))
        self.recovery_file, self.has_witness, self.correction = f"{folder()}/recovery.txt", False, None
        self.targets = []
        output_of(self.new_host().attempt_set_up("init", "--k3s"))
        self.save_recovery_file(self.hosts[0])
        self.mark_whole()

    def note(self, text):
        with open(self.network.dir / "steps.log", "a") as log:
            print(f"{datetime.now():%T} {text}", file=log)

    def ran(self, host, done):
        words = " ".join(re.sub(r"orlop1:\S+", "TOKEN", word) for word in done.args)
        self.note(f"  {host}: {words}: {done.returncode} {done.stderr.strip()[-400:]}")
        return done.returncode == 0

    def new_host(self, name=None):
        host = IsolatedHost(self.network, name or next(self.names), build=self.build)
        self.hosts.append(host)
        self.clients[host] = Client(host, self.history)
        at_end(self.clients[host].ended.set)
        return host

    def discard(self, host):
        host.kill()
        self.clients[host].ended.set()
        self.hosts.remove(host)

    def token(self, host):
        return host.attempt("token", "create").stdout.strip()

    def save_recovery_file(self, host):
        host.attempt("recovery-file", self.recovery_file)

    # --- what is true

    def view(self, host):
        """The cluster in which its member serves, as (ID, member ID, name, address, is learner) rows; or None."""
        got = host.runs() and ask(host, "cluster/member/list", {"linearizable": True})
        return frozenset((got["header"]["cluster_id"], m["ID"], m.get("name"), m["peerURLs"][0].split("//")[1].split(":")[0],
                          m.get("isLearner", False)) for m in got["members"]) if got else None

    def is_whole(self):
        first = self.view(self.hosts[0])
        return (first is not None and {row[2:] for row in first} == {(h.name, h.address, False) for h in self.hosts}
                and all(self.view(host) == first for host in self.hosts[1:]))

    def mark_whole(self):
        self.is_healthy, self.size = True, len(self.hosts)
        self.damaged, self.restored, self.successors = set(), [], set()
        self.is_cut, self.has_clone, self.recoveries = False, False, 0

    def quorum(self):
        """While it is not whole, the cluster may have shrunk."""
        size = 1 if self.recoveries else min(self.size, len(self.hosts)) - len(self.damaged)
        return 1 if self.has_witness and size <= 2 else size // 2 + 1

    # --- what may be lost

    def damage(self, host):
        """Its data is lost, or rolled back."""
        if len(self.damaged | {host}) >= self.quorum():
            self.history.excuse(Loss.QUORUM)
        self.damaged.add(host)
        self.disturb(host)

    def disturb(self, host=None):
        """That host is away, or without one, some hosts cannot reach others."""
        self.is_healthy, self.is_cut = False, self.is_cut or host is None
        if self.successors and (self.is_cut or host in self.successors):
            self.history.excuse(Loss.UNREACHED)
        if self.has_clone:
            self.history.excuse(Loss.CLONE)

    def supersede(self, successors):
        """These hosts have a newer history than others."""
        self.is_healthy, self.successors = False, set(successors)
        if self.is_cut or not all(host.enabled for host in successors):
            self.history.excuse(Loss.UNREACHED)

    def recovered(self, host):
        if self.recoveries > 0 or self.restored:
            self.history.excuse(Loss.TWO_RECOVERIES)
        self.recoveries += 1
        self.supersede([host])

    def restored_to(self, output):
        self.history.excuse(Loss.RESTORE, until=time.monotonic(), above_revision=int(re.search(r"revision (\d+)", output)[1]))

    # --- routine commands

    @contextlib.contextmanager
    def routine(self):
        """On a healthy cluster of three or more, a quorum runs throughout. The logs say so, whatever the machine's load."""
        before = {host: host.log.stat().st_size for host in self.hosts} if self.is_healthy and len(self.hosts) >= 3 else {}
        yield
        events, away = [], set()
        for host, size in before.items():
            for line in host.log.read_bytes()[size:].split(b"\n")[:-1]:
                entry = json.loads(line)
                if entry["msg"] in ("closed etcd server", "ready to serve client requests"):
                    events.append((entry["ts"], host.name, entry["msg"].startswith("closed")))
        for _, name, stops in sorted(events):
            away = away | {name} if stops else away - {name}
            expect(2 * len(away) < len(before), f"a routine command cost the quorum: {sorted(away)} were away at once")
