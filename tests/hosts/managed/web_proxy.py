"""A site that reaches its bucket only through a web proxy, which has a private CA."""
import contextlib
import http.server
import ssl
import threading

from k3s_files import UNIT, host_with
from testlib import ORLOPUTL, at_end, certificate, expect_equal, free_port, test, until
from testlib.bucket import Bucket
from testlib.host import Host

PLAIN_SHELL = dict.fromkeys(("HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "NO_PROXY", "no_proxy", "SSL_CERT_FILE",
                             "SSL_CERT_DIR", "AWS_CA_BUNDLE"), "")


def start_proxy(bucket: Bucket) -> dict[str, str]:
    """Every tunnel ends at the bucket. Returns the variables that lead through it."""
    (cert, key), context = certificate(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(cert, key)

    class Tunnel(http.server.BaseHTTPRequestHandler):
        def do_CONNECT(self) -> None:
            self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            with contextlib.suppress(OSError), context.wrap_socket(self.connection.dup(), server_side=True) as secure:
                bucket.finish_request(secure, self.client_address)

    proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Tunnel)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    at_end(proxy.shutdown)
    return {"HTTPS_PROXY": f"http://127.0.0.1:{proxy.server_port}", "SSL_CERT_FILE": cert}


@test
def the_proxy_of_k3s_or_the_shell_serves_the_member_and_every_command() -> None:
    bucket = Bucket()
    proxy, s3 = start_proxy(bucket), bucket.env | PLAIN_SHELL | {"AWS_ENDPOINT_URL": f"https://localhost:{free_port()}"}
    old, new = host_with({f"{UNIT}.env": "".join(f"{name}='{value}'\n" for name, value in proxy.items())}), Host("new")
    old.env = new.env = PLAIN_SHELL
    old.set_up("init", "--k3s").start().ctl("put", "k", "v")
    old.ctl("settings", "set", f"--backup-target={bucket.target}", env=s3)
    until(lambda: old.attempt_sh(f"{ORLOPUTL} backup restore --root={old.root} {old.root}/restored.db").returncode == 0, "a backup")
    old.ctl("recovery-file", new.root / "recovery")
    old.stop()
    new.set_up("init", f"--recover={new.root}/recovery", env=proxy).start()
    expect_equal(new.value("k"), "v", "the recovered value")
    new.ctl("settings", "set", f"--backup-target={bucket.target}-next")


@test
def a_bucket_is_exempt_by_the_rules_of_go_or_of_libcurl() -> None:
    """Nothing listens at the proxy's port. libcurl resolves the names below localhost itself."""
    bucket = Bucket()
    port = bucket.env["AWS_ENDPOINT_URL"].rsplit(":", 1)[1]
    env = bucket.env | PLAIN_SHELL | {"AWS_ENDPOINT_URL": f"http://s3.localhost:{port}", "http_proxy": f"http://127.0.0.1:{free_port()}"}
    for exceptions in ({"NO_PROXY": "*.localhost"}, {"no_proxy": f"s3.localhost:{port}"}, {"NO_PROXY": "localhost", "no_proxy": "other"},
                       {"NO_PROXY": ".s3.localhost"}):
        Host("a").set_up("init", f"--backup-target={bucket.target}", env=env | exceptions)
