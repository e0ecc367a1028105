"""The elections of real controller managers, on one server and after a second has joined."""
import json
import re
from datetime import datetime

from testlib import expect, expect_equal, test, until
from testlib.host import token_in
from testlib.lan import Network
from testlib.systemd_host import SystemdHost

ATTEMPT, SUCCESS = "ttempting to acquire leader lease", "uccessfully acquired lease"


def logged(host, text):
    """When the controllers of its present k3s have logged that, if they have."""
    found = re.search(rf"^I\d+ (\S+) .*{text}", host.sh("cat /run/controllers.log"), re.M)
    return found and datetime.strptime(found[1], "%H:%M:%S.%f")


def lease(host):
    return json.loads(host.await_kubectl("--namespace=kube-system get lease kube-controller-manager --output=json"))["spec"]


def leaders(*hosts):
    return [host.name for host in hosts if logged(host, SUCCESS)]


def install_k3s(host):
    host.sh("touch /etc/k3s-has-pods")
    host.install_k3s()
    until(lambda: logged(host, ATTEMPT), f"the controllers on {host.name}", poll_seconds=1)


def await_renewal(host):
    before = lease(host)["renewTime"]
    until(lambda: lease(host)["renewTime"] != before, "a renewal", poll_seconds=2)


@test
def an_only_server_has_long_periods_and_a_second_one_obeys_them():
    network = Network()
    one, two = SystemdHost(network, "one", 1), SystemdHost(network, "two", 2)
    one.write("/etc/rancher/k3s/config.yaml", "kube-controller-manager-arg: [concurrent-namespace-syncs=3]\n")
    token = token_in(one.ctl("init", "--k3s", "--yes"))
    install_k3s(one)
    expect_equal(lease(one)["leaseDurationSeconds"], 120, "the duration")
    expect("CATTLE_ELECTION_RETRY_PERIOD=20s" in one.sh(f"cat /proc/{one.show('MainPID', 'k3s')}/environ"), "k3s's own period is short")
    one.sh("grep -q concurrent-namespace-sync[s]=3 /proc/[0-9]*/cmdline")

    one.sh("systemctl restart k3s")
    one.kubectl("create namespace shop")
    one.await_kubectl("--namespace=shop get serviceaccount default")
    waited_s = (logged(one, SUCCESS) - logged(one, ATTEMPT)).seconds  # a second attempt would come after 20
    expect(waited_s < 5, f"the controllers have waited {waited_s} s for their Lease")

    holder = lease(one)["holderIdentity"]
    expect("two minutes" in two.ctl("join", token, "--yes"), "the plan does not name the slow failover")
    install_k3s(two)
    for _ in range(2):  # between them, a Lease with the second server's duration would have expired
        await_renewal(one)
    expect_equal((leaders(one, two), lease(one)["holderIdentity"]), (["one"], holder), "the leaders and the holder")

    one.sh("systemctl restart k3s")
    until(lambda: logged(one, ATTEMPT) and leaders(one, two), "a leader", poll_seconds=1)
    await_renewal(two)
    now = lease(two)
    expect_equal((leaders(one, two), now["leaseDurationSeconds"]), ([now["holderIdentity"].split("_")[0]], 15),
                 "the leaders and the duration")
