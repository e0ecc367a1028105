"""k3s refuses to start a server whose switches differ from the cluster's."""
from k3s_files import CONFIG, host_with, with_sqlite
from k3s_settings import copies
from testlib import expect_equal, test
from testlib.host import Host, token_in

SWITCHES = "supervisor-metrics", "embedded-registry"


@test
def a_new_server_gets_the_switches_of_the_cluster_and_may_not_contradict_them():
    first = with_sqlite(host_with({CONFIG: "".join(f"{name}: true\n" for name in SWITCHES)}))
    token = token_in(first.set_up("init", "--k3s").start().said)
    for name in SWITCHES:
        other = host_with({CONFIG: f"{name}: false\n"}, "c")
        other.refuses(f"another value for {name}", "join", token, *other.identity())
    expect_equal(copies(Host("b").set_up("join", token).start()), dict.fromkeys(SWITCHES, "true"), "the copies")
