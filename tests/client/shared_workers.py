"""A shared store under the ways in which services start: fork(), gunicorn, gevent, and several users."""
import http.client
import os
import signal
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

from testlib import BUILD, PATIENCE, attempt, expect_equal, folder, python_tool, run, skip, test, until
from testlib.programs import environment
from user_programs import HERE, INSTALLED, install_wheel, python

GUNICORN = "gunicorn", "gevent", "packaging"
REQUESTS = 24

FORKS = '''
        import socket, struct, traceback
        def fork(function, *arguments):
            if pid := os.fork():
                return pid
            try:
                function(*arguments)
            except BaseException:
                traceback.print_exc()
                os._exit(1)
            os._exit(0)
        def in_child(function, *arguments):
            assert os.waitpid(fork(function, *arguments), 0)[1] == 0
        def owner():
            with socket.socket(socket.AF_UNIX) as connection:
                connection.connect("data/orlop.sock")
                return struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
        def await_end(pid):
            def ended():
                try:
                    return "State:\\tZ" in open(f"/proc/{pid}/status").read() and len(os.listdir(f"/proc/{pid}/task")) == 1
                except OSError:
                    return True
            until(ended, "the process has ended")
'''


def request(port):
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)) as connection:
        connection.request("GET", "/")
        return connection.getresponse().read().decode()


def await_unused(directory):
    until(lambda: attempt("flock", "--nonblock", f"{directory}/data", "true").returncode == 0, "no process runs the member")


def under_gunicorn(options, directory, env):
    with socket.create_server(("127.0.0.1", 0)) as listener, Path(directory, "log").open("w") as log:
        port = listener.getsockname()[1]
        process = subprocess.Popen([python_tool(*GUNICORN), "counter:app", f"--pythonpath={HERE}/web", "--workers=2",
                                    f"--bind=fd://{listener.fileno()}", "--log-level=error", "--timeout=0", "--no-control-socket",
                                    *options], cwd=directory, env=environment(env), stderr=log, pass_fds=[listener.fileno()],
                                   start_new_session=True)
    try:
        with ThreadPoolExecutor(6) as pool:
            return list(pool.map(request, [port] * REQUESTS))
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        expect_equal(Path(directory, "log").read_text(), "", f"the log with {options}")


@test
def one_service_runs_from_the_wheel_under_gunicorn_and_a_pool():
    wheel = {"PYTHONPATH": str(install_wheel()), "LD_LIBRARY_PATH": "", "PYTHONDONTWRITEBYTECODE": "1"}
    ways = [([kind, *preload], seed) for kind in ("--worker-class=sync", "--threads=4", "--worker-class=gevent")
            for preload, seed in (([], "keep"), (["--preload"], "keep"), (["--preload"], "close"))]
    for options, seed in *ways, (None, "keep"), (None, "close"):
        directory, env = folder(), {**wheel, "SEED_AND": seed}
        numbers = (under_gunicorn(options, directory, env) if options else
                   run(sys.executable, HERE / "web/counter.py", REQUESTS, cwd=directory, env=env).split())
        expect_equal(sorted(map(int, numbers)), list(range(1, REQUESTS + 1)), f"the numbers with {options or 'a Pool'}, {seed}")
        await_unused(directory)


@test
def a_child_connects_again_and_leaves_its_parents_streams_alone():
    python(FORKS + '''
        server = orlop.Server("data", shared=True)
        store, closed, asynchronous, loop = server.client(), server.client(), server.async_client(), asyncio.new_event_loop()
        closed.close()
        lock, watch = store.acquire("lock", ttl=600), store.watch("k")
        async_lock, async_watch = map(loop.run_until_complete, (asynchronous.acquire("other", ttl=600), asynchronous.watch("k")))
        async def use_async():
            await asynchronous.put("k", "v")
            (error,) = await asyncio.gather(async_watch.__anext__(), return_exceptions=True)
            assert "parent process" in str(error), error
            assert await async_lock.lost(None)
            await async_lock.release()
        def use(depth):
            os.chdir("/")
            store.put("k", "v")
            asyncio.run(use_async())
            if depth:
                in_child(use, depth - 1)
            for inherited in lock.release, watch.next, closed.revision:
                assert "parent process" in fails("FAILED_PRECONDITION", inherited)
            server.close()
        in_child(use, 1)
        in_child(server.close)
        assert [next(watch).pair.version for _ in range(4)] == [1, 2, 3, 4] and store.txn([lock.guard, async_lock.guard]).succeeded
        assert loop.run_until_complete(async_watch.__anext__()).value == b"v"
    ''')


@test
def a_child_does_not_replace_its_parents_store_with_an_empty_one():
    python(FORKS + '''
        by_flag, moved = orlop.Server(flags=["--data-dir=a"], shared=True), orlop.Server("b", ["--log-outputs=log"], shared=True)
        def use():
            os.rename("b", "moved"), os.chdir("a")
            assert "pass it as data_dir" in fails("FAILED_PRECONDITION", by_flag.client)
            assert "No such file" in fails("FAILED_PRECONDITION", moved.client)
        in_child(use)
    ''')


@test
def a_child_takes_over_in_a_process_that_ends_with_it():
    python(FORKS + '''
        server = orlop.Server("data", shared=True)
        store = server.client()
        store.put("k", "v")
        parent_end, child_end = socket.socketpair()
        def work():
            parent_end.close()
            child_end.set_inheritable(True)
            child_end.recv(1)
            lock = store.acquire("lock", ttl=600)
            os.kill(first := owner(), signal.SIGKILL)
            await_end(first)
            assert store.get("k") == b"v" and store.txn([lock.guard]).succeeded
            os.unlink("data/orlop.sock")
            assert server.client(timeout=120).get("k") == b"v"
            os.kill(last := owner(), signal.SIGTERM)
            assert store.get("k") == b"v" and owner() == last and open(f"/proc/{last}/comm").read() == "orlop-member\\n"
            child_end.close()
            time.sleep(600)
        child = fork(work)
        child_end.close()
        server.close()
        parent_end.send(b"x")
        assert parent_end.recv(1) == b""
        member = owner()
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
        with orlop.Server("data") as alone:
            assert alone.client().get("k") == b"v"
        await_end(member)
    ''')


@test
def a_worker_of_multiprocessing_stops_its_member_when_it_returns():
    python('''
        import multiprocessing
        worker = multiprocessing.get_context("fork").Process(target=lambda: orlop.Server("data", shared=True))
        worker.start(), worker.join()
        assert sorted(os.listdir("data")) == ["member", "orlop.shared"], "the member was not stopped"
    ''')


@test
def a_c_program_gets_the_log_and_errors_of_the_members_process():
    run(f"{BUILD}/tests/client/forked", cwd=folder(), env=INSTALLED)


@test
def every_wait_lets_other_greenlets_run():
    for patch in "", "from gevent import monkey; monkey.patch_all(ssl=False)":
        python(f'''
            import gevent; {patch}
            for shared in False, True:
                with orlop.Server(str(shared), shared=shared) as server, server.client() as store:
                    server.wait()
                    lock, watch, follow, session = store.acquire("l", ttl=600), store.watch("k"), store.follow("k"), store.session(600)
                    with gevent.Timeout(0.01, False):
                        store.acquire("l", ttl=600)
                    assert watch.next(0.01) is None
                    waits = [watch.next, store.observe("e").next, lambda: lock.lost(None), lambda: store.delete(store.lock("l", session)),
                             lambda: follow.view(store.revision() + 1), *[lambda: store.acquire("l", ttl=600).release()] * 30]
                    greenlets = list(map(gevent.spawn, waits))
                    while store.count("l/") != 32:
                        gevent.sleep(0.01)
                    store.put("k", "v"), store.campaign("e", "v", ttl=600), lock.release()
                    gevent.joinall(greenlets, raise_error=True)
                    assert store.snapshot("saved") > 0 and store.count("l/") == 0
        ''', interpreter=python_tool(*GUNICORN).with_name("python"))


@test
def each_user_leaves_the_store_usable_for_the_others():
    if os.geteuid() != 0:
        skip("needs root")
    python(FORKS + '''
        import errno, pathlib, subprocess, tempfile
        GROUP, SERVICE, COLLEAGUE = 60000, 60001, 60002
        def has_acls():
            try:
                return os.getxattr(".", "system.posix_acl_access")
            except OSError as error:
                return error.errno == errno.ENODATA
        def work(user, groups, umask, turn, killed):
            orlop.Server().close()  # loads the library, and starts the thread pools as root
            os.setsid(), os.setgroups(groups), os.setgid(user), os.setuid(user), os.umask(umask)
            with orlop.Server("data", shared=True) as server, server.client() as store:
                for _ in range(3):  # a new WAL segment
                    store.put("k", os.urandom(300000))
                assert store.pair("k").version == 3 * turn and os.umask(umask) == umask
                store.compact(store.revision(), physical=True)
                if killed:
                    os.killpg(0, signal.SIGKILL)
        for mode, other, groups, umask in ((0o700, 0, [], 0o022), (0o770, 0, [GROUP], 0o077), (0o770, COLLEAGUE, [GROUP], 0o022),
                                           (0o2770, COLLEAGUE, [GROUP], 0o077), (0o770, COLLEAGUE, [], 0o027)):
            with tempfile.TemporaryDirectory(dir="/tmp") as top:  # every user can reach it
                os.chmod(top, 0o755), os.chdir(top), os.mkdir("data"), os.chown("data", SERVICE, GROUP), os.chmod("data", mode)
                if other and not groups and not has_acls():
                    continue
                for turn, (user, killed) in enumerate([(other, True), (SERVICE, False), (other, True), (SERVICE, True), (other, False)], 1):
                    status = os.waitpid(fork(work, user, groups if user == SERVICE else [GROUP], umask, turn, killed), 0)[1]
                    assert status == (signal.SIGKILL if killed else 0), (oct(mode), other, turn)
                    subprocess.check_call(["flock", "data", "flock", "data/member/LOCK", "true"])
                    assert all(path.stat().st_uid != 0 for path in pathlib.Path("data").rglob("*"))
                    assert os.stat("data/member").st_mode & 0o777 == mode & 0o777
    ''')
