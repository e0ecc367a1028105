"""Third-party software for the guest and the control plane. It is downloaded into the cache once, before the network is cut off."""
import hashlib
import platform

from testlib import RELEASES, conda_programs, installed, old_etcd, released, run

KUBERNETES, OLD_KUBERNETES = "1.34.3", "1.33.4"
DEBIAN = "trixie"
PACKAGES = ("linux-image-cloud-amd64,tiny-initramfs,mount,kmod,iproute2,iptables,procps,dropbear-bin,busybox-static,"
            "containerd,crun,containernetworking-plugins,xz-utils")
INITRAMFS = ("env", "-u", "TMPDIR", "chroot", "root",
             "sh", "-c", "mktirfs -o /initramfs -m no -M no --include-modules=virtio_blk $(ls /lib/modules)")


def kubernetes(version=KUBERNETES):
    return conda_programs(f"kubernetes-server={version}", f"kubernetes-client={version}")


def helm_and_coredns():
    return conda_programs("kubernetes-helm=4.2.0", "coredns=1.8.4")


def etcd():
    """The minor version that OLD_KUBERNETES comes with."""
    return old_etcd("3.5")


def last_release():
    """orlop's build directory."""
    return released(RELEASES[-1])


def debian():
    """A root directory, from this machine's mirror."""
    release = platform.freedesktop_os_release()["VERSION_CODENAME"]
    mirror = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Created-By: Packages", "Origin: Debian", f"Codename: {release}")
    bootstrap = "unshare", "--mount", "mmdebstrap", "--variant=essential", f"--include={PACKAGES}", DEBIAN, "root", mirror.split()[0]
    version = hashlib.sha256(f"{PACKAGES} {INITRAMFS}".encode()).hexdigest()[:16]
    return installed("vm", (DEBIAN, version), ("rm", "-rf", "root"), bootstrap, INITRAMFS) / "root"


def download():
    debian()
    kubernetes()
    kubernetes(OLD_KUBERNETES)
    helm_and_coredns()
    etcd()
    last_release()
