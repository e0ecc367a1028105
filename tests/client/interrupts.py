"""An exception from a signal handler, such as KeyboardInterrupt, loses no event, leaks no lock and is not swallowed."""
from testlib import ORLOPCTL, test
from user_programs import python

# Python runs signal handlers when a function starts and after a call returns. A profile function raises at each such point in turn.
INTERRUPT = '''
def interrupted(point, function):
    """True if `function` reached that point, and passed the interrupt on."""
    passed = 0
    def profile(frame, event, _):
        nonlocal passed
        package = os.path.dirname(frame.f_code.co_filename) == os.path.dirname(orlop.__file__)
        closing = frame.f_code.co_flags & 0x20  # closing a generator calls this function, but no signal handler
        if event in ("call", "c_return") and package and not closing:
            passed += 1
            if passed == point:
                raise KeyboardInterrupt
    sys.setprofile(profile)
    try:
        function()
    except KeyboardInterrupt:
        return True
    finally:
        sys.setprofile(None)
    assert passed < point, "the interrupt was swallowed"
    return False

with orlop.Server() as server, orlop.Client(server.endpoint()) as etcd:
'''


@test
def an_interrupted_read_loses_nothing():
    python(INTERRUPT + '''
    leadership = etcd.campaign("e", "first", 600)
    watches, follow, observer = [etcd.watch(leadership.key) for _ in range(2)], etcd.follow("e/"), etcd.observe("e")
    follow.changes(), observer.next()
    reads = watches[0].next, lambda t: next(iter(watches[1])), lambda t: follow.changes(t)[0], observer.next
    for point in itertools.count(1):
        leadership.proclaim(str(point))
        got = []
        hit = [read for read in reads if interrupted(point, lambda: got.append(read(120)))]
        got += [read(120) for read in hit]
        assert [item.value for item in got] == [str(point).encode()] * 4, (point, got)
        if not hit:
            break
    assert point > 10
    ''')


@test
def an_interrupt_between_the_batches_of_a_response_loses_nothing():
    python(INTERRUPT + '''
    from orlop._objects import BATCH_ITEMS
    keys = [b"k/%04d" % i for i in range(2 * BATCH_ITEMS)]
    etcd.put_all((key, "v") for key in keys)
    deleted = etcd.execute(orlop.Delete("k/", prefix=True)).revision
    for point in itertools.count(1):
        with etcd.watch("k/", prefix=True, revision=deleted) as watch:
            got = list(itertools.islice(watch, BATCH_ITEMS))
            hit = interrupted(point, lambda: got.append(next(watch)))
            got += itertools.islice(watch, len(keys) - len(got))
            assert [event.key for event in got] == keys and watch.next(0) is None, point
        if not hit:
            break
    assert point > 5
    ''')


@test
def a_signal_that_arrives_with_an_event_loses_nothing():
    python('''
        signal.signal(signal.SIGINT, signal.default_int_handler)
        with orlop.Server() as server, server.client() as etcd, etcd.watch("k") as watch:
            got = []
            for i in range(10):
                def interrupt_and_put():
                    until(lambda: sys._current_frames()[threading.main_thread().ident].f_code.co_name == "_wait", "the wait")
                    signal.raise_signal(signal.SIGINT)
                    etcd.put("k", str(i))
                writer = threading.Thread(target=interrupt_and_put)
                writer.start()
                try:
                    while True:
                        got.append(watch.next())
                except KeyboardInterrupt:
                    writer.join()
            etcd.put("k", "end")
            got += itertools.takewhile(lambda event: event.value != b"end", watch)
            assert [int(event.value) for event in got] == list(range(10)), got
    ''')


@test
def an_interrupted_start_leaves_no_lock_or_lease():
    """A lease whose grant was in flight is not revoked, but has no key and expires."""
    python(INTERRUPT + '''
    import subprocess
    for start in lambda: etcd.acquire("l", 6), lambda: etcd.campaign("l", "me", 6), lambda: etcd.session(6):
        held = []
        for point in itertools.count(1):
            if not interrupted(point, lambda: held.append(start())):
                break
        assert point > 10
        held.pop().close()
    lock = etcd.acquire("l", 600).__enter__()
    assert interrupted(1, lock.__exit__)
    del lock
    gc.collect()
    command = [sys.argv[1], "--endpoints", server.endpoint(), "--command-timeout=120s", "lease", "list"]
    until(lambda: subprocess.check_output(command).startswith(b"found 0 "), "the leases to end")
    ''', ORLOPCTL)


@test
def a_huge_list_and_a_huge_transaction_can_be_interrupted():
    python(INTERRUPT + '''
    def points(function):
        return next(point for point in itertools.count(1) if not interrupted(point, function))

    store = server.client()
    store.put_all((b"k/%04d" % i, "v") for i in range(2000))
    assert points(lambda: store.pairs("k/")) >= points(lambda: store.pairs("k/0000")) + 5

    revision, txn = store.revision(), orlop.Txn(then=[orlop.Put("k", "v")] * 100000)
    assert interrupted(100, lambda: store.execute(txn)) and store.revision() == revision
    ''')
