"""Hosts with real systemd, of which the first runs an API server, a controller manager and a scheduler."""
import multiprocessing
import re
import subprocess
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ProcessPoolExecutor
from typing import TypeVar

from etcd_hosts import etcd_flags
from testlib import ROOT, Server, run
from testlib.host import DROP_IN, K3S, form_cluster
from testlib.images import k3s_image
from testlib.lan import S3, Network
from testlib.systemd_host import SystemdHost

CONTROLLERS = ("kube-controller-manager", "kube-scheduler")
T = TypeVar("T")


class Site:
    """Two servers get a witness in a bucket."""

    def __init__(self, size: int) -> None:
        network = Network(io_threads=(0,))
        network.start_s3()
        self.hosts = [SystemdHost(network, f"m{number + 1}") for number in range(size)]
        self.own, self.unit, self.controllers = self.hosts[0], "orlop", dict[str, Server]()
        form_cluster(self.hosts)
        if size == 2:
            self.own.ctl("settings", "set", "--witness=s3://bucket/witness", env=S3)

    def switch_to_etcd(self, flags: Sequence[str]) -> None:
        """As under k3s and kubeadm, the API server uses only its own host's member."""
        self.unit = "etcd"
        for host in self.hosts:
            command = " ".join(["/opt/etcd", *etcd_flags(host, self.hosts, "", "0.0.0.0"), *flags])
            host.write("/etc/systemd/system/etcd.service", f"[Service]\nType=notify\nExecStart={command}\nRestart=always\nRestartSec=2s\n"
                                                           "[Install]\nWantedBy=multi-user.target\n")
            host.sh("systemctl disable --now orlop; rm -r /etc/systemd/system/k3s.service.d")
            host.write(DROP_IN, re.sub("(?<=datastore-endpoint: ).*", "https://127.0.0.1:2379", (host.root / DROP_IN).read_text()))
        for host in self.hosts:
            host.sh("systemctl enable --now --no-block etcd")
        self.await_health()

    def await_health(self) -> None:
        self.own.ctl("endpoint", "health", "--wait=2m")

    def start_kubernetes(self) -> None:
        self.own.install_k3s()
        self.start_controllers()

    def start_controllers(self) -> int:
        """Those that do not run. Returns their number."""
        missing = [name for name in CONTROLLERS if name not in self.controllers or not self.controllers[name].running]
        for name in missing:
            self.controllers[name] = Server([f"--kubeconfig={self.own.root}/{K3S}/cred/admin.kubeconfig", "--secure-port=0"],
                                            program=f"{run(f'{ROOT}/tests/kubernetes/build', 'controlplane').strip()}/{name}",
                                            wrap=self.own.enter_network)
        for name in missing:
            self.controllers[name].wait_log("uccessfully acquired lease")
        return len(missing)


def process_of(host: SystemdHost, command: str = r"\S+/(orlop$|etcd )") -> int:
    """The ID, outside the host, of the process with that command line: by default the member."""
    return int(subprocess.check_output(["pgrep", "--ns", str(host.pid), "--nslist=pid", "--full", f"^{command}"]))


def side_by_side(measure: Callable[[str], T], names: Iterable[str]) -> dict[str, T]:
    """Each in its own process, because the test library's cleanups are per process."""
    names = list(names)
    k3s_image()
    with ProcessPoolExecutor(len(names), multiprocessing.get_context("fork")) as pool:
        return dict(zip(names, pool.map(measure, names), strict=True))
