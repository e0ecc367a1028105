"""A network namespace with its own name server, so that no query of a test leaves it."""
import os
import subprocess
import sys
from pathlib import Path

from .runner import folder

_ENTER = 'ip link set lo up && mount --bind "$0/resolv" /etc/resolv.conf && exec "$1" -I -S "$2" "$0/zone"'


class Room:
    """`there` is false where namespaces are not allowed. A command runs inside when `wrap` precedes it."""

    def __init__(self, zone: str) -> None:
        here = Path(folder())
        (here / "zone").write_text(zone)
        (here / "resolv").write_text("nameserver 127.0.0.1\noptions timeout:1 attempts:1\n")
        command = ["unshare", "--net", "--mount", "sh", "-c", _ENTER, str(here), os.path.realpath(sys.executable),
                   str(Path(__file__).with_name("name_server.py"))]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        self.there = self.process.stdout is not None and self.process.stdout.readline() == "ready\n"
        self.wrap = ["nsenter", f"--target={self.process.pid}", "--net", "--mount"]

    def __enter__(self) -> "Room":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.communicate()
