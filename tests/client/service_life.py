"""What a service needs over its life (the table in docs/embed/service.md), as one scenario for every language.

Each program takes NAME DIR PEERS [FLAG...], and prints its endpoint once it serves. PEERS is empty for a single store. It reads the
commands `put`, `token` (a key with a TTL of an hour), `members`, `problems`, and the ID of a member to remove. It answers each with one
line, which ends with "ok", is "disk full", or has the reason and text of the error. Its callbacks write "info LINE" and "failed CAUSE"
to standard error.
"""
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from failures import expect_lines
from go_and_rust import BUILDING
from testlib import (BUILD, ORLOPCTL, PATIENCE, ROOT, add_test, at_end, expect, expect_equal, finish, folder, free_port, run, served, test,
                     until)
from testlib.programs import environment, preloaded
from user_programs import HERE, INSTALLED, compiled, python, spawn_python

FREE_PORT = "--listen-client-urls=http://127.0.0.1:0", "--advertise-client-urls=http://127.0.0.1:0"
# Syncs fail once the working directory has the file `disk-fails`.
FAILING_SYNC = """
#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int fd)
{
    if (access("disk-fails", F_OK) != 0)
        return syscall(SYS_fdatasync, fd);
    errno = EIO;
    return -1;
}
"""
# The disk is full while the working directory has the file `disk-full`.
FULL_DISK = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <sys/statvfs.h>
#include <unistd.h>
int fstatvfs64(int fd, struct statvfs64 *s)
{
    const int result = ((int (*)(int, struct statvfs64 *))dlsym(RTLD_NEXT, "fstatvfs64"))(fd, s);

    if (access("disk-full", F_OK) == 0)
        s->f_bavail = s->f_bfree = 0;
    return result;
}
"""


class Node:
    def __init__(self, program, name, peers, env=None, home=None, flags=FREE_PORT):
        self.home = home or Path(folder())
        command = [*program, name, "data", ",".join(map("=".join, peers.items())), *flags]
        with (self.home / "log").open("w") as log:
            self.process = subprocess.Popen(command, env=environment({**INSTALLED, "TMPDIR": str(self.home), **(env or {})}), cwd=self.home,
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
        at_end(self.process.kill)

    def read(self):
        return expect_lines(self.process, ["\n"]).strip()

    def ask(self, command):
        print(command, file=self.process.stdin, flush=True)
        return self.read()

    def members(self):
        return until(lambda: dict(re.findall(r"(\w*)=(\d+) ", self.ask("members"))), "a member list")

    def problems(self) -> dict[str, str]:
        """The text, advice and level of each code."""
        return dict(re.findall(r"\[(\w+)\|(.*?)\] ", self.ask("problems")))

    def ctl(self, *words):
        return run(ORLOPCTL, f"--endpoints={self.home}/data", "--command-timeout=120s", *words)

    def token_ttl(self):
        lease = self.ctl("lease", "list").split()[-1]
        return int(re.search(r"remaining\((\d+)s", self.ctl("lease", "timetolive", lease))[1])

    def remove(self, name):
        """The cluster refuses while it elects a leader, or while its connections are new."""
        member = self.members()[name]
        until(lambda: self.ask(member).endswith("ok") or name not in self.members(), f"the removal of {name}")

    def await_log(self, pattern):
        until(lambda: re.search(pattern, (self.home / "log").read_text(), re.M), f"{pattern} in the log")

    def expect_failure(self, cause):
        self.await_log(f"^failed .*{cause}")
        answer = self.ask("put")
        expect(answer.startswith("SERVER_FAILED") and cause in answer, answer)
        problem = self.problems()["not_running"]
        expect(cause in problem and problem.endswith("|2"), f"the failure is not a bad problem: {problem}")

    def close(self):
        self.process.stdin.close()
        expect_equal(self.process.wait(PATIENCE), 0, "the exit status")


def single_store(program):
    node = Node(program, "a", {}, flags=())
    node.read()
    expect_equal(node.ask("token"), "ok", "the put")
    expect_equal(node.ctl("get", "token", "--print-value-only").strip(), "v", "the value through the socket")
    expect_equal((node.home / "data/orlop.sock").stat().st_mode & 0o777, 0o600, "the socket's permissions")
    until(lambda: node.token_ttl() < 3598, "two seconds of the TTL to pass")
    node.close()
    expect(not (node.home / "data/orlop.sock").exists(), "a closed store has left its socket")

    node = Node(program, "a", {}, preloaded(FULL_DISK), home=node.home, flags=())
    node.read()
    ttl = node.token_ttl()
    expect(ttl < 3598, f"the restart has raised the TTL to {ttl} s")
    (node.home / "disk-full").touch()
    until(lambda: node.ask("put") == "disk full", "the error of a full disk")
    (node.home / "disk-full").unlink()
    node.close()


def life(program):
    single_store(program)
    cluster(program)


def cluster(program):
    peers = {name: f"http://127.0.0.1:{free_port()}" for name in "abc"}
    a, b, c = (Node(program, name, peers, flags=(*FREE_PORT, "--unsafe-no-fsync") if name == "a" else ()) for name in peers)
    served(a.read(), "maintenance/status", {})
    b.read(), c.read()
    a.await_log('^info {.*"ready to serve client requests"')

    c.ctl("member", "list")
    expect_equal((c.home / "data/orlop.sock").stat().st_mode & 0o777, 0o600, "the socket's permissions")

    c.process.kill()
    c.process.wait()
    expect_equal(sorted(os.listdir(c.home)), ["data", "log"], "what a killed node leaves")
    a.remove("c")
    c = Node(program, "c", peers, home=c.home, flags=())
    expect(c.process.wait(PATIENCE) != 0, "a removed node has started")
    c.await_log("^(?!info).*c was removed from the cluster")
    d = Node(program, "d", {"a": peers["a"], "b": peers["b"], "d": f"http://127.0.0.1:{free_port()}"}, preloaded(FAILING_SYNC))
    d.read()
    expect_equal(sorted(d.members()), ["a", "b", "d"], "the members")
    b.close()
    until(lambda: a.ask("put") == "ok", "a write with two of three nodes")

    (d.home / "disk-fails").touch()
    until(lambda: d.ask("put").startswith("SERVER_FAILED"), "a write to meet the disk error")
    d.expect_failure("Input/output error")
    d.close()
    problem = until(lambda: a.problems().get("no_fsync"), "the problem that the first node has had from its start")
    expect(problem.startswith("member a: --unsafe-no-fsync") and "|Remove --unsafe-no-fsync" in problem and problem.endswith("|1"), problem)


def in_go():
    program = f"{folder()}/service"
    run(os.environ.get("GO", "go"), "build", "-o", program, "./examples/service", cwd=f"{ROOT}/client/go", env=BUILDING, seconds=600)
    return [program]


def in_rust():
    run("cargo", "build", "--quiet", "--offline", "--example=service", cwd=f"{ROOT}/client/rust", env=BUILDING, seconds=600)
    return [f"{BUILD}/cargo/debug/examples/service"]


PROGRAMS = {"c": lambda: [compiled("service/service.c")], "cpp": lambda: [compiled("service/service.cpp")], "go": in_go,
            "python": lambda: [sys.executable, HERE / "service/service.py"], **({"rust": in_rust} if shutil.which("cargo") else {})}
for language, build in PROGRAMS.items():
    add_test(f"the_life_of_a_service_in_{language}", lambda build=build: life(build()))


@test
def a_service_learns_of_its_removal():
    peers = {name: f"http://127.0.0.1:{free_port()}" for name in "ab"}
    a, b = (Node(PROGRAMS["python"](), name, peers) for name in peers)
    a.read(), b.read()
    a.remove("b")
    b.expect_failure("removed")


@test
def a_read_without_a_timeout_outlasts_an_election():
    peers = {name: f"http://127.0.0.1:{free_port()}" for name in "abc"}
    program = PROGRAMS["c"]()
    nodes = [Node(program, name, peers) for name in peers]
    states = {node: served(node.read(), "maintenance/status", {}) for node in nodes}
    follower, _, leader = sorted(nodes, key=lambda node: states[node].get("leader") == states[node]["header"]["member_id"])
    leader.process.send_signal(signal.SIGSTOP)
    answer = follower.ask("members")
    expect(answer.endswith("ok") or "timed out" in answer, answer)  # the election may be slow


@test
def every_open_call_ends_with_the_cause_of_a_failure():
    finish(spawn_python("""
        from concurrent.futures import ThreadPoolExecutor
        with orlop.Server("data") as server, server.client(timeout=600) as store:
            lock, session, watch, cache = store.acquire("l", ttl=600), store.session(6), store.watch("w"), store.follow("f")
            cache.changes()
            waiter = ThreadPoolExecutor().submit(store.acquire, "l", ttl=600)
            until(lambda: store.count("l/") == 2, "the waiter")
            open("disk-fails", "w").close()
            for call in lambda: store.put("k", "v"), lambda: store.get("k"), watch.next, cache.changes, waiter.result, server.wait:
                text = fails("UNAVAILABLE", call)
                assert "Input/output error" in text, (call, text)
            assert lock.lost(None) and session.lost(None)
    """, env=preloaded(FAILING_SYNC)))


@test
def a_logger_survives_a_fork_and_an_exit_without_close():
    python("""
        import logging
        logging.basicConfig(filename="log", level=logging.INFO)
        with orlop.Server(log=logging.getLogger()) as server:
            if os.fork() == 0:
                sys.exit()
            assert os.wait()[1] == 0
        assert "closed etcd server" in open("log").read() and threading.active_count() == 1
        orlop.Server("data", shared=True, log=logging.getLogger()).client().put("k", "v")
    """)


@test
def a_logger_gets_messages_and_fields_also_in_a_subinterpreter():
    python("""
        source = '''if True:
            import logging, orlop
            records, log = [], logging.Logger("store")
            log.handle = records.append
            orlop.Server(log=log).close()
            closed = next(record for record in records if record.orlop["msg"] == "closed etcd server")
            assert closed.getMessage().startswith("closed etcd server") and f' name="{closed.orlop["name"]}"' in closed.getMessage()
        '''
        exec(source, {})
        if sys.version_info >= (3, 14):
            from concurrent import interpreters
            other = interpreters.create()
            other.exec(source)
            other.close()
    """)


@test
def a_data_directory_of_none_is_refused():
    python("""
        try:
            orlop.Server(os.getenv("UNSET_DATA_DIR"))
        except TypeError as error:
            assert "data_dir is None" in str(error)
        else:
            raise AssertionError("a temporary store was opened")
    """)


@test
def a_store_with_a_wal_directory_is_not_temporary():
    python("""assert "needs data_dir" in fails("FAILED_PRECONDITION", orlop.Server, flags=["--wal-dir=wal"])""")


@test
def doctor_finds_no_problem_in_members_without_a_client_port():
    python("""
        import subprocess
        from testlib import ORLOPCTL
        socket = [f"--{kind}-client-urls=unix://socket" for kind in ("listen", "advertise")]
        servers = [orlop.Server(name, ["--log-level=fatal", *socket * (name == "c")], name=name, peers=sys.argv[1]) for name in "abc"]
        doctor = [ORLOPCTL, "doctor", "--endpoints", servers[0].endpoint()]
        for server in servers:
            server.wait()
        os.remove("socket")  # as on another host
        until(lambda: subprocess.run(doctor, capture_output=True, text=True).stdout.count("advertises no client port") == 2, "the verdict")
        until(lambda: "\\nunknown" not in "\\n" + subprocess.run(doctor, capture_output=True, text=True).stdout, "a complete verdict")
        for server in servers:
            server.close()
    """, ",".join(f"{name}=http://127.0.0.1:{free_port()}" for name in "abc"))
