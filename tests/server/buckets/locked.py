"""Real MinIO with versioning and Object Lock, and the policies that the manual gives."""
import json
import time
from pathlib import Path

from testlib import (ORLOPUTL, ROOT, Cluster, Member, Server, attempt, conda_programs, expect, expect_equal, folder, free_port, metric,
                     run, test, until)
from testlib.host import Host

MINIO, TARGET = "minio-server=2025.01.20.14.49.07", "s3://backups/prod"


class Minio:
    def __init__(self):
        place = conda_programs(MINIO)
        self.port = free_port()
        self.admin = {"AWS_ACCESS_KEY_ID": "admin", "AWS_SECRET_ACCESS_KEY": "password", "AWS_DEFAULT_REGION": "us-east-1", "no_proxy": "*",
                      "AWS_ENDPOINT_URL": f"http://127.0.0.1:{self.port}", "AWS_EC2_METADATA_DISABLED": "true"}
        Server(["server", f"--address=127.0.0.1:{self.port}", folder()], program=f"{place}/minio",
               env={"MINIO_ROOT_USER": "admin", "MINIO_ROOT_PASSWORD": "password", "MINIO_UPDATE": "off", "MINIO_BROWSER": "off",
                    "HOME": folder()})
        until(lambda: attempt("aws", f"--endpoint-url={self.admin['AWS_ENDPOINT_URL']}", "s3", "ls", env=self.admin).returncode == 0, "S3")
        self.s3("create-bucket", "--object-lock-enabled-for-bucket")
        self.s3("put-object-lock-configuration", f"--object-lock-configuration=file://{ROOT}/deploy/s3/lock.json")
        self.s3("put-bucket-lifecycle-configuration", f"--lifecycle-configuration=file://{ROOT}/deploy/s3/lifecycle.json")
        keys = self.aws("sts", "assume-role", "--role-arn=arn:xxx:xxx:xxx:xxxx", "--role-session-name=orlop",
                        f"--policy=file://{ROOT}/deploy/s3/policy.json")["Credentials"]
        self.member = self.admin | {"AWS_ACCESS_KEY_ID": keys["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": keys["SecretAccessKey"],
                                    "AWS_SESSION_TOKEN": keys["SessionToken"]}

    def aws(self, *words):
        return json.loads(run("aws", f"--endpoint-url={self.admin['AWS_ENDPOINT_URL']}", *words, env=self.admin) or "{}")

    def s3(self, *words):
        return self.aws("s3api", *words, "--bucket=backups")

    def restored(self, *flags):
        member = Member()
        run(ORLOPUTL, "backup", "restore", f"--target={TARGET}", *member.identity_flags(), *flags, env=self.admin)
        return member.start().contents()


@test
def a_locked_backup_is_restored_after_every_name_was_deleted_or_overwritten():
    minio, junk = Minio(), folder()
    member = Member(f"--backup-target={TARGET}", "--backup-copy-interval=1s", "--backup-retention=2s", env=minio.member).start()
    until(lambda: member.put("k", "v") and metric(member.url, "orlop_backup_copies_total") >= 5, "base backups")
    member.server.wait_log("allows no deletion")
    expect_equal(metric(member.url, "orlop_backup_failures_total"), 0, "the failures without the permission to delete")
    member.put("k", "last")
    member.stop()
    names, good_ms = [item["Key"] for item in minio.s3("list-objects-v2")["Contents"]], time.time_ns() // 1000000
    minio.aws("s3", "rm", "--quiet", "--recursive", TARGET)
    expect_equal(minio.restored(), {"k": "last"}, "the keys after the deletion")

    for name in *names, *(f"prod/0/more than+a page/{n}" for n in range(1000)):
        Path(junk, name).parent.mkdir(parents=True, exist_ok=True)
        Path(junk, name).write_text("junk")
    minio.aws("s3", "cp", "--quiet", "--recursive", junk, "s3://backups")
    expect(attempt(ORLOPUTL, "backup", "dump", f"--target={TARGET}", env=minio.admin).returncode != 0, "junk was restored")
    expect_equal(minio.restored(f"--bucket-as-of=@{good_ms}"), {"k": "last"}, "the keys from before the overwriting")


@test
def init_recovers_a_cluster_from_a_locked_bucket_without_names():
    minio, old, new = Minio(), Host("old"), Host("new")
    old.set_up("init", f"--backup-target={TARGET}", env=minio.member).start().ctl("put", "k", "v")
    old.server.wait_log("base backup complete")
    old.server.stop()
    minio.aws("s3", "rm", "--quiet", "--recursive", TARGET)
    new.set_up("init", f"--recover={old.root}/etc/orlop/recovery.txt", f"--backup-target={TARGET}", env=minio.admin)
    expect_equal(new.start().value("k"), "v", "the value")


@test
def a_locked_witness_collects_no_versions_and_votes():
    minio = Minio()
    cluster = Cluster("--witness=s3://backups/vote", size=2)
    for member in cluster:
        member.env |= minio.member
    cluster.start()
    until(lambda: any("/pulse-" in item["Key"] for item in minio.s3("list-object-versions").get("DeleteMarkers", [])),
          "the removal of old pulses", seconds=300, poll_seconds=10)
    names = [item["Key"] for item in minio.s3("list-object-versions")["Versions"]]
    expect(max(map(names.count, names)) <= 10, f"the versions: {names}")
    until(lambda: "either member can take over" in cluster[0].attempt("doctor").stdout, "the witness to stand by")
    leader, follower = cluster.leader(), *cluster.followers()
    leader.kill()
    until(lambda: follower.attempt("put", "k", "v").returncode == 0, "the failover")
