"""A command makes no request, and no write, for each key or folder."""
import json
import random
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager

from common import has
from testlib import ETCD, Member, expect, expect_equal, folder, metrics, test

REQUESTS, SYNCS = "grpc_server_started_total", "etcd_disk_wal_fsync_duration_seconds_count"
RANGES = REQUESTS + '{grpc_method="Range",'


def lines(keys: Iterable[str], value: str = "v", **more: int) -> str:
    return "".join(json.dumps({"key": key, "value": value, **more}) + "\n" for key in keys)


def names(count: int, where: Callable[[int], bool] = lambda _: True) -> list[str]:
    return [f"app/{i:04}" for i in range(count) if where(i)]


def total(member: Member, name: str) -> float:
    return sum(value for sample, value in metrics(member.url).items() if sample.startswith(name))


@contextmanager
def at_most(member: Member, limit: int, name: str = REQUESTS) -> Iterator[None]:
    before = total(member, name)
    yield
    used = total(member, name) - before
    expect(0 < used <= limit, f"{name} rose by {used:.0f}, and not by 1 to {limit}")


@test
def only_missing_writes_once_for_a_transaction_of_keys() -> None:
    member = Member().start()
    for exists in lambda i: i < 600, lambda i: i % 2 == 0, lambda i: i % 97 == 0, lambda i: i % 97 != 0:
        member.ctl("del", "app/", "--prefix")
        member.ctl("load", stdin=lines(old := names(700, exists), "old"))
        with at_most(member, 20, SYNCS), at_most(member, 20):
            done = member.attempt("load", "--only-missing", stdin=lines(names(700), "new"))
        has(done.stdout, f"{700 - len(old)} keys were written")
        has(done.stderr, f"{len(old)} keys exist")
        expect_equal(member.contents(), dict.fromkeys(names(700), "new") | dict.fromkeys(old, "old"), "the keys")


@test
def only_missing_reads_leased_keys_together() -> None:
    member = Member().start()
    member.ctl("load", stdin=lines(names(700, lambda i: i % 3 > 0)))
    with at_most(member, 20):
        member.ctl("load", "--only-missing", stdin=lines(names(700), lease=7, lease_expires=int(time.time()) + 600))
    expect_equal(member.ctl("dump").count('"lease":'), 234, "the number of leased keys")


@test
def a_dry_run_reads_keys_together_within_the_limits_of_the_server() -> None:
    for member, limit in (Member().start(), 10), (Member("--max-txn-ops=10").start(), 100):
        member.ctl("load", "--max-txn-ops=10", stdin=lines(names(600)))
        with at_most(member, limit):
            shown = member.ctl("load", "--dry-run", stdin=lines(["app/0001"], "w") + lines(names(602)))
        expect_equal(shown, "~ app/0001\tv -> w\n+ app/0600\tv\n+ app/0601\tv\n", "the preview")


@test
def ls_counts_folders_of_any_size_in_few_requests() -> None:
    rng = random.Random(1)
    shapes = {"small": ([2] * 1500, 5), "huge": ([3000] * 3, 4), "mixed": (([2000] + [1] * 300) * 3 + [600], 16),
              "any": ([rng.choice([1, 1, 2, 31, 32, 33, 511, 512, 513]) for _ in range(40)], 20)}
    keys = [f"{path}/{i:04}/{n}" for path, (sizes, _) in shapes.items() for i, size in enumerate(sizes) for n in range(size)]
    for member in Member().start(), Member("--unsafe-no-fsync", program=ETCD).start():
        member.ctl("load", stdin=lines([*keys, "plain"]))
        for path, (sizes, limit) in shapes.items():
            with at_most(member, limit):
                shown = member.ctl("ls", path).split()
            expect_equal(shown, [word for i, size in enumerate(sizes) for word in (str(size), f"{i:04}/")], path)
        top = [json.loads(line) for line in member.ctl("ls", "-w", "jsonl").splitlines()]
        expect_equal({e.get("folder"): e.get("keys") for e in top},
                     {**Counter(key.split("/")[0] + "/" for key in keys), None: None}, "the top level")


@test
def a_restore_and_an_undo_read_objects_together() -> None:
    member = Member().start()
    maps = [f"configmaps/shop/{i}" for i in range(500)]
    for prefix, keys in ("/registry/", ["namespaces/kube-system", "namespaces/shop", *maps]), ("/other/", maps):
        member.ctl("load", stdin="".join(lines([prefix + key], json.dumps({"metadata": {"uid": key}})) for key in keys))
    claim = {"metadata": {"uid": "claim"}, "spec": {"volumeName": "disk"}}
    member.ctl("load", stdin=lines((f"/registry/persistentvolumeclaims/shop/{i}" for i in range(50)), json.dumps(claim)))
    member.put("/registry/persistentvolumes/disk", json.dumps({"metadata": {"uid": "disk"}}))
    before, wanted = f"--rev={member.revision()}", member.contents()
    for deleted in "/other/", "/registry/configmaps/", "/registry/persistentvolumeclaims/", "/registry/namespaces/shop":
        member.ctl("del", deleted, "--prefix")
    for words in ["--namespace=shop"], ["/other/", "--prefix"]:
        with at_most(member, 40):
            member.ctl("restore", *words, before, "--yes")
    expect_equal(member.contents(), wanted, "the keys")


@test
def a_restore_from_a_snapshot_asks_once_about_each_lease() -> None:
    member, snapshot, ends = Member().start(), f"{folder()}/db", int(time.time()) + 600
    member.ctl("load", stdin="".join(lines([key], lease=i + 1, lease_expires=ends) for i, key in enumerate(names(300))))
    wanted = [json.loads(line)["lease"] for line in member.ctl("dump").splitlines()]
    member.ctl("snapshot", "save", snapshot)
    member.ctl("del", "app/", "--prefix")
    with at_most(member, 300 + 20):
        member.ctl("restore", "app/", "--prefix", f"--snapshot={snapshot}", "--yes")
    expect_equal([json.loads(line)["lease"] for line in member.ctl("dump").splitlines()], wanted, "the leases")


@test
def a_restore_reads_the_states_again_only_if_its_plan_is_too_large_to_keep() -> None:
    member = Member("--unsafe-no-fsync").start()
    reads = []
    for count in 2, 70:
        member.ctl("load", stdin=lines(names(count), "v" * 1_000_000))
        then = f"--rev={member.revision()}"
        member.ctl("del", "app/", "--prefix")
        member.put("app/new", "v")
        before = total(member, RANGES)
        member.ctl("restore", "app/", "--prefix", then, "--yes")
        reads.append(total(member, RANGES) - before)
        expect_equal(member.ctl("get", "app/", "--prefix", "--keys-only").split(), names(count), "the keys")
    expect_equal(reads[1] - reads[0], 4, "the further lists, of both states for the deletes and for the puts")
