"""The cost of a request grows no faster than its work. The sizes are such that quadratic cost would run into a timeout."""

import gzip

from common import PATIENT, PUT, REVOKE, TXN, channel, expect_ok, grant, number, put, txn_of_puts
from testlib import Member, b64, expect, expect_equal, served, test
from testlib.http2 import field


@test
def a_transaction_of_very_many_operations_is_checked_for_duplicates():
    member = Member("--max-txn-ops=1000000", "--max-request-bytes=8000000", *PATIENT).start()
    keys = [f"{i * 7919 % 200_000:06}".encode() for i in range(200_000)]
    duplicate = txn_of_puts([put(keys[77])])
    with channel(member) as c:
        for what, ops in (
            ("puts", txn_of_puts(put(key) for key in keys)),
            ("deletes", b"".join(field(2, field(3, field(1, key))) for key in keys)),
            ("nested puts", b"".join(field(2, field(4, txn_of_puts([put(key)]))) for key in keys)),
        ):
            expect_equal(c.call(TXN, ops + duplicate).error, "etcdserver: duplicate key given in txn request", what)
        expect_ok([c.call(TXN, txn_of_puts(put(key) for key in keys[:20_000]))])


@test
def puts_that_keep_a_value_are_checked_against_very_many_deletes():
    timeout = "--election-timeout=50000"  # a request takes several CPU seconds, and may have a fifth of a core
    member = Member("--max-txn-ops=1000000", "--max-request-bytes=8000000", "--unsafe-no-fsync", timeout).start()
    keys = [f"k{i:05}".encode() for i in range(40_000)]

    def delete(key, end):
        return field(2, field(3, field(1, key) + field(2, end)))

    def keep(kept):
        return txn_of_puts(field(1, key) + number(5, 1) for key in kept)  # ignore_value

    deletes = b"".join(delete(b"d%06d" % i, b"d%06dx" % i) for i in range(200_000))
    with channel(member) as c:
        expect_ok([c.call(TXN, txn_of_puts(put(key) for key in keys))])
        # The check for duplicates lets a delete without an upper bound pass, as in etcd.
        too_late = keep(keys[:-1]) + delete(b"z", b"\0") + delete(keys[-1], b"\0") + keep(keys[-1:])
        expect_equal(c.call(TXN, deletes + too_late).error, "etcdserver: key not found", "a put of a deleted key")
        expect_ok([c.call(TXN, deletes + keep(keys) + delete(b"z", b"\0"))])
    last = served(member.url, "kv/range", {"key": b64("k39999")})["kvs"][0]
    expect_equal((last["value"], last["version"]), (b64("v"), "2"), "value and version")


def log_in(member, name):
    return b"token", served(member.url, "auth/authenticate", {"name": name, "password": "secret"})["token"].encode()


@test
def a_users_put_does_not_read_all_keys_of_its_lease():
    member = Member("--bcrypt-cost=4", *PATIENT).start()
    steps = [
        ("user/add", {"name": "root", "password": "secret"}),
        ("user/grant", {"user": "root", "role": "root"}),
        ("user/add", {"name": "app", "password": "secret"}),
        ("role/add", {"name": "app"}),
        ("user/grant", {"user": "app", "role": "app"}),
    ]
    steps += [("role/grant", {"name": "app", "perm": {"permType": "WRITE", "key": b64(f"{p}/"), "range_end": b64(f"{p}0")}}) for p in "bd"]
    for route, body in [*steps, ("enable", {})]:
        served(member.url, f"auth/{route}", body)
    with channel(member, log_in(member, "app")) as app, channel(member, log_in(member, "root")) as root:
        grant(app, 7)
        batches = (txn_of_puts(put(f"{'bd'[j % 2]}/{i}/{j}", lease=7) for j in range(100)) for i in range(400))
        expect_ok(app.call_all(TXN, batches, at_once=400))
        for foreign in "a", "b0", "c", "e":  # before, between and behind the user's ranges
            expect_ok([root.call(PUT, put(foreign, lease=7))])
            for call in (
                app.call(PUT, put("b/x", lease=7)),
                app.call(REVOKE, number(1, 7)),
                app.call("/etcdserverpb.Lease/LeaseKeepAlive", number(1, 7)),
            ):
                expect_equal(call.error, "etcdserver: permission denied", f"with {foreign} on the lease")
            expect_ok([root.call(PUT, put(foreign)), app.call(PUT, put("b/x", lease=7))])


@test
def other_clients_are_served_between_compressed_requests():
    member = Member(*PATIENT, "--io-threads=1").start()
    packed = gzip.compress(put("k", bytes(1_000_000)))
    with channel(member, (b"grpc-encoding", b"gzip")) as busy, channel(member) as other:
        expect_ok([busy.call(PUT, put("a")), other.call(PUT, put("a"))])
        member.server.pause()
        calls = [busy.start(PUT, packed, compressed=True) for _ in range(30)]
        busy.flush()
        calls.append(other.start(PUT, put("other")))
        other.flush()
        member.server.resume()
        busy.wait()
        other.wait()
    expect_ok(calls)
    before = int(served(member.url, "kv/range", {"key": b64("other")})["kvs"][0]["mod_revision"]) - 4
    expect(before < 15, f"{before} of 30 compressed requests went before the other client's")
