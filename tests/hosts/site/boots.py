"""What a host has after a boot and after an upgrade: its files, and a gateway that does not depend on k3s's unit."""
from power_cuts import CTL, datastore_of_k3s, migration
from testlib import RELEASES, expect, expect_equal, released, test, until
from testlib.host import DROP_IN
from testlib.images import add_program, copy_disk, orlop_image
from testlib.lan import Network
from testlib.systemd_host import SystemdHost

GATEWAY = "orlop-gateway"


def refuse_storage_in_memory(host: SystemdHost) -> None:
    overlay = "mkdir -p {0}/u {0}/w; mount -t overlay -o lowerdir=/srv,upperdir={0}/u,workdir={0}/w none"
    for mount, path, is_refused in (("mount -t tmpfs none", "/var/lib/orlop", True), (overlay.format("/run/o"), "/etc/orlop", True),
                                    (overlay.format("/var/o"), "/etc/orlop", False)):
        host.sh(f"mkdir {path}; {mount} {path}")
        plan = host.attempt_sh(f"{CTL} init --k3s --dry-run")
        expect(f"them: {path}." in (plan.stderr if is_refused else plan.stdout) and bool(plan.returncode) == is_refused, str(plan))
        host.sh(f"umount {path}; rmdir {path}")


def expect_failed_trial(host: SystemdHost, command: str, fault: str, repair: str, named: str) -> None:
    before = host.show("MainPID", "k3s orlop")
    host.sh(fault)
    done = host.attempt_sh(command)
    expect("would not start" in done.stderr and named in done.stderr, str(done))
    expect_equal(host.show("MainPID", "k3s orlop"), before, f"the processes after `{fault}`")
    host.sh(repair)


def refuse_a_migration_that_would_not_start(host: SystemdHost, command: str) -> None:
    expect_failed_trial(host, command, "install -d -m 700 /etc/orlop", "chmod o+x /etc/orlop", "chmod o+x /etc/orlop")
    expect_failed_trial(host, command, "echo ETCD_AUDIT_LOG=/etc/audit >/etc/default/orlop", "rm /etc/default/orlop", "/etc/audit")


def upgrade_beside_k3s(host: SystemdHost) -> None:
    before = host.show("MainPID", f"k3s {GATEWAY}")
    expect_failed_trial(host, f"{CTL} upgrade --yes", "echo ETCD_LISTEN_METRICS_URLS=http://10.0.0.99:2381 >/etc/default/orlop",
                        "rm /etc/default/orlop", "10.0.0.99")
    host.ctl("upgrade", "--yes")
    expect_equal(host.show("MainPID", f"k3s {GATEWAY}"), before, "the processes of k3s and the gateway after the upgrade")
    expect_equal(host.sh(f"stat -c %a /{DROP_IN}"), "644\n", "the mode of the drop-in")
    expect_equal(host.show("OOMScoreAdjust", f"orlop {GATEWAY}").split(), ["-999"] * 2, "the OOM scores")
    expect_equal([host.show("ProtectSystem", unit) for unit in ("orlop", GATEWAY)], ["full", "strict"], "the sandboxes")
    expect_equal(host.show("ReadWritePaths"), "-/etc/orlop/managed", "the paths that the member's unit names")
    host.sh("systemctl restart k3s")
    renewed = host.show("MainPID", GATEWAY)
    host.sh(f"cmp /proc/{renewed}/exe /opt/orlop/orlop; grep :23790 /{DROP_IN}; systemctl stop k3s; systemctl start k3s")
    expect_equal(host.show("MainPID", GATEWAY), renewed, "the current gateway after a restart of k3s")
    host.sh(f"grep managed/k3s.key /proc/{renewed}/maps")


def start_k3s_without_its_drop_in(host: SystemdHost) -> None:
    host.write("/etc/systemd/system/k3s.service.d/other.conf", "[Service]\nEnvironment=K3S_CONFIG_FILE=/etc/other.yaml\n")
    expect(host.attempt_sh("systemctl daemon-reload; systemctl restart k3s").returncode, "k3s has started")
    host.sh("rm /etc/systemd/system/k3s.service.d/other.conf; systemctl daemon-reload; systemctl reset-failed k3s")


def start_k3s_beside_a_failing_gateway(host: SystemdHost) -> None:
    host.write(f"/etc/systemd/system/{GATEWAY}.service.d/obstacle.conf", "[Service]\nExecStartPre=test ! -e /etc/obstacle\n")
    host.sh(f"touch /etc/obstacle; systemctl daemon-reload; systemctl stop {GATEWAY}; systemctl restart k3s")
    expect_equal(datastore_of_k3s(host), "orlop", "k3s's datastore without a gateway")
    host.sh("rm /etc/obstacle")
    until(lambda: host.show("ActiveState", GATEWAY) == "active", "the gateway to return")


def keep_shares_out_of_the_sandbox(host: SystemdHost) -> None:
    expect_equal(host.show("ProtectHome", f"orlop {GATEWAY}").split(), ["yes"] * 2, "ProtectHome")
    host.sh("echo 'nas:/home /home nfs noauto' >>/etc/fstab; rmdir /srv; install -d -o orlop /usr/local/srv; ln -s usr/local/srv /srv")
    host.ctl("join", "--yes")
    expect_equal(host.show("ProtectHome,ProtectSystem", f"orlop {GATEWAY}").split(), ["no", "full"] * 2,
                 "the sandboxes with a share at /home")
    host.sh(f"nsenter --target={host.show('MainPID')} --mount sh -c 'touch /srv/a /mnt/a /etc/orlop/managed/a && ! touch /etc/a'")


@test
def the_gateway_runs_from_the_boot_until_the_server_leaves() -> None:
    disk = copy_disk(orlop_image())
    for program in "orlop", "orlopctl", "orloputl":
        add_program(disk, f"{released(RELEASES[-1])}/{program}", f"opt/old/{program}")
    host = SystemdHost(Network(), "one", disk=disk)
    refuse_storage_in_memory(host)
    command = migration(host)
    refuse_a_migration_that_would_not_start(host, command)
    host.sh(command.replace(CTL, "/opt/old/orlopctl"))
    upgrade_beside_k3s(host)
    start_k3s_without_its_drop_in(host)
    start_k3s_beside_a_failing_gateway(host)
    keep_shares_out_of_the_sandbox(host)
    host.sh("systemctl disable k3s")
    host.power_off()
    host.boot()
    until(lambda: host.show("ActiveState", GATEWAY) == "active", "the gateway to start without k3s")
    host.ctl("leave", "--force", "--yes")
    expect_equal((host.show("MainPID", GATEWAY), host.sh(f"find /etc -name {GATEWAY}.service")), ("0", ""), "the gateway after `leave`")
