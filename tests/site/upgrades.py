"""Other programs for a managed cluster under systemd. These tests run with --long."""
import re
import shutil
from pathlib import Path

from host import current_packages
from machines import Machine, Network, copy_disk, image_without_k3s
from testlib import LONG, VERSIONS, expect, expect_equal, finish, released, run, test

OLD = "0.6.0"


def old_host(network, name, number):
    host, build = Machine(network, name, number, copy_disk(image_without_k3s())), released(VERSIONS[OLD])
    Path(host.root, "opt/old").mkdir()
    for program in "orlop", "orlopctl", "orloputl":
        shutil.copy(f"{build}/{program}", f"{host.root}/opt/old")
        for library in re.findall(r"=> (/\S+)", run("ldd", f"{build}/{program}")):
            if not Path(host.root + library).exists():
                shutil.copy(library, f"{host.root}/usr/lib")
    return host


def old_cluster(size):
    network = Network()
    first, *others = hosts = [old_host(network, f"host{number}", number) for number in range(1, size + 1)]
    token = re.search(r"orlop1\S+", first.run("/opt/old/orlopctl init --k3s --yes"))[0]
    for host in others:
        host.run(f"/opt/old/orlopctl join --yes {token}")
    return hosts


def runs_from(host, directory):
    return host.attempt(f"cmp /proc/{host.show('MainPID')}/exe {directory}/orlop").returncode == 0


def downtime(host):
    return [int(host.show(f"Active{edge}TimestampMonotonic")) for edge in ("Exit", "Enter")]


def refuse_without_health(hosts):
    hosts[2].run("systemctl stop orlop")
    for command in "upgrade", "join":
        refused = hosts[0].attempt(f"/opt/orlop/orlopctl {command} --yes --wait 1s")
        expect("does not serve" in refused.stderr and runs_from(hosts[0], "/opt/old"), refused.stdout + refused.stderr)
        hosts[0].ctl("put greeting hello --command-timeout 1m")
    hosts[2].run("systemctl start orlop")


def refuse_broken_programs(host):
    host.run("cp -r /opt/old /var/broken; truncate --size 4096 /var/broken/orlop")
    refused = host.attempt("/opt/orlop/orlopctl upgrade /var/broken --yes --force")
    expect("does not run on this host" in refused.stderr and runs_from(host, "/usr/local/bin"), refused.stdout + refused.stderr)


def a_cluster_is_upgraded_one_member_at_a_time_and_rolled_back():
    hosts = old_cluster(3)
    refuse_without_health(hosts)
    refuse_broken_programs(hosts[0])
    for command, directory in ("/opt/orlop/orlopctl upgrade", "/opt/orlop"), ("/usr/local/bin/orlopctl upgrade /opt/old", "/opt/old"):
        for upgrade in [host.spawn(f"{command} --yes") for host in hosts]:
            finish(upgrade)
        edges = [edge for period in sorted(map(downtime, hosts)) for edge in period]
        expect_equal(edges, sorted(edges), "the times at which the members stopped and were ready again")
        for host in hosts:
            expect(runs_from(host, directory), f"{host.name} does not run the server in {directory}")
            expect_equal(host.run("/usr/local/bin/orlopctl get '' --prefix --command-timeout 1m"), "greeting\nhello\n", "the keys")
        before = hosts[0].show("MainPID")
        hosts[0].ctl(f"upgrade {directory} --yes")
        expect_equal(hosts[0].show("MainPID"), before, "the process after a repeated upgrade")


def packages_replace_loose_programs():
    """The libraries that the packages depend on are there, but dpkg does not know them."""
    (host,) = old_cluster(1)
    host.ctl("put greeting hello")
    host.run("rm /usr/lib/liborlop*; dpkg --install --force-depends " + " ".join(map(host.copy, current_packages())))
    expect(runs_from(host, "/usr/bin"), "the loose server still runs")
    expect_equal(host.run("ls /usr/local/bin"), "", "the loose programs")
    host.run("grep =-/usr/bin/orlopctl /etc/systemd/system/k3s.service.d/orlop.conf; ls /usr/share/orlop/alerts.yml")
    expect("packages" in host.attempt("/opt/orlop/orlopctl upgrade /opt/old --yes").stderr, "loose programs were accepted")
    host.power_off()
    host.boot()
    host.run("orlopctl endpoint health --wait 2m")
    expect_equal(host.run("orlopctl get greeting"), "greeting\nhello\n", "the key")
    expect("last member" in host.attempt("orlopctl uninstall --yes").stderr, "the cluster ended without --force")
    expect("/var/lib/orlop/data.aside-1" in host.run("orlopctl uninstall --force --yes; test ! -e /usr/bin/orlop"), "no data is listed")


if LONG:
    test(a_cluster_is_upgraded_one_member_at_a_time_and_rolled_back)
    test(packages_replace_loose_programs)
