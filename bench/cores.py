"""What more cores bring, and which thread does how much of an operation."""
import json
import os
import ssl
import subprocess
import tempfile
import time

from servers import BUILD, Run, median, say
from sizes import certificates
from slices import Slices, own_group

# So many at a time that each thread always finds something to do.
LOADS = [("put", "put --conns 48 --clients 1920"), ("get", "get --conns 48 --clients 960"), ("list of 1000 keys", "list --conns 24 --clients 48"),
         ("event, 2000 watchers of one key", "watch --conns 48 --clients 2000 --writers 64")]
TLS_LOADS = [("list of 1000 keys over TLS", "list --conns 24 --clients 48")]
# By the beginning of a thread's name; RocksDB's are the rest.
THREADS = ("the member's loop", "the other loop", "the one that writes", "the rest")
LOOP, OTHER, WRITER, REST = THREADS
SLICE = 0.25
CORES = sorted(os.sched_getaffinity(0))[:2]
SHARES = {LOOP: SLICE, OTHER: SLICE, WRITER: SLICE, REST: None}
NO_SLICES = ["What a second loop brings is left out: that takes two cores, and control groups of version 1 to give each thread a part of one."]


def tasks(pid):
    return [int(task) for task in os.listdir(f"/proc/{pid}/task")]


def kind_of(pid, task):
    with open(f"/proc/{pid}/task/{task}/comm") as f:
        name = f.read()
    return LOOP if task == pid else OTHER if name.startswith("io") else WRITER if name.startswith("stage") else REST


def thread_us(pid):
    """Microseconds on a processor, by kind of thread."""
    used = dict.fromkeys(THREADS, 0.0)
    for task in tasks(pid):
        with open(f"/proc/{pid}/task/{task}/schedstat") as f:
            used[kind_of(pid, task)] += int(f.read().split()[0]) / 1000
    return used


def load_us():
    return (os.times().children_user + os.times().children_system) * 1e6


def slice_threads(server, slices):
    for task in tasks(server.pid):
        kind = kind_of(server.pid, task)
        slices.give(task, kind, dict(zip((LOOP, OTHER), CORES)).get(kind))


def measure(server, arguments, seconds):
    """Also how much of a core each thread had, and the load generator."""
    before, load, began = thread_us(server.pid), load_us(), time.monotonic()
    r = server.load(arguments, seconds)
    wall_us = (time.monotonic() - began) * 1e6
    used = {kind: us - before[kind] for kind, us in thread_us(server.pid).items()}
    r |= {kind: us / r["ops"] for kind, us in used.items()}
    return r | {"cpu_us": sum(used.values()) / r["ops"], "busy": {kind: us / wall_us for kind, us in used.items()}, "load": (load_us() - load) / wall_us}


def measure_loops(loads, rounds, seconds, found, flags=(), tls=None, access=""):
    """One server with one loop, and one with two, in turn."""
    with Slices(SHARES) as slices, Run("orlop", flags=["--io-threads=1", *flags], tls=tls) as one, Run("orlop", flags=["--io-threads=2", *flags], tls=tls) as two:
        for server in (one, two):
            server.load(f"fill --conns 10 --clients 100 --keys 10000 {access}", seconds)
            slice_threads(server, slices)
        for n in range(rounds):
            for name, arguments in loads:
                for count, server in ((1, one), (2, two)) if n % 2 == 0 else ((2, two), (1, one)):
                    r = measure(server, f"{arguments} --keys 10000 {access}", seconds)
                    found.setdefault((name, count), []).append(r)
                    say(f"  {count} loops, {name}: {r}")


def measure_tls(rounds, seconds, found):
    with tempfile.TemporaryDirectory() as folder:
        ca, cert, key = certificates(folder)
        trust = ssl.create_default_context(cafile=ca)
        trust.load_cert_chain(cert, key)
        measure_loops(TLS_LOADS, rounds, seconds, found, ["--trusted-ca-file", ca, "--cert-file", cert, "--key-file", key, "--client-cert-auth"], trust,
                      f"--ca {ca} --cert {cert} --key {key}")


def busiest(results):
    """Which thread had most of its slice, and how much."""
    share = {kind: median([r["busy"] for r in results], kind) / SLICE for kind in (LOOP, OTHER, WRITER)}
    kind = max(share, key=share.get)
    return f"{kind}, {share[kind]:.0%}"


def loop_rows(found):
    rows = [f"| each loop, and the thread that writes, with {SLICE:.0%} of a core | 1 loop: a second | 2 loops | ratio | CPU us of an operation | ratio "
            "| the busiest thread of 2 loops, of its part |", "| --- | --- | --- | --- | --- | --- | --- |"]
    for name, _ in LOADS + TLS_LOADS:
        one, two = ({key: median(found[name, count], key) for key in ("per_second", "cpu_us")} for count in (1, 2))
        rows.append(f"| {name} | {one['per_second']:,.0f} | {two['per_second']:,.0f} | {two['per_second'] / one['per_second']:.2f}x | {one['cpu_us']:.2f}, "
                    f"{two['cpu_us']:.2f} | {two['cpu_us'] / one['cpu_us']:.2f}x | {busiest(found[name, 2])} |")
    load = max(r["load"] for results in found.values() for r in results)
    return rows + ["", f"The load generator has the rest of the two cores, and used {load:.0%} of one at most.", ""]


def thread_rows(found):
    rows = [f"| CPU us of an operation, 2 loops | {' | '.join(THREADS)} | a core for each thread: a second |", "| --- | --- | --- | --- | --- | --- |"]
    for name, _ in LOADS + TLS_LOADS:
        shares = [median(found[name, 2], kind) for kind in THREADS]
        rows.append(f"| {name} | {' | '.join(f'{us:.2f}' for us in shares)} | {1e6 / max(shares[:3]):,.0f} |")
    return rows


def further(found):
    """What a put costs the member's loop when it comes to another one follows from its cost with one loop and with two."""
    get_us = sum(median(found["get", 2], kind) for kind in (LOOP, OTHER))
    alone, half, writer = median(found["put", 1], LOOP), median(found["put", 2], LOOP), median(found["put", 2], WRITER)
    relayed = max(2 * half - alone, 0.01)
    return ["", "Calculated from that, with a core for each thread: "
            f"{7e6 / get_us:,.0f} gets a second on 8 cores, where 7 loops are the default, and {63e6 / get_us:,.0f} on 64 with `--io-threads=63`, if memory and "
            f"network take that. Puts end at {1e6 / writer:,.0f} a second on both: the thread that writes is the limit. The next one is the member's loop, "
            f"which has {relayed:.1f} us to do for a put of another loop: {1e6 / relayed:,.0f} a second."]


def embedded(processes, seconds):
    """What each of so many members finds in a process of its own, all at the same time."""
    with tempfile.TemporaryDirectory(prefix="bench-", dir=os.environ.get("BENCH_DIR", BUILD)) as folder:
        running = [subprocess.Popen([os.path.join(BUILD, "bench/embed_bench"), os.path.join(folder, f"data{i}"), str(seconds)],
                                    stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) for i in range(processes)]
        return [json.loads(process.communicate()[0]) for process in running]


def embedded_rows(rounds, seconds):
    """Processes share nothing: what two of them get is what the machine gives."""
    found = {"1 thread": [], "2 threads": [], "2 processes": []}
    for _ in range(rounds):
        alone, beside = embedded(1, seconds)[0], [f["get"] for f in embedded(2, seconds)]
        found["1 thread"].append(alone["get"])
        found["2 threads"].append(alone["get by 2 threads"])
        found["2 processes"].append({"per_second": sum(f["per_second"] for f in beside), "cpu_us": sum(f["cpu_us"] for f in beside) / 2})
        say(f"  embedded: {alone}, beside another one: {beside}")
    rows = ["", "| gets inside the process | a second | ratio | CPU us of each | ratio |", "| --- | --- | --- | --- | --- |"]
    one = {key: median(found["1 thread"], key) for key in ("per_second", "cpu_us")}
    for name, results in found.items():
        per_second, cpu_us = median(results, "per_second"), median(results, "cpu_us")
        rows.append(f"| {name} | {per_second:,.0f} | {per_second / one['per_second']:.2f}x | {cpu_us:.2f} | {cpu_us / one['cpu_us']:.2f}x |")
    return rows


def cores(rounds, seconds):
    found = {}
    if own_group() is None or len(CORES) < 2:
        return NO_SLICES + embedded_rows(rounds, seconds)
    measure_loops(LOADS, rounds, seconds, found)
    measure_tls(rounds, seconds, found)
    with Slices({}):  # nobody else's load beside it
        inside = embedded_rows(rounds, seconds)
    return loop_rows(found) + thread_rows(found) + further(found) + inside
