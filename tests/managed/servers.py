"""Hosts that are a directory and a loopback address."""
import json
import re
import secrets
import shlex
import shutil
import socket
import ssl
from pathlib import Path

from testlib import ETCDCTL, ORLOPCTL, PATIENCE, Server, attempt, expect, folder, run, until
from testlib.programs import output_of

DROP_IN = "etc/rancher/k3s/config.yaml.d/zz-orlop.yaml"
K3S = "var/lib/rancher/k3s/server"


def new_address():
    return f"127.{100 + secrets.randbelow(150)}.{secrets.randbelow(256)}.{1 + secrets.randbelow(254)}"


def token_in(output):
    return re.search(r"orlopctl join (orlop1\S+)", output)[1]


class Host:
    def __init__(self, name, address=None):
        self.name, self.address, self.root, self.env = name, address or new_address(), Path(folder()), {}
        self.files, self.data = self.root / "etc/orlop/managed", self.root / "var/lib/orlop/data"

    def attempt(self, *words, env=None, **options):
        return attempt(ORLOPCTL, f"--root={self.root}", "--command-timeout=20s", *words, env=self.env | (env or {}), **options)

    def ctl(self, *words, **options):
        return output_of(self.attempt(*words, **options))

    def identity(self):
        return [f"--name={self.name}", f"--address={self.address}", "--yes"]

    def set_up(self, *words, **options):
        return self.take_output(self.ctl(*words, *self.identity(), **options))

    def take_output(self, said):
        self.said = said
        self.command = shlex.split(re.search(r"^  (.* --managed-dir .*)$", self.said, re.M)[1])
        return self

    def refuses(self, text, *words, **options):
        done = self.attempt(*words, **options)
        expect(done.returncode != 0 and text in done.stderr, f"{words}: expected {text!r}: {done.stdout[-200:]} {done.stderr}")

    def launch(self):
        self.server = Server(self.command[1:], program=self.command[0], env=self.env)
        return self

    def voters(self):
        return {row[2]: row[3] for row in (line.split(", ") for line in self.attempt("member", "list").stdout.splitlines())
                if row[-1] == "false"}

    def await_vote(self):
        self.server.wait_ready()
        entry = f"{self.name}=https://{self.address}:2380"
        until(lambda: entry in self.ctl("settings", "show") and self.voters().get(self.name) == entry.split("=")[1]
              and self.attempt("get", "x", f"--endpoints={self.address}:2379").returncode == 0, f"{self.name} to vote")
        return self

    def start(self):
        return self.launch().await_vote()

    def lose_data(self):
        self.server.close()
        shutil.rmtree(self.data)

    def token(self, *flags):
        return self.ctl("token", "create", *flags).strip()

    def value(self, key):
        return self.ctl("get", key, "--print-value-only").strip()

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def k3s_settings(self):
        return dict(line.split(": ") for line in (self.root / DROP_IN).read_text().splitlines() if not line.startswith("#"))

    def k3s_token(self):
        return Path(self.k3s_settings()["token-file"]).read_text()

    def as_k3s(self, *words):
        """etcd's own client, with the files of k3s, and the first of its endpoints."""
        given = self.k3s_settings()
        return run(ETCDCTL, f"--endpoints={given['datastore-endpoint'].split(',')[0]}", f"--cacert={given['datastore-cafile']}",
                   f"--cert={given['datastore-certfile']}", f"--key={given['datastore-keyfile']}", f"--dial-timeout={PATIENCE}s",
                   f"--command-timeout={PATIENCE}s", *words)

    def findings(self):
        return [json.loads(line)["what"] for line in self.attempt("doctor", "-w", "jsonl", "--command-timeout=5s").stdout.splitlines()]

    def request(self, port, text, identity=None, server_name=None):
        """The response to a raw request; "" if TLS refuses."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if identity:
            context.load_cert_chain(f"{identity}.crt", f"{identity}.key")
        with socket.create_connection((self.address, port), PATIENCE) as plain:
            try:
                with context.wrap_socket(plain, server_hostname=server_name) as secure:
                    secure.sendall(f"{text} HTTP/1.0\r\n\r\n".encode())
                    return secure.recv(4096).decode()
            except (ssl.SSLError, ConnectionError):
                return ""


def cluster(size, *flags, **options):
    first = Host("a").set_up("init", "--k3s", *flags, **options).start()
    hosts = [first, *(Host(name).set_up("join", token_in(first.said)).start() for name in "bcde"[:size - 1])]
    for host in hosts:
        host.ctl("settings", "show")  # each then knows all members
    return hosts
