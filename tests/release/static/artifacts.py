"""What ./dev package writes for each architecture."""
import re
from pathlib import Path

from testlib import ROOT, Member, add_test, expect, expect_equal, folder, run, spawn
from testlib.manual import expect_manual

PACKAGES = Path(ROOT, "build/packages")
MACHINES = {"amd64": ("x86_64", "X86-64"), "arm64": ("aarch64", "AArch64"), "armhf": ("arm", "ARM")}


def built(kind, architecture, pattern):
    others = {file for file in PACKAGES.glob("*") if architecture not in file.name}
    run(f"{ROOT}/dev", "package", kind, architecture, seconds=3000)
    expect(all(file.exists() for file in others), "another architecture's file was deleted")
    files = sorted(PACKAGES.glob(pattern))
    checked = run("sha256sum", "--check", "SHA256SUMS", cwd=PACKAGES)
    expect(files and all(f"{file.name}: OK" in checked for file in files), f"SHA256SUMS lacks one of {files}")
    return files


def tarball(architecture):
    """The emulator gets no directory of libraries, so only a static program runs."""
    (archive,), here = built("tarball", architecture, f"*-linux-{architecture}.tar.gz"), Path(folder())
    run("tar", "-xzf", archive, "--strip-components=1", cwd=here)
    names = sorted(file.name for file in here.iterdir())
    expect_equal(names, ["LICENSE", "README.md", "SECURITY.md", "THIRD-PARTY-LICENSES", "alerts.yml", "debian", "docs", "grafana.json",
                         "orlop", "orlopctl", "orloputl"], "the files")
    expect_manual(here)
    expect((here / "orloputl").samefile(here / "orlop"), "orloputl is a second copy")
    licenses = (here / "THIRD-PARTY-LICENSES").read_text()
    for name in "rocksdb", "openssl", "glibc", "curl", "sqlite3":
        expect(re.search(rf"^{name} +\d\S+ +\S", licenses, re.M) and f"== {name} ==" in licenses, f"the license of {name} is missing")

    native = architecture == run("dpkg", "--print-architecture").strip()
    emulator = [] if native else [f"qemu-{MACHINES[architecture][0]}"]
    member, file = Member(program=str(here / "orlop")).start(wrap=emulator), here / "snapshot.db"
    ctl = [*emulator, here / "orlopctl", f"--endpoints={member.url.replace('127.0.0.1', 'localhost')}", "--dial-timeout=120s",
           "--command-timeout=120s"]
    run(*ctl, "put", "k", "v")
    watch = spawn(*ctl, "watch", "--rev=1", "k")
    expect_equal([watch.stdout.readline() for _ in range(3)], ["PUT\n", "k\n", "v\n"], "the event")
    run(*ctl, "snapshot", "save", file)
    restored = Member()
    run(*emulator, here / "orloputl", "snapshot", "restore", file, *restored.identity_flags())
    expect_equal(restored.start().contents(), {"k": "v"}, "the restored keys")


def debian_packages(architecture):
    packages, here = built("deb", architecture, f"*_{architecture}.deb"), Path(folder())
    names = [file.name.split("_")[0] for file in packages]
    expect_equal(names, ["liborlop-dev", "liborlop0", "orlop-client", "orlop-server"], "the packages")
    for package in packages:
        run("dpkg-deb", "--extract", package, here)
    depends = run("dpkg-deb", "--field", packages[-1], "Depends")
    expect(all(name in depends for name in ("libc6", "librocksdb", "libssl")), f"orlop-server depends on {depends}")
    installed = run("dpkg-query", "--show", "--showformat=${source:Upstream-Version}", "libssl-dev")
    expect(f"(>= {installed})" not in depends, f"orlop-server needs the build machine's OpenSSL {installed}, although older ones work")
    version, depends = (run("dpkg-deb", "--field", packages[2], field).strip() for field in ("Version", "Depends"))
    expect(f"liborlop0 (>= {version})" in depends, f"orlop-client accepts a library that lacks its options: {depends}")
    for pattern in "usr/bin/orlop", "usr/bin/orlopctl", "usr/lib/*/liborlop.so.0", "usr/lib/*/liborlop.a":
        (file,) = here.glob(pattern)
        header = run("readelf", "--file-header", "--dynamic", file)
        expect(re.search(rf"Machine: .*{MACHINES[architecture][1]}$", header, re.M), f"{pattern} is for another processor")
        expect(not re.search(r"R(UN)?PATH.*(sysroot|\.cache)", header), f"{pattern} refers to the build machine")


for function in tarball, debian_packages:
    for name in MACHINES:
        add_test(f"{function.__name__}_{name}", lambda function=function, name=name: function(name))
