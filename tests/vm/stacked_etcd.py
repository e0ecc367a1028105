"""The procedures of docs/deploy/kubeadm.md, on kubeadm's etcd pod under a real kubelet. tests/containers adds the API server."""
import json
import re

import images
import supplies
from machine import GUEST, SECONDS
from manual import inline, section
from node import KUBELET, Node
from steps import run_steps
from testlib import attempt, expect, expect_equal, test

MIGRATION = "An existing cluster with stacked etcd"
MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"
PKI = "/etc/kubernetes/pki/etcd"
TIMEOUTS = "--command-timeout=60s --dial-timeout=60s"
CTL = f"orlopctl --endpoints=https://127.0.0.1:2379 --cacert={PKI}/ca.crt --cert={PKI}/peer.crt --key={PKI}/peer.key {TIMEOUTS}"
PROCESS = "pgrep -f '^etcd '"
CONFIGURATION = f"""apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {{advertiseAddress: {GUEST}}}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v{supplies.OLD_KUBERNETES}
imageRepository: {images.REPOSITORY}
encryptionAlgorithm: ECDSA-P256
"""
STANDALONE = {**KUBELET, "staticPodPath": "/etc/kubernetes/manifests", "enableServer": False,
              "authentication": {"webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"}}


class KubeadmNode(Node):
    def __init__(self):
        programs = {f"/usr/local/bin/{name}": supplies.kubernetes(supplies.OLD_KUBERNETES) / name for name in ("kubeadm", "kubelet")}
        super().__init__({"/root/kubeadm.yaml": CONFIGURATION, "/var/lib/kubelet/later.yaml": json.dumps(STANDALONE), **programs},
                         [images.pause(), images.etcd()])
        self.keys = []

    def put(self):
        self.keys.append(f"key{len(self.keys)}")
        self.run(f"{CTL} put {self.keys[-1]} value")

    def check(self, program):
        """That program passes the pod's readiness probe, has every earlier key, and accepts another."""
        self.run("until busybox wget -qO- http://127.0.0.1:2381/readyz; do sleep 5; done")
        expect_equal(self.run(f"basename $(readlink /proc/$({PROCESS})/exe)").strip(), program, "the program in the pod")
        self.put()
        expect_equal(self.run(f"{CTL} get --prefix --keys-only key").split(), self.keys, "the keys")

    def adopt(self, command, script_for):
        """`script_for` turns adopt's instructions into a script."""
        adopt = self.start(f"{command} {TIMEOUTS}")
        self.wait(lambda: "kubeadm-config" in adopt.output() or not adopt.running, "adopt's instructions")
        expect(adopt.running, f"adopt has exited: {adopt.output()} {adopt.text()}")
        self.run(script_for(adopt.output()))
        expect_equal(adopt.wait_exit(SECONDS), 0, f"the exit status after {adopt.output()} {adopt.text()}")


def start_on_etcd(node):
    for phase in "certs all", "etcd local":
        node.run(f"kubeadm init phase {phase} --config kubeadm.yaml")
    node.run("mv /var/lib/kubelet/{later,config}.yaml")
    node.check("etcd")


def migrate(node):
    """The temporary file of `sed -i` would be a second manifest."""
    edit = f"sed 's|image: .*|{inline('kubeadm', MIGRATION, 'image: ')}|' {MANIFEST} > edited; mv edited {MANIFEST}"
    node.adopt(inline("kubeadm", MIGRATION, "orlopctl adopt"), lambda _: edit)
    node.check("orlop")


def renew_certificates(node):
    def is_served(name, port):
        return node.run(f"cat {PKI}/{name}.crt") in attempt("openssl", "s_client", "-connect", f"{GUEST}:{port}").stdout
    process, old = node.run(PROCESS), node.run(f"cat {PKI}/server.crt")
    for name in re.findall(r"`(etcd-[\w-]+)`", section("kubeadm", "Upgrades")):
        node.run(inline("kubeadm", "Upgrades", "kubeadm certs").replace("NAME", f"{name} --config kubeadm.yaml"))
    expect(node.run(f"cat {PKI}/server.crt") != old, "the certificate was not renewed")
    node.wait(lambda: is_served("server", 2379) and is_served("peer", 2380), "the new certificates")
    expect_equal(node.run(PROCESS), process, "orlop's process")


def lose_power(node):
    node.run("sync")  # for kubeadm's and containerd's files
    node.put()
    node.cut_power()
    node.power_on()
    node.check("orlop")


def roll_back(node):
    def script_for(instructions):
        version = re.findall(r"--etcd-version 3\.5", instructions)[0]
        commands = "\n".join(re.findall(r"^    (\w.*)", instructions, re.M)).replace("--directory", f"--directory {version}")
        return f"vi() {{ sed -i 's|image: .*|image: {images.ETCD}|' $1; }}\n{commands}"
    node.adopt(inline("kubeadm", MIGRATION, "orlopctl adopt --back").replace("NAME", "guest"), script_for)
    node.check("etcd")


STEPS = start_on_etcd, migrate, renew_certificates, lose_power, roll_back


@test
def kubeadms_etcd_pod_migrates_and_rolls_back():
    run_steps(KubeadmNode(), STEPS)
