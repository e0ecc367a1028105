"""A command goes to the cluster that was named, or nowhere."""
import json
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from common import TIMEOUTS, has, lacks
from testlib import ORLOPCTL, Member, Terminal, attempt, expect, expect_equal, folder, run, test


class Settings:
    def __init__(self):
        home = folder()
        self.env = {"XDG_CONFIG_HOME": home, "XDG_STATE_HOME": home, **TIMEOUTS}
        self.file, self.history = Path(home, "orlopctl/clusters"), Path(home, "orlopctl/history")
        self.file.parent.mkdir()

    def ctl(self, *words):
        return run(ORLOPCTL, *words, env=self.env)

    def listed(self):
        return [json.loads(line) for line in self.ctl("cluster", "list", "-w", "json").splitlines()]


@test
def an_unreadable_clusters_file_is_an_error():
    def without_permission(file):
        file.write_text("[a]\nendpoints = a:1\n")
        file.chmod(0)

    # Without its capabilities, root is subject to file modes too.
    plain = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
    for make in without_permission, Path.mkdir, lambda f: f.symlink_to("gone"), lambda f: f.write_bytes(b"\0current = a\n"):
        s = Settings()
        make(s.file)
        before = s.file.lstat().st_ino
        for words in ["cluster", "list"], ["cluster", "add", "b", "--endpoints=b:1"], ["-c", "a", "del", "k"]:
            done = attempt(*plain, ORLOPCTL, *words, env=s.env)
            expect_equal(done.returncode, 6, f"the exit status of {words}")
            has(done.stderr, f"cannot read the clusters file {s.file}")
        expect_equal(s.file.lstat().st_ino, before, "the file's inode")


@test
def the_clusters_file_may_have_quotes_comments_and_any_line_end():
    s = Settings()
    lines = ["# mine", 'current = "a" # today', "[a] ; first", "endpoints = 'a:1'", "user = me#1  # not root"]
    for end, encoding in ("\n", "utf-8"), ("\r\n", "utf-8-sig"), ("\r", "utf-8"):
        s.file.write_bytes(end.join(lines).encode(encoding))
        expect_equal(s.listed(), [{"name": "a", "current": True, "endpoints": "a:1", "user": "me#1"}], f"with {end!r}")
    s.ctl("cluster", "add", "b", "--endpoints=b:1", '--user="x" #y')
    expect_equal(s.listed()[1]["user"], '"x" #y', "a value that needs quotes")
    for text, why in [('[a]\nendpoints = "a:1', "line 2: a quoted value"), ("[a]\nuser=x\nuser=y", "line 3: this setting appears twice"),
                      ("[a]\nendpoints=a:1\n[a]", "line 3: a cluster with this name")]:
        s.file.write_text(text)
        has(attempt(ORLOPCTL, "cluster", "list", env=s.env).stderr, why)


@test
def a_cluster_without_an_address_is_not_the_default_endpoint():
    s = Settings()
    s.file.write_text("[a]\nuser = me\n")
    has(attempt(ORLOPCTL, "-c", "a", "get", env=s.env).stderr, "neither endpoints nor discovery-srv")
    has(attempt(ORLOPCTL, "-c", "", "get", env=s.env).stderr, "--cluster-name is empty")


@test
def concurrent_cluster_adds_keep_every_entry():
    s = Settings()
    names = [f"c{i:02}" for i in range(32)]
    with ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(lambda name: s.ctl("cluster", "add", name, "--endpoints=a:1"), names))
    expect_equal(sorted(c["name"] for c in s.listed()), names, "the clusters")


@test
def a_command_at_the_prompt_goes_to_the_cluster_that_it_names():
    s, first, second = Settings(), Member().start(), Member().start()
    prompt = Terminal(ORLOPCTL, f"--endpoints={first.url}", env=s.env)
    for line, shown in [(f"cluster add second --endpoints={second.url}", "added"), ("-c second put named 1", "OK\n"),
                        (f"put addressed 1 --endpoints={second.url}", "OK\n"), ("cluster use second", "bound to the cluster"),
                        ("put plain 1", "OK\n")]:
        prompt.wait_for("orlopctl> ")
        prompt.type(line + "\n")
        prompt.wait_for(shown)
    expect_equal(s.listed()[0]["endpoints"], second.url, "the saved endpoints")
    expect_equal((first.contents(), second.contents()), ({"plain": "1"}, {"named": "1", "addressed": "1"}), "the keys")


@test
def the_prompt_refuses_the_operators_of_a_shell():
    member = Member().start()
    prompt = Terminal(ORLOPCTL, f"--endpoints={member.url}", env=Settings().env)
    for line, shown in [("put a '|'", "OK\n"), ('put b "\\">"', "OK\n"), ("put c x&y;z", "OK\n"), ("del a | cat", "not support |"),
                        ("del a|cat x", "not support |"), ("del 0 > log", "not support >"), ("put a <file", "not support <"),
                        ("put a &", "not support &"), ("del a; x", "not support ;")]:
        prompt.wait_for("orlopctl> ")
        prompt.type(line + "\n")
        prompt.wait_for(shown)
    expect_equal(member.contents(), {"a": "|", "b": '">', "c": "x&y;z"}, "the keys")


@test
def the_history_file_holds_no_password():
    s, member = Settings(), Member("--bcrypt-cost=4").start()
    prompt = Terminal(ORLOPCTL, f"--endpoints={member.url}", env=s.env)
    for line, shown in [("us a ann:sesame", "created"), ("user  'add' bob:sesame", "created"), ("usr add eve:sesame", "unknown command"),
                        ("put kept 1", "OK\n")]:
        prompt.wait_for("orlopctl> ")
        prompt.type(line + "\n")
        prompt.wait_for(shown)
    expect("kept" in s.history.read_text(), "the history was not saved")
    lacks(s.history.read_text(), "sesame")
