"""The troubleshooting pages whose commands stand in the sentences of their steps, on a cluster from `orlopctl init`."""
import json
import re

from hosts import procedure
from managed import BACKUP, ONE_SERVER, QUORUM, await_backup, expect_cluster, put, set_up
from managed_hosts import ManagedSite
from pages import inline_commands
from testlib import expect, expect_equal, run, until
from testlib.findings import advised, await_finding

CORRUPT, HISTORIES, STOLEN_KEYS, TWO_CLUSTERS = (f"docs/troubleshooting/{name}.md" for name in (
    "corrupt", "backup-histories", "stolen-keys", "two-clusters"))
SERVERS = ["m1", "m2", "m3"]
RECOVERY_FILE = "/etc/orlop/recovery.txt"
NO_SUCH_UNIT = 5  # these hosts have no k3s; systemctl still stops the other units


def steps_of(site, page, section):
    """A function that runs the first command of a step on each given host, and returns the last output."""
    def step(number, *names):
        command = inline_commands(page, section, number)[0]
        if command.startswith("systemctl stop k3s"):
            command += f" || [ $? = {NO_SUCH_UNIT} ]"
        return [site.shell(command, name) for name in names][-1]
    return step


def raise_corrupt(site, name):
    """Without a name, the alarm is that of a cluster in which no majority agrees."""
    member_id = int(re.search(rf"(\w+), started, {name}", site.shell("orlopctl member list | cat"))[1], 16) if name else 0
    connection = site.machine("m1").connect_to_member()
    connection.request("POST", "/v3/maintenance/alarm", json.dumps({"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": member_id}))
    expect_equal(connection.getresponse().status, 200, "the status of the request for the alarm")


def copy_data(source, target, mount_point):
    """Root owns the copy, as after `cp -r`."""
    target.sh(f"mkdir -p {mount_point}/var/lib/orlop")
    run("cp", "-a", source.data, f"{target.root}{mount_point}/var/lib/orlop")
    target.sh(f"chown -R root: {mount_point}/var/lib/orlop")


@procedure(on=ManagedSite)
def end_the_corrupt_alarm_and_replace_stolen_keys(site):
    set_up(site)
    raise_corrupt(site, "m3")
    step = steps_of(site, CORRUPT, "The CORRUPT alarm")
    for number, name in enumerate(("m3", "m3", "m1", "m3", "m1"), 1):
        step(number, name)
    put(site, "greeting", "repaired")
    expect_cluster(site, SERVERS, "repaired")

    raise_corrupt(site, None)
    finding = await_finding(site.machine("m1"), "alarm_corrupt")
    expect("no majority agrees" in finding["what"], str(finding))
    step = steps_of(site, CORRUPT, "If no majority agrees")
    step(1, *SERVERS)
    for name in "m2", "m3":
        step(3, name)
        expect_equal(site.shell("orlopctl alarm list | cat"), "", "the alarms after the restore")
        expect_cluster(site, SERVERS, "repaired")

    old_authority, site.placeholders["FILE"] = site.shell("cat /etc/orlop/managed/client-ca.crt"), RECOVERY_FILE
    step = steps_of(site, STOLEN_KEYS, "Keys were stolen")
    step(1, *SERVERS)
    site.shell(inline_commands(STOLEN_KEYS, "Keys were stolen", 3)[0].removesuffix(" --backup-target URL"))
    for name in SERVERS[1:]:
        site.shell("echo TOKEN | orlopctl join", name)
        expect(old_authority not in site.shell("cat /etc/orlop/managed/client-ca.crt", name), f"{name} trusts the old keys")
    expect_cluster(site, SERVERS, "repaired")


@procedure(on=ManagedSite)
def choose_one_of_two_clusters_and_recover_from_a_lost_disk(site):
    set_up(site)
    site.follow(BACKUP, "Back up to an S3 server at home")
    await_backup(site)
    for name in SERVERS[1:]:
        site.machine(name).plug_into(1)
    until(lambda: site.machine("m1").attempt_sh("/opt/orlop/orlopctl get greeting").returncode != 0, "the loss of quorum")
    site.shell("orlopctl recover --yes")
    put(site, "greeting", "kept")
    put(site, "greeting", "given-up", "m2")
    step = steps_of(site, TWO_CLUSTERS, "Two clusters")
    step(2, "m2", "m3")
    site.shell(inline_commands(TWO_CLUSTERS, "Two clusters", 2)[1], "m2")
    step(3, "m2", "m3")
    for name in SERVERS[1:]:
        site.machine(name).plug_into(0)
    for number in 4, 5:
        step(number, "m1")
    for name in SERVERS[1:]:
        site.shell("echo TOKEN | orlopctl join", name)
    expect_cluster(site, SERVERS, "kept")

    site.shell("systemctl stop orlop")
    for name in SERVERS[1:]:  # away from the bucket: a new leader uploads at once, whatever the backup's delay
        site.machine(name).plug_into(1)
    put(site, "greeting", "newest", "m2")
    lost = site.machine("m2")
    site.destroy("m2", "m3")
    site.shell("systemctl start --no-block orlop")
    copy_data(lost, site.machine("m1"), "/mnt/m2")
    site.shell("mount --bind -o ro /mnt/m2 /mnt/m2")
    step = steps_of(site, QUORUM, "If a lost server's disk is readable")
    plan = step(2, "m1")
    expect("The newest data is in /mnt/m2/" in plan, f"the plan passes over the disk: {plan}")
    step(3, "m1")
    site.shell("echo TOKEN | /opt/orlop/orlopctl join", "m4")
    expect_cluster(site, ["m1", "m4"], "newest")

    raise_corrupt(site, "m1")
    expect("no quorum without it" in await_finding(site.machine("m4"), "alarm_corrupt")["what"], "the alarm has other advice")
    step = steps_of(site, CORRUPT, "If the others have no quorum")
    for number in 1, 2:
        step(number, "m4")
    expect_equal(site.shell("orlopctl alarm list | cat"), "", "the alarms after the restore")
    expect_cluster(site, ["m1", "m4"], "newest")


@procedure(on=ManagedSite)
def return_to_the_writes_that_a_revert_has_undone(site):
    set_up(site, ONE_SERVER)
    site.follow(BACKUP, "Back up to an S3 server at home")
    await_backup(site)
    site.shell("systemctl stop orlop; cp -a /var/lib/orlop/data reverted; systemctl start orlop")
    put(site, "greeting", "undone")
    await_backup(site)
    site.shell("systemctl stop orlop; rm -r /var/lib/orlop/data; mv reverted /var/lib/orlop/data; systemctl start orlop")
    put(site, "greeting", "since")
    finding = await_finding(site.machine("m1"), "backup_not_chosen")
    expect("would need --history" in finding["what"], str(finding))
    site.placeholders["OTHER"] = advised(finding, "orloputl backup log --history")[-1]
    step = steps_of(site, HISTORIES, "The backup has writes that this cluster lacks")
    expect("UPDATE, greeting" in step(1, "m1"), "the undone write is not listed")
    step(3, "m1")
    expect_cluster(site, ["m1"], "undone")
