"""Members of three have full disks. A put fails only if no quorum has room."""
import contextlib
import os
import shutil
from pathlib import Path

from common import PUT, TXN, channel, expect_ok, put, txn_of_puts
from full_volume import MIB, give_volume, is_full
from testlib import ORLOPCTL, Cluster, at_end, attempt, expect, expect_equal, folder, free_ports, get_text, metric, run, test, until
from testlib.certificates import certificate
from testlib.channel import Channel
from testlib.http2 import GOAWAY, PING, SETTINGS

SENDS_AWAY = "closing and refusing gRPC connections"


class Spreader:
    """Puts as etcd's client does: it takes its connections in turn, passes over a member that takes none, and repeats no put."""

    def __init__(self, cluster):
        self.members, self.channels, self.count = list(cluster), {}, 0
        at_end(lambda: [c.socket.close() for c in self.channels.values()])

    def put(self, size):
        self.count += 1
        member = self.members[self.count % len(self.members)]
        c = self.channels.pop(member.name, None)
        if c is not None and c.is_draining:
            c.socket.close()
            c = None
        c = c or connect(member)
        if c is None:
            return
        self.channels[member.name] = c
        call = c.call(PUT, put(f"k{self.count}", os.urandom(size)))
        if call.status != "reset":  # a refused stream was not processed, and gRPC itself repeats it
            expect_ok([call])


def connect(member, tls_port=0):
    """None: the member has closed the connection before its SETTINGS."""
    c = Channel(tls_port, tls=True) if tls_port else channel(member)
    with contextlib.suppress(OSError):
        if c.wait_for(SETTINGS):
            return c
    c.socket.close()
    return None


def leave_free(member, mib):
    """Another program takes the rest, and the member's reserve too. Returns its file."""
    ballast = Path(member.data_dir).with_name("ballast")
    ballast.touch()

    def is_taken():
        surplus = shutil.disk_usage(ballast).free - int(mib * MIB)
        if surplus > 0:
            attempt("fallocate", "--length", ballast.stat().st_size + surplus, ballast)
        return is_full(member) and not Path(member.data_dir, "member/orlop.reserve").exists() and surplus <= 0

    until(is_taken, f"the disk of {member.name} to be full")
    return ballast


def cluster_with_a_volume():
    cluster = Cluster("--unsafe-no-fsync", "--io-threads=2")
    give_volume(cluster[0], 128)
    cluster.start()
    return cluster, cluster[0]


def expect_from_doctor(member, text):
    report = " ".join(attempt(ORLOPCTL, f"--endpoints={member.url}", "doctor").stdout.split())
    expect(text in report, report)
    return report


@test
def one_full_disk_of_three_fails_no_put():
    cluster, full = cluster_with_a_volume()
    cluster.transfer_leadership(full)
    client, idle = Spreader(cluster), connect(full)
    ballast = leave_free(full, 12)
    with channel(full) as c:
        expect_ok(c.call_all(PUT, (put(f"passed/{i}") for i in range(20)), at_once=1))
    report = expect_from_doctor(full, "m0: its disk is nearly full, so puts depend on the other members")
    expect("writes are rejected" not in report, report)

    until(lambda: client.put(50_000) or SENDS_AWAY in full.server.text(), "the member to send its clients away", poll_seconds=0)
    expect(idle.wait_for(GOAWAY) and connect(full) is None, "it keeps or takes a connection")
    expect(idle.wait_for(PING), "no PING follows the GOAWAY, so a client could answer it and then start a call")
    expect("no space left on the disk" in get_text(f"{full.url}/readyz"), "it is ready while it sends its clients away")
    for _ in range(300):  # it falls behind
        client.put(100_000)
    run(ORLOPCTL, f"--endpoints={cluster.endpoints()}", "put", "through", "another member")
    report = expect_from_doctor(full, "m0: its disk is full, so this member sends its clients to the others")
    expect("no member is lagging" not in report and "the same data" not in report, report)
    refusal = full.attempt("recover").stderr
    expect("the disk of m0 is full" in refusal and "has a leader" in refusal, refusal)
    expect_equal(metric(full.url, "orlop_disk_full"), 1, "the metric")
    until(lambda: "no space left on the disk" in get_text(f"{full.url}/readyz"), "/readyz to name the full disk")

    ballast.unlink()
    until(lambda: full.attempt("get", "through").stdout == "through\nanother member\n", "the member to catch up")
    with until(lambda: connect(full), "it to take connections") as c:
        expect_ok([c.call(PUT, put("k"))])


@test
def a_full_member_keeps_its_margin_while_another_one_is_dead():
    cluster, full = cluster_with_a_volume()
    full.put("k", "v")
    ballast = leave_free(full, 12)
    os.truncate(ballast, ballast.stat().st_size - 6 * MIB)  # enough for deletes
    until(lambda: full.attempt("put", "k", "v").returncode == 0, "a put to be passed on")
    cluster[1].kill()
    until(lambda: "no space left on the disk of this member" in full.attempt("put", "k", "v").stderr, "its puts to be refused")
    until(lambda: "no quorum has room" in cluster[2].attempt("put", "k", "v").stderr, "the puts of the third member to be refused")
    until(lambda: full.attempt("del", "k").stdout == "1\n", "a delete to work")
    expect("NOSPACE" in full.ctl("alarm", "list"), "it shows no alarm")
    cluster[1].start()
    until(lambda: full.attempt("put", "k", "v").returncode == 0, "puts to be passed on again")


@test
def a_member_that_restarts_with_room_no_longer_counts_as_full():
    cluster, full = cluster_with_a_volume()
    cluster.transfer_leadership(cluster[2])
    ballast = leave_free(full, 12)
    until(lambda: full.attempt("put", "k", "v").returncode == 0, "a put to be passed on")
    full.kill()
    ballast.unlink()
    full.start()
    cluster[1].kill()
    with channel(cluster[2]) as c:
        expect_ok(c.call_all(PUT, (put(f"k{i}") for i in range(200)), at_once=1))


@test
def a_full_member_is_not_the_newest_survivor_and_freeing_it_loses_nothing():
    cluster, full = cluster_with_a_volume()
    leader, healthy = cluster[1], cluster[2]
    cluster.transfer_leadership(leader)
    ballast = leave_free(full, 3)
    with channel(leader) as c:
        expect_ok(c.call_all(PUT, (put(f"k/{i}", os.urandom(20_000)) for i in range(300)), at_once=4))
    leader.kill()
    until(lambda: metric(full.url, "etcd_server_has_leader") == 0, "the full member to forget the leader")
    expect("no space left on the disk" in get_text(f"{full.url}/readyz"), "/readyz does not name the full disk")
    report = expect_from_doctor(healthy, "there is no quorum without the members whose disks are full: m0")
    expect("network.md" not in report and "disk-errors.md" not in report, report)
    saved = full.attempt("snapshot", "save", f"{folder()}/snapshot")
    expect("Its disk is full" in saved.stderr, saved.stderr)

    plan = healthy.attempt("recover", "--yes")
    expect("while the disk of m0 is full" in plan.stderr and "stop all members except m2" in plan.stderr, plan.stderr)
    expect("runs, disk full" in plan.stdout, plan.stdout)
    healthy.kill()
    refusal = full.attempt("recover", "--yes").stderr
    expect("the disk of m0 is full, and a recovery must write there" in refusal, refusal)

    ballast.unlink()
    healthy.launch()
    until(lambda: len(full.attempt("get", "--prefix", "k/", "--keys-only").stdout.split()) == 300, "all keys to be served")


@test
def three_equal_volumes_keep_their_margins_and_their_clients():
    cluster = Cluster("--unsafe-no-fsync")
    for member in cluster:
        give_volume(member, 64)
    cluster.start()
    channels = [channel(member) for member in cluster]

    def are_all_refused():
        calls = [c.call(TXN, txn_of_puts(put(os.urandom(8).hex(), os.urandom(50_000)) for _ in range(4))) for c in channels]
        expect(all(call.status == "0" or "no space left on the disk" in call.error for call in calls), [call.error for call in calls])
        return all(call.status != "0" for call in calls)

    until(are_all_refused, "all members to refuse puts", poll_seconds=0)
    for member in cluster:
        expect(SENDS_AWAY not in member.server.text() and "rejecting writes" not in member.server.text(), member.server.text()[-1000:])
        member.ctl("del", "absent")


@test
def a_member_restarts_on_an_exhausted_disk_and_fails_no_put():
    cluster, full = cluster_with_a_volume()
    full.put("k", "v")
    ballast = leave_free(full, 3)
    (tls_port,), (cert, key) = free_ports(1), certificate()
    secure = f"https://127.0.0.1:{tls_port}"
    full.restart(f"--listen-client-urls={full.url},{secure}", f"--cert-file={cert}", f"--key-file={key}")
    client = Spreader(cluster)
    for _ in range(60):
        client.put(20_000)
    full.server.wait_log(SENDS_AWAY)
    expect_from_doctor(full, "m0: its disk is full")
    until(lambda: "no space left on the disk" in run("curl", "-sk", "--noproxy", "*", f"{secure}/readyz"), "/readyz over TLS to say so")
    expect(connect(full, tls_port) is None, "it takes a gRPC connection over TLS")
    run(ORLOPCTL, f"--endpoints={secure}", "--insecure-skip-tls-verify", "endpoint", "status")

    cluster[1].kill()  # now it is needed, and its clients have nowhere better to go
    until(lambda: connect(full), "it to take connections").socket.close()
    ballast.unlink()
    until(lambda: full.attempt("put", "k", "v").returncode == 0, "writes to resume")


@test
def a_member_that_restarts_behind_the_others_on_an_exhausted_disk_says_so():
    cluster, full = cluster_with_a_volume()
    ballast = leave_free(full, 3)
    full.stop()
    with channel(cluster[1]) as c:
        expect_ok(c.call_all(PUT, (put(f"missed/{i}", os.urandom(100_000)) for i in range(250)), at_once=4))
    full.launch()
    until(lambda: "no space left on the disk" in attempt("curl", "-s", "--noproxy", "*", "-m", 5, f"{full.url}/readyz").stdout,
          "/readyz to name the full disk")
    expect(connect(full) is None and get_text(f"{full.url}/livez") == "ok\n", "it takes a gRPC connection, or fails /livez")
    expect_equal(metric(full.url, "orlop_disk_full"), 1, "the metric")
    for asked in full, cluster[1]:
        expect_from_doctor(asked, ": its disk is full, so this member has not begun to serve")
    refusal = attempt(ORLOPCTL, f"--endpoints={full.url}", "recover", f"--peer-urls={full.peer_url}").stderr
    expect("has a leader" in refusal, refusal)
    ballast.unlink()
    full.server.wait_ready()
    expect_equal(full.ctl("get", "missed/249", "--keys-only").strip(), "missed/249", "a key that it had missed")
