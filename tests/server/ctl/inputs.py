"""The limits on what the programs read, and input in the wrong format."""
import gzip
import json
import subprocess
from pathlib import Path

from common import has
from testlib import ORLOPCTL, Member, attempt, expect_equal, folder, test

MIB = 1 << 20


def capped(mib: int, *command: object, source: str = "true") -> subprocess.CompletedProcess[str]:
    """Runs the command under a cap on memory, with the output of the shell command `source` as its input."""
    return attempt("sh", "-c", f'{source} | prlimit --data={mib * MIB} "$@"', "sh", *command)


@test
def load_takes_no_long_line_for_the_end() -> None:
    member, file = Member().start(), Path(folder(), "dump")
    with open(file, "wb") as out:
        out.write(b'{"key":"a","value":"1"}\n')
        out.truncate(2048 * MIB)
    for mib, status, cause in (400, 3, "longer than 256 MiB"), (100, 6, "Cannot allocate memory"):
        done = capped(mib, ORLOPCTL, f"--endpoints={member.url}", "load", file)
        has(done.stderr, "line 2: ", cause, "0 keys were written")
        expect_equal((done.returncode, member.contents()), (status, {}), "the exit status and the keys")


@test
def load_names_another_format() -> None:
    member, file = Member().start(), Path(folder(), "dump")
    pair = {"key": "a", "value": "1"}
    member.ctl("snapshot", "save", file)
    for content, cause in ((file.read_bytes(), "a snapshot"), (json.dumps(pair, indent=2).encode(), "indented JSON"),
                           (json.dumps([pair]).encode(), "a JSON array"), (gzip.compress(json.dumps(pair).encode(), mtime=0), "gzip"),
                           (json.dumps(pair).encode("utf-16"), "UTF-16"), (b"key,value\n", "invalid JSON")):
        file.write_bytes(content)
        has(member.attempt("load", file).stderr, cause, "one JSON object on each line")
    expect_equal(member.contents(), {}, "the keys")


@test
def endless_input_is_refused_under_a_cap_on_memory() -> None:
    member, zeros = Member().start(), "cat /dev/zero"
    for words, source, cause in ((["put", "k"], zeros, "larger than 256 MiB"), (["load"], zeros, "longer than 256 MiB"),
                                 (["txn"], zeros, "longer than 128 MiB"), (["txn"], "(echo; yes put k v)", "more than 200000 lines"),
                                 (["watch", "-i"], zeros, "longer than 32 MiB"), (["get", "k", "--user=me"], zeros, "longer than 1 MiB")):
        done = capped(400, ORLOPCTL, f"--endpoints={member.url}", *words, source=source)
        has(done.stderr, cause)
        expect_equal(done.returncode, 3, f"the exit status of {words}")
    expect_equal(member.contents(), {}, "the keys")
