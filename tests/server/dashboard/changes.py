"""The changes view, under `orlopctl dashboard` and on a member's own port."""
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from pathlib import Path

from page import (MARKUP, click, dashboard_url, field, harmless, log_in, open_browser, open_dashboard, picture, press, text, texts,
                  wait_text, with_page)
from testlib import BUILD, ORLOPCTL, ROOT, Member, at_end, attempt, expect, expect_equal, folder, free_ports, run, spawn, test, until
from testlib.clock import Clock
from testlib.host import cluster as managed_cluster

TERMINATING = {"deletionTimestamp": "2027-01-01T00:00:00Z"}
BUILD_SECONDS = 3600


def new_site():
    """A host and its dashboard. The backup has no changes from before its first base backup."""
    (host,) = managed_cluster(1)
    browser = open_dashboard(host)
    wait_text(browser, ".tiles", " ago")
    return host, browser


def wait_state(browser, state):
    browser.wait(f"document.querySelector('.reading[data-state={state}]')")


def refresh(browser):
    """Removes the state of the last read, which the page sets again when it draws."""
    browser.wait("((line) => line && (line.querySelector('#read').click(), delete line.dataset.state))"
                 "(document.querySelector('.reading[data-state=done]'))")
    wait_state(browser, "done")


def wait_read(browser, words):
    """The newest writes reach the backup after a moment."""
    until(lambda: refresh(browser) or words in text(browser), f"{words!r} among the changes", poll_seconds=1)
    wait_state(browser, "done")


def filter_by(browser, typed):
    browser.wait("document.querySelector('.finder input')")
    browser.run(f"document.querySelector('.finder input').value = {json.dumps(typed)}")
    click(browser, ".finder [type=submit]")
    browser.wait(f"[...document.querySelectorAll('.change')].every((node) => node.dataset.key.includes({json.dumps(typed)}))")


def commands(browser, selector):
    """What follows `restore` in the commands of these changes, split as a shell does."""
    lines = [shlex.split(line) for line in texts(browser, f"{selector} .undo code")]
    return [words[words.index("restore") + 1:] for words in lines]


def undo(host, browser, selector, which=0):
    """Runs a command that this change shows."""
    program, *words = shlex.split(texts(browser, f"{selector} .undo code")[which])
    expect_equal(program, "orlopctl", "the program")
    host.ctl(*words, "--yes")


def row(key, badge=""):
    return f".change[data-key$=' {key}']" + (f":has(.{badge})" if badge else "")


def put(host, key, value):
    return json.loads(host.ctl("put", key, value, "-w=json"))["header"]["revision"]


def put_object(host, key, kind, content=None, **meta):
    version = "apiextensions.k8s.io/v1" if kind == "CustomResourceDefinition" else "v1"
    return put(host, key, json.dumps({"apiVersion": version, "kind": kind, **(content or {}),
                                      "metadata": {"name": key.split("/")[-1], "uid": key, **meta}}))


def show_changes(host, browser):
    """All that has been written so far."""
    revision = put(host, "/last", "v")
    click(browser, "[data-view=changes]")
    wait_read(browser, f"rev. {revision:,}\n")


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
    filter_by(browser, "shop")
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
    click(browser, "#older")
    wait_text(browser, ".change", "/many/100")
    filter_by(browser, "/app/")
    click(browser, "#span-week")
    browser.wait("document.querySelectorAll('.bars button').length === 84")
    wait_state(browser, "done")
    browser.run("[...document.querySelectorAll('.bars button:enabled')].at(-1).click()")
    wait_text(browser, "#all[aria-disabled=false]", "whole week")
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
    wait_state(browser, "done")
    host.server.pause()  # a read begins by asking for the revision
    press(browser, "#read")
    wait_text(browser, ".reading", "Reading the backup")
    expect_equal(browser.run("document.activeElement.textContent"), "Cancel", "the focus during a read")
    click(browser, "#read")
    wait_text(browser, ".reading", "cancelled")
    expect_equal(browser.run("document.activeElement.textContent"), "Continue", "the focus after it")
    click(browser, "#read")
    wait_state(browser, "reading")
    click(browser, "[data-view=cluster]")
    until(lambda: browser.run("true") and sum(url.endswith("/cancel") for url in browser.urls()) == 2, "the view to cancel its read")
    host.server.resume()


@test
def every_step_of_a_deletion_is_undone_from_before_the_first():
    host, browser = new_site()
    shop, stuck, prices = "/registry/namespaces/shop", "/registry/namespaces/stuck", "/registry/configmaps/shop/prices"
    crd, claim = "/registry/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com", "/registry/persistentvolumeclaims/web/data"
    put_object(host, "/registry/namespaces/kube-system", "Namespace")
    put_object(host, prices, "ConfigMap")
    for key, kind, what in ((shop, "Namespace", ["--namespace", "shop"]),
                            (crd, "CustomResourceDefinition", ["--crd", "widgets.example.com"]),
                            (claim, "PersistentVolumeClaim", [claim]), (stuck, "Namespace", ["--namespace", "stuck"])):
        put_object(host, key, kind)
        alive = put_object(host, key, kind, labels={"a": "b"})
        put_object(host, key, kind, **TERMINATING, finalizers=["a", "b"])
        put_object(host, key, kind, **TERMINATING, finalizers=["a"])
        for gone in {shop: [prices, shop], stuck: []}.get(key, [key]):
            host.ctl("del", gone)
        show_changes(host, browser)
        step = ["--rev", str(alive), *what]
        steps = [step, [*step, "--overwrite"]] * 2 if key == stuck else [step] * 3
        expect_equal(commands(browser, row(key))[:-1], [*steps, ["--rev", str(alive - 1), key]], f"the commands for {key}")
    undo(host, browser, row(stuck), 1)
    expect("deletionTimestamp" not in host.value(stuck), "the namespace is still terminating")
    undo(host, browser, row(shop, "changed"), 1)
    expect("prices" in host.value(prices) and "deletionTimestamp" not in host.value(shop), "the namespace is not back with its objects")


@test
def a_clusters_prefix_may_have_several_words():
    host, browser = new_site()
    shop, prices, secret = "/k8s/a.example/namespaces/shop", "/k8s/a.example/configmaps/shop/prices", "/k8s/a.example/secrets/shop/db"
    put(host, "/app/files/shop/logo", "of another program")
    put(host, secret, "k8s:enc:aescbc:v1:key:secret")
    put_object(host, prices, "ConfigMap", namespace="shop")
    alive = put_object(host, shop, "Namespace")
    put_object(host, shop, "Namespace", **TERMINATING)
    show_changes(host, browser)
    filter_by(browser, "shop")
    expect_equal([words[2:] for words in commands(browser, ".change")],
                 [["--namespace", "shop"], ["--namespace", "shop", "--overwrite"], [shop], [prices], [secret]],
                 "the changes of the namespace")
    expect_equal(commands(browser, ".change")[0][:2], ["--rev", str(alive)], "the revision")


@test
def an_encrypted_object_that_may_have_been_terminating_gets_both_commands():
    host, browser = new_site()
    updated, untouched, shop = "/registry/secrets/shop/updated", "/registry/secrets/shop/untouched", "/registry/namespaces/shop"
    alive = [put(host, key, "k8s:enc:aescbc:v1:key:alive") for key in (untouched, shop, updated)][-1]
    for key in updated, shop:
        put(host, key, "k8s:enc:aescbc:v1:key:terminating")
    for key in updated, untouched, shop:
        host.ctl("del", key)
    show_changes(host, browser)
    expect_equal(commands(browser, row(updated, "deleted")), [["--rev", str(alive + 2), updated], ["--rev", str(alive), updated]],
                 "the commands")
    expect("terminating" in texts(browser, row(updated, "deleted"))[0], text(browser))
    expect_equal(commands(browser, row(untouched, "deleted")), [["--rev", str(alive + 3), untouched]], "the command without an update")
    expect_equal(commands(browser, row(shop))[:-1], [["--namespace", "shop"], ["--rev", str(alive + 1), shop], ["--namespace", "shop"]],
                 "the commands for the namespace")
    picture(browser, "encrypted")
    undo(host, browser, row(updated, "deleted"), 1)
    expect_equal(host.value(updated), "k8s:enc:aescbc:v1:key:alive", "the Secret")


@test
def an_expiry_has_no_user_and_a_restored_object_no_manager():
    host, browser = new_site()
    host.ctl("cert", "issue", "other", f"--dir={folder()}")  # this enables authentication
    lease = host.ctl("lease", "grant", 600).split()[1]
    host.ctl("put", "/revoked", "v", f"--lease={lease}")
    host.ctl("lease", "revoke", lease)
    until(lambda: host.attempt("put", "/expired", "v", f"--lease={host.ctl('lease', 'grant', 3).split()[1]}").returncode == 0,
          "a put within the TTL of its lease")
    for name, age in ("new", -60), ("restored", 10):  # the API server's clock may be ahead
        created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - age))
        put_object(host, f"/registry/configmaps/shop/{name}", "ConfigMap", creationTimestamp=created,
                   managedFields=[{"manager": "helm", "operation": "Update", "time": created}])
    until(lambda: not host.ctl("get", "/expired"), "the key to expire")
    show_changes(host, browser)
    expect_equal([texts(browser, f"{selector} :is(.badge, .author)") for selector in (
        row("/expired", "deleted"), row("/revoked", "deleted"),
        row("/registry/configmaps/shop/new"), row("/registry/configmaps/shop/restored"))],
        [["expired"], ["deleted", "as user root"], ["created", "by helm"], ["created", "as user root"]], "the authors")
    picture(browser, "expired")
    undo(host, browser, row("/expired", "deleted"))
    expect_equal(host.value("/expired"), "v", "the expired key")


@test
def a_lease_that_the_embedding_program_revokes_has_not_expired():
    program = """import orlop, sys
with orlop.Server(sys.argv[1], sys.argv[2:]) as server, server.client() as store:
    input()
    store.put("/revoked", "v", lease := store.grant(600))
    store.revoke(lease)
    print("revoked", flush=True)
    input()"""
    place, env, (url, page) = folder(), {"XDG_CONFIG_HOME": folder()}, (f"http://127.0.0.1:{port}" for port in free_ports(2))
    store = spawn(sys.executable, "-Bc", program, folder(), f"--backup-target=file://{place}", f"--listen-client-urls={url}",
                  f"--advertise-client-urls={url}", "--enable-dashboard", f"--listen-metrics-urls={page}",
                  env={"LD_LIBRARY_PATH": f"{BUILD}/client", "PYTHONPATH": f"{ROOT}/client/python"})
    until(lambda: any(Path(place).glob("*/*/copy-*")), "a base backup")
    for words in ["user", "add", "root:secret"], ["auth", "enable"]:
        run(ORLOPCTL, f"--endpoints={url}", *words)
    print(file=store.stdin, flush=True)
    expect("revoked\n" in store.stdout, "the program has failed")
    run(ORLOPCTL, f"--endpoints={url}", "--user=root:secret", "auth", "disable")
    run(ORLOPCTL, "cluster", "add", "prod", f"--endpoints={url}", f"--backup-target=file://{place}", env=env)
    browser = open_browser(dashboard_url("-c", "prod", env=env))
    click(browser, "[data-view=changes]")
    wait_read(browser, "2 changes")
    expect_equal(texts(browser, f"{row('/revoked', 'deleted')} :is(.badge, .author)"), ["deleted", "as user root"], "the author")


@test
def the_address_keeps_the_list_which_is_newest_first():
    host, browser = new_site()
    for part in "ab":
        host.ctl("txn", stdin="\n" + "".join(f"put /cfg/{part}{i:02} v\n" for i in range(60)) + "\n\n")
    show_changes(host, browser)
    filter_by(browser, "/cfg/")
    wait_text(browser, ".pager", "1 to 100 of 120")
    expect_equal(texts(browser, ".change a")[::60], ["/cfg/b00", "/cfg/a00"], "the order")
    click(browser, "#span-day")
    browser.wait("document.querySelectorAll('.bars button').length === 72")
    wait_state(browser, "done")
    for which, extends in (0, "false"), (-1, "true"):
        browser.run(f"[...document.querySelectorAll('.bars button:enabled')].at({which})"
                    f".dispatchEvent(new MouseEvent('click', {{shiftKey: {extends}}}))")
    press(browser, "#older")
    wait_text(browser, ".pager", "101 to 120 of 120")
    expect_equal(browser.run("document.activeElement.id"), "older", "the focus on the last page")

    def shown():
        wait_state(browser, "done")
        return (texts(browser, ".change a, #period, .pager, [id^=span][aria-pressed=true]"),
                browser.run("document.querySelector('.finder input').value"), len(texts(browser, ".bars [aria-pressed=true]")))

    before = shown()
    put(host, "/cfg/newer", "v")
    click(browser, ".change a")
    browser.wait("document.querySelector('#history')")
    browser.run("history.back()")
    expect_equal(shown(), before, "the list after the way back")
    address = browser.run("location.href")
    browser.open(address.partition("#")[0] + "#/changes//cfg/?span=constructor&from_ms=9&to_ms=1&offset=x")
    wait_read(browser, "1 to 100 of 121")
    browser.open("about:blank")
    browser.open(address)
    expect_equal(shown(), before, "the list in a new page, after a later change")
    harmless(browser, browser.run("location.origin"))


@test
def the_warning_of_a_backup_that_is_behind_ends_with_its_cause():
    """It reads a copy of the target, with a clock that is ten minutes ahead, and in another time zone than UTC."""
    place, behind, env = folder(), Path(folder(), "target"), {"XDG_CONFIG_HOME": folder()}
    member = Member(f"--backup-target=file://{place}")
    with_page(member)
    member.start().put("k", "first")
    until(lambda: any(Path(place).glob("*/*/copy-*")), "a base backup")
    member.stop()
    shutil.copytree(place, behind)
    member.start().put("k", "second")
    run(ORLOPCTL, "cluster", "add", "prod", f"--endpoints={member.url}", f"--backup-target=file://{behind}", env=env)
    browser = open_browser(dashboard_url("-c", "prod", env=env | Clock(600).env))
    browser.call("Emulation.setTimezoneOverride", timezoneId="Asia/Tokyo")
    click(browser, "[data-view=changes]")
    wait_text(browser, "#problem", "The backup lacks the changes after revision 2.")
    hours = [time.strftime("%H:", time.gmtime(time.time() + 9 * 3600 - age)) for age in (0, 600)]
    note = texts(browser, "#gap")[0]
    expect(any(hour in note for hour in hours) and not re.search(r"\dZ", note), f"the beginning of the backup: {note}")
    picture(browser, "behind")
    member.stop()
    shutil.copytree(place, behind, dirs_exist_ok=True)
    member.start()
    wait_read(browser, "second")
    expect_equal(texts(browser, "#gap, #problem"), [note], "the notes after the repair")


@test
def without_a_quorum_the_view_shows_the_backup_and_links_to_the_problem():
    a, b = managed_cluster(2)
    browser = open_dashboard(a)
    wait_text(browser, ".tiles", " ago")
    show_changes(a, browser)
    b.kill()
    wait_text(browser, "#health", "Quorum lost")
    for restarts in False, True:
        if restarts:
            a.kill()
            a.launch().await_lock()
        browser = open_browser(dashboard_url(f"--root={a.root}"))
        click(browser, "[data-view=changes]")
        wait_text(browser, "#problem a[href='#/']", "Show the problem")
        wait_state(browser, "done")
        expect(texts(browser, row("/last")), text(browser))
    picture(browser, "changes-without-quorum")
    b.start()
    until(lambda: refresh(browser) or not texts(browser, "#problem"), "the warning to go")


@test
def a_keys_history_links_only_to_a_list_that_has_the_key():
    host, browser = new_site()
    for key, links in ("/registry/leases/kube-system/l", []), ("/registry/deployments/shop/web", ["Changes"]):
        for spec in b"a", b"b":
            value = b"k8s\0" + field(1, field(1, b"v1") + field(2, b"Unknown")) + field(2, field(1, b"") + field(2, spec))
            revision = json.loads(host.ctl("put", key, "-w=json", stdin=value.decode()))["header"]["revision"]
        browser.run(f"location.hash = '#/key/{key}'")
        wait_text(browser, "[aria-labelledby=history] code", f"orlopctl diff {revision - 1} {revision} {key}")
        expect_equal(texts(browser, "[aria-labelledby=history] a"), links, f"the links of {key}")
        expect(key in host.ctl("diff", revision - 1, revision, key), f"the command shows no change of {key}")


@test
def a_members_own_port_names_the_way_to_the_changes():
    member = Member()
    page = with_page(member)
    member.start()
    wait_text(open_browser(f"{page}/#/changes/"), "#view", "orlopctl cluster add")
