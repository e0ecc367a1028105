"""A restore changes keys, never access: `restore --whole-cluster` and `init --recover`."""
import re
import shlex
import shutil
from pathlib import Path

from backups import put
from client_access import SECRET, Client, is_enabled, issue
from points import backed_up, recovery_file, site, start
from testlib import ORLOPCTL, RELEASES, expect, expect_equal, folder, released, test, until
from testlib.host import Host, cluster
from testlib.terminal import Terminal
from whole_cluster import RESTORE, snapshot_of


def run_all(host: Host, *commands: str) -> None:
    for command in commands:
        host.ctl(*command.split())


def enable_authentication(host: Host) -> None:
    run_all(host, "user add root --no-password", "user grant-role root root", "auth enable")


def access(host: Host) -> tuple[bool, list[str]]:
    return "true" in host.ctl("auth", "status"), host.ctl("user", "list").split()


def logs_in(host: Host, login: str) -> bool:
    return host.attempt(f"--user={login}", "user", "get", login.split(":")[0]).returncode == 0


def put_leased(host: Host, key: str) -> str:
    lease = host.ctl("lease", "grant", "3600").split()[1]
    host.ctl("put", key, "v", f"--lease={lease}")
    return lease


def leased_keys(host: Host) -> list[str]:
    return host.ctl("get", "leased/", "--prefix", "--keys-only").split()


@test
def a_restore_keeps_the_users_unless_it_is_asked_for_the_earlier_ones() -> None:
    a, b = cluster(2)
    run_all(a, "user add alice:leaked", "user add gone:secret")
    snapshot = snapshot_of(a, "old")
    run_all(a, "user delete alice", "user add alice:new", "user delete gone", "quota set app/ --keys=5", f"cert revoke {'1' * 32}")
    enable_authentication(a)
    put(a, "k", "new")
    said = b.ctl(*RESTORE, snapshot, "--yes")
    for line in "authentication: off then, on now", 'users added since: "k3s" "root"', 'users changed since: "alice"', \
                'users deleted since: "gone"', 'roles added since: "orlop-quota:keys=5,prefix=app/"\n':
        expect(line in said.partition("The old data")[0], f"the plan lacks {line}: {said}")
    expect_equal((a.value("k"), access(a)), ("old", (True, ["alice", "k3s", "root"])), "the state")
    expect_equal([logs_in(a, "alice:leaked"), logs_in(a, "alice:new")], [False, True], "the logins")
    expect("app/" in a.ctl("quota", "list"), "the quota rule is gone")

    a.refuses("then or now", *RESTORE, snapshot, "--users=old")
    a.refuses("requires --whole-cluster", "restore", "k", "--rev=2", "--users=then")
    expect("go back" in a.ctl(*RESTORE, snapshot, "--users=then", "--yes"), "the plan")
    expect_equal(access(b), (False, ["alice", "gone"]), "the earlier users")
    roles = b.ctl("role", "list")
    expect(f"orlop-revoked:{'1' * 32}" in roles and "prefix=app/" not in roles, roles)


@test
def a_restore_asks_if_authentication_was_switched_off_since() -> None:
    (a,) = site(1)
    enable_authentication(a)
    then = backed_up(a, "k", "old")
    a.ctl("auth", "disable")
    backed_up(a, "k", "new")
    a.refuses("--users=then", *RESTORE, f"--rev={then}", "--yes")
    expect_equal(a.value("k"), "new", "the value")

    terminal = Terminal(ORLOPCTL, f"--root={a.root}", *RESTORE, f"--rev={then}", "--users=now")
    terminal.wait_for("Continue?")
    a.ctl("user", "add", "late:secret")
    terminal.type("y\n")
    expect_equal(terminal.wait_exit(), 0, terminal.text())
    expect_equal((a.value("k"), access(a)), ("old", (False, ["k3s", "late", "root"])), "the state")


@test
def ended_leases_stay_ended_unless_the_cluster_never_had_them() -> None:
    (a,), other = cluster(1), Host("a").set_up("init").start()
    put_leased(a, "leased/runs")
    ended = put_leased(a, "leased/ended")
    snapshot = snapshot_of(a, "old")
    a.ctl("lease", "revoke", ended)
    put_leased(a, "leased/later")
    for restore in "first", "second":
        said = a.ctl(*RESTORE, snapshot, "--yes")
        expect("1 key(s) are left out" in said, said)
        expect_equal(leased_keys(a), ["leased/runs"], f"the keys after the {restore} restore")
        expect("found 1 leases" in a.ctl("lease", "list"), "the leases")
    a.ctl(*RESTORE, a.data / "member.before-restore-1", "--yes")
    expect_equal(leased_keys(a), ["leased/later", "leased/runs"], "the keys of the kept data")
    said = other.ctl(*RESTORE, snapshot, "--yes")
    expect_equal(leased_keys(other), ["leased/ended", "leased/runs"], "the keys in another cluster")
    other.ctl(*shlex.split(re.findall(r"run: orlopctl (.*)", said)[0]), "--yes")
    expect_equal(leased_keys(other), [], "its own keys")


@test
def a_cluster_that_was_restored_to_an_earlier_point_ends_no_lease_of_a_later_one() -> None:
    (a,) = site(1, f"--backup-target=file://{folder()}")
    early = backed_up(a, "k", "early")
    put_leased(a, "leased/runs")
    ended = put_leased(a, "leased/ended")
    late, snapshot = backed_up(a, "k", "late"), f"{folder()}/late.db"
    a.ctl("snapshot", "save", snapshot)
    a.ctl("lease", "revoke", ended)
    backed_up(a, "k", "damaged")
    a.ctl(*RESTORE, f"--rev={early}", "--yes")
    a.ctl(*RESTORE, snapshot, "--yes")
    expect_equal(leased_keys(a), ["leased/ended", "leased/runs"], "the keys of the snapshot")
    a.ctl(*RESTORE, f"--rev={early}", "--yes")
    expect("1 key(s) are left out" in a.ctl(*RESTORE, f"--rev={late}", "--yes"), "the plan")
    expect_equal(leased_keys(a), ["leased/runs"], "the keys of the point in the backup")


@test
def a_recovery_to_an_earlier_point_takes_the_newest_users_and_revocations() -> None:
    (a,), out = site(1, f"--backup-target=file://{folder()}"), Path(folder())
    for name in "app", "other":
        a.ctl("cert", "issue", name, f"--dir={out}", "--all-keys")
    a.ctl("recovery-file")
    shutil.copy(recovery_file(a), kept := out / "recovery.txt")
    ended = put_leased(a, "leased/ended")
    then = backed_up(a, "k", "old")
    expect("stale" not in a.ctl("cert", "revoke", "app"), "it asks for a new recovery file")
    until(lambda: "orlop-revoked:" in a.ctl("role", "list"), "the revocation in the store")
    expect("recovery file" not in " ".join(a.findings()), "doctor asks for a new recovery file")
    run_all(a, "user add later:secret", f"lease revoke {ended}")
    backed_up(a, "k", "new")
    a.server.close()

    new, flags = Host("new"), (f"--recover={kept}", f"--revision={then}")
    plan = new.ctl("init", *flags, *new.identity(), "--dry-run")
    expect('users added since: "later"' in plan and "1 key(s) are left out" in plan, plan)
    plan = new.ctl("init", *flags, *new.identity(), "--dry-run", env={"TMPDIR": f"{kept}/no-directory"})
    expect("cannot show how the users differ" in plan and "no-directory" in plan, f"TMPDIR is ignored: {plan}")
    start(new.set_up("init", *flags))
    expect_equal(new.request(2379, "GET /version", out / "app"), "", "the response to the revoked certificate")
    expect("200" in new.request(2379, "GET /version", out / "other"), "another certificate is refused")
    expect_equal((new.value("k"), leased_keys(new)), ("old", []), "the keys")
    expect("later" in access(new)[1], "the later user is gone")


@test
def a_member_of_the_last_release_gives_its_users_and_runs_on_the_result() -> None:
    a, b = cluster(2)
    b.server.stop()
    b.build, current = released(RELEASES[-1]), b.build
    b.start()
    a.lead()
    snapshot = snapshot_of(a, "old")
    run_all(a, "user add later:secret", f"cert revoke {'1' * 32}")
    until(lambda: "orlop-revoked:" in b.ctl("role", "list"), "the revocation in the store")
    b.build, old = current, b.build  # for the command alone: the member restarts inside its process
    b.ctl(*RESTORE, snapshot, "--yes")
    b.build = old
    expect_equal((b.value("k"), access(b)[1], b.ctl("role", "list").count("orlop-revoked:")), ("old", ["later"], 1), "the state")


@test
def a_recovery_from_an_older_file_knows_the_certificates_issued_since() -> None:
    (a,), kept = site(1, f"--backup-target=file://{folder()}"), Path(folder(), "recovery.txt")
    issue(a, "app")
    a.ctl("recovery-file")
    shutil.copy(recovery_file(a), kept)
    renewed, listed = issue(a, "app")[0], a.ctl("cert", "list")
    backed_up(a, "k", "v")
    a.server.close()

    new = start(Host("new").set_up("init", f"--recover={kept}"))
    expect_equal(new.ctl("cert", "list"), listed, "the certificates")
    expect("200" in new.request(2379, "GET /version", renewed), "the renewed certificate is refused")
    expect("Revoked 2 certificates" in new.ctl("cert", "revoke", "app"), "the revocation misses one")
    until(lambda: new.request(2379, "GET /version", renewed) == "", "the refusal of the renewed certificate")
    new.server.close()
    rekeyed = start(Host("rekeyed").set_up("init", f"--recover={kept}", "--new-keys"))
    expect_equal(rekeyed.ctl("cert", "list"), "", "the certificates of the replaced CA")


@test
def a_revocation_reaches_the_store_under_the_last_release_or_the_command_says_so() -> None:
    a = Host("a", build=released(RELEASES[-1])).set_up("init").start()
    a.build = Host("b").build  # for the commands alone
    issue(a, "app")
    expect_equal(a.attempt("cert", "revoke", "app").stderr, "", "the warnings")
    roles = [role.split(":")[0] for role in a.ctl("role", "list").split()]
    expect_equal(roles, ["cert", "orlop-issued", "orlop-revoked"], "the roles")
    a.stop()
    result = a.attempt("cert", "revoke", "1" * 32, "--command-timeout=1s", "--dial-timeout=1s")
    expect(result.returncode == 0 and "not in the store yet" in result.stderr, result.stderr)


@test
def certificates_get_no_root_when_authentication_is_enabled_again() -> None:
    (a,) = cluster(1)
    before = snapshot_of(a, "old")
    admin, app = issue(a, "admin", "--all-keys")[0], issue(a, "app")[0]
    run_all(a, "user revoke-role admin root", "user delete app", "auth disable")
    expect("open all keys: app" in " ".join(a.findings()), "doctor is silent")
    job, said = issue(a, "job")
    expect("keep all keys: k3s, root." in said and "were removed: admin, app." in said, said)
    expect_equal([Client(a, who).opens("app/k", SECRET) for who in (admin, app)], [[], []], "the keys of each")
    expect("open all keys" not in " ".join(a.findings()), "doctor still warns")

    said = a.ctl(*RESTORE, before, "--users=then", "--yes")
    expect(re.search(r"run: orlopctl restore .* --users=then\n", said), said)
    expect("open all keys: app, job" in " ".join(a.findings()), "doctor is silent after the restore")
    issue(a, "app")
    expect_equal([Client(a, who).opens("app/k", SECRET) for who in (app, job)], [["app/k"], []], "the keys after the restore")


@test
def a_recovery_to_an_earlier_point_takes_the_users_of_the_hosts_newer_data() -> None:
    share, lagging = Path(folder()), Path(folder(), "copy")
    (a,) = site(1, f"--backup-target=file://{share}")
    then = backed_up(a, "k", "old")
    backed_up(a, "k", "new")
    a.stop()
    shutil.copytree(share, lagging)
    a.start()
    app = issue(a, "app")[0]
    a.stop()
    shutil.rmtree(share)
    lagging.rename(share)
    a.set_up("init", f"--recover={recovery_file(a)}", f"--revision={then}")
    expect("stay as they are in this host's data" in a.said and "off then, on now" in a.said, a.said)
    a.start()
    expect_equal((a.value("k"), is_enabled(a), Client(a, app).opens("app/k", SECRET)), ("old", True, ["app/k"]), "the state")

    then = backed_up(a, "k", "with authentication")
    backed_up(a, "k", "new")
    a.stop()
    shutil.copytree(share, lagging)
    a.start().ctl("auth", "disable")
    a.stop()
    shutil.rmtree(share)
    lagging.rename(share)
    a.refuses("is off in this host's data", "init", f"--recover={recovery_file(a)}", f"--revision={then}", *a.identity())
    expect_equal(a.start().value("k"), "new", "the value after the refusal")


@test
def the_earlier_users_do_not_lock_k3s_out() -> None:
    (a,) = site(1)
    enable_authentication(a)
    a.ctl("user", "delete", "k3s")
    then, snapshot = backed_up(a, "k", "old"), snapshot_of(a, "old")
    a.ctl("auth", "disable")
    expect('"k3s" gets the role root' in a.ctl(*RESTORE, snapshot, "--users=then", "--yes"), "the plan")
    a.as_k3s("put", SECRET, "v")
    backed_up(a, "k", "new")
    a.stop()
    shutil.rmtree(a.data)
    a.set_up("init", f"--recover={recovery_file(a)}", f"--revision={then}", "--users=then").start()
    expect(is_enabled(a), "authentication is off")
    a.as_k3s("put", SECRET, "v")


@test
def a_restore_that_took_the_running_clusters_users_is_not_repeated_from_the_backup() -> None:
    share, new = Path(folder()), Host("new")
    (a,) = site(1, f"--backup-target=file://{share}")
    a.ctl("user", "add", "alice:leaked")
    then = backed_up(a, "k", "old")
    until(lambda: list(share.glob("*/*/verified-*")), "the first test restore")
    old = {path: path.read_bytes() for path in share.glob("*/*/[a-z]*-*")}
    a.ctl("user", "delete", "alice")
    a.ctl(*RESTORE, f"--rev={then}", "--yes")
    backed_up(a, "k", "new")
    source = {path.parent.parent for path in old}
    until(lambda: any(path.parent.parent not in source for path in share.glob("*/*/members-*")), "the notes")
    recover = f"--recover={recovery_file(a)}"
    a.lose_data()
    a.server.close()
    for path in share.glob("*/*/[a-z]*-*"):  # neither the deletion nor a new base backup has reached the target
        if path not in old if path.parent.parent in source else path.name.startswith("copy-"):
            path.unlink()
    for path, content in old.items():
        path.write_bytes(content)
    new.refuses("the last point that can be restored", "init", recover, *new.identity())
