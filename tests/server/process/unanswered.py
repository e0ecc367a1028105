"""Requests that meet a hanging disk or a lost leader. The simulators cover the node; these cover the RPCs around it."""
import signal
from pathlib import Path

from testlib import Cluster, Member, expect, expect_equal, metric, served, test, until
from testlib.channel import Channel
from testlib.disks import FULL_DISK, HANGING_DISK, HANGING_THEN_FAILING_DISK, disk_with_a_switch
from testlib.http2 import GOAWAY, RESET, field, frame, message, varint

PUT, RANGE = "/etcdserverpb.KV/Put", "/etcdserverpb.KV/Range"


def channel_to(member):
    return Channel(int(member.url.rpartition(":")[2]))


def pending(member):
    return metric(member.url, "etcd_server_proposals_pending")


def put_and_give_up(member, channel, key):
    call = channel.start(PUT, field(1, key) + field(2, b"given up"))
    channel.flush()
    until(lambda: pending(member) > 0, "the proposal")
    channel.send(frame(RESET, 0, call.stream, (8).to_bytes(4, "big")))
    del channel.open[call.stream]


def cluster_on_one_switch(size):
    switch, env = disk_with_a_switch(HANGING_DISK)
    cluster = Cluster("--strict-reconfig-check=false", size=size)
    for member in cluster:
        member.env = env
    return Path(switch), cluster


@test
def a_read_waits_only_for_the_write_that_its_own_connection_gave_up():
    switch, env = disk_with_a_switch(HANGING_DISK)
    member = Member("--io-threads=2", env=env).start()
    for number, channel in enumerate([channel_to(member) for _ in range(3)]):  # on the main loop, and on an I/O thread
        Path(switch).touch()
        put_and_give_up(member, channel, b"k%d" % number)
        read = channel.start(RANGE, field(1, b"k%d" % number))
        channel.flush()
        expect_equal(len(member.contents()), number, "the keys that another connection reads meanwhile")
        Path(switch).unlink()
        channel.wait()
        expect(b"given up" in read.response, f"the read denies the write: {read}")


@test
def a_sync_may_fail_while_a_stop_waits_for_open_calls():
    switch, env = disk_with_a_switch(HANGING_THEN_FAILING_DISK)
    member = Member("--io-threads=2", env=env).start()
    channels = [channel_to(member) for _ in range(6)]  # on the main loop, and on an I/O thread
    for channel in channels:
        channel.start(PUT, b"never sent")
    Path(switch).touch()
    put_and_give_up(member, channel_to(member), b"k")
    member.server.process.send_signal(signal.SIGTERM)
    expect(all(channel.wait_for(GOAWAY) for channel in channels), "a connection was closed without a GOAWAY")
    Path(switch).rename(f"{switch}.failing")
    expect_equal(member.server.wait_exit(), 1, "the exit status")


@test
def a_read_does_not_wait_for_a_write_that_a_full_disk_holds():
    switch, env = disk_with_a_switch(FULL_DISK)
    member = Member(env=env).start()
    member.put("k", "acknowledged")
    channel = channel_to(member)
    Path(switch).touch()
    put_and_give_up(member, channel, b"k")
    member.server.wait_log("still serving reads")
    read = channel.call(RANGE, field(1, b"k"))
    expect(b"acknowledged" in read.response, f"the read on a full disk: {read}")
    Path(switch).unlink()
    until(lambda: b"given up" in channel.call(RANGE, field(1, b"k")).response, "the write that was held")


@test
def a_write_that_was_given_up_does_not_go_to_the_next_leader():
    cluster = Cluster().start()
    leader, (follower, other) = cluster.leader(), cluster.followers()
    leader.server.pause()
    other.server.pause()
    channel = channel_to(follower)
    put_and_give_up(follower, channel, b"k")
    channel.call("/etcdserverpb.Maintenance/Status", b"")  # so the reset has arrived
    leader.kill()
    other.server.resume()
    cluster.leader()
    follower.put("later", "v")
    until(lambda: pending(follower) == 0, "all proposals to end")
    expect_equal(follower.contents(), {"later": "v"}, "the keys")


@test
def renewals_are_answered_in_order_while_all_disks_hang():
    switch, cluster = cluster_on_one_switch(2)
    leader = cluster.start().leader()
    for lease in range(1, 20):
        served(leader.url, "lease/grant", {"ID": lease, "TTL": 40 + lease})
    leases = [*range(1, 22)] * 50
    switch.touch()
    put_and_give_up(leader, channel_to(leader), b"k")
    for member in cluster:
        channel = channel_to(member)
        call = channel.start("/etcdserverpb.Lease/LeaseKeepAlive", b"")
        call.unsent = memoryview(b"".join(message(b"\x08" + varint(lease)) for lease in leases))
        channel.wait()
        expect_equal(call.status, "0", call.error)
        for lease in leases:
            end = 5 + call.received[4]
            expect(call.received[:end].endswith(bytes([0x10, lease, 0x18, 40 + lease] if lease < 20 else [0x10, lease])), lease)
            del call.received[:end]
    switch.unlink()


@test
def starting_a_removed_member_again_gives_the_survivor_a_leader():
    switch, cluster = cluster_on_one_switch(2)
    removed, survivor = cluster
    survivor.env = {}
    cluster.start().transfer_leadership(removed)
    survivor.put("k", "v")
    syncs = metric(survivor.url, "etcd_disk_wal_fsync_duration_seconds_count")
    switch.touch()
    channel = channel_to(removed)
    channel.start("/etcdserverpb.Cluster/MemberRemove", b"\x08" + varint(removed.id()))
    channel.flush()
    until(lambda: metric(survivor.url, "etcd_disk_wal_fsync_duration_seconds_count") > syncs, "the survivor to store the removal")
    served(survivor.url, "lease/timetolive", {"ID": 1})  # follows its acknowledgement
    survivor.server.pause()
    switch.unlink()
    removed.server.wait_exit()
    survivor.kill()
    survivor.launch()
    removed.launch()
    survivor.server.wait_ready()
    expect_equal(survivor.contents(), {"k": "v"}, "the keys")
    removed.server.wait_exit()
