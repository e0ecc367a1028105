"""Certificates renew themselves, and a revocation reaches every member."""
import re
import urllib.error
import urllib.request
from pathlib import Path

from testlib import ORLOPCTL, Clock, attempt, expect, expect_equal, folder, spawn, test, until
from testlib.host import Host, cluster

YEAR = 365 * 86400


def read(host, suffix):
    return {name: (host.files / f"{name}{suffix}").read_text() for name in ("peer", "server", "admin", "k3s")}


@test
def certificates_renew_while_running_and_after_years_switched_off():
    a, clock = Host("a"), Clock(-1.5 * YEAR)
    a.env = clock.env
    a.set_up("init", "--k3s", "--certificate-lifetime=2000h").start()
    a.ctl("cert", "issue", "app", f"--dir={folder()}")  # so the renewed certificates must name their users
    keys, first = read(a, ".key"), read(a, ".crt")
    clock.set_offset(-1.5 * YEAR + 1500 * 3600)
    until(lambda: not read(a, ".crt").items() & first.items(), "new certificates")
    clock.set_offset(-1.5 * YEAR + 2500 * 3600)
    a.ctl("put", "k", "v")
    expect_equal(a.server.notifications().count("READY=1"), 1, "starts")
    a.server.stop()
    expect(attempt("openssl", "x509", "-checkend", "0", "-in", a.files / "k3s.crt").returncode != 0, "it has not expired")
    a.env = {}
    expect_equal(a.start().as_k3s("get", "k", "--print-value-only"), "v\n", "the value")
    expect_equal(read(a, ".key"), keys, "the keys")


@test
def a_wrong_clock_leaves_certificates_that_peers_accept():
    a, b = cluster(2)
    before, clock = read(b, ".crt"), Clock(-1.7e9)
    b.server.stop()
    b.env = clock.env
    b.start().as_k3s("put", "k", "past")
    expect_equal(read(b, ".crt"), before, "the certificates after a start in the past")
    b.server.stop()
    clock.set_offset(50 * YEAR)
    b.launch().server.wait_log("Running")
    expect("200" in a.request(2380, "GET /members", b.files / "peer"), "a peer refuses the certificate")
    clock.set_offset(0)
    b.await_vote().as_k3s("put", "k", "present")


@test
def a_revocation_reaches_a_member_that_was_down():
    a, b, c = hosts = cluster(3)
    out = Path(folder())
    for name in "app", "other":
        a.ctl("cert", "issue", name, f"--dir={out}")
    expect(all("200" in h.request(2379, "GET /version", out / "app") for h in hosts), "the certificate is refused")
    expect_equal(a.request(2380, "GET /members", out / "app"), "", "the peer port's response")
    c.server.stop()
    b.ctl("cert", "revoke", "app")
    c.launch().server.wait_ready()
    until(lambda: all(h.request(2379, "GET /version", out / "app") == "" for h in hosts), "all members to refuse it")
    expect(all("200" in h.request(2379, "GET /version", out / "other") for h in hosts), "another certificate is refused")
    expect(re.search(r"^app, \w+, revoked", c.ctl("cert", "list"), re.M), "the list")
    expect_equal([text for text in a.findings() if "CRL" in text or "revocation list" in text], [], "findings")


@test
def the_dashboard_opens_only_with_its_url():
    (a,) = cluster(1)
    a.ctl("put", "k", "v")
    url = spawn(ORLOPCTL, f"--root={a.root}", "dashboard", "--port=0").stdout.readline().split()[1]
    base = url.split("/?")[0]
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
    try:
        status = browser.open(f"{base}/dashboard.json").status
    except urllib.error.HTTPError as error:
        status = error.code
    expect_equal(status, 403, "the status without the secret")
    expect("default-src" in browser.open(url).headers["Content-Security-Policy"], "the page lacks its policy")
    expect(b'"shows_clients":true' in browser.open(f"{base}/dashboard.json").read(), "clients are hidden")
    expect(b'"value":"dg=="' in browser.open(f"{base}/v3/kv/range", b'{"key":"aw=="}').read(), "keys are hidden")


@test
def short_lived_certificates_are_no_finding():
    a = Host("a").set_up("init", "--k3s", "--certificate-lifetime=1h").start()
    a.as_k3s("put", "k", "v")
    expect_equal([text for text in a.findings() if "expire" in text], [], "findings")


@test
def authentication_does_not_lock_k3s_out():
    (a,) = cluster(1)
    a.ctl("user", "add", "root", "--no-password")
    a.ctl("auth", "enable")
    a.as_k3s("put", "k", "v")
