"""Members that keep their ports and data directory over restarts, and clusters of them."""
import base64
import http.client
import signal
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from .gateway import b64, post, served
from .ports import free_ports
from .programs import CLIENTS, ETCDCTL, ORLOP, ORLOPCTL, attempt, output_of, spawn
from .runner import expect, folder, next_io_threads
from .server import Server
from .wait import PATIENCE, until

# Under --stress a process is paused for up to half a second. With this timeout that starts no election.
STEADY_LEADER = ("--heartbeat-interval=50", "--election-timeout=2000")
_NOT_YET = ("unhealthy cluster", "not enough started members", "in sync with leader")


class Member:
    """A member on its own, unless `initial_cluster` is set. Its attributes may be changed between starts."""

    server: Server  # the process of the last start

    def __init__(self, *flags: str, name: str = "m0", program: str = ORLOP, env: Mapping[str, str] | None = None) -> None:
        self.name, self.program, self.flags, self.env = name, program, list(flags), dict(env or {})
        self.data_dir = f"{folder()}/{name}"
        self.url, self.peer_url = (f"http://127.0.0.1:{port}" for port in free_ports(2))
        self.initial_cluster = ""
        self.listen_peer_url = ""  # if it differs from peer_url
        self.io_threads = next_io_threads()

    def identity_flags(self) -> list[str]:
        """The flags that the server and `snapshot restore` have in common."""
        return [f"--name={self.name}", f"--data-dir={self.data_dir}", f"--initial-advertise-peer-urls={self.peer_url}",
                f"--initial-cluster={self.initial_cluster or f'{self.name}={self.peer_url}'}"]

    def arguments(self) -> list[str]:
        return [*self.identity_flags(), f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}",
                f"--listen-peer-urls={self.listen_peer_url or self.peer_url}", *self.flags]

    def launch(self, *flags: str, wrap: Sequence[str] = ()) -> Server:
        """Starts the process without waiting for it. `flags` apply to this start only."""
        expect(not self.running, f"{self.name} is already running")
        arguments = [*self.arguments(), *flags]
        # A variable beside its flag is an error, and etcd and early releases know neither.
        takes_turns = self.program == ORLOP and not any(word.startswith("--io-threads") for word in arguments)
        env = {"ETCD_IO_THREADS": str(self.io_threads)} if takes_turns else {}
        self.server = Server(arguments, program=self.program, env=env | self.env, wrap=wrap)
        return self.server

    def start(self, *flags: str, wrap: Sequence[str] = ()) -> "Member":
        self.launch(*flags, wrap=wrap).wait_ready()
        return self

    def with_data(self) -> "Member":
        """Leaves it stopped, with one key. An empty member does not start while its target or witness is unreadable."""
        self.start().put("earlier", "write")
        self.stop()
        return self

    @property
    def running(self) -> bool:
        return hasattr(self, "server") and self.server.running

    def stop(self) -> None:
        self.server.stop()

    def kill(self) -> None:
        self.server.stop(signal.SIGKILL)

    def restart(self, *flags: str) -> None:
        self.stop()
        self.start(*flags)

    def attempt(self, *words: object, program: str = ORLOPCTL, **options: Any) -> subprocess.CompletedProcess[str]:
        """Runs orlopctl, or `program`, against this member. The command may fail."""
        return attempt(program, f"--endpoints={self.url}", f"--dial-timeout={PATIENCE}s", f"--command-timeout={PATIENCE}s",
                       *words, **options)

    def ctl(self, *words: object, **options: Any) -> str:
        """The output of an orlopctl command that must succeed."""
        return output_of(self.attempt(*words, **options))

    def etcdctl(self, *words: object, **options: Any) -> str:
        return self.ctl(*words, program=ETCDCTL, **options)

    def put(self, key: str | bytes, value: str | bytes, token: str = "") -> int:
        """Returns the revision of the write."""
        return int(served(self.url, "kv/put", {"key": b64(key), "value": b64(value)}, token)["header"]["revision"])

    def contents(self, token: str = "", revision: int = 0) -> dict[str, str]:
        """Every key and its value, by a linearizable read."""
        found = served(self.url, "kv/range", {"key": b64("\0"), "range_end": b64("\0"), "revision": revision}, token)
        return {_text(kv["key"]): _text(kv.get("value", "")) for kv in found.get("kvs", [])}

    def storage_format(self) -> int:
        with open(f"{self.data_dir}/member/orlop.format") as file:
            return int(file.read().split()[1])

    def revision(self, token: str = "") -> int:
        return int(served(self.url, "kv/range", {"key": b64("\0")}, token)["header"]["revision"])

    def load(self, *words: object) -> subprocess.Popen[str]:
        """Starts etcd's benchmark tool against this member."""
        return spawn(f"{CLIENTS}/benchmark", f"--endpoints={self.url}", *words)

    def status(self, token: str = "") -> dict[str, Any]:
        """The Status response, or {} when the member does not give one."""
        try:
            response = post(self.url, "maintenance/status", {}, token)
        except (OSError, http.client.HTTPException):
            return {}
        return {} if "code" in response else response

    def term(self) -> int:
        return int(self.status()["raftTerm"])

    def id(self, token: str = "") -> int:
        return int(until(lambda: self.status(token), f"the status of {self.name}")["header"]["member_id"])


def _text(encoded: str) -> str:
    return base64.b64decode(encoded).decode(errors="surrogateescape")


class Cluster:
    """Members m0, m1, ... with the same flags. `programs` has the server of each member, orlop by default."""

    def __init__(self, *flags: str, size: int = 3, programs: Sequence[str] = ()) -> None:
        self.flags = [*STEADY_LEADER, *flags]
        self.token = ""  # root's, once authentication is on
        self.members = [Member(*self.flags, name=f"m{i}", program=p) for i, p in enumerate(programs or [ORLOP] * size)]
        for member in self.members:
            member.initial_cluster = self.initial_cluster()

    def __getitem__(self, index: int) -> Member:
        return self.members[index]

    def __iter__(self) -> Iterator[Member]:
        return iter(self.members)

    def initial_cluster(self) -> str:
        return ",".join(f"{m.name}={m.peer_url}" for m in self.members)

    def endpoints(self) -> str:
        return ",".join(m.url for m in self.members)

    def running(self) -> list[Member]:
        return [m for m in self.members if m.running]

    def start(self) -> "Cluster":
        """Starts every member that is not running, and waits for a leader."""
        for server in [m.launch() for m in self.members if not m.running]:
            server.wait_ready()
        self.leader()
        return self

    def stop(self) -> None:
        servers = [m.server for m in self.running()]
        for server in servers:
            server.process.terminate()
        for server in servers:
            server.wait_exit()

    def with_data(self, *flags: str) -> "Cluster":
        """As for a member. `flags` are added afterwards."""
        for member in self.start():
            member.put("earlier", "write")
        self.stop()
        for member in self:
            member.flags += flags
        return self

    def fail_except(self, survivor: Member) -> None:
        """Ends all members. Only a clean stop puts every write into the survivor's WAL: a member may acknowledge a write
        that just the others have synced."""
        survivor.stop()
        for member in self.running():
            member.kill()

    def _agreed_leader(self) -> Member | None:
        statuses = [(m, m.status(self.token)) for m in self.running()]
        leaders = {status.get("leader") for _, status in statuses}
        if len(leaders) != 1 or None in leaders:
            return None
        return next((m for m, status in statuses if status["header"]["member_id"] in leaders), None)

    def leader(self) -> Member:
        """Waits until all running members name the same running member as their leader."""
        return until(self._agreed_leader, "a leader that all running members know")

    def followers(self) -> list[Member]:
        leader = self.leader()
        return [m for m in self.running() if m is not leader]

    def add(self, name: str, program: str = ORLOP, learner: bool = False) -> Member:
        """Announces a new member, which the caller starts. Members refuse this until they have been connected for a while."""
        member = Member(*self.flags, "--initial-cluster-state=existing", name=name, program=program)
        self._reconfigure("add", {"peerURLs": [member.peer_url], "isLearner": learner})
        self.members.append(member)
        member.initial_cluster = self.initial_cluster()
        return member

    def promote(self, learner: Member) -> None:
        self._reconfigure("promote", {"ID": learner.id(self.token)})

    def remove(self, member: Member) -> None:
        """The member, if it runs, stops by itself."""
        listed = served(self.leader().url, "cluster/member/list", {"linearizable": True}, self.token)["members"]
        if member.running:
            self.transfer_leadership(next(m for m in [self.leader(), *self.running()] if m is not member))
        self._reconfigure("remove", {"ID": next(m["ID"] for m in listed if member.peer_url in m["peerURLs"])})
        self.members.remove(member)

    def _reconfigure(self, route: str, body: dict[str, Any]) -> None:
        """Waits while the leader says that the cluster is not ready for the change; any other error fails the test."""
        def accepted() -> bool:
            response = post(self.leader().url, f"cluster/member/{route}", body, self.token)
            expect("code" not in response or any(words in response["message"] for words in _NOT_YET), f"member {route}: {response}")
            return "code" not in response
        until(accepted, f"the cluster to accept member {route}")

    def transfer_leadership(self, to: Member) -> None:
        leader = self.leader()
        if leader is not to:
            served(leader.url, "maintenance/transfer-leadership", {"targetID": to.id(self.token)}, self.token)
            until(lambda: self._agreed_leader() is to, f"{to.name} to lead")
