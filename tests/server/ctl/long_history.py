"""`get --history` of a range whose compacted state is too large for one response."""
import json

from testlib import Member, expect, expect_equal, test

KEYS = 800
PADDING = "x" * 4000  # the member sorts only the keys in memory


@test
def the_history_begins_with_a_compacted_state_of_any_size():
    member = Member("--memory-budget=32MiB").start()
    keys = [f"k/{n * 37 % KEYS:03}{PADDING}" for n in range(KEYS)]
    revisions = [member.put(key, "old") for key in keys]
    member.ctl("compaction", revisions[-1])
    last = member.put(keys[0], "new")
    whole = member.attempt("get", "k/", "--prefix", "--sort-by=MODIFY")
    expect("this large is refused" in whole.stderr, f"the member can send this state in one response: {whole.stderr}")
    changes = map(json.loads, member.ctl("get", "k/", "--prefix", "--history", "-w=jsonl").splitlines())
    expect_equal([(change["key"], change["mod_revision"], change["value"]) for change in changes],
                 [*((key, revision, "old") for key, revision in zip(keys, revisions, strict=True)), (keys[0], last, "new")], "the changes")
