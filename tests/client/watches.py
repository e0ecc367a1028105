"""A watch or a followed prefix never misses changes silently."""
import os
from concurrent.futures import ThreadPoolExecutor

from testlib import ETCD, Authority, Member, folder, test, until
from user_programs import python


@test
def a_watch_has_every_write_after_it_has_returned():
    for member in Member(), Member(program=ETCD):
        python('''
            writer = orlop.Client(sys.argv[1])
            for i in range(30):
                with orlop.Client(sys.argv[1]) as etcd, etcd.watch("k") as watch:
                    first = writer.put("k", "first")
                    writer.put("k", "second")
                    assert next(iter(watch)).revision == first
        ''', member.start().url)


@test
def a_watch_that_cannot_start_in_time_ends_with_an_error():
    python('''
        import socket
        silent = socket.create_server(("127.0.0.1", 0))
        watch = orlop.Client(f"127.0.0.1:{silent.getsockname()[1]}", timeout=0.05).watch("k")
        for _ in range(2):
            fails("DEADLINE_EXCEEDED", list, watch)
    ''')


@test
def streams_wait_for_a_server_that_is_down_and_survive_an_unreadable_ca_file():
    identity, signals = Authority().issue(), folder()
    member = Member(*identity.server_flags())
    member.url = member.url.replace("http:", "https:")
    with ThreadPoolExecutor(1) as pool:
        program = pool.submit(python, '''
            def ask_for(step):
                open(f"{sys.argv[3]}/{step}", "w").close()

            etcd = orlop.Client(sys.argv[1], ca_file=sys.argv[2], timeout=120)
            follow = etcd.follow("k")
            fails("UNAVAILABLE", orlop.Client(sys.argv[1], ca_file=sys.argv[2]).get, "k")
            ask_for("start")
            watch = etcd.watch("k", check=True)
            follow.view(etcd.put("k", "first"))
            assert watch.next().value == b"first"
            os.remove(sys.argv[2])
            ask_for("restart")
            until(lambda: os.path.exists(sys.argv[3] + "/restarted"), "the restart")
            assert etcd.get("k") == b"first"
            follow.view(etcd.put("k", "second"))
            assert watch.next().value == b"second"
        ''', member.url, identity.ca, signals)
        until(lambda: os.path.exists(f"{signals}/start") or program.done(), "the program")
        member.start()
        until(lambda: os.path.exists(f"{signals}/restart") or program.done(), "the first event")
        member.restart()
        open(f"{signals}/restarted", "w").close()
        program.result()


def across_a_restart(writes_before, replacement, checks):
    """Opens `watch` and `follow`, restarts the member, and runs `checks`. With `replacement`, the member gets new data with these puts."""
    member, signals = Member().start(), folder()
    with ThreadPoolExecutor(1) as pool:
        program = pool.submit(python, f'''
            etcd = orlop.Client(sys.argv[1], timeout=120)
            watch, follow = etcd.watch("app/", prefix=True), etcd.follow("app/")
            for _ in range({writes_before}):
                revision = etcd.put("app/key", "old")
                next(iter(watch))
            follow.view(revision)
            open(sys.argv[2] + "/ready", "w").close()
            until(lambda: os.path.exists(sys.argv[2] + "/restarted"), "the restart")
            revision = etcd.put("app/last", "new")
            held = {{pair.key: pair.value for pair in follow.view(revision)}}
            assert held == {{pair.key: pair.value for pair in etcd.pairs("app/")}}, held
            {checks}
        ''', member.url, signals)
        until(lambda: os.path.exists(f"{signals}/ready") or program.done(), "the program")
        member.stop()
        if replacement is not None:
            url, member.url, member.data_dir = member.url, Member().url, f"{folder()}/new"
            member.start()  # where the program does not reach it
            for key, value in replacement:
                member.put(key, value)
            member.stop()
            member.url = url
        member.start()
        os.mkdir(f"{signals}/restarted")
        program.result()


REPLACED = 'assert "restored or replaced" in fails("OUT_OF_RANGE", list, watch)'


@test
def a_store_that_went_back_is_noticed():
    across_a_restart(10, [], REPLACED)


@test
def a_replaced_store_with_a_higher_revision_is_noticed():
    across_a_restart(3, [("app/key", "new")] * 3 + [("other", "")] * 5, REPLACED)


@test
def a_restart_with_the_same_data_ends_nothing():
    across_a_restart(3, None, 'etcd.put("app/end", ""); assert [e.key for e in itertools.islice(watch, 2)] == [b"app/last", b"app/end"]')


WATCHES_BEGUN = '''
        import urllib.request

        def watches_begun():
            page = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[1] + "/metrics").read().decode()
            return sum(int(row.split()[-1]) for row in page.splitlines() if row.startswith("grpc_server_started") and '"Watch"' in row)
'''


@test
def closing_many_watches_quickly_ends_no_other_request():
    """Each close resets a stream, and the server closes a connection after 5,000 more than it allows."""
    python(WATCHES_BEGUN + '''
        async def open_and_close(etcd):
            for _ in range(80):
                async with etcd.watch("brief"):
                    pass

        async def main():
            async with orlop.AsyncClient(sys.argv[1]) as etcd, etcd.watch("lasting"):
                await asyncio.gather(*(open_and_close(etcd) for _ in range(100)))
                assert watches_begun() == 8001, "a watch had to begin again"

        asyncio.run(main())
    ''', Member().start().url)


@test
def closing_20000_watches_at_once_ends_no_write_or_other_watch():
    python(WATCHES_BEGUN + '''
        import threading
        from concurrent.futures import ThreadPoolExecutor

        def write(etcd, done):
            while not done.is_set():
                etcd.put("written", "")

        with orlop.Client(sys.argv[1], timeout=60) as etcd, etcd.watch("last") as lasting, ThreadPoolExecutor(4) as pool:
            watches, done = [etcd.watch("quiet") for _ in range(20000)], threading.Event()
            writers = [pool.submit(write, etcd, done) for _ in range(4)]
            try:
                for watch in watches:
                    watch.close()
                etcd.put("last", "")
                next(iter(lasting))
            finally:
                done.set()
            for writer in writers:
                writer.result()
            assert watches_begun() == 20001, "a watch had to begin again"
    ''', Member().start().url)
