"""Collects and runs the tests of one part, and prints what ./dev expects of a part."""
import atexit
import contextlib
import importlib
import os
import shutil
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import NoReturn

LONG = "--long" in sys.argv
TESTS: dict[str, Callable[[], None]] = {}

_cleanups = contextlib.ExitStack()
atexit.register(_cleanups.close)


class Failed(Exception):
    """A test's expectation does not hold."""


def expect(condition: object, message: str) -> None:
    if not condition:
        raise Failed(message)


def expect_equal(got: object, wanted: object, what: str) -> None:
    expect(got == wanted, f"{what}: expected {wanted!r:.600}, got {got!r:.600}")


def test(function: Callable[[], None]) -> Callable[[], None]:
    """Registers a test under the function's name."""
    if function.__name__ in TESTS:
        raise ValueError(f"two tests are named {function.__name__}")
    TESTS[function.__name__] = function
    return function


def at_end(function: Callable[..., object], *arguments: object) -> None:
    """Calls the function when the current test ends. The last one registered is called first."""
    _cleanups.callback(function, *arguments)


def folder() -> str:
    """A new directory that is removed when the current test ends. With KEEP=1 in the environment it stays."""
    path = tempfile.mkdtemp(prefix="orlop-test-")
    if not os.environ.get("KEEP"):
        at_end(shutil.rmtree, path, True)
    return path


def _failure_of(name: str, part: Path) -> str | None:
    if name not in TESTS:
        return "there is no such test"
    try:
        with _cleanups:
            TESTS[name]()
    except Exception as error:
        frames = [f for f in traceback.extract_tb(error.__traceback__) if Path(f.filename).resolve().parent == part]
        place = f"{Path(frames[-1].filename).name}:{frames[-1].lineno}: " if frames else ""
        return place + " ".join((str(error) if isinstance(error, Failed) else f"{type(error).__name__}: {error}").split())
    return None


def main(run_script: str) -> NoReturn:
    """Imports every module beside `run_script`, then runs the tests named on the command line, or all of them."""
    part = Path(run_script).resolve().parent
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the cleanups run
    for module in sorted(part.glob("*.py")):
        importlib.import_module(module.stem)
    passed = failed = 0
    for name in [a for a in sys.argv[1:] if not a.startswith("--")] or list(TESTS):
        began = time.monotonic()
        failure = _failure_of(name, part)
        if failure is None:
            passed += 1
            print(f"ok {name} ({time.monotonic() - began:.1f}s)", flush=True)
        else:
            failed += 1
            print(f"FAIL {name}: {failure} -- run alone: ./dev test {part.name} {name}", flush=True)
    print(f"{passed} passed, {failed} failed")
    sys.exit(0 if passed and not failed else 1)
