"""The changes view, under `orlopctl dashboard` and on a member's own port."""
import json
import os
import re
import shlex
import subprocess
from pathlib import Path

from page import MARKUP, click, harmless, log_in, open_browser, open_dashboard, picture, text, texts, wait_text, with_page
from testlib import ROOT, Member, at_end, attempt, expect, expect_equal, folder, free_ports, run, test, until
from testlib.host import cluster as managed_cluster

BUILD_SECONDS = 3600


def new_site():
    """A host and its dashboard. The backup has no changes from before its first base backup."""
    (host,) = managed_cluster(1)
    browser = open_dashboard(host)
    wait_text(browser, ".tiles", " ago")
    return host, browser


def wait_read(browser, words):
    """The newest writes reach the backup after a moment."""
    def has_words():
        click(browser, "#read")
        browser.wait("document.querySelector('#read') && document.querySelector('#period')")
        return words in text(browser)

    until(has_words, f"{words!r} among the changes", poll_seconds=2)


def filter_by(browser, kind, typed):
    click(browser, f"#kind-{kind}")
    browser.run(f"document.querySelector('.finder input').value = {json.dumps(typed)}")
    click(browser, ".finder [type=submit]")
    browser.wait(f"[...document.querySelectorAll('.change')].every((node) => node.dataset.key.includes({json.dumps(typed)}))")


def undo(host, browser, selector):
    """Runs the command that this change shows, split as a shell does."""
    program, *words = shlex.split(texts(browser, f"{selector} .undo code")[0])
    expect_equal(program, "orlopctl", "the program")
    host.ctl(*words, "--yes")


def start_api_server(host):
    """Returns a function that runs kubectl."""
    programs = run(f"{ROOT}/tests/apps/kubernetes/build", "controlplane", seconds=BUILD_SECONDS).strip()
    work, (port,), given = Path(folder()), free_ports(1), host.k3s_settings()
    run("openssl", "genrsa", "-out", work / "sa.key", "2048")
    (work / "tokens.csv").write_text('token,admin,admin,"system:masters"\n')
    with open(work / "log", "w") as log:
        server = subprocess.Popen([
            f"{programs}/kube-apiserver", f"--etcd-servers=https://{host.address}:2379", f"--etcd-cafile={given['datastore-cafile']}",
            f"--etcd-certfile={given['datastore-certfile']}", f"--etcd-keyfile={given['datastore-keyfile']}",
            "--service-cluster-ip-range=10.0.0.0/24", "--service-account-issuer=test", "--service-account-signing-key-file=sa.key",
            "--service-account-key-file=sa.key", "--token-auth-file=tokens.csv", "--cert-dir=.", "--bind-address=127.0.0.1",
            "--advertise-address=192.0.2.1", f"--secure-port={port}"], cwd=work, stdout=log, stderr=log)
    at_end(server.wait)
    at_end(server.kill)
    kubectl = [f"{programs}/kubectl", f"--server=https://127.0.0.1:{port}", "--token=token", "--insecure-skip-tls-verify",
               "--kubeconfig=/dev/null", f"--cache-dir={work}", "--namespace=shop"]

    def is_ready():
        expect(server.poll() is None, f"the API server has ended: {(work / 'log').read_text()[-1000:]}")
        return attempt(*kubectl, "get", "--raw=/readyz").returncode == 0

    until(is_ready, "the API server", seconds=600, poll_seconds=2)
    return lambda line: run(*kubectl, *shlex.split(line))


@test
def an_owner_finds_a_change_from_before_the_compaction_and_undoes_it():
    host, browser = new_site()
    kubectl = start_api_server(host)
    for line in ("create namespace shop", "create configmap settings --from-literal=LOG_LEVEL=info --from-literal=POOL_SIZE=50",
                 "create secret generic database --from-literal=password=hush1", "create service clusterip cache --tcp=6379",
                 "create deployment web --image=shop/web:1.4.2", "set image deployment/web web=shop/web:1.5.0",
                 """patch configmap settings -p '{"data":{"POOL_SIZE":"5"}}'""",
                 """patch secret database -p '{"stringData":{"password":"hush2"}}'""", "delete service cache"):
        kubectl(line)
    host.ctl("put", "/last", "v")
    host.ctl("compaction", json.loads(host.ctl("get", "/last", "-w=json"))["header"]["revision"], "--physical")

    click(browser, "[data-view=changes]")
    filter_by(browser, "namespace", "shop")
    wait_read(browser, "deleted")
    change, deletion = "li:has(ins)[data-key$='/configmaps/shop/settings']", "li:has(.deleted)[data-key$='/specs/shop/cache']"
    expect_equal(texts(browser, f"{change} :is(.author, .path, del, ins)"), ["by kubectl-patch", "data.POOL_SIZE", "50", "5"], "the change")
    expect("data.password" in text(browser) and not re.search("hush|aHVza|Lease ", text(browser)), text(browser))
    picture(browser, "changes")
    for selector in change, deletion:
        undo(host, browser, selector)
    until(lambda: kubectl("get configmap settings -o jsonpath={.data.POOL_SIZE}") == "50", "the old value in Kubernetes")
    until(lambda: "cache" in kubectl("get services"), "the deleted Service in Kubernetes")
    harmless(browser, browser.run("location.origin"))


@test
def periods_and_prefixes_select_changes_whose_names_stay_text():
    host, browser = new_site()
    key = f"/app/it's {MARKUP} $(true)"
    for words in (("put", key, '{"a": "b"}'), ("put", key, json.dumps({"a": MARKUP})), ("user", "add", "other:secret"),
                  ("cert", "issue", "other", f"--dir={folder()}")):
        host.ctl(*words)
    host.ctl("put", os.fsdecode(b"/app/\xff"), "v")
    host.ctl("txn", stdin="\n" + "".join(f"put /many/{i:03} v\n" for i in range(120)) + "\n\n")
    browser.run("location.hash = '#/changes//many/'")
    wait_read(browser, "1 to 100 of 120")
    click(browser, "#later")
    wait_text(browser, ".change", "/many/100")
    filter_by(browser, "prefix", "/app/")
    click(browser, "#span-week")
    browser.wait("document.querySelectorAll('.bars button').length === 84 && document.querySelector('#read')")
    browser.run("[...document.querySelectorAll('.bars button:enabled')].at(-1).click()")
    wait_text(browser, "#all", "whole week")
    expect(MARKUP in texts(browser, "ins")[0], text(browser))
    expect_equal(texts(browser, ".change a[href='#/key//app/%ff']"), ["/app/\\xff"], "the link to a key that is no text")
    undo(host, browser, ".change:has(ins)")
    expect_equal(host.value(key), '{"a": "b"}', "the restored value")
    browser.look(360, False)
    expect(browser.run("document.documentElement.scrollWidth") <= 360, "the view does not fit a phone")
    harmless(browser, browser.run("location.origin"))
    click(browser, "#logout")
    log_in(browser, "other", "secret")
    wait_text(browser, "#view", "only to root")


@test
def a_read_shows_its_progress_and_ends_on_cancel_and_with_its_view():
    host, browser = new_site()
    click(browser, "[data-view=changes]")
    browser.wait("document.querySelector('#read')")
    host.server.pause()  # a read begins by asking for the revision
    click(browser, "#read")
    wait_text(browser, ".reading", "Reading the backup")
    click(browser, "#stop")
    wait_text(browser, ".reading", "cancelled")
    click(browser, "#read")
    browser.wait("document.querySelector('#stop')")
    click(browser, "[data-view=cluster]")
    until(lambda: browser.run("true") and sum(url.endswith("/cancel") for url in browser.urls()) == 2, "the view to cancel its read")
    host.server.resume()


@test
def a_members_own_port_names_the_way_to_the_changes():
    member = Member()
    page = with_page(member)
    member.start()
    wait_text(open_browser(f"{page}/#/changes/"), "#view", "orlopctl cluster add")
