"""The first start of an embedded store on a full disk."""
import errno
import sys

from faults import CREATE, EMBEDDING, WRITE, failing_calls
from testlib import folder, run, test

PROGRAM = """
import shutil, sys, orlop
from faults import Switch
data_dir, switch, calls, error = sys.argv[1], Switch(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4])
for shared in False, True:
    for spared in range(0, 24, 3):  # once it has its WAL, a start waits for space instead
        shutil.rmtree(data_dir, ignore_errors=True)
        switch.begin(calls, error, spared)
        try:
            orlop.Server(data_dir, ["--log-level=fatal"], shared=shared)
            sys.exit(f"it started after {spared} calls")
        except orlop.DiskFull:
            switch.end()
"""


@test
def a_start_without_space_has_that_reason_whichever_call_fails() -> None:
    data_dir = f"{folder()}/data"
    switch, env = failing_calls(data_dir)
    run(sys.executable, "-c", PROGRAM, data_dir, switch.path, str(CREATE | WRITE), str(errno.ENOSPC), env={**EMBEDDING, **env})
