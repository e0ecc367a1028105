"""Hosts with their own network, disk and clock. Each sees its disk at the same path, so an image runs on any of them."""
import contextlib
import ctypes
import http.client
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import threading
import time
from pathlib import Path

from testlib import ROOT, at_end, attempt, folder, preloaded, run, spawn
from testlib.programs import environment

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)
RESTART_SECONDS = 2
SLOW_SYNC = """
static int slowly(long call, int fd) { if (access(SLOW_FILE, F_OK) == 0) usleep(300000); return syscall(call, fd); }
int fsync(int fd) { return slowly(SYS_fsync, fd); }
int fdatasync(int fd) { return slowly(SYS_fdatasync, fd); }
"""


def checked(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def shell(script):
    return run("sh", "-ec", script)


class Network:
    """Moves this process into new namespaces, with two switches. A partition plugs hosts into the second."""

    def __init__(self):
        checked(LIBC.unshare(CLONE_NEWNS | CLONE_NEWNET))
        shell("mount --make-rprivate /; ip link add side0 up type bridge; ip link add side1 up type bridge")
        self.own = os.open("/proc/self/ns/net", os.O_RDONLY)
        self.dir, self.addresses = Path(folder()), (f"192.0.2.{i}" for i in range(1, 255))
        self.disk = self.dir / "disk"
        self.disk.mkdir()
        self.env = preloaded(Path(ROOT, "tests/lib/c/shifted_clock.c").read_text() + SLOW_SYNC, OFFSET_FILE=f"{self.disk}/clock",
                             SLOW_FILE=f"{self.disk}/slow")


class Host:
    def __init__(self, network, name, build):
        self.network, self.name, self.build, self.address = network, name, build, next(network.addresses)
        self.label = f"host{self.address.split('.')[3]}"
        self.disk, self.log = network.dir / self.label, network.dir / f"{self.label}.log"
        self.root, self.process, self.enabled, self.lock = self.disk / "root", None, False, threading.RLock()
        self.files, self.data = self.root / "etc/orlop/managed", self.root / "var/lib/orlop/data"
        self.side, self.started = 0, 0.0
        shell(f"mkdir {self.disk}; mount -t tmpfs -o size=8g disk {self.disk}; mkdir {self.root}; touch {self.log}")
        at_end(run, "umount", "--lazy", self.disk)
        (self.disk / "clock").write_bytes(bytes(8))
        holder = spawn("unshare", "--net", "--mount", "sh", "-ec", f"mount --bind {self.disk} {network.disk}; echo; exec cat")
        holder.stdout.readline()
        self.inside = ["nsenter", f"--target={holder.pid}", "--net", "--mount", "env", *(f"{k}={v}" for k, v in network.env.items())]
        self.namespace = os.open(f"/proc/{holder.pid}/ns/net", os.O_RDONLY)
        shell(f"ip link add {self.label} up master side0 type veth peer name eth0 netns {holder.pid}")
        self.set_address(self.address)
        at_end(self.switch_off)

    def __repr__(self):
        return f"{self.name} ({self.label})"

    # --- the machine

    def set_address(self, address):
        self.address = address
        run(*self.inside, "ip", "-batch", "-",
            stdin=f"link set lo up\nlink set eth0 up\naddr flush dev eth0\naddr add {address}/24 dev eth0\n")

    def plug_into(self, side):
        if side != self.side:
            run("ip", "link", "set", self.label, "master", f"side{side}")
        self.side = side

    def set_clock(self, seconds):
        with open(self.disk / "clock", "r+b") as file:
            file.write((seconds * 10**9).to_bytes(8, "little", signed=True))

    def slow_down(self):
        (self.disk / "slow").touch()

    def fill_disk(self):
        with self.paused():
            status = os.statvfs(self.disk)
            run("mount", "-o", f"remount,size={(status.f_blocks - status.f_bfree) * status.f_frsize}", self.disk)

    def repair(self):
        self.plug_into(0)
        self.set_clock(0)
        (self.disk / "slow").unlink(missing_ok=True)
        run("mount", "-o", "remount,size=8g", self.disk)

    @contextlib.contextmanager
    def paused(self):
        with self.lock:
            if self.runs():
                self.process.send_signal(signal.SIGSTOP)
                os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            try:
                yield
            finally:
                if self.runs():
                    self.process.send_signal(signal.SIGCONT)

    def save_image(self):
        path = f"{folder()}/root"
        with self.paused():
            run("cp", "-a", "--sparse=always", self.root, path)
        return path

    def load_image(self, path):
        self.switch_off()
        shell(f"mount -o remount,size=8g {self.disk}; rm -r {self.root}; cp -a {path} {self.root}")

    # --- the service

    def runs(self):
        return self.process is not None and self.process.poll() is None

    def _launch(self):
        with open(self.log, "a") as log:
            self.process = subprocess.Popen([*self.inside, f"{self.build}/orlop",
                                             f"--managed-dir={self.network.disk}/root/etc/orlop/managed"],
                                            env=environment(), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.started = time.monotonic()

    def boot(self):
        with self.lock:
            if not self.runs() and self.files.exists():
                self._launch()
            self.enabled = True

    def supervise(self):
        """As Restart=on-failure."""
        with self.lock:
            if self.enabled and self.process and self.process.poll() and time.monotonic() > self.started + RESTART_SECONDS:
                self._launch()

    def switch_off(self, how=signal.SIGKILL):
        with self.lock:
            self.enabled = False
            if self.runs():
                self.process.send_signal(how)
                self.process.wait()
            self.process = None

    def ctl(self, *words):
        return attempt(*self.inside, f"{self.build}/orlopctl", f"--root={self.network.disk}/root", *words)

    def set_up(self, *words):
        """`init` or `join`, with the restart that they do under systemd."""
        self.switch_off(signal.SIGTERM)
        done = self.ctl(*words, "--yes", f"--name={self.name}")
        self.boot()
        return done

    # --- k3s's view

    def k3s_settings(self):
        text = (self.root / "etc/rancher/k3s/config.yaml.d/zz-orlop.yaml").read_text().replace(str(self.network.disk), str(self.disk))
        return dict(re.findall(r"^datastore-(\w+): (.*)", text, re.M))

    def connect(self, address, seconds):
        """From this host, with k3s's files. The socket stays in the namespace in which it was made."""
        given, tls = self.k3s_settings(), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        checked(LIBC.setns(self.namespace, CLONE_NEWNET))
        try:
            plain = socket.create_connection((address, 2379), seconds)
        finally:
            checked(LIBC.setns(self.network.own, CLONE_NEWNET))
        with plain:
            tls.load_verify_locations(given["cafile"])
            tls.load_cert_chain(given["certfile"], given["keyfile"])
            connection = http.client.HTTPConnection(address, 2379)
            connection.sock, connection.auto_open = tls.wrap_socket(plain, server_hostname=address), False
        return connection

    def ask(self, path, request, seconds=3):
        """Its own member's response, or None."""
        with contextlib.suppress(*REQUEST_ERRORS), contextlib.closing(self.connect(self.address, seconds)) as connection:
            return call(connection, path, request)
        return None


REQUEST_ERRORS = (OSError, KeyError, http.client.HTTPException)


def call(connection, path, request):
    connection.request("POST", f"/v3/{path}", json.dumps(request).encode())
    response = connection.getresponse()
    body = response.read()
    return json.loads(body) if response.status == 200 else None
