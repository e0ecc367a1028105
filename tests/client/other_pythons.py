"""The tests of the Python package on the other Pythons that can install it."""
import os
import shutil

from testlib import Failed, cleanups, expect_equal, installed, run, skip, test
from testlib.runner import TESTS
from user_programs import interpreted_by

MODULES = "interrupts", "mistakes", "python_api", "python_package", "scans"
OTHERS = ("a_logger_gets_messages_and_fields_also_in_a_subinterpreter", "closing_wakes_the_threads_that_wait",
          "python_objects_close_in_any_order", "concurrent_adds_each_get_their_own_sum",
          "python_exits_from_the_failure_callback_beside_a_stuck_logger",
          "python_exits_from_the_failure_callback_beside_idle_and_busy_pools")
DEBIANS = "/usr/bin/python3"
FREE_THREADED = "python-freethreading=3.14.3"  # conda-forge's newest


def run_package_tests(interpreter):
    failures = []
    for name in *(name for name, function in TESTS.items() if function.__module__ in MODULES), *OTHERS:
        try:
            with cleanups(), interpreted_by(interpreter):
                TESTS[name]()
        except Failed as failure:
            failures.append(f"{name}: {failure}")
    if failures:
        raise Failed("; ".join(failures))


@test
def the_package_works_on_debians_python():
    if not os.path.exists(DEBIANS):
        skip(f"there is no {DEBIANS}")
    run_package_tests(DEBIANS)


@test
def the_package_works_without_the_gil():
    if not shutil.which("micromamba"):
        skip("the free-threaded Python comes from conda-forge: install micromamba")
    create = "micromamba", "create", "--yes", "--prefix=./env", "--override-channels", "--channel=conda-forge", FREE_THREADED
    interpreter = installed("conda", (FREE_THREADED,), create) / "env/bin/python3"
    expect_equal(run(interpreter, "-c", "import ctypes, sys; print(sys._is_gil_enabled())"), "False\n", "the GIL")
    run_package_tests(interpreter)
