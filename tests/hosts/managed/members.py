"""Founding, joining, replacing and leaving."""
import shlex
import shutil

from testlib import Clock, Member, expect, expect_equal, outlast, test, until
from testlib.host import DROP_IN, K3S, Host, cluster, new_address, token_in


@test
def three_commands_give_k3s_a_secure_cluster():
    a, b, c = hosts = cluster(3)
    a.as_k3s("put", "k", "v")
    expect_equal([h.as_k3s("get", "k", "--print-value-only") for h in hosts], ["v\n"] * 3, "the value")
    expect(len(a.k3s_token()) >= 32 and a.k3s_token() == b.k3s_token() == c.k3s_token(), "k3s's tokens differ")
    expect_equal(a.ctl("get", "", "--prefix", "--keys-only").split(), ["k"], "the key space")
    expect_equal([f for f in a.files.iterdir() if f.stat().st_mode & 0o077], [], "files that others can read")
    for host in a, b:
        expect(f"\n  {shlex.join(host.member_command())}\n" in host.said, f"the command that starts the member: {host.said}")
    expect("200" in a.request(2380, "GET /members", b.files / "peer"), "the peer port refuses a member")
    for identity in None, b.files / "k3s", b.files / "admin", b.files / "server":
        expect_equal(a.request(2380, "GET /members", identity), "", f"the peer port's response to {identity}")
    for line in "GET /members", "POST /raft", "POST /orlop/managed/merge", "POST /orlop/join", "GET /raft/probing":
        expect(" 403 " in a.request(2380, line, server_name="join.orlop.invalid"), f"a guest may {line}")
    expect_equal(a.request(2379, "GET /version", server_name="join.orlop.invalid"), "", "the client port's response to a guest")
    expect(any("loss of all servers" in text for text in c.findings()), c.findings())
    release = a.sh(f"{a.build}/orlopctl --version").split()[2]
    expect(f"; orlop {release};" in a.attempt("doctor").stdout, f"doctor does not name the release {release}")
    expect(f"  echo {token_in(a.said)} | {a.build}/orlopctl join\n" in a.said, f"the join command lacks the program's path: {a.said}")
    for host, words in (a, ["init", "--k3s"]), (b, ["join", token_in(a.said)]), (c, ["join"]):
        expect("keeps its data" in host.set_up(*words).said, host.said)
    expect_equal(a.k3s_settings()["datastore-endpoint"].count("https"), 3, "k3s's endpoints after a repeated init")
    expect_equal(b.value("k"), "v", "the value")


@test
def the_printed_command_pipes_the_token_and_asks_on_the_terminal() -> None:
    (a,), b = cluster(1), Host("b")
    created = a.terminal(shlex.join([f"{a.build}/orlopctl", *a.ctl_flags, "token", "create"]))
    created.wait_exit()
    token = token_in(created.text())
    expect(f"echo {token} | orlopctl join\n" in created.text(), created.text())
    join = shlex.join([f"{b.build}/orlopctl", *b.ctl_flags, "join", f"--name={b.name}", f"--address={b.address}"])
    terminal = b.terminal(f"printf '%s\\r\\nn\\n' {token} | {join}")  # the second line is no answer
    terminal.wait_for("[y/N]")
    terminal.type("y\n")
    expect_equal(terminal.wait_exit(), 0, f"the exit status after {terminal.text()}")
    a.as_k3s("put", "k", "v")
    expect_equal(b.start().value("k"), "v", "the value")


@test
def a_member_reads_a_piped_token_and_no_other_input() -> None:
    (a,), (other,) = cluster(1), cluster(1)
    join = shlex.join([f"{a.build}/orlopctl", *a.ctl_flags, "join", *a.identity()])
    a.write("/token", other.token())
    for script in f"echo {other.token()} | {join}", f"{join} <{a.root}/token":
        done = a.attempt_sh(script)
        expect("member of another cluster" in done.stderr, f"{script}: {done}")
    expect(a.sh(f"echo rest of a script | {{ {join}; cat; }}").endswith("\nrest of a script\n"), "the input was consumed")


@test
def only_a_valid_token_gets_the_keys():
    (a,), (other,), b = cluster(1), cluster(1), Host("b")
    expired, revoked = a.token("--ttl=1s"), a.token()
    a.ctl("token", "revoke", revoked)
    outlast(1)
    kind, digest, secret, address = token_in(a.said).split(":")
    for token, text in ((f"{kind}:{digest}:{'0' * 32}:{address}", "unknown"), (expired, "expired"), (revoked, "revoked"),
                        (f"{kind}:{digest}:{secret}:{other.address}", "was not sent"), (f"{kind}:{digest}", "not a complete")):
        b.refuses(text, "join", token, *b.identity())
    b.refuses("clock", "join", token_in(a.said), *b.identity(), env=Clock(86400 * 800).env)
    b.refuses("another name", "join", token_in(a.said), *b.identity(), "--name=a")
    expect_equal(list(b.root.iterdir()), [], "the files of a refused host")
    a.server.wait_log("refused a join token")
    expect("join token" not in other.server.text() and secret not in a.server.text(), "the secret has leaked")
    other.refuses("another cluster", "join", token_in(a.said), "--yes")
    expect_equal(len(a.ctl("token", "list").splitlines()), 1, "valid tokens")
    b.set_up("join", stdin=token_in(a.said) + "\r\n").start()


@test
def init_changes_nothing_until_its_checks_pass():
    (running,), a = cluster(1), Host("a")
    expect("Nothing was changed" in a.ctl("init", "--k3s", *a.identity(), "--dry-run"), "a dry run")
    a.refuses("--yes", "init", *a.identity()[:2])
    a.refuses("port 2379 is in use", "init", *a.identity(), f"--address={running.address}")
    a.refuses("without a port", "init", *a.identity(), f"--address={a.address}:2379")
    a.refuses("clock", "init", *a.identity(), env=Clock(-1.7e9).env)
    a.refuses("cannot use", "init", *a.identity(), f"--backup-target=file://{a.root}/unmounted")
    expect_equal(list(a.root.iterdir()), [], "the files")
    plain = Member()
    plain.data_dir = str(a.data)
    plain.start().put("k", "v")
    plain.stop()
    a.refuses("data of another store", "init", *a.identity())


@test
def a_first_server_without_its_data_serves_nothing():
    (a,) = cluster(1)
    a.ctl("put", "k", "v")
    a.server.stop()
    a.lose_data()
    a.launch().server.wait_log("cannot form a new one")
    a.refuses("has lost its data", "init", "--k3s", "--yes")
    a.server.stop()
    expect("READY=1" not in a.server.notifications(), "it has served")
    a.set_up("init", f"--recover={a.root}/etc/orlop/recovery.txt").start()
    expect_equal(a.value("k"), "v", "the value from the local backup")
    a.server.stop()
    a.ctl("leave", "--force", "--yes")
    a.write(f"{K3S}/cred/passwd", "")
    a.refuses("would be empty", "init", "--k3s", *a.identity())


@test
def servers_heal_and_are_replaced():
    a, b, c = cluster(3)
    a.ctl("put", "k", "v")
    a.lose_data()
    a.start()
    for name, address, flags in ("c", None, []), ("d", "same", []), ("e", None, ["--replace=d"]):
        c.server.close()
        c = Host(name, address and c.address).set_up("join", b.token(), *flags).start()
        expect_equal(sorted(a.voters()), ["a", "b", name], "the voters")
    expect_equal(c.as_k3s("get", "k", "--print-value-only"), "v\n", "the value")


@test
def a_server_moves_leaves_and_returns():
    a, b, c = cluster(3)
    c.server.stop()
    clone = Host("c")
    shutil.copytree(c.root, clone.root, dirs_exist_ok=True)
    c.address = new_address()
    c.set_up("join").start().as_k3s("put", "k", "v")
    clone.refuses("another name", "join", a.token(), *clone.identity())
    b.ctl("leave", "--yes")
    b.server.wait_exit()
    until(lambda: sorted(a.voters()) == ["a", "c"], "two voters")
    expect(b.data.with_name("data.aside-1").exists() and (b.root / DROP_IN).exists(), "the data or k3s's drop-in is gone")
    expect_equal(b.set_up("join", c.token()).start().value("k"), "v", "the value")


@test
def recover_needs_no_flags():
    a, b = cluster(2)
    a.ctl("put", "k", "v")
    b.server.close()
    until(lambda: a.attempt("recover").returncode == 0, "the loss of quorum")
    a.ctl("recover", "--yes")
    expect_equal(Host("b").set_up("join", a.token()).start().value("k"), "v", "the value")
