"""A failed write harms nothing: seeded writers of every kind meet each error that a test can cause."""
import random
from pathlib import Path

from testlib import ETCD, ORLOP, Member, add_test, expect_equal, finish, test
from testlib.disks import FULL_DISK, disk_with_a_switch
from user_programs import spawn_python

# Each writer changes the three keys of a slot until a write fails, and then leaves the slot as it is for the final check.
# The program reports when all writers run and when enough writes have failed, and ends with its input.
WRITERS = '''
    import random
    from concurrent.futures import ThreadPoolExecutor
    from orlop import Compare, Put
    WRITERS, ERRORS = 16, 24
    url, seed, wanted, largest = sys.argv[1], sys.argv[2], sys.argv[3].split(), int(sys.argv[4])
    server = None if url else orlop.Server("data", ["--log-level=fatal", *sys.argv[5:]])
    connect = lambda timeout: server.client(timeout=timeout) if server else orlop.Client(url, timeout=timeout, user="app", password="x")
    slots, running, reasons, over = {}, set(), [], threading.Event()

    def choose(draw, store, slot, old):
        """A write, and the values after it."""
        (a, b, count), (key_a, key_b, key_count) = old, (slot + name for name in ("/a", "/b", "-count"))
        value, ttl = draw.randbytes(draw.choices((8, 4000, largest), (10, 10, 1))[0]), lambda: draw.choice((None, 3600, 3600))
        both = lambda value: [Put(key_a, value, ttl=ttl()), Put(key_b, value[:8], ttl=ttl())]
        return draw.choice((
            (lambda: store.put(key_a, value, ttl=ttl()), (value, b, count)),
            (lambda: store.create(key_a, value, ttl=ttl()), (a or value, b, count)),
            (lambda: store.replace(key_b, b, value[:8], ttl=ttl()), (a, value[:8], count)),
            (lambda: store.txn(then=both(value)), (value, value[:8], count)),
            (lambda: store.txn([Compare(key_a, "version", "<", 0)], both(b"never"), both(value)), (value, value[:8], count)),
            (lambda: store.delete(slot + "/", True), (None, None, count)),
            (lambda: store.add(key_count, 1, ttl()), (a, b, b"%d" % (int(count or 0) + 1)))))

    def write(writer):
        draw = random.Random(f"{seed} {writer}")
        with connect(draw.choice((0.5, 2))) as store:  # its close waits for the revocations
            for slot in (f"app/{writer}/{n}" for n in itertools.count()):
                old = None, None, None
                try:
                    while not over.is_set():
                        call, new = choose(draw, store, slot, old)
                        call()
                        old = new
                        running.add(writer)
                    slots[slot] = [old], "no error"
                    return
                except orlop.Error as error:
                    slots[slot] = [old, new] if error.may_be_applied else [old], repr(error)
                    reasons.append(error.reason)
                    time.sleep(0.02)

    with ThreadPoolExecutor(WRITERS) as pool:
        writers = pool.map(write, range(WRITERS))
        try:
            until(lambda: len(running) == WRITERS or set(reasons) & set(wanted) - {"TIMED_OUT"}, "the writers to start")
            reasons.clear()
            print("writing", flush=True)
            until(lambda: sum(map(reasons.count, wanted)) >= ERRORS, f"errors with the reason {wanted}")
            print("failing", flush=True)
            sys.stdin.read()
        finally:
            over.set()
        list(writers)
    with connect(120) as store:
        found = {pair.key.decode(): pair.value for pair in store.scan("app/")}
    short = lambda values: [value and value[:8] for value in values]
    for slot, (allowed, error) in slots.items():
        values = tuple(found.get(slot + name) for name in ("/a", "/b", "-count"))
        assert values in allowed, f"after {error}, {slot} has {short(values)}, and none of {list(map(short, allowed))}"
'''
QUOTA = "--quota-backend-bytes=2000000"


def survive(url, reasons, *flags, cause=lambda: None, cure=lambda: None, largest=8):
    """Without a URL, the store is embedded and has these flags."""
    program = spawn_python(WRITERS, url, random.getrandbits(32), reasons, largest, *flags)
    for line, step in ("writing\n", cause), ("failing\n", cure):
        said = program.stdout.readline()
        expect_equal(said if said == line else said + program.stdout.read()[-500:], line, "the writers' output")
        step()
    finish(program)


def quota(program):
    survive(Member(QUOTA, "--backend-batch-interval=10ms", program=program).start().url, "DATABASE_FULL")


for name, program in ("orlop", ORLOP), ("etcd", ETCD):
    add_test(f"a_write_that_meets_the_quota_of_{name}_harms_nothing", lambda program=program: quota(program))


@test
def a_write_that_meets_the_quota_of_an_embedded_store_harms_nothing():
    survive("", "DATABASE_FULL", QUOTA, "--auto-compaction-at-quota=false")


@test
def a_write_that_meets_a_full_disk_harms_nothing():
    switch, env = disk_with_a_switch(FULL_DISK)
    survive(Member(env=env).start().url, "DISK_FULL", cause=Path(switch).touch, cure=Path(switch).unlink)


@test
def a_write_that_meets_the_memory_budget_harms_nothing():
    member = Member("--memory-budget=32MiB", "--max-request-bytes=4000000").start()
    survive(member.url, "WRITE_TOO_LARGE", largest=1_900_000)


@test
def a_write_that_loses_its_permission_harms_nothing():
    member = Member("--bcrypt-cost=4").start()
    for line in ("user add root:x", "user grant-role root root", "user add app:x", "role add app",
                 "role grant-permission app readwrite app/ --prefix", "user grant-role app app", "auth enable"):
        member.ctl(*line.split())
    survive(member.url, "PERMISSION_DENIED", cause=lambda: member.ctl("--user=root:x", "user", "revoke-role", "app", "app"),
            cure=lambda: member.ctl("--user=root:x", "user", "grant-role", "app", "app"))


@test
def a_write_that_times_out_harms_nothing():
    member = Member().start()
    survive(member.url, "TIMED_OUT", cause=member.server.pause, cure=member.server.resume)


@test
def a_write_that_meets_a_stop_or_a_kill_harms_nothing():
    for end in Member.stop, Member.kill:
        member = Member().start()
        survive(member.url, "CONNECTION_REFUSED", cause=lambda end=end, member=member: end(member), cure=member.start)
