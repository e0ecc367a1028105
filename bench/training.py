"""The loads for a profile-guided build. No published table uses their seeds, and nothing is measured.

Every server is stopped with a signal that it handles, because a killed one writes no counters.
"""
import json
import os
import random
import subprocess
import time
from collections.abc import Sequence

from costs.past import await_backup
from costs.steady import ask
from lib.servers import BUILD, LOADGEN, ORLOP, Run, free_port, say, scratch
from search.pair import REST_S, Side, job_of
from search.scenarios import KINDS, Effect, Work, draw_scenarios
from search.stores import SMALL_BUDGET
from testlib import Member, cleanups, started
from testlib.host import Host, form_cluster

SEED = 7_000_000
STORES, SCENARIOS_PER_STORE, SCENARIO_S = 10, 30, 0.2
RATES, PERIOD_S = (0.2, 0.5, 2), 10  # in thousands of updates a second
SMALL_REQUESTS = ("fill --conns 10 --clients 500 --keys 50000", "put --uniform --keys 50000", "get --keys 50000",
                  "put --uniform --keys 50000 --conns 5 --clients 50", "get --keys 50000 --conns 5 --clients 50",
                  "watch --conns 3 --clients 200")


def run(*words: object, given: bytes = b"", cwd: str | None = None) -> bytes:
    return subprocess.run(list(map(str, words)), input=given, cwd=cwd, stdout=subprocess.PIPE, check=True).stdout


def update_objects(hosts: Sequence[Host], files: Sequence[str]) -> None:
    command = [f"{BUILD}/bench/scale_load", "steady", str(RATES[0]), "compressible", *files, *(f"https://{h.address}:2379" for h in hosts)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as load:
        assert load.stdout
        load.stdout.readline()  # the objects exist
        for rate in RATES:
            revision = ask(load, f"phase {rate}")["revision"]
            time.sleep(PERIOD_S)
            hosts[0].ctl("compact", int(revision))


def use_gateway(host: Host, files: Sequence[str]) -> None:
    address = f"127.0.0.1:{free_port()}"
    gateway = started(["gateway", "start", f"--managed-dir={host.files}", f"--listen-addr={address}"], program=ORLOP)
    for kind in "put", "get":
        run(LOADGEN, kind, "--url", f"https://{address}", "--seconds", 3, "--conns", 3, "--clients", 3, "--keys", 100,
            "--ca", files[0], "--cert", files[1], "--key", files[2])
    gateway.stop()


def managed_cluster() -> None:
    """Three members from `init`, which have mutual TLS and a backup."""
    with scratch() as folder, cleanups():
        hosts = [Host(name, build=BUILD, root=f"{folder}/{name}") for name in "abc"]
        form_cluster(hosts)
        files = [f"{hosts[0].files}/{name}" for name in ("client-ca.crt", "k3s.crt", "k3s.key")]
        update_objects(hosts, files)
        use_gateway(hosts[0], files)
        for host in hosts:
            host.stop()


def small_requests() -> None:
    with Run("orlop") as server:
        for arguments in SMALL_REQUESTS:
            server.load(f"{arguments} --varied", 2)


def json_requests() -> None:
    rng = random.Random(SEED)
    with cleanups():
        member = Member(program=ORLOP).start()
        for _ in range(2000):
            member.put(f"key{rng.randrange(500)}", rng.randbytes(rng.randrange(500)).hex())
        for _ in range(50):
            member.contents()
        member.stop()


def kubernetes_and_restores() -> None:
    with scratch() as folder:
        target = f"file://{folder}/backup"
        os.mkdir(f"{folder}/backup")
        with Run("orlop", [f"--backup-target={target}"]) as server:
            ctl = f"{BUILD}/orlopctl", f"--endpoints={server.url}", "--command-timeout=1m"
            server.load("fill", 0, f"{BUILD}/bench/kube_load")
            server.load("run --speed 20", 20, f"{BUILD}/bench/kube_load")
            run(*ctl, "snapshot", "save", f"{folder}/snapshot.db")
            run(*ctl, "load", given=run(*ctl, "dump", "/registry/pods/"))
            await_backup(target, json.loads(run(*ctl, "put", "last", "", "-w=json"))["header"]["revision"])
        run(f"{BUILD}/orloputl", "backup", "restore", f"--target={target}", f"--data-dir={folder}/from-backup")
        run(f"{BUILD}/orloputl", "snapshot", "restore", f"{folder}/snapshot.db", f"--data-dir={folder}/from-snapshot")
        run(f"{BUILD}/orloputl", "check", f"{folder}/from-snapshot")


def send(side: Side, work: Work, rng: random.Random) -> None:
    """With a small memory budget, the server drops the responses that a busy client does not read."""
    if (error := side.driver.run(job_of(work, 1, rng))["error"]) and "code = ResourceExhausted" not in error:
        raise RuntimeError(f"{work.text} has failed: {error}")


def repeat(side: Side, work: Work, rng: random.Random) -> None:
    """A request that deletes or compacts is sent only once."""
    end = time.monotonic() + SCENARIO_S
    send(side, work, rng)
    while work.effect < Effect.DELETES and time.monotonic() < end:
        send(side, work, rng)


def drawn_requests(seed: int) -> None:
    """One store of the search."""
    scenarios = draw_scenarios(seed, list(KINDS), SCENARIOS_PER_STORE)
    store, rng = scenarios[0].store, random.Random(seed)
    with scratch() as folder:
        side = Side("orlop", f"{folder}/orlop", ["--memory-budget", SMALL_BUDGET] if store.small_budget else [])
        with side.started:
            side.fill(store)
            if store.reopened:
                side.restart()
            for work in sorted((scenario.work for scenario in scenarios), key=lambda work: work.effect):
                repeat(side, work, rng)
                side.await_rest(REST_S[work.effect])


def search_requests() -> None:
    for seed in range(SEED, SEED + STORES):
        drawn_requests(seed)


def embedded_store() -> None:
    for words in ["embedded_loads", "orlop"], ["counter_loads", "threads", "200"]:
        with scratch() as folder:
            run(f"{BUILD}/bench/{words[0]}", *words[1:], cwd=folder)


def training() -> list[str]:
    os.environ["LOAD_SEED"] = str(SEED)
    for load in managed_cluster, small_requests, json_requests, kubernetes_and_restores, search_requests, embedded_store:
        say(f"  {load.__name__.replace('_', ' ')}")
        load()
    return []
