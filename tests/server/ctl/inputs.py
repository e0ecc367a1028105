"""The limits on what the programs read, and input in the wrong format."""
import gzip
import json
import subprocess
from pathlib import Path

from common import has
from testlib import ORLOP, ORLOPCTL, Authority, Member, attempt, expect_equal, folder, free_port, test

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
    for words, source, cause in ((["put", "k"], zeros, "larger than 256 MiB"),
                                 (["txn"], zeros, "longer than 128 MiB"), (["txn"], "(echo; yes put k v)", "more than 200000 lines"),
                                 (["watch", "-i"], zeros, "longer than 32 MiB"), (["get", "k", "--user=me"], zeros, "longer than 1 MiB")):
        done = capped(400, ORLOPCTL, f"--endpoints={member.url}", *words, source=source)
        has(done.stderr, cause)
        expect_equal(done.returncode, 3, f"the exit status of {words}")
    expect_equal(member.contents(), {}, "the keys")


@test
def an_endless_key_or_certificate_is_refused() -> None:
    authority = Authority()
    identity = authority.issue("member", "IP:127.0.0.1")
    files = {"--cert-file": identity.cert, "--key-file": identity.key, "--trusted-ca-file": authority.cert, "--client-crl-file": ""}
    url = f"https://127.0.0.1:{free_port()}"
    for flag in files:
        done = capped(1000, ORLOP, f"--data-dir={folder()}", f"--listen-client-urls={url}", f"--advertise-client-urls={url}",
                      f"--listen-peer-urls=http://127.0.0.1:{free_port()}",
                      *(f"{name}={path}" for name, path in {**files, flag: "/dev/zero"}.items()))
        has(done.stderr, "/dev/zero: the file is larger than 32 MiB")


@test
def a_configuration_that_would_take_long_is_refused() -> None:
    file = Path(folder(), "orlop.yaml")
    for text, cause in (("name: " + "[" * 200_000, "more than 100 deep"), ("name: a\n" * 100_000, "more than 20,000"),
                        ("".join(f"- &a{i} x\n" for i in range(80_000)), "more than 20,000")):
        file.write_text(text)
        has(attempt(ORLOP, f"--config-file={file}").stderr, str(file), cause)
