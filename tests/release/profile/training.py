"""`./dev profile` and the static build, on a copy of the tree whose only program is small. RocksDB and the loads are stand-ins."""
import re
import shutil
import tarfile
from pathlib import Path

from testlib import BUILD, ROOT, expect, expect_equal, folder, run, test

# It ends as the server does: by the signal that stops it.
PROGRAM = """
#include <signal.h>
#include "cmd/orlop/signals.h"
static volatile unsigned sum;
__attribute__((noinline)) static void often(unsigned i) { sum += i; }
int main(void)
{
    for (unsigned i = 0; i < 1000000; i++)
        often(i);
    signals_exit_by(SIGTERM);
}
"""
PROJECT = """
project('orlop', 'c',
    version: '1',
    default_options: ['c_std=gnu2x'])
add_project_arguments('-D_GNU_SOURCE', '-w', language: 'c')
executable('orlop', 'main.c', 'cmd/orlop/signals.c', link_args: '%s/base/libbase.a', install: true)
executable('rocksdb', 'load.c', install: true)
subdir('bench')
"""
# CMake puts RocksDB's objects below a directory of this name.
LOADS = """#!/bin/sh -e
"$ORLOP" || [ $? = 143 ]
"$BUILD/bench/loadgen"
GCOV_PREFIX=$GCOV_PREFIX/rocksdb/CMakeFiles "$BUILD/rocksdb"
"""


def small_tree():
    tree = Path(folder()).resolve()
    for name in "base", "cmd", "tests", "meson_options.txt":
        (tree / name).symlink_to(Path(ROOT, name))
    shutil.copy(f"{ROOT}/dev", tree)
    shutil.copytree(f"{ROOT}/deploy", tree / "deploy", ignore=shutil.ignore_patterns("*.tar.gz"))
    benchmarks = re.findall(r"'([a-z_]+)'", Path(ROOT, "bench/meson.build").read_text())
    (tree / "bench").mkdir()
    files = {"main.c": PROGRAM, "load.c": "int main(void) { return 0; }\n", "meson.build": PROJECT % BUILD, "bench/run": LOADS,
             "bench/meson.build": "".join(f"executable('{name}', '../load.c')\n" for name in set(benchmarks) if "load" in name),
             **{f"deploy/package/lib/{name}": f"#!/bin/sh\necho {tree}\n" for name in ("rocksdb", "static-libs", "sysroot")}}
    for name, text in files.items():
        (tree / name).write_text(text)
        (tree / name).chmod(0o755)
    return tree


@test
def a_new_profile_has_the_counters_of_a_stopped_server_and_guides_the_static_build():
    tree = small_tree()
    run(tree / "dev", "profile", seconds=600)
    (profile,) = (tree / "deploy/profiles").glob("*.tar.gz")
    with tarfile.open(profile) as archive:
        counters = {name for name in archive.getnames() if name.endswith(".gcda")}
    expect_equal({name for name in counters if not name.startswith("rocksdb/CMakeFiles/")},
                 {"orlop/orlop.p/main.c.gcda", "orlop/orlop.p/cmd_orlop_signals.c.gcda"}, "the counters of our own code")
    expect(len(counters) == 3, f"RocksDB has no counters: {counters}")

    program = "orlop.p/main.c.o"
    run(tree / "deploy/package/lib/build", "static", run("dpkg", "--print-architecture").strip(), program, seconds=600)
    symbols = run("objdump", "--syms", tree / "build-static" / f"{program}.debug")
    expect(re.search(r"\.text\.hot\S*\s.* often", symbols), f"the busy function is not optimised as hot: {symbols}")
