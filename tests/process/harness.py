"""Starting servers and asking them, for the tests of the process."""
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.error
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib/python"))
from testlib import free_ports  # noqa: E402,F401

ORLOP = os.environ.get("ORLOP", "build/orlop")
CLIENTS = os.environ.get("CLIENTS", ".cache/clients/bin")
ETCD = os.path.join(CLIENTS, "etcd")
SLOW = 4 if "asan" in ORLOP or "tsan" in ORLOP or "build-srv" in ORLOP else 1  # sanitizers take their time
PATIENCE = 60  # seconds for what takes less than one on a machine that has time

work = tempfile.mkdtemp(prefix="orlop-process-")
TESTS = {}


class Failed(Exception):
    pass


def expect(condition, message):
    if not condition:
        raise Failed(message)


def test(function):
    TESTS[function.__name__] = function
    return function


# ------------------------------------------------------------------------------------------- starting servers

def folder():
    return tempfile.mkdtemp(dir=work)


class Server:
    """One process with its output in a file, and the socket on which it says that it is ready."""

    def __init__(self, arguments, program=None, env=None, cwd=None, wrap=()):
        self.dir = cwd or folder()
        self.notify = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.notify_path = os.path.join(folder(), "notify")
        self.notify.bind(self.notify_path)
        environment = {"PATH": os.environ["PATH"], "NOTIFY_SOCKET": self.notify_path}
        for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "LSAN_OPTIONS", "TSAN_OPTIONS"):
            if name in os.environ:
                environment[name] = os.environ[name]
        environment.update(env or {})
        self.out = open(os.path.join(folder(), "out"), "w+b")
        self.err = open(os.path.join(folder(), "err"), "w+b")
        self.process = subprocess.Popen([*wrap, program or ORLOP, *arguments], cwd=self.dir, env=environment,
                                        stdin=subprocess.DEVNULL, stdout=self.out, stderr=self.err)

    def wait_ready(self, seconds=PATIENCE):
        """True once it is ready, False when it ended or time is up."""
        end = time.monotonic() + seconds * SLOW
        while time.monotonic() < end:
            self.notify.settimeout(0.02)
            try:
                if self.notify.recv(100) == b"READY=1":
                    return True
            except TimeoutError:
                pass
            if self.process.poll() is not None:
                return False
        return False

    def text(self, file=None):
        file = file or self.err
        file.flush()
        with open(file.name, errors="replace") as f:
            return f.read()

    def lines(self):
        """The log lines, as objects."""
        return [json.loads(line) for line in self.text().splitlines() if line.startswith("{")]

    def messages(self):
        return [line["msg"] for line in self.lines()]

    def stop(self, number=signal.SIGTERM, seconds=PATIENCE):
        """Sends the signal; returns what the parent sees."""
        self.process.send_signal(number)
        return self.process.wait(seconds * SLOW)

    def close(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self.notify.close()
        self.out.close()
        self.err.close()

    def __enter__(self):
        return self

    def __exit__(self, *ignored):
        self.close()


def urls(client=None, peer=None):
    client = client or f"http://127.0.0.1:{free_ports(1)[0]}"
    peer = peer or f"http://127.0.0.1:{free_ports(1)[0]}"
    return [f"--listen-client-urls={client}", f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}"]


def client_url(arguments):
    return next(a for a in arguments if a.startswith("--listen-client-urls=")).split("=", 1)[1]


def port_of(server: Server) -> int:
    return int(client_url(server.process.args).rsplit(":", 1)[1])


def started(arguments, **more):
    server = Server(arguments, **more)
    if not server.wait_ready():
        text = server.text()[-1500:]
        server.close()
        raise Failed(f"not ready; its last words: {text}")
    return server


def ended(arguments, seconds=PATIENCE, **more):
    """For command lines that are refused: (status, stdout, stderr)."""
    with Server(arguments, **more) as server:
        try:
            status = server.process.wait(seconds * SLOW)
        except subprocess.TimeoutExpired:
            raise Failed(f"still running after {seconds} s: {arguments}") from None
        return status, server.text(server.out), server.text()


def preloaded(source: str, **texts: str) -> dict[str, str]:
    """The environment for a server that has these C functions in place of libc's. `texts` are macros."""
    library = os.path.join(folder(), "preloaded.so")
    macros = [f'-D{name}="{text}"' for name, text in texts.items()]
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-", "-o", library, *macros, "-ldl"], input=source, text=True, check=True)
    return {"LD_PRELOAD": library}


# ------------------------------------------------------------------------------------------- asking them

def post_text(url: str, route: str, body: dict | bytes, token: str = "") -> str:
    """What the JSON gateway says, be it an error."""
    data = body if isinstance(body, bytes) else json.dumps(body).encode()
    try:
        answer = urllib.request.urlopen(urllib.request.Request(f"{url}/v3/{route}", data, {"Authorization": token} if token else {}), timeout=PATIENCE)
    except urllib.error.HTTPError as refusal:
        answer = refusal
    with answer:
        return answer.read().decode()


def post(url: str, route: str, body: dict, token: str = "") -> dict:
    """The answer, or the error."""
    return json.loads(post_text(url, route, body, token))


def served(url: str, route: str, body: dict, token: str = "") -> dict:
    """The answer; an error fails the test."""
    answer = post(url, route, body, token)
    expect("code" not in answer, f"{route}: {answer}")
    return answer


def metric(url: str, name: str) -> float:
    with urllib.request.urlopen(f"{url}/metrics", timeout=PATIENCE) as page:
        return float(re.search(rf"^{name} (\S+)$", page.read().decode(), re.M)[1])


def ctl(url, *words, extra=()):
    done = subprocess.run([os.path.join(CLIENTS, "etcdctl"), f"--endpoints={url}", f"--dial-timeout={PATIENCE}s", f"--command-timeout={PATIENCE}s", *extra, *words],
                          capture_output=True, text=True, timeout=2 * PATIENCE)
    expect(done.returncode == 0, f"etcdctl {' '.join(words)}: {done.stderr.strip()[-300:]}")
    return done.stdout


certificate_lock = threading.Lock()


def certificate():
    with certificate_lock:
        cert, key = os.path.join(work, "cert.pem"), os.path.join(work, "key.pem")
        if not os.path.exists(cert):
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "30",
                            "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1", "-keyout", key, "-out", cert],
                           check=True, capture_output=True)
        return cert, key
