"""A read costs what it returns. The member counts its work, so no test here depends on time."""

import json
import random
import urllib.request

from common import BUDGET_MIB, PATIENT, RANGE, TXN, channel, expect_ok, expect_within_budget, number, put, small_member, txn_of_puts
from testlib import PATIENCE, Member, b64, evict_sst_files, expect, expect_equal, metric, metrics, served, skip, test, until
from testlib.http2 import field

KEYS, VALUE_BYTES = 4000, 4096
ALL = {"key": b64("o/"), "range_end": b64("o0")}
FORMAT_2 = "--storage-format=2"  # from the start, so that no conversion reads rows in the background
EDGE_ROWS = 1600  # a count steps over part of the fence at each end of its range, and checks that against the whole fence


def name(i):
    return f"o/{i:05}"


def write(member, keys, value_bytes=VALUE_BYTES):
    """Random values, so a block is as large as its values. Each transaction has 20 keys."""
    rng = random.Random(0)
    with channel(member) as c:
        batches = (txn_of_puts(put(key, rng.randbytes(value_bytes)) for key in keys[i:i + 20]) for i in range(0, len(keys), 20))
        expect_ok(c.call_all(TXN, batches, at_once=8))


def store_with_history():
    """Returns the member and a revision at which every key had its first value. All rows are in SST files."""
    member, keys = Member(*PATIENT, FORMAT_2).start(), [name(i) for i in range(KEYS)]
    random.Random(0).shuffle(keys)
    member.put("quiet/key", "first")
    write(member, keys)
    old = member.revision()
    write(member, keys)
    member.put("quiet/key", "second")
    member.restart()
    return member, old


def expect_cost(member, what, action, values, rows):
    """Returns the result of `action`, which may read so many values and step over so many rows."""
    limits = {"values": values, "rows": rows, "block_bytes": (values * 2 + 40) * VALUE_BYTES + rows * 100}
    before = metrics(member.url)
    result = action()
    after = metrics(member.url)
    for unit, limit in limits.items():
        used = after[f"orlop_read_{unit}_total"] - before[f"orlop_read_{unit}_total"]
        expect(used <= limit, f"{what}: {used:.0f} {unit}, at most {limit} expected")
    return result


@test
def a_range_reads_only_the_values_that_it_returns():
    member, old = store_with_history()
    whole = KEYS + EDGE_ROWS  # and twice as many rows, until RocksDB has merged the two versions of each key
    for options, returned, rows in (
        ({"limit": 1}, 1, EDGE_ROWS),
        ({"limit": 500}, 500, 500 + EDGE_ROWS),
        ({}, KEYS, whole),
        ({"limit": 1, "sort_order": "DESCEND"}, 1, 2 * EDGE_ROWS),
        ({"limit": 10, "sort_order": "DESCEND", "sort_target": "MOD"}, 10, whole),
        ({"min_mod_revision": member.revision() - 2}, 40, whole),
        ({"limit": 10, "revision": old}, 10, 4 * whole),  # the restart has lost the old counts, but they are taken only once
        ({"limit": 20, "revision": old}, 20, 2 * EDGE_ROWS),
        ({"count_only": True}, 0, EDGE_ROWS),
    ):
        found = expect_cost(member, options, lambda o=options: served(member.url, "kv/range", ALL | o), returned, 2 * rows)
        expect_equal((len(found.get("kvs", [])), found["count"]), (returned, str(KEYS)), f"pairs and count with {options}")
    expect(metrics(member.url)["orlop_read_values_total"] >= 500, "the values were not counted")
    expect(metrics(member.url)["orlop_read_rows_total"] >= KEYS, "the rows were not counted")
    expect(metrics(member.url)["orlop_read_block_bytes_total"] >= 500 * VALUE_BYTES, "the blocks were not counted")
    keys_only = expect_cost(member, "keys only", lambda: served(member.url, "kv/range", ALL | {"keys_only": True}), 0, 2 * whole)
    expect_equal(len(keys_only["kvs"]), KEYS, "keys")
    comparison = {"compare": [ALL | {"target": "VERSION", "result": "EQUAL", "version": 2}]}
    expect(expect_cost(member, "comparison", lambda: served(member.url, "kv/txn", comparison), 0, 2 * whole)["succeeded"], "comparison")


@test
def a_count_is_cached_for_values_just_below_the_size_of_references():
    member = Member(*PATIENT).start()  # such values leave it in format 1
    write(member, [name(i) for i in range(1000)], 2040)
    count = {"key": b64(name(10)), "range_end": b64(name(200)), "count_only": True}
    served(member.url, "kv/range", count)
    expect_equal(expect_cost(member, "a second count", lambda: served(member.url, "kv/range", count), 0, 0)["count"], "190", "count")


@test
def a_list_from_disk_counts_its_prefetches_apart():
    member, limit = Member(*PATIENT, FORMAT_2).start(), 500
    write(member, [name(i) for i in range(2 * limit)])  # too little for the read-ahead after a start
    member.restart()
    if not evict_sst_files(member.data_dir):
        skip("the temporary directory is not on a disk")
    expect_cost(member, "a list", lambda: served(member.url, "kv/range", ALL | {"limit": limit}), limit, 2 * (limit + EDGE_ROWS))
    prefetched = until(lambda: metric(member.url, "orlop_read_prefetched_values_total"), "a prefetch")
    expect(prefetched <= limit, f"{prefetched:.0f} values were prefetched for a limit of {limit}")


def events_from(member, watch, count, once_created=lambda: None):
    request = urllib.request.Request(f"{member.url}/v3/watch", json.dumps({"create_request": watch}).encode())
    events = []
    with urllib.request.urlopen(request, timeout=PATIENCE) as stream:
        expect(json.loads(stream.readline())["result"]["created"], "the watch was not created")
        once_created()
        while len(events) < count:
            events += json.loads(stream.readline())["result"].get("events", [])
    return events


@test
def a_lagging_watcher_reads_only_its_own_events():
    member, _ = store_with_history()
    for what, keys in ("one key", {"key": b64(name(7))}), ("a quiet prefix", {"key": b64("quiet/"), "range_end": b64("quiet0")}):
        watch = keys | {"start_revision": 1, "prev_kv": True}
        first, second = expect_cost(member, what, lambda w=watch: events_from(member, w, 2), 4, 50)
        expect_equal(second["prev_kv"], first["kv"], f"the previous pair of {what}")


@test
def a_replay_finds_previous_versions_without_a_search():
    """Each event takes one row. A search takes another, and is needed only for the versions in the first slice of 512 KiB."""
    member, count = Member(*PATIENT, FORMAT_2, "--memory-budget=1GiB").start(), 10_000  # too many keys to find the changes by key
    for _ in range(2):
        write(member, [name(i) for i in range(count)], 200)
    watch = ALL | {"start_revision": 1, "prev_kv": True}
    events = expect_cost(member, "a replay", lambda: events_from(member, watch, 2 * count), 3.1 * count, 2.5 * count)
    first = {event["kv"]["key"]: event["kv"] for event in events[:count]}
    expect(all(event["prev_kv"] == first[event["kv"]["key"]] for event in events[count:]), "the previous pairs differ")


@test
def a_delete_reads_previous_values_only_for_a_watcher_of_its_keys():
    member, keys, leased = Member(*PATIENT, FORMAT_2).start(), 200, 10
    lease = served(member.url, "lease/grant", {"TTL": 3600})["ID"]
    write(member, [name(i) for i in range(keys)])
    for i in range(leased):
        served(member.url, "kv/put", {"key": b64(f"leased/{i}"), "value": b64("v" * VALUE_BYTES), "lease": lease})
    member.put("quiet/key", "v" * VALUE_BYTES)
    member.restart()
    quiet = {"key": b64("quiet/"), "range_end": b64("quiet0")}

    def delete():
        served(member.url, "lease/revoke", {"ID": lease})
        served(member.url, "kv/txn", {"success": [{"request_delete_range": ALL}, {"request_delete_range": quiet}]})

    events = expect_cost(member, "the deletes", lambda: events_from(member, quiet | {"prev_kv": True}, 1, delete), 1, 2 * EDGE_ROWS)
    expect_equal(events[0]["prev_kv"]["value"], b64("v" * VALUE_BYTES), "the previous value")


@test
def a_large_delete_takes_exactly_its_keys_in_one_revision():
    """The member reads them in parts of 4,096."""
    member, first, counts = Member(*PATIENT).start(), 1, (4095, 4096, 4097, 8192)
    write(member, [name(i) for i in range(sum(counts) + 2)], 16)
    member.restart()
    for count in counts:
        before = member.revision()
        done = served(member.url, "kv/deleterange", {"key": b64(name(first)), "range_end": b64(name(first + count))})
        expect_equal((int(done["deleted"]), int(done["header"]["revision"])), (count, before + 1), "the count and the revision")
        first += count
    expect_equal([kv["key"] for kv in served(member.url, "kv/range", ALL)["kvs"]], [b64(name(0)), b64(name(first))], "the other keys")


@test
def the_head_of_a_queue_is_found_without_stepping_over_its_tombstones():
    member, head = Member(*PATIENT).start(), 20_000
    write(member, [name(i) for i in range(head + 10)], 16)
    served(member.url, "kv/deleterange", {"key": b64(name(0)), "range_end": b64(name(head))})
    member.restart()
    for i in range(head, head + 10):
        rows = EDGE_ROWS if i == head else 100  # the first request finds the gap
        found = expect_cost(member, f"item {i}", lambda: served(member.url, "kv/range", ALL | {"limit": 1}), 0, rows)
        expect_equal(found["kvs"][0]["key"], b64(name(i)), "the first key")
        served(member.url, "kv/deleterange", {"key": b64(name(i))})


@test
def a_sorted_list_may_be_larger_than_its_share_of_the_budget():
    member = small_member()
    write(member, [name(i) for i in range(KEYS)])
    plain = field(1, b"o/") + field(2, b"o0")
    with channel(member) as c:
        by_key, by_version = c.call(RANGE, plain), c.call(RANGE, plain + number(5, 1) + number(6, 1))
    expect_ok([by_key, by_version])
    expect(len(by_key.response) > BUDGET_MIB / 8 * 2**20, "the list is too short for this test")
    expect(by_version.response == by_key.response, "equal versions are not in the order of their keys")
    expect_within_budget(member)
