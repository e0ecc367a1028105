"""A witness in a versioned bucket. tests/unit/server/witness has the names of its pulses."""
from pairs import pair, settled, takes_over
from testlib import ORLOP, RELEASES, Bucket, expect, released, test, until


@test
def a_versioned_bucket_serves_through_an_upgrade():
    bucket, conflicts = Bucket(), set()

    def conflict_once(method, name):
        if method != "PUT" or "/test/" not in name or name in conflicts:
            return None
        conflicts.add(name)
        return 409, "ConditionalRequestConflict"

    cluster = pair(url=bucket.target, env=bucket.env, programs=[ORLOP, f"{released(RELEASES[-1])}/orlop"])
    settled(cluster)
    cluster[1].stop()
    cluster[1].program, bucket.refuse = ORLOP, conflict_once
    leader, follower = settled(cluster)
    until(lambda: bucket.names(f"{cluster[1].id():016x}/"), "pulses under changing names")
    expect(conflicts and "ConditionalRequestConflict" not in cluster[1].server.text(), "a conflict counts as an outage")
    leader.put("k", "v")
    leader.kill()
    takes_over(follower)
