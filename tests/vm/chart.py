"""Procedures of docs/deploy/helm.md, with the pods under a real kubelet."""
import json
import re
import secrets
from datetime import UTC, datetime
from pathlib import Path

from hosted_cluster import HostedCluster
from machine import HOST, SECONDS
from manual import blocks, inline
from steps import run_steps
from testlib import CLIENTS, Server, expect, expect_equal, folder, outlast, test, wait_backed_up

S3 = {"AWS_ACCESS_KEY_ID": "ID", "AWS_SECRET_ACCESS_KEY": "SECRET", "AWS_REGION": "eu-west-1", "AWS_ENDPOINT_URL": f"http://{HOST}:9000"}
TIMEOUTS = {"ETCD_HEARTBEAT_INTERVAL": "1000", "ETCD_ELECTION_TIMEOUT": "10000", "ETCDCTL_DIAL_TIMEOUT": "60s",
            "ETCDCTL_COMMAND_TIMEOUT": "60s"}  # for emulation
ROLLOUT = "kubectl rollout status statefulset/orlop"
MEMBERS = "pods -l app.kubernetes.io/component=member"


class Release(HostedCluster):
    def __init__(self):
        super().__init__()
        self.keys, self.ids, self.revision = {}, {}, 0

    def follow(self, title, pattern="^", replacement=""):
        """Runs the one block of a section."""
        commands, = blocks("helm", title)
        return self.run(*(re.sub(pattern, replacement, command) for command in commands))

    def ctl(self, words, pod="orlop-0"):
        return self.run(f"kubectl exec {pod} -- orlopctl {words}")

    def pods(self, field):
        return self.run(f"kubectl get {MEMBERS} -o jsonpath='{{.items[*].{field}}}'").split()

    def check(self):
        """The members are the pods, all vote, and the newest has every key. Returns the members that have a new ID."""
        members = json.loads(self.ctl("member list -w=json"))["members"]
        expect_equal(sorted((m.get("name", ""), m.get("isLearner", False)) for m in members),
                     [(f"orlop-{i}", False) for i in range(3)], "the members")
        key = f"key{len(self.keys)}"
        self.keys[key] = secrets.token_hex(8)
        revision = json.loads(self.ctl(f"put {key} {self.keys[key]} -w=json"))["header"]["revision"]
        expect(revision > self.revision, f"the revision went back from {self.revision} to {revision}")
        words = self.ctl("get key --prefix", pod="orlop-2").split()
        expect_equal(dict(zip(words[::2], words[1::2], strict=True)), self.keys, "the keys")
        old, self.ids, self.revision = self.ids, {m["name"]: m["ID"] for m in members}, revision
        return sorted(name for name, _ in self.ids.items() - old.items())

    def wait_backed_up(self):
        wait_backed_up("s3://bucket/orlop", self.revision, S3)


def install(release, flags=""):
    (release.home / "slow.yaml").write_text(json.dumps({"extraEnv": [{"name": name, "value": value} for name, value in TIMEOUTS.items()]}))
    release.follow("Install", "helm install.*", rf"\g<0> -f slow.yaml --wait --wait-for-jobs --timeout={SECONDS}s {flags}")
    release.check()
    expect_equal(release.pods("status.containerStatuses[0].restartCount"), ["0"] * 3, "the restarts")


def replace_a_volume(release):
    release.follow("Replace a lost volume")
    expect_equal(release.check(), ["orlop-2"], "the new members")


def grow_the_volumes(release):
    pods = release.pods("metadata.uid")
    release.follow("Grow the volumes")
    release.run(ROLLOUT)
    expect_equal(release.pods("metadata.uid"), pods, "the pods")


def recover_from_lost_quorum(release):
    release.run("kubectl delete pvc data-orlop-0 data-orlop-2 --wait=false", "kubectl delete pod orlop-0 orlop-2")
    release.node.wait(lambda: release.pods("status.containerStatuses[0].started") == ["true"] * 3, "the empty pods to start")
    expect("Recovered: orlop-1" in release.follow("Recover from lost quorum"), "another pod was recovered")
    release.check()


def backup_commands():
    """With the test's S3 server."""
    key, credentials, enable = blocks("helm", "Back up")[0]
    return key, f"{credentials} --from-literal=AWS_ENDPOINT_URL={S3['AWS_ENDPOINT_URL']}", enable.replace("BUCKET", "bucket")


def install_with_a_backup(release):
    Path(place := folder(), "bucket").mkdir()
    Server(["--port", f"{HOST}:9000", "--region", S3["AWS_REGION"], "posix", place], program=f"{CLIENTS}/versitygw",
           env={"ROOT_ACCESS_KEY": S3["AWS_ACCESS_KEY_ID"], "ROOT_SECRET_KEY": S3["AWS_SECRET_ACCESS_KEY"]})
    key, credentials, enable = backup_commands()
    release.run(key, credentials)
    install(release, enable.partition("--reuse-values")[2])
    release.wait_backed_up()
    release.run(*blocks("helm", "Back up")[1])


def restore_to_a_time(release):
    outlast(1)  # a point may lack the writes of its last 250 ms
    then, keys = datetime.fromtimestamp(float(release.node.run("date +%s.%N")), UTC), dict(release.keys)
    release.ctl("del key0")
    del release.keys["key0"]
    release.check()
    release.wait_backed_up()
    release.follow("Restore", r"--time \S+", f"--time {then.isoformat(timespec='milliseconds')}")
    release.keys = keys
    release.check()


def lose_all_volumes(release):
    """Only the bucket and the two files of "Back up" remain."""
    release.wait_backed_up()
    release.run("helm uninstall orlop", "kubectl delete pvc,secret --all")
    release.run('kubectl create secret generic orlop-backup-key --from-file=backup.key="$(ls orlop-*.key)"', backup_commands()[1],
                f"helm install orlop deploy/helm/orlop -f orlop-values.yaml {inline('helm', 'Back up', '--set')}", ROLLOUT)
    release.check()


@test
def the_chart_recovers_from_lost_volumes():
    run_steps(Release(), (install, replace_a_volume, recover_from_lost_quorum, grow_the_volumes))


@test
def the_chart_restores_its_backup():
    run_steps(Release(), (install_with_a_backup, restore_to_a_time, lose_all_volumes))
