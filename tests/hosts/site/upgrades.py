"""Other programs for a managed cluster under systemd. Most of these tests run only with --long."""
import re

from testlib import LONG, RELEASES, expect, expect_equal, finish, released, test
from testlib.host import token_in
from testlib.images import add_program, copy_disk, current_packages, orlop_image
from testlib.lan import Network
from testlib.releases import VERSIONS
from testlib.systemd_host import SystemdHost


def old_host(network, name, number):
    disk = copy_disk(orlop_image())
    for program in "orlop", "orlopctl", "orloputl":
        add_program(disk, f"{released(RELEASES[-1])}/{program}", f"opt/old/{program}")
    return SystemdHost(network, name, number, disk)


def old_cluster(size):
    network = Network()
    first, *others = hosts = [old_host(network, f"host{number}", number) for number in range(1, size + 1)]
    token = token_in(first.sh("/opt/old/orlopctl init --k3s --yes"))
    for host in others:
        host.sh(f"/opt/old/orlopctl join --yes {token}")
    return hosts


def runs_from(host, directory):
    return host.attempt_sh(f"cmp /proc/{host.show('MainPID')}/exe {directory}/orlop").returncode == 0


def downtime(host):
    return [int(host.show(f"Active{edge}TimestampMonotonic")) for edge in ("Exit", "Enter")]


def refuse_without_health(hosts):
    hosts[2].sh("systemctl stop orlop")
    for command in "upgrade", "join":
        refused = hosts[0].attempt(command, "--yes", "--wait", "1s")
        expect("does not serve" in refused.stderr and runs_from(hosts[0], "/opt/old"), refused.stdout + refused.stderr)
        hosts[0].ctl("put", "greeting", "hello", "--command-timeout", "1m")
    hosts[2].sh("systemctl start orlop")


def refuse_broken_programs(host):
    host.sh("cp -r /opt/old /var/broken; truncate --size 4096 /var/broken/orlop")
    refused = host.attempt("upgrade", "/var/broken", "--yes", "--force")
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
            expect_equal(host.sh("/usr/local/bin/orlopctl get '' --prefix --command-timeout 1m"), "greeting\nhello\n", "the keys")
        before = hosts[0].show("MainPID")
        hosts[0].ctl("upgrade", directory, "--yes")
        expect_equal(hosts[0].show("MainPID"), before, "the process after a repeated upgrade")


def packages_replace_loose_programs():
    """The libraries that the packages depend on are there, but dpkg does not know them."""
    (host,) = old_cluster(1)
    host.ctl("put", "greeting", "hello")
    host.sh("rm /usr/lib/liborlop*; dpkg --install --force-depends " + " ".join(map(host.copy, current_packages())))
    expect(runs_from(host, "/usr/bin"), "the loose server still runs")
    expect_equal(host.sh("ls /usr/local/bin"), "", "the loose programs")
    host.sh("grep Pre=/usr/bin/orlopctl /etc/systemd/system/k3s.service.d/orlop.conf; ls /usr/share/orlop/alerts.yml")
    expect("packages" in host.attempt("upgrade", "/opt/old", "--yes").stderr, "loose programs were accepted")
    host.power_off()
    host.boot()
    host.sh("orlopctl endpoint health --wait 2m")
    expect_equal(host.sh("orlopctl get greeting"), "greeting\nhello\n", "the key")
    expect("last member" in host.attempt_sh("orlopctl uninstall --yes").stderr, "the cluster ended without --force")
    expect("/var/lib/orlop/data.aside-1" in host.sh("orlopctl uninstall --force --yes; test ! -e /usr/bin/orlop"), "no data is listed")


def a_rollback_that_could_lose_data_is_refused():
    """A script stands for an old release."""
    host = SystemdHost(Network(), "host1", 1, copy_disk(orlop_image()))
    host.sh("/opt/orlop/orlopctl init --yes")
    host.sh("mkdir /var/old; cp /opt/orlop/orlopctl /opt/orlop/orloputl /var/old")
    host.write("/var/old/orlop", '#!/bin/sh\n[ "$1" = --version ] || exec /opt/orlop/orlop "$@"\necho "Git SHA: orlop-0.12.0"\n')
    host.sh("chmod +x /var/old/orlop")
    refused = host.attempt("upgrade", "/var/old", "--yes", "--force")
    expect("go back only to 0.14.0" in refused.stderr and runs_from(host, "/opt/orlop"), refused.stdout + refused.stderr)


@test
def an_upgrade_beside_a_member_that_is_too_old_is_refused():
    """The programs in /var/new stand for release 1.0.0, which follows 0.99.0."""
    network = Network()
    first, second = (SystemdHost(network, f"host{number}", number, copy_disk(orlop_image())) for number in (1, 2))
    token = token_in(first.sh("/opt/orlop/orlopctl init --yes"))
    second.sh(f"/opt/orlop/orlopctl join --yes {token}")
    previous = re.escape(list(VERSIONS)[-1])
    first.sh(f"cp -r /opt/orlop /var/new; sed -i 's/{previous}/0.99.0/g' /var/new/orlopctl; rm /var/new/orlop")
    first.write("/var/new/orlop", '#!/bin/sh\n[ "$1" = --version ] || exec /opt/orlop/orlop "$@"\necho "Git SHA: orlop-1.0.0"\n')
    first.sh("chmod +x /var/new/orlop")
    before = first.show("MainPID")
    for command in "upgrade", "upgrade --force", "init", "join":
        refused = first.attempt_sh(f"/var/new/orlopctl {command} --yes")
        expect(refused.returncode == 1 and "the member host2 runs orlop" in refused.stderr, f"{refused}")
        expect_equal(first.show("MainPID"), before, f"the process after {command}")
    for host in second, first:
        host.sh("systemctl stop orlop")
    first.sh("/var/new/orlopctl upgrade --yes; cmp /var/new/orlop /usr/local/bin/orlop")


if LONG:
    test(a_rollback_that_could_lose_data_is_refused)
    test(a_cluster_is_upgraded_one_member_at_a_time_and_rolled_back)
    test(packages_replace_loose_programs)
