"""liborlop against three real members, of this server and of etcd, while they are killed; and together with etcdctl.

tests/client/driver.c does the work and the checking; here the members live and die.
"""
import os
import signal
import subprocess
import sys
import threading

from go_and_rust import BUILDING
from testlib import (BUILD, CLIENTS, ETCD, ETCDCTL, LONG, ORLOP, PATIENCE, ROOT, Cluster, Failed, add_test,
                     expect, finish, folder, metric, outlast, run, spawn, until)
from user_programs import compiled, spawn_python

PROGRAMS = os.path.join(BUILD, "tests", "client")
SERVERS = {"orlop": ORLOP, "etcd": ETCD}


def program(cluster, name, *args):
    """Starts a program with the cluster's endpoints behind its first argument, or as that for the examples."""
    words = [args[0], cluster.endpoints(), *args[1:]] if name == "driver" else [cluster.endpoints(), *args]
    return spawn(os.path.join(PROGRAMS, name), *words)


def expect_lines(process, lines, seconds=PATIENCE):
    """Reads what it prints until all of `lines` have come, in this order, and returns it."""
    said = ""
    impatient = threading.Timer(seconds, process.kill)
    impatient.start()
    try:
        for line in lines:
            while True:
                printed = process.stdout.readline()
                said += printed
                if printed == "":
                    raise Failed(f"{process.args[0]} does not print {line!r} within {seconds} s:\n{said}")
                if line in printed:
                    break
    finally:
        impatient.cancel()
    return said


def await_writes(member, count):
    def revision():
        return int(metric(member.url, "etcd_debugging_mvcc_current_revision"))
    before = revision()
    until(lambda: revision() >= before + count, f"{count} more writes")


def test_event_loop(cluster):
    """A client inside a libuv loop hears every change."""
    for value in ("1", "2"):
        cluster[0].etcdctl("put", "looped", value)
    counter = program(cluster, "event_loop", "looped")
    cluster[0].etcdctl("put", "looped", "3")
    cluster[0].etcdctl("del", "looped")
    if finish(counter) != "4 changes\n":
        raise Failed("event_loop did not see 4 changes")


def test_kills(cluster):
    """Watches lose nothing, locks exclude, and reads do not fail while members are killed, the leader too."""
    users = [program(cluster, "driver", "watch"), program(cluster, "driver", "lock", "locks", folder()), program(cluster, "driver", "read")]
    for n in range(30 if LONG else 3):
        await_writes(cluster.leader(), 200)
        (cluster.leader() if n % 2 == 0 else cluster.followers()[0]).kill()
        await_writes(cluster.leader(), 200)
        cluster.start()
    for user in users:
        finish(user)


def test_hang(cluster):
    """Reads do not wait for a member that hangs: another one answers. Followed keys stay true, also over compactions."""
    reader = program(cluster, "driver", "read")  # it begins with the first endpoint
    follower = program(cluster, "driver", "follow", "2")
    expect_lines(reader, ["reading"])
    await_writes(cluster[0], 200)
    cluster[0].server.pause()  # if it leads, the others must elect first
    finish(reader)
    await_writes(cluster[1], 200)
    cluster[0].server.resume()
    finish(follower)


def test_frozen(cluster):
    """Each kind of open call, on a client of its own, leaves a member that freezes after it has answered the first pings."""
    frozen, other = cluster.followers()
    user = spawn_python("""
        from concurrent.futures import ThreadPoolExecutor
        def client():  # with a keepalive that never gives up, for which the package has no option
            c = orlop.Client.__new__(orlop.Client)
            c._open(orlop._c.lib.orlop_connect, endpoints=",".join(sys.argv[1:]).encode(), keepalive_timeout_ms=3600_000)
            return c
        direct, reader, pool = orlop.Client(sys.argv[2], timeout=120), client(), ThreadPoolExecutor(2)
        held = direct.acquire("lock", ttl=3600), direct.campaign("post", "old", ttl=3600)
        waits = pool.submit(client().acquire, "lock", ttl=3600), pool.submit(client().campaign, "post", "new", ttl=60)
        watches, cache, observer = (client().watch("k"), reader.watch("k")), client().follow("k"), client().observe("post")
        own, session = client().acquire("own", ttl=3600), client().session(30)
        assert observer.next().value == b"old"
        until(lambda: direct.count("lock/") == direct.count("post/") == 2, "the waiters")
        print("open", flush=True)
        sys.stdin.read()

        revision = direct.put("k", "v")
        direct.delete(own.key)
        for lock in held:
            lock.release()
        assert reader.get("k") == b"v" and [watch.next().value for watch in watches] == [b"v", b"v"]
        assert cache.view(revision).get("k").value == b"v" and observer.next().value == b"new"
        assert own.lost(None) and not any(wait.result().lost() for wait in waits) and not session.lost()
    """, frozen.url, other.url)
    expect_lines(user, ["open"])
    outlast(2)
    frozen.server.pause()
    finish(user)
    frozen.server.resume()


def test_user(cluster):
    """Nothing of a user's is lost or done twice while tokens expire after a second, are gone with all members, and the password changes."""
    for line in ("user add root:top", "user grant-role root root", "role add own", "role grant-permission own readwrite u/ --prefix",
                 "user add me:old", "user grant-role me own", "auth enable"):
        cluster[0].etcdctl(*line.split())
    driver = program(cluster, "driver", "user", "me", "old")
    await_writes(cluster[0], 20)
    outlast(4)  # the driver pauses for longer than a token lives
    await_writes(cluster[0], 20)
    for member in cluster:
        member.kill()
    for server in [member.launch() for member in cluster]:
        server.wait_ready()
    await_writes(cluster[0], 20)
    cluster[0].etcdctl("--user=root:top", "user", "passwd", "me", "--interactive=false", stdin="new\n")
    expect_lines(driver, ["refused"])
    driver.stdin.write("new\n")
    driver.stdin.flush()
    await_writes(cluster[0], 20)
    finish(driver)


def test_locks_with_etcdctl(cluster):
    """etcdctl lock and ours take turns at one lock."""
    here = folder()
    ours = program(cluster, "driver", "lock", "shared", here)
    await_writes(cluster[0], 20)
    for _ in range(10):
        cluster[0].etcdctl("lock", "shared", "--", "sh", "-c", f"mkdir {here}/held && sleep 0.02 && rmdir {here}/held")
    expect(finish(ours).endswith(" errors, 0 times two at once\n"), "two held the lock at once")


def test_election_with_etcdctl(cluster):
    """etcdctl elect and the example lead one after the other, and see each other."""
    theirs = spawn(ETCDCTL, "--endpoints", cluster.endpoints(), "elect", "post", "theirs")
    expect_lines(theirs, ["theirs"])
    ours = program(cluster, "leader_election", "post", "ours")
    until(lambda: len(cluster[0].contents()) == 2, "the second candidate")
    if "ours" in cluster[0].etcdctl("get", "--prefix", "--sort-by", "create", "--limit", "1", "post/"):
        raise Failed("two lead")
    theirs.send_signal(signal.SIGINT)
    expect_lines(ours, ["ours leads"])
    key = cluster[0].etcdctl("get", "--prefix", "--keys-only", "post/").strip()
    cluster[0].etcdctl("lease", "revoke", key.removeprefix("post/"))
    expect_lines(ours, ["leads no more", "ours leads"])


def test_examples(cluster):
    """A configuration is followed, and a queue is emptied although a worker died with a job. What the manual shows works."""
    run(os.path.join(PROGRAMS, "tour"))
    cluster[0].etcdctl("put", "cfg/a", "1")
    watcher = program(cluster, "config_watcher", "cfg/")
    try:
        expect_lines(watcher, ["is cfg/a = 1"])
        cluster[0].etcdctl("put", "cfg/b", "2")
        cluster[0].etcdctl("del", "cfg/a")
        expect_lines(watcher, ["now cfg/b = 2", "gone cfg/a"])
    finally:
        watcher.kill()
    finish(program(cluster, "job_queue", "add", *(f"job{i}" for i in range(30))))
    lease = cluster[0].etcdctl("lease", "grant", "600").split()[1]
    cluster[0].etcdctl("put", "taken/job7", "", "--lease", lease)  # whoever has it is about to die
    workers = [program(cluster, "job_queue", "work") for _ in range(3)]
    until(lambda: [key for key in cluster[0].contents() if key.startswith("jobs/")] == ["jobs/job7"], "the other jobs to be done")
    cluster[0].etcdctl("lease", "revoke", lease)
    jobs = " ".join(finish(w) for w in workers).split()
    if sorted(jobs) != sorted(f"jobs/job{i}" for i in range(30)):
        raise Failed(f"done were: {jobs}")


SCRIPTS = {"Python": [sys.executable, f"{ROOT}/tests/client/twenty.py"],
           "asyncio": [sys.executable, f"{ROOT}/tests/client/asynchronous.py"]}
LATER = {"Rust": ["cargo", "run", "--quiet", "--offline", f"--manifest-path={ROOT}/client/rust/Cargo.toml", "--example=twenty", "--"]}
# The library and etcdctl are found as if they were installed.
LIBRARY = dict(os.environ, **BUILDING, PATH=f"{CLIENTS}:{os.environ['PATH']}")


def build_twenty():
    in_go = f"{folder()}/twenty"
    run(os.environ["GO"], "build", "-o", in_go, "./examples/twenty", cwd=f"{ROOT}/client/go", env=BUILDING, seconds=600)
    return {"C++": [compiled("twenty.cpp")], "Go": [in_go]}


def test_languages(cluster):
    """Twenty tests, written once, by the packages of every language, and many requests at once with asyncio; in the long form also those
    whose compilers are not on every machine."""
    for language, command in {**build_twenty(), **SCRIPTS, **(LATER if LONG else {})}.items():
        with open(os.path.join(ROOT, "tests/client/twenty.txt")) as tests:
            done = subprocess.run([*command, cluster.endpoints(), language + "/"], stdin=tests,
                                  env=LIBRARY, text=True, timeout=300, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if done.returncode != 0:
            raise Failed(f"{language} ends with {done.returncode}:\n{done.stdout}")


def add_for(server, function):
    def with_a_cluster():
        function(Cluster("--auth-token-ttl=1", "--bcrypt-cost=4", programs=[SERVERS[server]] * 3).start())
    add_test(f"{function.__name__.removeprefix('test_')}_{server}", with_a_cluster)


for function in [f for name, f in globals().items() if name.startswith("test_")]:
    for server in SERVERS:
        add_for(server, function)
