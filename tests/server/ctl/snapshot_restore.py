"""`orlopctl restore --snapshot` on etcd. tests/apps/kubernetes has the same under a real API server."""
import bz2
import gzip
import json
import lzma
import os
import zipfile
from pathlib import Path
from typing import Any

from common import has, lacks, typed
from testlib import ETCD, ORLOPUTL, Member, attempt, expect_equal, folder, run, test

SYSTEM, SHOP, SECRET = "/k/namespaces/kube-system", "/k/namespaces/shop", "/k/secrets/shop/password"


class Site:
    def __init__(self) -> None:
        self.etcd, self.scratch = Member("--unsafe-no-fsync", program=ETCD).start(), folder()
        self.store(SYSTEM)
        self.store(SHOP)

    def store(self, key: str, *owners: str, **metadata: Any) -> None:
        """An object whose UID is its key, among fields that only look like its own."""
        decoy = {"metadata": {"uid": "decoy"}, "uid": "decoy", "deletionTimestamp": "now"}
        own = {"uid": key, "labels": decoy, "deletionTimestamp": None, "ownerReferences": [{"uid": uid} for uid in owners]}
        self.etcd.put(key, json.dumps({"data": decoy, "metadata": own | metadata, "spec": decoy}))

    def delete(self, *keys: str) -> None:
        for key in keys:
            self.etcd.ctl("del", key)

    def save(self) -> Path:
        self.etcd.etcdctl("snapshot", "save", file := Path(folder(), "snapshot.db"))
        return file

    def restore(self, file: Path | str, *words: str, status: int = 0) -> str:
        done = self.etcd.attempt("restore", f"--snapshot={file}", *words, env={"TMPDIR": self.scratch})
        expect_equal((done.returncode, os.listdir(self.scratch)), (status, []), f"the status and the scratch files of {done}")
        return done.stdout + done.stderr

    def refusal(self, file: Path | str, *words: str, status: int = 1) -> str:
        revision = self.etcd.revision()
        said = self.restore(file, "--yes", *words, status=status)
        expect_equal(self.etcd.revision(), revision, f"the revision after {said}")
        return said


def written(data: bytes) -> Path:
    (file := Path(folder(), "input")).write_bytes(data)
    return file


def zipped(data: bytes) -> Path:
    with zipfile.ZipFile(file := Path(folder(), "input.zip"), "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("snapshot", data)
    return file


@test
def keys_return_as_in_the_newest_state_of_a_snapshot() -> None:
    site = Site()
    has(site.restore(site.save(), "", "--prefix"), "Nothing differs")  # so few records are in an inline bucket
    for i in range(16):
        site.etcd.put(b"a/\0\xff%d" % (i % 11), os.urandom(i ** 4))
    for key in "a/empty", "a/gone", "a/again":
        site.etcd.put(key, "")
    site.delete("a/again")
    site.etcd.put("a/again", "new")
    site.delete("a/gone")
    history, wanted, revision = site.save(), site.etcd.contents(), site.etcd.revision()
    site.etcd.ctl("compaction", "--physical", revision)
    for file in history, site.save(), zipped(history.read_bytes()):
        data = file.read_bytes()
        site.etcd.ctl("del", "a/", "--prefix")
        site.etcd.put("a/later", "v")
        site.etcd.put("b", "stays")
        has(site.restore(file, "a/", "--prefix", "--yes"), f"has revision {revision}.")
        expect_equal(site.etcd.contents(), wanted | {"b": "stays"}, f"the keys from {file}")
        expect_equal(file.read_bytes(), data, "the file")


@test
def a_namespace_and_a_crd_return_from_a_snapshot() -> None:
    site, crd = Site(), "/k/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com"
    widget, role, binding = "/k/example.com/widgets/shop/w", "/k/clusterroles/r", "/k/clusterrolebindings/b"
    owners = {crd: [], widget: [], role: [SHOP], binding: [role], "/k/minions/n": [], "/k/configmaps/shop/c": ["/k/minions/n"]}
    for key, uids in owners.items():
        site.store(key, *uids)
    for key, more in (widget, {"apiVersion": "example.com/v1"}), (crd, {"spec": {"versions": [{"name": "v1"}]}}):
        site.etcd.put(key, json.dumps(json.loads(site.etcd.ctl("get", key, "--print-value-only")) | more))
    site.store("/k/namespaces/ending", deletionTimestamp="now")
    file, wanted = site.save(), site.etcd.contents()
    site.delete(SHOP, *owners)
    has(site.refusal(file, "--namespace=shoq"), "there was no namespace shoq", "another snapshot")
    has(site.refusal(file, "--namespace=ending"), "already being deleted", "earlier snapshot")
    has(site.restore(file, "--namespace=shop", "--yes", status=1), "3 of 5 objects", "its CRD was deleted", "its owner is gone")
    site.restore(file, "--crd=widgets.example.com", "--yes")
    del wanted["/k/minions/n"], wanted["/k/configmaps/shop/c"]
    expect_equal(site.etcd.contents(), wanted, "the objects")


@test
def a_snapshot_of_another_kubernetes_cluster_is_refused() -> None:
    site = Site()
    file = site.save()
    site.delete(SHOP)
    site.etcd.put("app/later", "v")
    site.store(SYSTEM, uid="other")
    for words in ["--namespace=shop"], [SHOP], ["/k/names", "--prefix"], ["/", "--from-key"]:
        has(site.refusal(file, *words), "another Kubernetes cluster")
    lacks(site.restore(file, "app/", "--prefix", "--dry-run"), "Kubernetes")
    site.store("/k/namespaces/default")
    site.etcd.put(SYSTEM, "k8s:enc:aescbc:v1:key:sealed")
    has(site.restore(file, SHOP, "--yes"), "Warning: cannot tell", "1 of 1 keys")


@test
def an_encryption_key_that_is_out_of_use_needs_a_confirmation() -> None:
    site = Site()
    site.store(SECRET)
    plain = site.save()
    site.etcd.put(SECRET, b"k8s:enc:aescbc:v1:old:a:\xff")
    file = site.save()
    site.delete(SECRET)
    lacks(site.restore(file, SECRET, "--dry-run"), "Warning")
    site.etcd.put("/k/secrets/a/rotated", "k8s:enc:aescbc:v1:old2:b")
    has(site.refusal(plain, SECRET), "provider identity")
    for subject in "--namespace=shop", SECRET:
        has(site.restore(file, subject, "--dry-run", status=1), "encryption key k8s:enc:aescbc:v1:old")
    has(site.refusal(file, SECRET), "without --yes")
    terminal = typed(site.etcd, "restore", SECRET, f"--snapshot={file}")
    terminal.wait_for("Write 1 keys")
    terminal.type("y\n")
    terminal.wait_for("1 of 1 keys")
    site.delete(SECRET)
    site.etcd.put("/k/secrets/z/kept", "k8s:enc:aescbc:v1:old:c")
    lacks(site.restore(file, SECRET, "--yes"), "Warning")


@test
def a_user_who_cannot_detect_the_prefix_is_told_to_name_it() -> None:
    site = Site()
    file = site.save()
    site.delete(SHOP)
    for words in ("user add root:r", "user grant-role root root", "user add u:u", "role add r",
                  "role grant-permission r readwrite /k/ --prefix", "user grant-role u r", "auth enable"):
        site.etcd.ctl(*words.split())
    has(site.restore(file, "--namespace=shop", "--yes", "--user=u:u", status=1), "permission denied", "--etcd-prefix")
    site.restore(file, "--namespace=shop", "--yes", "--user=u:u", "--etcd-prefix=/k")
    has(site.etcd.ctl("--user=u:u", "get", SHOP), "metadata")


@test
def hashkv_refuses_a_damaged_snapshot() -> None:
    data = Site().save().read_bytes()
    expect_equal(run(ORLOPUTL, "hashkv", written(data[:-32])), run(ORLOPUTL, "hashkv", written(data)), "the hash of the bare database")
    done = attempt(ORLOPUTL, "hashkv", written(data.replace(b"decoy", b"decay")))
    expect_equal((done.returncode, done.stdout), (1, ""), "the status and the output")
    has(done.stderr, "SHA-256")


@test
def a_bad_snapshot_or_flag_changes_nothing() -> None:
    site = Site()
    file = site.save()
    data = file.read_bytes()
    changed = data.replace(b"decoy", b"decay")
    site.delete(SHOP)
    for bad, reason in ((written(changed), "SHA-256"), (zipped(changed), "input.zip: the file is corrupt"), (written(b""), "is empty"),
                        (written(data[:-32]), "no hash"), (written(data[:9000]), "the file ends"), (Path(folder()), "not a data directory"),
                        (written(gzip.compress(data)), "unpack it"), (Path(folder(), "missing"), "cannot be opened")):
        has(site.refusal(bad, "--namespace=shop"), reason, "nothing was changed")
    for flag in "--rev=2", "--time=1m", "--backup-target=file:///none", "--history=1", "--whole-cluster", "--snapshot=":
        has(site.refusal(file, SHOP, flag, status=128), "--snapshot")
    expect_equal(list(site.etcd.contents()), [SYSTEM], "the keys")


@test
def a_snapshot_that_changes_after_the_plan_is_not_restored() -> None:
    """A small plan is kept in memory. A large one is read again, which notices the change."""
    site = Site()
    wanted, small = site.etcd.contents(), site.save()
    for i in range(70):
        site.etcd.ctl("put", f"/large/{i}", stdin="decoy" * 200000)
    large = site.save()
    site.etcd.ctl("del", "/large/", "--prefix")
    site.delete(SHOP)
    for file, words, outcome in (small, [SHOP], "keys are as they were"), (large, ["/large/", "--prefix"], "has changed meanwhile"):
        terminal = typed(site.etcd, "restore", *words, f"--snapshot={file}")
        terminal.wait_for("keys and delete")
        file.write_bytes(file.read_bytes().replace(b"decoy", b"decay"))
        terminal.type("y\n")
        terminal.wait_for(outcome)
        expect_equal(site.etcd.contents(), wanted, "the keys")


@test
def the_advice_fits_a_user_of_etcd() -> None:
    site = Site()
    file = site.save()
    report = site.etcd.attempt("doctor").stdout
    has(report, "snapshot save")
    lacks(report, "--backup-target")
    data = file.read_bytes()
    for packed in gzip.compress(data), bz2.compress(data), lzma.compress(data):
        for command in ["check"], ["import", f"--data-dir={folder()}/data"]:
            has(attempt(ORLOPUTL, *command, written(packed)).stderr, "unpack it first")
    restored = Member(program=ETCD)
    said = run(ORLOPUTL, "snapshot", "restore", file, *restored.identity_flags(), f"--data-dir={folder()}/data")
    run(ORLOPUTL, *said.split("run: orloputl")[1].replace("ETCD-DIR", restored.data_dir).split())
    expect_equal(restored.start().contents(), site.etcd.contents(), "the keys after the advised export")
