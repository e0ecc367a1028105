"""Kubernetes objects and other JSON in `get`, `diff`, `get --history` and a restore's plan.

tests/apps/kubernetes compares the decoder with Kubernetes' own types."""
import base64
import json
import random
import re
from typing import Any

from common import has, lacks, typed
from testlib import ORLOPCTL, Member, attempt, expect_equal, folder, test
from testlib.etcd_files import crc32c

WEB, PASSWORD = "/registry/deployments/shop/web", "/registry/secrets/shop/password"
ENCRYPTED = b"k8s:enc:aescbc:v1:key1:\x01\x02"


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, *parts: str | bytes) -> bytes:
    body = b"".join(part.encode() if isinstance(part, str) else part for part in parts)
    return varint(number << 3 | 2) + varint(len(body)) + body


def integer(number: int, value: int) -> bytes:
    return varint(number << 3) + varint(value)


def entry(number: int, name: str, value: str) -> bytes:
    return field(number, field(1, name), field(2, value))


def stored(api: str, kind: str, name: str, *rest: bytes, metadata: bytes = b"") -> bytes:
    return b"k8s\0" + field(1, field(1, api), field(2, kind)) + field(2, field(1, field(1, name), field(3, "shop"), metadata), *rest)


def framed(plain: bytes) -> bytes:
    """As the API server stores an object that does not compress."""
    head = b"\0k8s\0"
    return head + crc32c(head + plain).to_bytes(4, "little") + plain


def manager(name: str, seconds: int, fields: str) -> bytes:
    return field(17, field(1, name), field(4, integer(1, seconds)), field(7, field(1, fields)))


def deployment(image: str, metadata: bytes = b"", ready: int = 0) -> bytes:
    containers = field(2, field(1, "proxy"), field(2, "proxy:1")), field(2, field(1, "web"), field(2, image))
    return stored("apps/v1", "Deployment", "web", field(2, field(3, field(2, *containers))), field(3, integer(7, ready)), metadata=metadata)


def shown(member: Member, *words: str) -> str:
    terminal = typed(member, *words, PAGER="")
    expect_equal(terminal.wait_exit(), 0, f"the exit status of {words}")
    return re.sub(r"\x1b\[[0-9;]*m|\r", "", terminal.text())


def changes(member: Member, pairs: list[tuple[str, Any, Any]], *words: str) -> str:
    """The diff between the first and the second value of each key. A value that is not bytes is written as JSON."""
    ends = []
    for side in 1, 2:
        ends.append(max(member.put(pair[0], pair[side] if isinstance(pair[side], bytes) else json.dumps(pair[side])) for pair in pairs))
    return member.ctl("diff", *ends, *words)


def custom(*writers: tuple[str, ...], generation: int = 1, labels: Any = None, **content: Any) -> dict[str, Any]:
    """A writer is its name, the second of its write, its subresource, and the parts of the object that it owns."""
    entries = [{"manager": name, "time": f"2026-01-01T00:00:0{second}Z", "fieldsV1": {f"f:{part}": {} for part in parts},
                **({"subresource": through} if through else {})} for name, second, through, *parts in writers]
    return {"apiVersion": "example.com/v1", "kind": "Widget", **content,
            "metadata": {"name": "w", "namespace": "shop", "generation": generation, "labels": labels, "managedFields": entries}}


@test
def a_diff_a_history_and_a_plan_name_the_changed_field_and_its_manager() -> None:
    member = Member().start()
    applied = "kubectl.kubernetes.io/last-applied-configuration"
    member.put(WEB, deployment("web:1.0", manager("helm", 1, '{"f:image":{}}') + entry(12, applied, "1")))
    member.put(WEB, deployment("web:2.0", manager("helm", 1, "{}") + manager("kubectl-set", 2, '{"f:image":{}}') + field(6, "7")))
    change = WEB + "  (kubectl-set)\n    spec.template.spec.containers[web].image: web:%s -> web:%s\n"
    expect_equal(shown(member, "diff", "2", "3"), "~ " + change % ("1.0", "2.0"), "the diff")
    has(shown(member, "get", WEB, "--history"), "3\tPUT\t" + change % ("1.0", "2.0"))
    has(shown(member, "get", WEB, "--history", "--rev=3"), change % ("1.0", "2.0"))
    has(shown(member, "restore", WEB, "--rev=2", "--dry-run"), f"~ {WEB}\n    spec.template.spec.containers[web].image: web:2.0 -> web:1.0")
    for words in ["diff", "2", "3"], ["diff", "1", "3"], ["get", WEB, "--history"]:
        expect_equal(member.ctl(*words), shown(member, *words), f"{words} in a pipe")
    has(member.ctl("restore", WEB, "--rev=2", "--dry-run"), "image: web:2.0 -> web:1.0")
    expect_equal(json.loads(member.ctl("diff", "2", "3", "-w=jsonl"))["fields"],
                 [{"path": "spec.template.spec.containers[web].image", "before": "web:1.0", "after": "web:2.0"}], "the fields in jsonl")
    whole = shown(member, "get", WEB)
    has(whole, '"image": "web:2.0"')
    lacks(whole, "managedFields", "resourceVersion")
    member.ctl("restore", WEB, "--rev=2", "--yes")
    has(shown(member, "diff", "3", "4"), f"~ {WEB}\n    spec")  # no manager made that change


@test
def a_manager_that_has_only_lost_fields_is_not_named() -> None:
    member = Member().start()
    for image, fields in (("1", '{"f:spec":{"f:replicas":{},"f:template":{}}}'), ("2", '{"f:spec":{"f:template":{}}}'),
                          ("3", '{"f:spec":{"f:paused":{}}}'), ("4", '{"f:spec":{"f:paused":{"f:new":{}}}}')):
        member.put(WEB, deployment(image, manager("apply", 1, fields)))
    has(shown(member, "diff", "2", "3"), f"~ {WEB}\n")
    for ends in ("3", "4"), ("4", "5"):
        has(shown(member, "diff", *ends), f"~ {WEB}  (apply)\n")


@test
def a_manager_is_named_only_for_what_it_may_have_changed() -> None:
    member = Member().start()
    rows: list[tuple[list[tuple[str, ...]], dict[str, Any], str]] = [
        ([("controller", "2", "status", "status", "metadata")], {"spec": 2, "status": 2}, ""),
        ([("controller", "2", "", "status")], {"spec": 2, "status": 2}, ""),
        ([("controller", "2", "status", "status"), ("helm", "2", "", "spec")], {"spec": 2, "status": 2}, "  (helm)"),
        ([("controller", "2", "status", "status")], {"status": 2}, "  (controller)"),
        ([("labeller", "2", "", "metadata")], {"labels": "new"}, "  (labeller)"),
        ([("labeller", "2", "", "metadata"), ("controller", "2", "status", "status")], {"labels": "new", "generation": 2}, "  (labeller)"),
        ([("labeller", "2", "", "metadata")], {"labels": "new", "spec": 2}, "  (labeller, unknown)"),
        ([("labeller", "2", "", "metadata"), ("helm", "2", "", "spec")], {"labels": "new", "spec": 2}, "  (labeller, helm)"),
        ([("ancient-changes", "1", "", "spec"), ("helm", "2", "", "spec")], {"spec": 2}, "  (helm)"),
    ]
    key, old = "/registry/example.com/widgets/shop/w", {"spec": 1, "status": 1}
    for writers, new, named in rows:
        text = changes(member, [(key, custom(**old), custom(*writers, **old | new))], key)
        expect_equal(text.splitlines()[0], f"~ {key}{named}", f"the managers of {new} among {writers}")


@test
def only_a_terminal_lacks_the_applied_copy() -> None:
    member = Member().start()
    annotations = {"kubectl.kubernetes.io/last-applied-configuration": "hush", "objectset.rio.cattle.io/applied": "hush", "owner": "shop"}
    member.put(WEB, stored("v9", "Future", "web", metadata=b"".join(entry(12, *pair) for pair in annotations.items())))
    for words in ["dump"], ["get", WEB, "-w", "jsonl"]:
        expect_equal(json.loads(member.ctl(*words).splitlines()[0])["object"]["metadata"]["annotations"], annotations, f"{words} in a pipe")
    for words in ["get", WEB], ["get", WEB, "-w", "jsonl"]:
        text = shown(member, *words)
        has(text, "owner")
        lacks(text, "hush")


@test
def a_secret_that_cannot_be_decoded_is_masked_by_its_key() -> None:
    member = Member().start()
    for value in b'{"kind":"Secret","data":{"p":"hush', b"\xd9\xd9\xf7\xa1\x64data\x64hush", b'{"p":"hush1"}', b'{"p":"hush2"}':
        member.put(PASSWORD, value)
    member.put(PASSWORD + "2", "hush")
    member.put("/other/secrets/shop/password", stored("v9", "Secret", "password", metadata=entry(12, "any.example/copy", "hush")))
    lacks(shown(member, "get", "/other/secrets/shop/password"), "hush")
    for words in (["get", PASSWORD, "--rev=2"], ["get", PASSWORD, "--prefix"], ["get", PASSWORD, "--stream"],
                  ["get", PASSWORD, "--history"], ["diff", "2", "3"], ["diff", "4", "6"],
                  ["restore", PASSWORD, "--rev=2", "--dry-run"]):
        text = shown(member, *words)
        has(text, "(masked")
        lacks(text, "hush")
    lacks(shown(member, "get", PASSWORD, "--keys-only"), "masked")
    expect_equal(member.ctl("get", PASSWORD + "2"), f"{PASSWORD}2\nhush\n", "a pipe")


@test
def a_diff_shows_both_keys_of_a_rotated_encryption() -> None:
    member = Member().start()
    for value in ENCRYPTED, ENCRYPTED.replace(b"key1", b"key2"):
        member.put(PASSWORD, value)
    has(shown(member, "diff", "2", "3"), "(encrypted: k8s:enc:aescbc:v1:key1) -> (encrypted: k8s:enc:aescbc:v1:key2)")


@test
def a_diff_refuses_a_time_in_the_future() -> None:
    done = Member().start().attempt("diff", "2999-01-01T00:00:00Z", "now")
    expect_equal(done.returncode, 128, "the exit status")
    has(done.stderr, "in the future")


@test
def json_is_compared_by_field() -> None:
    long, nets = "x" * 300, [f"10.{i // 256}.{i % 256}.0/24" for i in range(3000)]
    rows: list[tuple[Any, Any, list[str]]] = [
        ({"a": 1, "b": 2}, {"b": 2, "a": 1}, ["(no field differs)"]),
        ({"a": 1}, {"a": "1"}, ['a: 1 -> "1"']),
        ({"a": 2**63 + 1}, {"a": 2**63}, [f"a: {2**63 + 1} -> {2**63}"]),
        ({"a": ""}, {"b": {"c.d": [True]}}, ['a: "" -> (none)', 'b: (none) -> {"c.d":[true]}']),
        ({"rules": [{"from": "net"}]}, {"rules": [{}]}, ['rules[0]: {"from":"net"} -> {}']),
        ({"rules": [{"from": "net"}]}, {"rules": []}, ['rules: [{"from":"net"}] -> []']),
        ({"a": 1}, {"a": 1, "b": "1", "c": 1}, ['b: (none) -> "1"', "c: (none) -> 1"]),
        ({"a": 1}, {"a": 1, "b": {"c": long[:190], "root": True}},
         ["b: (none) -> {…}", f"b.c: (none) -> {long[:190]}", "b.root: (none) -> true"]),
        ([{"name": "a"}], [{"name": "b"}, {"name": "a"}], ['[b]: (none) -> {"name":"b"}', ' (order): ["a"] -> ["b","a"]']),
        ([{"key": "a", "for": 1}, {"key": "b", "for": 1}], [{"key": "b", "for": 2}],
         ['[0]: {"key":"a","for":1} -> (none)', "[0].for: 1 -> 2"]),
        (["--level=1"], ["--quiet", "--level=2"], ["[0]: (none) -> --quiet", "[1]: --level=1 -> --level=2"]),
        ({"t": "a\n" * 30, "z": 1}, {"t": "b\n" * 30, "z": 2},
         [*(f"t line {i + 1}: a -> b" for i in range(20)), "t (10 more changes): … -> …", "z: 1 -> 2"]),
        ({"a": {"b": 1}}, {"a": None}, ['a: {"b":1} -> null']),
        ({"\x1b[2J": "\x1b[2J", "a": 1}, {"a": 1}, [r'["\x1b[2J"]: "\u001b[2J" -> (none)']),
        (["a", "b", "c", "d", "e"], ["new", "a", "b", "d", "f"], ["[0]: (none) -> new", "[2]: c -> (none)", "[4]: e -> f"]),
        ([{"name": "a"}, {"name": "b", "n": 1}], [{"name": "b", "n": 2}, {"name": "a"}],
         ["[b].n: 1 -> 2", ' (order): ["a","b"] -> ["b","a"]']),
        ([{"name": "a", "n": 1}, {"name": "a", "n": 2}], [{"name": "a", "n": 1}, {"name": "a", "n": 3}], ["[1].n: 2 -> 3"]),
        ({"t": "a\nb\nc\nd\n"}, {"t": "a\nnew\nb\nc\ne\n"}, ["t line 2: (none) -> new", "t line 5: d -> e"]),
        ({"t": long + "a"}, {"t": long + "b"}, [f"t: …{long[:20]}a -> …{long[:20]}b"]),
        ({"t": f"a{long}c{long}e"}, {"t": f"b{long}d{long}e"},
         [f"t: a{long[:20]}… -> b{long[:20]}…", f"t: …{long[:20]}c{long[:20]}… -> …{long[:20]}d{long[:20]}…"]),
        ({"t": "a"}, {"t": "a" + long}, [f"t: a -> a{long[:199]}… (300 B)"]),
        ({"t": "a b", "\u3164": "é"}, {"t": "a\u00a0b\u200b", "\u3164": "e\u0301"},
         [r't: "a b" -> "a\u00a0b\u200b"', r'["\u3164"]: "é" -> "e\u0301"']),
        ({"t": "\n".join(nets)}, {"t": "\n".join(["new", *nets[:-1], "0.0.0.0/0", nets[-1]])},
         ["t line 1: (none) -> new", "t line 3001: (none) -> 0.0.0.0/0"]),
        (nets, [*nets[1:], "0.0.0.0/0"], [f"[0]: {nets[0]} -> (none)", "[2999]: (none) -> 0.0.0.0/0"]),
        ({"t": "\n".join(["a", *nets])}, {"t": "\n".join(["a", *nets[::-1]])},
         ["t (too many differences to list): lines 2 to 3001 -> lines 2 to 3001"]),
        ({"t": "a" * 2000}, {"t": "b" * 2000}, [f"t: {'a' * 200}… (2.0 kB) -> {'b' * 200}… (2.0 kB)"]),
        ({"t": "a" * 2000 + "x" * 3000}, {"t": "b" * 2000 + "x" * 3000},
         [f"t (too many differences to list): {'a' * 200}… (2.0 kB) -> {'b' * 200}… (2.0 kB)"]),
        ({"k" * 5000: [1, 2]}, {"k" * 5000: [1, 3]}, [f"{'k' * 500}…{'k' * 497}[1]: 2 -> 3"]),
        ([], [0] * 203, [".: [] -> […]", *(f"[{i}]: (none) -> 0" for i in range(203))]),
    ]
    member = Member().start()
    for side in 0, 1:
        for i, row in enumerate(rows):
            member.put(f"k{i:02}", json.dumps(row[side]))
    found = re.split(r"~ k\d\d\n", shown(member, "diff", str(1 + len(rows)), str(1 + 2 * len(rows))))[1:]
    for (before, _, lines), change in zip(rows, found, strict=True):
        expect_equal(change, "".join(f"    {line}\n" for line in lines), f"the change of {before}")


@test
def a_replaced_value_takes_one_line_and_hides_no_other_field() -> None:
    def hooks(seed: int, policy: str) -> list[dict[str, str]]:
        bundle = base64.b64encode(b"the same subject" * 12 + random.Random(seed).randbytes(600)).decode()
        return [{"name": f"h{i}", "caBundle": bundle, "failurePolicy": policy if i == 31 else "Fail"} for i in range(32)]

    lines = changes(Member().start(), [("hooks", hooks(1, "Fail"), hooks(2, "Ignore"))]).splitlines()
    expect_equal([line.split(":")[0].strip() for line in lines[1:]],
                 [*(f"[h{i}].caBundle" for i in range(32)), "[h31].failurePolicy"], "the fields")


@test
def a_plan_shows_each_change_of_a_long_plain_text() -> None:
    member, nets = Member().start(), [f"10.0.{i}.0/24" for i in range(100)]
    for separator in ",", "\n":
        member.put("allow", separator.join(["0.0.0.0/0", *nets[:50], "::/0", *nets[50:]]))
        member.put("allow", separator.join(nets))
    has(shown(member, "restore", "allow", "--rev=2", "--dry-run"), "0.0.0.0/0")
    has(shown(member, "diff", "3", "2"), "-> 0.0.0.0/0,10.0.0.0/24", "10.0.49.0/24,::/0,10.0.50.0/24")
    has(shown(member, "restore", "allow", "--rev=4", "--dry-run"), "    line 1: (none) -> 0.0.0.0/0\n    line 52: (none) -> ::/0\n")


@test
def no_view_shows_a_value_of_a_secret() -> None:
    def as_protobuf(value: str) -> bytes:
        copies = entry(12, "kubectl.kubernetes.io/last-applied-configuration", value) + entry(12, "any.example/copy", value)
        copies += entry(12, "meta.helm.sh/release-name", "store")
        unknown = field(99, value) if value.endswith("1") else b""
        return stored("v1", "Secret", "password", entry(2, "same", "hush"), entry(2, "word", value), unknown, metadata=copies)

    def as_json(value: str) -> bytes:
        data = {"same": "aHVzaA==", "word": base64.b64encode(value.encode()).decode()}
        metadata = {"name": "password", "annotations": {"any.example/copy": value, "meta.helm.sh/release-name": "store"}}
        return json.dumps({"data": data, "kind": "Secret", "apiVersion": "v1", "metadata": metadata}).encode()

    for encode in as_protobuf, as_json:
        member = Member().start()
        for value in "hush\n1", "hush\n2":
            member.put(PASSWORD, encode(value))
        member.put(PASSWORD + "2", encode("hush"))
        member.put(PASSWORD, ENCRYPTED)
        views = [shown(member, *words) for words in (
            ["diff", "2", "4"], ["diff", "4", "5"], ["get", PASSWORD, "--rev=3"], ["get", PASSWORD, "--prefix"],
            ["get", PASSWORD, "--rev=2", "--stream"], ["get", PASSWORD, "--history"], ["restore", PASSWORD, "--rev=2", "--dry-run"])]
        piped = [member.ctl(*words) for words in (["diff", "1", "4"], ["diff", "2", "4"], ["get", PASSWORD, "--history"])]
        fields = json.loads(member.ctl("diff", "2", "3", "-w=jsonl"))["fields"]
        lacks("".join(views + piped) + str(fields), "hush", "aHVza")
        has(str(fields), "data.word")
        has(views[0], "    data.word: (masked) -> (masked)\n", 'metadata.annotations["any.example/copy"]: (masked) -> (masked)')
        lacks(views[0], "data.same")
        has(views[1], "-> (encrypted")
        has(views[2], '"word": "(masked)"', '"meta.helm.sh/release-name": "store"')
        has(views[3], "(encrypted: k8s:enc:aescbc:v1:key1)")
        word = json.loads(member.ctl("get", PASSWORD, "--rev=3", "-w", "object"))["data"]["word"]
        expect_equal(base64.b64decode(word), b"hush\n2", "the value in -w object")


@test
def the_entries_of_a_secret_are_masked_when_all_come_or_go() -> None:
    member, secret = Member().start(), {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "password"}}
    for count in 1, 50:
        full = secret | {"data": {f"word{i}": "hush" for i in range(count)}}
        for pair in (PASSWORD, secret, full), (PASSWORD, full, secret):
            for text in changes(member, [pair]), str(json.loads(changes(member, [pair], "-w=jsonl"))["fields"]):
                has(text, f"word{count - 1}", "(masked)")
                lacks(text, "hush")


@test
def only_what_controllers_write_by_themselves_is_routine() -> None:
    def lease(holder: str) -> bytes:
        return stored("coordination.k8s.io/v1", "Lease", "node", field(2, field(1, holder)))

    def request(**status: Any) -> dict[str, Any]:
        return {"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest", "metadata": {"name": "eve"}, "status": status}

    csr, approved = "certificatesigningrequests/eve", [{"type": "Approved", "status": "True"}]
    member, widget, status = Member().start(), "example.com/widgets/shop/w", ("operator", "1", "status", "status")
    rows: list[tuple[str, Any, Any, bool]] = [
        (widget, custom(status=1), custom(status=2, generation=2), True),
        (widget, custom(status, status=1), custom(("operator", "2", "status", "status"), status=2), True),
        (widget, custom(status, status=1), custom(status, status=2, generation=3), False),  # the spec was changed, and changed back
        (csr, request(), request(conditions=approved), False),
        (csr, request(conditions=approved), request(conditions=approved, certificate="issued"), True),
        (widget, custom(("kubectl-patch", "2", "status", "status"), status=2), custom(status=1), False),
        (widget, custom(status=1), custom(("kubectl-patch", "2", "status", "status"), status=2), False),
        ("leases/shop/node", lease("a"), lease("b"), True),
        ("events/shop/e", ENCRYPTED, ENCRYPTED + b"1", True),
        ("example.com/events/shop/w", custom(spec=1), custom(spec=2), False),
        ("example.com/events/shop/w", ENCRYPTED, ENCRYPTED + b"1", False),
        ("secrets/masterleases/s", ENCRYPTED, ENCRYPTED + b"1", False),
    ]
    for prefix in "/registry/", "/clusters/first/":
        for name, before, after, is_routine in rows:
            pair = prefix + name, before, after
            for words in [], [prefix], [f"--etcd-prefix={prefix}", "--namespace=shop"]:
                if "shop" in name or len(words) < 2:
                    expect_equal(changes(member, [pair], *words).startswith("Not shown: 1 change"), is_routine, f"{pair} with {words}")
            has(changes(member, [pair], prefix + name.split("/")[0]), f"~ {pair[0]}")
    compaction = "compact_rev_key", b"1", b"2"
    has(changes(member, [compaction]), "Not shown: 1 change")
    has(changes(member, [compaction], "compact_rev_key"), "1 -> 2")


@test
def two_snapshots_are_compared_without_a_server() -> None:
    member, monday, tuesday = Member().start(), f"{folder()}/monday.db", f"{folder()}/tuesday.db"
    member.put("/registry/namespaces/kube-system", "{}")
    for file, image in (monday, "web:1.0"), (tuesday, "web:2.0"):
        member.put(WEB, deployment(image))
        member.put("app/image", image)
        member.ctl("snapshot", "save", file)
    for words, status, advice in (([f"--snapshot={monday}", tuesday], 1, "--snapshot FIRST --snapshot SECOND"),
                                  ([monday, tuesday], 128, "--snapshot FIRST --snapshot SECOND"),
                                  (["2", "3", "apq/"], 1, 'begins with "apq/"'),
                                  ([f"--snapshot={monday}"] * 3, 128, "diff takes two"),
                                  (["--snapshot=", f"--snapshot={monday}"], 128, "is empty")):
        done = member.attempt("diff", *words)
        expect_equal((done.returncode, done.stdout), (status, ""), f"the outcome of {words}")
        has(done.stderr, advice)
    expect_equal(member.ctl("diff", "4", "5", "app/"), "", "a prefix whose keys are the same")
    selections = [], ["app/"], ["--namespace=shop"], ["--namespace=shop", "--etcd-prefix=registry"]
    wanted = [member.ctl("diff", "4", "6", *words) for words in selections]
    member.stop()
    for words, output in zip(selections, wanted, strict=True):
        done = attempt(ORLOPCTL, f"--endpoints={member.url}", "diff", f"--snapshot={monday}", f"--snapshot={tuesday}", *words)
        expect_equal((done.returncode, done.stdout), (0, output), f"the outcome with {words}")
        has(output, "web:1.0 -> web:2.0")
        has(done.stderr, f"revision 4 of {monday} with revision 6 of {tuesday}")


@test
def a_diff_counts_leases_events_and_status_unless_it_names_them() -> None:
    member = Member().start()
    lease = "/registry/leases/shop/node"
    for turn in 0, 1:
        member.put(WEB, deployment("web:1.0", ready=1 + turn))
        member.put(lease, stored("coordination.k8s.io/v1", "Lease", "node", field(2, field(1, f"holder-{turn}"))))
        member.put("/app/events/first", str(turn))
    member.put("/registry/events/shop/pulled", ENCRYPTED)
    lines = shown(member, "diff", "4", "8").splitlines()
    expect_equal((lines[0], len(lines)), ("~ /app/events/first\t0 -> 1", 2), "the first line, and the number of lines")
    has(lines[1], "Not shown: 3 changes")
    has(shown(member, "diff", "4", "8", "/registry/leases"), "spec.holderIdentity: holder-0 -> holder-1")
    has(shown(member, "diff", "4", "8", WEB), "status.readyReplicas: 1 -> 2")
    expect_equal(member.ctl("diff", "4", "8").splitlines(), lines, "the lines in a pipe")
    expect_equal(len(member.ctl("diff", "4", "8", "-w=jsonl").splitlines()), 4, "the lines in jsonl")
    has(shown(member, "restore", "/registry/", "--prefix", "--rev=4", "--dry-run"), lease, "status.readyReplicas")


@test
def an_object_is_printed_whole_or_refused() -> None:
    member = Member().start()
    settings = stored("v1", "ConfigMap", "settings", entry(2, "a", "1"), metadata=field(15, ""))  # as Kubernetes 1.24 wrote it
    member.put("settings", settings)
    whole = {"kind": "ConfigMap", "apiVersion": "v1", "metadata": {"name": "settings", "namespace": "shop"}, "data": {"a": "1"}}
    expect_equal(json.loads(member.ctl("get", "settings", "-w", "object")), whole, "the object")
    older = {"framed": framed(settings), "policy": stored("networking.k8s.io/v1", "NetworkPolicy", "deny", field(3)),
             "service": stored("v1", "Service", "web", field(2, field(15, "IPv4")))}
    for key, value in older.items():
        member.put(key, value)
    expect_equal(json.loads(member.ctl("get", "framed", "-w", "object")), whole, "the object in a frame without compression")
    expect_equal(list(json.loads(member.ctl("get", "policy", "-w", "object"))), ["kind", "apiVersion", "metadata", "spec"], "the fields")
    expect_equal(json.loads(member.ctl("get", "service", "-w", "object"))["spec"], {}, "a spec with only a removed field")

    nested = b""
    for _ in range(1000):
        nested = field(9, nested)
    refused = {
        "has a field that": stored("v1", "ConfigMap", "settings", field(99, "new")),
        "does not know its kind": stored("v9", "ConfigMap", "settings"),
        "malformed": settings[:-1],
        "not UTF-8": stored("v1", "ConfigMap", "settings", field(2, field(1, "a"), field(2, b"\xff"))),
        "nested too deeply": stored("scheduling.k8s.io/v1beta1", "Workload", "w", field(2, field(3, nested))),
        "encrypted": ENCRYPTED,
        "CBOR": b"\xd9\xd9\xf7\xa0",
        "neither a Kubernetes object": framed(settings)[:-1],
        "nor a JSON object": b"[1,",
        "limit of 256 levels": b"[" * 257 + b"]" * 257,
    }
    for reason, value in refused.items():
        member.put(reason, value)
        done = member.attempt("get", reason, "-w", "object")
        expect_equal((done.returncode, done.stdout), (1, ""), f"the exit status and the output for {reason}")
        has(done.stderr.split("because")[1], reason)
    has(shown(member, "get", "has a field that"), '"99": "new"')
    has(shown(member, "get", "CBOR"), "4 bytes of CBOR")
    has(member.attempt("del", "settings", "-w", "object").stderr, "only for `get`")
    has(member.ctl("get", "settings", "--keys-only"), "settings")
