"""An embedded store with a data directory, beside SQLite in WAL mode with synchronous=FULL. Both sync every write."""
import os
import re
import statistics
import subprocess
import sys
from pathlib import Path

from lib.report import figure, ratio, table
from lib.servers import BUILD, ROOT, median, say, scratch

LOADS = {"get": "a get", "put": "a put", "put_ttl": "a put with a TTL", "load_random": "a transaction of 10,000 puts, random keys",
         "load": "the same with ascending keys", "list_10": "a prefix of 10 keys", "list_1000": "a prefix of 1,000 keys",
         "list_all": "a list of all keys", "scan_all": "a scan of all keys", "open": "open, get and close a small store",
         "import": "importing the package"}
RESOURCES = {"memory": "memory, MiB", "threads": "threads", "descriptors": "file descriptors", "disk": "disk space, MiB"}
PROGRAMS = {"C": [f"{BUILD}/bench/embedded_loads"], "Python": [sys.executable, "-B", f"{ROOT}/bench/costs/embedded_loads.py"]}
IMPORT = "import time; began = time.process_time(); import {}; print((time.process_time() - began) * 1e6)"
IMPORTS = 15
Runs = dict[tuple[str, str], list[dict[str, float]]]  # by language and engine


def environment(build: str) -> dict[str, str]:
    """The library of a build directory, and the Python package of its source tree. An installed package has its bytecode."""
    tree = ROOT if build == BUILD else os.path.dirname(build)
    inherited = {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}
    return inherited | {"LD_LIBRARY_PATH": f"{build}/client", "PYTHONPATH": f"{tree}/client/python",
                        "PYTHONPYCACHEPREFIX": f"{ROOT}/.cache/bench/bytecode"}


def import_us(package: str, build: str) -> float:
    command = sys.executable, "-c", IMPORT.format(package)
    return statistics.median(float(subprocess.check_output(command, env=environment(build))) for _ in range(IMPORTS))


def resources(pid: int, folder: str) -> dict[str, float]:
    """While the large store is open."""
    status = dict(re.findall(r"(\w+):\s+(\d+)", Path(f"/proc/{pid}/status").read_text()))
    return {"memory": int(status["VmRSS"]) / 1024, "threads": int(status["Threads"]), "descriptors": len(os.listdir(f"/proc/{pid}/fd")),
            "disk": int(subprocess.run(["du", "-sk", folder], capture_output=True, text=True).stdout.split()[0]) / 1024}


def measure(language: str, engine: str, build: str) -> dict[str, float]:
    """The engine "other" is orlop from another build. The C program's own search path would not find that library."""
    env = environment(build) | ({"LD_PRELOAD": f"{build}/client/liborlop.so.0"} if (language, engine) == ("C", "other") else {})
    command = *PROGRAMS[language], "sqlite" if engine == "sqlite" else "orlop"
    with scratch() as folder, subprocess.Popen(command, cwd=folder, env=env, text=True, stdin=subprocess.PIPE,
                                               stdout=subprocess.PIPE) as process:
        assert process.stdin and process.stdout
        found: dict[str, float] = {}
        for line in process.stdout:
            if line.strip():
                found[line.split()[0]] = float(line.split()[1])
            else:
                found |= resources(process.pid, folder)
                print(file=process.stdin, flush=True)
        if process.wait() != 0:
            raise RuntimeError(f"the loads in {language} on {engine} have failed")
    if language == "Python":
        found["import"] = import_us("sqlite3" if engine == "sqlite" else "orlop", build)
    say(f"  {language}, {engine}: {' '.join(f'{name} {figure(value)}' for name, value in found.items())}")
    return found


def goals(runs: Runs, engines: list[str]) -> list[str]:
    def row(title: str, language: str, name: str, base_engine: str | None, base_name: str, goal: float) -> list[str]:
        """Without `base_engine`, each engine is its own base."""
        return [title, *(ratio(median(runs[language, each], name), median(runs[language, base_engine or each], base_name))
                         for each in engines), f"{goal}x"]

    rows = [row(f"Python over SQLite: {LOADS[name]}", "Python", name, "sqlite", name, goal)
            for name, goal in (("get", 0.8), ("list_10", 0.9), ("load_random", 1), ("load", 3.5))]
    rows += [row("asyncio's get of a cached key, over a blocking one", "Python", "get_async", None, "get_cached", 1.5),
             row("a scan over a list, in C", "C", "scan_all", None, "list_all", 1.15)]
    if "other" in engines:
        rows.append(row("the import, over the other's (the goal is for 0.14.0)", "Python", "import", "other", "import", 0.5))
    return table(["CPU time", *engines, "goal"], rows)


def embedded(rounds: int, other: str | None) -> list[str]:
    """`other` is the orlop program in the build directory of another source tree."""
    builds = {"sqlite": BUILD, **({"other": os.path.dirname(other)} if other else {}), "orlop": BUILD}
    runs: Runs = {(language, engine): [] for language in PROGRAMS for engine in builds}
    for _ in range(rounds):
        for (language, engine), results in runs.items():
            results.append(measure(language, engine, builds[engine]))
    say("\n".join(["", *goals(runs, list(builds)[1:])]))

    def cells(language: str, name: str) -> list[float | str]:
        if name not in runs[language, "orlop"][0]:
            return [""] * 3
        theirs, ours = (median(runs[language, engine], name) for engine in ("sqlite", "orlop"))
        return [theirs, ours, ratio(ours, theirs)]

    titles = {name: f"{title}, CPU µs" for name, title in LOADS.items()} | RESOURCES
    return table(["100,000 keys of 100 bytes", *(f"{each}: {word}" for each in PROGRAMS for word in ("SQLite", "orlop", "ratio"))],
                 ([title, *cells("C", name), *cells("Python", name)] for name, title in titles.items()))
