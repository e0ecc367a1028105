"""A new member asks for the member list while a peer is still replaying its WAL."""
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from joining import newcomer
from testlib import Cluster, expect_equal, test


class ListsNobody(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.path == "/members" else 503)
        self.send_header("X-Etcd-Cluster-ID", "1")
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"[]")

    def log_message(self, *_):
        pass


@test
def a_new_member_asks_the_next_peer_after_an_empty_member_list():
    cluster = Cluster("--strict-reconfig-check=false", size=1).start()
    cluster[0].put("key", "value")
    peer = ThreadingHTTPServer(("127.0.0.10", 0), ListsNobody)  # peers are asked in the order of their URLs
    threading.Thread(target=peer.serve_forever, daemon=True).start()
    url, new = f"http://127.0.0.10:{peer.server_port}", newcomer(cluster, "new")
    cluster[0].ctl("member", "add", "replaying", "--learner", f"--peer-urls={url}")
    cluster[0].ctl("member", "add", "new", f"--peer-urls={new.peer_url}")
    new.initial_cluster = f"{cluster.initial_cluster()},replaying={url},new={new.peer_url}"
    expect_equal(new.start("--initial-cluster-state=existing").contents()["key"], "value", "the data")
    peer.shutdown()
