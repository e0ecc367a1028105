"""`restore --whole-cluster`. tests/hosts/site judges it with kubectl, and tests/hosts/life among other events."""
import re
import shlex
import signal
from datetime import UTC, datetime
from pathlib import Path

from backups import put
from k3s_files import TOKEN, bootstrap_key
from k3s_tokens import ROTATED, migrated, rotate
from points import backed_up, recovery_file, site, start
from testlib import ORLOPCTL, expect, expect_equal, folder, outlast, preloaded, test, until
from testlib.host import Host, cluster
from testlib.terminal import Terminal

RESTORE = ("restore", "--whole-cluster")
# The command dies at its Nth connection after it has moved the prepared data to where a member looks for it.
KILLER = """
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
static int is_armed, connections;
int rename(const char *from, const char *to) {
    is_armed |= strstr(from, "restoring/part/data") != NULL && strstr(to, "restoring/part") == NULL;
    return syscall(SYS_renameat2, -100, from, -100, to, 0);
}
int connect(int fd, const void *address, unsigned len) {
    if (is_armed && connections++ == atoi(KILL_AT)) syscall(SYS_kill, getpid(), 9);
    return syscall(SYS_connect, fd, address, len);
}
"""


def snapshot_of(host, value):
    put(host, "k", value)
    host.ctl("snapshot", "save", path := f"{folder()}/snapshot.db")
    return path


def own_value(host):
    return host.attempt("get", "k", "--print-value-only", f"--endpoints={host.address}:2379", "--command-timeout=3s").stdout.strip()


def expect_everywhere(hosts, value):
    """Without waiting: the command has done that."""
    expect_equal([host.ctl("get", "k", "--print-value-only", f"--endpoints={host.address}:2379").strip() for host in hosts],
                 [value] * len(hosts), "the values")
    expect_equal(sorted(hosts[0].voters()), [host.name for host in hosts], "the voters")


def await_everywhere(hosts, value):
    for host in hosts:
        until(lambda host=host: own_value(host) == value, f"{value} on {host.name}")
    until(lambda: len(hosts[0].voters()) == len(hosts), "all voters")


@test
def a_snapshot_is_restored_on_all_servers_and_the_replaced_data_can_return():
    hosts = a, b, c = cluster(3)
    snapshot, token = snapshot_of(a, "old"), a.token()
    last = put(a, "k", "new")
    until(lambda: own_value(b) == "new", "the value on b")
    said = b.ctl(*RESTORE, snapshot, "--yes")
    expect("Restart k3s" in said and "Note:" not in said, said)
    expect_everywhere(hosts, "old")
    restored = put(c, "other", "")
    expect(restored > last + 10**9, f"the revision went from {last} to {restored}")
    c.refuses("compacted", "get", "k", f"--rev={last}")
    expect(all((host.data / "member.before-restore-1").exists() for host in hosts), "a server has not kept its data")
    expect(not b.data.with_name("restoring").exists(), "a copy of the data is left")
    b.ctl(*shlex.split(re.search(r"run: orlopctl (.*)", said)[1]), "--yes")
    expect_everywhere(hosts, "new")
    expect(put(c, "other", "") > restored + 2, "the second restore reuses revisions")
    expect_equal(Host("d").set_up("join", token).start().value("k"), "new", "the value on a server with an earlier token")


@test
def a_restore_goes_back_to_a_revision_and_then_further_to_a_time():
    hosts = a, b = site(2, f"--backup-target=file://{folder()}")
    backed_up(a, "k", "first")
    outlast(1)
    time = datetime.now(UTC).isoformat()
    second = put(a, "k", "second")
    put(a, "k", "third")
    said = b.ctl(*RESTORE, f"--rev={second}", "--yes")
    expect(re.search(rf"revision {second}, written before .* ago", said), said)
    expect_everywhere(hosts, "second")
    backed_up(a, "k", "after the first restore")
    a.ctl(*RESTORE, f"--time={time}", "--yes")
    expect_everywhere(hosts, "first")
    backed_up(a, "k", "last")
    for host in hosts:
        host.server.close()
    expect_equal(start(Host("new").set_up("init", f"--recover={recovery_file(a)}")).value("k"), "last", "the recovered value")


@test
def a_server_that_was_off_rejoins_and_never_serves_the_old_data():
    hosts = a, b, c = cluster(3)
    snapshot = snapshot_of(a, "old")
    put(a, "k", "new")
    a.server.close()
    until(lambda: b.attempt("put", "other", "").returncode == 0, "a leader")
    expect("a does not respond" in c.ctl(*RESTORE, snapshot, "--yes"), "the plan does not name the server")
    b.ctl(*RESTORE, snapshot, "--yes")
    a.launch()
    expect_equal(until(lambda: own_value(a), "a value"), "old", "the first value that it serves")
    await_everywhere(hosts, "old")


@test
def doctor_reports_a_server_that_has_not_rejoined_until_it_is_given_up():
    a, b, c = cluster(3)
    snapshot = snapshot_of(a, "old")
    c.stop()
    expect("orlopctl leave c" in a.ctl(*RESTORE, snapshot, "--yes"), "the result does not name the server")
    expect_equal(sum("has not rejoined" in text for text in b.findings()), 1, "doctor's findings")
    a.ctl("leave", "c", "--yes")
    expect("has not rejoined" not in " ".join(b.findings()), "doctor still waits for it")


@test
def a_killed_restore_has_changed_nothing_or_completes_by_itself():
    hosts = a, _, c = cluster(3)
    snapshot = snapshot_of(a, "old")
    for connections, value in (0, "new"), (1, "old"), (2, "old"), (3, "old"):
        put(a, "k", "new")
        done = c.attempt(*RESTORE, snapshot, "--yes", env=preloaded(KILLER, KILL_AT=str(connections)))
        expect_equal(done.returncode, -signal.SIGKILL, f"the status at connection {connections}: {done.stderr}")
        await_everywhere(hosts, value)
        until(lambda: all(host.ctl("settings", "show").count(":2380") > 3 for host in hosts), "the member lists")
    c.ctl(*RESTORE, snapshot, "--yes")
    expect(not c.data.with_name("restoring").exists(), "the killed commands have left data")


@test
def of_two_restores_at_once_one_wins():
    hosts = a, b, c = cluster(3)
    snapshots = {b: snapshot_of(a, "b"), c: snapshot_of(a, "c")}
    terminals = {host: Terminal(ORLOPCTL, f"--root={host.root}", *RESTORE, snapshots[host]) for host in (b, c)}
    for terminal in terminals.values():
        terminal.wait_for("Continue?")
    for terminal in terminals.values():
        terminal.type("y\n")
    winners = [host.name for host, terminal in terminals.items() if terminal.wait_exit() == 0]
    expect_equal(len(winners), 1, f"the commands that succeed: {[t.text() for t in terminals.values()]}")
    expect_everywhere(hosts, winners[0])


@test
def a_restore_that_is_refused_or_declined_changes_nothing():
    a, b = cluster(2)
    snapshot, damaged = snapshot_of(a, "old"), Path(folder(), "damaged.db")
    damaged.write_bytes(Path(snapshot).read_bytes()[:-100])
    put(a, "k", "new")
    for text, *words in (("one of --time",), ("one of --time", snapshot, "--rev=2"), ("--prefix applies", snapshot, "--prefix"),
                         ("No such file", "missing.db"), ("cannot read", damaged), ("cannot read", a.data),
                         ("without --endpoints", "--endpoints=x")):
        a.refuses(text, *RESTORE, "--yes", *words)
    a.refuses("pass --yes", *RESTORE, snapshot)
    expect("Nothing was changed" in a.ctl(*RESTORE, snapshot, "--dry-run"), "the dry run")
    for answer in "\x03", "y\n":
        terminal = Terminal(ORLOPCTL, f"--root={a.root}", *RESTORE, snapshot)
        terminal.wait_for("Continue?")
        b.ctl("settings", "set", "--new-backup-key")
        terminal.type(answer)
        expect(terminal.wait_exit() != 0 and "as they were before" in terminal.text(), terminal.text())
    expect_equal(list(a.data.with_name("restoring").iterdir()), [], "what is left")
    expect_everywhere([a, b], "new")
    b.server.close()
    until(lambda: a.attempt("get", "k", "--command-timeout=2s").returncode != 0, "the loss of quorum")
    a.refuses("nothing was changed", *RESTORE, snapshot, "--yes", "--command-timeout=3s")
    expect_equal(b.start().value("k"), "new", "the value")


@test
def the_plan_names_the_token_and_the_files_that_k3s_will_need():
    host, (other,) = migrated(), cluster(1)
    before = snapshot_of(host, "before")
    rotate(host)
    expect("nothing below /bootstrap/" in host.ctl(*RESTORE, snapshot_of(other, "empty"), "--dry-run"), "the note on data without k3s")
    put(other, bootstrap_key("K10abc::server:unknown"), "keys")
    plan = host.ctl(*RESTORE, snapshot_of(other, "foreign"), "--dry-run")
    expect(bootstrap_key("K10abc::server:unknown") in plan and "--k3s-token-file" in plan, plan)
    plan = host.ctl(*RESTORE, before, "--dry-run")
    expect("earlier server token" in plan and "k3s is stopped on all servers" in plan and host.k3s_token() == ROTATED, plan)
    host.ctl(*RESTORE, before, "--yes")
    expect_equal(host.k3s_token(), TOKEN, "k3s's token")
