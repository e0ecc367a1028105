"""Runs programs on the library that was built, as if it were installed."""
import contextlib
import shutil
import sys
import textwrap
from pathlib import Path

from testlib import BUILD, ROOT, attempt, expect, folder, python_tool, run, spawn

HERE = Path(__file__).resolve().parent

# MALLOC_PERTURB_ overwrites freed memory, so that a use of it crashes.
# gcc 12's LeakSanitizer guesses the bounds of a loaded library's thread-local block, and crashes if it starts 16 bytes into a page.
# Python warns when a process with threads forks, which these tests do on purpose.
INSTALLED = {"LD_LIBRARY_PATH": f"{BUILD}/client", "PYTHONPATH": f"{ROOT}/client/python", "PYTHONDONTWRITEBYTECODE": "1",
             "PYTHONWARNINGS": "ignore:This process:DeprecationWarning",
             "MALLOC_PERTURB_": "165", "GLIBC_TUNABLES": "glibc.malloc.tcache_count=0", "ASAN_OPTIONS": "intercept_tls_get_addr=0"}

PRELUDE = f'''
import asyncio, gc, itertools, os, signal, sys, threading, time
sys.path.insert(0, {ROOT + "/tests/lib/python"!r})
import orlop
from testlib import until

def fails(code, function, *arguments, **options):
    try:
        result = function(*arguments, **options)
    except orlop.Error as error:
        assert error.code.name == code, (error.code, error)
        return str(error)
    raise AssertionError(f"expected {{code}}, got {{result!r}}")
'''


def complaints(output):
    """A store's problems do not count, because a busy machine causes some, such as a slow disk."""
    return [line for line in output.splitlines() if '"msg":"the store has a problem"' not in line]


_interpreters = [sys.executable]


@contextlib.contextmanager
def interpreted_by(interpreter):
    """For the programs that python() and spawn_python() start inside the block."""
    _interpreters.append(interpreter)
    try:
        yield
    finally:
        _interpreters.pop()


def python(source, *arguments, interpreter=None, env=None):
    """Runs a program that must succeed without a word on standard error, where finalizers and threads report."""
    command = [interpreter or _interpreters[-1], "-c", PRELUDE + textwrap.dedent(source), *map(str, arguments)]
    directory = folder()
    done = attempt(*command, env={**INSTALLED, "TMPDIR": directory, **(env or {})}, cwd=directory)
    expect(done.returncode == 0 and not complaints(done.stderr), f"exit status {done.returncode}: {done.stderr[-1000:]}")


def spawn_python(source, *arguments, env=None):
    directory = folder()
    return spawn(_interpreters[-1], "-c", PRELUDE + textwrap.dedent(source), *arguments,
                 env={**INSTALLED, "TMPDIR": directory, **(env or {})}, cwd=directory)


def install_wheel():
    """Builds a wheel from the libraries of this build, and returns the directory in which pip has installed it."""
    directory = Path(folder())
    for source in "client/liborlop.so.0", "client/liborlop-server.so.0", "orlopctl-standalone", "orloputl":
        shutil.copy(f"{BUILD}/{source}", directory / Path(source).name.removesuffix("-standalone"))
    pip = python_tool("setuptools").with_name("pip")
    run(pip, "install", "--no-build-isolation", "--no-index", "--no-compile", "--target=site", f"{ROOT}/client/python", cwd=directory,
        env={"ORLOP_LIBRARY": str(directory / "liborlop.so.0"), "PYTHONDONTWRITEBYTECODE": "1"})
    return directory / "site"


def compiled(name):
    """A C or C++ program of this directory."""
    program = f"{folder()}/program"
    compiler = [*(["c++", "-std=c++23"] if name.endswith(".cpp") else ["cc", "-D_GNU_SOURCE"]), "-g", "-pthread", "-fsanitize=address"]
    run("ccache", *compiler, "-Wall", "-Wextra", "-Werror", "-Iclient", "-Iclient/cpp", "-c", "-o", f"{program}.o", HERE / name, cwd=ROOT)
    run(*compiler, "-o", program, f"{program}.o", f"-L{BUILD}/client", "-lorlop")
    return program
