"""The chart under the real Helm, API server and controllers. Its pods run in podman."""
import itertools
import json
import os
import re
import secrets
import shlex
import shutil
from datetime import UTC, datetime, timedelta
from pathlib import Path

from control_plane import ControlPlane
from engine import CHART, IMAGE
from kubelet import Kubelet
from manual import blocks
from testlib import ORLOP, ROOT, Failed, Server, attempt, backup_ranges, expect, expect_equal, folder, run, test, until

CONTROLLERS = "statefulset,job,garbagecollector,disruption,serviceaccount,pvc-protection"
CLAIM = """{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backup},
            spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}}"""
CLASS = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: growing}, provisioner: none, allowVolumeExpansion: true}"
CRD = """{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: PLURAL.monitoring.coreos.com},
          spec: {group: monitoring.coreos.com, scope: Namespaced, names: {kind: KIND, plural: PLURAL}, versions: [{name: v1, served: true,
          storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}"""
# `kubectl logs` needs a real kubelet.
KUBECTL = """#!/bin/sh
[ "$1" = logs ] || exec {kubectl} "$@"
for pod in $({kubectl} get pods "$2" "$3" -o name); do cat "{logs}/${{pod#pod/}}"; done
"""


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
        (kubectl := Path(folder(), "kubectl")).write_text(KUBECTL.format(kubectl=shutil.which("kubectl"), logs=self.kubelet.logs))
        kubectl.chmod(0o755)
        self.env = {**self.plane.env, "PATH": f"{kubectl.parent}:{os.environ['PATH']}"}

    def run(self, *words, fails=False):
        process = Server(words[1:], program=words[0], env=self.env, cwd=ROOT)
        self.kubelet.wait(lambda: not process.running, str(words))
        said = process.output() + process.text()
        logs = [pod.container.text()[-500:] for pod in self.kubelet.pods.values() if pod.reported[0] == "Failed"]
        expect(bool(process.wait_exit()) == fails, f"{words}: exit status {process.wait_exit()}: {said} {logs}")
        return said

    def helm(self, *words, **options):
        return self.run("helm", *words, **options)

    def _exec(self, pod, command):
        """Waits for success, as the manual does for `doctor`."""
        results = []

        def succeeds():
            results.extend(p.container.exec(*command) for p in self.kubelet.pods.values() if p.name == pod)
            return results and results[-1].returncode == 0
        try:
            self.kubelet.wait(succeeds, str(command))
        except Failed as failure:
            raise Failed(f"{results[-1:]}: {failure}") from None
        return results[-1].stdout

    def follow(self, commands):
        """Runs a block of the manual, and returns the output. `kubectl exec` needs a real kubelet, so podman does its work."""
        return "".join(self._exec(words[2], words[4:]) if words[:2] == ["kubectl", "exec"] else self.run(*words)
                       for words in map(shlex.split, commands))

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
    release.follow(*blocks("helm", "Replace a lost volume"))
    expect("isLearner" not in release.ctl("member", "list", "-w=json"), "the procedure ended before the member was a voter")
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


def release_without_quorum():
    """Only orlop-1 has kept its volume."""
    release = Release()
    release.upgrade("replicas=3")
    release.settle(3)
    release.kubelet.pending = {"orlop-0", "orlop-2"}
    for pod in "orlop-0", "orlop-2":
        release.plane.kubectl("delete", "pvc", f"data-{pod}", "--wait=false")
    release.kubelet.wait(lambda: len(release.kubelet.get("persistentvolumeclaims")["items"]) == 1, "the claims to go")
    release.plane.kubectl("delete", "pod", "orlop-0", "orlop-2")
    release.kubelet.pending = set()
    return release


@test
def a_lost_quorum_is_recovered_from_one_pod():
    release = release_without_quorum()
    expect("Recovered: orlop-1" in release.follow(*blocks("helm", "Recover from lost quorum")), "another pod was recovered")
    release.settle(3)


@test
def a_config_map_forces_a_new_cluster_once():
    release = release_without_quorum()
    restart = ["kubectl delete pod orlop-1", "kubectl rollout status statefulset/orlop"]
    release.follow(["kubectl create configmap orlop-force-new-cluster --from-literal=pod=orlop-1", *restart])
    ids = release.settle(3)
    release.plane.kubectl("delete", "pod", "orlop-0", "orlop-1", "orlop-2")  # with the ConfigMap still there
    expect_equal(release.settle(3), ids, "the members after a restart")
    expect("kubectl delete configmap" in release.upgrade("podAnnotations.a=b", fails=True), "an upgrade with the ConfigMap")
    release.follow(["kubectl delete configmap orlop-force-new-cluster", *restart, "kubectl exec orlop-0 -- orlopctl doctor"])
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


class BackedUpRelease(Release):
    """With an encrypted backup in a claim."""
    SETTINGS = "backup.existingClaim=backup,backup.keySecret=backup-key"

    def __init__(self):
        super().__init__()
        self.key = secrets.token_hex(32)
        self.plane.kubectl("create", "-f-", stdin=CLAIM)
        self.set_key(self.key)
        self.upgrade(self.SETTINGS)
        self.settle(3)

    def set_key(self, key):
        self.plane.kubectl("delete", "secret", "backup-key", "--ignore-not-found")
        self.plane.kubectl("create", "secret", "generic", "backup-key", f"--from-literal=backup.key={key}")

    def backed_up_revision(self):
        """Waits until the backup has the cluster's revision."""
        revision = json.loads(self.ctl("get", "key0", "-w=json"))["header"]["revision"]
        target = f"file://{self.kubelet.claim('backup')}"
        self.kubelet.wait(lambda: any(r["toRevision"] == revision for r in backup_ranges(target)), f"revision {revision} in the backup")
        return revision

    def history_of(self, revision):
        rows = re.findall(r"(\d+) │ +\S+ │ +(\d+) │ +\d+ │ +(\w+) │", said := self.restore("--list"))
        found = [history for first, last, history in rows if int(first) <= revision <= int(last)]
        expect(len(found) == 1, f"the history of revision {revision}: {said}")
        return found[0]

    def restore(self, *flags, **options):
        return self.run(f"{ROOT}/deploy/helm/restore", "orlop", *flags, **options)

    def data(self):
        """The entries of the three data directories."""
        return [sorted(path.name for path in self.kubelet.claim(f"data-orlop-{i}").glob("data/*")) for i in range(3)]

    def lose_everything(self):
        """Leaves only the backup and its key."""
        self.helm("uninstall", "orlop")
        self.kubelet.wait(lambda: not self.kubelet.pods, "the pods to go")
        self.run("kubectl", "delete", "pvc,secret", "-l", "app.kubernetes.io/instance=orlop")


@test
def the_manual_restores_earlier_and_newest_points():
    release = BackedUpRelease()
    early, early_keys = release.backed_up_revision(), dict(release.keys)
    then = datetime.now(UTC) + timedelta(seconds=0.5)  # a point may lack the writes of its last 250 ms
    until(lambda: datetime.now(UTC) > then, "that time to pass")
    release.settle(3)
    last, last_keys = release.backed_up_revision(), dict(release.keys)

    before, pods = release.data(), {uid for uid, pod in release.kubelet.pods.items() if pod.spec["restartPolicy"] == "Always"}
    expect(f"Restored revision {early}," in release.restore(f"--revision={early}"), "the test without --yes")
    expect("a date and a zone" in release.restore("--time=10m", "--yes", fails=True), "a relative time was accepted")
    expect("ends at revision" in release.restore("--revision=999999", "--yes", fails=True), "a revision that the backup lacks")
    release.set_key(secrets.token_hex(32))
    expect("encrypted with key" in release.restore("--yes", fails=True), "a wrong key")
    release.set_key(release.key)
    expect(release.data() == before and pods <= release.kubelet.pods.keys(), "a test or a failure changed the cluster")

    history = release.history_of(last)
    commands, = blocks("helm", "Restore")
    said = release.follow(re.sub(r"--time \S+", f"--time {then.isoformat(timespec='milliseconds')}", line) for line in commands)
    expect_equal(re.findall(r"Restored revision (\d+)", said), [str(early)] * 4, "the revisions of the test and the members")
    release.keys = early_keys
    release.settle(3)
    served = release.backed_up_revision()
    expect(served > then.timestamp() * 10_000, f"the revision went from {last} to {served}, which is below the clock")

    release.lose_everything()
    release.upgrade(f"{release.SETTINGS},backup.autoRestore=true")
    release.settle(3)
    release.restore("--history", history, "--yes", "--", "--allow-diverged")
    release.keys = last_keys
    release.settle(3)
    expect(release.backed_up_revision() > served + 1000, "the second restore reused revisions of the first")

    release.lose_volume("orlop-1")
    release.settle(3)
    release.upgrade("replicas=5")
    release.settle(5)
    release.backed_up_revision()
    release.lose_everything()
    release.upgrade(f"{release.SETTINGS},backup.autoRestore=true,replicas=5")
    release.settle(5)


@test
def no_member_starts_after_a_failed_restore():
    """Not even without Helm. On empty volumes they would form an empty cluster."""
    release = BackedUpRelease()
    revision = release.backed_up_revision()
    direct = "upgrade", "--install", "orlop-restore", f"{CHART}-restore", f"--set=history={release.history_of(revision)}"
    expect("stopped=true first" in release.helm(*direct, fails=True), "a restore began under running members")
    release.upgrade("stopped=true")
    release.helm("rollback", "orlop", fails=True)
    refusal = release.upgrade("stopped=false", fails=True)
    expect("another operation (install/upgrade/rollback) is in progress" in refusal, f"an upgrade after a failed rollback: {refusal}")
    deployed, = [row["revision"] for row in json.loads(release.helm("history", "orlop", "-o=json")) if row["status"] == "deployed"]
    release.helm("rollback", "orlop", str(deployed), "--no-hooks")
    release.plane.kubectl("create", "configmap", "orlop-force-new-cluster", "--from-literal=pod=orlop-1")
    release.plane.kubectl("create", "-f-", stdin=CLAIM.replace("backup", "data-orlop-3"))
    for leftover in "configmap orlop-force-new-cluster", "pvc data-orlop-3":
        expect((remedy := f"kubectl delete {leftover}") in release.restore("--yes", fails=True), f"the {leftover} was overlooked")
        release.follow([remedy])
    (obstacle := release.kubelet.claim("data-orlop-1") / "data/member/LOCK").chmod(0)
    expect("the members stay stopped" in release.restore("--yes", fails=True), "a restore that failed on one volume")
    obstacle.chmod(0o600)
    expect("has not succeeded" in release.upgrade("stopped=false", fails=True), "an upgrade after a partial restore")
    release.run("kubectl", "scale", "statefulset/orlop", "--replicas=3")
    members = release.kubelet.wait(lambda: [p.container for p in release.kubelet.pods.values() if p.name == "orlop-0"], "a pod")
    expect(members[0].wait_exit() != 0 and "has not succeeded" in members[0].text(), members[0].text()[:500])

    release.run("kubectl", "scale", "statefulset/orlop", "--replicas=0")
    release.kubelet.wait(lambda: all(pod.spec["restartPolicy"] == "Never" for pod in release.kubelet.pods.values()), "the members to go")
    release.run("kubectl", "delete", "pvc", "data-orlop-2")
    expect("stopped=false" in release.restore("--yes"), "the members of a stopped release were started")
    release.helm(*direct)  # as in 0.3.0
    expect("orlop-remove-members" in release.plane.kubectl("get", "jobs"), "the rollback has left no Job")
    release.helm("upgrade", "orlop", CHART, "--reuse-values", "--set=stopped=false", "--force-conflicts")
    expect("orlop-remove-members" not in release.plane.kubectl("get", "jobs"), "the Job of a failed rollback outlives an upgrade")
    release.settle(3)


@test
def the_volumes_grow_without_a_restart():
    release = Release()
    release.plane.kubectl("create", "-f-", stdin=CLASS)
    release.upgrade("storage.className=growing")
    release.settle(3)
    for pod in range(3):  # only a bound claim can grow
        release.plane.kubectl("patch", "pvc", f"data-orlop-{pod}", "--subresource=status",
                              '-p={"status": {"phase": "Bound", "capacity": {"storage": "16Gi"}}}')
    expect("storage.size=16Gi" in release.upgrade("storage.size=32Gi", fails=True), "the default size")
    expect("lose the cluster orlop" in release.upgrade("fullnameOverride=other", fails=True), "the cluster was renamed")
    pods = [release.kubelet.pod(f"orlop-{i}") for i in range(3)]
    release.follow(*blocks("helm", "Grow the volumes"))
    release.settle(3)
    expect_equal([release.kubelet.pod(f"orlop-{i}") for i in range(3)], pods, "the pods")
    release.lose_volume("orlop-2")
    release.settle(3)
    claims = release.kubelet.get("persistentvolumeclaims")["items"]
    expect_equal([claim["spec"]["resources"]["requests"]["storage"] for claim in claims], ["32Gi"] * 3, "the claims")


@test
def a_release_of_0_3_0_is_upgraded_and_gets_a_root_password():
    release, old = Release(), folder()
    run("sh", "-c", 'git -C "$0" archive 2a5c00f:deploy/helm/orlop | tar -xC "$1"', ROOT, old)
    tag = IMAGE.rpartition(":")[2]
    release.helm("install", "orlop", old, f"--set=image.tag={tag}")
    release.settle(3)
    release.plane.kubectl("create", "secret", "generic", "root", "--from-literal=password=a secret:1")
    release.upgrade("auth.rootPasswordSecret=root,networkPolicy.enabled=true")  # with the old chart's defaults
    release.settle(3)
    release.kubelet.wait(lambda: "true" in release.ctl("auth", "status"), "authentication")
    release.helm("upgrade", "orlop", CHART, "--reset-then-reuse-values", "--set=tls.requireClientCert=false")
    release.settle(3)
    refused = release.kubelet.pod("orlop-0").container.exec("orlopctl", "--user=root:wrong", "get", "key0")
    expect("authentication failed" in refused.stderr, f"a wrong password: {refused}")
    release.lose_volume("orlop-1")
    release.settle(3)
    claim = release.kubelet.get("persistentvolumeclaims", "data-orlop-1")
    expect_equal(claim["spec"]["resources"]["requests"]["storage"], "8Gi", "the size after the upgrades")


@test
def a_parent_chart_scales_through_kustomize():
    release, home = Release(), Path(folder())
    shutil.copytree(CHART, home / "shop/charts/orlop")
    (home / "shop/Chart.yaml").write_text("{apiVersion: v2, name: shop, version: 1.0.0, "
                                          "dependencies: [{name: orlop, version: '*', condition: orlop.enabled}]}")
    (home / "kustomization.yaml").write_text("resources: [all.yaml]")

    def apply(size):
        (home / "all.yaml").write_text(run("helm", "template", "shop", home / "shop", "--kube-version=1.36.0", "--set=orlop.enabled=true",
                                           f"--set=orlop.fullnameOverride=orlop,orlop.tls.enabled=false,orlop.replicas={size}"))
        release.run("kubectl", "apply", "-k", str(home))
        release.settle(size)
    apply(3)
    release.run("kubectl", "delete", "job", "--all", "--cascade=foreground")
    release.ctl("member", "prune", "orlop-0")
    apply(1)
    apply(3)


@test
def the_api_server_accepts_every_option():
    plane = Release().plane
    for settings in ("tls.enabled=false,scaleGuard=false,replicas=7,antiAffinity=required,autoCompactionRetention=0",
                     "tls.memberSecret=a,tls.clientSecret=b,backup.target=s3://a/b,backup.credentialsSecret=c,backup.keySecret=d,"
                     "storage.className=e,image.pullSecrets={f},extraArgs={--log-level=warn},extraEnv[0].name=G,extraEnv[0].value=h,"
                     "nodeSelector.i=j,tolerations[0].operator=Exists,podAnnotations.k=l,priorityClassName=m,serviceAccountName=n",
                     f"nameOverride=kv,image.digest=sha256:{'0' * 64},service.type=LoadBalancer,service.annotations.a=b,podLabels.c=d,"
                     "networkPolicy.enabled=true,auth.rootPasswordSecret=e,tls.requireClientCert=false,tls.extraNames={f.example,10.0.0.9},"
                     "extraEnvFrom[0].configMapRef.name=g,extraVolumes[0].name=h,extraVolumes[0].configMap.name=i,"
                     "extraVolumeMounts[0].name=h,extraVolumeMounts[0].mountPath=/h,topologySpreadConstraints[0].maxSkew=1,"
                     "topologySpreadConstraints[0].topologyKey=zone,topologySpreadConstraints[0].whenUnsatisfiable=DoNotSchedule,"
                     "affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=zone,"
                     "affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].labelSelector.matchLabels.j=k"):
        rendered = run("helm", "template", "x" * 39, CHART, "--kube-version=1.36.0", f"--set={settings}")
        done = attempt("kubectl", "create", "--dry-run=server", "--validate=strict", "-f-", stdin=rendered, env=plane.env)
        expect_equal((done.returncode, done.stderr), (0, ""), settings)


@test
def jobs_get_the_settings_of_pods():
    rendered = run("helm", "template", "orlop", CHART, "--kube-version=1.36.0", "--show-only=templates/auth.yaml",
                   "--set=auth.rootPasswordSecret=a,serviceAccountName=b,priorityClassName=c,jobAnnotations.d=e")
    for line in 'serviceAccountName: "b"', 'priorityClassName: "c"', 'annotations: {"d":"e"}':
        expect(line in rendered, f"{line} is missing: {rendered}")


@test
def two_clusters_of_a_parent_chart_keep_their_own_names():
    release, home = Release(), Path(folder())
    shutil.copytree(CHART, home / "charts/app/charts/orlop")
    for directory, name, needs in ((home, "shop", "{name: app, version: '*', alias: a}, {name: app, version: '*', alias: b}"),
                                   (home / "charts/app", "app", "{name: orlop, version: '*'}")):
        (directory / "Chart.yaml").write_text(f"{{apiVersion: v2, name: {name}, version: 1.0.0, dependencies: [{needs}]}}")

    def apply(settings, **options):
        return release.helm("upgrade", "--install", "shop", str(home), "--no-hooks", "--render-subchart-notes",
                            f"--set=a.orlop.stopped=true,b.orlop.stopped=true,{settings}", **options)
    expect("have the name shop-orlop" in apply("", fails=True), "two clusters have one name")
    expect("have the label" in apply("b.orlop.fullnameOverride=locks", fails=True), "two clusters have one selector")
    for _ in "install", "upgrade":
        expect("--set b.orlop.stopped=false" in apply("b.orlop.nameOverride=locks"), "the notes name another value")
    for settings in "b.orlop.nameOverride=other", "b.orlop.nameOverride=other,b.orlop.fullnameOverride=shop-locks":
        expect("lose the cluster shop-locks" in apply(settings, fails=True), f"{settings} is accepted")


@test
def a_restore_acts_where_helm_does():
    release, restore = Release(), (f"{ROOT}/deploy/helm/restore", "orlop", "--yes")
    release.helm("install", "orlop", CHART, "--set=stopped=true,backup.existingClaim=backup")
    for flags, variables in (((), {"HELM_NAMESPACE": "elsewhere"}), ((), {"HELM_KUBECONTEXT": "elsewhere"}),
                             (("-n", "elsewhere"), {}), (("--context=elsewhere",), {})):
        done = attempt(*restore, *flags, env={**release.env, **variables})
        expect(done.returncode != 0 and "elsewhere" in done.stderr and not done.stdout, f"{flags} {variables}: {done}")


@test
def only_a_new_release_compacts_at_the_quota_by_default():
    for options, wanted in (([], True), (["--is-upgrade"], False), (["--set=autoCompactionAtQuota=false"], False),
                            (["--is-upgrade", "--set=autoCompactionAtQuota=true"], True)):
        rendered = run("helm", "template", "orlop", CHART, "--kube-version=1.36.0", *options)
        expect_equal("ETCD_AUTO_COMPACTION_AT_QUOTA" in rendered, wanted, f"the setting with {options}")


@test
def no_placement_puts_a_quorum_on_one_node_of_three() -> None:
    for replicas in 3, 5, 7:
        rendered = run("helm", "template", "orlop", CHART, "--kube-version=1.36.0", f"--set=replicas={replicas}")
        (skew,) = map(int, re.findall(r'"maxSkew":(\d+)', rendered))
        allowed = [p for p in itertools.product(range(replicas + 1), repeat=3) if sum(p) == replicas and max(p) - min(p) <= skew]
        expect(max(map(max, allowed)) <= replicas // 2, f"maxSkew {skew} allows {allowed}")


@test
def only_members_that_start_apart_must_stay_apart() -> None:
    release = Release()

    def create(kind: str, name: str, spec: object) -> None:
        manifest = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec}
        release.plane.kubectl("create", "-f-", stdin=json.dumps(manifest))

    def rules(verb: str, *flags: str) -> list[str]:
        if verb == "install":
            release.helm("uninstall", "orlop", "--no-hooks", "--ignore-not-found", "--wait")
        release.helm(verb, "orlop", CHART, "--no-hooks", "--set=stopped=true", *flags)
        pod = release.plane.get("/apis/apps/v1/namespaces/default/statefulsets/orlop")["spec"]["template"]["spec"]
        return [rule["whenUnsatisfiable"] for rule in pod.get("topologySpreadConstraints", [])]

    for name, taints in ("a", []), ("b", []), ("tainted", [{"key": "dedicated", "effect": "NoSchedule"}]):
        create("Node", name, {"taints": taints})
    expect_equal(rules("install"), [], "the rules on two nodes")
    create("Node", "c", {})
    expect_equal(rules("upgrade"), [], "the rules of a release that began on two nodes")
    expect_equal((rules("install"), rules("upgrade")), (["DoNotSchedule"], ["DoNotSchedule"]), "the rules on three nodes")
    own = {"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway"}
    expect_equal(rules("upgrade", f"--set-json=topologySpreadConstraints={json.dumps([own])}"), ["ScheduleAnyway"], "the user's rule")
    create("PersistentVolumeClaim", "data-orlop-0", {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Gi"}}})
    expect_equal(rules("install"), [], "the rules with a kept claim")


@test
def bad_values_are_refused():
    done = attempt("helm", "template", "orlop", f"{CHART}-restore", "--kube-version=1.36.0")
    expect("with the suffix -restore" in done.stderr, f"the restore could replace the cluster's release: {done.stderr}")
    run("helm", "lint", "--strict", "--kube-version=1.36.0", CHART)
    for settings, reason in (("replicas=2", "replicas"), ("replica=5", "replica"), ("backup.target=file:///x", "target"),
                             ("backup.autoRestore=true", "need backup.target"), ("tls.memberSecret=a", "or neither"),
                             ("backup.target=s3://a,backup.existingClaim=b", "not both"),
                             ("auth.rootPasswordSecret=a,tls.enabled=false", "needs tls.enabled"), ("image.digest=abc", "digest"),
                             ("tls.requireClientCert=false", "full access"), (r"podLabels.app\.kubernetes\.io/name=a", "cannot set"),
                             ("extraArgs={--force-new-cluster}", "would split"),
                             ("extraEnv[0].name=ETCD_FORCE_NEW_CLUSTER", "would split"),
                             ("extraEnv[0].name=ETCD_AUTO_COMPACTION_RETENTION,extraEnv[0].value=1h", "would exit"),
                             ("extraArgs={--auto-compaction-at-quota=false}", "would exit")):
        done = attempt("helm", "template", "orlop", CHART, "--kube-version=1.36.0", f"--set={settings}")
        expect(done.returncode != 0 and reason in done.stderr, f"{settings}: {done.stderr}")
