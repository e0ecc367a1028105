"""Peak RSS stays within --memory-budget."""

import contextlib
import os

from common import GRANT, PUT, RANGE, REVOKE, TXN, channel, expect_ok, expect_within_budget, grant, number, put, small_member, txn_of_puts
from testlib import b64, expect, expect_equal, metric, port_of, post_text, served, test
from testlib.http2 import DATA, END_HEADERS, END_STREAM, HEADERS, WINDOW, Connection, field, frame, message, request, varint


def key_count(member):
    return int(served(member.url, "kv/range", {"key": b64("\0"), "range_end": b64("\0"), "count_only": True}).get("count", 0))


@test
def a_client_that_floods_leaves_leases_for_one_whose_own_have_ended():
    member = small_member()
    with channel(member) as old, channel(member) as flood:
        expect_ok(old.call_all(GRANT, (number(1, 3600) + number(2, lease) for lease in range(1, 2001)), at_once=500))
        expect_ok(old.call_all(REVOKE, (number(1, lease) for lease in range(1, 2001)), at_once=500))
        calls = flood.call_all(GRANT, [number(1, 3600)] * 42_000, at_once=500)
        granted = sum(call.status == "0" for call in calls)
        expect(granted >= 45_000 * 7 // 8 - 500 and "too many leases" in calls[-1].error, f"{granted} leases, and then {calls[-1].error!r}")
        expect_ok(old.call_all(GRANT, [number(1, 3600)] * 100))
    expect_within_budget(member)


@test
def a_lease_takes_only_as_many_keys_as_can_expire_within_the_budget():
    member = small_member()
    with channel(member) as c:
        grant(c, 7)
        grant(c, 8)
        batches = (
            txn_of_puts(put(f"/registry/events/default/pod-{i:04}-{j:03}.0123456789", lease=7) for j in range(100)) for i in range(400)
        )
        calls = c.call_all(TXN, batches, at_once=50)
        expect_ok(calls[:50])
        expect("this lease has too many keys" in calls[-1].error, calls[-1].error)
        expect_equal(key_count(member), 100 * sum(call.status == "0" for call in calls), "keys")
        expect_ok([c.call(PUT, put("other", lease=8))])
        expect("requests refused because of overload" in (report := member.attempt("doctor").stdout), report)
        member.restart()
    with channel(member) as c:
        c.call_all(PUT, (put(f"/after-restart/{i}", lease=7) for i in range(1500)), at_once=50)
        # One of these started a check, which the later ones may have overtaken.
        expect("this lease has too many keys" in c.call(PUT, put("last", lease=7)).error, "a restart makes the lease look empty")
        expect_ok([c.call(REVOKE, number(1, 7))])
        expect_equal(key_count(member), 1, "keys after the revoke")
        grant(c, 7)
        expect_ok([c.call(PUT, put("new", lease=7))])
    expect_within_budget(member)


@test
def a_full_lease_accepts_updates_and_refuses_without_reading_its_keys():
    member, delete = small_member(), "/etcdserverpb.KV/DeleteRange"
    with channel(member) as c:
        grant(c, 7)
        grant(c, 8)
        count = 0
        while c.call(TXN, txn_of_puts(put(f"k{count + i:06}", lease=7) for i in range(100))).status == "0":
            count += 100
        while c.call(PUT, put(f"k{count:06}", lease=7)).status == "0":
            count += 1
        before = metric(member.url, "orlop_read_rows_total")
        for i in range(100):
            expect_ok([c.call(PUT, put("lock", lease=8)), c.call(delete, field(1, b"lock")), c.call(PUT, put(f"k{i:06}", b"w", lease=7))])
            for growing in put("new", lease=7), put("k000000", bytes(2000), lease=7):
                expect("this lease has too many keys" in c.call(PUT, growing).error, "a full lease has grown")
        rows = metric(member.url, "orlop_read_rows_total") - before
        expect(rows < 10 * count, f"200 refusals have read {rows:.0f} rows, and the lease has {count} keys")
        before = metric(member.url, "orlop_read_rows_total")
        expect_ok([c.call(delete, field(1, b"k000000") + field(2, b"k002000")), c.call(PUT, put("new", lease=7))])
        expect(metric(member.url, "orlop_read_rows_total") - before > count // 2, "the metric does not count the rows of a check")


@test
def a_lease_leaves_room_for_the_previous_values_of_a_later_watcher():
    member = small_member()
    with channel(member) as c:
        grant(c, 7)
        calls = c.call_all(PUT, (put(f"k{i}", bytes(100_000), lease=7) for i in range(100)), at_once=1)
        expect_ok(calls[:20])
        expect("this lease has too many keys" in calls[-1].error, calls[-1].error)


@test
def a_value_that_fits_no_lease_is_too_large_and_no_overload() -> None:
    member = small_member("--memory-budget=16MiB")
    with channel(member) as c:
        grant(c, 7)
        expect_ok([c.call(PUT, put("plain", bytes(1_000_000)))])
        error = c.call(PUT, put("k", bytes(1_000_000), lease=7)).error
        expect(error.startswith("orlop: this write needs more memory") and "TTL or lease" in error, error)
        expect_equal(c.call(PUT, put("k", bytes(1_700_000), lease=7)).error, "etcdserver: request is too large", "the error")
        expect_ok([c.call(PUT, put("k", bytes(300_000), lease=7))])
        expect("overload" not in (report := member.attempt("doctor").stdout), report)


@test
def overwriting_the_keys_of_a_lease_does_not_fill_it():
    member = small_member()
    with channel(member) as c:
        grant(c, 7)
        expect_ok(c.call_all(TXN, [txn_of_puts(put(f"k{j}", lease=7) for j in range(100))] * 400, at_once=100))


@test
def long_keys_are_refused_or_fit():
    member = small_member()
    with channel(member) as c:
        for call in c.call(PUT, put(os.urandom(500_000))), c.call(TXN, txn_of_puts([put("a"), put(os.urandom(20_000))])):
            expect("this key is too long" in call.error, call.error)
        expect_equal(key_count(member), 0, "keys")
        expect_ok(c.call_all(PUT, (put(os.urandom(16_000)) for _ in range(2000)), at_once=8))
    expect_within_budget(member)


@test
def requests_with_very_many_elements_are_refused_before_they_are_decoded():
    member = small_member()
    compares = field(1, b"") * 700_000
    with channel(member) as c:
        for call in c.call_all(TXN, [compares, field(2, field(4, compares)), field(3, field(1, b"")) * 350_000] * 4):
            expect_equal(call.error, "etcdserver: too many operations in txn request", "a transaction")
        expect_equal(
            c.call("/etcdserverpb.Cluster/MemberAdd", field(1, b"") * 700_000).error, "etcdserver: request is too large", "peer URLs"
        )
        expect_equal(
            c.call("/etcdserverpb.Watch/Watch", field(1, field(1, b"k") + number(5, 0) * 700_000)).error,
            "etcdserver: request is too large",
            "filters",
        )
        expect_ok([c.call(RANGE, field(1, b"k") * 660_000)])  # of a repeated field the last one counts
    expect("too many operations" in post_text(member.url, "kv/txn", b'{"compare":[' + b"{}," * 700_000 + b"{}]}"), "as JSON")
    expect_within_budget(member)


@test
def unread_errors_count_as_responses():
    member = small_member()
    member.put("big", "x" * 1_000_000)
    path = b"/" + b"y" * 15_000 + b"/z"
    unknown = b"\x83\x86\x04\x7f" + varint(len(path) - 127) + path + request("")[4:]
    with Connection(port_of(member.server)) as c:
        window = (1 << 30).to_bytes(4, "big")
        c.send(frame(WINDOW, 0, 0, window))
        for stream in range(1, 11, 2):
            c.send(
                frame(HEADERS, END_HEADERS, stream, request(RANGE))
                + frame(WINDOW, 0, stream, window)
                + frame(DATA, END_STREAM, stream, message(field(1, b"big")))
            )
        c.socket.settimeout(1)  # how a client learns that the server has stopped reading
        with contextlib.suppress(TimeoutError):
            for stream in range(11, 10_000, 2):
                c.send(frame(HEADERS, END_HEADERS | END_STREAM, stream, unknown))
        expect_equal(metric(member.url, "etcd_server_has_leader"), 1, "another client's response")
        member.put("other", "client")
        expect_within_budget(member)


@test
def users_share_the_permissions_of_their_role():
    member = small_member()
    auth = "/etcdserverpb.Auth/"
    with channel(member) as c:
        expect_ok([c.call(f"{auth}RoleAdd", field(1, b"shared"))])
        permissions = (number(1, 2) + field(2, b"%04d" % i + bytes(1000)) for i in range(100))
        expect_ok(c.call_all(f"{auth}RoleGrantPermission", (field(1, b"shared") + field(2, p) for p in permissions), at_once=1))
        users = [field(1, b"user%d" % i) for i in range(500)]
        expect_ok(c.call_all(f"{auth}UserAdd", (user + field(3, number(1, 1)) for user in users), at_once=50))  # no password
        expect_ok(c.call_all(f"{auth}UserGrantRole", (user + field(2, b"shared") for user in users), at_once=50))
    expect_within_budget(member)


@test
def a_nested_transaction_reads_large_values_outside_the_log():
    def nested(count):
        gets = b"".join(field(2, field(1, field(1, b"k%d" % i))) for i in range(count))
        return field(2, field(4, gets)) + field(3, field(4, gets))

    member = small_member()
    with channel(member) as c:
        expect_ok([c.call(PUT, put(f"k{i}", os.urandom(1_000_000))) for i in range(20)])
        expect_ok([c.call(TXN, nested(5))])
        expect_equal(c.call(TXN, nested(20)).status, "8", "a response above the budget's share")
    expect_within_budget(member)
