"""k3s's hook waits for the cluster, says when it cannot do its job, and prevents a start without orlop."""
from k3s_files import CONFIG, UNIT, unit, with_sqlite
from testlib import ORLOPCTL, expect, finish, spawn, test
from testlib.host import DROP_IN, Host, cluster


def expect_report(host: Host, starts: bool, text: str) -> None:
    hook = host.attempt("k3s-prepare")
    expect((hook.returncode == 0) == starts and text in hook.stderr, str(hook))
    expect(text in host.attempt("doctor").stdout, f"doctor does not mention {text!r}")


@test
def k3s_starts_only_if_it_gets_the_endpoint() -> None:
    host = with_sqlite(Host("a")).set_up("init", "--k3s").start()
    for path, text, starts, named in ((UNIT, unit("--config", "/etc/other.conf"), False, "/etc/other.conf"),
                                      (f"{UNIT}.env", "K3S_CONFIG_FILE=/etc/other.conf\n", False, "/etc/other.conf"),
                                      (f"{CONFIG}.d/zzz.yaml", "datastore-endpoint: mysql://db\n", False, "datastore-endpoint"),
                                      (CONFIG, "datastore-endpoint: mysql://db\n", True, "datastore-endpoint"),
                                      (UNIT, unit("--node-ip=${UNSET}"), True, "ExecStart")):
        host.write(path, text)
        expect_report(host, starts, named)
        (host.root / path).unlink()
    host.write(UNIT, unit("--config", "/etc/other.conf"))
    (host.root / "etc/other.conf.d").symlink_to((host.root / DROP_IN).parent)
    expect_report(host, True, "neither copy nor compare")


@test
def a_failed_hook_leaves_k3s_its_last_endpoint() -> None:
    host = with_sqlite(Host("a")).set_up("init", "--k3s").start()
    settings = (host.files / "member.env").rename(host.root / "member.env")
    hook = host.attempt("k3s-prepare")
    expect(hook.returncode == 0 and "member.env" in hook.stderr, str(hook))
    (host.root / DROP_IN).unlink()
    host.refuses("must not start", "k3s-prepare")
    settings.rename(host.files / "member.env")
    expect("hook failed" in " ".join(host.findings()), "doctor misses the failure")
    host.ctl("k3s-prepare")
    expect("hook failed" not in " ".join(host.findings()), "doctor reports an earlier start")


@test
def the_hook_waits_until_a_member_has_a_leader() -> None:
    a, b = cluster(2)
    for stopped in [b], [a, b]:
        for host in stopped:
            host.stop()
        hook = spawn(ORLOPCTL, f"--root={a.root}", "--command-timeout=1s", "k3s-prepare")
        expect("Waiting until a member" in (line := hook.stdout.readline()) and hook.poll() is None, line)
        for host in stopped:
            host.launch()
        expect("Waiting" not in (said := finish(hook)), said)
        for host in stopped:
            host.await_vote()


@test
def the_hook_only_warns_if_the_cluster_refuses_it() -> None:
    (a,), other = cluster(1), Host("other")
    a.stop()
    other.address = a.address
    other.set_up("init").start()
    hook = a.attempt("k3s-prepare", "--command-timeout=3s")
    expect(hook.returncode == 0 and "Warning" in hook.stderr and "tls" in hook.stderr, str(hook))
