"""Remembers what a check of C files found good, until something that it read changes: what ccache is for a compiler. A good answer is an
empty file in $ORLOP_CACHE, named after the command and the content of the source and all its headers, as the build has noted them."""
import contextlib
import functools
import hashlib
import json
import os
import subprocess
import time
from pathlib import Path

from testlib import CACHE, FULL, ROOT

KEPT_SECONDS = 30 * 24 * 3600  # after the last use


@functools.lru_cache(maxsize=None)
def content(path: str) -> bytes:
    with open(path, "rb") as f:
        return hashlib.sha256(f.read()).digest()


@functools.lru_cache(maxsize=None)
def name_and_content(build: str, file: str) -> bytes:
    path = os.path.normpath(os.path.join(build, file))
    return path.removeprefix(ROOT).encode() + b"\0" + content(path)


def compile_commands(build: str | Path) -> list[dict[str, str]]:
    """The mutants of the cluster simulator are a second copy of most of the server, which only the full run builds."""
    rows = json.loads(Path(build, "compile_commands.json").read_text())
    return [row for row in rows if FULL or not row["output"].startswith("tests/sim/cluster_sim_mutants.")]


def noted_inputs(build: str) -> dict[str, list[str]]:
    """What each object was compiled from; none for those that were not, or before their source changed."""
    said = subprocess.run(["ninja", "-C", build, "-t", "deps"], check=True, capture_output=True, text=True).stdout
    blocks = (block.split("\n    ") for block in said.strip().split("\n\n"))
    return {first.split(":")[0]: files for first, *files in blocks if first.endswith("(VALID)")}


class Unchanged:
    """`about` is all that decides beside the files: the checking program, its version, its settings."""

    def __init__(self, build: str, name: str, about: str):
        self.build, self.about = build, about
        self.inputs = noted_inputs(build)
        self.folder = CACHE / f"unchanged-{name}"
        self.folder.mkdir(parents=True, exist_ok=True)
        for file in self.folder.iterdir():
            with contextlib.suppress(FileNotFoundError):  # another run does the same
                if file.stat().st_mtime < time.time() - KEPT_SECONDS:
                    file.unlink()

    def _place(self, command: dict[str, str]) -> Path | None:
        files = self.inputs.get(command["output"])
        if not files or not all(os.path.exists(os.path.join(self.build, file)) for file in files):  # a stale object may name a deleted one
            return None
        key = hashlib.sha256(f"{self.about}\0{command['command']}".replace(ROOT, "").encode())
        for file in files:
            key.update(name_and_content(self.build, file))
        return self.folder / key.hexdigest()

    def is_good(self, command: dict[str, str]) -> bool:
        """`command` is a row of compile_commands.json."""
        place = self._place(command)
        if place is None or not place.exists():
            return False
        place.touch()
        return True

    def remember(self, command: dict[str, str]) -> None:
        place = self._place(command)
        if place is not None:
            place.touch()
