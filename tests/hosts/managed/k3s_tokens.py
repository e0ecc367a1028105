"""k3s's server token is checked against its data."""
import json

from k3s_files import TOKEN, UNIT, bootstrap_key, host_with, unit, with_sqlite
from testlib import ORLOPCTL, expect, expect_equal, finish, folder, spawn, test, until, wait_backed_up
from testlib.host import DROP_IN, K3S, Host, cluster, token_in

ROTATED = "K10abc::server:rotated"


def migrated(*flags):
    return with_sqlite(Host("a")).set_up("init", "--k3s", *flags).start()


def rekey(host, old, new):
    """What `k3s token rotate` does to the data. Returns the revision."""
    host.ctl("put", bootstrap_key(new), "keys")
    return json.loads(host.ctl("del", bootstrap_key(old), "-w", "json"))["header"]["revision"]


def set_token(host, text):
    host.write("token", text)
    return host.attempt("settings", "set", f"--k3s-token-file={host.root}/token")


def rotate(host):
    rekey(host, TOKEN, ROTATED)
    host.write(f"{K3S}/token", ROTATED)
    expect_equal(set_token(host, f" {ROTATED}\r\n  \n").stderr, "", "the errors for the right token")
    until(lambda: host.k3s_token() == ROTATED, "the new token")


@test
def only_a_token_that_opens_the_data_is_set():
    host = migrated()
    for text, named in (ROTATED, "does not open"), ("other", "does not open"), (" \n", "one line"), (f"{TOKEN}\nx\n", "one line"):
        expect(named in set_token(host, text).stderr and host.k3s_token() == TOKEN, f"{text!r} was not refused")
    rotate(host)
    expect("does not open" in set_token(host, TOKEN).stderr, "the old token was accepted")


@test
def k3s_starts_with_the_token_of_its_data():
    host = migrated()
    rotate(host)
    for old, new in (ROTATED, TOKEN), (TOKEN, ROTATED):
        rekey(host, old, new)
        host.ctl("k3s-prepare")
        expect_equal(host.k3s_token(), new, "the token")


@test
def a_migration_refuses_a_stale_token():
    host = with_sqlite(Host("a"))
    host.write(f"{K3S}/token", ROTATED)
    host.refuses("does not open k3s's data", "init", "--k3s", *host.identity())
    expect((host.root / K3S / "db/state.db").exists() and not (host.root / DROP_IN).exists(), "k3s's files were changed")


@test
def a_recovery_takes_the_token_of_the_restored_data():
    target = f"file://{folder()}"
    host = migrated(f"--backup-target={target}")
    rotate(host)
    host.ctl("recovery-file", host.root / "kept")
    wait_backed_up(target, rekey(host, ROTATED, TOKEN))
    host.server.close()
    expect_equal(Host("b").set_up("init", f"--recover={host.root}/kept").k3s_token(), TOKEN, "the token")


@test
def a_token_file_on_the_command_line_must_have_the_token():
    token = token_in(migrated().said)
    host = host_with({UNIT: unit("--token-file", "/etc/token"), "etc/token": "other\n"}, "b")
    host.refuses("token-file overrides", "join", token, *host.identity())
    host.write("etc/token", "password\n")
    expect("keeps its own token-file" in host.set_up("join", token).said, host.said)


@test
def the_first_k3s_starts_alone():
    a, b = cluster(2)
    for host in a, b:
        host.write(UNIT, unit())
    for _ in range(2):
        expect_equal(b.attempt("k3s-prepare").stderr, "", "the first server, also when it restarts")
    b.ctl("put", bootstrap_key(b.k3s_token()), "")  # k3s's own lock
    second = spawn(ORLOPCTL, f"--root={a.root}", "--command-timeout=20s", "k3s-prepare")
    expect("must start alone" in second.stdout.readline() and second.poll() is None, "the second server did not wait")
    b.ctl("put", bootstrap_key(b.k3s_token()), "keys")
    b.write(UNIT, unit("--secrets-encryption"))
    b.ctl("k3s-prepare", "--started")
    expect("secrets-encryption" in finish(second), "the second server lacks the settings of the first")
