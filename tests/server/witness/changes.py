"""Taking a witness and dropping it."""
from pathlib import Path

from pairs import PATIENT, doctor, failing, pair, settled, takes_over
from testlib import Cluster, expect, expect_equal, folder, test, until


@test
def one_member_grows_to_two_and_three():
    share = folder()
    cluster = Cluster(PATIENT, f"--witness=file://{share}", size=1).start()
    expect(not failing(cluster[0]), "a single member misses its witness")
    cluster.add("second")
    settled(cluster)
    cluster.add("third").start()
    until(lambda: not list(Path(share).glob("witness/*/00000000")), "the witness to be retired")
    expect("witness" not in doctor(*cluster), "three members report a witness")
    cluster.remove(cluster[2])
    leader, follower = settled(cluster)
    leader.kill()
    takes_over(follower)


@test
def a_leader_with_the_only_copy_is_removed_only_when_the_other_has_caught_up():
    leader, follower = settled(pair("--strict-reconfig-check=false"))
    follower.kill()
    takes_over(leader)
    leader.put("only", "here")
    expect(leader.attempt("member", "remove", f"{leader.id():x}", "--command-timeout=2s").returncode != 0, "the only copy was removed")
    follower.start()
    until(lambda: len(follower.attempt("member", "list").stdout.splitlines()) == 1, "the removal to commit")
    follower.put("later", "too")
    expect_equal(follower.contents(), {"only": "here", "later": "too"}, "the keys")


@test
def the_removal_of_a_dead_member_outlives_a_crash():
    leader, follower = settled(pair("--strict-reconfig-check=false"))
    removed = follower.id()
    follower.kill()
    takes_over(leader)
    leader.ctl("member", "remove", f"{removed:x}")
    leader.kill()
    leader.start().put("k", "v")


@test
def two_different_stores_are_reported():
    cluster = pair()
    cluster[1].flags.append(f"--witness=file://{folder()}")
    cluster.start()
    until(lambda: "--witness names different stores" in doctor(*cluster), "doctor to notice")
