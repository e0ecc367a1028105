"""`orlopctl restore` from a backup, and `orloputl backup log`. tests/kubernetes has the same under real controllers."""
import json
import os
import signal
from pathlib import Path
from typing import Any

from backups import copies
from testlib import ORLOPUTL, Member, attempt, expect, expect_equal, folder, run, spawn, test, until, wait_backed_up

SHOP, CRD = "/k/namespaces/shop", "/k/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com"


class Site:
    def __init__(self) -> None:
        self.target, self.scratch = f"file://{folder()}", folder()
        self.env = {"TMPDIR": self.scratch}
        self.member = Member(f"--backup-target={self.target}", "--bcrypt-cost=4").start()
        until(lambda: copies(self.member) > 0, "the first base backup")

    def store(self, key: str, *owners: str, **metadata: Any) -> int:
        """An object whose UID is its key."""
        references = [{"uid": owner, "controller": True} for owner in owners]
        return self.member.put(key, json.dumps({"metadata": {"uid": key, "ownerReferences": references} | metadata}))

    def delete(self, *keys: str) -> None:
        for key in keys:
            self.member.ctl("del", key)

    def forget(self) -> None:
        """Leaves the past to the backup alone."""
        revision = self.member.put("tick", "")
        self.member.ctl("compaction", revision)
        wait_backed_up(self.target, revision)

    def restore(self, *words: object, status: int = 0) -> str:
        done = self.member.attempt("restore", f"--backup-target={self.target}", *words, env=self.env)
        expect_equal((done.returncode, os.listdir(self.scratch)), (status, []), f"the status and the scratch files of {done}")
        return done.stdout + done.stderr

    def written(self, after: int) -> list[str]:
        """In the order of the writes, if each was a transaction of its own."""
        rows = [json.loads(line) for line in self.member.ctl("dump", "/k/").splitlines()]
        return [row["key"] for row in sorted(rows, key=lambda row: row["mod_revision"]) if row["mod_revision"] > after]


def has(text: str, *parts: str) -> None:
    for part in parts:
        expect(part in text, f"{part!r} is not in: {text}")


@test
def a_namespace_returns_in_order_and_nothing_is_overwritten() -> None:
    site = Site()
    web, old, secret = "/k/deployments/shop/web", "/k/deployments/shop/again", "/k/secrets/shop/sealed"
    wanted = [SHOP, "/k/serviceaccounts/shop/default", "/k/persistentvolumeclaims/shop/data", web, "/k/configmaps/shop/of-web",
              "/k/pods/shop/bare", secret]
    for key in "/k/namespaces/kube-system", "/k/configmaps/shop-2/gone", old, *wanted[:4], wanted[5]:
        site.store(key)
    site.store(wanted[4], web)
    site.store("/k/pods/shop/web-1", web)
    site.store("/k/replicasets/shop/again-1", old)
    site.member.put(secret, b"k8s:enc:\xff\x00")
    site.member.ctl("put", "/k/example.com/locks/shop/x", "x", f"--lease={site.member.ctl('lease', 'grant', 900).split()[1]}")
    began = site.store(SHOP, deletionTimestamp="now")
    site.delete(*(key for key in site.member.ctl("get", "/k/", "--prefix", "--keys-only").split() if "/shop" in key and key != SHOP))
    site.forget()
    has(site.restore("--namespace=shop", "--yes", status=1), "still being deleted", "--overwrite")
    site.store(SHOP, deletionTimestamp="now", finalizers=[])
    site.delete(SHOP)
    before = site.store(old, uid="new")

    has(site.restore("--namespace=shop", "--dry-run"), f"with revision {began}.", secret, f"{old} (created again)",
        "again-1: the garbage collector would remove it")
    has(site.restore("--namespace=shop", status=1), "pass --yes")
    has(site.restore("--namespace=shoq", status=1), "no deletion of namespace shoq")
    has(site.restore("--namespace=shop", f"--rev={began}", status=1), "already being deleted")
    expect_equal(site.written(before), [], "what was written without a yes")
    site.restore("--namespace=shop", "--yes", "--max-txn-ops=1")
    expect_equal(site.written(before), wanted, "what was written")
    has(site.restore("--namespace=shop", "--yes"), "nothing to restore")
    before = site.member.revision()
    site.restore("--namespace=shop", "--yes", "--overwrite")
    expect_equal(site.written(before), [old, "/k/replicasets/shop/again-1"], "what --overwrite wrote")


@test
def an_encrypted_crd_returns_as_it_was_before_its_deletion() -> None:
    site, first, second = Site(), "/k/example.com/widgets/a/first", "/k/example.com/widgets/gone/second"
    for key in "/k/namespaces/kube-system", "/k/namespaces/a", "/k/namespaces/gone", "/other/namespaces/kube-system":
        site.store(key)
    for key in CRD, first, second, "/k/secrets/a/perhaps-owned":
        site.member.put(key, "k8s:enc:alive")
    began = site.member.put(CRD, "k8s:enc:deleting")
    site.member.put(CRD, "k8s:enc:terminating")
    site.delete(first, second, "/k/secrets/a/perhaps-owned", CRD, "/k/namespaces/gone")
    site.forget()
    has(site.restore("--crd=widgets.example.com", status=128), "choose one with --etcd-prefix")
    has(site.restore("--crd=widgets.example.com", "--etcd-prefix=k/", "--yes"), f"with revision {began}.", "inferred",
        "second: its namespace was deleted", "perhaps-owned: it was deleted too")
    expect_equal(site.written(began), [CRD, first], "what was written")
    expect_equal(site.written(site.member.revision() - 1), [first], "the last write, which must follow that of the CRD")
    expect_equal(site.member.contents()[CRD], "k8s:enc:alive", "the CRD")


@test
def a_range_is_restored_from_the_backup() -> None:
    site = Site()
    good = [site.member.put(key, "old") for key in ("a", "a/1", "a/2", "a/3", "b")][-1]
    site.member.ctl("del", "a", "c")
    for key in "a/2", "a/new":
        site.member.put(key, "new")
    site.forget()
    has(site.restore("a/", "--prefix", f"--rev={good}", "--dry-run"), "+ a/1", "~ a/2", "- a/new")
    has(site.restore("a/", "a/3", f"--rev={good}", "--only-missing", "--yes"), "exists with other content: a/2")
    site.restore("a", f"--rev={good}", "--yes")
    expect_equal(site.member.contents(), {"a": "old", "a/1": "old", "a/2": "new", "a/new": "new", "tick": ""}, "the keys")
    site.restore("a/2", "--from-key", f"--rev={good}", "--yes")
    expect_equal(site.member.contents(), dict.fromkeys(("a", "a/1", "a/2", "a/3", "b"), "old"), "the keys")
    has(site.restore("a", "--rev=999", status=1), "the backup ends at")
    stranger = Member("--initial-cluster-token=other").start()
    expect_equal(stranger.attempt("restore", "a", "--time=now", "--yes", f"--backup-target={site.target}").returncode, 1,
                 "the status for the backup of another cluster")

    dump = run(ORLOPUTL, "backup", "dump", "a/", f"--target={site.target}", f"--revision={good}")
    stranger.put("a/2", "mine")
    expect_equal(stranger.ctl("load", "--dry-run", stdin=dump), "+ a/1\told\n~ a/2\tmine -> old\n+ a/3\told\n", "the preview")
    expect_equal(stranger.contents(), {"a/2": "mine"}, "the keys after a preview")
    stranger.ctl("load", "--only-missing", stdin=dump)
    expect_equal(stranger.contents(), {"a/1": "old", "a/2": "mine", "a/3": "old"}, "the loaded keys")


@test
def the_log_lists_what_changed_and_who_changed_it() -> None:
    site, root = Site(), "--user=root:secret"
    first = site.member.put("app/a", "1")
    site.member.put("other", "app/")
    lease = site.member.ctl("lease", "grant", 900).split()[1]
    site.member.ctl("put", "app/line\nbreak", "1", f"--lease={lease}")
    site.member.ctl("txn", stdin='mod("app/a") = "0"\n\nput app/never 1\n\n\n')
    site.member.restart()
    site.member.ctl("lease", "revoke", lease)
    for command in "user add root:secret", "role add root", "user grant-role root root", "auth enable":
        site.member.ctl(*command.split())
    site.member.ctl("put", "app/a", "2", root)
    site.member.ctl("del", "a", "z", root)
    site.member.stop()

    log = [ORLOPUTL, "backup", "log", f"--target={site.target}"]
    rows = [line.split(", ") for line in run(*log, "app/", env=site.env).splitlines()]
    expect_equal([(int(revision) - first, *rest) for _, revision, *rest in rows],
                 [(0, "-", "CREATE", "app/a"), (2, "-", "CREATE", r'"app/line\nbreak"'), (3, "-", "DELETE", r'"app/line\nbreak"'),
                  (4, "root", "UPDATE", "app/a"), (5, "root", "DELETE", "app/a")], "the changes")
    late = [json.loads(line) for line in run(*log, "--contains=p/a", f"--since={rows[3][0]}", "-w", "json").splitlines()]
    expect_equal([(row.get("prev_value"), row.get("value")) for row in late], [("1", "2"), ("2", None)], "the values")
    expect_equal(attempt(*log, "--since=soon").returncode, 128, "the status for an invalid time")


@test
def the_log_names_a_gap_and_continues_after_it() -> None:
    site = Site()
    site.member.put("before", "")
    site.member.restart()
    lost = site.member.put("lost", "")
    site.member.restart("--backup-copy-interval=1s")
    until(lambda: copies(site.member) > 0, "a later base backup")
    site.member.put("after", "")
    site.member.stop()
    middle = sorted({path.parent for path in Path(site.target.removeprefix("file://")).glob("*/*/log-*")})[1]
    for path in middle.glob("log-*"):
        path.unlink()
    done = attempt(ORLOPUTL, "backup", "log", f"--target={site.target}")
    expect_equal([line.split(", ")[-1] for line in done.stdout.splitlines()], ["before", "after"], f"the keys of {done}")
    has(done.stderr, f"lacks the changes after revision {lost - 1}, until revision {lost}")


@test
def an_interrupted_reading_leaves_no_files() -> None:
    site = Site()
    wait_backed_up(site.target, site.member.put("large", "x" * 1000000))
    for end in "signal", "closed pipe":
        process = spawn(ORLOPUTL, "backup", "dump", f"--target={site.target}", env=site.env)
        assert process.stdout is not None
        process.stdout.read(1)  # it now waits for the pipe
        expect(os.listdir(site.scratch), "there is no scratch directory")
        if end == "signal":
            process.send_signal(signal.SIGTERM)
        process.stdout.close()
        expect_equal((process.wait() != 0, os.listdir(site.scratch)), (True, []), f"the failure and the files after a {end}")
