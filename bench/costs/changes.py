"""The dashboard's view "Changes" beside `orloputl backup log`, on a member of `init`.

The writes of --minutes at 20 a second are made as fast as possible, so they all fall into the view's first period. Of 20
writes, 10 renew a Lease, 2 are Events, 7 change a status, and 1 changes a spec.
"""
import json
import statistics
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from typing import Any

from costs.past import await_backup
from costs.undo import measure
from lib.report import table
from lib.servers import BUILD, scratch
from testlib import cleanups
from testlib.host import Host

OBJECTS = 10000
WRITES_PER_SECOND = 20
WRITERS = 16


def line(resource: str, kind: str, number: int, spec: int, status: int) -> str:
    space, name = f"ns-{number % 100}", f"object-{number}"
    settings = {f"setting-{i}": f"value-{i}-{number}" for i in range(3 if kind != "Deployment" else 40)}
    managers = [{"manager": "kubectl", "operation": "Update", "time": "2027-01-01T00:00:00Z",
                 "fieldsV1": {"f:spec": {f"f:{key}": {} for key in settings}}}]
    value = {"apiVersion": "v1", "kind": kind, "metadata": {"namespace": space, "name": name, "managedFields": managers},
             "spec": {**settings, "generation": spec}, "status": {"observed": status}}
    return json.dumps({"key": f"/registry/{resource}/{space}/{name}", "value": json.dumps(value)}) + "\n"


def writes(writer: int, count: int) -> Iterator[str]:
    """Each writer has objects of its own, so that it knows their specs."""
    specs: dict[int, int] = {}
    for i in range(1, count + 1):
        number, turn = i * 7 % (OBJECTS // WRITERS) * WRITERS + writer, i % WRITES_PER_SECOND
        if turn < 12:
            yield line("leases", "Lease", writer, i, 0) if turn < 10 else line("events", "Event", number, i, 0)
        else:
            specs[number] = i if turn == 12 else specs.get(number, 0)
            yield line("deployments", "Deployment", number, specs[number], i)


def fill(ctl: list[str], folder: str, count: int) -> None:
    subprocess.run([*ctl, "load", "-"], text=True, check=True, capture_output=True,
                   input="".join(line("deployments", "Deployment", number, 0, 0) for number in range(OBJECTS)))
    for writer in range(WRITERS):
        with open(f"{folder}/{writer}.jsonl", "w") as file:
            file.writelines(writes(writer, count // WRITERS))
    loads = [subprocess.Popen([*ctl, "load", "--max-txn-ops=1", f"{folder}/{writer}.jsonl"], stderr=subprocess.DEVNULL)
             for writer in range(WRITERS)]
    if any(load.wait() != 0 for load in loads):
        raise RuntimeError("a load has failed")


def view(ctl: list[str]) -> list[float]:
    """Seconds until the hour is read, and until a list has come, and the number of changes."""
    with subprocess.Popen([*ctl, "dashboard", "--port=0"], stdout=subprocess.PIPE, text=True) as proxy:
        try:
            assert proxy.stdout is not None
            url = proxy.stdout.readline().split()[1]
            browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
            browser.open(url)

            def ask(page: str, body: bytes | None = None) -> Any:
                return json.load(browser.open(f"{url.split('/?')[0]}/orlop/changes/{page}", body))

            began = time.monotonic()
            ask("read", b"")
            while (index := ask("timeline"))["state"] == "reading":
                time.sleep(0.05)
            if index["state"] != "done":
                raise RuntimeError(f"the read has ended as {index}")
            read = time.monotonic()
            total = ask("list")["total"]
            return [read - began, time.monotonic() - read, total]
        finally:
            proxy.terminate()


def changes(minutes: float, rounds: int) -> list[str]:
    with scratch() as folder, cleanups():
        host = Host("a", build=BUILD, root=f"{folder}/a").set_up("init").start()
        ctl = [f"{BUILD}/orlopctl", f"--root={host.root}", "--command-timeout=1m"]
        fill(ctl, folder, int(minutes * 60 * WRITES_PER_SECOND))
        revision = json.loads(subprocess.check_output([*ctl, "get", "/", "-w=json"]))["header"]["revision"]
        await_backup(f"file://{host.root}/var/lib/orlop/backup", revision)
        runs = [[*view(ctl), measure(f"{BUILD}/orloputl", "backup", "log", f"--root={host.root}")[0]] for _ in range(rounds)]
    read, listed, total, log = map(statistics.median, zip(*runs, strict=True))
    return table([f"{minutes:g} minutes of writes, {total:g} of them listed", "seconds", "times `backup log`"],
                 [["`orloputl backup log`", log, 1], ["the timeline", read, read / log], ["a selected period", listed, listed / log]])
