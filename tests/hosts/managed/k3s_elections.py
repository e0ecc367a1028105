"""The election periods of k3s's controllers, and the Leases of its last start. tests/hosts/site has real controllers."""
import json
import socket

from k3s_files import CONFIG, UNIT, unit
from k3s_tokens import migrated
from points import backed_up, recovery_file, start
from testlib import ORLOPCTL, attempt, expect, expect_equal, finish, folder, skip, spawn, test, until
from testlib.host import Host, token_in
from testlib.lan import enter_own_network
from whole_cluster import RESTORE, snapshot_of

LEASES = "/registry/leases/kube-system/"
NAMES = ["k3s-cloud-controller-manager", "kube-controller-manager", "kube-scheduler"]
OWN = f"{socket.gethostname()}_5d3c1a52-8a0e-4d0b-9f57-0c1de3a9b7f4"


def lease(holder):
    return json.dumps({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {}, "spec": {"holderIdentity": holder}})


def files_with_periods(host):
    return [path for path in (host.root / "etc/rancher").rglob("*orlop*") if "120s" in path.read_text()]


def outcome(host):
    return host.ctl("get", LEASES, "--prefix", "--keys-only").replace(LEASES, "").split(), len(files_with_periods(host)) == 2


def start_k3s(host, scheduler=None):
    """This host has held the Leases, unless `scheduler` is given. Returns those that stay, and whether the periods are long."""
    for name, value in zip(NAMES, [lease(OWN), lease(OWN), scheduler or lease(OWN)], strict=True):
        host.ctl("put", LEASES + name, value)
    host.ctl("k3s-prepare")
    return outcome(host)


@test
def an_only_server_gets_long_periods_unless_its_owner_has_chosen_any():
    host = migrated()
    host.write(CONFIG, "kube-scheduler-arg: [v=2, config=/etc/scheduler.yaml]\n")
    for path, text in ((f"{CONFIG}.d/a.yaml", "kube-scheduler-arg+:\n  - leader-elect-retry-period=5s\n"),
                       (UNIT, unit("--kube-controller-manager-arg", "leader-elect=false")),
                       ("etc/scheduler.yaml", "leaderElection:\n  leaseDuration: 30s\n"),
                       ("etc/default/k3s", "CATTLE_ELECTION_RETRY_PERIOD=5s\n"), (f"{CONFIG}.d/a.yaml", "unreadable: [\n")):
        host.write("etc/scheduler.yaml", "profiles: []\n")
        for _ in range(2):  # its own files are not the owner's
            expect_equal(start_k3s(host), ([], True), "without a setting")
        host.write(path, text)
        expect_equal(start_k3s(host), ([], False), text)
        (host.root / path).unlink()


@test
def only_a_lease_of_this_hosts_ended_k3s_is_deleted():
    host = migrated()
    for value in lease("other_1234"), lease(OWN.replace("_", "_b_")), lease(OWN.replace("_", "2_")), "k8s:enc:aescbc:v1:key:" + OWN:
        expect_equal(start_k3s(host, value), (["kube-scheduler"], False), value)
    expect_equal(start_k3s(host, lease("")), (["kube-scheduler"], True), "a Lease that was given up")


@test
def the_lease_of_a_controller_that_still_runs_stays():
    if attempt("unshare", "--net", "ip", "link").returncode != 0:
        skip("needs a loopback interface of its own")
    enter_own_network()
    host = migrated()
    for address in "127.0.0.1", "0.0.0.0", host.address:
        with socket.create_server((address, 10259)):
            expect_equal(start_k3s(host), (["kube-scheduler"], False), f"with a scheduler on {address}")
    expect_equal(start_k3s(host), ([], True), "after its end")


@test
def a_k3s_that_starts_before_its_member_finds_no_old_lease():
    host = migrated()
    host.ctl("put", LEASES + "kube-scheduler", lease(OWN))
    host.stop()
    hook = spawn(ORLOPCTL, f"--root={host.root}", "--command-timeout=3s", "k3s-prepare")
    expect("Waiting" in hook.stdout.readline(), "the hook did not wait")
    host.start()
    finish(hook)
    expect_equal(outcome(host), ([], True), "the Leases and the periods")


@test
def only_init_recover_frees_the_leases_of_another_host():
    host = migrated(f"--backup-target=file://{folder()}")
    for name in NAMES:
        host.ctl("put", LEASES + name, lease("lost_1234"))
    backed_up(host, "k", "v")
    file = recovery_file(host)
    host.kill()
    new = start(Host("b").set_up("init", f"--recover={file}"))
    with_leases = snapshot_of(new, "recovered")
    new.ctl("k3s-prepare")
    expect_equal(outcome(new), ([], True), "after the recovery")
    expect_equal(start_k3s(new, lease("other_1234")), (["kube-scheduler"], False), "with a later Lease")
    new.ctl(*RESTORE, with_leases, "--yes")
    new.ctl("k3s-prepare")
    expect_equal(outcome(new), (NAMES, False), "after a restore")


@test
def a_second_server_ends_the_long_periods_at_the_next_start():
    a = migrated()
    start_k3s(a)
    a.ctl("k3s-prepare", "--started")
    b = Host("b").set_up("join", token_in(a.said)).start()
    expect("two minutes until k3s has restarted on a" in b.said and "-arg" not in b.said, b.said)
    until(lambda: "b=https" in a.ctl("settings", "show"), "a to know b")
    expect(all("two minutes" in " ".join(host.findings()) for host in (a, b)), "doctor does not say so")
    expect_equal(start_k3s(a), ([], False), "the first server")
    expect("two minutes" not in " ".join(b.findings()), "doctor still says so")
    expect_equal(start_k3s(b), (NAMES, False), "a server with the first one's host name")


@test
def leaving_removes_the_long_periods():
    for flag in "--force", "--roll-back":
        host = migrated()
        expect_equal(start_k3s(host), ([], True), "before")
        host.stop()
        host.ctl("leave", flag, "--yes")
        expect_equal(files_with_periods(host), [], f"the files after {flag}")
