"""What more cores bring, and which thread does how much of an operation."""
import json
import os
import ssl
import subprocess
import tempfile
import time

from report import comparison, medians, table
from servers import BUILD, Run, median, say, scratch
from sizes import certificates
from slices import Slices, own_group

# So many at a time that each thread always finds something to do.
LOADS = [("put", "put --conns 48 --clients 1920"), ("get", "get --conns 48 --clients 960"), ("list of 1000 keys", "list --conns 24 --clients 48"),
         ("event, 2000 watchers of one key", "watch --conns 48 --clients 2000 --writers 64")]
TLS_LOADS = [("list of 1000 keys over TLS", "list --conns 24 --clients 48")]
# By the beginning of a thread's name; RocksDB's are the rest.
THREADS = ("main thread", "second I/O thread", "storage thread", "other threads")
LOOP, OTHER, WRITER, REST = THREADS
SLICE = 0.25
CORES = sorted(os.sched_getaffinity(0))[:2]
SHARES = {LOOP: SLICE, OTHER: SLICE, WRITER: SLICE, REST: None}
NO_SLICES = ["I/O threads were not measured: that needs two cores and cgroup v1."]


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
    return kind, round(100 * share[kind])


def loop_rows(found):
    names = [name for name, _ in LOADS + TLS_LOADS]
    rows = comparison({name: {str(count): medians(found[name, count], ("per_second", "cpu_us")) for count in (1, 2)} for name in names}, "I/O threads")
    rows += ["", *table(["workload, 2 I/O threads", "busiest thread", "use of its CPU limit (%)"], ([name, *busiest(found[name, 2])] for name in names))]
    load = max(r["load"] for results in found.values() for r in results)
    return rows + ["", f"Each I/O thread and the storage thread are limited to {SLICE:.0%} of a core. The load generator used at most {load:.0%} of a core.", ""]


def thread_rows(found):
    rows = [f"| CPU per op (µs), 2 I/O threads | {' | '.join(THREADS)} | calculated ops/s with a core per thread |", "| --- | --- | --- | --- | --- | --- |"]
    for name, _ in LOADS + TLS_LOADS:
        shares = [median(found[name, 2], kind) for kind in THREADS]
        rows.append(f"| {name} | {' | '.join(f'{us:.2f}' for us in shares)} | {1e6 / max(shares[:3]):,.0f} |")
    return rows


def further(found):
    """What a put costs the member's loop when it comes to another one follows from its cost with one loop and with two."""
    get_us = sum(median(found["get", 2], kind) for kind in (LOOP, OTHER))
    alone, half, writer = median(found["put", 1], LOOP), median(found["put", 2], LOOP), median(found["put", 2], WRITER)
    relayed = max(2 * half - alone, 0.01)
    return ["", "Extrapolated to one core per thread, and ignoring memory and network limits: "
            f"{7e6 / get_us:,.0f} gets/s on 8 cores with the default 7 I/O threads, and {63e6 / get_us:,.0f} on 64 cores with `--io-threads=63`. "
            f"On both, the storage thread limits puts to {1e6 / writer:,.0f} per second. The next limit is the main thread, "
            f"which spends {relayed:.1f} µs on each relayed put: {1e6 / relayed:,.0f} per second."]


def embedded(processes, seconds):
    """What each of so many members finds in a process of its own, all at the same time."""
    with scratch() as folder:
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
    rows = ["", "| embedded gets | ops/s | relative throughput | CPU per op (µs) | relative CPU |", "| --- | --- | --- | --- | --- |"]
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
