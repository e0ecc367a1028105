"""Steps in which --auto-join does the operator's work. Each leaves three running orlop members."""
import re
import shutil
from pathlib import Path

from deployment import Deployment
from faults import add_voter
from testlib import ORLOP, ORLOPCTL, PATIENCE, Member, expect, free_port, run, served, until

FLAG = "--auto-join"


def turn_on(d: Deployment) -> None:
    """By a rolling restart. It lasts until each member's next start."""
    for member in d.cluster:
        member.initial_cluster = d.cluster.initial_cluster()
        if FLAG not in member.server.arguments:
            member.restart(FLAG)
    d.cluster.leader()


def start_unaided(d: Deployment, member: Member) -> bool:
    """False: authentication is on, and these members have no peer certificates, so the member was refused."""
    def is_voter() -> bool:
        listed = served(d.cluster.leader().url, "cluster/member/list", {}, d.cluster.token)["members"]
        return any(m["peerURLs"] == [member.peer_url] and not m.get("isLearner") for m in listed)

    ready = member.launch(FLAG).becomes_ready()
    expect(ready == (not d.user), f"{member.name} with authentication {'on' if d.user else 'off'}: {member.server.text()[-800:]}")
    if ready:
        until(lambda: is_voter() and not member.status().get("isLearner"), f"{member.name} to be a voter")
    else:
        expect("requires peer certificates" in member.server.text(), f"the refusal: {member.server.text()[-800:]}")
    return ready


def rejoin(d: Deployment, member: Member) -> None:
    d.cluster.leader()
    d.mark()
    if not start_unaided(d, member):
        d.cluster.remove(member)
        add_voter(d, ORLOP)


def lose_disk(d: Deployment) -> None:
    turn_on(d)
    member = d.any_member()
    member.kill()
    shutil.rmtree(member.data_dir)
    rejoin(d, member)


def corrupt_wal(d: Deployment) -> None:
    turn_on(d)
    member = d.any_member()
    member.kill()
    for old in Path(member.data_dir).glob("member.aside-*"):
        shutil.rmtree(old)
    for segment in Path(member.data_dir, "member/wal").glob("*.wal"):
        with segment.open("r+b") as f:
            f.seek(8)  # the first record, after its length
            f.write(b"\xff" * 8)
    rejoin(d, member)
    expect(d.user or Path(member.data_dir, "member.aside-1/wal").is_dir(), "the corrupt data was not set aside")


def change_address(d: Deployment) -> None:
    if d.user:
        return
    turn_on(d)
    member = d.any_member()
    member.stop()
    member.peer_url = f"http://127.0.0.1:{free_port()}"
    start_unaided(d, member)


def join_new_name_and_remove_another(d: Deployment) -> None:
    turn_on(d)
    old, new = d.any_member(), d.install(Member(*d.cluster.flags, name=next(d.names)), ORLOP)
    new.initial_cluster = d.cluster.initial_cluster()
    if not start_unaided(d, new):
        return
    d.cluster.members.append(new)
    d.cluster.remove(old)
    old.server.wait_exit()
    shutil.rmtree(old.data_dir)
    old.launch(FLAG).wait_log("does not come back by itself")
    old.stop()


def lose_quorum(d: Deployment) -> None:
    """The survivor misses the last writes, so the model allows the loss of just those that the backup lacks too."""
    if d.user:
        return
    turn_on(d)
    d.backed_up_moment()
    survivor, *lost = d.random.sample(d.cluster.members, 3)
    survivor.kill()
    d.cluster.leader()
    kept = d.backed_up_moment().revision
    d.write(3)
    for member in lost:
        member.kill()
        shutil.rmtree(member.data_dir)
    survivor.launch(FLAG).wait_log("recovered the WAL")
    said = run(ORLOPCTL, "recover", "--yes", f"--peer-urls={survivor.peer_url}", f"--command-timeout={PATIENCE}s")
    revision = int(re.findall(r"Kept: every write up to revision (\d+)", said)[0])
    expect(kept <= revision <= d.model.revision, f"revision {revision} was recovered, and the backup had {kept}")
    expect(survivor.revision() > d.model.revision, "the revision was not raised")
    d.model.start_new_history(survivor.revision(), d.model.states[revision])
    for member in lost:
        start_unaided(d, member)
