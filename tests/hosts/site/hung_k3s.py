"""k3s's unit has no start timeout, so systemd never reports a start that hangs."""
from power_cuts import migration
from testlib import expect, test, until
from testlib.images import copy_disk, orlop_image
from testlib.lan import Network
from testlib.systemd_host import SystemdHost

OVERRIDE = "/etc/systemd/system/k3s.service.d/zz-test.conf"


def start_k3s_after(host, program):
    host.write(OVERRIDE, f"[Service]\nExecStartPost={program}\n")
    host.sh("systemctl daemon-reload; systemctl stop k3s; systemctl start --no-block k3s")


def reports(host, text):
    return any(text in finding for finding in host.findings())


@test
def doctor_reports_a_k3s_that_hangs_in_its_start():
    host = SystemdHost(Network(), "one", 1, copy_disk(orlop_image()))
    host.sh(migration(host))
    start_k3s_after(host, "/bin/sleep infinity")
    until(lambda: reports(host, "k3s is not ready, and has been starting for"), "doctor to report the start")
    start_k3s_after(host, "/bin/true")
    until(lambda: host.show("ActiveState", "k3s") == "active", "k3s to be ready")
    expect(not reports(host, "k3s is not ready"), "doctor reports a k3s that is ready")
