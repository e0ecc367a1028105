"""Changes of the shared settings, and who may take part in them."""
import json
import shutil
from pathlib import Path

from testlib import Bucket, Clock, expect, expect_equal, folder, preloaded, run, test, until, wait_backed_up
from testlib.host import TEMPORARY_FILES, Host, cluster

FULL_ETC = """
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
int rename(const char *from, const char *to) {
    if (strstr(to, "/etc/orlop/") == NULL || access(FULL, F_OK) != 0)
        return renameat(AT_FDCWD, from, AT_FDCWD, to);
    errno = ENOSPC;
    return -1;
}
"""


def starts(hosts):
    return [host.server.messages().count("Running: ") for host in hosts]


def await_finding(host, words):
    until(lambda: any(words in text for text in host.findings()), f"doctor on {host.name} to say {words!r}", poll_seconds=1)


@test
def the_backup_changes_without_a_restart_and_fails_alone():
    (a,), bucket, bundle = cluster(1), Bucket(), Path(folder(), "ca.pem")
    shutil.copy(a.files / "client-ca.crt", bundle)
    a.ctl("settings", "set", f"--backup-target={bucket.target}", "--backup-delay=1s", env=bucket.env | {"AWS_CA_BUNDLE": str(bundle)})
    bundle.rename(f"{bundle}.away")
    a.ctl("settings", "set", "--new-backup-key")
    expect_equal(starts([a]), [1], "the starts")
    a.server.stop()
    revision = json.loads(a.start().ctl("put", "k", "v", "-w", "json"))["header"]["revision"]
    await_finding(a, "ca.pem")
    Path(f"{bundle}.away").rename(bundle)
    wait_backed_up(bucket.target, revision, bucket.env)


@test
def a_restart_needs_a_valid_configuration_and_the_other_server():
    a, b = hosts = cluster(2)
    settings, flag = a.files / "member.env", f"--witness=file://{folder()}"
    valid = settings.read_text()
    settings.write_text(valid + "ETCD_ELECTION_TIMEOUT=soon\n")
    done = b.attempt("settings", "set", flag)
    expect("requests pause" in done.stdout and "ETCD_ELECTION_TIMEOUT" in done.stderr, done)
    await_finding(b, "would not start again")
    expect_equal(starts(hosts), [1, 1], "the starts")
    settings.write_text(valid)
    until(lambda: "either member can take over" in a.attempt("doctor").stdout, "the witness", poll_seconds=1)
    b.server.close()
    until(lambda: a.attempt("put", "k", "v").returncode == 0, "a write with the witness's vote")
    a.refuses("too few", "settings", "set", f"--witness=file://{folder()}")
    a.ctl("settings", "set", "--new-backup-key")
    expect_equal(starts([a]), [2], "the starts")


@test
def a_change_without_a_quorum_is_local_until_it_is_repeated():
    a, b = cluster(2)
    b.server.close()
    a.server.stop()
    a.refuses("needs a quorum", "settings", "set", "--new-backup-key")
    expect("applies only to a" in a.ctl("settings", "set", "--backup-delay=7s"), "it does not say that the change is local")
    a.launch().server.wait_log('"delay-seconds":7')
    await_finding(b.start(), "set without a quorum")
    expect("without a quorum\nETCD_BACKUP_DELAY=7s" in a.ctl("settings", "show") and "=7s" not in b.ctl("settings", "show"),
           "it has spread")
    a.ctl("settings", "set", "--backup-delay=7s")
    b.server.wait_log('"delay-seconds":7')
    expect(not any("quorum" in text for text in a.findings()), "doctor still reports the correction")


@test
def show_gives_each_setting_once_with_its_origin():
    a = Host("a").set_up("init")
    a.ctl("settings", "set", "--backup-delay=7s")
    a.write("etc/default/orlop", "ETCD_MEMORY_BUDGET=300MiB\nETCD_BACKUP_DELAY=9s\nAWS_SECRET_ACCESS_KEY=secret\n")
    sections = [section.splitlines() for section in a.ctl("settings", "show").split("# ")[1:]]
    for name, value, origin in (("ETCD_BACKUP_DELAY", "7s", "the cluster"), ("ETCD_MEMORY_BUDGET", "300MiB", "/etc/default/orlop"),
                                ("AWS_SECRET_ACCESS_KEY", "(hidden)", "/etc/default/orlop"),
                                ("ETCD_ADVERTISE_CLIENT_URLS", f"https://{a.address}:2379", "member.env")):
        found = [(origin in lines[0], line) for lines in sections for line in lines if line.startswith(f"{name}=")]
        expect_equal(found, [(True, f"{name}={value}")], name)


@test
def a_server_that_has_left_is_outside_the_settings():
    a, b = cluster(2)
    a.ctl("leave", "b", "--yes")
    b.server.wait_exit()
    a.ctl("settings", "set", "--new-backup-key")
    b.launch().server.wait_log("was removed")
    b.refuses("has left", "settings", "set", "--backup-delay=9s")
    b.refuses("has left", "cert", "revoke", "0" * 32)
    await_finding(b, "has left")
    expect((a.files / "backup.key").read_text().split()[0] not in b.attempt("recovery-file", "-").stdout, "it has fetched the new key")
    expect("revoked" not in (a.files / "cluster").read_text(), "it has changed the state")


@test
def a_revocation_holds_on_a_full_disk_and_locks_no_server_out():
    (a,), b, full, lost = cluster(1), Host("b"), Path(folder(), "full"), Path(folder())
    token = a.token()
    b.set_up("join", token).env = preloaded(FULL_ETC, FULL=str(full))
    b.start()
    full.touch()
    expect("only in memory" in a.attempt("token", "revoke", token).stderr, "there is no warning")
    c = Host("c")
    c.refuses("revoked", "join", f"{token.rpartition(':')[0]}:{b.address}", *c.identity())
    await_finding(a, "No space left")
    full.unlink()
    shutil.copytree(b.files, lost, ignore=TEMPORARY_FILES, dirs_exist_ok=True)
    k3s, peer = (run("openssl", "x509", "-noout", "-serial", "-in", lost / f"{name}.crt").strip().split("=")[1] for name in ("k3s", "peer"))
    b.refuses("cannot be revoked", "cert", "revoke", peer)
    a.ctl("cert", "revoke", k3s)
    until(lambda: b.request(2379, "GET /version", lost / "k3s") == "", "the refusal of the copy")
    b.as_k3s("put", "k", "v")
    expect((b.files / "k3s.key").read_text() != (lost / "k3s.key").read_text(), "k3s still has the lost key")


@test
def doctor_names_a_wrong_clock_and_a_damaged_file():
    a, _ = cluster(2)
    a.env = Clock(3 * 365 * 86400).env
    expect_equal([text.split(" says ")[0] for text in a.findings()], ["this host's clock"], "the findings")
    (a.files / "cluster").write_text("")
    a.refuses("init --recover", "doctor")
