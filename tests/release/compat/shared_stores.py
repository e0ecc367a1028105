"""The last release and the current version share a witness and a backup."""
from subprocess import CompletedProcess

from testlib import (BUILD, ORLOP, ORLOPUTL, RELEASES, Cluster, Member, attempt, expect_equal, folder,
                     metric, released, run, test, until)


def goes_on_alone(member: Member, keys: list[str]) -> None:
    until(lambda: metric(member.url, "orlop_witness_one_copy") == 1, f"{member.name} to go on alone")
    expect_equal(sorted(member.contents()), keys, f"the keys of {member.name}")


def settle(cluster: Cluster) -> None:
    cluster.start()
    until(lambda: "either member can take over" in cluster[0].attempt("doctor").stdout, "the witness to stand by")


@test
def a_witness_is_shared_with_the_last_release() -> None:
    cluster = Cluster("--election-timeout=4000", f"--witness=file://{folder()}", programs=[f"{released(RELEASES[-1])}/orlop"] * 2)
    settle(cluster)
    upgraded, (old,) = cluster.leader(), cluster.followers()
    old.kill()
    goes_on_alone(upgraded, [])
    upgraded.put("a", "under the release's claim")
    upgraded.kill()
    upgraded.program = ORLOP
    goes_on_alone(upgraded.start(), ["a"])
    upgraded.put("b", "under the current version's claim")
    settle(cluster)
    upgraded.kill()
    goes_on_alone(old, ["a", "b"])


@test
def a_backup_stays_whole_in_a_rolling_upgrade_and_its_rollback() -> None:
    old, target, key = released(RELEASES[-1]), f"file://{folder()}", f"{folder()}/key"
    run(ORLOPUTL, "backup", "keygen", key)
    cluster = Cluster(f"--backup-target={target}", f"--backup-key-file={key}", programs=[f"{old}/orlop"] * 3).start()

    def restore(build: str, *flags: str) -> CompletedProcess[str]:
        return attempt(f"{build}/orloputl", "backup", "restore", f"{folder()}/db", f"--target={target}", f"--backup-key-file={key}", *flags)

    def lead(member: Member, reader: str) -> None:
        cluster.transfer_leadership(member)
        revision = member.put(member.name, "x" * 3000)
        until(lambda: restore(reader, f"--revision={revision}").returncode == 0, f"{reader} to restore the write of {member.name}")
        expect_equal(metric(member.url, "orlop_backup_failures_total"), 0, f"the failures of {member.name}")

    def switch(member: Member, build: str) -> None:
        member.stop()
        member.program = f"{build}/orlop"
        member.start()

    lead(cluster[0], old)
    switch(cluster[1], BUILD)
    lead(cluster[1], old)
    lead(cluster[0], BUILD)
    switch(cluster[2], BUILD)
    switch(cluster[0], BUILD)
    lead(cluster[2], BUILD)
    expect_equal(restore(old).returncode, 0, "the status of the release's orloputl on a compressed log")
    switch(cluster[0], old)
    lead(cluster[0], BUILD)
    run(ORLOPUTL, "backup", "verify", f"--target={target}", f"--backup-key-file={key}")
    expect_equal(len(run(ORLOPUTL, "backup", "list", f"--target={target}", f"--backup-key-file={key}").splitlines()), 1, "the ranges")
