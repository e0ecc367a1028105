"""The load of 100,000 nodes (scale_load.c) through a base backup, compactions, a crash, a member's replacement and a restore."""
import argparse
import contextlib
import glob
import json
import math
import os
import select
import shutil
import signal
import ssl
import subprocess
import sys
import time
import urllib.request
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from costs.released import release_program
from lib.report import figure, table
from lib.servers import BUILD, CLIENTS, PROGRAMS, Server, certificates, free_port, say, scratch
from sizing.link import Link

NODES, WRITES_PER_DAY, GB, MIB = 100000, 10500 * 86400, 1e9, 1 << 20
FILLED_BYTES_PER_NODE = 2 * (10 * 15000 + 420)
SAMPLE_S, PROGRESS_S, PATIENCE_S = 5, 10, 1800
LOGICAL, REVISION = "etcd_mvcc_db_total_size_in_use_in_bytes", "etcd_debugging_mvcc_current_revision"
SYNCS = "etcd_disk_wal_fsync_duration_seconds"
COLUMNS = ["seconds", "writes/s", "write p50 (ms)", "write p99 (ms)", "slowest write (ms)", "longest gap (ms)", "event p99 (ms)",
           "CPU per write (µs)", "peak RSS (MiB)", "logical size (GB)", "disk (GB)", "mean sync (ms)"]
THREADS = ["orlop", "stage", "rocksdb:high", "rocksdb:low"]
SERIES = ["second", "writes/s", "p50 (ms)", "p99 (ms)", "slowest (ms)", "cores", "event loop", "storage thread", "flushes",
          "RocksDB compactions", "level-0 files", "pressure (%)", "disk (GB)", "mean sync (ms)"]


def add_options(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group("scale")
    group.add_argument("--scale", type=float, default=1, help="of the size; 1 is 100,000 nodes and 30 GB")
    group.add_argument("--rate", type=float, help="of the writes; 1 is 10,500 a second; by default --scale")
    group.add_argument("--members", type=int, choices=(1, 3), default=1)
    group.add_argument("--server", choices=("orlop", "release", "etcd"), default="orlop",
                       help="release is the last one, or --other; etcd needs memory for all its data, and has no backup")
    group.add_argument("--periods", type=int, default=1, help="the number of routine compactions")
    group.add_argument("--no-restore", action="store_true", help="end without the restore, which needs twice the disk space")
    group.add_argument("--history-seconds", type=float, default=300, help="between two compactions; a crash's phase lasts a tenth of it")
    group.add_argument("--link", type=float, help="MB/s between the new member and the others")
    group.add_argument("--random-values", action="store_true", help="as encrypted ones; by default values compress to a third")


def allocated_bytes(directory: str) -> int:
    """Hard links count once. Files may vanish meanwhile."""
    blocks = {}
    for folder, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                status = os.stat(os.path.join(folder, name))
                blocks[status.st_ino] = status.st_blocks
    return 512 * sum(blocks.values())


def mean_ms(syncs: Counter[str]) -> float:
    return syncs["us"] / max(1, syncs["count"]) / 1000


class TlsMember(Server):
    """A member with mutual TLS for clients and peers."""

    def __init__(self, kind: str, directory: str, files: list[str], link: Link | None, env: dict[str, str]) -> None:
        ca, cert, key = files
        trust = ssl.create_default_context(cafile=ca)
        trust.load_cert_chain(cert, key)
        os.mkdir(directory)
        super().__init__(kind, directory, tls=trust, start=False)
        port = free_port()
        self.name, self.peer = os.path.basename(directory), f"https://127.0.0.1:{link.proxy(port) if link else port}"
        self.data, self.spent_us, self.files = os.path.join(directory, "data"), 0.0, files
        self.env, self.syncs = os.environ | env, Counter[str]()
        self.flags = [f"--listen-peer-urls=https://127.0.0.1:{port}", f"--quota-backend-bytes={64 << 30}",
                      *(f"--{side}{flag}" for side in ("", "peer-")
                        for flag in (f"trusted-ca-file={ca}", f"cert-file={cert}", f"key-file={key}", "client-cert-auth")),
                      *(["--memory-budget=2GiB"] if kind != "etcd" else [])]

    def launch(self) -> None:
        self.process = subprocess.Popen(self.command(), stderr=None if self.kind != "etcd" else subprocess.DEVNULL, env=self.env)
        self.pid, self.syncs = self.process.pid, Counter()

    def end(self, how: signal.Signals) -> None:
        self.spent_us += self.cpu_us()
        self.stop(how)

    def discard(self) -> None:
        self.process.kill()
        self.process.wait()

    def metric(self, name: str) -> float:
        """The sum of its series; 0 if the member does not respond."""
        with contextlib.suppress(OSError), urllib.request.urlopen(f"{self.url}/metrics", context=self.tls, timeout=10) as page:
            return sum(float(line.split()[-1]) for line in page.read().decode().splitlines() if line.startswith((name + " ", name + "{")))
        return 0

    def new_syncs(self) -> Counter[str]:
        """The number and the time of the WAL's syncs since the last call."""
        before = self.syncs
        self.syncs = before | Counter(count=int(self.metric(f"{SYNCS}_count")), us=int(1e6 * self.metric(f"{SYNCS}_sum")))
        return self.syncs - before

    def threads(self) -> tuple[Counter[str], Counter[str]]:
        """CPU time in microseconds, and written bytes, by the name of the thread. Only the main thread counts as "orlop"."""
        cpu, written = Counter[str](), Counter[str]()
        for task in Path(f"/proc/{self.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                name = "orlop" if task.name == str(self.pid) else (task / "comm").read_text().strip().replace("orlop", "pool")
                cpu[name] += int((task / "schedstat").read_text().split()[0]) // 1000
                written[name] += int((task / "io").read_text().split()[3])
        return cpu, written

    def etcdctl(self, *arguments: str) -> list[str]:
        ca, cert, key = self.files
        return [os.path.join(CLIENTS, "etcdctl"), f"--endpoints={self.url}", f"--cacert={ca}", f"--cert={cert}", f"--key={key}",
                f"--command-timeout={PATIENCE_S}s", *arguments]

    def ask(self, *arguments: str) -> dict[str, dict[str, int]]:
        return dict(json.loads(subprocess.check_output(self.etcdctl(*arguments, "-w", "json"))))


class Scale:
    def __init__(self, o: argparse.Namespace, directory: str, stack: contextlib.ExitStack, env: dict[str, str] | None = None) -> None:
        self.o, self.directory, self.link = o, directory, Link() if o.link else None
        self.rate, files = o.rate or o.scale, certificates(directory)
        if o.server == "release":
            PROGRAMS["release"] = o.other or release_program()
        self.members = [TlsMember(o.server, os.path.join(directory, f"m{i + 1}"), files, self.link, env or {}) for i in range(o.members)]
        self.rows: list[list[float | str]] = []
        self.notes: list[str] = []
        self.logical = self.disk = self.memory = self.cpu_us = self.sampled = self.revision = 0.0
        self.period_began = self.load_began = math.inf
        self.window: dict[str, float] = {}
        self.thread_us, self.syncs = Counter[str](), Counter[str]()
        self.uploaded: dict[str, int] = {}
        self.compaction: subprocess.Popen[bytes] | None = None
        self.compaction_seconds: list[float] = []
        for m in self.members:
            m.cluster = ",".join(f"{n.name}={n.peer}" for n in self.members)
            m.launch()
            stack.callback(m.discard)
        for m in self.members:
            m.wait()
        self.load = subprocess.Popen([os.path.join(BUILD, "bench/scale_load"), str(round(NODES * o.scale)), str(self.rate),
                                      "random" if o.random_values else "compressible", *files, *(m.url for m in self.members)],
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        stack.callback(self.load.kill)

    def sample(self) -> None:
        self.sampled = time.monotonic()
        for m in self.members:
            if m.process.poll() is not None or self.load.poll() is not None:
                sys.exit("bench: a member or the load has ended")
            self.logical, self.disk = max(self.logical, m.metric(LOGICAL)), max(self.disk, allocated_bytes(m.data))
            self.memory = max(self.memory, m.rss_kib(high=True) * 1024)
        for file in glob.glob(f"{self.directory}/backup/*/files/{'[0-9a-f]' * 64}"):
            with contextlib.suppress(FileNotFoundError):
                self.uploaded[file] = os.path.getsize(file)
        if self.sampled > self.load_began:
            self.print_window(self.members[0])

    def print_window(self, m: TlsMember) -> None:
        before, self.thread_us = self.thread_us, m.threads()[0] + Counter(all=int(m.cpu_us()), clock=time.monotonic_ns() // 1000)
        spent, syncs = self.thread_us - before, m.new_syncs()
        self.syncs += syncs
        f = self.window = self.ask_load("window")
        if f["seconds"] >= 1:
            cores = [round(spent[name] / spent["clock"], 2) for name in ("all", *THREADS)]
            say("    " + " | ".join(map(figure, [
                round(self.sampled - self.load_began), f["writes"] / f["seconds"], f["write_p50_ms"], f["write_p99_ms"],
                f["write_max_ms"], *cores, m.metric("orlop_level0_files"), m.metric("orlop_upkeep_pressure_percent"),
                allocated_bytes(m.data) / GB, mean_ms(syncs)])))

    def until(self, what: str, done: Callable[[], object]) -> float:
        """Returns the seconds that it took."""
        began = shown = time.monotonic()
        while not done():
            if time.monotonic() > self.sampled + SAMPLE_S:
                self.sample()
            if time.monotonic() > began + PATIENCE_S:
                sys.exit(f"bench: {what} did not end")
            if shown + PROGRESS_S < time.monotonic() < self.load_began:
                shown = time.monotonic()
                say(f"  {what}: {shown - began:.0f} s, {self.members[0].metric(LOGICAL) / GB:.1f} GB")
            time.sleep(1)
            self.tend_compaction()
        return time.monotonic() - began

    def go_on(self, what: str, seconds: float) -> None:
        end = time.monotonic() + seconds
        self.until(what, lambda: time.monotonic() >= end)

    def read_figures(self) -> dict[str, float]:
        assert self.load.stdout
        return dict(json.loads(self.load.stdout.readline() or sys.exit("bench: the load has ended")))

    def tell_load(self, command: str) -> None:
        assert self.load.stdin
        self.load.stdin.write(f"{command}\n".encode())

    def ask_load(self, command: str) -> dict[str, float]:
        self.tell_load(command)
        return self.read_figures()

    def begin_load(self) -> None:
        say("    " + " | ".join(SERIES))
        self.begin_phase()
        self.load_began = time.monotonic()
        self.sample()

    def begin_phase(self) -> dict[str, float]:
        """Returns the figures of the one before."""
        self.cpu_us = sum(m.spent_us + m.cpu_us() for m in self.members)
        self.logical = self.disk = self.memory = 0
        self.members[0].new_syncs()
        self.syncs = Counter()
        for m in self.members:
            m.forget_high()
        return self.ask_load(f"phase {self.rate}")

    def end_phase(self, name: str) -> dict[str, float]:
        self.sample()
        peaks, cpu_us = [self.memory / MIB, self.logical / GB, self.disk / GB, mean_ms(self.syncs)], self.cpu_us
        f = self.begin_phase()
        self.rows.append([name, f["seconds"], f["writes"] / f["seconds"], f["write_p50_ms"], f["write_p99_ms"], f["write_max_ms"],
                          f["gap_ms"], f["event_p99_ms"], (self.cpu_us - cpu_us) / max(1, f["writes"]), *peaks])
        say("  " + " | ".join(map(figure, self.rows[-1])))
        return f

    def note(self, text: str) -> None:
        self.notes.append(f"- {text}")
        say(f"  {text}")

    def leader(self) -> TlsMember:
        return max(self.members, key=lambda m: m.metric("etcd_server_is_leader"))

    def fill(self) -> None:
        assert self.load.stdout
        size, output = FILLED_BYTES_PER_NODE * NODES * self.o.scale, self.load.stdout
        self.until(f"writing {size / GB:.1f} GB", lambda: select.select([output], [], [], 0)[0])
        self.read_figures()

    def turn_backup_on(self) -> None:
        """After the fill, which it would slow down. Old base backups and a test restore would not fit the disk."""
        os.mkdir(f"{self.directory}/backup")
        for m in self.members:
            m.end(signal.SIGTERM)
            m.flags += [f"--backup-target=file://{self.directory}/backup", "--backup-retention=0", "--backup-verify-interval=0"]
            m.start()
        self.note(f"The first base backup took {self.until('the first base backup', self.base_backups):.0f} s, without load.")

    def base_backups(self) -> set[str]:
        return set(glob.glob(f"{self.directory}/backup/*/*/copy-*"))

    def begin_period(self) -> None:
        self.period_began, self.revision = time.monotonic(), self.leader().metric(REVISION)

    def tend_compaction(self) -> None:
        """As kube-apiserver does, to the revision of one period ago."""
        if self.compaction and self.compaction.poll() is not None:
            if self.compaction.returncode != 0:
                sys.exit("bench: a compaction failed")
            self.compaction_seconds.append(time.monotonic() - self.period_began)
            self.compaction = None
        if not self.compaction and time.monotonic() >= self.period_began + self.o.history_seconds:
            command = self.leader().etcdctl("compact", "--physical", str(int(self.revision)))
            self.compaction = subprocess.Popen(command, stdout=subprocess.DEVNULL)
            self.begin_period()

    def through_compactions(self, name: str, count: int) -> dict[str, float]:
        """The phase goes on for a while, as RocksDB frees the space later."""
        count += len(self.compaction_seconds)
        self.until(name, lambda: len(self.compaction_seconds) >= count)
        self.go_on(name, self.o.history_seconds / 5)
        self.until(name, lambda: not self.compaction)
        return self.end_phase(name)

    def written_bytes(self) -> list[int]:
        written = self.members[0].threads()[1]
        return [written["rocksdb:high"], written["rocksdb:low"], sum(self.uploaded.values())]

    def routine(self) -> None:
        before = self.written_bytes()
        days = self.through_compactions("routine compactions", self.o.periods)["writes"] / (WRITES_PER_DAY * self.o.scale)
        daily = [figure((now - then) / GB / days) for then, now in zip(before, self.written_bytes(), strict=True)]
        if self.o.server != "etcd":
            self.note("A day of routine compactions writes {} GB in flushes, {} GB in RocksDB's compactions,"
                      " and {} GB in base backups.".format(*daily))

    def list_all(self) -> None:
        self.period_began = math.inf  # a compaction could overtake the list
        self.tell_load("list")
        self.sample()
        self.until("the list", lambda: self.window["lists"] == 0 and not self.compaction)
        self.end_phase("list of a restarted API server")

    def crash(self) -> None:
        m = self.leader()
        self.sample()
        m.end(signal.SIGKILL)
        m.start()
        self.note(f"The leader was ready {m.ready_ms / 1000:.2f} s after `kill -9`.")
        self.go_on("after the crash", self.o.history_seconds / 10)
        self.end_phase("crash of the leader")

    def replace(self) -> None:
        leader = self.leader()
        m = next(m for m in self.members if m is not leader)
        old = m.ask("member", "list")["header"]["member_id"]
        self.sample()
        m.end(signal.SIGKILL)
        shutil.rmtree(m.data)
        leader.ask("member", "remove", f"{old:x}")
        leader.ask("member", "add", m.name, f"--peer-urls={m.peer}", "--learner")
        if self.link:
            self.link.bytes_per_second = self.o.link * 1e6
        m.flags += ["--initial-cluster-state=existing"]
        m.launch()
        seconds = self.until("catching up", lambda: leader.metric(REVISION) - 1000 < m.metric(REVISION))
        snapshots = m.metric("etcd_network_snapshot_receive_success")
        self.note(f"The new member caught up in {seconds:.0f} s. Snapshots received: {snapshots:.0f}."
                  + (f" Its link of {self.o.link:g} MB/s carried {self.link.sent / GB:.1f} GB." if self.link else ""))
        self.end_phase("replacement of a member")

    def restore(self) -> None:
        """Beside a copy of the result. Both start with the page cache as it is, and end with a sync."""
        m, copy = self.leader(), f"{self.directory}/copy"
        self.note(f"The target has {len(self.base_backups())} base backups, and {allocated_bytes(f'{self.directory}/backup') / GB:.1f} GB.")
        for client in filter(None, (self.load, self.compaction)):
            client.kill()
        for each in self.members:
            each.end(signal.SIGTERM)
            shutil.rmtree(each.data)
        restore = [os.path.join(BUILD, "orloputl"), "backup", "restore", f"--target=file://{self.directory}/backup", f"--data-dir={m.data}"]
        seconds = []
        for command in restore, ["cp", "-r", "--reflink=never", m.data, copy]:
            os.sync()
            began = time.monotonic()
            subprocess.run(command, check=True)
            os.sync()
            seconds.append(time.monotonic() - began)
        self.note(f"The restore took {seconds[0]:.1f} s, and a copy of its {allocated_bytes(copy) / GB:.1f} GB {seconds[1]:.1f} s.")

    def run(self) -> None:
        self.fill()
        if self.o.server != "etcd":
            self.turn_backup_on()
        first_backups = self.base_backups()
        self.begin_period()
        self.begin_load()
        self.go_on("steady load", self.o.history_seconds - 2)
        self.end_phase("steady load")
        self.through_compactions("compaction of the rollout", 1)
        self.routine()
        if first_backups:
            self.note(f"{'A' if self.base_backups() - first_backups else 'No'} further base backup was completed under the load.")
        self.list_all()
        self.crash()
        if len(self.members) > 1:
            self.replace()
        self.note(f"The compactions took {', '.join(f'{seconds:.0f}' for seconds in self.compaction_seconds)} s.")
        if self.o.server != "etcd" and not self.o.no_restore:
            self.restore()


def scale(o: argparse.Namespace) -> list[str]:
    with scratch() as directory, contextlib.ExitStack() as stack:
        s = Scale(o, directory, stack)
        s.run()
    return [*table([f"{o.members} x {o.server}, {NODES * o.scale:,.0f} nodes", *COLUMNS], s.rows),
            "", *s.notes, "", "CPU time is that of all members. Memory and sizes are the peaks of any one, and syncs are the first one's."]
