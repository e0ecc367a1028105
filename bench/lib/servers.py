"""The servers that are measured, in folders of their own, and the load on them."""
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from typing import Any

ROOT = os.path.abspath(os.path.join(__file__, "../../.."))
BUILD = os.environ.get("BUILD", os.path.join(ROOT, "build"))
ORLOP = os.environ.get("ORLOP", os.path.join(BUILD, "orlop"))
CLIENTS = os.environ.get("CLIENTS", os.path.join(ROOT, ".cache/clients/bin"))
BENCH_DIR = os.environ.get("BENCH_DIR", BUILD)
LOADGEN = os.path.join(BUILD, "bench/loadgen")
PROGRAMS = {"orlop": ORLOP, "etcd": os.path.join(CLIENTS, "etcd"), "T4": os.path.join(CLIENTS, "t4")}
REST_S = 10
TCP_LISTEN = "0A"  # the state in /proc/net/tcp


def scratch() -> tempfile.TemporaryDirectory[str]:
    """A directory on the disk that is measured."""
    return tempfile.TemporaryDirectory(prefix="bench-", dir=BENCH_DIR)


def build_facts(kind: str) -> dict[str, dict[str, Any]]:
    """Meson's "dependencies" or "buildoptions" of the measured build, by name."""
    with open(f"{BUILD}/meson-info/intro-{kind}.json") as f:
        return {entry["name"]: entry for entry in json.load(f)}


def go_program(name: str) -> str:
    """Our program on etcd's Go packages, without its debug information."""
    program = os.path.join(ROOT, ".cache/bench", name)
    os.makedirs(os.path.dirname(program), exist_ok=True)
    subprocess.run([os.environ.get("GO", "go"), "build", "-trimpath", "-ldflags", "-s -w", "-o", program, "./" + name],
                   cwd=os.path.join(ROOT, "tests/lib/tools/clients"), check=True)
    return program


def free_port():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


def sockets_of(pid: int) -> set[str]:
    """Each as socket:[INODE]."""
    files = set()
    for descriptor in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):  # it has been closed meanwhile
            files.add(os.readlink(f"/proc/{pid}/fd/{descriptor}"))
    return {file for file in files if file.startswith("socket:")}


def listens_on(pid: int, port: int) -> bool:
    """Whether this very process does, on IPv4."""
    if not (sockets := sockets_of(pid)):
        return False  # reading the table takes milliseconds, which would count as the time of a start
    with open("/proc/net/tcp") as table:
        return any(local.endswith(f":{port:04X}") and state == TCP_LISTEN and f"socket:[{inode}]" in sockets
                   for _, local, _, state, _, _, _, _, _, inode, *_ in map(str.split, table))


class Process:
    def __init__(self, pid):
        self.pid = pid

    def cpu_us(self):
        """From the CPU-time clock of the process (clock_getcpuclockid): the ticks in /proc are too coarse for an idle server."""
        return time.clock_gettime_ns(~self.pid << 3 | 2) / 1000

    def rss_kib(self, high=False):
        with open(f"/proc/{self.pid}/status") as f:
            return int(re.search(r"Vm(?:HWM|RSS):\s+(\d+)" if high else r"VmRSS:\s+(\d+)", f.read()).group(1))

    def forget_high(self):
        with open(f"/proc/{self.pid}/clear_refs", "w") as f:
            f.write("5")


class Server(Process):
    """A member, alone unless `cluster` says otherwise. `tls`: what a client needs to be let in."""

    def __init__(self, kind, directory, flags=(), tls=None, start=True):
        self.kind, self.directory, self.prefix, self.flags, self.tls = kind, directory, [], list(flags), tls
        self.port, self.peer, self.name = free_port(), f"http://127.0.0.1:{free_port()}", "default"
        self.cluster = f"default={self.peer}"
        if start:
            self.start()

    @property
    def url(self):
        return f"{'https' if self.tls else 'http'}://127.0.0.1:{self.port}"

    def command(self):
        if self.kind == "kine":
            return [os.path.join(CLIENTS, "kine"), f"--listen-address={self.url}", "--endpoint=sqlite://",
                    "--metrics-bind-address=0"]
        if self.kind == "T4":
            # Variables could give it a bucket, a peer port or a collector for traces. Its metrics default to all interfaces.
            return ["env", "-i", PROGRAMS["T4"], "run", f"--data-dir={self.directory}/data", f"--listen=127.0.0.1:{self.port}",
                    f"--metrics-addr=127.0.0.1:{free_port()}", "--log-level=error"]
        return [PROGRAMS[self.kind], "--name", self.name, "--data-dir", os.path.join(self.directory, "data"), "--listen-client-urls", self.url,
                "--advertise-client-urls", self.url, "--listen-peer-urls", self.peer, "--initial-advertise-peer-urls", self.peer,
                "--initial-cluster", self.cluster, "--quota-backend-bytes", "16000000000", "--log-level", "error",
                *self.flags]

    def start(self):
        began = time.monotonic()
        self.launch()
        self.wait()
        self.ready_ms = (time.monotonic() - began) * 1000

    def restore(self, file):
        """Before the first start: what a snapshot file holds."""
        tool = os.path.join(BUILD, "orloputl") if self.kind == "orlop" else os.path.join(CLIENTS, "etcdutl")
        subprocess.run([tool, "snapshot", "restore", file, "--data-dir", os.path.join(self.directory, "data"), "--initial-cluster", self.cluster,
                        "--initial-advertise-peer-urls", self.peer, "--bump-revision", "0"], check=True, stdout=subprocess.DEVNULL,
                       stderr=subprocess.DEVNULL)

    def launch(self):
        self.process = subprocess.Popen(self.prefix + self.command(), cwd=self.directory, stdout=subprocess.DEVNULL,
                                        stderr=subprocess.DEVNULL)

    def wait(self):
        """Sends nothing until the port is this server's, because another process may have taken it since free_port()."""
        self.wait_until(lambda: listens_on(self.find_pid(), self.port))
        self.wait_until(self.answers)
        self.pid = self.find_pid()

    def wait_until(self, condition: Callable[[], bool]) -> None:
        while self.process.poll() is None:
            if condition():
                return
            time.sleep(0.001)
        sys.exit(f"bench: {self.kind} ended while starting on port {self.port}")

    def answers(self):
        try:
            with socket.create_connection(("127.0.0.1", self.port), timeout=60) as plain:
                if self.kind in ("kine", "T4"):
                    return True
                s = self.tls.wrap_socket(plain, server_hostname="127.0.0.1") if self.tls else plain
                s.sendall(b"GET /health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
                return b'"true"' in s.recv(4096)
        except OSError:
            return False

    def find_pid(self):
        """The server itself, also when something stands in front of it."""
        if not self.prefix:
            return self.process.pid
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as f:
            return int([*f.read().split(), self.process.pid][0])

    def load(self, arguments, seconds, program=LOADGEN):
        arguments = arguments.split()
        cpu = self.cpu_us()
        done = subprocess.run([program, *arguments, "--url", self.url, "--seconds", str(seconds)], capture_output=True,
                              text=True)
        if done.returncode != 0:
            sys.exit(f"bench: {self.kind}: loadgen {' '.join(arguments)}: {done.stderr}{done.stdout}")
        result = json.loads(done.stdout)
        result["cpu_us"] = (self.cpu_us() - cpu) / max(1, result["ops"])
        return result

    def revision(self):
        out = subprocess.run([os.path.join(CLIENTS, "etcdctl"), "--endpoints", self.url, "get", "x", "-w", "json"],
                             capture_output=True, text=True, check=True).stdout
        return json.loads(out)["header"]["revision"]

    def stop(self, how=signal.SIGTERM):
        os.kill(self.pid, how)
        self.process.wait()


class Run:
    def __init__(self, kind, flags=(), snapshot=None, parent=BENCH_DIR):
        self.directory = tempfile.mkdtemp(prefix="bench-", dir=parent)
        self.server = Server(kind, self.directory, flags, start=False)
        if snapshot:
            self.server.restore(snapshot)
        self.server.start()

    def __enter__(self):
        return self.server

    def __exit__(self, *_):
        if self.server.process.poll() is None:
            self.server.stop()
        shutil.rmtree(self.directory, ignore_errors=True)


def say(text):
    print(text, flush=True)


def median(results, key):
    return statistics.median(r[key] for r in results)


class Member(Server):
    """One of several: they start together, and wait for each other."""

    def __init__(self, kind, directory, name, flags=()):
        super().__init__(kind, directory, flags, start=False)
        self.name, self.peer_port = name, free_port()
        self.door = self.peer_port # where the others reach it

    def command(self):
        return [PROGRAMS[self.kind], "--name", self.name, "--data-dir", os.path.join(self.directory, self.name), "--listen-client-urls", self.url,
                "--advertise-client-urls", self.url, "--listen-peer-urls", f"http://127.0.0.1:{self.peer_port}", "--initial-advertise-peer-urls",
                f"http://127.0.0.1:{self.door}", "--initial-cluster", self.initial, "--quota-backend-bytes", "16000000000", "--log-level", "error",
                *self.flags]


class Trio:
    """Three members, or `size`. `apart_ms`: what a message and its answer take between two of them."""

    def __init__(self, kind, apart_ms=0, flags=(), size=3):
        self.directory = tempfile.mkdtemp(prefix="bench-", dir=BENCH_DIR)
        self.members = [Member(kind, self.directory, f"m{i}", flags) for i in range(1, size + 1)]
        self.doors = self.open_doors(apart_ms) if apart_ms else None
        for m in self.members:
            m.initial = ",".join(f"{n.name}=http://127.0.0.1:{n.door}" for n in self.members)
        for m in self.members:
            m.launch()
        for m in self.members:
            m.wait()
        self.leader = self.find_leader()

    def open_doors(self, apart_ms):
        """Those of the cluster tests, which slow down what goes through them."""
        for m in self.members:
            m.door = free_port()
        doors = subprocess.Popen([os.path.join(ROOT, "tests/server/cluster/run"), "doors", f"{apart_ms / 2}ms", *(f"{m.door}:{m.peer_port}" for m in self.members)],
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        if not doors.stdout.readline():
            sys.exit("bench: no doors between the members")
        return doors

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.doors:
            self.doors.stdin.close()
            self.doors.wait()
        for m in self.members:
            if m.process.poll() is None:
                os.kill(m.pid, signal.SIGKILL)
        for m in self.members:
            m.process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def etcdctl(self, *arguments):
        urls = ",".join(m.url for m in self.members)
        return subprocess.run([os.path.join(CLIENTS, "etcdctl"), "--endpoints", urls, *arguments], capture_output=True, text=True,
                              check=True).stdout

    def find_leader(self):
        for s in json.loads(self.etcdctl("endpoint", "status", "-w", "json")):
            if s["Status"]["leader"] == s["Status"]["header"]["member_id"]:
                return next(m for m in self.members if m.url == s["Endpoint"])
        sys.exit("bench: three members without a leader")


def certificates(folder):
    """An authority, and one certificate of it for both sides."""
    def openssl(*arguments):
        subprocess.run(["openssl", *arguments], cwd=folder, check=True, capture_output=True)

    with open(os.path.join(folder, "names"), "w") as f:
        f.write("subjectAltName=IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\n")
    for name in ("ca", "cert"):
        openssl("ecparam", "-genkey", "-name", "prime256v1", "-noout", "-out", f"{name}.key")
    openssl("req", "-x509", "-new", "-key", "ca.key", "-subj", "/CN=bench", "-days", "30", "-out", "ca.crt",
            "-addext", "keyUsage=critical,keyCertSign", "-addext", "basicConstraints=critical,CA:TRUE")  # Python 3.13 requires both
    openssl("req", "-new", "-key", "cert.key", "-subj", "/CN=member", "-out", "cert.csr")
    openssl("x509", "-req", "-in", "cert.csr", "-CA", "ca.crt", "-CAkey", "ca.key", "-CAcreateserial", "-days", "30", "-extfile", "names", "-out", "cert.crt")
    return [os.path.join(folder, name) for name in ("ca.crt", "cert.crt", "cert.key")]


def metric(server, name):
    with urllib.request.urlopen(f"{server.url}/metrics", timeout=60) as page:
        return sum(float(line.rsplit(" ", 1)[1]) for line in page.read().decode().splitlines() if line.startswith((name + " ", name + "{")))


def disk_bytes(folder):
    return sum(os.stat(os.path.join(d, n)).st_blocks * 512 for d, _, names in os.walk(folder) for n in names)


def await_rest(*servers: Process) -> None:
    """What one load leaves to be done in the background is not the next one's."""
    for _ in range(10 * REST_S):
        before = [s.cpu_us() for s in servers]
        time.sleep(0.1)
        if all(s.cpu_us() - cpu <= 8000 for s, cpu in zip(servers, before, strict=True)):
            return
