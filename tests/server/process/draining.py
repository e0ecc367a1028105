"""A stop that waits for gateways. The tests send the probes themselves; tests/hosts/managed/gateway.py has the real gateway."""
import contextlib
import signal
import time

from testlib import Failed, Member, expect, expect_equal, port_of, test, until
from testlib.channel import Channel
from testlib.http2 import field

WAITS, OVERDUE = "waiting for gateways", "have not moved all their connections"
DELAYS_STOP = b"\x10\x01"


def probe(gateway: Channel, request: bytes = DELAYS_STOP) -> bytes:
    return gateway.call("/orloppb.Clients/Probe", request).response


def begin_stop(member: Member, *gateways: Channel) -> None:
    for gateway in gateways:
        probe(gateway)
    member.server.process.terminate()
    until(lambda: all([b"about to stop" in probe(gateway) for gateway in gateways]), "the probes to report the stop")


def probe_until_the_end(gateway: Channel, member: Member) -> None:
    with contextlib.suppress(Failed, OSError):
        until(lambda: probe(gateway) and gateway.is_draining, "the member to close the connection")
    expect_equal(member.server.wait_exit(), -signal.SIGTERM, "the exit status")


@test
def a_stopping_member_serves_until_the_last_gateway_is_done() -> None:
    member = Member().start()
    done, gone, last, client = (Channel(port_of(member.server)) for _ in range(4))
    begin_stop(member, done, gone, last)
    probe(done, b"")
    gone.stream.close()
    gone.socket.close()
    for _ in range(20):
        probe(last)
        expect_equal(client.call("/etcdserverpb.KV/Put", field(1, b"k")).status, "0", "the status of a put")
    expect(not client.is_draining, "a client that no gateway has named was sent away")
    probe(last, b"")
    expect_equal(member.server.wait_exit(), -signal.SIGTERM, "the exit status")
    expect(OVERDUE not in member.server.text(), "the member has waited until its limit")


@test
def a_stop_waits_only_for_a_gateway_that_asks_and_keeps_asking() -> None:
    for requests, waits in ([], False), ([b""], False), ([DELAYS_STOP, b""], False), ([DELAYS_STOP], True):
        member = Member().start()
        gateway = Channel(port_of(member.server))
        for request in requests:
            probe(gateway, request)
        member.server.stop()
        expect(OVERDUE not in member.server.text() and (waits or WAITS not in member.server.text()), f"the stop after {requests}")


@test
def a_second_signal_ends_the_wait_for_gateways() -> None:
    member = Member().start()
    gateway = Channel(port_of(member.server))
    begin_stop(member, gateway)
    member.server.process.terminate()
    probe_until_the_end(gateway, member)
    expect(OVERDUE not in member.server.text() and "closed etcd server" in member.server.text(), member.server.text()[-500:])


@test
def a_gateway_delays_a_stop_by_twenty_seconds_at_most_and_the_stop_is_still_clean() -> None:
    member, began = Member().start(), time.monotonic()
    gateway = Channel(port_of(member.server))
    begin_stop(member, gateway)
    probe_until_the_end(gateway, member)
    expect(time.monotonic() - began >= 20, "the member has not waited")
    expect(OVERDUE in member.server.text() and "closed etcd server" in member.server.text(), member.server.text()[-500:])
