"""The servers and files that hold one Data. Each is made when a row first needs it, and a row names it as {s.NAME}."""
import contextlib
import json
import os
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from functools import cached_property
from pathlib import Path
from typing import IO

from costs.past import await_backup
from interfaces.data import Data
from lib.servers import BUILD, CLIENTS, Run, Server, await_rest

TOOLS = {"orlopctl": BUILD, "orloputl": BUILD, "etcdctl": CLIENTS, "etcdutl": CLIENTS}
SHORTEST_DELAY = "--backup-delay=1s"  # the set-up waits for it


class Store:
    def __init__(self, data: Data, folder: str, stack: contextlib.ExitStack) -> None:
        self.data, self.folder, self.stack = data, folder, stack
        self.prefix, self.output = data.prefix, f"{folder}/output"
        self.last_name = f"item-{data.size - 1:06}"  # of the last key, without the prefix
        self.then = 0  # the last revision of `past` before its values changed

    def words(self, command: str, server: Server | None) -> list[str]:
        tool, *arguments = shlex.split(command.format(s=self))
        flags = [f"--endpoints={server.url}", "--command-timeout=5m"] if server and tool.endswith("ctl") else []
        return [f"{TOOLS[tool]}/{tool}", *flags, *arguments]

    def run(self, command: str, server: Server | None) -> bytes:
        done = subprocess.run(self.words(command, server), capture_output=True, check=False)
        if done.returncode != 0:
            raise SystemExit(f"bench: {shlex.join(done.args)}: {done.stderr.decode()}")
        return done.stdout

    def file(self, name: str, content: bytes) -> str:
        Path(self.folder, name).write_bytes(content)
        return f"{self.folder}/{name}"

    @cached_property
    def dump(self) -> str:
        return self.file("dump", self.data.dump())

    @cached_property
    def changed_dump(self) -> str:
        return self.file("changed-dump", self.data.dump(1))

    @cached_property
    def values(self) -> str:
        return self.file("values", b"".join(self.data.values()))

    def start(self, kind: str, *flags: str, snapshot: str | None = None) -> Server:
        server: Server = self.stack.enter_context(Run(kind, flags, snapshot, parent=self.folder))
        return server

    def revision_of(self, server: Server) -> int:
        return int(json.loads(self.run("orlopctl get none -w json", server))["header"]["revision"])

    @contextlib.contextmanager
    def watching(self, key: str, server: Server) -> Iterator[IO[bytes] | None]:
        """A pipe that becomes readable when the key is next written."""
        words = self.words(f"orlopctl watch {key} --rev={self.revision_of(server) + 1}", server)
        with subprocess.Popen(words, stdout=subprocess.PIPE) as watch:
            try:
                yield watch.stdout
            finally:
                watch.terminate()

    @contextlib.contextmanager
    def advancing(self, server: Server | None, revisions: int, name: str) -> Iterator[None]:
        """Unless `revisions` is 0, the server must make exactly so many."""
        if not server or not revisions:
            yield
            return
        start = self.revision_of(server)
        yield
        if (made := self.revision_of(server) - start) != revisions:
            raise SystemExit(f"bench: {name} must make {revisions} revisions, but has made {made}")

    @cached_property
    def orlop(self) -> Server:
        server = self.start("orlop")
        self.run("orlopctl load {s.dump}", server)
        self.revision = self.revision_of(server)
        self.lease = self.run("orlopctl lease grant 3600", server).split()[1].decode()  # etcd gets it with the snapshot
        self.run("orlopctl snapshot save {s.folder}/snapshot.db", server)
        await_rest(server)
        return server

    @cached_property
    def snapshot(self) -> str:
        assert self.orlop
        return f"{self.folder}/snapshot.db"

    @cached_property
    def snapshot_copy(self) -> str:
        """For `etcdutl hashkv`, which writes to its file."""
        return shutil.copy(self.snapshot, f"{self.folder}/copy.db")

    @cached_property
    def stopped(self) -> str:
        """The data directory of a member that has received the writes."""
        server = self.start("orlop")
        self.run("orlopctl load {s.dump}", server)
        server.stop()
        return f"{server.directory}/data"

    @cached_property
    def etcd(self) -> Server:
        """It has orlop's revisions, so that both print the same."""
        server = self.start("etcd", snapshot=self.snapshot)
        self.run("orlopctl endpoint hashkv", server)  # maps all pages of its file, as the writes would have
        return server

    def with_users(self, kind: str) -> Server:
        server = self.start(kind, snapshot=self.snapshot)
        for command in ("user add root:secret", "user grant-role root root", "user add app:secret", "role add app",
                        "role grant-permission app readwrite {s.prefix} --prefix", "user grant-role app app", "auth enable"):
            self.run(f"orlopctl {command}", server)
        await_rest(server)
        return server

    @cached_property
    def orlop_with_users(self) -> Server:
        return self.with_users("orlop")

    @cached_property
    def etcd_with_users(self) -> Server:
        return self.with_users("etcd")

    @cached_property
    def past(self) -> Server:
        """Every value has changed since `then`, which only the backup has."""
        os.mkdir(f"{self.folder}/backup")
        server = self.start("orlop", f"--backup-target=file://{self.folder}/backup", SHORTEST_DELAY, snapshot=self.snapshot)
        self.run("orlopctl put tick 1", server)
        self.then = self.revision_of(server)
        await_backup(f"file://{self.folder}/backup", self.then)
        self.run("orlopctl load {s.changed_dump}", server)
        await_backup(f"file://{self.folder}/backup", now := self.revision_of(server))
        self.run(f"orlopctl compaction {now} --physical", server)
        await_rest(server)
        return server

    @property
    def backup(self) -> str:
        assert self.past
        return f"file://{self.folder}/backup"

    @cached_property
    def base_backup(self) -> str:
        """It has the keys of the snapshot, and no later values."""
        os.mkdir(f"{self.folder}/base-backup")
        target = f"file://{self.folder}/base-backup"
        with Run("orlop", [f"--backup-target={target}", SHORTEST_DELAY], self.snapshot, parent=self.folder) as server:
            self.run("orlopctl put tick 1", server)
            await_backup(target, self.revision_of(server))
        return target
