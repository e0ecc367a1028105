"""On a host of `init`, the commands that read find compacted history in the backup, as docs/operate/old-data.md shows."""
import json
import shutil
import time
from pathlib import Path

from backups import put
from points import backed_up, ranges, site
from testlib import expect, expect_equal, folder, test
from testlib.host import Host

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


def undo_a_change(a: Host) -> str:
    """Returns a time before the last change that the restore keeps."""
    backed_up(a, "k", "before")
    time.sleep(0.6)
    then = f"@{time.time_ns() // 1000000}"
    time.sleep(0.6)
    kept = backed_up(a, "k", "kept")
    backed_up(a, "k", "undone")
    a.ctl("restore", "--whole-cluster", f"--rev={kept}", "--yes")
    return then


def values_in(history: str) -> list[str]:
    return [line.split()[-1] for line in history.splitlines()]


@test
def a_history_reaches_back_before_a_restore() -> None:
    a, = site(1)
    then = undo_a_change(a)
    backed_up(a, "k", "after")
    expect_equal(values_in(a.ctl("get", "k", "--history", f"--rev={then}")), ["kept", "undone", "after"], "the changes")


@test
def a_history_has_the_writes_between_a_restore_and_its_first_base_backup() -> None:
    share, unmounted = Path(folder(), "share"), Path(folder(), "unmounted")
    share.mkdir()
    a, = site(1, f"--backup-target=file://{share}")
    replaced = ranges(a)[0]["cluster"]
    then = undo_a_change(a)
    a.stop()
    for path in share.glob("[0-9a-f]" * 16):
        if int(path.name, 16) != int(replaced, 16):
            shutil.rmtree(path)
    share.rename(unmounted)
    share.write_text("not a directory")
    early = put(a.start(), "k", "early")
    share.unlink()
    unmounted.rename(share)
    backed_up(a, "tick", "")
    late = backed_up(a, "k", "late")
    notes = {path: path.read_bytes() for path in share.glob("*/*/members-*")}
    for path in notes:  # without them, the restore cannot be repeated
        path.unlink()
    expect_equal(values_in(a.ctl("get", "k", "--history", f"--rev={then}")), ["kept", "undone", "early", "late"], "the changes")

    a.ctl("compaction", late)
    done = a.attempt("get", "k", "--history", f"--rev={then}")
    expect_equal(values_in(done.stdout), ["kept", "undone", "late"], "the changes after a compaction")
    expect(f"the backup lacks the changes after revision {int(early) - 1}," in done.stderr, f"the warning of {done}")
    for path, content in notes.items():
        path.write_bytes(content)
    expect_equal(values_in(a.ctl("get", "k", "--history", f"--rev={then}")), ["kept", "undone", "early", "late"], "those from the origin")
