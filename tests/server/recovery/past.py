"""`get`, `ls`, `du`, `dump` and `diff` read an earlier state from a backup. tests/hosts/managed/past.py finds it without flags."""
import fcntl
import json
import os
import re
import select
import shutil
import time
from pathlib import Path

from testlib import ORLOPCTL, ORLOPUTL, Member, Terminal, attempt, backup_ranges, expect, expect_equal, folder, skip, spawn, test, until
from testlib.loop_host import tmpfs
from undo import Site, compressed, has

READS = [["get", "a/1"], ["get", "a/", "--prefix", "-w=jsonl"], ["get", "a/1", "a/3", "--keys-only"],
         ["get", "", "--from-key", "--limit=2"], ["get", "a/", "--prefix", "--limit=1", "-w=json"],
         ["get", os.fsdecode(b"\xff"), "--prefix", "--hex"], ["ls"], ["ls", "a", "-w=json"], ["du", "--depth=2"], ["dump", "a/"]]


def moment() -> str:
    """A time that is apart from the writes before and after it, which are stamped to 250 ms."""
    time.sleep(0.6)
    then = f"@{time.time_ns() // 1000000}"
    time.sleep(0.6)
    return then


def read(site: Site, *words: object) -> str:
    done = site.member.attempt(*words, f"--backup-target={site.target}", env=site.env)
    expect_equal((done.returncode, os.listdir(site.scratch)), (0, []), f"the status and the scratch files of {done}")
    has(done.stderr, f"Reading the backup in {site.target}")
    return done.stdout


def comparable(output: str) -> str:
    """A backup's header has only the revision, and a server rounds the end of a lease differently."""
    return re.sub(r'"header":{[^}]*},|,"lease_expires":\w+', "", output)


@test
def the_backup_gives_the_output_that_the_history_gave() -> None:
    site = Site()
    member = site.member
    for key in "a", "a/1", "a/1/x", "a/1/y", "a/2/x", "a/3", "a0", b"\xff\xff":
        member.put(key, os.urandom(20))
    member.ctl("put", "a/leased", "v", f"--lease={member.ctl('lease', 'grant', 1000).split()[1]}")
    old = member.put("a/empty", "")
    site.delete("a/3")
    new = member.put("a/1", "new")
    commands = [*([*words, f"--rev={old}"] for words in READS), ["diff", old, new], ["diff", "now", old, "a/", "-w=jsonl"]]
    wanted = [comparable(member.ctl(*words)) for words in commands]
    site.forget()
    for words, output in zip(commands, wanted, strict=True):
        expect_equal(comparable(read(site, *words)), output, f"the output of {words}")
    expect_equal(json.loads(read(site, "get", "none", f"--rev={old}", "-w=json")), {"header": {"revision": old}}, "the header")
    history = backup_ranges(site.target)[0]["history"]
    expect_equal(read(site, "get", "a/1", f"--backup-history={history}"), "a/1\nnew\n", "the newest state of a history")
    has(site.restore("a/3", f"--rev={old}", f"--backup-history={history}", "--dry-run"), "+ a/3")

    for words in ["ls", f"--rev={old}"], ["diff", old, "now"]:
        done = member.attempt(*words)
        expect_equal((done.returncode, done.stdout), (1, ""), f"the outcome of {words}")
        has(done.stderr, "required revision has been compacted", "--backup-target")
        expect_equal(done.stderr.count("--backup-target"), 1, f"how often {done} advises the flag")
    target = f"--backup-target={site.target}"
    for words, reason in ((["get", "a", target, "--sort-by=VALUE"], "leave out --sort-by"), (["du", "--history", target], "leave out"),
                          (["ls", "--backup-history=1"], "requires --backup-target"), (["dump", "--backup-target="], "is empty"),
                          (["diff", "--snapshot=file", target], "takes no --backup-target"),
                          (["diff", 1, 2, "a", "--namespace=a"], "only one"),
                          (["restore", "a", "--rev=2", target, "--history=1", "--backup-history=1"], "only one")):
        done = member.attempt(*words, env=site.env)
        expect_equal((done.returncode, done.stdout), (128, ""), f"the outcome of {words}")
        has(done.stderr, reason)
    has(member.attempt("txn", stdin=f"\nget a {target}\n\n\n").stderr, "cannot be used in a transaction")


@test
def a_history_goes_on_from_the_backup_into_the_cluster() -> None:
    site = Site()
    member = site.member
    member.put("k", "0")
    member.put("other", "v")
    then = moment()
    first = member.put("k", "1")
    member.put("k2", "v")
    site.delete("k")
    before = member.ctl("get", "k", "--history", f"--rev={first}", "-w=jsonl")
    site.forget()
    after = member.ctl("get", "k", "--history", f"--rev={member.put('k', '2')}", "-w=jsonl")
    for start in first, then:
        expect_equal(read(site, "get", "k", "--history", f"--rev={start}", "-w=jsonl"), before + after, f"the changes since {start}")
    expect_equal([line.split()[-1] for line in read(site, "get", "k", "--history").splitlines()], ["0", "1", "k", "2"], "all changes")


@test
def compressed_objects_in_the_backup_are_shown_by_field() -> None:
    site, key = Site(), "/k/example.com/widgets/shop/w"
    versions = [{"apiVersion": "example.com/v1", "kind": "Widget", "spec": {"size": size}} for size in (1, 2)]
    old, new = (site.member.put(key, compressed(version)) for version in versions)
    site.forget()
    for words in ["diff", str(old), str(new)], ["get", key, "--history"]:
        terminal = Terminal(ORLOPCTL, f"--endpoints={site.member.url}", *words, f"--backup-target={site.target}", env=site.env)
        expect_equal(terminal.wait_exit(), 0, f"the exit status of {words}")
        has(terminal.text(), "spec.size: 1 -> 2")
    expect_equal(json.loads(read(site, "get", key, f"--rev={old}", "-w=object")), versions[0], "the old object")


@test
def a_diff_of_a_namespace_has_only_its_objects() -> None:
    site = Site()
    own = ["/k/configmaps/shop/a", "/k/configmaps/shop/b", "/k/example.com/widgets/shop/w", "/k/namespaces/shop",
           "/k/services/specs/shop/s"]
    others = ["/k/configmaps/shop-2/a", "/k/configmaps/shops/a", "/k/configmaps/x/shop", "/k/minions/shop", "/k/namespaces/shop-2"]
    old = site.store("/k/namespaces/kube-system")
    site.member.ctl("snapshot", "save", file := f"{folder()}/saved.db")
    for key in own + others:
        new = site.store(key)
    wanted = site.member.ctl("diff", old, new, "--namespace=shop")
    expect_equal([line.split()[1] for line in wanted.splitlines()], own, "the keys")
    expect(all("uid" in line for line in wanted.splitlines()), f"values are missing: {wanted}")
    site.forget()
    for end in new, "now":
        expect_equal(read(site, "diff", old, end, "--namespace=shop"), wanted, f"the diff from the backup to {end}")
    for end in [], ["now"]:
        expect_equal(site.member.ctl("diff", f"--snapshot={file}", *end, "--namespace=shop"), wanted, "the diff from a snapshot")
        expect_equal(site.member.ctl("diff", f"--snapshot={file}", *end, "/k/minions/").split()[:2], ["+", "/k/minions/shop"], "a prefix")
    done = site.member.attempt("diff", "now", "now", "--namespace=shpo")
    expect(done.returncode == 1 and "neither state has the namespace shpo" in done.stderr, f"a mistyped namespace: {done}")
    expect_equal(attempt(ORLOPCTL, "ls", "/k", f"--snapshot={file}").stdout.split(), ["1", "namespaces/"], "ls without a server")


@test
def reading_the_backup_leaves_half_of_the_free_space() -> None:
    if os.geteuid() != 0:
        skip("it needs root, for a small file system")
    site = Site()
    small = tmpfs("size=8M")

    def outcome(command: str) -> tuple[int, bool]:
        site.forget()
        done = site.member.attempt(command, f"--backup-target={site.target}", env={"TMPDIR": str(small)})
        expect_equal(os.listdir(small), [], f"the scratch files of {done}")
        return done.returncode, bool(re.search("more than half of the 8 MB .* TMPDIR", done.stderr))

    for i in range(6):
        site.member.put(f"repetitive/{i}", "x" * 1000000)
    expect_equal(outcome("ls"), (0, False), "the outcome for a small copy")
    expect_equal(outcome("dump"), (1, True), "the outcome for a small copy with a large output")
    for i in range(5):
        site.member.put(f"random/{i}", os.urandom(1000000))
    expect_equal(outcome("ls"), (1, True), "the outcome for a large copy")


@test
def an_orloputl_of_another_release_changes_nothing() -> None:
    site, tools = Site(), Path(folder())
    old = site.member.put("k", "old")
    site.member.put("k", "new")
    site.forget()
    release = attempt(ORLOPUTL, "version").stdout
    own = re.search(r"\b0\.\d+\.\d+", release)[0].encode()
    (tools / "orloputl").write_bytes(Path(ORLOPUTL).read_bytes().replace(own + b"\0", b"9" + own[1:] + b"\0"))
    (tools / "orloputl").chmod(0o755)
    done = attempt(shutil.copy(ORLOPCTL, tools), f"--endpoints={site.member.url}", "restore", "k", f"--rev={old}", "--yes",
                   f"--backup-target={site.target}", env={"LD_LIBRARY_PATH": f"{Path(ORLOPCTL).parent}/client"})
    expect_equal(done.returncode, 1, f"the status of {done}")
    has(done.stderr, "nothing was changed", "orloputl is of another release")
    expect_equal(site.member.ctl("get", "k"), "k\nnew\n", "the key")


@test
def one_replay_serves_both_moments_of_a_diff() -> None:
    site = Site()
    member = site.member
    for key in "changed", "deleted", "same", "made-again":
        old = member.put(key, "old")
    early = moment()
    site.delete("deleted", "made-again")
    member.put("created", "")
    member.ctl("compaction", member.put("made-again", "old"))  # the replay removes the first state's rows on its way
    new = member.put("changed", "new")
    late = moment()
    member.put("same", "too late")
    site.forget()
    forward = ["~ changed\told -> new", "+ created\t", "- deleted\told", "~ made-again\told -> old"]
    backward = ["~ changed\tnew -> old", "- created\t", "+ deleted\told", "~ made-again\told -> old"]
    for ends, wanted, replays in (((old, new), forward, 1), ((early, late), forward, 1), ((new, old), backward, 1),
                                  ((old, late), forward, 1), ((late, old), backward, 2), ((old, old), [], 1)):
        done = member.attempt("diff", *ends, f"--backup-target={site.target}", env=site.env)
        expect_equal([line.replace('""', "") for line in done.stdout.splitlines()], wanted, f"the output of {done}")
        expect_equal(done.stderr.count(" from the backup"), replays, f"the replays of {done}")
        for end in {early, late} & set(ends):
            has(done.stderr, f"revision {old if end == early else new}, as of 2")
        if set(ends) & {early, late}:
            has(done.stderr, "Comparing revision %d with revision %d." % ((old, new) if wanted == forward else (new, old)))


@test
def a_read_at_a_time_says_which_revision_and_date_it_chose() -> None:
    member = Member().start()
    revision = member.put("k", "old")
    then = moment()
    member.put("k", "new")
    for words in (["get", "k"], ["get", "k", "--history"], ["ls"], ["du"], ["dump"]):
        has(member.attempt(*words, f"--rev={then}").stderr, "At 2", f"the cluster had revision {revision}.")
    has(member.attempt("diff", then, "now").stderr, "At 2", f"Comparing revision {revision} with revision {revision + 1}.")
    for words in ["get", "k", f"--rev={revision}"], ["diff", revision, revision + 1]:
        expect_equal(member.attempt(*words).stderr, "", f"the notes of {words}")


@test
def a_blocked_read_ends_with_its_orlopctl() -> None:
    member, key = Member().start(), Path(folder(), "key")
    os.mkfifo(key)
    reader = spawn(ORLOPCTL, f"--endpoints={member.url}", "dump", f"--backup-target=file://{folder()}", f"--backup-key-file={key}")
    with open(key, "wb", buffering=0) as pipe:  # orloputl has opened it too, and waits for the key
        reader.kill()
        closed = select.poll()
        closed.register(pipe, select.POLLERR)
        until(lambda: closed.poll(0), "the end of orloputl")


@test
def a_read_removes_the_copies_of_killed_reads() -> None:
    site = Site()
    site.member.put("k", "v")
    site.forget()
    beyond_pids = 2**22 + 1
    killed, running, foreign = (Path(site.scratch, name) for name in
                                (f"orloputl-{beyond_pids}.part", f"orloputl-{beyond_pids + 1}.part", f"orloputl-{beyond_pids}"))
    for copy in killed, running, foreign:
        (copy / "point").mkdir(parents=True)
    fcntl.flock(os.open(running, os.O_RDONLY), fcntl.LOCK_EX)
    done = site.member.attempt("get", "k", f"--backup-target={site.target}", env=site.env)
    expect_equal((done.stdout, set(Path(site.scratch).iterdir())), ("k\nv\n", {running, foreign}), f"what {done} has left")
