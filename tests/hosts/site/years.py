"""Each event takes at most one command on each affected host, and kubectl is the judge."""
import re

from testlib import LONG, attempt, expect, expect_equal, run, test, until
from testlib.host import token_in
from testlib.images import copy_disk
from testlib.lan import S3, Network
from testlib.systemd_host import SystemdHost

LIFETIME = "30s"


class Site:
    def __init__(self):
        self.network, self.hosts, self.events = Network(), [], []
        self.network.start_s3()

    def join(self, name, number, token):
        host = SystemdHost(self.network, name, number)
        host.ctl("join", "--yes", token)
        if LONG:
            host.install_k3s()
        self.hosts.append(host)
        return host

    def judge(self, event):
        """Every API server has a label for each earlier event, and takes one for this."""
        self.events.append(event)
        for host in self.hosts if LONG else self.hosts[:1]:
            host.await_kubectl(f"label --overwrite namespace default {event}=event")
            expect_equal(re.findall(r"([\w-]+)=event", host.await_kubectl("get namespace default --show-labels")), sorted(self.events),
                         f"the events on {host.name}")
        print(f"passed: {event}", flush=True)

    def await_members(self):
        wanted = {host.name: f"https://{host.address}:2380" for host in self.hosts}
        until(lambda: self.hosts[0].voters() == wanted, f"the voters {wanted}")
        self.hosts[0].ctl("endpoint", "health", "--cluster", "--wait", "2m")


def migrate_from_sqlite(site):
    first = SystemdHost(site.network, "one", 1)
    site.hosts.append(first)
    first.install_k3s()
    site.judge("sqlite")
    failed = first.attempt_sh("touch /etc/fail-on-orlop; /opt/orlop/orlopctl init --k3s --yes")
    expect("k3s did not start" in failed.stderr and "as they were before" in failed.stderr, failed.stdout + failed.stderr)
    first.sh("rm /etc/fail-on-orlop; ! systemctl is-active orlop")
    site.judge("failed-migration")
    token = token_in(first.ctl("init", "--k3s", "--yes", f"--certificate-lifetime={LIFETIME}"))
    expect_equal((first.show("User"), first.show("ProtectSystem")), ("orlop", "full"), "the sandbox")
    expect("orlop.service" not in first.show("Wants,Requires", "k3s"), "k3s would start a stopped member")
    site.join("two", 2, token)
    site.join("three", 3, token)


def delete_a_namespace(site):
    host = site.hosts[0]
    until(lambda: site.hosts[2].attempt_sh("/opt/orlop/orloputl backup list").stdout, "the first base backup of the newest server")
    host.kubectl("create namespace shop")
    host.kubectl("--namespace=shop create secret generic password --from-literal=value=secret")
    host.spawn("echo $$ >/run/controllers; exec /opt/kube-controller-manager --kubeconfig=/opt/kubeconfig --secure-port=0 "
               "--leader-elect=false --controllers=namespace-controller 2>/dev/null")
    host.kubectl("delete namespace shop")
    host.sh("kill -9 $(cat /run/controllers)")
    site.hosts[2].ctl("restore", "--namespace", "shop", "--yes")
    expect_equal(host.await_kubectl("--namespace=shop get secret password -o jsonpath={.data.value}"), "c2VjcmV0", "the Secret")


def restore_the_whole_cluster(site):
    """The command is killed after each line that begins a step. Until the members have accepted the restore, nothing changes."""
    first, host = site.hosts[:2]
    host.ctl("snapshot", "save", "/root/good.db")
    for line, restores in ("Preparing the data", False), ("Continue?", False), ("no longer served", True):
        first.await_kubectl("label --overwrite namespace kube-public data=wrong")
        command = f"/opt/orlop/orlopctl restore --whole-cluster /root/good.db --yes={restores}"
        host.terminal(f"echo $$ >/run/restore; exec {command}").wait_for(line)
        host.attempt_sh("kill -9 $(cat /run/restore)")
        site.await_members()
        for server in site.hosts[:None if LONG else 1] if restores else ():
            server.sh("systemctl restart k3s")
        expect_equal("data=wrong" in first.await_kubectl("get namespace kube-public --show-labels"), not restores,
                     f"the label after {line!r}")
    host.ctl("restore", "--whole-cluster", "/var/lib/orlop/data/member.before-restore-1", "--yes")
    until(lambda: "data=wrong" in first.await_kubectl("get namespace kube-public --show-labels"), "the replaced data", poll_seconds=1)


def await_expiry(certificate):
    until(lambda: attempt("openssl", "x509", "-checkend", "0", stdin=certificate).returncode != 0, "its expiry", poll_seconds=1)


def certificate_of(host):
    return (host.files / "k3s.crt").read_text()


def get_a_new_address(site):
    """The member restarts, so the API server connects again, with a certificate that it did not start with."""
    site.hosts[0].move(11)


def clone_a_host(site):
    original = site.hosts[1]
    original.power_off()
    disk = copy_disk(original.root)
    original.boot()
    site.await_members()
    clone = SystemdHost(site.network, "two", 12, disk)
    until(lambda: clone.attempt_sh("journalctl --identifier=orlop | grep -E 'already running|clone'").returncode == 0,
          "the clone's refusal")
    site.judge("clone-runs")
    clone.ctl("leave", "--yes")
    clone.power_off()


def replace_a_dead_host(site):
    site.hosts.pop().power_off()
    site.judge("host-dead")
    site.join("three", 13, site.hosts[1].token())


def lose_power_until_certificates_expire(site):
    for host in site.hosts:
        host.power_off()
    for host in site.hosts:
        await_expiry(certificate_of(host))
    for host in site.hosts:
        host.boot()
    site.await_members()
    site.judge("power-back")
    site.hosts[0].stop()
    site.judge("local-member-stopped")
    site.hosts[0].sh("systemctl start orlop")


def lose_all_hosts(site):
    site.hosts[1].ctl("settings", "set", "--backup-target", "s3://bucket/site", env=S3)
    kept = site.hosts[2].ctl("recovery-file", "/dev/stdout")
    site.judge("remote-backup")
    revision = int(re.search(r'"revision":(\d+)', site.hosts[0].ctl("get", "x", "-w", "json"))[1])
    listing = site.hosts[0].command("/opt/orlop/orloputl", "backup", "list", "--target=s3://bucket/site", "-w", "json", env=S3)
    until(lambda: any(int(end) >= revision for end in re.findall(r'"toRevision":(\d+)', run(*listing))), "the backup")
    while site.hosts:
        site.hosts.pop().power_off()
    first = SystemdHost(site.network, "four", 21)
    site.hosts.append(first)
    first.write("/etc/kept", kept)
    token = token_in(first.ctl("init", "--recover", "/etc/kept", "--yes"))
    first.install_k3s()
    site.join("five", 22, token)
    site.join("six", 23, token)


@test
def a_site_lives_through_its_years():
    site, oldest = Site(), None
    for event in (migrate_from_sqlite, delete_a_namespace, restore_the_whole_cluster, get_a_new_address, clone_a_host, replace_a_dead_host,
                  lose_power_until_certificates_expire, lose_all_hosts):
        if event is get_a_new_address:
            await_expiry(oldest)
        event(site)
        site.await_members()
        site.judge(event.__name__)
        oldest = oldest or certificate_of(site.hosts[0])
