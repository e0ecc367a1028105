"""One wrong clock must not make a cluster forget valid certificates, because it would refuse them for good."""
import time

from old_certificates import DAY, add_records
from testlib import Clock, expect_equal, outlast, test, until
from testlib.host import Host, form_cluster

RECORDS = 1001
KEEPER_TURNS_S = 3


def records(host):
    return (host.files / "cluster").read_text().count("\nissued/")


@test
def certificates_are_forgotten_only_by_the_clocks_of_a_majority():
    hosts = a, b, _ = [Host(name) for name in "abc"]
    a.env |= (clock := Clock()).env
    form_cluster(hosts)
    b.stop()
    add_records(b, RECORDS, time.time() + DAY)
    b.start()
    a.lead()
    until(lambda: records(a) == RECORDS, "the records on the leader")
    clock.set_offset(40 * DAY)
    b.ctl("put", "k", "v")
    outlast(KEEPER_TURNS_S)
    expect_equal([records(host) for host in hosts[:2]], [RECORDS] * 2, "the records while only the leader's clock is ahead")

    b.stop()
    b.env |= clock.env
    b.start()
    until(lambda: b.ctl("put", "k", "v") and records(a) == 0, "the records to go once two clocks are ahead", poll_seconds=1)
