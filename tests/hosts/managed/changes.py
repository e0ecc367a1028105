"""The data of the dashboard's view "Changes", which `orlopctl dashboard` reads from the backup."""
import base64
import json
import os
import shlex
import shutil
from pathlib import Path
from typing import Any

from backups import put
from points import backed_up, site
from testlib import expect, expect_equal, folder, test, until
from testlib.changes import HOUR_MS, Page

PRICES, SECRET, WEB = "/registry/configmaps/shop/prices", "/registry/secrets/shop/db", "/registry/deployments/web/web"


def page_of(host: Any) -> Page:
    return Page(f"--root={host.root}")


def stored(key: str, kind: str, manager: str, **content: object) -> str:
    space, name = key.split("/")[-2:]
    fields = [{"manager": manager, "operation": "Update", "time": "2027-01-01T00:00:00Z"}]
    return json.dumps({"apiVersion": "v1", "kind": kind, **content,
                       "metadata": {"namespace": space, "name": name, "uid": key, "managedFields": fields}})


@test
def the_changes_before_a_compaction_are_listed_and_their_commands_undo_them() -> None:
    a, = site(1)
    page, odd = page_of(a), "-it's $(a) key"
    expect_equal(page.ask("timeline")["state"], "idle", "the state before a read")
    put(a, "/registry/namespaces/kube-system", json.dumps({"metadata": {"uid": "0"}}))
    for step, manager in enumerate(("helm", "kubectl-edit")):
        put(a, PRICES, stored(PRICES, "ConfigMap", manager, data={"apple": str(step), "pear": "9"}))
        put(a, SECRET, stored(SECRET, "Secret", manager, data={"password": f"aHVudGVy{step}"}))
        put(a, WEB, stored(WEB, "Deployment", "helm", spec={"replicas": 1}, status={"ready": step}))
        for key, kind in ("/registry/leases/kube-system/l", "Lease"), ("/other/events/shop/e", "Event"):
            put(a, key, stored(key, kind, "k3s", step=step))
    a.ctl("put", "--", odd, "precious")
    a.ctl("del", "--", odd)
    a.ctl("compaction", backed_up(a, "tick", "1"))

    index = page.read(hours=7 * 24)
    expect(index["state"] == "done" and "The backup has the changes after" in index["note"], index)
    expect(index["now_ms"] - HOUR_MS < index["from_ms"] < index["to_ms"], f"it begins with the backup: {index}")
    shop = page.ask("list", namespace="shop")["changes"][::-1]
    expect_equal([(c["type"], c["object"], c["manager"], c["fields"]) for c in shop],
                 [("created", "v1 ConfigMap shop/prices", "helm", []), ("created", "v1 Secret shop/db", "helm", []),
                  ("changed", "v1 ConfigMap shop/prices", "kubectl-edit", [{"path": "data.apple", "before": "0", "after": "1"}]),
                  ("changed", "v1 Secret shop/db", "kubectl-edit", [{"path": "data.password", "before": "(masked)", "after": "(masked)"}])],
                 "the changes of the namespace")
    expect_equal([c["type"] for c in page.ask("list", prefix="/registry/deployments/")["changes"]], ["created"], "status alone")
    everything = page.ask("list")
    expect(not any(text in str(everything) for text in ("aHVudGVy", "/leases/", "/events/")), everything)
    expect_equal(page.ask("list", offset=2, limit=3), {**everything, "changes": everything["changes"][2:5]}, "a page of the list")
    for bar in page.ask("timeline", from_ms=index["from_ms"], bars=7)["bars"]:
        types = [c["type"] for c in page.ask("list", from_ms=bar["from_ms"], to_ms=bar["to_ms"])["changes"]]
        expect(all(bar[name] == types.count(name) for name in ("created", "changed", "deleted")), f"{bar} for {types}")

    for change in shop[2], page.ask("list", prefix=odd)["changes"][0]:
        program, _, root, *words = shlex.split(change["command"])
        expect_equal((program, root), ("orlopctl", str(a.root)), "the beginning of the command")
        a.ctl(words[0], "--yes", *words[1:])
    expect_equal(json.loads(a.value(PRICES))["data"]["apple"], "0", "the field")
    expect_equal(a.ctl("get", "--print-value-only", "--", odd), "precious\n", "the deleted key")
    backed_up(a, "tick", "2")
    page.read()
    expect_equal([c["revision"] for c in page.ask("list")["changes"]][3:], [c["revision"] for c in everything["changes"]], "a refresh")
    expect_equal(os.listdir(page.scratch), [], "the scratch files")

    for name in "read", "cancel", "timeline", "list":
        expect_equal(page.ask(name, {"Authorization": "Bearer token"})["reason"], "not_root", f"{name} after a login")
    for name, parameters in ("timeline", {"bars": 501}), ("list", {"from_ms": 5, "to_ms": 5}), ("read", {"since_ms": "-1"}):
        expect_equal(page.ask(name, **parameters)["status"], 400, f"the status for {parameters}")
    expect_equal(page.ask("other")["status"], 404, "the status of another page")


@test
def a_deletion_is_undone_from_before_the_object_was_terminating() -> None:
    a, = site(1)
    page = page_of(a)
    shop, claim, stuck = "/registry/namespaces/shop", "/registry/persistentvolumeclaims/web/data", "/registry/pods/web/stuck"

    def write(key: str, kind: str, **meta: object) -> None:
        put(a, key, json.dumps({"apiVersion": "v1", "kind": kind, "metadata": {"name": key.split("/")[-1], "uid": key, **meta}}))

    terminating = {"deletionTimestamp": "2027-01-01T00:00:00Z"}
    write("/registry/namespaces/kube-system", "Namespace")
    write("/registry/namespaces/web", "Namespace")
    backed_up(a, "tick", "1")
    for key, kind in (shop, "Namespace"), (PRICES, "ConfigMap"), (claim, "PersistentVolumeClaim"):
        write(key, kind)
    write(shop, "Namespace", **terminating)
    write(claim, "PersistentVolumeClaim", **terminating, finalizers=["a", "b"])
    write(claim, "PersistentVolumeClaim", **terminating, finalizers=["a"])
    write(stuck, "Pod", **terminating)
    for key in PRICES, shop, claim, stuck:
        a.ctl("del", key)
    backed_up(a, "tick", "2")

    page.read()
    last = {change["key"]: change for change in reversed(page.ask("list")["changes"])}
    for key in shop, claim:
        a.ctl(*shlex.split(last[key]["command"])[3:], "--yes")
    for key in shop, PRICES, claim:
        expect_equal(json.loads(a.value(key))["metadata"], {"name": key.split("/")[-1], "uid": key}, "the restored object")
    expect(last[stuck]["command"] is None and "longer time range" in last[stuck]["undo_note"], last[stuck])


@test
def a_key_that_is_no_text_is_listed_with_its_bytes() -> None:
    a, = site(1)
    page, key = page_of(a), b"/raw/\xff\xfe"
    backed_up(a, "tick", "1")
    a.ctl("put", os.fsdecode(key), "v")
    backed_up(a, "tick", "2")
    page.read()
    expect_equal([base64.b64decode(c["key_base64"]) for c in page.ask("list", prefix="/raw/")["changes"]], [key], "the keys")


@test
def one_read_runs_at_a_time_and_ends_with_its_page() -> None:
    share = folder()
    a, = site(1, f"--backup-target=file://{share}")
    backed_up(a, "k", "v")
    page = page_of(a)
    a.server.pause()  # a read begins by asking for the revision
    for end in "cancel", "silence":
        for _ in range(5):
            page.ask("read")
        until(lambda: len(page.processes()) == 2, "one reader, and one that waits for it")
        index = page.ask("timeline")
        expect(index["state"] == "reading" and 0 <= index["progress"] <= 1, index)
        if end == "cancel":
            page.ask("cancel")
        until(lambda: not page.processes(), f"the readers to end by {end}")
        expect_equal(page.ask("timeline")["state"], "cancelled", f"the state after {end}")
    a.server.resume()
    expect_equal((page.read()["state"], page.ask("list", prefix="k")["total"]), ("done", 1), "the next read")

    shutil.move(share, f"{folder()}/moved")
    Path(share).write_text("not a directory")
    index = page.read()
    expect(index["state"] == "failed" and f"cannot read the backup in file://{share}" in index["error"], index)
    expect_equal(page.ask("list", prefix="k")["total"], 1, "the changes that were read before")
