"""The dashboard's data and doors, without a browser; tests/server/dashboard has one."""
import base64
import json
import os
import re
import ssl
import time
import urllib.error
import urllib.request

from effects import TESTS_FOLDER, shows
from testlib import (ETCD, ORLOP, PATIENCE, Cluster, Failed, Member, b64, certificate, client_url, ended, etcdctl, expect,
                     expect_equal, folder, free_ports, outlast, served, started, test, until, urls)
from usage import get, put, wait_counted

PAGE = os.path.join(os.path.dirname(TESTS_FOLDER), "server", "dashboard", "page")
EVERYTHING_IS_SLOW = "--warning-unary-request-duration=1ns"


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
    expect("requires --listen-metrics-urls" in ended(["--enable-dashboard"])[2], "it runs without a place for it")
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
                  f"--listen-metrics-urls={page}", EVERYTHING_IS_SLOW]):
        etcdctl(url, "put", "whose-key", "secret", extra=tls)
        status, state = get(page, "/dashboard.json")
        expect(status == 200 and json.loads(state)["keys"] == 1 and not json.loads(state)["shows_keys"], state)
        slow = [c for c in json.loads(state)["slow"] if c["method"] == "Put"]
        expect(slow and not any({"key", "client", "certificate"} & set(c) for c in slow), slow)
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


def with_page(member):
    member.page = f"http://127.0.0.1:{free_ports(1)[0]}"
    member.flags += ["--enable-dashboard", f"--listen-metrics-urls={member.page}"]
    return member


def state_of(member, token=""):
    status, text = get(member.page, "/dashboard.json", token)
    expect(status == 200, f"{member.name}: {status} {text}")
    return json.loads(text)


def wait_state(member, condition, what):
    return until(lambda: condition(state := state_of(member)) and state, f"{member.name} to show {what}")


def codes(state):
    """Without those that depend on the machine."""
    return sorted(f["code"] for f in state["health"]["findings"] if f["code"] not in ("disk_low", "disk_slow"))


def row(state, member):
    return next(m for m in state["members"] if m["name"] == member.name)


@test
def the_first_reader_gets_fresh_reports_and_the_earlier_load():
    """By then, the proofs of the start are too old for a verdict, and the chart has a sample of every member."""
    cluster = Cluster()
    member = with_page(cluster[0])
    cluster.start()
    outlast(36)
    state = state_of(member)
    expect(all("memory_bytes" in m for m in state["members"]) and "unproven" not in codes(state), state)
    expect(any(reads is not None for reads in state["cluster_hour"]["reads"]), state["cluster_hour"])


@test
def the_dashboard_gives_one_verdict_on_every_member():
    """From a healthy cluster to lost quorum. One member has no dashboard, and reports all the same."""
    cluster = Cluster()
    first, second, plain = with_page(cluster[0]), with_page(cluster[1]), cluster[2]
    cluster.start().transfer_leadership(first)

    def shows_remote_reads():
        plain.revision()
        state = state_of(first)
        return any(state["cluster_hour"]["reads"]) and state
    state = until(shows_remote_reads, "another member's reads in the cluster's rate")
    expect(not any(state["hour"]["reads"]), "they count as this member's")
    for member in first, second:
        state = wait_state(member, lambda s: codes(s) == [] and all("lag" in m for m in s["members"] if not m["leader"]), "no findings")
        expect_equal([state["health"][name] for name in ("voters_up", "may_fail", "consistency")], [3, 1, "verified"], "health")
        for m in state["members"]:
            expect(m["version"] == state["version"] and all(m[name] > 0 for name in ("uptime_s", "memory_bytes", "disk_free_bytes")), m)

    before = time.time()
    plain.kill()
    for member in first, second:
        state = wait_state(member, lambda s: codes(s) == ["member_down"], "one member down")
        down = row(state, plain)
        expect(state["health"]["level"] == "warn" and state["health"]["may_fail"] == 0, state["health"])
        expect(before - PATIENCE < down["down_since"] <= state["now"] and not {"round_trip_us", "memory_bytes", "lag"} & set(down), down)
    second.restart()
    wait_state(second, lambda s: "down_since" in row(s, plain), "a downtime that only the other member knows")
    first.kill()
    state = wait_state(second, lambda s: codes(s) == ["member_down", "member_down", "quorum_lost"], "lost quorum")
    expect(state["health"]["level"] == "bad" and state["health"]["voters_up"] == 1, state["health"])


@test
def the_dashboard_shows_the_problems_of_other_members():
    """Only the leader has a backup target, and that cannot be used."""
    blocker = f"{folder()}/file"
    open(blocker, "w").close()
    cluster = Cluster(size=2).with_data()
    leader, follower = with_page(cluster[0]), with_page(cluster[1])
    leader.flags.append(f"--backup-target=file://{blocker}/backup")
    cluster.start().transfer_leadership(leader)
    for member in leader, follower:
        state = wait_state(member, lambda s: "backup_failing" in codes(s), "the failing backup")
        expect(state["health"]["level"] == "bad" and state["health"]["backup"]["failing"], state["health"])


@test
def the_dashboard_shows_a_follower_with_another_backup_target():
    cluster = Cluster(size=2)
    for member in cluster:
        with_page(member).flags.append(f"--backup-target=file://{folder()}")
    cluster.start()
    for member in cluster:
        state = wait_state(member, lambda s: cluster[0].put("k", "v") and "backup_target" in codes(s), "the finding about the target")
        expect_equal(state["health"]["level"], "bad", "the level")


@test
def the_dashboard_has_a_note_on_members_that_make_no_report():
    cluster = Cluster(programs=[ORLOP, ETCD, ORLOP])
    new, etcd, other = with_page(cluster[0]), cluster[1], cluster[2]
    cluster.start()
    state = wait_state(new, lambda s: s["health"]["voters_up"] == 3 and s["has_leader"] and "etcd_version" in row(s, etcd)
                       and s["cluster_hour"]["reads"] and s["health"]["level"] == "good", "etcd's version, and a good verdict")
    expect([note["code"] for note in state["health"]["notes"]].count("other_program") == 1, state["health"])
    expect_equal(state["health"]["may_fail"], 1, "the members that may fail")
    expect(row(state, etcd)["etcd_version"].startswith("3.7.") and "etcd_version" not in row(state, other), state["members"])
    shown = row(state, etcd)
    expect(shown["up"] and not {"version", "uptime_s", "memory_bytes", "disk_free_bytes"} & set(shown), shown)
    expect_equal(set(state["cluster_hour"]["reads"]), {None}, "the cluster's read rate")


@test
def the_dashboard_names_slow_keys_only_to_their_readers():
    member = with_page(Member(EVERYTHING_IS_SLOW, "--bcrypt-cost=4", "--usage-prefix-depth=1")).start()
    long_key = "mine/" + "x" * 1000
    member.put("mine/put", "v" * 5000)
    member.put(long_key, "v")
    member.etcdctl("get", "yours/get")
    served(member.url, "kv/txn", {"compare": [{"key": b64("yours/compare"), "target": "VERSION", "version": 1}]})
    served(member.url, "kv/txn", {"success": [{"request_delete_range": {"key": b64("mine/delete")}}]})
    for words in ("user", "add", "root:r"), ("user", "grant-role", "root", "root"), ("user", "add", "some:s"), ("role", "add", "part"), \
            ("role", "grant-permission", "part", "read", "mine/", "--prefix"), ("user", "grant-role", "some", "part"), ("auth", "enable"):
        member.etcdctl(*words)
    some, root = (served(member.url, "auth/authenticate", {"name": name, "password": name[0]})["token"] for name in ("some", "root"))

    def keys(slow):
        return [base64.b64decode(c["key"]).decode()[:13] for c in reversed(slow) if "key" in c]
    state = state_of(member, root)
    expect_equal(keys(state["slow"]), ["mine/put", long_key[:13], "yours/get", "yours/compare", "mine/delete"], "the keys for root")
    expect(all(re.fullmatch(r"127\.0\.0\.1:\d+", c["client"]) for c in state["slow"] if "key" in c), state["slow"])
    expect(any(c["bytes"] > 5000 for c in state["slow"]) and sum("key_cut" in c for c in state["slow"]) == 1, state["slow"])
    slow = state_of(member, some)["slow"]
    expect_equal(keys(slow), ["mine/put", "mine/delete"], "the keys for a user with one prefix")
    expect(not any("client" in c for c in slow), slow)

    as_member = {"X-Etcd-Cluster-ID": state["cluster"], "X-Server-From": state["members"][0]["id"]}
    expect_equal(refused(member.peer_url, "/orlop/status", {}), 412, "the status for a stranger")
    with urllib.request.urlopen(urllib.request.Request(f"{member.peer_url}/orlop/status", b"", as_member), timeout=PATIENCE) as response:
        report = response.read().decode()
    texts = [text for text, following in re.findall(r'"([^"]*)"(.)', report) if following != ":"]
    expect_equal(texts, [state["version"], state["members"][0]["id"], member.data_dir], "the text values in a report")


@test
def the_dashboard_names_the_certificate_of_a_slow_client():
    cert, key = certificate()
    url, page = (f"https://127.0.0.1:{port}" for port in free_ports(2))
    context = ssl.create_default_context(cafile=cert)
    context.load_cert_chain(cert, key)
    with started([*urls(url), f"--cert-file={cert}", f"--key-file={key}", f"--trusted-ca-file={cert}", "--client-cert-auth",
                  "--enable-dashboard", f"--listen-metrics-urls={page}", "--io-threads=2", EVERYTHING_IS_SLOW]):
        for _ in range(2):  # connections are spread over the threads
            etcdctl(url, "put", "k", "v", extra=[f"--cacert={cert}", f"--cert={cert}", f"--key={key}"])

        def puts():
            with urllib.request.urlopen(f"{page}/dashboard.json", timeout=PATIENCE, context=context) as response:
                found = [c for c in json.load(response)["slow"] if c["method"] == "Put"]
            return len(found) == 2 and found
        for c in until(puts, "both slow requests"):
            expect(c["key"] == b64("k") and c["client"].startswith("127.0.0.1:") and c["certificate"], c)


@test
def a_full_prefix_is_named_to_those_who_may_read_it():
    page = f"http://127.0.0.1:{free_ports(1)[0]}"
    member = Member("--enable-dashboard", f"--listen-metrics-urls={page}", "--bcrypt-cost=4").start()
    member.put("/secrets/a", "v")
    for words in ("quota", "set", "/secrets/", "--keys=1"), ("user", "add", "root:p"), ("user", "add", "app:p"), ("auth", "enable"):
        member.ctl(*words)
    for user, words in ("root", "the prefix /secrets/ has used 100 %"), ("app", "a prefix has used 100 %"):
        token = served(member.url, "auth/authenticate", {"name": user, "password": "p"})["token"]
        findings = json.loads(get(page, "/dashboard.json", token)[1])["health"]["findings"]
        expect(any(f["code"] == "prefix_quota_full" and words in f["text"] for f in findings), findings)
