"""What a web page can do with a member, by the Origin and Host that a browser sends for it."""
import contextlib
from urllib.parse import urlsplit

from testlib import Member, expect, expect_equal, free_port, test
from users import send, status_of

EVERY_KEY = {"key": "AA==", "range_end": "AA=="}
WEBSOCKET = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "a" * 22 + "=="}


@test
def only_the_members_own_origin_is_served_by_default() -> None:
    member = Member()
    member.start(f"--advertise-client-urls={member.url},http://db.test:2379", "--host-whitelist=*,alias.test")
    own = urlsplit(member.url).netloc
    for host, origin, is_allowed in (
            (own, None, True), ("rebound.test:2379", None, True), (own, f"http://{own}", True),
            ("localhost:2379", "http://localhost:2379", True), ("[::1]:2379", "http://[::1]:2379", True),
            ("DB.test:2379", "http://db.test:2379", True), ("alias.test", "https://alias.test", True),
            (own, "https://news.test", False), (own, "null", False), (own, "http://127.0.0.1:1", False), (own, "http://127.0.0.1", False),
            (own, "http://db.test:2379", False), ("rebound.test:2379", "http://rebound.test:2379", False),
            ("127.0.0.1.test", "http://127.0.0.1.test", False), ("localhost.test", "http://localhost.test", False)):
        headers = {"Host": host, **({"Origin": origin} if origin else {})}
        found = [status_of(member.url, "/v3/kv/range", body=EVERY_KEY, headers=headers),
                 status_of(member.url, "/metrics", method="GET", headers=headers),
                 status_of(member.url, "/v3/kv/range", method="OPTIONS", headers=headers),
                 status_of(member.url, "/v3/watch", method="GET", headers={**headers, **WEBSOCKET})]
        expect_equal(found, [200, 200, 200, 101] if is_allowed else [403] * 4, f"the responses to {headers}")


@test
def a_rebound_page_cannot_read_the_pages_of_orlop() -> None:
    member = Member("--host-whitelist=*,alias.test").start()
    browser = {"Accept-Language": "en"}
    for headers, wanted in (({"Host": "rebound.test", **browser}, 421), ({"Host": "rebound.test"}, 200),
                            ({"Host": "alias.test", **browser}, 200), (browser, 200)):
        for page in "status", "clients", "quotas":
            expect_equal(status_of(member.url, f"/orlop/{page}", method="GET", headers=headers), wanted, f"{page} with {headers}")


@test
def a_foreign_page_changes_nothing_and_is_told_the_flag() -> None:
    metrics_url = f"http://127.0.0.1:{free_port()}"
    member = Member(f"--listen-metrics-urls={metrics_url}").start()
    member.put("k", "v")
    page = {"Origin": "https://news.test", "Content-Type": "text/plain"}
    with contextlib.closing(send(member.url, "/v3/kv/deleterange", EVERY_KEY, page)) as connection:
        response = connection.getresponse()
        expect(b"--cors" in response.read(), "the refusal does not name the flag")
        expect_equal(response.getheader("Access-Control-Allow-Origin"), None, "the allowed origin")
    for url, path in (member.peer_url, "/members"), (metrics_url, "/metrics"):
        expect_equal([status_of(url, path, method="GET", headers=headers) for headers in ({}, page)], [200, 403], f"{url}{path}")
    expect_equal(member.contents(), {"k": "v"}, "the keys")
    member.restart("--cors=https://news.test:443")
    expect_equal(status_of(member.url, "/v3/kv/deleterange", body=EVERY_KEY, headers=page), 200, "a listed page's request")
    expect_equal(member.contents(), {}, "the keys")


@test
def the_dashboard_serves_its_own_page() -> None:
    url = f"http://127.0.0.1:{free_port()}"
    Member(f"--listen-metrics-urls={url}", "--enable-dashboard", "--cors=*").start()
    for origin, wanted in (url, 200), ("https://news.test", 403):
        expect_equal(status_of(url, "/v3/kv/range", body=EVERY_KEY, headers={"Origin": origin}), wanted, f"a read by {origin}")
