"""A mistaken argument or a failed call in Python gives an error, not a wrong result or a hang."""
from testlib import Member, free_port, test
from user_programs import python


@test
def a_string_is_not_a_boolean():
    python('''
        from orlop import Compare, Delete, Get, Put
        async def main(server, etcd):
            async with orlop.AsyncClient(server.endpoint()) as concurrent:
                wrong = [lambda: Delete("a", None, "b"), lambda: Delete("a", previous="no"), lambda: Put("a", "", previous="no"),
                         lambda: Compare("a", "version", "==", 1, None, "b"), lambda: etcd.watch("a", check="no"),
                         *(lambda n=name: Get("a", **{n: "no"}) for name in ("descending", "keys_only", "count_only", "serializable"))]
                for client in etcd, concurrent:
                    wrong += [lambda c=client, e=end: c.delete("a", e) for end in ("a/2", b"a/2", "", ["a/2"])]
                    wrong += [lambda c=client: c.watch("a", "b"), lambda c=client: c.watch("a", previous="no"),
                              lambda c=client: c.range("a", prefix="no"), lambda c=client: c.time_to_live(1, "no")]
                for call in wrong:
                    try:
                        await call()
                        raise AssertionError("it was accepted")
                    except TypeError as error:
                        assert "must be True or False" in str(error), error
        with orlop.Server() as server, orlop.Client([server.endpoint()], timeout=None) as etcd:
            etcd.put_all({"a": "", "ab": ""})
            asyncio.run(main(server, etcd))
            assert (etcd.delete("a", None), etcd.delete("a", 1)) == (1, 1)
    ''')


@test
def unused_tls_options_are_refused():
    python('''
        url = sys.argv[1]
        bare = url.removeprefix("http://")
        for endpoint, options in (url, {"ca_file": "ca"}), (bare, {"server_name": "db"}), (bare, {"key_file": "key"}):
            assert "would not use TLS" in fails("INVALID_ARGUMENT", orlop.Client(endpoint, **options).put, "k", "v")
        assert orlop.Client(url).get("k") is None
    ''', Member().start().url)


@test
def a_checked_or_awaited_watch_raises_if_it_was_not_created():
    python('''
        import socket
        async def watch(url):
            async with orlop.AsyncClient(url, timeout=0.05) as etcd:
                await etcd.watch("k")
        silent = socket.create_server(("127.0.0.1", 0))
        for port in silent.getsockname()[1], sys.argv[1]:
            url = f"127.0.0.1:{port}"
            for call in lambda: orlop.Client(url, timeout=0.05).watch("k", check=True), lambda: asyncio.run(watch(url)):
                try:
                    call()
                    raise AssertionError("it has returned")
                except orlop.Error as error:
                    assert error.code.name in ("UNAVAILABLE", "DEADLINE_EXCEEDED"), error
        with orlop.Server() as server, server.client() as etcd:
            revision = etcd.put("k", "v")
            assert etcd.watch("k", revision=revision, check=True).next().value == b"v"
    ''', free_port())


@test
def a_repeated_release_succeeds_only_when_the_key_is_gone():
    member = Member().start()
    python('''
        async def main():
            etcd, concurrent = orlop.Client(sys.argv[1]), orlop.AsyncClient(sys.argv[1])
            first, second = etcd.acquire("a", 600), await concurrent.acquire("b", 600)
            os.kill(int(sys.argv[2]), signal.SIGKILL)
            for _ in range(2):
                errors = await asyncio.gather(asyncio.to_thread(first.release), second.release(), return_exceptions=True)
                assert all(error and error.code.name in ("UNAVAILABLE", "DEADLINE_EXCEEDED") for error in errors), errors
            until(lambda: "State:\\tZ" in open(f"/proc/{sys.argv[2]}/status").read(), "the member to die")
            with orlop.Server(sys.argv[3], [*sys.argv[4:], "--log-level=fatal"]) as server:
                assert server.client().revision() >= second.revision
                first.release(), await second.release()
                assert server.client().count("") == 0
        asyncio.run(main())
    ''', member.url, member.server.process.pid, member.data_dir, *member.arguments())


@test
def a_timeout_just_below_zero_has_expired():
    python('''
        async def lost(url):
            async with orlop.AsyncClient(url) as etcd, etcd.session(600) as session:
                return await session.lost(-0.01)
        with orlop.Server() as server, server.client() as etcd:
            lock, watch, session = etcd.acquire("l", 600), etcd.watch("k"), etcd.session(600)
            assert watch.next(-0.01) is None and not lock.lost(-0.01) and not session.lost(-0.0005)
            assert not asyncio.run(lost(server.endpoint()))
            fails("ALREADY_EXISTS", etcd.acquire, "l", 600, -0.01)
            threading.Timer(0.05, etcd.put, ("k", "v")).start()
            assert watch.next(-1).value == b"v"
            threading.Timer(0.05, lock.release).start()
            etcd.lock("l", session, timeout=0)
    ''')


@test
def a_deadline_that_has_just_passed_ends_the_wait_of_a_cache_or_session():
    python('''
        with orlop.Server() as server, server.client() as etcd:
            follow, session, first = etcd.follow("k"), etcd.session(600), etcd.put("k", "0")
            while not follow.changes():
                pass
            assert follow.changes(-0.5) == [] and not session.lost(-0.5)
            fails("DEADLINE_EXCEEDED", follow.view, first + 1, -0.5)
            threading.Timer(0.05, etcd.put, ("k", "1")).start()
            assert follow.changes(-1)[0].value == b"1"
    ''')


@test
def changes_continue_after_a_timeout_and_a_second_loop_is_refused():
    python('''
        async def main(url):
            etcd = orlop.AsyncClient(url)
            changes = etcd.changes("k")
            for value in b"1", b"2":
                try:
                    await asyncio.wait_for(changes.__anext__(), 0.01)
                    raise AssertionError("it has returned")
                except asyncio.TimeoutError:
                    await etcd.put("k", value)
                assert (await changes.__anext__()).value == value
            await changes.aclose()
            assert [event async for event in changes] == []
            return etcd
        with orlop.Server() as server:
            etcd = asyncio.run(main(server.endpoint()))
            assert "another event loop" in fails("FAILED_PRECONDITION", asyncio.run, etcd.put("k", "3"))
            etcd.close()
            assert server.client().get("k") == b"2"
    ''')


@test
def a_released_lock_cannot_be_entered_again():
    python('''
        async def main(url):
            async with orlop.AsyncClient(url) as etcd:
                async with await etcd.acquire("l", 600) as lock:
                    pass
                async with lock:
                    raise AssertionError("it was entered")
        with orlop.Server() as server, server.client() as etcd:
            with etcd.acquire("l", 600) as lock:
                pass
            fails("CANCELLED", lock.__enter__)
            fails("CANCELLED", asyncio.run, main(server.endpoint()))
    ''')


@test
def a_wrong_argument_raises_before_anything_is_sent():
    python('''
        from orlop import Compare, Put, Txn

        class Broken:
            def __index__(self):
                raise ZeroDivisionError("its own")

        def altered(operation, **fields):
            vars(operation).update(fields)
            return operation

        deep = Put("k", "v")
        for _ in range(2000):
            deep = Txn(then=[deep])
        text = "must be str, bytes, bytearray or memoryview, not "
        WRONG = [
            (lambda c: c.get(1), TypeError, text + "int"),
            (lambda c: c.pairs(None), TypeError, text + "NoneType"),
            (lambda c: c.put("k", ("v",)), TypeError, text + "tuple"),
            (lambda c: c.replace("k", False, "v"), TypeError, text + "bool"),
            (lambda c: c.count("\\ud800"), UnicodeEncodeError, "surrogates"),
            (lambda c: c.get("k", None), TypeError, "revision must be an integer, not NoneType"),
            (lambda c: c.pair("k", 1 << 63), OverflowError, "revision does not fit"),
            (lambda c: c.get("k", Broken()), ZeroDivisionError, "its own"),
            (lambda c: c.put("k", "v", 1.0), TypeError, "lease must be an integer, not float"),
            (lambda c: c.put("k", "v", -1 << 64), OverflowError, "lease does not fit"),
            (lambda c: c.put("k", "v", 1, ttl=5), ValueError, "either lease or ttl"),
            (lambda c: c.create("k", "v", ttl=0), ValueError, "ttl must be a positive"),
            (lambda c: c.replace("k", "a", "b", ttl=5, keep_ttl=True), ValueError, "keep_ttl excludes"),
            (lambda c: c.add("k", "1"), TypeError, "n must be an integer, not str"),
            (lambda c: c.delete("k", True, end="l"), ValueError, "either end or prefix"),
            (lambda c: c.delete("k", end=""), ValueError, "end is empty"),
            (lambda c: c.delete("k", in_parts="no"), TypeError, "in_parts must be True or False"),
            (lambda c: c.execute((1, "k", "v")), TypeError, "expected a Get, Put, Delete or Txn, not tuple"),
            (lambda c: c.txn(then=[Put("a", "v"), altered(Put("k", "v"), value=1)]), TypeError, text + "int"),
            (lambda c: c.execute(altered(Txn(), when=[Put("k", "v")])), TypeError, "comparison"),
            (lambda c: c.execute(altered(Txn(), then=[Compare("k", "version", "==", 0)])), TypeError, "comparison"),
            (lambda c: c.execute(altered(Txn(), then=None)), TypeError, "not iterable"),
            (lambda c: c.execute(deep), RecursionError, "")]

        async def main(server):
            for client, (call, kind, message) in itertools.product((server.client(), server.async_client()), WRONG):
                try:
                    await call(client)
                    raise AssertionError(f"no {kind.__name__}: {message}")
                except kind as error:
                    assert message in str(error), error

        with orlop.Server() as server:
            asyncio.run(main(server))
            assert server.client().revision() == 1
    ''')
