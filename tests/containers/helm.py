"""The chart under the real Helm, API server and controllers. Its pods run in podman."""
import json
import re
import secrets
import shlex
from pathlib import Path

from control_plane import ControlPlane
from engine import CHART
from kubelet import Kubelet
from testlib import ORLOP, ROOT, Server, attempt, expect, expect_equal, run, test

CONTROLLERS = "statefulset,job,garbagecollector,disruption,serviceaccount,pvc-protection"
CLAIM = """{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backup},
            spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}}"""
CRD = """{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: PLURAL.monitoring.coreos.com},
          spec: {group: monitoring.coreos.com, scope: Namespaced, names: {kind: KIND, plural: PLURAL}, versions: [{name: v1, served: true,
          storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}"""


class Release:
    """The release `orlop` in a new Kubernetes cluster, in a namespace that enforces the restricted Pod Security Standard."""

    def __init__(self):
        self.plane, self.keys = ControlPlane(), {}
        self.plane.wait_for_etcd(self.plane.process("etcd", ORLOP))
        self.plane.start_api_server()
        Server([f"--kubeconfig={self.plane.kubeconfig}", f"--controllers={CONTROLLERS}", "--leader-elect=false", "--secure-port=0"],
               program="kube-controller-manager")
        self.plane.kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
        self.kubelet = Kubelet(self.plane, "default")

    def helm(self, *words, fails=False):
        process = Server(words, program="helm", env=self.plane.env)
        self.kubelet.wait(lambda: not process.running, f"helm {words}")
        said = process.output() + process.text()
        expect(bool(process.wait_exit()) == fails, f"helm {words}: exit status {process.wait_exit()}: {said}")
        return said

    def upgrade(self, settings, **options):
        return self.helm("upgrade", "--install", "orlop", CHART, "--reuse-values", f"--set={settings}", **options)

    def _is_rolled_out(self, size):
        found = self.plane.get("/apis/apps/v1/namespaces/default/statefulsets/orlop")
        status = found["status"]
        pods = [pod for pod in self.kubelet.pods.values() if pod.spec["restartPolicy"] == "Always"]
        return (status.get("observedGeneration") == found["metadata"]["generation"]
                and status.get("updatedReplicas") == status.get("readyReplicas") == status["replicas"] == size
                and [pod.reported for pod in pods] == [("Running", True)] * size)

    def ctl(self, *words, pod="orlop-0"):
        done = self.kubelet.pod(pod).container.exec("orlopctl", "--command-timeout=100s", "--dial-timeout=100s", *words)
        expect(done.returncode == 0, f"orlopctl {words} in {pod}: {done.stderr}")
        return done.stdout

    def settle(self, size):
        """Waits for the rollout. Then the members are the pods, all vote, and the newest has every key. Returns their IDs."""
        self.kubelet.wait(lambda: self._is_rolled_out(size), f"{size} ready pods")
        members = json.loads(self.ctl("member", "list", "-w=json"))["members"]
        expect_equal(sorted((m.get("name", ""), m.get("isLearner", False)) for m in members),
                     [(f"orlop-{i}", False) for i in range(size)], "the members")
        key = f"key{len(self.keys)}"
        self.keys[key] = secrets.token_hex(8)
        self.ctl("put", key, self.keys[key])
        words = self.ctl("get", "key", "--prefix", pod=f"orlop-{size - 1}").split()
        expect_equal(dict(zip(words[::2], words[1::2], strict=True)), self.keys, "the keys")
        return {m["name"]: m["ID"] for m in members}

    def lose_volume(self, pod):
        old = self.kubelet.pod(pod)
        claim = f"data-{pod}"
        self.plane.kubectl("delete", "pvc", claim, "--wait=false")
        self.kubelet.wait(lambda: self.plane.get(f"/api/v1/namespaces/default/persistentvolumeclaims/{claim}") is None, "the claim to go")
        old.container.terminate(0)
        self.plane.kubectl("delete", "pod", pod)


@test
def the_cluster_survives_a_lost_volume_and_scaling():
    release = Release()
    release.upgrade("replicas=3")
    first = release.settle(3)
    certificates = release.kubelet.get("secrets", "orlop-member")["data"]
    release.lose_volume("orlop-2")
    second = release.settle(3)
    expect_equal([name for name in first if first[name] != second[name]], ["orlop-2"], "the members with a new ID")

    for command in ["scale", "statefulset/orlop", "--replicas=1"], ["patch", "statefulset/orlop", '-p={"spec": {"replicas": 1}}']:
        refused = attempt("kubectl", *command, env=release.plane.env)
        expect("can cost the quorum" in refused.stderr, f"kubectl {command}: {refused.stdout} {refused.stderr}")
    expect("cannot change on a running cluster" in release.upgrade("tls.enabled=false", fails=True), "TLS was turned off")

    for size in 5, 3, 5:  # the second time, orlop-3 and orlop-4 start on the volumes of removed members
        release.upgrade(f"replicas={size}")
        ids = release.settle(size)
        expect(second.items() <= ids.items(), f"one of the first three members was replaced: {second}, {ids}")
    release.helm("rollback", "orlop")
    release.settle(3)
    expect_equal(release.kubelet.get("secrets", "orlop-member")["data"], certificates, "the certificates after the upgrades")
    budget = release.plane.get("/apis/policy/v1/namespaces/default/poddisruptionbudgets/orlop")
    expect_equal(budget["spec"]["minAvailable"], 2, "the disruption budget")
    release.kubelet.wait(lambda: release.plane.get("/apis/policy/v1/namespaces/default/poddisruptionbudgets/orlop")["status"]
                         ["disruptionsAllowed"] == 1, "one eviction to be allowed")


@test
def a_lost_quorum_is_recovered_from_one_pod():
    release = Release()
    release.upgrade("replicas=3")
    release.settle(3)
    release.kubelet.pending = {"orlop-0", "orlop-2"}
    for pod in "orlop-0", "orlop-2":
        release.plane.kubectl("delete", "pvc", f"data-{pod}", "--wait=false")
    release.kubelet.wait(lambda: len(release.kubelet.get("persistentvolumeclaims")["items"]) == 1, "the claims to go")
    release.plane.kubectl("delete", "pod", "orlop-0", "orlop-2")
    release.kubelet.pending = set()
    release.plane.kubectl("create", "configmap", "orlop-force-new-cluster", "--from-literal=pod=orlop-1")
    release.plane.kubectl("delete", "pod", "orlop-1")
    ids = release.settle(3)
    release.plane.kubectl("delete", "pod", "orlop-0", "orlop-1", "orlop-2")  # with the ConfigMap still there
    expect_equal(release.settle(3), ids, "the members after a restart")
    release.plane.kubectl("delete", "configmap", "orlop-force-new-cluster")
    release.plane.kubectl("delete", "pod", "orlop-1")
    expect_equal(release.settle(3), ids, "the members at the end")


@test
def interrupted_scaling_and_a_reinstallation_leave_a_whole_cluster():
    release = Release()
    release.upgrade("replicas=3")
    release.settle(3)
    expect("storage cannot change" in release.upgrade("replicas=1,storage.size=20Gi", fails=True), "the storage was changed")
    release.kubelet.wait(lambda: "Succeeded" in str(release.kubelet.get("pods")), "the job to finish")
    release.ctl("member", "prune", "orlop-0")  # as the hook of a scale-down that then fails
    release.helm("rollback", "orlop", "1")
    release.kubelet.wait(lambda: release.ctl("member", "list").count(", false") == 3, "the members to return")
    release.settle(3)

    release.kubelet.pending = {"orlop-3", "orlop-4"}
    release.upgrade("replicas=5")
    release.kubelet.wait(lambda: "unstarted" in release.ctl("member", "list"), "a learner without a pod")
    release.helm("rollback", "orlop")
    release.settle(3)

    authority = release.kubelet.get("secrets", "orlop-ca")["data"]
    release.helm("uninstall", "orlop")
    release.kubelet.wait(lambda: not release.kubelet.pods, "the pods to go")
    release.upgrade("replicas=3")
    release.settle(3)
    expect_equal(release.kubelet.get("secrets", "orlop-ca")["data"], authority, "the CA after a reinstallation")


@test
def an_encrypted_backup_is_restored_after_a_total_loss():
    release = Release()
    release.plane.kubectl("create", "-f-", stdin=CLAIM)
    release.plane.kubectl("create", "secret", "generic", "backup-key", f"--from-literal=backup.key={secrets.token_hex(32)}")
    for kind in "PodMonitor", "PrometheusRule":
        release.plane.kubectl("create", "-f-", stdin=CRD.replace("KIND", kind).replace("PLURAL", f"{kind.lower()}s"))
    release.plane.kubectl("wait", "--for=condition=Established", "--all", "crd", "--timeout=100s")
    notes = release.upgrade("replicas=1,backup.existingClaim=backup,backup.keySecret=backup-key,backup.autoRestore=true,"
                            "monitoring.enabled=true")
    release.kubelet.wait(lambda: release.kubelet.pods and release.kubelet.pod("orlop-0").is_alive(), "the waiting pod to be alive")
    pod = release.kubelet.pod("orlop-0")
    expect_equal(pod.status(), ("Running", False), "a pod that waits for its backup")
    done = pod.container.exec(*shlex.split(re.findall(r"-- (orloputl backup init .*)", notes)[0]))
    expect_equal(done.returncode, 0, f"the command in the notes: {done.stderr}")
    release.settle(1)

    def is_backed_up():
        pod.container.exec("orloputl", "backup", "restore", (file := f"{secrets.token_hex(4)}.db"), "--target=file:///backup",
                           "--backup-key-file=/etc/orlop/backup/backup.key")
        path = release.kubelet.claim("data-orlop-0") / file
        return path.exists() and release.keys["key0"].encode() in path.read_bytes()
    release.kubelet.wait(is_backed_up, "the key to reach the backup")
    stored = [path.read_bytes() for path in release.kubelet.claim("backup").rglob("*") if path.is_file()]
    expect(not any(release.keys["key0"].encode() in data for data in stored), "the backup is not encrypted")
    release.lose_volume("orlop-0")
    release.settle(1)

    rules = release.plane.get("/apis/monitoring.coreos.com/v1/namespaces/default/prometheusrules/orlop")["spec"]["groups"][0]["rules"]
    source = Path(ROOT, "docs/monitoring/alerts.yml").read_text()
    expect_equal([rule["alert"] for rule in rules], re.findall(r"alert: (\w+)", source), "the alerts")
    for rule in rules:
        expect_equal(set(re.findall(r'\b(?:etcd|orlop)_\w+(\{job="default/orlop")?', rule["expr"])), {'{job="default/orlop"'}, rule["expr"])


@test
def the_api_server_accepts_every_option():
    plane = Release().plane
    for settings in ("tls.enabled=false,scaleGuard=false,replicas=7,antiAffinity=required,autoCompactionRetention=0",
                     "tls.memberSecret=a,tls.clientSecret=b,backup.target=s3://a/b,backup.credentialsSecret=c,backup.keySecret=d,"
                     "storage.className=e,image.pullSecrets={f},extraArgs={--log-level=warn},extraEnv[0].name=G,extraEnv[0].value=h,"
                     "nodeSelector.i=j,tolerations[0].operator=Exists,podAnnotations.k=l,priorityClassName=m,serviceAccountName=n"):
        rendered = run("helm", "template", "x" * 40, CHART, "--kube-version=1.36.0", f"--set={settings}")
        done = attempt("kubectl", "create", "--dry-run=server", "--validate=strict", "-f-", stdin=rendered, env=plane.env)
        expect_equal((done.returncode, done.stderr), (0, ""), settings)


@test
def bad_values_are_refused():
    run("helm", "lint", "--strict", "--kube-version=1.36.0", CHART)
    for settings, reason in (("replicas=2", "replicas"), ("replica=5", "replica"), ("backup.target=file:///x", "target"),
                             ("backup.autoRestore=true", "need backup.target"), ("tls.memberSecret=a", "or neither"),
                             ("backup.target=s3://a,backup.existingClaim=b", "not both"),
                             ("extraArgs={--force-new-cluster}", "would split"),
                             ("extraEnv[0].name=ETCD_FORCE_NEW_CLUSTER", "would split")):
        done = attempt("helm", "template", "orlop", CHART, "--kube-version=1.36.0", f"--set={settings}")
        expect(done.returncode != 0 and reason in done.stderr, f"{settings}: {done.stderr}")
