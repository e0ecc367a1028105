"""The ways back across k3s's rotations, judged by an API server that must decrypt a Secret."""
from real_k3s import expect_secret
from testlib import expect, expect_equal, test
from testlib.host import K3S
from testlib.lan import Network
from testlib.systemd_host import SystemdHost

CONFIG = "/etc/rancher/k3s/config.yaml"


def rotate(host, token):
    """As docs/operate/k3s.md says, except for the last restart."""
    host.sh(f"/opt/k3s secrets-encrypt rotate-keys; /opt/k3s token rotate --new-token={token}", seconds=600)
    host.ctl("settings", "set", f"--k3s-token-file=/{K3S}/token")


@test
def k3s_starts_after_a_restore_and_a_rollback_across_its_rotations():
    host = SystemdHost(Network(), "one", 1)
    host.write(f"/{K3S}/tls/oidc-ca.crt", "the owner's")
    host.write(CONFIG, f"secrets-encryption: true\nkube-apiserver-arg: [oidc-ca-file=/{K3S}/tls/oidc-ca.crt]\n")
    host.install_k3s()
    host.await_kubectl("create secret generic password --from-literal=value=secret")
    ca = host.sh(f"cat /{K3S}/tls/server-ca.crt")
    host.ctl("init", "--k3s", "--yes")
    host.ctl("snapshot", "save", "/root/before.db")

    rotate(host, "second-token")
    host.refuses("k3s still runs", "restore", "--whole-cluster", "/root/before.db", "--yes")
    host.sh("systemctl stop k3s")
    host.ctl("restore", "--whole-cluster", "/root/before.db", "--yes")
    host.sh("systemctl start k3s")
    expect_secret(host, "after the restore")

    rotate(host, "third-token")
    host.ctl("leave", "--roll-back", "--yes")
    expect_secret(host, "after the rollback")
    expect_equal(host.sh(f"cat /{K3S}/tls/server-ca.crt"), ca, "the CA")
    expect("third-token" in host.sh(f"cat /{K3S}/token.aside-2 /{K3S}/cred.aside-2/passwd"), "today's files were not kept")


@test
def k3s_starts_on_data_from_before_its_encryption_once_the_setting_is_gone():
    host = SystemdHost(Network(), "one", 1)
    host.ctl("init", "--k3s", "--yes")
    host.install_k3s()
    host.await_kubectl("create secret generic password --from-literal=value=secret")
    host.ctl("snapshot", "save", "/root/before.db")
    host.write(CONFIG, "secrets-encryption: true\n")
    host.sh("systemctl restart k3s")
    expect(any("has not stored the key" in text for text in host.findings()), "doctor misses a key that only this host has")
    host.sh("/opt/k3s secrets-encrypt rotate-keys; systemctl stop k3s", seconds=600)

    expect("Remove that setting" in host.ctl("restore", "--whole-cluster", "/root/before.db", "--yes"), "the plan lacks the setting")
    host.refuses("must not start", "k3s-prepare")
    host.write(CONFIG, "")
    host.sh("systemctl start k3s")
    expect_secret(host, "after the restore")
