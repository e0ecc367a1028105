"""An orlop member joins a cluster that etcd leads, serves, fails and leaves; snapshots travel both ways."""
import re
import time

from testlib import ETCD, ORLOP, Cluster, expect, expect_equal, finish, get_text, served, test, until


def etcd_alone():
    cluster = Cluster("--snapshot-catchup-entries=500", programs=[ETCD]).start()
    cluster[0].put("before", "joining")
    return cluster


def joined(cluster):
    """The etcd member, and a voting orlop member beside it."""
    ours = cluster.add("ours", learner=True).start()
    cluster.promote(ours)
    until(lambda: not ours.status().get("isLearner"), "the member to learn of its promotion")
    return cluster[0], ours


def expect_everywhere(cluster, key, value):
    for member in cluster:
        expect_equal(member.etcdctl("get", key, "--print-value-only").strip(), value, f"{key} at {member.name}")


def expect_same_hash(cluster):
    revision = max(member.revision() for member in [*cluster, *cluster])  # the second round has all writes
    hashes = {served(member.url, "maintenance/hashkv", {"revision": revision})["hash"] for member in cluster}
    expect(len(hashes) == 1, f"the members have the hashes {hashes}")


def write_load(members):
    for size in 500, 1000, 1500, 2000:
        loads = [m.load("--conns=2", "--clients=8", "put", "--total=250", f"--val-size={size}", "--key-space-size=100000") for m in members]
        for load in loads:
            finish(load)


def snapshot_metrics(*members):
    """Names, types and labels of the metrics about snapshots. Those of failures come and go."""
    return {re.sub(r'="[0-9a-f]{5,}"|[^ ]*$', "", line) for member in members for line in get_text(f"{member.url}/metrics").splitlines()
            if re.match(r"(# TYPE )?etcd_network_snapshot_(?!\w+_failures)", line)}


@test
def joins_as_a_learner_and_is_promoted():
    cluster = etcd_alone()
    ours = cluster.add("ours", learner=True).start()
    until(lambda: re.search(", started, ours, .*, true$", cluster[0].etcdctl("member", "list"), re.M), "the learner to be listed")
    expect_equal(ours.etcdctl("get", "before", "--consistency=s", "--print-value-only"), "joining\n", "the learner's copy")
    cluster.promote(ours)
    expect(re.search(", started, ours, .*, false$", cluster[0].etcdctl("member", "list"), re.M), "it is still a learner")
    cluster[0].put("voted", "1")
    expect_everywhere(cluster, "voted", "1")
    expect_same_hash(cluster)


@test
def serves_writes_reads_txns_and_leases_through_the_leader():
    cluster = etcd_alone()
    theirs, ours = joined(cluster)
    ours.put("through", "us")
    ours.put("big", "x" * 1000000)
    expect_everywhere(cluster, "big", "x" * 1000000)
    ours.etcdctl("txn", stdin='value("through") = "us"\n\nput txn yes\n\nput txn no\n\n')
    expect_everywhere(cluster, "txn", "yes")
    ours.etcdctl("del", "through")
    expect_everywhere(cluster, "through", "")
    lease = ours.etcdctl("lease", "grant", 600).split()[1]
    ours.etcdctl("put", "leased", "value", "--lease", lease)
    expect("keepalived with TTL(600)" in ours.etcdctl("lease", "keep-alive", "--once", lease), "the lease is not renewed")
    expect("attached keys([leased])" in ours.etcdctl("lease", "timetolive", lease, "--keys"), "the lease has other keys")
    theirs.etcdctl("lease", "revoke", lease)
    expect_everywhere(cluster, "leased", "")
    expect_same_hash(cluster)


@test
def a_renewal_by_etcd_counts_under_the_next_leader():
    cluster = Cluster(programs=[ORLOP, ORLOP, ETCD]).start()
    ours, _, theirs = cluster
    cluster.transfer_leadership(ours)
    lease = {"ID": served(ours.url, "lease/grant", {"TTL": 600})["ID"]}

    def left():
        return int(served(ours.url, "lease/timetolive", lease)["TTL"])
    until(lambda: left() <= 592, "the lease to age by more than a leader change adds")
    cluster.transfer_leadership(theirs)
    renewed = time.monotonic()
    theirs.etcdctl("lease", "keep-alive", "--once", f"{int(lease['ID']):x}")
    cluster.transfer_leadership(ours)
    expect((ttl := left()) >= 599 - (time.monotonic() - renewed), f"only {ttl} s are left")


@test
def comes_back_after_kill_9_and_carries_load():
    cluster = etcd_alone()
    theirs, ours = joined(cluster)
    ours.kill()
    cluster.start()
    theirs.put("after", "kill")
    expect_everywhere(cluster, "after", "kill")
    write_load(cluster)
    expect_same_hash(cluster)


@test
def stops_when_it_is_removed():
    cluster = etcd_alone()
    theirs, ours = joined(cluster)
    cluster.remove(ours)
    ours.server.wait_exit()
    theirs.put("alone", "again")
    expect(not [line for line in theirs.server.lines() if line["level"] in ("panic", "fatal")], theirs.server.text()[-1000:])


@test
def gets_the_database_of_an_etcd_and_sends_its_own():
    cluster = etcd_alone()
    write_load(cluster)
    cluster[0].etcdctl("lease", "grant", 6000)
    theirs, ours = joined(cluster)
    expect("received a database snapshot in etcd's format" in ours.server.messages(), "it got no snapshot")
    expect_same_hash(cluster)
    expect_equal(ours.etcdctl("lease", "list"), theirs.etcdctl("lease", "list"), "the leases")

    cluster.transfer_leadership(ours)
    third = cluster.add("third", program=ETCD, learner=True).start()
    third.server.wait_log('"applied snapshot"')
    cluster.promote(third)
    until(lambda: not third.status().get("isLearner"), "etcd to learn of its promotion")
    third.put("third", "too")
    expect_everywhere(cluster, "third", "too")
    expect_same_hash(cluster)
    expect_equal(ours.etcdctl("alarm", "list"), "", "the alarms")
    expect(any("receive_success{From}" in name for name in snapshot_metrics(ours)), snapshot_metrics(ours))
    # A sender counts a snapshot only after the receiver has responded, which may be after it has applied it.
    until(lambda: snapshot_metrics(ours) == snapshot_metrics(theirs, third), "the same snapshot metrics as etcd's")


@test
def a_mixed_cluster_survives_its_leader():
    cluster = Cluster(programs=[ORLOP, ORLOP, ETCD]).start()
    cluster.transfer_leadership(cluster[0])
    cluster[0].put("k", "v")
    cluster[0].kill()
    expect_equal(cluster.leader().contents(), {"k": "v"}, "the keys")
