"""GCC silently ignores counters that it cannot match, so these tests look at what it has made of them."""
import json
import re
import shlex
import shutil
from pathlib import Path

from testlib import BUILD, ROOT, expect, folder, run, skip, test

SOURCE = "storage/wal/raft_log.c"


def compile_command():
    """Without ccache."""
    entries = json.loads(Path(BUILD, "compile_commands.json").read_text())
    words = shlex.split(next(entry["command"] for entry in entries if entry["file"] == f"../{SOURCE}"))
    compiler = next(i for i, word in enumerate(words) if word.endswith("gcc"))
    profile = f"{run('dpkg', '--print-architecture').strip()}-gcc-{run(words[compiler], '-dumpfullversion').strip()}.tar.gz"
    if not Path(ROOT, "deploy/profiles", profile).exists():
        skip(f"there is no profile {profile}")
    return words[compiler:]


def hot_static_functions(file):
    return re.findall(r"^\w+ l +F \.text\.hot\S*\s", run("objdump", "--syms", file), re.M)


@test
def static_functions_find_their_counters():
    """The profile names them by the path of their source, which must not depend on where it is."""
    compile_command()
    rocksdb = re.search(r"/\S+/librocksdb\.a", Path(BUILD, "build.ninja").read_text())[0]
    for archive in rocksdb, f"{BUILD}/storage/libstorage.a":
        expect(len(hot_static_functions(archive)) >= 10, f"{archive} has hardly any static function that is optimised as hot")


@test
def a_stale_or_missing_profile_fails_no_build():
    command, tree = compile_command(), Path(folder())
    output = Path(command[command.index("-o") + 1])
    counters = tree / "build" / output.with_suffix(".gcda")
    for file in counters, tree / SOURCE:
        file.parent.mkdir(parents=True)
    shutil.copy(Path(BUILD, output.with_suffix(".gcda")), counters)
    changed, count = re.subn(r"(?m)^\{$", "{\n    if (getenv(__func__) != NULL)\n        abort();", Path(ROOT, SOURCE).read_text())
    expect(count > 10, "no function was changed")
    (tree / SOURCE).write_text("#include <stdlib.h>\n" + changed)
    command += ["-Werror", f"-I{ROOT}", f"-I{BUILD}", f"-I{BUILD}/proto"]
    run(*command, cwd=tree / "build")
    counters.unlink()
    run(*command, cwd=tree / "build")
