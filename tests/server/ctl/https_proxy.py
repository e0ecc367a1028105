"""orlopctl obeys HTTPS_PROXY and NO_PROXY as etcdctl does."""
import contextlib
import select
import socket
import socketserver
import threading

from common import has
from testlib import ETCDCTL, ORLOPCTL, Authority, Member, at_end, attempt, expect_equal, free_port, test

LOGIN = b"Proxy-Authorization: Basic dTpwQA=="  # u:p@


class Proxy(socketserver.ThreadingTCPServer):
    """Opens every tunnel to the one member, whatever host is asked for."""

    daemon_threads = True

    def __init__(self, member):
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.port, self.targets = int(member.url.rsplit(":", 1)[1]), set()
        self.address = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        at_end(self.shutdown)

    def finish_request(self, request, _):
        head = request.recv(4096)
        self.targets.add(head.split()[1].decode())
        if LOGIN not in head:
            request.sendall(b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n")
            return
        with socket.create_connection(("127.0.0.1", self.port)) as member, contextlib.suppress(OSError):
            request.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            while data := (source := select.select([request, member], [], [])[0][0]).recv(65536):
                (member if source is request else request).sendall(data)


@test
def the_proxy_is_used_where_etcdctl_uses_it():
    member = Member().start()
    proxy = Proxy(member)
    name, local = f"a.orlop.test:{proxy.port}", f"0.0.0.0:{proxy.port}"  # not a loopback address, but this host
    url = f"http://u:p%40@{proxy.address}"
    rows = [(name, {"HTTPS_PROXY": url}, True), (local, {"https_proxy": url.removeprefix("http://")}, True),
            (local, {"HTTP_PROXY": url}, False), (member.url, {"HTTPS_PROXY": url}, False),
            (name, {"HTTPS_PROXY": url, "NO_PROXY": "lop.test,.a.orlop.test,orlop.test:1"}, True),
            (local, {"HTTPS_PROXY": url, "NO_PROXY": "x, 0.0.0.0/9"}, False), (local, {"HTTPS_PROXY": url, "no_proxy": "*"}, False)]
    for endpoint, env, is_used in rows:
        for program in ETCDCTL, ORLOPCTL:
            proxy.targets.clear()
            done = attempt(program, "get", "a", f"--endpoints={endpoint}", "--command-timeout=60s", "--dial-timeout=60s", env=env)
            expect_equal((done.returncode, proxy.targets), (0, {endpoint} if is_used else set()), f"{program} with {env}")
    for address, why in (proxy.address, "status 407"), (f"127.0.0.1:{free_port()}", "the proxy failed: cannot reach it"):
        has(attempt(ORLOPCTL, "get", "a", f"--endpoints={name}", "--command-timeout=1s", env={"HTTPS_PROXY": address}).stderr,
            why, "NO_PROXY")


@test
def tls_and_pages_pass_through_the_proxy():
    identity = Authority().issue(names="DNS:a.orlop.test")
    member = Member("--unsafe-no-fsync", *identity.server_flags())
    member.url = member.url.replace("http:", "https:")
    proxy = Proxy(member)
    url = f"https://a.orlop.test:{proxy.port}"
    member.start(f"--advertise-client-urls={url}")
    done = attempt(ORLOPCTL, "doctor", f"--endpoints={url}", f"--cacert={identity.ca}", "--command-timeout=60s",
                   "--dial-timeout=60s", env={"HTTPS_PROXY": f"u:p%40@{proxy.address}"})
    has(done.stdout, "m0: --unsafe-no-fsync", "clocks agree")
