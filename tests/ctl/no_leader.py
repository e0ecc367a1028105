"""orlopctl with several endpoints, of which some have no leader."""
from common import TIMEOUTS
from testlib import ETCD, ORLOP, ORLOPCTL, Cluster, Member, expect_equal, run, test, until


def without_quorum(program):
    """A member that has the key k, and knows no leader."""
    cluster = Cluster(programs=[program] * 2).start()
    leader, (follower,) = cluster.leader(), cluster.followers()
    follower.put("k", "old")
    leader.kill()
    until(lambda: (status := follower.status()) and "leader" not in status, "the member to miss its leader")
    return follower


def ctl(members, *words):
    return run(ORLOPCTL, f"--endpoints={','.join(member.url for member in members)}", *words, env=TIMEOUTS).split()


@test
def a_member_without_a_leader_is_the_last_choice():
    leaderless, healthy = [without_quorum(ORLOP), without_quorum(ETCD)], Member().start()
    ctl([*leaderless, healthy], "put", "k", "new")
    expect_equal(healthy.revision(), 2, "the revision after one write")
    for flags in [], ["--prefix"], ["--consistency=s"]:
        expect_equal(ctl([*leaderless, healthy], "get", "k", *flags), ["k", "new"], f"a read with {flags}")
    for command in "member list", "alarm list", "role add r":
        ctl([*leaderless, healthy], *command.split())
    expect_equal(healthy.ctl("role", "list").split(), ["r"], "the roles")
    healthy.stop()
    for members in leaderless, [healthy, *leaderless], [*leaderless, healthy]:
        expect_equal(ctl(members, "get", "k", "--consistency=s"), ["k", "old"], "a read that needs no leader")
