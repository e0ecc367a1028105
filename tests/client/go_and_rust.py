"""Runs the API tests of the Go module and the Rust crate against orlop and etcd, with TLS, a client certificate and a password."""
import os
import shutil
from pathlib import Path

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


FAILING_SERVICE = """
unsafe extern "C" {
    fn setuid(user: u32) -> i32;
    fn setrlimit(resource: i32, limits: *const [u64; 2]) -> i32;
}
const RLIMIT_NPROC: i32 = 6;
const NOBODY: u32 = 65534;

fn main() {
    orlop::ServerOptions::new().start().unwrap().client().put("loads", "the libraries").unwrap();
    unsafe { setuid(NOBODY) }; // root has no limit of threads, and for any other user this fails
    let _server = orlop::ServerOptions::new().data_dir("data").failed(|_| std::process::exit(7)).start().unwrap();
    assert_eq!(unsafe { setrlimit(RLIMIT_NPROC, &[1, 1]) }, 0);
    std::fs::remove_file("data/member/orlop.incarnation").unwrap();
    loop {
        std::thread::park();
    }
}
"""


def cargo_runs_a_service_after_an_upgrade_and_it_learns_of_a_failure_without_a_free_thread():
    project = Path(folder())
    (project / "src").mkdir()
    (project / "src/main.rs").write_text(FAILING_SERVICE)
    (project / "Cargo.toml").write_text(f'package = {{name = "service", edition = "2024"}}\n'
                                        f'dependencies.orlop.path = "{ROOT}/client/rust"\n')
    project.chmod(0o777)

    def cargo_run(directory):
        return attempt("cargo", "run", "--quiet", "--offline", cwd=project, env={"ORLOP_LIB_DIR": str(directory)}, seconds=600)

    for version in "0.1", "0.2":
        for old in "lib", "data":
            shutil.rmtree(project / old, ignore_errors=True)
        (project / "lib").mkdir()
        for name in "liborlop.so", "liborlop-server.so":
            shutil.copy(f"{BUILD}/client/{name}.0", project / f"lib/{name}.{version}")
            for link in name, f"{name}.0":
                (project / "lib" / link).symlink_to(f"{name}.{version}")
        done = cargo_run(project / "lib")
        expect(done.returncode == 7, f"with {version}: exit status {done.returncode}: {done.stderr[-1500:]}")
    expect("absolute path" in cargo_run("lib").stderr, "a relative ORLOP_LIB_DIR was accepted")


if shutil.which("cargo"):
    add_test("rust_on_tokio", rust_on_tokio)
    test(cargo_runs_a_service_after_an_upgrade_and_it_learns_of_a_failure_without_a_free_thread)
for server, path in ("orlop", ORLOP), ("etcd", ETCD):
    add_test(f"go_api_on_{server}", lambda path=path: go(path))
    if shutil.which("cargo"):
        add_test(f"rust_api_on_{server}", lambda path=path: rust(path))
