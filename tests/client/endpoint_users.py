"""The port of endpoint() serves only the program's user and root."""
import os
import signal
import socket
import sys
from pathlib import Path
from urllib.parse import urlsplit

from testlib import PATIENCE, expect, expect_equal, finish, folder, run, served, skip, test, until
from user_programs import python, spawn_python

HOST = '''
    with orlop.Server(flags=["--log-level=fatal"]) as server:
        print(server.endpoint(), flush=True)
        sys.stdin.read()
'''
BODY = b'{"key":"aw==","value":"dg=="}'
PUT = b"POST /v3/kv/put HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s" % (len(BODY), BODY)
# Arguments: a user ID, an address and a port. Prints the start of the response to its input.
CLIENT = '''
import contextlib, encodings.idna, os, socket, sys
os.setuid(int(sys.argv[1]))
with socket.create_connection((sys.argv[2], sys.argv[3])) as connection, contextlib.suppress(ConnectionError):
    connection.sendall(sys.argv[4].encode())
    print(connection.recv(12).decode())
'''
WITHOUT_NETLINK = r"""
#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int socket(int family, int type, int protocol)
{
    if (family != AF_NETLINK)
        return (int)syscall(SYS_socket, family, type, protocol);
    errno = EAFNOSUPPORT;
    return -1;
}
"""


def put_as(user: int, url: str, address: str = "127.0.0.1") -> str:
    return run(sys.executable, "-c", CLIENT, user, address, urlsplit(url).port, PUT.decode()).strip()


def key_count(url: str) -> int:
    return int(served(url, "kv/range", {"key": "aw=="}).get("count", 0))


@test
def the_endpoint_refuses_another_user() -> None:
    if os.geteuid() != 0:
        skip("needs root")
    host = spawn_python(HOST)
    url = host.stdout.readline().strip()
    expect_equal((put_as(65534, url), key_count(url)), ("", 0), "another user's response, and its keys")
    expect_equal((put_as(0, url), key_count(url)), ("HTTP/1.0 200", 1), "the own user's response, and its keys")
    if Path("/proc/net/tcp6").exists():  # Java connects to an IPv4 address through an IPv6 socket
        expect_equal([put_as(user, url, "::ffff:127.0.0.1") for user in (65534, 0)], ["", "HTTP/1.0 200"], "the responses over IPv6")
    finish(host)


@test
def the_endpoint_refuses_a_client_that_has_closed_before_the_accept() -> None:
    """The kernel reports user 0 for such a socket."""
    host = spawn_python(HOST)
    url = host.stdout.readline().strip()
    host.send_signal(signal.SIGSTOP)
    expect(os.WIFSTOPPED(os.waitpid(host.pid, os.WUNTRACED)[1]), "the program has ended")
    with socket.create_connection(("127.0.0.1", urlsplit(url).port), PATIENCE) as connection:
        client = f"0100007F:{connection.getsockname()[1]:04X}"
        connection.sendall(PUT)
    until(lambda: all(row[9] == "0" for row in map(str.split, Path("/proc/net/tcp").read_text().splitlines()) if row[1] == client),
          "the socket to lose its inode")
    host.send_signal(signal.SIGCONT)
    served(url, "kv/put", {"key": "eA=="})  # accepted and applied after the other
    expect_equal(key_count(url), 0, "the keys of the closed client")
    finish(host)


@test
def a_client_that_has_finished_sending_is_served() -> None:
    python('''
        import socket
        with orlop.Server() as server:
            for _ in range(50):
                with socket.create_connection(("127.0.0.1", int(server.endpoint().rsplit(":", 1)[1]))) as connection:
                    connection.sendall(b"GET /version HTTP/1.0\\r\\n\\r\\n")
                    connection.shutdown(socket.SHUT_WR)
                    assert b" 200" in connection.recv(100)
    ''')


@test
def a_private_port_is_not_called_insecure() -> None:
    log = Path(folder(), "log")
    python('''
        with orlop.Server(flags=["--log-level=info", f"--log-outputs={sys.argv[1]}"]) as server:
            orlop.Client(server.endpoint()).put("k", "v")
    ''', log)
    said = log.read_text()
    expect("on a local socket" in said and "insecurely" not in said, said)


@test
def there_is_no_endpoint_where_the_kernel_names_no_user() -> None:
    directory = Path(folder())
    (directory / "sandbox.c").write_text(WITHOUT_NETLINK)
    run("cc", "-shared", "-fPIC", "-o", "sandbox.so", "sandbox.c", cwd=directory)
    python('''
        with orlop.Server() as server:
            assert "--listen-client-urls" in fails("FAILED_PRECONDITION", server.endpoint)
            server.client().put("k", "v")
        with orlop.Server(flags=[f"--{kind}-client-urls=http://127.0.0.1:0" for kind in ("listen", "advertise")]) as server:
            orlop.Client(server.endpoint()).put("k", "v")
    ''', env={"LD_PRELOAD": str(directory / "sandbox.so")})
