"""The procedures for deploying, operating and migrating a cluster."""
import json
import os
import re
import shutil
import signal

from hosts import Site, procedure
from testlib import BUILD, RELEASES, Clock, expect, expect_equal, released, until

DEPLOY = "docs/deploy/cluster.md"
ALERTS, BACKUP, RESTORE = "docs/operate/alerts.md", "docs/operate/backup.md", "docs/operate/restore.md"
AUTO_RESTORE = "docs/operate/auto-restore.md"
FROM_ETCD, ROLL_BACK = "docs/migrate/from-etcd.md", "docs/migrate/roll-back.md"
TWO_SERVERS = "docs/deploy/two-servers.md"
CLIENTS = "docs/operate/clients.md"
CERTIFICATES = "--cacert ca.crt --cert root.crt --key root.key"


def deploy(site: Site) -> None:
    for section in ("Create the certificates", "Start the members", "Check the cluster"):
        site.follow(DEPLOY, section)


def deploy_etcd(site: Site) -> None:
    """The same cluster, but of etcd members."""
    site.follow(DEPLOY, "Create the certificates")
    site.follow(DEPLOY, "Start the members", 1)
    for host in site.members:
        site.shell("mv /etc/default/orlop /etc/default/etcd; systemctl start --no-block etcd", host.name)
    site.follow(DEPLOY, "Check the cluster")


def put(site: Site, key: str, value: str) -> None:
    site.shell(f"until orlopctl put {key} {value}; do sleep 0.2; done")  # there may be an election


def expect_everywhere(site: Site, contents: dict[str, str]) -> None:
    """Three voting members, each with exactly these keys."""
    for host in site.members:
        at = f"orlopctl --endpoints https://{host.address}:2379 {CERTIFICATES}"
        site.shell(f"until {at} get '' --prefix -w jsonl > keys.jsonl; do sleep 0.2; done")
        pairs = [json.loads(line) for line in (site.admin.dir / "keys.jsonl").read_text().splitlines()]
        expect_equal({pair["key"]: pair["value"] for pair in pairs}, contents, f"the keys on {host.name}")
    voters = re.findall(r", started, (m\d), .*, false$", site.shell("orlopctl member list"), re.M)
    expect_equal(sorted(voters), ["m1", "m2", "m3"], "the voting members")


def expect_service(site: Site, unit: str) -> None:
    for host in site.members:
        expect_equal([name for name in host.services if host.is_active(name)], [unit], f"the services on {host.name}")


def destroy(site: Site, name: str) -> None:
    host = site.hosts[name]
    host.services["orlop"].stop(signal.SIGKILL)
    shutil.rmtree(host.dir / "var/lib/orlop/data")


@procedure((FROM_ETCD,), (ROLL_BACK, "Rolling rollback"))
def migrate_from_etcd_and_roll_back(site: Site) -> None:
    deploy_etcd(site)
    site.follow(FROM_ETCD, "Rolling migration")
    expect_service(site, "orlop")
    put(site, "written-on", "orlop")
    site.follow(ROLL_BACK, "Rolling rollback")
    expect_service(site, "etcd")
    expect_everywhere(site, {"greeting": "hello", "written-on": "orlop"})


@procedure((ROLL_BACK, "Roll back the whole cluster at once"))
def roll_back_the_whole_cluster(site: Site) -> None:
    deploy(site)
    for host in site.members:
        site.shell("cp /etc/default/orlop /etc/default/etcd", host.name)
    site.shell("mkdir -p /var/lib/etcd/{default,before-orlop}/member /var/lib/orlop/data.rolled-back/member", "m1")  # leftovers
    site.follow(ROLL_BACK, "Roll back the whole cluster at once")
    site.shell("test ! -e /var/lib/orlop/data", "m1")  # it would block the next import
    expect_service(site, "etcd")
    expect_everywhere(site, {"greeting": "hello"})


@procedure()
def migrate_from_a_snapshot_of_etcd(site: Site) -> None:
    deploy_etcd(site)
    site.shell(f"{os.environ['CLIENTS']}/etcdctl --endpoints https://10.0.0.1:2379 {CERTIFICATES} snapshot save restore.db")
    for host in site.members:
        site.shell("cp /etc/default/etcd /etc/default/orlop", host.name)
        host.services["etcd"].stop(signal.SIGKILL)
    site.follow(RESTORE, "Restore a cluster")
    expect_everywhere(site, {"greeting": "hello"})


@procedure((BACKUP, "Enable continuous backup", "Save a snapshot"), (RESTORE, "Restore a cluster"))
def restore_three_members_from_a_backup(site: Site) -> None:
    deploy(site)
    site.follow(BACKUP, "Enable continuous backup")
    site.follow(BACKUP, "Save a snapshot")
    put(site, "after-the-base-backup", "1")
    revision = json.loads(site.shell("orlopctl get greeting -w json"))["header"]["revision"]
    site.shell(f"until orloputl backup restore restore.db --target file:///mnt/backup --revision {revision}; do sleep 0.2; done")
    for host in site.members:
        destroy(site, host.name)
    site.follow(RESTORE, "Restore a cluster")
    put(site, "after-the-restore", "2")
    expect_everywhere(site, {"greeting": "hello", "after-the-base-backup": "1", "after-the-restore": "2"})


@procedure((BACKUP, "Encrypt the backup", "Rotate the key"), (RESTORE, "Restore from the continuous backup"))
def restore_in_one_command_and_encrypt(site: Site) -> None:
    deploy(site)
    site.follow(BACKUP, "Enable continuous backup")
    site.follow(RESTORE, "Restore from the continuous backup", 1, 2)
    site.shell("rm -r /mnt/backup/*")  # the blocks below expect one cluster there
    site.follow(RESTORE, "Restore from the continuous backup", 3)
    expect_everywhere(site, {"greeting": "hello"})
    site.follow(BACKUP, "Encrypt the backup")
    site.follow(BACKUP, "Rotate the key")


@procedure((AUTO_RESTORE,))
def restore_automatically(site: Site) -> None:
    clock = Clock()
    for host in site.members:
        host.settings |= clock.env
    deploy(site)
    site.follow(AUTO_RESTORE, "Start a new cluster with the flag")
    site.follow(BACKUP, "Enable continuous backup")
    site.follow(AUTO_RESTORE, "Enable it", 2)
    for host in site.members:
        destroy(site, host.name)
    clock.set_offset(600)
    site.follow(AUTO_RESTORE, "After a total loss")
    expect_everywhere(site, {"greeting": "hello"})


@procedure((BACKUP, "An S3 server at home"))
def back_up_to_an_s3_server_at_home(site: Site) -> None:
    (site.dir / "bin/versitygw").symlink_to(f"{os.environ['CLIENTS']}/versitygw")
    site.shell("touch /etc/default/orlop", "m1")  # the package has it
    site.follow(BACKUP, "An S3 server at home")
    site.shell("orlopctl put greeting hello; set -a; . /etc/default/orlop;"
               "until orloputl backup restore has-it.db --target $ETCD_BACKUP_TARGET --revision 2; do sleep 0.2; done", "m1")


@procedure((TWO_SERVERS,))
def fail_over_between_two_servers(site: Site) -> None:
    for host in site.members:
        host.settings |= {"ETCD_ELECTION_TIMEOUT": "4000"}  # a paused member does not count as failed
    site.follow(DEPLOY, "Create the certificates")
    site.follow(DEPLOY, "Start the members", 1)
    site.follow(TWO_SERVERS, "Set up the store")
    site.follow(TWO_SERVERS, "Run a failover drill")


@procedure(("docs/operate/auto-join.md",))
def replace_a_disk_with_auto_join(site: Site) -> None:
    deploy(site)
    before = site.shell("orlopctl member list")
    site.follow("docs/operate/auto-join.md", "Turn it on")
    site.follow("docs/operate/auto-join.md", "Replace a disk or a host")
    expect_everywhere(site, {"greeting": "hello"})
    expect(site.shell("orlopctl member list") != before, "the member kept its ID")


@procedure(("docs/operate/lost-quorum.md",))
def recover_from_lost_quorum(site: Site) -> None:
    for host in site.members:
        host.settings |= {"ETCD_AUTO_JOIN": "true"}
    deploy(site)
    expect_everywhere(site, {"greeting": "hello"})  # the survivor may be a follower
    destroy(site, "m2")
    destroy(site, "m3")
    site.follow("docs/operate/lost-quorum.md", "Recover")
    put(site, "written", "alone")
    for name in "m2", "m3":
        site.shell("systemctl start --no-block orlop", name)
    site.shell("orlopctl endpoint health --wait 2m")
    expect_everywhere(site, {"greeting": "hello", "written": "alone"})


@procedure(("docs/operate/replace-member.md",))
def replace_a_member(site: Site) -> None:
    deploy(site)
    destroy(site, "m3")
    put(site, "written-without", "m3")
    site.follow("docs/operate/replace-member.md", "Replace a member")
    expect_everywhere(site, {"greeting": "hello", "written-without": "m3"})


@procedure(("docs/operate/upgrade.md",))
def rolling_upgrade_from_the_last_release(site: Site) -> None:
    for host in site.members:
        host.install(released(RELEASES[-1]))
    deploy(site)
    site.follow("docs/operate/upgrade.md", "Rolling upgrade")
    for host in site.members:
        expect_equal(os.readlink(f"/proc/{host.services['orlop'].process.pid}/exe"), os.path.realpath(f"{BUILD}/orlop"),
                     f"the program on {host.name}")
    put(site, "upgraded", "yes")
    expect_everywhere(site, {"greeting": "hello", "upgraded": "yes"})


@procedure((DEPLOY,), ("docs/deploy/systemd.md",), ("docs/operate/security.md",), (CLIENTS,), (RESTORE, "Restore keys"))
def deploy_and_secure_a_cluster(site: Site) -> None:
    deploy(site)
    put(site, "app/newer-than-revision-2", "1")
    site.follow(RESTORE, "Restore keys")
    expect_everywhere(site, {"greeting": "hello"})
    site.follow("docs/operate/security.md", "Enable authentication")
    site.follow(CLIENTS, "Stop a runaway client")
    site.follow(CLIENTS, "Set quotas by prefix")
    report = site.shell("orlopctl doctor || true")
    expect("members are reachable" in report and "peer port" not in report, f"doctor: {report}")
    serials = re.findall(r"^serial=(\w+)$", site.follow("docs/operate/security.md", "Renew certificates"), re.M)
    expect(len(serials) == 2 and serials[0] == serials[1], f"the member presents another certificate: {serials}")
    site.follow("docs/deploy/systemd.md", "Allow another directory")


@procedure(("docs/operate/monitoring.md",), (ALERTS,))
def monitor_and_follow_the_runbooks(site: Site) -> None:
    for host in site.members:
        host.settings |= {"ETCD_QUOTA_BACKEND_BYTES": "2000000", "ETCD_USAGE_PREFIX_DEPTH": "2"}
    deploy(site)
    site.follow("docs/operate/monitoring.md", "Check health")
    for section in ("OrlopQuotaNearlyReached", "OrlopPrefixGrows"):
        site.follow(ALERTS, section)
    site.shell("head -c 200000 /dev/urandom > value; while orlopctl put large < value; do :; done")
    until(lambda: "NOSPACE" in site.shell("orlopctl alarm list"), "the NOSPACE alarm")
    site.follow(ALERTS, "NOSPACE")
    expect_equal(site.shell("orlopctl alarm list"), "", "the alarms after the runbook")
