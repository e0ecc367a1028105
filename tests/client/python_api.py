"""Transactions, ranges, leases, watches, locks and elections from Python, blocking and with asyncio, on orlop and on etcd."""
import textwrap

from testlib import ETCD, ORLOP, Authority, Member, add_test, finish, free_port, test, until
from user_programs import python, spawn_python

# Each scenario is written once: `await do(...)` waits for a result of either client.
BOTH = '''
import inspect
from orlop import Compare, Delete, Get, Put, Txn

async def do(result):
    return await result if inspect.isawaitable(result) else result

async def code_of(function, *arguments, **options):
    try:
        await do(function(*arguments, **options))
    except orlop.Error as error:
        return error.code.name

async def class_of(function, *arguments):
    try:
        await do(function(*arguments))
    except orlop.Error as error:
        return type(error)

async def take(stream):
    return await stream.__anext__() if hasattr(stream, "__anext__") else next(iter(stream))

async def eventually(condition, what):
    await asyncio.to_thread(until, condition, what)

def keys(result):
    return [pair.key.decode() for pair in result.pairs]

async def main():
    for kind in orlop.Client, orlop.AsyncClient:
        etcd = kind(sys.argv[1])
        other.delete("", prefix=True)
        await scenario(etcd)
        etcd.close()

other = orlop.Client(sys.argv[1])
async def scenario(etcd):
'''


def scenario(name, source):
    program = BOTH + textwrap.indent(textwrap.dedent(source), "    ") + "\nasyncio.run(main())"
    for server, path in ("orlop", ORLOP), ("etcd", ETCD):
        add_test(f"python_{name}_on_{server}", lambda path=path: python(program, Member(program=path).start().url))


scenario("views_have_ranges_and_a_delete_has_parts", '''
    await do(etcd.put_all({key: "" for key in ("a", "b/1", "b/2", "b0", "c")}))
    cache = await do(etcd.follow(""))
    view = await do(cache.view(await do(etcd.revision())))
    names = lambda pairs: b" ".join(pair.key for pair in pairs).decode()
    found = view.pairs("b/"), view.pairs("x"), view.range("", "b/2"), view.range("b/2", "\\0"), view.range("c", "a")
    assert list(map(names, found)) == ["b/1 b/2", "", "a b/1", "b/2 b0 c", ""] and len(view.pairs()) == 5
    cache.close()
    last = etcd.scan("b", descending=True, limit=2)
    assert names([pair async for pair in last] if hasattr(last, "__anext__") else last) == "b0 b/2"
    assert await do(etcd.delete("b", True, in_parts=True)) == 3 and await do(etcd.delete("a", in_parts=True)) == 1
    assert names(other.pairs("")) == "c"
''')

scenario("sessions_stand_for_leases_and_puts_have_a_ttl", '''
    session = await do(etcd.session(600))
    await do(etcd.put("a", "1", session))
    assert await do(etcd.txn([Compare("a", "lease", "==", session)], [Put("b", "2", session)]))
    assert sorted((await do(etcd.time_to_live(session, keys=True))).keys) == [b"a", b"b"] and await do(etcd.renew(session)) == 600
    await do(etcd.put("c", "3", ttl=500))
    found = await do(etcd.range("", prefix=True))
    assert len(found) == 3 and [pair.lease == session.lease for pair in found] == [True, True, False]
    assert other.time_to_live(found.pairs[2].lease).granted_ttl == 500
    for wrong in {"ttl": 0}, {"ttl": 5, "lease": session}:
        try:
            await do(etcd.put("d", "4", **wrong))
            raise AssertionError("it was accepted")
        except ValueError:
            pass
    await do(etcd.revoke(session))
    assert keys(other.range("", prefix=True)) == ["c"]
''')

scenario("maintenance", '''
    import hashlib, json, urllib.request
    revision = [await do(etcd.put("k", "v" * 100000)) for _ in range(20)][-1]
    status, (member,) = await do(etcd.status()), await do(etcd.members(timeout=120))
    assert status.member_id == status.leader_id == member.id and status.revision == revision and status.version.startswith("3.")
    assert min(status.term, status.raft_index, status.applied_index, status.db_bytes, status.db_bytes_in_use, status.quota_bytes) > 0
    assert (member.name, member.client_urls, len(member.peer_urls), member.is_learner) == ("m0", [sys.argv[1]], 1, False)

    size = await do(etcd.snapshot("saved.db"))
    saved = open("saved.db", "rb").read()
    assert size == len(saved) > 2000000 and hashlib.sha256(saved[:-32]).digest() == saved[-32:]
    assert await code_of(etcd.snapshot, "missing/saved.db") == await code_of(etcd.snapshot, ".") == "FAILED_PRECONDITION"

    await do(etcd.compact(revision, physical=True))
    assert await class_of(etcd.get, "k", revision - 1) is orlop.Compacted and await class_of(etcd.get, "k", revision + 1) is orlop.Error

    activate = json.dumps({"action": "ACTIVATE", "memberID": member.id, "alarm": "CORRUPT"}).encode()
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[1] + "/v3/maintenance/alarm", activate).read()
    assert await do(etcd.alarms()) == [orlop.Alarm(member.id, orlop.AlarmType.CORRUPT)] and "CORRUPT" in other.status().errors[0]
    await do(etcd.disarm(other.alarms()[0]))
    assert other.alarms() == [] and other.put("k", "v")

    etcd.close()
    assert await code_of(etcd.snapshot, "saved.db") == "CANCELLED"
    assert os.listdir() == ["saved.db"] and open("saved.db", "rb").read() == saved
''')

scenario("transactions", '''
    lease = await do(etcd.grant(600))
    created = await do(etcd.put("a", "0"))
    changed = await do(etcd.put("a", "1", lease))
    assert await do(etcd.pair("a")) == (b"a", b"1", created, changed, 2, lease) and await do(etcd.pair("none")) is None
    for target, operand in ("version", 2), ("create_revision", created), ("mod_revision", changed), ("lease", lease), ("value", "1"):
        less, more = ("0", "2") if target == "value" else (operand - 1, operand + 1)
        for relation, yes, no in ("==", operand, less), ("!=", less, operand), (">", less, operand), ("<", more, operand):
            assert await do(etcd.txn([Compare("a", target, relation, yes)])), (target, relation)
            assert not await do(etcd.txn([Compare("a", target, relation, no)])), (target, relation)
    await do(etcd.put("ab", "2"))
    for span, holds in ({}, True), ({"prefix": True}, False), ({"end": "ab"}, True), ({"end": "b"}, False):
        assert bool(await do(etcd.txn([Compare("a", "value", "==", "1", **span)]))) == holds, span

    nested = Txn([Compare("new", "version", "==", 0)], [Put("new", "n"), Get("a", prefix=True, limit=1)], [Put("wrong", "")])
    result = await do(etcd.txn([Compare("a", "version", "==", 2), Compare("ab", "version", "==", 9)], [Put("wrong", "")],
                               [Put("a", "3", previous=True), nested, Delete("ab", previous=True)]))
    put, inner, deleted = result.results
    assert not result.succeeded and result.revision == await do(etcd.revision())
    assert put.pairs[0].value == b"1" and (deleted.count, keys(deleted)) == (1, ["ab"])
    assert inner.succeeded and (keys(inner.results[1]), inner.results[1].more, inner.results[1].count) == (["a"], True, 2)
    assert await code_of(etcd.txn, then=[Put("wrong", "1"), Put("wrong", "2")]) == "INVALID_ARGUMENT"
    assert [pair.key for pair in await do(etcd.pairs(""))] == [b"a", b"new"]
''')

scenario("ranges", '''
    names = [f"r/{i:02}" for i in range(30)]
    before = await do(etcd.put_all((name, str(99 - i)) for i, name in enumerate(names)))
    await do(etcd.put("s", ""))
    now = await do(etcd.put(names[3], "96"))
    for options, wanted, more in (({}, names, False), ({"limit": 12}, names[:12], True), ({"limit": 30}, names, False),
                                  ({"descending": True, "limit": 2}, names[:27:-1], True), ({"order": "value"}, names[::-1], False),
                                  ({"order": "mod_revision", "descending": True, "limit": 1}, [names[3]], True),
                                  ({"count_only": True}, [], False), ({"serializable": True}, names, False)):
        found = await do(etcd.range("r/", prefix=True, **options))
        assert (keys(found), found.more, found.count, found.revision) == (wanted, more, 30, now), options
    assert keys(await do(etcd.range(names[28], "\\0"))) == [*names[28:], "s"]
    assert keys(await do(etcd.range("", names[2]))) == names[:2]
    assert (await do(etcd.range(names[0], keys_only=True))).pairs[0].value == b""
    assert (await do(etcd.range(names[3], revision=before))).pairs[0].version == 1
    assert await do(etcd.delete(names[0], end=names[5])) == 5 and await do(etcd.count("r/")) == 25
''')

scenario("neighbours_keep_their_own_numbers", '''
    leases = [0, await do(etcd.grant(600)), await do(etcd.grant(600))]
    names = [f"n/{i:02}" for i in range(48)]
    await do(etcd.put_all((name, "") for name in names[:24]))
    for step in 1, 2, 3, 5:
        await do(etcd.txn(then=[Put(name, "v", leases[i // 4 % 3]) for i, name in enumerate(names) if i // step % 3 == 1]))
    alone = [pair for pair in [await do(etcd.pair(name)) for name in names] if pair]
    assert len({pair[2:] for pair in alone}) > 20
    assert await do(etcd.pairs("n/")) == alone
''')

scenario("leases", '''
    lease = await do(etcd.grant(600))
    await do(etcd.put("k", "v", lease))
    status = await do(etcd.time_to_live(lease, keys=True))
    assert 0 < status.ttl <= status.granted_ttl == 600 and status.keys == [b"k"]
    assert await do(etcd.renew(lease)) == 600
    keeper = await do(etcd.keep_alive(lease))
    assert keeper.lease == lease and not await do(keeper.lost(0.01))
    keeper.close()
    assert await do(keeper.lost()) and await do(etcd.get("k")) == b"v"
    await do(etcd.revoke(lease))
    assert await do(etcd.time_to_live(lease)) is None and await do(etcd.get("k")) is None
    assert [await code_of(use, lease) for use in (etcd.renew, etcd.keep_alive, etcd.revoke)] == ["NOT_FOUND"] * 3
    session = await do(etcd.session(600))
    session.close()
    await eventually(lambda: other.time_to_live(session.lease) is None, "the session's lease to be revoked")
''')

scenario("watches", '''
    one, span = await do(etcd.watch("b")), await do(etcd.watch("a", end="c", previous=True))
    first = other.put("c", "outside")
    other.put("bb", "1"), other.put("b", "2")
    last = other.execute(Delete("bb")).revision
    assert await take(one) == (b"b", b"2", last - 1)
    events = [await take(span) for _ in range(3)]
    assert [(key, value) for key, value, _ in events] == [(b"bb", b"1"), (b"b", b"2"), (b"bb", None)]
    assert events[0].pair.version == 1 and events[0].previous is events[2].pair is None and events[2].previous.value == b"1"
    assert (await take(await do(etcd.watch("", prefix=True, revision=first)))).key == b"c"
    await do(etcd.compact(last))
    try:
        await take(await do(etcd.watch("b", revision=first)))
        raise AssertionError("it watches a compacted revision")
    except orlop.Error as error:
        assert (error.code.name, error.compact_revision) == ("OUT_OF_RANGE", last)
''')

scenario("watch_filters_and_progress", '''
    puts, deletes = await do(etcd.watch("k", no_delete=True)), await do(etcd.watch("k", no_put=True))
    other.put("k", "1"), other.delete("k"), other.put("k", "2")
    assert [(await take(watch)).value for watch in (puts, deletes, puts)] == [b"1", None, b"2"]
    last = other.put("elsewhere", "v")
    assert puts.progress == 0
    while puts.progress != last:  # a server may respond to a put before its watches have seen it
        puts.request_progress()
        assert await do(puts.next()) is None
    regular = await do(etcd.watch("k", progress=0.01))
    last = other.put("elsewhere", "v")
    while regular.progress < last:
        assert await do(regular.next()) is None
    other.put("k", "3")
    assert (await take(regular)).value == b"3", "the iteration skips notifications"
    for wrong, kind in ({"progress": 0}, ValueError), ({"progress": True}, TypeError), ({"no_put": "k"}, TypeError):
        try:
            await do(etcd.watch("k", **wrong))
            raise AssertionError(wrong)
        except kind:
            pass
''')

scenario("scans_of_any_range", '''
    async def scan(*arguments, **options):
        pairs = etcd.scan(*arguments, **options)
        return [pair[:2] for pair in ([pair async for pair in pairs] if hasattr(pairs, "__anext__") else pairs)]
    before = other.put_all({"a": "1", "b": "2", "c": "3"})
    other.put("b", "new")
    assert await scan("a", end="c") == [(b"a", b"1"), (b"b", b"new")]
    assert await scan("b", end="\\0", revision=before) == [(b"b", b"2"), (b"c", b"3")]
    assert await scan("", keys_only=True) == [(b"a", b""), (b"b", b""), (b"c", b"")]
    assert await code_of(scan, "", revision=before + 1000) == "OUT_OF_RANGE"
''')

scenario("locks", '''
    first = await do(etcd.acquire("l", 600, timeout=0))
    assert await code_of(etcd.acquire, "l", 600, timeout=0) == "ALREADY_EXISTS"
    assert await code_of(etcd.acquire, "l", 600, timeout=0.05) in ("DEADLINE_EXCEEDED", "UNAVAILABLE")
    await eventually(lambda: other.count("l/") == 1, "the waiters' keys to go")
    assert await do(etcd.txn([first.guard], [Put("k", "v", first.lease)])) and not await do(first.lost())
    await do(first.release()), await do(first.release())
    assert other.get(first.key) is None and await do(first.lost())
    await eventually(lambda: other.get("k") is None, "the lock's lease to be revoked")

    for lose in lambda lock: other.delete(lock.key), lambda lock: other.revoke(lock.lease):
        lock = await do(etcd.acquire("l", 600))
        assert lock.revision > first.revision
        lose(lock)
        assert await do(lock.lost(None)) and not await do(etcd.txn([lock.guard]))
        await do(lock.release())
        unaware = await do(etcd.acquire("l", 600))
        lose(unaware)
        assert await code_of(unaware.release) == "NOT_FOUND"
    assert [await code_of(etcd.acquire, ""), await code_of(etcd.acquire, "l", 0)] == ["INVALID_ARGUMENT"] * 2
''')

scenario("elections", '''
    assert await do(etcd.leader("e")) is None
    one = await do(etcd.campaign("e", "one", 600))
    observer = await do(etcd.observe("e"))
    assert (await take(observer)).value == b"one"
    second = asyncio.ensure_future(asyncio.to_thread(other.campaign, "e", "two", 600))
    await eventually(lambda: other.count("e/") == 2, "the second candidate")
    await do(one.proclaim("one again"))
    assert (await take(observer)).value == (await do(etcd.leader("e"))).value == b"one again" and not second.done()
    assert other.pair(one.key).lease == one.lease
    await do(one.resign())
    with await second as two:
        assert (await take(observer)).key == two.key
        assert await code_of(one.proclaim, "late") == "NOT_FOUND"
    assert other.count("e/") == 0
''')


@test
def a_python_lock_excludes_the_threads_of_one_client_and_is_released_by_an_exception():
    python('''
        from concurrent.futures import ThreadPoolExecutor
        with orlop.Server() as server, server.client() as etcd:
            def increment(_):
                with etcd.acquire("l", 600):
                    etcd.put("n", str(int(etcd.get("n") or 0) + 1))
                    raise KeyError
            with ThreadPoolExecutor(4) as pool:
                assert all(isinstance(done.exception(), KeyError) for done in [pool.submit(increment, i) for i in range(20)])
            assert etcd.get("n") == b"20" and etcd.count("l/") == 0
            with etcd.watch("k") as watch, etcd.observe("e") as observer:
                assert watch.next(0.01) is observer.next(0.01) is None
                etcd.put("k", "v"), etcd.campaign("e", "me", 600)
                assert (watch.next().value, observer.next().value) == (b"v", b"me")
            assert list(watch) == list(observer) == []
    ''')


@test
def a_cancelled_task_leaves_no_key_behind():
    python('''
        async def main():
            other = orlop.Client(sys.argv[1])
            async with orlop.AsyncClient(sys.argv[1]) as etcd:
                async def hold(opening):
                    async with opening:
                        await asyncio.Future()

                async def cancel(task):
                    task.cancel()
                    await asyncio.wait([task])
                    assert task.cancelled()

                for open_one in lambda: etcd.acquire("l", 600), lambda: etcd.campaign("l", "me", 600):
                    for round_trips in range(5):  # before the lease, before the key, and while it holds the lock
                        task = asyncio.create_task(hold(open_one()))
                        for _ in range(round_trips):
                            await etcd.put("tick", "")
                        await cancel(task)
                    async with etcd.acquire("l", 600) as held:
                        task = asyncio.create_task(open_one())
                        await asyncio.to_thread(until, lambda: other.count("l/") == 2, "the waiter")
                        await cancel(task)
                        await asyncio.to_thread(until, lambda: [p.key for p in other.pairs("l/")] == [held.key], "its key to go")

                async with etcd.watch("k") as watch:
                    await cancel(asyncio.ensure_future(watch.__anext__()))
                    await etcd.put("k", "v")
                    assert (await watch.__anext__()).value == b"v"
                    async def rest():
                        return [event async for event in watch]
                    reader = asyncio.create_task(rest())
                    await etcd.get("k")
                assert await reader == []
                forgotten = await etcd.acquire("l", 600)
            assert await forgotten.lost()
        asyncio.run(main())
    ''', Member().start().url)


@test
def a_lock_is_lost_when_no_member_renews_its_lease():
    member = Member("--heartbeat-interval=10", "--election-timeout=100").start()
    python('''
        async def main():
            etcd = orlop.Client(sys.argv[1])
            async with orlop.AsyncClient(sys.argv[1]) as concurrent:
                other, lock, keeper = await concurrent.acquire("b", 3), etcd.acquire("a", 3), etcd.keep_alive(etcd.grant(3))
                os.kill(int(sys.argv[2]), signal.SIGKILL)
                assert lock.lost(None) and keeper.lost(None)
                assert await other.lost(), "its lease expired while the event loop was blocked"
        asyncio.run(main())
    ''', member.url, member.server.process.pid)


@test
def a_lock_outlives_a_restart_and_a_compaction_unless_its_key_was_deleted():
    member = Member().start()
    holder = spawn_python('''
        etcd = orlop.Client(sys.argv[1], timeout=120)
        kept, deleted = etcd.acquire("kept", 600), etcd.acquire("deleted", 600)
        etcd.put("ready", "")
        assert deleted.lost(None)
        assert etcd.txn([kept.guard]) and not kept.lost(0.1)
        etcd.delete(kept.key)
        assert kept.lost(None)
    ''', member.url)
    until(lambda: "ready" in member.contents(), "the locks")
    known, member.url = member.url, f"http://127.0.0.1:{free_port()}"
    member.restart()
    member.ctl("del", "--prefix", "deleted/")
    member.ctl("compaction", member.put("later", ""))
    member.url = known
    member.restart()
    finish(holder)


@test
def both_python_clients_take_tls_files_and_credentials():
    identity = Authority().issue(names="DNS:member.test")
    member = Member(*identity.server_flags(), "--bcrypt-cost=4")
    member.url = member.url.replace("http:", "https:")
    member.start()
    for line in "user add root:secret", "user grant-role root root", "auth enable":
        member.ctl("--insecure-skip-tls-verify", *line.split())
    python(BOTH + '''
    kind, tls = type(etcd), {"ca_file": sys.argv[2], "server_name": "member.test", "connect_timeout": 120}
    for options, code in (({**tls, **root}, None), ({**tls, "token": "wrong"}, "UNAUTHENTICATED"),
                          ({**tls, **root, "server_name": None}, "UNAVAILABLE")):
        client = kind(sys.argv[1], **options)
        assert await code_of(client.acquire, type(etcd).__name__, 600) == code, options
        client.close()

root = {"user": "root", "password": "secret"}
other = orlop.Client(sys.argv[1], ca_file=sys.argv[2], server_name="member.test", **root)
asyncio.run(main())
    ''', member.url, identity.ca)


@test
def invalid_operations_are_refused_before_they_are_sent():
    python('''
        from orlop import Compare, Delete, Get, Put, Txn
        for wrong in (lambda: Compare("k", "age", "==", 1), lambda: Compare("k", "version", ">=", 1),
                      lambda: Compare("k", "value", "==", 1), lambda: Txn(otherwise=[None]),
                      lambda: Compare("k", "version", "==", "1"), lambda: Compare("k", "lease", "==", 2**64), lambda: Get("k", limit=-1),
                      lambda: Get("k", order="size"), lambda: Get("k", "l", True), lambda: Delete("k", ""), lambda: Put("k", 1),
                      lambda: Txn([Put("k", "v")]), lambda: Txn(then=[Compare("k", "version", "==", 0)])):
            try:
                wrong()
                raise AssertionError("it was accepted")
            except (TypeError, ValueError, OverflowError):
                pass
    ''')


@test
def threads_that_poll_one_idle_watch_get_nothing():
    """Without the GIL, one thread looks for a reply while another finds none to append."""
    python('''
        from concurrent.futures import ThreadPoolExecutor

        with orlop.Server() as server, server.client() as store, store.watch("k") as watch, ThreadPoolExecutor(4) as pool:
            assert not any(pool.map(lambda _: any(watch.next(0) for _ in range(20000)), range(4)))
    ''')
