"""A store that is larger than the memory of its server, the kernel's cache included: what 100 GB are on a machine of 24."""
import os
import subprocess
import tempfile
import time

from servers import LOADGEN, Server, say, scratch
from sizes import await_read_ahead, await_rest, both, compared, snapshot_file
from slices import own_group, write

STORE_MIB, GROUP_MIB, VALUE_BYTES = 2048, 512, 4000
KEYS = (STORE_MIB << 20) // VALUE_BYTES
ALL = f"--keys {KEYS} --value {VALUE_BYTES} --varied --conns 10 --clients 100"
IN_USE = "get of a hot key, 1 client, during these gets"


def forget(folder: str) -> None:
    """What the restore left in the kernel's cache is not counted as the server's."""
    os.sync()
    for parent, _, names in os.walk(folder):
        for name in names:
            fd = os.open(os.path.join(parent, name), os.O_RDONLY)
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            os.close(fd)


def loads(s: Server, seconds: float, seed: int) -> dict[str, dict]:
    await_rest(s)
    found = {"get, 100 clients": s.load(f"get {ALL} --seed {seed}", seconds)}
    with subprocess.Popen([LOADGEN, *f"get {ALL} --seed {seed + 1000} --url {s.url} --seconds {seconds + 0.5}".split()], stdout=subprocess.DEVNULL):
        time.sleep(0.25)
        found[IN_USE] = s.load("get --keys 10", seconds)
    return found | {"put, 100 clients": s.load(f"put --uniform {ALL} --seed {seed + 2000}", seconds)}


def measure(kind: str, file: str, group: str, rounds: int, seconds: float) -> list[dict[str, dict]]:
    with tempfile.TemporaryDirectory(dir=os.path.dirname(file)) as folder:
        s = Server(kind, folder, prefix=["sh", "-c", f'echo $$ > {group}/cgroup.procs && exec "$@"', "sh"], start=False)
        s.restore(file)
        forget(folder)
        s.start()
        try:
            await_read_ahead(s)
            return [loads(s, seconds, seed) for seed in range(1, rounds + 1)]
        finally:
            s.stop()


def cold(rounds: int, seconds: float) -> list[str]:
    home = own_group("memory")
    if home is None:
        return ["Not run: this needs the memory controller of cgroup v1."]
    group, found = os.path.join(home, f"orlop-bench-{os.getpid()}"), {}
    with scratch() as folder:
        file = os.path.join(folder, "snapshot.db")
        snapshot_file(KEYS, VALUE_BYTES, file)
        os.mkdir(group)
        try:
            write(group, "memory.limit_in_bytes", GROUP_MIB << 20)
            for kind in both(0):
                for results in measure(kind, file, group, rounds, seconds):
                    say(f"  {kind}: {results}")
                    for name, r in results.items():
                        found.setdefault((name, kind), []).append(r)
        finally:
            os.rmdir(group)
    return [*compared(list(results), found), "",
            f"The database has {STORE_MIB >> 10} GiB, in values of {VALUE_BYTES} bytes. The server's cgroup is limited to {GROUP_MIB} MiB, including the page cache."
            " The CPU per get of a hot key includes the other clients' gets."]
