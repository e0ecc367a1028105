"""TLS flags beside an endpoint without TLS, and tokens that do not fit a header."""
from common import has
from testlib import ORLOPCTL, Authority, Member, attempt, expect, expect_equal, free_port, test


@test
def tls_flags_are_ignored_on_http_unless_a_password_would_be_sent() -> None:
    member, tls = Member("--bcrypt-cost=4").start(), Authority().issue().client_flags()
    member.ctl("put", "k", "v", *tls)
    member.ctl("get", "k", "--insecure-skip-tls-verify", f"--endpoints=https://127.0.0.1:{free_port()}")
    member.ctl("user", "add", "certified", "--no-password", *tls)
    for words in (["get", "k", "--user=web:secret"], ["get", "k", "--auth-jwt-token=secret"], ["user", "add", "web:secret"],
                  ["user", "passwd", "certified", "--interactive=false"], ["auth", "ensure"]):
        done = member.attempt(*words, *tls, stdin="secret\n", env={"ORLOPCTL_ROOT_PASSWORD": "secret"} if "ensure" in words else None)
        expect(done.returncode != 0 and f"{member.url} would not use TLS" in done.stderr, f"{words}: {done}")
    expect_equal(member.ctl("user", "list").split(), ["certified"], "the users")
    has(member.attempt("make-mirror", member.url, f"--dest-cacert={tls[2].split('=')[1]}", "--dest-user=web:secret").stderr,
        "would not use TLS")


@test
def a_token_with_a_line_break_is_refused() -> None:
    member = Member().start()
    for words in ["get", "k"], ["client", "list"], ["quota", "list"]:
        done = attempt(ORLOPCTL, f"--endpoints={member.url}", "--auth-jwt-token=a\r\nX-Added: 1", *words)
        expect(done.returncode != 0 and "token" in done.stderr, f"{words}: {done}")
