"""Bytes to disk over minutes, with compaction of revisions going on. Each server has a file system of its own, in a file: its device
counts what this server writes, whatever else the machine does, and both run at once."""
import json
import os
import shutil
import subprocess
import tempfile
import threading
import time

from servers import BUILD, LOADGEN, Server, say

KEYS = 100000
# A transaction writes where nobody has written since the last one of the key: over fewer keys that is nearly always.
LOADS = [f"put --uniform --keys {KEYS} --rate 300 --seed 1", "txn --keys 10000 --rate 300 --seed 2"]
FLAGS = ["--auto-compaction-mode", "periodic", "--auto-compaction-retention", "1m"]
SECONDS_MIN = 10


class OwnDisk:
    """A folder on a device that nobody else writes to. Needs root."""

    def __init__(self):
        self.folder = tempfile.mkdtemp(prefix="bench-", dir=os.environ.get("BENCH_DIR", BUILD))

    def __enter__(self):
        image, self.mounted = os.path.join(self.folder, "image"), os.path.join(self.folder, "mounted")
        os.mkdir(self.mounted)
        with open(image, "w") as f:
            f.truncate(8 << 30)
        subprocess.run(["mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image], check=True)
        subprocess.run(["mount", "-o", "loop", image, self.mounted], check=True)
        return self.mounted

    def __exit__(self, *_):
        subprocess.run(["umount", self.mounted], check=True)
        shutil.rmtree(self.folder)


def load(server, seconds):
    """All loads at once: operations done."""
    started = [subprocess.Popen([LOADGEN, *arguments.split(), "--conns", "10", "--clients", "50", "--varied", "--url", server.url, "--seconds", str(seconds)],
                                stdout=subprocess.PIPE, text=True) for arguments in LOADS]
    return sum(json.loads(p.communicate()[0])["ops"] for p in started)


def measure(kind, seconds, found):
    with OwnDisk() as folder:
        s = Server(kind, folder, flags=FLAGS)
        s.load(f"fill --varied --conns 10 --clients 100 --keys {KEYS}", 0)
        os.sync()
        written, cpu, began = s.written(), s.cpu_us(), time.monotonic()
        ops = load(s, seconds)
        os.sync()
        found[kind] = {"ops": ops, "bytes": (s.written() - written) / ops, "cpu_us": (s.cpu_us() - cpu) / ops,
                       "per_second": ops / (time.monotonic() - began), "mib": s.rss_kib() / 1024}
        say(f"  {kind}: {found[kind]}")
        s.stop()


def disk(seconds):
    if os.getuid() != 0:
        return ["Not run: file systems of their own need root."]
    found = {}
    threads = [threading.Thread(target=measure, args=(kind, max(SECONDS_MIN, seconds), found)) for kind in ("etcd", "orlop")]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    rows = ["| equal numbers of puts and transactions | ops/s | disk bytes per op | CPU per op (µs) | memory (MiB) |", "| --- | --- | --- | --- | --- |"]
    for kind in ("etcd", "orlop"):
        rows.append("| {} | {per_second:,.0f} | {bytes:,.0f} | {cpu_us:,.0f} | {mib:,.0f} |".format(kind, **found[kind]))
    return rows + [f"| orlop / etcd | | {found['orlop']['bytes'] / found['etcd']['bytes']:.2f}x | | |", "",
                   f"Both servers run at once, at a fixed rate over {KEYS:,} keys. Revisions older than a minute are compacted every minute."]
