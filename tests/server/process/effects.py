"""What each flag changes, seen from outside. A flag is in one of these tests, or another part of the tests has it and is named here."""
import contextlib
import os
import re
import subprocess
import urllib.error
import urllib.request

from testlib import CLIENTS, ETCD, ORLOP, PATIENCE, Authority, Room, Server, certificate, client_url, ended, etcdctl, expect, folder, free_ports, outlast, served, skip, started, test, until, urls

TESTS_FOLDER = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
SHOWN = set()  # flags that a test of this file is about


def shows(*flags):
    def note(function):
        SHOWN.update(flags)
        return test(function)
    return note


# Where the others are seen: file below tests/, the word for the flag in it when that is not its name.
ELSEWHERE = {
    "server/process/run": "name data-dir wal-dir listen-client-urls listen-peer-urls snapshot-catchup-entries socket-reuse-port socket-reuse-address "
                   "memory-mlock config-file version initial-advertise-peer-urls advertise-client-urls initial-cluster listen-metrics-urls "
                   "log-level log-format log-outputs logger watch-progress-notify-interval warning-unary-request-duration unsafe-no-fsync "
                   "initial-cluster-token",
    "server/process/discovery.py": "discovery-token discovery-endpoints discovery-dial-timeout discovery-request-timeout discovery-keepalive-time "
                            "discovery-keepalive-timeout discovery-insecure-transport discovery-insecure-skip-tls-verify discovery-cert discovery-key "
                            "discovery-cacert discovery-user discovery-password discovery-srv discovery-srv-name",
    "etcd/json_gateway/run": "host-whitelist",
    "etcd/tls/run": "cert-file key-file trusted-ca-file client-cert-auth client-crl-file client-cert-allowed-hostname peer-crl-file peer-cert-allowed-cn "
               "peer-cert-allowed-hostname peer-skip-client-san-verification cipher-suites tls-min-version tls-max-version",
    "server/cluster/tls.go": "peer-cert-file peer-key-file peer-trusted-ca-file peer-client-cert-auth peer-auto-tls",
    "server/cluster/membership.go": "initial-cluster-state",
    "etcd/conformance/cases_lease.go": "heartbeat-interval election-timeout",
    "etcd/conformance/cases_maint.go": "quota-backend-bytes auto-compaction-mode auto-compaction-retention",
    "etcd/conformance/cases_txn.go": "max-txn-ops",
    "etcd/conformance/cases_kv.go": "max-request-bytes compaction-batch-limit compaction-sleep-interval",
    "etcd/conformance/cases_wire.go": "max-concurrent-streams grpc-keepalive-min-time grpc-keepalive-interval grpc-keepalive-timeout",
    "etcd/conformance/cases_http.go": "cors metrics",
    "server/recovery/restores.py": "backup-target backup-retention backup-copy-interval backup-verify-interval",
    "server/recovery/auto_restore.py": "auto-restore",
    "server/join/forcing.py": "force-new-cluster-on",
    "server/recovery/backups.py": "backup-delay",
    "server/recovery/encryption.py": "backup-key-file",
    "server/recovery/instance_role.py": "backup-s3-instance-role",
    "server/join/healing.py": "auto-join",
    "server/witness/pairs.py": "witness",
    "release/compat/storage_format.py": "storage-format",
    "server/recovery/disk_space.py": "max-wals",
    "server/security/audit.py": "audit-log",
    "lib/python/testlib/host.py": "managed-dir",
    "hosts/managed/backups.py": "backup-local-dir",
    "etcd/etcdctl/cases.go": "auth-token",
    "server/resources/quota.py": "auto-compaction-at-quota",
    "server/process/limits.py": "memory-budget-bytes",
}
WORDS = {"downgrade-check-time": ("unit/server/node/node_version_test.c", "downgrade_check_ms"),
         "raft-read-timeout": ("unit/server/peers/peers_test.c", "read_timeout_ms"), "raft-write-timeout": ("unit/server/peers/peers_test.c", "write_timeout_ms"),
         "pre-vote": ("sim/cluster_sim_run.c", "pre_vote"), "relaxed-prefix": ("sim/crash_sim.c", "relaxed")}


def flags_with_effect():
    """From the server's own table."""
    _, text, _ = ended(["--help-all"])
    found = re.findall(r"^  --(\S+) '.*'\n((?:    .*\n)+)", text, re.M)
    expect(len(found) > 100, "not all flags")
    return [name for name, about in found if "No effect:" not in about and "Accepted and ignored" not in about]


@test
def every_flag_is_seen_to_work():
    places = {flag: (file, flag) for file, flags in ELSEWHERE.items() for flag in flags.split()} | WORDS
    missing = [flag for flag in flags_with_effect() if flag not in SHOWN and flag not in places]
    expect(not missing, f"no test sees what these change: {missing}")
    for flag, (file, word) in places.items():
        with open(os.path.join(TESTS_FOLDER, file)) as f:
            expect(word in f.read(), f"{file} says nothing of --{flag}")


def status_of(url, body=None, token=""):
    try:
        with urllib.request.urlopen(urllib.request.Request(url, body, {"Authorization": token} if token else {}), timeout=PATIENCE) as answer:
            return answer.status
    except urllib.error.HTTPError as e:
        return e.code
    except OSError:
        return 0


def put(url, value, *extra):
    return subprocess.run([os.path.join(CLIENTS, "etcdctl"), f"--endpoints={url}", "--max-request-bytes=100000000", "--dial-timeout=60s",
                           "--command-timeout=60s", *extra, "put", "k"], input=value,
                          capture_output=True, text=True, timeout=2 * PATIENCE).stderr


@shows("listen-client-http-urls", "enable-grpc-gateway", "memory-budget", "warning-apply-duration", "enable-log-rotation", "log-rotation-config-json")
def settings_of_one_member():
    """All of them at once, beside a member that has none of them."""
    http, log = f"http://127.0.0.1:{free_ports(1)[0]}", os.path.join(folder(), "log")
    with open(log, "w") as f:
        f.write("x" * (1 << 20))
    larger = ["--max-request-bytes=9000000"]
    with started([*urls(), *larger, "--warning-apply-duration=1h"]) as plain, \
            started([*urls(), *larger, f"--listen-client-http-urls={http}", "--enable-grpc-gateway=false", "--memory-budget=16MiB",
                     "--warning-apply-duration=1ns", "--enable-log-rotation", f"--log-outputs={log}", '--log-rotation-config-json={"maxsize": 1}']) as other:
        url, bare = client_url(other.process.args), client_url(plain.process.args)
        expect((status_of(f"{http}/version"), status_of(f"{url}/version"), status_of(f"{bare}/version")) == (200, 0, 200), "HTTP has not moved")
        expect(put(url, "v") == "" and put(http, "v", "--command-timeout=300ms") != "", "gRPC has moved, too")
        expect(status_of(f"{http}/v3/kv/range", b"{}") == 404 != status_of(f"{bare}/v3/kv/range", b"{}"), "the gateway is on or off whatever is said")
        large = "x" * 5000000  # more than the budget leaves for writes may not wait
        expect("needs more memory" in put(url, large) and put(bare, large) == "", "a smaller budget takes as much")
        expect("apply request took too long" not in plain.messages(), "a request took longer than an hour")
        other.await_log()
        expect(len(os.listdir(os.path.dirname(log))) == 2 and os.path.getsize(log) < 1 << 20, "the log was not rotated")
        with open(log) as f:
            expect("apply request took too long" in f.read(), "no request took longer than a nanosecond")


@shows("snapshot-count")
def snapshots_as_often_as_asked_for():
    """Tools wait for this line."""
    with started([*urls(), "--snapshot-count=10"]) as server:
        for _ in range(25):
            served(client_url(server.process.args), "kv/put", {"key": "aw==", "value": "dg=="})
        server.wait_log("saved snapshot to disk")


@test
def a_compaction_that_was_cut_short_goes_on_and_says_so():
    arguments = urls()
    url = client_url(arguments)
    with started([*arguments, "--compaction-batch-limit=1", "--compaction-sleep-interval=1h"]) as server:
        for _ in range(10):
            served(url, "kv/put", {"key": "aw==", "value": "dg=="})
        served(url, "kv/compaction", {"revision": "10"})
        server.stop()
        expect("finished scheduled compaction" not in server.messages(), "it was too quick for this test")
    with started(arguments, cwd=server.dir) as server:
        server.wait_log("finished scheduled compaction")


def turns_of_threads(pid, name):
    """How often each thread of that name had a processor."""
    found = []
    for task in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/task/{task}/comm") as comm, open(f"/proc/{pid}/task/{task}/schedstat") as stat:
            if comm.read().startswith(name):  # others may have ended meanwhile
                found.append(int(stat.read().split()[2]))
    return found


@shows("io-threads")
def clients_are_spread_over_threads():
    arguments = [*urls(), "--io-threads=3"]
    with started([*urls(), "--io-threads=1"]) as single, started(urls()) as plain, started(arguments) as server:
        expect(turns_of_threads(single.process.pid, "io") == [], "threads that nobody asked for")
        expect(len(turns_of_threads(plain.process.pid, "io")) < max(len(os.sched_getaffinity(0)) - 1, 1), "more than there are cores")
        before = turns_of_threads(server.process.pid, "io")
        expect(len(before) == 2, before)
        load = subprocess.run([os.path.join(CLIENTS, "benchmark"), f"--endpoints={client_url(arguments)}", "--conns=20", "--clients=20", "put", "--total=2000"],
                              capture_output=True, text=True, timeout=60)
        expect(load.returncode == 0 and "Error distribution" not in load.stdout, load.stdout)
        after = turns_of_threads(server.process.pid, "io")
        expect(all(a > b + 5 for a, b in zip(after, before)), f"a thread serves nobody: {before}, {after}")


@shows("bcrypt-cost", "auth-token-ttl")
def settings_of_users():
    """The cost stands in front of a stored password; a token that nobody uses ends."""
    arguments = [*urls(), "--bcrypt-cost=5", "--auth-token-ttl=1"]
    with started(arguments) as server:
        url, copy = client_url(arguments), os.path.join(folder(), "copy")
        for words in ("user", "add", "root:secret"), ("user", "grant-role", "root", "root"), ("snapshot", "save", copy), ("auth", "enable"):
            etcdctl(url, *words)
        with open(copy, "rb") as f:
            expect(re.search(rb"\$2[ab]\$05\$", f.read()), "another cost")

        def log_in():
            return served(url, "auth/authenticate", {"name": "root", "password": "secret"})["token"]

        def answer_to(token):
            return status_of(f"{url}/v3/kv/range", b'{"key":"aw=="}', token)

        until(lambda: answer_to(log_in()) == 200, "a token to be used within its second")
        unused = log_in()
        outlast(3)  # polling would renew the token
        expect(answer_to(unused) == 401, "the token lives on")
        server.stop()


def member_add(url, name, *more):
    return subprocess.run([os.path.join(CLIENTS, "etcdctl"), f"--endpoints={url}", "--command-timeout=30s", "member", "add", name,
                           f"--peer-urls=http://127.0.0.1:{free_ports(1)[0]}", *more], capture_output=True, text=True, timeout=PATIENCE).stderr


@shows("max-learners", "strict-reconfig-check", "force-new-cluster")
def settings_of_membership():
    for strict in "true", "false":
        arguments = [*urls(), f"--strict-reconfig-check={strict}"]
        with started([*arguments, "--max-learners=2"]) as server:
            url = client_url(arguments)
            answers = [member_add(url, f"l{i}", "--learner") for i in range(3)]
            expect(answers[:2] == ["", ""] and "too many learner members" in answers[2], f"learners: {answers}")
            etcdctl(url, "put", "k", "v")
            expect(member_add(url, "b") == "", "no second member")
            words = member_add(url, "c", *["--command-timeout=1s"] * (strict == "false"))  # that needs the second one, which is not there
            expect(("not enough started members" in words) == (strict == "true") and words, f"strict-reconfig-check={strict}: {words}")
            server.stop()
    with started([*arguments, "--force-new-cluster"], cwd=server.dir):
        expect(etcdctl(url, "get", "k", "--print-value-only") == "v\n" and len(etcdctl(url, "member", "list").splitlines()) == 1, "not alone")


@shows("auto-tls", "self-signed-cert-validity")
def certificates_that_it_makes():
    url = f"https://127.0.0.1:{free_ports(1)[0]}"
    with started([*urls(client=url), "--auto-tls", "--self-signed-cert-validity=3"]) as server:
        cert = os.path.join(server.dir, "default.etcd/fixtures/client/cert.pem")
        years = [subprocess.run(["openssl", "x509", "-in", cert, "-noout", "-checkend", str(days * 86400)], capture_output=True).returncode
                 for days in (3 * 365 - 5, 3 * 365 + 5)]
        expect(years == [0, 1], f"not three years: {years}")
        etcdctl(url, "put", "k", "v", extra=["--insecure-skip-tls-verify"])


@test
def cleartext_and_tls_at_one_address():
    """The first bytes of a connection say which it is."""
    port = free_ports(1)[0]
    cert, key = certificate()
    with started([*urls(client=f"http://127.0.0.1:{port},https://127.0.0.1:{port}"), f"--cert-file={cert}", f"--key-file={key}"]) as server:
        etcdctl(f"http://127.0.0.1:{port}", "put", "k", "v")
        expect(etcdctl(f"https://127.0.0.1:{port}", "get", "k", "--print-value-only", extra=[f"--cacert={cert}"]) == "v\n", "another member")
        expect([m[:23] for m in server.messages() if m.startswith("serving client traffic")] == ["serving client traffic "] * 2, server.messages())


@shows("peer-client-cert-file", "peer-client-key-file")
def certificate_for_other_members():
    """Who is dialled sees the one that is meant for that."""
    cert, key = certificate()
    dialling, port = Authority("dialling"), free_ports(1)[0]
    other = subprocess.Popen(["timeout", str(PATIENCE), "openssl", "s_server", "-accept", f"127.0.0.1:{port}", "-cert", cert, "-key", key,
                              "-Verify", "1"],  # the member gives a slow handshake up, and dials again
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    peer = f"https://127.0.0.1:{free_ports(1)[0]}"
    tls = [f"--peer-cert-file={cert}", f"--peer-key-file={key}", f"--peer-trusted-ca-file={cert}", f"--peer-client-cert-file={dialling.cert}",
           f"--peer-client-key-file={dialling.key}"]
    arguments = [a for a in urls(peer=peer) if "initial-cluster" not in a]
    with Server([*arguments, f"--initial-cluster=default={peer},o=https://127.0.0.1:{port}", *tls]):
        seen = ""
        while "CN=dialling" not in seen and other.poll() is None:
            seen += other.stdout.readline().replace("CN = ", "CN=")  # as OpenSSL prints it from 3.2 on
        other.terminate()
        other.communicate()
        expect("CN=dialling" in seen, f"another certificate: {seen[-500:]}")


def shown_gates(program, gates):
    arguments = [*urls(), f"--feature-gates={gates}"]
    with started(arguments, program=program), urllib.request.urlopen(f"{client_url(arguments)}/metrics", timeout=PATIENCE) as answer:
        return sorted(re.findall(r"^etcd_server_feature_enabled{.*$", answer.read().decode(), re.M))


@test
def gates_are_those_of_etcd():
    """Names, stages, defaults, and what a group switches. NonBlockingDefrag is from etcd 3.8, and ResponseHeadersV38 our own."""
    for gates, non_blocking in ("", 1), ("AllAlpha=true", 1), ("AllBeta=false,PriorityRequest=true", 0):
        theirs, ours = shown_gates(ETCD, gates), shown_gates(ORLOP, gates)
        added = f'etcd_server_feature_enabled{{name="NonBlockingDefrag",stage="BETA"}} {non_blocking}'
        own = f'etcd_server_feature_enabled{{name="ResponseHeadersV38",stage="ALPHA"}} {int("AllAlpha" in gates)}'
        expect(theirs and sorted([*theirs, added, own]) == ours, f"{gates}: {set(theirs) ^ set(ours)}")


LISTENER = "import socket; s = socket.create_server(('10.7.0.6', 7)); print('there', flush=True); print(s.accept()[1][0], flush=True)"


@shows("feature-gates")
def gates():
    """SetMemberLocalAddr: connections come from the address that is advertised. One that changes nothing says so."""
    with Room("") as room:
        if not room.there:
            skip("no namespaces")
        for address in "10.7.0.5", "10.7.0.6":
            subprocess.run([*room.wrap, "ip", "address", "add", f"{address}/32", "dev", "lo"], check=True)
        for gate, source in ("SetMemberLocalAddr=true", "10.7.0.5"), ("PriorityRequest=true", "10.7.0.6"):
            other = subprocess.Popen([*room.wrap, "python3", "-c", LISTENER], stdout=subprocess.PIPE, text=True)
            other.stdout.readline()
            with Server([f"--data-dir={folder()}/data", "--listen-peer-urls=http://10.7.0.5:7", "--initial-advertise-peer-urls=http://10.7.0.5:7",
                         "--initial-cluster=default=http://10.7.0.5:7,o=http://10.7.0.6:7", f"--feature-gates={gate}"], wrap=room.wrap) as s:
                expect(other.communicate(timeout=PATIENCE)[0].strip() == source, f"{gate}: another address")
                expect(("feature gate has no effect" in s.messages()) == (gate == "PriorityRequest=true"), f"{gate}: {s.messages()}")
