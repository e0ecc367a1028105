"""What a backup of many starts or changes of leader costs a start, the requests beside it, and the tools."""
import os
import shutil
import subprocess
import time
from pathlib import Path

from lib.report import table
from lib.servers import BUILD, Server, metric, say, scratch

WRITERS = (1_000, 10_000, 100_000)
BASE_EVERY, LINKS_MAX = 60, 30_000  # a start each minute; ext4 allows 65,000 links to a file


def add_writers(first: Path, count: int) -> None:
    """Runs without writes, each of which continues the one before. They share the files of the first run."""
    names = sorted(path.name for path in first.iterdir())
    log, base = ([name for name in names if name.startswith(kind)][-1] for kind in ("log-", "copy-"))
    each = [log, *(name for name in names if name.startswith(("members-", "origin-", "token-")))]
    newest, source = int(max(path.name for path in first.parent.iterdir() if path.name != "files"), 16), first
    for number in range(1, count + 1):
        new = first.with_name(f"{newest + number:016x}")
        new.mkdir()
        (new / f"after-{newest + number - 1:016x}-{log.split('-')[2]}").touch()
        for name in each:
            (shutil.copy if number % LINKS_MAX == 0 else os.link)(source / name, new / name)
        source = new if number % LINKS_MAX == 0 else source
        if number % BASE_EVERY == 0:
            os.link(first / base, new / base)


def seconds_of(*words: str) -> float:
    began = time.monotonic()
    subprocess.run([os.path.join(BUILD, "orloputl"), "backup", *words], check=True, capture_output=True)
    return time.monotonic() - began


def loop_seconds(server: Server) -> float:
    """The main thread's CPU time since the start, with that of the puts."""
    return int(Path(f"/proc/{server.pid}/task/{server.pid}/schedstat").read_text().split()[0]) / 1e9


def first_run(server: Server, target: Path) -> Path:
    """Returns its directory in the target."""
    server.load("put --rate 10", 0.2)
    server.stop()
    server.flags.append(f"--backup-target=file://{target}")
    server.start()
    while not any(target.glob("*/*/verified-*")):
        time.sleep(0.1)
    server.stop()
    return next(target.glob("*/*/verified-*")).parent


def measure(writers: int) -> list[float | str]:
    say(f"{writers} writers")
    with scratch() as directory:
        target = Path(directory, "target")
        target.mkdir()
        server = Server("orlop", directory)
        try:
            add_writers(first_run(server, target), writers)
            tools = [seconds_of("list", f"--target=file://{target}"), seconds_of("restore", f"{directory}/db", f"--target=file://{target}")]
            began, slowest_ms = time.monotonic(), 0.0
            server.start()
            while not metric(server, "orlop_backup_age_seconds") < 3:
                slowest_ms = max(slowest_ms, server.load("put --rate 100", 1)["latencies_us"][-1] / 1000)
            return [f"{writers:,}", *tools, server.ready_ms / 1000, time.monotonic() - began, slowest_ms, loop_seconds(server)]
        finally:
            server.process.kill()
            server.process.wait()


def old_backup() -> list[str]:
    return table(["writers", "`backup list` (s)", "restore (s)", "start (s)", "until the backup is current (s)",
                  "slowest put meanwhile (ms)", "CPU of the event loop (s)"], map(measure, WRITERS))
