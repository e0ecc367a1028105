"""Parts 1 to 3 of the manual, on a cluster from `orlopctl init`."""
import json
import re
import shlex

from hosts import procedure
from managed_hosts import ManagedSite
from testlib import expect, expect_equal, until

ONE_SERVER, START = "docs/start/one-server.md", "docs/start/cluster.md"
ALL_LOST, KEYS, NAMESPACE, QUORUM, MEMBER_DOWN, NOSPACE, POINT_IN_TIME, DAMAGED = (f"docs/troubleshooting/{name}.md" for name in (
    "all-servers-lost", "deleted-keys", "deleted-namespace", "lost-quorum", "member-down", "nospace", "point-in-time-recovery",
    "single-server"))
ALERTS, BACKUP, CLIENTS, MONITORING, SERVERS, ACCESS, SETTINGS, TWO_SERVERS, UNINSTALL, UPGRADE = (f"docs/operate/{name}.md" for name in (
    "alerts", "backup", "clients", "monitoring", "replace-member", "security", "settings", "two-servers", "uninstall", "upgrade"))
BACKUP_FAILS, DISK_FULL = "docs/troubleshooting/backup-fails.md", "docs/troubleshooting/disk-full.md"
OLD_DATA = "docs/operate/old-data.md"
FILES = "/etc/orlop/managed"
LIST_BACKUP = "orloputl backup list -w json | cat || true"  # a new target is empty at first
TO_A_BUCKET = "Back up to an S3 server at home", "Keep the recovery file", "Rotate the key", "Save a snapshot"
# What Kubernetes stores for the tutorials' kubectl commands.
SHOP = ("namespaces/shop", "serviceaccounts/shop/default", "configmaps/shop/kube-root-ca.crt", "configmaps/shop/prices",
        "secrets/shop/password")


def put(site, key, value, name="m1"):
    site.shell(f"until orlopctl put {key} {value}; do sleep 0.2; done", name)  # there may be an election


def as_client(site, identity, words, name="m1"):
    """A request to this server's own member, which may fail."""
    return site.machine(name).attempt_sh(f"/opt/orlop/orlopctl --endpoints https://127.0.0.1:2379 --cacert {FILES}/client-ca.crt "
                                         f"--cert {identity}.crt --key {identity}.key {words}")


def expect_cluster(site, names, greeting="hello"):
    """These servers are the voters, and k3s would read this value from each."""
    for name in names:
        value = until(lambda name=name: as_client(site, f"{FILES}/k3s", "get greeting --print-value-only", name).stdout, f"{name} to serve")
        expect_equal(value.strip(), greeting, f"the value on {name}")
    voters = re.findall(r", started, (m\d), .*, false$", site.shell("orlopctl member list | cat", names[0]), re.M)
    expect_equal(sorted(voters), names, "the voting members")


def set_up(site, tutorial=START):
    site.follow(tutorial, "Create the cluster")
    put(site, "greeting", "hello")


def await_backup(site):
    revision = json.loads(site.shell("orlopctl get greeting -w json | cat"))["header"]["revision"]
    until(lambda: any(int(end) >= revision for end in re.findall(r'"toRevision":(\d+)', site.shell(LIST_BACKUP))), "the backup",
          poll_seconds=1)


def delete_and_restore_shop(site, page, section):
    """The backup must have begun."""
    for key in "namespaces/kube-system", *SHOP:
        put(site, f"/registry/{key}", shlex.quote(json.dumps({"metadata": {"uid": key}})))
    for key in SHOP:
        site.shell(f"until orlopctl del /registry/{key}; do sleep 0.2; done")
    await_backup(site)
    site.follow(page, section)
    expect("uid" in site.shell("orlopctl get /registry/configmaps/shop/prices | cat"), "the ConfigMap has not returned")


def follow_tutorial(site, page):
    set_up(site, page)
    site.follow(page, "Check the cluster")
    until(lambda: "toRevision" in site.shell(LIST_BACKUP), "m1's first backup", poll_seconds=1)
    delete_and_restore_shop(site, page, "Delete a namespace, and restore it")


def monitor(site):
    site.follow(MONITORING, "Check health")
    url = re.search(r"http://\S+", site.follow(MONITORING, "Open the dashboard"))[0]
    expect("<html" in site.shell(f"curl -fsSL -b jar -c jar '{url}'"), "the dashboard does not open")
    site.follow(MONITORING, "Set up Prometheus and Grafana")


def upgrade(site):
    """The new release is this one with a byte appended."""
    site.placeholders["VERSION"] = "new"
    for name, machine in site.machines.items():
        machine.add_tarball("new", "orlop-new")
        site.shell("cp -r /opt/orlop orlop-new; echo >> orlop-new/orlop", name)
    site.follow(UPGRADE, "Rolling upgrade")
    for name, machine in site.machines.items():
        site.shell(f"cmp orlop-new/orlop /proc/{machine.show('MainPID')}/exe", name)


def control_access(site):
    site.follow(ACCESS, "Let a client in")
    until(lambda: as_client(site, "/root/alice", "put alice/color blue").returncode == 0, "a write within the role")
    expect("permission denied" in as_client(site, "/root/alice", "put other blue").stderr, "a write outside the role is not denied")
    site.follow(ACCESS, "Change a client's permissions")
    expect_equal(as_client(site, "/root/alice", "get shared/color").returncode, 0, "the status of a read with the new permission")
    site.follow(ACCESS, "Enable authentication")
    site.follow(ACCESS, "Lock a client out")
    until(lambda: as_client(site, "/root/alice", "get alice/color").returncode != 0, "the revocation")


@procedure((MONITORING,), (UPGRADE,), (SETTINGS,), (CLIENTS,), (ACCESS,), (UNINSTALL,), on=ManagedSite)
def operate_a_cluster_from_init(site):
    set_up(site)
    monitor(site)
    upgrade(site)
    site.follow(UPGRADE, "Add the quota rules")
    site.follow(SETTINGS, "Change settings")
    site.follow(SETTINGS, "Change a member's flag")
    expect_equal(site.shell("orlopctl endpoint status -w json | cat").count(str(8 << 30)), 3, "the members with the new quota")
    site.follow(SETTINGS, "Move the data")
    site.shell("test ! -e /var/lib/orlop/data; orlopctl settings show | grep -x ETCD_DATA_DIR=/mnt/ssd/data")
    control_access(site)
    site.follow(CLIENTS, "Stop a runaway client")
    site.follow(CLIENTS, "Find the keys that fill the history")
    site.follow(CLIENTS, "Set quotas by prefix")
    expect_cluster(site, ["m1", "m2", "m3"])
    site.follow(UNINSTALL, "Uninstall orlop")
    expect_equal([machine.show("LoadState") for machine in site.machines.values()], ["not-found"] * 3, "the services")


@procedure((START,), (SERVERS,), (MEMBER_DOWN,), (QUORUM,), on=ManagedSite)
def lose_and_replace_servers_of_init(site):
    follow_tutorial(site, START)
    site.shell("systemctl stop orlop; rm -r /var/lib/orlop/data", "m3")
    site.follow(MEMBER_DOWN, "One member is down")
    expect_cluster(site, ["m1", "m2", "m3"])
    site.destroy("m3")
    site.follow(SERVERS, "Add a member", 1)
    site.follow(SERVERS, "Replace a member")
    expect_cluster(site, ["m1", "m2", "m4"])
    site.follow(SERVERS, "Remove a member")
    expect_cluster(site, ["m1", "m2"])
    site.follow(SERVERS, "Add a member", 1)
    site.shell("echo TOKEN | /opt/orlop/orlopctl join", "m3")  # the plan of the recovery names it
    put(site, "greeting", "hello")
    expect_cluster(site, ["m1", "m2", "m3"])
    site.destroy("m2", "m3", "m4")
    until(lambda: site.machine("m1").attempt_sh("/opt/orlop/orlopctl get greeting").returncode != 0, "the loss of quorum")
    site.follow(QUORUM, "Lost quorum")
    site.follow(SERVERS, "Add a member")
    expect_cluster(site, ["m1", "m4"])


def look_into_old_data(site):
    site.shell("orlopctl del /registry/configmaps/shop/prices")
    for section in "List and read", "Compare, and bring back a key", "Bring back a namespace":
        site.follow(OLD_DATA, section)
    for key, value in ("app/color", "blue"), ("/registry/configmaps/shop/prices", "uid"), ("greeting", "right"):
        expect(value in site.shell(f"orlopctl get {key} | cat"), f"{key} lacks {value}")


@procedure((BACKUP, *TO_A_BUCKET, "Rehearse a recovery"), (NAMESPACE,), (POINT_IN_TIME,), (OLD_DATA,), (ALL_LOST,),
           on=ManagedSite)
def back_up_and_restore_a_cluster_from_init(site):
    set_up(site)
    for section in TO_A_BUCKET:
        site.follow(BACKUP, section)
    put(site, "greeting", "right")
    await_backup(site)
    delete_and_restore_shop(site, NAMESPACE, "A namespace or CRD was deleted")
    site.placeholders["TIME"] = site.shell("sleep 1; date -u +%FT%TZ; sleep 2").strip()
    put(site, "app/color", "blue")
    put(site, "greeting", "wrong")
    await_backup(site)
    site.follow(POINT_IN_TIME, "Point-in-time recovery")
    expect_cluster(site, ["m1", "m2", "m3"], "right")
    look_into_old_data(site)
    put(site, "greeting", "newest")
    await_backup(site)
    recovery_file = site.machine("m1").sh("cat /etc/orlop/recovery.txt")
    site.machine("m5").write("/root/recovery.txt", recovery_file)
    site.follow(BACKUP, "Rehearse a recovery")
    site.destroy("m1", "m2", "m3")
    site.machine("m4").write("/root/recovery.txt", recovery_file)
    site.follow(ALL_LOST, "All servers are lost")
    expect_cluster(site, ["m4"], "newest")


@procedure((ONE_SERVER,), (DAMAGED,), (BACKUP, "Back up to a NAS"), (BACKUP_FAILS,), on=ManagedSite)
def set_up_and_recover_a_single_server(site):
    follow_tutorial(site, ONE_SERVER)
    for section in "A single server is damaged", "Without init":
        site.shell("systemctl stop orlop; rm -r /var/lib/orlop/data/member/wal; systemctl start --no-block orlop")
        site.follow(DAMAGED, section)
        expect_cluster(site, ["m1"])
    site.shell("mkdir -p /mnt/backup")
    site.follow(BACKUP, "Back up to a NAS")
    await_backup(site)
    expect("/mnt/backup" in site.follow(BACKUP_FAILS, "Find the cause"), "the commands do not show the target")


def fill_the_quota(site):
    site.shell("orlopctl quota remove '/registry/*/'")  # it would stop these events at half of the quota
    site.shell(f"echo ETCD_QUOTA_BACKEND_BYTES=2000000 >> {FILES}/member.env; systemctl restart orlop")
    site.shell("head -c 200000 /dev/urandom > value; while orlopctl put /registry/events/$((++n)) < value; do :; done")
    until(lambda: "NOSPACE" in site.shell("orlopctl alarm list"), "the NOSPACE alarm")


@procedure((ALERTS,), (DISK_FULL,), (NOSPACE,), (TWO_SERVERS,), (KEYS,), on=ManagedSite)
def repair_one_server_of_init_and_add_a_second(site):
    set_up(site, ONE_SERVER)
    put(site, "app/color", "blue")
    site.follow(KEYS, "Keys were deleted or overwritten")
    expect_equal(site.shell("orlopctl get app/ --prefix | cat"), "", "the keys under app/")
    fill_the_quota(site)
    for section in "OrlopQuotaNearlyReached", "OrlopPrefixGrows":
        site.follow(ALERTS, section)
    site.follow(DISK_FULL, "Find what fills the disk")
    expect("/registry/events/" in site.follow(DISK_FULL, "The store fills the disk"), "du does not show the resource")
    site.follow(NOSPACE, "Database space exceeded")
    expect_equal(site.shell("orlopctl alarm list | cat"), "", "the alarms after the runbook")
    site.shell("echo TOKEN | /opt/orlop/orlopctl join", "m2")
    site.follow(TWO_SERVERS, "Add the witness")
    until(lambda: "either member can take over" in site.shell("orlopctl doctor | cat || true"), "the witness's vote", poll_seconds=1)
    site.destroy("m1")
    put(site, "written", "alone", "m2")
