"""A queue in an embedded store, beside SQLite and etcd, at two sizes."""
import contextlib
import itertools
import subprocess
import sys

from costs.embedded import environment
from lib.report import ratio, table
from lib.servers import BUILD, ROOT, Process, Run, await_rest, median, say, scratch

ENGINES = {"sqlite": "SQLite", "etcd": "etcd", "orlop": "orlop"}
STEPS = "fill", "drain from the head", "drain from a cursor", "compact"


def costs(engine: str, items: int, start: str) -> list[float]:
    """The CPU seconds of the fill, the drain and the compaction, each until its background work has ended."""
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(Run("etcd", ["--max-txn-ops=1000"]))] if engine == "etcd" else []
        command = [sys.executable, "-B", f"{ROOT}/bench/costs/queue_loads.py", servers[0].url if servers else engine, str(items), start]
        program = stack.enter_context(subprocess.Popen(command, cwd=stack.enter_context(scratch()), env=environment(BUILD), text=True,
                                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert program.stdin and program.stdout
        processes, marks = [*servers, Process(program.pid)], []
        for _ in program.stdout:
            await_rest(processes[0])
            marks.append(sum(process.cpu_us() for process in processes) / 1e6)
            print(file=program.stdin, flush=True)
        if program.wait() != 0:
            raise RuntimeError(f"the queue on {engine} has failed")
    return [after - before for before, after in itertools.pairwise(marks)]


def measure(engine: str, items: int) -> dict[str, float]:
    fill, head, compact = costs(engine, items, "head")
    found = dict(zip(STEPS, (fill, head, costs(engine, items, "cursor")[1], compact), strict=True))
    say(f"  {engine}, {items} items: {found}")
    return found


def queues(items: int, rounds: int) -> list[str]:
    runs = [{(engine, size): measure(engine, size) for engine in ENGINES for size in (items // 10, items)} for _ in range(rounds)]

    def cells(engine: str, step: str) -> list[float | str]:
        small, large = (median([run[engine, size] for run in runs], step) for size in (items // 10, items))
        return [large, ratio(large, small)]

    return table([f"a queue of {items:,} items", *(f"{name}: {what}" for name in ENGINES.values() for what in ("CPU (s)", "over a tenth"))],
                 ([step, *(cell for engine in ENGINES for cell in cells(engine, step))] for step in STEPS))
