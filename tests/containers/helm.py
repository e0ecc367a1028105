"""The chart under the real Helm, API server and controllers. Its pods run in podman."""
import json
import re
import secrets
import shlex
import textwrap
from datetime import UTC, datetime, timedelta
from pathlib import Path

from control_plane import ControlPlane
from engine import CHART
from kubelet import Kubelet
from testlib import ORLOP, ROOT, Failed, Server, attempt, backup_ranges, expect, expect_equal, run, test, until

CONTROLLERS = "statefulset,job,garbagecollector,disruption,serviceaccount,pvc-protection"
CLAIM = """{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backup},
            spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}}"""
CRD = """{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: PLURAL.monitoring.coreos.com},
          spec: {group: monitoring.coreos.com, scope: Namespaced, names: {kind: KIND, plural: PLURAL}, versions: [{name: v1, served: true,
          storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}"""


def manual(section):
    """The `sh` blocks of a section of the manual, each as a list of commands, of which none may fail."""
    text = Path(ROOT, "docs/deploy/helm.md").read_text().split(f"\n## {section}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(block).replace("\\\n", "").replace(" &&\n", "\n").splitlines()
            for block in re.findall(r"```sh\n(.*?) *```", text, re.S)]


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

    def run(self, *words, fails=False):
        process = Server(words[1:], program=words[0], env=self.plane.env, cwd=ROOT)
        self.kubelet.wait(lambda: not process.running, str(words))
        said = process.output() + process.text()
        logs = [pod.container.text()[-500:] for pod in self.kubelet.pods.values() if pod.reported[0] == "Failed"]
        expect(bool(process.wait_exit()) == fails, f"{words}: exit status {process.wait_exit()}: {said} {logs}")
        return said

    def helm(self, *words, **options):
        return self.run("helm", *words, **options)

    def _logs(self, words):
        jobs = words[:2] if words[0] == "-l" else [words[0].removeprefix("job/")]
        uids = re.findall(r"controller-uid: (\S+)", self.plane.kubectl("get", "jobs", *jobs, "-o=yaml"))
        containers = [pod.container for pod in self.kubelet.pods.values() if pod.labels.get("controller-uid") in uids]
        return "".join(container.output() + container.text() for container in containers)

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

    def follow(self, commands, fails=False):
        """Runs a block of the manual, and returns the output. `fails`: its first command must fail.

        `kubectl logs` and `kubectl exec` need a real kubelet, so podman does their work."""
        said = ""
        for command in commands:
            words = shlex.split(command)
            if words[:2] == ["kubectl", "logs"]:
                said += self._logs(words[2:])
            elif words[:2] == ["kubectl", "exec"]:
                said += self._exec(words[2], words[4:])
            else:
                said += self.run(*words, fails=fails and command == commands[0])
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
    release.follow(*manual("Replace a lost volume"))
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
    expect("Recovered: orlop-1" in release.follow(*manual("Recover from lost quorum")), "another pod was recovered")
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
    """With an encrypted backup in a claim, and the steps of "Restore" in the manual."""
    SETTINGS = "backup.existingClaim=backup,backup.keySecret=backup-key"

    def __init__(self):
        super().__init__()
        self.list_step, self.stop_step, self.restore_step, self.start_step, check_step = manual("Restore")
        self.start_step += check_step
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
        rows = re.findall(r"(\d+) │ +\S+ │ +(\d+) │ +\d+ │ +(\w+) │$", said := self.follow(self.list_step), re.M)
        found = [history for first, last, history in rows if int(first) <= revision <= int(last)]
        expect(len(found) == 1, f"the history of revision {revision}: {said}")
        return found[0]

    def restore(self, history, point="", **options):
        *reset, install, logs = self.restore_step
        self.follow(reset)
        return self.follow([install.replace("HISTORY", history) + (point and f" --set {point}"), logs], **options)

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
    history = release.history_of(early)
    expect("stopped=true first" in release.restore(history, fails=True), "a restore began under running members")

    release.follow(release.stop_step)
    before = release.data()
    expect("a date and a zone" in release.restore(history, "time=10m", fails=True), "a relative time was accepted")
    release.follow(release.start_step[:1], fails=True)
    expect("ends at revision" in release.restore(history, "revision=999999", fails=True), "a revision that the backup lacks")
    release.set_key(secrets.token_hex(32))
    expect("encrypted with key" in release.restore(history, fails=True), "a wrong key")
    release.set_key(release.key)
    expect_equal(release.data(), before, "the volumes after the failures")

    (obstacle := release.kubelet.claim("data-orlop-1") / "data/member/LOCK").chmod(0)
    expect_equal(release.restore(history, fails=True).count("Restored revision"), 2, "the Jobs that succeeded")
    obstacle.chmod(0o600)
    release.follow(release.start_step[:1], fails=True)
    expect("has not succeeded" in release.follow(release.start_step[1:2], fails=True), "the members started after a partial restore")

    release.run("kubectl", "delete", "job", "-l", "app.kubernetes.io/instance=orlop-restore")
    release.run("kubectl", "delete", "pvc", "data-orlop-2")
    said = release.restore(history, f"time={then.isoformat(timespec='milliseconds')}")
    expect_equal(re.findall(r"Restored revision (\d+)", said), [str(early)] * 3, "the restored revisions")
    expect_equal([sum("before-restore" in name for name in names) for names in release.data()], [2, 1, 0], "the copies of old data")
    release.follow(release.start_step)
    release.keys = early_keys
    release.settle(3)
    served = release.backed_up_revision()
    expect(served > last, f"the revision went back from {last} to {served}")

    release.lose_everything()
    release.upgrade(f"{release.SETTINGS},backup.autoRestore=true,stopped=true")
    history = release.history_of(last)
    release.follow(release.stop_step)
    release.restore(history)
    release.follow(release.start_step)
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
    release.set_key(secrets.token_hex(32))
    expect("encrypted with key" in release.follow(release.list_step, fails=True), "the list did not check the key")
    release.set_key(release.key)
    history = release.history_of(revision)
    release.follow(release.stop_step)
    release.helm("rollback", "orlop", fails=True)
    refusal = release.upgrade("stopped=false", fails=True)
    expect("another operation (install/upgrade/rollback) is in progress" in refusal, f"an upgrade after a failed rollback: {refusal}")
    deployed, = [row["revision"] for row in json.loads(release.helm("history", "orlop", "-o=json")) if row["status"] == "deployed"]
    release.helm("rollback", "orlop", str(deployed), "--no-hooks")
    release.plane.kubectl("create", "configmap", "orlop-force-new-cluster", "--from-literal=pod=orlop-1")
    release.plane.kubectl("create", "-f-", stdin=CLAIM.replace("backup", "data-orlop-3"))
    for leftover in "configmap orlop-force-new-cluster", "pvc data-orlop-3":
        expect((remedy := f"kubectl delete {leftover}") in release.restore(history, fails=True), f"the {leftover} was overlooked")
        release.follow([remedy])
    release.restore(history, f"revision={revision + 1}", fails=True)
    release.run("kubectl", "scale", "statefulset/orlop", "--replicas=3")
    members = release.kubelet.wait(lambda: [p.container for p in release.kubelet.pods.values() if p.name == "orlop-0"], "a pod")
    expect(members[0].wait_exit() != 0 and "has not succeeded" in members[0].text(), members[0].text()[:500])

    release.run("kubectl", "delete", "job,configmap", "-l", "app.kubernetes.io/instance=orlop-restore")
    expect("orlop-remove-members" in release.plane.kubectl("get", "jobs"), "the rollback has left no Job")
    release.follow(release.start_step[1:])
    expect("orlop-remove-members" not in release.plane.kubectl("get", "jobs"), "the Job of a failed rollback outlives an upgrade")
    release.settle(3)


@test
def the_api_server_accepts_every_option():
    plane = Release().plane
    for settings in ("tls.enabled=false,scaleGuard=false,replicas=7,antiAffinity=required,autoCompactionRetention=0",
                     "tls.memberSecret=a,tls.clientSecret=b,backup.target=s3://a/b,backup.credentialsSecret=c,backup.keySecret=d,"
                     "storage.className=e,image.pullSecrets={f},extraArgs={--log-level=warn},extraEnv[0].name=G,extraEnv[0].value=h,"
                     "nodeSelector.i=j,tolerations[0].operator=Exists,podAnnotations.k=l,priorityClassName=m,serviceAccountName=n"):
        rendered = run("helm", "template", "x" * 39, CHART, "--kube-version=1.36.0", f"--set={settings}")
        done = attempt("kubectl", "create", "--dry-run=server", "--validate=strict", "-f-", stdin=rendered, env=plane.env)
        expect_equal((done.returncode, done.stderr), (0, ""), settings)


@test
def only_a_new_release_compacts_at_the_quota_by_default():
    for options, wanted in (([], True), (["--is-upgrade"], False), (["--set=autoCompactionAtQuota=false"], False),
                            (["--is-upgrade", "--set=autoCompactionAtQuota=true"], True)):
        rendered = run("helm", "template", "orlop", CHART, "--kube-version=1.36.0", *options)
        expect_equal("ETCD_AUTO_COMPACTION_AT_QUOTA" in rendered, wanted, f"the setting with {options}")


@test
def bad_values_are_refused():
    done = attempt("helm", "template", "orlop", f"{CHART}-restore", "--kube-version=1.36.0")
    expect("with the suffix -restore" in done.stderr, f"the restore could replace the cluster's release: {done.stderr}")
    run("helm", "lint", "--strict", "--kube-version=1.36.0", CHART)
    for settings, reason in (("replicas=2", "replicas"), ("replica=5", "replica"), ("backup.target=file:///x", "target"),
                             ("backup.autoRestore=true", "need backup.target"), ("tls.memberSecret=a", "or neither"),
                             ("backup.target=s3://a,backup.existingClaim=b", "not both"),
                             ("extraArgs={--force-new-cluster}", "would split"),
                             ("extraEnv[0].name=ETCD_FORCE_NEW_CLUSTER", "would split")):
        done = attempt("helm", "template", "orlop", CHART, "--kube-version=1.36.0", f"--set={settings}")
        expect(done.returncode != 0 and reason in done.stderr, f"{settings}: {done.stderr}")
