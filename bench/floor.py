"""How far one client's put is from what the disk needs for it."""
import os
import statistics
import tempfile
import time

from report import ratio
from servers import BENCH_DIR, Run, say

RECORD_BYTES = 400  # what a put of the usual size adds to the log
FILE_BYTES = 64 << 20


def bare(seconds):
    """Records into a file that is there already, each synced: as a log does, and nothing else."""
    took = []
    with tempfile.NamedTemporaryFile(dir=BENCH_DIR) as f:
        f.write(bytes(FILE_BYTES))
        os.fsync(f.fileno())
        record, at, end = os.urandom(RECORD_BYTES), 0, time.monotonic() + seconds
        while time.monotonic() < end:
            began = time.perf_counter()
            os.pwrite(f.fileno(), record, at % (FILE_BYTES - RECORD_BYTES))
            os.fdatasync(f.fileno())
            took.append((time.perf_counter() - began) * 1e6)
            at += RECORD_BYTES
    cuts = statistics.quantiles(took, n=100)
    return {"per_second": 1e6 / statistics.fmean(took), "p50_us": cuts[49], "p99_us": cuts[98]}


def floor(rounds, seconds):
    found = {"bare write and fsync": [], "etcd": [], "orlop": []}
    for _ in range(rounds):
        for kind, results in found.items():
            if kind in ("etcd", "orlop"):
                with Run(kind) as s:
                    results.append(s.load("put --conns 1 --clients 1", seconds))
            else:
                results.append(bare(seconds))
            say("  {}: p50 {p50_us:.0f} us".format(kind, **results[-1]))
    rows = ["| sequential puts from one client | p50 (µs) | p99 (µs) | p50 minus the bare fsync (µs) | ops/s | relative to etcd |", "| --- | --- | --- | --- | --- | --- |"]
    alone = statistics.median(r["p50_us"] for r in next(iter(found.values())))
    etcd = statistics.median(r["per_second"] for r in found["etcd"])
    for kind, results in found.items():
        half, most, rate = (statistics.median(r[k] for r in results) for k in ("p50_us", "p99_us", "per_second"))
        rows.append(f"| {kind} | {half:,.0f} | {most:,.0f} | {half - alone:,.0f} | {rate:,.0f} | {ratio(rate, etcd)} |")
    return rows
