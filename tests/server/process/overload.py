"""A disk that is slow under load, and a client that is too slow for its handshake."""
import socket
import time
from pathlib import Path

from testlib import PATIENCE, Authority, Member, expect, metric, port_of, test
from testlib.channel import Channel
from testlib.disks import HANGING_WAL, disk_with_a_switch
from testlib.http2 import field

SYNCS = "etcd_disk_wal_fsync_duration_seconds_count"

# It writes 10 MB a second, and appends the size of each sync to a file.
NARROW_DISK = """
#include <fcntl.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>
static _Atomic long unsynced[4096];
ssize_t pwritev64(int fd, const struct iovec *parts, int count, off_t at)
{
    const long written = syscall(SYS_pwritev, fd, parts, count, at, 0);

    unsynced[fd % 4096] += written;
    return written;
}
int fdatasync(int fd)
{
    const long bytes = __atomic_exchange_n(&unsynced[fd % 4096], 0, __ATOMIC_SEQ_CST);
    const int sizes = open(SWITCH, O_WRONLY | O_APPEND);

    if (sizes >= 0) {
        dprintf(sizes, "%ld\\n", bytes);
        close(sizes);
        usleep(bytes / 10);
    }
    return 0;
}
"""


@test
def more_writes_share_a_sync_when_the_disk_becomes_slow() -> None:
    """No write is alone, and the window of a fast disk holds 76 of them."""
    switch, env = disk_with_a_switch(HANGING_WAL.replace("while", "if").replace("10 *", "400 *"))
    member = Member("--memory-budget=1GiB", env=env).start()
    channel, count, before = Channel(port_of(member.server)), 2000, metric(member.url, SYNCS)
    Path(switch).touch()
    calls = channel.call_all("/etcdserverpb.KV/Put", [field(1, b"k") + field(2, bytes(15000))] * count, at_once=600)
    syncs = metric(member.url, SYNCS) - before
    expect(all(call.status == "0" for call in calls), "a put has failed")
    expect(count / syncs > 90, f"{count} puts took {syncs} syncs")


@test
def a_flood_on_a_slow_disk_does_not_widen_its_own_window() -> None:
    """Another client's write waits for all that is in flight."""
    switch, env = disk_with_a_switch(NARROW_DISK)
    member = Member("--memory-budget=1GiB", env=env).start()
    Path(switch).touch()
    calls = Channel(port_of(member.server)).call_all("/etcdserverpb.KV/Put", [field(1, b"k") + field(2, bytes(100_000))] * 300)
    sizes = [int(line) for line in Path(switch).read_text().split()]
    expect(all(call.status == "0" for call in calls) and sum(sizes) > 30e6, f"not all puts were synced: {sizes}")
    expect(max(sizes) < 5e6, f"the bytes of the syncs: {sizes}")


@test
def a_handshake_that_stalls_is_cut_off_after_thirty_seconds() -> None:
    member = Member(*Authority().issue().server_flags())
    member.url = member.url.replace("http", "https")
    member.start()
    began = time.monotonic()
    with socket.create_connection(("127.0.0.1", port_of(member.server)), 30 + PATIENCE) as client:
        client.sendall(b"\x16\x03\x01")
        expect(client.recv(1) == b"" and time.monotonic() - began > 29, "the connection has ended early")
