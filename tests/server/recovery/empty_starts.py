"""No empty cluster is served where data is known to exist, and a store that was never written is no data."""
import os
import shutil
import threading

from auto_restore import TOKEN, Site, await_reason
from testlib import ORLOPUTL, Bucket, Cluster, Member, expect, expect_equal, folder, run, test, wait_backed_up


def leave_unwritten_store(member, *flags):
    """As the package does, which starts the service without settings."""
    first = Member(*flags, name=member.name)
    first.data_dir, first.peer_url = member.data_dir, member.peer_url
    first.start().stop()


def expect_refusal(member, words):
    expect(member.launch().wait_exit() == 1 and words in member.server.text(), member.server.text()[-600:])


@test
def a_store_that_was_never_written_counts_as_empty():
    cluster = Cluster()
    cluster[2].flags.append(f"--wal-dir={folder()}")
    for member in cluster:
        leave_unwritten_store(member)
    cluster.start()[0].put("k", "v")
    expect_equal(cluster[2].contents(), {"k": "v"}, "the keys of the third member")
    snapshot, restored = f"{folder()}/snapshot.db", Member()
    cluster[0].ctl("snapshot", "save", snapshot)
    leave_unwritten_store(restored)
    expect("never written" in run(ORLOPUTL, "check", restored.data_dir), "check does not say so")
    run(ORLOPUTL, "snapshot", "restore", snapshot, *restored.identity_flags())
    expect_equal((os.listdir(restored.data_dir), restored.start().contents()), (["member"], {"k": "v"}), "the restored member")


@test
def a_store_with_only_a_user_or_a_lease_is_kept():
    for command in "user add u:secret", "lease grant 600":
        member = Member("--bcrypt-cost=4").start()
        member.ctl(*command.split())
        before = member.id()
        member.kill()
        expect_equal(member.start(TOKEN).id(), before, f"the ID after {command}")


@test
def auto_restore_replaces_a_store_that_was_never_written():
    site = Site(TOKEN)
    revision = site.start_new()
    for flags in (), (TOKEN,):  # the store of another cluster ID, and of the same
        site.lose_all()
        leave_unwritten_store(site.cluster[0], *flags)
        site.expect_state("first" if not flags else "second", revision)
        revision = site.write("second")


@test
def no_empty_cluster_forms_beside_kept_data():
    member = Member("--auto-join").start()
    member.put("k", "v")
    member.stop()
    os.rename(f"{member.data_dir}/member", f"{member.data_dir}/member.before-restore-1")
    member.launch()
    await_reason(member, "member.before-restore-1")


@test
def no_empty_cluster_forms_while_the_target_holds_its_backup():
    place = folder()
    cluster = Cluster(f"--backup-target=file://{place}")
    for member in cluster[0], cluster[1]:
        member.launch()
    cluster[0].server.wait_ready()
    wait_backed_up(f"file://{place}", cluster[0].put("k", "v"))
    expect_equal(cluster[2].start().contents(), {"k": "v"}, "the keys of a member whose first start is late")
    cluster.stop()
    member = cluster[0]
    shutil.rmtree(member.data_dir)
    expect_refusal(member, "holds this cluster's data (revision 2,")
    member.initial_cluster = f"{member.name}={member.peer_url}"
    expect_refusal(member, "is not in --initial-cluster")
    member.launch("--auto-join")
    await_reason(member, "holds this cluster's data")
    for name in os.listdir(place):
        os.rename(f"{place}/{name}", f"{folder()}/{name}")
    member.server.wait_ready()


@test
def an_empty_member_fails_while_its_target_or_witness_cannot_be_read() -> None:
    for flag in "--backup-target", "--witness":
        place = f"{folder()}/unmounted"
        member = Member(f"{flag}=file://{place}")
        expect_refusal(member, f"or correct {flag}")
        leave_unwritten_store(member)
        expect_refusal(member, f"or correct {flag}")
        member.launch("--auto-join")
        await_reason(member, "cannot read the")
        os.mkdir(place)
        member.server.wait_ready()
        member.put("k", "v")
        member.stop()
        os.rename(place, f"{place}.away")
        expect_equal(member.start().contents(), {"k": "v"}, "the keys of a member with data")


@test
def an_empty_member_waits_for_a_slow_target() -> None:
    bucket, responds = Bucket(), threading.Event()
    member = Member(f"--backup-target={bucket.target}", env=bucket.env).start()
    wait_backed_up(bucket.target, member.put("k", "v"), bucket.env)
    member.kill()
    shutil.rmtree(member.data_dir)

    def hold(_method: str, _name: str) -> None:
        responds.wait()

    bucket.refuse = hold
    member.launch().wait_log("not starting an empty cluster yet")
    responds.set()
    expect(member.server.wait_exit() == 1 and "holds this cluster's data" in member.server.text(), member.server.text()[-600:])
