"""The procedures for deploying, operating and migrating a cluster without `orlopctl init`."""
import json
import os
import re
import shutil
import signal

from hosts import Site, procedure
from testlib import BUILD, RELEASES, Clock, expect, expect_equal, released

DEPLOY = "docs/deploy/cluster.md"
OPERATE, RECOVER, AUTO_JOIN = "docs/deploy/operate.md", "docs/deploy/recover.md", "docs/deploy/auto-join.md"
FROM_ETCD, ROLL_BACK = "docs/migrate/from-etcd.md", "docs/migrate/roll-back.md"
DRILL = "docs/deploy/drill.md"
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


def restore_a_snapshot(site: Site) -> None:
    site.shell("for i in 1 2 3; do scp restore.db root@10.0.0.$i:restore.db; done")
    site.follow(RECOVER, "Restore a backup", 1)
    site.follow(RECOVER, "Restore a snapshot")
    site.follow(RECOVER, "Restore a backup", 3)


def start_empty(site: Site, *names: str) -> None:
    for name in names:
        site.shell("systemctl start --no-block orlop", name)
    site.shell("orlopctl endpoint health --wait 10m")


@procedure((RECOVER, "Restore a snapshot"))
def migrate_from_a_snapshot_of_etcd(site: Site) -> None:
    deploy_etcd(site)
    site.shell(f"{os.environ['CLIENTS']}/etcdctl --endpoints https://10.0.0.1:2379 {CERTIFICATES} snapshot save restore.db")
    for host in site.members:
        site.shell("cp /etc/default/etcd /etc/default/orlop", host.name)
        host.services["etcd"].stop(signal.SIGKILL)
    restore_a_snapshot(site)
    expect_everywhere(site, {"greeting": "hello"})


@procedure((OPERATE, "Back up"), (RECOVER, "Restore a backup"))
def restore_three_members_from_a_backup(site: Site) -> None:
    backup = "--target file:///mnt/backup --backup-key-file backup.key"
    deploy(site)
    site.follow(OPERATE, "Back up")
    expect(", current, " in site.shell(f"orloputl backup keys {backup}"), "the backup does not use the key")
    put(site, "after-the-base-backup", "1")
    revision = json.loads(site.shell("orlopctl get greeting -w json"))["header"]["revision"]
    site.shell(f"until orloputl backup restore restore.db {backup} --revision {revision}; do sleep 0.2; done")
    for host in site.members:
        destroy(site, host.name)
    site.follow(RECOVER, "Restore a backup")
    put(site, "after-the-restore", "2")
    expect_everywhere(site, {"greeting": "hello", "after-the-base-backup": "1", "after-the-restore": "2"})
    restore_a_snapshot(site)
    expect_everywhere(site, {"greeting": "hello", "after-the-base-backup": "1"})


@procedure((DRILL,))
def a_nightly_drill_and_a_staging_copy(site: Site) -> None:
    deploy(site)
    site.follow(OPERATE, "Back up")
    site.follow(DRILL, "Run the drill")
    expect("hello" in site.follow(DRILL, "Make a staging copy"), "the copy lacks the key")
    site.shell("orloputl backup keygen other.key; mv other.key backup.key; sh drill.sh && exit 1; [ $? = 13 ]")


@procedure((AUTO_JOIN, "Restore automatically"))
def restore_automatically(site: Site) -> None:
    clock = Clock()
    for host in site.members:
        host.settings |= clock.env
    deploy(site)
    site.follow(AUTO_JOIN, "Restore automatically", 1)
    site.follow(OPERATE, "Back up")
    site.follow(AUTO_JOIN, "Restore automatically", 2)
    for host in site.members:
        destroy(site, host.name)
    clock.set_offset(600)
    start_empty(site, "m1", "m2", "m3")
    expect_everywhere(site, {"greeting": "hello"})


@procedure((OPERATE, "Add a witness"))
def fail_over_between_two_servers(site: Site) -> None:
    site.follow(DEPLOY, "Create the certificates")
    site.follow(DEPLOY, "Start the members", 1)
    for host in site.members[:2]:
        host.settings |= {"ETCD_ELECTION_TIMEOUT": "4000"}  # a paused member does not count as failed
        site.shell("sed -i 's/,m3=.*//' /etc/default/orlop; systemctl start --no-block orlop", host.name)
    site.shell(f"orlopctl cluster add prod --endpoints https://10.0.0.1:2379,https://10.0.0.2:2379 {CERTIFICATES};"
               "orlopctl cluster use prod; orlopctl endpoint health --wait 2m")
    site.follow(OPERATE, "Add a witness")
    site.shell("until (orlopctl doctor || true) | grep 'either member can take over'; do sleep 1; done")
    site.shell("systemctl stop orlop", "m1")
    put(site, "written", "alone")


@procedure((AUTO_JOIN, "Turn on auto-join"), (RECOVER, "Lost quorum"))
def lose_a_disk_and_then_quorum_with_auto_join(site: Site) -> None:
    deploy(site)
    before = site.shell("orlopctl member list")
    site.follow(AUTO_JOIN, "Turn on auto-join")
    destroy(site, "m3")
    start_empty(site, "m3")
    expect_everywhere(site, {"greeting": "hello"})
    expect(site.shell("orlopctl member list") != before, "the member kept its ID")
    destroy(site, "m2")
    destroy(site, "m3")
    site.follow(RECOVER, "Lost quorum")
    put(site, "written", "alone")
    start_empty(site, "m2", "m3")
    expect_everywhere(site, {"greeting": "hello", "written": "alone"})


@procedure((RECOVER, "Replace a member"))
def replace_a_member(site: Site) -> None:
    deploy(site)
    destroy(site, "m3")
    put(site, "written-without", "m3")
    site.follow(RECOVER, "Replace a member")
    expect_everywhere(site, {"greeting": "hello", "written-without": "m3"})


@procedure((OPERATE, "Upgrade"))
def rolling_upgrade_from_the_last_release(site: Site) -> None:
    for host in site.members:
        host.install(released(RELEASES[-1]))
    deploy(site)
    site.follow(OPERATE, "Upgrade")
    for host in site.members:
        expect_equal(os.readlink(f"/proc/{host.services['orlop'].process.pid}/exe"), os.path.realpath(f"{BUILD}/orlop"),
                     f"the program on {host.name}")
    put(site, "upgraded", "yes")
    expect_everywhere(site, {"greeting": "hello", "upgraded": "yes"})


@procedure((DEPLOY,), ("docs/deploy/systemd.md",), (OPERATE, "Renew certificates"))
def deploy_and_secure_a_cluster(site: Site) -> None:
    deploy(site)
    report = site.shell("orlopctl doctor || true")
    expect("members are reachable" in report and "peer port" not in report, f"doctor: {report}")
    site.shell("curl -fsS http://10.0.0.1:2381/metrics | grep etcd_server_has_leader")
    site.follow(OPERATE, "Renew certificates")
    shown = site.shell("openssl s_client -connect 10.0.0.1:2379 -CAfile ca.crt -cert root.crt -key root.key < /dev/null 2> /dev/null")
    expect((site.admin.dir / "m1.crt").read_text() in shown, "the member presents another certificate")
    site.follow("docs/deploy/systemd.md", "Allow another directory")
