"""Programs with the static liborlop, in a root directory that holds nothing else."""
import os
from pathlib import Path

from testlib import ROOT, expect, expect_equal, folder, free_port, run, test

LIBRARY = {"PKG_CONFIG_PATH": f"{ROOT}/build-static/liborlop"}


def serves_alone(root):
    """See tests/client/service_life.py for the program's commands."""
    output = run("chroot", root, "/service", "a", "/data", f"a=http://127.0.0.1:{free_port()}", "--backup-target=file:///backup",
                 stdin="put\n")
    expect_equal(output.splitlines()[-1], "ok", "the answer to a put")
    expect(any(Path(root, "backup").iterdir()), "the backup is empty")


def empty_root():
    root = folder()
    os.mkdir(f"{root}/backup")
    return root


@test
def a_go_service_runs_on_a_bare_host():
    """Go's build cache ignores pkg-config, so these linker flags differ from those of the other tests."""
    root = empty_root()
    run(os.environ.get("GO", "go"), "build", "-o", f"{root}/service", "./examples/service", cwd=f"{ROOT}/client/go",
        env=LIBRARY | {"CGO_ENABLED": "1", "CGO_LDFLAGS": f"-L{LIBRARY['PKG_CONFIG_PATH']}"}, seconds=1200)
    serves_alone(root)


@test
def a_cpp_service_runs_on_a_bare_host():
    root, flags = empty_root(), run("pkg-config", "--cflags", "--libs", "orlop", env=LIBRARY).split()
    run("c++", "-std=c++23", "-o", f"{root}/service", f"{ROOT}/tests/client/service/service.cpp", *flags)
    serves_alone(root)
