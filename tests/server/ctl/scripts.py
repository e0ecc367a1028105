"""The scripts that `txn` and `watch -i` read, compared with etcdctl."""
import json
import os
import random
import re
from pathlib import Path

from common import has
from testlib import ETCDCTL, ORLOPCTL, Member, expect, expect_equal, folder, spawn, test, until

PLAIN = ["a", "7", "é", "{", ":", "(", ")", "#", "$", "`", "\u00a0", "\v"]
ESCAPES = [r"\"", r"\\", r"\n", r"\t", r"\a", r"\x00", r"\xff", r"\101", r"\u00e9", r"\U0001f642"]
WRONG_ESCAPES = [r"\d", r"\'", r"\x4g", r"\400", r"\ud800"]


def pieces(rng: random.Random, choices: list[str]) -> str:
    return "".join(rng.choices(choices, k=rng.randrange(5)))


def in_double_quotes(rng: random.Random) -> str:
    wrong = rng.choice(WRONG_ESCAPES) if rng.randrange(60) == 0 else ""
    return '"' + pieces(rng, [*PLAIN, *ESCAPES, " ", "'"]) + wrong + '"'


def word(rng: random.Random) -> str:
    return rng.choice([in_double_quotes(rng), "'" + pieces(rng, [*PLAIN, *ESCAPES, " ", '"']) + "'",
                       rng.choice("a{\\") + pieces(rng, [*PLAIN, *ESCAPES, '"', "'"])])


def script(rng: random.Random) -> str:
    """Compares a key with a value, and writes some keys in either case."""
    def puts() -> list[str]:
        return [rng.choice([" ", "\t", "  "]).join(["put", key, word(rng)]) + rng.choice(["", " ", "\u00a0", " # note"])
                for key in ("k", '"k 2"', "'k 3'", 'k"4"')]

    value = in_double_quotes(rng)
    lines = [f'value("k") {rng.choice(["=", "!=", "<", ">"])} {value}', "", *puts(), f'put "q{value[1:]} v', "", *puts(), ""]
    return "".join(line + rng.choice(["\n", "\r\n"]) for line in lines)


@test
def txn_reads_generated_scripts_as_etcdctl_does() -> None:
    rng = random.Random(int(os.environ.get("SEED", "1")))
    ours, theirs = (Member("--unsafe-no-fsync").start() for _ in range(2))
    statuses = set()
    for _ in range(60):
        text = script(rng)
        got, wanted = ours.attempt("txn", stdin=text), theirs.attempt("txn", stdin=text, program=ETCDCTL)
        expect_equal((got.returncode, got.stdout, ours.contents()), (wanted.returncode, wanted.stdout, theirs.contents()),
                     f"the status, the output and the keys after {text!r}")
        statuses.add(got.returncode)
    expect_equal(statuses, {0, 3}, "the exit statuses")


@test
def txn_refuses_what_etcdctl_would_misread() -> None:
    member = Member().start()
    for text, cause in (('\nput k "two words\n\n\n', "a quote has no end"), ("\nput k a\0b\n\n\n", "zero byte"),
                        ('mod("a") = "0" && mod("b") = "1"\n\nput k v\n\n\n', "malformed comparison")):
        has(member.attempt("txn", stdin=text).stderr, cause)
    expect_equal(member.contents(), {}, "the keys")


@test
def an_interactive_watch_reads_its_key_as_etcdctl_does() -> None:
    member = Member().start()
    member.ctl("txn", stdin='\nput {"a":1} first\nput "b\\x00" second\n\n\n')
    watch = spawn(ORLOPCTL, f"--endpoints={member.url}", "watch", "-i")
    assert watch.stdin is not None and watch.stdout is not None
    for key, value in ('{"a":1}', "first"), (r'"b\x00"', "second"):
        watch.stdin.write(f"watch {key} --rev=1\n")
        watch.stdin.flush()
        expect_equal([watch.stdout.readline() for _ in range(3)][2], value + "\n", f"the value of {key}")


@test
def a_watch_with_a_program_keeps_its_memory() -> None:
    member, seen = Member("--unsafe-no-fsync").start(), Path(folder(), "seen")
    seen.touch()
    watch = spawn("sh", "-c", 'exec "$@" >/dev/null', "sh", ORLOPCTL, f"--endpoints={member.url}", "watch", "k", "--rev=1", "--",
                  "sh", "-c", f"echo >>{seen}")

    def await_runs(count: int) -> None:
        until(lambda: seen.stat().st_size == count, "the program to run")

    def kib_after(changes: int) -> int:
        for _ in range(changes // 5):
            count = seen.stat().st_size + 5
            for _ in range(5):
                member.put("k", "v" * 100_000)
            await_runs(count)
        return int(re.findall(r"RssAnon:\s*(\d+)", Path(f"/proc/{watch.pid}/status").read_text())[0])

    before, after = kib_after(20), kib_after(100)
    expect(after - before < 5000, f"the watch has grown from {before} to {after} KiB")


@test
def every_part_of_a_streamed_get_has_the_whole_count() -> None:
    member = Member().start()
    for number in range(25):
        member.put(f"jobs/{number:02}", "v")
    for limit in 0, 12:
        parts = member.ctl("get", "jobs/", "--prefix", "--stream", f"--limit={limit}", "--write-out=json").splitlines()
        expect_equal({json.loads(part)["count"] for part in parts}, {25}, f"the counts with the limit {limit}")
