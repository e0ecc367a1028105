"""The files of a k3s server, below the root of a Host."""
from testlib import ETCD, Cluster
from testlib.host import K3S, Host, bootstrap_key
from testlib.kine import write_sqlite

TOKEN = "K10abc::server:password"
UNIT = "etc/systemd/system/k3s.service"
CONFIG = "etc/rancher/k3s/config.yaml"


def unit(*arguments):
    return "[Service]\nExecStart=/usr/local/bin/k3s \\\n    server \\\n" + "".join(f"\t'{word}' \\\n" for word in arguments) + "\n"


def host_with(files, name="a"):
    host = Host(name)
    for path, text in files.items():
        host.write(path, text)
    return host


def has_run(host, directory=K3S):
    host.write(f"{directory}/token", TOKEN + "\n")
    host.write(f"{directory}/cred/passwd", "")
    return host


def with_sqlite(host, directory=K3S, value=b"keys"):
    has_run(host, directory).write(f"{directory}/db/state.db", "")
    write_sqlite(host.root / directory / "db/state.db", {bootstrap_key(TOKEN): value, "/registry/old": b"v"})
    return host


def with_etcd(host, *flags):
    etcd = Cluster(*flags, programs=[ETCD])
    etcd[0].data_dir = f"{has_run(host).root}/{K3S}/db/etcd"
    etcd.start()[0].put(bootstrap_key(TOKEN), "keys")
    etcd[0].kill()
    return host


def plan(host, *flags):
    """Of `init --k3s`, with paths as the host sees them."""
    return host.ctl("init", "--k3s", "--dry-run", *host.identity(), *flags).replace(str(host.root), "")


def member_settings(host):
    return dict(line.split("=", 1) for line in (host.files / "member.env").read_text().splitlines() if line[:1].isupper())
