"""Runs the API tests of the Go module and the Rust crate against orlop and etcd, with TLS, a client certificate and a password."""
import os
import shutil

from testlib import BUILD, ETCD, ORLOP, ROOT, Authority, Member, add_test, attempt, expect, folder, run, test
from user_programs import INSTALLED

# Go's build cache ignores what pkg-config prints, which differs in tests/docs. Other linker flags keep the two apart.
# A path among them would make every clone compile the standard library again.
BUILDING = {**INSTALLED, "CGO_ENABLED": "1", "PKG_CONFIG_PATH": f"{BUILD}/meson-uninstalled", "CGO_LDFLAGS": "-O2",
            "ORLOP_LIB_DIR": f"{BUILD}/client", "CARGO_TARGET_DIR": f"{BUILD}/cargo"}


def secured(program):
    """Starts a member, and returns the environment in which the tests use it instead of an embedded server."""
    identity = Authority().issue(names="DNS:member.test,DNS:localhost")
    member = Member(*identity.server_flags(), f"--trusted-ca-file={identity.ca}", "--client-cert-auth", "--bcrypt-cost=4", program=program)
    url = member.url = member.url.replace("http:", "https:")
    member.start()
    member.url = url.replace("127.0.0.1", "localhost")
    for line in "user add root:secret", "user grant-role root root", "auth enable":
        member.ctl(*identity.client_flags(), *line.split())
    return {"TEST_ENDPOINT": url, "TEST_CA": identity.ca, "TEST_CERT": identity.cert, "TEST_KEY": identity.key, "TMPDIR": folder()}


def go(program):
    run(os.environ.get("GO", "go"), "test", "-count=1", "-run=^TestAPI", ".", cwd=f"{ROOT}/client/go",
        env=BUILDING | secured(program), seconds=600)


@test
def go_api_and_embedded_server():
    run(os.environ.get("GO", "go"), "test", "-count=1", ".", cwd=f"{ROOT}/client/go", env=BUILDING, seconds=600)


@test
def go_without_cgo_fails_with_one_error_that_says_so():
    done = attempt(os.environ.get("GO", "go"), "build", ".", cwd=f"{ROOT}/client/go", env={"CGO_ENABLED": "0"})
    errors = [line for line in done.stderr.splitlines() if ".go:" in line]
    expect(done.returncode != 0 and len(errors) == 1 and "needs_cgo" in errors[0], done.stderr)


def rust(program):
    """Without LD_LIBRARY_PATH: cargo must find the library in ORLOP_LIB_DIR."""
    done = attempt("cargo", "test", "--quiet", "--offline", "--tests", cwd=f"{ROOT}/client/rust",
                   env=BUILDING | secured(program) | {"LD_LIBRARY_PATH": ""}, seconds=600)
    expect(done.returncode == 0, done.stdout[-1500:] + done.stderr[-1500:])


def rust_on_tokio():
    done = attempt("cargo", "test", "--quiet", "--locked", cwd=f"{ROOT}/tests/client/tokio",
                   env=BUILDING | {"TMPDIR": folder()}, seconds=600)
    expect(done.returncode == 0, done.stdout[-1500:] + done.stderr[-1500:])


if shutil.which("cargo"):
    add_test("rust_on_tokio", rust_on_tokio)
for server, path in ("orlop", ORLOP), ("etcd", ETCD):
    add_test(f"go_api_on_{server}", lambda path=path: go(path))
    if shutil.which("cargo"):
        add_test(f"rust_api_on_{server}", lambda path=path: rust(path))
