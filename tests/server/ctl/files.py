"""dump and load, and values in files."""
import itertools
import json
import os
import re
from pathlib import Path

from common import TIMEOUTS, has
from testlib import BUILD, Member, expect, expect_equal, folder, run, test


def keys_of(dump):
    return [json.loads(line)["key"] for line in dump.splitlines()]


@test
def dump_writes_through_links_and_into_pipes():
    member, here = Member().start(), Path(folder())
    member.put("a", "1")
    (here / "link").symlink_to("target")
    for _ in "dangling", "existing":
        member.ctl("dump", "", here / "link")
        expect((here / "link").is_symlink(), "the link was replaced")
        expect_equal(keys_of((here / "target").read_text()), ["a"], "the link's target")
    os.mkfifo(here / "fifo")
    with open(os.open(here / "fifo", os.O_RDONLY | os.O_NONBLOCK)) as reader:
        member.ctl("dump", "", here / "fifo")
        expect_equal(keys_of(reader.read()), ["a"], "what the FIFO carried")
    (here / "stdout").symlink_to("/proc/self/fd/1")
    for name in "-", "stdout":
        expect_equal(keys_of(member.ctl("dump", "", name, cwd=here)), ["a"], f"the output for {name}")
    expect_equal(sorted(os.listdir(here)), ["fifo", "link", "stdout", "target"], "the files")


@test
def an_empty_dump_says_so():
    member = Member().start()
    member.put("a", "1")
    done = member.attempt("dump", "backup.jsonl")
    expect_equal(done.returncode, 128, "the exit status for a file name as the prefix")
    has(done.stderr, "orlopctl dump '' backup.jsonl")
    done = member.attempt("dump", "none/")
    expect_equal((done.returncode, done.stdout), (0, ""), "an empty prefix")
    has(done.stderr, "the dump is empty")


@test
def load_names_an_oversized_line_and_writes_nothing():
    member, file = Member("--max-request-bytes=10000").start(), Path(folder(), "dump")

    def lines(*sizes):
        return "".join(json.dumps({"key": f"k{i}", "value": "x" * size}) + "\n" for i, size in enumerate(sizes))

    for size in 20_000, 3_000_000:  # above the request limit; above the gRPC message limit too
        file.write_text(lines(1, 1, size, 1))
        done = member.attempt("load", file)
        has(done.stderr, "line 3: ", "0 keys were written")
        expect_equal((done.returncode, member.contents()), (1, {}), "the exit status and the keys")
    has(member.attempt("load", stdin=lines(1, 1, 20_000, 1)).stderr, "line 3: ", "2 keys were written")
    file.write_text(lines(9000, 9000, 9000))  # each line fits, all together do not
    has(member.ctl("load", file), "3 keys were written")


@test
def load_refuses_the_base64_of_etcds_json():
    source, target = Member().start(), Member().start()
    source.put("user", "true")  # both are valid base64
    response = source.ctl("get", "user", "-w", "json")
    pair = json.loads(response)["kvs"][0]
    without_value = {name: value for name, value in pair.items() if name != "value"}
    for line in response, json.dumps(pair), json.dumps(pair, sort_keys=True), json.dumps(without_value):
        has(target.attempt("load", stdin=line).stderr, "key_base64: .key", "0 keys were written")
    dumped = json.loads(source.ctl("dump"))
    for line in dumped, dict(sorted(dumped.items())), {"key_base64": pair["key"], "value_base64": pair["value"], "lease": None}:
        has(target.ctl("load", stdin=json.dumps(line)), "1 keys were written")
    expect_equal(target.contents(), {"user": "true"}, "the keys")


@test
def load_takes_the_fields_of_a_dump_in_any_order():
    member, file = Member().start(), Path(folder(), "dump")
    wanted = {"app/mode": "fast", "dXNlcg==": "true", "z": "New Town"}  # only the last is no base64
    fields = [{"key": key, "create_revision": 2, "mod_revision": 2, "version": 1, "value": value} for key, value in wanted.items()]
    for order in itertools.islice(itertools.permutations(fields[0]), 1, None, 17):
        rows = fields if order.index("version") > order.index("value") or order.index("key") > order.index("version") else fields[::2]
        file.write_text("".join(json.dumps({name: row[name] for name in order}) + "\n" for row in rows))
        has(member.ctl("load", file), f"{len(rows)} keys were written")
    expect_equal(member.contents(), wanted, "the keys")
    has(member.ctl("load", stdin=json.dumps(dict(reversed(fields[0].items())))), "1 keys were written")
    file.write_text("".join(json.dumps(row, sort_keys=True) + "\n" for row in fields[:2]))
    has(member.attempt("load", file).stderr, "line 2", "key_base64: .key", "0 keys were written")


@test
def load_takes_a_lease_of_zero_for_none():
    member = Member().start()
    leases = {"a": 0, "b": "0", "c": "0000000000000000", "d": None, "e": 10, "f": "00000000000000a0"}
    member.ctl("load", "--skip-leased", stdin="\n".join(json.dumps({"key": k, "lease": v, "value": ""}) for k, v in leases.items()))
    expect_equal(sorted(member.contents()), ["a", "b", "c", "d"], "the keys")


@test
def an_empty_dump_replaces_no_file():
    member, file = Member().start(), Path(folder(), "dump")
    member.put("a", "1")
    for prefix in "none/", "none/", "a":  # a new file and an empty one may be written
        member.ctl("dump", prefix, file)
    done = member.attempt("dump", "typo/", file)
    has(done.stderr, "was not replaced")
    expect_equal((done.returncode, keys_of(file.read_text())), (1, ["a"]), "the exit status and the file")


@test
def the_advice_for_a_binary_value_keeps_its_bytes():
    member, here, key, value = Member().start(), folder(), "-it's $a key", "a\0b\n"
    member.put(key, value)
    save, write_back = re.findall("`(.*?)`", member.attempt("edit", "--", key).stderr)
    env = {**TIMEOUTS, "ORLOPCTL_ENDPOINTS": member.url, "PATH": f"{BUILD}:{os.environ['PATH']}"}
    run("sh", "-c", save, env=env, cwd=here)
    expect_equal(Path(here, "FILE").read_text(), value, "the file")
    member.put(key, "other")
    run("sh", "-c", write_back, env=env, cwd=here)
    expect_equal(member.contents(), {key: value}, "the keys")
