"""`orlopctl restore` from a backup, and `orloputl backup log`. tests/apps/kubernetes has the same under real controllers."""
import json
import os
import re
import shutil
import signal
import socket
import time
import zlib
from pathlib import Path
from typing import Any

from backups import copies
from testlib import (
    ORLOPCTL,
    ORLOPUTL,
    PATIENCE,
    Clock,
    Member,
    Terminal,
    attempt,
    backup_ranges,
    expect,
    expect_equal,
    folder,
    run,
    spawn,
    test,
    until,
    wait_backed_up,
)

SHOP, CRD = "/k/namespaces/shop", "/k/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com"


class Site:
    def __init__(self, *flags: str, env: dict[str, str] | None = None) -> None:
        self.target, self.scratch = f"file://{folder()}", folder()
        self.env = {"TMPDIR": self.scratch}
        self.member = Member(f"--backup-target={self.target}", "--bcrypt-cost=4", *flags, env=env).start()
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

    def ask(self, *words: object) -> Terminal:
        """A restore that has made its plan, and waits for the answer."""
        terminal = Terminal(ORLOPCTL, f"--endpoints={self.member.url}", f"--dial-timeout={PATIENCE}s", f"--command-timeout={PATIENCE}s",
                            "restore", *words)
        terminal.wait_for("objects of namespace shop?")
        return terminal

    def written(self, after: int) -> list[str]:
        """In the order of the writes, if each was a transaction of its own."""
        rows = [json.loads(line) for line in self.member.ctl("dump", "/k/").splitlines()]
        return [row["key"] for row in sorted(rows, key=lambda row: row["mod_revision"]) if row["mod_revision"] > after]


def has(text: str, *parts: str) -> None:
    for part in parts:
        expect(part in text, f"{part!r} is not in: {text}")


def forerunners(plan: str) -> list[str]:
    return re.findall(r"^\+ (\S+).*\n    note: it was deleted in the minute before", plan, re.M)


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
    lease = site.member.ctl("lease", "grant", 900).split()[1]
    site.member.ctl("put", "/k/example.com/locks/shop/x", "x", f"--lease={lease}")
    began = site.store(SHOP, deletionTimestamp="now")
    site.member.ctl("lease", "revoke", lease)
    site.delete(*(key for key in site.member.ctl("get", "/k/", "--prefix", "--keys-only").split() if "/shop" in key and key != SHOP))
    site.forget()
    has(site.restore("--namespace=shop", "--yes", status=1), "still being deleted", "--overwrite")
    site.store(SHOP, deletionTimestamp="now", finalizers=[])
    site.delete(SHOP)
    before = site.store(old, uid="new")

    has(site.restore("--namespace=shop", "--dry-run", status=1), f"with revision {began}.", secret, f"{old}: it was created again",
        "again-1: the garbage collector would remove it")
    has(site.restore("--namespace=shop", status=1), "pass --yes")
    has(site.restore("--namespace=shoq", status=1), "no deletion of namespace shoq")
    has(site.restore("--namespace=shop", f"--rev={began}", status=1), "already being deleted")
    expect_equal(site.written(before), [], "what was written without a yes")
    has(site.restore("--namespace=shop", "--yes", "--max-txn-ops=1", status=1), "7 of 8 objects", "could not be restored")
    expect_equal(site.written(before), wanted, "what was written")
    has(site.restore("--namespace=shop", "--yes", status=1), "nothing to restore")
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
    has(site.restore("--crd=widgets.example.com", "--etcd-prefix=k/", "--yes", status=1), f"with revision {began}.", "inferred",
        "second: its namespace was deleted", "perhaps-owned: it was deleted too")
    expect_equal(site.written(began), [CRD, first], "what was written")
    expect_equal(site.written(site.member.revision() - 1), [first], "the last write, which must follow that of the CRD")
    expect_equal(site.member.contents()[CRD], "k8s:enc:alive", "the CRD")


@test
def the_search_needs_a_current_backup_and_names_earlier_deletions() -> None:
    site, alive = Site(), []
    site.store("/k/namespaces/kube-system")
    for uid in "first", "second":
        alive.append(site.store(SHOP, uid=uid))
        site.delete(SHOP)
    has(site.restore("--namespace=shop", "--dry-run"), f"with revision {alive[1] + 1}.", f"To undo that one, pass --rev {alive[0]}.")
    end = site.member.revision()
    site.member.restart(f"--backup-target=file://{folder()}")
    site.store(SHOP, uid="third")
    site.delete(SHOP)
    has(site.restore("--namespace=shop", "--yes", status=1), f"ends at revision {end},", f"cluster is at revision {end + 2},")
    has(site.restore("--namespace=shop", f"--rev={alive[0]}", "--dry-run"), SHOP)
    has(site.restore("a", "--time=@" + str(time.time_ns() // 1000000), status=1), "or --time now")
    site.restore("/k/namespaces/kube-system", "--time=now")


@test
def the_backup_of_an_earlier_cluster_is_named() -> None:
    site = Site()
    site.store("/k/namespaces/kube-system")
    alive = site.store(SHOP)
    site.delete(SHOP)
    site.member.stop()
    old = backup_ranges(site.target)[0]["cluster"]
    site.member = Member(f"--backup-target={site.target}", "--initial-cluster-token=new").start()
    site.store("/k/namespaces/kube-system")
    until(lambda: copies(site.member) > 0, "a base backup of the new cluster")
    has(site.restore("--namespace=shop", status=1), "no deletion", f"--cluster selects one of: {old}")
    has(site.restore("--namespace=shop", f"--rev={alive}", status=1), "backups of other clusters")
    has(site.restore("--namespace=shop", f"--cluster={old}", "--dry-run"), "another cluster or history", SHOP)


@test
def an_undo_after_a_rollback_reads_the_clusters_own_history() -> None:
    site, image = Site(), f"{folder()}/image"
    site.store("/k/namespaces/kube-system")
    site.member.stop()
    shutil.copytree(site.member.data_dir, image)
    site.member.start()
    lost = site.store(SHOP, uid="abandoned")
    wait_backed_up(site.target, lost)
    then, abandoned = f"--time=@{time.time_ns() // 1000000}", backup_ranges(site.target)[-1]["history"]
    wait_backed_up(site.target, site.member.put("tick", ""))
    site.member.stop()
    shutil.rmtree(site.member.data_dir)
    os.rename(image, site.member.data_dir)
    site.member.start()
    alive = site.store(SHOP, uid="present")
    site.delete(SHOP)
    has(site.restore(SHOP, f"--rev={alive}", "--dry-run"), "present")
    has(site.restore(SHOP, f"--rev={lost}", "--dry-run", status=1), "a recovery or a boot skipped it")
    for words in [f"--rev={lost}", f"--history={abandoned}"], [then]:
        has(site.restore(SHOP, *words, "--dry-run"), "abandoned")
    site.restore("--namespace=shop", "--yes")
    has(site.member.contents()[SHOP], "present")
    has(site.restore(SHOP, "--time=now"), "Nothing differs")


@test
def no_source_restores_a_secret_whose_key_is_out_of_use() -> None:
    site, secret, live, widget = Site(), "/k/secrets/shop/password", "/k/secrets/a/live", "/k/example.com/widgets/shop/w"
    old, new = (f"k8s:enc:aescbc:v1:aescbckey-2026-03-01T09:{minute}:07Z:" for minute in (14, 15))
    for key in "/k/namespaces/kube-system", SHOP:
        site.store(key)
    site.member.put(widget, old + "\x01")
    then = f"--rev={site.member.put(secret, old + 'x:')}"  # ciphertext that looks like a part of the name
    site.store(SHOP, deletionTimestamp="now")
    site.delete(secret, widget, SHOP)
    before = site.member.put(live, new + "\x01")
    has(site.member.attempt("restore", secret, then, "--yes").stderr, "no live object of that resource uses", "without --yes")
    has(site.restore(widget, then, "--yes", status=1), "no live Secret uses")
    expect_equal(site.written(before), [], "what was written")
    has(site.restore("--namespace=shop", "--yes", status=1), f"{secret}: it needs the encryption key {old[:-1]}", f"{widget}: it needs",
        "2 of the objects")
    expect_equal(site.written(before), [SHOP], "what the undo has written")
    site.member.put(live, old + "\x01")
    site.member.ctl("restore", secret, then, "--yes")
    site.member.ctl("restore", widget, then, "--yes")


@test
def every_custom_resource_keeps_a_version_of_its_crd() -> None:
    site, first, second = Site(), "/k/example.com/widgets/shop/first", "/k/example.com/widgets/shop/second"

    def crd(*versions: str) -> int:
        spec = {"versions": [{"name": name} for name in versions]}
        return site.member.put(CRD, json.dumps({"metadata": {"uid": CRD}, "spec": spec, "status": {"storedVersions": versions}}))

    def widget(key: str, version: str) -> int:
        return site.member.put(key, json.dumps({"apiVersion": f"example.com/{version}", "metadata": {"uid": key}}))

    def refusal(*words: str) -> str:
        before, done = site.member.revision(), site.member.attempt("restore", *words, "--yes")
        expect_equal((done.returncode, site.member.revision()), (1, before), f"the status and the revision after {done}")
        return done.stderr

    for key in "/k/namespaces/kube-system", SHOP:
        site.store(key)
    crd("v1alpha1")
    encrypted = f"--rev={site.member.put(first, 'k8s:enc:aescbc:v1:key:')}"
    then = f"--rev={widget(first, 'v1alpha1')}"
    site.delete(first)
    crd("v1")
    for words in [first], ["--namespace=shop"]:
        has(refusal(*words, then), "have version v1alpha1, which the CRD widgets.example.com no longer has")
    has(refusal("--namespace=shop", encrypted), "may have version v1alpha1")
    widget(second, "v1")
    has(refusal(CRD, then), "lacks version v1, which live objects have")
    expect_equal(site.member.attempt("restore", "/k/", "--prefix", then, "--dry-run").stderr, "", "the warnings if all is restored")
    crd("v1", "v1alpha1")
    site.member.ctl("restore", first, then, "--yes")
    for value, encoding in (b"{", "an unknown form"), (b"\xd9\xd9\xf7\xa0", "CBOR"):
        unreadable = f"--rev={site.member.put(first, value)}"
        has(refusal(CRD, then), f"live objects of the CRD widgets.example.com are stored in {encoding}")
    site.delete(first)
    has(refusal(first, unreadable), "objects to restore of the CRD widgets.example.com are stored in CBOR")


@test
def overwrite_destroys_no_volume() -> None:
    site, claims, sets = Site(), "/k/persistentvolumeclaims/shop/", "/k/statefulsets/shop/"
    top, plain = "/k/example.com/databases/shop/top", sets + "plain"
    for key in "/k/namespaces/kube-system", SHOP, claims + "data", top, plain:
        site.store(key)
    then = site.store(claims + "same")
    site.store(claims + "same", labels={})
    for key in claims + "data", top, plain:
        site.store(key, uid=f"new {key}")
    site.store(sets + "middle", f"new {top}")
    before = site.store(claims + "owned", sets + "middle")
    words = "restore", "--namespace=shop", f"--rev={then}", "--overwrite"
    has(site.member.attempt(*words, "--yes").stdout, f"! left out {claims}data: the old claim had no volume",
        f"top: replacing it would delete {claims}owned", "it was created again, and the garbage collector")
    expect_equal(site.written(before), [claims + "same", plain], "what was written")

    site.store(plain, uid="newer")
    site.delete(claims + "same")
    site.member.put(claims + "same", "k8s:enc:new")
    has(site.member.attempt(*words, "--dry-run").stdout, "same: replacing it could delete the new",
        f"plain: replacing it could delete {claims}same")


@test
def a_claim_replaces_a_new_one_only_while_its_volume_waits() -> None:
    site, owner = Site(), "/k/statefulsets/shop/db"

    def install(life: str, policy: str) -> int:
        for name in "waits", "gone":
            uid = f"{name}-{life}"
            metadata = {"uid": uid, "ownerReferences": [{"uid": life}] * (name == "waits")}
            site.member.put(f"/k/persistentvolumeclaims/shop/{name}", json.dumps({"metadata": metadata, "spec": {"volumeName": uid}}))
            site.member.put(f"/k/persistentvolumes/{uid}", json.dumps(
                {"metadata": {"uid": f"{policy} {uid}"}, "spec": {"claimRef": {"uid": uid}, "persistentVolumeReclaimPolicy": policy}}))
        return site.store(owner, uid=life)

    for key in "/k/namespaces/kube-system", SHOP:
        site.store(key)
    then = install("old", "Retain")
    site.delete("/k/persistentvolumes/gone-old")
    before = install("new", "Delete")
    site.forget()
    has(site.restore("--namespace=shop", f"--rev={then}", "--overwrite", "--yes", "--max-txn-ops=1", status=1),
        "2 of 3 objects", "volume gone-old was deleted", "waits-new is kept")
    expect_equal(site.written(before), ["/k/persistentvolumes/waits-new", owner, "/k/persistentvolumeclaims/shop/waits"], "the writes")
    has(site.member.contents()["/k/persistentvolumes/waits-new"], '"Delete waits-new"', 'Policy": "Retain"')
    expect(json.loads(site.member.ctl("dump", owner))["create_revision"] > before, "watchers saw no deletion of the new owner")


@test
def a_deletion_of_hours_ago_is_named_and_an_empty_copy_is_noticed() -> None:
    clock = Clock(-3 * 3600)
    site = Site(env=clock.env)
    alive = [site.store(key) for key in ("/k/namespaces/kube-system", SHOP)][-1]
    site.delete(SHOP)
    site.store(SHOP, uid="copy")
    site.member.stop()
    clock.set_offset(0)
    site.member.restart("--backup-delay=12s")
    wait_backed_up(site.target, site.member.revision())
    site.delete(SHOP)
    has(site.restore("--namespace=shop", "--dry-run"), f"To undo that one, pass --rev {alive}.", "nearly empty")


@test
def a_base_backup_ahead_of_the_log_hides_no_deletion() -> None:
    site = Site()
    site.store("/k/namespaces/kube-system")
    site.store(SHOP)
    site.delete(SHOP)
    alive = site.store(SHOP, uid="second")
    site.member.restart("--backup-delay=8s", "--backup-copy-interval=1s", "--backup-verify-interval=0")
    until(lambda: copies(site.member) > 0, "a later base backup")
    site.delete(SHOP)
    wait_backed_up(site.target, alive + 1)
    has(site.restore("--namespace=shop", "--dry-run"), f"with revision {alive + 1}.")


@test
def an_uninstall_is_found_in_a_backup_that_was_encrypted_later() -> None:
    site, key = Site(), f"{folder()}/key"
    release, job = "/k/secrets/shop/sh.helm.release.v1.app.v1", "/k/jobs/shop/migrate"
    run(ORLOPUTL, "backup", "keygen", key)
    site.member.restart(f"--backup-key-file={key}")
    until(lambda: copies(site.member) > 0, "an encrypted base backup")
    words = "--namespace=shop", f"--backup-key-file={key}", "--dry-run"
    for value in "k8s:enc:", json.dumps({"metadata": {"uid": release, "labels": {"status": "uninstalling"}}}):
        alive = [site.store(name) for name in ("/k/namespaces/kube-system", SHOP, job, release)][-1]
        if value.startswith("k8s:enc:"):
            site.member.put(release, "k8s:enc:deployed")
        site.member.put(release, value)
        site.delete(job, release, SHOP)
        plan = site.restore(*words)
        expect_equal(forerunners(plan), [job, release], plan)
        has(plan, "are not searched")
        expect("Helm was uninstalling" not in plan, plan)
    has(site.restore(*words, f"--rev={alive + 1}"), "Helm was uninstalling", "note: this Job had not finished")


@test
def objects_that_were_deleted_in_the_minute_before_return_as_they_were_last() -> None:
    clock = Clock(-1800)
    site = Site(env=clock.env)
    long_ago, web, replicas, pod, bare, claim, again, updated, orphan = (f"/k/{name}" for name in (
        "configmaps/shop/long-ago", "deployments/shop/web", "replicasets/shop/web-1", "pods/shop/web-1-a", "pods/shop/bare",
        "persistentvolumeclaims/shop/data", "configmaps/shop/again", "secrets/shop/updated", "secrets/shop/orphan"))
    for key in "/k/namespaces/kube-system", SHOP, long_ago, web, bare, claim, again, updated:
        site.store(key)
    for key, owner in (replicas, web), (pod, replicas), (orphan, long_ago):
        site.store(key, owner)
    site.delete(long_ago)
    wait_backed_up(site.target, site.member.revision())
    clock.set_offset(-900)
    site.delete(again)
    site.store(web, labels={"last": "value"})
    site.store(again, uid="second")
    expected = {key: value for key, value in site.member.contents().items() if key not in (pod, orphan)}
    site.member.ctl("put", "/k/example.com/locks/shop/x", "x", f"--lease={site.member.ctl('lease', 'grant', 900).split()[1]}")
    for key in claim, bare:
        site.store(key, deletionTimestamp="now")
    site.delete(web, replicas, pod, bare, orphan, "/k/example.com/locks/shop/x")
    site.store(updated, labels={"later": "update"})
    expected[updated] = site.member.contents()[updated]
    site.store(SHOP, deletionTimestamp="now")
    site.delete(claim, again, updated, SHOP)
    output = site.restore("--namespace=shop", "--yes")
    expect_equal(forerunners(output), [web, claim, bare, replicas], output)
    expect_equal(site.member.contents(), expected, "the objects")


@test
def of_two_deleted_services_with_one_address_only_one_returns() -> None:
    site, first, second = Site(), "/k/services/specs/shop/first", "/k/services/specs/shop/second"
    for key in "/k/namespaces/kube-system", SHOP:
        site.store(key)
    for key in first, second:
        site.member.put(key, json.dumps({"metadata": {"uid": key}, "spec": {"clusterIP": "10.0.0.1"}}))
        site.delete(key)
    site.delete(SHOP)
    has(site.restore("--namespace=shop", "--yes", status=1), "its cluster IP 10.0.0.1 was given to")
    expect_equal(len({first, second} & set(site.member.contents())), 1, "the number of Services")


@test
def the_objects_of_an_earlier_namespace_of_that_name_stay_deleted() -> None:
    site, first, second = Site(), "/k/configmaps/shop/first", "/k/configmaps/shop/second"
    site.store("/k/namespaces/kube-system")
    for key in first, second:
        site.store(SHOP, uid=key)
        site.store(key)
        site.delete(key, SHOP)
    plan = site.restore("--namespace=shop", "--dry-run")
    expect(forerunners(plan) == [second] and first not in plan, plan)


@test
def the_last_line_gives_the_revision_before_a_longer_burst() -> None:
    clock = Clock(-1800)
    site, keys = Site(env=clock.env), [f"/k/configmaps/shop/{n}" for n in range(3)]
    alive = [site.store(key) for key in ("/k/namespaces/kube-system", SHOP, *keys)][-1]
    start = clock.now()
    for n, key in enumerate([*keys, SHOP]):
        clock.set_offset(start + 40 * (n + 1) - time.time())
        site.delete(key)
        wait_backed_up(site.target, site.member.revision())
    output = site.restore("--namespace=shop", "--yes")
    expect(output.endswith(f"pass --rev {alive}.\n"), output)
    expect_equal([key for key in keys if key in site.member.contents()], keys[2:], "the objects of the last minute")
    site.restore("--namespace=shop", "--yes", f"--rev={alive}")
    expect(set(keys) <= set(site.member.contents()), "that revision restores the rest")


def compressed(document: dict[str, Any]) -> bytes:
    """As the API server stores it with --storage-compression-config."""
    plain, deflate, crc = json.dumps(document).encode().ljust(200), zlib.compressobj(wbits=-15), 0xffffffff
    magic, body = b"\0k8s\1", bytes([len(plain) & 127 | 128, len(plain) >> 7]) + deflate.compress(plain) + deflate.flush()
    for byte in magic + body:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return magic + (crc ^ 0xffffffff).to_bytes(4, "little") + body


@test
def compressed_objects_count_as_plain_ones_do() -> None:
    site, widget = Site(), "/k/example.com/widgets/shop/first"
    bare, owned, damaged = (f"/k/pods/shop/{name}" for name in ("bare", "owned", "damaged"))

    def store(key: str, metadata: dict[str, Any] | None = None, **fields: Any) -> int:
        return site.member.put(key, compressed({"metadata": {"uid": key} | (metadata or {})} | fields))

    site.store("/k/namespaces/kube-system")
    store(SHOP)
    store(CRD, spec={"versions": [{"name": "v1beta1"}]})
    store(widget, apiVersion="example.com/v1beta1")
    store(owned, {"ownerReferences": [{"uid": widget, "controller": True}]})
    site.member.put(damaged, compressed({"metadata": {"uid": damaged}})[:-1])
    store(bare)
    stored = site.member.ctl("get", bare, "--hex")
    began = store(SHOP, {"deletionTimestamp": "now"})
    site.delete(widget, bare, owned, damaged, SHOP)
    store(CRD, spec={"versions": [{"name": "v1"}]})
    output = site.restore("--namespace=shop", "--yes", status=1)
    has(output, f"with revision {began}.", "objects to restore have version v1beta1", f"had a controller: {damaged}\n")
    expect("inferred" not in output, output)
    before = store(CRD, spec={"versions": [{"name": "v1beta1"}]})
    site.restore("--namespace=shop", "--yes")
    expect_equal((sorted(site.written(before)), site.member.ctl("get", bare, "--hex")), ([widget, SHOP, bare], stored), "what returns")


@test
def a_running_deletion_is_cancelled_before_anything_else_is_written() -> None:
    site, early, late = Site(), "/k/configmaps/shop/early", "/k/configmaps/shop/late"
    then = [site.store(key) for key in ("/k/namespaces/kube-system", SHOP, early, late)][-1]
    words, intact = ("--namespace=shop", f"--rev={then}", "--overwrite"), site.member.contents()
    for meanwhile in "updated", "removed", "created again":
        site.store(SHOP, deletionTimestamp="now")
        site.delete(early)
        terminal = site.ask(*words)
        site.delete(late)
        site.store(SHOP, deletionTimestamp="now", finalizers=[])
        if meanwhile != "updated":
            site.delete(SHOP)
        before = site.store(SHOP, uid="new") if meanwhile == "created again" else site.member.revision()
        terminal.type("y\n")
        expect_equal((terminal.wait_exit(), site.written(before)), (1, []) if meanwhile == "created again" else (0, [SHOP, early, late]),
                     f"the result if it is {meanwhile}: {terminal.text()}")
        expect(meanwhile == "created again" or site.member.contents() == intact, f"the keys differ if it is {meanwhile}")


@test
def an_interrupted_restore_says_that_it_is_incomplete() -> None:
    site = Site()
    then = [site.store(key) for key in ("/k/namespaces/kube-system", SHOP)][-1]
    site.delete(SHOP)
    terminal = site.ask("--namespace=shop", f"--rev={then}")
    site.member.server.pause()
    terminal.type("y\n")
    status = Path(f"/proc/{terminal.process.pid}/status")
    until(lambda: int(status.read_text().split("SigCgt:")[1].split()[0], 16) & 1 << signal.SIGTERM - 1, "the first write")
    terminal.process.terminate()
    terminal.wait_for("the restore is incomplete")
    site.member.kill()
    expect_equal(terminal.wait_exit(), -signal.SIGTERM, "the status")


@test
def a_target_that_is_wrong_or_silent_is_named() -> None:
    site, empty = Site(), f"file://{folder()}"
    site.store("/k/namespaces/kube-system")
    for words in ("--namespace=shop",), ("a", "--rev=1"):
        has(site.restore(*words, f"--backup-target={empty}", status=1), empty)
    text = site.restore("a", "--rev=1", f"--backup-key-file={site.scratch}/none", status=1)
    expect("--cluster" not in text and "--rev" not in text, f"unrelated advice in: {text}")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        env = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{silent.getsockname()[1]}", "AWS_REGION": "test", "AWS_ACCESS_KEY_ID": "id",
               "AWS_SECRET_ACCESS_KEY": "secret"}
        terminal = Terminal(ORLOPCTL, f"--endpoints={site.member.url}", "restore", "--namespace=shop", "--backup-target=s3://bucket/a",
                            env=env)
        terminal.wait_for("Still reading the backup in s3://bucket/a")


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

    done = attempt(ORLOPUTL, "backup", "dump", "a/", f"--target={site.target}", f"--revision={good}")
    has(done.stderr, f"revision {good}.")
    dump = done.stdout
    stranger.put("a/2", "mine")
    expect_equal(stranger.ctl("load", "--dry-run", stdin=dump), "+ a/1\told\n~ a/2\tmine -> old\n+ a/3\told\n", "the preview")
    expect_equal(stranger.contents(), {"a/2": "mine"}, "the keys after a preview")
    stranger.ctl("load", "--only-missing", stdin=dump)
    expect_equal(stranger.contents(), {"a/1": "old", "a/2": "mine", "a/3": "old"}, "the loaded keys")
    has(stranger.attempt("load", "--only-missing", stdin='{"key": "a/1", "value": ""}').stderr, "1 keys exist")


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
