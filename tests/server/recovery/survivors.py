"""The choice among the survivors of a lost quorum, as the help of --force-new-cluster describes it."""
from typing import Any

from testlib import Cluster, Member, expect, expect_equal, test


def recovery_line(member: Member) -> dict[str, Any]:
    return next(line for line in member.server.lines() if line["msg"] == "recovered the WAL")


def last_entry(member: Member) -> tuple[int, int]:
    """Restarts the member, and returns the term and the index that it logs."""
    member.kill()
    member.launch().wait_log("recovered the WAL")
    line = recovery_line(member)
    return line["last-entry-term"], line["last-entry-index"]


@test
def the_survivor_with_the_newest_entry_has_the_writes() -> None:
    cluster = Cluster(size=5).start()
    away, current, successor, _ = cluster.followers()
    away.kill()
    cluster.transfer_leadership(successor)
    for n in range(20):
        current.put(f"key-{n}", "value")
    status, contents = current.status(), current.contents()
    cluster.fail_except(current)
    older, newer = last_entry(away), last_entry(current)
    cluster_id = f"{int(status['header']['cluster_id']):x}"
    expect_equal(recovery_line(current)["cluster-id"], cluster_id, "the cluster ID")
    expect(newer >= (int(status["raftTerm"]), int(status["raftIndex"])), f"{newer} is behind {status}")
    expect(older[0] < newer[0] and older[1] + 20 <= newer[1], f"{older} of the member that was away, against {newer}")
    expect_equal(last_entry(away), older, "the last entry after running beside a member with a higher term")
    away.kill()
    current.restart("--force-new-cluster")
    expect_equal(current.contents(), contents, "the keys of the forced member")
