"""`K3S=PATH ./dev test site k3s_is_migrated_joined_and_restored` uses that k3s. With --long alone, it uses the stand-in.

So far this test has run only with the stand-in, and has never met k3s.
"""
import os
import shutil

from testlib import LONG, ROOT, expect, expect_equal, test
from testlib.host import token_in
from testlib.lan import Network
from testlib.systemd_host import SystemdHost

UNIT = """[Service]
ExecStart=/opt/k3s server --disable-agent --node-ip={address} --cluster-cidr=10.200.0.0/16 --service-cidr=10.201.0.0/24 {flags}
ExecStartPost=/bin/sh -ec 'until /opt/k3s kubectl get --raw /readyz; do kill -0 $MAINPID; sleep 1; done'
Delegate=yes
TimeoutStartSec=0

[Install]
WantedBy=multi-user.target
"""


def install_k3s(host, flags=""):
    (host.root / "opt/k3s").unlink()  # a hard link into the image
    shutil.copy(os.environ.get("K3S", f"{ROOT}/tests/hosts/site/k3s"), host.root / "opt/k3s")
    host.write("/etc/systemd/system/k3s.service", UNIT.format(address=host.address, flags=flags))
    host.sh("systemctl daemon-reload; systemctl enable --now k3s")


def expect_secret(host, when):
    expect_equal(host.await_kubectl("get secret password -o jsonpath={.data.value}"), "c2VjcmV0", f"the Secret {when}")


def k3s_is_migrated_joined_and_restored():
    network = Network()
    one, two = SystemdHost(network, "one"), SystemdHost(network, "two")
    install_k3s(one, "--secrets-encryption")
    one.await_kubectl("create secret generic password --from-literal=value=secret")
    token = token_in(one.ctl("init", "--k3s", "--yes"))
    expect_secret(one, "after the migration")
    two.ctl("join", token, "--yes")
    install_k3s(two)
    expect_secret(two, "on a new server")
    expect(not any("k3s has started with" in text for text in two.findings()), "the settings of the servers differ")
    two.sh("systemctl stop k3s")
    one.ctl("snapshot", "save", "/root/good.db")
    one.kubectl("delete secret password")
    one.ctl("restore", "--whole-cluster", "/root/good.db", "--yes")
    one.sh("systemctl restart k3s")
    expect_secret(one, "after the restore")


if LONG or "K3S" in os.environ:
    test(k3s_is_migrated_joined_and_restored)
