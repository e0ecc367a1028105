"""A cluster forgets the certificates that expired long ago, and then refuses them whatever its clock says."""
import hashlib
import secrets
import shutil
import time
from pathlib import Path

from client_access import issue
from points import backed_up, recovery_file, site, start
from testlib import Clock, expect, expect_equal, folder, test, until
from testlib.host import Host, cluster

DAY = 86400


def add_records(host: Host, count: int, until_s: float) -> None:
    """As that many `cert issue` would leave them. The member must be stopped."""
    head, *lines, _ = (host.files / "cluster").read_text().splitlines()
    lines += [f"issued/{secrets.token_hex(16)} 1 {until_s:.0f},confined%20device" for _ in range(count)]
    text = "\n".join([head, *sorted(lines, key=lambda line: line.split(" ")[0])]) + "\n"
    (host.files / "cluster").write_text(f"{text}sha256 {hashlib.sha256(text.encode()).hexdigest()}\n")


def accepts(host: Host, identity: Path) -> bool:
    return "200" in host.request(2379, "GET /version", identity)


@test
def a_forgotten_revocation_stays_in_force_under_a_wrong_clock_and_after_a_recovery() -> None:
    (a,) = site(1, f"--backup-target=file://{folder()}")
    shutil.copy(recovery_file(a), kept := Path(folder(), "recovery.txt"))
    old, valid = issue(a, "old", "--ttl=1h")[0], issue(a, "valid")[0]
    a.ctl("cert", "revoke", "old")
    a.ctl("recovery-file")
    a.stop()
    add_records(a, 1000, time.time())
    a.env |= (clock := Clock(31 * DAY)).env
    a.start()
    until(lambda: len(a.ctl("cert", "list").splitlines()) == 1, "the expired records to go")
    until(lambda: a.ctl("role", "list").count("orlop-issued:") == 2 and "orlop-revoked:" not in a.ctl("role", "list"), "their roles to go")
    clock.set_offset(0)  # by which the revoked certificate has not expired yet
    expect_equal([accepts(a, who) for who in (old, valid)], [False, True], "the certificates that are accepted")
    expect("recovery file is" not in " ".join(a.findings()), "doctor asks for a new recovery file")
    a.refuses("longer --ttl", "cert", "issue", "short", "--ttl=1m", f"--dir={folder()}")
    backed_up(a, "k", "v")
    a.server.close()

    new = start(Host("new").set_up("init", f"--recover={kept}"))
    expect_equal([accepts(new, who) for who in (old, valid)], [False, True], "the certificates that the recovered member accepts")


@test
def a_full_cluster_issues_no_certificate_and_can_still_revoke() -> None:
    a = Host("a").set_up("init")
    add_records(a, 30000, time.time() + DAY)
    a.refuses("no room for more than its 30000 records", "cert", "issue", "next", f"--dir={folder()}")
    expect("Revoked 30000 certificates" in a.ctl("cert", "revoke", "device", "--command-timeout=1s", "--dial-timeout=1s"), "the revocation")


@test
def a_cluster_forgets_by_its_members_clocks() -> None:
    hosts = a, b = cluster(2)
    issue(a, "valid", "--all-keys")
    b.stop()
    add_records(b, 1000, time.time() - 31 * DAY)
    b.start()
    for host in hosts:
        until(lambda host=host: "forgotten-before" in (host.files / "cluster").read_text(), f"the horizon on {host.name}")
        expect_equal(len(host.ctl("cert", "list").splitlines()), 1, f"the records of {host.name}")
