"""A membership change of `adopt --back` may have taken effect already, as after a lost response. The rollback then goes on."""
from pathlib import Path

from adopt import adopt, expect_end, wait_for_cluster_version
from testlib import ETCD, ORLOPCTL, PATIENCE, Cluster, Terminal, folder, test, until


@test
def a_rollback_goes_on_when_its_member_is_already_removed_and_added():
    cluster = Cluster().start()
    wait_for_cluster_version(*cluster)
    leaving = cluster.followers()[0]
    terminal = Terminal(ORLOPCTL, "adopt", cluster.leader().url, f"--command-timeout={PATIENCE}s", f"--back={leaving.name}")
    terminal.wait_for("from the cluster and add it again?")
    cluster.remove(leaving)
    leaving.server.wait_exit()
    until(lambda: cluster.leader().attempt("member", "add", "new", "--learner", f"--peer-urls={leaving.peer_url}").returncode == 0,
          "the addition")
    terminal.type("y\n")
    terminal.wait_for("has left the cluster and was added again as a learner")


@test
def a_rollback_goes_on_when_its_member_is_already_promoted():
    cluster, done = Cluster(size=1).start(), Path(folder(), "done")
    wait_for_cluster_version(*cluster)
    late = cluster.add("late", program=ETCD, learner=True)
    process = adopt(cluster[0], "--back=late", "--yes", f"--run=until [ -e {done} ]; do sleep 0.1; done; :")
    until(lambda: "Running until" in process.output() or not process.running, "the step")
    cluster.promote(late.start())
    done.touch()
    expect_end(process, 0, "same data as the others")
