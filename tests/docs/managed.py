"""Parts 1 to 3 of the manual, on a cluster from `orlopctl init`."""
import json
import re
from pathlib import Path

from hosts import procedure
from managed_hosts import ManagedSite
from testlib import expect, expect_equal, until

START, BROKEN = "docs/start/cluster.md", "docs/troubleshooting.md"
ALERTS, BACKUP, CLIENTS, MONITORING, SERVERS, ACCESS, SETTINGS, TWO_SERVERS, UNINSTALL, UPGRADE = (f"docs/operate/{name}.md" for name in (
    "alerts", "backup", "clients", "monitoring", "replace-member", "security", "settings", "two-servers", "uninstall", "upgrade"))
FILES = "/etc/orlop/managed"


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


def set_up(site, *steps):
    site.follow(START, "Create the cluster", *steps)
    put(site, "greeting", "hello")


def await_backup(site):
    revision = json.loads(site.shell("orlopctl get greeting -w json | cat"))["header"]["revision"]
    listing = "AWS_ACCESS_KEY_ID=KEY AWS_SECRET_ACCESS_KEY=SECRET orloputl backup list --target s3://bucket/site -w json | cat"
    until(lambda: any(int(end) >= revision for end in re.findall(r'"toRevision":(\d+)', site.shell(listing))), "the backup", poll_seconds=1)


def monitor(site):
    site.follow(MONITORING, "Check health")
    url = re.search(r"http://\S+", site.follow(MONITORING, "Open the dashboard"))[0]
    expect("<html" in site.shell(f"curl -fsSL -b jar -c jar '{url}'"), "the dashboard does not open")
    site.follow(MONITORING, "Set up Prometheus and Grafana")


def upgrade(site):
    """The new release is this one with a byte appended."""
    for name in site.machines:
        site.shell("cp -r /opt/orlop orlop-new; echo >> orlop-new/orlop", name)
    site.follow(UPGRADE, "Rolling upgrade")
    for name, machine in site.machines.items():
        site.shell(f"cmp orlop-new/orlop /proc/{machine.show('MainPID')}/exe", name)


def control_access(site):
    site.follow(ACCESS, "Let a client in")
    site.follow(ACCESS, "Enable authentication")
    until(lambda: as_client(site, "/root/alice", "put app/color blue").returncode == 0, "a write within the role")
    expect("permission denied" in as_client(site, "/root/alice", "put other blue").stderr, "a write outside the role is not denied")
    site.follow(ACCESS, "Lock a client out")
    until(lambda: as_client(site, "/root/alice", "get app/color").returncode != 0, "the revocation")


@procedure((START,), (MONITORING,), (UPGRADE,), (SETTINGS,), (CLIENTS,), (ACCESS,), (UNINSTALL,), on=ManagedSite)
def operate_a_cluster_from_init(site):
    set_up(site)
    monitor(site)
    upgrade(site)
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


@procedure((SERVERS,), (BROKEN, "One member is down", "Lost quorum"), on=ManagedSite)
def lose_and_replace_servers_of_init(site):
    set_up(site)
    site.shell("systemctl stop orlop; rm -r /var/lib/orlop/data", "m3")
    site.follow(BROKEN, "One member is down")
    expect_cluster(site, ["m1", "m2", "m3"])
    site.destroy("m3")
    site.follow(SERVERS, "Add a member", 1)
    site.follow(SERVERS, "Replace a member")
    expect_cluster(site, ["m1", "m2", "m4"])
    site.destroy("m2", "m4")
    until(lambda: site.machine("m1").attempt_sh("/opt/orlop/orlopctl get greeting").returncode != 0, "the loss of quorum")
    site.follow(BROKEN, "Lost quorum")
    site.follow(SERVERS, "Add a member")
    expect_cluster(site, ["m1", "m4"])
    site.follow(SERVERS, "Remove a member")
    expect_cluster(site, ["m1"])


@procedure((BACKUP,), (BROKEN, "All data is wrong", "All servers are lost"), on=ManagedSite)
def back_up_and_restore_a_cluster_from_init(site):
    set_up(site)
    for section in "Move the backup off the servers", "Rotate the key", "Save a snapshot":
        site.follow(BACKUP, section)
    put(site, "greeting", "right")
    await_backup(site)
    site.placeholders["TIME"] = site.shell("sleep 1; date -u +%FT%TZ; sleep 2").strip()
    put(site, "greeting", "wrong")
    await_backup(site)
    site.follow(BROKEN, "All data is wrong")
    expect_cluster(site, ["m1", "m2", "m3"], "right")
    put(site, "greeting", "newest")
    await_backup(site)
    for name in "m4", "m5":
        Path(site.machine(name).root, "root/recovery.txt").write_text(site.machine("m1").sh("cat /etc/orlop/recovery.txt"))
    site.follow(BACKUP, "Rehearse a recovery")
    site.destroy("m1", "m2", "m3")
    site.follow(BROKEN, "All servers are lost")
    expect_cluster(site, ["m4"], "newest")


def fill_the_quota(site):
    site.shell(f"echo ETCD_QUOTA_BACKEND_BYTES=2000000 >> {FILES}/member.env; systemctl restart orlop")
    site.shell("head -c 200000 /dev/urandom > value; while orlopctl put /registry/events/$((++n)) < value; do :; done")
    until(lambda: "NOSPACE" in site.shell("orlopctl alarm list"), "the NOSPACE alarm")


@procedure((ALERTS,), (TWO_SERVERS,), (BROKEN, "Keys were deleted or overwritten", "A single server is damaged"), on=ManagedSite)
def repair_one_server_of_init_and_add_a_second(site):
    set_up(site, 1)
    put(site, "app/newer-than-revision-2", "1")
    site.follow(BROKEN, "Keys were deleted or overwritten")
    expect_equal(site.shell("orlopctl get app/ --prefix | cat"), "", "the keys under app/")
    fill_the_quota(site)
    for section in "OrlopQuotaNearlyReached", "OrlopPrefixGrows", "NOSPACE":
        site.follow(ALERTS, section)
    expect_equal(site.shell("orlopctl alarm list | cat"), "", "the alarms after the runbook")
    site.shell("systemctl stop orlop; rm -r /var/lib/orlop/data/member/wal; systemctl start --no-block orlop")
    site.follow(BROKEN, "A single server is damaged")
    expect_cluster(site, ["m1"])
    site.shell("orlopctl join TOKEN", "m2")
    site.follow(TWO_SERVERS, "Add the witness")
    until(lambda: "either member can take over" in site.shell("orlopctl doctor | cat || true"), "the witness's vote", poll_seconds=1)
    site.destroy("m1")
    put(site, "written", "alone", "m2")
