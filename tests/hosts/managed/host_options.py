"""--expose-metrics, --data-dir, and unusual text in --root and the environment."""
import json
import os
import re
from pathlib import Path

from k3s_files import member_settings
from testlib import ORLOPCTL, attempt, b64, expect, expect_equal, folder, spawn, test, wait_backed_up
from testlib.host import Host, token_in

RANGE = ("--data", json.dumps({"key": b64("private-key")}))


def fetch(url, *flags):
    return attempt("curl", "--silent", "--fail", "--noproxy", "*", *flags, url).stdout


def scrape(host, path="/metrics", *flags):
    return fetch(f"http://{host.address}:2381{path}", *flags)


def dashboard(host, path, *flags):
    proxy = spawn(ORLOPCTL, f"--root={host.root}", "--command-timeout=20s", "dashboard", "--port=0")
    base, port, key = re.search(r"(http://[\d.]+:(\d+))/\?key=(\w+)", proxy.stdout.readline()).groups()
    return fetch(base + path, "--cookie", f"orlop{port}={key}", *flags)


def restart(host):
    host.server.close()
    return host.start()


@test
def exposed_metrics_reveal_no_keys_and_the_dashboard_keeps_them():
    host = Host("a").set_up("init", "--expose-metrics").start()
    host.ctl("put", "private-key", "private-value")
    expect("etcd_server_has_leader 1" in scrape(host) and "private" not in scrape(host), "the metrics are missing, or have a key")
    expect("true" in scrape(host, "/health"), "there is no health page")
    for path, *flags in ("/",), ("/dashboard.json",), ("/orlop/clients",), ("/v3/kv/range", *RANGE):
        expect_equal(scrape(host, path, *flags), "", f"{path} without a certificate")
        expect(dashboard(host, path, *flags), f"the dashboard lacks {path}")
    expect(b64("private-value") in dashboard(host, "/v3/kv/range", *RANGE), "the dashboard hides the keys")
    expect_equal(host.request(2383, "GET /dashboard.json"), "", "the dashboard's port without a certificate")
    for flags, is_open in ((), True), (("--expose-metrics=false",), False):
        joined = Host("b").set_up("join", token_in(host.said), *flags)
        expect_equal("http:" in member_settings(joined)["ETCD_LISTEN_METRICS_URLS"], is_open, f"plain metrics after join {flags}")


@test
def metrics_are_open_only_on_request():
    host = Host("a").set_up("init").start()
    expect_equal(scrape(host), "", "the metrics by default")
    for flags, is_open in (("--expose-metrics",), True), ((), True), (("--expose-metrics=false",), False):
        restart(host.set_up("join", *flags))
        expect_equal(bool(scrape(host)), is_open, f"the metrics after join {flags}")
        expect(json.loads(dashboard(host, "/dashboard.json"))["shows_keys"], "the dashboard hides the keys")
        later = Host("b").set_up("join", host.ctl("token", "create").strip())
        expect_equal("http:" in member_settings(later)["ETCD_LISTEN_METRICS_URLS"], is_open, f"a later server's metrics after join {flags}")


@test
def the_dashboard_follows_a_metrics_url_that_was_set_by_hand():
    host = Host("a").set_up("init")
    path = host.files / "member.env"
    path.write_text(path.read_text() + f"ETCD_LISTEN_METRICS_URLS=http://{host.address}:2381\n")
    expect(not json.loads(dashboard(host.start(), "/dashboard.json"))["shows_keys"], "keys are shown without TLS")
    expect_equal(scrape(host, "/v3/kv/range", *RANGE), "", "a key without a certificate")


@test
def the_data_may_be_in_another_directory():
    host = Host("a").set_up("init", "--data-dir=/ssd//orlop/").start()
    host.ctl("put", "k", "v")
    expect_equal(restart(host.set_up("init").set_up("init", "--data-dir=/ssd/orlop")).value("k"), "v", "the value")
    expect((host.root / "ssd/orlop/data/member").is_dir() and not (host.root / "var").exists(), "the data is in the wrong place")
    host.refuses("keeps its data in", "init", "--data-dir=/usb", *host.identity())


@test
def a_recovery_takes_another_directory():
    target = f"file://{folder()}"
    lost = Host("a").set_up("init", f"--backup-target={target}").start()
    lost.ctl("put", "k", "v")
    wait_backed_up(target, 2)
    lost.server.close()
    host = Host("b").set_up("init", f"--recover={lost.root}/etc/orlop/recovery.txt", "--data-dir=/ssd").start()
    expect(host.value("k") == "v" and (host.root / "ssd/data/member").is_dir(), "the data is not on that disk")


@test
def a_wrong_data_directory_changes_nothing():
    host = Host("a")
    host.write("ssd/photos/cat", "")
    host.write("usb/data/member/kv", "")
    for directory, named in (("", "absolute"), ("/", "absolute"), ("ssd", "absolute"), ("/my disk", "absolute"), ("/a/../b", "absolute"),
                             ("/ssd", "other files"), ("/usb", "another store"), ("/var/lib/rancher/k3s/orlop", "uninstaller")):
        host.refuses(named, "init", f"--data-dir={directory}", *host.identity())
    expect_equal(sorted(path.name for path in host.root.iterdir()), ["ssd", "usb"], "the files")


@test
def a_root_of_any_bytes_is_set_up() -> None:
    root = Path(folder(), os.fsdecode(b"ger\xe4t's \x1b $x"))
    root.mkdir()
    host = Host("a", root=root).set_up("init")
    expect((host.files / "member.env").exists(), "member.env was not committed")
    expect_equal(os.listdir(root.parent), [root.name], "the directories")


@test
def a_variable_with_a_line_break_is_refused_by_name() -> None:
    host = Host("a")
    host.refuses("NO_PROXY has a line break", "init", *host.identity(), env={"NO_PROXY": "a.example,\nETCD_NAME=b"})
    expect(not (host.files / "member.env").exists(), "member.env was written")
