"""Hosts with real systemd on a network of their own, with orlop unpacked in /opt/orlop, and the stand-in for k3s."""
import os
import re
import shutil
from pathlib import Path

from host import SECONDS, Host, debian
from testlib import BUILD, CLIENTS, LONG, ROOT, Server, attempt, fixture, folder, run, spawn, until
from testlib.terminal import Terminal

UNIT = """[Service]
ExecStart=/opt/k3s \\
    server \\

ExecStartPost=/opt/k3s await
TimeoutStartSec=0
Restart=always
RestartSec=5s

[Install]
WantedBy=multi-user.target
"""
KUBECONFIG = """{"apiVersion": "v1", "kind": "Config", "current-context": "c",
"clusters": [{"name": "c", "cluster": {"server": "https://127.0.0.1:6443", "insecure-skip-tls-verify": true}}],
"users": [{"name": "u", "user": {"token": "first-token"}}], "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}]}"""
S3 = "AWS_ACCESS_KEY_ID=key AWS_SECRET_ACCESS_KEY=secret AWS_ENDPOINT_URL=http://10.0.0.254:7070"


def unpack_orlop(root):
    """The static build takes long, so the short form has the same three programs with their libraries."""
    place = root / "opt/orlop"
    place.mkdir()
    if LONG:
        architecture = run("dpkg", "--print-architecture").strip()
        run(f"{ROOT}/dev", "package", "tarball", architecture, seconds=SECONDS)
        run("tar", "-C", place, "--strip-components=1", "-xf", *Path(BUILD, "packages").glob(f"orlop-*-linux-{architecture}.tar.gz"))
        return
    for name in "orlop", "orloputl", "orlopctl-standalone":
        shutil.copy(f"{BUILD}/{name}", place / name.split("-")[0])
        for library in re.findall(r"=> /(\S+)", run("ldd", f"{BUILD}/{name}")):
            if not (root / library).exists():
                shutil.copy(f"/{library}", root / library)


@fixture
def image_without_k3s():
    root = Path(folder(), "root")
    run("cp", "-a", debian([]), root)
    run("rm", "-r", root / "var/cache/apt", root / "var/lib/apt")
    unpack_orlop(root)
    return root


@fixture
def image():
    root, kubernetes = Path(folder(), "root"), run(f"{ROOT}/tests/kubernetes/build", "controlplane", seconds=SECONDS).strip()
    run("cp", "-a", "--link", image_without_k3s(), root)
    for program in (*(f"{kubernetes}/{name}" for name in ("kube-apiserver", "kube-controller-manager", "kubectl")),
                    *(f"{CLIENTS}/{name}" for name in ("kine", "etcd", "etcdctl", "etcdutl")), Path(__file__).with_name("k3s")):
        shutil.copy(program, root / "opt")
    (root / "opt/sa.key").write_text(run("openssl", "genrsa", "2048"))
    (root / "opt/kubeconfig").write_text(KUBECONFIG)
    return root


class Network:
    """A bridge in a namespace of its own, where an S3 server runs too."""

    def __init__(self):
        holder = spawn("unshare", "--net", "sh", "-c", "echo; read _")
        holder.stdout.readline()
        self.enter, self.ports, buckets = ["nsenter", f"--target={holder.pid}", "--net"], 0, folder()
        self.ip("link set lo up", "link add lan type bridge", "address add 10.0.0.254/24 dev lan", "link set lan up")
        Path(buckets, "bucket").mkdir()
        Server(["--port", "10.0.0.254:7070", "posix", buckets], program=f"{CLIENTS}/versitygw", wrap=self.enter,
               env={"ROOT_ACCESS_KEY": "key", "ROOT_SECRET_KEY": "secret"})

    def ip(self, *lines):
        run(*self.enter, "ip", "-batch", "-", stdin="\n".join(lines) + "\n")


def copy_disk(source):
    """What a host never changes is linked."""
    root = f"{folder()}/root"
    os.chmod(Path(root).parent, 0o755)
    run("cp", "-a", "--link", source, root)
    for part in "etc", "var", "usr/local":
        shutil.rmtree(f"{root}/{part}")
        run("cp", "-a", f"{source}/{part}", f"{root}/{part}")
    return root


class Machine(Host):
    def __init__(self, network, name, number, disk=None):
        self.network, self.name, self.number, self.root = network, name, number, disk or copy_disk(image())
        Path(self.root, "etc/hostname").write_text(name)
        Path(self.root, "etc/hosts").write_text(f"127.0.0.1 localhost {name}\n")
        self.boot()

    def boot(self):
        """The address arrives after the services have started."""
        super().boot()
        self.run("systemctl start --no-block multi-user.target")
        self.network.ports += 1
        port = f"port{self.network.ports}"
        self.network.ip(f"link add {port} type veth peer name eth0 address 02:00:00:00:00:{self.number:02x} netns {self._pid}",
                        f"link set {port} master lan up")
        self.move(self.number)

    def move(self, number):
        self.number = number
        run("nsenter", f"--target={self._pid}", "--net", "ip", "-batch", "-",
            stdin=f"address flush dev eth0\naddress add 10.0.0.{number}/24 dev eth0\nlink set eth0 up\n")

    def write(self, path, text):
        run(*self._enter(), f"mkdir -p {Path(path).parent}; cat >{path}", stdin=text)

    def install_k3s(self):
        self.write("/etc/systemd/system/k3s.service", UNIT)
        self.run("systemctl daemon-reload; systemctl enable --now k3s")

    def spawn(self, script):
        return spawn(*self._enter(), script)

    def terminal(self, script):
        return Terminal(*self._enter(), script)

    def ctl(self, words, variables=""):
        return self.run(f"{variables} /opt/orlop/orlopctl {words}")

    def kubectl(self, words):
        return self.run(f"/opt/k3s kubectl {words}")

    def await_kubectl(self, words):
        """For a command that can be repeated."""
        return until(lambda: attempt(*self._enter(), f"/opt/k3s kubectl --request-timeout=10s {words}").stdout,
                     f"kubectl {words} on {self.name}", poll_seconds=1)
