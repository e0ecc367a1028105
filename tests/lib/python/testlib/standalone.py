"""Command lines for a Server on its own, for tests that need control over every flag. Others use Member."""
from collections.abc import Sequence

from .ports import free_port
from .programs import ETCDCTL, run
from .server import Server
from .wait import PATIENCE


def urls(client: str | None = None, peer: str | None = None) -> list[str]:
    """The URL flags of a member named "default", on free ports unless they are given."""
    client = client or f"http://127.0.0.1:{free_port()}"
    peer = peer or f"http://127.0.0.1:{free_port()}"
    return [f"--listen-client-urls={client}", f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}"]


def client_url(arguments: Sequence[str]) -> str:
    return next(a for a in arguments if a.startswith("--listen-client-urls=")).split("=", 1)[1]


def port_of(server: Server) -> int:
    return int(client_url(server.arguments).rsplit(":", 1)[1])


def etcdctl(url: str, *words: object, extra: Sequence[str] = ()) -> str:
    """The output of an etcdctl command that must succeed."""
    return run(ETCDCTL, f"--endpoints={url}", f"--dial-timeout={PATIENCE}s", f"--command-timeout={PATIENCE}s", *extra, *words)
