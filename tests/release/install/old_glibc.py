"""Each wheel installs and runs on its oldest glibc: conda-forge's Python, started by the loader of the compiler's sysroot."""
import platform
from pathlib import Path

from debian import SECONDS
from testlib import BUILD, ROOT, Authority, add_test, expect_equal, folder, installed, run

GLIBC = "2.28"
TARGETS = {"amd64": ("x86_64", "linux-64", "ld-linux-x86-64.so.2"), "arm64": ("aarch64", "linux-aarch64", "ld-linux-aarch64.so.1")}

# Python's own OpenSSL is loaded too, beside the wheel's.
PROGRAM = """
import asyncio, os, ssl, sys
sys.path.insert(0, "site")
import orlop

ca, cert, key = sys.argv[1:]
url = "unixs://localhost:1"
flags = [f"--listen-client-urls={url}", f"--advertise-client-urls={url}"]
os.makedirs("backup", exist_ok=True)
for turn in 1, 2:
    with orlop.Server("data", flags, ca_file=ca, cert_file=cert, key_file=key, backup_target=f"file://{os.getcwd()}/backup") as server:
        with orlop.Client(url, ca_file=ca, cert_file=cert, key_file=key, timeout=120) as etcd:
            etcd.put("k", "v" * 100000)
            assert etcd.pair("k").version == turn and etcd.snapshot("saved.db") > 0
        assert asyncio.run(server.async_client().count("")) == 1
print(os.confstr("CS_GNU_LIBC_VERSION"))
"""


def old_python(arch):
    cpu, subdir, loader = TARGETS[arch]
    libraries = Path(run(run(f"{ROOT}/deploy/package/lib/wheel-compiler", arch).strip() + "-gcc", "-print-sysroot").strip(), "lib64")
    create = ("env", f"CONDA_OVERRIDE_GLIBC={GLIBC}", "micromamba", "create", "--yes", "--no-pyc", "--prefix=./env", f"--platform={subdir}",
              "--override-channels", "--channel=conda-forge", "python=3.15", "pip")
    python = installed(f"conda-{subdir}", ("python=3.15",), create) / "env/bin/python"
    return [*([] if cpu == platform.machine() else [f"qemu-{cpu}"]), libraries / loader, "--library-path", libraries, python]


def the_wheel_runs(arch):
    run(f"{ROOT}/dev", "package", "wheel", arch, seconds=SECONDS)
    (wheel,) = Path(BUILD, "packages").glob(f"orlop-*_{TARGETS[arch][0]}.whl")
    python, directory, identity = old_python(arch), folder(), Authority().issue()
    Path(directory, "backup").mkdir()
    run(*python, "-m", "pip", "install", "--no-index", "--no-compile", "--target=site", wheel, cwd=directory, seconds=SECONDS)
    said = run(*python, "-c", PROGRAM, identity.ca, identity.cert, identity.key, cwd=directory, seconds=SECONDS)
    expect_equal(said.strip(), f"glibc {GLIBC}", "the C library")


for name in TARGETS:
    add_test(f"the_{name}_wheel_runs_on_the_oldest_glibc", lambda name=name: the_wheel_runs(name))
