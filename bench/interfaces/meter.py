"""What one side of a row costs."""
import contextlib
import ctypes
import functools
import os
import platform
import struct
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from lib.servers import Process, Server, await_rest, metric

PERF_EVENT_OPEN, PERF_TYPE_TRACEPOINT, INHERIT, ATTRIBUTE_BYTES = {"x86_64": 298, "aarch64": 241}, 2, 1 << 1, 64
SYNCS = ("fsync", "fdatasync")
SWITCH_S = 0.002  # the CPU clock of another process leaves out the turn of a thread that is still running


@dataclass
class Cost:
    """Of all calls of a measurement."""
    calls: int
    seconds: float = 0
    cpu_us: float = 0
    memory_kib: int = 0  # the peak
    requests: float = 0
    fsyncs: int = 0
    items: int = 0  # that the side has consumed or written
    checksum: int = 0

    def figures(self) -> dict[str, float]:
        return {"CPU (µs)": self.cpu_us / self.calls, "memory (MiB)": self.memory_kib / 1024,
                "requests": self.requests / self.calls, "fsyncs": self.fsyncs / self.calls}


def tracepoint_counter(call: str) -> int:
    event = int(Path(f"/sys/kernel/tracing/events/syscalls/sys_enter_{call}/id").read_text())
    attributes = struct.pack("IIQQQQQ", PERF_TYPE_TRACEPOINT, ATTRIBUTE_BYTES, event, 0, 0, 0, INHERIT).ljust(ATTRIBUTE_BYTES, b"\0")
    descriptor = ctypes.CDLL(None, use_errno=True).syscall(PERF_EVENT_OPEN[platform.machine()], attributes, 0, -1, -1, 0)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return int(descriptor)


@functools.cache
def sync_counters() -> list[int]:
    """They count the syncs of all processes that start after the first call. The sides take turns, so a difference is one side's."""
    try:
        return [tracepoint_counter(call) for call in SYNCS]
    except OSError as error:
        raise SystemExit(f"bench: cannot count fsyncs: {error}. Run it as root, with tracefs mounted at /sys/kernel/tracing.") from None


def fsyncs() -> int:
    return sum(struct.unpack("Q", os.read(counter, 8))[0] for counter in sync_counters())


@contextlib.contextmanager
def metered(calls: int, timed: Sequence[Process], server: Server | None, writes: bool) -> Iterator[Cost]:
    """Counts the CPU time of `timed`, and the requests that `server` gets. After writes, it counts until they are idle again."""
    def requests() -> float:
        return metric(server, "grpc_server_started_total") if server else 0

    def cpu_us() -> float:
        time.sleep(SWITCH_S)
        return sum(process.cpu_us() for process in timed)

    old_requests, old_fsyncs, old_cpu_us, began = requests(), fsyncs(), cpu_us(), time.monotonic()
    yield (cost := Cost(calls))
    cost.seconds = time.monotonic() - began
    if writes:
        await_rest(*timed)
    cost.cpu_us += cpu_us() - old_cpu_us
    cost.fsyncs, cost.requests = fsyncs() - old_fsyncs, requests() - old_requests
