"""A client with a user and password logs in again whenever its token is rejected."""
from testlib import ORLOPCTL, Authority, Member, test
from user_programs import python


@test
def a_request_that_waited_through_an_outage_logs_in_again():
    """A relay switches from one server to another, which does not know the token. In between it drops connections."""
    members = [Member("--bcrypt-cost=4").start() for _ in range(2)]
    for index in range(10):  # a token from a later Raft index would be waited for
        members[1].put("filler", str(index))
    for member in members:
        member.ctl("user", "add", "root:secret")
        member.ctl("auth", "enable")
    python('''
        import contextlib, socket
        before, after = (("127.0.0.1", int(url.rsplit(":", 1)[1])) for url in sys.argv[1:])
        relay, outage, connections = socket.create_server(("127.0.0.1", 0)), threading.Event(), []
        def copy(source, target):
            with contextlib.suppress(OSError):
                while data := source.recv(65536):
                    target.sendall(data)
        def serve():
            drops = 0
            while True:
                client = relay.accept()[0]
                if outage.is_set() and drops < 12:
                    drops += 1
                    client.close()
                    continue
                server = socket.create_connection(after if outage.is_set() else before)
                connections.append(client)
                for ends in (client, server), (server, client):
                    threading.Thread(target=copy, args=ends, daemon=True).start()
        threading.Thread(target=serve, daemon=True).start()
        etcd = orlop.Client(f"127.0.0.1:{relay.getsockname()[1]}", user="root", password="secret", timeout=200)
        etcd.put("k", "before")
        outage.set()
        connections[0].shutdown(socket.SHUT_RDWR)
        assert etcd.get("filler") == b"9"
    ''', *(member.url for member in members))


@test
def a_client_with_a_certificate_logs_in_when_authentication_is_enabled():
    identity = Authority().issue("nobody")
    member = Member("--bcrypt-cost=4", *identity.server_flags(), f"--trusted-ca-file={identity.ca}", "--client-cert-auth")
    member.url = member.url.replace("http:", "https:")
    python('''
        import subprocess
        url, cert, key, ca, ctl = sys.argv[1:]
        etcd = orlop.Client(url, cert_file=cert, key_file=key, ca_file=ca, user="root", password="secret", timeout=120)
        watch = etcd.watch("k", check=True)
        for words in "user add root:secret", "auth enable":
            subprocess.run([ctl, f"--endpoints={url}", f"--cert={cert}", f"--key={key}", f"--cacert={ca}", "--dial-timeout=120s",
                            "--command-timeout=120s", *words.split()], check=True, capture_output=True)
        etcd.put("k", "v")
        assert watch.next().value == b"v"
    ''', member.start().url, *identity, ORLOPCTL)


@test
def a_client_with_roots_certificate_acts_as_its_password_user_once_authentication_is_enabled():
    identity = Authority().issue("root")
    member = Member("--bcrypt-cost=4", *identity.server_flags(), f"--trusted-ca-file={identity.ca}", "--client-cert-auth")
    member.url = member.url.replace("http:", "https:")
    python('''
        import subprocess
        url, cert, key, ca, ctl = sys.argv[1:]
        etcd = orlop.Client(url, cert_file=cert, key_file=key, ca_file=ca, user="guest", password="secret", timeout=120)
        etcd.put("k", "v")
        for words in "user add root:other", "user add guest:secret", "auth enable":
            subprocess.run([ctl, f"--endpoints={url}", f"--cert={cert}", f"--key={key}", f"--cacert={ca}", "--dial-timeout=120s",
                            "--command-timeout=120s", *words.split()], check=True, capture_output=True)
        try:
            etcd.put("k", "as root")
        except orlop.Error as error:
            assert "permission denied" in str(error), error
        else:
            raise AssertionError("the write was made as the certificate's user")
    ''', member.start().url, *identity, ORLOPCTL)
