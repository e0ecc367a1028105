"""The rules that every restore of Kubernetes' objects obeys. tests/apps/kubernetes has them under real controllers."""
import json
import os
import shlex
from typing import Any

from common import has, lacks, typed
from objects import field, integer, stored
from testlib import ORLOPCTL, Member, expect, expect_equal, folder, spawn, test

SHOP, CRD = "/registry/namespaces/shop", "/registry/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com"
WIDGET = "/registry/example.com/widgets/shop/w"


def key(resource: str, name: str) -> str:
    return f"/registry/{resource}/shop/{name}"


class Cluster:
    def __init__(self) -> None:
        self.member = Member("--unsafe-no-fsync", "--bcrypt-cost=4").start()
        for name in "/registry/namespaces/kube-system", SHOP, CRD:
            self.store(name)

    def store(self, name: str, *owners: str, meta: dict[str, Any] | None = None, **fields: Any) -> str:
        """Its UID is its key, unless `meta` has another. Returns the flag for that revision."""
        references = [{"uid": uid, "controller": True, "kind": "Widget", "name": uid.split("/")[-1]} for uid in owners]
        metadata = {"uid": name} | ({"ownerReferences": references} if owners else {}) | (meta or {})
        return f"--rev={self.member.put(name, json.dumps({'apiVersion': 'example.com/v1', 'metadata': metadata} | fields))}"

    def delete(self, *names: str) -> None:
        for name in names:
            self.member.ctl("del", name)

    def read(self, name: str) -> Any:
        text = self.member.ctl("get", name, "-w=object")
        return json.loads(text) if text else None

    def restore(self, *words: str, status: int = 0) -> str:
        before = self.member.revision()
        dry = self.member.attempt("restore", *words, "--dry-run")
        expect_equal((dry.returncode, self.member.revision()), (status, before), f"the status and the revision after {dry}")
        done = self.member.attempt("restore", *words, "--yes")
        expect_equal(done.returncode, status, f"the status of {done}")
        return done.stdout + done.stderr

    def refusal(self, *words: str) -> str:
        before, said = self.member.revision(), self.restore(*words, status=1)
        expect_equal(self.member.revision(), before, f"the revision after {said}")
        return said


def forms(name: str) -> list[list[str]]:
    return [[name], [name.rsplit("/", 1)[0], "--prefix"], ["--namespace=shop", "--overwrite"]]


@test
def an_undo_over_a_live_object_keeps_what_kubernetes_has_decided() -> None:
    c = Cluster()
    for words in *forms(WIDGET), ["--crd=widgets.example.com", "--overwrite"]:
        then = c.store(WIDGET, meta={"generation": 2, "labels": {"a": "1"}}, spec={"size": 1}, status={"observedGeneration": 2})
        live = {"generation": 3, "finalizers": ["hold"], "deletionTimestamp": "now"}
        c.store(WIDGET, SHOP, meta=live, spec={"size": 2}, status={"observedGeneration": 3})
        wanted = c.read(WIDGET) | {"spec": {"size": 1}}
        wanted["metadata"] |= {"generation": 4, "labels": {"a": "1"}}
        has(c.restore(*words, then), "it is being deleted, and that goes on")
        expect_equal(c.read(WIDGET), wanted, f"the object after {words}")
        has(c.refusal(*words, then), "repeat the command when it is gone")

    then = c.store(WIDGET, meta={"generation": 5}, spec={}, status=1)
    c.store(WIDGET, meta={"generation": 5, "labels": {}}, spec={}, status=2)
    c.restore(WIDGET, then)
    expect_equal((c.read(WIDGET)["metadata"], c.read(WIDGET)["status"]), ({"uid": WIDGET, "generation": 5}, 2), "labels alone")
    before = c.member.revision()
    has(c.restore(WIDGET, then), "differ only in what a restore keeps")
    expect_equal(c.member.revision(), before, "the revision after a repetition")


@test
def an_update_in_protobuf_unbinds_nothing_and_keeps_unknown_fields() -> None:
    c = Cluster()
    rows = [("persistentvolumeclaims", "PersistentVolumeClaim", field(3, ""), field(3, "disk")),
            ("persistentvolumes", "PersistentVolume", b"", field(4, field(4, "claim"))),
            ("pods", "Pod", field(10, ""), field(10, "node-1"))]
    for resource, kind, unbound, bound in rows:
        def value(binding: bytes, generation: int, unknown: str, phase: str, kind: str = kind) -> bytes:
            return stored("v1", kind, "a", field(2, binding, field(999, unknown)), field(3, field(1, phase)),
                          metadata=field(5, "uid") + integer(7, generation))

        then = c.member.put(key(resource, "a"), value(unbound, 1, "old", "Pending"))
        c.member.put(key(resource, "a"), value(bound, 127, "new", "Bound"))
        c.restore(key(resource, "a"), f"--rev={then}")
        c.member.put("wanted", value(bound, 128, "old", "Bound"))
        got, wanted = (c.member.ctl("get", name, "--hex", "--print-value-only") for name in (key(resource, "a"), "wanted"))
        expect_equal(got, wanted, kind)


@test
def an_object_that_was_created_again_takes_no_live_object_with_it() -> None:
    c, db, claim, pod = Cluster(), key("statefulsets", "db"), key("persistentvolumeclaims", "data"), key("pods", "db-0")
    then = c.store(db, spec="old")
    c.delete(db)
    c.store(db, meta={"uid": "new"})
    c.store(pod, "new")
    command = c.refusal(db, then).split("see its old content: orlopctl ")[1].splitlines()[0]
    expect_equal(json.loads(c.member.ctl(*shlex.split(command)))["spec"], "old", "the output of the advised command")
    c.store(claim, pod)
    for words in forms(db):
        has(c.refusal(*words, then, "--overwrite"), f"! left out {db}: replacing it would delete {claim}")
    c.delete(claim, db)
    c.store(db, meta={"uid": "new"})
    has(c.refusal(db, then, "--overwrite"), f"would delete {pod}")  # it is older than its owner, so it was adopted
    c.delete(pod)
    c.store(pod, "new")
    c.restore(db, then, "--overwrite")
    expect_equal(c.read(db)["metadata"]["uid"], db, "the UID")


@test
def no_object_returns_without_its_owner_its_namespace_or_its_crd() -> None:
    c, secret, shared = Cluster(), key("secrets", "s"), key("configmaps", "shared")
    c.store(WIDGET)
    c.store(secret, WIDGET)
    then = c.store(shared, WIDGET, SHOP)
    c.delete(WIDGET, secret, shared, CRD)
    has(c.refusal(secret, then), "its owner is gone", "Widget w")
    has(c.refusal(WIDGET, then), "restore --crd widgets.example.com")
    c.restore(shared, then)
    expect_equal([owner["uid"] for owner in c.read(shared)["metadata"]["ownerReferences"]], [SHOP], "the owners that are left")
    c.member.put(WIDGET, "k8s:enc:aescbc:v1:key:sealed")
    c.restore(secret, then)  # that may be its owner
    c.delete(WIDGET, secret, shared, SHOP)
    has(c.refusal(shared, then), "restore --namespace shop")
    c.restore("/registry/", "--prefix", then)
    created = [json.loads(c.member.ctl("dump", name))["mod_revision"] for name in (CRD, WIDGET)]
    expect(created[0] < created[1] and c.read(secret), f"the CRD is not first, or the Secret is missing: {created}")


@test
def a_newer_object_is_deleted_only_with_all_that_needs_it() -> None:
    c, volume, space = Cluster(), "/registry/persistentvolumes/disk", "/registry/namespaces/new"
    then = c.store(key("configmaps", "first"))
    wanted = c.member.contents()
    for name in space, volume, WIDGET:
        c.store(name)
    c.store("/registry/persistentvolumeclaims/new/data", spec={"volumeName": "disk"})
    c.store(key("secrets", "s"), WIDGET)
    for name in space, volume:
        has(c.refusal(name, then), "/new/data still needs it")
    has(c.refusal(WIDGET, then), "would also delete " + key("secrets", "s"))
    has(c.refusal(CRD, "--rev=2"), f"{WIDGET} still needs it")
    has(c.restore("--namespace=shop", then, "--overwrite"), f"= stays {WIDGET}: it is newer")
    c.restore("/registry/", "--prefix", then)
    expect_equal(c.member.contents(), wanted, "the keys")


@test
def no_undo_makes_kubernetes_erase_a_volume() -> None:
    c, db, claim, volume = Cluster(), key("statefulsets", "db"), key("persistentvolumeclaims", "data"), "/registry/persistentvolumes/disk"

    def store_volume(policy: str) -> str:
        return c.store(volume, spec={"claimRef": {"namespace": "shop", "name": "data", "uid": claim},
                                     "persistentVolumeReclaimPolicy": policy})

    empty, unclaimed = c.store(db), store_volume("Delete")
    claimed = c.store(claim, db, spec={"volumeName": "disk"})
    has(c.refusal(claim, empty), "would also delete volume disk with its data")
    store_volume("Retain")
    has(c.restore("/registry/", "--prefix", unclaimed, status=1), "would also delete volume disk")  # the old policy returns
    c.restore("/registry/", "--prefix", empty)
    expect_equal((c.read(claim), c.read(volume)), (None, None), "a claim that is deleted with its volume")
    has(c.refusal(volume, claimed), "its claim shop/data is gone")
    c.delete(db)
    c.restore("/registry/", "--prefix", claimed, "--max-txn-ops=1")
    first, second = (json.loads(c.member.ctl("dump", name))["mod_revision"] for name in (claim, volume))
    expect(first < second, "the volume precedes its claim")
    store_volume("Retain")
    c.restore(claim, empty)
    expect_equal(c.read(claim), None, "the claim of a volume that is retained")


@test
def a_newer_opaque_object_is_not_deleted_if_it_may_own_a_claim() -> None:
    c, db, claim = Cluster(), key("statefulsets", "db"), key("persistentvolumeclaims", "data")
    then = f"--rev={c.member.put(key('persistentvolumeclaims', 'older'), 'k8s:enc:aescbc:v1:key:sealed')}"
    wanted = c.member.contents()
    c.member.put(db, "k8s:enc:aescbc:v1:key:sealed")
    c.store(claim, "the UID of db")
    has(c.refusal(db, then), f"deleting it could delete {claim}")
    c.restore("/registry/", "--prefix", then)
    expect_equal(c.member.contents(), wanted, "the keys")


@test
def an_undone_crd_names_no_stored_version_that_it_lacks() -> None:
    c, versions = Cluster(), [{"name": name} for name in ("v1", "v2", "v3")]
    then = c.store(CRD, spec={"versions": versions[:2]}, status={"storedVersions": ["v1"]})
    c.store(CRD, spec={"versions": versions}, status={"storedVersions": ["v1", "v3", "v2"], "conditions": []})
    c.restore(CRD, then)
    expect_equal(c.read(CRD)["status"], {"storedVersions": ["v1", "v2"], "conditions": []}, "the status")


@test
def no_object_returns_into_a_namespace_that_is_being_deleted() -> None:
    c, name = Cluster(), key("configmaps", "c")
    then = c.store(name)
    c.store(SHOP, meta={"deletionTimestamp": "now"})
    c.delete(name)
    for words in [name], ["/registry/", "--prefix"], ["/registry/", "--prefix", "--only-missing"]:
        has(c.refusal(*words, then), "restore --namespace shop")


@test
def no_two_services_share_an_address() -> None:
    c, web, other = Cluster(), key("services/specs", "web"), key("services/specs", "other")
    specs: list[dict[str, Any]] = [{"clusterIP": "10.0.0.1"}, {"clusterIPs": ["10.0.0.2", "fd00::2"]}, {"ports": [{"nodePort": 30080}]}]
    for old, taken in zip(specs, [specs[0], {"clusterIPs": ["fd00::2"]}, {"healthCheckNodePort": 30080}], strict=True):
        c.delete(other)
        then = c.store(web, spec=old)
        c.store(web, spec={"clusterIP": "None"})
        c.store(other, spec=taken)
        for words in [web], ["--namespace=shop", "--overwrite"]:
            has(c.refusal(*words, then), f"was given to {other}")
        c.restore("/registry/services/", "--prefix", then)
        expect_equal((c.read(web)["spec"], c.read(other)), (old, None), "the Services after a prefix, which frees the address")


@test
def a_terminal_can_overrule_the_plan_for_one_key() -> None:
    c, name = Cluster(), key("configmaps", "c")
    then = c.store(name)
    c.delete(name, SHOP)
    for answer, status in ("n", 5), ("y", 0):
        terminal = typed(c.member, "restore", name, then)
        terminal.wait_for("all the same?")
        terminal.type(answer + "\n")
        expect_equal((terminal.wait_exit(), bool(c.read(name))), (status, answer == "y"), f"the result of {terminal.text()}")


@test
def what_changes_during_the_question_is_respected() -> None:
    c, names = Cluster(), [key("deployments", name) for name in ("status", "spec")]
    web = key("services/specs", "web")
    then = [c.store(name, spec={"clusterIP": "10.0.0.1"}) for name in (*names, web)][-1]
    c.delete(web)
    for name in names:
        c.store(name, spec="bad")
    terminal = typed(c.member, "restore", "/registry/", "--prefix", then)
    terminal.wait_for("Write 3 keys")
    c.store(names[0], spec="bad", status="newest")
    c.store(names[1], spec="mine")
    c.store(key("services/specs", "other"), spec={"clusterIP": "10.0.0.1"})
    terminal.type("y\n")
    expect_equal(terminal.wait_exit(), 1, f"the status of {terminal.text()}")
    expect_equal((c.read(names[0])["spec"], c.read(names[0])["status"], c.read(names[1])["spec"], c.read(web)),
                 ({"clusterIP": "10.0.0.1"}, "newest", "mine", None), "the objects")


@test
def a_plan_in_json_has_each_fate_and_skips_what_a_new_pod_gets() -> None:
    c, pod, claim = Cluster(), key("pods", "p"), key("persistentvolumeclaims", "scratch")
    web, edited, endpoint = key("deployments", "web"), key("configmaps", "edited"), key("cilium.io/ciliumendpoints", "p")
    account, token = key("serviceaccounts", "ci"), key("secrets", "ci")
    for name, owners in (web, []), (pod, [web]), (claim, [pod]), (endpoint, [pod]), (account, [web]), (edited, []):
        c.store(name, *owners)
    then = c.store(token, type="kubernetes.io/service-account-token")
    c.delete(web, pod, claim, endpoint, account, token)
    c.store(edited, data={})
    c.store(WIDGET)
    done = c.member.attempt("restore", "--namespace=shop", then, "--yes", "-w=jsonl", "--max-txn-ops=1")
    lines = {(line.get("after") or line["before"])["key"]: (line["type"], line["fate"])
             for line in map(json.loads, done.stdout.splitlines())}
    expect_equal(lines, dict.fromkeys((web, account, token), ("added", "write")) |
                 {claim: ("added", "left out"), edited: ("changed", "stays"), WIDGET: ("removed", "stays")}, "the plan")
    first, second = (json.loads(c.member.ctl("dump", name))["mod_revision"] for name in (account, token))
    expect(first < second and done.returncode == 1, f"the token precedes its account, or the claim is no failure: {done}")


@test
def opaque_objects_and_other_keys_are_written_as_they_were() -> None:
    c, secret, plain = Cluster(), key("secrets", "s"), "/registry/services/mine/a/b"
    c.member.put(plain, '{"host": "a"}')
    then, wanted = f"--rev={c.member.put(secret, 'k8s:enc:aescbc:v1:key:old')}", c.member.contents()
    c.delete(secret, plain)
    c.member.put(secret, "k8s:enc:aescbc:v1:key:new")
    has(c.restore(secret, then), "note: it is encrypted")
    c.delete(secret, SHOP)
    has(c.restore(secret, then), "its namespace is missing")
    c.restore(SHOP, then)
    for words in ("user add root:r", "user grant-role root root", "user add u:u", "role add r",
                  "role grant-permission r readwrite /registry/services/mine/ --prefix", "user grant-role u r", "auth enable"):
        c.member.ctl(*words.split())
    lacks(c.member.ctl("restore", plain, then, "--yes", "--user=u:u"), "note")
    c.member.ctl("auth", "disable", "--user=root:r")
    expect_equal(c.member.contents(), wanted, "the keys")


@test
def a_large_plan_keeps_its_values_out_of_memory() -> None:
    c, scratch, names = Cluster(), folder(), [key("configmaps", f"{i:03}") for i in range(150)]
    for batch in names[:75], names[75:]:
        c.member.ctl("load", stdin="".join(
            json.dumps({"key": name, "value": json.dumps({"metadata": {"uid": name}, "data": name[-3:] * 330_000})}) + "\n"
            for name in batch))
    then = f"--rev={c.member.revision()}"
    c.member.ctl("del", "/registry/configmaps/", "--prefix")
    process = spawn("sh", "-c", 'ulimit -d 100000 && exec "$@" >/dev/null', "sh", ORLOPCTL, f"--endpoints={c.member.url}", "restore",
                    "/registry/", "--prefix", then, "--yes", "--command-timeout=100s", env={"TMPDIR": scratch})
    expect_equal((process.wait(), os.listdir(scratch)), (0, []), "the status and the scratch files")
    for name in names[::37]:
        expect(c.read(name)["data"] == name[-3:] * 330_000, f"{name} has another value")
