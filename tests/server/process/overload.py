"""A disk that becomes slow under load, and a client that is too slow for its handshake."""
import socket
import time
from pathlib import Path

from testlib import PATIENCE, Authority, Member, expect, metric, port_of, test
from testlib.channel import Channel
from testlib.disks import SLOW_DISK, disk_with_a_switch
from testlib.http2 import field

SYNCS = "etcd_disk_wal_fsync_duration_seconds_count"


@test
def more_writes_share_a_sync_when_the_disk_becomes_slow() -> None:
    """No write is alone, and the window of a fast disk holds 76 of them."""
    switch, env = disk_with_a_switch(SLOW_DISK.replace("2200", "400"))
    member = Member("--memory-budget=1GiB", env=env).start()
    channel, count, before = Channel(port_of(member.server)), 2000, metric(member.url, SYNCS)
    Path(switch).touch()
    calls = channel.call_all("/etcdserverpb.KV/Put", [field(1, b"k") + field(2, bytes(15000))] * count, at_once=600)
    syncs = metric(member.url, SYNCS) - before
    expect(all(call.status == "0" for call in calls), "a put has failed")
    expect(count / syncs > 90, f"{count} puts took {syncs} syncs")


@test
def a_handshake_that_stalls_is_cut_off_after_thirty_seconds() -> None:
    member = Member(*Authority().issue().server_flags())
    member.url = member.url.replace("http", "https")
    member.start()
    began = time.monotonic()
    with socket.create_connection(("127.0.0.1", port_of(member.server)), 30 + PATIENCE) as client:
        client.sendall(b"\x16\x03\x01")
        expect(client.recv(1) == b"" and time.monotonic() - began > 29, "the connection has ended early")
