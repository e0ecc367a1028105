"""Managed hosts: those that `orlopctl init` and `join` set up. All kinds have the methods of Host.

    Host                a directory and a loopback address; the only kind that needs no root
      NetworkHost       lan.py: has a network namespace, so it can move, be cut off and lose power
        IsolatedHost    isolated_host.py: has its own disk and clock; the test runs the member
        SystemdHost     systemd_host.py: a booted Debian, whose systemd runs the member and k3s
          LoopHost      loop_host.py: has its disk on a loop device, so a power cut loses what was not synced

Processes and files are removed when the test, or a `with cleanups()` block, ends.
"""
import hashlib
import json
import re
import secrets
import shutil
import socket
import ssl
from collections.abc import Mapping, Sequence
from pathlib import Path
from subprocess import CompletedProcess, Popen
from typing import Any, Self

from .ports import listens
from .programs import BUILD, ETCDCTL, attempt, output_of, run, spawn
from .runner import expect, folder, log_file, next_io_threads
from .server import Server
from .terminal import Terminal
from .wait import PATIENCE, until

DROP_IN = "etc/rancher/k3s/config.yaml.d/zz-orlop.yaml"
K3S = "var/lib/rancher/k3s/server"
# A host has OpenSSL's defaults, not this machine's settings. A preference for P-384 would triple the cost of a handshake.
STOCK_OPENSSL = {"OPENSSL_CONF": "/dev/null"}
# For a copy of the files of a running member, which renames its temporary files at any time.
TEMPORARY_FILES = shutil.ignore_patterns("*.part??????")


def new_address() -> str:
    return f"127.{100 + secrets.randbelow(150)}.{secrets.randbelow(256)}.{1 + secrets.randbelow(254)}"


def bootstrap_key(token: str) -> str:
    """Where k3s stores the keys that this server token opens."""
    return "/bootstrap/" + hashlib.sha256(token.split(":")[-1].encode()).hexdigest()[:12]


def token_in(output: str) -> str:
    return re.findall(r"orlop1:\S+", output)[0]


class Host:
    """`build` is the directory of its programs, and `env` their environment. Both may be changed between starts."""

    server: Server  # the process of the last start, unless systemd runs the member
    enter: Sequence[str] = ()  # precedes a command that runs on the host
    enter_network: Sequence[str] = ()  # precedes a command that uses the host's network, and this machine's files
    start_prefix: Sequence[str] = ()  # precedes the command that starts the member, or systemd
    path_prefix = ""  # turns a path on the host into one that the test can open

    def __init__(self, name: str, address: str | None = None, build: str = BUILD, root: str | Path | None = None) -> None:
        self.name, self.address, self.build, self.root = name, address or new_address(), build, Path(root or folder())
        self.files, self.data = self.root / "etc/orlop/managed", self.root / "var/lib/orlop/data"
        self.ctl_flags = [f"--root={self.root}", "--command-timeout=20s"]
        self.env: dict[str, str] = {}
        self.io_threads = next_io_threads()

    # --- commands

    def command(self, *words: object, env: Mapping[str, str] | None = None) -> list[str]:
        """The command line that runs a program on the host."""
        variables = {**STOCK_OPENSSL, **self.env, **(env or {})}
        return [*self.enter, "env", *(f"{name}={value}" for name, value in variables.items()), *map(str, words)]

    def attempt(self, *words: object, env: Mapping[str, str] | None = None, **options: Any) -> CompletedProcess[str]:
        """Runs orlopctl, which may fail. The result's `args` are the words."""
        done = attempt(*self.command(f"{self.build}/orlopctl", *self.ctl_flags, *words, env=env), **options)
        done.args = [str(word) for word in words]
        return done

    def ctl(self, *words: object, **options: Any) -> str:
        return output_of(self.attempt(*words, **options))

    def refuses(self, text: str, *words: object, **options: Any) -> None:
        done = self.attempt(*words, **options)
        expect(done.returncode != 0 and text in done.stderr, f"{words}: expected {text!r}: {done.stdout[-200:]} {done.stderr}")

    def attempt_sh(self, script: str, **options: Any) -> CompletedProcess[str]:
        return attempt(*self.command("sh", "-ec", script), **options)

    def sh(self, script: str, **options: Any) -> str:
        return output_of(self.attempt_sh(script, **options))

    def spawn(self, script: str) -> Popen[str]:
        return spawn(*self.command("sh", "-ec", script))

    def terminal(self, script: str) -> Terminal:
        return Terminal(*self.command("sh", "-ec", script))

    def write(self, path: str, text: str) -> None:
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    # --- the member

    def identity(self) -> list[str]:
        return [f"--name={self.name}", f"--address={self.address}", "--yes"]

    def set_up(self, *words: object, **options: Any) -> Self:
        """Runs `init`, `join` or `provision`, and keeps its output in `said`."""
        self.said = self.ctl(*words, *self.identity(), **options)
        return self

    def member_command(self) -> list[str]:
        return [f"{self.build}/orlop", "--managed-dir", str(self.files).removeprefix(self.path_prefix)]

    def launch(self) -> Self:
        """Starts the member without waiting for it."""
        program, *arguments = *self.start_prefix, *self.member_command()
        env = STOCK_OPENSSL | {"ETCD_IO_THREADS": str(self.io_threads)} | self.env
        self.server = Server(arguments, program=program, env=env, log=log_file(self.name))
        return self

    def await_lock(self) -> Self:
        """Before that, `recover` may lock the directory to read it, and the member would exit. It binds its ports later."""
        until(lambda: listens(self.address, 2380), f"{self.name} to lock its data directory")
        return self

    def wait_ready(self) -> None:
        self.server.wait_ready()

    def await_vote(self) -> Self:
        self.wait_ready()
        url = f"https://{self.address}:2380"
        until(lambda: f"{self.name}={url}" in self.ctl("settings", "show") and self.voters().get(self.name) == url
              and self.attempt("get", "x", f"--endpoints={self.address}:2379").returncode == 0, f"{self.name} to vote")
        return self

    def start(self) -> Self:
        return self.launch().await_vote()

    def runs(self) -> bool:
        return hasattr(self, "server") and self.server.running

    def stop(self) -> None:
        if self.runs():
            self.server.stop()

    def kill(self) -> None:
        """The member crashes, and is not restarted."""
        if self.runs():
            self.server.close()

    def lose_data(self) -> None:
        self.kill()
        shutil.rmtree(self.data)

    # --- the cluster, as this host sees it

    def voters(self) -> dict[str, str]:
        """Names and peer URLs."""
        rows = (line.split(", ") for line in self.attempt("member", "list").stdout.splitlines())
        return {row[2]: row[3] for row in rows if row[-1] == "false"}

    def lead(self) -> None:
        """Makes its member the leader."""
        rows = (line.split(", ") for line in self.ctl("member", "list").splitlines())
        self.ctl("move-leader", next(row[0] for row in rows if row[2] == self.name))

    def token(self, *flags: str) -> str:
        return self.ctl("token", "create", *flags).strip()

    def value(self, key: str) -> str:
        return self.ctl("get", key, "--print-value-only").strip()

    def findings(self) -> list[str]:
        return [json.loads(line)["what"] for line in self.attempt("doctor", "-w", "jsonl", "--command-timeout=5s").stdout.splitlines()]

    def dial(self, address: str, port: int, seconds: float = PATIENCE) -> socket.socket:
        return socket.create_connection((address, port), seconds)

    def request(self, port: int, text: str, identity: Path | None = None, server_name: str | None = None) -> str:
        """The member's response to a raw request; "" if TLS refuses."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if identity:
            context.load_cert_chain(f"{identity}.crt", f"{identity}.key")
        with self.dial(self.address, port) as plain:
            try:
                with context.wrap_socket(plain, server_hostname=server_name) as secure:
                    secure.sendall(f"{text} HTTP/1.0\r\n\r\n".encode())
                    return secure.recv(4096).decode()
            except (ssl.SSLError, ConnectionError):
                return ""

    # --- k3s's view

    def k3s_settings(self) -> dict[str, str]:
        """The test can open the paths among them."""
        pairs = re.findall(r"^([\w-]+): (.*)", (self.root / DROP_IN).read_text(), re.M)
        return {name: self.path_prefix + value if value.startswith("/") else value for name, value in pairs}

    def k3s_token(self) -> str:
        return Path(self.k3s_settings()["token-file"]).read_text()

    def as_k3s(self, *words: object) -> str:
        """Runs etcd's own client with the files of k3s, and the first of its endpoints."""
        given = self.k3s_settings()
        return run(*self.enter_network, ETCDCTL, f"--endpoints={given['datastore-endpoint'].split(',')[0]}",
                   f"--cacert={given['datastore-cafile']}", f"--cert={given['datastore-certfile']}", f"--key={given['datastore-keyfile']}",
                   f"--dial-timeout={PATIENCE}s", f"--command-timeout={PATIENCE}s", *words)


def form_cluster(hosts: Sequence[Host], *flags: str, **options: Any) -> None:
    """Runs `init --k3s` on the first host, and `join` on the others."""
    token = token_in(hosts[0].set_up("init", "--k3s", *flags, **options).start().said)
    for host in hosts[1:]:
        host.set_up("join", token).start()
    for host in hosts:
        host.ctl("settings", "show")  # each then knows all members


def cluster(size: int, *flags: str, **options: Any) -> list[Host]:
    hosts = [Host(name) for name in "abcde"[:size]]
    form_cluster(hosts, *flags, **options)
    return hosts
