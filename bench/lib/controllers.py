"""The controllers of an idle k3s server."""
import contextlib
import itertools
import json
import subprocess
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

from lib.apiserver import LEASES, ApiServer

PROGRAMS = ("kube-controller-manager", "kube-scheduler")


@contextlib.contextmanager
def controllers(api: ApiServer, period_s: int) -> Iterator[list[int]]:
    """Yields their processes."""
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
        yield [process.pid for process in processes]
        if any(process.poll() is not None for process in processes):
            raise RuntimeError("a controller has exited")


def renew_leases(api: ApiServer, periods: dict[str, int], seconds: float) -> None:
    """Stands in for the kubelet, and for the two elections whose programs only k3s has."""
    client, began = api.client(), time.monotonic()
    for second in itertools.takewhile(lambda n: n < seconds, itertools.count()):
        for name in (name for name, period_s in periods.items() if second % period_s == 0):
            client.request("PATCH", f"{LEASES}/{name}", {"spec": {"renewTime": f"{datetime.now(UTC):%FT%T.%fZ}"}})
        time.sleep(max(0, began + second + 1 - time.monotonic()))
