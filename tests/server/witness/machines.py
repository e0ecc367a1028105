"""What a small site does to whole machines: rollbacks, power cuts, missing mounts, recoveries and restores."""
import json
import os
import shutil
import time
from pathlib import Path

from pairs import doctor, failing, leave_follower_behind, one_copy, pair, records, settled, takes_over
from testlib import ORLOPCTL, ORLOPUTL, Member, PeerProxy, attempt, b64, expect, expect_equal, folder, post, run, test, until


def take_snapshot(member):
    member.server.pause()
    shutil.copytree(member.data_dir, f"{member.data_dir}.snapshot")
    member.server.resume()


def roll_back(member):
    shutil.rmtree(member.data_dir)
    os.rename(f"{member.data_dir}.snapshot", member.data_dir)


def cut_power(*members):
    for member in members:
        member.server.pause()
    for member in members:
        member.kill()


def pulsed_index(share):
    pulses = [file for file in Path(share).glob("witness/pulse/*") if len(file.name) == 33]  # not the partial ones
    return max(json.loads(file.read_text())["index"] for file in pulses)


@test
def a_server_that_was_rolled_back_waits_for_the_other():
    share = folder()
    cluster = pair(url=f"file://{share}")
    whole, old = settled(cluster)
    take_snapshot(old)
    whole.put("after", "snapshot")
    index = int(whole.status()["raftIndex"])
    until(lambda: pulsed_index(share) >= index, "a pulse after the write")
    cut_power(whole, old)
    roll_back(old)
    old.launch().wait_log("its disk was rolled back")
    whole.start()
    settled(cluster)
    expect_equal(old.contents(), {"after": "snapshot"}, "the keys")


@test
def the_intact_server_explains_a_rollback_that_the_witness_missed():
    share = folder()
    whole, old = settled(pair(url=f"file://{share}"))
    take_snapshot(old)
    whole.put("after", "snapshot")
    whole.stop()
    old.kill()
    roll_back(old)
    shutil.rmtree(f"{share}/witness/pulse")  # as if the write had followed the last pulse
    old.start()
    expect_equal(whole.launch().wait_exit(), 1, "the exit status of the intact server")
    expect(f"the leader {old.name} lacks writes" in whole.server.text(), whole.server.text()[-900:])
    expect("has lost WAL entries" not in old.server.text(), "the leader blames the intact disk")
    old.kill()
    run(ORLOPUTL, "recover", whole.data_dir, "--yes")
    expect_equal(whole.start().contents(), {"after": "snapshot"}, "the keys")


@test
def failover_works_after_both_were_rolled_back():
    cluster = pair()
    settled(cluster)
    for member in cluster:
        take_snapshot(member)
    for _ in range(2):
        leader, follower = settled(cluster)
        leader.kill()
        takes_over(follower)
    cut_power(follower)
    for member in cluster:
        roll_back(member)
    leader, follower = settled(cluster)
    leader.kill()
    takes_over(follower)


@test
def an_empty_mount_point_does_not_replace_the_witness():
    share, empty, mounts = folder(), folder(), folder()
    cluster = pair()
    for member in cluster:
        os.symlink(share, f"{mounts}/{member.name}")
        member.flags.append(f"--witness=file://{mounts}/{member.name}")
    leader, follower = settled(cluster)
    os.symlink(empty, f"{mounts}/new")
    os.rename(f"{mounts}/new", f"{mounts}/{leader.name}")
    until(lambda: f"{leader.name}: reports a failing witness" in doctor(*cluster), "doctor to name the member without the share")
    leader.put("k", "v")
    expect(not failing(follower) and not records(empty), "the witness was replaced")
    leader.kill()
    takes_over(follower)


@test
def a_server_that_stops_gives_up_a_claim_that_it_did_not_need():
    """As when a UPS shuts both down, and one is a little faster."""
    share = folder()
    leader, follower = settled(pair(url=f"file://{share}"))
    follower.put("k", "v")
    index = int(follower.status()["raftIndex"])
    follower.stop()
    expect(pulsed_index(share) >= index, "a clean stop stored no last pulse")
    takes_over(leader)
    leader.stop()
    expect_equal(follower.start().contents(), {"k": "v"}, "the keys")


@test
def two_empty_servers_form_no_cluster_beside_the_old_witness():
    share = folder()
    first, second = cluster = pair(url=f"file://{share}")
    settled(cluster)
    cut_power(first, second)
    for member in cluster:
        shutil.rmtree(member.data_dir)
    expect_equal(first.launch().wait_exit(), 1, "the exit status")
    expect(f"To start empty, delete {records(share)[0].relative_to(share)}" in first.server.text(), first.server.text())
    for member in cluster:
        member.launch("--auto-join").wait_log("no empty cluster is started")
    records(share)[0].unlink()
    first.server.wait_ready()


def split(share):
    """The member that serves alone behind a cut link, and the one that waits."""
    cluster = pair(url=f"file://{share}")
    proxies = [PeerProxy(member) for member in cluster]
    settled(cluster)
    for proxy in proxies:
        proxy.stop()
    alone = until(lambda: next((m for m in cluster if one_copy(m)), None), "one side to go on")
    waiting = next(m for m in cluster if m is not alone)
    waiting.server.wait_log("the other member ran alone")
    return alone, waiting


@test
def a_recovery_is_refused_beside_a_serving_member_or_stops_it():
    alone, waiting = split(folder())
    refusal = attempt(ORLOPCTL, "recover", f"--endpoints={waiting.url}", f"--peer-urls={waiting.listen_peer_url}", "--yes")
    expect(refusal.returncode == 1 and "as its pulse in the witness shows" in refusal.stderr, refusal)
    waiting.stop()
    expect("Make sure that the other server is off" in run(ORLOPUTL, "recover", waiting.data_dir, "--yes"), "there is no warning")
    waiting.start()
    alone.server.wait_log("This member cannot serve alone any more")
    expect("code" in post(alone.url, "kv/put", {"key": b64("k")}), "the replaced member accepts a write")


@test
def a_restore_retires_the_old_witness_even_if_the_share_is_late():
    share, file = folder(), f"{folder()}/snapshot.db"
    newer, older = leave_follower_behind(pair(url=f"file://{share}"))
    first = records(share)[0]
    newer.start().ctl("snapshot", "save", file)
    newer.kill()
    mount = f"{folder()}/mount"
    os.mkdir(mount)
    restored = Member(f"--witness=file://{mount}", name=older.name)
    restored.peer_url = older.peer_url
    run(ORLOPUTL, "snapshot", "restore", file, *restored.identity_flags())
    restored.start()
    until(lambda: Path(mount, "witness/test/exclusive").exists(), "it to use the empty mount point")
    # The swap must follow the store's self-test, so that the member writes nothing to the share before it retires the witness.
    until(lambda: time.time() - Path(mount, "witness/test").stat().st_mtime > 1, "the self-test to end")
    os.rename(mount, f"{mount}.empty")
    run("ln", "-sfT", share, mount)
    until(lambda: not first.exists(), "the old witness to be retired")
    restored.stop()
    newer.launch().wait_log("This member cannot serve alone any more")
