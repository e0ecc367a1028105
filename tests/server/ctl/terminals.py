"""orlopctl and orloputl on a terminal."""
import json
import sys
from pathlib import Path

from common import TIMEOUTS, has, lacks, typed
from testlib import ORLOPCTL, ORLOPUTL, Member, Terminal, attempt, expect, expect_equal, folder, test, until

EDITOR = """
import signal, sys
keys = {signal.SIGINT, signal.SIGQUIT}
signal.pthread_sigmask(signal.SIG_BLOCK, keys)
open(sys.argv[1], "w").write(sys.argv[1])
print("saved", flush=True)
signal.sigwait(keys)
"""


@test
def ctrl_c_in_the_editor_is_the_editors():
    member, here = Member().start(), folder()
    Path(here, "editor").write_text(EDITOR)
    for key in "\x03", "\x1c":
        member.put("k", "before")
        terminal = typed(member, "edit", "k", ORLOPCTL_EDITOR=f"{sys.executable} {here}/editor", TMPDIR=here)
        terminal.wait_for("saved")
        terminal.type(key)
        expect_equal(terminal.wait_exit(), 0, f"the exit status after {key!r}")
        has(member.contents()["k"], f"{here}/orlopctl-")


@test
def a_failed_editor_leaves_the_text_in_a_file():
    member = Member().start()
    member.put("k", "before")
    done = member.attempt("edit", "k", env={"ORLOPCTL_EDITOR": "f() { echo mine >$1; return 1; }; f", "TMPDIR": folder()})
    expect_equal(Path(done.stderr.split("your text is in ")[1].strip()).read_text(), "mine\n", "the file")
    expect_equal((done.returncode, member.contents()), (1, {"k": "before"}), "the exit status and the keys")


@test
def a_script_on_a_terminal_is_neither_asked_nor_paged():
    member = Member().start()
    dump = "".join(json.dumps({"key": f"k{i}", "value": "v"}) + "\n" for i in range(101))
    env = {**TIMEOUTS, "ORLOPCTL_ENDPOINTS": member.url, "PAGER": "echo paged"}
    for script in '"$0" get k --prefix; "$0" del k --prefix; true', 'exec "$0" del k --prefix >/dev/null':
        member.ctl("load", stdin=dump)
        terminal = Terminal("sh", "-c", script, ORLOPCTL, env=env)
        terminal.type("n\n")
        expect_equal((terminal.wait_exit(), member.contents()), (0, {}), "the exit status and the keys")
        lacks(terminal.text(), "[y/N]", "paged")
    member.ctl("load", stdin=dump)
    prompt = typed(member, XDG_STATE_HOME=folder())
    prompt.wait_for("orlopctl> ")
    prompt.type("del k --prefix\n")
    prompt.wait_for("Delete 101 keys? [y/N]")


@test
def stored_escape_sequences_do_not_reach_the_terminal():
    evil = "e\x1b]0;title\x07"
    member = Member(name=evil).start()
    lease = member.ctl("lease", "grant", "1000").split()[1]
    member.ctl("put", evil, evil, f"--lease={lease}")
    member.ctl("role", "add", evil)
    member.ctl("role", "grant-permission", evil, "read", evil, "--prefix")
    has(member.ctl("get", "e", "--prefix", "--stream"), f"{evil}\n{evil}\n")  # a pipe gets the bytes
    for words in (["watch", "e", "--prefix", "--rev=1"], ["get", "e", "--prefix", "--stream"], ["get", evil, "--print-value-only"],
                  ["member", "list"], ["lease", "timetolive", lease, "--keys"], ["role", "list"], ["role", "get", evil],
                  ["del", "e", "--prefix", "--prev-kv"]):
        terminal = typed(member, *words)
        terminal.wait_for("title")
        if words[0] != "watch":
            terminal.wait_exit()
        lacks(terminal.text(), "\x1b]", "\x07")


@test
def a_kubernetes_object_of_an_unknown_kind_is_marked_as_metadata_only():
    member = Member().start()
    member.put("pod", b"k8s\0\x0a\x09\x0a\x02v1\x12\x03Pad\x12\x07\x0a\x05\x0a\x03web")
    terminal = typed(member, "get", "pod")
    terminal.wait_exit()
    has(terminal.text(), '"name":"web"', "metadata only")


@test
def the_metadata_of_a_secret_lacks_the_copy_that_kubectl_applied() -> None:
    def field(number: int, data: bytes) -> bytes:
        return bytes([number << 3 | 2, len(data)]) + data

    annotations = {b"kubectl.kubernetes.io/last-applied-configuration": b'{"password":"hush"}', b"owner": b"shop"}
    metadata = b"".join(field(12, field(1, name) + field(2, value)) for name, value in annotations.items())
    member = Member().start()
    member.put("secret", b"k8s\0" + field(1, field(1, b"v1") + field(2, b"Secret")) + field(2, field(1, metadata)))
    terminal = typed(member, "get", "secret")
    terminal.wait_exit()
    has(terminal.text(), '"owner": "(masked)"')
    lacks(terminal.text(), "last-applied-configuration")
    lacks(terminal.text(), "hush")


@test
def q_quits_top_and_restores_the_terminal():
    for depth, heading in (2, "WRITES/s"), (0, "CHANGES/s"):
        terminal = typed(Member(f"--usage-prefix-depth={depth}").start(), "top", "--interval=100ms")
        terminal.wait_for(heading)
        terminal.type("q")
        expect_equal(terminal.wait_exit(), 0, "the exit status")
        expect(terminal.echoes(), "the terminal no longer echoes")


@test
def backup_list_has_a_header_on_a_terminal_only():
    target = f"file://{folder()}"
    Member(f"--backup-target={target}").start().put("k", "v")
    lacks(until(lambda: attempt(ORLOPUTL, "backup", "list", f"--target={target}").stdout, "a backup"), "CLUSTER")
    terminal = Terminal(ORLOPUTL, "backup", "list", f"--target={target}")
    terminal.wait_exit()
    expect(terminal.text().startswith("CLUSTER, FROM, "), f"it shows {terminal.text()!r}")


@test
def endpoint_status_prints_the_raft_term_once():
    expect_equal(Member().start().ctl("endpoint", "status", "-w", "fields").count('"RaftTerm"'), 1, "RaftTerm lines")


@test
def a_terminal_without_a_size_gets_whole_values_and_no_question() -> None:
    member, value = Member().start(), "x" * 200
    member.ctl("load", stdin="".join(json.dumps({"key": f"k{i}\x1b", "value": value}) + "\n" for i in range(101)))
    shown = []
    for command in "get", "del":
        terminal = Terminal(ORLOPCTL, f"--endpoints={member.url}", command, "k", "--prefix", env={**TIMEOUTS, "PAGER": "true"}, columns=0)
        expect_equal(terminal.wait_exit(), 0, f"the exit status of {command}")
        shown.append(terminal.text())
    expect_equal((shown[0].count(value), shown[1]), (101, "101\n"), "the values that were shown, and the output of del")
    lacks(shown[0], "\x1b")


@test
def a_key_in_an_error_or_a_note_stays_text() -> None:
    member, key = Member().start(), "/t/a\x1b[7m\u009b/k"
    member.ctl("put", key, "old")
    member.ctl("put", key, "new")
    note = member.attempt("restore", "/t/", "--prefix", "--rev=2", "--only-missing", "--dry-run")
    member.ctl("put", "/u\u009b", "v")
    expect_equal(attempt(ORLOPCTL, "--offer", f"orlopctl --endpoints={member.url} get /u").stdout, "", "the completions")
    member.ctl("quota", "set", "/t/*/", "--keys=0")
    error = member.attempt("put", key + "2", "v")
    for output in note.stderr, error.stderr, member.ctl("quota", "list"), member.ctl("dump"):
        has(output, "[7m")
        lacks(output, "\x1b", "\u009b")
