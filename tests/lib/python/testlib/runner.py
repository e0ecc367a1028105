"""Collects and runs the tests of one part, and prints what ./dev expects of a part."""
import atexit
import contextlib
import functools
import importlib
import itertools
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, NoReturn, TypeVar

from .crashes import WatchedPopen, note_crashes, take_crashes
from .logs import Logs, keep
from .slots import allowed_tests

LONG = "--long" in sys.argv
FULL = "--full" in sys.argv  # from the column `flags` of tests/parts
TESTS: dict[str, Callable[[], None]] = {}
_SKIPPED_STATUS = 77

T = TypeVar("T")

_scopes = [contextlib.ExitStack()]  # the cleanups of the process, then those of the running test
_logs: dict[bool, Logs] = {}  # of the fixtures (True), and of the running test
_io_threads: Iterator[int] = itertools.repeat(0)


@atexit.register
def _clean_up() -> None:
    _scopes[0].close()
    for logs in _logs.values():
        logs.remove()


class Failed(Exception):
    """A test's expectation does not hold."""


class Skipped(Exception):
    """A test cannot run on this machine."""


def skip(reason: str) -> NoReturn:
    """Ends the test, which then counts as neither passed nor failed."""
    raise Skipped(reason)


def expect(condition: object, message: object) -> None:
    if not condition:
        raise Failed(message)


def expect_equal(got: object, wanted: object, what: str) -> None:
    expect(got == wanted, f"{what}: expected {wanted!r:.600}, got {got!r:.600}")


def add_test(name: str, function: Callable[[], None]) -> None:
    """For tests that are generated from a table."""
    if name in TESTS:
        raise ValueError(f"two tests are named {name}")
    TESTS[name] = function


def test(function: Callable[[], None]) -> Callable[[], None]:
    """Registers a test under the function's name."""
    add_test(function.__name__, function)
    return function


def at_end(function: Callable[..., object], *arguments: object) -> None:
    """Calls the function when the current test ends. The last one registered is called first."""
    _scopes[-1].callback(function, *arguments)


@contextlib.contextmanager
def _scope(stack: contextlib.ExitStack) -> Iterator[None]:
    _scopes.append(stack)
    try:
        yield
    finally:
        _scopes.pop()


@contextlib.contextmanager
def cleanups() -> Iterator[None]:
    """Removes the processes and directories that were created inside the block when it ends."""
    stack = contextlib.ExitStack()
    with _scope(stack), stack:
        yield


def fixture(function: Callable[[], T]) -> Callable[[], T]:
    """For something that several tests share: it is made on first use, and cleaned up when the part ends."""
    @functools.cache
    def once() -> T:
        with _scope(_scopes[0]):
            return function()
    return once


def folder() -> str:
    """A new directory that is removed when the current test ends. With KEEP=1 in the environment it stays."""
    path = tempfile.mkdtemp(prefix="orlop-test-")
    if not os.environ.get("KEEP"):
        at_end(shutil.rmtree, path, True)
    return path


def next_io_threads() -> int:
    """For a new member. The default depends on the cores, so the members of a test take turns between three threads and one.

    The test's name decides which comes first. Outside a test, as in a benchmark, it is 0, which selects the default."""
    return next(_io_threads)


def log_file(name: str) -> Path:
    """A new, empty file. A crash that is reported in it fails the test, and a failed test keeps it."""
    is_shared = _scopes[-1] is _scopes[0]
    if is_shared not in _logs:
        _logs[is_shared] = Logs()
    return _logs[is_shared].new(name)


def _judge_logs(name: str, part: Path, failure: str | None) -> str | None:
    """Adds the crashes to the test's own failure. The logs that report one are shown last."""
    logs = [log for is_shared in (False, True) if is_shared in _logs for log in _logs[is_shared].written()]
    logs.sort(key=lambda log: note_crashes(log.read_text(errors="replace"), log.name))
    failure = "; ".join(filter(None, (take_crashes(), failure))) or None
    keep(logs if failure else [], part.name, name)
    if False in _logs:
        _logs.pop(False).remove()
    return failure


def _failure_of(name: str, part: Path) -> str | None:
    global _io_threads
    if name not in TESTS:
        return "there is no such test"
    random.seed(None if LONG else name + os.environ.get("SEED", ""))
    _io_threads = itertools.cycle((3, 1) if zlib.crc32(name.encode()) % 2 else (1, 3))
    try:
        with cleanups():
            (notes := log_file("crashes")).chmod(0o666)
            os.environ["CRASH_NOTES"] = str(notes)  # for tests/lib/c/crash_note.c
            TESTS[name]()
    except Skipped:
        raise
    except Exception as error:
        frames = [f for f in traceback.extract_tb(error.__traceback__) if Path(f.filename).resolve().parent == part]
        place = f"{Path(frames[-1].filename).name}:{frames[-1].lineno}: " if frames else ""
        return place + " ".join((str(error) if isinstance(error, Failed) else f"{type(error).__name__}: {error}").split())
    return None


def _cpu_seconds() -> float:
    """Of this process and of the children that have ended."""
    return sum(os.times()[:4])


def _run_here(name: str, part: Path) -> bool | None:
    """None: it was skipped."""
    began, cpu_before = time.monotonic(), _cpu_seconds()
    failure, why_skipped = None, None
    try:
        failure = _failure_of(name, part)
    except Skipped as reason:
        why_skipped = reason
    failure = _judge_logs(name, part, failure)
    if failure is None and why_skipped:
        print(f"skip {name}: {why_skipped}", flush=True)
        return None
    if failure is None:
        print(f"ok {name} ({time.monotonic() - began:.1f}s, CPU {_cpu_seconds() - cpu_before:.1f}s)", flush=True)
    else:
        print(f"FAIL {name}: {failure} -- run alone: ./dev test {part.name} {name}", flush=True)
    return failure is None


def _fork(name: str, part: Path, output: IO[str]) -> int:
    """A new interpreter would import the whole part again, which takes longer than many a test."""
    pid = os.fork()
    if pid == 0:
        _scopes[0].pop_all()  # they are the parent's
        _logs.clear()
        os.dup2(output.fileno(), sys.stdout.fileno())
        sys.exit({True: 0, False: 1, None: _SKIPPED_STATUS}[_run_here(name, part)])
    return pid


def _run_in_children(names: list[str], part: Path, parallel: int) -> list[bool | None]:
    """The output of each test is printed in one piece."""
    waiting = names[::-1]
    outputs: dict[int, IO[str]] = {}
    results: list[bool | None] = []
    while waiting or outputs:
        allowed = allowed_tests(min(parallel, len(waiting) + len(outputs)))
        while waiting and len(outputs) < allowed:
            output = tempfile.TemporaryFile("w+", errors="replace")
            outputs[_fork(waiting.pop(), part, output)] = output
        pid, status = os.waitpid(-1, os.WNOHANG if waiting and allowed < parallel else 0)
        if pid == 0:
            time.sleep(0.1)  # another part may return a slot
            continue
        with outputs.pop(pid) as ended:
            ended.seek(0)
            print(ended.read(), end="", flush=True)
        results.append(None if os.waitstatus_to_exitcode(status) == _SKIPPED_STATUS else status == 0)
    return results


def _named_by(word: str) -> list[str]:
    """A test's name, or FILE.py for all tests of that file. A word that names nothing becomes a test that fails."""
    of_file = [name for name, function in TESTS.items() if f"{getattr(function, 'func', function).__module__}.py" == word]
    return of_file or [word]


def main(run_script: str, parallel: int = 1) -> NoReturn:
    """Imports every module beside `run_script`, then runs the tests named on the command line, or all of them.

    With `parallel`, up to that many tests run at a time, each in its own process: for parts that mostly wait for timers.
    """
    part = Path(run_script).resolve().parent
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the cleanups run
    subprocess.Popen = WatchedPopen  # type: ignore[misc]
    for module in sorted(part.glob("*.py")):
        if not os.access(module, os.X_OK):  # an executable one is a program that a test runs
            importlib.import_module(module.stem)
    names = [name for word in sys.argv[1:] if not word.startswith("--") for name in _named_by(word)] or list(TESTS)
    if parallel > 1 and len(names) > 1:
        results = _run_in_children(names, part, parallel)
    else:
        results = [_run_here(name, part) for name in names]
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    sys.exit(0 if results and False not in results else 1)
