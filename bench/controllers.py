"""An idle single server as k3s runs it: without leader election on kine, and with it on any etcd endpoint."""
import contextlib
import itertools
import json
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

from apiserver import LEASES, ApiServer, api_server
from device import own_device
from idle import counters
from report import table
from servers import Run, median, say

WARM_UP_S, KUBELET_S = 45, 10
PROGRAMS = ("kube-controller-manager", "kube-scheduler")
OTHER_ELECTIONS = ("cloud-controller-manager", "k3s")
# The store, and the retry period of the elections in seconds; 0: there are none.
VARIANTS = {"kine": ("kine", 0), "orlop, no election": ("orlop", 0), "orlop": ("orlop", 2), "orlop, longer periods": ("orlop", 20)}


@contextlib.contextmanager
def controllers(api: ApiServer, period_s: int) -> Iterator[None]:
    directory = Path(api.log).parent
    (directory / "kubeconfig").write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": {"server": f"https://127.0.0.1:{api.port}", "certificate-authority": "ca.crt"}}],
        "users": [{"name": "u", "user": {"client-certificate": "cert.crt", "client-key": "cert.key"}}]}))
    flags = [f"--kubeconfig={directory}/kubeconfig", "--secure-port=0", f"--leader-elect={period_s > 0}"]
    if period_s > 2:
        flags += [f"--leader-elect-{name}={n * period_s}s"
                  for name, n in (("retry-period", 1), ("renew-deadline", 4.5), ("lease-duration", 6))]
    with contextlib.ExitStack() as stack:
        processes = [stack.enter_context(subprocess.Popen([Path(api.command[0]).with_name(name), *flags], stderr=subprocess.DEVNULL))
                     for name in PROGRAMS]
        for process in processes:
            stack.callback(process.kill)
        yield
        if any(process.poll() is not None for process in processes):
            raise RuntimeError("a controller has exited")


def renew_leases(api: ApiServer, periods: dict[str, int], seconds: float) -> None:
    """Stands in for the kubelet, and for the two elections whose programs only k3s has."""
    client, began = api.client(), time.monotonic()
    for second in itertools.takewhile(lambda n: n < seconds, itertools.count()):
        for name in (name for name, period_s in periods.items() if second % period_s == 0):
            client.request("PATCH", f"{LEASES}/{name}", {"spec": {"renewTime": f"{datetime.now(UTC):%FT%T.%fZ}"}})
        time.sleep(max(0, began + second + 1 - time.monotonic()))


def measure(kind: str, period_s: int, seconds: float) -> dict[str, float]:
    periods = {"node": KUBELET_S} | dict.fromkeys(OTHER_ELECTIONS if period_s else (), period_s)
    with (own_device() as device, Run(kind, parent=device.directory) as store, api_server([store], version="1.36") as api,
          controllers(api, period_s)):
        for name in periods:
            api.client().request("POST", LEASES, {"metadata": {"name": name}})
        renew_leases(api, periods, WARM_UP_S)
        before, began = counters(store, device) | {"writes per second": store.revision()}, time.monotonic()
        renew_leases(api, periods, seconds)
        after, took = counters(store, device) | {"writes per second": store.revision()}, time.monotonic() - began
        found = {"memory (MiB)": store.rss_kib() / 1024} | {name: (after[name] - before[name]) / took for name in before}
    say(f"  {kind}, elections every {period_s} s: {found}")
    return found


def beside_kine(rounds: int, seconds: float) -> list[str]:
    found = []
    for _ in range(rounds):
        with ThreadPoolExecutor(len(VARIANTS)) as pool:  # idle servers do not disturb each other
            found.append(list(pool.map(lambda variant: measure(variant[0], variant[1], seconds), VARIANTS.values())))
    return table(["one idle server", *VARIANTS],
                 ([name, *(median(runs, name) for runs in zip(*found, strict=True))] for name in found[0][0]))
