"""The real kine, k3s's datastore, with the requests that the API server sends to it."""
import base64
import contextlib
import json
import signal
import sqlite3
from pathlib import Path
from typing import Any

from .channel import Channel
from .etcd_files import decode, encode
from .ports import free_port
from .programs import CLIENTS, ETCDCTL, attempt, run
from .runner import expect, folder
from .server import Server
from .wait import PATIENCE, until

_VERSION, _MOD = 0, 2  # Compare.target


def write_sqlite(path: Path, keys: dict[str, bytes]) -> None:
    """A database in kine's layout, for tests that need no running kine."""
    with contextlib.closing(sqlite3.connect(path)) as db, db:
        db.execute("CREATE TABLE kine (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT, created INTEGER, deleted INTEGER,"
                   " create_revision INTEGER, prev_revision INTEGER, lease INTEGER, value BLOB, old_value BLOB)")
        db.executemany("INSERT INTO kine VALUES (NULL, ?, 1, 0, 0, 0, 0, ?, NULL)", {"compact_rev_key": b"", **keys}.items())


class Kine:
    """On SQLite in `directory`, unless `endpoint` names another database. Writes need the default `url`."""

    def __init__(self, *flags: str, directory: str = "", endpoint: str = "", url: str = "", client_flags: tuple[str, ...] = ()) -> None:
        self.dir = directory or folder()
        self.database = f"{self.dir}/db/state.db"
        self.port = free_port()
        self.url = url or f"http://127.0.0.1:{self.port}"
        self.ctl = [ETCDCTL, f"--endpoints={self.url}", f"--command-timeout={PATIENCE}s", *client_flags]
        listen = self.url.replace("unixs:", "unix:")
        self.server = Server([f"--listen-address={listen}", f"--endpoint={endpoint or 'sqlite://'}", "--metrics-bind-address=0", *flags],
                             program=f"{CLIENTS}/kine", cwd=self.dir)
        self.server.wait_log("Kine available")
        until(lambda: attempt(*self.ctl, "get", "/registry/health").returncode == 0, "kine to serve")
        self._channel: Channel | None = None

    def _txn(self, compare: dict[int, Any], success: dict[int, bytes], failure: dict[int, bytes] | None) -> int:
        self._channel = self._channel or Channel(self.port)
        request = {1: encode(compare), 2: encode(success), **({3: encode(failure)} if failure else {})}
        call = self._channel.call("/etcdserverpb.KV/Txn", encode(request))
        response = decode(call.response)
        expect(response.get(2), f"kine rejected a write of {compare[3]!r}: {call.error}")
        return int(decode(response[1])[3])

    def put(self, key: str, value: bytes, revision: int = 0, ttl: int = 0) -> int:
        """Creates the key, or updates it from `revision`. Returns the new revision."""
        name = key.encode()
        return self._txn({2: _MOD, 3: name, 6: revision}, {2: encode({1: name, 2: value, 3: ttl})},
                         {1: encode({1: name})} if revision else None)

    def delete(self, key: str, revision: int) -> int:
        name = encode({1: key.encode()})
        return self._txn({2: _MOD, 3: key.encode(), 6: revision}, {3: name}, {1: name})

    def note_compaction(self, version: int, revision: int) -> int:
        """The API server's write of its compaction key."""
        name = b"compact_rev_key"
        return self._txn({2: _VERSION, 3: name, 4: version}, {2: encode({1: name, 2: str(revision).encode()})}, {1: encode({1: name})})

    def get(self, *words: str) -> dict[bytes, dict[str, Any]]:
        return by_key(json.loads(run(*self.ctl, "get", "-w", "json", *words)))

    def kill(self) -> None:
        """Leaves the -wal and -shm files behind."""
        self.server.stop(signal.SIGKILL)


def by_key(response: dict[str, Any]) -> dict[bytes, dict[str, Any]]:
    """The pairs of `etcdctl get -w json`."""
    return {base64.b64decode(kv["key"]): kv for kv in response.get("kvs", [])}
