"""The three kinds of side that a row has: a command, a load program, and requests to the JSON gateway.

A load program is started as PROGRAM ENGINE TARGET VALUES KEYS. TARGET is an address or a path, VALUES a file with the values of
Data.values(), and KEYS their number in the store. For each line LOAD SIZE STRIDE THREADS CALLS, its threads share CALLS calls of
LOAD. Call N takes SIZE keys from number N * STRIDE % (KEYS - SIZE + 1) on. It then prints the number of pairs that it has read or
written, and a checksum: the sum of each key's last byte and each value's length. The loads `lock` and `elect` count their calls
instead, and each thread has a lock of its own. `create_ttl` counts the keys that it has created, each with a new name. In `add`, all
threads share a new counter, and the checksum is the sum of its values. The first line has one thread, so that a load can create its
session or its watch cache then.
"""
import base64
import contextlib
import http.client
import io
import json
import os
import re
import select
import shutil
import subprocess
import termios
import zlib
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO, Any

from interfaces.meter import Cost, metered
from interfaces.programs import ENVIRONMENT
from interfaces.store import Store
from lib.servers import BUILD, Process, Server, await_rest

Measure = Callable[[int, int, int], Cost]  # takes the size, the threads and the calls
STRIDE, FILL_KEYS, CHUNK_BYTES = 7919, 100, 1 << 16
WARM_UP_PASSES = 4  # over an embedded store, because the block cache starts small and grows with its misses
CALLS_MAX, WATCHES_MAX = 1_000_000, 200  # the server ends a connection that cancels thousands of streams in a second


def read_until(stream: io.BufferedIOBase, proof: bytes, count: int) -> bytes:
    """For a watch or a leader, which does not end by itself."""
    output, at, pattern = bytearray(), 0, re.compile(proof)
    while count > 0 and (chunk := stream.read1(CHUNK_BYTES)):
        output += chunk
        ends = [match.end() for match in pattern.finditer(output, at)]
        at, count = max(ends, default=at), count - len(ends)
    return bytes(output)


def terminal() -> tuple[int, int]:
    ends = os.openpty()
    termios.tcsetwinsize(ends[0], (24, 120))
    return ends


def read_all(stream: io.BufferedIOBase) -> bytes:
    output = bytearray()
    with contextlib.suppress(OSError):  # a terminal ends with EIO
        while chunk := stream.read1(CHUNK_BYTES):
            output += chunk
    return bytes(output)


def count_items(cost: Cost, output: bytes, proof: bytes, has_checksum: bool) -> None:
    """`proof` matches each item, or its group captures their number. The checksum leaves out the header before the first."""
    pattern = re.compile(proof)
    cost.items += sum(map(int, pattern.findall(output))) if pattern.groups else len(pattern.findall(output))
    if has_checksum and (first := pattern.search(output)):
        cost.checksum += zlib.crc32(output[first.start():].translate(None, b" \n"))  # etcd's JSON has spaces at random


@dataclass(frozen=True)
class Command:
    """The CPU time is that of the command and its server, and the memory that of the command."""
    text: str
    server: str | None  # its name in Store
    proof: bytes
    has_checksum: bool = False  # the peer must print the same
    is_summary: bool = False  # the proof matches once, for all items
    on_terminal: bool = False
    before: str = ""  # a command that prepares the call, so that a measurement has only one
    after: str = ""  # a command whose output is checked in place of this one's
    until: str = ""  # a key whose write ends the call, for a command that neither ends nor prints; it needs `before`
    revisions: int = 0  # if not 0, each call must make so many
    plus: str = ""  # a second command whose cost is added, for a side that reads two states
    input: Callable[[int], bytes] = lambda size: b""

    @property
    def name(self) -> str:
        return " + ".join(" ".join(word for word in text.split() if "{" not in word) for text in (self.text, self.plus) if text)

    @property
    def calls_max(self) -> int:
        return 1 if self.before else CALLS_MAX

    def call(self, store: Store, server: Server | None, size: int, cost: Cost, written: IO[bytes] | None = None) -> bytes:
        shutil.rmtree(store.output, ignore_errors=True)
        os.mkdir(store.output)
        reader, writer = terminal() if self.on_terminal else os.pipe()
        with open(reader, "rb") as stream, subprocess.Popen(
                [f"{BUILD}/bench/usage", f"{store.output}/usage", *store.words(self.text, server)],
                stdin=subprocess.PIPE, stdout=writer, stderr=subprocess.PIPE) as process, ThreadPoolExecutor(1) as pool:
            os.close(writer)
            errors = pool.submit(lambda: process.communicate(self.input(size))[1])
            output = b""
            if self.text.split()[1] in ("watch", "elect"):
                output = read_until(stream, self.proof, size)
                process.terminate()
            elif written:
                select.select([written, stream], [], [])  # the stream ends if the command fails
                process.terminate()
            output += read_all(stream)
        if process.returncode != 0:
            raise SystemExit(f"bench: {self.name}: {errors.result().decode()}")
        cpu_us, memory_kib = map(int, Path(store.output, "usage").read_text().split())
        cost.cpu_us, cost.memory_kib = cost.cpu_us + cpu_us, max(cost.memory_kib, memory_kib)
        return output

    @contextlib.contextmanager
    def prepared(self, store: Store, server: Server | None) -> Iterator[IO[bytes] | None]:
        """Runs `before`, and yields the watch of `until`."""
        if not self.before:
            yield None
            return
        assert server
        store.run(self.before, server)
        with store.watching(self.until, server) if self.until else contextlib.nullcontext() as written:
            await_rest(server)
            yield written

    @contextlib.contextmanager
    def opened(self, store: Store, writes: bool) -> Iterator[Measure]:
        server = getattr(store, self.server) if self.server else None
        store.words(self.text, server)  # makes the files that it names

        def measure(size: int, threads: int, calls: int) -> Cost:
            with (self.prepared(store, server) as written, store.advancing(server, calls * self.revisions, self.name),
                  metered(calls, [server] if server else [], server, writes) as cost):
                outputs = [self.call(store, server, size, cost, written) for _ in range(calls)]
                others = [replace(self, text=self.plus).call(store, server, size, cost) for _ in range(calls if self.plus else 0)]
            if any(len(re.findall(self.proof, output)) != size for output in others):
                raise SystemExit(f"bench: {self.plus} must print {size} items")
            for output in [store.run(self.after, server)] * calls if self.after else outputs:
                count_items(cost, output, self.proof, self.has_checksum)
            cost.items *= size if self.is_summary else 1
            return cost

        yield measure


@dataclass(frozen=True)
class Program:
    """The CPU time and the memory are those of the program alone. Every client talks to the same orlop."""
    name: str
    command: Callable[[], list[str]]
    engine: str
    is_embedded: bool = False
    load: str = ""
    revisions: int = 0  # if not 0, each call must make so many

    @property
    def calls_max(self) -> int:
        return WATCHES_MAX if self.load in ("watch", "follow") else CALLS_MAX

    @contextlib.contextmanager
    def started(self, store: Store, target: str) -> Iterator[tuple[Process, Callable[..., list[int]]]]:
        def ask(*words: object) -> list[int]:
            assert child.stdin and child.stdout
            print(*words, file=child.stdin, flush=True)
            if not (line := child.stdout.readline()):
                raise SystemExit(f"bench: {self.name} has failed in {words[0]}")
            return list(map(int, line.split()))

        with subprocess.Popen([*self.command(), self.engine, target, store.values, str(store.data.size)], env=os.environ | ENVIRONMENT,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as child:
            yield Process(child.pid), ask

    def filled(self, store: Store) -> str:
        """The path of the embedded store, which is opened again for each row."""
        path, batch = f"{store.folder}/{self.name}", min(FILL_KEYS, store.data.size)
        if not os.path.exists(path):
            with self.started(store, path) as (_, ask):
                ask("txn", batch, batch, 1, store.data.size // batch)
        return path

    @contextlib.contextmanager
    def opened(self, store: Store, writes: bool) -> Iterator[Measure]:
        def measure(size: int, threads: int, calls: int) -> Cost:
            process.forget_high()
            with (store.advancing(server, calls * self.revisions, f"{self.name}'s {self.load}"),
                  metered(calls, [process], server, writes and self.is_embedded) as cost):
                cost.items, cost.checksum = ask(self.load, size, 0 if self.load == "watch" else STRIDE, threads, calls)
            cost.memory_kib = process.rss_kib(high=True)
            return cost

        server = None if self.is_embedded else store.orlop
        with self.started(store, f"127.0.0.1:{server.port}" if server else self.filled(store)) as (process, ask):
            ask(self.load, 1, 0, 1, 1)  # connects
            if self.is_embedded:
                ask("list", batch := min(FILL_KEYS, store.data.size), batch, 1, WARM_UP_PASSES * store.data.size // batch)
                await_rest(process)
            yield measure


def encoded(content: bytes) -> str:
    return base64.b64encode(content).decode()


@dataclass(frozen=True)
class Post:
    """The CPU time and the memory are the server's. Each thread keeps its connection."""
    name: str
    server: str  # its name in Store
    path: str
    body: Callable[[int, bytes], dict[str, Any]]  # takes the size and a value
    proof: bytes
    calls_max = CALLS_MAX

    def send(self, server: Server, body: bytes, headers: dict[str, str], size: int, calls: int) -> list[bytes]:
        outputs = []
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port)) as connection:
            for _ in range(calls):
                connection.request("POST", f"/v3/{self.path}", body, headers)
                response = connection.getresponse()
                outputs.append(read_until(response, self.proof, size) if self.path == "watch" else response.read())
                if self.path == "watch":
                    connection.close()
        return outputs

    @contextlib.contextmanager
    def opened(self, store: Store, writes: bool) -> Iterator[Measure]:
        def measure(size: int, threads: int, calls: int) -> Cost:
            body = json.dumps(self.body(size, value)).encode()
            server.forget_high()
            with metered(calls, [server], server, writes) as cost, ThreadPoolExecutor(threads) as pool:
                shares = list(pool.map(lambda _: self.send(server, body, headers, size, calls // threads), range(threads)))
            cost.memory_kib = server.rss_kib(high=True)
            for output in (output for share in shares for output in share):
                count_items(cost, output, self.proof, has_checksum=self.path == "kv/range")
            return cost

        server, value, headers = getattr(store, self.server), store.data.values()[0], {}
        if self.server.endswith("_with_users"):
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port)) as login:
                login.request("POST", "/v3/auth/authenticate", json.dumps({"name": "app", "password": "secret"}))
                headers["Authorization"] = json.load(login.getresponse())["token"]
        yield measure
