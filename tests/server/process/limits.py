"""Every row of the table of limits in docs/reference/limits.md: one step past it there is a clear answer, soon, and the member has not grown."""
import base64
import contextlib
import os
import re
import socket
import subprocess

from testlib import CLIENTS, client_url, etcdctl, ended, expect, folder, port_of, post_text, served, started, test, urls
from testlib.channel import Channel
from testlib.http2 import DATA, END_HEADERS, END_STREAM, GOAWAY, HEADERS, PING, RESET, WINDOW, Connection, call, field, frame, literal, message, request, varint
from memory import next_end, open_calls, text64

PAGE = os.path.join(os.path.dirname(os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))), "docs", "reference", "limits.md")
MEMORY_KB = 200000  # of the member, at most; it takes a quarter of that
SECONDS = 60        # for each row; they take less than one on a machine that has time


def put(url, size):
    return post_text(url, "kv/put", {"key": "YQ==", "value": base64.b64encode(bytes(size)).decode()})


def delete_much(url: str) -> str:
    for n in range(5):
        post_text(url, "kv/put", {"key": base64.b64encode(f"d{n}".encode()).decode(), "value": base64.b64encode(bytes(600000)).decode()})
    return post_text(url, "kv/deleterange", {"key": "ZA==", "range_end": "ZQ==", "prev_kv": True})


def nested(count: int, body: bytes = b"") -> bytes:
    """A transaction in a transaction, and so on."""
    for _ in range(count):
        inner = b"\x22" + varint(len(body)) + body
        body = b"\x12" + varint(len(inner)) + inner
    return body


def many_messages(url, port):
    return post_text(url, "kv/txn", b'{"success":[{"request_txn":' * 200 + b"{}" + b"}]}" * 200) + " ".join(call(port, "/etcdserverpb.KV/Txn", nested(200)))


def long_head(port):
    with socket.create_connection(("127.0.0.1", port), SECONDS) as s:
        s.sendall(b"GET /version HTTP/1.1\r\nHost: x\r\n" + b"X-A: " + b"b" * 70000 + b"\r\n\r\n")
        return s.recv(1000).decode()


def long_body(port: int) -> str:
    """The answer comes before its end, and is read even if the rest cannot be sent."""
    with socket.create_connection(("127.0.0.1", port), SECONDS) as s:
        s.sendall(b"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 20000000\r\n\r\n")
        with contextlib.suppress(OSError):
            s.sendall(b" " * 20000000)
        return s.recv(1000).decode()


def long_headers(port):
    with Connection(port) as c:
        c.send(frame(HEADERS, END_STREAM, 1, request("/etcdserverpb.KV/Range")))
        try:
            for _ in range(12000):  # 1.4 MiB, by a hundred bytes in a frame
                c.send(frame(9, 0, 1, literal(b"a", b"b" * 100)))
            ended_by = [kind for kind, *_ in c.frames()]
        except ConnectionError:
            return "the connection is closed"
    return "the connection is closed" if HEADERS not in ended_by else "an answer"


def many_calls(port):
    """Watches of nothing, each of which stays open."""
    with Connection(port) as c:
        c.send(b"".join(frame(HEADERS, END_HEADERS, 2 * i + 1, request("/etcdserverpb.Watch/Watch")) for i in range(101)))
        return next("REFUSED_STREAM" for kind, _, stream, payload in c.frames() if kind == RESET and payload == bytes([0, 0, 0, 7]) and stream == 201)


def many_pings(port):
    with Connection(port) as c:
        c.send(frame(HEADERS, END_HEADERS, 1, request("/etcdserverpb.Watch/Watch")) + frame(PING, 0, 0, bytes(8)) * 5)
        return next(payload for kind, *_, payload in c.frames() if kind == GOAWAY)[8:].decode()


def many_halves(port):
    """Puts that never end: all begin, and then each sends as much as its window allows."""
    streams = range(1, 201, 2)
    with Connection(port) as c:
        c.send(b"".join(frame(HEADERS, END_HEADERS, stream, request("/etcdserverpb.KV/Put")) for stream in streams))
        c.send(b"".join(frame(DATA, 0, stream, b"\0" + (2000000).to_bytes(4, "big") + bytes(16000)) for stream in streams))
        return next_end(c)["grpc-message"]


def large_leased_value(url):
    lease = etcdctl(url, "lease", "grant", "600").split()[1]
    return post_text(url, "kv/put", {"key": text64("leased"), "value": text64("x" * 1200000), "lease": int(lease, 16)})


def fill_lease(url: str) -> str:
    served(url, "lease/grant", {"ID": 7, "TTL": 3600})
    for n in range(50):
        answer = post_text(url, "kv/txn", {"success": [{"request_put": {"key": text64(f"l{n}/{i}"), "lease": 7}} for i in range(100)]})
    return answer


def many_leases(port: int) -> str:
    with Channel(port) as c:
        return c.call_all("/etcdserverpb.Lease/LeaseGrant", [b"\x08" + varint(3600)] * 13000, at_once=50)[-1].error


def many_snapshots(port):
    """Of 20 MB, which nobody reads."""
    opened = []
    try:
        for _ in range(4):
            opened.append(Connection(port))
            opened[-1].send(frame(HEADERS, END_HEADERS, 1, request("/etcdserverpb.Maintenance/Snapshot")) + frame(DATA, END_STREAM, 1, message(b"")))
            next(kind for kind, *_ in opened[-1].frames() if kind == DATA)
        return call(port, "/etcdserverpb.Maintenance/Snapshot", b"")[1]
    finally:
        for c in opened:
            c.__exit__()


def many_streams(port: int) -> str:
    with open_calls(port, "/etcdserverpb.Watch/Watch", b"", 1000) as c:
        return next_end(c)["grpc-message"]


def large_file():
    path = os.path.join(folder(), "config")
    with open(path, "w") as f:
        f.write("#" * (1 << 20) + "\n")
    return ended([f"--config-file={path}"])[2]


def past(url, port):
    """By the first word of each row: what happens."""
    return {
        "a write": lambda: put(url, 1600000),
        "any message": lambda: put(url, 2100000),
        "operations in one list of a transaction": lambda: post_text(url, "kv/txn", {"success": [{"request_range": {"key": "YQ=="}}] * 129}),
        "protobuf nesting depth": lambda: many_messages(url, port),
        "JSON nesting depth": lambda: post_text(url, "kv/put", b'{"x":' + b"[" * 10001 + b"]" * 10001 + b"}"),
        "a JSON body": lambda: long_body(port),
        "headers over HTTP/1": lambda: long_head(port),
        "headers over HTTP/2": lambda: long_headers(port),
        "concurrent streams per connection": lambda: many_calls(port),
        "keepalive pings while streams are open": lambda: many_pings(port),
        "a write, whatever `--max-request-bytes` allows": lambda: subprocess.run([os.path.join(CLIENTS, "etcdctl"), f"--endpoints={url}", "--dial-timeout=60s", "--command-timeout=60s", "--max-request-bytes=9000000", "put", "k"],
                                                   input="x" * 5000000, capture_output=True, text=True, timeout=SECONDS).stderr,
        "concurrent snapshot downloads": lambda: many_snapshots(port),
        "peer URLs of a member": lambda: post_text(url, "cluster/member/add", {"peerURLs": [f"unix://s{n}" for n in range(257)], "isLearner": True}),
        "a user or role name": lambda: min((post_text(url, f"auth/{what}/add", {"name": "n" * 32769}) for what in ("user", "role")), key=len),
        "a password": lambda: post_text(url, "auth/user/add", {"name": "a", "password": "x" * 73}),
        "the configuration file": large_file,
    }


def rows():
    with open(PAGE) as f:
        table = f.read().split("\n## Requests\n")[1].split("\n## ")[0]
    found = [line.strip("| \n").split(" | ") for line in table.splitlines() if line.startswith("| ")][2:]
    expect(found, "no limits in the page")
    return {what: re.findall("`([^`]+)`", end) or [end] for what, _, end in found}


@test
def limits_are_kept():
    with started([*urls(), "--max-concurrent-streams=100"]) as plain, \
            started([*urls(), "--max-request-bytes=9000000", "--max-txn-ops=100000", "--memory-budget-bytes=16777216"]) as small:
        url = client_url(plain.process.args)
        port = port_of(plain)
        for i in range(20):
            etcdctl(url, "put", f"k{i}", "x" * 100000)
        tries = past(url, port)
        tries["a write, whatever `--max-request-bytes` allows"] = past(client_url(small.process.args), port)["a write, whatever `--max-request-bytes` allows"]
        tries["data that one write deletes or reads"] = lambda: delete_much(client_url(small.process.args))
        tries["operations in a transaction, whatever `--max-txn-ops` allows"] = lambda: post_text(
            client_url(small.process.args), "kv/txn", {"success": [{"request_put": {"key": text64(f"{n:05}")}} for n in range(8000)]})
        tries["memory of open streams and watchers"] = lambda: many_streams(port_of(small))
        tries["partly received requests"] = lambda: many_halves(port_of(small))
        tries["a key"] = lambda: post_text(client_url(small.process.args), "kv/put", {"key": text64("k" * 5000)})
        tries["keys on one lease"] = lambda: fill_lease(client_url(small.process.args))
        tries["a value with a lease, or with a TTL unless the store is an embedded sole member"] = lambda: large_leased_value(
            client_url(small.process.args))
        tries["leases"] = lambda: many_leases(port_of(small))
        documented = rows() | {"the configuration file": ["is larger than 1048576 bytes"]}  # from the page's other table
        expect(tries.keys() == documented.keys(), f"only in one: {tries.keys() ^ documented.keys()}")
        for what, says in documented.items():
            try:
                answer = tries[what]()
            except (OSError, StopIteration) as e:
                answer = repr(e)
            expect(all(words in answer for words in says), f"{what}: {says} wanted, got {answer[-300:]}")
            etcdctl(url, "get", "k1")
        with open(f"/proc/{plain.process.pid}/status") as f:
            memory = next(int(line.split()[1]) for line in f if line.startswith("VmHWM"))
        print(f"the member had {memory} kB at most")
        expect(memory < MEMORY_KB, f"{memory} kB")


@test
def a_sorted_stream_of_many_chunks_ends_well() -> None:
    """Each is small, so the next may be twice as large."""
    with started([*urls(), "--max-txn-ops=5000"]) as member:
        for at in range(0, 50000, 5000):
            served(client_url(member.process.args), "kv/txn", {"success": [{"request_put": {"key": text64(f"{n:05}")}} for n in range(at, at + 5000)]})
        with Connection(port_of(member)) as c:
            window = (1 << 30).to_bytes(4, "big")
            everything_by_revision = field(1, b"\0") + field(2, b"\0") + b"\x18" + varint(2**64 - 1) + b"\x30\x03"  # with a limit of -1
            c.send(frame(HEADERS, END_HEADERS, 1, request("/etcdserverpb.KV/RangeStream")) + frame(WINDOW, 0, 0, window) + frame(WINDOW, 0, 1, window) +
                   frame(DATA, END_STREAM, 1, message(everything_by_revision)))
            end = next_end(c)
            expect(end["grpc-status"] == "0", end)


@test
def the_deepest_write_that_is_taken_is_applied() -> None:
    """Its entry is one level deeper than the request."""
    compare, put = b"\x0a\x03\x1a\x01k", b"\x12\x05\x12\x03\x0a\x01k"
    with started([*urls(), "--max-txn-ops=1000"]) as member:
        answer = call(port_of(member), "/etcdserverpb.KV/Txn", put + nested(149, compare))
        expect(answer == ("0", ""), f"{answer}: {member.text()[-300:]}")
        answer = call(port_of(member), "/etcdserverpb.KV/Txn", put + nested(150))
        expect("error unmarshalling request" in answer[1], answer)
