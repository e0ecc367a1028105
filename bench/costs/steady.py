"""CPU per update at ordinary rates, with the compactions that the updates cause, on members as `orlopctl init` sets them up."""
import argparse
import contextlib
import json
import math
import os
import subprocess
import time
from collections.abc import Iterator, Sequence

from costs.released import LAST_RELEASE, release_program
from lib.etcd_hosts import etcd_flags
from lib.k3s_site import cpu_seconds, rss_mib
from lib.latency import SAMPLES_MIN
from lib.report import table
from lib.servers import BUILD, CLIENTS, ORLOP, PROGRAMS, median, say, scratch
from testlib import Server, cleanups
from testlib.host import Host, form_cluster

PERIOD_S, PERIODS_MIN = 15, 2
IDLE_SHARE, PATIENCE_S = 0.02, 120
MEASURES = ["served/s", "CPU per update (µs)", "p50 (ms)", "p99 (ms)", "memory per member (MiB)"]
WITHOUT_RULE, THREE_THREADS = "orlop, no quota rule", "orlop, three I/O threads"
HIGHEST = "highest sustained"
HIGH_RATES = (500, 700, 1000, 1400, 2000, 2800, 4000, 5600, 8000, 11000, 16000, 22000, 32000)
SUSTAINED_SHARE, SUSTAINED_P99_MS = 0.98, 1000


class Site:
    """etcd gets the certificates that `init` has written. It has no backup."""

    def __init__(self, program: str, size: int, directory: str, etcd_timeouts: Sequence[str] = (), io_threads: int | None = None) -> None:
        build = BUILD if program == PROGRAMS["etcd"] else os.path.dirname(os.path.abspath(program))
        self.hosts = [Host(f"m{i + 1}", build=build, root=f"{directory}/m{i + 1}") for i in range(size)]
        self.files = [f"{self.hosts[0].files}/{name}" for name in ("client-ca.crt", "k3s.crt", "k3s.key")]
        for host in self.hosts if io_threads else ():
            host.env["ETCD_IO_THREADS"] = str(io_threads)
        form_cluster(self.hosts)
        if program == PROGRAMS["etcd"]:
            for host in self.hosts:
                host.kill()
            for host in self.hosts:
                host.server = Server([*etcd_flags(host, self.hosts, str(host.root), host.address), *etcd_timeouts], program=program)
        self.processes = [host.server.process for host in self.hosts]
        self.etcdctl("--command-timeout=1m", "--dial-timeout=1m", "endpoint", "health")

    def etcdctl(self, *words: object, harmless: str | None = None) -> None:
        """`harmless` is the text of an error to ignore."""
        flags = [f"--{flag}={file}" for flag, file in zip(("cacert", "cert", "key"), self.files, strict=True)]
        done = subprocess.run([f"{CLIENTS}/etcdctl", f"--endpoints={','.join(self.urls())}", *flags, *map(str, words)],
                              capture_output=True, text=True, check=False)
        if done.returncode != 0 and (harmless is None or harmless not in done.stderr):
            raise RuntimeError(f"etcdctl {words} failed: {done.stderr}")

    def remove_quota_rules(self) -> None:
        for pattern in "/registry/*/*/", "/registry/*/":
            self.hosts[0].ctl("quota", "remove", pattern)

    def urls(self) -> list[str]:
        return [f"https://{host.address}:2379" for host in self.hosts]

    def api_server_flags(self, urls: Sequence[str]) -> list[str]:
        """As k3s would set them."""
        return [f"--etcd-servers={','.join(urls)}",
                *(f"--etcd-{name}file={file}" for name, file in zip(("ca", "cert", "key"), self.files, strict=True))]

    def cpu_seconds(self) -> float:
        return sum(cpu_seconds(process.pid) for process in self.processes)

    def await_idle(self) -> None:
        for _ in range(PATIENCE_S // 3):
            before = self.cpu_seconds()
            time.sleep(3)
            if self.cpu_seconds() - before < IDLE_SHARE * 3 * len(self.processes):
                return


def ask(load: subprocess.Popen[str], command: str) -> dict[str, float]:
    assert load.stdin and load.stdout
    print(command, file=load.stdin, flush=True)
    return dict(json.loads(load.stdout.readline()))


def periods(site: Site, load: subprocess.Popen[str], count: int) -> None:
    """Each ends with a compaction up to its first revision. At the highest rates, orlop's compaction at the quota comes first."""
    for _ in range(count):
        end, revision = time.monotonic() + PERIOD_S, ask(load, "window")["revision"]
        time.sleep(end - time.monotonic())
        site.etcdctl("--command-timeout=2m", "compact", int(revision), harmless="has been compacted")


def measure(site: Site, load: subprocess.Popen[str], rate: int, count: int) -> dict[str, float]:
    ask(load, f"phase {rate / 1000}")
    before = site.cpu_seconds()
    periods(site, load, count)
    f, used = ask(load, f"phase {rate / 1000}"), site.cpu_seconds() - before
    figures = (f["events"] / f["seconds"] / len(site.processes), 1e6 * used / f["writes"], f["write_p50_ms"], f["write_p99_ms"],
               max(rss_mib(process.pid) for process in site.processes))
    return dict(zip(MEASURES, figures, strict=True)) | {"failures": f["failures"]}


def at_rate(site: Site, load: subprocess.Popen[str], rate: int, seconds: float) -> dict[str, float]:
    measure(site, load, rate, PERIODS_MIN)  # a warm-up, after which each compaction removes one period's updates
    found = measure(site, load, rate, max(PERIODS_MIN, round(seconds / PERIOD_S), math.ceil(SAMPLES_MIN / rate / PERIOD_S)))
    if found["failures"] > 0:
        raise RuntimeError(f"updates have failed: {found}")
    return found


def at_highest_rate(site: Site, load: subprocess.Popen[str]) -> dict[str, float]:
    """Raises the rate after each period, until the servers fall behind. All figures are 0 if they do at once."""
    best = dict.fromkeys(MEASURES, 0.0)
    for rate in HIGH_RATES:
        found = measure(site, load, rate, 1)
        if found["failures"] > 0 or found["served/s"] < SUSTAINED_SHARE * rate or found["p99 (ms)"] > SUSTAINED_P99_MS:
            break
        best = found
    return best


@contextlib.contextmanager
def loaded(o: argparse.Namespace, kind: str, program: str) -> Iterator[tuple[Site, subprocess.Popen[str]]]:
    with scratch() as directory, cleanups(), contextlib.ExitStack() as stack:
        site = Site(program, o.members, directory, io_threads=3 if kind == THREE_THREADS else None)
        if kind == WITHOUT_RULE:
            site.remove_quota_rules()
        command = [f"{BUILD}/bench/scale_load", "steady", str(o.rates[0] / 1000), "random" if o.random_values else "compressible",
                   *site.files, *site.urls()]
        load = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        assert load.stdout
        site.etcdctl("--command-timeout=2m", "compact", "--physical", json.loads(load.stdout.readline())["revision"] - 1)
        site.await_idle()
        yield site, load


def steady(o: argparse.Namespace) -> list[str]:
    others = {WITHOUT_RULE: ORLOP} if o.quota_rule else {"etcd": PROGRAMS["etcd"], LAST_RELEASE: o.other or release_program()}
    is_brief = o.quota_rule or o.only_rates
    programs = others | {"orlop": ORLOP} | ({} if is_brief else {THREE_THREADS: ORLOP})
    rates = {kind: list(o.rates) for kind in programs} | {THREE_THREADS: [o.rates[len(o.rates) // 2]]}
    for kind in () if is_brief else ("etcd", "orlop"):
        rates[kind].append(HIGHEST)
    found = {(rate, kind): list[dict[str, float]]() for rate in [*o.rates, HIGHEST] for kind in programs if rate in rates[kind]}
    for _ in range(o.rounds):
        for kind, program in programs.items():
            with loaded(o, kind, program) as (site, load):
                for rate in rates[kind]:
                    found[rate, kind].append(at_highest_rate(site, load) if rate == HIGHEST else at_rate(site, load, rate, o.seconds))
                    say(f"  {kind}, {rate}: {found[rate, kind][-1]}")
    return table([f"updates/s on {'one member' if o.members == 1 else 'three members'}", "server", *MEASURES],
                 ([rate, kind, *(median(runs, name) for name in MEASURES)] for (rate, kind), runs in found.items()))
