"""The table: each feature through each interface, beside its peer."""
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from typing import Any

from interfaces import programs
from interfaces.data import Data
from interfaces.sides import Command, Post, Program, encoded

MOST, TXN_OPS = 100_000, 128
MIRROR_KEYS = 1000  # etcdctl waits for an fsync after each
PUT_ALL_KEYS = 1000  # several transactions of the peer
LOCK_REVISIONS = 2  # its key is put, and deleted
Side = Command | Program | Post


@dataclass(frozen=True)
class Row:
    interface: str
    feature: str
    ours: Side
    peer: Side
    most: int = MOST  # the largest size; 1: it has no size
    writes: bool = False
    kinds: tuple[str, ...] = ("text", "binary", "JSON")  # of Data, of which the seed draws one

    @property
    def name(self) -> str:
        return f"{self.interface}: {self.feature}"


# --- commands ---------------------------------------------------------------------------------------------------------------------------

KEY, HEX_KEY, JSON_KEY, PORT = rb"item-", rb"\\x69\\x74\\x65\\x6d\\x2d", rb'"key":"', rb"/port"
GET, WATCH, KUBERNETES = "get {s.prefix} --prefix", "watch {s.prefix} --prefix --rev 1", ("Kubernetes",)
DELETE_ALL, LOAD_ALL, GET_ALL = "orlopctl del {s.prefix} --prefix", "orlopctl load {s.dump}", f"orlopctl {GET}"
ETCDCTL_GET = Command(f"etcdctl {GET}", "etcd", KEY)
ETCDCTL_DELETE = Command("etcdctl del {s.prefix} --prefix", "etcd", rb"(\d+)", has_checksum=True, before=LOAD_ALL)
LOAD = Command(LOAD_ALL, "orlop", KEY, has_checksum=True, before=DELETE_ALL, after=GET_ALL)
BACKUP_DUMP = Command("orloputl backup dump {s.prefix} --target={s.backup} --revision={s.then}", None, KEY)
BOTH_STATES = replace(BACKUP_DUMP, server="past", plus=GET_ALL)
ETCDUTL_STATUS = Command("etcdutl snapshot status {s.snapshot} -w json", None, rb'"totalKey":(\d+)')
ETCDUTL_HASH = Command("etcdutl hashkv {s.snapshot_copy}", None, rb"^\d+, ", has_checksum=True, is_summary=True)
ETCDUTL_RESTORE = Command("etcdutl snapshot restore {s.snapshot} --data-dir={s.output}/data", None, ETCDUTL_STATUS.proof,
                          after="etcdutl snapshot status {s.output}/data/member/snap/db -w json")
DIFF_NAMESPACE = "diff {s.then} now --namespace=bench --etcd-prefix=/registry"
RESTORED = "orlopctl get {s.prefix} --prefix --keys-only --snapshot={s.output}/data"
BACKUP_RESTORE = Command("orloputl backup restore --target={s.backup} --data-dir={s.output}/data", None, KEY, after=RESTORED)
SAVED = "etcdutl snapshot status {s.output}/file -w json"
ETCDCTL_SAVE = Command("etcdctl snapshot save {s.output}/file", "etcd", ETCDUTL_STATUS.proof, after=SAVED)


def own(ours: Command, peer: Command, feature: str = "", **row: Any) -> Row:
    interface, _, name = ours.name.partition(" ")
    return Row(interface, feature or name, ours, peer, **row)


def like_etcdctl(text: str, proof: bytes = KEY, has_checksum: bool = True, users: str = "", **row: Any) -> Row:
    ours = Command(f"orlopctl {text}", f"orlop{users}", proof, has_checksum)
    return own(ours, replace(ours, text=f"etcdctl {text}", server=f"etcd{users}"), **row)


def from_backup(feature: str, text: str, peer: Command) -> Row:
    ours = Command(f"orlopctl {text} --backup-target={{s.backup}}", "past", KEY)
    return own(ours, peer, f"{feature}, from the backup", kinds=KUBERNETES)


def both(row: Row, **command: Any) -> Row:
    return replace(row, ours=replace(row.ours, **command), peer=replace(row.peer, **command))


def txn_input(size: int) -> bytes:
    return b"\n" + b"".join(b"put other/%06d value\n" % i for i in range(size)) + b"\n\n"


def lock(text: str, feature: str) -> Row:
    """The command prints its key once it holds the lock."""
    row = like_etcdctl(text, rb"name/[0-9a-f]+\n", has_checksum=False, feature=feature, most=1, writes=True)
    return both(row, revisions=LOCK_REVISIONS)


def mirror(tool: str, server: str) -> Command:
    """The server is also the destination, so that both ends count."""
    return Command(f"{tool} make-mirror {{s.{server}.url}} --prefix={{s.prefix}} --dest-prefix=mirror/", server, KEY, has_checksum=True,
                   before="orlopctl del mirror/ --prefix", until="mirror/{s.last_name}", after="orlopctl get mirror/ --prefix")


def commands() -> Iterator[Row]:
    yield like_etcdctl(GET)
    yield like_etcdctl(f"{GET} --keys-only")
    yield like_etcdctl(f"{GET} --hex", HEX_KEY)
    yield like_etcdctl(f"{GET} -w fields", rb'\n"Value" : ', has_checksum=False)
    yield like_etcdctl(f"{GET} -w json", JSON_KEY)
    yield like_etcdctl(f"{GET} -w protobuf")
    yield like_etcdctl(f"{GET} --sort-by=VALUE", has_checksum=False)
    yield like_etcdctl(f"{GET} --order=DESCEND")
    yield like_etcdctl(f"{GET} --count-only -w fields", rb'"Count" : (\d+)')
    yield like_etcdctl(f"{GET} --user=app:secret", users="_with_users", kinds=("text",))
    yield like_etcdctl(WATCH, has_checksum=False)
    yield like_etcdctl(f"{WATCH} -w json", JSON_KEY, has_checksum=False)
    yield like_etcdctl("member list -w table", rb"started", has_checksum=False, most=1)
    yield like_etcdctl("endpoint status -w table", rb"127\.0\.0\.1", has_checksum=False, most=1)
    yield like_etcdctl("endpoint health", rb"is healthy", has_checksum=False, most=1)
    yield like_etcdctl("lease list", rb"found (\d+) leases", most=1)
    yield like_etcdctl("lease timetolive {s.lease}", rb"granted with TTL\(3600s\)", has_checksum=False, most=1)
    yield like_etcdctl("lease keep-alive {s.lease} --once", rb"keepalived with TTL\(3600\)", most=1)
    yield both(like_etcdctl("endpoint hashkv", rb"(?<=, )\d+, "), is_summary=True)
    yield both(like_etcdctl(GET, has_checksum=False, feature="get on a terminal", kinds=KUBERNETES), on_terminal=True)
    yield both(like_etcdctl("snapshot save {s.output}/file", ETCDUTL_STATUS.proof, has_checksum=False),
               after="orloputl snapshot status {s.output}/file -w json")

    yield own(Command(f"orlopctl {GET} -w jsonl", "orlop", KEY), Command(f"etcdctl {GET} -w json", "etcd", JSON_KEY))
    yield own(Command(f"orlopctl {GET} -w object", "orlop", rb'"ConfigMap"'), ETCDCTL_GET, kinds=KUBERNETES)
    yield own(Command(f"orlopctl {GET} --history --rev 1", "orlop", KEY), Command(f"etcdctl {WATCH}", "etcd", KEY))
    yield own(Command("orlopctl ls {s.prefix}", "orlop", KEY), Command(f"etcdctl {GET} --keys-only", "etcd", PORT), "ls of folders",
              kinds=("folders",))
    yield own(Command("orlopctl du {s.prefix} -w json", "orlop", rb'"keys":(\d+)'), ETCDCTL_GET)
    yield own(Command("orlopctl dump {s.prefix}", "orlop", KEY), Command(f"etcdctl {GET} -w json", "etcd", JSON_KEY))
    yield own(Command("orlopctl diff 1 now {s.prefix}", "orlop", KEY), ETCDCTL_GET)
    yield own(Command(f"orlopctl {GET} --snapshot={{s.snapshot}}", None, KEY), ETCDUTL_STATUS, "get from a snapshot")

    yield from_backup("get", f"{GET} --rev={{s.then}}", BACKUP_DUMP)
    yield from_backup("diff --namespace", DIFF_NAMESPACE, BOTH_STATES)
    yield both(from_backup("diff --namespace on a terminal", DIFF_NAMESPACE, BOTH_STATES), on_terminal=True)

    yield own(replace(ETCDUTL_STATUS, text="orloputl snapshot status {s.snapshot} -w json"), ETCDUTL_STATUS)
    yield own(Command("orloputl snapshot restore {s.snapshot} --data-dir={s.output}/data", None, KEY, after=RESTORED), ETCDUTL_RESTORE)
    yield own(Command("orloputl import {s.snapshot} --data-dir={s.output}/data", None, KEY, after=RESTORED), ETCDUTL_RESTORE)
    yield own(Command("orloputl check {s.snapshot}", None, rb"is intact", is_summary=True), ETCDUTL_STATUS)
    yield own(replace(ETCDUTL_HASH, text="orloputl hashkv {s.snapshot}"), ETCDUTL_HASH)
    yield own(Command("orloputl export --data-dir={s.stopped} {s.output}/file", None, ETCDCTL_SAVE.proof, after=SAVED), ETCDCTL_SAVE)
    yield own(Command("orloputl backup verify --target={s.base_backup}", None, rb"is intact: [1-9]", is_summary=True), ETCDUTL_STATUS,
              kinds=KUBERNETES)
    yield own(BACKUP_DUMP, ETCDCTL_GET, kinds=KUBERNETES)
    yield own(replace(BACKUP_RESTORE, text=BACKUP_RESTORE.text.replace("s.backup", "s.base_backup")), ETCDUTL_RESTORE, kinds=KUBERNETES)
    # It also reads the newest users and leases.
    yield own(replace(BACKUP_RESTORE, text=f"{BACKUP_RESTORE.text} --revision={{s.then}}"), ETCDUTL_RESTORE,
              "backup restore of an earlier point", kinds=KUBERNETES)

    yield like_etcdctl("put other value", rb"OK", most=1, writes=True)
    yield like_etcdctl("lease grant 3600", rb"granted", has_checksum=False, most=1, writes=True)
    yield both(like_etcdctl("txn", rb"OK", most=TXN_OPS, writes=True), input=txn_input)
    yield lock("lock name printenv ETCD_LOCK_KEY", "lock")
    yield lock("elect name value", "elect")
    yield own(mirror("orlopctl", "orlop"), mirror("etcdctl", "etcd"), "make-mirror", most=MIRROR_KEYS, writes=True)
    yield own(replace(ETCDCTL_DELETE, text=DELETE_ALL, server="orlop"), ETCDCTL_DELETE, writes=True)
    yield own(replace(ETCDCTL_DELETE, text=f"{DELETE_ALL} --in-parts", server="orlop"), ETCDCTL_DELETE, writes=True)
    yield own(replace(LOAD, text=f"{LOAD_ALL} --only-missing", before=LOAD_ALL), replace(LOAD, before=LOAD_ALL),
              "load --only-missing of keys that exist", writes=True)
    yield own(replace(LOAD, text=f"{LOAD_ALL} --only-missing"), LOAD, "load --only-missing of missing keys", writes=True)
    yield own(replace(LOAD, text="orlopctl restore {s.prefix} --prefix --rev={s.revision} --yes"), LOAD, "restore --prefix", writes=True)


# --- the JSON gateway -------------------------------------------------------------------------------------------------------------------

def first_keys(size: int) -> dict[str, Any]:
    return {"key": encoded(b"bench/item-000000"), "range_end": encoded(b"bench/item-%06d" % size)}


def new_pair(number: int, value: bytes) -> dict[str, Any]:
    return {"key": encoded(b"other/%06d" % number), "value": encoded(value)}


def post(feature: str, path: str, body: Callable[[int, bytes], dict[str, Any]], proof: bytes = JSON_KEY, users: str = "",
         **row: Any) -> Row:
    return Row("JSON gateway", feature, Post("orlop", f"orlop{users}", path, body, proof), Post("etcd", f"etcd{users}", path, body, proof),
               **row)


def gateway() -> Iterator[Row]:
    yield post("range", "kv/range", lambda size, _: first_keys(size))
    yield post("range with a login", "kv/range", lambda size, _: first_keys(size), users="_with_users", kinds=("text",))
    yield post("watch", "watch", lambda size, _: {"create_request": first_keys(size) | {"start_revision": 1}})
    yield post("put", "kv/put", new_pair, rb'"header"', most=1, writes=True)
    yield post("txn", "kv/txn", lambda size, value: {"success": [{"request_put": new_pair(i, value)} for i in range(size)]},
               rb'"response_put"', most=TXN_OPS, writes=True)


# --- the languages ----------------------------------------------------------------------------------------------------------------------

C = Program("C", programs.cpp, "c")
LANGUAGES = {
    "Python": (Program("Python", programs.python_orlop, "blocking"), Program("grpcio", programs.python_grpcio, "blocking")),
    "asyncio": (Program("asyncio", programs.python_orlop, "asyncio"), Program("grpcio", programs.python_grpcio, "asyncio")),
    "Go": (Program("Go", programs.go_orlop, "client"), Program("clientv3", programs.go_peers, "clientv3")),
    "C++": (Program("C++", programs.cpp, "cpp"), C),
    "Rust": (Program("Rust", programs.rust_orlop, "client"), C),
    "embedded Go": (Program("embedded Go", programs.go_orlop, "embedded", True), Program("bbolt", programs.go_peers, "bbolt", True)),
    "embedded Rust": (Program("embedded Rust", programs.rust_orlop, "embedded", True), Program("redb", programs.rust_redb, "redb", True)),
}
EMBEDDED = ("embedded Go", "embedded Rust")
CLIENTS = tuple(interface for interface in LANGUAGES if interface not in EMBEDDED)
MAIN_CLIENTS = ("Python", "Go")  # to keep the run short, some loads leave out asyncio, and the thin wrappers of the C functions


@dataclass(frozen=True)
class Load:
    name: str
    most: int
    interfaces: tuple[str, ...] = tuple(LANGUAGES)
    writes: bool = False
    revisions: int = 0  # if not 0, each call must make so many
    instead: str = ""  # the peer's load, if it lacks this one


LOADS = [
    Load("get", 1),
    Load("list", MOST),
    Load("scan", MOST),
    Load("scan_copies", MOST, EMBEDDED),  # the program may keep each pair
    Load("watch", MOST, CLIENTS),
    Load("follow", MOST, ("Go",)),  # Python's takes no range
    Load("view_prefix", 1, MAIN_CLIENTS, instead="list"),
    Load("view_range", MOST, MAIN_CLIENTS, instead="list"),
    Load("put", 1, writes=True),
    Load("put_ttl", 1, writes=True),
    Load("create_ttl", 1, MAIN_CLIENTS + EMBEDDED, writes=True),
    Load("add", 1, MAIN_CLIENTS + EMBEDDED, writes=True),
    Load("txn", TXN_OPS, writes=True),
    Load("put_all", PUT_ALL_KEYS, MAIN_CLIENTS, writes=True),
    Load("lock", 1, CLIENTS, writes=True, revisions=LOCK_REVISIONS),
    Load("elect", 1, CLIENTS, writes=True, revisions=LOCK_REVISIONS),
]


def languages() -> Iterator[Row]:
    for interface, (ours, peer) in LANGUAGES.items():
        for load in LOADS:
            if interface in load.interfaces:
                sides = replace(ours, load=load.name), replace(peer, load=load.instead or load.name)
                yield both(Row(interface, load.name, *sides, load.most, load.writes), revisions=load.revisions)


ROWS = {row.name: row for row in (*commands(), *gateway(), *languages())}

# Measured at every seed: the row, its data, its size, the ratio of CPU time that it should not exceed, and its threads.
SMALL, LARGE, BINARY = Data("text", 100, 3000), Data("text", 100, MOST), Data("binary", 1000, 10_000)
GOALS = [
    ("orlopctl: load --only-missing of keys that exist", SMALL, 3000, 1, 1),
    ("orlopctl: ls of folders", Data("folders", 100, 5000), 5000, 0.5, 1),
    ("orlopctl: restore --prefix", LARGE, MOST, 1.5, 1),
    ("orlopctl: get --prefix --hex", BINARY, BINARY.size, 0.5, 1),
    ("orlopctl: get --prefix -w fields", BINARY, BINARY.size, 0.5, 1),
    ("Python: watch", LARGE, 50_000, 0.8, 1),
    ("Python: list", LARGE, 50_000, 1, 1),
    ("Go: get", SMALL, 1, 0.6, 8),
    ("Go: get", SMALL, 1, 0.6, 64),
    ("Go: watch", LARGE, 50_000, 0.8, 1),
    ("Go: list", LARGE, 50_000, 0.8, 1),
    ("embedded Go: list", LARGE, 100, 1.2, 1),
    ("embedded Rust: list", LARGE, 100, 3, 1),
    ("embedded Go: list", LARGE, MOST, 1.5, 1),
]
