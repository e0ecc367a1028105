"""Gives the same command lines, environments and config files to etcd and to orlop.

It compares whether they start, the configuration that they log, and the addresses on which they listen. Each server is alone
in a network namespace, so it can use the default ports and reaches nothing else. ORLOP_FLAG_ROWS is a pattern that selects rows.
"""
import json
import os
import re
import shutil
import signal
import threading
from contextlib import ExitStack
from pathlib import Path

import flag_cases
import flag_edges
from testlib import ETCD, LONG, ORLOP, PATIENCE, Failed, Room, Server, attempt, certificate, expect, expect_equal, folder, skip, test

PORTS = 21000, 21001, 21002
FREE_PORT_MIN = 32768  # of those that the kernel chooses in a new namespace
LANES = 3

# Fields of `starting an etcd server` that may differ: they are about the build, or orlop shows what it uses.
SET_ASIDE = {
    "level", "ts", "caller", "msg", "etcd-version", "max-cpu-available",
    "max-concurrent-streams",  # 0 is shown as what it means, no limit
    "host-whitelist",          # an empty one too
    "listen-client-urls", "listen-peer-urls", "listen-metrics-urls",  # orlop drops what is behind the port
    "initial-corrupt-check",   # etcd shows false whatever the gate says
    "corrupt-check-time-interval", "compact-check-time-interval", "downgrade-check-interval",
}


def name_in(arguments, env):
    name = env.get("ETCD_NAME") or "default"
    for i, a in enumerate(arguments):
        if re.match("--?name=", a):
            name = a.split("=", 1)[1]
        elif a in ("--name", "-name") and i + 1 < len(arguments):
            name = arguments[i + 1]
    return name


def flag_environment(arguments, env):
    """URLs, unless the row has something to say about them."""
    url, peer = f"http://127.0.0.1:{PORTS[0]}", f"http://127.0.0.1:{PORTS[1]}"
    defaults = {"ETCD_LISTEN_CLIENT_URLS": url, "ETCD_ADVERTISE_CLIENT_URLS": url, "ETCD_LISTEN_PEER_URLS": peer,
                "ETCD_INITIAL_ADVERTISE_PEER_URLS": peer, "ETCD_INITIAL_CLUSTER": f"{name_in(arguments, env)}={peer}"}
    return {**defaults, **env}


QUICK = {"ETCD_HEARTBEAT_INTERVAL": "10", "ETCD_ELECTION_TIMEOUT": "50"}


UNDECIDED_SECONDS = 30  # a server that is neither ready nor gone by then waits for other members


def listening(room):
    """The listening sockets of the namespace, with IP addresses as the kernel shows them."""
    def table(name):
        path = Path(f"/proc/{room.process.pid}/net/{name}")
        return [line.split() for line in path.read_text().splitlines()[1:]] if path.exists() else []

    tcp = [row[1].split(":") for row in table("tcp") + table("tcp6") if row[3] == "0A"]
    return sorted([f"{host}:{int(port, 16) if int(port, 16) < FREE_PORT_MIN else 'free'}" for host, port in tcp] +
                  [row[-1] for row in table("unix") if row[3] == "00010000"])


def settled(server, room, wanted):
    """A listener that cannot serve ends the process just after it was ready, so a ready one is stopped to see how it ends."""
    try:
        if server.becomes_ready(PATIENCE if wanted in ("ready", "exit 0", "exit 1", "exit 2") else UNDECIDED_SECONDS):
            addresses = listening(room)
            if wanted == "ready" or (wanted is None and server.stop() == -signal.SIGTERM):
                return "ready", addresses
        return f"exit {server.wait_exit(UNDECIDED_SECONDS)}", []
    except Failed:
        return "ready" if "READY=1" in server.notifications() else "neither ready nor ended", listening(room)


def outcome(program, row, room, wanted=None):
    """('ready' or 'exit N', the logged configuration, its last words). `wanted` says what to wait for."""
    _, arguments, env, text, _, own_urls = row
    here = folder()
    cert, key = certificate()
    fill = {"0": str(PORTS[0]), "1": str(PORTS[1]), "2": str(PORTS[2]), "dir": here, "cert": cert, "key": key}

    def filled(s):
        for k, v in fill.items():
            s = s.replace("{" + k + "}", v)
        return s

    arguments, env = [filled(a) for a in arguments], {name: filled(value) for name, value in env.items()}
    if text is not None:
        path = os.path.join(here, "config")
        with open(path, "w") as f:
            f.write(filled(text))
        arguments = [f"--config-file={path}", *arguments]
    elif not own_urls:
        env = flag_environment(arguments, env)
    if text is None and not any(re.search("heartbeat|election.t", a, re.IGNORECASE) for a in [*arguments, *env]):
        env = {**QUICK, **env}
    with Server(arguments, program=program, env=env, cwd=here, wrap=[*room.wrap, "env", f"--chdir={here}"]) as server:
        result, addresses = settled(server, room, wanted)
        server.close()
        words = server.text() + server.output()
    line = next((x for x in words.splitlines() if x.startswith("{") and '"starting an etcd server"' in x), "{}")
    for k, v in sorted(fill.items()):  # so that runs in other directories compare
        line = line.replace(v, "{" + k + "}")
    config = {**json.loads(line), "listens on": [address.replace(here, "{dir}") for address in addresses]}
    shutil.rmtree(here, ignore_errors=True)
    return result, config, words.strip()


class Remembered:
    """What etcd did with a row, kept between runs: it is the same program every time. A changed row is asked again."""

    def __init__(self):
        self.path = None
        self.rows = {}
        self.lock = threading.Lock()
        if "ORLOP_CACHE" in os.environ:
            status = os.stat(ETCD)
            self.path = os.path.join(os.environ["ORLOP_CACHE"], f"process-flags-{status.st_size}-{status.st_mtime_ns}-{RULES}.json")
            if os.path.exists(self.path):
                with open(self.path) as f:
                    self.rows = json.load(f)

    def get(self, row, room):
        key = json.dumps(row)
        if key not in self.rows:
            result, config, _ = outcome(ETCD, row, room)
            with self.lock:
                self.rows[key] = [result, config]
        return self.rows[key]

    def forget(self, row):
        """For a row that has failed: one bad run of etcd, such as on a stalled machine, must not fail all later runs."""
        with self.lock:
            self.rows.pop(json.dumps(row), None)

    def save(self):
        if self.path:
            os.makedirs(os.path.dirname(self.path), exist_ok=True)
            with open(self.path + ".part", "w") as f:
                json.dump(self.rows, f)
            os.replace(self.path + ".part", self.path)


WANTED = {flag_cases.STRICTER: "exit 1", flag_cases.CRASHES: "exit 1", flag_cases.KINDER: "ready", flag_cases.SOONER: "ready"}
RULES = 4  # of outcome(): another number makes what is remembered void


def compare_row(row, room, remembered):
    """None, or what is wrong."""
    mark = row[4]
    theirs, their_config = remembered.get(row, room)
    ours, our_config, words = outcome(ORLOP, row, room, WANTED.get(mark, theirs))
    last = words.splitlines()[-1][-400:] if words else ""
    if mark == flag_cases.STRICTER:
        if theirs not in ("ready", "neither ready nor ended"):
            return f"the mark `{mark}` is wrong: etcd says {theirs}"
        return None if ours == "exit 1" else f"wanted exit 1, got {ours}"
    if mark == flag_cases.CRASHES:
        return None if (theirs, ours) == ("exit 2", "exit 1") else f"etcd: {theirs}, orlop: {ours}"
    if mark == flag_cases.KINDER:
        return None if ours == "ready" and theirs != "ready" else f"etcd: {theirs}, orlop: {ours}"
    if mark == flag_cases.SOONER:
        return None if ours == "ready" and not theirs.startswith("exit") else f"etcd: {theirs}, orlop: {ours}"
    if mark == flag_cases.USES:
        return None if theirs == ours == "ready" else f"etcd: {theirs}, orlop: {ours}"
    if theirs != ours:
        return f"etcd: {theirs}, orlop: {ours}: {last}"
    for key in sorted(set(their_config) & set(our_config) - SET_ASIDE):
        if key == "feature-gates":  # a group also sets the gates that etcd 3.7 lacks
            our_config[key] = re.sub(",(NonBlockingDefrag|ResponseHeadersV38)=(true|false)", "", our_config[key])
        if key == "cors" and (their_config[key], our_config[key]) == (["*"], []):  # by default, only etcd allows every origin
            continue
        if their_config[key] != our_config[key]:
            return f"{key}: etcd uses {their_config[key]!r}, orlop uses {our_config[key]!r}"
    return None


def compare(rows):
    rows = [row for row in rows if re.search(os.environ.get("ORLOP_FLAG_ROWS", ""), row[0])]
    certificate()  # before the threads need it
    problems, todo, remembered = [], iter(rows), Remembered()

    def lane(room):
        for row in todo:
            try:
                problem = compare_row(row, room, remembered)
            except Exception as e:  # a row that breaks the runner is a failed row
                problem = repr(e)
            if problem:
                remembered.forget(row)
                problems.append(f"{row[0]}: {problem}")
                print(f"  {row[0]}: {problem}", flush=True)

    with ExitStack() as stack:
        rooms = [stack.enter_context(Room(f"{flag_edges.HOST} A 127.0.0.1\n")) for _ in range(LANES)]
        if not all(room.there for room in rooms):
            skip("no namespaces")
        lanes = [threading.Thread(target=lane, args=[room]) for room in rooms]
        for thread in lanes:
            thread.start()
        for thread in lanes:
            thread.join()
    remembered.save()
    expect(rows, "no rows")
    expect(not problems, f"{len(problems)} of {len(rows)} rows differ, the first: {problems[0] if problems else ''}")


@test
def flags():
    compare(flag_cases.ALL)


@test
def edge_values_of_flags():
    compare(flag_edges.rows(everything=LONG))


@test
def every_flag_of_etcd_has_edge_values():
    done = attempt(ETCD, "--help")
    listed = set(re.findall(r"^\s+--([\w-]+)", done.stdout + done.stderr, re.MULTILINE))
    listed -= {"discovery", "discovery-proxy"}  # etcd lists them, but refuses them
    expect(len(listed) > 80, listed)
    expect_equal(listed - {flag.name for flag in flag_edges.flags()}, set(), "flags without rows")
