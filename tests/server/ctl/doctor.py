"""orlopctl doctor examines the members that it can reach, and its advice fits the finding."""
import contextlib
import itertools
import json
import os
import re
import select
import shutil
import socket
import socketserver
import tempfile
import threading
import urllib.request
from pathlib import Path

from common import has, lacks
from testlib import (ETCD, ORLOP, ORLOPCTL, Authority, Cluster, Member, at_end, attempt, expect, expect_equal, folder, free_port, metrics,
                     port_of, served, skip, test, until)


@test
def doctor_examines_a_member_at_the_address_that_reached_it():
    other = Member(name="other").start()
    for advertised in f"http://127.0.0.1:{free_port()}", other.url:
        member = Member("--unsafe-no-fsync", f"--advertise-client-urls={advertised}").start()
        output = member.attempt("doctor", "--dial-timeout=3s").stdout
        has(output, "m0: --unsafe-no-fsync", "the member is reachable")
        lacks(output, "member remove")


@test
def doctor_tells_unreachable_members_from_lost_quorum():
    cluster = Cluster()
    for member in cluster:  # from here, every advertised URL leads to m0
        member.flags.append(f"--advertise-client-urls={cluster[0].url}")
    cluster.start()
    until(lambda: sum(v for name, v in metrics(cluster[0].url).items() if name.startswith("etcd_network_active_peers")) == 2,
          "both peer connections")
    done = cluster[0].attempt("doctor")
    has(done.stdout, "m1: not checked: connected to its peers", "m2: not checked: connected to its peers")
    lacks(done.stdout, "quorum lost", "member remove", "--force-new-cluster", "members are reachable", "no member is lagging")
    expect_equal(done.returncode, 1, "the exit status")
    has(cluster[0].attempt("doctor", f"--endpoints={cluster.endpoints()}").stdout, "all 3 members are reachable")

    cluster[1].kill()
    cluster[2].kill()
    until(lambda: "leader" not in cluster[0].status(), "m0 to have no leader")
    report = cluster[0].attempt("doctor").stdout
    cause, advice = report.splitlines()[:2]
    expect_equal(cause, "problem  quorum lost: 1 of 3 voting members reachable; missing: m1, m2", "the first line")
    has(advice, "orlopctl recover")
    has(report.splitlines()[-1], "summary  ")
    lacks(report, "member remove", "has no leader")


def round_robin(cluster):
    """The URL of a TCP load balancer."""
    turns = itertools.cycle(cluster.members)

    def relay(client, *_):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port_of(next(turns).server))) as member:
            while data := (source := select.select([client, member], [], [])[0][0]).recv(65536):
                (member if source is client else client).sendall(data)

    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), relay)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    at_end(server.shutdown)
    return f"http://127.0.0.1:{server.server_address[1]}"


@test
def doctor_finds_each_member_behind_a_load_balancer():
    cluster = Cluster()
    url = round_robin(cluster)
    for member in cluster:
        member.flags.append(f"--advertise-client-urls={url}")
    cluster[1].flags.append("--unsafe-no-fsync")
    for member in cluster.start():
        member.contents()
    report = attempt(ORLOPCTL, "doctor", f"--endpoints={url}", "--dial-timeout=60s", "--command-timeout=60s").stdout
    has(report, "all 3 members are reachable", "1 member may fail", "m1: --unsafe-no-fsync")
    lacks(report, "unreachable", "m0: --unsafe", "m2: --unsafe")


@test
def doctor_reports_an_advertised_address_that_the_host_has_lost():
    if attempt("unshare", "--net", "true").returncode != 0:
        skip("network namespaces are not allowed")
    member = Member("--advertise-client-urls=http://192.0.2.1:2379")
    member.start(wrap=["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"])
    report = attempt("nsenter", "--net", f"--target={member.server.process.pid}", ORLOPCTL, "doctor", f"--endpoints={member.url}").stdout
    has(report, "problem  m0: does not respond at its advertised URL http://192.0.2.1:2379, and its host does not have that address")


@test
def doctor_does_not_call_a_restarted_lone_survivor_unreachable():
    cluster = Cluster().start()
    for member in cluster:
        member.kill()
    survivor = cluster[0]
    survivor.launch().wait_log("recovered the WAL")
    for url in survivor.url, survivor.url.replace("http:", "https:"):  # it does not begin a TLS handshake either
        report = attempt(ORLOPCTL, "doctor", f"--endpoints={url}", "--dial-timeout=2s", "--command-timeout=2s").stdout
        cause, advice = report.splitlines()[:2]
        has(cause, "is listening but does not serve", "no quorum")
        has(advice, "orlopctl recover")
        lacks(report, "unreachable", "--cacert")


@test
def doctor_asks_for_credentials_instead_of_replacing_members():
    member = Member("--bcrypt-cost=4").start()
    member.ctl("user", "add", "root:secret")
    member.ctl("auth", "enable")
    for flags in [], ["--user=root:wrong"]:
        done = member.attempt("doctor", *flags)
        has(done.stdout, "--user root")
        lacks(done.stdout, "member remove", "good ")
        expect_equal(done.returncode, 1, "the exit status")
    has(member.attempt("doctor", "--user=root:secret").stdout, "the member is reachable")


@test
def doctor_does_not_advise_kubeadm_for_an_expiring_ca():
    output = Member().start().attempt("doctor", f"--cacert={Authority(days=10).cert}").stdout
    has(output, "the CA certificate", "Rotate the CA")
    lacks(output, "kubeadm")


@test
def doctor_advises_to_disarm_a_nospace_alarm_when_there_is_room():
    member = Member().start()
    served(member.url, "maintenance/alarm", {"action": "ACTIVATE", "memberID": str(member.id()), "alarm": "NOSPACE"})
    output = member.attempt("doctor").stdout
    has(output, "alarm NOSPACE", "orlopctl alarm disarm")
    lacks(output, "orlopctl du", "reports an error")


@test
def doctor_escapes_member_names():
    output = Member("--unsafe-no-fsync", name="a\x1b[2Jb\u009b").start().attempt("doctor").stdout
    has(output, r"a\x1b[2Jb\xc2\x9b: --unsafe-no-fsync", r"a\x1b[2Jb\xc2\x9b is the leader")
    lacks(output, "\x1b", "\u009b")


@test
def doctor_does_not_take_a_wrong_address_for_a_lost_member():
    output = attempt(ORLOPCTL, "doctor", f"--endpoints=127.0.0.1:{free_port()}", "--dial-timeout=100ms").stdout
    has(output, "cannot read the member list", "unreachable")
    lacks(output, "member remove", "--force-new-cluster")


@test
def doctor_reports_endpoints_that_are_dead_or_of_another_cluster():
    member, other, dead = Member().start(), Member(name="other").start(), f"127.0.0.1:{free_port()}"
    done = member.attempt("doctor", f"--endpoints={other.url}")
    has(done.stdout, "this endpoint leads to a different cluster")
    lacks(done.stdout, "good ")
    expect_equal(done.returncode, 1, "the exit status")
    has(member.attempt("doctor", f"--endpoints={dead}", "--dial-timeout=3s").stdout, f"{dead}: this endpoint does not respond")
    lacks(member.attempt("doctor", f"--endpoints={member.url.removeprefix('http://')}").stdout, "this endpoint")


@test
def doctor_reports_two_processes_on_copies_of_one_directory():
    member, twin = Member().start(), Member(name="twin")
    member.put("k", "v")  # a store that was never written counts as empty
    member.stop()
    shutil.copytree(member.data_dir, twin.data_dir)
    for first, second in (member.start(), twin.start()), (twin, member):
        done = first.attempt("doctor", f"--endpoints={second.url}")
        has(done.stdout, "a second process with the IDs of")
        expect_equal(done.returncode, 1, "the exit status")


@test
def doctor_reports_a_member_that_forced_a_cluster_of_its_own():
    cluster = Cluster().start()
    forced = cluster[2]
    forced.contents()
    for member in cluster:
        member.kill()
    forced.start("--force-new-cluster").stop()
    for server in [member.launch() for member in cluster.members[:2]]:
        server.wait_ready()
    forced.start(f"--listen-peer-urls=http://127.0.0.1:{free_port()}")  # the others would learn that they were removed
    for first, second in (forced, cluster[0]), (cluster[0], forced):
        done = first.attempt("doctor", f"--endpoints={second.url}")
        has(done.stdout, "different cluster")
        lacks(done.stdout, "good ")


@test
def doctor_compares_the_settings_in_effect():
    cluster = Cluster("--auto-join").start()
    cluster[1].env["ETCD_UNSAFE_NO_FSYNC"] = "true"
    cluster[1].restart("--initial-cluster-token=another-token")
    cluster[2].restart("--auto-join=false")
    report = cluster[0].attempt("doctor").stdout
    has(report, "problem  m1: --unsafe-no-fsync", "problem  m1: its --initial-cluster-token differs from that of m0",
        "m2: runs without --auto-join, unlike m0")
    with urllib.request.urlopen(f"{cluster[1].url}/orlop/status") as response:
        lacks(response.read().decode() + report, "another-token")


@test
def doctor_examines_etcd():
    cluster = Cluster("--unsafe-no-fsync", programs=[ORLOP, ETCD, ORLOP]).start()
    has(cluster[0].attempt("doctor").stdout, "m1: --unsafe-no-fsync", "m2: --unsafe-no-fsync", "m1: runs etcd 3.",
        "continuous backup is not configured", "all 3 members are reachable")


@test
def doctor_gives_the_reason_and_the_place_of_a_backup():
    target = Path(folder(), "target")
    target.mkdir()
    member = Member(f"--backup-target=file://{target}").start()
    until(lambda: "on the same file system as its data directory" in member.attempt("doctor").stdout, "the note on the target")
    target.rename(target.with_name("gone"))
    target.write_text("")
    until(lambda: member.put("k", "v") and re.search(r"backup is failing: .*/target", member.attempt("doctor").stdout), "the reason")


@test
def a_member_reports_the_disk_of_its_wal_dir():
    if not os.access("/dev/shm", os.W_OK) or os.stat("/dev/shm").st_dev == os.stat(folder()).st_dev:
        skip("there is no second file system at /dev/shm")
    with tempfile.TemporaryDirectory(dir="/dev/shm") as wal:
        member = Member(f"--wal-dir={wal}").start()
        with urllib.request.urlopen(f"{member.url}/orlop/status") as response:
            reported = json.load(response)["wal_disk_free_bytes"]
        for free in reported, metrics(member.url)["orlop_wal_disk_free_bytes"]:
            expect(0 < free <= shutil.disk_usage(wal).total, f"{free} bytes are free on the WAL's disk")
        member.stop()
