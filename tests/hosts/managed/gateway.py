"""`orlop gateway start --managed-dir`, with etcd's own client. tests/hosts/site has it under systemd and Kubernetes."""
import json
import os
import re
import select
import shutil
import signal
import socket
import ssl
import threading
from pathlib import Path

from testlib import (ETCDCTL, ORLOP, PATIENCE, RELEASES, attempt, ended, expect, expect_equal, finish, folder, free_port,
                     released, spawn, started, test, until)
from testlib.disks import HANGING_WAL, disk_with_a_switch
from testlib.host import TEMPORARY_FILES, Host, cluster, form_cluster
from testlib.http2 import ACK, GOAWAY, PREFACE, SETTINGS, frame

WAITS, OVERDUE = "waiting for gateways", "have not moved all their connections"


class Gateway:
    def __init__(self, host, program=ORLOP):
        self.port = free_port()
        address = f"127.0.0.1:{self.port}"
        self.server = started(["gateway", "start", f"--managed-dir={host.files}", f"--listen-addr={address}"], program=program)
        self.client = [ETCDCTL, f"--endpoints=https://{address}", f"--cacert={host.files}/client-ca.crt", f"--cert={host.files}/k3s.crt",
                       f"--key={host.files}/k3s.key", "--dial-timeout=1m", "--command-timeout=1m"]


def parse_response(line):
    expect(line.startswith("{"), f"etcdctl has printed: {line}")
    return json.loads(line)


class Watch:
    """One long connection through the gateway."""

    def __init__(self, gateway):
        self.process = spawn(*gateway.client, "watch", "k", "--rev=1", "-w", "json")

    def member_after_put(self, host):
        """The ID of the member that delivers the next event. No event is missing or repeated."""
        revision = json.loads(host.ctl("put", "k", "v", "-w", "json", f"--endpoints={host.address}:2379"))["header"]["revision"]
        limit = threading.Timer(PATIENCE, self.process.kill)  # etcdctl would dial a dead gateway for ever
        limit.start()
        try:
            response = next((found for found in map(parse_response, self.process.stdout) if found.get("Events")), None)
        finally:
            limit.cancel()
        expect(response, f"the watch has not delivered revision {revision}")
        expect_equal([event["kv"]["mod_revision"] for event in response["Events"]], [revision], "the revisions of the events")
        return response["Header"]["member_id"]


def id_of(host):
    return json.loads(host.ctl("get", "k", "-w", "json", f"--endpoints={host.address}:2379"))["header"]["member_id"]


@test
def a_watch_leaves_a_stopped_or_frozen_member_for_one_that_joined_later_and_returns():
    (a,) = cluster(1)
    watch, own = Watch(Gateway(a)), id_of(a)
    expect_equal(watch.member_after_put(a), own, "the first member")
    b, _ = [Host(name).set_up("join", a.token()).start() for name in "bc"]
    a.ctl("settings", "show")
    b.lead()
    for fail, recover in (a.stop, a.start), (lambda: a.server.pause(), lambda: a.server.resume()):
        fail()
        until(lambda: watch.member_after_put(b) != own, "the watch to leave")
        recover()
        until(lambda: watch.member_after_put(b) == own, "the watch to return")


def open_connections(gateway: Gateway, host: Host, count: int) -> list[ssl.SSLSocket]:
    """Idle ones, as an API server has for its CRDs. They have read all that the member has sent."""
    context = ssl.create_default_context(cafile=host.files / "client-ca.crt")
    context.load_cert_chain(host.files / "k3s.crt", host.files / "k3s.key")
    context.set_alpn_protocols(["h2"])
    connections = []
    for _ in range(count):
        connection, received = context.wrap_socket(socket.create_connection(("127.0.0.1", gateway.port), PATIENCE),
                                                   server_hostname="127.0.0.1"), b""
        connection.sendall(PREFACE + frame(SETTINGS, 0, 0))
        while frame(SETTINGS, ACK, 0) not in received:
            received += connection.recv(4096)
        connections.append(connection)
    return connections


@test
def a_stopping_member_hands_its_connections_over_a_few_at_a_time() -> None:
    a, b, _ = cluster(3)
    a.lead()
    gateway, own = Gateway(a), id_of(a)
    watch, connections = Watch(gateway), open_connections(gateway, a, 400)
    expect_equal(watch.member_after_put(a), own, "the first member")
    a.server.process.terminate()
    first = select.select(connections, [], [], PATIENCE)[0]
    expect(0 < len(first) < len(connections) / 2, f"{len(first)} connections were sent away at once")
    expect(a.runs() and id_of(a) == own, "the member does not serve meanwhile")
    expect(all(connection.recv(4096)[3] == GOAWAY for connection in connections), "a connection was closed without a GOAWAY")
    expect_equal(a.server.wait_exit(), -signal.SIGTERM, "the exit status")
    expect(WAITS in a.server.text() and OVERDUE not in a.server.text(), a.server.text()[-1000:])
    expect(watch.member_after_put(b) != own, "a stopped member has sent an event")


@test
def servers_that_stop_together_do_not_wait_for_each_other() -> None:
    hosts = cluster(3)
    connections = [open_connections(Gateway(host), host, 20) for host in hosts]
    for host in hosts:
        host.server.process.terminate()
    for host, own in zip(hosts, connections, strict=True):
        expect_equal(host.server.wait_exit(), -signal.SIGTERM, "the exit status")
        expect(OVERDUE not in host.server.text() and "closed etcd server" in host.server.text(), host.server.text()[-1000:])
        expect(all(connection.recv(4096)[3] == GOAWAY for connection in own), "a connection was closed without a GOAWAY")


@test
def the_leader_of_two_servers_hands_over_and_the_other_goes_on_with_the_witness() -> None:
    a, b = cluster(2)
    a.ctl("settings", "set", f"--witness=file://{folder()}")
    until(lambda: "either member can take over" in a.attempt("doctor").stdout, "the witness", poll_seconds=1)
    a.lead()
    gateway = Gateway(a)
    connections = open_connections(gateway, a, 40)
    a.stop()
    expect(all(connection.recv(4096)[3] == GOAWAY for connection in connections), "a connection was closed without a GOAWAY")
    expect(OVERDUE not in a.server.text(), a.server.text()[-1000:])
    until(lambda: attempt(*gateway.client, "put", "k", "v").returncode == 0, "a write with the witness's vote")


@test
def a_member_does_not_wait_for_the_gateway_of_the_last_release() -> None:
    a, b, _ = cluster(3)
    watch, own = Watch(Gateway(a, f"{released(RELEASES[-1])}/orlop")), id_of(a)
    watch.member_after_put(a)
    a.stop()
    expect(watch.member_after_put(b) != own and WAITS not in a.server.text(), a.server.text()[-1000:])


@test
def the_gateway_learns_of_a_new_member_without_its_own_and_while_its_directory_hangs() -> None:
    """Opening a FIFO blocks as a read from a hung disk does."""
    (a,), stopped = cluster(1), Host("stopped")
    stopped.set_up("join", a.token())
    gateway = Gateway(stopped)
    os.mkfifo(stopped.files / "listen.env")
    watch, b = Watch(gateway), Host("b").set_up("join", a.token()).start()
    expect_equal(watch.member_after_put(a), id_of(a), "the first member")
    gateway.server.wait_log(f"b=https://{b.address}")
    a.ctl("leave", "--yes")
    until(lambda: watch.member_after_put(b) == id_of(b), "the watch to move")
    gateway.server.close()


@test
def connections_that_do_not_close_keep_no_other_from_returning() -> None:
    (a,), b = cluster(1), Host("b")
    gateway = Gateway(b.set_up("join", a.token()))
    gateway.server.wait_log("sending clients to another member")
    silent = [socket.create_connection(("127.0.0.1", gateway.port)) for _ in range(40)]
    watch = Watch(gateway)
    expect_equal(watch.member_after_put(a), id_of(a), "the first member")
    own = id_of(b.start())
    until(lambda: watch.member_after_put(a) == own, "the watch to return")
    for connection in silent:
        connection.close()


def locked_files(gateway: Gateway, host: Host) -> set[str]:
    """A replaced file has " (deleted)" after its name."""
    mappings = Path(f"/proc/{gateway.server.process.pid}/smaps").read_text()
    return {name for name, kib in re.findall(rf"{host.files}/([^\n]+).*?^Locked: +(\d+)", mappings, re.S | re.M) if int(kib) > 0}


@test
def the_certificates_for_a_move_stay_in_memory_also_after_a_renewal() -> None:
    (a,) = cluster(1)
    gateway, wanted = Gateway(a), {"k3s.crt", "k3s.key", "client-ca.crt", "admin.crt", "admin.key"}
    expect_equal(locked_files(gateway, a), wanted, "the locked files")
    (a.files / "k3s.crt").unlink()
    until(lambda: locked_files(gateway, a) == wanted, "the new certificate to be locked")


@test
def a_connection_waits_for_the_only_member_wherever_that_listens_next():
    (a,) = cluster(1)
    gateway = Gateway(a)
    for urls in f"https://{a.address}:2379", f"http://{a.address}:2384,https://{a.address}:2385":
        a.stop()
        put = spawn(*gateway.client, "put", "k", "v")
        a.env["ETCD_LISTEN_CLIENT_URLS"] = urls
        a.launch()
        expect("OK" in finish(put), f"the write has failed with {urls}")


@test
def a_member_of_a_replaced_history_gets_no_client():
    """The copy of b's directory still lists a, which has the same CA after the restore."""
    (a, b), stale = cluster(2), Host("b")
    shutil.copytree(b.files, stale.files, ignore=TEMPORARY_FILES)
    gateway = Gateway(stale)
    a.ctl("snapshot", "save", a.root / "saved.db")
    b.ctl("leave", "--yes")
    b.server.wait_exit()
    expect_equal(attempt(*gateway.client, "put", "k", "v").returncode, 0, "the status of a write before the restore")
    a.ctl("restore", "--whole-cluster", a.root / "saved.db", "--yes")
    spawn(*gateway.client, "put", "k", "v")
    gateway.server.wait_log("no member is ready")
    expect_equal(a.value("k"), "", "the value in the restored cluster")


@test
def the_gateway_uses_members_of_the_last_release():
    a, b, _ = hosts = [Host(name, build=released(RELEASES[-1])) for name in "abc"]
    form_cluster(hosts)
    watch, own = Watch(Gateway(a)), id_of(a)
    watch.member_after_put(a)
    a.stop()
    expect(watch.member_after_put(b) != own, "a stopped member has sent an event")


@test
def the_gateway_refuses_a_missing_directory_and_a_second_list():
    for flags, text in ([], "cannot read"), (["--endpoints=127.0.0.1:1"], "remove --endpoints"):
        status, _, error = ended(["gateway", "start", f"--managed-dir={Host('a').files}", *flags])
        expect(status == 1 and text in error, error)


@test
def a_hung_disk_moves_no_client_and_lets_no_other_member_leave() -> None:
    a, b, c = hosts = [Host(name) for name in "abc"]
    switch, env = disk_with_a_switch(HANGING_WAL)
    a.env |= env
    form_cluster(hosts)
    b.lead()
    gateway, own = Gateway(a), id_of(a)
    watch = Watch(gateway)
    until(lambda: watch.member_after_put(a) == own, "the host's own member")
    Path(switch).touch()
    watch.member_after_put(a)
    a.server.wait_log("a WAL write has not completed")
    refused = c.attempt("leave", "--yes")
    expect("the disk of a hangs" in refused.stderr, str(refused))
    until(lambda: watch.member_after_put(a) == own, "the member to serve the gateway's clients")
    os.remove(switch)
