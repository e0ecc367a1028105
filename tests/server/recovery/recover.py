"""`orlopctl recover` and `orloputl recover`."""
import json
import shutil
import socket
import subprocess
import threading

from raises import recovered_revision
from testlib import (ETCD, ORLOPCTL, ORLOPUTL, PATIENCE, Authority, Cluster, Member, attempt, expect, expect_equal, folder, run, test,
                     until, wait_backed_up)


def recover(member: Member, *flags: str) -> subprocess.CompletedProcess[str]:
    return attempt(ORLOPCTL, "recover", f"--peer-urls={member.peer_url}", f"--command-timeout={PATIENCE}s", *flags)


def expect_says(done: subprocess.CompletedProcess[str], status: int, *phrases: str) -> None:
    for phrase in phrases:
        expect(done.returncode == status and phrase in done.stdout + done.stderr, f"no {phrase!r} with status {status}: {done}")


def kill(*members: Member) -> None:
    for member in members:
        member.kill()


def await_voters(member: Member, cluster: Cluster) -> None:
    count = len(cluster.members)

    def voters() -> int:
        return sum(not m.get("isLearner") for m in json.loads(member.ctl("member", "list", "--consistency=s", "-w", "json"))["members"])

    until(lambda: voters() == count, f"{count} voters")


@test
def recover_takes_the_best_survivor_and_the_others_rejoin() -> None:
    cluster = Cluster("--auto-join", size=5).start()
    behind, best, *lost = *cluster.followers(), cluster.leader()
    expect_says(best.attempt("recover", "--yes"), 1, "the cluster has quorum")
    behind.kill()
    revision = max(best.put(f"key-{n}", "value") for n in range(20))
    contents = best.contents()
    kill(*lost)
    behind.launch().wait_log("recovered the WAL")  # it has no leader to catch up with
    expect_says(recover(behind), 0, f"{best.name} removes all other members", f"up to revision {revision}", "Nothing was changed")
    expect_says(done := recover(behind, "--yes"), 0, f"Recovered: {best.name} is a cluster of one")
    raised = recovered_revision(done.stdout)
    expect_says(best.attempt("get", "key-0", f"--rev={revision + 1}"), 1, "compacted")
    shutil.rmtree(lost[0].data_dir)
    for member in lost:
        member.launch()
    await_voters(best, cluster)
    for member in cluster:
        member.server.wait_ready()
        expect_equal((member.contents(), member.revision()), (contents, raised), member.name)
    best.restart()
    expect_says(recover(best, "--yes"), 1, "the cluster has quorum")


@test
def old_members_remember_that_a_recovery_removed_them() -> None:
    survivor, *old = cluster = Cluster().start()
    survivor.put("k", "v")
    cluster.fail_except(survivor)
    run(ORLOPUTL, "recover", survivor.data_dir, "--yes")
    survivor.start().put("after", "the recovery")
    for member in old:
        member.launch().wait_exit()
    survivor.kill()
    for server in [member.launch() for member in old]:
        expect_equal(server.wait_exit(), 1, "the exit status of an old member")
        expect("has been recovered from lost quorum" in server.text(), server.text())
    expect_says(attempt(ORLOPUTL, "recover", old[0].data_dir, "--yes"), 1, "delete member/orlop.removed")
    expect_says(attempt(ORLOPUTL, "check", old[0].data_dir), 0, "its member was removed from the cluster")
    for member in old:
        member.launch("--auto-join").wait_log("auto-join: waiting")
    await_voters(survivor.start("--auto-join"), cluster)
    for member in old:
        member.server.wait_ready()
        expect_equal(member.contents(), {"k": "v", "after": "the recovery"}, member.name)


def lagging_survivor(target: str) -> tuple[Member, dict[str, str], int]:
    """The other members are dead, and the backup has writes that it lacks."""
    cluster = Cluster(f"--backup-target={target}").start()
    survivor, leader = cluster.followers()[0], cluster.leader()
    for _ in "in the base backup, perhaps", "in the backup's log":
        wait_backed_up(target, survivor.put("early", "write"))
    survivor.kill()
    revision = max(leader.put(f"key-{n}", "value") for n in range(20))
    wait_backed_up(target, revision)
    contents = leader.contents()
    kill(*cluster.running())
    survivor.launch().wait_log("recovered the WAL")
    return survivor, contents, revision


@test
def recover_takes_what_only_the_backup_has() -> None:
    target = f"file://{folder()}"
    survivor, contents, revision = lagging_survivor(target)
    expect_says(done := recover(survivor, "--yes"), 0, f"from the backup, up to revision {revision}")
    raised = recovered_revision(done.stdout)
    expect_equal(survivor.contents(), contents, "the keys")
    first = survivor.put("after", "1")
    wait_backed_up(target, survivor.put("after", "2"))
    for goal, keys in ([], contents | {"after": "2"}), ([f"--revision={first}"], contents | {"after": "1"}):
        restored = Member()
        run(ORLOPUTL, "backup", "restore", f"--target={target}", *goal, *restored.identity_flags())
        expect_equal(restored.start().contents(), keys, f"a restore across the recovery, with {goal}")
    skipped = f"skipped it. Pass --revision {revision} "
    for point, reason in (revision + 1, skipped), (raised - 1, skipped), (first + 2, f"ends at revision {first + 1}"):
        expect_says(attempt(ORLOPUTL, "backup", "restore", f"--target={target}", f"--revision={point}", f"{folder()}/db"), 1, reason)


@test
def recover_does_not_pass_over_a_backup_that_it_cannot_read() -> None:
    place = f"{folder()}/backup"
    run("mkdir", place)
    survivor, _, _ = lagging_survivor(f"file://{place}")
    shutil.rmtree(place)
    expect_says(recover(survivor, "--yes"), 1, "to read the backup", f"file://{place}", "with --ignore-backup")
    expect_says(recover(survivor, "--yes", "--ignore-backup"), 0, "or the backup", "Recovered")
    expect_equal(survivor.contents(), {"early": "write"}, "the keys")


@test
def orloputl_takes_what_only_the_backup_has_and_waits_for_an_unreadable_one() -> None:
    place, away = folder(), f"{folder()}/away"
    survivor, contents, revision = lagging_survivor(f"file://{place}")
    survivor.kill()
    shutil.move(place, away)
    expect_says(attempt(ORLOPUTL, "recover", survivor.data_dir, "--yes"), 1, f"cannot use the backup in file://{place}", "--ignore-backup")
    expect_says(attempt(ORLOPUTL, "recover", survivor.data_dir, "--ignore-backup"), 0, "or the backup", "run this again with --yes")
    shutil.move(away, place)
    for flags in [], ["--yes"]:
        expect_says(attempt(ORLOPUTL, "recover", survivor.data_dir, *flags), 0, "backup has later writes", f"up to revision {revision}.")
    expect_equal(survivor.start().contents(), contents, "the keys")


@test
def recover_explains_a_port_that_closes_and_a_target_that_hangs() -> None:
    with socket.create_server(("127.0.0.1", 0)) as store, socket.create_server(("127.0.0.1", 0)) as proxy:
        survivor, other = cluster = Cluster(size=2).with_data("--backup-target=s3://bucket/shop")
        for member in cluster:
            member.env = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{store.getsockname()[1]}",
                          "AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret"}
        cluster.start()
        other.kill()
        threading.Thread(target=lambda: proxy.accept()[0].close(), daemon=True).start()
        expect_says(attempt(ORLOPCTL, "recover", f"--peer-urls=http://127.0.0.1:{proxy.getsockname()[1]}"), 1, "stop the proxy")
        expect_says(recover(survivor, "--command-timeout=10s"), 1, "has not responded within", "--ignore-backup")


@test
def recover_needs_a_peer_certificate() -> None:
    peer, client = Authority("peers").issue(), Authority("clients").issue()
    cluster = Cluster(*peer.peer_flags())
    for member in cluster:
        member.peer_url = member.peer_url.replace("http:", "https:")
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster()
    survivor = cluster.start()[0]
    survivor.put("k", "v")
    kill(cluster[1], cluster[2])
    expect_says(recover(survivor, "--yes", *client.client_flags(), f"--peer-cacert={peer.ca}"), 1, "--peer-cert")
    flags = [flag.replace("--", "--peer-", 1) for flag in peer.client_flags()]
    expect_says(survivor.attempt("recover", "--yes", *flags), 0, "Recovered")
    expect_equal(survivor.contents(), {"k": "v"}, "the keys")


@test
def a_password_does_not_authorise_a_recovery_but_the_disk_does() -> None:
    cluster, root = Cluster("--bcrypt-cost=4").start(), "--user=root:secret"
    survivor = cluster[0]
    revision = survivor.put("k", "v")
    for command in "user add root:secret", "role add root", "user grant-role root root", "auth enable":
        survivor.ctl(*command.split())
    survivor.stop()
    expect_says(attempt(ORLOPUTL, "recover", survivor.data_dir, "--yes"), 1, "3 of 3 voters would run")
    kill(cluster[1], cluster[2])
    survivor.launch().wait_log("recovered the WAL")
    expect_says(recover(survivor, "--yes", root), 1, "orloputl recover")
    survivor.stop()
    expect_says(attempt(ORLOPUTL, "recover", survivor.data_dir), 0, f"revision {revision}", "Nothing was changed")
    recovered_revision(run(ORLOPUTL, "recover", survivor.data_dir, "--yes"))
    expect_says(attempt(ORLOPUTL, "recover", survivor.data_dir, "--yes"), 1, "a cluster of one already")
    expect_equal(survivor.start().ctl("get", "k", "--print-value-only", root), "v\n", "the key")


@test
def etcd_serves_the_data_of_a_recovered_cluster() -> None:
    cluster, etcd = Cluster().start(), Member(program=ETCD)
    survivor = cluster[0]
    survivor.put("k", "v")
    cluster.fail_except(survivor)
    raised = recovered_revision(run(ORLOPUTL, "recover", survivor.data_dir, "--yes"))
    etcd.name, etcd.peer_url = survivor.name, survivor.peer_url
    run(ORLOPUTL, "export", "--directory", etcd.data_dir, f"--data-dir={survivor.data_dir}")
    expect_equal((etcd.start().contents(), etcd.put("new", "key")), ({"k": "v"}, raised + 1), "etcd's keys and next revision")
