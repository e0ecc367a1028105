"""The dashboard's data and doors, without a browser; tests/dashboard has one."""
import base64
import json
import os
import re
import urllib.error
import urllib.request

from effects import TESTS_FOLDER, shows
from testlib import PATIENCE, Failed, certificate, client_url, ended, etcdctl, expect, free_ports, served, started, test, urls
from usage import get, put, wait_counted

PAGE = os.path.join(os.path.dirname(TESTS_FOLDER), "server", "dashboard", "page")


def refused(url, path, message, token="", headers=()):
    """The status of a POST that must fail."""
    request = urllib.request.Request(url + path, json.dumps(message).encode(), ({"Authorization": token} if token else {}) | dict(headers))
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE) as answer:
            raise Failed(f"{path} is answered: {answer.read()}")
    except urllib.error.HTTPError as e:
        return e.code


def members(more):
    page = f"http://127.0.0.1:{free_ports(1)[0]}"
    arguments = [*urls(), "--enable-dashboard", f"--listen-metrics-urls={page}", *more]
    return arguments, client_url(arguments), page


@shows("enable-dashboard")
def the_dashboard_shows_and_changes_nothing():
    expect("needs --listen-metrics-urls" in ended(["--enable-dashboard"])[2], "it runs without a place for it")
    arguments, url, page = members(["--usage-prefix-depth=1", "--warning-unary-request-duration=1ms"])
    with started(arguments):
        put(url, b'</script>"\xff/a', b"<b>")
        with urllib.request.urlopen(page, timeout=PATIENCE) as answer:
            policy, html = answer.headers["Content-Security-Policy"], answer.read().decode()
        expect(policy.startswith("default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:;"), policy)
        for path in re.findall(r'(?:href|src)="(/dashboard/[^"]+)"', html):
            with open(os.path.join(PAGE, os.path.basename(path)), encoding="utf-8") as f:
                expect(get(page, path) == (200, f.read()), f"{path} is another file")
        state = json.loads(get(page, "/dashboard.json")[1])
        expect(state["has_leader"] and state["keys"] == 1 and state["members"][0]["self"] and state["members"][0]["leader"], state)
        expect(wait_counted(page)["prefixes"][0]["keys"] == 1, "no usage")
        key = base64.b64encode(b"k").decode()
        expect(served(page, "kv/range", {"key": "AA==", "range_end": "AA=="})["count"] == "1", "no keys")
        for path, message in ("kv/put", {"key": key}), ("kv/txn", {}), ("kv/deleterange", {"key": key}), ("maintenance/alarm", {}), ("lease/grant", {"TTL": 5}):
            expect(refused(page, f"/v3/{path}", message) == 404, f"{path} is there")
        everything = {"key": "AA==", "range_end": "AA=="}
        expect(refused(page, "/v3/kv/range", everything, headers={"Host": "rebound.example"}.items()) == 421, "any name leads here")
        expect(refused(page, "/v3/kv/range", everything, headers={"Origin": "http://rebound.example"}.items()) == 403, "any page may ask")
        expect(get(url, "/dashboard")[0] == get(url, "/dashboard.json")[0] == 404, "clients' listeners have it, too")


@test
def the_dashboard_obeys_authentication():
    arguments, url, page = members(["--usage-prefix-depth=1", "--bcrypt-cost=4"])
    with started(arguments):
        put(url, b"mine/a", b"1")
        put(url, b"yours/a", b"1")
        for words in ("user", "add", "root:r"), ("user", "grant-role", "root", "root"), ("user", "add", "some:s"), ("role", "add", "part"), \
                ("role", "grant-permission", "part", "read", "mine/", "--prefix"), ("user", "grant-role", "some", "part"), ("auth", "enable"):
            etcdctl(url, *words)
        expect(get(page, "/dashboard.json")[0] == 401 and get(page, "/dashboard")[0] == 200, "it does not ask who is there")
        expect(refused(page, "/v3/auth/authenticate", {"name": "some", "password": "r"}) == 400, "another password will do")
        some, root = (served(page, "auth/authenticate", {"name": name, "password": name[0]})["token"] for name in ("some", "root"))
        expect("usage" not in json.loads(get(page, "/dashboard.json", some)[1]), "names of prefixes for somebody")
        expect("usage" in json.loads(get(page, "/dashboard.json", root)[1]), "and none for root")
        mine, yours = ({"key": base64.b64encode(key).decode()} for key in (b"mine/a", b"yours/a"))
        expect(served(page, "kv/range", mine, some)["count"] == "1", "not what he may read")
        for token, wanted in (some, 403), ("", 400), ("nonsense", 401):
            status = refused(page, "/v3/kv/range", yours, token)
            expect(status == wanted, f"{status} and not {wanted} for '{token}'")


@test
def the_dashboard_hides_keys_where_only_clients_need_a_certificate():
    """Whoever finds a page of plain http must not read there what takes a certificate elsewhere."""
    cert, key = certificate()
    port, page = free_ports(2)
    url, page, tls = f"https://127.0.0.1:{port}", f"http://127.0.0.1:{page}", [f"--cacert={cert}", f"--cert={cert}", f"--key={key}"]
    with started([*urls(url), f"--cert-file={cert}", f"--key-file={key}", f"--trusted-ca-file={cert}", "--client-cert-auth", "--enable-dashboard",
                  f"--listen-metrics-urls={page}"]):
        etcdctl(url, "put", "whose-key", "secret", extra=tls)
        status, state = get(page, "/dashboard.json")
        expect(status == 200 and json.loads(state)["keys"] == 1 and not json.loads(state)["shows_keys"], state)
        expect("whose-key" not in state and "whose-key" not in get(page, "/metrics")[1], "a key's name is shown")
        everything = {"key": "AA==", "range_end": "AA=="}
        expect(refused(page, "/v3/kv/range", everything) == 403, "keys are shown")


@test
def the_dashboard_has_no_way_from_text_to_markup():
    """Nor does any file name another place: what a page must not do in one is not in any of them."""
    for name in os.listdir(PAGE):
        with open(os.path.join(PAGE, name), encoding="utf-8") as f:
            text = f.read()
        found = re.findall(r"innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\b|new Function|srcdoc|localStorage|sessionStorage|document\.cookie|\bstyle=", text)
        outside = [u for u in re.findall(r"(?:https?:)?//[\w.]+\.\w+[^\s\"')]*", text) if not u.startswith("http://www.w3.org/")]
        expect(not found and not outside, f"{name}: {found + outside}")
