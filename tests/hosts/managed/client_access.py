"""`cert issue` confines a certificate, and the cluster works on with the authentication that it enables."""
import contextlib
import http.client
import json
import re
import shutil
import ssl
import threading
import urllib.error
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from gateway import Gateway
from points import backed_up, recovery_file, site, start
from testlib import ORLOPCTL, RELEASES, at_end, b64, expect, expect_equal, folder, released, run, spawn, test, until
from testlib.disks import HANGING_WAL, disk_with_a_switch
from testlib.host import Host, cluster, form_cluster

SECRET, DENIED = "/registry/secrets/shop/db", "etcdserver: permission denied"


class Client:
    """One connection to the JSON gateway. `identity` is the path of a certificate and its key, without the suffix."""

    def __init__(self, host: Host, identity: Path) -> None:
        tls = ssl.create_default_context(cafile=host.files / "client-ca.crt")
        tls.load_cert_chain(f"{identity}.crt", f"{identity}.key")
        self.connection = http.client.HTTPSConnection(host.address, 2379, context=tls, timeout=120)
        self.connection.connect()
        at_end(self.connection.close)

    def send(self, path: str, request: object, **headers: str) -> None:
        self.connection.request("POST", f"/v3/{path}", json.dumps(request).encode(), headers)

    def receive(self) -> Any:
        return json.load(self.connection.getresponse())

    def call(self, path: str, request: object, **headers: str) -> Any:
        self.send(path, request, **headers)
        return self.receive()

    def opens(self, *keys: str, **headers: str) -> list[str]:
        """Those that it can write and read. The others must refuse both."""
        opened = []
        for key in keys:
            errors = {self.call(path, {"key": b64(key)}, **headers).get("message") for path in ("kv/put", "kv/range")}
            expect(errors in ({None}, {DENIED}), f"{key}: {errors}")
            opened += [key] * (errors == {None})
        return opened


def issue(host: Host, name: str, *flags: str) -> tuple[Path, str]:
    """The identity, and the command's output."""
    out = Path(folder())
    return out / name, host.ctl("cert", "issue", name, f"--dir={out}", *flags)


def is_enabled(host: Host) -> bool:
    return "Status: true" in host.ctl("auth", "status")


def refused(host: Host, text: str, name: str, *flags: str) -> None:
    out, before = Path(folder()), [host.ctl(*words) for words in (("auth", "status"), ("cert", "list"))]
    host.refuses(text, "cert", "issue", name, f"--dir={out}", *flags)
    expect_equal([host.ctl(*words) for words in (("auth", "status"), ("cert", "list"))], before, f"the state after {flags}")
    expect_equal(list(out.iterdir()), [], f"the files after {flags}")


@test
def a_certificate_beside_k3s_opens_only_its_prefixes() -> None:
    (a,) = cluster(1)
    keys = "app/k", "app", "apple/k", "x,y/k", "x/k", "/z/k", SECRET
    for flags, text in ((["--prefix="], "is empty"), (["--prefix=a/", "--prefix", ""], "is empty"),
                        (["--prefix=a/", "--all-keys"], "contradict"), (["--dir=/dev/null/x"], "cannot write")):
        refused(a, text, "app", *flags)
    refused(a, "needs all keys", "k3s", "--prefix=a/")
    app, said = issue(a, "app")
    expect('read and write the keys with the prefix "app/"' in said and "keep all keys: k3s, root." in said, said)
    expect_equal(Client(a, app).opens(*keys), ["app/k"], "the default")
    expect_equal(Client(a, app).call("auth/disable", {}).get("message"), DENIED, "the response to a change of the users")
    a.refuses(DENIED, "get", SECRET, f"--cert={app}.crt", f"--key={app}.key")
    a.as_k3s("put", SECRET, "v")
    expect_equal(Client(a, issue(a, "two", "--prefix=x,y/", "--prefix", "/z/")[0]).opens(*keys), ["x,y/k", "/z/k"], "two prefixes")
    everything, said = issue(a, "admin", "--all-keys")
    expect("Access: all keys" in said and Client(a, everything).opens(*keys) == list(keys), said)
    refused(a, "revoke-role admin root", "admin", "--prefix=x/")
    a.ctl("user", "revoke-role", "admin", "root")
    expect_equal(Client(a, issue(a, "admin", "--prefix=x/")[0]).opens(*keys), ["x/k"], "the keys after the advice")


@test
def an_existing_user_keeps_its_roles_and_a_deleted_one_leaves_none() -> None:
    (a,) = cluster(1)
    for words in "user add app:secret", "role add shop", "role grant-permission shop readwrite shop/ --prefix", "user grant-role app shop":
        a.ctl(*words.split())
    refused(a, "user grant-role app root", "app", "--all-keys")
    for flags in ["--prefix=other/"], ["--prefix=shop/", "--prefix=other/"], ["--prefix=shop/a"]:
        refused(a, "user revoke-role app shop", "app", *flags)
    for flags in [], ["--prefix=shop/"]:
        app, said = issue(a, "app", *flags)
        expect("keeps its roles" in said and '"shop/"' in said, said)
        expect_equal(Client(a, app).opens("shop/k", "app/k", "other/k", SECRET), ["shop/k"], f"the keys with {flags}")
    issue(a, "job", "--prefix=first/")
    a.ctl("user", "delete", "job")
    expect_equal(Client(a, issue(a, "job")[0]).opens("first/k", "job/k"), ["job/k"], "the keys of the second user of that name")
    a.ctl("auth", "disable")
    said = issue(a, "third")[1]
    expect("keep all keys: k3s, root." in said and "their roles: app, job." in said, said)


@test
def a_new_name_is_confined_before_any_api_server_has_written() -> None:
    a = Host("a").set_up("init").start()
    first, said = issue(a, "first", "--all-keys")
    expect("Access: all keys" in said and not is_enabled(a), said)
    app, said = issue(a, "app")
    expect("keep all keys: first, k3s, root." in said, said)
    expect_equal([Client(a, who).opens("app/k", SECRET) for who in (first, app)], [["app/k", SECRET], ["app/k"]], "the keys of each")


@test
def a_name_without_roles_keeps_all_keys_only_while_its_certificate_is_valid() -> None:
    a = Host("a").set_up("init").start()
    for name in "valid", "revoked", "expired":  # as up to release 0.14.0, which created no user
        issue(a, name, "--all-keys", *["--ttl=1s"] * (name == "expired"))
        a.ctl("user", "delete", name)
    a.ctl("cert", "revoke", "revoked")
    until(lambda: a.ctl("cert", "list").count(", valid, ") == 1, "the certificate to expire")
    expect("Access: all keys" in issue(a, "valid")[1] and not is_enabled(a), "the renewal has changed the access")
    for name in "revoked", "expired":
        refused(a, "Pass --prefix", name)
    expect_equal([Client(a, issue(a, *words)[0]).opens("p/k", SECRET) for words in (("revoked", "--prefix=p/"), ("expired", "--all-keys"))],
                 [["p/k"], ["p/k", SECRET]], "the keys of each")
    a.ctl("cert", "revoke", "expired")
    expect_equal(Client(a, issue(a, "expired")[0]).opens(SECRET), [SECRET], "the keys of a user with roles")


@test
def k3s_is_not_added_while_a_certificate_opens_all_keys() -> None:
    a = Host("a").set_up("init").start()
    issue(a, "open", "--all-keys")
    add_k3s = "init", "--k3s", "--yes"
    a.refuses("Secrets: open. Revoke each", *add_k3s)
    issue(a, "confined", "--prefix=p/")
    issue(a, "admin", "--all-keys")
    a.refuses("Secrets: admin, open. Revoke each", *add_k3s)
    a.ctl("cert", "revoke", "open")
    a.ctl("user", "revoke-role", "admin", "root")
    for name, prefix in ("slash", "/"), ("pods", "/registry/pods/"), ("boot", "/boot"), ("beside", "/registry-of-images/"):
        issue(a, name, f"--prefix={prefix}")
    a.refuses("Secrets: boot, pods, slash. Revoke each", *add_k3s)
    for name in "boot", "pods", "slash":
        a.ctl("cert", "revoke", name)
    a.ctl(*add_k3s)
    issue(a, "later", "--all-keys")
    a.ctl(*add_k3s)


@test
def authentication_works_beside_the_last_release() -> None:
    hosts = a, b = Host("a"), Host("b", build=released(RELEASES[-1]))
    form_cluster(hosts)
    earlier = Path(folder(), "earlier")
    b.ctl("cert", "issue", "earlier", "--all-keys", f"--dir={earlier.parent}")
    issue(a, "backup", "--all-keys")
    expect(not is_enabled(a), "--all-keys has enabled authentication")
    app, said = issue(a, "app")
    expect("keep all keys: backup, earlier, k3s, root." in said, said)
    expect_equal([Client(b, who).opens("app/k", SECRET) for who in (earlier, app)], [["app/k", SECRET], ["app/k"]], "the keys of each")
    b.as_k3s("put", SECRET, "v")
    b.refuses(DENIED, "get", SECRET, f"--endpoints={b.address}:2379", f"--cert={app}.crt", f"--key={app}.key")


@contextlib.contextmanager
def writing(clients: list[Client]) -> Iterator[list[Any]]:
    """Afterwards, the list has the responses."""
    responses, stop = list[Any](), threading.Event()

    def write(client: Client) -> None:
        while not stop.is_set():
            responses.append(client.call("kv/put", {"key": b64("counted")}))

    with ThreadPoolExecutor(len(clients)) as pool:
        writers = [pool.submit(write, client) for client in clients]
        try:
            until(lambda: responses, "a write")
            yield responses
        finally:
            stop.set()
    for writer in writers:
        writer.result()


@test
def no_request_fails_on_any_member_while_authentication_is_enabled() -> None:
    hosts = a, b, c = cluster(3)
    earlier = issue(a, "earlier", "--all-keys")[0]
    a.ctl("put", "k", "v")
    watch = spawn(*Gateway(c).client, "watch", "k", "--rev=1")
    expect_equal([watch.stdout.readline() for _ in range(3)], ["PUT\n", "k\n", "v\n"], "the first event")
    with writing([Client(host, who) for host in hosts for who in (earlier, host.files / "k3s")]) as responses:
        issue(b, "app")
        issue(c, "other")
    expect_equal([response for response in responses if "header" not in response], [], "the failures")
    expect_equal(json.loads(a.ctl("get", "counted", "-w", "json"))["kvs"][0]["version"], len(responses), "the applied writes")
    a.ctl("put", "k", "later")
    expect_equal([watch.stdout.readline() for _ in range(3)], ["PUT\n", "k\n", "later\n"], "the next event")


def pending(scraper: Client) -> int:
    scraper.connection.request("GET", "/metrics")
    return int(re.findall(r"^etcd_server_proposals_pending (\d+)", scraper.connection.getresponse().read().decode(), re.M)[0])


@test
def every_kind_of_write_crosses_a_change_of_authentication() -> None:
    """The writes wait in the log behind the change, so their entries name no user, or an outdated one."""
    switch, env = disk_with_a_switch(HANGING_WAL)
    a = Host("a").set_up("init", "--k3s")
    a.env = env | {"ETCD_ELECTION_TIMEOUT": "4000"}  # it also lengthens the timeout of the waiting writes
    a.start()
    k3s, admin, scraper = a.files / "k3s", Client(a, a.files / "admin"), Client(a, a.files / "admin")
    for name in "root", "k3s", "app":
        a.ctl("user", "add", name, "--no-password")
    for name in "root", "k3s":
        a.ctl("user", "grant-role", name, "root")
    stranger, key = Client(a, issue(a, "stranger", "--all-keys")[0]), {"key": b64("k")}
    a.ctl("user", "revoke-role", "stranger", "root")
    for lease, change in (10, ("auth/enable", {})), (20, ("auth/role/add", {"name": "new"})):
        for i in range(3):
            admin.call("lease/grant", {"ID": lease + i, "TTL": 3600})
        leader = admin.call("election/campaign", {"name": b64(f"e{lease}"), "lease": lease})["leader"]
        writes = [("kv/put", key), ("kv/txn", {"success": [{"request_put": key}]}), ("kv/deleterange", {"key": b64("other")}),
                  ("lease/revoke", {"ID": lease + 1}), ("lock/lock", {"name": b64(f"l{lease}"), "lease": lease + 2}),
                  ("lock/unlock", {"key": b64("l/1")}), ("election/proclaim", {"leader": leader, "value": b64("v")}),
                  ("election/resign", {"leader": leader | {"key": b64("e/1")}})]
        clients = [Client(a, k3s) for _ in writes]
        Path(switch).touch()
        admin.send(*change)
        until(lambda: pending(scraper) >= 1, "the change to be proposed")
        for client, write in zip([*clients, stranger], [*writes, ("kv/put", key)], strict=True):
            client.send(*write)
        until(lambda writes=writes: pending(scraper) >= len(writes) + 2, "the writes to be proposed")
        Path(switch).unlink()
        expect_equal([client.receive().get("message") for client in (admin, *clients, stranger)], [None] * (1 + len(writes)) + [DENIED],
                     f"the errors behind {change[0]}")
    expect_equal(admin.call("kv/range", key)["kvs"][0]["version"], "4", "the applied writes")


@test
def json_takes_a_login_token_before_the_certificate() -> None:
    (a,) = cluster(1)
    a.ctl("user", "add", "app:secret")
    issue(a, "app")
    admin = Client(a, a.files / "admin")
    token = admin.call("auth/authenticate", {"name": "app", "password": "secret"})["token"]
    expect_equal([admin.opens("app/k", SECRET, Authorization=token), admin.opens(SECRET)], [["app/k"], [SECRET]], "the keys of each")
    for headers, error in ({"Authorization": "wrong"}, "invalid auth token"), ({"X-Forwarded-For": "10.0.0.9"}, "user name is empty"):
        expect_equal(admin.call("kv/range", {"key": b64(SECRET)}, **headers).get("message"), f"etcdserver: {error}", str(headers))


@test
def a_login_counts_through_the_dashboards_proxy() -> None:
    (a,) = cluster(1)
    a.ctl("user", "add", "app:secret")
    issue(a, "app")
    url = spawn(ORLOPCTL, f"--root={a.root}", "dashboard", "--port=0").stdout.readline().split()[1]
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
    browser.open(url)

    def ask(path: str, request: object = None, **headers: str) -> Any:
        """The response, or the status of an error."""
        body = None if request is None else json.dumps(request).encode()
        try:
            return json.load(browser.open(urllib.request.Request(url.split("/?")[0] + path, body, headers)))
        except urllib.error.HTTPError as error:
            return error.code

    token = ask("/v3/auth/authenticate", {"name": "app", "password": "secret"})["token"]
    expect_equal(ask("/dashboard.json")["user"], "root", "the user without a login")
    for value in token, f"Bearer {token}":
        expect_equal(ask("/dashboard.json", Authorization=value)["user"], "app", "the user")
        expect_equal([ask("/v3/kv/range", {"key": b64(SECRET)}, Authorization=value), ask("/orlop/clients", Authorization=value)],
                     [403, 403], "the statuses")
    expect_equal([ask("/dashboard.json", Authorization=value) for value in ("wrong", "")], [401, 401], "the statuses of bad tokens")


@test
def a_cluster_with_authentication_grows_restores_and_recovers() -> None:
    (a,) = site(1, f"--backup-target=file://{folder()}")
    app = issue(a, "app")[0]
    expect_equal([text for text in a.findings() if "uthenticat" in text or "permission" in text], [], "doctor's findings")

    def expect_serves(host: Host, value: str) -> None:
        expect_equal(run(*Gateway(host).client, "get", "k", "--print-value-only"), f"{value}\n", f"the value for k3s on {host.name}")
        expect_equal(Client(host, app).opens("app/k", SECRET), ["app/k"], f"the keys of app on {host.name}")

    point = backed_up(a, "k", "first")
    b = start(Host("b").set_up("join", a.token()))
    expect_serves(b, "first")
    a.ctl("del", "k")
    a.ctl("restore", "k", f"--rev={point}", "--yes")
    backed_up(a, "k", "second")
    b.ctl("restore", "--whole-cluster", f"--rev={point}", "--yes")
    expect_serves(a, "first")
    backed_up(a, "k", "third")
    b.kill()
    until(lambda: a.attempt("recover").returncode == 0, "the loss of quorum")
    a.ctl("recover", "--yes")
    expect_serves(a, "third")
    backed_up(a, "k", "last")
    kept = shutil.copy(recovery_file(a), folder())
    a.kill()
    expect_serves(start(Host("new").set_up("init", f"--recover={kept}")), "last")
