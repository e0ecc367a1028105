"""The time from an empty start to voter, with --auto-join."""
import contextlib
import os
import shutil
import signal
import statistics
import sys
import time
import urllib.request

from report import table
from servers import Member, Trio, say

VALUE_BYTES = 4096
PATIENCE_S = 600


def is_voter(member: Member) -> bool:
    with contextlib.suppress(OSError), urllib.request.urlopen(f"{member.url}/readyz") as response:
        return response.read() == b"ok\n"
    return False


def rejoin_once(member: Member) -> float:
    member.stop(signal.SIGKILL)
    shutil.rmtree(os.path.join(member.directory, member.name))
    os.sync()
    began = time.monotonic()
    member.launch()
    member.pid = member.find_pid()
    while not is_voter(member):
        if member.process.poll() is not None or time.monotonic() > began + PATIENCE_S:
            sys.exit(f"bench: {member.name} did not become a voter")
        time.sleep(0.02)
    return time.monotonic() - began


def rejoin(rounds: int, gib: float) -> list[str]:
    keys = int(gib * (1 << 30) / VALUE_BYTES)
    seconds = []
    with Trio("orlop", flags=["--auto-join"]) as trio:
        trio.load(f"fill --conns 10 --clients 100 --keys {keys} --value {VALUE_BYTES} --varied", "leader", 0)
        for _ in range(rounds):
            leader = trio.find_leader()
            seconds.append(rejoin_once(next(m for m in trio.members if m is not leader)))
            say(f"  {seconds[-1]:.1f} s")
    return ["A follower of three idle members is killed, and starts with an empty data directory and `--auto-join`. The time runs "
            f"until its `/readyz` reports a voter. The database has {keys:,} values of {VALUE_BYTES} bytes. The members share one disk.",
            "",
            *table(["data (GiB)", "empty start to voter, median (s)", "max (s)"], [[f"{gib:g}", statistics.median(seconds), max(seconds)]])]
