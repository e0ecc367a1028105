"""Embedded servers that look after themselves: the quota, the backup, and a cluster inside the application."""
import itertools
import shutil
import subprocess
import sys
import threading
import time

from testlib import ORLOPCTL, ORLOPUTL, PATIENCE, ROOT, Clock, at_end, expect, expect_equal, finish, folder, free_port, run, test, until
from testlib.programs import environment
from user_programs import INSTALLED, compiled, python, spawn_python


@test
def a_store_with_default_settings_takes_ten_times_its_quota_in_overwrites():
    python("""
        quota, value = 8 << 20, os.urandom(100_000)
        with orlop.Server("data", [f"--quota-backend-bytes={quota}"]) as server, server.client() as store:
            first = store.put("key-0", value)
            for n in range(quota // 2 // len(value)):
                store.put(f"key-{n % 10}", value)
            assert store.get("key-0", first) == value, "history below the quota is kept"
            for n in range(10 * quota // len(value)):
                store.put(f"key-{n % 10}", value)
            assert store.alarms() == []
            fails("OUT_OF_RANGE", store.get, "key-0", first)
    """)


@test
def overwrites_of_ten_times_the_quota_take_flat_memory():
    python("""
        quota, value = 16 << 20, os.urandom(100_000)
        def resident_bytes():
            with open("/proc/self/status") as status:
                return next(int(line.split()[1]) << 10 for line in status if line.startswith("RssAnon:"))
        def write_one_quota():
            samples = []
            for n in range(quota // len(value)):
                store.put(f"key-{n % 10}", value)
                samples.append(resident_bytes())
            return samples
        # With a larger budget the memtables grow with the write rate, which depends on the machine's load.
        with orlop.Server("data", [f"--quota-backend-bytes={quota}"], memory_budget=64 << 20) as server, server.client() as store:
            rounds = [write_one_quota() for _ in range(10)]
        # Memtables fill and are flushed, so the lowest late sample is compared with the highest early one.
        early, late = max(map(max, rounds[:3])), min(map(min, rounds[-2:]))
        assert late < early + quota, f"memory grew from {early} to {late} bytes"
    """)


@test
def a_closed_store_is_in_its_backup_and_restores_itself():
    target, peers, clock = f"file://{folder()}", f"a=http://127.0.0.1:{free_port()}", Clock()
    run(ORLOPUTL, "backup", "init", f"--target={target}")
    for expected in "nothing", "the last write":
        program = spawn_python("""
            target, peers, expected = sys.argv[1:]
            with orlop.Server("data", ["--auto-restore"], name="a", peers=peers, backup_target=target) as server:
                server.wait()
                store = server.client()
                assert (store.get("key") or b"nothing").decode() == expected
                store.put("key", "the last write")
        """, target, peers, expected, env=clock.env)
        finish(program)
        clock.set_offset(600)  # --auto-restore first waits for a backup that may still be written


def three_peers():
    return ",".join(f"{name}=http://127.0.0.1:{free_port()}" for name in "abc")


@test
def a_waiting_member_says_why_and_can_be_cancelled():
    python("""
        server = orlop.Server("data", name="a", peers=sys.argv[1])
        assert server.endpoint().startswith("http://127.0.0.1:")
        until(lambda: "b" in fails("DEADLINE_EXCEEDED", server.wait, 0.1).replace(",", " ").split(), "the reason names a member")
        assert "the member does not serve yet" in fails("DEADLINE_EXCEEDED", server.client(timeout=0.1).put, "k", "v")
        threading.Timer(0.1, server.close).start()
        assert "stopped" in fails("UNAVAILABLE", server.wait)
    """, three_peers().rpartition(",")[0])  # of two missing members, the reason may name either


@test
def a_release_does_not_wait_for_a_lost_quorum():
    python("""
        a, b = (orlop.Server(name, ["--log-level=fatal", "--election-timeout=500"], name=name, peers=sys.argv[1]) for name in "ab")
        a.wait(), b.wait()
        lock = a.client().acquire("lock", ttl=600)
        b.close()
        assert "has no leader" in fails("UNAVAILABLE", lock.release)
        a.close()
    """, three_peers().rpartition(",")[0])


@test
def discovery_does_not_block_the_start_and_can_be_cancelled():
    python("""
        peers = dict(peer.split("=") for peer in sys.argv[1].split(","))
        registry = orlop.Server("registry")
        registry.client().put("/_etcd/registry/token/_config/size", "2")
        def start(name):
            return orlop.Server(name, ["--log-level=fatal", "--discovery-token=token", f"--discovery-endpoints={registry.endpoint()}",
                                       f"--listen-peer-urls={peers[name]}", f"--initial-advertise-peer-urls={peers[name]}"], name=name)
        with start("a") as a:
            until(lambda: "1 of 2 members have registered" in fails("DEADLINE_EXCEEDED", a.wait, 0), "the reason")
        with registry, start("a") as a, start("b") as b:
            a.wait(), b.wait()
            assert len(a.client().members()) == 2
    """, three_peers())


@test
def an_embedded_cluster_recovers_from_lost_quorum():
    python("""
        import subprocess
        from testlib import ORLOPCTL
        peers = dict(peer.split("=") for peer in sys.argv[1].split(","))
        def start(name):
            return orlop.Server(name, ["--log-level=fatal"], name=name, peers=peers)
        a, b, c = map(start, "abc")
        for server in a, b, c:
            server.wait()
        store = a.client()
        store.put("key", "value")
        b.close(), c.close()
        recover = [ORLOPCTL, "recover", "--yes", f"--peer-urls={peers['a']}"]
        until(lambda: subprocess.run(recover, capture_output=True).returncode == 0, "a recovery")
        store.put("after", "the recovery")
        with start("b") as b:
            b.wait()
            assert (b.client().get("key"), b.client().get("after")) == (b"value", b"the recovery")
        a.close()
    """, three_peers())


class Copy:
    """One copy of an example program, with a thread that gives it one job after another."""
    numbers = itertools.count()

    def __init__(self, program, name, peers, added):
        self.directory, self.url, self.added, self.leads = f"{folder()}/{name}", f"http://127.0.0.1:{free_port()}", added, False
        self.command = [*program, name, self.directory, peers, f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}"]
        self.feeding = True
        self.start()

    def start(self):
        self.count, self.leads = 0, False
        self.process = subprocess.Popen(self.command, env=environment(INSTALLED), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.DEVNULL, bufsize=0)
        at_end(self.process.kill)
        self.feeder = threading.Thread(target=self.feed, args=[self.process], daemon=True)
        self.feeder.start()

    def feed(self, process):
        try:
            process.stdin.write(b"job-%d\n" % next(self.numbers))
            for line in process.stdout:
                self.leads |= b"leads" in line
                if b"added job-" in line and line.endswith(b"\n"):
                    self.added.add("job-" + line.decode().partition("job-")[2].split()[0])
                    self.count += 1
                    time.sleep(0.01)
                    if self.feeding:
                        process.stdin.write(b"job-%d\n" % next(self.numbers))
        except BrokenPipeError:
            pass

    def kill(self):
        expect(self.process.poll() is None, f"a copy has ended with status {self.process.returncode}")
        self.process.kill()
        self.process.wait()
        self.feeder.join()
        self.leads = False


def versions(copy, prefix):
    fields = run(ORLOPCTL, f"--endpoints={copy.url}", f"--command-timeout={PATIENCE}s", "get", "--prefix", prefix, "-w", "fields")
    values = [line.partition(" : ")[2].strip('"') for line in fields.splitlines() if line.startswith(('"Key"', '"Version"'))]
    return {key.removeprefix(prefix): int(version) for key, version in zip(values[::2], values[1::2], strict=True)}


def survives_kills_and_a_wiped_disk(*program):
    peers, added = three_peers(), set()
    copies = [Copy(program, name, peers, added) for name in "abc"]
    for wipes in False, True, False:
        until(lambda: all(c.count >= 10 for c in copies) and any(c.leads for c in copies), "jobs from each copy, and a leader")
        victim = next(c for c in copies if c.leads)
        victim.kill()
        if wipes:
            shutil.rmtree(victim.directory)
        victim.start()
    until(lambda: all(c.count >= 10 for c in copies), "jobs from each copy")
    for copy in copies:
        copy.feeding = False
    acknowledged = set(added)
    until(lambda: acknowledged <= set(versions(copies[0], "done/")), "every job that was added is done")
    expect_equal(set(versions(copies[0], "done/").values()), {1}, "how often each job was finished")


@test
def the_python_queue_loses_and_repeats_no_job():
    survives_kills_and_a_wiped_disk(sys.executable, f"{ROOT}/client/examples/replicated_queue.py")


@test
def the_c_queue_loses_and_repeats_no_job():
    survives_kills_and_a_wiped_disk(compiled("../../client/examples/replicated_queue.c"))
