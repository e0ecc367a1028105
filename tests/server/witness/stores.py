"""Stores that are unfit, silent, corrupt or old."""
import http.server
import json
import socket
import threading
from pathlib import Path

from pairs import doctor, leave_follower_behind, pair, records, settled, takes_over
from testlib import Member, at_end, b64, ended, expect, expect_equal, folder, post, test, until


def s3_at(port):
    return {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_ENDPOINT_URL": f"http://127.0.0.1:{port}"}


class EmptyStore(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.respond(404, b"<Error><Code>NoSuchKey</Code></Error>")

    def respond(self, status, body=b""):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class AcceptsEveryPut(EmptyStore):
    def do_PUT(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.respond(200)


@test
def a_store_that_ignores_the_condition_is_refused():
    """At the start, or at its first use if the start did not wait for a slow store."""
    store = http.server.ThreadingHTTPServer(("127.0.0.1", 0), AcceptsEveryPut)
    threading.Thread(target=store.serve_forever, daemon=True).start()
    at_end(store.shutdown)
    servers = [member.launch() for member in pair(url="s3://bucket/shop", env=s3_at(store.server_port))]
    until(lambda: any("in spite of If-None-Match" in server.text() for server in servers), "the refusal")
    expect(not any("the witness is ready" in server.text() for server in servers), "the store is used")


class ChecksThenWrites(EmptyStore):
    """Keeps only the names. A race waits for its second writer."""
    names, overlap = set(), threading.Condition()
    waiting = []

    def do_PUT(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        with self.overlap:
            taken = self.path in self.names and "If-None-Match" in self.headers
            if "/test/" in self.path and not self.path.endswith("exclusive"):
                self.waiting.append(self.path)
                self.overlap.notify_all()
                self.overlap.wait_for(lambda: self.waiting.count(self.path) > 1)
            self.names.add(self.path)
        self.respond(412 if taken else 200)

    def do_DELETE(self):
        self.respond(204)


@test
def a_store_that_lets_two_writers_win_gets_no_vote():
    store = http.server.ThreadingHTTPServer(("127.0.0.1", 0), ChecksThenWrites)
    threading.Thread(target=store.serve_forever, daemon=True).start()
    at_end(store.shutdown)
    cluster = pair(url="s3://bucket/shop", env=s3_at(store.server_port)).start()
    until(lambda: doctor(*cluster).count("let two writers create the same object") == 2, "both members to refuse the store")
    cluster[0].put("k", "v")


@test
def a_server_whose_claim_was_overwritten_stops():
    share = folder()
    leader, follower = settled(pair(url=f"file://{share}"))
    owner = follower.id()
    follower.kill()
    takes_over(leader)
    leader.put("alone", "1")
    claim = records(share)[-1]
    Path(share, "other").write_text(json.dumps(json.loads(claim.read_text()) | {"owner": owner}))
    Path(share, "other").rename(claim)
    leader.server.wait_log("let two writers create the same object")
    expect("code" in post(leader.url, "kv/put", {"key": b64("k")}), "it still accepts writes")


@test
def a_silent_store_stops_neither_the_start_nor_the_stop():
    with socket.create_server(("127.0.0.1", 0)) as store:
        cluster = pair("--witness=", env=s3_at(store.getsockname()[1])).with_data("--witness=s3://bucket/shop").start()
        cluster[0].put("k", "v")
        until(lambda: "a request to it timed out" in doctor(*cluster), "doctor to report the timeout")
        cluster.stop()


@test
def a_wrong_url_is_refused():
    for url in ("/mnt/share", "file://share", "s3://", "s3:///prefix"):
        status, _, errors = ended(Member(f"--witness={url}").arguments())
        expect(status != 0 and "--witness must be" in errors, f"{url}: {errors}")


@test
def a_new_cluster_at_the_same_addresses_is_refused_until_the_other_is_given_up():
    share = folder()
    cluster = pair(url=f"file://{share}")
    settled(cluster)
    until(lambda: len(list(Path(share).glob("witness/address/" + "?" * 8))) == 2, "both addresses to be noted")
    cluster.stop()
    first = records(share)[0]
    for member in cluster:
        member.data_dir = f"{folder()}/other"
        member.launch("--witness=", "--initial-cluster-token=other")
    cluster.leader().put("k", "v")
    cluster.stop()
    cluster.start()
    until(lambda: f"delete {first.relative_to(share)} there" in doctor(*cluster), "doctor to report the other cluster")
    first.unlink()
    settled(cluster)


@test
def a_corrupt_record_is_no_vote():
    share = folder()
    _, older = leave_follower_behind(pair(url=f"file://{share}"))
    records(share)[-1].write_text("")
    older.launch().wait_log("writes fail until the other member or the witness is back")
    expect("missing or corrupt" in older.server.text(), older.server.text())


@test
def the_newest_of_many_records_is_found():
    share = folder()
    newer, _ = leave_follower_behind(pair(url=f"file://{share}"))
    last = records(share)[-1]
    for version in range(int(last.name) + 1, 1000):
        Path(last.parent, f"{version:08}").write_bytes(last.read_bytes())
    newer.start()
    expect_equal(records(share)[-1].name, "00001000", "the record of its new claim")
