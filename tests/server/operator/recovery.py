"""Steps that restore the whole cluster."""
import shutil

from deployment import Deployment
from testlib import ORLOP, ORLOPUTL, expect, folder, post, run, until

BUMP = 1_000_000_000


def restore_member(d: Deployment, member, file: str, token: str) -> None:
    if member.running:
        member.kill()
    shutil.rmtree(member.data_dir)
    member.initial_cluster = d.cluster.initial_cluster()
    run(ORLOPUTL, "snapshot", "restore", file, *member.identity_flags(), f"--initial-cluster-token={token}")


def restore_hosts(d: Deployment, files: list[str], one_by_one: bool) -> None:
    """In any order of hosts. One by one, restored members start while the others still run the old cluster."""
    token, servers = f"restore-{d.random.getrandbits(32):x}", []
    if not one_by_one:
        d.cluster.stop()
    for member, file in zip(d.random.sample(d.cluster.members, 3), files, strict=True):
        restore_member(d, member, file, token)
        servers.append(member.launch())
    for server in servers:
        server.wait_ready()


def follow_restored(d: Deployment, revision: int, keys: dict[str, str]) -> None:
    raised = d.cluster.leader().revision(d.cluster.token)
    expect(raised >= revision + BUMP, f"revision {raised} after a restore of {revision}")
    d.model.start_new_history(raised, keys)


def restore_cluster(d: Deployment) -> None:
    d.backed_up_moment()
    moment = d.random.choice(d.model.backed_up)
    file = d.restore_from_backup(moment, by_time=d.random.random() < 0.5)
    restore_hosts(d, [file] * 3, one_by_one=d.random.random() < 0.5)
    follow_restored(d, moment.revision, moment.keys)


def restore_different_files(d: Deployment) -> None:
    """The operator's mistake must raise an alarm without a single write. The manual's remedy is to restore again."""
    older, newer = d.backed_up_moment(), d.backed_up_moment()
    files = [d.restore_from_backup(moment, by_time=False) for moment in (older, newer)]
    restore_hosts(d, [files[0], files[1], files[1]], one_by_one=False)

    def alarmed() -> bool:
        alarms = post(d.cluster[0].url, "maintenance/alarm", {}, d.cluster.token).get("alarms", [])
        return any(alarm["alarm"] == "CORRUPT" for alarm in alarms)

    until(alarmed, "an alarm about members with different data")
    expect("CORRUPT" in d.doctor("all members have the same data"), "doctor does not name the alarm")
    restore_hosts(d, [files[1]] * 3, one_by_one=False)
    follow_restored(d, newer.revision, newer.keys)


def backed_up_to_the_end(d: Deployment) -> None:
    """Kills all members and deletes their data, once the backup has every write."""
    d.backed_up_moment()
    for member in d.cluster:
        member.kill()
        shutil.rmtree(member.data_dir)
        member.initial_cluster = d.cluster.initial_cluster()


def restore_to_directories(d: Deployment) -> None:
    source = d.cluster_id()
    backed_up_to_the_end(d)
    moment = d.random.choice(d.model.backed_up)
    for member in d.cluster:
        run(ORLOPUTL, "backup", "restore", f"--target={d.target}", f"--cluster={source}", f"--revision={moment.revision}",
            *member.identity_flags())
    start_restored(d, moment.revision, moment.keys)


def lose_all_disks(d: Deployment) -> None:
    """--auto-restore needs no command. It gets a target of its own, whose writes a step of the clock then makes old."""
    d.cluster.stop()
    d.target_dir = folder()
    d.target = f"file://{d.target_dir}"
    d.clock.set_offset(-600)
    for member in d.cluster:
        d.install(member, ORLOP).initial_cluster = d.cluster.initial_cluster()
    d.cluster.start()
    backed_up_to_the_end(d)
    d.clock.set_offset(0)
    members = d.random.sample(d.cluster.members, 3)
    for server in [member.launch("--auto-restore", "--initial-cluster-state=new") for member in members]:
        server.wait_ready()
    d.cluster.stop()  # the other steps run without the flag
    start_restored(d, d.model.revision, d.model.keys)


def start_restored(d: Deployment, revision: int, keys: dict[str, str]) -> None:
    seen = d.model.revision
    d.cluster.start()
    follow_restored(d, revision, keys)
    expect(d.model.revision > seen, f"revision {seen} is used again")
