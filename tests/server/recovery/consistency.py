"""The consistency check finds members whose data differs, however the data got there, and raises no false alarm."""
import json
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from testlib import (ETCD, ORLOP, ORLOPUTL, RELEASES, Cluster, Member, at_end, expect, expect_equal, folder, get_text, metric, released,
                     run, served, test, until)


def compared(member: Member, result: str) -> float:
    return metric(member.url, f'orlop_consistency_members{{result="{result}"}}')


def alarms(member: Member) -> list[tuple[str, int]]:
    found = served(member.url, "maintenance/alarm", {"action": "GET"}).get("alarms", [])
    return [(alarm["alarm"], int(alarm.get("memberID", 0))) for alarm in found]


def snapshot_after(change: Callable[[Member], object]) -> str:
    member = Member().start()
    member.put("common", "v")
    change(member)
    path = f"{folder()}/snapshot.db"
    member.ctl("snapshot", "save", path)
    member.kill()
    return path


def restored(snapshots: list[str], programs: tuple[str, ...] = (), flags: tuple[str, ...] = ()) -> Cluster:
    cluster = Cluster(*flags, programs=programs)
    for member, snapshot in zip(cluster, snapshots, strict=True):
        run(ORLOPUTL, "snapshot", "restore", snapshot, *member.identity_flags())
    return cluster.start()


def expect_found(usual: Callable[[Member], object], odd: Callable[[Member], object], programs: tuple[str, ...] = ()) -> Cluster:
    """Nothing is written after the restore."""
    cluster = restored([snapshot_after(usual)] * 2 + [snapshot_after(odd)], programs)
    until(lambda: ("CORRUPT", cluster[2].id()) in alarms(cluster[0]), "an alarm for the member that differs")
    expect(not {cluster[0].id(), cluster[1].id()} & {member for _, member in alarms(cluster[0])}, "a good member has an alarm")
    return cluster


@test
def a_member_restored_from_an_older_snapshot_is_found() -> None:
    cluster = expect_found(lambda m: m.put("k", "tuesday"), lambda _: None)
    until(lambda: [compared(m, "different") for m in cluster] == [1, 1, 2], "every member to report the difference")
    expect("m2: consistency check: its data differs" in cluster[0].attempt("doctor").stdout, "doctor does not report it")


@test
def another_value_at_the_same_revision_is_found() -> None:
    expect_found(lambda m: m.put("k", "a"), lambda m: m.put("k", "b"))


@test
def members_restored_from_one_snapshot_agree_without_reading_a_value() -> None:
    """Nor does the scan of the usage read one."""
    keys = 40
    snapshot = snapshot_after(lambda m: [m.put(f"big/{i}", "v" * 4096) for i in range(keys)])
    cluster = restored([snapshot] * 3, flags=("--usage-prefix-depth=1",))
    for m in cluster:
        until(lambda m=m: compared(m, "verified") == 2, f"{m.name} to verify the others")
        until(lambda m=m: json.loads(get_text(f"{m.url}/orlop/usage"))["counted"], f"{m.name} to count its keys")
        expect(metric(m.url, "orlop_read_values_total") < keys, f"{m.name} has read its values")


@test
def another_value_is_found_in_a_member_of_the_last_release() -> None:
    expect_found(lambda m: m.put("k", "a"), lambda m: m.put("k", "b"), (ORLOP, ORLOP, f"{released(RELEASES[-1])}/orlop"))


@test
def another_lease_is_found() -> None:
    def grant(ttl: int) -> Callable[[Member], object]:
        return lambda m: served(m.url, "lease/grant", {"ID": 7, "TTL": ttl})

    expect_found(grant(5000), grant(6000))


@test
def another_permission_is_found() -> None:
    def grant(kind: str) -> Callable[[Member], object]:
        return lambda m: (m.ctl("role", "add", "app"), m.ctl("role", "grant-permission", "app", kind, "k"))

    expect_found(grant("read"), grant("readwrite"))


def write_every_kind(member: Member, name: str) -> None:
    kept, revoked = (served(member.url, "lease/grant", {"TTL": 5000})["ID"] for _ in range(2))
    member.ctl("put", name, "v", f"--lease={int(kept):x}")
    served(member.url, "lease/revoke", {"ID": revoked})
    member.ctl("role", "add", name)
    member.ctl("role", "grant-permission", name, "read", name)
    member.ctl("user", "add", f"{name}:secret")
    member.ctl("user", "grant-role", name, name)
    served(member.url, "kv/compaction", {"revision": member.put("k", name)})


@test
def members_imported_at_different_moments_agree() -> None:
    """While the cluster has an etcd member, every orlop member says that the check is incomplete."""
    cluster = Cluster("--bcrypt-cost=4", programs=[ETCD] * 3).start()
    for count, member in enumerate(cluster, 1):
        write_every_kind(cluster[2], member.name)
        member.stop()
        member.program = ORLOP
        member.start()
        cluster.leader()
        for m in cluster.members[:count]:
            until(lambda m=m, count=count: (compared(m, "verified"), compared(m, "partial")) == (count - 1, 3 - count),
                  f"{m.name} to compare itself with {count - 1} orlop members")
        report = cluster[0].attempt("doctor").stdout
        expect_equal("not all data could be compared" in report, count < 3, f"the note in {report}")
        expect_equal("all members have the same data" in report, count == 3, f"the result in {report}")
    expect_equal(alarms(cluster[0]), [], "the alarms")


@test
def a_member_that_is_down_is_not_verified() -> None:
    cluster = Cluster().start()
    until(lambda: all(compared(m, "verified") == 2 for m in cluster), "every member to verify the others")
    cluster[2].stop()
    cluster[0].restart()
    until(lambda: (compared(cluster[0], "verified"), compared(cluster[0], "unknown")) == (1, 1), "one unknown member")
    report = cluster[0].attempt("doctor", "--dial-timeout=5s", "--command-timeout=5s").stdout
    expect("m2: " in report and "all members have the same data" not in report, report)


class WrongHashes(ThreadingHTTPServer):
    """Takes the peer port of a member that does not run."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if self.path != "/members/hashkv":
                self.send_error(404)
                return
            revision = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["revision"]
            body = json.dumps({"header": self.server.header, "hash": 1, "compact_revision": -1, "hash_revision": revision}).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: object) -> None:
            pass

    def handle_error(self, *_: object) -> None:
        """Members hang up on it."""

    def __init__(self, member: Member, header: dict[str, int]) -> None:
        super().__init__(("127.0.0.1", int(member.peer_url.rpartition(":")[2])), self.Handler)
        self.header = header
        threading.Thread(target=self.serve_forever, daemon=True).start()
        at_end(lambda: (self.shutdown(), self.server_close()))


@test
def another_process_at_the_url_of_a_member_raises_no_alarm() -> None:
    cluster = Cluster("--corrupt-check-time=100ms").start()
    voter, other, gone = cluster
    gone_id = gone.id()
    WrongHashes(cluster.add("m3", learner=True), {})
    gone.stop()
    impostor = WrongHashes(gone, {"member_id": gone_id ^ 1})

    def checks() -> int:
        return sum(m.server.messages().count("finished peer corruption check") for m in (voter, other))
    before = checks()
    until(lambda: checks() >= before + 4, "four checks")
    expect_equal(alarms(voter), [], "the alarms")
    impostor.header = {"member_id": gone_id}
    until(lambda: alarms(voter), "an alarm once the hash comes from the member")


@test
def doctor_on_a_learner_asks_for_a_voting_member() -> None:
    learner = Cluster(size=1).start().add("m1", learner=True).start()
    report = learner.attempt("doctor").stdout
    expect("the address of a voting member" in report and "certificate" not in report, report)
