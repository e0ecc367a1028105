"""Each route, with the manual's commands, up to a program that runs an embedded server."""
import platform
import re
import shutil
import sys
from pathlib import Path

from debian import SECONDS, Debian, bare, with_packages, with_toolchains
from pages import blocks
from testlib import BUILD, ROOT, expect, expect_equal, fixture, folder, run, test

PYTHON = """venv/bin/python -c '
import orlop
with orlop.Server() as server, server.client() as client:
    client.put("greeting", "hello")
    print(client.get("greeting").decode())'"""
RUST = """fn main() -> orlop::Result<()> {
    let server = orlop::Server::start(&["--data-dir=data", "--log-level=error"])?;
    server.client().put("greeting", "hello")?;
    println!("{}", String::from_utf8_lossy(&server.client().get("greeting")?.unwrap()));
    Ok(())
}"""
CPP = """#include <iostream>
#include <orlop.hpp>
int main() { orlop::server server; auto c = server.client(); c.put("greeting", "hello"); std::cout << *c.get("greeting") << "\\n"; }"""


def manual(section):
    return "".join(b.text for b in blocks("docs/embed/install.md") if b.section == section and b.language == "sh")


def example(page, name):
    return next(b.text for b in blocks(f"docs/embed/{page}.md") if b.file == name)


def expect_hello(system, command):
    expect_equal(system.run(command).splitlines()[-1], "hello", f"the last line of {command}")


@fixture
def served():
    """A git repository with the files of the working tree, and the wheels that pip would download."""
    srv = Path(folder())
    (srv / "orlop").mkdir()
    run("sh", "-ec", 'git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$0"',
        srv / "orlop", cwd=ROOT)
    run("sh", "-ec", "git init -q -b main; git add -A; git -c user.name=test -c user.email=test@localhost commit -q -m test",
        cwd=srv / "orlop")
    run(sys.executable, "-m", "venv", srv / "venv")
    run(srv / "venv/bin/pip", "download", "--dest", srv / "wheels", "setuptools", seconds=SECONDS)
    shutil.rmtree(srv / "venv")
    return srv


@fixture
def wheel():
    run(f"{ROOT}/dev", "package", "wheel", run("dpkg", "--print-architecture").strip(), seconds=SECONDS)
    (path,) = Path(BUILD, "packages").glob(f"orlop-*-manylinux_*_{platform.machine()}.whl")
    return path


def python_only():
    return with_toolchains(bare(), "python")


def developer_packages():
    return with_packages(bare(), "git make g++ ccache")


@fixture
def toolchains():
    """What a developer in these languages has. None of orlop's dependencies is added."""
    return with_toolchains(developer_packages(), "python", "go", "rust", "cmake")


def workstation(layers):
    system = Debian(layers)
    run("cp", "-a", f"{served()}/.", system.path("/srv"))
    return system


def apt_packages(system, script):
    """The script must fail with one message. Returns the packages of its apt command."""
    done = system.attempt(script)
    text = " ".join(done.stdout.split())
    lines = re.findall(r"sudo apt-get install -y --no-install-recommends (.*)", done.stdout)
    expect(done.returncode != 0 and len(lines) == 1 and text.count("are missing") == 1 and "Traceback" not in text, done.stdout)
    return lines[0].strip()


@fixture
def ready():
    """After the one apt command from the message."""
    packages = apt_packages(workstation(toolchains()), manual("Python from git"))
    return [toolchains()[0], *with_packages(developer_packages(), packages)]


def rust_project(system):
    system.run("cargo init --name hello")
    system.path("src/main.rs").write_text(RUST)
    return manual("Rust")


def cmake_project(system):
    system.path("hello.c").write_text(example("server", "store.c"))
    system.path("two.cpp").write_text(CPP)
    system.path("CMakeLists.txt").write_text(example("install", "CMakeLists.txt") + """
        add_executable(two two.cpp)
        target_link_libraries(two orlop::orlop)
        set_target_properties(two PROPERTIES INSTALL_RPATH "$ORIGIN/../lib")
        install(TARGETS two)""")
    return manual("CMake")


def go_project(system):
    system.run("go mod init hello")
    system.path("main.go").write_text(example("go", "main.go"))
    return manual("Go")


@test
def the_wheel_needs_only_python():
    system = Debian(python_only())
    expect("rocksdb" not in system.run("ldconfig -p"), "RocksDB is installed")
    shutil.copy(wheel(), system.path("."))
    system.run(manual("Python wheel"))
    system.run("venv/bin/orlopctl version; venv/bin/orloputl version")
    expect_hello(system, PYTHON)
    licenses = system.run("cat venv/lib/*/site-packages/orlop-*.dist-info/THIRD-PARTY-LICENSES")
    expect("== rocksdb ==" in licenses and "== openssl ==" in licenses, "the wheel lacks license texts")


@test
def every_route_lists_the_same_missing_packages():
    lists = set()
    for project in (lambda _: manual("Python from git")), rust_project, cmake_project, go_project:
        system = workstation(toolchains())
        lists.add(apt_packages(system, project(system)))
    expect(len(lists) == 1 and {"meson", "librocksdb-dev"} <= set(min(lists).split()), f"the lists are {lists}")


@test
def an_installed_library_needs_no_build_dependencies():
    system = workstation(toolchains())
    shutil.unpack_archive(wheel(), system.path("/opt"), "zip")
    system.run("""echo /opt/orlop >/etc/ld.so.conf.d/orlop.conf; ldconfig
                  ln -s /opt/orlop/liborlop.so.0 /usr/local/lib/liborlop.so""")
    system.run(manual("Python from git"))
    expect_hello(system, PYTHON)
    system.run(rust_project(system))
    expect_hello(system, "target/debug/hello")


@test
def pip_from_git():
    system = workstation(ready())
    system.run(manual("Python from git"))
    expect_hello(system, PYTHON)


@test
def pip_from_a_shallow_clone():
    system = workstation(ready())
    system.run("git clone --quiet --depth=1 file:///srv/orlop /srv/shallow")
    system.run("ORLOP_SOURCE=/srv/shallow\n" + manual("Python from a clone"))
    expect_hello(system, PYTHON)


@test
def cargo_from_git():
    system = workstation(ready())
    system.run(rust_project(system))
    expect("Compiling" not in system.run("cargo build"), "a second build compiles again")
    expect_hello(system, "mv target/debug/hello .; rm -r target ~/.cargo; ./hello")


@test
def cmake_fetch_content():
    system = workstation(ready())
    system.run(cmake_project(system))
    expect_hello(system, "build/hello")
    expect_hello(system, "build/two")
    expect_hello(system, "cmake --install build --prefix /opt/two; rm -r build; /opt/two/bin/two")


@test
def go_get_from_git():
    system = workstation(ready())
    system.run(go_project(system))
    expect_hello(system, "rm -r ~/liborlop; ./hello")
