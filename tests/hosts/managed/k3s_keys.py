"""k3s's token, cred and tls fit the data after each way back. tests/hosts/site starts an API server with them."""
from backups import put
from k3s_files import CONFIG, TOKEN, bootstrap_key
from k3s_stand_in import STORED_AT
from k3s_tokens import ROTATED, migrated, rekey
from points import backed_up, recovery_file, start
from testlib import expect, expect_equal, folder, test, until
from testlib.host import K3S, Host, token_in
from whole_cluster import RESTORE, snapshot_of


def start_k3s(host):
    """Returns what the hook has kept aside, and the token that k3s then finds in its directory."""
    server, before = host.root / K3S, set((host.root / K3S).glob("*.aside-*"))
    host.ctl("k3s-prepare")
    found = sorted(path.stem for path in set(server.glob("*.aside-*")) - before), (server / "token").read_text().strip()
    for name in "cred/passwd", "tls/server-ca.crt":
        if not (server / name).exists() or (server / name).stat().st_mtime < STORED_AT:
            host.write(f"{K3S}/{name}", "from the data")
    host.ctl("k3s-prepare", "--started")
    return found


def rotate_token(*hosts):
    """Nobody tells orlop, and k3s keeps running."""
    rekey(hosts[0], TOKEN, ROTATED)
    for host in hosts:
        host.write(f"{K3S}/token", ROTATED)
        host.write(f"{K3S}/cred/passwd", "rotated")


def rotate_keys(host):
    host.write(f"{K3S}/cred/encryption-config.json", "new key")
    host.ctl("put", bootstrap_key(TOKEN), "with the new key")


@test
def every_server_gets_the_keys_of_the_restored_data_once():
    a = migrated()
    b = Host("b").set_up("join", token_in(a.said)).start()
    b.write(f"{K3S}/token", TOKEN)
    for host in a, b:
        start_k3s(host)
    before = snapshot_of(a, "old")
    rotate_token(a, b)
    after = snapshot_of(a, "new")
    expect_equal(start_k3s(b), ([], ROTATED), "after the rotation")
    for _ in range(2):  # the second changes no key
        a.ctl(*RESTORE, before, "--yes")
    for host in a, b:
        expect_equal([start_k3s(host), start_k3s(host)], [(["cred", "tls", "token"], TOKEN), ([], TOKEN)], f"the starts on {host.name}")
    expect_equal((a.root / K3S / "cred.aside-1/passwd").read_text(), "rotated", "the file that was copied aside")
    a.ctl(*RESTORE, after, "--yes")
    expect_equal(start_k3s(a), (["cred", "tls", "token"], ROTATED), "after the return to the replaced data")


@test
def nothing_is_replaced_unless_a_known_token_opens_other_keys():
    host = migrated()
    start_k3s(host)
    same = snapshot_of(host, "same")
    host.ctl("del", bootstrap_key(TOKEN))
    empty = snapshot_of(host, "empty")
    host.ctl("put", bootstrap_key(TOKEN), "")
    locked = snapshot_of(host, "locked")
    rekey(host, TOKEN, ROTATED)
    foreign = snapshot_of(host, "foreign")
    for snapshot in same, empty, locked, foreign:
        host.ctl(*RESTORE, snapshot, "--yes")
        expect_equal(start_k3s(host), ([], TOKEN), f"the start on the data {host.value('k')}")
    host.write("token", ROTATED)
    host.ctl("settings", "set", f"--k3s-token-file={host.root}/token")
    expect_equal(start_k3s(host), (["cred", "tls", "token"], ROTATED), "once the token is known")


@test
def a_recovery_on_the_same_host_replaces_only_keys_that_have_changed():
    host = migrated(f"--backup-target=file://{folder()}")
    start_k3s(host)
    for moved in [], ["cred", "tls"]:
        backed_up(host, "k", "first")  # a backup has no revision from before its first base backup
        revision = put(host, "k", "old")
        if moved:
            rotate_keys(host)
        backed_up(host, "k", "new")
        file = recovery_file(host)
        host.stop()
        start(host.set_up("init", f"--recover={file}", f"--revision={revision}"))
        expect_equal(start_k3s(host), (moved, TOKEN), "the start after the recovery")


@test
def a_server_that_rotated_after_the_survivor_was_lost_gets_the_survivors_keys():
    a = migrated()
    b = Host("b").set_up("join", token_in(a.said)).start()
    b.write(f"{K3S}/token", TOKEN)
    for host in a, b:
        start_k3s(host)
    b.kill()
    b.write(f"{K3S}/cred/encryption-config.json", "a key that the survivor lacks")
    until(lambda: a.attempt("recover").returncode == 0, "the loss of quorum")
    a.ctl("recover", "--yes")
    b.start()
    expect_equal([start_k3s(a), start_k3s(b)], [([], TOKEN), (["cred", "tls"], TOKEN)], "the starts")


@test
def other_keys_are_not_restored_while_an_api_server_runs():
    host = migrated()
    before = snapshot_of(host, "old")
    host.ctl("put", "/registry/masterleases/10.0.0.2", "v")
    same = snapshot_of(host, "new")
    expect("stopped" not in host.ctl(*RESTORE, same, "--yes"), "k3s must stop although its keys stay")
    rotate_keys(host)
    host.refuses("10.0.0.2", *RESTORE, before, "--yes")
    expect_equal(host.value("k"), "new", "the value after the refusal")
    host.ctl("del", "/registry/masterleases/10.0.0.2")
    host.ctl(*RESTORE, before, "--yes")


@test
def an_undo_brings_k3ss_keys_back_only_if_it_has_none():
    host = migrated()
    undo = "restore", "/", "--prefix", f"--rev={put(host, '/bootstrap/of-another-program', 'v')}", "--yes"
    host.ctl("del", "/bootstrap/of-another-program")
    host.ctl(*undo)
    rotate_keys(host)
    host.refuses("k3s's token or keys", *undo)
    rotate_token(host)
    host.refuses("k3s's token or keys", *undo, "--only-missing")
    host.ctl("del", "/bootstrap/", "--prefix")
    host.ctl(*undo)
    expect(host.value(bootstrap_key(TOKEN)), "the deleted keys have not returned")


@test
def a_rollback_leaves_k3s_no_other_token_than_that_of_its_old_datastore():
    host = migrated()
    rotate_token(host)
    host.write(CONFIG, f"token: {ROTATED}\n")
    host.stop()
    host.refuses("Remove `token`", "leave", "--roll-back", "--yes")
    server = host.root / K3S
    expect(not [*server.glob("*.aside-*"), *server.glob("db")], "the refusal has moved files")
    host.write(CONFIG, "")
    (server / "token").unlink()
    host.ctl("leave", "--roll-back", "--yes")
    expect_equal((server / "token").read_text().strip(), TOKEN, "the token")


@test
def a_rollback_gives_k3s_the_keys_of_its_old_datastore():
    for rotate, moved in (None, []), (rotate_keys, ["cred", "tls"]), (rotate_token, ["cred", "tls", "token"]):
        host = migrated()
        start_k3s(host)
        if moved:
            rotate(host)
            start_k3s(host)
        host.stop()
        host.ctl("leave", "--roll-back", "--yes")
        server = host.root / K3S
        expect_equal((sorted(path.stem for path in server.glob("*.aside-*")), (server / "token").read_text().strip()), (moved, TOKEN),
                     "k3s's files")
        expect_equal([*server.glob("db.*"), *(host.root / "etc/rancher").rglob("*orlop*")], [], "what is left of orlop")
