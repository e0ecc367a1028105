"""On a host of `init`, the commands that read find compacted history in the backup, as docs/operate/old-data.md shows."""
import json
import shutil
import time
from pathlib import Path

from backups import put
from points import backed_up, site
from testlib import expect, expect_equal, folder, test

PRICES = "/registry/configmaps/shop/prices"


def prices(apple: str) -> str:
    return json.dumps({"metadata": {"uid": "1"}, "data": {"apple": apple}})


@test
def an_owner_finds_a_compacted_change_and_puts_the_object_back() -> None:
    share = f"{folder()}/share"
    Path(share).mkdir()
    a, = site(1, f"--backup-target=file://{share}")
    put(a, "/registry/namespaces/kube-system", json.dumps({"metadata": {"uid": "0"}}))
    old = backed_up(a, PRICES, prices("cheap"))
    time.sleep(0.6)  # writes are stamped to 250 ms
    then = f"@{time.time_ns() // 1000000}"
    time.sleep(0.6)
    put(a, PRICES, prices("costly"))
    time.sleep(0.6)
    a.ctl("compaction", backed_up(a, "tick", ""))
    new = put(a, PRICES, prices("dearer"))

    for words, shown in ((["diff", then, "now", "--namespace=shop"], ["cheap", "dearer"]), (["diff", old, new], ["cheap", "dearer"]),
                         (["get", PRICES, f"--rev={then}"], ["cheap"]),
                         (["get", PRICES, "--history", f"--rev={then}"], ["costly", "dearer"]),
                         (["ls", "/registry", f"--rev={old}"], ["configmaps/"]), (["dump", f"--rev={old}"], ["cheap"])):
        done = a.attempt(*words)
        expect(done.returncode == 0 and all(text in done.stdout for text in shown), f"{words} lacks {shown}: {done}")
        expect_equal(done.stderr.count("Reading the backup"), 1, f"the notes of {done}")
    for words in ["diff", new, "now", "--namespace=shop"], ["get", PRICES, "--rev=now"], ["get", PRICES, "--history"]:
        done = a.attempt(*words)
        expect(done.returncode == 0 and "backup" not in done.stderr, f"{words} needs no backup: {done}")
    a.refuses("etcdserver: mvcc: required revision has been compacted", "get", PRICES, f"--rev={old}")
    done = a.attempt("diff", "2h", "now", "--namespace=shop")
    expect(done.returncode == 1 and "the backup begins at" in done.stderr and done.stderr.endswith("; give a later time\n"),
           f"a time before the backup: {done}")
    a.ctl("restore", PRICES, f"--time={then}", "--yes")
    expect_equal(a.value(PRICES), prices("cheap"), "the object")

    shutil.move(share, f"{folder()}/moved")
    Path(share).write_text("not a directory")
    a.refuses("required revision has been compacted: cannot read the backup in", "diff", old, "now")


@test
def a_history_reaches_back_before_a_restore() -> None:
    a, = site(1)
    backed_up(a, "k", "before")
    time.sleep(0.6)
    then = f"@{time.time_ns() // 1000000}"
    time.sleep(0.6)
    kept = backed_up(a, "k", "kept")
    backed_up(a, "k", "undone")
    a.ctl("restore", "--whole-cluster", f"--rev={kept}", "--yes")
    backed_up(a, "k", "after")
    expect_equal([line.split()[-1] for line in a.ctl("get", "k", "--history", f"--rev={then}").splitlines()],
                 ["kept", "undone", "after"], "the changes")
