"""Builds the load programs, each when a row first needs it, and returns its command."""
import functools
import os
import subprocess
import sys

from lib.servers import BUILD, ROOT, go_program
from testlib import CACHE, installed

HERE, OUTPUT = f"{ROOT}/bench/interfaces", f"{ROOT}/.cache/bench"
PYTHON_PACKAGES = ("grpcio==1.86.1", "protobuf==7.37.1")  # rust/Cargo.lock pins redb, and tests/lib/tools/clients/go.mod Go's peers
ENVIRONMENT = {"LD_LIBRARY_PATH": f"{BUILD}/client", "PYTHONPATH": f"{ROOT}/bench:{ROOT}/client/python:{OUTPUT}"}


def build(*command: str, cwd: str = ROOT, **variables: str) -> None:
    os.makedirs(OUTPUT, exist_ok=True)
    subprocess.run(command, cwd=cwd, env=os.environ | variables, check=True)


def python(module: str) -> list[str]:
    place = installed("python", PYTHON_PACKAGES, (sys.executable, "-m", "venv", "."), ("bin/pip", "install", *PYTHON_PACKAGES))
    return [f"{place}/bin/python", "-B", "-m", f"interfaces.python.{module}"]


@functools.cache
def python_orlop() -> list[str]:
    return python("on_orlop")


@functools.cache
def python_grpcio() -> list[str]:
    build("protoc", "--proto_path=proto", f"--python_out={OUTPUT}", "rpc.proto", "kv.proto", "auth.proto")
    return python("on_grpcio")


@functools.cache
def go_orlop() -> list[str]:
    """Go's build cache ignores what pkg-config prints. The linker flags keep this build apart from those of the tests."""
    build(os.environ.get("GO", "go"), "build", "-o", f"{OUTPUT}/go_loads", ".", cwd=f"{HERE}/go", CGO_ENABLED="1",
          PKG_CONFIG_PATH=f"{BUILD}/meson-uninstalled", CGO_LDFLAGS=f"-L{BUILD}/client")
    return [f"{OUTPUT}/go_loads"]


@functools.cache
def go_peers() -> list[str]:
    return [go_program("peers")]


@functools.cache
def cpp() -> list[str]:
    build("c++", "-std=c++23", "-O2", "-pthread", "-Iclient", "-Iclient/cpp", "-o", f"{OUTPUT}/cpp_loads", f"{HERE}/loads.cpp",
          f"-L{BUILD}/client", "-lorlop")
    return [f"{OUTPUT}/cpp_loads"]


def rust(name: str) -> list[str]:
    """Checkouts share the target directory, so that redb is compiled once."""
    build("cargo", "install", "--quiet", "--locked", "--no-track", "--force", "--path=.", f"--bin={name}", f"--root={OUTPUT}",
          f"--target-dir={CACHE}/bench-cargo", cwd=f"{HERE}/rust", ORLOP_LIB_DIR=f"{BUILD}/client")
    return [f"{OUTPUT}/bin/{name}"]


@functools.cache
def rust_orlop() -> list[str]:
    return rust("on_orlop")


@functools.cache
def rust_redb() -> list[str]:
    return rust("on_redb")
