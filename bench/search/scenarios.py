"""The requests of the search. Each kind draws the options of its RPC; the named scenarios are fixed."""
import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum
from typing import Any

from search.stores import (
    ALL,
    LEASE_TTL_S,
    OBJECTS,
    QUIET_PREFIXES,
    BatchedStore,
    Call,
    MixedStore,
    Request,
    Store,
    draw_store,
    encoded,
    one,
    quiet_prefix,
    under,
)

RESPONSE_BYTES_MAX = 100 << 20  # for all clients of a round together
EVENTS_MAX, KEY_BYTES = 150000, 64


class Effect(IntEnum):
    """What a scenario does to its store. A store's scenarios run in this order, and from DELETES on they cannot be repeated on it."""
    READS = 0
    WRITES = 1
    DELETES = 2
    COMPACTS = 3
    REWRITES = 4


@dataclass(frozen=True)
class Work:
    """In one round, the watches are created, each client makes its calls, and the watches receive all their events."""
    text: str
    calls: Callable[[random.Random], list[Call]] = lambda _: []  # of one client in one round
    clients: int = 1
    streams: Sequence[Sequence[Request]] = field(default_factory=list)  # of watches
    effect: Effect = Effect.READS


@dataclass(frozen=True)
class Scenario:
    id: str
    store: Store
    work: Work
    restarted: bool = False  # both servers, just before its only round
    defragments_etcd: bool = False  # after the work, because only that returns its disk space


@dataclass(frozen=True)
class Span:
    """A range of keys, and how many keys it had at most."""
    name: str
    request: Request
    keys: int


def shown(options: Request) -> str:
    return "".join(f" {name}" if value is True else f" {name}={value}" for name, value in options.items())


def some(rng: random.Random, **options: tuple[float, Any]) -> Request:
    """Each option has its probability and its value."""
    return {name: value for name, (chance, value) in options.items() if rng.random() < chance}


def draw_span(rng: random.Random, s: Store) -> Span:
    group = Span("a prefix", under(s.group(rng.randrange(s.groups))), s.keys // s.groups)
    return rng.choice((Span("all keys", under(ALL), s.keys), group, group))


def draw_clients(rng: random.Random, s: Store, keys: int = 1) -> int:
    """For requests that each read or write so many keys."""
    return max(1, min(rng.choice((1, 1, 10, 50)), RESPONSE_BYTES_MAX // (keys * (s.value_bytes + 10 * KEY_BYTES))))


def draw_revision(rng: random.Random, s: Store) -> int:
    return s.old_revision(rng.choice((0, 0.1, 0.5, 0.9, 0.999)))


def fixed(text: str, method: str, request: Request, clients: int = 1, effect: Effect = Effect.READS) -> Work:
    return Work(text, lambda _: [(method, request)], clients, effect=effect)


def read_options(rng: random.Random, s: Store) -> Request:
    return some(rng, revision=(0.35, draw_revision(rng, s)), serializable=(0.3, True), keys_only=(0.2, True))


def range_options(rng: random.Random, s: Store) -> Request:
    filters = {f"{bound}_{target}_revision": (0.1, rng.randint(1, s.revision)) for bound in ("min", "max") for target in ("mod", "create")}
    order = {"sort_order": rng.choice(("ASCEND", "DESCEND")),
             "sort_target": rng.choice(("KEY", "KEY", "VERSION", "CREATE", "MOD", "VALUE"))}
    return (read_options(rng, s) | some(rng, limit=(0.65, rng.choice((1, 10, 500))), count_only=(0.1, True), **filters)
            | (order if rng.random() < 0.5 else {}))


# ---------------------------------------------------------------------------------------------- reads

def get(rng: random.Random, s: Store) -> Work:
    options, among = read_options(rng, s) | some(rng, count_only=(0.1, True)), rng.choice((10, s.keys, s.keys))
    return Work(f"get among {among:,} keys{shown(options)}", lambda r: [("KV.Range", one(s.key(r.randrange(among))) | options)],
                draw_clients(rng, s))


def ranged(rng: random.Random, s: Store) -> Work:
    span, options = draw_span(rng, s), range_options(rng, s)
    return fixed(f"Range of {span.name}{shown(options)}", "KV.Range", span.request | options, draw_clients(rng, s, span.keys))


def pages(rng: random.Random, s: Store) -> Work:
    span = draw_span(rng, s)
    options = read_options(rng, s) | {"limit": rng.choice((max(1, span.keys // 100), 500, 10000))}
    return fixed(f"list {span.name} in pages{shown(options)}", "pages", span.request | options, draw_clients(rng, s, 3 * span.keys))


def stream(rng: random.Random, s: Store) -> Work:
    span, options = draw_span(rng, s), read_options(rng, s) | some(rng, limit=(0.3, 500), count_only=(0.1, True))
    return fixed(f"RangeStream of {span.name}{shown(options)}", "KV.RangeStream", span.request | options, draw_clients(rng, s, span.keys))


def draw_compare(rng: random.Random) -> Request:
    """It holds for every key that exists, or for none."""
    target, operand = rng.choice((("VERSION", {"version": 1 << 40}), ("CREATE", {"create_revision": 1 << 40}),
                                  ("MOD", {"mod_revision": 1 << 40}), ("LEASE", {"lease": 1 << 40}), ("VALUE", {"value": encoded("x")})))
    results = ("NOT_EQUAL", "NOT_EQUAL", "EQUAL") if target == "VALUE" else ("LESS", "LESS", "NOT_EQUAL", "EQUAL", "GREATER")
    return {"target": target, "result": rng.choice(results)} | operand


def compare(rng: random.Random, s: Store) -> Work:
    span, how = draw_span(rng, s), draw_compare(rng)
    return fixed(f"Txn that compares {span.name}: {how['target']} {how['result']}", "KV.Txn", {"compare": [span.request | how]},
                 draw_clients(rng, s, span.keys))


def txn_read(rng: random.Random, s: Store) -> Work:
    span, options, how, gets = draw_span(rng, s), range_options(rng, s), draw_compare(rng), min(rng.choice((0, 10, 50)), s.keys)

    def calls(r: random.Random) -> list[Call]:
        reads = [one(s.key(r.randrange(s.keys))) for _ in range(gets)] or [span.request | options]
        ops = [{"request_range": read} for read in reads]
        nested = [{"request_txn": {"success": ops}}]
        return [("KV.Txn", {"compare": [one(s.key(r.randrange(s.keys))) | how], "success": ops, "failure": nested})]

    what = f"{gets} gets" if gets else f"a Range of {span.name}{shown(options)}"
    return Work(f"Txn with {what}, if {how['target']} {how['result']}", calls, draw_clients(rng, s, gets or span.keys))


# ---------------------------------------------------------------------------------------------- writes

def update(s: Store, options: Request) -> Callable[[random.Random, int], list[Request]]:
    """Returns a function that makes puts to so many different live keys."""
    live = s.by_deletion()[s.deletes:]
    left_out = {name for name in ("value", "lease") if f"ignore_{name}" in options}
    return lambda r, count: [{k: v for k, v in s.put_object(n, r).items() if k not in left_out} | options for n in r.sample(live, count)]


def put_options(rng: random.Random) -> Request:
    return some(rng, prev_kv=(0.4, True), ignore_value=(0.2, True), ignore_lease=(0.2, True))


def put(rng: random.Random, s: Store) -> Work:
    options = put_options(rng)
    puts = update(s, options)
    return Work(f"Put{shown(options)}", lambda r: [("KV.Put", puts(r, 1)[0])], draw_clients(rng, s), effect=Effect.WRITES)


def conditional(puts: list[Request], how: Request) -> Call:
    return "KV.Txn", {"compare": [{"key": p["key"]} | how for p in puts], "success": [{"request_put": p} for p in puts],
                      "failure": [{"request_range": {"key": p["key"]}} for p in puts]}


def txn_write(rng: random.Random, s: Store) -> Work:
    options, how = put_options(rng), draw_compare(rng)
    puts, count = update(s, options), max(1, min(rng.choice((1, 1, 10, 100)), s.keys - s.deletes, (1 << 20) // s.value_bytes))
    return Work(f"Txn with {count} Put{shown(options)}, if {how['target']} {how['result']}", lambda r: [conditional(puts(r, count), how)],
                draw_clients(rng, s, count), effect=Effect.WRITES)


def churn(rng: random.Random, s: Store) -> Work:
    options, in_txn = some(rng, prev_kv=(0.5, True)), rng.random() < 0.5

    def calls(r: random.Random) -> list[Call]:
        key = f"{s.key(r.randrange(s.keys))}-{r.getrandbits(64):016x}"
        delete = one(key) | options
        return [("KV.Put", s.put(key, r)),
                ("KV.Txn", {"success": [{"request_delete_range": delete}]}) if in_txn else ("KV.DeleteRange", delete)]

    return Work(f"Put of a new key, then DeleteRange{shown(options)}{' in a Txn' * in_txn}", calls, draw_clients(rng, s),
                effect=Effect.WRITES)


def delete(rng: random.Random, s: Store) -> Work:
    options, span = some(rng, prev_kv=(0.5, True)), draw_span(rng, s)
    if rng.random() < 0.3 or s.small_budget and span.keys == s.keys:  # a small budget refuses a large write
        keys = rng.sample(range(s.keys), min(s.keys, 200))
        return Work(f"DeleteRange of {len(keys)} single keys{shown(options)}",
                    lambda _: [("KV.DeleteRange", one(s.key(n)) | options) for n in keys], effect=Effect.DELETES)
    return fixed(f"DeleteRange of {span.name}{shown(options)}", "KV.DeleteRange", span.request | options, effect=Effect.DELETES)


# ---------------------------------------------------------------------------------------------- watches

def draw_watches(rng: random.Random, s: Store, events: int, options: Request) -> tuple[str, list[list[Request]]]:
    """`events` is the number of changes to all keys."""
    options = options | some(rng, prev_kv=(0.5, True), fragment=(0.25, True), progress_notify=(0.3, True),
                             filters=(0.25, [rng.choice(("NOPUT", "NODELETE"))]))
    targets: dict[str, tuple[Callable[[int], Request], float]] = {
        "all keys": (lambda _: under(ALL), 1), "prefixes": (lambda n: under(s.group(n % s.groups)), 1 / s.groups),
        "quiet prefixes": (lambda n: under(quiet_prefix(n)), 0), "single keys": (lambda _: one(s.key(rng.randrange(s.keys))), 1 / s.keys)}
    name, (target, share) = rng.choice(list(targets.items()))
    each = max(1, int(events * share))
    most = min(EVENTS_MAX // each, RESPONSE_BYTES_MAX // (2 * each * s.value_bytes)) if share else EVENTS_MAX
    count = max(1, min(rng.choice((1, 10, 50, 500)), most))
    streams = min(count, rng.choice((1, 50)))
    watches = [target(n) | options for n in range(count)]
    return f"{count} watches of {name} on {streams} streams{shown(options)}", [watches[n::streams] for n in range(streams)]


def resume(rng: random.Random, s: Store) -> Work:
    start = draw_revision(rng, s)
    text, streams = draw_watches(rng, s, s.revision - start, {"start_revision": start})
    return Work(f"{text} ({s.revision - start:,} behind)", streams=streams)


def watched(rng: random.Random, s: Store) -> Work:
    clients, puts = rng.choice((1, 10)), update(s, {})
    each = max(1, min(100, (8 << 20) // s.value_bytes) // clients)
    text, streams = draw_watches(rng, s, clients * each, {})
    return Work(f"{clients * each} Put under {text}", lambda r: [("KV.Put", puts(r, 1)[0]) for _ in range(each)],
                clients, streams, Effect.WRITES)


# ---------------------------------------------------------------------------------------------- leases and maintenance

def lease_read(rng: random.Random, s: Store) -> Work:
    methods: Sequence[Call] = (("LeaseTimeToLive", {}), ("LeaseTimeToLive", {"keys": True}), ("LeaseKeepAlive", {}), ("LeaseLeases", {}))
    method, options = rng.choice(methods)
    return Work(method + shown(options),
                lambda r: [(f"Lease.{method}", {} if method == "LeaseLeases" else options | {"ID": r.randint(1, s.leases)})],
                rng.choice((1, 10)))


def lease_write(rng: random.Random, s: Store) -> Work:
    keys = rng.choice((0, 1, 10))

    def calls(r: random.Random) -> list[Call]:
        lease = r.randrange(1 << 32, 1 << 62)
        puts = [("KV.Put", s.put(f"{OBJECTS}leased/{lease}/{n}", r) | {"lease": lease}) for n in range(keys)]
        return [("Lease.LeaseGrant", {"ID": lease, "TTL": LEASE_TTL_S}), *puts, ("Lease.LeaseRevoke", {"ID": lease})]

    return Work(f"LeaseGrant, {keys} Put, LeaseRevoke", calls, draw_clients(rng, s, keys + 1), effect=Effect.WRITES)


def revoke(_: random.Random, s: Store) -> Work:
    leases = min(s.leases, 100)
    return Work(f"LeaseRevoke of {leases} leases with up to {s.keys // 2 // s.leases:,} keys each",
                lambda _: [("Lease.LeaseRevoke", {"ID": n + 1}) for n in range(leases)], effect=Effect.DELETES)


def maintenance(rng: random.Random, s: Store) -> Work:
    methods: Sequence[Call] = (("HashKV", {}), ("HashKV", {"revision": s.old_revision(0.5)}), ("Hash", {}), ("Snapshot", {}),
                               ("Status", {}), ("Alarm", {}))
    method, request = rng.choice(methods)
    return fixed(method + shown(request), f"Maintenance.{method}", request, rng.choice((1, 10)) if method in ("Status", "Alarm") else 1)


def compact(rng: random.Random, s: Store) -> Work:
    request = {"revision": s.old_revision(rng.choice((0.01, 0.5, 1)))} | some(rng, physical=(0.5, True))
    return fixed(f"Compact{shown(request)} of {s.revision:,}", "KV.Compact", request, effect=Effect.COMPACTS)


def defragment(_: random.Random, __: Store) -> Work:
    return fixed("Defragment", "Maintenance.Defragment", {}, effect=Effect.REWRITES)


# Each kind, and how often it is drawn.
KINDS: dict[str, tuple[Callable[[random.Random, Store], Work], float]] = {
    "get": (get, 2), "range": (ranged, 7), "pages": (pages, 2), "stream": (stream, 1), "compare": (compare, 1), "txnread": (txn_read, 1.5),
    "put": (put, 1), "txnwrite": (txn_write, 1), "churn": (churn, 0.7), "delete": (delete, 1),
    "resume": (resume, 3.5), "watched": (watched, 1.5),
    "leaseread": (lease_read, 1), "leasewrite": (lease_write, 0.5), "revoke": (revoke, 0.5), "maintenance": (maintenance, 2),
    "compact": (compact, 0.8), "defragment": (defragment, 0.4)}


def drawn(seed: int, kind: str, number: int) -> Scenario:
    name, store = f"{seed}-{kind}-{number}", draw_store(seed)
    rng = random.Random(name)
    restarted = rng.random() < 0.2 and store.reopened
    return Scenario(name, store, KINDS[kind][0](rng, store), restarted)


def draw_scenarios(seed: int, kinds: Sequence[str], count: int) -> list[Scenario]:
    """Up to `count` scenarios on one store. Each effect that cannot be repeated is drawn at most once."""
    rng = random.Random(seed)
    found: list[Scenario] = []
    for number, kind in enumerate(rng.choices(kinds, [KINDS[kind][1] for kind in kinds], k=3 * count)):
        s = drawn(seed, kind, number)
        if s.work.effect < Effect.DELETES or all(other.work.effect != s.work.effect for other in found):
            found.append(s)
    return found[:count]


# ---------------------------------------------------------------------------------------------- named scenarios

OF_4_KIB = Store(20000, 4096, updates=20000, shuffled=True)


def named(store: Store, **works: Work) -> dict[str, Scenario]:
    return {name.replace("_", "-"): Scenario(name.replace("_", "-"), store, work) for name, work in works.items()}


def kubernetes() -> dict[str, Scenario]:
    """The requests of Kubernetes 1.38. An API server has a prefix and a watch stream for each resource. Most resources are quiet."""
    s, puts = OF_4_KIB, update(OF_4_KIB, {})
    busy, quiet = [under(s.group(n)) for n in range(s.groups)], [under(quiet_prefix(n)) for n in range(QUIET_PREFIXES)]
    watches = [[span | {"progress_notify": True}] for span in busy + quiet]
    behind = [100] * len(busy) + [400 * (n + 1) for n in range(len(quiet))]
    unchanged = {"target": "MOD", "result": "LESS", "mod_revision": 1 << 40}
    found = named(
        s, kube_writes=Work("1,000 conditional writes of 4 KiB under 60 watches",
                            lambda r: [("KV.Txn", {"compare": [{"key": put["key"]} | unchanged], "success": [{"request_put": put}]})
                                       for put in puts(r, 100)], 10, watches, Effect.WRITES),
        kube_reads=Work("1,000 consistent reads from the watch cache", lambda r: [("consistent", r.choice(busy))] * 100, 10),
        kube_lists=Work("the lists of an API server's start, 20,000 objects",
                        lambda _: [("KV.RangeStream", span) for span in busy + quiet]),
        kube_resume=Work("60 watches resume after a restart, up to 20,000 changes behind",
                         streams=[[w | {"start_revision": s.revision - n}] for (w,), n in zip(watches, behind, strict=True)]))
    return found | {"kube-resume": replace(found["kube-resume"], restarted=True)}


def known_losses() -> dict[str, Scenario]:
    """Requests that once cost orlop more than etcd."""
    s, queue = OF_4_KIB, Store(51000, 4096, groups=1, deleted=50 / 51)
    behind = [[under(quiet_prefix(n)) | {"prev_kv": True, "start_revision": s.revision - 400 * (n + 1)}] for n in range(QUIET_PREFIXES)]
    listing = fixed("list everything in pages of 500", "pages", under(ALL) | {"limit": 500})
    return named(
        s, resume_quiet=Work("50 watches of quiet prefixes resume with prev_kv, up to 20,000 changes behind", streams=behind),
        list_pages=listing, list_pages_10=replace(listing, clients=10),
        last_key=fixed("the last key of a prefix", "KV.Range", under(OBJECTS) | {"sort_order": "DESCEND", "limit": 1}),
        changed_since=fixed("keys changed in the last 100 revisions", "KV.Range", under(OBJECTS) | {"min_mod_revision": s.revision - 100}),
        list_old=fixed("list everything at an old revision", "pages", under(ALL) | {"limit": 500, "revision": s.revision - 10000}),
        watch_one_key=Work("a watch of one key from revision 1", streams=[[one(s.key(7)) | {"start_revision": 1}]]),
        hashkv=fixed("HashKV", "Maintenance.HashKV", {}),
        compact_physical=physical_compaction("a physical compaction", s),
    ) | named(queue, queue_first=fixed("the first key of a queue, after 50,000 deletes", "KV.Range", under(OBJECTS) | {"limit": 1}))


def large_reads() -> dict[str, Scenario]:
    s = OF_4_KIB
    return named(
        s, replay_all=Work("a watch replays all history with prev_kv", streams=[[under(ALL) | {"prev_kv": True, "start_revision": 1}]]),
        list_keys=fixed("list all keys without values", "KV.Range", under(ALL) | {"keys_only": True}),
    ) | named(Store(40000, 4096, shuffled=True), list_large=fixed("list 40,000 objects", "pages", under(ALL) | {"limit": 500})
              ) | named(Store(200000, 4096, shuffled=True),
                        snapshot_large=fixed("a snapshot of 200,000 objects", "Maintenance.Snapshot", {}))


def scattered_reads() -> dict[str, Scenario]:
    store, usual = replace(OF_4_KIB, updated_once=True), known_losses() | large_reads()
    works = {f"scattered-{name}": usual[name].work for name in ("list-keys", "list-old", "replay-all")}
    return named(store, **{name: replace(work, text=f"{work.text}, each object updated once") for name, work in works.items()})


def batched_replay() -> dict[str, Scenario]:
    store, work = BatchedStore(20000, 4096, updates=20000, updated_once=True, shuffled=True), large_reads()["replay-all"].work
    return named(store, batched_replay_all=replace(work, text=f"{work.text}, written 100 to a transaction"))


def physical_compaction(text: str, store: Store) -> Work:
    return fixed(text, "KV.Compact", {"revision": store.revision, "physical": True}, effect=Effect.COMPACTS)


def large_upkeep() -> dict[str, Scenario]:
    delete = fixed("delete 100,000 keys of 700 bytes beside a watch with prev_kv", "KV.DeleteRange", under(OBJECTS), effect=Effect.DELETES)
    mixed = MixedStore(20000, 4096, updates=20000, updated_once=True, shuffled=True, deleted=0.5, deleted_where="scattered")
    large = Store(25, 1000000, updates=23, groups=2, values="random")
    found = named(Store(100000, 700, shuffled=True), delete_watched=replace(delete, streams=[[under(quiet_prefix(0)) | {"prev_kv": True}]]))
    found |= named(mixed, compact_mixed=physical_compaction("a physical compaction of a mixed store", mixed))
    found |= named(large, compact_large=physical_compaction("a physical compaction of values of 1 MB", large))
    return found | {"compact-defragment": replace(found["compact-large"], id="compact-defragment", defragments_etcd=True)}


KUBERNETES = kubernetes()
NAMED = KUBERNETES | known_losses() | large_reads() | scattered_reads() | batched_replay() | large_upkeep()


def scenario_of(name: str) -> Scenario:
    """Raises ValueError for an ID that is neither a name nor SEED-KIND-NUMBER."""
    if name in NAMED:
        return NAMED[name]
    parts = name.split("-")
    if len(parts) != 3 or parts[1] not in KINDS:
        raise ValueError(name)
    return drawn(int(parts[0]), parts[1], int(parts[2]))
