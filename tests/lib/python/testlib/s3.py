"""A real S3 server."""
import socket
from pathlib import Path

from .ports import free_port
from .programs import CLIENTS
from .runner import folder
from .server import Server
from .wait import until


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def start_s3() -> tuple[str, dict[str, str]]:
    """Returns the directory that holds the bucket, and the environment that leads to it."""
    port, place = free_port(), folder()
    env = {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret/+", "AWS_ENDPOINT_URL": f"http://127.0.0.1:{port}"}
    Path(place, "bucket").mkdir()
    Server(["--port", f"127.0.0.1:{port}", "posix", place], program=f"{CLIENTS}/versitygw",
           env={"ROOT_ACCESS_KEY": "key", "ROOT_SECRET_KEY": "secret/+"})
    until(lambda: _listens(port), "the S3 gateway")
    return place, env
