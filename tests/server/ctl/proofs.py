"""What a member proves and foresees, as doctor, the metrics and the probes show it."""
import contextlib
import json
import shutil
import socket
import ssl
import time
from pathlib import Path

from common import has, lacks
from testlib import (ETCD, ORLOPUTL, Authority, Clock, Member, at_end, attempt, expect, expect_equal, folder, free_port, get_text,
                     metric, port_of, run, served, skip, test, until)
from testlib.http2 import END_HEADERS, HEADERS, Connection, frame, request


def with_peer_tls(identity, **options):
    member = Member(*identity.peer_flags(), **options)
    member.peer_url = member.peer_url.replace("http:", "https:")
    return member.start()


def expect_expiry(member, flag, file):
    end = ssl.cert_time_to_seconds(run("openssl", "x509", "-noout", "-enddate", "-in", file).strip().removeprefix("notAfter="))
    expect_equal(metric(member.url, f'orlop_certificate_expiry_timestamp_seconds{{flag="{flag}"}}'), end, f"the expiry of --{flag}")


@test
def expiring_peer_certificates_are_named_until_they_are_renewed():
    authority = Authority(days=20)
    identity, renewed = authority.issue(age_days=355), authority.issue()
    member = with_peer_tls(identity)
    done = member.attempt("doctor")
    has(done.stdout, "problem  m0: its peer certificate (--peer-cert-file) expires in ",
        "problem  m0: a CA certificate for its peers (--peer-trusted-ca-file) expires in ")
    expect_equal(done.returncode, 1, "the exit status")
    expect_expiry(member, "peer-cert-file", identity.cert)
    expect(abs(metric(member.url, 'orlop_certificate_lifetime_seconds{flag="peer-cert-file"}') - 365 * 86400) < 60, "another lifetime")
    expect_expiry(member, "peer-trusted-ca-file", authority.cert)

    shutil.copy(renewed.cert, identity.cert)  # without its key
    has(member.attempt("doctor").stdout, "problem  m0: its TLS files have changed and cannot be loaded", "its peer certificate")
    shutil.copy(renewed.key, identity.key)
    expect_expiry(member, "peer-cert-file", renewed.cert)
    lacks(member.attempt("doctor").stdout, "its peer certificate", "cannot be loaded")


@test
def a_member_is_not_ready_while_its_server_certificate_is_expired():
    authority, probes = Authority(), f"http://127.0.0.1:{free_port()}"
    expired, renewed = authority.issue(age_days=400), authority.issue()
    member = Member(f"--cert-file={expired.cert}", f"--key-file={expired.key}", f"--listen-metrics-urls={probes}")
    member.url = member.url.replace("http:", "https:")
    member.launch()
    member.server.wait_log("serving client traffic securely")
    until(lambda: "(--cert-file) has expired" in get_text(f"{probes}/readyz"), "/readyz to fail")
    done = member.attempt("doctor", f"--cacert={authority.cert}", "--dial-timeout=3s", "--command-timeout=3s")
    has(done.stdout + done.stderr, "Renew its --cert-file")
    shutil.copy(renewed.cert, expired.cert)
    shutil.copy(renewed.key, expired.key)
    until(lambda: get_text(f"{probes}/readyz") == "ok\n", "the member to be ready again")


@test
def an_expired_ca_is_no_finding_beside_its_successor():
    old, new, clock = Authority(days=1), Authority(), Clock(2 * 86400)
    bundle = Path(folder(), "bundle.pem")
    bundle.write_text(Path(old.cert).read_text() + Path(new.cert).read_text())
    member = with_peer_tls(new.issue()._replace(ca=str(bundle)), env=clock.env)
    lacks(member.attempt("doctor", env=clock.env).stdout, "CA certificate")
    expect_expiry(member, "peer-trusted-ca-file", new.cert)
    bundle.write_text(Path(old.cert).read_text() + Path(Authority("another").cert).read_text())
    has(member.attempt("doctor", env=clock.env).stdout, "(--peer-trusted-ca-file) has expired")


@test
def a_backup_key_that_is_gone_is_a_problem_before_the_next_start():
    key = Path(folder(), "key")
    run(ORLOPUTL, "backup", "keygen", key)
    member = Member("--storage-format=2").start()
    member.restart(f"--backup-target=file://{folder()}", f"--backup-key-file={key}")
    lacks(member.attempt("doctor").stdout, "cannot be loaded")
    key.unlink()
    has(member.attempt("doctor").stdout, "problem  m0: its backup keys have changed and cannot be loaded")


@test
def steady_growth_gives_the_time_until_the_quota_is_full():
    member, began, seconds_written = Member("--quota-backend-bytes=20000000").start(), time.monotonic(), 0

    def grow_and_ask():
        nonlocal seconds_written
        while seconds_written < time.monotonic() - began:  # by the clock, so that a busy machine keeps the rate
            member.put("k", "v" * 150_000)
            seconds_written += 1
        return "problem  m0: the storage quota will be full in" in member.attempt("doctor").stdout

    until(grow_and_ask, "the forecast", poll_seconds=1)


def expect_alive(member):
    expect_equal(get_text(f"{member.url}/livez"), "ok\n", "/livez")
    expect_equal(json.loads(get_text(f"{member.url}/health?serializable=true"))["health"], "true", "the serializable /health")


@test
def a_member_without_room_for_clients_is_alive_but_not_ready():
    probes = f"http://127.0.0.1:{free_port()}"
    member = Member("--heartbeat-interval=10", "--election-timeout=100", f"--listen-metrics-urls={probes}")
    member.start(wrap=["prlimit", "--nofile=256"])
    with contextlib.ExitStack() as busy:
        for _ in range(150):
            watch = frame(HEADERS, END_HEADERS, 1, request("/etcdserverpb.Watch/Watch"))
            busy.enter_context(Connection(port_of(member.server))).send(watch)
        for page in "health", "readyz?verbose":
            until(lambda page=page: "new clients are refused" in get_text(f"{probes}/{page}"), f"/{page} to fail")
        expect_equal(get_text(f"{probes}/livez"), "ok\n", "/livez")
    until(lambda: get_text(f"{member.url}/readyz") == "ok\n", "the member to be ready again")


@test
def a_member_without_space_is_alive():
    member = Member().start()
    served(member.url, "maintenance/alarm", {"action": "ACTIVATE", "memberID": str(member.id()), "alarm": "NOSPACE"})
    has(get_text(f"{member.url}/health"), "NOSPACE")
    expect_alive(member)


@test
def a_first_backup_that_is_pending_is_unknown():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        env = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{silent.getsockname()[1]}", "AWS_REGION": "test", "AWS_ACCESS_KEY_ID": "id",
               "AWS_SECRET_ACCESS_KEY": "secret"}
        done = Member(env=env).with_data().start("--backup-target=s3://bucket/backup").attempt("doctor", "--command-timeout=3s")
    has(done.stdout, "unknown  no restorable backup is known")
    lacks(done.stdout, "good ")
    expect_equal(done.returncode, 1, "the exit status")


@test
def a_note_says_what_etcd_does_not_prove():
    report = Member(program=ETCD).start().attempt("doctor").stdout
    has(report, "note     not checked on m0: writes, lease renewals")
    lacks(report, "renewals work", "unknown ")


@test
def doctor_reports_a_disk_without_inodes():
    disk = folder()
    if attempt("mount", "-t", "tmpfs", "-o", "size=2g,nr_inodes=200", "orlop-ctl", disk).returncode != 0:
        skip("mounting is not allowed")
    at_end(run, "umount", "--lazy", disk)
    member = Member(f"--data-dir={disk}/data").start()
    lacks(member.attempt("doctor").stdout, "inodes")
    with contextlib.suppress(OSError):
        for number in range(200):
            Path(disk, str(number)).touch()
    report = member.attempt("doctor").stdout
    expect("free inodes" in report and "good " not in report, report)
