"""`get`, `ls`, `dump` and `du` with --snapshot print what the server printed. tests/server/recovery/at_rest.py has the other sources."""
import os
import re
from pathlib import Path

from common import has
from testlib import ORLOPCTL, Member, Terminal, attempt, expect_equal, folder, run, test

RANGES = [["a/1"], ["a/empty"], ["a/gone"], ["a/", "--prefix"], ["a/1", "a/3"], ["a/2", "b"], ["b", "a"], ["a/2", "--from-key"],
          [os.fsdecode(b"\xff"), "--prefix"], ["", "--from-key", "--limit=2"], ["", "--prefix", "--keys-only", "--hex"]]
GETS = [["get", *words] for words in RANGES] + [
    ["get", "a/", "--prefix", f"--write-out={form}", *more] for form in ("json", "jsonl", "fields") for more in ([], ["--limit=1"])] + [
    ["get", "none", "-w=json"], ["get", "a/", "--prefix", "--keys-only", "-w=jsonl"], ["get", "a/", "--prefix", "--print-value-only"],
    ["get", "a/", "--prefix", "--count-only", "-w=fields"], ["get", "a/", "--prefix", "--limit=2", "-w=protobuf"]]
OTHERS = [["ls"], ["ls", "a", "-w=json"], ["dump"], ["dump", "a/"], ["du"], ["du", "a/", "--depth=2", "-w=json"]]


def without_ids(words: list[str], output: str) -> str:
    """The header of a source has only the revision, and a server rounds the end of a lease differently."""
    if "-w=protobuf" in words:
        return output[output.index("a/1"):]
    return re.sub(r'"(cluster_id|member_id)":\d+,|,"raft_term":\d+|,"lease_expires":\w+|"(ClusterID|MemberID|RaftTerm)" : \d+', "", output)


def saved(member: Member) -> Path:
    member.ctl("snapshot", "save", file := Path(folder(), "saved.db"))
    return file


@test
def a_snapshot_and_a_stopped_directory_give_the_output_of_the_server() -> None:
    member = Member("--unsafe-no-fsync", "--usage-prefix-depth=0").start()
    for key in "a", "a/1", "a/1/x", "a/2", "a/3", "a/gone", "a0", b"\xff\xff", b"\xff\0":
        member.put(key, os.urandom(20))
    member.put("a/empty", "")
    member.ctl("put", "a/2", "leased", f"--lease={member.ctl('lease', 'grant', 1000).split()[1]}")
    member.ctl("del", "a/gone")
    wanted, file = [without_ids(words, member.ctl(*words)) for words in GETS + OTHERS], saved(member)
    member.stop()
    for source in file, member.data_dir:
        for words, output in zip(GETS + OTHERS, wanted, strict=True):
            expect_equal(without_ids(words, run(ORLOPCTL, *words, f"--snapshot={source}")), output, f"{words} of {source}")
    expect_equal(run(ORLOPCTL, "get", "a/", "--prefix", "--count-only", f"--snapshot={file}"), "5\n", "the count")
    Terminal(ORLOPCTL, "get", "a/", "--prefix", f"--snapshot={file}").wait_for("leased")


@test
def what_a_snapshot_cannot_answer_is_refused() -> None:
    member = Member().start()
    member.put("k", "v")
    file = saved(member)
    data = file.read_bytes()
    for words in (*(["get", "k", flag] for flag in ("--rev=2", "--history", "--order=DESCEND", "--sort-by=VALUE", "--min-mod-rev=2",
                                                    "--max-create-rev=2")), ["dump", "--rev=2"], ["du", "--rev=2"], ["du", "--history"]):
        done = member.attempt(*words, f"--snapshot={file}")
        expect_equal((done.returncode, done.stdout), (128, ""), f"the outcome of {words}")
        has(done.stderr, f"takes no {words[-1].split('=')[0]}")
    has(member.attempt("get", "k", "--snapshot=").stderr, "--snapshot is empty")
    has(member.attempt("txn", stdin=f"\nget k --snapshot={file}\n\n\n").stderr, "cannot be used in a transaction")
    has(attempt(ORLOPCTL, "dump", "", file, f"--snapshot={file}").stderr, "choose another FILE")
    expect_equal(file.read_bytes(), data, "the snapshot")
