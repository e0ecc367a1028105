"""Several processes on one embedded store."""
import http.client
import itertools
import json
import os
import signal
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

from testlib import ORLOPCTL, PATIENCE, at_end, attempt, expect, expect_equal, folder, free_port, python_tool, run, test, until
from testlib.disks import HANGING_WAL, disk_with_a_switch
from testlib.programs import environment, preloaded
from user_programs import HERE, INSTALLED, complaints, python

# other(...) starts another process that opens a shared store, and returns when it has. Closing its input closes the store.
OTHER = '''
        import subprocess
        def other(*arguments, **options):
            code = f"import orlop, sys\\nwith orlop.Server(*{arguments!r}, shared=True, **{options!r}): print(flush=True); sys.stdin.read()"
            process = subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            assert process.stdout.readline()
            return process
        def leave(process):
            process.stdin.close()
            assert process.wait() == 0
        def pause(process):
            process.send_signal(signal.SIGSTOP)
            os.waitpid(process.pid, os.WUNTRACED)
        def kill(process):
            process.kill()
            process.wait()
'''

# Just before the process first sends "late", it creates the file STALL, and stalls until that is removed.
STALLED_SEND = """
#define _GNU_SOURCE
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
ssize_t send(int fd, const void *bytes, size_t count, int flags)
{
    static int has_stalled;

    if (!has_stalled && memmem(bytes, count, "late", 4) != NULL) {
        has_stalled = 1;
        close(open(STALL, O_CREAT | O_WRONLY, 0600));
        while (access(STALL, F_OK) == 0)
            usleep(10 * 1000);
    }
    return sendto(fd, bytes, count, flags, NULL, 0);
}
"""


@test
def watches_and_locks_survive_each_takeover():
    python(OTHER + '''
        path = os.path.abspath("a,very/" + "long" * 40)
        for end in kill, leave:
            owner = other(path)
            with orlop.Server(os.path.relpath(path), shared=True) as server, server.client() as store:
                server.wait()
                watch, lock = store.watch("k"), store.acquire("lock", ttl=600)
                revisions = [store.put("k", "before")]
                os.chdir("/")
                end(owner)
                assert store.get("k") == b"before"
                revisions.append(store.put("k", "after"))
                assert [next(watch).revision, next(watch).revision] == revisions
                assert not lock.lost and store.txn([lock.guard]).succeeded
                assert orlop.Client(server.endpoint()).get("k") == b"after"
                lock.release()
        assert sorted(os.listdir(path)) == ["member", "orlop.shared"]
    ''')


@test
def a_write_in_flight_says_so_and_is_not_sent_again():
    python(OTHER + '''
        owner = other("data")
        with orlop.Server("data", shared=True) as server:
            async def main():
                async with server.async_client() as store:
                    await store.put("k", "first")
                    pause(owner)
                    calls = asyncio.gather(store.put("k", "second"), store.pair("k"), return_exceptions=True)
                    await asyncio.sleep(0)
                    kill(owner)
                    error, pair = await calls
                    assert isinstance(error, orlop.Unavailable) and "may or may not have been applied" in str(error), error
                    assert pair.version == (await store.pair("k")).version == 1
            asyncio.run(main())
    ''')


@test
def an_owner_that_leaves_completes_a_write_on_a_slow_disk():
    switch, env = disk_with_a_switch(HANGING_WAL)
    python(OTHER + '''
        import socket
        from concurrent.futures import ThreadPoolExecutor
        from pathlib import Path
        def metrics():
            with socket.socket(socket.AF_UNIX) as connection:
                connection.connect("data/orlop.sock")
                connection.sendall(b"GET /metrics HTTP/1.0\\r\\nHost: localhost\\r\\n\\r\\n")
                return connection.makefile().read()
        owner, switch = other("data"), Path(sys.argv[1])
        with orlop.Server("data", shared=True) as server, server.client(timeout=120) as store, ThreadPoolExecutor() as pool:
            watch = store.watch("k")
            switch.touch()
            write = pool.submit(store.put, "k", "v")
            until(lambda: "etcd_server_proposals_pending 1" in metrics(), "the write waits for the disk")
            owner.stdin.close()
            time.sleep(0.6)  # longer than open streams may delay a stop
            switch.unlink()
            assert write.result() == next(watch).revision and store.pair("k").version == 1
            assert owner.wait() == 0
    ''', switch, env=env)


@test
def a_write_that_is_sent_after_its_owner_has_left_goes_to_the_next():
    """The owner has seen nothing of the small write, and the beginning of the large one."""
    stall = f"{folder()}/stall"
    for padding in 0, 1_000_000:
        python(OTHER + '''
        from concurrent.futures import ThreadPoolExecutor
        owner = other("data")
        with orlop.Server("data", shared=True) as server, server.client(timeout=120) as store, ThreadPoolExecutor() as pool:
            store.put("k", "first")
            write = pool.submit(store.put, "k", "." * int(sys.argv[2]) + "late" * 2)
            until(lambda: os.path.exists(sys.argv[1]), "the client stalls")
            leave(owner)
            os.unlink(sys.argv[1])
            assert write.result() == store.revision() and store.pair("k").version == 2
        ''', stall, padding, env=preloaded(STALLED_SEND, STALL=stall))


@test
def a_takeover_keeps_the_remaining_ttl():
    python(OTHER + '''
        owner = other("data")
        with orlop.Client("unix://data/orlop.sock", timeout=120) as store:
            began, lease = time.monotonic(), store.grant(600)
            def left():
                return store.time_to_live(lease).ttl
            until(lambda: left() < 598, "time passes")
            kill(owner)
            owner = other("data")
            assert (first := left()) < 599
            until(lambda: left() < first - 2, "time passes")
            last = left()
            leave(owner)
            owner = other("data")
            assert 599 - (time.monotonic() - began) <= left() <= last
            leave(owner)
    ''')


@test
def a_release_is_repeated_after_a_takeover():
    python(OTHER + '''
        owner = other("data")
        with orlop.Server("data", shared=True) as server:
            async def main():
                async with server.async_client(timeout=120) as store:
                    locks = [await store.acquire(name, ttl=600) for name in ("not applied", "applied")]
                    requests = [store._call(lock._release()) for lock in locks]
                    await store.delete(locks[1].key)
                    pause(owner)
                    calls = asyncio.gather(*requests)
                    await asyncio.sleep(0)
                    kill(owner)
                    await calls
                    assert await store.count("") == 0
            asyncio.run(main())
    ''')


@test
def a_timeout_names_the_process_that_hangs():
    python(OTHER + '''
        owner = other("data")
        with orlop.Server("data", shared=True) as server, server.client(timeout=0.2) as connected:
            def connect():
                try:
                    return connected.put("k", "v")
                except orlop.Error:
                    return None
            until(connect, "a connection")
            pause(owner)
            try:
                for store, code in (connected, "DEADLINE_EXCEEDED"), (server.client(timeout=0.2), "UNAVAILABLE"):
                    text = fails(code, store.put, "k", "v")
                    assert f"process {owner.pid} runs the shared store" in text, text
            finally:
                kill(owner)
    ''')


@test
def orlopctl_says_why_it_cannot_reach_a_directory():
    python(OTHER + '''
        from testlib import ORLOPCTL, attempt, run
        def refusal(endpoint):
            done = attempt(ORLOPCTL, f"--endpoints={endpoint}", "--command-timeout=300ms", "get", "k")
            assert done.returncode != 0
            return done.stderr
        owner = other("data")
        for line in "status", "health", "health --wait=120s":
            assert run(ORLOPCTL, "--endpoints=data", "--command-timeout=120s", "endpoint", *line.split(), "--cluster").startswith("data")
        kill(owner)
        assert "no process serves this store" in refusal("data"), refusal("data")
        orlop.Server("data", shared=True).close()
        with orlop.Server("data", [f"--{kind}-client-urls=unix://socket" for kind in ("listen", "advertise")]):
            assert "pass its --listen-client-urls" in refusal("data"), refusal("data")
        assert "cannot open data directory ./nope: No such file" in refusal("./nope")
    ''')


@test
def files_of_another_user_get_a_hint():
    python('''
        import ctypes
        orlop.Server("data", shared=True).close()
        # Without capabilities, root obeys the permissions too. Threads inherit that.
        assert ctypes.CDLL(None).capset((ctypes.c_uint32 * 2)(0x20080522, 0), (ctypes.c_uint32 * 6)()) == 0
        for name in "member/kv/CURRENT", "orlop.shared":
            os.chmod(f"data/{name}", 0)
            text = fails("FAILED_PRECONDITION", orlop.Server, "data", ["--log-level=fatal"], shared=True)
            assert name in text and text.count("chown -R") == 1, text
    ''')


@test
def a_process_that_exits_without_closing_stops_its_member():
    python('''
        import subprocess
        code = "import orlop, threading\\nthreading.Thread(target=lambda: orlop.Server('data', shared=True)).start()"
        assert subprocess.run([sys.executable, "-c", code]).returncode == 0
        assert sorted(os.listdir("data")) == ["member", "orlop.shared"], "the member was not stopped"
    ''')


@test
def options_must_agree_while_the_store_is_open():
    python('''
        def refusal(*arguments, **options):
            return fails("FAILED_PRECONDITION", orlop.Server, *arguments, **options)
        with orlop.Server("data", ["--memory-budget=256MiB"], name="a", shared=True):
            orlop.Server(flags=["--name", "a", "--log-level=fatal", "--data-dir=./data", "--memory-budget=268435456"],
                         shared=True).close()
            text = refusal("data", name="a", shared=True)
            assert "has the default, and they have --memory-budget=268435456" in text, text
            assert "open the store with the option `shared`" in refusal("data")
        orlop.Server("data", name="a", shared=True).close()
        with orlop.Server("data", name="a"):
            assert "did not open the store with the option `shared`" in refusal("data", name="a", shared=True)
        assert "needs data_dir" in refusal(shared=True)
    ''')


@test
def the_directory_is_the_only_credential():
    python(OTHER + '''
        from orlop._c import lib
        from testlib import ORLOPCTL, run
        for mode, expected in (0o755, 0o600), (0o770, 0o660):
            os.mkdir(path := f"{mode:o}" * 50)
            os.chmod(path, mode)
            with orlop.Server(path, shared=True):
                assert [os.stat(f"{path}/orlop.{name}").st_mode & 0o777 for name in ("sock", "shared")] == [expected] * 2
        owner = other(path, ["--bcrypt-cost=4"])
        for line in "user add root:secret", "user grant-role root root", "user add guest:secret", "auth enable", "put k v":
            run(ORLOPCTL, f"--endpoints={path}", "--command-timeout=120s", *line.split())
        with orlop.Server(path, ["--bcrypt-cost=4"], shared=True) as server:
            assert server.client().get("k") == b"v"
            guest = orlop.Client.__new__(orlop.Client)
            guest._open(lambda options: lib.orlop_server_client_as(server._server, options), user=b"guest", password=b"secret")
            for takeover in False, True:
                if takeover:
                    kill(owner)
                fails("PERMISSION_DENIED", guest.get, "k")
            lib.orlop_client_set_user(guest._client, None, None)
            fails("UNAUTHENTICATED", guest.get, "k")
    ''')
    done = attempt(ORLOPCTL, f"--endpoints={folder()}", "get", "k")
    expect("has no socket of a running store" in done.stderr, done.stderr)


@test
def calls_fail_while_no_process_can_take_over():
    python(OTHER + '''
        owner = other("data")
        with orlop.Server("data", ["--log-level=fatal"], shared=True) as server, server.client() as store:
            store.put("k", "v")
            pause(owner)
            os.rename("data", "moved")
            kill(owner)
            assert "deleted or moved" in fails("UNAVAILABLE", store.get, "k")
            assert "deleted or moved" in fails("UNAVAILABLE", server.wait)
            os.rename("moved", "data")
            until(lambda: os.path.exists("data/orlop.sock") and orlop.Client("unix://data/orlop.sock", timeout=120).get("k"), "a takeover")
            assert store.get("k") == b"v"
    ''')


@test
def a_deleted_socket_or_lock_file_is_created_again():
    python(OTHER + '''
        with orlop.Server("data", shared=True) as server, server.client() as store:
            standby, watch, lock = other("data"), store.watch("k"), store.acquire("lock", ttl=600)
            for names in ["sock"], ["shared"], ["sock", "shared"]:
                for name in names:
                    os.unlink(f"data/orlop.{name}")
                with orlop.Server("data", shared=True) as new:
                    assert new.client(timeout=120).put("k", "v") == next(watch).revision
                server.wait()
            assert store.txn([lock.guard]).succeeded
        assert orlop.Client("unix://data/orlop.sock", timeout=120).get("k") == b"v"
        leave(standby)
    ''')


@test
def a_deleted_store_does_not_continue_empty():
    python(OTHER + '''
        owner = other("data", ["--log-level=fatal"])
        with orlop.Server("data", ["--log-level=fatal"], shared=True) as server:
            pause(owner)
            subprocess.check_call("rm -r data/member data/orlop.*", shell=True)
            kill(owner)
            assert "deleted or moved" in fails("UNAVAILABLE", server.client().get, "k") and os.listdir("data") == []
    ''')


@test
def a_moved_store_stops_and_its_clients_do_not_reach_a_new_one():
    python('''
        with orlop.Server("data", ["--log-outputs=log"], shared=True) as server, server.client() as store:
            store.put("k", "v")
            os.rename("data", "moved")
            until(lambda: not os.path.exists("moved/orlop.sock"), "the member has stopped")
            with orlop.Server("data", shared=True):
                assert "deleted or moved" in fails("UNAVAILABLE", store.get, "k")
            os.rename("data", "new"), os.rename("moved", "data")
            until(lambda: os.path.exists("data/orlop.sock"), "the member starts again")
            assert store.get("k") == b"v"
    ''')


@test
def a_member_of_a_cluster_is_shared():
    python(OTHER + '''
        def attempt(call, *arguments):
            try:
                return call(*arguments)
            except orlop.Unavailable:
                return None
        peers = sys.argv[1]
        owner = other("a", name="a", peers=peers)
        with orlop.Server("a", name="a", peers=peers, shared=True) as a, a.client() as store:
            until(lambda: "b" in fails("DEADLINE_EXCEEDED", a.wait, 0).replace(",", " ").split(), "the reason names a member")
            assert "the member does not serve yet" in fails("UNAVAILABLE", a.client(timeout=0.1).put, "k", "v")
            with orlop.Server("b", name="b", peers=peers) as b:
                a.wait()
                watch = store.watch("k")
                kill(owner)
                revision = until(lambda: attempt(store.put, "k", "v"), "a write after the takeover")
                assert next(watch).revision <= revision and until(lambda: attempt(b.client().get, "k"), "a read") == b"v"
    ''', ",".join(f"{name}=http://127.0.0.1:{free_port()}" for name in "ab"))


class Service:
    """web/service.py under uvicorn with four workers, and threads that send it requests."""

    def __init__(self) -> None:
        self.directory, self.port, self.loading = folder(), free_port(), True
        self.written: list[str] = []
        self.numbers: list[int] = []
        self.errors: set[str] = set()
        self.log = Path(self.directory, "log")
        with self.log.open("w") as log:
            self.process = subprocess.Popen([python_tool("uvicorn").with_name("python"), f"{HERE}/web/supervisor.py", "service:app",
                                             f"--app-dir={HERE}/web", "--workers=4", "--lifespan=on", f"--port={self.port}",
                                             "--log-level=warning", f"--timeout-worker-healthcheck={PATIENCE}"],
                                            cwd=self.directory, env=environment(INSTALLED), stdout=log, stderr=log, start_new_session=True)
        at_end(self.kill_all)
        self.threads = [threading.Thread(target=self.load, args=[paths], daemon=True)
                        for name in "ab" for paths in (itertools.repeat("/count"), map(f"/put/{name}{{}}".format, itertools.count()))]

    def kill_all(self) -> None:
        self.loading = False
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def load(self, paths: Iterator[str]) -> None:
        for path in itertools.takewhile(lambda _: self.loading, paths):
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE)
            with suppress(OSError, http.client.HTTPException), closing(connection):
                connection.request("GET", path)
                response = connection.getresponse()
                text = response.read().decode()
                if response.status != 200:
                    self.errors.add(text)
                elif path == "/count":
                    self.numbers.append(int(text))
                else:
                    self.written.append(path)
            time.sleep(0.01)

    def pairs(self, prefix: str) -> dict[str, int]:
        """The version of each key; empty while the store cannot be reached."""
        done = attempt(ORLOPCTL, "--endpoints=data", f"--command-timeout={PATIENCE}s", "get", "--prefix", prefix, "-w", "jsonl",
                       cwd=self.directory)
        return {pair["key"]: pair["version"] for pair in map(json.loads, done.stdout.splitlines())}

    def owner(self) -> int:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(f"{self.directory}/data/orlop.sock")
            return int(struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0])

    def await_workers(self, count: int) -> None:
        until(lambda: len(self.pairs("workers/")) >= count or self.process.poll() is not None, f"{count} workers have started")
        expect(self.process.poll() is None, f"uvicorn has exited: {self.log.read_text()}")

    def await_progress(self) -> None:
        written, numbers = len(self.written), len(self.numbers)
        until(lambda: len(self.written) > written + 10 and len(self.numbers) > numbers + 10, "more requests succeed")


@test
def a_web_service_loses_no_write_and_has_one_lock_holder_through_kills_and_a_reload():
    service = Service()
    service.await_workers(4)
    for thread in service.threads:
        thread.start()
    for workers in 5, 6:
        service.await_progress()
        os.kill(service.owner(), signal.SIGKILL)
        service.await_workers(workers)
    service.process.send_signal(signal.SIGHUP)
    service.await_workers(10)
    service.await_progress()
    service.loading = False
    for thread in service.threads:
        thread.join()

    stored = service.pairs("/put/")
    expect_equal(set(service.written) - set(stored), set(), "acknowledged writes that are lost")
    expect_equal(set(stored.values()), {1}, "how often each write was applied")
    expect_equal(len(set(service.numbers)), len(service.numbers), "distinct numbers from under the lock")
    counter = run(ORLOPCTL, "--endpoints=data", f"--command-timeout={PATIENCE}s", "get", "counter", "--print-value-only",
                  cwd=service.directory)
    expect_equal(int(counter), service.pairs("counter")["counter"], "the counter, against the number of its increments")
    expect_equal([text for text in service.errors if text.startswith("not sent")], [], "calls that did not wait for the takeover")
    service.process.terminate()
    expect_equal((service.process.wait(), complaints(service.log.read_text())), (0, []), "uvicorn's exit status and log")
