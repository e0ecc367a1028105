"""The Python package behaves like a Python library."""
import sys

from testlib import Authority, Member, attempt, expect, folder, test
from user_programs import INSTALLED, python


@test
def a_signal_interrupts_everything_that_waits():
    python('''
        import socket
        etcd = orlop.Client(sys.argv[1])
        etcd.lock("l", etcd.session(600))
        session, watch, follow = etcd.session(600), etcd.watch("k"), etcd.follow("k")
        follow.changes()
        silent = socket.create_server(("127.0.0.1", 0))
        hung = orlop.Client(f"127.0.0.1:{silent.getsockname()[1]}", timeout=600)
        signal.signal(signal.SIGALRM, signal.default_int_handler)
        for wait in (lambda: list(watch), follow.changes, lambda: follow.view(10**9), lambda: session.lost(600),
                     lambda: etcd.lock("l", session), lambda: hung.get("k"), lambda: hung.session(5), lambda: hung.put_all({"a": "b"})):
            try:
                signal.setitimer(signal.ITIMER_REAL, 0.05)
                wait()
                raise AssertionError("it has returned")
            except KeyboardInterrupt:
                pass
        until(lambda: etcd.count("l/") == 1, "the interrupted waiter's key to go")
        etcd.put("k", "v")
        assert next(iter(watch)).value == b"v"
    ''', Member().start().url)


@test
def timeouts_cover_whole_calls_however_small():
    python('''
        import socket
        silent = socket.create_server(("127.0.0.1", 0))
        url = f"127.0.0.1:{silent.getsockname()[1]}"
        for timeout in 0.0001, 0.05:
            hung = orlop.Client(url, timeout=timeout)
            for call in lambda: hung.get("k"), lambda: hung.session(5), lambda: hung.put_all({"k": "v"}):
                fails("UNAVAILABLE", call)
        async def get():
            async with orlop.AsyncClient(url, timeout=0.0001) as etcd:
                await etcd.get("k")
        fails("UNAVAILABLE", asyncio.run, get())
    ''')


@test
def python_types_are_taken_or_refused():
    python('''
        import copy, pathlib, pickle
        with orlop.Server(pathlib.Path("kept")) as server, server.client() as etcd:
            assert os.path.isdir("kept")
            etcd.put_all({"ab": "value"})
            etcd.put(bytearray(b"c"), memoryview(b"d-e")[::2])
            for wrong in (lambda: etcd.put_all(["xy"]), lambda: etcd.put("x", 5), lambda: etcd.put("x", None),
                          lambda: copy.deepcopy(etcd), lambda: orlop.Server(flags="--name=a")):
                try:
                    wrong()
                    raise AssertionError("it was accepted")
                except TypeError:
                    pass
            assert [(pair.key, pair.value) for pair in etcd.pairs("")] == [(b"ab", b"value"), (b"c", b"de")]
        error = pickle.loads(pickle.dumps(orlop.Error(5, "gone")))
        assert (type(error), error.code, str(error)) == (orlop.Error, orlop.Code.NOT_FOUND, "gone")
    ''')


@test
def pairs_and_events_equal_those_that_python_builds():
    python('''
        import pickle
        from orlop import Event, Pair
        from orlop._objects import BATCH_ITEMS

        def expect_same(got, expected):
            for made in got, pickle.loads(pickle.dumps(got)):
                assert (type(made), made, hash(made), repr(made)) == (type(expected), expected, hash(expected), repr(expected))
                assert not isinstance(made, Event) or (made.pair, made.previous) == (expected.pair, expected.previous)

        def event(key, value, revision, pair=None, previous=None):
            made = Event(key, value, revision)
            made.pair, made.previous = pair, previous
            return made

        with orlop.Server() as server, server.client() as etcd:
            key, lease = bytes(range(256)), etcd.grant(600, 2**63 - 1)
            etcd.put(key, ""), etcd.put(key, b"\\0", lease), etcd.delete(key)
            first, second = Pair(key, b"", 2, 2, 1, 0), Pair(key, b"\\0", 2, 3, 2, lease)
            expect_same(etcd.pair(key, revision=3), second)
            with etcd.watch(key, revision=2, previous=True) as watch:
                for expected in event(key, b"", 2, first), event(key, b"\\0", 3, second, first), event(key, None, 4, None, second):
                    expect_same(next(watch), expected)

            keys = [b"k/%04d" % i for i in range(2 * BATCH_ITEMS + 1)]
            etcd.put_all(zip(keys, keys))
            for count in 1, BATCH_ITEMS - 1, BATCH_ITEMS, BATCH_ITEMS + 1, 2 * BATCH_ITEMS:
                assert [pair.value for pair in etcd.range("k/", prefix=True, limit=count)] == keys[:count]
                assert [pair.value for pair in etcd.scan("k/", end=keys[count])] == keys[:count]

            def read_all():
                with etcd.follow("k/") as follow, etcd.watch("", prefix=True, revision=2, previous=True) as watch:
                    view = follow.view()
                    assert len(follow.changes()) == len(view.pairs()) == len(list(itertools.islice(watch, len(keys))))
                    assert list(follow.view()) == view.pairs() and next(iter(follow.view())).key == keys[0]
                    assert all(view.get(key).value == key and view.get(key + b"x") is None for key in keys)
                del follow, watch, view
                gc.collect()
                return sys.getallocatedblocks(), sys.getrefcount(Pair), sys.getrefcount(Event), sys.getrefcount(None)
            read_all()
            assert all(abs(after - before) < 100 for before, after in zip(read_all(), read_all())), "a reference count is wrong"
    ''')


@test
def threads_that_share_a_watch_or_a_view_get_each_item_once():
    python('''
        from concurrent.futures import ThreadPoolExecutor
        sys.setswitchinterval(1e-6)
        with orlop.Server() as server, server.client() as etcd, ThreadPoolExecutor(4) as pool:
            keys, found = [b"%05d" % i for i in range(20000)], []
            for at in range(0, len(keys), 100):
                etcd.txn(then=[orlop.Put(key, "v") for key in keys[at:at + 100]])
            def read(items):
                for item in items:
                    found.append(item.key)
            with etcd.watch("", prefix=True, revision=1) as watch:
                reading = pool.map(read, [watch] * 4)
                until(lambda: len(found) >= len(keys), "every event")
            assert len(list(reading)) == 4 and sorted(found) == keys
            found.clear()
            list(pool.map(read, [iter(etcd.follow("").view())] * 4))
            assert sorted(found) == keys
    ''')


@test
def tls_files_may_be_paths():
    identity = Authority().issue()
    member = Member(*identity.server_flags(), f"--trusted-ca-file={identity.ca}", "--client-cert-auth")
    member.url = member.url.replace("http:", "https:")
    python('''
        import pathlib
        cert, key, ca = map(pathlib.Path, sys.argv[2:])
        assert orlop.Client(sys.argv[1], ca_file=ca, cert_file=cert, key_file=key, timeout=120).put("k", "v") == 2
    ''', member.start().url, *identity)


@test
def a_slow_async_reader_gets_the_latest_change_only():
    python('''
        async def main():
            async with orlop.AsyncClient(sys.argv[1]) as etcd:
                await etcd.put("k", "start")
                slow, quick = etcd.changes("k"), etcd.changes("k")
                await slow.__anext__(), await quick.__anext__()
                for i in range(50):
                    await etcd.put("k", str(i))
                    assert (await quick.__anext__()).value == str(i).encode()
                assert int((await slow.__anext__()).value) > 0, "every change was queued"
        asyncio.run(main())
    ''', Member().start().url)


@test
def a_cancelled_async_call_disturbs_no_other():
    """The tasks are cancelled after more and more iterations of the loop: before they send, while they wait, and after the response."""
    python('''
        async def main():
            async with orlop.AsyncClient(sys.argv[1]) as etcd:
                keys = [b"%d" % i for i in range(20)]
                await etcd.put_all(zip(keys, keys))
                for iterations in itertools.count():
                    doomed, kept = ([asyncio.ensure_future(etcd.get(key)) for key in keys] for _ in range(2))
                    for _ in range(iterations):
                        await asyncio.sleep(0)
                        time.sleep(0.001)
                    cancelled = [task.cancel() for task in doomed]
                    assert await asyncio.gather(*kept) == keys
                    await asyncio.wait(doomed)
                    assert [task.cancelled() for task in doomed] == cancelled and not etcd._calls._waiting
                    if not any(cancelled):
                        break
        asyncio.run(main())
    ''', Member().start().url)


@test
def a_simple_program_imports_no_module_that_it_does_not_need():
    unneeded = {"asyncio", "logging"}
    program = f"import sys, orlop\nwith orlop.Server() as s: s.client().put('k', 'v')\nprint({unneeded} & set(sys.modules))"
    done = attempt(sys.executable, "-S", "-c", program, env={**INSTALLED, "TMPDIR": folder(), "PYTHONWARNINGS": ""})
    expect(done.stdout == "set()\n", done.stdout + done.stderr)


@test
def first_requests_work_when_nothing_can_be_imported():
    """As after a chroot(), without file descriptors, or in a finalizer at the program's exit."""
    program = """import orlop, sys
sys.meta_path.clear()
with orlop.Server() as s, s.client() as c, c.session(600) as held, c.follow('k'):
    c.lock('l', held), c.txn(then=[orlop.Put('k', 'v')]), c.status(), s.problems(), orlop.AsyncClient
    print(c.range('k').count, len(list(c.scan('k'))))"""
    done = attempt(sys.executable, "-S", "-c", program, env={**INSTALLED, "TMPDIR": folder()})
    expect(done.stdout == "1 1\n", done.stdout + done.stderr)


@test
def subclasses_and_buffers_are_read_when_a_request_runs():
    python('''
        import dataclasses, enum, pickle

        class Name(enum.StrEnum):
            KEY = "näme"

        class Number:
            def __index__(self):
                return 2

        class Sticky(bytes):
            def __bytes__(self):
                return self

        class Upper(orlop.Put):
            def __post_init__(self):
                object.__setattr__(self, "value", self.value.upper())

        @dataclasses.dataclass(frozen=True)
        class Noted(orlop.Put):
            note: str = ""

        with orlop.Server() as server, server.client() as store, store.session(600) as session:
            value = bytearray(b"old")
            put = orlop.Put("buffer", value)
            value[:] = b"new"
            store.txn(then=[put, Upper("upper", "v"), Noted("noted", "v", session, note="n"), orlop.Put(Name.KEY, "")])
            assert [store.get(key, Number()) for key in (memoryview(b"buffer"), "upper", "näme".encode())] == [b"new", b"V", b""]
            assert store.pair("noted").lease == session.lease and store.add("sum", Number()) == 2
            assert store.txn([orlop.Compare(Sticky(b"upper"), "value", "==", "V", end=Sticky(b"v"))]).succeeded
            assert pickle.loads(pickle.dumps(put)) == dataclasses.replace(put) == put
            assert dataclasses.astuple(put)[2:] == (0, False, None, False)

            key = b"%d" % id(store)
            references = sys.getrefcount(key)
            for _ in range(10):
                store.put(key, key), store.range(key, key + b"z"), store.txn([orlop.Compare(key, "value", "==", key)], [orlop.Get(key)])
            assert sys.getrefcount(key) == references
    ''')


@test
def a_first_snapshot_without_file_descriptors_fails_like_any_request():
    program = """import orlop, resource
with orlop.Server() as s, s.client() as c:
    c.put('k', 'v')
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (3, limits[1]))
    try:
        c.snapshot('saved.db')
    except orlop.Error as error:
        print(error)
    resource.setrlimit(resource.RLIMIT_NOFILE, limits)
    print(c.snapshot('saved.db') > 0)"""
    done = attempt(sys.executable, "-S", "-c", program, env={**INSTALLED, "TMPDIR": folder()}, cwd=folder())
    expect(done.stdout.endswith("Too many open files\nTrue\n"), done.stdout + done.stderr)


@test
def a_missing_or_old_library_is_an_import_error_with_advice():
    for library in f"{folder()}/liborlop.so.0", "libc.so.6":
        last = attempt(sys.executable, "-c", "try:\n import orlop\nexcept ImportError as e:\n print(e)",
                       env={**INSTALLED, "ORLOP_LIBRARY": library}).stdout
        expect("Install the package liborlop0" in last and "ORLOP_LIBRARY" in last, f"{library}: {last}")


@test
def a_store_is_temporary_only_on_purpose():
    python('''
        for empty in "", b"":
            assert "data_dir is empty" in fails("FAILED_PRECONDITION", orlop.Server, empty)
        for flags in ["--data-dir="], ["--data-dir", ""], ["-data-dir=", "--name=a"]:
            assert "--data-dir is empty" in fails("FAILED_PRECONDITION", orlop.Server, flags=flags)
        assert "needs data_dir" in fails("FAILED_PRECONDITION", orlop.Server, name="a", peers={"a": "unix://a:1"})
        orlop.Server("", ["--log-level=error", "--data-dir=named"]).close()
        assert os.listdir() == ["named"]
        for line in "data-dir:", "data-dir: null", "Data-Dir: ~":
            with open("store.yaml", "w") as file:
                file.write(f"{line}\\nlog-level: error\\n")
            assert "data-dir is empty" in fails("FAILED_PRECONDITION", orlop.Server, flags=["--config-file=store.yaml"])
            orlop.Server("named", ["--config-file=store.yaml"]).close()
            orlop.Server(flags=["--config-file=store.yaml", "--data-dir=named"]).close()
    ''')


@test
def integers_do_not_wrap():
    python('''
        with orlop.Server() as server, server.client() as etcd:
            lease, revision, follow = etcd.session(600).lease, etcd.put("k", "v"), etcd.follow("k")
            for wrap in 2**64, -2**64:
                for call in (lambda: etcd.session(wrap + 5), lambda: etcd.get("k", wrap + revision), lambda: etcd.revoke(wrap + lease),
                             lambda: etcd.put("k", "new", wrap + lease), lambda: etcd.compact(wrap + revision),
                             lambda: etcd.watch("k", revision=wrap + revision), lambda: follow.view(wrap + revision)):
                    try:
                        call()
                        raise AssertionError("it was accepted")
                    except OverflowError:
                        pass
            assert etcd.get("k") == b"v"
    ''')


@test
def each_kind_of_failure_has_its_class():
    member = Member("--bcrypt-cost=4").start()
    for line in "user add root:secret", "user grant-role root root", "user add guest:secret", "auth enable":
        member.ctl(*line.split())
    python('''
        import pickle

        def raises(kind, function, *arguments, or_kind=None, **options):
            try:
                function(*arguments, **options)
            except orlop.Error as error:
                copy = pickle.loads(pickle.dumps(error))
                assert type(error) in (kind, or_kind) and type(error) is type(copy), repr(error)
                assert (copy.code, str(copy)) == (error.code, error.args[0]), repr(error)
                return
            raise AssertionError(f"no {kind}")

        for login in {}, {"user": "root", "password": "wrong"}, {"user": "guest", "password": "secret"}, {"token": "made up"}:
            raises(orlop.PermissionDenied, orlop.Client(sys.argv[1], **login).put, "k", "v")
        for timeout in 0, -1:  # the deadline may pass before the connection fails
            raises(orlop.Unavailable, orlop.Client("unix://nobody", timeout=600).status, timeout=timeout, or_kind=orlop.UnavailableTimeout)
        with orlop.Server(flags=["--quota-backend-bytes=1000000"]) as server, server.client() as etcd:
            with etcd.acquire("l"):
                raises(orlop.LockHeld, etcd.acquire, "l", timeout=0)
            raises(orlop.Timeout, etcd.follow("k").view, 1000, timeout=0)
            raises(orlop.QuotaExceeded, lambda: [etcd.put(str(i), os.urandom(500000)) for i in range(100)])
        assert issubclass(orlop.Timeout, TimeoutError) and orlop.__version__ == orlop._c.lib.orlop_version().decode()
    ''', member.url)


@test
def a_full_prefix_raises_quota_exceeded():
    member = Member().start()
    member.ctl("quota", "set", "a/", "--keys=1")
    python('''
        with orlop.Client(sys.argv[1]) as etcd:
            try:
                for i in range(100000):  # the member counts the prefix first
                    etcd.put(f"a/{i}", "v")
                raise AssertionError("no refusal")
            except orlop.QuotaExceeded as error:
                assert error.reason == "PREFIX_FULL", error
    ''', member.url)


@test
def an_embedded_server_has_an_asyncio_client():
    python('''
        async def main(etcd):
            async with etcd.watch("k") as watch:
                await asyncio.gather(*(etcd.put("k", "v") for _ in range(50)))
                assert [(await watch.__anext__()).revision for _ in range(50)] == list(range(2, 52))
                assert await etcd.snapshot("saved.db") == os.path.getsize("saved.db")
                waiting = asyncio.ensure_future(watch.__anext__())
                await asyncio.to_thread(server.close)
                for result in await asyncio.gather(waiting, etcd.get("k"), etcd.snapshot("late.db"), return_exceptions=True):
                    assert result.code == orlop.Code.CANCELLED, repr(result)
        server = orlop.Server(flags=["--name=quiet"])
        asyncio.run(main(server.async_client()))
    ''')


@test
def named_options_that_contradict_each_other_are_refused():
    python('''
        tls = dict(ca_file="ca", cert_file="cert", key_file="key")
        for options, text in [
            (dict(peers={"a": "http://127.0.0.1:1"}), "set name"),
            (dict(name="b", peers={"a": "http://127.0.0.1:1"}), "set name"),
            (dict(name="a", peers="http://127.0.0.1:1"), "is not NAME=URL"),
            (dict(name="a", peers="a=http://127.0.0.1:1,a=http://127.0.0.1:2"), "listed twice"),
            (dict(name="a", peers={"a": "http://127.0.0.1:1"}, **tls), "would not use TLS"),
            (dict(cert_file="cert", key_file="key"), "set all three"),
            (dict(name="a", flags=["--config-file", "orlop.yaml"]), "--config-file would override"),
            (dict(memory_budget=1), "--memory-budget"),
            (dict(backup_target="nowhere"), "s3://"),
        ]:
            assert text in fails("FAILED_PRECONDITION", orlop.Server, "data", **options), options
        assert os.listdir() == []
    ''')


@test
def lost_is_right_without_parentheses():
    python('''
        async def main(etcd):
            async with etcd.acquire("async", ttl=600) as lock, etcd.session(600) as session:
                assert not lock.lost and not session.lost and not await lock.lost()
                assert not await asyncio.create_task(lock.lost(0.001))
                for holder in lock, session:
                    try:
                        raise AssertionError(bool(holder.lost()))
                    except TypeError as error:
                        assert "not awaited" in str(error)
                await etcd.delete(lock.key)
                while not lock.lost:
                    await asyncio.sleep(0.001)
                assert await lock.lost(timeout=0)
            assert session.lost
        with orlop.Server() as server, server.client() as etcd:
            with etcd.acquire("lock", ttl=600) as lock, etcd.session(600) as session:
                assert not lock.lost and not session.lost and lock.lost() is False
                assert f"{lock.lost}" == "False" and lock.lost == False and lock.lost != True and lock.lost in {lock.lost}
                etcd.delete(lock.key)
                until(lambda: bool(lock.lost), "the loss")
                assert f"{lock.lost}" == "True" and lock.lost == True
            assert session.lost and orlop.Lock.lost(lock)
            asyncio.run(main(server.async_client()))
    ''')


@test
def an_async_watch_cache_is_complete_when_it_has_started():
    python('''
        async def fails_with(kind, call):
            (result,) = await asyncio.gather(call, return_exceptions=True)
            assert isinstance(result, kind), repr(result)
        async def main(etcd):
            async with etcd.follow("k") as empty:
                assert len(await empty.view(timeout=0)) == 0 and await empty.changes() == []
            await fails_with(orlop.Error, empty.changes())
            await etcd.put_all({f"k{i}": "v" for i in range(300)})
            cache = await etcd.follow("k")
            assert len(await cache.view(timeout=0)) == len(await cache.changes(0)) == 300
            assert await cache.changes(0.01) == []
            await fails_with(asyncio.TimeoutError, asyncio.wait_for(cache.changes(), 0.01))
            await fails_with(orlop.Timeout, cache.view(10**6, timeout=0.01))
            changes, revision = await asyncio.gather(cache.changes(), etcd.put("k1", "new"))
            assert [event.value for event in changes] == [b"new"]
            assert (await cache.view(await etcd.put("elsewhere", ""))).revision > revision
            waiting = asyncio.ensure_future(cache.changes())
            await asyncio.sleep(0)
            etcd.close()
            await fails_with(orlop.Error, waiting)
        with orlop.Server() as server:
            asyncio.run(main(server.async_client()))
    ''')
