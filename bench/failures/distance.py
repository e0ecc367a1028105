"""Requests and leases with distant members. The loads are in tests/lib/tools/clients/distance."""

import itertools
import json
import statistics
import subprocess
import sys

from lib.report import table
from lib.servers import Trio, go_program, say

ROUND_TRIPS_MS = (30, 300)
LEASES = 1000  # in each group; a group that lost none on any server gets no row
KINDS = ("etcd", "orlop")
CLUSTERS = (("latency", "leases"), ("busy-leases",))  # the leases of one load would expire during the next


def measure(program: str, trio: Trio, load: str) -> dict[str, float | str]:
    leader = trio.find_leader()
    follower = next(m for m in trio.members if m is not leader)
    done = subprocess.run([program, load, *(f"127.0.0.1:{m.port}" for m in (leader, follower))], capture_output=True, text=True)
    if done.returncode != 0:
        sys.exit(f"bench: {leader.kind}: {load}: {done.stderr}")
    return dict(map(json.loads, done.stdout.splitlines()))


def cell(values: list[float | str]) -> float | str:
    """A round that gave a text instead of a figure has failed, which a median must not hide."""
    return next((value for value in values if isinstance(value, str)), None) or statistics.median(map(float, values))


def distance(rounds: int) -> list[str]:
    program = go_program("distance")
    rows: dict[str, dict[str, list[float | str]]] = {}
    for _, apart_ms, loads, kind in itertools.product(range(rounds), ROUND_TRIPS_MS, CLUSTERS, KINDS):
        with Trio(kind, apart_ms=apart_ms) as trio:
            for load in loads:
                say(f"  {kind}: {load} at {apart_ms} ms")
                for name, value in measure(program, trio, load).items():
                    rows.setdefault(name, {}).setdefault(f"{kind}, {apart_ms} ms", []).append(value)
    cells = {name: [cell(values) for values in columns.values()] for name, columns in rows.items()}
    return table(["", *next(iter(rows.values()))], ([name, *row] for name, row in cells.items() if row != [LEASES] * len(row)))
